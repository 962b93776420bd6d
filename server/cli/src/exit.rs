//! Exit codes, and the error type that pairs an exit code with a message.

use std::error::Error as StdError;
use std::process::ExitCode;

use muster_common::errors::{causes, format_chain};
use muster_trust::VerifyError;
use strum::VariantArray;
use tonic::{Code, Status};

use crate::escape::plain;

/// The gRPC metadata key for the machine-readable reason of an error status, such as
/// `TokenRevoked`.
pub const REASON_KEY: &str = "muster-reason";
pub(crate) const NOT_FOUND: &str = "NotFound";

/// The exit codes of `muster`; `muster help exit-codes` prints them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, VariantArray)]
pub enum Exit {
    /// The command succeeded, or the fleet is healthy.
    Done,
    /// The command failed for a reason that has no specific code.
    Failed,
    /// The command line is invalid. This is also clap's exit code.
    Usage,
    /// A check failed, or the input is invalid.
    Invalid,
    /// A resource was not found, or the request conflicts with the current state.
    Conflict,
    /// There is no leader, no quorum, or no reachable server.
    Unreachable,
    /// The server is sealed: it cannot decrypt its stored secrets.
    Sealed,
    /// The command timed out.
    TimedOut,
    /// Authentication or authorization failed.
    NotAllowed,
    /// The fleet is reachable but needs attention. Used only by `status`.
    NeedsAttention,
}

impl Exit {
    /// Returns the numeric process exit code.
    pub const fn code(self) -> u8 {
        self as u8
    }

    /// Returns a short description of the exit code.
    pub const fn meaning(self) -> &'static str {
        match self {
            Exit::Done => "success, or healthy",
            Exit::Failed => "failed; cluster diff: there are differences",
            Exit::Usage => "usage error",
            Exit::Invalid => "a check failed, or the input is invalid",
            Exit::Conflict => "not found, or in conflict with the current state",
            Exit::Unreachable => "no leader, no quorum, or no server reached",
            Exit::Sealed => "the server is sealed",
            Exit::TimedOut => "timed out waiting",
            Exit::NotAllowed => "not allowed",
            Exit::NeedsAttention => "status: the fleet is reachable but needs attention",
        }
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        ExitCode::from(exit.code())
    }
}

/// A command error: an exit code, a message and an optional hint.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct Failure {
    /// The process exit code.
    pub exit: Exit,
    /// The error message, without a trailing period. If empty, nothing is printed, as for a broken
    /// pipe.
    pub message: String,
    /// The suggested next step, printed after "Next: ".
    pub next: Option<String>,
    /// The gRPC status code, if a server returned the error.
    pub code: Option<Code>,
    /// The machine-readable reason, such as `NotFound`, if there is a more specific one than `exit`.
    pub reason: Option<String>,
}

impl Failure {
    /// Creates a failure without a hint.
    pub fn new(exit: Exit, message: impl Into<String>) -> Self {
        Self { exit, message: message.into(), next: None, code: None, reason: None }
    }

    /// Creates the failure for a resource that does not exist.
    pub(crate) fn not_found(message: impl Into<String>) -> Self {
        Self { reason: Some(NOT_FOUND.to_owned()), ..Self::new(Exit::Conflict, message) }
    }

    /// Creates an invalid-input failure from `error` and its causes.
    pub fn invalid(error: impl StdError + 'static) -> Self {
        Self::new(Exit::Invalid, format_chain(&error))
    }

    /// Adds a suggested next step.
    #[must_use]
    pub fn with_next(mut self, next: impl Into<String>) -> Self {
        self.next = Some(next.into());
        self
    }

    /// Converts a gRPC error status, escaping the server's message for the terminal.
    pub fn from_status(status: &Status) -> Self {
        if let Some(failure) = Self::from_transport_error(status) {
            return failure;
        }
        let reason = status.metadata().get(REASON_KEY).and_then(|reason| reason.to_str().ok()).map(plain);
        let failure = Self { code: Some(status.code()), reason, ..Self::new(exit_of(status), plain(status.message())) };
        match failure.exit {
            Exit::Unreachable => failure.with_next("muster status, or try again in a few seconds"),
            // A denial with a reason does not depend on the caller's identity, and its message
            // already includes the fix.
            Exit::NotAllowed if status.metadata().get(REASON_KEY).is_none() => {
                failure.with_next("use --context to select a user whose role permits this command")
            }
            _ => failure,
        }
    }

    /// Creates the failure for when every reachable server is sealed. `message` names those servers
    /// and says why each is sealed.
    pub(super) fn sealed(message: String) -> Self {
        Self::new(Exit::Sealed, message).with_next(
            "restore the server's seal key to the location set in [seal]; the server resumes automatically. Then: \
             muster status",
        )
    }

    /// Converts a gRPC status that was caused by a connection or TLS error. Returns `None` for any
    /// other status.
    fn from_transport_error(status: &Status) -> Option<Self> {
        let source = status.source()?;
        if let Some(failure) = Self::from_tls_error(source) {
            return Some(failure);
        }
        let transport = source.is::<tonic::transport::Error>();
        transport
            .then(|| Self::new(Exit::Unreachable, format!("the connection broke: {}", plain(&format_chain(source)))))
    }

    /// Converts a TLS certificate error or alert found anywhere in the source chain of `error`.
    pub(super) fn from_tls_error(error: &(dyn StdError + 'static)) -> Option<Self> {
        if let Some(cause) = VerifyError::find(error) {
            let next = match cause {
                // Treat it like a server that is down, so that the next server is tried.
                VerifyError::NotAVoter => {
                    return Some(Self::new(Exit::Unreachable, cause.to_string()));
                }
                VerifyError::Removed { .. } => {
                    return Some(Self::new(
                        Exit::Unreachable,
                        format!("{cause}, according to the context's `removed` list"),
                    ));
                }
                VerifyError::WrongFleet { expected, seen } => {
                    let why = format!(
                        "the client certificate is for fleet {expected}, but the server belongs to fleet {seen}"
                    );
                    let next = "check the context's certificate and servers; a restored fleet has a new id, and its users \
                         must be added again";
                    return Some(Self::new(Exit::NotAllowed, why).with_next(next));
                }
                VerifyError::Expired { .. } | VerifyError::NotYetValid { .. } => {
                    "compare the clock of this machine with that of the server"
                }
                _ => {
                    "compare the context's ca_hash with `muster cluster ca-pin` on a server. If the fleet's CAs were rotated \
                     since your last command, ask an administrator to add you again (`muster user add`)"
                }
            };
            return Some(Self::new(Exit::Invalid, format!("the server is not trusted: {cause}")).with_next(next));
        }
        let alert = alert_of(error)?;
        Some(Self::new(Exit::NotAllowed, format!("the server refused the client certificate: {alert:?}")).with_next(
            "check the context's certificate and key: they may have expired or belong to another fleet, or the \
                 server's clock may be wrong",
        ))
    }
}

fn exit_of(status: &Status) -> Exit {
    let reason = status.metadata().get(REASON_KEY);
    match status.code() {
        Code::Ok => Exit::Done,
        Code::PermissionDenied
            if reason.is_some_and(|reason| reason == "NeedsAdministrator" || reason == "SignInEnded") =>
        {
            Exit::NotAllowed
        }
        // With a reason, the state machine rejected the request itself rather than the caller.
        Code::PermissionDenied if reason.is_some() => Exit::Conflict,
        Code::NotFound | Code::AlreadyExists | Code::FailedPrecondition | Code::Aborted => Exit::Conflict,
        Code::InvalidArgument | Code::OutOfRange => Exit::Invalid,
        Code::PermissionDenied | Code::Unauthenticated => Exit::NotAllowed,
        Code::Unavailable => Exit::Unreachable,
        // `--timeout` has its own timer and ends with `Exit::TimedOut`. A server's timeout is a
        // plain failure.
        Code::DeadlineExceeded
        | Code::Cancelled
        | Code::Unknown
        | Code::ResourceExhausted
        | Code::Unimplemented
        | Code::Internal
        | Code::DataLoss => Exit::Failed,
    }
}

/// The prefix of the rustls error message for a TLS alert received from the peer.
const ALERT: &str = "received fatal alert: ";

/// Returns the TLS alert that ended a connection, if any. The alert is parsed from the error
/// message, because h2 discards the typed rustls error.
fn alert_of(error: &(dyn StdError + 'static)) -> Option<String> {
    causes(error).find_map(|cause| cause.to_string().split_once(ALERT).map(|(_, alert)| plain(alert)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exit_codes_are_sequential_from_zero() {
        let codes: Vec<u8> = Exit::VARIANTS.iter().map(|exit| exit.code()).collect();
        assert_eq!(codes, [0, 1, 2, 3, 4, 5, 6, 7, 8, 9]);
    }

    #[test]
    fn grpc_codes_map_to_documented_exit_codes() {
        let cases = [
            (Code::NotFound, Exit::Conflict),
            (Code::AlreadyExists, Exit::Conflict),
            (Code::FailedPrecondition, Exit::Conflict),
            (Code::Aborted, Exit::Conflict),
            (Code::InvalidArgument, Exit::Invalid),
            (Code::OutOfRange, Exit::Invalid),
            (Code::PermissionDenied, Exit::NotAllowed),
            (Code::Unauthenticated, Exit::NotAllowed),
            (Code::Unavailable, Exit::Unreachable),
            (Code::DeadlineExceeded, Exit::Failed),
            (Code::Internal, Exit::Failed),
            (Code::Unimplemented, Exit::Failed),
            (Code::ResourceExhausted, Exit::Failed),
        ];
        for (code, exit) in cases {
            assert_eq!(Failure::from_status(&Status::new(code, "x")).exit, exit, "{code:?}");
        }
    }

    #[test]
    fn revoked_token_error_maps_to_the_conflict_exit_code() {
        let mut status = Status::permission_denied("enrolment token t1 was revoked");
        assert_eq!(Failure::from_status(&status).exit, Exit::NotAllowed);
        status.metadata_mut().insert(REASON_KEY, "TokenRevoked".parse().unwrap());
        let failure = Failure::from_status(&status);
        assert_eq!((failure.exit, failure.next), (Exit::Conflict, None));
    }

    #[test]
    fn hint_to_switch_context_is_shown_only_if_the_user_lacks_permission() {
        let mut status = Status::permission_denied("x");
        assert!(Failure::from_status(&status).next.is_some_and(|next| next.contains("--context")));
        status.metadata_mut().insert(REASON_KEY, "Denied".parse().unwrap());
        assert_eq!(Failure::from_status(&status).next, None);
    }

    #[test]
    fn server_message_cannot_inject_terminal_escapes() {
        let failure = Failure::from_status(&Status::not_found("no node \u{1b}[2J"));
        assert_eq!(failure.message, "no node \\u{1b}[2J");
    }

    #[test]
    fn rejected_client_certificate_maps_to_the_not_allowed_exit_code() {
        let alert = rustls::Error::AlertReceived(rustls::AlertDescription::CertificateExpired);
        let error = std::io::Error::other(alert);
        let failure = Failure::from_tls_error(&error).unwrap();
        assert_eq!(failure.exit, Exit::NotAllowed);
        assert!(failure.message.contains("CertificateExpired"), "{failure}");
    }
}
