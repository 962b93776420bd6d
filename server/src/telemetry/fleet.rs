//! Metrics from the replicated state, sampled every one to five seconds and compared with the
//! previous sample.
//!
//! Every server sees the same state, so a dashboard takes the maximum over servers, not the sum.

use std::collections::BTreeMap;
use std::time::Duration;

use metrics::{counter, gauge, histogram};
use muster_model::certificates::CertificateKind;
use muster_proto::admin::v1::{Condition, condition::Status};
use muster_state::record::{BootstrapTokenState, LockKind, Node, Role, TokenStatus};
use muster_state::{NodeId, NodeProblem, Phase, State};
use strum::VariantArray as _;

use super::metrics as names;
use super::metrics::{count_value, gauge_value, role_label};

const ROLES: [Option<Role>; 3] = [Some(Role::ControlPlane), Some(Role::Worker), None];
const LOCKS: [LockKind; 3] = [LockKind::Init, LockKind::EtcdJoin, LockKind::ControlPlane];
const TOKEN_STATES: [(BootstrapTokenState, &str); 4] = [
    (BootstrapTokenState::Minted, "minted"),
    (BootstrapTokenState::Present, "present"),
    (BootstrapTokenState::Ending, "ending"),
    (BootstrapTokenState::Deleted, "deleted"),
];
const STATUSES: [(Status, &str); 4] = [
    (Status::True, "true"),
    (Status::False, "false"),
    (Status::Unknown, "unknown"),
    (Status::NotApplicable, "not_applicable"),
];

/// Derives metrics from the replicated state. Counters only include changes after the first sample.
#[derive(Debug, Default)]
pub struct FleetSampler {
    last: Option<Last>,
    /// The status that was last recorded, by cluster name and condition type.
    conditions: BTreeMap<(String, String), Status>,
}

#[derive(Debug)]
struct Last {
    event: u64,
    phases: BTreeMap<NodeId, Phase>,
}

impl FleetSampler {
    /// Updates the metrics from the current replicated state. Visits all nodes and tokens while the
    /// caller holds the state's lock. `now_ms` is the current time in Unix milliseconds, needed
    /// because the state's own timestamp advances only when a command is applied.
    pub fn sample(&mut self, state: &State, now_ms: u64) {
        nodes(state, now_ms.max(state.now_ms));
        health(state, now_ms.max(state.now_ms));
        maintenance(state);
        locks(state);
        snapshots(state);
        backups(state, now_ms.max(state.now_ms));
        tokens(state);
        certificates(state);
        control_plane_certificates(state, now_ms.max(state.now_ms));
        self.count_events(state);
        if let Some(last) = &self.last {
            joins(state, &last.phases);
        }
        let phases = state.nodes.values().map(|node| (node.id.clone(), node.phase)).collect();
        self.last = Some(Last { event: state.last_event, phases });
    }

    /// Records the conditions of all clusters, each given with its name. The series of a deleted
    /// cluster are set to 0, because the metrics recorder cannot remove them.
    pub fn record_conditions<'a>(&mut self, clusters: impl IntoIterator<Item = (&'a str, Vec<Condition>)>) {
        let of_cluster = |(name, all): (&'a str, Vec<Condition>)| {
            all.into_iter().map(move |it| ((name.to_owned(), it.r#type.clone()), it.status()))
        };
        let before = std::mem::replace(&mut self.conditions, clusters.into_iter().flat_map(of_cluster).collect());
        for key in before.keys().chain(self.conditions.keys()) {
            let current = self.conditions.get(key);
            if before.get(key) == current {
                continue;
            }
            for (status, label) in STATUSES {
                gauge!(names::CLUSTER_CONDITION, "cluster" => key.0.clone(), "type" => key.1.clone(), "status" => label)
                    .set(f64::from(current == Some(&status)));
            }
        }
    }

    /// Counts new events without taking a full sample. Call this between samples, because the state
    /// keeps only the latest events.
    pub fn count_events(&mut self, state: &State) {
        if let Some(last) = &mut self.last {
            events(state, std::mem::replace(&mut last.event, state.last_event));
        }
    }
}

fn role_of(node: &Node) -> Option<Role> {
    node.placement().map(|placement| placement.role)
}

/// Records node counts for every role and phase, so that an emptied phase drops to 0 instead of
/// keeping its last value.
fn nodes(state: &State, now_ms: u64) {
    let mut counts: BTreeMap<(Option<Role>, Phase), usize> = BTreeMap::new();
    let mut ages: BTreeMap<Phase, u64> = BTreeMap::new();
    for node in state.nodes.values() {
        *counts.entry((role_of(node), node.phase)).or_default() += 1;
        let since = node.timeline.last().map_or(now_ms, |entry| entry.at_ms);
        let age = ages.entry(node.phase).or_default();
        *age = now_ms.saturating_sub(since).max(*age);
    }
    for role in ROLES {
        for phase in Phase::VARIANTS.iter().copied() {
            let count = counts.get(&(role, phase)).copied().unwrap_or_default();
            gauge!(names::NODES, "role" => role_label(role), "phase" => phase.to_string()).set(count_value(count));
        }
    }
    for phase in Phase::VARIANTS {
        let age = ages.get(phase).copied().unwrap_or_default();
        gauge!(names::NODE_PHASE_AGE, "phase" => phase.to_string()).set(seconds(age));
    }
}

/// Updates the gauges for disconnected machines and for unhealthy machines. Machines that are
/// expected to be rebooting are not counted.
fn health(state: &State, now_ms: u64) {
    let (mut disconnected_since_ms, mut troubles) = (Vec::new(), Vec::new());
    // Disconnected and total machines per pool.
    let mut pools: BTreeMap<_, (usize, usize)> = BTreeMap::new();
    for (node, placement) in state.nodes.values().filter_map(|node| Some((node, node.placement()?))) {
        let pool = pools.entry((&placement.cluster, &placement.pool)).or_default();
        pool.1 += 1;
        if node.reconnect_deadline_ms().is_some_and(|reconnect_deadline_ms| now_ms < reconnect_deadline_ms) {
            continue;
        }
        if let Some(departure) = node.disconnection() {
            pool.0 += 1;
            disconnected_since_ms.push(departure.at_ms);
        } else {
            troubles.extend(state.node_problem(node));
        }
    }
    gauge!(names::NODES_DISCONNECTED).set(count_value(disconnected_since_ms.len()));
    gauge!(names::NODE_DISCONNECTED_SINCE).set(seconds(disconnected_since_ms.into_iter().min().unwrap_or_default()));
    let shares = pools.into_values().map(|(disconnected, all)| count_value(disconnected) / count_value(all));
    gauge!(names::POOL_DISCONNECTED_RATIO).set(shares.fold(0.0, f64::max));
    for problem in NodeProblem::VARIANTS {
        let count = troubles.iter().filter(|has| *has == problem).count();
        gauge!(names::NODES_UNHEALTHY, "problem" => <&str>::from(problem)).set(count_value(count));
    }
}

fn maintenance(state: &State) {
    let upgrades = state.clusters.values().filter(|cluster| cluster.maintenance.running().is_some());
    gauge!(names::CLUSTER_UPGRADES).set(count_value(upgrades.count()));
    let cordoned = state.nodes.values().filter(|node| node.maintenance.cycle.is_some());
    gauge!(names::NODES_CORDONED).set(count_value(cordoned.count()));
}

/// Records how many clusters' maintenance needs a user, and the oldest last progress of the others,
/// in Unix milliseconds.
pub fn record_maintenance(stopped: usize, moved_ms: Option<u64>) {
    gauge!(names::MAINTENANCE_STOPPED).set(count_value(stopped));
    gauge!(names::MAINTENANCE_MOVED).set(seconds(moved_ms.unwrap_or_default()));
}

fn snapshots(state: &State) {
    let desired = state.snapshot_keepers().len().min(muster_state::etcd_backup::COPIES);
    let newest = state.clusters.values().filter_map(|cluster| cluster.snapshots.kept.last());
    let lacking = newest.filter(|snapshot| state.holders(snapshot).count() < desired).count();
    gauge!(names::SNAPSHOTS_UNDER_REPLICATED).set(count_value(lacking));
    let drills = state.clusters.values().filter_map(|cluster| cluster.snapshots.last_drill.as_ref());
    let partial = drills.filter(|drill| !drill.findings().1.is_empty()).count();
    gauge!(names::DRILLS_PARTLY_CHECKED).set(count_value(partial));
}

fn backups(state: &State, now_ms: u64) {
    gauge!(names::BACKUP_LAST).set(seconds(state.backups.last.as_ref().map_or(0, |last| last.taken_ms)));
    gauge!(names::BACKUP_OVERDUE).set(f64::from(state.are_backups_overdue(now_ms) == Some(true)));
}

fn locks(state: &State) {
    for kind in LOCKS {
        let held = state.clusters.values().filter(|cluster| state.lock(cluster, kind).holder.is_some()).count();
        gauge!(names::LOCKS_IN_USE, "kind" => kind.to_string()).set(count_value(held));
    }
    let waiting = state.nodes.values().filter(|node| node.phase == Phase::WaitingForEtcdLock).count();
    gauge!(names::LOCKS_WAITING, "kind" => LockKind::EtcdJoin.to_string()).set(count_value(waiting));
}

fn tokens(state: &State) {
    for (desired, label) in TOKEN_STATES {
        let count = state.bootstrap_tokens.values().filter(|token| token.state == desired).count();
        gauge!(names::BOOTSTRAP_TOKENS, "state" => label).set(count_value(count));
    }
    let bootstrap =
        state.bootstrap_tokens.values().filter(|token| token.is_live(state.now_ms)).map(|token| token.expires_ms);
    let enrolment = state
        .enrolment_tokens
        .values()
        .filter(|token| token.approval_status(state.now_ms) == TokenStatus::Live)
        .map(|token| token.expires_ms);
    if let Some(next_ms) = bootstrap.chain(enrolment).min() {
        gauge!(names::TOKEN_NEXT_EXPIRY).set(seconds(next_ms));
    }
}

/// Records the earliest expiry across all clusters for each certificate name. Names are kubeadm's
/// file names (`ca.crt`, …), a small set.
fn certificates(state: &State) {
    let mut first: BTreeMap<&str, u64> = BTreeMap::new();
    for certificate in state.clusters.values().flat_map(|cluster| &cluster.certificates) {
        let end = first.entry(&certificate.name).or_insert(certificate.not_after_ms);
        *end = certificate.not_after_ms.min(*end);
    }
    for (name, not_after_ms) in first {
        gauge!(names::CERTIFICATE_EXPIRY, "name" => name.to_owned()).set(seconds(not_after_ms));
    }
}

/// Records the expiry of control plane certificates, including those that Muster cannot renew,
/// since their expiry also breaks a cluster.
fn control_plane_certificates(state: &State, now_ms: u64) {
    const KINDS: [CertificateKind; 2] = [CertificateKind::Renewable, CertificateKind::External];
    let planes = || state.clusters.keys().flat_map(|id| state.control_planes(id));
    let expiries = planes().flat_map(|node| KINDS.map(|kind| node.first_to_expire(kind))).flatten();
    let first_ms = expiries.map(|first| first.ends_ms).min().unwrap_or_default();
    gauge!(names::CONTROL_PLANE_CERTIFICATE_EXPIRY).set(seconds(first_ms));
    let is_due = |node: &&Node| {
        let is_external_due = node.certificates_due_ms(CertificateKind::External).is_some_and(|due| due <= now_ms);
        is_external_due || state.needs_renewal(node, now_ms)
    };
    gauge!(names::CONTROL_PLANES_DUE).set(count_value(planes().filter(is_due).count()));
}

/// Counts the events after sequence number `seen`, by type and reason. The set of reasons is fixed,
/// so label cardinality is bounded.
fn events(state: &State, seen: u64) {
    for event in state.events.iter().rev().take_while(|event| event.sequence > seen) {
        let kind = if event.warning { "Warning" } else { "Normal" };
        counter!(names::EVENTS, "type" => kind, "reason" => event.reason.name()).increment(1);
    }
}

fn joins(state: &State, before: &BTreeMap<NodeId, Phase>) {
    for node in state.nodes.values() {
        if before.get(&node.id) == Some(&node.phase) {
            continue;
        }
        let role = role_label(role_of(node));
        match node.phase {
            Phase::Ready if is_first(node) => {
                counter!(names::JOINS, "role" => role, "result" => "ready").increment(1);
                durations(node, role);
            }
            Phase::Failed => counter!(names::JOINS, "role" => role, "result" => "failed").increment(1),
            _ => {}
        }
    }
}

/// Returns whether the node is Ready for the first time since its approval. Recovering from
/// NotReady is not a new join.
fn is_first(node: &Node) -> bool {
    let since = node.timeline.iter().rposition(|entry| entry.phase == Phase::Approved).unwrap_or_default();
    node.timeline[since..].iter().filter(|entry| entry.phase == Phase::Ready).count() == 1
}

/// Records join durations, measured from the node's latest approval.
fn durations(node: &Node, role: &'static str) {
    let Some(admitted) = node.timeline.iter().rposition(|entry| entry.phase == Phase::Approved) else { return };
    let since = &node.timeline[admitted..];
    for pair in since.windows(2) {
        let spent = Duration::from_millis(pair[1].at_ms.saturating_sub(pair[0].at_ms));
        let phase = pair[0].phase.to_string();
        histogram!(names::JOIN_PHASE_DURATION, "role" => role, "phase" => phase).record(spent.as_secs_f64());
    }
    if let (Some(first), Some(last)) = (since.first(), since.last()) {
        let whole = Duration::from_millis(last.at_ms.saturating_sub(first.at_ms));
        histogram!(names::JOIN_DURATION, "role" => role).record(whole.as_secs_f64());
    }
}

fn seconds(milliseconds: u64) -> f64 {
    gauge_value(milliseconds) / 1000.0
}
