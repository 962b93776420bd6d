//! Determines the rollout that a cluster file starts, and describes the effect of each change.

use std::collections::BTreeSet;

use muster_kubeadm::rollout::effect;
use muster_model::{
    configuration::encryption::Key,
    release::{Release, VersionNumbers},
};
use muster_proto::admin::v1::RolloutPlan as WirePlan;
use muster_state::{
    command::{StartRollout, UpdateCluster},
    record::{Cluster, ClusterSpec},
};

use crate::{
    clusters::spec,
    context::{OperationError, Server},
    maintenance::{api, cluster_version, kubernetes::plan::inspect_and_plan, rollout_plan},
    store::ProposeError,
};

/// The note for a cluster file that is stored without a rollout.
pub(super) const DEFERRED: &str = "no rollout starts now, because the API is unavailable or the cluster is being \
    restored. A restore's machines get these host settings, and the other nodes get them when the cluster is back. If \
    the file has other changes too, apply it again then";

/// Extracts a Kubernetes upgrade from `spec`: returns the releases to upgrade through, and resets
/// the version in `spec` to the cluster's current one. Returns no releases unless `spec` requests a
/// newer version than the API servers run.
///
/// Joining nodes use the stored version, so it changes only when the control planes are upgraded.
///
/// # Errors
/// Returns [`OperationError::Invalid`] if `releases` does not end with the requested version, or
/// if the spec's settings, which are applied first, are invalid for the current version.
pub(super) fn take_upgrade(
    cluster: &Cluster,
    spec: &mut ClusterSpec,
    releases: Vec<Release>,
) -> Result<Vec<Release>, OperationError> {
    let (current, wanted) = (&cluster.spec.kubernetes.version, spec.kubernetes.version.clone());
    // During an upgrade, the only API server may be restarting.
    let upgrading = cluster.maintenance.running().filter(|rollout| rollout.to() == wanted).map(|_| current.clone());
    let running = cluster_version::observed(cluster).map(|version| version.to_string()).or(upgrading);
    if *current == wanted || running.is_none_or(|running| VersionNumbers::of(&running) >= VersionNumbers::of(&wanted)) {
        return Ok(Vec::new());
    }
    if releases.last().is_some_and(|last| last.version != wanted) {
        return Err(OperationError::invalid("releases", format!("must end with the spec's version, {wanted}")));
    }
    spec.kubernetes.version.clone_from(current);
    spec::check(spec).map_err(|error| {
        let problem = format!(
            "settings are applied before the upgrade, so they must be valid for {current}: {error}. Upgrade first, \
             and then change this setting"
        );
        OperationError::invalid(cluster_version::FIELD, problem)
    })?;
    Ok(if releases.is_empty() { vec![Release { version: wanted, files: Vec::new() }] } else { releases })
}

/// Plans the rollout that applies the cluster update `command` to the nodes, and adds it to
/// `command`. Returns `None` if no rollout is needed. `removed_keys` are the encryption keys that
/// the update removes. With `is_preview`, neither the cluster nor its machines are contacted.
///
/// # Errors
/// Returns [`OperationError::FailedPrecondition`] if something blocks the rollout, unless
/// `dry_run` is set.
pub(super) async fn plan(
    server: &Server,
    command: &mut UpdateCluster,
    mut start: StartRollout,
    removed_keys: &[Key],
    (dry_run, is_preview): (bool, bool),
) -> Result<Option<WirePlan>, OperationError> {
    let cluster = Box::new(server.store.read(|state| command.preview(state)).map_err(ProposeError::Refused)?);
    if !cluster.initialised {
        return Ok(None);
    }
    let is_running = start.is_running(&cluster);
    let continues_upgrade = is_running && cluster.maintenance.running().is_some_and(|it| !it.releases.is_empty());
    let plan = if is_preview {
        let now_ms = server.store.now_ms();
        let mut plan = server.store.read(|state| rollout_plan::plan(state, &cluster, &start, now_ms));
        plan.waive_inspection();
        plan
    } else {
        Box::pin(inspect_and_plan(server, cluster, &start, removed_keys)).await
    };
    if !dry_run && !plan.blockers.is_empty() {
        return Err(OperationError::FailedPrecondition(rollout_plan::refusal(&plan.blockers)));
    } else if plan.unchanged && !is_running && plan.blockers.is_empty() {
        return Ok(None);
    }
    start.from.clone_from(&plan.from);
    // The option also overrides the order of an upgrade, which only a user may do.
    let is_upgrade = continues_upgrade || !start.releases.is_empty();
    start.options.ignores_window |= !plan.disruptive && !plan.unchanged && !is_upgrade;
    let plan = api::render(plan, &start);
    command.rollout = Some(start);
    Ok(Some(plan))
}

/// Returns one line per difference between `cluster` and the `new` spec. For a running cluster,
/// each line ends with its effect. `plan` is the rollout that the spec starts, if any.
pub(super) fn changes(
    joined_pools: &BTreeSet<String>,
    cluster: &Cluster,
    new: &ClusterSpec,
    changed_files: &[String],
    plan: Option<&WirePlan>,
) -> Vec<String> {
    let mut lines = cluster.spec.changes(new);
    lines.extend(changed_files.iter().map(|key| match key.strip_prefix(muster_model::host::KEY_PREFIX) {
        Some(path) => format!("spec.host: the content of {path} has changed"),
        None => format!("spec.files[{key}]: the content has changed"),
    }));
    // Without a rollout, a new version only records what the cluster already runs.
    let recorded = lines.iter().position(|line| line.starts_with(cluster_version::FIELD));
    if let Some(plan) = plan.filter(|plan| plan.from != plan.to) {
        lines.push(format!("{}: {} → {}", cluster_version::FIELD, plan.from, plan.to));
    }
    if !cluster.initialised {
        return lines;
    }
    let has_nodes = |pool: &str| joined_pools.contains(pool);
    let classify = |(at, line): (usize, String)| match recorded {
        Some(recorded) if recorded == at => format!("{line} ({})", muster_kubeadm::rollout::Effect::Immediate),
        _ => format!("{line} ({})", effect(&line, &cluster.spec, new, &has_nodes)),
    };
    lines.into_iter().enumerate().map(classify).collect()
}
