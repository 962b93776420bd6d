use super::ReportedJob;
use crate::{
    ClusterId, NodeId, Reason, State,
    maintenance::record::Restored,
    message::msg,
    record::{BootstrapTokenState, EtcdMember, JobKind, LockKind, Placement, Role},
};

/// Records a successful join step and unblocks the nodes that were waiting for it.
pub(super) fn apply(state: &mut State, at: &ReportedJob<'_>, members: &[EtcdMember]) {
    let Some(node) = state.nodes.get_mut(at.node) else { return };
    if at.kind == JobKind::WaitReady {
        (node.failure, node.failures) = (None, 0);
        node.end_return(at.now_ms);
    }
    if at.kind.ends_join() {
        // The join has replaced the machine's keys, and the agent's report may not show them yet.
        node.pki_reached = 0;
    }
    let token = node.has_joined().then(|| node.bootstrap_token.clone()).flatten();
    let is_held = node.maintenance.cycle.as_ref().is_some_and(|cycle| cycle.hold.is_some());
    let place = node.placement().cloned();
    let text = msg::step_completed(&at.kind.step_id(), &at.elapsed_ms);
    state.node_event(false, Reason::StepDone, text, at.node);
    token.iter().for_each(|token| state.revoke_bootstrap_token(token));
    if let Some(place) = place {
        let is_rejoining = state.clusters.get(&place.cluster).is_some_and(|it| it.restore.is_some());
        if at.kind == JobKind::WaitReady && place.role == Role::ControlPlane && is_held && is_rejoining {
            // The kubelet has registered a new Node, which has no cordon.
            state.request_cordon_check(&place.cluster, Restored::Cluster);
        }
        unblock_others(state, at, &place, members);
    }
}

fn unblock_others(state: &mut State, at: &ReportedJob<'_>, place: &Placement, members: &[EtcdMember]) {
    if at.kind.ends_join() && place.role == Role::ControlPlane {
        state.note_new_member(&place.cluster);
    }
    if at.kind == JobKind::Adopt {
        state.note_adopted(&place.cluster);
    }
    if at.kind == JobKind::Init {
        mark_initialised(state, &place.cluster, at.now_ms);
    } else if at.kind.lock() == Some(LockKind::EtcdJoin) {
        let votes = members.iter().any(|member| member.name == place.name.as_str() && !member.learner);
        settle_etcd_lock(state, &place.cluster, at.node, votes, false);
    } else if !matches!(at.kind, JobKind::Adopt | JobKind::JoinFinish) {
        // After `Adopt` or `JoinFinish`, the leader has another control plane to observe.
        return;
    }
    state.refresh_cluster(&place.cluster);
}

fn mark_initialised(state: &mut State, cluster: &ClusterId, now_ms: u64) {
    let Some(record) = state.clusters.get_mut(cluster) else { return };
    record.initialised = true;
    let closed = record.spec.has_closed_cluster_info();
    let first = record.first_token.clone().and_then(|id| state.bootstrap_tokens.get_mut(&id));
    if let Some(token) = first.filter(|token| token.expires_ms == 0) {
        // `kubeadm init` has created the token even if it was revoked meanwhile. In that case its
        // deletion follows.
        token.expires_ms = now_ms.saturating_add(token.ttl_ms);
        if token.state == BootstrapTokenState::Minted {
            // With a closed `cluster-info`, nobody could use it for discovery.
            token.state = if closed { BootstrapTokenState::Ending } else { BootstrapTokenState::Present };
        }
    }
    state.event(false, Reason::ClusterInitialised, msg::first_control_plane_up(), Some(cluster.clone()), None);
    state.end_pause(cluster, crate::PauseReason::MayExist);
}

/// Releases the `etcd-join` lock of node `id` if its etcd member is a voter (`voter`) or etcd is
/// external. Otherwise keeps the lock until etcd's members have been checked. `abandoned` means
/// that the node was reset.
pub(super) fn settle_etcd_lock(state: &mut State, cluster: &ClusterId, id: &NodeId, voter: bool, abandoned: bool) {
    let Some(record) = state.clusters.get_mut(cluster) else { return };
    let is_elsewhere = record.spec.has_external_etcd();
    let lock = record.locks.get_mut(&LockKind::EtcdJoin);
    let Some(lock) = lock.filter(|lock| lock.holder.as_ref() == Some(id)) else { return };
    if voter || is_elsewhere {
        lock.etcd_check_requested = false;
        lock.holder = None;
        let why = if is_elsewhere { msg::external_etcd() } else { msg::etcd_member_is_voter() };
        state.node_event(false, Reason::LockReleased, why, id);
    } else {
        state.node_event(true, Reason::EtcdCheckRequested, msg::etcd_lock_held(), id);
        state.want_etcd_evidence(cluster, id, abandoned);
    }
}
