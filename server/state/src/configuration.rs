//! Compares the configuration that nodes report with their cluster's configuration generations
//! (numbered versions of its settings). The [`maintenance`](crate::maintenance) module rolls
//! generations out.

pub(crate) mod commands;
pub(crate) mod messages;
pub mod record;

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
};

use muster_model::{
    condition::ConditionStatus::{False, True, Unknown},
    configuration::{
        NodeConfiguration, Settings,
        difference::{Component, Difference},
        encryption::Encryption,
        endpoint,
    },
};

use crate::{
    ClusterId, State,
    conflict::{NewWork, OpenWork},
    maintenance::record::{Publication, Stage},
    message::{Message, msg},
    record::{Cluster, Condition, Generation, Node, Pool},
};

/// The parts of a node's configuration that need an update.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "the parts are independent")]
pub struct Parts {
    /// The static Pods and their certificates.
    pub control_plane: bool,
    /// The kubelet.
    pub kubelet: bool,
    /// The kubeconfigs, because one names a former control plane endpoint.
    pub kubeconfigs: bool,
    /// The host settings.
    pub host: bool,
}

impl Parts {
    /// Checks whether any part of the node needs an update.
    pub fn any(self) -> bool {
        self.host || self.restarts_components()
    }

    /// Checks whether a component of Kubernetes needs an update.
    pub fn restarts_components(self) -> bool {
        self.control_plane || self.kubelet || self.kubeconfigs
    }
}

/// The expected node configuration for each pool, at one version (generation) of the cluster's
/// settings. It is computed once per pool, because computing its digests for every node is too
/// expensive.
pub struct Expected<'a> {
    cluster: &'a Cluster,
    /// The configurations by pool name.
    pools: BTreeMap<&'a str, NodeConfiguration>,
    /// The digests of the pools' host settings, by pool name.
    hosts: BTreeMap<&'a str, String>,
    settings: &'a Settings,
}

impl<'a> Expected<'a> {
    /// Computes the configurations of all pools of `cluster` at `generation`.
    pub fn new(cluster: &'a Cluster, generation: &'a Generation) -> Self {
        let of_pool = |pool: &'a Pool| (pool.name.as_str(), generation.settings.for_node(generation.number, pool));
        let pools = cluster.spec.pools.iter().map(of_pool).collect();
        let settings = &generation.settings;
        let hosts = cluster.spec.pools.iter().map(|pool| (pool.name.as_str(), settings.host_digest(&pool.name, "")));
        Self { cluster, pools, hosts: hosts.collect(), settings }
    }

    fn has_host_settings(&self, node: &Node) -> bool {
        let Some((place, report)) = node.placement().zip(node.preflight.as_ref()) else { return true };
        if self.settings.has_own_host_settings(place.name.as_str()) {
            return self.cluster.has_host_settings(node, self.settings);
        }
        let of_pool = self.cluster.target_pool(node).and_then(|pool| self.hosts.get(pool.name.as_str()));
        of_pool.is_some_and(|it| self.settings.digest_with_address(it, place.name.as_str()) == report.host_digest)
    }

    fn get(&self, node: &Node) -> Option<&NodeConfiguration> {
        self.pools.get(self.cluster.target_pool(node)?.name.as_str())
    }

    /// Returns which parts of a joined node (control plane, kubelet) differ from the expected
    /// configuration. If `overwrite_drift` is set, also includes parts that were changed locally on
    /// the node.
    pub fn outdated(&self, node: &Node, overwrite_drift: bool) -> Parts {
        let Some((expected, report)) = self.get(node).zip(node.preflight.as_ref()).filter(|_| node.has_joined()) else {
            return Parts::default();
        };
        let drift = || report.drift.iter().filter(|_| overwrite_drift);
        let has_drift =
            |kubelet| drift().any(|it| it.component != Component::Host && self.is_of_kubelet(node, it) == kubelet);
        Parts {
            control_plane: node.is_control_plane()
                && (report.control_plane_digest != expected.control_plane.digest || has_drift(false)),
            // A node that moves to another pool is drained, even if it keeps its settings.
            kubelet: report.kubelet_digest != expected.kubelet.digest
                || has_drift(true)
                || self.cluster.destination_of(node).is_some(),
            kubeconfigs: node.uses_any(&self.settings.former_endpoints),
            host: !self.has_host_settings(node) || drift().any(|it| it.component == Component::Host),
        }
    }

    /// Checks whether a local change on `node` concerns its kubelet rather than its control plane.
    pub fn is_of_kubelet(&self, node: &Node, difference: &Difference) -> bool {
        let is_kubelet_file = || self.get(node).is_some_and(|it| it.kubelet.files.contains(&difference.name));
        difference.component == Component::Kubelet || (difference.component == Component::File && is_kubelet_file())
    }
}

/// The configuration digests of pools, by cluster, pool and generation. Each is computed on first
/// use and never updated, so keep this only for one pass over some nodes.
#[derive(Default)]
pub struct Digests(BTreeMap<(ClusterId, String, u64), Option<NodeConfiguration>>);

impl Digests {
    /// Returns [`Cluster::generation_of`], without hashing a pool's configuration again.
    pub fn generation_of(&mut self, cluster: &Cluster, node: &Node) -> u64 {
        let Some(report) = node.preflight.as_ref().filter(|_| node.reported_generation() > 0) else { return 0 };
        let Some(pool) = cluster.target_pool(node) else { return report.generation };
        let runs = |generation: &&Generation| {
            let entry = self.0.entry((cluster.id.clone(), pool.name.clone(), generation.number));
            entry.or_insert_with(|| cluster.configuration_of(node, generation)).as_ref().is_some_and(|it| {
                it.control_plane.digest == report.control_plane_digest && it.kubelet.digest == report.kubelet_digest
            }) && !node.uses_any(&generation.settings.former_endpoints)
                && cluster.has_host_settings(node, &generation.settings)
        };
        cluster.configuration.generations().filter(runs).last().map_or(report.generation, |it| it.number)
    }
}

impl Node {
    /// Returns the configuration drift (changes made on the machine, outside Muster) that a joined
    /// node's agent reports.
    pub fn local_changes(&self) -> &[Difference] {
        self.preflight.as_ref().filter(|_| self.has_joined()).map_or(&[], |report| &report.drift)
    }

    /// Returns the API servers that a joined node's kubeconfigs name, each as `HOST:PORT`.
    pub fn api_endpoints(&self) -> &[String] {
        self.preflight.as_ref().filter(|_| self.has_joined()).map_or(&[], |report| &report.api_endpoints)
    }

    fn uses_any(&self, endpoints: &BTreeSet<String>) -> bool {
        self.api_endpoints().iter().any(|endpoint| endpoints.contains(endpoint))
    }

    /// Returns the newest generation that a joined node reports to have applied, or 0.
    pub fn reported_generation(&self) -> u64 {
        self.preflight.as_ref().filter(|_| self.has_joined()).map_or(0, |report| report.generation)
    }
}

impl Cluster {
    /// Returns the control plane endpoint that the cluster uses now, as `HOST:PORT`. It differs from
    /// the spec's until a change has been rolled out.
    pub fn endpoint(&self) -> &str {
        if self.initialised { &self.configuration.published.settings.endpoint } else { &self.spec.kubernetes.endpoint }
    }

    /// Returns the host of [`Self::endpoint`], without the brackets of an IPv6 address.
    pub fn endpoint_host(&self) -> &str {
        endpoint::host(self.endpoint())
    }

    /// Returns the hosts of the desired, current and former control plane endpoints. The API
    /// servers' certificates may have all of them.
    pub fn endpoint_hosts(&self) -> BTreeSet<&str> {
        let settings = self.configuration.generations().map(|generation| &generation.settings);
        let endpoints = settings.flat_map(|it| it.former_endpoints.iter().chain([&it.endpoint]));
        endpoints.chain([&self.spec.kubernetes.endpoint]).map(|it| endpoint::host(it)).collect()
    }

    /// Returns the virtual IPs that must be up: the spec's, and any that nodes may use until a
    /// change of the endpoint has been rolled out.
    pub fn virtual_ips(&self) -> BTreeSet<IpAddr> {
        let in_use = self.configuration.generations().filter(|it| self.initialised && it.started);
        let all = in_use.map(|it| &it.settings.virtual_ip).chain([&self.spec.kubernetes.virtual_ip]);
        all.filter_map(|address| address.parse().ok()).collect()
    }

    /// Checks whether `node` reports the host settings that it has in `settings`.
    pub(crate) fn has_host_settings(&self, node: &Node, settings: &Settings) -> bool {
        let Some((place, report)) = node.placement().zip(node.preflight.as_ref()) else { return false };
        let pool = self.destination_of(node).map_or(&place.pool, |pool| &pool.name);
        if self.awaits_os_install(node) {
            return report.host_digest == settings.for_host(pool, place.name.as_str(), &[]).before_os_install().1;
        }
        report.host_digest == settings.host_digest(pool, place.name.as_str())
    }

    /// Checks whether `node` runs from memory only until it has installed its pool's OS image. Of its host
    /// settings, such a machine gets only the network.
    pub fn awaits_os_install(&self, node: &Node) -> bool {
        let has_image = || self.pool_of(node).is_some_and(|pool| !pool.install.os_image.is_empty());
        node.facts.runs_from_memory && !node.simulated && node.steps.is_empty() && has_image()
    }

    /// Returns the configuration of `node` at `generation`, or `None` if the node has no pool.
    pub fn configuration_of(&self, node: &Node, generation: &Generation) -> Option<NodeConfiguration> {
        let configuration = generation.settings.for_node(generation.number, self.target_pool(node)?);
        Some(NodeConfiguration { node_name: node.label(), ..configuration })
    }

    /// Returns the generation whose host settings a joining machine gets: the newest that the nodes
    /// have accepted. Older ones may hold passwords that no longer work. During a recovery no node can
    /// try them first, so it is the newest of all.
    pub fn generation_for_new_hosts(&self) -> &Generation {
        let configuration = &self.configuration;
        if configuration.is_deferred || self.has_running_restore() {
            return configuration.desired();
        }
        let rolling = self.rolling_generation().filter(|_| self.maintenance.stage() > Some(Stage::Hosts));
        // A restore returns etcd to an earlier generation, but not the hosts.
        let before_restore = || configuration.generations().filter(|it| it.started && configuration.rolled_back).last();
        rolling.or_else(before_restore).unwrap_or(&configuration.published)
    }

    /// Checks whether new host settings are stored without a rollout, because a restore is replacing the
    /// control planes or the API is unavailable.
    pub fn defers_rollouts(&self) -> bool {
        self.initialised && (NewWork::Rollout.is_held_by(OpenWork::Restore, self) || !self.is_connected())
    }

    /// Returns the kubeadm patches directory of `node`, according to the last configuration that
    /// was fully rolled out. Empty if the node has none.
    pub fn patches_of(&self, node: &Node) -> String {
        let pool = node.placement().and_then(|place| self.spec.pool(&place.pool));
        pool.map(|pool| self.configuration.published.settings.local(pool).patches).unwrap_or_default()
    }

    /// Returns the number of the newest configuration generation that matches what `node` runs, or
    /// 0 if the node has reported none. A later generation also matches if it changed none of this
    /// node's settings.
    pub fn generation_of(&self, node: &Node) -> u64 {
        Digests::default().generation_of(self, node)
    }

    /// Returns the `ConfigurationApplied` condition of a joined node that runs `generation`.
    pub(crate) fn node_configuration_condition(&self, generation: u64) -> Condition {
        match (generation, self.configuration.desired().number) {
            (0, _) => Condition::new(Unknown, "NotReported", "the agent has not reported its configuration"),
            (runs, desired) if runs == desired => Condition::new(True, "Applied", format!("generation {runs}")),
            (runs, desired) => Condition::new(False, "Outdated", format!("generation {runs} instead of {desired}")),
        }
    }
}

/// Returns why the published generation, which joining nodes get, does not fit the running control
/// plane `node`.
pub(crate) fn why_joins_differ(cluster: &Cluster, node: &Node) -> Option<Message> {
    let report = node.preflight.as_ref().filter(|_| node.has_joined() && !node.has_left() && node.locked.is_none())?;
    let configuration = &cluster.configuration;
    if report.generation > configuration.desired().number {
        return Some(msg::records_older_than_cluster(&node.label()));
    }
    let published = Encryption::from_fingerprints(configuration.published.encryption_keys.as_ref()?)?;
    if !node.has_verified_key() {
        return Some(msg::encryption_keys_unknown(&node.label()));
    }
    let restore = cluster.restore.as_ref().filter(|restore| restore.is_running());
    let unused = restore.and_then(|restore| restore.unused_keys.as_deref()).unwrap_or_default();
    report.encryption()?.check_change(&published, unused).is_err().then(|| msg::encryption_keys_differ(&node.label()))
}

/// Returns the `Drifted` condition of a joined node, or `None` if it has no local changes.
pub(crate) fn node_drift_condition(node: &Node) -> Option<Condition> {
    let report = node.preflight.as_ref()?;
    if report.drift.is_empty() {
        return (!report.drift_error.is_empty()).then(|| Condition::new(Unknown, "CheckFailed", &report.drift_error));
    }
    let all: Vec<String> = report.drift.iter().map(Difference::to_string).collect();
    Some(Condition::new(True, "LocalChanges", all.join("; ")))
}

impl Cluster {
    /// Returns why the cluster cannot have a second control plane, if it has no `controlPlaneEndpoint`.
    pub fn why_endpoint_is_needed(&self) -> Option<Message> {
        self.configuration.lacks_endpoint.then(msg::no_control_plane_endpoint)
    }

    /// Returns the generation that the running rollout applies now, if any.
    pub fn rolling_generation(&self) -> Option<&Generation> {
        self.configuration.generation(self.maintenance.running()?.generation()?)
    }
}

impl State {
    /// Returns the nodes that run a generation which, according to the records, was never rolled out.
    /// The records then come from a backup, or a copy of a server's data, that is older than the cluster.
    pub fn nodes_ahead<'a>(&'a self, cluster: &'a Cluster) -> impl Iterator<Item = &'a Node> + use<'a> {
        self.nodes_of(&cluster.id).filter(Self::is_ahead(cluster))
    }

    /// Checks whether [`Self::nodes_ahead`] has any node, without reading all nodes.
    pub fn has_node_ahead(&self, cluster: &Cluster) -> bool {
        let mut nodes = self.active_nodes_of(&cluster.id).chain(self.steady_sample(&cluster.id, |_| 1));
        nodes.any(|node| Self::is_ahead(cluster)(&node))
    }

    fn is_ahead(cluster: &Cluster) -> impl Fn(&&Node) -> bool + use<> {
        let configuration = &cluster.configuration;
        let newest = configuration.pending.first().unwrap_or(&configuration.published).number;
        move |node| node.reported_generation() > newest && node.locked.is_none()
    }

    /// Returns why no new control plane may begin its join now, if a rollout or the configuration that
    /// it would get is the reason.
    pub fn why_control_planes_wait(&self, cluster: &Cluster) -> Option<Message> {
        let record = &cluster.maintenance;
        // A rollout that has been published ends within seconds, unless a join holds it up.
        let is_ending = !record.paused && record.publication() == Some(&Publication::Done);
        // Otherwise each remaining pass would stop the only API server.
        let is_rejoin = cluster.has_running_restore() && cluster.rolling_rotation().is_none();
        let rotation = cluster.unfinished_rotation().filter(|_| !is_rejoin);
        if cluster.restore.as_ref().is_some_and(|restore| restore.holds_joins) {
            Some(msg::restore_holds_joins(&cluster.spec.name))
        } else if let Some(why) = rotation.or_else(|| self.why_keys_are_stale(cluster)) {
            Some(why)
        } else if cluster.configuration.is_changing_endpoint() {
            Some(msg::waiting_for_endpoint(&cluster.spec.kubernetes.endpoint))
        } else if let Some(why) = cluster.why_endpoint_is_needed().or_else(|| cluster.why_learner_lacks_space()) {
            Some(why)
        } else if is_ending || (record.changes_control_planes() && !self.awaits_other_clusters(cluster)) {
            Some(msg::waiting_for_upgrade())
        } else {
            self.control_planes(&cluster.id).find_map(|node| why_joins_differ(cluster, node))
        }
    }

    /// Returns the joined nodes whose reported configuration differs from `generation`.
    fn outdated_nodes<'a>(
        &'a self,
        cluster: &'a Cluster,
        generation: &'a Generation,
    ) -> impl Iterator<Item = &'a Node> + use<'a> {
        let expected = Expected::new(cluster, generation);
        let reported = self.nodes_of(&cluster.id).filter(|node| node.reported_generation() > 0);
        reported.filter(move |node| expected.outdated(node, false).any())
    }

    /// Returns the numbers of the configuration generations that a new rollout of `cluster` must
    /// apply, in order.
    pub fn generations_due(&self, cluster: &Cluster, overwrite_drift: bool) -> Vec<u64> {
        let configuration = &cluster.configuration;
        if !configuration.pending.is_empty() {
            return configuration.pending.iter().map(|generation| generation.number).collect();
        }
        let has_drift = || {
            configuration.config_map_drift.iter().any(|it| !it.component.is_workload())
                || self
                    .nodes_of(&cluster.id)
                    .any(|node| !node.local_changes().is_empty() || node.may_need_repair(cluster))
        };
        let is_due = self.outdated_nodes(cluster, &configuration.published).next().is_some();
        Vec::from_iter((is_due || (overwrite_drift && has_drift())).then_some(configuration.published.number))
    }

    /// Checks whether the cluster's newest configuration can take effect without a rollout, because
    /// it changes neither a kubeadm ConfigMap nor a joined node.
    pub fn changes_nothing_running(&self, cluster: &Cluster) -> bool {
        let configuration = &cluster.configuration;
        let (old, new) = (&configuration.published.settings, &configuration.desired().settings);
        let expected = Expected::new(cluster, configuration.desired());
        !cluster.initialised
            || (configuration.superseded.is_empty()
                && cluster.maintenance.running().and_then(|rollout| rollout.generation()).is_none()
                && (&old.cluster, &old.kubelet, &old.proxy) == (&new.cluster, &new.kubelet, &new.proxy)
                && old.endpoint == new.endpoint
                && !self.nodes_of(&cluster.id).any(|node| expected.outdated(node, false).any()))
    }

    /// Checks whether a rollout of the pending generations would apply nothing but host settings. Any other
    /// deferred rollout needs a user, who has not seen its plan.
    fn changes_only_hosts(&self, cluster: &Cluster) -> bool {
        let (configuration, desired) = (&cluster.configuration, cluster.configuration.desired());
        let expected = Expected::new(cluster, desired);
        !configuration.rolled_back
            && configuration.generations().all(|it| it.settings.equals_except_host(&desired.settings))
            && !self.nodes_of(&cluster.id).any(|node| expected.outdated(node, false).restarts_components())
    }

    /// Checks whether Muster should start a rollout automatically, because new host settings were deferred,
    /// or a node lacks the last configuration that was rolled out. The latter happens, for example, if the
    /// node joined during that rollout.
    pub fn has_missed_generation(&self, cluster: &Cluster) -> bool {
        let (configuration, last) = (&cluster.configuration, cluster.maintenance.rollout.as_ref());
        if !NewWork::AutomaticRollout.may_start(cluster, None) || self.nodes_ahead(cluster).next().is_some() {
            return false;
        } else if configuration.is_deferred {
            return cluster.is_connected() && !cluster.has_running_restore() && self.changes_only_hosts(cluster);
        } else if !configuration.pending.is_empty() || last.is_some_and(|last| last.cancelled) {
            return false;
        }
        // Repeating an update that had no effect would drain the node again and again.
        let is_exempt = |node: &Node| {
            let own = &node.maintenance;
            let was_updated = own.done.iter().any(|kind| !kind.prepares_update());
            last.is_some_and(|last| own.skipped_in == last.number || (own.run >= last.number && was_updated))
        };
        self.outdated_nodes(cluster, &configuration.published).any(|node| node.attached.is_some() && !is_exempt(node))
    }

    /// Returns the cluster's `ConfigurationApplied` condition.
    pub fn configuration_condition(&self, cluster: &Cluster) -> Condition {
        let (desired, record) = (cluster.configuration.desired(), &cluster.maintenance);
        let number = desired.number;
        if let Some(newest) = self.nodes_ahead(cluster).map(Node::reported_generation).max() {
            let message = format!("nodes run generation {newest}, of whose rollout Muster has no record");
            return Condition::new(False, "NodesAhead", message).on_nodes(self.nodes_ahead(cluster).map(Node::label));
        } else if let Some(rollout) = record.running() {
            let what = match rollout.generation() {
                Some(_) => format!("generation {number}"),
                None => rollout.target().to_string(),
            };
            let condition = if self.has_failed_rollout(cluster) {
                Condition::new(False, "RolloutStopped", format!("the rollout of {what} has stopped"))
            } else {
                Condition::new(False, "RollingOut", format!("{what} is being rolled out"))
            };
            return Condition { since_ms: rollout.began_ms, ..condition };
        }
        let since_ms = record.rollout.as_ref().map_or(cluster.created_ms, |last| last.ended_ms);
        let mut outdated = self.outdated_nodes(cluster, desired).map(Node::label).peekable();
        let silent = || self.nodes_of(&cluster.id).filter(|node| node.has_joined() && node.reported_generation() == 0);
        let condition = if cluster.configuration.rolled_back {
            let restored = cluster.configuration.published.number;
            Condition::new(False, "Restored", format!("a restore returned the cluster to generation {restored}"))
        } else if cluster.configuration.conversion.is_some() {
            Condition::new(False, "ConversionCancelled", "the conversion to kubeadm's layout was cancelled")
        } else if cluster.configuration.is_deferred {
            self.deferred_condition(cluster)
        } else if !cluster.configuration.pending.is_empty() {
            Condition::new(False, "RolloutCancelled", format!("the rollout of generation {number} was cancelled"))
        } else if outdated.peek().is_some() {
            let mut message = format!("some nodes lack generation {number}");
            // No automatic rollout follows for such a node.
            let is_outdated = |(node, _): &(&Node, Message)| cluster.generation_of(node) < number;
            if let Some((node, why)) = self.left_behind(cluster).into_iter().find(is_outdated) {
                let message = format!("{message}, because its rollout left {} behind: {why}", node.label());
                return Condition { since_ms, ..Condition::new(False, "NodesLeftBehind", message).on_nodes(outdated) };
            } else if !record.automatic_blocker.is_empty() {
                message = format!("{message}, and their update is blocked: {}", record.automatic_blocker);
            }
            Condition::new(False, "NodesOutdated", message).on_nodes(outdated)
        } else if let Some(joined_ms) = silent().filter_map(|node| node.timeline.last()).map(|it| it.at_ms).max() {
            let condition = Condition::new(Unknown, "NotReported", "some agents have not reported their configuration");
            return Condition { since_ms: joined_ms, ..condition.on_nodes(silent().map(Node::label)) };
        } else {
            Condition::new(True, "Applied", format!("generation {number}"))
        };
        Condition { since_ms, ..condition }
    }

    /// Returns the `ConfigurationApplied` condition of a cluster whose rollout is deferred.
    fn deferred_condition(&self, cluster: &Cluster) -> Condition {
        let rollout = format!("the rollout of generation {}", cluster.configuration.desired().number);
        let blocked = |why: &str| Condition::new(False, "RolloutBlocked", format!("{rollout} has not started: {why}"));
        let deferred = |event: &str| Condition::new(False, "RolloutDeferred", format!("{rollout} starts {event}"));
        if !self.changes_only_hosts(cluster) {
            blocked("it changes more than the host settings, so its plan needs a confirmation")
        } else if cluster.has_running_restore() {
            deferred("after the restore")
        } else if !cluster.is_connected() {
            deferred("when the API is available")
        } else if let Some(open) = NewWork::AutomaticRollout.holder(cluster, None) {
            blocked(&open.describe(cluster).to_string())
        } else if cluster.maintenance.automatic_blocker.is_empty() {
            deferred("now")
        } else {
            blocked(&cluster.maintenance.automatic_blocker)
        }
    }

    /// Returns the cluster's `Drifted` condition, or `None` if nothing has drifted.
    pub fn drift_condition(&self, cluster: &Cluster) -> Option<Condition> {
        let drifted = || self.nodes_of(&cluster.id).filter(|node| !node.local_changes().is_empty());
        let of_nodes =
            drifted().flat_map(|node| node.local_changes().iter().map(|it| format!("{}: {it}", node.label())));
        let mut all = of_nodes.chain(cluster.configuration.config_map_drift.iter().map(Difference::to_string));
        if let Some(first) = all.next() {
            let on_nodes: usize = drifted().map(|node| node.local_changes().len()).sum();
            let more = on_nodes + cluster.configuration.config_map_drift.len() - 1;
            let message = if more == 0 { first } else { format!("{first}, and {more} more") };
            return Some(Condition::new(True, "LocalChanges", message).on_nodes(drifted().map(Node::label)));
        }
        let mut joined = self.nodes_of(&cluster.id).filter(|node| node.has_joined());
        joined.find_map(|node| Some(node_drift_condition(node)?.on_nodes([node.label()])))
    }
}
