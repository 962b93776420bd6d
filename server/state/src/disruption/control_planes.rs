//! The rules that keep a cluster's control planes from being disrupted at the same time.

use muster_model::claim;

use super::{Blocker, avoids_mutual_waits};
use crate::{
    State,
    maintenance::record::Step,
    message::msg,
    nodes::control_planes::why_down_except,
    record::{Cluster, JobKind, LockKind, Node, WatchedMember},
};

impl State {
    /// Checks [`Rule::Exclusion`](super::Rule::Exclusion) for `node`.
    pub(super) fn busy_control_plane(&self, cluster: &Cluster, node: Option<&Node>, now_ms: u64) -> Option<Blocker> {
        if let Some(job) = self.exclusive_job(&cluster.id) {
            let holder = self.nodes.get(&job.node)?;
            return Some(match holder.attached {
                Some(_) => Blocker::Busy(holder.label(), job.kind),
                None => Blocker::Down(holder.label(), msg::disconnected_during_job(&job.id, &job.kind)),
            });
        }
        let etcd_joiner = cluster.lock(LockKind::EtcdJoin).holder;
        let others = self.control_planes(&cluster.id).filter(|other| node.is_none_or(|node| node.id != other.id));
        others.filter(|other| other.attached.is_some()).find_map(|other| {
            if other.is_switched_off() {
                return Some(Blocker::Down(other.label(), msg::being_powered_off()));
            } else if etcd_joiner.as_ref() == Some(&other.id) && !other.has_stopped() {
                return Some(Blocker::Joining(other.label()));
            }
            // A reboot job ends when the agent starts, which may be before the node's etcd does.
            (other.reconnect_deadline_ms() > Some(now_ms)).then(|| Blocker::Busy(other.label(), JobKind::Reboot))
        })
    }

    /// Checks [`Rule::Quorum`](super::Rule::Quorum) for the control plane `node`.
    pub(super) fn unhealthy_peer(&self, cluster: &Cluster, node: &Node, now_ms: u64) -> Option<Blocker> {
        let mut others = self.control_planes(&cluster.id).filter(|other| other.id != node.id);
        let etcd_joiner = cluster.lock(LockKind::EtcdJoin).holder;
        let joiner = etcd_joiner.map(|id| self.nodes.get(&id).map_or_else(|| id.to_string(), Node::label));
        // The peer's maintenance may wait for this member's removal, which takes no vote from etcd.
        let removes_failed_member = node.maintenance.removal.is_some()
            && cluster.etcd.as_ref().is_some_and(|view| view.is_current())
            && self.member_of(node).is_some_and(|own| !own.counts_towards_quorum());
        // A reboot without a drain can begin during a peer's maintenance. Neither could then start its next job.
        let waits_for_this_node = |peer: &Node| avoids_mutual_waits() && is_between_jobs(node) && is_between_jobs(peer);
        let is_awaited =
            |peer: &Node| (!removes_failed_member || peer.maintenance.removal.is_some()) && !waits_for_this_node(peer);
        let of_nodes = others.find_map(|other| match other.has_joined() {
            true => why_down_except(other, &tolerated_pods(node, other))
                .or_else(|| other.why_not_back().filter(|_| is_awaited(other)))
                // Its Pods still run, and etcd reports on no member once most of them are like this.
                .or_else(|| self.has_expired(other, now_ms).then(msg::its_certificates_have_expired))
                .map(|why| Blocker::Down(other.label(), why)),
            // No node joins etcd until this one is back, so it must not wait for joining nodes.
            false => (!other.has_stopped() && node.why_not_back().is_none()).then(|| Blocker::Joining(other.label())),
        });
        of_nodes.or(joiner.map(Blocker::Joining)).or_else(|| self.unhealthy_etcd_member(cluster, node))
    }

    /// Returns [`Blocker::Down`] if an etcd member other than the node's own is unhealthy or not a
    /// voter. The member need not be on one of Muster's nodes.
    fn unhealthy_etcd_member(&self, cluster: &Cluster, node: &Node) -> Option<Blocker> {
        let own = self.member_of(node).map(|own| &own.member.id);
        let view = cluster.etcd.as_ref().filter(|_| self.is_etcd_on_control_planes(cluster))?;
        let hosts = || self.control_planes(&cluster.id).filter(|host| host.has_joined() || !host.has_stopped());
        let is_down = |it: &&WatchedMember| match view.is_current() {
            true => !it.counts_towards_quorum(),
            // While etcd does not answer, only an agent can show that a member runs.
            false => hosts().all(|host| self.member_of(host) != Some(*it)),
        };
        let member = &view.members.iter().filter(|it| Some(&it.member.id) != own).find(is_down)?.member;
        let name = claim::word(if member.name.is_empty() { &member.id } else { &member.name });
        Some(Blocker::Down(name, msg::etcd_member_unhealthy()))
    }
}

/// Returns the static Pods that may be stopped on `peer` while the control plane `node` is disrupted.
fn tolerated_pods(node: &Node, peer: &Node) -> Vec<String> {
    let mut pods = node.stopped_pods().to_vec();
    // Nothing repairs a leaving peer, and its removal waits until this node is back.
    let awaits_removal = peer.maintenance.removal.as_ref().is_some_and(|removal| !removal.is_final);
    if avoids_mutual_waits() && awaits_removal && node.why_not_back().is_some() {
        pods.extend(peer.stopped_pods().iter().filter(|pod| *pod != "etcd").cloned());
    }
    pods
}

/// Checks whether the node's maintenance has begun, and now only waits to start its next job.
fn is_between_jobs(node: &Node) -> bool {
    let own = &node.maintenance;
    let is_working = own.cycle.as_ref().is_some_and(|cycle| cycle.step == Step::Working);
    is_working && own.removal.is_none() && own.failure.is_none() && node.maintenance_job().is_none()
}
