//! Decides whether a machine counts as fenced, and whether a removal or a restore may rely on that.

use muster_model::condition::ClusterCondition::{ApiAccess, ControllerManagerReady};

use super::{
    PowerMove, SILENCE_TIMEOUT_MS,
    record::{Fence, PowerState},
};
use crate::{
    NodeName, State,
    message::{Message, msg},
    nodes::power::had_kubelet,
    record::{Cluster, Node, RemovalStage},
};

/// The maximum age of the BMC's report of Off when a step that cannot be undone relies on it, in milliseconds.
const READING_AGE_MAX_MS: u64 = 10_000;

impl Cluster {
    /// Returns the fence of the machine `name`, even if it has ended.
    pub fn fence(&self, name: &NodeName) -> Option<&Fence> {
        self.machines.get(name)?.fence.as_ref()
    }
}

impl State {
    /// Checks whether the machine `name` is fenced. A later node with that name is not.
    pub fn is_fenced(&self, cluster: &Cluster, name: &NodeName) -> bool {
        let is_own = |fence: &Fence| self.node_named(&cluster.id, name).is_none_or(|node| node.id == fence.node);
        cluster.fence(name).is_some_and(|fence| fence.ended.is_none() && is_own(fence))
    }

    /// Checks whether the node's machine is fenced.
    pub fn is_node_fenced(&self, node: &Node) -> bool {
        let place = node.placement().and_then(|place| Some((self.clusters.get(&place.cluster)?, &place.name)));
        place.is_some_and(|(cluster, name)| self.is_fenced(cluster, name))
    }

    /// Checks whether a removal or a restore still needs the fenced machine `name` to be off.
    pub fn relies_on_off(&self, cluster: &Cluster, name: &NodeName) -> bool {
        cluster.fence(name).is_some() && self.must_stay_off(cluster, name)
    }

    /// Checks whether a removal or a restore still needs the machine `name` to be off, with or without a fence.
    pub(super) fn must_stay_off(&self, cluster: &Cluster, name: &NodeName) -> bool {
        let fenced = cluster.fence(name).and_then(|fence| self.nodes.get(&fence.node));
        let node = fenced.or_else(|| self.node_named(&cluster.id, name));
        let removal = node.and_then(|node| node.maintenance.removal.as_ref());
        removal.is_some_and(|it| it.powered_off && it.stage < RemovalStage::Delete)
            || cluster.unfinished_restore().is_some_and(|it| it.powered_off_names.contains(name))
    }

    /// Returns why the fence of the machine `name` does not prove that it is off now, if it has a fence.
    pub(crate) fn why_not_off(&self, cluster: &Cluster, name: &NodeName, now_ms: u64) -> Option<Message> {
        let fence = cluster.fence(name)?;
        match (&fence.ended, fence.off_ms) {
            (Some(why), _) => Some(msg::fence_needed_again(name, why)),
            (None, Some(off_ms)) if now_ms > off_ms + READING_AGE_MAX_MS => Some(msg::reading_power_again(name)),
            (None, _) => cluster.opposing_request(name, PowerState::Off, now_ms),
        }
    }

    pub(super) fn fence_move(&self, cluster: &Cluster, name: &NodeName, now_ms: u64) -> Option<PowerMove> {
        let fence = cluster.fence(name)?;
        match self.nodes.get(&fence.node).filter(|_| fence.ended.is_none()) {
            Some(node) => self.sign_since_fence(cluster, name, node, now_ms).map(PowerMove::EndFence),
            None => (!self.relies_on_off(cluster, name)).then_some(PowerMove::DropFence),
        }
    }

    /// Returns the evidence that a fenced machine runs. What was observed before the fence lasts for a while.
    fn sign_since_fence(&self, cluster: &Cluster, name: &NodeName, node: &Node, now_ms: u64) -> Option<Message> {
        let fence = cluster.fence(name)?;
        if node.attached.is_some() && node.attached != fence.stream {
            return Some(msg::its_agent_is_connected());
        }
        let sign = self.sign_of_life(cluster, name)?;
        // After a restore or an outage, the Node may be Ready until the node controller has run for a while.
        let resumed_ms = cluster.condition(ApiAccess).since_ms.max(cluster.condition(ControllerManagerReady).since_ms);
        let since_ms = if sign == msg::its_kubelet_reports() { fence.since_ms.max(resumed_ms) } else { fence.since_ms };
        // The kubelet's last report may be recorded a moment later.
        let is_new = had_kubelet(node) && node.api.as_ref().is_some_and(|it| it.at_ms > since_ms + READING_AGE_MAX_MS);
        (is_new || now_ms >= since_ms + SILENCE_TIMEOUT_MS).then_some(sign)
    }
}
