//! Applies a cluster spec declaratively: creates the cluster's record if it is missing, and updates
//! it otherwise.

mod impact;
mod running_cluster_check;

use muster_kubeadm::{import_compatibility, subnets};
use muster_state::{
    ClusterId, NodeTokens, Refusal, Request, State,
    command::{CreateCluster, UpdateCluster},
    record::{Cluster, ClusterSpec, Origin, Pool},
};

use super::create::PkiSource;
use super::{create, spec};
use crate::store::ProposeError;
use crate::{
    context::{OperationError, Server},
    maintenance::cluster_version,
};

/// The effect of applying a spec, or the predicted effect in a dry run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::Display)]
#[strum(serialize_all = "lowercase")]
pub enum Outcome {
    /// The cluster did not exist and was created.
    Created,
    /// The existing cluster was updated.
    Configured,
    /// The cluster already matched the spec.
    Unchanged,
}

/// The result of applying a cluster spec, or of a dry run.
#[derive(Debug)]
pub struct Applied {
    /// The cluster's ID, or `None` for a dry run that would create it.
    pub cluster: Option<ClusterId>,
    /// Whether the cluster was created, updated or unchanged.
    pub outcome: Outcome,
    /// The differences from the stored spec, one line each.
    pub changes: Vec<String>,
    /// Notes and warnings to show to the user.
    pub notes: Vec<String>,
}

/// A request to apply a cluster spec.
#[derive(Debug, Default)]
pub struct ApplyClusterParams {
    /// The desired cluster spec.
    pub spec: ClusterSpec,
    /// Enrolment tokens for the nodes that the spec lists by name.
    pub tokens: NodeTokens,
    /// Whether to run all checks without changing anything.
    pub dry_run: bool,
    /// Whether to apply the spec even if doing so would evict Pods or invalidate usable enrolment
    /// tokens.
    pub force: bool,
    /// Whether Muster has verified that the running cluster already uses the spec's new
    /// control-plane endpoint.
    pub endpoint_confirmed: bool,
    /// Whether the user has already made the changes to the running cluster by hand. If so, Muster
    /// accepts changes that it cannot roll out itself.
    pub already_applied: bool,
}

/// Creates or updates the cluster described by the spec in `params`.
pub async fn run(server: &Server, request: Request, params: ApplyClusterParams) -> Result<Applied, OperationError> {
    let ApplyClusterParams { mut spec, tokens, dry_run, force, endpoint_confirmed, already_applied } = params;
    let known = server.store.read(|state| state.cluster_named(&spec.name).cloned());
    let lags = known.as_ref().and_then(|cluster| cluster_version::keep_upgraded_version(cluster, &mut spec));
    match &known {
        Some(cluster) => inherit(&mut spec, cluster),
        None if spec.pools.is_empty() => spec.pools = Pool::one_per_role(),
        None => {}
    }
    spec::check(&mut spec)?;
    let Some(cluster) = known else {
        return create(server, request, spec, tokens, dry_run).await;
    };
    spec::check_cross_field(&spec, cluster.initialised.then_some(&cluster.spec))?;
    let changes = cluster.spec.changes(&spec);
    let outcome = if changes.is_empty() { Outcome::Unchanged } else { Outcome::Configured };
    let mut notes = server.store.read(|state| impact::nodes(state, &cluster, &spec));
    notes.extend(warnings(server, &spec, Some(&cluster.id)));
    notes.extend(lags);
    // After a restore, applying an unchanged file confirms the spec and ends the pause.
    if changes.is_empty() && tokens.tokens.is_empty() && !cluster.is_paused_for(muster_state::PauseReason::Restored) {
        notes.extend(cluster_version::spec_lag_warning(&cluster));
        return Ok(Applied { cluster: Some(cluster.id), outcome, changes, notes });
    }
    notes.extend(server.store.read(|state| running_cluster_check::check(state, &cluster, &spec, already_applied))?);
    if cluster.spec.kubernetes.endpoint != spec.kubernetes.endpoint {
        notes.extend(server.store.read(|state| stale_join_commands_note(state, &cluster.id)));
    }
    let (id, revision) = (cluster.id.clone(), cluster.revision);
    let command = UpdateCluster { id, revision, spec, tokens, endpoint_confirmed };
    let now_ms = server.store.now_ms();
    let lost = server.store.read(|state| impact::disruptions(state, &cluster, &command.spec, now_ms));
    if dry_run || lost.is_some() {
        server.store.read(|state| command.check(state)).map_err(ProposeError::Refused)?;
    }
    match lost {
        Some(lost) if !dry_run && !force => return Err(ProposeError::Refused(Refusal::NeedsForce(lost.into())).into()),
        lost => notes.extend(lost),
    }
    if !dry_run {
        server.store.propose_for(request, command).await?;
    }
    Ok(Applied { cluster: Some(cluster.id), outcome, changes, notes })
}

/// Returns the warnings about the spec's values, formatted as notes.
fn warnings(server: &Server, spec: &ClusterSpec, id: Option<&ClusterId>) -> Vec<String> {
    let warnings = server.store.read(|state| spec::value_warnings(state, spec, id));
    warnings.iter().map(|warning| format!("warning: {warning}")).collect()
}

/// Returns a warning if unexpired `kubeadm join` commands still point to the cluster's old
/// control-plane endpoint.
fn stale_join_commands_note(state: &State, cluster: &ClusterId) -> Option<String> {
    let tokens = state.bootstrap_tokens.values().filter(|token| token.cluster == *cluster && token.state.is_wanted());
    let lines = tokens.filter(|token| token.purpose.join_command_name().is_some());
    let names: Vec<&str> = lines.filter_map(|token| Some(token.purpose.join_command_name()?.as_str())).collect();
    (!names.is_empty())
        .then(|| format!("existing join commands use the old endpoint; print them again for {}", names.join(", ")))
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
/// cluster, the settings found at import.
fn inherit(spec: &mut ClusterSpec, cluster: &Cluster) {
    // A file without pools leaves the pools unchanged.
    if spec.pools.is_empty() {
        spec.pools.clone_from(&cluster.spec.pools);
    }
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

async fn create(
    server: &Server,
    request: Request,
    mut spec: ClusterSpec,
    tokens: NodeTokens,
    dry_run: bool,
) -> Result<Applied, OperationError> {
    let mut notes =
        Vec::from_iter(server.store.read(|state| duplicate_endpoint_note(state, &spec.kubernetes.endpoint)));
    let changes = Vec::new();
    // Check first, because generating the keys takes seconds.
    server.store.read(|state| CreateCluster::check(&spec, state)).map_err(ProposeError::Refused)?;
    if dry_run {
        subnets::apply_default_pod_subnet(&mut spec);
        spec::check_cross_field(&spec, None)?;
        // Only for a dry run: a created cluster reports these warnings in its status.
        notes.extend(warnings(server, &spec, None));
        return Ok(Applied { cluster: None, outcome: Outcome::Created, changes, notes });
    }
    let id = create::run(server, request, spec, tokens, PkiSource::Generated).await?;
    Ok(Applied { cluster: Some(id), outcome: Outcome::Created, changes, notes })
}
