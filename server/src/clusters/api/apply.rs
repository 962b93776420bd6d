//! Applies a cluster spec declaratively: creates the cluster's record if it is missing, and updates
//! it otherwise.

mod impact;
mod rollout;
mod running_cluster_check;
pub(super) mod virtual_ip;

use muster_kubeadm::{import_compatibility, subnets};
use muster_model::{KubeadmFields, configuration::files::STORED_SOURCE, release::Release};
use muster_proto::admin::v1::RolloutPlan as WirePlan;
use muster_state::{
    ClusterId, NodeTokens, Refusal, Request, State,
    command::{CreateCluster, StartRollout, UpdateCluster},
    maintenance::record::RolloutOptions,
    record::{Cluster, ClusterSpec, Origin, Pool},
};

use crate::clusters::{
    create::{self, PkiSource},
    spec,
};
use crate::store::ProposeError;
use crate::{
    addons::{self, api::Plan as AddonPlan, wire::Submitted},
    context::{OperationError, Server},
    maintenance::{cluster_version, encryption::Contents, generations, kubernetes::object_gates::closed_gates},
};

/// The effect of applying a spec, or the predicted effect in a dry run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::Display)]
#[strum(serialize_all = "lowercase")]
pub(crate) enum Outcome {
    /// The cluster did not exist and was created.
    Created,
    /// The existing cluster was updated.
    Configured,
    /// The cluster already matched the spec.
    Unchanged,
}

/// The result of applying a cluster spec, or of a dry run.
#[derive(Debug)]
pub(crate) struct Applied {
    /// The cluster's ID, or `None` for a dry run that would create it.
    pub(crate) cluster: Option<ClusterId>,
    /// Whether the cluster was created, updated or unchanged.
    pub(crate) outcome: Outcome,
    /// The differences from the stored spec, one line each.
    pub(crate) changes: Vec<String>,
    /// Notes and warnings to show to the user.
    pub(crate) notes: Vec<String>,
    /// The plan for rolling out the spec's changes to the nodes, if a rollout is needed.
    pub(crate) plan: Option<WirePlan>,
}

/// A request to apply a cluster spec.
#[derive(Default)]
pub(crate) struct ApplyClusterParams {
    /// The desired cluster spec.
    pub(crate) spec: ClusterSpec,
    /// Enrolment tokens for the nodes that the spec lists by name.
    pub(crate) tokens: NodeTokens,
    /// Whether to run all checks without changing anything.
    pub(crate) dry_run: bool,
    /// Whether this is the dry run of a user who may not apply the spec. It then reveals nothing about
    /// sealed content, and makes no machine do anything.
    pub(crate) is_preview: bool,
    /// The [`resource_version`] that the cluster must have. Empty accepts any.
    pub(crate) resource_version: String,
    /// Whether to apply the spec even if doing so would restart components, evict Pods, delete objects or
    /// invalidate usable enrolment tokens.
    pub(crate) force: bool,
    /// Whether the user has already made the changes to the running cluster by hand. If so, Muster
    /// accepts changes that it cannot roll out itself.
    pub(crate) already_applied: bool,
    /// The content of the spec's managed files, by path on the nodes.
    pub(crate) files: Contents,
    /// The add-ons that replace the stored ones. `None` keeps those.
    pub(crate) addons: Option<Vec<Submitted>>,
    /// The Kubernetes releases to upgrade through, ending with the spec's version, if that version
    /// is newer than the cluster's.
    pub(crate) releases: Vec<Release>,
    /// The options for rolling out the spec's changes to the nodes.
    pub(crate) options: RolloutOptions,
}

/// Creates or updates the cluster described by the spec in `params`.
pub(crate) async fn run(
    server: &Server,
    request: Request,
    mut params: ApplyClusterParams,
) -> Result<Applied, OperationError> {
    let spec = &mut params.spec;
    let known = server.store.read(|state| state.cluster_named(&spec.name).cloned().map(Box::new));
    // The caller's cluster may have been deleted since the request was authorised.
    if !request.scope.includes(known.as_ref().map(|cluster| &cluster.id)) {
        return Err(OperationError::NotFound(format!("cluster {} no longer exists", spec.name)));
    }
    check_resource_version(server, &request, known.as_deref(), &params.resource_version)?;
    let lags = known.as_ref().and_then(|cluster| cluster_version::keep_upgraded_version(cluster, spec));
    let kept = known.as_ref().and_then(|cluster| kept_kubeadm_note(spec, cluster));
    match &known {
        Some(cluster) => inherit(spec, cluster),
        None if spec.pools.is_empty() => spec.pools = Pool::one_per_role(),
        None => {}
    }
    spec::check(spec)?;
    let Some(cluster) = known else { return Box::pin(create(server, request, params)).await };
    // The state machine checks this too, but a dry run does not reach it.
    if !params.is_preview {
        request.scope.check_labels(&cluster.spec, spec).map_err(ProposeError::Refused)?;
    }
    spec::check_cross_field(spec, cluster.initialised.then_some(&cluster.spec))?;
    // A dry run must not reveal more about other clusters than the state machine does.
    let may_follow = server.store.read(|state| state.check_order_scope(&request.scope, &cluster.id, spec));
    may_follow.map_err(ProposeError::Refused)?;
    let mut addons = match params.addons.take() {
        None => AddonPlan::default(),
        Some(addons) if params.is_preview => AddonPlan::preview(&cluster, &addons),
        Some(addons) => Box::pin(AddonPlan::new(server, &cluster, &params.spec, addons)).await?,
    };
    let (dry_run, id, addons_revision) = (params.dry_run, cluster.id.clone(), cluster.addons_revision);
    let mut applied = Box::pin(update(server, request.clone(), cluster, params, &addons.deletions)).await?;
    if !addons.changes.is_empty() {
        applied.outcome = Outcome::Configured;
    }
    applied.changes.extend_from_slice(&addons.changes);
    applied.notes.append(&mut addons.notes);
    if !dry_run {
        Box::pin(addons.store(server, &request, &id, addons_revision)).await?;
    }
    applied.notes.extend(lags.into_iter().chain(kept));
    Ok(applied)
}

/// Returns a value that changes with the cluster's spec, files and add-ons.
pub(crate) fn resource_version(cluster: &Cluster) -> String {
    // A cluster that is created again under the same name counts from 1 again.
    format!("{}.{}.{}", cluster.id, cluster.revision, cluster.addons_revision)
}

fn check_resource_version(
    server: &Server,
    request: &Request,
    cluster: Option<&Cluster>,
    expected: &str,
) -> Result<(), OperationError> {
    let ids = [request.id.clone(), addons::api::request_id(request, 0)];
    // The first attempt of a retried request has changed the version itself.
    let is_retry = |state: &State| ids.into_iter().any(|id| state.has_applied(&Request { id, ..request.clone() }));
    match cluster {
        _ if expected.is_empty() => Ok(()),
        Some(cluster) if resource_version(cluster) == expected || server.store.read(is_retry) => Ok(()),
        Some(Cluster { spec, revision, .. }) => {
            let changed = Refusal::Changed { kind: "cluster".into(), name: spec.name.clone(), now: *revision };
            Err(ProposeError::Refused(changed).into())
        }
        None => Err(OperationError::NotFound("resource_version is set, but the cluster does not exist".into())),
    }
}

/// Plans the generations that bring `cluster` to `spec`. A preview, which has no `files`, is planned as
/// if each stored file were unchanged and each new one empty.
fn next_generations(
    server: &Server,
    cluster: &Cluster,
    spec: &ClusterSpec,
    files: Option<Contents>,
) -> Result<generations::NextGenerations, OperationError> {
    let (keys, observed) =
        (server.keys()?, server.store.read(|state| generations::Observed::new(state, cluster, spec)));
    if let Some(files) = files {
        return generations::next(&keys.sealer, (cluster, &observed), spec, files, false);
    }
    let empty: Contents = spec
        .content_keys()
        .difference(&cluster.spec.content_keys())
        .map(|it| (it.clone(), Default::default()))
        .collect();
    let mut next = generations::next(&keys.sealer, (cluster, &observed), spec, empty, true)?;
    let note =
        "without the role admin, the content of files and add-ons is not compared, and the cluster is not inspected";
    next.notes.push(note.to_owned());
    Ok(next)
}

async fn update(
    server: &Server,
    request: Request,
    stored: Box<Cluster>,
    params: ApplyClusterParams,
    deletions: &[String],
) -> Result<Applied, OperationError> {
    let cluster = &*stored;
    let ApplyClusterParams {
        mut spec,
        tokens,
        dry_run,
        is_preview,
        force,
        already_applied,
        files,
        releases,
        options,
        ..
    } = params;
    let mut notes = server.store.read(|state| impact::nodes(state, cluster, &spec));
    notes.extend(warnings(server, &spec, Some(&cluster.id)));
    let releases = rollout::take_upgrade(cluster, &mut spec, releases)?;
    let next = next_generations(server, cluster, &spec, (!is_preview).then_some(files))?;
    // Specs are compared outside the state's lock, which would delay every write.
    let joined = server.store.read(|state| impact::joined_pools(state, cluster));
    let change = (&spec, muster_kubeadm::rollout::immutable_changes(&cluster.spec, &spec, &|it| joined.contains(it)));
    notes.extend(server.store.read(|it| running_cluster_check::check(it, cluster, change, &next, already_applied))?);
    let has_generation = !next.generations.is_empty();
    notes.extend(next.notes);
    if cluster.spec.kubernetes.endpoint != spec.kubernetes.endpoint {
        notes.extend(server.store.read(|state| stale_join_commands_note(state, &cluster.id)));
    }
    let (id, revision, generations) = (cluster.id.clone(), cluster.revision, next.generations);
    let mut command = Box::new(UpdateCluster { id, revision, spec, tokens, generations, rollout: None });
    command.check_spec().and_then(|()| server.store.read(|it| command.check(it))).map_err(ProposeError::Refused)?;
    if !is_preview {
        Box::pin(virtual_ip::check(server, cluster, &command.spec)).await?;
    }
    let start = StartRollout { cluster: cluster.id.clone(), from: String::new(), releases, options };
    let is_deferred = server.store.read(|state| command.defers_rollout(state, &start));
    let plan = if is_deferred {
        notes.push(rollout::DEFERRED.to_owned());
        None
    } else {
        Box::pin(rollout::plan(server, &mut command, start, &next.removed_keys, (dry_run, is_preview))).await?
    };
    let starts = plan.as_ref().filter(|plan| !plan.unchanged);
    // The plan of a disruptive rollout has evaluated them already.
    if cluster.initialised && !is_preview && !starts.is_some_and(|plan| plan.disruptive) {
        notes.extend(Box::pin(new_gate_warnings(server, cluster, &command.spec)).await);
    }
    let changes = rollout::changes(&joined, cluster, &command.spec, &next.changed_files, starts);
    let is_unchanged = changes.is_empty() && starts.is_none() && !has_generation;
    let outcome = if is_unchanged { Outcome::Unchanged } else { Outcome::Configured };
    if outcome == Outcome::Unchanged {
        notes.extend(cluster_version::spec_lag_warning(cluster));
    }
    let now_ms = server.store.now_ms();
    let lost = server.store.read(|state| impact::disruptions(state, cluster, &command.spec, now_ms));
    let is_disruptive = starts.is_some_and(|plan| plan.disruptive) || (is_deferred && has_generation);
    let restarts = is_disruptive.then(|| "the change restarts cluster components".to_owned());
    let disruptions: Vec<String> = lost.iter().chain(deletions).cloned().chain(restarts).collect();
    if !(dry_run || force || disruptions.is_empty()) {
        return Err(ProposeError::Refused(Refusal::NeedsForce(disruptions.join("; ").into())).into());
    }
    notes.extend(lost);
    // After a restore, applying an unchanged file confirms the spec and ends the pause.
    let has_effect = outcome == Outcome::Configured
        || command.rollout.is_some()
        || !command.tokens.tokens.is_empty()
        || cluster.is_paused_for(muster_state::PauseReason::Restored);
    let applied = Applied { cluster: Some(cluster.id.clone()), outcome, changes, notes, plan };
    // A spec can take megabytes, and the write makes several more copies.
    drop(stored);
    if has_effect && !dry_run {
        server.store.propose_for(request, *command).await?;
    }
    Ok(applied)
}

/// Evaluates the gates on objects if `spec` has a new one, and returns a note for each pool that they hold back.
async fn new_gate_warnings(server: &Server, cluster: &Cluster, spec: &ClusterSpec) -> Vec<String> {
    if cluster.spec.object_gates().is_superset(&spec.object_gates()) {
        return Vec::new();
    }
    closed_gates(server, cluster, spec).await.iter().map(|warning| format!("warning: {warning}")).collect()
}

/// Returns the warnings about the spec's values, formatted as notes.
fn warnings(server: &Server, spec: &ClusterSpec, id: Option<&ClusterId>) -> Vec<String> {
    let warnings = server.store.read(|state| spec::value_warnings(state, spec, id));
    spec::cross_field_warnings(spec).iter().chain(&warnings).map(|warning| format!("warning: {warning}")).collect()
}

/// Returns a warning if unexpired `kubeadm join` commands still point to the cluster's old
/// control-plane endpoint.
fn stale_join_commands_note(state: &State, cluster: &ClusterId) -> Option<String> {
    let tokens = state.bootstrap_tokens_of(cluster).filter(|token| token.state.is_wanted());
    let lines = tokens.filter(|token| token.purpose.join_command_name().is_some());
    let names: Vec<&str> = lines.filter_map(|token| Some(token.purpose.join_command_name()?.as_str())).collect();
    (!names.is_empty()).then(|| {
        format!(
            "existing join commands use the old endpoint; after the rollout, print them again for {}",
            names.join(", ")
        )
    })
}

/// Returns a warning if an existing cluster already uses `endpoint`. This usually means that the
/// user renamed the cluster in its spec file.
fn duplicate_endpoint_note(state: &State, endpoint: &str) -> Option<String> {
    let mut same_endpoint = state.clusters.values().filter(|cluster| cluster.spec.kubernetes.endpoint == endpoint);
    let other = &same_endpoint.next()?.spec.name;
    Some(format!(
        "cluster {other} has the same endpoint: if you meant to update it, delete this new cluster and set \
         metadata.name: {other}"
    ))
}

/// Fills in fields that the spec omits: the existing pools, the Pod subnet and, for an imported
/// cluster, the immutable settings found at import.
fn inherit(spec: &mut ClusterSpec, cluster: &Cluster) {
    // A file without pools leaves the pools unchanged.
    if spec.pools.is_empty() {
        spec.pools.clone_from(&cluster.spec.pools);
    }
    for file in spec.files.iter_mut().filter(|file| file.source == STORED_SOURCE) {
        let stored = cluster.spec.files.iter().find(|stored| stored.path == file.path);
        stored.into_iter().for_each(|stored| file.source.clone_from(&stored.source));
    }
    spec.rename_host_sources(|path| path.strip_prefix(STORED_SOURCE).unwrap_or(path).to_owned());
    // A cluster that was created without a Pod subnet stays without one.
    let known_pods = &cluster.spec.kubernetes.pod_subnet;
    if cluster.origin == Origin::Created && !known_pods.is_empty() {
        if cluster.initialised && spec.kubernetes.pod_subnet.is_empty() {
            spec.kubernetes.pod_subnet.clone_from(known_pods);
        }
        subnets::apply_default_pod_subnet(spec);
    }
    if cluster.origin != Origin::Imported {
        return;
    }
    let (own, known) = (&mut spec.kubernetes, &cluster.spec.kubernetes);
    for (own, known) in [
        (&mut own.pod_subnet, &known.pod_subnet),
        (&mut own.service_subnet, &known.service_subnet),
        (&mut own.dns_domain, &known.dns_domain),
    ] {
        if own.is_empty() {
            own.clone_from(known);
        }
    }
    import_compatibility::merge_imported_fields(&mut spec.kubeadm, &cluster.spec.kubeadm, &own.version);
    own.csr_approval = own.csr_approval.or(known.csr_approval);
    spec.key_algorithm = spec.key_algorithm.or(cluster.spec.key_algorithm);
}

/// Returns a note if `spec` leaves out the `kubeadm` section of an imported cluster whose settings have changed since.
fn kept_kubeadm_note(spec: &ClusterSpec, cluster: &Cluster) -> Option<String> {
    let is_inherited = cluster.origin == Origin::Imported && spec.kubeadm == KubeadmFields::default();
    let is_changed = cluster.configuration.desired().number > 1 && cluster.spec.kubeadm != spec.kubeadm;
    (is_inherited && is_changed).then(|| {
        let name = &spec.name;
        format!(
            "the file has no kubeadm section, so the cluster keeps its current one. To remove a setting, edit the \
             output of `muster cluster export {name}`"
        )
    })
}

async fn create(server: &Server, request: Request, params: ApplyClusterParams) -> Result<Applied, OperationError> {
    let ApplyClusterParams { mut spec, tokens, dry_run, files, addons, .. } = params;
    let addons = addons.unwrap_or_default();
    generations::check_new(&spec, &files)?;
    let mut notes =
        Vec::from_iter(server.store.read(|state| duplicate_endpoint_note(state, &spec.kubernetes.endpoint)));
    let changes = Vec::new();
    // Check first, because generating the keys takes seconds.
    server.store.read(|state| CreateCluster::check(&spec, state)).map_err(ProposeError::Refused)?;
    if dry_run {
        subnets::apply_default_pod_subnet(&mut spec);
        spec::check_cross_field(&spec, None)?;
        addons::api::check(&spec, &addons)?;
        // Only for a dry run: a created cluster reports these warnings in its status.
        notes.extend(warnings(server, &spec, None));
        let of_version = spec::version_warnings(&spec.kubernetes.version, server.store.now_ms());
        notes.extend(of_version.map(|warning| format!("warning: {warning}")));
        return Ok(Applied { cluster: None, outcome: Outcome::Created, changes, notes, plan: None });
    }
    let id = Box::pin(create_with_addons(server, &request, (spec, tokens), addons)).await?;
    // The files are sealed with the cluster's ID. No machine can join until they are stored.
    let cluster = server.cluster(&id)?;
    let generations = next_generations(server, &cluster, &cluster.spec, Some(files))?.generations;
    if !generations.is_empty() {
        let command = UpdateCluster { generations, ..UpdateCluster::new(cluster.id, cluster.revision, cluster.spec) };
        server.store.propose_for(Request { id: format!("{}/files", request.id), ..request }, command).await?;
    }
    Ok(Applied { cluster: Some(id), outcome: Outcome::Created, changes, notes, plan: None })
}

/// Creates a cluster with a generated PKI, and stores its add-ons.
pub(super) async fn create_with_addons(
    server: &Server,
    request: &Request,
    (spec, tokens): (ClusterSpec, NodeTokens),
    addons: Vec<Submitted>,
) -> Result<ClusterId, OperationError> {
    if !addons.is_empty() {
        let mut complete = Box::new(spec.clone());
        subnets::apply_default_pod_subnet(&mut complete);
        addons::api::check(&complete, &addons)?;
    }
    let id = Box::pin(create::run(server, request.clone(), spec, tokens, PkiSource::Generated)).await?;
    Box::pin(AddonPlan::for_new_cluster(addons).store(server, request, &id, 0)).await?;
    Ok(id)
}
