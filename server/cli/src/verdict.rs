//! Whether all is well in a fleet, and if not, what needs a person. Both dashboards, `status` and
//! `doctor` ask [`Verdict::of`], so they can't disagree.
//!
//! Absent on purpose: I/O, a clock, and colours. What only `doctor` can measure (its own host,
//! ports, certificates) stays there.

mod advice;
mod away;
mod clusters;
mod conditions;
mod control_planes;
mod machines;
mod maintenance;
mod servers;

use std::collections::BTreeMap;

use jiff::Timestamp;
use muster_proto::admin::v1::{Cluster, Node, Status};
use serde::Serialize;

use crate::console::{plain, span};

pub(crate) use away::reason as away_reason;

/// The most names in one text.
const NAMED_MAX: usize = 3;

/// What a client knows of a fleet.
#[derive(Debug, Clone, Default)]
pub(crate) struct Known<'a> {
    pub(crate) nodes: Vec<&'a Node>,
    pub(crate) clusters: Vec<&'a Cluster>,
    /// The last status that a server gave, with the list of servers. `None`: there never was one.
    pub(crate) status: Option<&'a Status>,
    pub(crate) contact: Contact,
    /// When a majority of the servers last confirmed these records. `None`: not known.
    pub(crate) confirmed: Option<Timestamp>,
    /// The time by the fleet's clock, which the times in the records are of.
    pub(crate) now: Timestamp,
}

/// Whether the servers answer this client now.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) enum Contact {
    /// One does. Its status says whether a majority is behind it.
    #[default]
    Answers,
    /// None does. With the last error.
    Silent(String),
    /// They answer, and refuse this operator. With their words.
    Refused(String),
}

/// What kind of thing is wrong. The order is that of the list: causes come before their effects.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(crate) enum Kind {
    /// No server answers.
    NoServer,
    /// The servers refuse this operator.
    Refused,
    /// No majority of the voters answers.
    NoMajority,
    /// No leader was reached, and a majority has answered only moments ago.
    NoLeader,
    /// One server does not answer the leader.
    ServerDown,
    /// The fleet's data was put back to an earlier time.
    DataWentBack,
    /// Muster has paused a cluster because its records or its clock are in doubt.
    SafetyPause,
    /// A condition of a cluster is False or Unknown.
    ClusterUnhealthy,
    /// A static Pod of a control plane is stopped or not ready, and no condition of its cluster
    /// shows that yet.
    ControlPlaneDown,
    /// A cluster's manifests could not be applied.
    ManifestsFailed,
    /// Several machines of one pool are away.
    PoolAway,
    /// A machine fell silent: it lost its power or its network.
    Silent,
    /// A machine's agent closed its connection without a word: it was killed, or crashed.
    AgentGone,
    /// A machine's agent was stopped on purpose, as at a shutdown.
    AgentStopped,
    /// A machine is away, and nobody saw how it went.
    Away,
    /// The Node of a joined machine was deleted.
    NodeMissing,
    /// A machine's agent lives, and its kubelet does not.
    KubeletDown,
    /// A machine that had joined is not Ready any more.
    NotReady,
    /// A machine has joined, and no network plugin runs on it.
    NoNetworkPlugin,
    /// A machine is locked.
    Locked,
    /// A machine's join has failed.
    Failed,
    /// Something on a machine holds its join back, such as a missing kubeadm.
    Unfit,
    /// A machine has been in one phase of its join for too long.
    Stuck,
    /// An upgrade or a reboot does not go on without a person.
    MaintenanceStopped,
    /// An upgrade, a reboot or a drain has made no progress for long, or is paused.
    MaintenanceWaits,
    /// A cluster has had no snapshot of its etcd for hours.
    SnapshotOld,
    /// A cluster uses other keys than those that an export of its newest snapshot would have.
    StalePki,
    /// A machine or a server waits for an operator's approval.
    Approval,
    /// Workers without a disk are coming back by themselves.
    ComingBack,
    /// Certificates of a cluster are valid, and will need attention.
    CertificatesEnd,
}

/// How much a problem matters.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Severity {
    /// Something is broken, and needs a person.
    Broken,
    /// Nothing is broken, and a person has to decide.
    Decide,
    /// It is shown, and needs nobody yet: a machine that has only just gone away.
    Notice,
}

/// One thing that is wrong. All texts are one line, safe for a terminal, and without backticks.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Problem {
    pub(crate) kind: Kind,
    pub(crate) severity: Severity,
    /// The type of the cluster's condition that it reports, if any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) condition: Option<&'static str>,
    /// Who it is about: a machine's name, `server 2`, a pool, a cluster, or `the fleet`.
    pub(crate) subject: String,
    /// What is wrong, in a few words that include the subject. No machine's own text is in it.
    pub(crate) what: String,
    /// Why, as far as it is known. It may quote a machine.
    pub(crate) reason: String,
    /// What to type, and where.
    pub(crate) next: String,
    /// The ids of the machines that it is about; empty for servers and clusters.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) nodes: Vec<String>,
}

impl Problem {
    /// Something that is broken, and is about no machine.
    fn new(kind: Kind, subject: &str, what: &str, reason: &str, next: &str) -> Self {
        // The servers mark commands with backticks.
        let [subject, what, reason, next] = [subject, what, reason, next].map(|text| plain(text).replace('`', ""));
        Self { kind, severity: Severity::Broken, condition: None, subject, what, reason, next, nodes: Vec::new() }
    }

    /// Its heading in a list. One that the sentence does not count says so.
    pub(crate) fn heading(&self) -> String {
        let mark = if self.severity == Severity::Notice { " (needs nobody yet)" } else { "" };
        format!("{}{mark}", self.what)
    }
}

/// How one machine is, for its tile.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum MachineState {
    /// It waits for a decision, or something is wrong with it while its agent is there.
    NeedsPerson,
    /// Its agent is not connected, whether or not that needs a person yet.
    Away,
    /// It is on its way to Ready and needs nobody.
    Joining,
    /// It is Ready, and its agent is connected.
    Ready,
    /// An operator has denied it. It needs nobody, and is not counted.
    Denied,
}

/// All that is wrong in a fleet.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Verdict {
    /// "All is well: 200 machines Ready, 3 servers.", or "3 things need you. First: …".
    pub(crate) sentence: String,
    /// The worst first.
    pub(crate) problems: Vec<Problem>,
    /// For a header: "3 of 3 servers, server 1 leads", or "no leader: changes are refused".
    #[serde(skip)]
    pub(crate) servers: String,
    /// By node id.
    #[serde(skip)]
    states: BTreeMap<String, MachineState>,
}

impl Verdict {
    /// Judges a fleet. Takes time in proportion to its machines: call it once for a screen.
    pub(crate) fn of(known: &Known<'_>) -> Self {
        let (states, mut of_machines) = machines::judge(known);
        let of_conditions = conditions::problems(known, &mut of_machines);
        // Without a majority the other records may be old, and nothing can be done about them.
        let mut problems = match servers::outage(known) {
            Some(outage) => vec![outage],
            None => [servers::problems(known), of_conditions, clusters::problems(known), of_machines].concat(),
        };
        problems.sort_by_key(|problem| (problem.severity, problem.kind));
        let sentence = sentence(known, &problems, &states);
        Self { sentence, problems, servers: servers::header(known), states }
    }

    /// The severity of the worst problem, for the sentence's colour. `None`: all is well.
    pub(crate) fn severity(&self) -> Option<Severity> {
        self.problems.first().map(|problem| problem.severity)
    }

    /// The problems that need a person: all but notices.
    pub(crate) fn needs(&self) -> impl Iterator<Item = &Problem> {
        self.problems.iter().filter(|problem| problem.severity != Severity::Notice)
    }

    /// How one of the machines that were judged is.
    pub(crate) fn state(&self, node: &Node) -> MachineState {
        self.states.get(&node.id).copied().unwrap_or(MachineState::Joining)
    }
}

fn sentence(known: &Known<'_>, problems: &[Problem], states: &BTreeMap<String, MachineState>) -> String {
    let needs = problems.iter().filter(|problem| problem.severity != Severity::Notice).count();
    match (needs, problems.first()) {
        (0, Some(first)) => return format!("Nothing needs you yet, but {}.", first.what),
        (1, Some(first)) => return format!("1 thing needs you: {}.", first.what),
        (_, Some(first)) => return format!("{needs} things need you. First: {}.", first.what),
        (_, None) => {}
    }
    let Some(status) = known.status else { return "Asking the fleet …".to_owned() };
    let count = |wanted| states.values().filter(|state| **state == wanted).count();
    let (ready, joining) = (count(MachineState::Ready), count(MachineState::Joining));
    let joining = if joining == 0 { String::new() } else { format!(", {joining} joining") };
    let servers = several(servers::members(status).count(), "server");
    let upgraded = known.clusters.iter().filter(|cluster| crate::show::running_upgrade(cluster).is_some()).count();
    let upgraded =
        if upgraded == 0 { String::new() } else { format!(", {} being upgraded", several(upgraded, "cluster")) };
    format!("All is well: {} Ready{joining}, {servers}{upgraded}.", several(ready, "machine"))
}

/// `1 server`, `3 servers`.
fn several(count: usize, thing: &str) -> String {
    format!("{count} {thing}{}", if count == 1 { "" } else { "s" })
}

/// `a, b, c and 4 more`.
fn some_of<'a>(names: impl ExactSizeIterator<Item = &'a str>) -> String {
    let more = names.len().saturating_sub(NAMED_MAX);
    let shown = names.take(NAMED_MAX).collect::<Vec<_>>().join(", ");
    if more == 0 { shown } else { format!("{shown} and {more} more") }
}

/// ` for 2m`, or nothing in the first minute. Whole minutes only, so that a screen reader does not
/// read the sentence again each second.
fn lasting(seconds: i64) -> String {
    match u64::try_from(seconds / 60) {
        Ok(minutes @ 1..) => format!(" for {}", span(minutes * 60)),
        _ => String::new(),
    }
}

/// The time at which a server gave that status, by the fleet's clock.
pub(crate) fn fleet_time(status: &Status) -> Option<Timestamp> {
    Timestamp::from_second(status.server_time.as_ref()?.seconds).ok()
}

impl Known<'_> {
    /// Seconds since then; 0 if there is no such time.
    fn since(&self, then: Option<&muster_proto::Timestamp>) -> i64 {
        then.map_or(0, |then| self.now.as_second().saturating_sub(then.seconds))
    }
}

#[cfg(test)]
pub(crate) mod tests;
