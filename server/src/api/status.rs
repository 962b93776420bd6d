//! Maps the server's errors to gRPC statuses.

use muster_state::Refusal;
use tonic::{Code, Status, metadata::MetadataValue};
use tonic_types::{ErrorDetails, StatusExt as _};

use crate::{
    context::{NotAVoter, OperationError},
    peers::backend::SignError,
    store::{MembershipError, ProposeError, ReadError},
};

/// The gRPC metadata key for the machine-readable reason code of an error.
pub const REASON: &str = "muster-reason";
/// The domain of the `google.rpc.ErrorInfo` detail.
const DOMAIN: &str = "muster";

impl From<OperationError> for Status {
    fn from(error: OperationError) -> Self {
        match error {
            OperationError::Propose(error) => error.into(),
            OperationError::Invalid { field, problem } => invalid(&field, &problem),
            OperationError::NotFound(message) => with_reason(Code::NotFound, message, "NotFound"),
            OperationError::FailedPrecondition(message) => {
                with_reason(Code::FailedPrecondition, message, "FailedPrecondition")
            }
            OperationError::EtcdHasQuorum => with_reason(Code::FailedPrecondition, error.to_string(), "EtcdHasQuorum"),
            OperationError::NotAVoter(why) => why.into(),
            OperationError::LeaderUnavailable(why) => with_reason(Code::Unavailable, why.to_string(), "NotLeader"),
            OperationError::Group(error) => membership_status(&error),
            OperationError::Timeout(message) => with_reason(Code::DeadlineExceeded, message, "Timeout"),
            OperationError::Internal(error) => {
                // The error chain may contain paths and library details, so it is logged but not
                // returned.
                tracing::error!(err = %format!("{error:#}"), "an operation failed");
                with_reason(Code::Internal, "internal server error; see the server's log".into(), "Internal")
            }
        }
    }
}

impl From<ProposeError> for Status {
    fn from(error: ProposeError) -> Self {
        match error {
            ProposeError::Refused(refusal) => refusal_status(&refusal),
            other => {
                let code = if other.outcome_is_unknown() { Code::DeadlineExceeded } else { Code::Unavailable };
                with_reason(code, other.to_string(), other.reason_code())
            }
        }
    }
}

/// Converts the error of a failed membership change to a gRPC status.
fn membership_status(error: &MembershipError) -> Status {
    let (code, reason_code) = match error {
        MembershipError::NotLeader { .. } => (Code::Unavailable, "NotLeader"),
        MembershipError::Busy => (Code::Unavailable, "Busy"),
        MembershipError::Unavailable => (Code::Unavailable, "Stopping"),
        MembershipError::NoVoter => (Code::FailedPrecondition, "NoVoter"),
        MembershipError::NotALearner(_) => (Code::FailedPrecondition, "NotALearner"),
        MembershipError::CannotLead(_) => (Code::FailedPrecondition, "CannotLead"),
        MembershipError::TimedOut => (Code::DeadlineExceeded, "OutcomeUnknown"),
    };
    with_reason(code, error.to_string(), reason_code)
}

impl From<NotAVoter> for Status {
    fn from(error: NotAVoter) -> Self {
        with_reason(Code::Unavailable, error.to_string(), "NotAVoter")
    }
}

/// Converts a failed linearizable read to an `UNAVAILABLE` status, so that the client tries another
/// server.
pub fn read_status(error: &ReadError) -> Status {
    let reason_code = match error {
        ReadError::NotLeader { .. } => "NotLeader",
        ReadError::Unavailable => "Stopping",
        ReadError::TimedOut => "NoQuorum",
    };
    with_reason(Code::Unavailable, error.to_string(), reason_code)
}

/// Returns the status for calls that arrive before this server is ready.
pub fn no_leader_yet() -> Status {
    let message = "this server has just started and has no Raft leader yet: a quorum of voters must be up";
    with_reason(Code::Unavailable, message.into(), "NoLeader")
}

/// Converts the reason why the state machine rejected a command to a gRPC status. The match is
/// exhaustive, so each new variant must be assigned a code.
pub fn refusal_status(refusal: &Refusal) -> Status {
    let code = match refusal {
        Refusal::NotFound { .. } => Code::NotFound,
        Refusal::Exists { .. } | Refusal::NameTaken { .. } => Code::AlreadyExists,
        Refusal::Changed { .. }
        | Refusal::FactsChanged { .. }
        | Refusal::FingerprintMismatch { .. }
        | Refusal::Epoch(_)
        | Refusal::RequestReused(_) => Code::Aborted,
        Refusal::Invalid { field, problem } => return invalid(&field.to_string(), &problem.to_string()),
        Refusal::Full { .. } | Refusal::NoCapacity { .. } => Code::ResourceExhausted,
        Refusal::TokenUnknown
        | Refusal::TokenSpent(_)
        | Refusal::TokenExpired(_)
        | Refusal::TokenRevoked(_)
        | Refusal::TokenMismatch { .. }
        | Refusal::KeyInUse { .. }
        | Refusal::KeyCopied { .. }
        | Refusal::Denied(_)
        | Refusal::ServerTokenUnknown
        | Refusal::ServerTokenSpent(_)
        | Refusal::ServerTokenExpired(_)
        | Refusal::NeedsAdministrator(_)
        | Refusal::Locked(_) => Code::PermissionDenied,
        Refusal::DuplicateHardware { .. }
        | Refusal::WrongPhase { .. }
        | Refusal::LockHeld { .. }
        | Refusal::NoEvidence { .. }
        | Refusal::Fleet(_)
        | Refusal::Etcd(_)
        | Refusal::Removal(_)
        | Refusal::NeedsForce(_)
        | Refusal::ClusterInUse { .. }
        | Refusal::ServerRemoved(_)
        | Refusal::ServerStatus { .. }
        | Refusal::ServerRolledBack { .. }
        | Refusal::WrongGeneration { .. }
        | Refusal::NotYet { .. }
        | Refusal::UpgradeBlocked(_)
        | Refusal::VersionTooOld { .. } => Code::FailedPrecondition,
    };
    with_reason(code, refusal.to_string(), refusal.reason_code())
}

/// Converts a certificate signing or payload encryption error to a gRPC status.
pub fn signing_status(error: SignError) -> Status {
    match error {
        SignError::Refused(refusal) => refusal_status(&refusal),
        SignError::Statement(detail) | SignError::Token(detail) | SignError::Request(detail) => {
            Status::invalid_argument(detail)
        }
        // `UNAVAILABLE` makes the agent try the next server, which may be able to reach a voter.
        error @ (SignError::Unavailable(_) | SignError::Moved) => Status::unavailable(error.to_string()),
    }
}

/// Returns the `ABORTED` status for a node's gRPC stream that a newer one has replaced. `by` names
/// the replacement in the message, such as "stream" or "agent".
pub fn superseded(by: &str) -> Status {
    with_reason(Code::Aborted, format!("another {by} of this node has taken over"), "TakenOver")
}

/// Returns `INVALID_ARGUMENT` with a `google.rpc.BadRequest` detail that names the field.
fn invalid(field: &str, problem: &str) -> Status {
    // The message has the whole text, and clients limit the size of headers.
    let summary: String = problem.chars().take(256).collect();
    let details = ErrorDetails::with_bad_request_violation(field, summary);
    with_details(Code::InvalidArgument, format!("{field}: {problem}"), "Invalid", details)
}

/// Creates a status that has the reason code `reason` in its metadata and in a `google.rpc.ErrorInfo`.
pub fn with_reason(code: Code, message: String, reason: &'static str) -> Status {
    with_details(code, message, reason, ErrorDetails::new())
}

fn with_details(code: Code, message: String, reason: &'static str, mut details: ErrorDetails) -> Status {
    details.set_error_info(reason, DOMAIN, []);
    // The details repeat the message, which must not push the headers beyond a client's limit of 8 KiB.
    let fits = message.len() <= 2048;
    let mut status = if fits { Status::with_error_details(code, message, details) } else { Status::new(code, message) };
    status.metadata_mut().insert(REASON, MetadataValue::from_static(reason));
    status
}
