//! Problems of Muster's own servers.

use jiff::Timestamp;
use muster_proto::admin::v1::{CertificateExpiry, Server, Status, server::State};
use muster_proto::fix;

use super::{FleetView, Kind, Problem, Severity, Verdict, effects, expiry, problem_sentence, truncated_list};

const FLEET: &str = "the fleet";
/// Seconds before its expiry from which a CA of the fleet needs attention.
const CA_SOON_S: i64 = 180 * 86_400;

/// Returns the servers that are members of the Raft group.
pub(super) fn members(status: &Status) -> impl Iterator<Item = &Server> {
    let is_member = |server: &&Server| {
        !matches!(server.state(), State::Pending | State::Approved | State::Removing | State::Removed)
    };
    status.servers.iter().filter(is_member)
}

/// The reason why a fleet's health is unknown.
#[derive(Debug, Clone, Copy)]
pub enum Outage<'a> {
    /// No server responds. Contains the last error.
    Silent(&'a str),
    /// The servers reject this user. Contains their error message.
    Refused(&'a str),
    /// A server responds, but no quorum confirms its state.
    NoQuorum,
}

impl Outage<'_> {
    /// Returns a verdict with this outage as its only problem. `confirmed` is when a quorum last
    /// confirmed the client's data, if known.
    pub fn verdict(self, confirmed: Option<Timestamp>) -> Verdict {
        let problems = vec![effects::with_own(outage_problem(self, confirmed))];
        Verdict { sentence: problem_sentence(&problems).unwrap_or_default(), problems, ..Verdict::default() }
    }
}

fn outage_problem(outage: Outage<'_>, confirmed: Option<Timestamp>) -> Problem {
    let last = confirmed.map(|at| format!(" (last confirmed {})", at.strftime("%F %T UTC"))).unwrap_or_default();
    let (kind, what, reason, next) = match outage {
        Outage::Silent(why) => (
            Kind::NoServer,
            "no server answers",
            one_line(&format!(
                "they are down, are waiting for quorum, or can't be reached from here{last}; running clusters keep \
                 working. {why}"
            )),
            fix![
                "on each server's host" => "systemctl start muster";
                "if they run, test each with" => "muster doctor";
                "if all disks are lost (docs/troubleshooting/disaster-recovery.md)" => "muster server init --restore";
            ],
        ),
        Outage::Refused(why) => (
            Kind::Refused,
            "the servers reject this user",
            one_line(why),
            fix![
                "an administrator can give you access again" => "muster user add NAME --role ROLE --to FOLDER";
            ],
        ),
        Outage::NoQuorum => (
            Kind::NoQuorum,
            "the servers have no quorum",
            format!("nothing can be changed, and no machine can join{last}; running clusters keep working"),
            fix![
                "find the servers that are down" => "muster get servers --stale";
                "on their hosts" => "systemctl start muster";
                "if most are lost for good, on one that is left (docs/troubleshooting/disaster-recovery.md)" => "muster fleet storage force-new-cluster";
            ],
        ),
    };
    Problem::new(kind, FLEET, what, &reason, next)
}

fn one_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Returns the server problems of a fleet that has quorum.
pub(super) fn problems(known: &FleetView<'_>) -> Vec<Problem> {
    let Some(status) = known.status else { return Vec::new() };
    let of_fleet = [no_leader(status), rollback(status), full_queue(status)].into_iter().flatten();
    let of_cas = status.certificates.iter().filter_map(|ca| expiring_ca(known, ca));
    status.servers.iter().filter_map(of_server).chain(of_fleet).chain(of_cas).collect()
}

/// Returns a notice if no leader was reached. Only the leader tracks which servers respond, so the
/// fleet cannot be reported as healthy without it.
fn no_leader(status: &Status) -> Option<Problem> {
    let reason = "the servers may be electing one, which takes about a second; changes wait for it";
    let problem =
        Problem::new(Kind::NoLeader, FLEET, "no leader was reached", reason, fix!["try again" => "muster status"]);
    let is_unknown = members(status).any(|server| server.state() == State::Unknown);
    is_unknown.then_some(Problem { severity: Severity::Notice.into(), ..problem })
}

fn of_server(server: &Server) -> Option<Problem> {
    let Server { id, address, next, .. } = server;
    let subject = format!("server {id}");
    if server.state() == State::Pending {
        let what = format!("{subject} ({address}) requests to join");
        let problem = Problem::new(Kind::Approval, &subject, &what, &server.message, fix!["" => "{next}"]);
        return Some(Problem { severity: Severity::Decide.into(), ..problem });
    }
    if server.state() != State::Unreachable {
        return None;
    }
    let matters = match server.role.as_str() {
        "learner" => "it cannot be promoted until it has caught up",
        _ => "the fleet stops if its voters lose quorum",
    };
    let next = fix![
        "on its host" => "systemctl start muster";
        "to see why it exited" => "journalctl -u muster -n 50";
        "if it runs, open port 9446 between the servers; if it is lost for good" => "muster server remove {id}";
        "let another one join";
    ];
    let what = format!("{subject} ({address}) does not answer");
    Some(Problem::new(Kind::ServerDown, &subject, &what, &format!("{}; {matters}", server.message), next))
}

fn rollback(status: &Status) -> Option<Problem> {
    let what = "the servers' data was rolled back to an older copy";
    let next = fix![
        "repeat all locks, removals and revocations made since then: \"Server data was rolled back\" in \
             docs/troubleshooting/disaster-recovery.md";
    ];
    (!status.rollback.is_empty()).then(|| Problem::new(Kind::DataRolledBack, FLEET, what, &status.rollback, next))
}

fn full_queue(status: &Status) -> Option<Problem> {
    let (first, all) = (status.full_networks.first()?, truncated_list(status.full_networks.iter().map(String::as_str)));
    let what = format!("the approval queue is full for machines from {all}");
    let prefix = if first.contains(':') { "/64" } else { "" };
    let fix = fix![
        "approve those that are yours, or" => "muster node remove --waiting --from {first}{prefix}";
    ];
    let problem = Problem::new(Kind::ApprovalQueueFull, FLEET, &what, "too many of them wait for approval", fix);
    Some(Problem { severity: Severity::Decide.into(), ..problem })
}

fn expiring_ca(known: &FleetView<'_>, ca: &CertificateExpiry) -> Option<Problem> {
    let left_s = -known.since(Some(ca.not_after.as_ref()?));
    let reason = "the servers should have renewed it a year before its expiry";
    let fix = fix![
        "to see what blocks the renewal" => "muster events";
        "to create a new CA" => "muster fleet ca rotate";
    ];
    let what = format!("{} {}", ca.name, expiry(left_s));
    (left_s < CA_SOON_S && ca.name.starts_with("fleet/"))
        .then(|| Problem::new(Kind::CertificatesExpiring, FLEET, &what, reason, fix))
}

/// Summarizes how many servers are reachable and which one is the leader.
pub fn header(status: &Status) -> String {
    match status.leader_id {
        _ if status.stale => "no quorum: changes are refused".to_owned(),
        0 => "leader election in progress".to_owned(),
        leader if !status.user_clusters.is_empty() => format!("server {leader} leads"),
        leader => {
            let is_responding = |server: &&Server| !matches!(server.state(), State::Unreachable | State::Unknown);
            let (answering, all) = (members(status).filter(is_responding).count(), members(status).count());
            format!("{answering} of {all} servers, server {leader} leads")
        }
    }
}
