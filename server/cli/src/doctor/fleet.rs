//! The fleet's servers and machines: their answers, and the findings from them.

use std::collections::BTreeMap;
use std::path::PathBuf;

use jiff::Timestamp;
use muster_proto::admin::v1::{Cluster, Event, Node, Server, Status, event::Reason, server::State as ServerState};
use muster_proto::enrolment::v1::Phase;

use super::ask::{ServerProbe, is_same};
use super::{Diagnosis, Finding, Severity, Unseen, some_of};
use crate::client::reach::{Connection, Reachability};
use crate::console::span;
use crate::exit::{Exit, Failure};
use crate::show::{Voters, label};

const DAY_S: i64 = 86_400;
/// The command line renews an operator's certificate four months before its end.
const OPERATOR_SOON_S: i64 = 60 * DAY_S;
/// A clock offset above this is reported. People may not notice it, but certificate checks do.
const CLOCK_OFF_S: i64 = 60;
/// A restarted agent reconnects in much less time than this.
const AWAY_S: i64 = 600;
/// A healthy machine passes preflight in much less time than this.
const UNFIT_S: i64 = 60;
/// A backup should not be older than this.
const BACKUP_S: i64 = 30 * DAY_S;

/// The answers from a fleet.
#[derive(Debug, Clone, Default)]
pub(crate) struct Fleet {
    pub(crate) now: Timestamp,
    pub(crate) operator: Operator,
    /// Each server on its own.
    pub(crate) asked: Vec<ServerProbe>,
    /// The best status that a server gave.
    pub(crate) status: Option<Status>,
    pub(crate) clusters: Vec<Cluster>,
    pub(crate) nodes: Vec<Node>,
    pub(crate) events: Vec<Event>,
    pub(crate) endpoints: Vec<Endpoint>,
    /// The lists that could not be fetched.
    pub(crate) unseen: Vec<Unseen>,
}

/// The certificate and the key of the context, by which the servers know this operator.
#[derive(Debug, Clone, Default)]
pub(crate) struct Operator {
    pub(crate) certificate_end: Option<Timestamp>,
    pub(crate) key: PathBuf,
    /// Others on this machine can read the key.
    pub(crate) key_is_open: bool,
}

/// A cluster's API endpoint.
#[derive(Debug, Clone)]
pub(crate) struct Endpoint {
    pub(crate) cluster: String,
    pub(crate) host: String,
    pub(crate) port: u16,
    /// There is a control plane that should answer.
    pub(crate) initialised: bool,
    pub(crate) reached: Reachability,
}

impl Fleet {
    pub(super) fn judge(&self, diagnosis: &mut Diagnosis) {
        diagnosis.saw("context", self.operator());
        let Some(status) = &self.status else {
            diagnosis.saw("servers", self.asked.iter().map(silent));
            return diagnosis.not_seen("clusters and machines", "no server answers");
        };
        diagnosis.saw("servers", status.servers.iter().filter_map(|server| self.server(server)));
        diagnosis.saw("servers", self.unknown_addresses(&status.servers));
        diagnosis.saw("quorum", quorum(status));
        diagnosis.saw("the fleet's time", self.clock(status));
        diagnosis.saw("servers", rollback(status));
        diagnosis.saw("versions", self.versions(status));
        diagnosis.saw("certificates", self.authorities(status));
        if self.has("clusters") {
            diagnosis.saw("clusters", self.clusters());
        }
        if self.has("machines") {
            diagnosis.saw("machines", self.machines());
            diagnosis.saw("machines", full_queue(status));
        }
        if self.has("clusters") && self.has("events") {
            self.backup(diagnosis);
        }
        diagnosis.not_looked_at.extend(self.unseen.iter().cloned());
    }

    /// Whether that list was fetched: clusters, machines or events.
    pub(crate) fn has(&self, list: &str) -> bool {
        self.status.is_some() && self.unseen.iter().all(|unseen| unseen.about != list)
    }

    fn operator(&self) -> Vec<Finding> {
        let mut findings = Vec::new();
        let left = self.operator.certificate_end.map(|end| end.as_second() - self.now.as_second());
        if let Some(left) = left.filter(|left| *left < OPERATOR_SOON_S) {
            let what = format!("your certificate ends in {}", span(left.unsigned_abs()));
            let why =
                "after its end no server takes you for an operator; other commands renew it long before, if they can";
            findings.push(Finding::warning("context", what, why, "muster operator renew"));
        }
        if self.operator.key_is_open {
            let key = self.operator.key.display();
            let what = format!("others on this machine can read {key}");
            let why = "whoever has it commands the fleet in your name";
            findings.push(Finding::problem("context", what, why, format!("chmod 600 {key}")));
        }
        findings
    }

    fn asked_of(&self, server: &Server) -> Option<&ServerProbe> {
        self.asked.iter().find(|asked| server.operator_urls.iter().any(|url| is_same(url, &asked.url)))
    }

    /// What is wrong with one server, according to the leader and to the server itself.
    fn server(&self, server: &Server) -> Option<Finding> {
        let (id, asked) = (server.id, self.asked_of(server));
        let name = format!("server {id} ({})", server.address);
        if server.state() == ServerState::Pending {
            let why = "it waits for an operator who compares its fingerprint";
            return Some(Finding::warning("servers", format!("{name} asks to join"), why, server.next.clone()));
        }
        if server.state() == ServerState::Approved {
            let why = "until it has started it takes nothing off the others";
            let what = format!("{name} was let in: {}", server.message);
            return Some(Finding::warning("servers", what, why, "on its host: systemctl start muster"));
        }
        let is_relay = server.role == "learner";
        let matters = if is_relay { LOST_LEARNER } else { LOST };
        if let Some(ServerProbe { answer: Err(failure), reached, .. }) = asked
            && reached.connection == Connection::Accepted
            // A relay refuses operators' calls, so only the leader's view of it counts.
            && !(is_relay && failure.exit == Exit::Unreachable)
        {
            let fix = failure
                .next
                .clone()
                .unwrap_or_else(|| "on its host: muster doctor; journalctl -u muster -n 50".to_owned());
            return Some(Finding::problem("servers", format!("{name} refuses: {}", failure.message), matters, fix));
        }
        let connection = asked.map(|asked| &asked.reached.connection);
        // A follower that answers instead of the leader does not know the state of the others.
        let is_lost = server.state() == ServerState::Unreachable
            || (server.state() == ServerState::Unknown && connection != Some(&Connection::Accepted));
        if is_lost {
            let (what, fix) = lost(server, connection);
            return Some(Finding::problem("servers", format!("{name} {what}"), matters, fix));
        }
        if let Some(connection) = connection.filter(|connection| !is_relay && **connection != Connection::Accepted) {
            let what = format!("{name} works, and this machine does not reach it: {connection}");
            let why = "commands from here can't use it when another server is lost";
            let fix = "open its port for operators (9445) to this machine, or mend its address: [server] advertise";
            return Some(Finding::warning("servers", what, why, fix));
        }
        (!server.message.is_empty() && server.state() != ServerState::Promoting).then(|| {
            let fix = if server.next.is_empty() { format!("muster describe server {id}") } else { server.next.clone() };
            Finding::warning(
                "servers",
                format!("{name}: {}", server.message),
                "a fleet is as safe as its servers agree",
                fix,
            )
        })
    }

    /// Addresses in the context that no longer belong to a server.
    fn unknown_addresses<'a>(&'a self, servers: &'a [Server]) -> impl Iterator<Item = Finding> + 'a {
        let is_known = |asked: &&ServerProbe| {
            servers.iter().flat_map(|server| &server.operator_urls).any(|url| is_same(url, &asked.url))
        };
        self.asked.iter().filter(move |asked| !is_known(asked) && asked.answer.is_err()).map(|asked| {
            let what = format!("the context names {}, and the fleet has no server there", asked.url);
            let why = "each command that begins there waits for nothing";
            Finding::warning("context", what, why, "take it out of `servers` in ~/.config/muster/config.toml")
        })
    }

    fn clock(&self, status: &Status) -> Option<Finding> {
        let ahead = self.now.as_second() - status.server_time.as_ref()?.seconds;
        let side = if ahead > 0 { "ahead of" } else { "behind" };
        let what = format!("this machine's clock is {} {side} the fleet's time", span(ahead.unsigned_abs()));
        let why = "certificates that are good look expired, or not valid yet";
        let fix = "timedatectl set-ntp true, or set it by hand";
        (ahead.abs() > CLOCK_OFF_S).then(|| Finding::warning("clock", what, why, fix))
    }

    fn versions(&self, status: &Status) -> Vec<Finding> {
        let mut findings = Vec::new();
        let own = muster_common::program::version();
        let mut servers: BTreeMap<&str, Vec<String>> = BTreeMap::new();
        for server in status.servers.iter().filter(|server| !server.version.is_empty()) {
            servers.entry(&server.version).or_default().push(server.id.to_string());
        }
        if servers.len() > 1 {
            let each = servers.iter().map(|(version, ids)| format!("{version} (server {})", some_of(ids)));
            let what = format!("servers run different versions: {}", each.collect::<Vec<_>>().join(", "));
            let why = "they may work so for as long as it takes, and what is new waits for the end of the upgrade";
            let fix = "upgrade the others, one after the other and the leader last, or go back: docs/upgrades.md";
            findings.push(Finding::warning("versions", what, why, fix));
        }
        if !servers.is_empty() && !servers.contains_key(own.as_str()) {
            let what = format!("this program is version {own}, and no server is");
            let fix = "install the program of the servers here";
            findings.push(Finding::warning("versions", what, "it may not know what they answer", fix));
        }
        let is_other =
            |node: &&Node| !node.agent_version.is_empty() && !servers.contains_key(node.agent_version.as_str());
        let others: Vec<String> = self.nodes.iter().filter(is_other).map(|node| label(node).to_owned()).collect();
        if !servers.is_empty() && !others.is_empty() {
            let what = format!("agents of another version than the servers: {}", some_of(&others));
            let fix = "put the agent of the servers' release on those machines, then: systemctl restart muster-agent";
            findings.push(Finding::warning("versions", what, "it may not know a step that the servers ask of it", fix));
        }
        findings
    }

    /// For how long a machine has been in its phase, seconds.
    fn in_phase_s(&self, node: &Node) -> i64 {
        let entered_ms = node.timeline.last().map_or(0, |last| last.entered_unix_ms);
        self.now.as_second().saturating_sub_unsigned(entered_ms / 1000)
    }

    fn machines(&self) -> Vec<Finding> {
        let names = |nodes: &[&Node]| some_of(&nodes.iter().map(|node| label(node).to_owned()).collect::<Vec<_>>());
        let mut findings = Vec::new();
        let failed: Vec<&Node> = self.nodes.iter().filter(|node| node.phase() == Phase::Failed).collect();
        if let Some(first) = failed.first() {
            let what = format!("failed to join: {}", names(&failed));
            let why = format!("{}: {}", label(first), first.message);
            let describe = format!("muster describe node {}", label(first));
            let fix = if first.next.is_empty() { describe } else { first.next.clone() };
            findings.push(Finding::warning("machines", what, why, fix));
        }
        let pending: Vec<&Node> = self.nodes.iter().filter(|node| node.phase() == Phase::PendingApproval).collect();
        if let Some(first) = pending.first() {
            let what = format!("waiting for your approval: {}", names(&pending));
            let fix = if first.next.is_empty() { "muster get nodes".to_owned() } else { first.next.clone() };
            let had_token = |node: &&&Node| node.facts.as_ref().is_some_and(|facts| !facts.refused_token.is_empty());
            let why = pending.iter().find(had_token).map(|node| format!("{}: {}", label(node), node.message));
            findings.push(Finding::warning(
                "machines",
                what,
                why.as_deref().unwrap_or("they join nothing before"),
                fix,
            ));
        }
        let is_unfit = |node: &&Node| node.phase() == Phase::Preflight && self.in_phase_s(node) > UNFIT_S;
        let unfit: Vec<&Node> = self.nodes.iter().filter(is_unfit).collect();
        if let Some(first) = unfit.first() {
            let what = format!("not fit to join: {}", names(&unfit));
            let why = format!("{}: {}", label(first), first.message);
            let fix = "mend it on the machine: its agent looks again within half a minute";
            findings.push(Finding::warning("machines", what, why, fix));
        }
        let silent_s = |node: &Node| node.last_seen.as_ref().map_or(0, |seen| self.now.as_second() - seen.seconds);
        let is_away = |node: &&Node| node.phase() == Phase::Ready && !node.connected && silent_s(node) > AWAY_S;
        let away: Vec<&Node> = self.nodes.iter().filter(is_away).collect();
        if !away.is_empty() {
            let what = format!("no agent answers for: {}", names(&away));
            let why = "what is shown of them may be old, and nothing can be done there";
            let fix = "on the machine: systemctl restart muster-agent; journalctl -u muster-agent -n 50";
            findings.push(Finding::warning("machines", what, why, fix));
        }
        findings
    }

    /// Warns of a missing backup, but only if there are clusters to lose.
    fn backup(&self, diagnosis: &mut Diagnosis) {
        let age = |event: &Event| event.at.as_ref().map_or(0, |at| self.now.as_second() - at.seconds);
        let is_recent = |event: &Event| event.reason() == Reason::BackupReleased && age(event) < BACKUP_S;
        if self.clusters.is_empty() || self.events.iter().any(is_recent) {
            return diagnosis.saw("backups", None);
        }
        if !self.events.first().is_some_and(|first| first.sequence <= 1 || age(first) > BACKUP_S) {
            return diagnosis.not_seen("backups", "the events that are kept do not go back 30 days");
        }
        let why = "if most servers are lost, the keys of all clusters are lost with them";
        let fix = "muster backup FILE --key-file KEY; keep both apart from the servers";
        diagnosis.saw("backups", [Finding::warning("backups", "no backup was made in the last 30 days", why, fix)]);
    }
}

/// Why a lost voter matters.
const LOST: &str = "the fleet stops when no majority of its voters is left";
/// Why a lost learner matters.
const LOST_LEARNER: &str = "the machines that it served burden the others";

/// Describes a server that does not answer the leader, and how to bring it back.
fn lost(server: &Server, connection: Option<&Connection>) -> (String, String) {
    let id = server.id;
    let replace = format!("if it is lost for good: muster server remove {id}, and let another one join");
    match connection {
        Some(Connection::Refused) => (
            "does not run: its host answers, and nothing listens there".to_owned(),
            format!("on its host: systemctl start muster; journalctl -u muster -n 50 says why it ended; {replace}"),
        ),
        Some(Connection::Accepted) => (
            format!("answers here, and not the leader: {}", server.message),
            "open port 9446 between the servers, in both directions".to_owned(),
        ),
        Some(connection @ (Connection::NoAnswer | Connection::NoAddress(_))) => (
            format!("does not answer: {connection}"),
            format!("start its host, and see that no firewall drops ports 9445 and 9446; {replace}"),
        ),
        None => {
            (format!("does not answer: {}", server.message), format!("on its host: systemctl status muster; {replace}"))
        }
    }
}

/// The finding for one server, when no server answers.
fn silent(asked: &ServerProbe) -> Finding {
    let ServerProbe { url, reached, answer } = asked;
    let start = "on its host: systemctl start muster; journalctl -u muster -n 50 says why it ended";
    let (what, fix) = match (&reached.connection, answer) {
        (Connection::Accepted, Err(failure)) => {
            (failure.message.clone(), failure.next.clone().unwrap_or_else(|| start.to_owned()))
        }
        (Connection::Refused, _) => (reached.connection.to_string(), start.to_owned()),
        (connection, _) => (
            connection.to_string(),
            "start its host, and see that no firewall drops port 9445; or its address is old: --server URL".to_owned(),
        ),
    };
    let about = if answer.as_ref().is_err_and(|failure| failure.exit == Exit::Sealed) { "seal key" } else { "servers" };
    Finding::problem(
        about,
        format!("{url}: {what}"),
        "no server of the fleet answers, so no command works from here",
        fix,
    )
}

/// Why a server said nothing, in a few words.
pub(crate) fn unanswered(asked: &ServerProbe, failure: &Failure) -> String {
    if asked.reached.connection == Connection::Accepted {
        failure.message.clone()
    } else {
        asked.reached.connection.to_string()
    }
}

fn quorum(status: &Status) -> Option<Finding> {
    let has_leader = status.leader_id != 0 && !status.stale;
    let advice = Voters::of(&status.servers).advice();
    if !has_leader {
        let what = "no majority of the voters answers".to_owned();
        let fix = "start the servers that do not run; if most are lost for good, on one that is left: muster storage lead-alone";
        let why = "nothing can be changed, and no machine joins; clusters that run go on";
        return Some(Finding::problem("quorum", what, why, fix));
    }
    let (what, fix) = advice?;
    Some(Finding { severity: Severity::Warning, ..Finding::problem("quorum", what, LOST, fix) })
}

fn rollback(status: &Status) -> Option<Finding> {
    let fix = "lock, remove and revoke again what was since then: \"The data went back in time\" in docs/operations.md";
    (!status.rollback.is_empty())
        .then(|| Finding::problem("servers", "a snapshot or an old copy of the data is in use", &status.rollback, fix))
}

fn full_queue(status: &Status) -> Option<Finding> {
    let first = status.full_networks.first()?;
    let what = format!("the queue is full for machines from {}", some_of(&status.full_networks));
    let prefix = if first.contains(':') { "/64" } else { "" };
    let fix = format!("approve those that are yours, or: muster node remove --waiting --from {first}{prefix}");
    Some(Finding::warning("machines", what, "no more of them are listed until some have gone", fix))
}
