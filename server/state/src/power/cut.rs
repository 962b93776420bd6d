//! Decides whether the power of a node's machine may still be cut: its reason must hold, its request must be
//! recent, and etcd must keep its quorum.

use std::collections::BTreeSet;

use super::{
    Task,
    record::{Outage, PowerState, PowerStep},
};
use crate::{
    NodeName, State,
    etcd::quorum,
    message::{Message, msg},
    operation::Kind,
    record::{Cluster, Node},
};

/// How long a power cut may be held back, in milliseconds. After that, its requester no longer expects it.
pub const POWER_CUT_TTL_MS: u64 = 5 * 60_000;

impl Task<'_> {
    /// Checks whether the task has yet to cut the power of a machine that it does not drain.
    pub fn is_pending_cut(&self) -> bool {
        self.step() == Some(PowerStep::Switch(PowerState::Off)) && self.operation.kind != Kind::Reinstall
    }
}

/// Checks whether the node is known to be Ready. Without the API, it may have failed and recovered unseen.
fn is_seen_ready(cluster: &Cluster, node: &Node) -> bool {
    cluster.is_connected() && node.counts_as_ready()
}

impl Outage {
    /// Records the state of `node` at `now_ms`.
    pub(super) fn of(cluster: &Cluster, node: &Node, now_ms: u64) -> Self {
        Self { since_ms: now_ms, stream: node.attached, was_ready: is_seen_ready(cluster, node) }
    }

    /// Returns the evidence that `node` has recovered since, if there is any.
    fn recovery(self, cluster: &Cluster, node: &Node) -> Option<Message> {
        let became_ready = node.api.as_ref().filter(|seen| seen.at_ms > self.since_ms);
        if node.attached.is_some() && node.attached != self.stream {
            Some(msg::its_agent_is_connected())
        } else if became_ready.is_some_and(|seen| seen.node.as_ref().is_some_and(|object| object.ready)) {
            Some(msg::its_kubelet_reports())
        } else {
            (!self.was_ready && is_seen_ready(cluster, node)).then(msg::its_kubelet_reports)
        }
    }
}

impl State {
    /// Checks whether a power cut waits to learn how many of its pool's nodes are unavailable.
    pub fn awaits_power_cut(&self, cluster: &Cluster) -> bool {
        let is_worker = |node: &Node| node.has_joined() && !node.is_control_plane();
        self.power_tasks(cluster)
            .any(|task| task.is_pending_cut() && self.node_named(&cluster.id, task.name).is_some_and(is_worker))
    }

    /// Returns the evidence that the failed node for which the task was requested has recovered.
    pub(super) fn recovery_since_request(&self, Task { cluster, name, work, .. }: Task<'_>) -> Option<Message> {
        // A machine that is locked must not be able to stay on by reconnecting.
        let node = self.node_named(&cluster.id, name).filter(|node| node.locked.is_none())?;
        work.outage?.recovery(cluster, node).map(|sign| msg::node_has_recovered(&sign))
    }

    /// Checks whether the task's machine shows no sign of life. Without its API, Muster cannot tell a dead
    /// cluster from one that it cannot reach.
    pub(super) fn is_known_dead(&self, Task { cluster, name, work, .. }: Task<'_>) -> bool {
        (cluster.is_connected() || work.is_urgent) && self.sign_of_life(cluster, name).is_none()
    }

    /// Checks whether etcd must be asked before the power of the machine `name` is cut.
    pub fn may_hold_quorum(&self, cluster: &Cluster, name: &NodeName) -> bool {
        let node = self.node_named(&cluster.id, name);
        node.is_some_and(|node| node.is_control_plane() && !node.steps.is_empty() && self.may_run_etcd(cluster, node))
            && cluster.initialised
            && self.sign_of_life(cluster, name).is_some()
    }

    /// Returns why etcd is not known to keep its quorum while all these machines are off.
    pub(super) fn why_quorum_needs(&self, cluster: &Cluster, names: &BTreeSet<&NodeName>) -> Option<Message> {
        #[cfg(feature = "testing")]
        if crate::testing::Safeguard::EtcdAnswer.is_removed() {
            return None;
        }
        if !names.iter().any(|name| self.may_hold_quorum(cluster, name)) {
            return None;
        }
        let Some(view) = cluster.etcd.as_ref().filter(|view| view.is_current()) else {
            return Some(msg::quorum_is_unknown());
        };
        // A member may still respond after its BMC has accepted a power-off request.
        let stops =
            |node: &&Node| node.is_switched_off() || node.placement().is_some_and(|it| names.contains(&it.name));
        let stopped: Vec<_> =
            self.control_planes(&cluster.id).filter(stops).filter_map(|it| self.member_of(it)).collect();
        let voters = view.members.iter().filter(|it| it.is_voter()).count();
        let left = view.members.iter().filter(|it| it.counts_towards_quorum() && !stopped.contains(it)).count();
        (left < quorum(voters)).then(|| msg::quorum_needs_machine(&left, &voters))
    }
}
