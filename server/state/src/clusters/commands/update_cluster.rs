use std::collections::{BTreeMap, BTreeSet};

use muster_model::host::{is_host_field, network::placeholder};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::enrolment::commands::enrol::correct_queue;
use crate::{
    ClusterId, NodeId, NodeName, NodeTokens, Reason, Refusal, State,
    command::StartRollout,
    conflict::NewWork,
    conflict::OpenWork,
    limits,
    message::msg,
    record::{Cluster, ClusterSpec, Generation, Node, TokenStatus},
    state::Context,
    users::settings::{Owner, check_auditable, of_cluster_file},
};

/// The maximum length of one changed field in an audit record, in bytes.
const AUDITED_CHANGE_BYTES_MAX: usize = 200;
/// The maximum size of the changes in one audit record, in bytes of JSON. The audit log is never
/// truncated, and a rendered message is cut off at [`limits::TEXT_MAX`].
const AUDITED_CHANGES_BYTES_MAX: u64 = 1_800;
/// The prefixes of the paths that decide what runs as root on a cluster's machines, in the order in
/// which an audit record lists them. Each grant of access also has a record of its own.
const AUDITED_FIRST: [&str; 6] = [
    "spec.kubernetes.packageRepository",
    "spec.host",
    "spec.kubernetes.",
    "spec.kubeadm.cluster.imageRepository",
    "spec.files",
    "spec.kubeadm.cluster.",
];

/// Updates a cluster's spec, and replies with its revision. Revokes the enrolment tokens of nodes
/// that were removed from the spec. Nodes that failed preflight checks are evaluated again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct UpdateCluster {
    /// The cluster.
    pub id: ClusterId,
    /// The spec revision that the caller read.
    pub revision: u64,
    /// The new spec.
    pub spec: ClusterSpec,
    /// Enrolment tokens for the nodes that are listed by name in the spec.
    pub tokens: NodeTokens,
    /// The configuration generations (numbered versions of the cluster's settings) to roll out for
    /// the new spec. They replace any pending generations. Empty if the spec changes no setting
    /// that Muster rolls out.
    pub generations: Vec<Generation>,
    /// The rollout to start, if the running cluster must change. Without it, the rollout of `generations` is
    /// deferred.
    pub rollout: Option<StartRollout>,
}

impl UpdateCluster {
    /// Describes the update of the cluster `name` for the audit log. Of a sealed file, it gives only
    /// the path.
    pub(crate) fn describe(&self, state: &State, name: &str) -> crate::Message {
        let target = match &self.rollout {
            Some(rollout) => {
                rollout.note_overridden_order(state, &self.spec, msg::upgrade_target(&name, &rollout.describe()))
            }
            None => msg::cluster(&name),
        };
        let Some(cluster) = state.clusters.get(&self.id) else { return target };
        let stored = &cluster.configuration.desired().settings.files;
        let files = self.generations.last().into_iter().flat_map(|generation| &generation.settings.files);
        let files =
            files.filter(|new| !stored.iter().any(|old| old.path == new.path && old.content_hash == new.content_hash));
        let hashes =
            |generation: &Generation| generation.settings.host.as_ref().map(|it| it.hashes.clone()).unwrap_or_default();
        let (old, mut sources) =
            (hashes(cluster.configuration.desired()), self.generations.last().map(hashes).unwrap_or_default());
        sources.retain(|path, hash| old.get(path) != Some(hash));
        let clip = |text: &str| crate::limits::clip_to(text, AUDITED_CHANGE_BYTES_MAX);
        let fields = cluster.spec.changed_fields(&self.spec).into_iter().map(|(path, values)| match values {
            Some((old, new)) => (audit_rank(&path), msg::changed_field(&clip(&path), &clip(&old), &clip(&new))),
            None => (audit_rank(&path), msg::reordered_field(&clip(&path))),
        });
        let mut ranked: Vec<_> = files
            .map(|file| (audit_rank("spec.files"), msg::new_file_content(&file.path)))
            .chain(sources.keys().map(|path| (audit_rank("spec.host"), msg::new_host_content(&clip(path)))))
            .chain(fields)
            .chain(self.tokens.replace.then(|| (0, msg::replaced_node_tokens())))
            .collect();
        ranked.sort_by_key(|(rank, _)| *rank);
        let (count, mut bytes) = (ranked.len(), 0);
        let fits = |change: &crate::Message| {
            bytes += crate::size_limit::bytes_of(change);
            bytes <= AUDITED_CHANGES_BYTES_MAX
        };
        let mut changes: Vec<_> = ranked.into_iter().map(|(_, change)| change).take_while(fits).collect();
        if changes.len() < count {
            let digest = crate::Digest(Sha256::digest(self.spec.to_json().to_string()).into());
            changes.push(msg::omitted_changes(&(count - changes.len()), &digest));
        }
        if changes.is_empty() { target } else { msg::with_changes(&target, &crate::Message::list(changes)) }
    }

    /// Creates an update that changes only the spec.
    #[must_use]
    pub fn new(id: ClusterId, revision: u64, spec: ClusterSpec) -> Self {
        Self { id, revision, spec, tokens: NodeTokens::default(), generations: Vec::new(), rollout: None }
    }

    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<u64, Refusal> {
        self.check_spec()?;
        self.check(state)?;
        let configuration = self.preview(state)?.configuration;
        let defers = configuration.is_deferred && !self.generations.is_empty();
        if let Some(upgrade) = state.protected_upgrade(state.cluster(&self.id)?).filter(|_| defers) {
            return Err(Refusal::invalid("cluster", msg::rollout_in_progress(&upgrade.target())));
        }
        let withdrawn: Vec<NodeId> = self.withdrawn_moves(state).iter().map(|node| node.id.clone()).collect();
        let Self { id, spec, tokens, rollout, .. } = self;
        state.end_outdated_wipe_consents(&id, &spec);
        let virtual_ips = state.virtual_ips_to_remember(state.cluster(&id)?);
        let cluster = state.cluster_mut(&id)?;
        if cluster.spec != spec || cluster.configuration != configuration {
            cluster.former_virtual_ips = virtual_ips;
            cluster.configuration = configuration;
            let gone = removed_node_names(&cluster.spec, &spec);
            let changes_order = cluster.spec.labels != spec.labels || cluster.spec.after != spec.after;
            cluster.spec = spec;
            cluster.revision += 1;
            let text = msg::cluster_updated(&cluster.spec.name, &cluster.revision);
            state.event(false, Reason::ClusterConfigured, text, Some(id.clone()), None);
            revoke_tokens(state, &id, &gone, context);
            state.reopen_failed_preflights(&id);
            correct_queue(state);
            state.touch_cluster(&id);
            if changes_order {
                state.update_followed_clusters();
            }
        }
        withdrawn.iter().for_each(|node| state.withdraw_move(&id, node));
        rollout.into_iter().for_each(|rollout| rollout.start(state, context.now_ms));
        if defers {
            state.defer_rollout(&id);
        }
        state.store_node_tokens(&id, tokens, context);
        state.end_pause(&id, crate::PauseReason::Restored);
        Ok(state.cluster(&id)?.revision)
    }

    /// Returns the cluster record as it would be after this update, without starting the update's
    /// rollout or changing the state.
    pub fn preview(&self, state: &State) -> Result<Cluster, Refusal> {
        let mut cluster = Cluster { spec: self.spec.clone(), ..state.cluster(&self.id)?.clone() };
        cluster.configuration.moves = state.moves_for(&cluster, &self.spec);
        if let Some(last) = self.generations.last() {
            cluster.configuration.supersede(self.generations.clone());
            if state.changes_nothing_running(&cluster) {
                cluster.configuration.publish(last.number);
            }
            cluster.configuration.is_deferred = self.rollout.is_none() && !cluster.configuration.pending.is_empty();
        }
        Ok(cluster)
    }

    /// Checks whether this update must be stored without the rollout `request`, because it has host settings
    /// that a restore may need, and no rollout can start now.
    pub fn defers_rollout(&self, state: &State, request: &StartRollout) -> bool {
        let Some(cluster) = state.clusters.get(&self.id).filter(|it| it.defers_rollouts()) else { return false };
        let Ok(next) = self.preview(state).map(|it| it.configuration) else { return false };
        let stored = &cluster.configuration;
        let has_host_settings = stored.is_deferred || stored.desired().settings.host != next.desired().settings.host;
        // A repair needs no API.
        let is_repair = request.options.overwrite_drift
            && !NewWork::Rollout.is_held_by(OpenWork::Restore, cluster)
            && state.control_planes(&cluster.id).any(|node| node.may_need_repair(cluster));
        has_host_settings
            && !is_repair
            && request.releases.is_empty()
            && !next.pending.is_empty()
            && !next.is_changing_endpoint()
            && state.protected_upgrade(cluster).is_none()
    }

    /// Returns the nodes whose move this update withdraws from a rollout that continues.
    fn withdrawn_moves<'a>(&self, state: &'a State) -> Vec<&'a Node> {
        let cluster = state.clusters.get(&self.id).filter(|_| self.generations.is_empty());
        cluster.map(|cluster| state.withdrawn_moves(cluster, &self.spec)).unwrap_or_default()
    }

    fn check_generations(&self, state: &State, cluster: &Cluster) -> Result<(), Refusal> {
        let configuration = &cluster.configuration;
        let numbers = self.generations.iter().map(|generation| generation.number);
        let next = configuration.desired().number + 1;
        let first = numbers.clone().next().unwrap_or(next).clamp(next, next + limits::SKIPPED_GENERATIONS_MAX);
        if !numbers.zip(first..).all(|(number, expected)| number == expected) {
            return Err(Refusal::invalid("spec", msg::generations_out_of_order()));
        }
        let endpoint = &self.spec.kubernetes.endpoint;
        let is_rolled_out = self.generations.last().is_some_and(|last| last.settings.endpoint == *endpoint);
        if cluster.initialised && cluster.spec.kubernetes.endpoint != *endpoint && !is_rolled_out {
            return Err(Refusal::invalid("spec.kubernetes.endpoint", msg::endpoint_without_generation()));
        }
        // Returning to the published settings must always be possible.
        let is_new = self.generations.last().is_some_and(|last| last.settings != configuration.published.settings);
        if is_new && configuration.superseded.len() >= limits::SUPERSEDED_GENERATIONS_MAX {
            let problem = msg::too_many_unfinished_generations(&limits::SUPERSEDED_GENERATIONS_MAX);
            return Err(Refusal::invalid("spec", problem));
        }
        state.check_sealed(self.generations.iter().flat_map(|generation| &generation.files))
    }

    /// Checks the part of the command that does not depend on the state.
    pub fn check_spec(&self) -> Result<(), Refusal> {
        check_spec(&self.spec)
    }

    /// Checks whether a command with a valid spec would be accepted now, without changing the state.
    pub fn check(&self, state: &State) -> Result<(), Refusal> {
        state.check_node_tokens(&self.spec, &self.tokens)?;
        let cluster = state.cluster(&self.id)?;
        if let Some(why) = cluster.unfinished_conversion().filter(|_| !self.generations.is_empty()) {
            return Err(Refusal::invalid("cluster", why));
        }
        if let Some(rollout) = &self.rollout {
            rollout.check(state, &self.preview(state)?)?;
        }
        // A rollout that continues may already have updated the node, or may be updating it now.
        if let Some(running) = cluster.maintenance.running().filter(|_| self.generations.is_empty())
            && let Some((node, _)) = state.new_moves(cluster, &self.spec).first()
        {
            return Err(Refusal::invalid("spec.pools", msg::move_during_rollout(&node.label(), &running.target())));
        }
        // The result of a job with the other pool's settings must not count afterwards.
        let is_busy = |node: &&Node| node.maintenance_job().is_some_and(|job| !job.kind.prepares_update());
        if let Some(node) = self.withdrawn_moves(state).into_iter().find(is_busy) {
            let problem = msg::detail(&node.label(), &msg::maintenance_job_running());
            return Err(Refusal::WrongPhase { phase: node.phase, problem });
        }
        if cluster.spec == self.spec && self.generations.is_empty() {
            return Ok(());
        }
        if cluster.revision != self.revision {
            let name = cluster.spec.name.clone();
            return Err(Refusal::Changed { kind: "cluster".into(), name, now: cluster.revision });
        }
        self.check_generations(state, cluster)?;
        let desired = self.generations.last().unwrap_or(cluster.configuration.desired());
        let before = state.settings_of(&Owner::ClusterFile(self.id.clone()));
        check_auditable(&before, &of_cluster_file(&self.spec, [desired].into_iter()), limits::CLUSTER_GRANTS_MAX)?;
        state.check_virtual_ip_is_free(&self.spec)?;
        state.check_order(&self.spec)?;
        check_immutable_fields(&cluster.spec, &self.spec, cluster.initialised)?;
        check_node_addresses(state, cluster, &self.spec)?;
        for node in state.nodes_of(&self.id) {
            let Some(place) = node.placement() else { continue };
            match self.spec.pool(&place.pool) {
                None => {
                    let problem = msg::pool_not_empty(&place.pool, &place.name);
                    return Err(Refusal::invalid("spec.pools", problem));
                }
                Some(pool) if pool.role != place.role => {
                    let problem = msg::pool_role_in_use(&place.pool, &place.name, &place.role);
                    return Err(Refusal::invalid("spec.pools", problem));
                }
                Some(_) => {}
            }
        }
        Ok(())
    }
}

/// Checks that `new` leaves each joined node that has a `host.network` its address. The machines check
/// the addresses that the network itself lists.
fn check_node_addresses(state: &State, cluster: &Cluster, new: &ClusterSpec) -> Result<(), Refusal> {
    let old: BTreeMap<_, _> = cluster.spec.named_nodes().map(|(_, node)| (&node.name, node)).collect();
    let mut joined: BTreeMap<_, _> = state
        .nodes_of(&cluster.id)
        .filter(|node| node.has_joined())
        .filter_map(|node| Some((&node.placement()?.name, node)))
        .collect();
    for (at, pool) in new.pools.iter().enumerate() {
        for (index, entry) in pool.nodes.iter().enumerate() {
            let (Some(node), was) = (joined.remove(&entry.name), old.get(&entry.name)) else { continue };
            if entry.address.is_empty() || was.is_some_and(|was| was.address == entry.address) {
                continue;
            }
            let reported = || node.facts.addresses.iter();
            let is_lost = |own: &String| was.is_some_and(|was| was.has_address(own)) && !entry.has_address(own);
            let is_changed = reported().any(is_lost) || !reported().any(|own| entry.has_address(own));
            if is_changed && !new.network_of(pool, Some(entry)).is_null() {
                let field = format!("spec.pools[{at}].nodes[{index}].address");
                return Err(Refusal::invalid(&field, msg::node_address_immutable(&entry.name)));
            }
        }
    }
    // The nodes that are left have no entry.
    for (at, pool) in
        new.pools.iter().enumerate().filter(|(_, pool)| placeholder(&new.network_of(pool, None)).is_some())
    {
        if let Some((name, _)) = joined.iter().find(|(_, node)| node.placement().is_some_and(|it| it.pool == pool.name))
        {
            return Err(Refusal::invalid(&format!("spec.pools[{at}].nodes"), msg::node_address_missing(name)));
        }
    }
    Ok(())
}

fn audit_rank(path: &str) -> usize {
    let path = if is_host_field(path) { "spec.host" } else { path };
    AUDITED_FIRST.iter().take_while(|prefix| !path.starts_with(**prefix)).count()
}

fn removed_node_names(old: &ClusterSpec, new: &ClusterSpec) -> BTreeSet<NodeName> {
    let kept = new.nodes_by_name();
    old.named_nodes().map(|(_, node)| &node.name).filter(|name| !kept.contains_key(name)).cloned().collect()
}

/// Revokes the live enrolment tokens that are bound to the given node names, which were removed
/// from the spec.
fn revoke_tokens(state: &mut State, cluster: &ClusterId, names: &BTreeSet<NodeName>, context: Context) {
    let of_cluster = state.enrolment_tokens.values_mut().filter(|token| token.cluster == *cluster);
    let mut revoked = Vec::new();
    for token in of_cluster.filter(|token| token.approval_status(context.now_ms) == TokenStatus::Live) {
        let Some(name) = token.node_name.as_ref().filter(|name| names.contains(*name)) else { continue };
        revoked.push(msg::token_revoked_for_unlisted_node(&token.id, &name));
        token.revoked_ms = Some(context.now_ms);
    }
    for text in revoked {
        state.event(false, Reason::TokenRevoked, text, Some(cluster.clone()), None);
    }
}

fn check_immutable_fields(old: &ClusterSpec, new: &ClusterSpec, initialised: bool) -> Result<(), Refusal> {
    let algorithm = |spec: &ClusterSpec| spec.key_algorithm.unwrap_or_default().to_string();
    let (was, is) = (&old.kubernetes, &new.kubernetes);
    // An omitted value is equivalent to kubeadm's default.
    let or = |text: &String, default: &str| if text.is_empty() { default.to_owned() } else { text.clone() };
    let [was_services, services] = [was, is].map(|own| or(&own.service_subnet, "10.96.0.0/12"));
    let [was_domain, domain] = [was, is].map(|own| or(&own.dns_domain, "cluster.local"));
    let frozen = [
        ("metadata.name", &old.name, &new.name, true),
        ("spec.keyAlgorithm", &algorithm(old), &algorithm(new), true),
        ("spec.kubernetes.podSubnet", &was.pod_subnet, &is.pod_subnet, initialised),
        ("spec.kubernetes.serviceSubnet", &was_services, &services, initialised),
        ("spec.kubernetes.dnsDomain", &was_domain, &domain, initialised),
    ];
    if initialised && old.csr_approval().is_handled_by_muster() != new.csr_approval().is_handled_by_muster() {
        let problem = msg::csr_approval_immutable();
        return Err(Refusal::invalid("spec.kubernetes.csrApproval", problem));
    }
    let (was_closed, is_closed) = (old.has_closed_cluster_info(), new.has_closed_cluster_info());
    if initialised && was_closed && !is_closed {
        let problem = msg::cluster_info_closed();
        return Err(Refusal::invalid("spec.kubernetes.clusterInfo", problem));
    }
    for (field, was, is, is_frozen) in frozen {
        if is_frozen && was != is {
            return Err(Refusal::invalid(field, msg::field_immutable(&was)));
        }
    }
    Ok(())
}

/// Validates the parts of a spec that do not depend on kubeadm.
pub(super) fn check_spec(spec: &ClusterSpec) -> Result<(), Refusal> {
    if spec.pools.len() > limits::POOLS_MAX {
        return Err(Refusal::full("spec.pools", limits::POOLS_MAX));
    }
    if let Some(at) = spec.pools.iter().position(|pool| pool.nodes.len() > limits::NAMED_NODES_MAX) {
        return Err(Refusal::full(format!("spec.pools[{at}].nodes"), limits::NAMED_NODES_MAX));
    }
    match spec.faults().into_iter().next() {
        // The API validates the spec first, and reports the details.
        Some(fault) => Err(Refusal::invalid(&fault.field, msg::invalid_value())),
        None => Ok(()),
    }
}
