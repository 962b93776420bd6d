//! Plans bootstrap tokens and join steps for nodes that are waiting to join a running cluster.
//! Nodes join in parallel, up to a limit for workers. Only the etcd step is serialized.

pub(crate) mod init;
pub(crate) mod install;
pub(crate) mod locks;
pub(crate) mod preflight;

use muster_state::{
    command::Instruct,
    conflict::NewWork,
    facts::Preflight,
    record::{Certificates, Cluster, Job, JobKind, Node, Role},
};

use crate::controller::plan::{PlanInput, PlannedAction};

/// The `kubeadm join` phase that must run on one node at a time. If kubeadm can run it separately,
/// the rest of the join needs no lock.
const ETCD_PHASE: &str = "etcd-join";
/// The kubeadm feature gate without which the `etcd-join` phase does nothing (kubeadm
/// cmd/phases/join/controlplanejoin.go).
const ETCD_PHASE_GATE: &str = "ControlPlaneKubeletLocalMode";

/// The number of workers that may run `kubeadm join` at the same time for each API server. By
/// default, an API server executes 200 mutating requests at a time.
pub(crate) const JOINS_PER_API_SERVER: usize = 100;
/// The time after which a join no longer occupies a slot, in milliseconds, so that machines that hang
/// do not block the others.
pub(crate) const SLOT_TIMEOUT_MS: u64 = 60_000;

pub(crate) fn plan(view: PlanInput<'_>, cluster: &Cluster) -> Vec<PlannedAction> {
    let has_link = cluster.link.is_some();
    if !cluster.initialised || !has_link || !NewWork::Join.may_start(cluster, None) {
        return Vec::new();
    }
    let waiting = view.state.active_nodes_of(&cluster.id).filter(|node| node.may_begin() && !node.has_name_conflict());
    let mut slots = None;
    let mut admit = || {
        let slots = slots.get_or_insert_with(|| free_join_slots(view, cluster));
        slots.checked_sub(1).map(|left| *slots = left).is_some()
    };
    let planned = waiting.filter_map(|node| Some((node, next(view, cluster, node)?)));
    let needs_slot =
        |node: &Node, action: &PlannedAction| is_limited(node) && matches!(action, PlannedAction::Propose(_));
    planned.filter(|(node, action)| !needs_slot(node, action) || admit()).map(|(_, action)| action).collect()
}

/// Checks whether the node's join counts towards [`JOINS_PER_API_SERVER`]. A simulated machine sends
/// no request to an API server.
fn is_limited(node: &Node) -> bool {
    !node.is_control_plane() && !node.simulated
}

/// Returns how many more workers may begin to join now. A slot is freed when a join ends, so workers
/// are admitted at the rate at which the API servers complete their joins.
fn free_join_slots(view: PlanInput<'_>, cluster: &Cluster) -> usize {
    let is_recent = |step: &Job| step.kind == JobKind::JoinWorker && view.now_ms < step.created_ms + SLOT_TIMEOUT_MS;
    let has_slot =
        |node: &&Node| is_limited(node) && node.current_step().is_some_and(|it| it.is_open() && is_recent(it));
    let api_servers = view.state.joined_control_planes(&cluster.id).filter(|node| node.attached.is_some()).count();
    (JOINS_PER_API_SERVER * api_servers.max(1))
        .saturating_sub(view.state.active_nodes_of(&cluster.id).filter(has_slot).count())
}

fn next(view: PlanInput<'_>, cluster: &Cluster, node: &Node) -> Option<PlannedAction> {
    if node.is_control_plane() && view.state.why_control_planes_wait(cluster).is_some() {
        return None;
    }
    if view.state.join_blocker(node).is_some() {
        return None;
    }
    let Some(token) = view.state.next_attempt_token(node) else {
        // A disconnected machine gets its token when it reconnects, because tokens are created just
        // in time.
        return (view.is_attached)(node)
            .then(|| PlannedAction::Mint { cluster: cluster.id.clone(), node: node.id.clone() });
    };
    if !token.is_live(view.now_ms) {
        return None;
    }
    let role = node.placement()?.role;
    if role == Role::ControlPlane && !certificates_are_available(view, cluster, node) {
        return None;
    }
    let steps = match role {
        Role::Worker => vec![JobKind::JoinWorker, JobKind::WaitReady],
        Role::ControlPlane if joins_etcd_separately(cluster, node) => {
            vec![JobKind::JoinPrepare, JobKind::JoinEtcd, JobKind::JoinFinish, JobKind::WaitReady]
        }
        Role::ControlPlane => vec![JobKind::JoinWhole, JobKind::WaitReady],
    };
    let (token, certify_kubelet) =
        (Some(token.id.clone()), cluster.issues_certificates() && uses_issued_certificate(cluster));
    Some(PlannedAction::propose(Instruct { node: node.id.clone(), steps, token, certify_kubelet }))
}

/// Returns `true` if the joining node does not need the `kubeadm-certs` Secret, or if the Secret
/// will still exist when the node reads it.
pub(super) fn certificates_are_available(view: PlanInput<'_>, cluster: &Cluster, node: &Node) -> bool {
    let direct = node
        .placement()
        .and_then(|placement| cluster.spec.pool(&placement.pool))
        .is_some_and(|pool| pool.certificates == Certificates::Direct);
    direct || cluster.has_certificates(view.now_ms)
}

/// Checks whether the cluster's kubelet flags let a kubelet use a client certificate that Muster
/// issued in advance. This requires the default `--cert-dir`, and `--rotate-certificates` must not
/// be disabled (kubelet `certificate/bootstrap.LoadClientCert`).
fn uses_issued_certificate(cluster: &Cluster) -> bool {
    let flag =
        |name| muster_kubeadm::config::flag(&cluster.spec.kubeadm.join["nodeRegistration"]["kubeletExtraArgs"], name);
    flag("cert-dir").is_none() && flag("rotate-certificates").is_none_or(|value| value == "true")
}

/// Checks whether the node's kubeadm can run the `etcd-join` phase separately, and the feature gate
/// that the phase needs is not disabled.
fn joins_etcd_separately(cluster: &Cluster, node: &Node) -> bool {
    let has_phase = |report: &Preflight| report.join_phases.iter().any(|phase| phase == ETCD_PHASE);
    node.preflight.as_ref().is_some_and(has_phase) && cluster.spec.kubeadm.feature_gate(ETCD_PHASE_GATE) != Some(false)
}
