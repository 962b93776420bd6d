use serde::{Deserialize, Serialize};

use super::resume::merge_records;
use crate::{
    Digest, NodeId, Reason, Refusal, State,
    message::msg,
    nodes::commands::control_plane_cluster,
    record::{Instances, Node},
    state::Context,
};

/// Unlocks a node whose keys 2 machines hold, and binds it to the new keys of the machine that a user has
/// identified. That machine need not join again. The node's earlier keys are forgotten, so that their holder
/// cannot lock it again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RebindNode {
    /// The locked node.
    pub node: NodeId,
    /// The fingerprint on the real machine's console.
    pub key: Digest,
}

impl RebindNode {
    pub(crate) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let node = state.node(&self.node)?;
        if !node.is_contested() {
            return Err(Refusal::WrongPhase { phase: node.phase, problem: msg::rebind_not_needed() });
        }
        let claims_node = |machine: &&Node| state.contested_node_of(machine).is_some_and(|it| it.id == self.node);
        let machine = state.node_of_key(&self.key).filter(claims_node);
        let machine =
            machine.ok_or_else(|| Refusal::invalid("key_fingerprint", msg::rebind_without_machine(&node.label())))?;
        machine.check_unlocked()?;
        let (machine, cluster) = (machine.id.clone(), control_plane_cluster(node));

        let Some(mut former) = state.take_node(&self.node) else { return Ok(()) };
        former.identity.previous.clear();
        (former.locked, former.instances) = (None, Instances::default());
        // The copy may have reported a key revision that the real machine lacks.
        former.pki_reached = 0;
        merge_records(state, &machine, former, msg::from_before_copy());
        state.bind_device_key(&self.node);
        state.node_event(false, Reason::NodeUnlocked, msg::node_approved(&self.key), &self.node);
        state.refresh_node(&self.node);
        cluster.iter().for_each(|cluster| state.refresh_cluster(cluster));
        Ok(())
    }
}
