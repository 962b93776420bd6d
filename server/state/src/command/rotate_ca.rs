use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{
    Bytes, Reason, Refusal, State,
    message::msg,
    record::{PreviousCas, SealedSecret},
    state::{Change, Context},
};

/// Starts a CA rotation: replaces the fleet's root and intermediate CAs and their keys, for example
/// after a compromise. Certificates of the old CAs are accepted until [`super::FinishCaRotation`], so
/// machines stay connected.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RotateCa {
    /// The new root CA certificate, as DER.
    pub root: Bytes,
    /// The new intermediate CA certificates by role, as DER.
    pub intermediates: BTreeMap<String, Bytes>,
    /// The new sealed private keys by role, including `root`, each with the next revision.
    pub keys: BTreeMap<String, SealedSecret>,
    /// The cross-certificates that the current root has issued for the new CAs, as DER.
    pub crossing: Vec<Bytes>,
}

impl RotateCa {
    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let Self { root, intermediates, keys, crossing } = self;
        state.check_sealed(keys.values())?;
        let Some(fleet) = &mut state.fleet else { return Err(Refusal::Fleet(msg::no_fleet())) };
        if fleet.former.is_some() {
            let problem = msg::ca_rotation_in_progress();
            return Err(Refusal::Fleet(problem));
        }
        let follows = |(role, key): (&String, &SealedSecret)| {
            keys.get(role).is_some_and(|next| next.revision == key.revision + 1)
        };
        if keys.len() != fleet.keys.len() || !fleet.keys.iter().all(follows) {
            return Err(Refusal::Fleet(msg::cas_changed_concurrently()));
        }
        let root = std::mem::replace(&mut fleet.root, root);
        let intermediates = std::mem::replace(&mut fleet.intermediates, intermediates);
        fleet.keys = keys;
        fleet.former = Some(PreviousCas { since_ms: context.now_ms, root, intermediates, crossing });
        // Each server gets a new certificate that chains to the new root.
        for server in state.servers.values_mut() {
            server.certificate = None;
            // This also notifies the machines' streams.
            state.changes.push(Change::Server(server.id));
        }
        let text = msg::ca_rotation_started();
        state.event(true, Reason::CaRotated, text, None, None);
        state.changes.push(Change::Fleet);
        Ok(())
    }
}
