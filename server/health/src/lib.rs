//! Evaluates a fleet's health and lists the problems that need attention.
//!
//! A server calls [`evaluate`] with the messages that the caller may see. `muster status`, `muster
//! doctor` and the dashboard display the result, or an [`Outage`] if they cannot get one. This crate
//! performs no I/O and does not read the clock.
//!
//! # Examples
//!
//! ```
//! let verdict = muster_health::evaluate(&muster_health::FleetView::default());
//! assert_eq!(verdict.sentence, "No problems: 0 machines Ready.");
//! ```

mod advice;
mod backups;
mod clusters;
mod conditions;
mod configuration;
mod control_planes;
mod disconnected;
mod effects;
mod end_of_life;
mod findings;
mod fleet;
mod machines;
mod maintenance;
mod order;
mod servers;
pub mod show;
#[cfg(any(test, feature = "testing"))]
pub mod testing;

use jiff::Timestamp;
use muster_proto::MachineState;
use muster_proto::admin::v1::{
    Cluster, Node, Problem, Status, Verdict,
    problem::{Kind, Severity},
};

pub use disconnected::reason as disconnected_reason;
pub use effects::with_own as with_effect;
pub use end_of_life::warning as end_of_life_warning;
pub use findings::of_plan as check_warnings;
pub use fleet::summaries as cluster_summaries;
pub use servers::{Outage, header as servers_header};

/// Maximum number of names listed in one message.
const LISTED_NAMES_MAX: usize = 3;

/// The part of a fleet that one user may see.
#[derive(Debug, Clone, Default)]
pub struct FleetView<'a> {
    /// The machines. Those that are Ready lack their facts, and all of their preflight report but the
    /// findings and the static Pods that are down. All lack their timeline and CSRs.
    pub nodes: Vec<&'a Node>,
    /// The clusters. Their specs have only the name, the Kubernetes version and the endpoint.
    pub clusters: Vec<&'a Cluster>,
    /// Whether a selector has chosen `clusters`, so that the fleet may have others.
    pub is_selection: bool,
    /// The fleet's status. Without it, servers and backups are not evaluated.
    pub status: Option<&'a Status>,
    /// The current time according to the servers.
    pub now: Timestamp,
}

/// Evaluates a fleet's health. The cost is linear in the number of machines.
pub fn evaluate(known: &FleetView<'_>) -> Verdict {
    let (nodes_needing_attention, mut of_machines) = machines::evaluate(known);
    // Without quorum the other records may be stale, and their problems cannot be fixed anyway.
    if known.status.is_some_and(|status| status.stale) {
        return Verdict { nodes_needing_attention, ..Outage::NoQuorum.verdict(None) };
    }
    let of_conditions = conditions::problems(known, &mut of_machines);
    let mut problems =
        [servers::problems(known), backups::problems(known), of_conditions, clusters::problems(known), of_machines]
            .into_iter()
            .flatten()
            .map(effects::with_own)
            .collect::<Vec<_>>();
    fleet::name_clusters(known, &mut problems);
    problems.sort_by_key(|problem| (problem.severity, problem.kind));
    let sentence = problem_sentence(&problems).unwrap_or_else(|| healthy_sentence(known, &nodes_needing_attention));
    let clusters = fleet::summaries(known.clusters.iter().copied());
    Verdict { sentence, problems, nodes_needing_attention, end_of_life: end_of_life::of_fleet(known), clusters }
}

/// Completes the problems of a plan for `cluster`. Each gets its effect, and `severity`.
pub fn of_plan(cluster: &str, severity: Severity, problems: Vec<Problem>) -> Vec<Problem> {
    let complete = |problem: Problem| Problem { subject: cluster.to_owned(), ..problem.with_severity(severity) };
    problems.into_iter().map(complete).map(effects::with_own).collect()
}

fn problem_sentence(problems: &[Problem]) -> Option<String> {
    let first = problems.iter().find(|problem| problem.kind() != Kind::InProgress).or(problems.first())?;
    let what = &first.what;
    Some(match problems.iter().filter(|problem| problem.severity() != Severity::Notice).count() {
        0 if first.kind() == Kind::InProgress => format!("In progress: {what}."),
        0 => format!("No action needed yet, but {what}."),
        1 => format!("1 problem: {what}."),
        needs => format!("{needs} problems. First: {what}."),
    })
}

fn healthy_sentence(known: &FleetView<'_>, needing_attention: &[String]) -> String {
    let count = |wanted: MachineState| {
        known.nodes.iter().filter(|node| MachineState::of(node, needing_attention) == wanted).count()
    };
    let (ready, joining) = (count(MachineState::Ready), count(MachineState::Joining));
    let joining = if joining == 0 { String::new() } else { format!(", {joining} joining") };
    // A user who is limited to some clusters sees no servers.
    let servers = known.status.map(|status| servers::members(status).count()).filter(|count| *count > 0);
    let servers = servers.map(|count| format!(", {}", pluralize(count, "server"))).unwrap_or_default();
    let rollouts = || known.clusters.iter().filter_map(|cluster| show::running_rollout(cluster));
    let busy = ["upgraded", "reconfigured"].map(|participle| {
        match rollouts().filter(|rollout| show::rollout_participle(rollout) == participle).count() {
            0 => String::new(),
            clusters => format!(", {} being {participle}", pluralize(clusters, "cluster")),
        }
    });
    format!("No problems: {} Ready{joining}{servers}{}.", pluralize(ready, "machine"), busy.concat())
}

/// Formats a count with a pluralized noun, such as `1 server` or `3 servers`.
fn pluralize(count: usize, thing: &str) -> String {
    format!("{count} {thing}{}", if count == 1 { "" } else { "s" })
}

/// Formats a truncated list of names, such as `a, b, c and 4 more`.
fn truncated_list<'a>(names: impl ExactSizeIterator<Item = &'a str>) -> String {
    show::first_names(names, LISTED_NAMES_MAX)
}

/// Formats a duration as ` for 2m`, or as an empty string during the first minute. Only whole
/// minutes are shown, so that a screen reader does not repeat the summary every second.
fn duration_suffix(seconds: i64) -> String {
    match u64::try_from(seconds / 60) {
        Ok(minutes @ 1..) => format!(" for {}", show::span(minutes * 60)),
        _ => String::new(),
    }
}

/// Formats the time that a certificate has left, such as `expires in 9d`.
fn expiry(left_s: i64) -> String {
    if left_s <= 0 { "has expired".to_owned() } else { format!("expires in {}", show::span(left_s.unsigned_abs())) }
}

impl FleetView<'_> {
    /// Checks whether a node's name alone may be ambiguous.
    fn has_several_clusters(&self) -> bool {
        self.is_selection || self.clusters.len() > 1
    }

    /// Returns the seconds elapsed since `then`, or 0 if it is `None`.
    fn since(&self, then: Option<&muster_proto::Timestamp>) -> i64 {
        then.map_or(0, |then| self.now.as_second().saturating_sub(then.seconds))
    }
}

#[cfg(test)]
mod tests;
