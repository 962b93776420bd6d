//! Helpers that count and describe machines for the dashboard.

use muster_cli::console::{age_since, plain, span};
use muster_cli::show;
use muster_cli::verdict::{MachineState, Severity, Verdict, disconnected_reason};
use muster_model::Role;
use muster_proto::admin::v1::{Cluster, ClusterLock, Node, Token, node::HealthProblem, node_maintenance::Step};
use muster_proto::enrolment::v1::Phase;

use super::cache::{Records, now};
use super::eta::time_left;

/// One day, in seconds.
const DAY: i64 = 24 * 3600;

/// Formats the time since `unix_s` as a kubectl-style age.
pub(super) fn age(unix_s: i64) -> String {
    age_since(unix_s, now())
}

/// Formats a duration in milliseconds as a kubectl-style age.
pub(super) fn format_duration_ms(ms: u64) -> String {
    span(ms / 1000)
}

pub(crate) fn now_ms() -> u64 {
    now().as_millisecond().try_into().unwrap_or(0)
}

/// The display category of a machine's state. Tables are sorted in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum StatusCategory {
    /// Waiting for a user's decision.
    AwaitingDecision,
    /// Failed or stopped, and needs a user's attention.
    Bad,
    /// Progressing towards Ready without intervention.
    InProgress,
    /// The machine is Ready.
    Good,
}

impl StatusCategory {
    pub(super) fn of(phase: Phase) -> Self {
        match phase {
            Phase::PendingApproval => Self::AwaitingDecision,
            Phase::Failed | Phase::Locked | Phase::Denied => Self::Bad,
            Phase::Ready => Self::Good,
            _ => Self::InProgress,
        }
    }

    /// Returns a node's display category, based on its connection, health, maintenance state and
    /// phase.
    pub(crate) fn of_node(node: &Node) -> Self {
        match show::step(node) {
            _ if node.disconnected.is_some() || node.health_problem() != HealthProblem::Healthy => Self::Bad,
            Step::Failed => Self::Bad,
            step if step != Step::Idle && node.phase() == Phase::Ready => Self::InProgress,
            _ => Self::of(node.phase()),
        }
    }

    /// Returns the category used to colour a problem or the health summary. `None` means healthy.
    pub(super) fn of_severity(severity: Option<Severity>) -> Self {
        match severity {
            Some(Severity::Broken) => Self::Bad,
            Some(Severity::Decide | Severity::Notice) => Self::AwaitingDecision,
            None => Self::Good,
        }
    }

    /// Returns the symbol shown beside the phase, so that the display does not rely on colour
    /// alone.
    pub(super) fn mark(self) -> &'static str {
        match self {
            Self::AwaitingDecision => "?",
            Self::Bad => "✕",
            Self::InProgress => "…",
            Self::Good => "✓",
        }
    }
}

/// Returns a machine's display name: its node name, else its reported host name, else its ID.
pub(super) fn display_name(node: &Node) -> String {
    let host = node.facts.as_ref().map(|facts| facts.hostname.as_str()).unwrap_or_default();
    let name = [node.name.as_str(), host, &node.id].into_iter().find(|name| !name.is_empty());
    plain(name.unwrap_or_default())
}

/// Shortens a machine name to at most `letters` characters by removing its middle. The end is kept,
/// because that is where the names within a rack differ.
pub(super) fn shortened(name: &str, letters: usize) -> String {
    let all = name.chars().count();
    if all <= letters {
        return name.to_owned();
    }
    let start = letters.saturating_sub(1) / 2;
    let end = name.chars().skip(all - letters.saturating_sub(start + 1));
    name.chars().take(start).chain(['…']).chain(end).collect()
}

/// Returns when the node disconnected, in Unix seconds. For a connected node, returns when it
/// entered its current phase.
pub(super) fn since(node: &Node) -> i64 {
    let disconnected = node.disconnected.as_ref().and_then(|disconnected| disconnected.since.as_ref());
    disconnected.or(node.phase_since.as_ref()).or(node.created.as_ref()).map_or(0, |at| at.seconds)
}

/// Returns the node's identity as recorded by the fleet, as label-value rows.
pub(super) fn identity(node: &Node) -> Vec<(&'static str, String)> {
    printable([
        ("Key", node.key_fingerprint.clone()),
        ("Cluster", node.cluster.clone()),
        ("Pool", node.pool.clone()),
        ("Approved by", node.assurance.clone()),
        ("Agent", node.agent_version.clone()),
        ("Id", node.id.clone()),
    ])
}

/// The heading of the section that lists the facts a machine reports about itself (see
/// [`reported_facts`]).
pub(super) const CLAIMS: &str = "Reported by the machine";

/// Returns the node's self-reported facts, preflight report and certificates, as label-value rows.
pub(super) fn reported_facts(node: &Node) -> Vec<(&'static str, String)> {
    let facts = node.facts.iter().flat_map(|facts| facts.rows());
    let preflight = node.preflight.iter().flat_map(|report| report.rows());
    printable(facts.chain(preflight).chain(muster_cli::certificate_renewal::output::certificate_rows(node)))
}

/// Drops rows with an empty value, and escapes control and invisible characters in the rest.
pub(super) fn printable(rows: impl IntoIterator<Item = (&'static str, String)>) -> Vec<(&'static str, String)> {
    rows.into_iter().filter(|(_, value)| !value.trim().is_empty()).map(|(name, value)| (name, plain(&value))).collect()
}

/// Returns why a machine is disconnected, or else why it is in its current phase.
pub(super) fn status_reason(node: &Node) -> String {
    plain(disconnected_reason(node).unwrap_or(show::phase_reason(node)))
}

/// Describes a cluster lock: which node holds it, for how long, and which nodes are waiting for it.
pub(super) fn lock(records: &Records, lock: &ClusterLock) -> String {
    let ClusterLock { cluster, kind, holder, holder_name, since, waiting, .. } = lock;
    // The first control plane holds the `init` lock permanently, so that no other node gets it.
    let is_done =
        kind == "init" && records.clusters.values().any(|it| it.initialised && show::cluster_name(it) == *cluster);
    let holder = match holder_name.as_str() {
        "" if is_done => "done".to_owned(),
        name if is_done => format!("done by {name}"),
        _ if holder.is_empty() => "free".to_owned(),
        // The holder's node record has been removed.
        "" => format!("{holder}, which was removed"),
        name => format!("{name} for {}", age(since.as_ref().map_or(0, |at| at.seconds))),
    };
    let then = if waiting.is_empty() { String::new() } else { format!("; then {}", waiting.join(", ")) };
    plain(&format!("{cluster}, {kind}: {holder}{then}"))
}

/// Formats a time that is `seconds` away, such as `in 9 years` or `3 days ago`.
pub(super) fn relative_time(seconds: i64) -> String {
    let units = [(365 * DAY, "years"), (30 * DAY, "months"), (DAY, "days"), (3600, "hours"), (60, "minutes")];
    let distance = seconds.saturating_abs();
    let (unit, name) = units.into_iter().find(|(unit, _)| distance >= 2 * unit).unwrap_or((1, "seconds"));
    let count = distance / unit;
    match seconds {
        ..=-2 => format!("{count} {name} ago"),
        -1..=1 => "now".to_owned(),
        2.. => format!("in {count} {name}"),
    }
}

/// Lists the certificates in the fleet status, soonest expiry first. Each entry contains a name,
/// the time left (such as "in 9 years"), and whether less than 30 days are left.
pub(super) fn certificates(records: &Records) -> Vec<(String, String, bool)> {
    let left = |at: &muster_proto::Timestamp| at.seconds.saturating_sub(now().as_second());
    let all = records.status.certificates.iter();
    let mut all: Vec<_> = all.filter_map(|one| Some((left(one.not_after.as_ref()?), &one.name))).collect();
    all.sort();
    all.into_iter().map(|(left, name)| (plain(name), relative_time(left), left < 30 * DAY)).collect()
}

/// Formats a token's scope: its cluster and, if set, its pool and node.
pub(super) fn token_scope(token: &Token) -> String {
    let Token { cluster, pool, node_name, .. } = token;
    let slash = if pool.is_empty() { "" } else { "/" };
    plain(format!("{cluster}{slash}{pool} {node_name}").trim_end())
}

/// Returns how many machines of `role` a cluster should have: the larger of `wanted` and the number
/// of approved machines with that role.
pub(super) fn expected_count(records: &Records, cluster: &Cluster, role: Role, wanted: u32) -> u32 {
    let name = show::cluster_name(cluster);
    let is_one =
        |node: &&Node| node.cluster == name && node.role == role.word() && node.phase() != Phase::PendingApproval;
    wanted.max(records.machines().filter(is_one).count().try_into().unwrap_or(u32::MAX))
}

/// Summarizes a cluster's activity, including an estimate of when its joining machines will be
/// Ready.
pub(super) fn progress_summary(records: &Records, verdict: &Verdict, cluster: &Cluster) -> String {
    let name = show::cluster_name(cluster);
    let own = records.machines().filter(|node| node.cluster == name);
    let (mut moving, mut asking, mut disconnected, mut ready) = (Vec::new(), 0, 0, Vec::new());
    for node in own {
        match verdict.state(node) {
            MachineState::Joining => moving.push(node),
            MachineState::NeedsAttention => asking += 1,
            MachineState::Disconnection => disconnected += 1,
            MachineState::Ready => ready.push(node),
            MachineState::Denied => {}
        }
    }
    let mut words = Vec::new();
    let cordoned = cluster.maintenance.as_ref().map_or(0, |maintenance| maintenance.cordoned);
    words.extend(show::running_rollout(cluster).map(|it| format!("It is being {}", show::rollout_participle(it))));
    words.extend((cordoned > 0).then(|| format!("{cordoned} cordoned")));
    if !moving.is_empty() {
        let left = time_left(&moving, &ready, now_ms()).filter(|_| !records.is_stale());
        let left = left.map(|left| format!(", about {} more at the current rate", format_duration_ms(left.max(1000))));
        words.push(format!("{} joining{}", moving.len(), left.unwrap_or_default()));
    }
    match asking {
        0 => {}
        1 => words.push("1 needs attention".to_owned()),
        _ => words.push(format!("{asking} need attention")),
    }
    words.extend((disconnected > 0).then(|| format!("{disconnected} disconnected")));
    if words.is_empty() { "Nothing is in progress.".to_owned() } else { words.join("; ") }
}
