use serde::{Deserialize, Serialize};

use crate::{
    Reason, Refusal, State,
    message::msg,
    state::{Change, Context},
};

/// Deletes all copies of a data key that no longer encrypts any secret. Secrets in old logs and
/// snapshots can then be decrypted only by someone who already had the key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EndEpoch {
    /// The epoch of the data key to delete.
    pub epoch: u32,
}

impl EndEpoch {
    pub(super) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let Self { epoch } = self;
        let Some(fleet) = &state.fleet else { return Err(Refusal::Fleet(msg::fleet_not_initialised())) };
        if epoch >= fleet.epoch {
            return Err(Refusal::Epoch(msg::data_key_is_current(&fleet.epoch, &epoch)));
        }
        if !fleet.epochs.contains_key(&epoch) {
            return Ok(());
        }
        let left = state.secrets().filter(|(_, secret)| secret.sealed.epoch == epoch).count();
        if left > 0 {
            return Err(Refusal::Epoch(msg::data_key_in_use(&left, &epoch)));
        }
        let holders = state.fleet.as_mut().and_then(|fleet| fleet.epochs.remove(&epoch)).unwrap_or_default();
        // Notify the servers that hold the key, so that they discard it too.
        state.changes.extend(holders.into_keys().map(Change::Server));
        state.event(false, Reason::EpochEnded, msg::data_key_retired(&epoch), None, None);
        state.changes.push(Change::Fleet);
        Ok(())
    }
}
