//! Checks the new keys of a restore, and puts them into the cluster's record.

use super::RestoreCluster;
use crate::{
    ClusterId, Reason, Refusal, State,
    ca_rotation::record::RotationPass,
    message::{Message, msg},
    record::{Cluster, RestoreKeys, RestoreStage},
    restore::record::PendingKeys,
};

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
    pub(crate) fn check_keys(&self, state: &State) -> Result<(), Refusal> {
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
    pub(crate) fn prepare_keys(&self, before: &State, next: &mut State) {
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
    pub(crate) fn replace_stale_keys(&mut self, id: &ClusterId) {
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
