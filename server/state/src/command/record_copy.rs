use serde::{Deserialize, Serialize};

use crate::{
    Reason, Refusal, State, limits,
    message::msg,
    state::{Change, Context},
};

/// Emits a warning that a server's machine was cloned: a second process has appeared with the
/// identity of a running server. Proposed by the server that rejected the clone, or by the
/// original.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordCopy {
    /// The ID of the server that was cloned.
    pub server: u64,
    /// The `host:port` that the rejected process advertised.
    pub address: String,
}

impl RecordCopy {
    pub(super) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let Self { server, address } = self;
        state.server(server)?;
        let address = limits::clip_to(&address, limits::CLAIM_MAX);
        let text = msg::server_copy_rejected(&address, &server);
        state.server_event(true, Reason::ServerCopied, text, server);
        state.changes.push(Change::Other);
        Ok(())
    }
}
