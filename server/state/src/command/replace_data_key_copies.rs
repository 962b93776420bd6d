use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::distribute_data_keys::check_copy;
use crate::{
    Bytes, Refusal, State,
    message::{Message, msg},
    state::{Change, Context},
};

/// Replaces a server's own copies of the data keys, which only that server can decrypt. The new
/// copies are sealed to its sealing key instead of to a seal key that is about to change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReplaceDataKeyCopies {
    /// The ID of the server.
    pub server: u64,
    /// The new copies, one for every existing epoch.
    pub keys: BTreeMap<u32, Bytes>,
}

impl ReplaceDataKeyCopies {
    pub(super) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let Self { server, keys } = self;
        let Some(fleet) = &mut state.fleet else {
            return Err(Refusal::Fleet(msg::fleet_not_initialised()));
        };
        if !fleet.epochs.keys().eq(keys.keys()) {
            let problem = msg::epochs_mismatch(&Message::list(fleet.epochs.keys()), &Message::list(keys.keys()));
            return Err(Refusal::Epoch(problem));
        }
        if fleet.epochs.values().any(|copies| !copies.contains_key(&server)) {
            return Err(Refusal::Epoch(msg::no_data_key_copies(&server)));
        }
        keys.values().try_for_each(check_copy)?;
        for (copies, (_, copy)) in fleet.epochs.values_mut().zip(keys) {
            copies.insert(server, copy);
        }
        state.changes.push(Change::Server(server));
        Ok(())
    }
}
