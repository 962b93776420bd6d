//! Decides when a control plane may join etcd, and when its member is defragmented.

mod defragmentation;

use crate::{
    ClusterId, State,
    disruption::{Blocker, Disruption, Override},
    message::{Message, msg},
    record::Node,
};

impl State {
    /// Returns why the node cannot join etcd now, or `None` if nothing blocks it. Does not check
    /// whether the `etcd-join` lock is free.
    pub fn etcd_join_blocker(&self, cluster: &ClusterId, node: &Node) -> Option<Message> {
        if let Some((other, why)) = self.control_planes(cluster).find_map(|it| Some((it, it.why_not_back()?))) {
            return Some(msg::etcd_join_waits_for_node(&other.label(), &why));
        }
        // Another join holds the lock.
        let blocker = self.blocker(node, Disruption::ChangeEtcdMembership, &[Override::Join], self.now_ms);
        if let Some(blocker) = blocker.filter(|it| !matches!(it, Blocker::Joining(_))) {
            return Some(msg::etcd_join_waits(&blocker));
        }
        // A join adds no member to an external etcd, which may already run on the machine.
        let record = self.clusters.get(cluster).filter(|record| !record.spec.has_external_etcd())?;
        // A node that resumes a step may already be a member.
        if let Some(why) = record.why_learner_lacks_space().filter(|_| self.former_member(node).is_none()) {
            return Some(why);
        }
        let view = record.etcd.as_ref()?;
        let name = &record.spec.name;
        // The member at the address of a node that resumes a step is its own.
        let resumes = node.current_step().is_some_and(|step| step.failures > 0);
        if let Some(former) = self.former_member(node).filter(|_| !resumes) {
            let id = &former.member.id;
            return Some(match view.removal(id) {
                Some(_) => msg::former_member_being_removed(&id),
                None => msg::former_member_still_listed(&former.describe(), &name, &id),
            });
        }
        let pending = view.removals.first()?;
        Some(msg::etcd_join_waits_for_removal(&pending.member))
    }
}
