use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{
    Bytes, Reason, Refusal, State, limits,
    message::{Message, msg},
    record::ServerStatus,
    state::{Change, Context},
};

/// Gives a server that is being promoted to voter the data keys of all epochs, each sealed to the
/// server's approved key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DistributeDataKeys {
    /// The ID of the server.
    pub server: u64,
    /// The sealed data keys, by epoch.
    pub keys: BTreeMap<u32, Bytes>,
}

impl DistributeDataKeys {
    pub(super) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let Self { server: id, keys } = self;
        match state.server(id)?.approval_status {
            ServerStatus::Removed { .. } => return Err(Refusal::ServerRemoved(id)),
            ServerStatus::Pending => return Err(Refusal::not_approved(id)),
            ServerStatus::Learner => {
                let problem = msg::learner_holds_no_keys();
                return Err(Refusal::ServerStatus { server: id, problem });
            }
            ServerStatus::Voter => {}
        }
        let Some(fleet) = &mut state.fleet else {
            return Err(Refusal::Fleet(msg::fleet_not_initialised()));
        };
        if !fleet.epochs.keys().eq(keys.keys()) {
            let problem = msg::epochs_mismatch(&Message::list(fleet.epochs.keys()), &Message::list(keys.keys()));
            return Err(Refusal::Epoch(problem));
        }
        keys.values().try_for_each(check_copy)?;
        let mut given = 0_usize;
        for (copies, (_, sealed)) in fleet.epochs.values_mut().zip(keys) {
            // Keep an existing copy, which the server can already decrypt.
            copies.entry(id).or_insert_with(|| {
                given += 1;
                sealed
            });
        }
        if given == 0 {
            return Ok(());
        }
        let epoch = fleet.epoch;
        if let Some(server) = state.servers.get_mut(&id) {
            server.knew_epoch = epoch;
        }
        state.server_event(false, Reason::DataKeysDistributed, msg::data_keys_given(&id, &given), id);
        state.changes.push(Change::Server(id));
        Ok(())
    }
}

pub(super) fn check_copy(sealed: &Bytes) -> Result<(), Refusal> {
    if (1..=limits::DATA_KEY_COPY_MAX).contains(&sealed.0.len()) {
        return Ok(());
    }
    Err(Refusal::invalid("keys", msg::invalid_data_key_size(&limits::DATA_KEY_COPY_MAX)))
}
