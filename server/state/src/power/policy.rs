//! Decides whether a power cut or a reinstall may begin, and when a place is free again.

use super::{
    Evidence, PowerMove, Task,
    cut::POWER_CUT_TTL_MS,
    place::is_verifying_return,
    provision::fail,
    record::{MachineWork, PowerState, PowerStep},
};
use crate::{
    NodeName, Refusal, State,
    conflict::{NewWork, OpenWork},
    disruption::{Disruption, Override, Readiness, Rule},
    message::{Message, ToMessage, msg},
    nodes::control_planes::why_down,
    operation::Kind,
    record::{Cluster, Node},
};

/// How long the servers take to notice that an agent has lost its power, in milliseconds.
const DISCONNECT_MS: u64 = 30_000;

impl State {
    /// Returns the move that a machine's record needs, apart from any operation.
    pub fn record_move(&self, cluster: &Cluster, name: &NodeName, now_ms: u64) -> Option<PowerMove> {
        let is_over = cluster.machines.get(name)?.in_flight.is_some_and(|it| now_ms >= it.expires_ms + DISCONNECT_MS);
        self.fence_move(cluster, name, now_ms)
            .or_else(|| self.claim_move(cluster, name, now_ms))
            .or(is_over.then_some(PowerMove::DropRequests))
            .or_else(|| self.place_move(cluster, name))
    }

    /// Returns why the BMC must not be sent the request of the task's current step now.
    pub(crate) fn bmc_blocker(&self, task: Task<'_>, now_ms: u64) -> Option<Message> {
        if let Some(why) = task.cluster.opposing_request(task.name, task.step()?.leaves_machine(), now_ms) {
            Some(why)
        } else if task.step() == Some(PowerStep::Switch(PowerState::Off)) {
            // A repeated request must have its reason too.
            self.why_cut_is_obsolete(task, now_ms).or_else(|| self.cut_blocker(task, now_ms))
        } else {
            self.must_stay_off(task.cluster, task.name).then(msg::power_on_during_removal)
        }
    }

    /// Returns why the task must no longer cut its machine's power.
    pub(crate) fn why_cut_is_obsolete(&self, task: Task<'_>, now_ms: u64) -> Option<Message> {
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
        let awaits_turn = || !is_held && !work.is_sent && operation.machines().any(is_ahead);
        (task.is_pending_cut() && !is_dead && !awaits_turn()).then(|| work.since_ms + POWER_CUT_TTL_MS)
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
            || (cluster.gated_pool(one).is_some() && cluster.gated_pool(other).is_some())
            || is_alone(one)
    }

    /// Returns the move that the place of `name` needs, if it has one.
    pub(crate) fn place_move(&self, cluster: &Cluster, name: &NodeName) -> Option<PowerMove> {
        let place = cluster.place(name)?;
        let Some(node) = self.node_named(&cluster.id, name) else {
            return cluster.spec.pool(&place.pool).is_none().then_some(PowerMove::FreePlace);
        };
        // The former boot looks healthy until the servers have noticed its end.
        let is_former_boot = node.id == place.former && node.boot_id == place.boot_id;
        let may_be_off = is_former_boot && cluster.machines.get(name)?.in_flight.is_some();
        let is_back = node.counts_as_ready()
            && !may_be_off
            && cluster.is_connected()
            && self.readiness(cluster, node) == Readiness::Ready
            && !(node.is_control_plane() && why_down(node).is_some());
        if !is_back || is_verifying_return(node) {
            None
        } else if place.has_returned {
            Some(PowerMove::FreePlace)
        } else {
            Some(PowerMove::VerifyReturn)
        }
    }

    pub(crate) fn turn_evidence(&self, task: Task<'_>) -> Evidence {
        let former = task.work.provision.as_ref().and_then(|it| self.nodes.get(it.former.as_ref()?));
        let Some((node, removal)) = former.zip(task.removal()) else {
            return Evidence::Allows(PowerMove::Fail(msg::target_gone()));
        };
        if NewWork::Reinstall.holder(task.cluster, None) == Some(OpenWork::Restore) {
            return Evidence::Allows(PowerMove::Fail(msg::cluster_is_restored()));
        }
        if let Some(why) = self.turn_blocker(task, node) {
            return Evidence::Waiting(why);
        }
        match removal.plan(self) {
            Ok(_) => Evidence::Allows(PowerMove::Complete),
            Err(Refusal::Removal(why)) => Evidence::Waiting(why),
            Err(_) => Evidence::Allows(PowerMove::Fail(msg::target_gone())),
        }
    }

    fn turn_blocker(&self, task: Task<'_>, node: &Node) -> Option<Message> {
        #[cfg(feature = "testing")]
        if crate::testing::Safeguard::ReinstallTurn.is_removed() {
            return None;
        }
        let (cluster, provision) = (task.cluster, task.work.provision.as_ref()?);
        let mut absent = self.absent_peers(cluster, node);
        absent.remove(task.name);
        if node.is_control_plane() {
            // A rollout skips a node that is being removed, and holds back the join of its successor.
            let rollout = || cluster.maintenance.running().map(|_| msg::waiting_for_upgrade());
            let delay = || self.why_control_planes_wait(cluster).or_else(rollout);
            let of_peer = absent.first().map(|name| msg::control_plane_has_not_returned(name));
            return of_peer.or_else(|| delay().map(|why| msg::reinstall_cannot_join(&why)));
        }
        let budget = self.pool_usage(cluster).get(cluster.pool_index(node))?.budget;
        (absent.len() >= budget.max(1) as usize).then(|| msg::budget_used_up(&provision.pool, &budget))
    }

    /// Returns why the disruption policy does not let the machine go down, if it serves its cluster.
    pub(crate) fn policy_blocker(&self, task: Task<'_>, now_ms: u64) -> Option<Message> {
        let Task { cluster, name, work, .. } = task;
        let node = self.node_named(&cluster.id, name).filter(|node| !node.steps.is_empty())?;
        let mut overrides = vec![if work.is_urgent { Override::Now } else { Override::Requested }];
        overrides.extend(self.is_known_dead(task).then_some(Override::Down));
        overrides.extend(work.allows_quorum_loss.then_some(Override::Forced));
        self.blocker(node, Disruption::PowerOff, &overrides, now_ms).map(|it| it.to_message())
    }

    /// Returns why the power of the task's machine must not be cut now.
    pub(crate) fn cut_blocker(&self, task: Task<'_>, now_ms: u64) -> Option<Message> {
        let Task { cluster, name, work, .. } = task;
        let of_etcd = || self.why_quorum_needs(cluster, &[name].into()).filter(|_| !work.allows_quorum_loss);
        self.policy_blocker(task, now_ms).or_else(of_etcd).or_else(|| self.why_recovery_is_unknown(task))
    }

    /// Returns why the power cut of a failed worker that still runs must wait for the API, which alone shows a recovery.
    fn why_recovery_is_unknown(&self, Task { cluster, name, work, .. }: Task<'_>) -> Option<Message> {
        let node = self.node_named(&cluster.id, name).filter(|node| node.has_joined() && !node.is_control_plane())?;
        // A machine that is locked must not be able to stay on by staying connected.
        let is_running = node.attached.is_some() && node.locked.is_none();
        let may_wait = work.outage.is_some() && !work.is_urgent && !work.is_sent;
        (may_wait && is_running && !cluster.is_connected()).then(msg::recovery_unknown)
    }

    pub(crate) fn removal_evidence(&self, task: Task<'_>) -> Evidence {
        let former = task.work.provision.as_ref().and_then(|it| it.former.as_ref());
        match former.and_then(|id| self.nodes.get(id)) {
            Some(node) if node.maintenance.removal.is_none() => fail(msg::removal_cancelled()),
            Some(node) => Evidence::Waiting(match &node.maintenance.failure {
                Some(why) => msg::detail(&msg::node_is_being_removed(), why),
                None => self
                    .removal_move(node, self.now_ms)
                    .and_then(Result::err)
                    .unwrap_or_else(msg::node_is_being_removed),
            }),
            // A record that was only forgotten belongs to a machine that still runs, and may be an etcd member.
            None if former.and_then(|id| self.removed_nodes.get(id)).is_none_or(|it| it.record.is_some()) => {
                fail(msg::target_gone())
            }
            None => Evidence::Allows(PowerMove::Complete),
        }
    }
}
