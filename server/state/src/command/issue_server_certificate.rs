use serde::{Deserialize, Serialize};

use crate::{
    Digest, Refusal, State,
    record::{Certificate, ServerStatus},
    state::{Change, Context},
};

/// Stores the certificate of an approved server, unless an unexpired one is already stored. Replies
/// with the stored certificate, which is the one to send to the server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct IssueServerCertificate {
    /// The ID of the server.
    pub server: u64,
    /// The key that the certificate was issued for.
    pub key: Digest,
    /// The signed certificate.
    pub certificate: Certificate,
}

impl IssueServerCertificate {
    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<Certificate, Refusal> {
        let id = self.server;
        let Some(server) = state.servers.get_mut(&id) else { return Err(Refusal::not_found("server", id)) };
        match server.approval_status {
            ServerStatus::Removed { .. } => return Err(Refusal::ServerRemoved(id)),
            ServerStatus::Pending => return Err(Refusal::not_approved(id)),
            ServerStatus::Learner | ServerStatus::Voter => {}
        }
        if server.key != self.key {
            return Err(Refusal::FingerprintMismatch { server: id });
        }
        server.certificate.take_if(|stored| stored.not_after_ms <= context.now_ms);
        let stored = server.certificate.get_or_insert(self.certificate).clone();
        state.changes.push(Change::Server(id));
        Ok(stored)
    }
}
