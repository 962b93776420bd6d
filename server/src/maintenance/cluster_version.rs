//! Rules for changing the recorded Kubernetes version of a running cluster. The recorded version
//! tracks what the control planes run, and determines which machines may join. A newer version in
//! the cluster file starts an upgrade instead. All functions here are pure functions of the state.

use std::collections::BTreeMap;

use muster_kubeadm::{cluster_spec::faults, version::KubernetesVersion};
use muster_state::{
    State,
    command::RecordClusterVersion,
    record::{Cluster, ClusterSpec, Node},
};

use crate::context::OperationError;

/// Path of the version field in the cluster file.
pub const FIELD: &str = "spec.kubernetes.version";
/// Maximum number of node names listed in one note.
const NAMES_SHOWN: usize = 5;

/// A joined node and the Kubernetes version that it runs.
struct Running<'a> {
    node: &'a Node,
    version: KubernetesVersion,
}

fn running<'a>(state: &'a State, cluster: &'a Cluster) -> impl Iterator<Item = Running<'a>> {
    let joined = state.nodes_of(&cluster.id).filter(|node| node.has_joined());
    joined.filter_map(|node| Some(Running { node, version: version_of(node)? }))
}

/// Returns the Kubernetes version that `node` runs: the newer of its API server's version and the
/// kubelet version in its Node object. Falls back to the kubelet version that its agent reports.
pub(super) fn version_of(node: &Node) -> Option<KubernetesVersion> {
    let seen = node.api.as_ref().and_then(|observation| observation.node.as_ref());
    let seen = seen.and_then(|seen| parse_release(&seen.kubelet_version));
    let stated = || parse_release(&node.preflight.as_ref()?.kubelet_version);
    api_server_of(node).max(seen).or_else(stated)
}

fn api_server_of(node: &Node) -> Option<KubernetesVersion> {
    parse_release(&node.preflight.as_ref().filter(|_| node.is_control_plane())?.api_server_version)
}

/// Parses a version, ignoring distribution and image tag suffixes as in `v1.33.4-eks-2` or
/// `v1.33.4_fips`.
fn parse_release(text: &str) -> Option<KubernetesVersion> {
    KubernetesVersion::parse(text.split(['-', '+', '_']).next()?).ok()
}

/// Returns a command that updates the cluster's recorded Kubernetes version to that of its oldest
/// API server. Returns `None` if no update is needed, or if an API server that Muster manages has
/// not reported its version.
///
/// `kubelets` holds the kubelet version of each control-plane Node, by name. It is used for API
/// servers that cannot be queried.
pub fn follow(state: &State, cluster: &Cluster, kubelets: &BTreeMap<String, String>) -> Option<RecordClusterVersion> {
    let (is, reported) = (parse_release(&cluster.spec.kubernetes.version)?, &cluster.health.api_server_versions);
    let has_reported = |name: &String| reported.get(name).is_some_and(|version| !version.is_empty());
    if !state.control_planes(&cluster.id).filter(|node| node.has_joined()).all(|node| has_reported(&node.label())) {
        return None;
    }
    let of_api_servers = observed(cluster)?;
    let bounds = kubelets.iter().filter(|(name, _)| !has_reported(name)).map(|(_, version)| parse_release(version));
    let oldest = bounds.chain([Some(of_api_servers.clone())]).min()??;
    // A kubelet may be older than its API server, so only an API server can lower the version.
    let is_downgraded = oldest.minor() < is.minor() && oldest == of_api_servers;
    let fits = (oldest > is || is_downgraded) && spec_error_at_version(cluster, &oldest).is_none();
    fits.then(|| RecordClusterVersion {
        cluster: cluster.id.clone(),
        revision: cluster.revision,
        version: oldest.to_string(),
    })
}

/// Returns the first validation error that the cluster's spec would have at `version`. kubeadm's
/// configuration fields differ between versions.
fn spec_error_at_version(cluster: &Cluster, version: &KubernetesVersion) -> Option<String> {
    let mut spec = cluster.spec.clone();
    spec.kubernetes.version = version.to_string();
    faults(&spec).into_iter().next().map(|fault| format!("{}: {}", fault.field, fault.problem))
}

/// Prevents an outdated cluster file from reverting the recorded version after an upgrade: replaces
/// the older version in `file` with the current one, and returns a note for the user.
pub fn keep_upgraded_version(cluster: &Cluster, file: &mut ClusterSpec) -> Option<String> {
    let is = &cluster.spec.kubernetes.version;
    (cluster.drift.has_followed && parse_release(&file.kubernetes.version)? < parse_release(is)?).then(|| {
        let stated = std::mem::replace(&mut file.kubernetes.version, is.clone());
        format!(
            "the file says {stated}, but the cluster was upgraded to {is} and keeps that version: update {FIELD} to \
             match"
        )
    })
}

/// Returns the oldest version that the cluster's API servers report, or `None` if none responds.
pub fn observed(cluster: &Cluster) -> Option<KubernetesVersion> {
    cluster.health.api_server_versions.values().filter_map(|version| parse_release(version)).min()
}

/// Checks that the recorded Kubernetes version of a running cluster may change to `to`, and returns
/// notes for the user. If no API server reports its version, the user must confirm with
/// `already_applied` that the cluster has been upgraded.
///
/// # Errors
/// Returns [`OperationError::Invalid`] unless the cluster already runs `to`.
pub fn change(
    state: &State,
    cluster: &Cluster,
    to: &str,
    already_applied: bool,
) -> Result<Vec<String>, OperationError> {
    let from = &cluster.spec.kubernetes.version;
    if from == to {
        return Ok(Vec::new());
    }
    let parse = |text: &str| KubernetesVersion::parse(text).map_err(|err| OperationError::invalid(FIELD, err));
    let (was, is) = (parse(from)?, parse(to)?);
    let problem = match observed(cluster) {
        Some(oldest) if Some(&oldest) == parse_release(to).as_ref() => None,
        Some(oldest) if is > oldest => Some(format!("the cluster runs {oldest}, and has not been upgraded to {is}")),
        Some(oldest) => Some(format!("the cluster runs {oldest}, and Kubernetes cannot be downgraded")),
        None if is.minor() > was.minor() + 1 => Some(format!(
            "is {was}, and Kubernetes is upgraded one minor version at a time: v1.{}.x is next",
            was.minor() + 1
        )),
        None if is.minor() < was.minor() => Some(format!("is {was}, and Kubernetes cannot be downgraded")),
        None if already_applied => None,
        None => Some(format!(
            "is {was}, and no API server reports its version, so no upgrade can start. If \
             they all run {is}, record that with --already-applied"
        )),
    };
    match problem {
        Some(problem) => Err(OperationError::invalid(FIELD, problem)),
        None => Ok(others(state, cluster, &is).into_iter().collect()),
    }
}

/// Returns a note that lists the nodes still to be upgraded to the given minor version, or `None`
/// if there are none.
fn others(state: &State, cluster: &Cluster, is: &KubernetesVersion) -> Option<String> {
    let others = running(state, cluster).filter(|one| one.version.minor() != is.minor());
    let others: Vec<String> = others.map(|one| format!("{} ({})", one.node.label(), one.version)).collect();
    let more =
        others.len().checked_sub(NAMES_SHOWN + 1).map(|more| format!(" and {} more", more + 1)).unwrap_or_default();
    let shown = others.iter().take(NAMES_SHOWN).cloned().collect::<Vec<_>>().join(", ");
    (!others.is_empty()).then(|| format!("still to be upgraded: {shown}{more}"))
}

/// Returns a warning if all control planes run a newer minor version than the cluster's spec.
pub fn spec_lag_warning(cluster: &Cluster) -> Option<String> {
    let file = KubernetesVersion::parse(&cluster.spec.kubernetes.version).ok()?;
    let oldest = observed(cluster)?;
    (oldest.minor() > file.minor()).then(|| {
        let why = spec_error_at_version(cluster, &oldest)
            .map(|why| format!("; with that version, {why}"))
            .unwrap_or_default();
        format!(
            "its control planes run {oldest}, its file says {file}: new machines with {oldest} are held back until \
             you set {FIELD} to that version and apply the file{why}"
        )
    })
}

#[cfg(test)]
mod tests {
    use muster_state::testing::{CLUSTER, mk_state};
    use muster_state::{
        facts::Preflight,
        record::{Job, JobKind, JobState},
    };

    use super::*;
    use muster_state::testing;

    /// Builds a state with one cluster whose control planes and workers run the given versions.
    fn mk_running(control_planes: &[&str], workers: &[&str]) -> State {
        let mut state = mk_state();
        let joined = |state: &mut State, id: muster_state::NodeId, version: &str, kind: JobKind| {
            let node = state.nodes.get_mut(&id).unwrap();
            node.steps = vec![Job { state: JobState::Done, ..Job::steps(&id, &[kind], 0).remove(0) }];
            node.preflight = Some(Preflight { kubelet_version: version.into(), ..Preflight::default() });
        };
        for (number, version) in control_planes.iter().enumerate() {
            let id = testing::control_plane(&mut state, &format!("c{number}"), &format!("cp{number}"));
            joined(&mut state, id, version, JobKind::Init);
        }
        for (number, version) in workers.iter().enumerate() {
            let id = testing::worker(&mut state, &format!("w{number}"));
            joined(&mut state, id, version, JobKind::JoinWorker);
        }
        let cluster = state.clusters.get_mut(&CLUSTER.into()).unwrap();
        cluster.initialised = true;
        cluster.health.api_server_versions = by_name(control_planes);
        state
    }

    /// Maps the node names `cp0`, `cp1` and so on to `versions`.
    fn by_name(versions: &[&str]) -> BTreeMap<String, String> {
        (0..).zip(versions).map(|(number, version)| (format!("cp{number}"), (*version).to_owned())).collect()
    }

    fn changed(state: &State, to: &str) -> Result<Vec<String>, String> {
        change(state, &state.clusters[&CLUSTER.into()], to, true).map_err(|err| err.to_string())
    }

    #[test]
    fn spec_cannot_be_changed_to_a_patch_version_that_the_cluster_does_not_run() {
        let mut state = mk_running(&["v1.36.3"], &[]);
        state.clusters.get_mut(&CLUSTER.into()).unwrap().health.api_server_versions = by_name(&["v1.36.2"]);
        assert!(changed(&state, "v1.36.3").unwrap_err().contains("has not been upgraded to v1.36.3"));
        assert!(changed(&state, "v1.36.1").unwrap_err().contains("cannot be downgraded"));
    }

    #[test]
    fn observed_version_is_oldest_api_server_version() {
        let version = |state: State| observed(&state.clusters[&CLUSTER.into()]).map(|it| it.to_string());
        assert_eq!(version(mk_running(&["v1.36.1", "v1.36.0"], &["v1.35.0"])).unwrap(), "v1.36.0");
        assert_eq!(version(mk_running(&["", ""], &[])), None);
        assert_eq!(version(mk_running(&[], &["v1.36.2"])), None);
    }

    #[test]
    fn spec_version_cannot_be_newer_than_the_version_that_the_control_planes_run() {
        let before = mk_running(&["v1.36.2", "v1.37.0"], &["v1.36.2"]);
        let refused = changed(&before, "v1.37.0").unwrap_err();
        assert!(refused.starts_with("spec.kubernetes.version: the cluster runs v1.36.2"), "{refused}");
        assert_eq!(spec_lag_warning(&before.clusters[&CLUSTER.into()]), None, "one is still to be upgraded");

        let after = mk_running(&["v1.37.0", "v1.37.0"], &["v1.36.2"]);
        let lags = spec_lag_warning(&after.clusters[&CLUSTER.into()]).unwrap();
        assert!(lags.contains("run v1.37.0, its file says v1.36.2"), "{lags}");
        let stated = changed(&after, "v1.37.0").unwrap();
        assert!(
            stated[0].starts_with("still to be upgraded: worker-") && stated[0].ends_with("(v1.36.2)"),
            "{stated:?}"
        );
        assert!(changed(&after, "v1.35.0").unwrap_err().contains("cannot be downgraded"));
    }

    /// Returns the version that `follow` picks, given the API server versions of managed control
    /// planes and the kubelet versions of all control planes.
    fn followed(api_servers: &[&str], kubelets: &[&str]) -> Option<String> {
        let state = mk_running(api_servers, &["v1.38.0"]);
        follow(&state, &state.clusters[&CLUSTER.into()], &by_name(kubelets)).map(|command| command.version)
    }

    #[test]
    fn cluster_version_follows_the_oldest_api_server_and_ignores_workers() {
        assert_eq!(followed(&["v1.37.0", "v1.36.2"], &[]), None);
        assert_eq!(followed(&["v1.37.1", "v1.37.0_fips"], &["v1.36.2", "v1.36.2"]).unwrap(), "v1.37.0");
        assert_eq!(followed(&["v1.37.0"], &["v1.37.0", "v1.36.2"]), None, "one is not Muster's");
        assert_eq!(followed(&["v1.37.3"], &["v1.37.3", "v1.37.2-eks-4"]).unwrap(), "v1.37.2");
        assert_eq!(followed(&["v1.37.0", ""], &["v1.37.0", "v1.37.0"]), None, "one does not answer");
        assert_eq!(followed(&[], &["v1.37.0"]), None, "no API server answers");
    }

    #[test]
    fn old_api_server_lowers_the_recorded_cluster_version_but_an_old_kubelet_does_not() {
        assert_eq!(followed(&["v1.36.2"], &["v1.35.0", "v1.35.0"]), None);
        assert_eq!(followed(&["v1.35.1"], &[]).unwrap(), "v1.35.1");
    }

    #[test]
    fn spec_version_set_too_high_can_be_corrected() {
        let mut state = mk_running(&["v1.36.2"], &[]);
        state.clusters.get_mut(&CLUSTER.into()).unwrap().spec.kubernetes.version = "v1.41.0".into();
        assert!(changed(&state, "v1.36.2").is_ok());
    }

    #[test]
    fn spec_version_cannot_skip_a_minor_release_even_if_the_running_version_is_unknown() {
        let state = mk_running(&[], &[]);
        assert!(changed(&state, "v1.37.1").is_ok() && changed(&state, "v1.36.9").is_ok());
        let unconfirmed = change(&state, &state.clusters[&CLUSTER.into()], "v1.36.9", false).unwrap_err();
        assert!(unconfirmed.to_string().contains("--already-applied"), "{unconfirmed}");
        assert!(changed(&state, "v1.38.0").unwrap_err().contains("v1.37.x is next"));
        assert!(changed(&state, "v1.35.0").unwrap_err().contains("cannot be downgraded"));
    }
}
