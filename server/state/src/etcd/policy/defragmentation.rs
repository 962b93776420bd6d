//! Decides which etcd members may be defragmented, and when.

use std::collections::BTreeSet;

use crate::{
    NodeId, State,
    message::{Message, msg},
    operation::{Kind, policy::why_refused},
    record::{Cluster, Node, Operation, StepProgress, WatchedMember},
};

/// The number of members with which etcd keeps serving while one is defragmented.
const AUTOMATIC_MEMBERS_MIN: usize = 3;

impl Cluster {
    /// Returns why a request to defragment the etcd member of `node` is refused.
    pub(crate) fn defragmentation_refusal(&self, node: &Node) -> Option<Message> {
        (self.spec.has_external_etcd().then(msg::external_etcd_not_defragmented))
            .or_else(|| (!node.is_control_plane()).then(msg::worker_has_no_etcd))
            .or_else(|| why_refused(self, node, Kind::Defragmentation))
    }
}

impl State {
    /// Returns why `node` waits for the other targets of `operation`: in a defragmentation, etcd's leader goes last.
    pub(crate) fn why_etcd_leader_waits(
        &self,
        cluster: &Cluster,
        operation: &Operation,
        node: &Node,
    ) -> Option<Message> {
        // A node that has begun may be the canary, for which the others wait.
        let is_queued = operation.targets.get(&node.id)?.progress == StepProgress::Queued;
        let view = cluster.etcd.as_ref().filter(|_| operation.kind == Kind::Defragmentation && is_queued)?;
        let is_leader = view.databases.leader.as_ref() == Some(&self.member_of(node)?.member.id);
        (is_leader && self.pending_nodes(operation).any(|other| other.id != node.id)).then(msg::etcd_leader_goes_last)
    }

    /// Returns the control planes whose etcd members Muster may now defragment by itself.
    pub fn nodes_to_defragment(&self, cluster: &Cluster, now_ms: u64) -> BTreeSet<NodeId> {
        let Some(view) = cluster.etcd.as_ref().filter(|view| !view.databases.fragmented.is_empty()) else {
            return BTreeSet::new();
        };
        let is_allowed = view.is_current()
            && view.members.len() >= AUTOMATIC_MEMBERS_MIN
            && view.members.iter().all(WatchedMember::counts_towards_quorum)
            // Without windows, other maintenance may run at any time.
            && !cluster.spec.maintenance.is_empty()
            && self.may_drain_automatically(cluster, now_ms)
            && self.open_operations(&cluster.id).all(|operation| operation.kind != Kind::Defragmentation);
        let is_due = |node: &&Node| {
            is_allowed
                && cluster.defragmentation_refusal(node).is_none()
                && self.member_of(node).is_some_and(|own| view.databases.fragmented.contains(&own.member.id))
        };
        self.control_planes(&cluster.id).filter(is_due).map(|node| node.id.clone()).collect()
    }
}
