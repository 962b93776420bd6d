//! Decides when a reinstall removes its node. A removal cannot be undone, and the machine returns only if the
//! boot network and the image work, so not even `--now` lifts these limits.

use std::collections::BTreeSet;

use super::{
    Evidence, PowerMove, Task,
    record::{Absence, PowerStep, Provision},
};
use crate::{
    ClusterId, NodeId, NodeName, Refusal, State,
    command::StartRemoval,
    conflict::{NewWork, OpenWork},
    message::{Message, msg},
    operation::Kind,
    record::{Cluster, Node, Outcome, Role},
};

impl Task<'_> {
    fn has_begun_reinstall(&self) -> bool {
        self.operation.kind == Kind::Reinstall && self.step() != Some(PowerStep::AwaitTurn)
    }

    /// Returns the command that removes the node which the task reinstalls.
    pub(super) fn removal(&self) -> Option<StartRemoval> {
        self.work.provision.as_ref()?.removal().map(|removal| StartRemoval { now: self.work.is_urgent, ..removal })
    }
}

impl Provision {
    /// Returns the command that removes the former node, if there is one.
    pub(super) fn removal(&self) -> Option<StartRemoval> {
        let nodes = [self.former.clone()?].into();
        Some(StartRemoval { nodes, drain: self.drain.clone(), ..StartRemoval::default() })
    }
}

impl State {
    /// Checks whether a reinstall has had its turn on `node`.
    pub(crate) fn is_being_reinstalled(&self, node: &Node) -> bool {
        let task = node.placement().and_then(|it| self.power_task(&it.cluster, &it.name));
        task.is_some_and(|task| task.step() == Some(PowerStep::AwaitRemoval))
    }

    /// Ends the reinstall of the node `id`, if it still waits for its turn.
    pub(crate) fn cancel_queued_reinstall(&mut self, id: &NodeId) {
        let Some(own) = self.nodes.get(id).and_then(Node::placement).cloned() else { return };
        if self.power_task(&own.cluster, &own.name).is_some_and(|task| task.step() == Some(PowerStep::AwaitTurn)) {
            self.end_machine_work(&own.cluster, &own.name, Outcome::Failed(msg::removal_cancelled()));
        }
    }

    pub(super) fn turn_evidence(&self, task: Task<'_>) -> Evidence {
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

    /// Returns the names that share a limit with `node`, and whose reinstall or replacement has not ended.
    pub fn absent_peers<'a>(&'a self, cluster: &'a Cluster, node: &Node) -> BTreeSet<&'a NodeName> {
        let is_peer = |pool: &str| match cluster.spec.pool(pool) {
            Some(pool) if pool.role == Role::ControlPlane => node.is_control_plane(),
            _ => node.placement().is_some_and(|own| own.pool == pool),
        };
        let begun = self.power_tasks(cluster).filter(|task| {
            let current = self.node_named(&cluster.id, task.name).and_then(Node::placement).map(|it| &it.pool);
            let next = task.work.provision.as_ref().map(|it| &it.pool);
            task.has_begun_reinstall() && current.into_iter().chain(next).any(|pool| is_peer(pool))
        });
        let removed = cluster.places().filter(|(_, place)| place.cause != Absence::PowerCut && is_peer(&place.pool));
        begun.map(|task| task.name).chain(removed.map(|(name, _)| name)).collect()
    }

    /// Ends the reinstalls of the same pool that wait behind that of `name`, unless it has succeeded. Each would
    /// remove a node that may not return.
    pub(super) fn settle_reinstall_queue(&mut self, cluster: &ClusterId, name: &NodeName, outcome: &Outcome) {
        let Some(ended) = self.power_task(cluster, name).filter(Task::has_begun_reinstall) else { return };
        if matches!(outcome, Outcome::Succeeded(_)) {
            return;
        }
        let pool_of = |provision: &Option<Provision>| provision.as_ref().map(|it| it.pool.clone());
        let pool = pool_of(&ended.work.provision);
        let queued =
            ended.operation.machines.iter().filter(|(_, work)| work.steps.first() == Some(&PowerStep::AwaitTurn));
        let of_pool = queued.filter(|(_, work)| pool_of(&work.provision) == pool);
        for other in of_pool.map(|(other, _)| other.clone()).collect::<Vec<NodeName>>() {
            self.end_machine_work(cluster, &other, Outcome::Failed(msg::earlier_reinstall_failed(name)));
        }
    }
}
