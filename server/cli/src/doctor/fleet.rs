//! The `muster doctor` checks of the fleet's servers and machines.

use std::collections::BTreeMap;
use std::path::PathBuf;

use jiff::Timestamp;
use muster_proto::admin::v1::{Cluster, Event, Node, Server, Status, event::Reason, server::State as ServerState};
use muster_proto::{Fix, fix};

use super::probe::{ServerProbe, is_same};
use super::{Diagnosis, SkippedCheck, advice, broken, truncated_list, warning};
use crate::client::reach::{Connection, Reachability};
use crate::console::span;
use crate::exit::{Exit, Failure};
use crate::server::output::voters::Voters;
use crate::show::label;
use crate::verdict::{self, Kind, Outage, Problem, Verdict};

const DAY_S: i64 = 86_400;
/// Warning period before the client certificate expires, in seconds. The CLI normally renews it 4
/// months before expiry.
const USER_SOON_S: i64 = 60 * DAY_S;
/// Clock offsets above this many seconds are reported, because they can break certificate
/// validation.
const CLOCK_OFF_S: i64 = 60;
/// Maximum recommended age of the latest backup, in seconds.
const BACKUP_S: i64 = 30 * DAY_S;

/// The data collected from a fleet.
#[derive(Debug, Clone, Default)]
pub(crate) struct Fleet {
    pub(crate) now: Timestamp,
    pub(crate) user: User,
    /// The probe result of each server.
    pub(crate) probed: Vec<ServerProbe>,
    /// The status from a server that has quorum, or else from any server.
    pub(crate) status: Option<Status>,
    /// The servers' verdict, or `None` if it could not be fetched.
    pub(crate) verdict: Option<Verdict>,
    pub(crate) clusters: Vec<Cluster>,
    pub(crate) nodes: Vec<Node>,
    pub(crate) events: Vec<Event>,
    pub(crate) endpoints: Vec<Endpoint>,
    /// The resource lists, such as clusters or events, that could not be fetched, each with the
    /// reason.
    pub(crate) skipped: Vec<SkippedCheck>,
}

/// The context's client certificate and key, which identify the user to the servers.
#[derive(Debug, Clone, Default)]
pub(crate) struct User {
    pub(crate) certificate_end: Option<Timestamp>,
    pub(crate) key: PathBuf,
    /// Whether other users on this machine can read the key.
    pub(crate) key_is_open: bool,
}

/// A cluster's API endpoint.
#[derive(Debug, Clone)]
pub(crate) struct Endpoint {
    pub(crate) cluster: String,
    pub(crate) host: String,
    pub(crate) port: u16,
    /// Whether the cluster has been initialised. Until then, its API endpoint is not expected to
    /// respond.
    pub(crate) initialised: bool,
    pub(crate) reached: Reachability,
}

impl Fleet {
    pub(super) fn diagnose(&self, diagnosis: &mut Diagnosis) {
        diagnosis.record_checked("context", self.user());
        self.add_verdict(diagnosis);
        let Some(status) = &self.status else {
            diagnosis.record_checked("servers", self.probed.iter().map(unreachable_finding));
            return diagnosis.record_skipped("clusters and machines", "no server answers");
        };
        diagnosis.record_checked("servers", status.servers.iter().filter_map(|server| self.server(server)));
        diagnosis.record_checked("servers", self.unknown_addresses(&status.servers));
        diagnosis.record_checked("quorum", quorum(status));
        diagnosis.record_checked("the fleet's time", self.clock(status));
        diagnosis.record_checked("versions", self.versions(status));
        diagnosis.record_checked("certificates", []);
        if self.has("clusters") {
            diagnosis.record_checked("clusters", self.clusters());
        }
        if self.has("machines") {
            diagnosis.record_checked("machines", []);
        }
        if self.has("clusters") && self.has("events") {
            self.backup(diagnosis);
        }
        diagnosis.skipped_checks.extend(self.skipped.iter().cloned());
    }

    /// Adds the summary and the problems that `muster status` shows to `diagnosis`.
    fn add_verdict(&self, diagnosis: &mut Diagnosis) {
        let refusal =
            self.probed.iter().filter_map(|it| it.answer.as_ref().err()).find(|it| it.exit == Exit::NotAllowed);
        let verdict = match (&self.status, &self.verdict, refusal) {
            (None, _, Some(refusal)) => verdict::printable(Outage::Refused(&refusal.message).verdict(None)),
            // No message is needed, because each server gets its own finding.
            (None, _, None) => Outage::Silent("").verdict(None),
            (Some(status), ..) if status.stale => Outage::NoQuorum.verdict(None),
            (Some(_), Some(fetched), _) => fetched.clone(),
            (Some(_), None, _) => {
                let (what, why) = ("the fleet's health is unknown", "no server returned the list of problems");
                return diagnosis.problems.push(broken("servers", what, why, fix!["try again" => "muster status"]));
            }
        };
        diagnosis.problems.extend(verdict.problems.iter().map(|problem| self.with_local_view(problem)));
        diagnosis.sentence = verdict.sentence;
    }

    /// Adds to the problem of a server whether this machine reaches it.
    fn with_local_view(&self, problem: &Problem) -> Problem {
        let mut servers = self.status.iter().flat_map(|status| &status.servers);
        let server =
            servers.find(|it| problem.kind() == Kind::ServerDown && problem.subject == format!("server {}", it.id));
        let reason = match server.and_then(|server| self.probe_of(server)).map(|probed| &probed.reached.connection) {
            Some(Connection::Accepted) => format!("{}. From here it can be reached", problem.reason),
            Some(connection) => format!("{}. From here: {connection}", problem.reason),
            None => problem.reason.clone(),
        };
        problem.clone().because(reason)
    }

    /// Checks whether the resource list named `list` (`clusters`, `machines` or `events`) was
    /// fetched from the fleet.
    pub(crate) fn has(&self, list: &str) -> bool {
        self.status.is_some() && self.skipped.iter().all(|skipped| skipped.about != list)
    }

    fn user(&self) -> Vec<Problem> {
        let mut findings = Vec::new();
        let left = self.user.certificate_end.map(|end| end.as_second() - self.now.as_second());
        if let Some(left) = left.filter(|left| *left < USER_SOON_S) {
            let what = format!("your certificate expires in {}", span(left.unsigned_abs()));
            let why = "servers reject an expired certificate; other commands normally renew it long before then";
            findings.push(warning(
                "context",
                what,
                why,
                fix!["" => "muster user renew"; "a user that was added with --ttl or --to-file must be added again instead"],
            ));
        }
        if self.user.key_is_open {
            let key = self.user.key.display();
            let what = format!("others on this machine can read {key}");
            let why = "anyone with this key can act as you in the fleet";
            findings.push(broken("context", what, why, fix!["" => "chmod 600 {key}"]));
        }
        findings
    }

    fn probe_of(&self, server: &Server) -> Option<&ServerProbe> {
        self.probed.iter().find(|probed| server.user_urls.iter().any(|url| is_same(url, &probed.url)))
    }

    /// Returns a finding if `server` has a problem that the shared health evaluation (the `verdict`
    /// module) does not already report.
    fn server(&self, server: &Server) -> Option<Problem> {
        let (id, probed) = (server.id, self.probe_of(server));
        let name = format!("server {id} ({})", server.address);
        if server.state() == ServerState::Pending {
            return None;
        }
        if server.state() == ServerState::Approved {
            let why = "the fleet cannot use an approved server until it has started";
            let what = format!("{name} was approved: {}", server.message);
            return Some(warning("servers", what, why, fix!["on its host" => "systemctl start muster"]));
        }
        let is_learner = server.role == "learner";
        let matters = if is_learner { LOST_LEARNER_IMPACT } else { LOST_VOTER_IMPACT };
        if let Some(ServerProbe { answer: Err(failure), reached, .. }) = probed
            && reached.connection == Connection::Accepted
            // A learner rejects admin API calls, so only the leader's view of it counts.
            && !(is_learner && failure.exit == Exit::Unreachable)
        {
            let inspect = || fix!["on its host" => "muster doctor", "journalctl -u muster -n 50"];
            let fix = failure.next.as_deref().map_or_else(inspect, advice);
            return Some(broken("servers", format!("{name} refuses: {}", failure.message), matters, fix));
        }
        let connection = probed.map(|probed| &probed.reached.connection);
        if server.state() == ServerState::Unreachable {
            return None;
        }
        // Without a leader, only this probe shows which servers are down.
        if server.state() == ServerState::Unknown {
            let connection = connection.filter(|connection| **connection != Connection::Accepted)?;
            return Some(broken("servers", format!("{name}: {connection}"), matters, start(connection)));
        }
        if let Some(connection) = connection.filter(|connection| !is_learner && **connection != Connection::Accepted) {
            let what = format!("{name} is running but unreachable from this machine: {connection}");
            let why = "commands on this machine cannot fail over to that server";
            let fix = fix![
                "open its admin API port (9445) to this machine, or correct its address: [server] advertise";
            ];
            return Some(warning("servers", what, why, fix));
        }
        (!server.message.is_empty() && server.state() != ServerState::Promoting).then(|| {
            let fix =
                if server.next.is_empty() { fix!["" => "muster describe server {id}"] } else { advice(&server.next) };
            warning(
                "servers",
                format!("{name}: {}", server.message),
                "the fleet is reliable only while all its servers are healthy and consistent",
                fix,
            )
        })
    }

    /// Returns findings for addresses in the context that no longer belong to a server.
    fn unknown_addresses<'a>(&'a self, servers: &'a [Server]) -> impl Iterator<Item = Problem> + 'a {
        let is_known = |probed: &&ServerProbe| {
            servers.iter().flat_map(|server| &server.user_urls).any(|url| is_same(url, &probed.url))
        };
        self.probed.iter().filter(move |probed| !is_known(probed) && probed.answer.is_err()).map(|probed| {
            let what = format!("the context lists {}, but the fleet has no server there", probed.url);
            let why = "every command that tries this address first is delayed";
            warning("context", what, why, fix!["remove it from `servers` in ~/.config/muster/config.toml"])
        })
    }

    fn clock(&self, status: &Status) -> Option<Problem> {
        let ahead = self.now.as_second() - status.server_time.as_ref()?.seconds;
        let side = if ahead > 0 { "ahead of" } else { "behind" };
        let what = format!("this machine's clock is {} {side} the fleet's time", span(ahead.unsigned_abs()));
        let why = "valid certificates can appear expired or not yet valid";
        let fix = fix!["" => "timedatectl set-ntp true"; "or set it by hand"];
        (ahead.abs() > CLOCK_OFF_S).then(|| warning("your clock", what, why, fix))
    }

    fn versions(&self, status: &Status) -> Vec<Problem> {
        let mut findings = Vec::new();
        let own = muster_common::program::version();
        let mut servers: BTreeMap<&str, Vec<String>> = BTreeMap::new();
        for server in status.servers.iter().filter(|server| !server.version.is_empty()) {
            servers.entry(&server.version).or_default().push(server.id.to_string());
        }
        if servers.len() > 1 {
            let each = servers.iter().map(|(version, ids)| format!("{version} (server {})", truncated_list(ids)));
            let what = format!("servers run different versions: {}", each.collect::<Vec<_>>().join(", "));
            let why = "mixed versions are supported, but new features are unavailable until the upgrade is finished";
            let fix = fix![
                "upgrade the others, one at a time and the leader last, or roll back: \
                     docs/admin/upgrade-muster.md";
            ];
            findings.push(warning("versions", what, why, fix));
        }
        if !servers.is_empty() && !servers.contains_key(own.as_str()) {
            let what = format!("this binary is version {own}, which no server runs");
            let fix = fix!["install the servers' version on this machine"];
            findings.push(warning("versions", what, "it may not understand their responses", fix));
        }
        let is_other =
            |node: &&Node| !node.agent_version.is_empty() && !servers.contains_key(node.agent_version.as_str());
        let others: Vec<String> = self.nodes.iter().filter(is_other).map(|node| label(node).to_owned()).collect();
        if !servers.is_empty() && !others.is_empty() {
            let what = format!("agents with a different version than the servers: {}", truncated_list(&others));
            let fix = fix!["with the files of the servers' release" => "muster fleet agent upgrade DIR"];
            findings.push(warning(
                "versions",
                what,
                "these agents may not support a step that the servers request",
                fix,
            ));
        }
        findings
    }

    /// Adds a warning if the fleet has clusters and no backup was made in the last 30 days.
    fn backup(&self, diagnosis: &mut Diagnosis) {
        let age = |event: &Event| event.at.as_ref().map_or(0, |at| self.now.as_second() - at.seconds);
        let is_recent = |event: &Event| event.reason() == Reason::BackupExported && age(event) < BACKUP_S;
        // The verdict reports the age of scheduled backups.
        let is_scheduled = self.status.as_ref().is_some_and(|status| status.backups.is_some());
        if is_scheduled || self.clusters.is_empty() || self.events.iter().any(is_recent) {
            return diagnosis.record_checked("backups", None);
        }
        if !self.events.first().is_some_and(|first| first.sequence <= 1 || age(first) > BACKUP_S) {
            return diagnosis.record_skipped("backups", "the retained events do not cover the last 30 days");
        }
        let why = "if most servers are lost, the keys of all clusters are lost with them";
        let fix = fix!["schedule backups (docs/admin/backup.md), or" => "muster fleet backup FILE --key-file KEY"];
        diagnosis.record_checked("backups", [warning("backups", "no backup was made in the last 30 days", why, fix)]);
    }
}

/// The impact that `muster doctor` reports when a Raft voter is down.
const LOST_VOTER_IMPACT: &str = "the fleet stops if its voters lose quorum";
/// The impact that `muster doctor` reports when a Raft learner is down.
const LOST_LEARNER_IMPACT: &str = "it cannot be promoted until it has caught up";

/// Returns the suggested fix for a server that is unusable from this machine.
fn start(connection: &Connection) -> Fix {
    match connection {
        Connection::Accepted | Connection::Refused => {
            fix!["on its host" => "systemctl start muster"; "to see why it exited" => "journalctl -u muster -n 50"]
        }
        Connection::NoAnswer | Connection::NoRoute(_) | Connection::NoAddress(_) => {
            fix![
                "start its host and check that no firewall blocks port 9445; if its address has changed: \
                     --server URL";
            ]
        }
    }
}

/// Returns a finding that explains why the probed server did not respond. Used when none of the
/// servers responds.
fn unreachable_finding(probed: &ServerProbe) -> Problem {
    let ServerProbe { url, reached, answer } = probed;
    let start = start(&reached.connection);
    let (what, fix) = match (&reached.connection, answer) {
        (Connection::Accepted, Err(failure)) => {
            (failure.message.clone(), failure.next.as_deref().map_or(start, advice))
        }
        (connection, _) => (connection.to_string(), start),
    };
    let about = if answer.as_ref().is_err_and(|failure| failure.exit == Exit::Sealed) { "seal key" } else { "servers" };
    broken(about, format!("{url}: {what}"), "no server of the fleet answers, so no command works from here", fix)
}

/// Briefly describes why a server returned no status.
pub(crate) fn describe_probe_failure(probed: &ServerProbe, failure: &Failure) -> String {
    if probed.reached.connection == Connection::Accepted {
        failure.message.clone()
    } else {
        probed.reached.connection.to_string()
    }
}

/// Returns a warning if the number of Raft voters is inadvisable, or if losing one more voter would
/// break quorum.
fn quorum(status: &Status) -> Option<Problem> {
    let (what, fix) = Voters::from_servers(&status.servers).advice().filter(|_| !status.stale)?;
    Some(warning("quorum", what, LOST_VOTER_IMPACT, fix))
}
