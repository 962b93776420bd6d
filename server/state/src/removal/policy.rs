//! Finds the only move that a removal's stage, its safety checks and the disruption policy allow.

use super::{Leaving, RemovalStep, checks};
use crate::{
    State,
    disruption::{Disruption, Override},
    etcd::check_removal,
    message::{Message, ToMessage, msg},
    record::{Cluster, JobKind, Node, Removal, RemovalStage},
};

impl State {
    /// Returns the only move that the removal of `node` allows, or what it waits for. `None` if it is not being removed.
    pub fn removal_move(&self, node: &Node, now_ms: u64) -> Option<Result<Leaving, Message>> {
        let cluster = self.clusters.get(&node.placement()?.cluster)?;
        Some(self.safe_removal_move(cluster, node, node.maintenance.removal.as_ref()?, now_ms))
    }

    /// Checks whether the removal of `node` allows a job of this kind. `is_drained` tells whether its
    /// maintenance cycle is ready for that job.
    pub(crate) fn may_run_removal_job(&self, cluster: &Cluster, node: &Node, kind: JobKind, is_drained: bool) -> bool {
        let safe = node.maintenance.removal.as_ref().map(|it| self.safe_removal_move(cluster, node, it, self.now_ms));
        (safe == Some(Ok(Leaving::Allowed)) && is_drained)
            || (safe == Some(Ok(Leaving::ResetDue)) && kind == JobKind::Decommission)
    }

    /// Returns the only move that a removal's stage and its safety checks allow, or the check that fails.
    pub(crate) fn safe_removal_move(
        &self,
        cluster: &Cluster,
        node: &Node,
        removal: &Removal,
        now_ms: u64,
    ) -> Result<Leaving, Message> {
        let check_policy = |disruption| {
            self.blocker(node, disruption, &[Override::Started], now_ms).map_or(Ok(()), |it| Err(it.to_message()))
        };
        // A fenced machine's last stream ends only later. A new one ends the fence.
        if removal.powered_off && node.attached.is_some() && node.locked.is_none() && !self.is_node_fenced(node) {
            return Ok(Leaving::Due(RemovalStep::Restart));
        }
        match removal.stage {
            RemovalStage::Drain | RemovalStage::Stop => {
                self.check_may_stop(cluster, node, removal).map(|()| Leaving::Allowed)
            }
            RemovalStage::Etcd | RemovalStage::Reset => {
                if removal.powered_off {
                    self.check_powered_off(cluster, node)?;
                    node.placement().and_then(|it| self.why_not_off(cluster, &it.name, now_ms)).map_or(Ok(()), Err)?;
                }
                let is_listed = removal.stage == RemovalStage::Etcd;
                if is_listed && let Some(member) = self.own_member(cluster, node)? {
                    check_member_removal(cluster, &member.member.id)?;
                    check_policy(Disruption::ChangeEtcdMembership)?;
                    return Ok(Leaving::Due(RemovalStep::RemoveMember(member.member.id.clone())));
                }
                if removal.powered_off && crate::nodes::power::had_kubelet(node) {
                    // Only the API can show that the kubelet has stopped since.
                    Err(msg::removal_needs_api())
                } else if removal.powered_off {
                    Ok(Leaving::Due(RemovalStep::DeleteNode))
                } else if node.maintenance_job().is_some() || node.maintenance.failure.is_some() {
                    Err(msg::removal_resets_machine())
                } else {
                    checks::check_agent(node).and_then(|()| check_policy(Disruption::Wipe)).map(|()| Leaving::ResetDue)
                }
            }
            RemovalStage::Delete => {
                let is_queued = node.placement().is_some_and(|place| cluster.nodes_to_delete.contains(&place.name));
                let problem = &cluster.maintenance.deletion_problem;
                match (is_queued, problem.is_empty()) {
                    (false, _) => Ok(Leaving::Due(RemovalStep::Finish)),
                    (true, true) if cluster.is_connected() => Err(msg::removal_deletes_node()),
                    (true, true) => Err(msg::removal_needs_api()),
                    (true, false) => Err(problem.clone()),
                }
            }
        }
    }
}

/// Checks that the leader can remove the listed etcd member `id` now.
fn check_member_removal(cluster: &Cluster, id: &str) -> Result<(), Message> {
    let view = cluster.etcd.as_ref().ok_or_else(msg::etcd_not_listed_yet)?;
    if !checks::has_etcd_key(cluster) {
        return Err(msg::member_needs_etcdctl(&id));
    } else if let Some(pending) = view.removals.first() {
        return Err(msg::etcd_join_waits_for_removal(&pending.member));
    }
    check_removal(&view.members, id).map_err(|why| msg::detail(&checks::arithmetic(&view.members, id), &why))
}
