//! Builds the fleet overview for `muster status`. The overview contains no secrets.

pub(crate) mod backups;
pub(crate) mod ca;
pub(crate) mod seal;
pub(crate) mod verdict;

use std::collections::BTreeMap;

use muster_common::program;
use muster_model::maintenance::label_selector::LabelSelector;
use muster_proto::admin::v1::{
    BootFile, BootRelease, CertificateExpiry, GetStatusRequest, PhaseCount, Status as Overview,
};
use muster_secrets::pki::{certificates_to_pem, not_after_ms};
use muster_state::{
    Phase, State,
    record::{Node, Role, TokenStatus, UserRole, UserScope},
};
use rustls_pki_types::CertificateDer;
use tonic::{Request, Response};

use crate::{
    api::admin::{RpcResult, call::role, confine::scope},
    users::api::wire_role,
};
use crate::{
    api::{
        status::read_status,
        wire::{count, time::timestamp},
    },
    context::{OperationError, Server},
    releases::{Release, ReleaseFile},
    servers::wire::{self as wire, ServerSelection},
    store::Status as Group,
};
use crate::{nodes, servers::raft_group};

/// The maximum number of networks that `muster status` lists in its warning about networks with too
/// many unapproved machines.
const LISTED_FULL_NETWORKS_MAX: usize = 16;
/// The maximum number of agent versions in the overview. Machines choose what they report.
const LISTED_VERSIONS_MAX: usize = 16;

pub(crate) async fn get(server: &Server, request: &Request<GetStatusRequest>) -> RpcResult<Overview> {
    let scope = scope(server, request)?;
    let (seen, confirmed) = raft_group::best_effort_status(server).await;
    if let Err(error) = &confirmed
        && request.get_ref().confirmed
    {
        return Err(read_status(error));
    }
    let access = (role(server, request), &scope);
    let mut overview = render(server, (&seen, confirmed.is_err()), &request.get_ref().cluster, access);
    if request.get_ref().verdict {
        let text = Some(request.get_ref().cluster_selector.clone()).filter(|text| !text.is_empty());
        let selector = text.map(LabelSelector::try_from).transpose();
        let selector = selector.map_err(|problem| OperationError::invalid("cluster_selector", problem))?;
        let verdict = verdict::evaluate(server, &overview, access, selector.as_ref()).await;
        overview.verdict = Some(verdict);
    }
    Ok(Response::new(overview))
}

/// Builds the fleet overview for `muster status`. `seen` is the last known status of the Raft
/// group, and `stale` is true if a quorum has not confirmed it. `role` and `scope` are the caller's.
pub(crate) fn render(
    server: &Server,
    (seen, stale): (&Group, bool),
    cluster: &str,
    (role, scope): (UserRole, &UserScope),
) -> Overview {
    let (raft, now_ms) = (server.store.status(), server.store.now_ms());
    let pin = server.anchors.get().pin();
    let (of_state, servers) = server
        .store
        .read(|state| (from_state(state, now_ms, cluster, scope), wire::items(state, seen, ServerSelection::Present)));
    Overview {
        fleet: server.fleet.to_string(),
        server_id: raft.id,
        leader_id: raft.leader.unwrap_or_default(),
        stale,
        raft_term: raft.term,
        applied_index: raft.applied_index.unwrap_or_default(),
        root_pin: pin.to_string(),
        root_certificate: certificates_to_pem(std::slice::from_ref(server.anchors.get().root())),
        enrolment_urls: server.urls().enrolment,
        boot_urls: server.boot_urls(),
        boot: server.releases.find("current").map(boot_release),
        servers: if scope.is_fleet() { servers } else { Vec::new() },
        role: wire_role(role).into(),
        server_time: timestamp(server.store.clock_ms()),
        ..of_state
    }
}

fn boot_release(release: &Release) -> BootRelease {
    let file = |file: &ReleaseFile| BootFile { name: file.name.clone(), sha256: file.sha256.clone() };
    BootRelease { name: release.name.clone(), files: release.files.iter().map(file).collect() }
}

/// Builds the part of the fleet overview that comes from the replicated state.
pub(crate) fn from_state(state: &State, now_ms: u64, cluster: &str, scope: &UserScope) -> Overview {
    let connected = state.nodes.values().filter(|node| node.attached.is_some() && scope.includes_node(state, node));
    let of_clusters = Overview {
        version: program::version(),
        sealed: false,
        server_time: timestamp(now_ms),
        nodes: nodes_by_phase(state, cluster, scope),
        connected_agents: count(connected.count()),
        skewed_agents: skewed_agents(state, scope).into_iter().take(LISTED_VERSIONS_MAX).collect(),
        tokens_live: tokens_live(state, now_ms, scope),
        certificates: certificates(state, scope),
        state_version: state.version.0.into(),
        user_clusters: scope.names(state),
        ..Overview::default()
    };
    if !scope.is_fleet() {
        return of_clusters;
    }
    Overview {
        rollback: state.rollback_warning(now_ms).unwrap_or_default().to_string(),
        full_networks: state.full_networks().take(LISTED_FULL_NETWORKS_MAX).map(str::to_owned).collect(),
        upgrade: wire::upgrade(state),
        backups: state.are_backups_overdue(now_ms).map(|_| backups::render(state, now_ms)),
        ..of_clusters
    }
}

/// Counts nodes by role and phase, in one cluster or in all if `cluster` is empty. Unapproved
/// machines have no role.
fn nodes_by_phase(state: &State, cluster: &str, scope: &UserScope) -> Vec<PhaseCount> {
    let only = state.clusters.values().find(|one| one.spec.name == cluster).map(|one| &one.id);
    let is_in_scope = |node: &&Node| {
        cluster.is_empty() || (only.is_some() && node.placement().map(|placement| &placement.cluster) == only)
    };
    let mut counts: BTreeMap<(Option<Role>, Phase, bool), usize> = BTreeMap::new();
    for node in state.nodes.values().filter(is_in_scope).filter(|node| scope.includes_node(state, node)) {
        let is_disconnected = node.disconnection().is_some();
        // The Node of a machine that is off becomes NotReady.
        let was_ready = is_disconnected && state.node_problem(node) == Some(muster_state::NodeProblem::NotReady);
        let phase = if was_ready { Phase::Ready } else { node.phase };
        *counts.entry((node.placement().map(|placement| placement.role), phase, is_disconnected)).or_default() += 1;
    }
    let line = |((role, phase, disconnected), total): ((Option<Role>, Phase, bool), usize)| PhaseCount {
        role: role.map(|role| role.to_string()).unwrap_or_default(),
        phase: nodes::wire::phase(phase).into(),
        count: count(total),
        disconnected,
    };
    counts.into_iter().map(line).collect()
}

/// Counts the enrolment and bootstrap tokens that are currently valid.
fn tokens_live(state: &State, now_ms: u64, scope: &UserScope) -> u32 {
    let enrolment = state.enrolment_tokens.values().filter(|token| token.approval_status(now_ms) == TokenStatus::Live);
    let bootstrap = state.bootstrap_tokens.values().filter(|token| token.is_live(now_ms));
    let clusters = enrolment.map(|token| &token.cluster).chain(bootstrap.map(|token| &token.cluster));
    count(clusters.filter(|cluster| scope.includes(Some(cluster))).count())
}

/// Returns the expiry times of the fleet's CAs and of each cluster's CAs.
fn certificates(state: &State, scope: &UserScope) -> Vec<CertificateExpiry> {
    let expiry = |name: String, ms: Option<u64>| CertificateExpiry { name, not_after: ms.and_then(timestamp) };
    let of_der = |name: String, der: &[u8]| expiry(name, not_after_ms(&CertificateDer::from(der)).ok());
    let root = state.fleet.iter().map(|fleet| of_der("fleet/root".into(), &fleet.root.0));
    let intermediates = state.fleet.iter().flat_map(|fleet| &fleet.intermediates);
    let intermediates = intermediates.map(|(role, der)| of_der(format!("fleet/{role}"), &der.0));
    let clusters = state.clusters.values().filter(|cluster| scope.includes(Some(&cluster.id)));
    let clusters = clusters.flat_map(|cluster| cluster.certificates.iter().map(move |ca| (cluster, ca)));
    let clusters =
        clusters.map(|(cluster, ca)| expiry(format!("{}/{}", cluster.spec.name, ca.name), Some(ca.not_after_ms)));
    root.chain(intermediates).chain(clusters).collect()
}

/// Counts the agents of each version that differs from this server's.
fn skewed_agents(state: &State, scope: &UserScope) -> BTreeMap<String, u32> {
    let (own, mut counts) = (program::version(), BTreeMap::new());
    let differs = |node: &&Node| !node.agent_version.is_empty() && node.agent_version != own;
    for node in state.nodes.values().filter(differs).filter(|node| scope.includes_node(state, node)) {
        *counts.entry(muster_model::claim::word(&node.agent_version)).or_default() += 1;
    }
    counts
}
