//! Prevents the installation of an operating system on a machine whose disks may hold the data of an
//! etcd member. Such a machine has new keys after a network boot, so its hardware identifies it.

use super::record::PossibleMember;
use crate::{
    PauseReason, State,
    enrolment::duplicate_hardware::are_alike,
    etcd::{addresses, is_at},
    facts::Facts,
    limits,
    message::{Message, msg},
    record::{Cluster, JobKind, JobState, LockKind, Node, WatchedMember},
};

impl PossibleMember {
    fn matches(&self, watched: &WatchedMember) -> bool {
        match self.id.as_str() {
            "" => watched.member.name == self.name || is_at(watched, &self.addresses),
            id => watched.member.id == id,
        }
    }

    /// Returns why the machine may be a member, or `None` if etcd was observed without it.
    pub(crate) fn evidence(&self, cluster: &Cluster) -> Option<Message> {
        let is_joining = cluster.lock(LockKind::EtcdJoin).holder.as_ref() == Some(&self.node);
        let view = cluster.etcd.as_ref().filter(|view| view.is_current());
        match view.and_then(|view| view.members.iter().find(|watched| self.matches(watched))) {
            Some(watched) => Some(msg::machine_is_etcd_member(&self.name, &cluster.spec.name, &watched.member.id)),
            None if !is_joining && view.is_some_and(|view| view.since_ms >= self.joined_ms) => None,
            None => Some(msg::machine_may_be_etcd_member(&self.name, &cluster.spec.name)),
        }
    }
}

impl State {
    /// Describes the etcd member that a node may have. Returns `None` if it cannot have one.
    pub(crate) fn possible_member(&self, cluster: &Cluster, node: &Node) -> Option<PossibleMember> {
        let has_data = cluster.initialised || cluster.is_paused_for(PauseReason::MayExist);
        let has_begun = node.attempt > 0 || node.reports_membership();
        if !(has_data && has_begun && node.is_control_plane()) || !self.may_guard_member(cluster, node) {
            return None;
        }
        let adds_member = |kind: JobKind| kind.ends_join() && kind != JobKind::Adopt;
        let join = node.steps.iter().find(|step| adds_member(step.kind) && step.state == JobState::Done);
        let Facts { uuid, serial, product, macs, .. } = node.facts.clone();
        Some(PossibleMember {
            node: node.id.clone(),
            name: node.label(),
            id: self.member_of(node).map(|watched| watched.member.id.clone()).unwrap_or_default(),
            addresses: addresses(cluster, node).into_iter().take(limits::ETCD_ADDRESSES_MAX).collect(),
            hardware: Facts { uuid, serial, product, macs, ..Facts::default() },
            joined_ms: join.map_or(0, |step| step.created_ms),
        })
    }

    /// Checks whether a member list can show if `node` has a member. It cannot for an external etcd that is never
    /// listed, and the guard would then never end.
    fn may_guard_member(&self, cluster: &Cluster, node: &Node) -> bool {
        cluster.is_etcd_monitored() && self.may_run_etcd(cluster, node)
    }

    /// Returns why the machine of `node` is or may be an etcd member of any cluster, if it may.
    pub(crate) fn etcd_guard(&self, node: &Node) -> Option<Message> {
        self.clusters.values().find_map(|cluster| {
            // An agent that responds at the same time runs on another machine with equal identifiers.
            let is_same_machine = |other: &&Node| {
                let is_elsewhere = other.attached.is_some() && other.probed_ms.is_none();
                other.id == node.id || (!is_elsewhere && are_alike(&other.facts, &node.facts))
            };
            let present = self.control_planes(&cluster.id).filter(is_same_machine);
            let removed = cluster.removed_members.iter().filter(|it| are_alike(&it.hardware, &node.facts)).cloned();
            let mut members = present.filter_map(|other| self.possible_member(cluster, other)).chain(removed);
            members.find_map(|member| member.evidence(cluster)).or_else(|| self.unmanaged_member(cluster, node))
        })
    }

    /// Returns why [`Self::etcd_guard`] may miss a member, if it may. An empty disk can still be
    /// installed, but no disk may be wiped.
    pub(super) fn unknown_members(&self, node: &Node) -> Option<Message> {
        if let Some(cluster) = self.clusters.values().find(|cluster| cluster.may_be_outdated()) {
            return Some(msg::wipe_with_outdated_records(&cluster.spec.name));
        }
        let own = self.clusters.get(&node.placement()?.cluster)?;
        let is_observed = own.etcd.as_ref().is_some_and(|view| view.is_current());
        (own.initialised && self.may_guard_member(own, node) && !is_observed)
            .then(|| msg::wipe_without_member_list(&own.spec.name))
    }

    /// Finds a member of the node's own cluster whose hardware is unknown, as after an import, and that
    /// has the machine's name or address. Other clusters may use the same addresses on other networks.
    fn unmanaged_member(&self, cluster: &Cluster, node: &Node) -> Option<Message> {
        let view = cluster.etcd.as_ref().filter(|_| node.placement().is_some_and(|it| it.cluster == cluster.id))?;
        let is_known = |watched: &WatchedMember| {
            let mut present = self.control_planes(&cluster.id).filter_map(|it| self.possible_member(cluster, it));
            present.any(|it| it.matches(watched)) || cluster.removed_members.iter().any(|it| it.matches(watched))
        };
        let is_own = |it: &&WatchedMember| it.member.name == node.label() || is_at(it, &node.facts.addresses);
        let watched = view.members.iter().filter(is_own).find(|watched| !is_known(watched))?;
        let name = muster_model::claim::word(&watched.member.name);
        Some(msg::machine_is_etcd_member(&name, &cluster.spec.name, &watched.member.id))
    }
}
