//! What every call has in common: who calls, and for changes which request it is.

use muster_proto::admin::v1 as wire;
use muster_state::{Digest, Request as StateRequest, record::OperatorRole};
use prost::Message;
use sha2::{Digest as _, Sha256};
use tonic::{Request, Status};
use zeroize::Zeroizing;

use crate::{
    api::{caller, status},
    operations::{NotAVoter, OperationError, Server},
};

/// Longest request id: a UUID is 36, a trace id 32.
const REQUEST_ID_MAX: usize = 128;

/// The body of a call that changes something.
pub(super) trait Changing: Message {
    /// What was asked for, for the audit trail.
    const CALL: &'static str;

    /// Chosen by the caller, the same for each retry.
    fn request_id(&self) -> &str;
}

macro_rules! changing {
    ($($body:ident),* $(,)?) => {
        $(impl Changing for wire::$body {
            const CALL: &'static str = stringify!($body);

            fn request_id(&self) -> &str {
                &self.request_id
            }
        })*
    };
}

changing!(
    RotateAuthoritiesRequest,
    FinishRotationRequest,
    FinishUpgradeRequest,
    CreateClusterRequest,
    ImportClusterRequest,
    SetClusterCredentialsRequest,
    ApplyClusterRequest,
    DeleteClusterRequest,
    RemoveEtcdMemberRequest,
    FreePermitRequest,
    OrderJobRequest,
    CancelJobRequest,
    RenewCertificatesRequest,
    UpgradeClusterRequest,
    SteerMaintenanceRequest,
    MaintainNodesRequest,
    ApproveNodeRequest,
    NodeRequest,
    RemoveWaitingRequest,
    CreateTokenRequest,
    RevokeTokenRequest,
    RenewTokenRequest,
    CreateJoinCommandRequest,
    CreateServerTokenRequest,
    ApproveServerRequest,
    ServerRequest,
    RemoveServerRequest,
    TransferLeaderRequest,
    TakeBackupRequest,
    TakeSnapshotRequest,
    RotateDataKeyRequest,
    RenewOperatorRequest,
    AddOperatorRequest,
    RevokeOperatorRequest,
);

/// What the caller may do; the least if that is not known.
pub(super) fn role<T>(server: &Server, request: &Request<T>) -> OperatorRole {
    let role = caller::operators_peer(request).ok().and_then(|peer| {
        let key = Digest(*peer.spki_fingerprint.as_bytes());
        server.ledger.read(|state| state.role_of_operator(peer.spiffe.id(), &key))
    });
    role.unwrap_or(OperatorRole::Look)
}

/// The caller is no administrator, and so may not let in or unlock a control plane.
pub(super) fn workers_only<T>(server: &Server, request: &Request<T>) -> bool {
    role(server, request) < OperatorRole::Administer
}

/// The body of a call that changes nothing, by an operator.
pub(super) fn reading<T>(request: Request<T>) -> Result<T, Status> {
    caller::operator(&request)?;
    Ok(request.into_inner())
}

/// Returns the idempotency key and body of a call that changes something. A server that is being
/// promoted refuses it, because the leader would reject its commands.
pub(super) fn changing<T: Changing>(server: &Server, request: Request<T>) -> Result<(StateRequest, T), Status> {
    let identified = identified(request)?;
    if !server.ledger.votes() {
        return Err(status::of_operation(NotAVoter.into()));
    }
    Ok(identified)
}

fn identified<T: Changing>(request: Request<T>) -> Result<(StateRequest, T), Status> {
    let caller = caller::operator(&request)?.spiffe;
    let body = request.into_inner();
    let request = identify(caller, &body).map_err(status::of_operation)?;
    // Only at debug level: the result is an event, which names the operator.
    tracing::debug!(operator = request.caller, request = request.id, call = T::CALL, "an operator asks for a change");
    Ok((request, body))
}

fn identify<T: Changing>(caller: String, body: &T) -> Result<StateRequest, OperationError> {
    let id = body.request_id();
    if id.is_empty() || id.len() > REQUEST_ID_MAX || id.contains(char::is_control) {
        let problem = format!(
            "is needed: 1 to {REQUEST_ID_MAX} characters of your choice, new for each change and the same for its retries"
        );
        return Err(OperationError::invalid("request_id", problem));
    }
    // Wiped, because the body may hold imported keys.
    let encoded = Zeroizing::new(body.encode_to_vec());
    Ok(StateRequest { caller, id: id.to_owned(), digest: Digest(Sha256::digest(encoded.as_slice()).into()) })
}

/// Counts an audited call that every role may make against the caller's rate limit. Administrators
/// have no limit.
pub(super) fn limit_rate<T>(server: &Server, request: &tonic::Request<T>) -> Result<(), Status> {
    if !workers_only(server, request) {
        return Ok(());
    }
    let name = caller::operator(request)?.name;
    server.audit_rate.take(&name, std::time::Instant::now()).map_err(|wait| {
        let message = format!("operator {name} has requested too many certificates: retry in {} s", wait.as_secs() + 1);
        crate::api::status::with_reason(tonic::Code::ResourceExhausted, message, "RateLimited")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mk_body(request_id: &str, reason: &str) -> wire::NodeRequest {
        wire::NodeRequest { request_id: request_id.into(), node: "n".into(), reason: reason.into(), force: false }
    }

    #[test]
    fn a_change_without_a_request_id_is_refused_and_the_field_named() {
        for bad in ["", "a\nb", &"x".repeat(REQUEST_ID_MAX + 1)] {
            let error = identify("o".into(), &mk_body(bad, "")).unwrap_err();
            assert!(error.to_string().starts_with("request_id: is needed"), "{error}");
        }
    }

    #[test]
    fn a_retry_has_the_same_digest_and_another_body_another() {
        let digest = |id: &str, reason: &str| identify("o".into(), &mk_body(id, reason)).unwrap().digest;
        assert_eq!(digest("r", "x"), digest("r", "x"));
        assert_ne!(digest("r", "x"), digest("r", "y"));
        assert_ne!(digest("r", "x"), digest("s", "x"));
    }

    #[test]
    fn nobody_without_an_operators_certificate_is_answered() {
        assert_eq!(reading(Request::new(())).unwrap_err().code(), tonic::Code::Unauthenticated);
        let refused = identified(Request::new(mk_body("r", ""))).unwrap_err();
        assert_eq!(refused.code(), tonic::Code::Unauthenticated);
    }
}
