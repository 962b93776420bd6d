//! Renders nodes for the admin API. The result contains no secrets, only token ids and key
//! fingerprints.

mod network;
mod waiting;

use muster_model::facts::CLUSTER_MEMBER;
use muster_proto::Json;
use muster_proto::admin::v1::{
    CsrRecord, Disconnection as WireDisconnected, LastFailure as WireFailure, Node as Wire, PhaseTime, StepStatus,
    disconnection::Cause as DisconnectCause, node::HealthProblem as WireProblem, step_status::State as StepState,
};
use muster_proto::enrolment::v1::Phase as WirePhase;
use muster_state::{
    ClusterId, Digest, NodeProblem, Phase, State,
    configuration::Digests,
    facts::Preflight,
    record::{self, ApprovalStatus, ClusterSpec, Disconnection, Job, JobState, LastFailure, Node, Role, StreamEnd},
};

pub use waiting::offer;

use crate::api::wire::time::timestamp;
use crate::context::OperationError;
use crate::{clusters::wire::condition, maintenance};

/// The label for a node's readiness as reported by its own agent. Used until Muster has observed
/// the Node object.
const AGENT_REPORTED: &str = "agent-reported";
/// The label for a node's readiness as reported by the Kubernetes API. Used once Muster has
/// observed the Node object.
const API_REPORTED: &str = "api-reported";
/// The prefix of every key fingerprint.
const SHA256: &str = "sha256:";

/// Renders a node as its API message. A report that clients could not decode is omitted, and the node's
/// message says so.
pub fn render(state: &State, node: &Node) -> Wire {
    render_with(state, node, &mut Digests::default())
}

/// Renders a node as [`render`] does, sharing `digests` with other nodes.
pub fn render_with(state: &State, node: &Node, digests: &mut Digests) -> Wire {
    let mut rendered = render_record(state, node, digests);
    rendered.timeline = timeline(node);
    rendered.requests = node.requests.iter().map(|request| render_csr(state, request)).collect();
    let facts = Json::decodable(node.facts.clone()).map(|facts| rendered.facts = Some(facts));
    let report = preflight(state, node).map(Json::decodable).transpose().map(|report| rendered.preflight = report);
    if let Err(error) = facts.and(report) {
        rendered.message = format!("cannot show the machine's report ({error}). {}", rendered.message);
    }
    rendered
}

/// Renders what [`muster_health::FleetView`] needs of a node. Never send the result, because its
/// reports are not checked.
pub fn for_verdict(state: &State, node: &Node, digests: &mut Digests) -> Wire {
    let mut rendered = render_record(state, node, digests);
    if node.phase == Phase::Ready {
        let mut report = Preflight { findings: state.findings(node), ..Preflight::default() };
        if let Some(own) = node.preflight.as_ref().filter(|_| node.is_control_plane()) {
            (report.stopped_pods, report.unready_pods) = (own.stopped_pods.clone(), own.unready_pods.clone());
        }
        let is_empty = report.findings.is_empty() && report.stopped_pods.is_empty() && report.unready_pods.is_empty();
        rendered.preflight = (!is_empty).then_some(Json(report));
    } else {
        (rendered.facts, rendered.preflight) = (Some(Json(node.facts.clone())), preflight(state, node).map(Json));
    }
    rendered
}

fn render_record(state: &State, node: &Node, digests: &mut Digests) -> Wire {
    let cluster = node.placement().and_then(|place| state.clusters.get(&place.cluster));
    let configuration_generation = cluster.map_or(0, |cluster| digests.generation_of(cluster, node));
    let location = PoolView::of(state, node);
    let withheld = state.why_release_needs_consent(node).filter(|_| node.locked.is_none());
    let rendered = Wire {
        id: node.id.to_string(),
        name: node.placement().map(|placement| placement.name.to_string()).unwrap_or_default(),
        cluster: location.spec.map(|spec| spec.name.clone()).unwrap_or_default(),
        pool: location.pool.to_owned(),
        role: location.role.map(|role| role.to_string()).unwrap_or_default(),
        phase: phase(node.phase).into(),
        message: message(node),
        phase_since: timestamp(node.timeline.last().map_or(node.created_ms, |entry| entry.at_ms)),
        assurance: node.placement().map(|placement| format!("{:?}", placement.assurance)).unwrap_or_default(),
        key_fingerprint: if node.has_verified_key() { node.identity.key.to_string() } else { String::new() },
        facts_revision: node.facts_revision,
        connected: node.attached.is_some(),
        disconnected: node.disconnection().map(disconnected),
        health_problem: state.node_problem(node).map_or(WireProblem::Healthy, health_problem).into(),
        simulated: node.simulated,
        conditions: condition::of_node(state, node, configuration_generation),
        locked: node.locked.is_some(),
        secrets_withheld: withheld.map(|why| why.to_string()).unwrap_or_default(),
        keys_contested: node.is_contested(),
        restarted: node.restarted_ms().and_then(timestamp),
        attempt: node.attempt,
        steps: node.steps.iter().map(|one| step(state, node, one)).collect(),
        failure: node.failure.as_ref().map(failure),
        bootstrap_token_id: node.bootstrap_token.as_ref().map(ToString::to_string).unwrap_or_default(),
        certificate_not_after: node.identity.certificate.as_ref().and_then(|issued| timestamp(issued.not_after_ms)),
        created: timestamp(node.created_ms),
        last_seen: timestamp(node.last_seen_ms),
        agent_version: node.agent_version.clone(),
        boot_id: node.boot_id.clone(),
        ready_source: ready_source(node).into(),
        next: next(node),
        generation: node.identity.generation,
        node_uid: node_uid(node),
        maintenance: maintenance::wire::of_node(state, node),
        configuration_generation,
        probed: node.probed_ms.is_some(),
        only_control_plane: state.is_only_control_plane(node),
        device_key: device_key(state, node),
        rejoins_automatically: node.is_returning(),
        wipe_disks: node.install.wipe.iter().cloned().collect(),
        fenced: state.is_node_fenced(node),
        has_bmc: node
            .placement()
            .and_then(|place| state.clusters.get(&place.cluster)?.machines.get(&place.name)?.bmc.as_ref())
            .is_some(),
        os_installed: node.install.os_boot_id.is_some(),
        ..Wire::default()
    };
    if node.phase == Phase::PendingApproval {
        waiting::render(state, node, rendered)
    } else {
        network::explain(state, node, rendered)
    }
}

fn device_key(state: &State, node: &Node) -> String {
    let Some(device) = node.identity.device_key else { return String::new() };
    let location = if device.proved.in_firmware { "firmware" } else { "TPM" };
    let note = match (device.copied, node.placement().is_some() && state.device_key_of(node).is_none()) {
        (true, _) => "; it was copied and is no longer accepted",
        (false, true) => "; the node's pool does not allow this kind of key, so it is ignored",
        (false, false) => "",
    };
    format!("{} in its {location}{note}", device.proved.key)
}

/// Returns the node's preflight report, with the findings of the servers.
fn preflight(state: &State, node: &Node) -> Option<Preflight> {
    // A viewer could test guesses of a weak key against its fingerprint.
    Some(
        Preflight { encryption_keys: Vec::new(), findings: state.findings(node), ..node.preflight.clone()? }
            .displayed(),
    )
}

/// Converts a phase to the protobuf value of the same name. A test checks that every phase has one.
pub fn phase(phase: Phase) -> WirePhase {
    WirePhase::from_str_name(phase.into()).unwrap_or_default()
}

fn disconnected(Disconnection { how, at_ms }: Disconnection) -> WireDisconnected {
    let how = match how {
        StreamEnd::Unseen => DisconnectCause::Unseen,
        StreamEnd::Silent => DisconnectCause::Silent,
        StreamEnd::Closed => DisconnectCause::Closed,
        StreamEnd::Stopped | StreamEnd::Finished => DisconnectCause::Stopped,
    };
    WireDisconnected { how: how.into(), since: timestamp(at_ms) }
}

fn health_problem(health_problem: NodeProblem) -> WireProblem {
    match health_problem {
        NodeProblem::PreflightFailing => WireProblem::PreflightFailing,
        NodeProblem::KubeletDown => WireProblem::KubeletDown,
        NodeProblem::InstallFailing => WireProblem::InstallFailing,
        NodeProblem::NotReady => WireProblem::NotReady,
    }
}

/// Checks whether the node's API representation depends on other records, and so may change without
/// a change to the node's own record.
pub fn depends_on_others(node: &Node) -> bool {
    matches!(node.phase, Phase::PendingApproval | Phase::WaitingForToken)
        || node.is_control_plane()
        || node.requests.iter().any(|request| request.hold.is_waiting())
}

/// Adapts a rendered node for a non-administrator, by removing a suggested command that only an
/// administrator may run.
pub fn for_non_administrator(mut rendered: Wire, node: &Node) -> Wire {
    let is_decision = matches!(node.phase, Phase::PendingApproval | Phase::Locked);
    if is_decision && rendered.role == Role::ControlPlane.word() {
        rendered.next.clear();
        rendered.message.push_str(". For a control plane, this requires a user with the role admin");
    }
    rendered
}

/// Returns the message that explains the node's current phase.
fn message(node: &Node) -> String {
    let day = &node.facts.wrong_clock;
    if !day.is_empty() && node.attached.is_none() && node.preflight.is_some() {
        return format!(
            "its clock shows {day}, and its agent cannot connect until that is corrected; {}",
            node.message
        );
    }
    node.message.to_string()
}

/// A node's cluster, pool and role, or the suggested ones while it awaits approval.
///
/// The node's name is omitted, because before approval it is based on unverified data from the
/// machine.
#[derive(Default)]
struct PoolView<'a> {
    spec: Option<&'a ClusterSpec>,
    pool: &'a str,
    role: Option<Role>,
}

impl<'a> PoolView<'a> {
    fn of(state: &'a State, node: &'a Node) -> Self {
        let spec = |cluster| state.clusters.get(cluster).map(|cluster| &cluster.spec);
        match &state.restorable_node(node).unwrap_or(node).approval_status {
            ApprovalStatus::Admitted(placement) => {
                Self { spec: spec(&placement.cluster), pool: &placement.pool, role: Some(placement.role) }
            }
            ApprovalStatus::Pending { suggested: Some(suggested), .. } => {
                let spec = spec(&suggested.cluster);
                let pool = spec.and_then(|spec| spec.pool(&suggested.pool));
                Self { spec, pool: &suggested.pool, role: pool.map(|pool| pool.role) }
            }
            ApprovalStatus::Pending { suggested: None, .. } | ApprovalStatus::Denied(_) => Self::default(),
        }
    }
}

/// Returns the node's cluster, or the suggested cluster while the node awaits approval.
pub fn cluster_of(node: &Node) -> Option<&ClusterId> {
    match &node.approval_status {
        ApprovalStatus::Admitted(placement) => Some(&placement.cluster),
        ApprovalStatus::Pending { suggested, .. } => suggested.as_ref().map(|to| &to.cluster),
        ApprovalStatus::Denied(_) => None,
    }
}

/// Returns the node's pool and role, or the suggested ones while the node awaits approval.
pub fn place_of<'a>(state: &'a State, node: &'a Node) -> (&'a str, Option<Role>) {
    let PoolView { pool, role, .. } = PoolView::of(state, node);
    (pool, role)
}

fn step(state: &State, node: &Node, step: &Job) -> StepStatus {
    let progress = match step.state {
        JobState::Waiting if state.is_due(node, step) => StepState::Open,
        JobState::Waiting => StepState::Waiting,
        JobState::Running => StepState::Running,
        JobState::Done => StepState::Done,
        JobState::Failed | JobState::Cancelled => StepState::Failed,
    };
    StepStatus {
        id: step.id.to_string(),
        state: progress.into(),
        phase: step.phase.clone(),
        elapsed_ms: step.elapsed_ms,
        started: timestamp(step.started_ms),
        finished: timestamp(step.finished_ms),
    }
}

/// Returns the source that reported the node's readiness, or an empty string if there is none.
fn ready_source(node: &Node) -> &'static str {
    match (node.phase, &node.api) {
        (Phase::Ready | Phase::WaitingForNodeReady, Some(_)) => API_REPORTED,
        (Phase::Ready, None) => AGENT_REPORTED,
        _ => "",
    }
}

fn node_uid(node: &Node) -> String {
    let seen = node.api.as_ref().and_then(|witnessed| witnessed.node.as_ref());
    seen.map(|seen| seen.uid.clone()).unwrap_or_default()
}

fn render_csr(state: &State, request: &record::CsrRecord) -> CsrRecord {
    let held = request.hold.is_waiting();
    let token = request.token.as_ref().filter(|_| held).and_then(|token| state.bootstrap_tokens.get(token));
    CsrRecord {
        held,
        held_until: token.and_then(|token| timestamp(token.forgotten_at_ms()?)),
        name: request.name.clone(),
        uid: request.uid.clone(),
        digest: request.digest.to_string(),
        bootstrap_token_id: request.token.as_ref().map(ToString::to_string).unwrap_or_default(),
        approved: request.approved,
        at: timestamp(request.at_ms),
    }
}

fn failure(failure: &LastFailure) -> WireFailure {
    WireFailure {
        step: failure.step.clone(),
        cause: failure.cause.clone(),
        message: failure.message.clone(),
        rule: format!("{:?}", failure.rule),
        failures: failure.count,
        at: timestamp(failure.at_ms),
        retry_at: timestamp(failure.retry_at_ms),
    }
}

fn timeline(node: &Node) -> Vec<PhaseTime> {
    let left = node.timeline.iter().skip(1).map(|next| next.at_ms).chain([0]);
    let phases = node.timeline.iter().zip(left).map(|(entry, left_unix_ms)| PhaseTime {
        phase: phase(entry.phase).into(),
        entered_unix_ms: entry.at_ms,
        left_unix_ms,
    });
    phases.collect()
}

/// Returns the command that unlocks a node with contested keys. The fingerprint must come from the machine's
/// console, so the command has a placeholder.
fn rebind_command(node: &Node) -> String {
    format!("muster node unlock {} --fingerprint FINGERPRINT", node.id)
}

/// Returns the suggested command that unblocks the node. Users paste it into shells, so it never
/// contains machine-reported text.
fn next(node: &Node) -> String {
    let stopped = node.failure.as_ref().is_some_and(|failure| failure.retry_at_ms == 0);
    let is_member = node.preflight.as_ref().is_some_and(|report| report.finding(CLUSTER_MEMBER).is_some());
    match node.phase {
        Phase::Locked if node.is_contested() => rebind_command(node),
        Phase::Locked => format!("muster node unlock {}", node.id),
        Phase::Preflight | Phase::Failed if is_member && node.steps.is_empty() => {
            format!("muster node adopt {}", node.id)
        }
        _ if node.maintenance.failure.is_some() => format!("muster node retry {}", node.id),
        Phase::Failed if stopped => format!("muster node retry {}", node.id),
        Phase::Failed
        | Phase::PendingApproval
        | Phase::Discovered
        | Phase::Denied
        | Phase::Approved
        | Phase::Installing
        | Phase::Preflight
        | Phase::WaitingForInit
        | Phase::Initialising
        | Phase::WaitingForToken
        | Phase::Preparing
        | Phase::WaitingForEtcdLock
        | Phase::JoiningEtcd
        | Phase::Joining
        | Phase::WaitingForNodeReady
        | Phase::Ready => String::new(),
    }
}

/// Parses a key fingerprint: `sha256:` followed by 64 hexadecimal digits.
pub fn parse_fingerprint(field: &str, text: &str) -> Result<Digest, OperationError> {
    let mut digest = [0; 32];
    let decoded = text.trim().strip_prefix(SHA256).map(|digits| hex::decode_to_slice(digits, &mut digest));
    match decoded {
        Some(Ok(())) => Ok(Digest(digest)),
        Some(Err(_)) | None => {
            let problem =
                "is not a fingerprint: expected sha256: and 64 hexadecimal digits, as shown on the machine's console";
            Err(OperationError::invalid(field, problem))
        }
    }
}

#[cfg(test)]
mod tests;
