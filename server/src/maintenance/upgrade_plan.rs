//! Plans a Kubernetes upgrade: its steps with time estimates, warnings and blockers. The plan is a
//! pure function of the state, which includes the results of the upgrade preflight checks.

mod blockers;
mod warnings;

use muster_cluster::{
    maintenance::upgrade::Survey,
    release::{EtcdVerdict, Release, VersionNumbers},
};
use muster_state::{
    State,
    command::UpgradeCluster,
    record::{Cluster, Node, Pool, Role},
};

use super::cluster_version::version_of;

/// Maximum age of the preflight results used for a plan, in milliseconds. The limit leaves time for
/// a user to read and confirm the plan.
const SURVEY_MAX_AGE_MS: u64 = 15 * 60_000;
/// Maximum number of names listed in one message. The rest are only counted.
const NAMES_SHOWN: usize = 5;

// Time estimates in seconds. They are a few times the durations measured on test clusters without
// real workloads.
const FETCH_S: u32 = 120;
const SNAPSHOT_S: u32 = 20;
const ETCD_S: u32 = 40;
const CONTROL_PLANE_S: u32 = 60;
const KUBELET_S: u32 = 60;
const REBOOT_S: u32 = 300;

/// The plan of a Kubernetes upgrade.
#[derive(Debug, Default)]
pub struct UpgradePlan {
    /// The version of the oldest API server.
    pub from: String,
    /// The numbers of joined control planes and workers.
    pub machines: (u32, u32),
    /// The steps, each with its target version, description and estimated duration in seconds.
    pub steps: Vec<(String, String, u32)>,
    /// Warnings to read before starting the upgrade.
    pub warnings: Vec<String>,
    /// Blockers that prevent the upgrade from starting.
    pub blockers: Vec<String>,
}

/// The inputs of an upgrade plan.
struct Inputs<'a> {
    state: &'a State,
    cluster: &'a Cluster,
    request: &'a UpgradeCluster,
    /// The nodes that have joined.
    nodes: Vec<&'a Node>,
    survey: Option<Survey>,
    now_ms: u64,
}

/// Builds the plan for the upgrade `request` of `cluster`. `request.from` is ignored.
pub fn plan(state: &State, cluster: &Cluster, request: &UpgradeCluster, now_ms: u64) -> UpgradePlan {
    let nodes: Vec<&Node> = state.nodes_of(&cluster.id).filter(|node| node.has_joined()).collect();
    let survey = cluster.survey_since(now_ms.saturating_sub(SURVEY_MAX_AGE_MS));
    let inputs = Inputs { state, cluster, request, nodes, survey, now_ms };
    let oldest = inputs.control_planes().filter_map(version_of).min();
    let from = oldest.map_or_else(|| cluster.spec.kubernetes.version.clone(), |version| version.to_string());
    let planes = inputs.control_planes().count();
    UpgradePlan {
        machines: (count(planes), count(inputs.nodes.len() - planes)),
        steps: request.releases.iter().flat_map(|release| inputs.steps(release)).collect(),
        warnings: warnings::all(&inputs),
        blockers: blockers::all(&inputs, &from),
        from,
    }
}

fn count(len: usize) -> u32 {
    u32::try_from(len).unwrap_or(u32::MAX)
}

/// Formats names as `a, b and 3 more`. Returns `None` if there are none.
fn format_names(names: impl Iterator<Item = String>) -> Option<String> {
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

    fn last(&self) -> Option<VersionNumbers> {
        VersionNumbers::of(&self.request.releases.last()?.version)
    }

    fn etcd_verdict(&self, version: &str) -> Option<EtcdVerdict> {
        self.survey.as_ref().filter(|_| !self.cluster.spec.has_external_etcd()).map(|it| it.etcd_verdict(version))
    }

    /// Checks whether Muster has a record of the Node called `name`.
    fn is_managed_node(&self, name: &str) -> bool {
        muster_cluster::NodeName::parse(name).is_ok_and(|name| self.state.node_named(&self.cluster.id, &name).is_some())
    }

    fn steps(&self, release: &Release) -> Vec<(String, String, u32)> {
        let version = VersionNumbers::of(&release.version);
        let lacks =
            |node: &&Node| !node.runs_at_least(version) && (!node.upgrades_by_reboot() || version == self.last());
        let planes = count(self.control_planes().filter(lacks).count());
        let source = if release.files.is_empty() { "their own packages and registry" } else { "the named files" };
        let mut steps =
            vec![(format!("download binaries and images on all machines from {source}; no downtime"), FETCH_S)];
        if !self.request.no_snapshot && !self.cluster.spec.has_external_etcd() {
            steps.push(("take an etcd snapshot: it is the only way to roll back".to_owned(), SNAPSHOT_S));
        }
        let old = |release: &Release| match self.etcd_verdict(&release.version) {
            Some(EtcdVerdict::Old(members)) => Some((release.version.clone(), members)),
            _ => None,
        };
        if let Some((_, members)) = self.request.releases.iter().find_map(old).filter(|(it, _)| *it == release.version)
        {
            let text = format!("upgrade etcd to 3.5.26 on {}, one at a time: etcd 3.6 requires it", members.join(", "));
            steps.push((text, ETCD_S * count(members.len())));
        }
        if let Some(names) = format_names(self.control_planes().filter(lacks).map(Node::label)) {
            steps.push((format!("upgrade the control planes, one at a time: {names}"), CONTROL_PLANE_S * planes));
        }
        let mut kubelets = Vec::from_iter((planes > 0).then(|| "control planes one at a time".to_owned()));
        let mut seconds = KUBELET_S * planes;
        for pool in self.worker_pools() {
            let Some(others) = count(self.of_pool(pool).filter(lacks).count()).checked_sub(1) else { continue };
            let budget = pool.budget(count(self.of_pool(pool).count()));
            let then = if others == 0 { String::new() } else { format!(", then {others} with {budget} down at most") };
            kubelets.push(format!("pool {} 1 machine{then}", pool.name));
            let reboots = self.of_pool(pool).filter(lacks).any(|node| node.facts.ephemeral_state);
            seconds = seconds.max(if reboots { REBOOT_S } else { KUBELET_S } * (1 + others.div_ceil(budget)));
        }
        steps.push((format!("drain nodes and upgrade kubelets, in parallel: {}", kubelets.join("; ")), seconds));
        steps.into_iter().map(|(text, seconds)| (release.version.clone(), text, seconds)).collect()
    }
}
