//! Evaluates a fleet's health and lists the problems that need attention. The dashboard, `muster
//! status` and `muster doctor` all use [`Verdict::evaluate`], so they always agree.
//!
//! This module performs no I/O and does not read the clock. Checks of the local host, ports and
//! certificates are in the `doctor` module.

mod advice;
mod backups;
mod clusters;
mod conditions;
mod configuration;
mod control_planes;
mod disconnected;
mod machines;
mod servers;

use std::collections::BTreeMap;

use jiff::Timestamp;
use muster_proto::admin::v1::{Cluster, Node, Status};
use serde::Serialize;

use crate::console::{plain, span};

pub(crate) use disconnected::reason as disconnected_reason;

/// Maximum number of names listed in one message.
const LISTED_NAMES_MAX: usize = 3;

/// A client's view of a fleet, which is the input of a [`Verdict`].
#[derive(Debug, Clone, Default)]
pub(crate) struct FleetView<'a> {
    pub(crate) nodes: Vec<&'a Node>,
    pub(crate) clusters: Vec<&'a Cluster>,
    /// The last status received from a server, including the server list. `None` if none was ever
    /// received.
    pub(crate) status: Option<&'a Status>,
    pub(crate) contact: Contact,
    /// When a quorum of servers last confirmed that this view of the fleet was up to date, if
    /// known.
    pub(crate) confirmed: Option<Timestamp>,
    /// The current time according to the servers, for comparison with the timestamps of clusters
    /// and nodes.
    pub(crate) now: Timestamp,
}

/// The state of this client's connection to the servers.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) enum Contact {
    /// At least one server responds, although the servers may have no quorum.
    #[default]
    Responding,
    /// No server responds. Contains the last error.
    Silent(String),
    /// The servers reject this user. Contains their error message.
    Refused(String),
}

/// The kind of a problem. Problems are listed in this order, so that causes come before their
/// effects.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(crate) enum Kind {
    /// No server is reachable.
    NoServer,
    /// The servers reject this user.
    Refused,
    /// The voters have no quorum.
    NoQuorum,
    /// No leader could be reached, although a quorum of voters responded moments ago.
    NoLeader,
    /// A server does not respond to the leader.
    ServerDown,
    /// The Muster servers' data was rolled back to an earlier state.
    DataRolledBack,
    /// Muster has paused a cluster because Muster's own records or clock may be wrong.
    SafetyPause,
    /// A condition of a cluster is False or Unknown.
    ClusterUnhealthy,
    /// A static Pod on a control plane node is stopped or not ready. The cluster's conditions do
    /// not show the failure yet.
    ControlPlaneDown,
    /// A cluster's manifests could not be applied.
    ManifestsFailed,
    /// Several machines of one pool are disconnected.
    PoolDisconnected,
    /// A machine stopped responding, probably because it lost power or network.
    Silent,
    /// A machine's agent closed its connection unexpectedly, because it was killed or crashed.
    AgentCrashed,
    /// A machine's agent was stopped cleanly, for example during a shutdown.
    AgentStopped,
    /// Muster has rebooted a machine. It is not Ready again yet, but the reboot has not timed out.
    Rebooting,
    /// A machine is disconnected, and no server observed the cause.
    Disconnection,
    /// The Node of a joined machine was deleted.
    NodeMissing,
    /// A machine's agent is running, but its kubelet is not.
    KubeletDown,
    /// A joined machine is no longer Ready.
    NotReady,
    /// A machine has joined, but no network plugin runs on it.
    NoNetworkPlugin,
    /// A machine is quarantined until it is unlocked. Either a user locked it, or its identity was
    /// used with two different keys.
    Locked,
    /// A machine's join has failed.
    Failed,
    /// The installation of an operating system or of the node software fails or is blocked.
    InstallFailing,
    /// A preflight failure, such as a missing kubeadm, blocks a machine's join.
    PreflightFailing,
    /// A machine has been in one phase of its join for too long.
    Stuck,
    /// A rollout or reboot has stopped and needs manual intervention.
    MaintenanceStopped,
    /// A node or a `ConfigMap` differs from the cluster file, because it was edited directly or has
    /// not been updated.
    ConfigurationMismatch,
    /// A rollout, reboot or drain is paused or has made no progress for a long time.
    MaintenanceWaiting,
    /// No scheduled backup has succeeded for 3 intervals.
    BackupOld,
    /// The last scheduled backup had an error, but an earlier one is still recent.
    BackupFailed,
    /// A voter has no backup destination, or other backup settings than another voter.
    BackupSettingsMismatch,
    /// A cluster has had no etcd snapshot for hours.
    SnapshotOld,
    /// A cluster's PKI keys differed from Muster's copies at the time of its latest etcd snapshot.
    StalePki,
    /// A machine or server is waiting for approval.
    Approval,
    /// A machine already runs a Node of its cluster and is waiting for adoption.
    Adoption,
    /// Diskless workers are rejoining automatically.
    Rejoining,
    /// A cluster's certificates are still valid but will need attention.
    CertificatesExpiring,
}

/// The severity of a problem.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Severity {
    /// Something is broken and needs intervention.
    Broken,
    /// Nothing is broken, but a user must make a decision.
    Decide,
    /// Informational; no action is needed yet, as for a machine that has only just disconnected.
    Notice,
}

/// A problem in the fleet. All text fields are single lines, escaped for the terminal and without
/// backticks.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Problem {
    pub(crate) kind: Kind,
    pub(crate) severity: Severity,
    /// The type of the cluster condition that this problem reports, if any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) condition: Option<&'static str>,
    /// The affected resource: a machine's name, `server 2`, a pool, a cluster, or `the fleet`.
    pub(crate) subject: String,
    /// A short description of the problem that names the affected resource. It contains no free
    /// text reported by a machine.
    pub(crate) what: String,
    /// The cause, as far as it is known. It may quote text from a machine.
    pub(crate) reason: String,
    /// The suggested fix: which command to run, and where.
    pub(crate) next: String,
    /// The IDs of the affected machines. Empty for server and cluster problems.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) nodes: Vec<String>,
}

impl Problem {
    /// Creates a problem with severity `Broken` and an empty list of affected machines.
    pub(crate) fn new(kind: Kind, subject: &str, what: &str, reason: &str, next: &str) -> Self {
        // The servers mark commands with backticks.
        let [subject, what, reason, next] = [subject, what, reason, next].map(|text| plain(text).replace('`', ""));
        Self { kind, severity: Severity::Broken, condition: None, subject, what, reason, next, nodes: Vec::new() }
    }

    /// Returns the problem's heading for a list, with "(no action needed yet)" appended if its
    /// severity is `Notice`.
    pub(crate) fn heading(&self) -> String {
        let mark = if self.severity == Severity::Notice { " (no action needed yet)" } else { "" };
        format!("{}{mark}", self.what)
    }
}

/// The state of a machine, as shown on the dashboard.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum MachineState {
    /// The machine is pending approval, or has a problem other than being disconnected.
    NeedsAttention,
    /// The machine's agent is disconnected, even if only briefly.
    Disconnection,
    /// The machine is progressing towards Ready without intervention.
    Joining,
    /// The machine is Ready and its agent is connected.
    Ready,
    /// The machine was denied. It needs no attention and is not counted.
    Denied,
}

/// The result of a fleet health evaluation: a summary and all problems.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Verdict {
    /// A one-line health summary. For a healthy fleet, it counts the machines and servers.
    /// Otherwise, it counts the problems and describes the most severe one.
    pub(crate) sentence: String,
    /// The problems, most severe first.
    pub(crate) problems: Vec<Problem>,
    /// A one-line summary of the servers' health, such as "3 of 3 servers, server 1 leads".
    #[serde(skip)]
    pub(crate) servers: String,
    /// The state of each machine, by node ID.
    #[serde(skip)]
    states: BTreeMap<String, MachineState>,
}

impl Verdict {
    /// Evaluates a fleet's health. The cost is linear in the number of machines, so call it once
    /// per rendered screen.
    pub(crate) fn evaluate(known: &FleetView<'_>) -> Self {
        let (states, mut of_machines) = machines::evaluate(known);
        let of_conditions = conditions::problems(known, &mut of_machines);
        // Without quorum the other records may be stale, and their problems cannot be fixed anyway.
        let mut problems = match servers::outage(known) {
            Some(outage) => vec![outage],
            None => [
                servers::problems(known),
                backups::problems(known),
                of_conditions,
                clusters::problems(known),
                of_machines,
            ]
            .concat(),
        };
        problems.sort_by_key(|problem| (problem.severity, problem.kind));
        let sentence = sentence(known, &problems, &states);
        Self { sentence, problems, servers: servers::header(known), states }
    }

    /// Returns the severity of the worst problem, or `None` if the fleet is healthy.
    pub(crate) fn severity(&self) -> Option<Severity> {
        self.problems.first().map(|problem| problem.severity)
    }

    /// Returns the problems that need attention, which excludes notices.
    pub(crate) fn needs(&self) -> impl Iterator<Item = &Problem> {
        self.problems.iter().filter(|problem| problem.severity != Severity::Notice)
    }

    /// Returns the evaluated state of `node`.
    pub(crate) fn state(&self, node: &Node) -> MachineState {
        self.states.get(&node.id).copied().unwrap_or(MachineState::Joining)
    }
}

fn sentence(known: &FleetView<'_>, problems: &[Problem], states: &BTreeMap<String, MachineState>) -> String {
    let needs = problems.iter().filter(|problem| problem.severity != Severity::Notice).count();
    match (needs, problems.first()) {
        (0, Some(first)) => return format!("No action needed yet, but {}.", first.what),
        (1, Some(first)) => return format!("1 problem: {}.", first.what),
        (_, Some(first)) => return format!("{needs} problems. First: {}.", first.what),
        (_, None) => {}
    }
    let Some(status) = known.status else { return "Loading …".to_owned() };
    let count = |wanted| states.values().filter(|state| **state == wanted).count();
    let (ready, joining) = (count(MachineState::Ready), count(MachineState::Joining));
    let joining = if joining == 0 { String::new() } else { format!(", {joining} joining") };
    // A user who is limited to some clusters sees no servers.
    let servers = Some(servers::members(status).count()).filter(|count| *count > 0);
    let servers = servers.map(|count| format!(", {}", pluralize(count, "server"))).unwrap_or_default();
    let rollouts = || known.clusters.iter().filter_map(|cluster| crate::show::running_rollout(cluster));
    let busy = ["upgraded", "reconfigured"].map(|participle| {
        match rollouts().filter(|rollout| crate::show::rollout_participle(rollout) == participle).count() {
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
    crate::show::first_names(names, LISTED_NAMES_MAX)
}

/// Formats a duration as ` for 2m`, or as an empty string during the first minute. Only whole
/// minutes are shown, so that a screen reader does not repeat the summary every second.
pub(crate) fn duration_suffix(seconds: i64) -> String {
    match u64::try_from(seconds / 60) {
        Ok(minutes @ 1..) => format!(" for {}", span(minutes * 60)),
        _ => String::new(),
    }
}

/// Returns the time at which `status` was produced, according to the server that sent it.
pub(crate) fn fleet_time(status: &Status) -> Option<Timestamp> {
    Timestamp::from_second(status.server_time.as_ref()?.seconds).ok()
}

impl FleetView<'_> {
    /// Returns the seconds elapsed since `then`, or 0 if it is `None`.
    pub(crate) fn since(&self, then: Option<&muster_proto::Timestamp>) -> i64 {
        then.map_or(0, |then| self.now.as_second().saturating_sub(then.seconds))
    }
}

#[cfg(test)]
pub(crate) mod tests;
