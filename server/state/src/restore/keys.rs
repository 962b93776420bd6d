//! Replaces stale keys in a restore (docs/clusters/rotate-ca.md).
//!
//! A later rotation has retired the keys in the records, so no API server may start with them. The restore's
//! target stages new keys, and the cluster's record gets them once every old control plane has stopped. The other
//! nodes then catch up, as after any pass that they have missed.

use std::collections::BTreeMap;

use muster_model::ca_rotation::SigningKey;
use serde::{Deserialize, Serialize};

use super::{commands::RestoreCluster, record::PendingKeys};
use crate::{
    ClusterId, Reason, Refusal, State,
    ca_rotation::record::{KeyPair, RotationPass},
    message::{Message, msg},
    record::{Cluster, Restore, RestoreKeys, RestoreStage, SealedSecret},
};

/// The keys that a server has generated for a restore.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NewKeys {
    /// A new version of each key that Muster can rotate.
    pub pairs: BTreeMap<SigningKey, KeyPair>,
    /// The new kubeadm certificate key, sealed.
    pub certificate_key: SealedSecret,
}

impl Restore {
    /// Checks whether the target may have staged the keys of the cluster's record, and has not started with them.
    pub(super) fn has_staged_old_keys(&self) -> bool {
        self.stage < RestoreStage::Start && !matches!(self.keys, RestoreKeys::Pending(_))
    }

    pub(super) fn discard_pending_keys(&mut self) {
        if matches!(self.keys, RestoreKeys::Pending(_)) {
            self.keys = RestoreKeys::Kept;
        }
    }
}

impl Cluster {
    /// Returns the keys that the running restore has yet to give the cluster, if any.
    pub(crate) fn pending_restore_keys(&self) -> Option<&PendingKeys> {
        match &self.restore.as_ref()?.keys {
            RestoreKeys::Pending(keys) => Some(keys),
            RestoreKeys::Kept | RestoreKeys::Replaced => None,
        }
    }

    /// Checks whether the running or last restore has replaced the cluster's keys.
    pub fn has_keys_from_restore(&self) -> bool {
        self.restore.as_ref().is_some_and(|restore| restore.keys == RestoreKeys::Replaced)
    }

    /// Returns a copy of the record with the keys that the restored control plane starts with.
    #[must_use]
    pub fn with_restore_keys(&self) -> Box<Self> {
        let mut copy = Box::new(self.clone());
        copy.use_pending_restore_keys(self.pki.tokens_from_ms);
        copy
    }

    /// Makes the restore's pending keys the only ones, if it has any. Bootstrap tokens from before `wall_ms` end.
    fn use_pending_restore_keys(&mut self, wall_ms: u64) {
        let Some(PendingKeys { pairs, lost_pins }) = self.pending_restore_keys().cloned() else { return };
        let Some(restore) = &mut self.restore else { return };
        restore.keys = RestoreKeys::Replaced;
        // The revision must be the same when the target stages the keys and when it starts.
        let revision = restore.target.id;
        self.pki.retired.extend(lost_pins);
        // The pending keys may be the exposed ones.
        let exposed_by = self.pki.exposed_by.take();
        self.begin_rotation(pairs, String::new(), RotationPass::Replace, wall_ms);
        // This records a compromise. Each node has had to renew its own keys for it since the restore began,
        // the target before it could stage the new ones (`State::forced_renewals_left`).
        self.enter_rotation_pass(RotationPass::Replace, revision);
        (self.pki.rotation, self.pki.exposed_by) = (None, exposed_by);
    }
}

impl RestoreCluster {
    /// Checks whether the plan of this restore replaces the cluster's keys.
    pub fn should_replace_keys(&self, state: &State, cluster: &Cluster) -> bool {
        let running = cluster.restore.as_ref().filter(|running| self.continues(state, cluster, running));
        let has_started = running.is_some_and(|running| running.stage >= RestoreStage::Start);
        let is_needed = state.may_keys_be_stale(cluster) && !cluster.rotatable_keys().is_empty();
        cluster.pending_restore_keys().is_some() || (is_needed && !has_started)
    }

    /// Checks the new keys, or that the restore may do without them. A claim that arrives after the plan
    /// refuses the restore only if it is a control plane's.
    pub(super) fn check_keys(&self, state: &State) -> Result<(), Refusal> {
        let cluster = state.cluster(&self.cluster)?;
        let Some(new) = &self.new_keys else {
            let lacks_keys = cluster.pending_restore_keys().is_none() && self.should_replace_keys(state, cluster);
            if lacks_keys && state.why_keys_are_stale(cluster).is_some() {
                return Err(Refusal::Etcd(msg::restore_needs_new_keys(&cluster.spec.name)));
            }
            return Ok(());
        };
        let rotatable = cluster.rotatable_keys();
        if new.pairs.is_empty() {
            return Err(Refusal::invalid("keys", msg::rotation_needs_keys()));
        } else if !new.pairs.keys().eq(&rotatable) {
            return Err(Refusal::invalid("keys", msg::restore_keys_incomplete(&Message::list(&rotatable))));
        }
        state.check_sealed(new.pairs.values().map(|pair| &pair.private).chain([&new.certificate_key]))
    }

    /// Adds the new keys to the restore that has just begun in `next`. `before` is the state before this command.
    pub(super) fn prepare_keys(&self, before: &State, next: &mut State) {
        let Some((new, cluster)) = self.new_keys.as_ref().zip(next.clusters.get_mut(&self.cluster)) else { return };
        let lost_pins = before.clusters.get(&self.cluster).map(|it| before.lost_ca_pins(it)).unwrap_or_default();
        cluster.certificate_key = new.certificate_key.clone();
        cluster.end_certificate_upload();
        if let Some(restore) = &mut cluster.restore {
            restore.keys = RestoreKeys::Pending(PendingKeys { pairs: new.pairs.clone(), lost_pins });
        }
    }
}

impl State {
    /// Gives the cluster the pending keys of its restore, if there are any.
    pub(super) fn replace_stale_keys(&mut self, id: &ClusterId) {
        let wall_ms = self.wall_ms(self.now_ms);
        let Some(cluster) = self.clusters.get_mut(id) else { return };
        let Some(pending) = cluster.pending_restore_keys() else { return };
        let text = msg::restore_replaced_keys(&Message::list(pending.pairs.keys()));
        cluster.use_pending_restore_keys(wall_ms);
        self.revoke_tokens_for_rotation(id, RotationPass::Replace);
        self.event(true, Reason::RestoreAdvanced, text, Some(id.clone()), None);
        self.request_backup();
    }
}
