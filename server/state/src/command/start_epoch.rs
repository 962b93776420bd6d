use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::distribute_data_keys::check_copy;
use crate::{
    Bytes, Reason, Refusal, State, limits,
    message::{Message, msg},
    state::{Change, Context},
};

/// Starts a new data key epoch. New secrets are sealed with its key, which only the current voters
/// receive.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StartEpoch {
    /// The new epoch, which must be the current epoch plus 1.
    pub epoch: u32,
    /// The new data key, sealed to each voter that has the current one.
    pub keys: BTreeMap<u64, Bytes>,
}

impl StartEpoch {
    pub(super) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let Self { epoch, keys } = self;
        let holders = state.epoch_holders();
        let Some(fleet) = &state.fleet else { return Err(Refusal::Fleet(msg::fleet_not_initialised())) };
        if Some(epoch) != fleet.epoch.checked_add(1) {
            let problem = msg::epoch_not_next(&fleet.epoch, &epoch);
            return Err(Refusal::Epoch(problem));
        }
        // The recipients must be exactly the current key holders. A missing voter could never
        // decrypt a secret again, and an extra server could decrypt all of them.
        if keys.keys().copied().collect::<BTreeSet<_>>() != holders || keys.is_empty() {
            let problem = msg::voters_mismatch(&Message::list(&holders), &Message::list(keys.keys()));
            return Err(Refusal::Epoch(problem));
        }
        keys.values().try_for_each(check_copy)?;
        if fleet.epochs.len() >= limits::EPOCHS_MAX {
            return Err(Refusal::full(msg::data_key_epochs(), limits::EPOCHS_MAX));
        }
        for id in &holders {
            if let Some(server) = state.servers.get_mut(id) {
                server.knew_epoch = epoch;
            }
            state.changes.push(Change::Server(*id));
        }
        if let Some(fleet) = &mut state.fleet {
            fleet.epochs.insert(epoch, keys);
            fleet.epoch = epoch;
        }
        state.event(false, Reason::EpochStarted, msg::epoch_started(&epoch), None, None);
        state.changes.push(Change::Fleet);
        Ok(())
    }
}
