//! The agent's outcomes, errors and exit codes.

use std::time::Duration;

use muster_common::errors::causes;

use super::journal::JournalError;
use super::state_lock::StateLockError;
use crate::clients::connection::ConnectError;
use crate::identity::KeyError;

/// The reason for a successful exit of the agent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// The server has recorded that the node is Ready.
    Ready {
        /// The node's name.
        node_name: String,
    },
    /// The agent was asked to stop.
    Stopped,
    /// This job has verified an update of the agent, whose trial is next.
    UpdateStaged(crate::instruction::Key),
    /// This agent is an update, and has passed its trial.
    TrialPassed,
}

/// A fatal agent error.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The keys or certificate could not be read or written.
    #[error(transparent)]
    Keys(#[from] KeyError),
    /// The journal could not be read or written.
    #[error(transparent)]
    Journal(#[from] JournalError),
    /// The state directory could not be locked, usually because another agent is using it.
    #[error(transparent)]
    State(#[from] StateLockError),
    /// TLS could not be configured from this machine's stored key and certificate.
    #[error("the stored identity cannot be used: {0}; delete the state directory to enrol again")]
    Identity(String),
    /// No server was reachable before the timeout.
    #[error("no server answered for {} s (last error: {last}); check --server, the network and the fleet's status", after.as_secs())]
    Unreachable {
        /// The time spent trying to reach a server.
        after: Duration,
        /// The error from the last attempt to connect to a server.
        last: String,
    },
    /// A Muster server rejected this machine.
    #[error("the fleet refused this machine ({reason}): {message}")]
    Refused {
        /// The machine-readable reason code.
        reason: String,
        /// The server's explanation, including how to fix the problem.
        message: String,
    },
    /// The join failed and will not be retried.
    #[error("the join failed: {message}")]
    Failed {
        /// The cause of the failure and how to fix it.
        message: String,
    },
}

impl Error {
    /// Returns the process exit code. All Muster binaries use the same set of codes.
    pub const fn exit_code(&self) -> u8 {
        match self {
            Error::Keys(_) | Error::Journal(_) | Error::State(_) | Error::Identity(_) | Error::Failed { .. } => 1,
            Error::Unreachable { .. } => 5,
            Error::Refused { .. } => 8,
        }
    }
}

/// The gRPC metadata key for the reason code of a rejection.
const REASON: &str = "muster-reason";

/// The error message for a connection that stops responding after the handshake.
const STALLED: &str = "connected, but no response: the server is hung or has lost power, or large packets are being dropped (compare \
     the MTU at both ends)";

/// An error on the connection to a server.
#[derive(Debug, thiserror::Error)]
pub(crate) enum LinkError {
    /// The connection could not be established.
    #[error(transparent)]
    Connect(#[from] ConnectError),
    /// The server returned an error, or the connection broke.
    #[error("{}", format_status(.0))]
    Status(#[from] tonic::Status),
    /// The server closed the stream.
    #[error("the server closed the gRPC stream to this agent")]
    Closed,
    /// The connection is open, but the server does not respond.
    #[error("{STALLED}")]
    Stalled,
    /// The Muster servers rejected this machine. They may accept it later.
    #[error("the fleet refuses this machine ({reason}): {message}")]
    Refused {
        /// The machine-readable reason code.
        reason: String,
        /// The server's explanation, including how to fix the problem.
        message: String,
        /// Whether the rejection is temporary, so that a retry may succeed.
        passes: bool,
    },
    /// The Muster servers no longer recognise this machine's node ID.
    #[error("the fleet no longer recognises this machine's node ID")]
    NotThisNode,
    /// The server violated the protocol.
    #[error("protocol error between this agent and the server: {0}")]
    Protocol(String),
}

/// Formats a gRPC status. Omits the gRPC code if the status carries a Muster reason code, because
/// the message is then self-explanatory.
fn format_status(status: &tonic::Status) -> String {
    match status.metadata().get(REASON) {
        Some(_) => status.message().to_owned(),
        // hyper has no type for this error.
        None if causes(status).any(|cause| cause.to_string() == "keep-alive timed out") => STALLED.to_owned(),
        None => format!("{}: {}", status.code(), status.message()),
    }
}

impl LinkError {
    /// Checks whether this error is an authentication or authorisation failure, such as a rejected
    /// certificate.
    pub(crate) fn is_rejection(&self) -> bool {
        let is_auth_error = |code| matches!(code, tonic::Code::Unauthenticated | tonic::Code::PermissionDenied);
        match self {
            LinkError::Status(status) => is_auth_error(status.code()) || is_certificate_rejection(status),
            LinkError::Connect(error) => is_certificate_rejection(error),
            LinkError::Closed
            | LinkError::Stalled
            | LinkError::Refused { .. }
            | LinkError::NotThisNode
            | LinkError::Protocol(_) => false,
        }
    }

    /// Checks whether the server rejected the request with this reason code.
    pub(crate) fn has_reason(&self, reason: &str) -> bool {
        let LinkError::Status(status) = self else { return false };
        status.metadata().get(REASON).is_some_and(|word| word.as_bytes() == reason.as_bytes())
    }
}

/// Checks whether `error`, or any of its sources, reports a rejected TLS certificate.
///
/// In TLS 1.3, a server's rejection can arrive after the client's handshake has finished. It then
/// appears only as text in an HTTP/2 error, so error messages are matched too.
fn is_certificate_rejection(error: &(dyn std::error::Error + 'static)) -> bool {
    let mut next = Some(error);
    while let Some(error) = next {
        if let Some(io) = error.downcast_ref::<std::io::Error>()
            && io.kind() == std::io::ErrorKind::InvalidData
        {
            let tls = io.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>());
            let refused = matches!(tls, Some(rustls::Error::InvalidCertificate(_) | rustls::Error::AlertReceived(_)));
            return refused || io.to_string().starts_with("received fatal alert");
        }
        next = error.source();
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_message_omits_the_generic_grpc_description_if_the_server_gave_a_reason() {
        let mut status = tonic::Status::permission_denied("the node is locked: new disk");
        assert!(LinkError::from(status.clone()).to_string().starts_with("The caller does not have permission"));
        status.metadata_mut().insert(REASON, "Locked".parse().unwrap());
        assert_eq!(LinkError::from(status).to_string(), "the node is locked: new disk");
    }
}
