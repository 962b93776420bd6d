//! Converts unhealthy cluster conditions into problems: one per root cause, listing its effects.

use std::collections::BTreeMap;

use muster_model::Role;
use muster_model::condition::{ClusterCondition as Type, NodeCondition, RESTART_GRACE_MS};
use muster_proto::admin::v1::{
    Cluster, Condition, Node, condition::Status, control_plane_certificates::Renewal, node::HealthProblem,
    node_maintenance::Step,
};
use muster_proto::enrolment::v1::Phase;
use muster_proto::fix;

use super::{FleetView, Kind, Problem, Severity, advice, configuration};
use crate::maintenance;
use crate::show::{self, cluster_name};

/// Seconds for which an `Unknown` condition is reported only as a notice. This gives a newly
/// elected Muster leader time to inspect the cluster.
const UNKNOWN_GRACE_S: i64 = 20;
/// Seconds that a newly joined control plane node may take to start its components.
const START_GRACE_S: i64 = 60;
/// How long DNS may take to become ready for the first time, and an add-on to roll out, in seconds.
const ROLLOUT_GRACE_S: i64 = 5 * 60;
/// Seconds for which cluster DNS may be unavailable during a node drain before it needs attention.
const DNS_DRAIN_GRACE_S: i64 = 60;
/// Seconds for which an add-on may fail before it needs attention. A retry may succeed, for example
/// once a webhook has started.
const ADDON_FAILURE_GRACE_S: i64 = 60;
/// Minimum number of control plane nodes needed for etcd and the Kubernetes API to stay available
/// while one of them restarts.
const HIGHLY_AVAILABLE_MIN: usize = 3;

/// An unhealthy condition and its type.
type Unhealthy<'a> = (Type, &'a Condition);

/// A cluster and its machines.
struct Subject<'a> {
    known: &'a FleetView<'a>,
    cluster: &'a Cluster,
    nodes: Vec<&'a Node>,
    /// The cluster's control plane nodes that have joined or are joining.
    planes: Vec<&'a Node>,
}

/// Returns the problems for the unhealthy conditions of all clusters. `of_machines` holds the
/// problems already found on machines. A condition caused by one of those is merged into it instead
/// of being returned, which may raise that problem's severity.
pub(super) fn problems(known: &FleetView<'_>, of_machines: &mut [Problem]) -> Vec<Problem> {
    let mut problems = Vec::new();
    let mut by_cluster: BTreeMap<&str, Vec<&Node>> = BTreeMap::new();
    for node in &known.nodes {
        by_cluster.entry(node.cluster.as_str()).or_default().push(node);
    }
    for cluster in &known.clusters {
        let nodes = by_cluster.remove(cluster_name(cluster).as_str()).unwrap_or_default();
        let is_plane = |node: &&Node| {
            node.role == Role::ControlPlane.word() && (!node.conditions.is_empty() || is_joining(known, node))
        };
        let planes = nodes.iter().copied().filter(is_plane).collect();
        problems.extend(Subject { known, cluster, nodes, planes }.problems(of_machines));
    }
    problems
}

impl Subject<'_> {
    fn problems(&self, of_machines: &mut [Problem]) -> Vec<Problem> {
        let all = show::unhealthy(self.cluster).filter(|it| !configuration::covers(it.0));
        let all: Vec<Unhealthy<'_>> = all.filter(|it| !self.is_about_machines(*it)).collect();
        let (mut problems, mut planned) = (Vec::new(), Vec::new());
        for &(kind, condition) in all.iter().filter(|it| self.root_cause(&all, **it).0 == it.0) {
            let effects = all.iter().filter(|it| it.0 != kind && self.root_cause(&all, **it).0 == kind);
            let headline = |(kind, condition): Unhealthy<'_>| advice::headline(self.cluster, kind, condition);
            let mut effects: Vec<String> = effects.copied().map(headline).collect();
            let severity = self.severity((kind, condition));
            if let Some(machine) = self.causing_machine((kind, condition), of_machines) {
                effects.insert(0, headline((kind, condition)));
                machine.severity = machine.severity.min(i32::from(severity));
                add_effects(machine, effects);
            } else if severity == Severity::Notice && self.is_planned((kind, condition)) {
                effects.insert(0, headline((kind, condition)));
                planned.extend(effects);
            } else {
                let mut problem = Problem {
                    severity: severity.into(),
                    ..advice::describe(self.known, self.cluster, kind, condition)
                };
                add_effects(&mut problem, effects);
                problems.push(problem);
            }
        }
        if !all.iter().any(|(kind, it)| kind.affects_control_plane() && it.status() == Status::False) {
            for problem in self.planes.iter().filter_map(|node| self.static_pods(node)) {
                match problem.severity() {
                    Severity::Notice => planned.push(problem.what),
                    _ => problems.push(problem),
                }
            }
        }
        problems.extend(self.progress(planned));
        problems
    }

    /// Checks whether Muster's own work explains a condition that needs no attention.
    fn is_planned(&self, (kind, condition): Unhealthy<'_>) -> bool {
        let is_restarting = self.planes.iter().any(|node| self.is_restarting(node));
        match kind {
            _ if condition.status() == Status::Unknown => is_restarting,
            Type::DnsReady | Type::AddonsReady => self.nodes.iter().any(|node| is_draining(node)),
            Type::SnapshotRecent | Type::RestoreVerified => false,
            _ => true,
        }
    }

    /// Returns a notice that names Muster's work, with the `effects` that it has at the moment.
    fn progress(&self, effects: Vec<String>) -> Option<Problem> {
        let name = cluster_name(self.cluster);
        let restarting = Vec::from_iter(self.planes.iter().copied().filter(|node| self.is_restarting(node)));
        let (verb, nodes) = match restarting.first() {
            Some(node) if is_joining(self.known, node) => ("joining", restarting),
            Some(_) => ("restarting the control plane on", restarting),
            None => ("maintaining", self.nodes.iter().copied().filter(|node| is_draining(node)).collect()),
        };
        let what = format!("Muster is {verb} {} in {name}", show::node_names(nodes.iter().copied()));
        let reason = format!("it is part of the cluster's {}", maintenance::work(self.cluster));
        let reason = if verb == "joining" { "its components are starting" } else { &reason };
        let fix = fix!["to follow the progress" => "muster describe cluster {name}"];
        let mut notice = Problem::new(Kind::InProgress, &name, &what, reason, fix).with_severity(Severity::Notice);
        let has_effects = !effects.is_empty();
        add_effects(&mut notice, effects);
        has_effects.then_some(notice)
    }

    /// Returns whether `condition` is a `NodesReady` condition that only repeats problems already
    /// reported for individual machines.
    fn is_about_machines(&self, (kind, condition): Unhealthy<'_>) -> bool {
        // A machine keeps its phase if its Node was deleted before the leader first observed it.
        let is_covered = |node: &Node| condition.reason != "NodeMissing" || node.phase() != Phase::Ready;
        let is_machine = |name: &String| self.nodes.iter().any(|node| node.name == *name && is_covered(node));
        kind == Type::NodesReady && !condition.nodes.is_empty() && condition.nodes.iter().all(is_machine)
    }

    /// Returns the condition in `all` that is the root cause of `effect`, by following
    /// [`Self::explains`] from each effect to its cause.
    fn root_cause<'a>(&self, all: &[Unhealthy<'a>], effect: Unhealthy<'a>) -> Unhealthy<'a> {
        let cause = all.iter().find(|cause| cause.0 != effect.0 && self.explains(**cause, effect));
        cause.map_or(effect, |cause| self.root_cause(all, *cause))
    }

    /// Returns whether the unhealthy condition `cause` accounts for the condition `effect` being
    /// unhealthy too.
    fn explains(&self, (cause, of_cause): Unhealthy<'_>, (effect, of_effect): Unhealthy<'_>) -> bool {
        if matches!(
            effect,
            Type::CertificatesValid | Type::EtcdDataIntact | Type::SnapshotRecent | Type::RestoreVerified
        ) || matches!(cause, Type::CertificatesValid | Type::RestoreVerified)
        {
            return false;
        } else if cause == Type::EtcdDataIntact {
            return true;
        }
        let is_api_down = || {
            let answering = self.cluster.api_server_versions.iter().filter(|(_, version)| !version.is_empty());
            answering
                .map(|(name, _)| name)
                .chain(self.planes.iter().map(|node| &node.name))
                .all(|name| of_cause.nodes.contains(name))
        };
        if of_effect.status() == Status::Unknown {
            return match cause {
                _ if of_cause.status() == Status::Unknown => cause < effect,
                Type::EtcdQuorum | Type::ApiAccess => true,
                Type::ApiServersReady => is_api_down(),
                _ => false,
            };
        }
        // A full disk or a lack of memory may cause other failures on its node, but does not follow from them.
        if effect == Type::NodeResourcesAvailable {
            return false;
        } else if effect == Type::PodSandboxesReady {
            // Its message quotes the kubelet's error, which no other condition does.
            return false;
        } else if effect == Type::AddonsReady && matches!(of_effect.reason.as_str(), "Failed" | "Degraded") {
            // The message names the object, which no other condition does.
            return false;
        }
        let reason = of_effect.reason.as_str();
        let is_on_same_nodes =
            !of_effect.nodes.is_empty() && of_effect.nodes.iter().all(|it| of_cause.nodes.contains(it));
        let is_no_answer = effect == Type::ApiAccess && matches!(reason, "Unreachable" | "Failing");
        let needs_api = is_no_answer || (effect > Type::ApiAccess && reason != "NotRunning");
        match cause {
            _ if of_cause.status() == Status::Unknown => false,
            Type::EndpointReady => is_no_answer || matches!(effect, Type::NodesReady | Type::DnsReady),
            _ if effect < cause => false,
            Type::VirtualIpReady => effect == Type::EndpointReady,
            Type::EtcdQuorum => needs_api || matches!(effect, Type::EtcdMembersReady | Type::ApiServersReady),
            Type::EtcdWritable => {
                matches!(
                    reason,
                    "NearQuota" | "NotReady" | "Failing" | "EndpointNotReady" | "LeaseExpired" | "NodeNotReady"
                )
            }
            Type::EtcdMembersReady => of_cause.reason == "MemberDown" && is_on_same_nodes,
            Type::ApiServersReady => is_on_same_nodes || reason == "EndpointNotReady" || (needs_api && is_api_down()),
            _ => false,
        }
    }

    /// Finds the machine problem that causes the condition, if any.
    fn causing_machine<'p>(&self, (kind, condition): Unhealthy<'_>, all: &'p mut [Problem]) -> Option<&'p mut Problem> {
        let is_unreachable = condition.status() == Status::Unknown
            || matches!(condition.reason.as_str(), "Unreachable" | "EndpointUnreachable");
        let named = |name: &String| self.planes.iter().copied().find(|node| node.name == *name);
        let causes: Vec<&Node> = match kind {
            // These are more severe than the loss of a machine, or persist after it returns.
            Type::CertificatesValid | Type::EtcdDataIntact | Type::SnapshotRecent | Type::RestoreVerified => {
                return None;
            }
            _ if matches!(condition.reason.as_str(), "QuorumLost" | "MemberWithoutNode") => return None,
            Type::EtcdWritable | Type::EtcdSpaceAvailable | Type::NodesReady | Type::NodeResourcesAvailable
                if !is_unreachable =>
            {
                return None;
            }
            Type::KubeletsReachable | Type::PodSandboxesReady if !is_unreachable => {
                let named = |node: &&&Node| condition.nodes.contains(&node.name);
                let ids = Vec::from_iter(self.nodes.iter().filter(named).map(|node| &node.id));
                let is_cause = |it: &&mut Problem| {
                    it.kind() == Kind::CheckFailing
                        && it.severity() == Severity::Broken
                        && ids.len() == condition.nodes.len()
                        && ids.iter().all(|id| it.nodes.contains(id))
                };
                return all.iter_mut().find(is_cause);
            }
            Type::DnsReady if !is_unreachable => {
                let has_ready_node = self.cluster.control_planes_ready + self.cluster.workers_ready > 0;
                let is_cause = |it: &&mut Problem| {
                    it.kind() <= Kind::NoNetworkPlugin
                        && (it.kind() != Kind::CheckFailing || it.severity() == Severity::Broken)
                        && self.nodes.iter().any(|node| it.nodes.contains(&node.id))
                };
                return all.iter_mut().filter(|_| !has_ready_node).find(is_cause);
            }
            _ if !condition.nodes.is_empty() => condition.nodes.iter().map(named).collect::<Option<_>>()?,
            _ if is_unreachable => self.planes.clone(),
            _ => return None,
        };
        let first = causes.first().filter(|_| causes.iter().all(|node| node.disconnected.is_some()))?;
        all.iter_mut().find(|problem| problem.kind() <= Kind::Disconnection && problem.nodes.contains(&first.id))
    }

    fn severity(&self, (kind, condition): Unhealthy<'_>) -> Severity {
        let since = condition.last_transition_time.as_ref();
        let is_within = |seconds| since.is_some() && self.known.since(since) < seconds;
        let is_draining = |node: &&Node| is_draining(node);
        let is_expected = match kind {
            _ if condition.status() == Status::Unknown => {
                is_within(UNKNOWN_GRACE_S) || self.is_caused_by_muster(condition)
            }
            // No snapshot attempt has failed; the servers may simply have been down.
            Type::SnapshotRecent => condition.reason == "Overdue",
            Type::DnsReady => {
                (condition.reason == "Starting" && is_within(ROLLOUT_GRACE_S))
                    || (is_within(DNS_DRAIN_GRACE_S) && self.nodes.iter().any(is_draining))
            }
            Type::AddonsReady if matches!(condition.reason.as_str(), "Failed" | "Degraded") => {
                is_within(ADDON_FAILURE_GRACE_S)
            }
            Type::AddonsReady => is_within(ROLLOUT_GRACE_S) || self.nodes.iter().any(is_draining),
            Type::VirtualIpReady => {
                let is_busy = |node: &&Node| self.is_restarting(node) || is_draining(node);
                matches!(condition.reason.as_str(), "Pending" | "NoHolder") && self.planes.iter().any(is_busy)
            }
            Type::EtcdWritable => false,
            _ => (kind.affects_control_plane() || kind == Type::ApiAccess) && self.is_caused_by_muster(condition),
        };
        if is_expected { Severity::Notice } else { Severity::Broken }
    }

    /// Returns whether `condition` is unhealthy because Muster is starting or restarting a control
    /// plane node.
    fn is_caused_by_muster(&self, condition: &Condition) -> bool {
        let busy: Vec<&String> = self.planes.iter().filter(|it| self.is_restarting(it)).map(|it| &it.name).collect();
        let planes = self.planes.len().max(self.cluster.api_server_versions.len());
        match condition.nodes.as_slice() {
            _ if busy.is_empty() => false,
            // A learner has no name until it starts.
            _ if planes == 1 || condition.reason == "LearnerNotPromoted" => true,
            [] => planes < HIGHLY_AVAILABLE_MIN,
            _ if condition.reason == "QuorumLost" && planes < HIGHLY_AVAILABLE_MIN => true,
            names => names.iter().all(|name| busy.contains(&name)),
        }
    }

    /// Returns whether Muster's work on this control plane node explains its conditions. They lag behind a restart, so
    /// the node still counts for a moment afterwards, unless the next one is already being restarted.
    fn is_restarting(&self, node: &Node) -> bool {
        let is_recent = |ended| self.known.since(Some(ended)) < i64::from(RESTART_GRACE_MS / 1000);
        self.is_at_work(node)
            || (node.connected
                && node.restarted.as_ref().is_some_and(is_recent)
                && !self.planes.iter().any(|plane| self.is_at_work(plane)))
    }

    /// Returns whether Muster is joining, rebooting or updating this control plane node, or
    /// renewing its certificates.
    fn is_at_work(&self, node: &Node) -> bool {
        let mut renewals = self.cluster.control_plane_certificates.iter();
        renewals.any(|plane| plane.node == node.id && plane.renewal() == Renewal::Running)
            || maintenance::is_rebooting(self.known, node)
            || (node.connected && show::step(node) == Step::Working)
            || is_joining(self.known, node)
    }

    /// Returns a problem if the node's agent reports a failed static Pod. Used until a cluster
    /// condition reflects the failure.
    fn static_pods(&self, node: &Node) -> Option<Problem> {
        let condition = show::find_condition(&node.conditions, NodeCondition::StaticPodsReady)?;
        let what = format!("on {}, {}", node.name, condition.message);
        let reason = format!("the agent reports that this control plane of {} does not work", node.cluster);
        let report = node.preflight.iter().flat_map(|report| report.stopped_pods.iter().chain(&report.unready_pods));
        let component = report.map(String::as_str).next().unwrap_or("COMPONENT");
        let fix = advice::inspect_pod(super::machines::argument(self.known, node), component);
        let problem = Problem::new(Kind::ControlPlaneDown, &node.name, &what, &reason, fix);
        let severity = if self.is_restarting(node) { Severity::Notice } else { Severity::Broken };
        (condition.status() == Status::False).then(|| Problem {
            severity: severity.into(),
            nodes: vec![node.id.clone()],
            ..problem
        })
    }
}

/// Checks whether the node is between the beginning of its drain and the end of its health gates.
fn is_draining(node: &Node) -> bool {
    matches!(show::step(node), Step::Draining | Step::Working | Step::Returning | Step::Uncordoning | Step::Verifying)
}

/// Returns whether the node is currently joining. A join that takes too long is reported
/// separately.
fn is_joining(known: &FleetView<'_>, node: &Node) -> bool {
    match node.phase() {
        Phase::Initialising | Phase::JoiningEtcd | Phase::Joining => node.connected,
        Phase::WaitingForNodeReady => {
            let is_new = matches!(node.health_problem(), HealthProblem::Healthy | HealthProblem::NoNetworkPlugin);
            is_new && node.connected && known.since(node.phase_since.as_ref()) < START_GRACE_S
        }
        _ => false,
    }
}

fn add_effects(problem: &mut Problem, effects: Vec<String>) {
    for effect in effects {
        if effect != problem.what && !problem.effects.contains(&effect) {
            problem.effects.push(effect);
        }
    }
}
