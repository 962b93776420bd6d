//! The retry policy for each cause of a failed join step.

use muster_model::Cause;
use serde::{Deserialize, Serialize};

/// The retry policy after a failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Rule {
    /// Retry the same step after a backoff.
    RetryAsIs,
    /// Retry with a new bootstrap token and a new certificate upload.
    RetryWithFreshCredentials,
    /// Run `kubeadm reset`, then retry with new credentials.
    ResetThenRetry,
    /// Do not retry until a user requests it.
    StopAndAsk,
}

/// Returns the retry policy for the cause of a failed join step. The policy depends on what fixes
/// the cause: waiting, new credentials, a reset or user action.
fn rule_of(cause: Cause) -> Rule {
    match cause {
        Cause::PinMismatch
        | Cause::MalformedToken
        | Cause::MalformedPin
        | Cause::MalformedCertificateKey
        | Cause::LocalChanges
        | Cause::InvalidConfiguration
        | Cause::NoStableEndpoint
        | Cause::KubeletTooNew
        | Cause::UnsupportedVersion
        | Cause::KubeadmMissing
        | Cause::KubeletMissing
        | Cause::ExternalCa
        | Cause::Swap
        | Cause::SystemVerification
        | Cause::DiskFull => Rule::StopAndAsk,
        Cause::TokenExpired
        | Cause::TokenRejected
        | Cause::CertificateKeyGone
        | Cause::CertificateKeyMismatch
        | Cause::CsrNotApproved => Rule::RetryWithFreshCredentials,
        Cause::ApiServerUnreachable
        | Cause::ApiServerUntrusted
        | Cause::CertificatesMissing
        | Cause::KubeletUnhealthy
        | Cause::ControlPlaneUnhealthy
        | Cause::NameTaken
        | Cause::LearnerNotInSync
        | Cause::TooManyLearners
        | Cause::EtcdUnhealthy
        | Cause::ImagePull
        | Cause::AlreadyJoined
        | Cause::ClusterExists
        | Cause::Leftovers
        | Cause::PortInUse
        | Cause::ContainerRuntime
        | Cause::PreflightFailed
        | Cause::Forbidden
        | Cause::TimedOut
        | Cause::Interrupted
        | Cause::ResetFailed
        | Cause::CopyFailed
        | Cause::PayloadUnreadable
        | Cause::FilesNotWritten
        | Cause::NotReady
        | Cause::Unknown => Rule::ResetThenRetry,
    }
}

/// Returns the retry policy for a failure cause. `clean` means that the failed join left the
/// machine unchanged. Otherwise the join is never retried automatically, because kubeadm is not
/// idempotent.
pub fn rule_for(cause: &str, clean: bool) -> Rule {
    // An unknown cause comes from an agent of another version.
    if clean { rule_of(cause.parse().unwrap_or(Cause::Unknown)) } else { Rule::StopAndAsk }
}

/// Returns the delay before a join is retried after `failures` consecutive failures, in
/// milliseconds. It starts at 5 s and doubles up to 5 min.
pub fn backoff_ms(failures: u32) -> u64 {
    let doublings = failures.saturating_sub(1).min(6);
    (5_000_u64 << doublings).min(300_000)
}
