//! Determines each machine's state, and the problems of machines whose agent is connected.

use std::collections::{BTreeMap, BTreeSet};

use muster_model::{
    claim,
    condition::{ClusterCondition, NodeCondition},
    facts::ADOPTABLE,
};
use muster_proto::admin::v1::{Node, addon_status::Phase as AddonPhase, node::HealthProblem, node_maintenance::Step};
use muster_proto::enrolment::v1::Phase;
use muster_proto::{Fix, fix};

use super::{
    FleetView, Kind, LISTED_NAMES_MAX, MachineState, Problem, Severity, disconnected, duration_suffix, findings,
    truncated_list,
};
use crate::maintenance;
use crate::show;

/// Seconds that a joining machine may stay in one phase before it needs attention.
const STUCK_S: i64 = 15 * 60;
/// Seconds that a Node's Ready condition in the Kubernetes API may lag behind the machine's actual
/// state.
const API_LAG_S: i64 = 10;
/// Grace period, in seconds, during which a rebooting machine's agent may be connected while its
/// kubelet is not running.
const KUBELET_START_S: i64 = 60;
/// Seconds that a network plugin may take to pull its images and start on a new node.
const PLUGIN_START_S: i64 = 5 * 60;

/// Returns the sorted IDs of the machines that need attention, and all machine problems.
pub(super) fn evaluate(known: &FleetView<'_>) -> (Vec<String>, Vec<Problem>) {
    let mut pools: BTreeMap<(&str, &str), Vec<&Node>> = BTreeMap::new();
    for node in known.nodes.iter().filter(|node| !matches!(node.phase(), Phase::PendingApproval | Phase::Denied)) {
        pools.entry((&node.cluster, &node.pool)).or_default().push(node);
    }
    let mut problems: Vec<Problem> = pools.values().flat_map(|pool| disconnected::of_pool(known, pool)).collect();
    let expecting_plugin = clusters_expecting_plugin(known);
    let (mut needing_attention, mut kinds) = (Vec::<String>::new(), BTreeMap::<Kind, Vec<&Node>>::new());
    let (mut rebooted, mut failing): (Vec<&Node>, _) = (Vec::new(), findings::Failing::default());
    for node in &known.nodes {
        let kind = kind(known, node, expecting_plugin.contains(&node.cluster));
        // This is reported beside any other problem, even of a disconnected machine.
        let is_withheld = !node.secrets_withheld.is_empty() && !show::is_being_removed(node);
        if is_withheld {
            kinds.entry(Kind::SecretsWithheld).or_default().push(node);
        }
        let is_broken = failing.add(known, node, kind) || is_withheld;
        let state = match (kind, node.phase()) {
            _ if node.disconnected.is_some() => MachineState::Disconnection,
            (Some(kind), _) => {
                kinds.entry(kind).or_default().push(node);
                MachineState::NeedsAttention
            }
            (None, _) if is_broken || show::step(node) == Step::Failed => MachineState::NeedsAttention,
            (None, Phase::Denied) => MachineState::Denied,
            (None, Phase::Ready) => MachineState::Ready,
            (None, _) if maintenance::is_rebooting(known, node) => MachineState::NeedsAttention,
            (None, _) => MachineState::Joining,
        };
        let is_reported = kind.is_some() && node.disconnected.is_none();
        if state != MachineState::Ready && !is_reported && maintenance::is_rebooting(known, node) {
            rebooted.push(*node);
        }
        needing_attention.extend((state == MachineState::NeedsAttention).then(|| node.id.clone()));
    }
    needing_attention.sort();
    problems.extend(failing.problems(known));
    problems.extend(rebooting(&rebooted));
    let is_rejoining = |node: &&Node| {
        node.rejoins_automatically && MachineState::of(node, &needing_attention) == MachineState::Joining
    };
    problems.extend(rejoining(&known.nodes.iter().copied().filter(is_rejoining).collect::<Vec<_>>()));
    for (kind, mut nodes) in kinds {
        if kind == Kind::Approval {
            nodes = without_returned_records(&nodes);
        }
        // A group shows the fix of its first machine.
        nodes.sort_by_key(|&node| (node.next.is_empty(), -in_phase_s(known, node), &node.name));
        match nodes.as_slice() {
            [first, ..] if nodes.len() > LISTED_NAMES_MAX => problems.push(grouped_problem(known, kind, first, &nodes)),
            few => problems.extend(few.iter().map(|node| machine_problem(known, kind, node))),
        }
    }
    (needing_attention, problems)
}

/// Returns a single notice for all machines that have not yet become Ready after a requested reboot.
fn rebooting(nodes: &[&Node]) -> Option<Problem> {
    let what = match nodes {
        [] => return None,
        [one] => format!("{} has not returned from its reboot yet", display_name(one)),
        all => format!("{} machines have not returned from their reboots yet", all.len()),
    };
    let names = truncated_list(nodes.iter().map(|node| show::label(node)));
    let reason = format!("Muster has rebooted {names}, and waits for the Ready condition");
    let problem =
        Problem::new(Kind::Rebooting, &names, &what, &reason, fix!["to follow the progress" => "muster get nodes"]);
    Some(Problem {
        severity: Severity::Notice.into(),
        nodes: nodes.iter().map(|node| node.id.clone()).collect(),
        ..problem
    })
}

/// Returns a single notice for all workers that are rejoining automatically.
fn rejoining(nodes: &[&Node]) -> Option<Problem> {
    let what = match nodes {
        [] => return None,
        [one] => format!("{} is rejoining automatically", display_name(one)),
        all => format!("{} machines are rejoining automatically", all.len()),
    };
    let names: Vec<String> = nodes.iter().map(|node| display_name(node)).collect();
    let names = truncated_list(names.iter().map(String::as_str));
    let reason = format!("{names}: recognized by their device keys, they join as soon as their control plane is up");
    let problem = Problem::new(Kind::Rejoining, &names, &what, &reason, fix!["to follow them" => "muster get nodes"]);
    Some(Problem {
        severity: Severity::Notice.into(),
        nodes: nodes.iter().map(|node| node.id.clone()).collect(),
        ..problem
    })
}

/// Drops each record from a backup whose machine has enrolled again, and so is among the `pending` ones too.
fn without_returned_records<'a>(pending: &[&'a Node]) -> Vec<&'a Node> {
    // Host names repeat between clusters.
    let identity = |node: &'a Node| node.facts.as_ref().map(|it| (&it.hostname, &it.uuid, &it.serial, &it.macs));
    let returned: BTreeSet<_> = pending.iter().filter(|it| it.has_duplicate_hardware).map(|it| identity(it)).collect();
    pending.iter().copied().filter(|node| node.name.is_empty() || !returned.contains(&identity(node))).collect()
}

fn in_phase_s(known: &FleetView<'_>, node: &Node) -> i64 {
    known.since(node.phase_since.as_ref().or(node.created.as_ref()))
}

/// Returns the kind of problem that a machine has, other than being disconnected.
fn kind(known: &FleetView<'_>, node: &Node, expects_plugin: bool) -> Option<Kind> {
    match (node.phase(), node.health_problem()) {
        (Phase::PendingApproval, _) if node.rejoins_automatically && in_phase_s(known, node) <= STUCK_S => None,
        (Phase::PendingApproval, _) => Some(Kind::Approval),
        (Phase::Locked, _) => Some(Kind::Locked),
        (Phase::Failed, _) => Some(Kind::Failed),
        // The cluster's maintenance reports a removal that fails or stalls.
        _ if show::is_being_removed(node) => None,
        (_, problem) if maintenance::is_rebooting(known, node) => {
            let is_down = problem == HealthProblem::KubeletDown && in_phase_s(known, node) >= KUBELET_START_S;
            is_down.then_some(Kind::KubeletDown)
        }
        (Phase::WaitingForNodeReady, _) if is_node_deleted(node) && !node.rejoins_automatically => {
            // The restore brings the Node back, so the user must not remove the machine.
            let is_own = |cluster| show::cluster_name(cluster) == node.cluster;
            let has_changed_data = known.clusters.iter().any(|it| is_own(it) && maintenance::data_pause(it).is_some());
            (!has_changed_data).then_some(Kind::NodeMissing)
        }
        (Phase::Preflight, _) if ADOPTABLE.iter().any(|check| show::finding(node, check).is_some()) => {
            Some(Kind::Adoption)
        }
        (_, HealthProblem::InstallFailing) => Some(Kind::InstallFailing),
        (_, HealthProblem::PreflightFailing) => Some(Kind::PreflightFailing),
        (_, HealthProblem::KubeletDown) => Some(Kind::KubeletDown),
        (_, HealthProblem::NotReady) => (in_phase_s(known, node) >= API_LAG_S).then_some(Kind::NotReady),
        (_, HealthProblem::NoNetworkPlugin) => {
            let grace_s = if expects_plugin { PLUGIN_START_S } else { API_LAG_S };
            (in_phase_s(known, node) >= grace_s).then_some(Kind::NoNetworkPlugin)
        }
        (Phase::Ready | Phase::Denied, _) => None,
        (Phase::WaitingForToken, _) if waits_for_cluster_file(known, node) => {
            (in_phase_s(known, node) >= API_LAG_S).then_some(Kind::Stuck)
        }
        _ => (in_phase_s(known, node) > STUCK_S).then_some(Kind::Stuck),
    }
}

/// Checks whether `node` is a control plane whose join may be held until a user applies a cluster file.
fn waits_for_cluster_file(known: &FleetView<'_>, node: &Node) -> bool {
    let own = known.clusters.iter().find(|cluster| show::cluster_name(cluster) == node.cluster);
    let applied = own.and_then(|it| show::find_condition(&it.conditions, ClusterCondition::ConfigurationApplied));
    node.role == muster_model::Role::ControlPlane.word()
        && applied.is_some_and(|it| {
            ["RolloutCancelled", "RolloutBlocked", "Restored", "NodesAhead"].contains(&it.reason.as_str())
        })
}

fn is_node_deleted(node: &Node) -> bool {
    show::find_condition(&node.conditions, NodeCondition::NodeReady).is_some_and(|it| it.reason == "NodeMissing")
}

/// Returns the clusters in which a network plugin is expected to start soon on new nodes. A cluster
/// qualifies if it already has a Ready node, or if it has add-ons and none fails.
fn clusters_expecting_plugin(known: &FleetView<'_>) -> BTreeSet<String> {
    let clusters = known.clusters.iter().filter(|cluster| {
        let fails = |phase| matches!(phase, AddonPhase::Failed | AddonPhase::Degraded);
        let are_coming = !cluster.addons.is_empty() && !cluster.addons.iter().any(|addon| fails(addon.phase()));
        are_coming || cluster.control_planes_ready + cluster.workers_ready > 0
    });
    clusters.map(|cluster| show::cluster_name(cluster)).collect()
}

/// Returns a machine's name for use in a sentence. Before approval, this is its reported host name,
/// truncated to one word.
pub(super) fn display_name(node: &Node) -> String {
    let host = node.facts.as_ref().map(|facts| facts.hostname.as_str()).unwrap_or_default();
    match (node.name.as_str(), host) {
        ("", "") => node.id.clone(),
        ("", host) => format!("\"{}\"", claim::word(host)),
        (name, _) => name.to_owned(),
    }
}

/// Returns the argument that identifies a machine in a command. With several clusters this is the
/// ID, because node names can repeat.
pub(super) fn argument<'a>(known: &FleetView<'_>, node: &'a Node) -> &'a str {
    if node.name.is_empty() || known.has_several_clusters() { &node.id } else { &node.name }
}

/// Returns the singular and plural phrases that describe a kind of problem.
fn problem_phrases(kind: Kind) -> (&'static str, &'static str) {
    match kind {
        Kind::Approval => ("waits for approval", "wait for approval"),
        Kind::Adoption => ("waits for adoption", "wait for adoption"),
        Kind::Locked => ("is locked", "are locked"),
        Kind::SecretsWithheld => ("gets no secrets", "get no secrets"),
        Kind::Failed => ("has failed to join", "have failed to join"),
        Kind::InstallFailing => ("has a blocked installation", "have blocked installations"),
        Kind::PreflightFailing => ("fails preflight checks", "fail preflight checks"),
        Kind::NodeMissing => ("has no Node: it was deleted", "have no Node: they were deleted"),
        Kind::KubeletDown => ("has no running kubelet", "have no running kubelet"),
        Kind::NotReady => ("is no longer Ready", "are no longer Ready"),
        Kind::NoNetworkPlugin => ("has no network plugin", "have no network plugin"),
        _ => ("makes no progress", "make no progress"),
    }
}

fn next(known: &FleetView<'_>, kind: Kind, node: &Node) -> Fix {
    let (name, command) = (argument(known, node), &node.next);
    match kind {
        Kind::PreflightFailing => {
            fix![
                "on the machine" => "muster-agent preflight";
                "fix what it reports; the agent checks again within 30 seconds";
            ]
        }
        Kind::NodeMissing => {
            fix![
                "to register it again, on the machine" => "systemctl restart kubelet";
                "to remove it" => "muster node remove {name}";
            ]
        }
        Kind::Adoption => fix![
            "" => "muster node adopt {name}";
            "or for all such machines" => "muster node adopt --all";
        ],
        Kind::KubeletDown => {
            fix![
                "to read its log" => "muster logs {name} --unit kubelet";
                "once the cause is fixed, on the machine" => "systemctl restart kubelet";
            ]
        }
        Kind::Locked if node.keys_contested => {
            fix![
                "to read the new fingerprint, on the real machine" => "muster-agent console";
                "then" => "muster node unlock {name} --fingerprint FINGERPRINT";
            ]
        }
        Kind::SecretsWithheld => {
            fix![
                "check the machine and" => "muster events";
                "if this is expected" => "muster node unlock {name}";
            ]
        }
        Kind::Locked => fix![
            "" => "muster describe node {name}";
            "if this is expected" => "muster node unlock {name}";
        ],
        _ if !command.is_empty() => fix!["" => "{command}"],
        // Only a record from a backup has a name before its approval.
        Kind::Approval if !node.name.is_empty() => {
            let (name, cluster) = (&node.name, &node.cluster);
            fix![
                "if its machine is on, check its agent there" => "systemctl status muster-agent";
                "if it is off and has a BMC" => "muster node power on {name} --cluster {cluster}";
            ]
        }
        _ => fix!["" => "muster describe node {name}"],
    }
}

fn machine_problem(known: &FleetView<'_>, kind: Kind, node: &Node) -> Problem {
    let name = display_name(node);
    let time = if kind == Kind::Stuck { duration_suffix(in_phase_s(known, node)) } else { String::new() };
    let what = format!("{name} {}{time}", problem_phrases(kind).0);
    let reason = if kind == Kind::SecretsWithheld { &node.secrets_withheld } else { show::phase_reason(node) };
    let problem = Problem::new(kind, &name, &what, reason, next(known, kind, node));
    let severity = if matches!(kind, Kind::Approval | Kind::Adoption) { Severity::Decide } else { Severity::Broken };
    let problem = Problem { severity: severity.into(), nodes: vec![node.id.clone()], ..problem };
    findings::explain(problem, node)
}

/// Creates a single problem for the machines in `all`, which have the same kind of problem. Its
/// reason and suggested fix are those of `first`.
fn grouped_problem(known: &FleetView<'_>, kind: Kind, first: &Node, all: &[&Node]) -> Problem {
    let names: Vec<String> = all.iter().map(|node| display_name(node)).collect();
    let names = truncated_list(names.iter().map(String::as_str));
    let one = machine_problem(known, kind, first);
    let what = format!("{} machines {}", all.len(), problem_phrases(kind).1);
    let reason = format!("{names}. For {}: {}", one.subject, one.reason);
    Problem { subject: names, what, reason, nodes: all.iter().map(|node| node.id.clone()).collect(), ..one }
}
