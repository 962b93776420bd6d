//! Decides whether the power of a node's machine may still be cut: its reason must hold, its request must be
//! recent, and etcd must keep its quorum.

use std::collections::BTreeSet;

use super::{
    Task,
    record::{MachineWork, Outage, PowerState, PowerStep},
};
use crate::{
    ClusterId, NodeName, State,
    disruption::Rule,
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

    /// Returns why the task must no longer cut its machine's power.
    pub(super) fn why_cut_is_obsolete(&self, task: Task<'_>, now_ms: u64) -> Option<Message> {
        #[cfg(feature = "testing")]
        if crate::testing::Safeguard::Reason.is_removed() {
            return None;
        }
        let has_expired = self.cut_deadline_ms(task, now_ms).is_some_and(|deadline_ms| now_ms >= deadline_ms);
        let expiry = || msg::power_cut_expired(&self.cut_blocker(task, now_ms).unwrap_or_else(msg::request_not_sent));
        self.recovery_since_request(task).or_else(|| has_expired.then(expiry))
    }

    /// Returns when the task's power cut expires, in Unix milliseconds. The fence of a dead machine does not,
    /// and neither does a cut that only waits for its turn.
    pub fn cut_deadline_ms(&self, task: Task<'_>, now_ms: u64) -> Option<u64> {
        let Task { cluster, operation, name, work } = task;
        let is_dead = operation.kind == Kind::Fence && self.is_known_dead(task);
        let is_held = [Rule::Restore, Rule::DataChanged, Rule::Pause]
            .into_iter()
            .any(|rule| self.violation(rule, cluster, None, now_ms).is_some());
        let is_ahead = |(other, work): (&NodeName, &MachineWork)| {
            let is_cut = work.is_sent || work.was_read_off;
            is_cut && cluster.place(other).is_some() && self.take_turns(cluster, name, other)
        };
        let awaits_turn = || !is_held && !work.is_sent && operation.machines.iter().any(is_ahead);
        (task.is_pending_cut() && !is_dead && !awaits_turn()).then(|| work.since_ms + POWER_CUT_TTL_MS)
    }

    /// Restarts the expiry of the power cuts that have only waited for the return of `name`.
    pub(super) fn pass_turn(&mut self, id: &ClusterId, name: &NodeName) {
        let Some(Task { cluster, operation, .. }) = self.power_task(id, name) else { return };
        let now_ms = self.now_ms;
        let tasks = operation.machines.iter().map(|(name, work)| Task { cluster, operation, name, work });
        let waiting = tasks.filter(|task| task.is_pending_cut() && self.cut_deadline_ms(*task, now_ms).is_none());
        for other in waiting.map(|task| task.name.clone()).collect::<Vec<NodeName>>() {
            self.machine_work(id, &other).into_iter().for_each(|work| work.since_ms = now_ms);
        }
    }

    /// Checks whether the task's machine shows no sign of life. Without its API, Muster cannot tell a dead
    /// cluster from one that it cannot reach.
    pub(super) fn is_known_dead(&self, Task { cluster, name, work, .. }: Task<'_>) -> bool {
        (cluster.is_connected() || work.is_urgent) && self.sign_of_life(cluster, name).is_none()
    }

    /// Checks whether the disruption policy can make one of two nodes wait for the other.
    fn take_turns(&self, cluster: &Cluster, one: &NodeName, other: &NodeName) -> bool {
        let Some((one, other)) = self.node_named(&cluster.id, one).zip(self.node_named(&cluster.id, other)) else {
            return false;
        };
        let is_alone = |node: &Node| self.violation(Rule::LastNode, cluster, Some(node), self.now_ms).is_some();
        cluster.pool_index(one) == cluster.pool_index(other)
            || (one.is_control_plane() && other.is_control_plane())
            || cluster.domain_of(one) != cluster.domain_of(other)
            || is_alone(one)
    }

    /// Returns why the power of the task's machine must not be cut now.
    pub(super) fn cut_blocker(&self, task: Task<'_>, now_ms: u64) -> Option<Message> {
        let Task { cluster, name, work, .. } = task;
        let of_etcd = || self.why_quorum_needs(cluster, &[name].into()).filter(|_| !work.allows_quorum_loss);
        self.policy_blocker(task, now_ms).or_else(of_etcd)
    }

    /// Checks whether etcd must be asked before the power of the machine `name` is cut.
    pub fn may_hold_quorum(&self, cluster: &Cluster, name: &NodeName) -> bool {
        let node = self.node_named(&cluster.id, name);
        node.is_some_and(|node| node.is_control_plane() && !node.steps.is_empty())
            && cluster.initialised
            && !cluster.spec.has_external_etcd()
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
