//! Selects a cluster's first control-plane node and starts `kubeadm init` on it. Each cluster is
//! initialised only once.

use muster_state::{
    PauseReason,
    command::{GrantLock, Instruct},
    record::{Cluster, JobKind, LockKind, Node, Origin, Role},
};

use crate::controller::plan::{PlanInput, PlannedAction};

pub(crate) fn plan(view: PlanInput<'_>, cluster: &Cluster) -> Option<PlannedAction> {
    if cluster.initialised || cluster.origin == Origin::Imported || cluster.is_paused_for(PauseReason::MayExist) {
        return None;
    }
    let lock = cluster.lock(LockKind::Init);
    let Some(holder) = &lock.holder else {
        let node = candidate(view, cluster)?.id.clone();
        return Some(PlannedAction::propose(GrantLock { cluster: cluster.id.clone(), kind: LockKind::Init, node }));
    };
    let node = view.state.nodes.get(holder).filter(|node| node.may_begin())?;
    if lock.attempt != node.attempt + 1 {
        // A user requested a retry: grant the lock to the same holder for the new attempt.
        let node = node.id.clone();
        return Some(PlannedAction::propose(GrantLock { cluster: cluster.id.clone(), kind: LockKind::Init, node }));
    }
    let steps = vec![JobKind::Init, JobKind::WaitReady];
    Some(PlannedAction::propose(Instruct { node: node.id.clone(), steps, token: None, certify_kubelet: false }))
}

/// Selects the control-plane node that runs `kubeadm init`.
///
/// If the cluster file lists a node with the address of `controlPlaneEndpoint`, only that node is
/// eligible. The same holds for a node that reports having that address, unless it is locked or its
/// init has failed. The fallback is the connected node with the lowest ID.
fn candidate<'a>(view: PlanInput<'a>, cluster: &'a Cluster) -> Option<&'a Node> {
    let ready = || view.state.control_planes(&cluster.id).filter(|node| node.may_begin());
    let named = |name: &muster_state::NodeName| {
        ready().find(|node| node.placement().is_some_and(|placement| placement.name == *name))
    };
    let host = cluster.spec.endpoint_host();
    let pools = cluster.spec.pools.iter().filter(|pool| pool.role == Role::ControlPlane);
    if let Some(owner) = pools.flat_map(|pool| &pool.nodes).find(|node| node.has_address(host)) {
        return named(&owner.name);
    }
    let has_endpoint = |node: &&Node| node.facts.addresses.iter().any(|address| address == host);
    // `kubeadm init` would fail on another node, so it waits for the owner's preflight checks.
    let mut awaited =
        view.state.control_planes(&cluster.id).filter(|node| !node.preflight_passed && node.locked.is_none());
    let other = || ready().find(|node| (view.is_attached)(node)).filter(|_| !awaited.any(|node| has_endpoint(&node)));
    ready().find(has_endpoint).or_else(other)
}
