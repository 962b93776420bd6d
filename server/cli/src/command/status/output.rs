//! The output of `muster status`.

use std::collections::BTreeSet;

use jiff::Timestamp;
use muster_proto::admin::v1::{CertificateExpiry, ClusterSummary, Status};

use crate::console::{Table, age, span, time_left};
use crate::exit::Exit;
use crate::server::output::server_table;
use crate::server::output::voters::Voters;
use crate::show::Fields;
use crate::verdict::Verdict;

/// Maximum number of problems in the human-readable output of `muster status`.
const PROBLEMS_SHOWN: usize = 10;

/// Returns the exit code of `muster status`.
pub(crate) fn status_exit(status: &Status, verdict: &Verdict) -> Exit {
    if status.sealed {
        Exit::Sealed
    } else if status.leader_id == 0 || status.stale {
        Exit::Unreachable
    } else if verdict.needs().next().is_some() {
        Exit::NeedsAttention
    } else {
        Exit::Done
    }
}

/// Formats the health summary, followed by each problem with its reason, effects and fix, and by
/// the Kubernetes versions that have reached their end of life.
pub(crate) fn verdict_text(verdict: &Verdict) -> String {
    let mut lines = vec![verdict.sentence.clone()];
    for problem in verdict.problems.iter().take(PROBLEMS_SHOWN) {
        lines.push(format!("\n* {}\n  why:     {}", problem.heading(), problem.reason));
        let fix = problem.fix.iter().flat_map(|step| {
            let colon = if step.commands.is_empty() { "" } else { ":" };
            let text = (!step.text.is_empty()).then(|| format!("{}{colon}", step.text));
            let indent = if text.is_some() { "  " } else { "" };
            text.into_iter().chain(step.commands.iter().map(move |command| format!("{indent}{command}")))
        });
        for (label, texts) in [("effects:", problem.effects.clone()), ("fix:", fix.collect())] {
            let labels = [label].into_iter().chain(std::iter::repeat(""));
            lines.extend(labels.zip(texts).map(|(label, text)| format!("  {label:8} {text}")));
        }
    }
    if verdict.problems.len() > PROBLEMS_SHOWN {
        lines.push(format!("\n* and {} more: muster doctor", verdict.problems.len() - PROBLEMS_SHOWN));
    }
    if !verdict.end_of_life.is_empty() {
        lines.push(String::new());
        lines.extend(verdict.end_of_life.iter().map(|line| format!("note: {line}")));
    }
    lines.join("\n") + "\n"
}

/// Builds the table with each cluster's version, the version of its running upgrade, and what it waits for.
pub(crate) fn cluster_table(clusters: &[ClusterSummary]) -> Table {
    let mut table = Table::new(["CLUSTER", "VERSION", "TARGET", "WAITS-FOR"]);
    for ClusterSummary { name, version, target_version, waits_for } in clusters {
        table.row([name, version, target_version, waits_for].map(String::clone));
    }
    table
}

/// Builds the detail fields of `muster status`.
pub(crate) fn status_fields(status: &Status, now: Timestamp) -> Fields {
    let mut fields = Fields::default();
    let sealed = match (status.sealed, status.seal_reason.as_str()) {
        (false, _) => "no".to_owned(),
        (true, "") => "yes".to_owned(),
        (true, reason) => format!("yes: {reason}"),
    };
    let leader = match status.leader_id {
        leader if leader != 0 && status.stale => {
            format!("none with quorum; server {leader} led last, in term {}", status.raft_term)
        }
        0 => "none: there is no quorum, or an election is in progress".to_owned(),
        leader if leader == status.server_id => format!("server {leader} (this one), term {}", status.raft_term),
        leader => format!("server {leader}, term {}", status.raft_term),
    };
    let of_fleet = |text: String| if status.user_clusters.is_empty() { text } else { String::new() };
    fields
        .add("Warning", status.rollback.clone())
        .add("Queue is full for", status.full_networks.join(", "))
        .add("Fleet", status.fleet.clone())
        .add("Server", format!("{}, version {}", status.server_id, status.version))
        .add("State version", status.state_version.to_string())
        .add("Upgrade", status.upgrade.clone())
        .add("Sealed", sealed)
        .add("Leader", leader)
        .add("Limited to", status.user_clusters.join(", "))
        .add("Voters", of_fleet(Voters::from_servers(&status.servers).summary()))
        .add("Applied index", status.applied_index.to_string())
        .add("Root pin", status.root_pin.clone())
        .add("Enrolment", status.enrolment_urls.join(", "))
        .add("Last backup", of_fleet(last_backup(status, now)))
        .add("Clock", clock(status, now))
        .add("Agents", format!("{} connected", status.connected_agents))
        .add("Version skew", version_skew(status))
        .add("Tokens", format!("{} live", status.tokens_live));
    fields.table("Servers", &server_table(&status.servers, false, now));
    let mut table = Table::new(["ROLE", "PHASE", "NODES"]);
    for phase in &status.nodes {
        let name = phase.phase().as_str_name();
        let name = if phase.disconnected { format!("Disconnected (was {name})") } else { name.to_owned() };
        table.row([phase.role.clone(), name, phase.count.to_string()]);
    }
    fields.table("Nodes", &table);
    let mut table = Table::new(["CERTIFICATE", "EXPIRES-IN"]);
    for certificate in shown_certificates(&status.certificates) {
        table.row([certificate.name.clone(), expires_in(certificate, now)]);
    }
    fields.table("Certificates", &table);
    fields
}

/// Returns the CAs to list. Of several clusters, this is only the CA that expires first.
fn shown_certificates(all: &[CertificateExpiry]) -> Vec<&CertificateExpiry> {
    let (mut shown, of_clusters): (Vec<_>, Vec<_>) = all.iter().partition(|it| it.name.starts_with("fleet/"));
    let clusters: BTreeSet<Option<&str>> = of_clusters.iter().map(|it| it.name.split('/').next()).collect();
    if clusters.len() > 1 {
        shown.extend(
            of_clusters.iter().copied().min_by_key(|it| it.not_after.as_ref().map_or(i64::MAX, |at| at.seconds)),
        );
    } else {
        shown.extend(of_clusters.iter().copied());
    }
    shown
}

/// Describes the last scheduled backup. Returns an empty string if none are scheduled.
fn last_backup(status: &Status, now: Timestamp) -> String {
    match status.backups.as_ref().map(|backups| &backups.last) {
        None => String::new(),
        Some(None) => "none yet".to_owned(),
        Some(Some(last)) => format!("{} ago, in {}", age(last.taken.as_ref(), now), last.destination),
    }
}

fn expires_in(certificate: &CertificateExpiry, now: Timestamp) -> String {
    certificate.not_after.as_ref().map(|at| time_left(at, now)).unwrap_or_default()
}

/// Describes the clock skew between the server and this machine, a common cause of "not yet valid"
/// errors. Up to 1 s is ignored as request latency.
fn clock(status: &Status, now: Timestamp) -> String {
    let Some(server) = &status.server_time else { return String::new() };
    match server.seconds - now.as_second() {
        -1..=1 => "in sync with this machine".to_owned(),
        ahead @ 2.. => format!("{} ahead of this machine", span(ahead.unsigned_abs())),
        behind => format!("{} behind this machine", span(behind.unsigned_abs())),
    }
}

fn version_skew(status: &Status) -> String {
    let agents =
        status.skewed_agents.iter().map(|(version, count)| format!("agent {version} on {count} of the machines"));
    let others = status.servers.iter().filter(|it| !it.version.is_empty() && it.version != status.version);
    let mut all = Vec::from_iter(agents.chain(others.map(|it| format!("server {} runs {}", it.id, it.version))));
    all.sort();
    all.join(", ")
}
