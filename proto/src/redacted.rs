//! Redacted `Debug` implementations for messages that contain secrets. They print only the type
//! name.

use std::fmt::{Debug, Formatter, Result};

macro_rules! redact {
    ($($message:ty),* $(,)?) => {
        $(impl Debug for $message {
            fn fmt(&self, f: &mut Formatter<'_>) -> Result {
                f.write_str(concat!(stringify!($message), " { [redacted] }"))
            }
        })*
    };
}

redact!(
    crate::enrolment::v1::Proof,
    crate::enrolment::v1::Authorization,
    crate::enrolment::v1::AuthorizationCode,
    crate::enrolment::v1::SignInRequest,
    crate::admin::v1::ApplyIssuerRequest,
    crate::enrolment::v1::sign_in_request::Credential,
    crate::join::v1::StepPayload,
    crate::join::v1::File,
    crate::admin::v1::PkiFile,
    crate::admin::v1::AddonFile,
    crate::admin::v1::AddonSource,
    crate::admin::v1::FileContent,
    crate::admin::v1::ImportClusterRequest,
    crate::admin::v1::SetClusterCredentialsRequest,
    crate::admin::v1::BindBmcRequest,
    crate::admin::v1::JoinCommand,
    crate::admin::v1::GeneratedToken,
    crate::admin::v1::CreateTokenRequest,
    crate::admin::v1::CreateServerTokenRequest,
    crate::admin::v1::DashboardLink,
    crate::admin::v1::EtcdSnapshotPart,
    crate::admin::v1::SnapshotResourcePart,
    crate::etcd::KeyValue,
    crate::etcd::RangeResponse,
    crate::etcd::SnapshotResponse,
    crate::internal::raft::v1::InvokeRequest,
    crate::internal::raft::v1::InvokeResponse,
);
