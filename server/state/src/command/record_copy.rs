use serde::{Deserialize, Serialize};

use crate::{
    Reason, Refusal, State, limits,
    state::{Change, Context},
};

/// Raises the alarm after a second process appeared with the identity of a running server: its
/// machine was copied. Proposed by the server that refused the copy, or by the original.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordCopy {
    /// The server that was copied.
    pub server: u64,
    /// `host:port` at which the refused process said it is reached.
    pub address: String,
}

impl RecordCopy {
    pub(super) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let Self { server, address } = self;
        state.server(server)?;
        let address = limits::clip_to(&address, limits::CLAIM_MAX);
        let text = format!("a second process at {address} has a copy of the data of server {server}; it was refused");
        state.server_event(true, Reason::ServerCopied, text, server);
        state.changes.push(Change::Other);
        Ok(())
    }
}
