//! What follows from each cause of failure.

use muster_cluster::Cause;
use serde::{Deserialize, Serialize};

/// What is done after a failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Rule {
    /// The same again, after a pause.
    RetryAsIs,
    /// A new token (and certificate key upload), then again.
    RetryWithFreshCredentials,
    /// `kubeadm reset`, then again with fresh credentials.
    ResetThenRetry,
    /// Nothing more until an operator says so.
    StopAndAsk,
}

/// What fixes the cause: time, new credentials, a reset, or only an operator.
fn rule_of(cause: Cause) -> Rule {
    match cause {
        Cause::PinMismatch
        | Cause::MalformedToken
        | Cause::MalformedPin
        | Cause::MalformedCertificateKey
        | Cause::InvalidConfiguration
        | Cause::NoStableEndpoint
        | Cause::KubeletTooNew
        | Cause::UnsupportedVersion
        | Cause::KubeadmMissing
        | Cause::KubeletMissing
        | Cause::KubectlMissing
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
        | Cause::PayloadUnreadable
        | Cause::FilesNotWritten
        | Cause::NotReady
        | Cause::Unknown => Rule::ResetThenRetry,
    }
}

/// The rule for a cause. `clean` says that the machine was left, or put back, as it was; without it
/// no new join starts, because kubeadm is not idempotent.
pub fn rule_for(cause: &str, clean: bool) -> Rule {
    // A name that is not known comes from an agent of another version.
    if clean { rule_of(cause.parse().unwrap_or(Cause::Unknown)) } else { Rule::StopAndAsk }
}

/// Pause before attempt `failures + 1`, milliseconds: 5 s doubling up to 5 min.
pub fn backoff_ms(failures: u32) -> u64 {
    let doublings = failures.saturating_sub(1).min(6);
    (5_000_u64 << doublings).min(300_000)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unclean_machine_is_never_retried() {
        assert_eq!(rule_for("ApiServerUnreachable", false), Rule::StopAndAsk);
        assert_eq!(rule_for("ApiServerUnreachable", true), Rule::ResetThenRetry);
    }

    #[test]
    fn what_a_reset_does_not_mend_waits_for_an_operator_and_an_unknown_cause_is_tried_again() {
        for cause in ["KubectlMissing", "Swap", "DiskFull", "ExternalCa"] {
            assert_eq!(rule_for(cause, true), Rule::StopAndAsk, "{cause}");
        }
        assert_eq!(rule_for("OfLater", true), Rule::ResetThenRetry);
    }

    #[test]
    fn the_pause_grows_and_is_bounded() {
        assert_eq!(backoff_ms(1), 5_000);
        assert_eq!(backoff_ms(2), 10_000);
        assert_eq!(backoff_ms(100), 300_000);
    }
}
