//! Rules for etcd membership: which members may be removed, and which block a join. The functions
//! are pure, so the same rules can be checked when a removal is scheduled and again just before it
//! is sent to etcd.

pub(crate) mod commands;
mod hosts;
pub(crate) mod messages;
mod policy;
pub mod record;

use std::net::IpAddr;

use muster_model::{
    address::{Address, HTTPS_PORT},
    condition::ClusterCondition,
};

use crate::{
    Phase, State,
    message::{Message, msg},
    record::{Cluster, ClusterLock, EtcdMember, LockKind, Node, WatchedMember},
};

/// The etcd peer port that kubeadm configures.
const PEER_PORT: u16 = 2380;
/// The reason of the `EtcdWritable` condition while etcd has the `NOSPACE` alarm.
pub const NO_SPACE: &str = "NoSpace";
/// The reason of the `EtcdSpaceAvailable` condition if a new member's quota would be too small for
/// the database.
pub const JOIN_QUOTA_TOO_SMALL: &str = "JoinQuotaTooSmall";

impl Cluster {
    /// Returns why no etcd learner may be added, if its quota would be too small for the database. Its
    /// `NOSPACE` alarm would stop all writes, and outlast its removal.
    pub(crate) fn why_learner_lacks_space(&self) -> Option<Message> {
        let condition = self.health.conditions.get(&ClusterCondition::EtcdSpaceAvailable)?;
        (condition.reason == JOIN_QUOTA_TOO_SMALL).then(|| msg::etcd_join_lacks_space(&condition.message))
    }
}

/// Returns the quorum size for the given number of voters.
pub const fn quorum(voters: usize) -> usize {
    voters / 2 + 1
}

/// Checks that etcd keeps quorum if the member with this ID is removed.
///
/// # Errors
/// Returns a message if the member does not exist, is the only voter, or cannot be removed without
/// losing quorum.
pub fn check_removal(members: &[WatchedMember], id: &str) -> Result<(), Message> {
    let Some(leaving) = members.iter().find(|watched| watched.member.id == id) else {
        return Err(msg::etcd_member_unknown(&id));
    };
    if !leaving.is_voter() {
        return Ok(());
    }
    let count = |counts: &dyn Fn(&&WatchedMember) -> bool| members.iter().filter(counts).count();
    let (voters, healthy) = (count(&|watched| watched.is_voter()), count(&|watched| watched.counts_towards_quorum()));
    if voters == 1 {
        return Err(msg::etcd_only_voter(&leaving.describe()));
    }
    if healthy < quorum(voters) {
        return Err(msg::etcd_has_no_quorum(&healthy, &voters));
    }
    let left = healthy - usize::from(leaving.counts_towards_quorum());
    if left < quorum(voters - 1) {
        return Err(msg::etcd_would_lose_quorum(&leaving.describe(), &left, &(voters - 1)));
    }
    Ok(())
}

/// Checks whether `url` is the etcd peer URL that kubeadm configures for a machine with this
/// address.
pub fn is_peer_url_of(url: &str, address: &str) -> bool {
    let Ok(peer) = Address::parse(url, HTTPS_PORT) else { return false };
    let canonical = |host: &str| host.parse::<IpAddr>().ok().map(|address| address.to_canonical());
    peer.port == PEER_PORT && canonical(address).is_some_and(|own| Some(own) == canonical(peer.host()))
}

/// Checks whether one of the member's peer URLs has one of these addresses.
pub(crate) fn is_at(watched: &WatchedMember, addresses: &[String]) -> bool {
    watched.member.peer_urls.iter().any(|url| addresses.iter().any(|address| is_peer_url_of(url, address)))
}

/// Returns the addresses on which a node's etcd may listen: those declared in the cluster file, or
/// else those that the machine reports.
pub(crate) fn addresses(cluster: &Cluster, node: &Node) -> Vec<String> {
    let declared = node.placement().and_then(|place| cluster.spec.named_node(&place.name));
    let declared: Vec<String> =
        declared.into_iter().flat_map(|(_, named)| named.addresses()).map(|address| address.to_string()).collect();
    if declared.is_empty() { node.facts.addresses.clone() } else { declared }
}

/// Checks whether `node` would run etcd at the same address as the last holder of the `etcd-join`
/// lock. Returns `false` unless that holder was removed or reset.
pub fn reuses_abandoned_address(cluster: &Cluster, lock: &ClusterLock, node: &Node) -> bool {
    lock.abandoned && addresses(cluster, node).iter().any(|address| lock.addresses.contains(address))
}

/// Returns the unstarted etcd learner that a failed join left behind, if any. The learner must have
/// an address of the node that holds the `etcd-join` lock, and that node must have been reset or
/// removed.
pub fn left_behind<'a>(cluster: &'a Cluster, lock: &ClusterLock) -> Option<&'a WatchedMember> {
    let is_over = lock.holder.is_some() && lock.etcd_check_requested && lock.abandoned;
    let view = cluster.etcd.as_ref().filter(|_| is_over)?;
    view.members.iter().find(|watched| watched.is_unstarted_learner() && is_at(watched, &lock.addresses))
}

impl State {
    /// Returns the stale etcd member that has this node's address and must be removed before the
    /// node can join etcd. Unstarted learners are ignored, because kubeadm reuses them.
    pub fn former_member<'a>(&'a self, node: &Node) -> Option<&'a WatchedMember> {
        let cluster = self.clusters.get(&node.placement()?.cluster)?;
        let addresses = addresses(cluster, node);
        let members = &cluster.etcd.as_ref()?.members;
        members.iter().find(|watched| !watched.is_unstarted_learner() && is_at(watched, &addresses))
    }

    /// Returns the node's member in the last known member list. A member's name decides before its
    /// address, which a machine only reports and may have taken over from another control plane.
    pub fn member_of<'a>(&'a self, node: &Node) -> Option<&'a WatchedMember> {
        let place = node.placement().filter(|_| node.is_control_plane())?;
        let members = &self.clusters.get(&place.cluster)?.etcd.as_ref()?.members;
        let is_unclaimed =
            |it: &&WatchedMember| self.control_planes(&place.cluster).all(|other| other.label() != it.member.name);
        let named = members.iter().find(|watched| watched.member.name == place.name.as_str());
        named.or_else(|| self.former_member(node).filter(is_unclaimed))
    }

    /// Checks whether kubeadm can reuse this etcd learner, so that it need not be removed. That is
    /// the case if the learner never started, and its machine has been reset and is waiting for the
    /// `etcd-join` lock again.
    pub(crate) fn is_reusable_learner(&self, cluster: &Cluster, learner: &EtcdMember) -> bool {
        let lock = cluster.lock(LockKind::EtcdJoin);
        let is_its = |address: &String| learner.peer_urls.iter().any(|url| is_peer_url_of(url, address));
        let is_back =
            |node: &Node| node.phase == Phase::WaitingForEtcdLock && reuses_abandoned_address(cluster, &lock, node);
        learner.name.is_empty() && lock.addresses.iter().any(is_its) && self.nodes_of(&cluster.id).any(is_back)
    }
}
