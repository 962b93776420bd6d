//! Problems of Muster's own servers.

use jiff::Timestamp;
use muster_proto::admin::v1::{Server, Status, server::State};

use super::{FleetView, Kind, Problem, Severity, Verdict, problem_sentence};

const FLEET: &str = "the fleet";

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
        let problems = vec![outage_problem(self, confirmed)];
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
            "on each server's host: systemctl start muster; if they run, test each with muster doctor; if all \
             disks are lost: muster server init --restore (docs/troubleshooting/disaster-recovery.md)",
        ),
        Outage::Refused(why) => (
            Kind::Refused,
            "the servers reject this user",
            one_line(why),
            "an administrator can give you access again: muster user add NAME --role ROLE --to FOLDER",
        ),
        Outage::NoQuorum => (
            Kind::NoQuorum,
            "the servers have no quorum",
            format!("nothing can be changed, and no machine can join{last}; running clusters keep working"),
            "find the servers that are down: muster server list --stale; on their hosts: systemctl start muster; \
             if most are lost for good, on one that is left: muster storage force-new-cluster \
             (docs/troubleshooting/disaster-recovery.md)",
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
    status.servers.iter().filter_map(of_server).chain(no_leader(status)).chain(rollback(status)).collect()
}

/// Returns a notice if no leader was reached. Only the leader tracks which servers respond, so the
/// fleet cannot be reported as healthy without it.
fn no_leader(status: &Status) -> Option<Problem> {
    let reason = "the servers may be electing one, which takes about a second; changes wait for it";
    let problem = Problem::new(Kind::NoLeader, FLEET, "no leader was reached", reason, "try again: muster status");
    let is_unknown = members(status).any(|server| server.state() == State::Unknown);
    is_unknown.then_some(Problem { severity: Severity::Notice.into(), ..problem })
}

fn of_server(server: &Server) -> Option<Problem> {
    let Server { id, address, .. } = server;
    let subject = format!("server {id}");
    if server.state() == State::Pending {
        let what = format!("{subject} ({address}) requests to join");
        let problem = Problem::new(Kind::Approval, &subject, &what, &server.message, &server.next);
        return Some(Problem { severity: Severity::Decide.into(), ..problem });
    }
    if server.state() != State::Unreachable {
        return None;
    }
    let matters = match server.role.as_str() {
        "learner" => "it cannot be promoted until it has caught up",
        _ => "the fleet stops if its voters lose quorum",
    };
    let next = format!(
        "on its host: systemctl start muster; journalctl -u muster -n 50 shows why it exited; if it runs, open \
         port 9446 between the servers; if it is lost for good: muster server remove {id}, and let another one join"
    );
    let what = format!("{subject} ({address}) does not answer");
    Some(Problem::new(Kind::ServerDown, &subject, &what, &format!("{}; {matters}", server.message), &next))
}

fn rollback(status: &Status) -> Option<Problem> {
    let what = "the servers' data was rolled back to an older copy";
    let next = "repeat all locks, removals and revocations made since then: \"Server data was rolled back\" in \
         docs/troubleshooting/disaster-recovery.md";
    (!status.rollback.is_empty()).then(|| Problem::new(Kind::DataRolledBack, FLEET, what, &status.rollback, next))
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
