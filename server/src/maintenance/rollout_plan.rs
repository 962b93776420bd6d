//! Plans a rollout: its steps with time estimates, warnings and blockers. The plan is a
//! pure function of the state, which includes the results of the upgrade preflight checks.

mod blockers;
mod configuration;
mod conversion;
#[cfg(test)]
mod tests;
mod warnings;

use muster_model::{
    enums::SoftwareSource,
    maintenance::upgrade::Inspection,
    release::{EtcdStep, EtcdVerdict, Release, VersionNumbers},
};
use muster_planner::estimate::{Estimate, Estimator};
use muster_proto::admin::v1::{Problem, problem::Kind, rollout_plan::Step};
use muster_state::{
    State,
    command::StartRollout,
    configuration::{Expected, Parts},
    maintenance::{history::TimedStep, record::Stage},
    record::{Cluster, Node, Pool, Role},
};

use super::cluster_version::version_of;
pub(crate) use warnings::blocked_drains;

/// Maximum age of the preflight results used for a plan, in milliseconds. The limit leaves time for
/// a user to read and confirm the plan.
const INSPECTION_MAX_AGE_MS: u64 = 15 * 60_000;
/// Maximum number of names listed in one message. The rest are only counted.
const NAMES_SHOWN: usize = 5;
/// What a step that changes the configuration has in place of a version.
const CONFIGURATION: &str = "config";

/// The plan of a rollout.
#[derive(Debug, Default)]
pub struct RolloutPlan {
    /// The version of the oldest API server.
    pub from: String,
    /// The cluster's name.
    pub cluster: String,
    /// The numbers of joined control planes and workers.
    pub machines: (u32, u32),
    /// The steps, in order.
    pub steps: Vec<Step>,
    /// The number of maintenance windows that the steps need. 0 if none applies to them.
    pub maintenance_windows: u32,
    /// Warnings to read before starting the rollout.
    pub warnings: Vec<Problem>,
    /// Blockers that prevent the rollout from starting.
    pub blockers: Vec<Problem>,
    /// YAML to add to the cluster file to preserve the manual changes (drift) that block the
    /// rollout.
    pub keep: String,
    /// Whether the rollout restarts a component or evicts Pods.
    pub disruptive: bool,
    /// Whether no new rollout is needed, because the same one is already running or nothing
    /// changes.
    pub unchanged: bool,
    /// Whether the rollout may start although the cluster cannot be inspected. It then repairs control
    /// planes, and makes no change that has not been planned before.
    pub is_repair: bool,
}

impl RolloutPlan {
    /// Removes the blocker of a cluster that has not been inspected.
    pub(crate) fn waive_inspection(&mut self) {
        self.blockers.retain(|blocker| blocker.kind() != Kind::NotInspected);
    }
}

/// Formats the blockers of a plan for the error of the request that they refuse.
pub fn refusal(blockers: &[Problem]) -> String {
    blockers.iter().map(ToString::to_string).collect::<Vec<_>>().join("; ")
}

/// Returns one warning for each check that any of `nodes` fails.
pub(crate) fn check_warnings<'a>(state: &State, nodes: impl Iterator<Item = &'a Node>) -> Vec<Problem> {
    muster_health::check_warnings(nodes.flat_map(|node| state.findings(node).into_iter().map(|it| (node.label(), it))))
}

/// The inputs of a rollout plan.
struct Inputs<'a> {
    state: &'a State,
    cluster: &'a Cluster,
    request: &'a StartRollout,
    /// The nodes that have joined.
    nodes: Vec<&'a Node>,
    inspection: Option<Inspection>,
    /// The numbers of the configuration versions to roll out before any Kubernetes upgrade.
    generations: Vec<u64>,
    /// The configuration that the nodes have after the rollout.
    expected: Expected<'a>,
    now_ms: u64,
}

/// Builds the plan for the rollout `request` of `cluster`. `request.from` is ignored.
pub fn plan(state: &State, cluster: &Cluster, request: &StartRollout, now_ms: u64) -> RolloutPlan {
    let nodes: Vec<&Node> = state.nodes_of(&cluster.id).filter(|node| node.has_joined()).collect();
    let inspection = cluster.inspection_since(now_ms.saturating_sub(INSPECTION_MAX_AGE_MS));
    let (generations, expected) =
        (request.generations(state, cluster), Expected::new(cluster, cluster.configuration.desired()));
    let inputs = Inputs { state, cluster, request, nodes, inspection, generations, expected, now_ms };
    let oldest = inputs.control_planes().filter_map(version_of).min();
    let from = oldest.map_or_else(|| cluster.spec.kubernetes.version.clone(), |version| version.to_string());
    let planes = inputs.control_planes().count();
    let machines = (count(planes), count(inputs.nodes.len() - planes));
    let has_version = || !inputs.nodes.is_empty() && inputs.nodes.iter().all(|node| inputs.runs_exactly_last(node));
    let is_done = inputs.generations.is_empty() && (request.releases.is_empty() || has_version());
    if is_done || request.is_running(cluster) {
        return RolloutPlan {
            from,
            cluster: cluster.spec.name.clone(),
            machines,
            unchanged: true,
            ..RolloutPlan::default()
        };
    }
    let repaired = format_names(inputs.control_planes().filter(|node| inputs.repairs(node)).map(Node::label));
    let repair = |names| format!("return the components that are down to the files that Muster last applied: {names}");
    let restart = inputs.estimator().batch(TimedStep::Configuration(Stage::ControlPlanes));
    let mut steps = Vec::from_iter(repaired.as_ref().map(|names| step(CONFIGURATION, repair(names), restart)));
    steps.extend(conversion::steps(&inputs).unwrap_or_else(|| configuration::steps(&inputs)));
    steps.extend(request.releases.iter().flat_map(|release| inputs.steps(release)));
    let mut plan = RolloutPlan { from, cluster: cluster.spec.name.clone(), machines, steps, ..RolloutPlan::default() };
    plan.is_repair = repaired.is_some() && inputs.adds_no_change();
    plan.disruptive = !request.releases.is_empty()
        || repaired.is_some()
        || configuration::restarts_proxy(&inputs)
        || inputs.nodes.iter().any(|node| inputs.updates(node).any());
    plan.blockers
        .extend(request.check(state, cluster).err().map(|refusal| Problem::of(Kind::Conflict, refusal.to_string())));
    if plan.disruptive && !request.options.ignores_window {
        plan.maintenance_windows = cluster.spec.maintenance_windows_for(seconds(&plan.steps), state.wall_ms(now_ms));
    }
    if plan.disruptive {
        plan.warnings = warnings::all(&inputs, &plan.from);
        plan.blockers.extend(blockers::all(&inputs, &plan.from));
        if plan.is_repair {
            plan.waive_inspection();
        }
        configuration::check_drift(&inputs, &mut plan);
        configuration::check_kubelet_overrides(&inputs, &mut plan);
        configuration::check_sysctl_overrides(&inputs, &mut plan);
        configuration::check_ignored_registries(&inputs, &mut plan);
        configuration::check_nodes_ahead(&inputs, &mut plan);
        conversion::check(&inputs, &mut plan);
    }
    plan
}

/// Creates a step of a plan that leads to `version`.
pub(crate) fn step(version: &str, text: String, estimate: Estimate) -> Step {
    Step { version: version.to_owned(), text, seconds: estimate.seconds(), guess: estimate.is_guess }
}

/// Returns the estimated duration of all `steps`, in seconds.
pub(crate) fn seconds(steps: &[Step]) -> u32 {
    steps.iter().fold(0, |sum, step| sum.saturating_add(step.seconds))
}

fn count(len: usize) -> u32 {
    u32::try_from(len).unwrap_or(u32::MAX)
}

/// Formats names as `a, b and 3 more`. Returns `None` if there are none.
pub(crate) fn format_names(names: impl Iterator<Item = String>) -> Option<String> {
    let mut names: Vec<String> = names.collect();
    names.sort();
    let more = names.split_off(names.len().min(NAMES_SHOWN)).len();
    let more = if more == 0 { String::new() } else { format!(" and {more} more") };
    (!names.is_empty()).then(|| names.join(", ") + &more)
}

impl<'a> Inputs<'a> {
    fn control_planes(&self) -> impl Iterator<Item = &'a Node> {
        self.nodes.iter().copied().filter(|node| node.is_control_plane())
    }

    fn of_pool(&self, pool: &Pool) -> impl Iterator<Item = &'a Node> {
        self.nodes.iter().copied().filter(|node| node.placement().is_some_and(|placement| placement.pool == pool.name))
    }

    fn worker_pools(&self) -> impl Iterator<Item = &'a Pool> + use<'a> {
        self.cluster.spec.pools.iter().filter(|pool| pool.role == Role::Worker)
    }

    /// Returns whether the rollout updates the control plane of `node`, its kubelet, or both.
    fn updates(&self, node: &Node) -> Parts {
        let configured = self.configures(node);
        let upgrades = self.last().is_some() && !node.runs_at_least(self.last());
        Parts {
            control_plane: configured.control_plane || (upgrades && node.is_control_plane()),
            kubelet: configured.kubelet || upgrades,
            ..configured
        }
    }

    /// Returns whether the rollout changes the settings of the control plane of `node`, of its
    /// kubelet, or both. Ignores version upgrades.
    fn configures(&self, node: &Node) -> Parts {
        let outdated = self.expected.outdated(node, self.request.options.overwrite_drift);
        if self.cluster.configuration.conversion.is_some() {
            // Its kubelets restart without a drain, and replace the files that override their settings.
            return Parts { control_plane: node.is_control_plane(), kubelet: false, host: false, ..outdated };
        }
        if self.generations.is_empty() { Parts::default() } else { outdated }
    }

    /// Checks whether the rollout first repairs the control plane `node`.
    fn repairs(&self, node: &Node) -> bool {
        self.request.options.overwrite_drift && node.attached.is_some() && node.may_need_repair(self.cluster)
    }

    /// Checks whether the request gives no node a version or settings that were not requested before.
    fn adds_no_change(&self) -> bool {
        let stored = self.state.clusters.get(&self.cluster.id).map(|it| &it.configuration.desired().settings);
        self.request.releases.is_empty()
            && (stored == Some(&self.cluster.configuration.desired().settings)
                || !self.nodes.iter().any(|node| self.expected.outdated(node, false).any()))
    }

    /// Returns the clause that a step with drains gets in a cluster with a `maintenanceDomain`.
    fn domain_limit(&self) -> String {
        let key = &self.cluster.spec.maintenance_domain;
        if key.is_empty() { String::new() } else { format!(", one {key} at a time") }
    }

    /// Checks whether the rollout drains `node`.
    fn drains(&self, node: &Node) -> bool {
        self.updates(node).kubelet
    }

    /// Checks whether the rollout changes the control plane, or the ConfigMap that describes it.
    fn changes_control_plane(&self) -> bool {
        !self.request.releases.is_empty()
            || configuration::changes_static_pods(self)
            || configuration::changes_endpoint(self)
            || self.control_planes().any(|node| self.updates(node).control_plane)
    }

    fn runs_exactly_last(&self, node: &Node) -> bool {
        let version = version_of(node).and_then(|version| VersionNumbers::of(&version.to_string()));
        node.runs_at_least(self.last()) && version <= self.last()
    }

    fn last(&self) -> Option<VersionNumbers> {
        VersionNumbers::of(&self.request.releases.last()?.version)
    }

    fn etcd_verdict(&self, version: &str) -> Option<EtcdVerdict> {
        self.inspection.as_ref().filter(|_| !self.cluster.spec.has_external_etcd()).map(|it| it.etcd_verdict(version))
    }

    /// Checks whether the Node called `name` has joined through Muster or was adopted.
    fn is_managed_node(&self, name: &str) -> bool {
        muster_model::NodeName::parse(name)
            .is_ok_and(|name| self.state.node_named(&self.cluster.id, &name).is_some_and(Node::has_joined))
    }

    /// Checks whether the rollout installs `release` on `node`. A diskless worker gets only the last.
    fn lacks(&self, node: &Node, release: &Release) -> bool {
        let version = VersionNumbers::of(&release.version);
        !node.runs_at_least(version) && (!node.upgrades_by_reboot() || version == self.last())
    }

    /// Names the sources of the binaries and images of `release`.
    fn source(&self, release: &Release) -> &'static str {
        let has_bundle = |pool: &Pool| pool.install.software == Some(SoftwareSource::Bundle);
        match &self.cluster.spec.pools {
            _ if !release.files.is_empty() => "the listed files",
            pools if pools.iter().all(has_bundle) => "the uploaded bundle",
            pools if pools.iter().any(has_bundle) => "the uploaded bundle, or package repositories and registries",
            _ => "package repositories and registries",
        }
    }

    /// Returns the clause that a step gets if it includes a trial start on a control plane that `is_updated`.
    fn trial_start(&self, is_updated: impl Fn(&Node) -> bool) -> String {
        let host = self.state.trial_start_host(self.cluster, &self.request.options, is_updated, self.now_ms);
        host.map(|node| format!(", with a trial start of the new API server on {}", node.label())).unwrap_or_default()
    }

    fn estimator(&self) -> Estimator<'a> {
        Estimator::new(self.state, self.cluster)
    }

    fn steps(&self, release: &Release) -> Vec<Step> {
        let lacks = |node: &&Node| self.lacks(node, release);
        let estimate = |stage| self.estimator().step(TimedStep::Upgrade(stage), |node| lacks(&node));
        let trial = self.trial_start(|node| self.lacks(node, release));
        let download = format!("download binaries and images from {}{trial}; no downtime", self.source(release));
        let mut steps = vec![(download, estimate(Stage::Check) + estimate(Stage::Prepare))];
        if !self.request.options.no_snapshot {
            steps
                .push(("take an etcd snapshot: it is the only way to roll back".to_owned(), estimate(Stage::Snapshot)));
        }
        let old = |release: &Release| match self.etcd_verdict(&release.version) {
            Some(EtcdVerdict::Old(members)) => Some((release.version.clone(), members)),
            _ => None,
        };
        if let Some((_, members)) = self.request.releases.iter().find_map(old).filter(|(it, _)| *it == release.version)
            && let Some(EtcdStep { installs, minimum }) = EtcdStep::before(&release.version)
        {
            let names = members.join(", ");
            let text = format!("upgrade etcd to {minimum} on {names}, one at a time: etcd {installs} requires it");
            let is_old = |node: &Node| members.contains(&node.label());
            steps.push((text, self.estimator().step(TimedStep::Upgrade(Stage::Etcd), is_old)));
        }
        let planes = format_names(self.control_planes().filter(lacks).map(Node::label));
        if let Some(names) = &planes {
            let text = format!("upgrade the control planes, one at a time: {names}");
            steps.push((text, estimate(Stage::ControlPlanes) + estimate(Stage::Settings)));
        }
        let mut kubelets = Vec::from_iter(planes.map(|_| "control planes one at a time".to_owned()));
        for pool in self.worker_pools() {
            let Some(others) = count(self.of_pool(pool).filter(lacks).count()).checked_sub(1) else { continue };
            let takes_turns = pool.health_gate.has_objects() && !self.request.options.skips_object_gates;
            let budget = if takes_turns { 1 } else { pool.budget(count(self.of_pool(pool).count())) };
            let then = if others == 0 { String::new() } else { format!(", then {others} more, {budget} at a time") };
            kubelets.push(format!("pool {} (1 machine{then})", pool.name));
        }
        steps.push((
            format!("drain nodes and upgrade kubelets{}, in parallel: {}", self.domain_limit(), kubelets.join("; ")),
            estimate(Stage::Kubelets),
        ));
        steps.into_iter().map(|(text, estimate)| step(&release.version, text, estimate)).collect()
    }
}
