//! Invariants of etcd membership changes.

use muster_state::{
    State,
    etcd::{check_removal, is_peer_url_of},
    record::{Cluster, EtcdRemoval, LockKind},
};

/// Checks every member removal and lock grant that a command decided.
#[track_caller]
pub(super) fn check_step(before: &State, after: &State) {
    for (id, cluster) in &after.clusters {
        let Some(was) = before.clusters.get(id) else { continue };
        let view = cluster.etcd.clone().unwrap_or_default();
        assert!(view.members.windows(2).all(|pair| pair[0].member.id <= pair[1].member.id), "members are not sorted");
        for removal in &view.removals {
            let known = was.etcd.as_ref().is_some_and(|view| view.removal(&removal.member).is_some());
            assert!(known || is_allowed(was, removal), "{removal:?} is not allowed in {:?}", was.etcd);
        }
        check_grant(after, was, cluster);
    }
}

/// Returns whether a removal was allowed in the previous state. A user may remove any member if
/// quorum survives; Muster only removes the learner left by a failed join.
fn is_allowed(was: &Cluster, removal: &EtcdRemoval) -> bool {
    let Some(view) = was.etcd.as_ref().filter(|view| view.problem.is_none()) else { return false };
    let Some(watched) = view.member(&removal.member) else { return false };
    if removal.by_user {
        return check_removal(&view.members, &removal.member).is_ok();
    }
    let lock = was.lock(LockKind::EtcdJoin);
    let own = |url: &String| lock.addresses.iter().any(|address| is_peer_url_of(url, address));
    let over = lock.holder.is_some() && lock.etcd_check_requested && lock.abandoned;
    over && watched.member.learner && watched.member.name.is_empty() && watched.member.peer_urls.iter().any(own)
}

/// Checks that no node joins etcd during a member removal, or while its own old member is still
/// listed.
fn check_grant(after: &State, was: &Cluster, cluster: &Cluster) {
    let (old, new) = (was.lock(LockKind::EtcdJoin), cluster.lock(LockKind::EtcdJoin));
    let Some(holder) = new.holder.as_ref().filter(|_| new.grants > old.grants) else { return };
    assert!(
        cluster.etcd.as_ref().is_none_or(|view| view.removals.is_empty()),
        "{holder} joins during a member removal"
    );
    // A node that resumes a failed step still has the data of its member.
    let node = after.nodes.get(holder).filter(|node| node.current_step().is_none_or(|step| step.failures == 0));
    assert_eq!(node.and_then(|node| after.former_member(node)), None, "{holder} joins in the place of its old member");
}
