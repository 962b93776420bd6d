use serde::{Deserialize, Serialize};

use super::lock_node::control_plane_cluster;
use crate::{
    Digest, NodeId, PauseReason, Reason, Refusal, State, limits,
    message::{Message, msg},
    record::Node,
    restored::invalidated_identity,
    state::{Change, Context},
};

/// How long a rollback warning is shown, in milliseconds. It stays longer while a machine that
/// proved the rollback is pending.
const WARNING_SHOWN_MS: u64 = 24 * 3600 * 1000;

/// Records a rollback of the servers' data: a machine holds a certificate of this fleet that is not
/// in the state. The proposer has verified the certificate and that the machine holds its key.
///
/// If the state has the node with older keys, the node is treated as after a restore: a user
/// approves its machine again, and it resumes without a new join.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordRollback {
    /// The node that the certificate names.
    pub node: NodeId,
    /// The SHA-256 of the SPKI of the certificate's key.
    pub key: Digest,
    /// The certificate's expiry, in Unix milliseconds.
    pub not_after_ms: u64,
}

impl RecordRollback {
    /// Checks whether this is new proof of a rollback. Any certificate that the state has issued
    /// expires no later than its node's newest certificate or, if the node was removed, than the
    /// newest of all removed nodes.
    pub fn is_proof(&self, state: &State) -> bool {
        let own_ms = state.nodes.get(&self.node).map_or(0, |node| node.identity.certified_until_ms());
        self.not_after_ms > own_ms.max(state.left_certified_until_ms)
            && state.node_of_key(&self.key).is_none()
            && !state.removed_nodes.contains_key(&self.node)
            && state.rollback.as_ref().is_none_or(|rollback| !rollback.keys.contains(&self.key))
    }

    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        if !self.is_proof(state) {
            return Ok(());
        }
        if state.rollback_warning(context.now_ms).is_none() {
            state.rollback = None;
            state.begin_rollback();
        }
        let rollback = state.rollback.get_or_insert_default();
        rollback.proved_ms = context.now_ms;
        if rollback.keys.len() < limits::PENDING_MAX {
            rollback.keys.insert(self.key);
        }
        state.changes.push(Change::Fleet);
        if state.nodes.get(&self.node).is_some_and(|node| node.has_verified_key() && node.placement().is_some()) {
            let now_ms = state.now_ms;
            let cluster = state.change_node(&self.node, |node| {
                (node.identity, node.attached, node.probed_ms) = (invalidated_identity(&node.identity), None, None);
                node.withdraw_jobs(|_| true, msg::job_data_rolled_back(), now_ms);
                control_plane_cluster(node)
            })?;
            state.refresh_node(&self.node);
            cluster.iter().for_each(|cluster| state.refresh_cluster(cluster));
        }
        Ok(())
    }
}

fn warning() -> Message {
    msg::data_rolled_back()
}

impl State {
    /// Records a newly detected rollback, and pauses all clusters.
    pub(super) fn begin_rollback(&mut self) {
        self.rollback.get_or_insert_default().proved_ms = self.now_ms;
        self.changes.push(Change::Fleet);
        self.event(true, Reason::DataRolledBack, warning(), None, None);
        self.pause_outdated(PauseReason::RolledBack);
    }

    /// Returns the warning to show to users if the data was rolled back recently.
    pub fn rollback_warning(&self, now_ms: u64) -> Option<Message> {
        let rollback = self.rollback.as_ref()?;
        let waits = |key| self.node_of_key(key).and_then(Node::pending_from).is_some();
        (now_ms.saturating_sub(rollback.proved_ms) < WARNING_SHOWN_MS || rollback.keys.iter().any(waits)).then(warning)
    }
}
