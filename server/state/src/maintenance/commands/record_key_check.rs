use muster_model::{configuration::encryption::Key, maintenance::upgrade::CLEARED_KEYS_VALID_MS};
use serde::{Deserialize, Serialize};

use crate::{
    ClusterId, NodeId, Refusal, State,
    maintenance::record::KeyClearance,
    message::msg,
    record::{Cluster, Job, Node},
    state::Context,
};

/// How long a [`KeyClearance`] is valid, in milliseconds. The job normally starts within a second.
const CLEARANCE_VALID_MS: u64 = 10_000;

/// Records whether a control plane may change to the encryption keys of the running rollout. The
/// leader checks this immediately before each control plane's update. During a restore, records whether
/// control planes may join with the published keys.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordKeyCheck {
    /// The cluster.
    pub cluster: ClusterId,
    /// The control plane.
    pub node: NodeId,
    /// When the check began, in Unix milliseconds. The result is ignored if the rollout has entered
    /// another stage since, or a control plane has restarted.
    pub started_ms: u64,
    /// The result.
    pub result: KeyCheck,
}

/// The result of checking a change of encryption keys against the running cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum KeyCheck {
    /// The change is safe. Contains the keys that it removes, which no stored object needs.
    Cleared(Vec<Key>),
    /// The change would make data unreadable. Contains the problem and its fix.
    Refused(String),
    /// The check could not be completed. Contains the reason.
    Unknown(String),
}

impl RecordKeyCheck {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        if self.is_for_restore(state) {
            return self.apply_to_restore(state);
        }
        let Self { cluster: id, node, started_ms, result } = self;
        let record = &state.cluster(&id)?.maintenance;
        let is_current = record.running().is_some() && started_ms >= record.stage_ms().max(record.gate.restarted_ms);
        if !is_current || !state.control_planes(&id).any(|own| own.id == node) {
            return Ok(());
        }
        let problem = match result {
            KeyCheck::Cleared(keys) => {
                let clearance = Some(KeyClearance { node, keys, at_ms: context.now_ms });
                if let Some(rollout) = state.clusters.get_mut(&id).and_then(|it| it.maintenance.running_mut()) {
                    rollout.key_clearance = clearance;
                }
                None
            }
            KeyCheck::Refused(why) => {
                state.fail_maintenance(&node, msg::key_change_refused(&why));
                state.refresh_node(&node);
                None
            }
            KeyCheck::Unknown(why) => Some(msg::key_check_failed(&why)),
        };
        state.note_attempt(&id, problem);
        Ok(())
    }

    fn is_for_restore(&self, state: &State) -> bool {
        state.clusters.get(&self.cluster).is_some_and(|cluster| {
            let restored_ms = cluster.restore.as_ref().map_or(0, |restore| restore.stage_ms);
            let rolled_out_ms = cluster.maintenance.rollout.as_ref().map_or(0, |rollout| rollout.ended_ms);
            state.restore_key_check(cluster, state.now_ms).is_some_and(|node| node.id == self.node)
                && self.started_ms >= restored_ms.max(rolled_out_ms)
        })
    }

    fn apply_to_restore(self, state: &mut State) -> Result<(), Refusal> {
        let (unused, problem) = match self.result {
            KeyCheck::Cleared(keys) => (Some(keys), None),
            KeyCheck::Refused(_) => (Some(Vec::new()), None),
            KeyCheck::Unknown(why) => (None, Some(msg::key_check_failed(&why))),
        };
        if let Some(restore) = &mut state.cluster_mut(&self.cluster)?.restore {
            restore.unused_keys = unused;
        }
        state.note_attempt(&self.cluster, problem);
        state.refresh_cluster(&self.cluster);
        Ok(())
    }
}

impl Job {
    /// Returns the encryption keys that the job was allowed to remove when it was created.
    pub fn cleared_keys(&self) -> &[Key] {
        self.argument().update_target().map_or(&[], |target| &target.cleared_keys)
    }
}

impl Cluster {
    /// Returns the valid clearance of `node`, if it has one.
    pub fn key_clearance(&self, node: &Node, now_ms: u64) -> Option<&KeyClearance> {
        let from_ms = self.maintenance.stage_ms().max(now_ms.saturating_sub(CLEARANCE_VALID_MS));
        self.maintenance.running()?.key_clearance.as_ref().filter(|it| it.node == node.id && it.at_ms >= from_ms)
    }

    /// Checks whether `job` may remove encryption keys, but the scan that has cleared them no longer proves
    /// anything at `at_ms`.
    pub fn have_cleared_keys_expired(&self, job: &Job, at_ms: u64) -> bool {
        let is_other_data = self.has_changed_data() || self.etcd_data.accepted_ms > job.created_ms;
        !job.cleared_keys().is_empty() && (is_other_data || at_ms >= job.created_ms + CLEARED_KEYS_VALID_MS)
    }

    /// Checks whether the running rollout changes the encryption keys of `node`, and has no
    /// clearance for that.
    pub fn needs_key_check(&self, node: &Node, now_ms: u64) -> bool {
        let next = self.rolling_generation().and_then(|generation| generation.encryption_keys.as_ref());
        node.is_control_plane()
            && next.zip(node.preflight.as_ref()).is_some_and(|(next, report)| *next != report.encryption_keys)
            && self.key_clearance(node, now_ms).is_none()
    }
}
