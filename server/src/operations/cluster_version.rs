//! Rules for changing the Kubernetes version of a running cluster. The cluster file states what the
//! control planes run, and so which machines may join; Muster upgrades nothing. Pure functions of
//! the state.

use muster_kubeadm::version::KubernetesVersion;
use muster_state::{
    State,
    record::{Cluster, Node, Role},
};

use super::OperationError;

/// The field of the cluster file.
pub const FIELD: &str = "spec.kubernetes.version";
/// What an operator is told whenever that field changes.
const MEANING: &str = "Muster upgrades no machine: the new version is what machines that join from now on are measured by. Control planes are \
                       upgraded first, with `kubeadm upgrade`, then this field, then workers: docs/clusters.md";
/// Names in a sentence: enough to see where to look.
const NAMES_SHOWN: usize = 5;

/// A joined node and its kubelet's version: from the cluster's API if linked, else as its agent
/// reported at its last start.
struct Running<'a> {
    node: &'a Node,
    role: Role,
    version: KubernetesVersion,
}

fn running<'a>(state: &'a State, cluster: &'a Cluster) -> impl Iterator<Item = Running<'a>> {
    state.nodes_of(&cluster.id).filter(|node| node.has_joined()).filter_map(|node| {
        let seen = node.api.as_ref().and_then(|witnessed| witnessed.node.as_ref()).map(|seen| &seen.kubelet_version);
        let said = node.preflight.as_ref().map(|report| &report.kubelet_version);
        let version = KubernetesVersion::parse(seen.or(said)?).ok()?;
        Some(Running { node, role: node.placement()?.role, version })
    })
}

fn control_planes<'a>(state: &'a State, cluster: &'a Cluster) -> impl Iterator<Item = Running<'a>> {
    running(state, cluster).filter(|one| one.role == Role::ControlPlane)
}

/// Checks that the cluster's version may change to `to`, and returns notes for the operator. Only
/// minor versions count, as in Kubernetes' own policy.
///
/// # Errors
/// [`OperationError::Invalid`] if machines could then join with an unsupported version skew.
pub fn change(state: &State, cluster: &Cluster, to: &str) -> Result<Vec<String>, OperationError> {
    let from = &cluster.spec.kubernetes.version;
    if from == to || !cluster.initialised {
        return Ok(Vec::new());
    }
    let parse = |text: &str| KubernetesVersion::parse(text).map_err(|err| OperationError::invalid(FIELD, err));
    let (was, is) = (parse(from)?, parse(to)?);
    let oldest = control_planes(state, cluster).min_by(|one, other| one.version.cmp(&other.version));
    let problem = match &oldest {
        Some(oldest) if is.minor() > oldest.version.minor() => Some(format!(
            "control plane {} runs {}: a kubelet must not be newer than the API server. Upgrade the control planes first with `kubeadm \
             upgrade`, one minor version at a time (docs/clusters.md); an agent tells of a new version when it starts: `systemctl restart \
             muster-agent`",
            oldest.node.label(),
            oldest.version,
        )),
        Some(oldest) if is.minor() < oldest.version.minor() => {
            Some(format!("its control planes run {}, and Kubernetes is not downgraded", oldest.version))
        }
        // The version that the control planes run is always allowed.
        Some(_) => None,
        None if is.minor() > was.minor() + 1 => Some(format!(
            "is {was}, and Kubernetes is upgraded one minor version at a time: v1.{}.x is next",
            was.minor() + 1
        )),
        None if is.minor() < was.minor() => Some(format!("is {was}, and Kubernetes is not downgraded")),
        None => None,
    };
    match problem {
        Some(problem) => Err(OperationError::invalid(FIELD, problem)),
        None => Ok([MEANING.to_owned()].into_iter().chain(others(state, cluster, &is)).collect()),
    }
}

/// A note on the nodes that run a minor version other than `is`.
fn others(state: &State, cluster: &Cluster, is: &KubernetesVersion) -> Option<String> {
    let others = running(state, cluster).filter(|one| one.version.minor() != is.minor());
    let others: Vec<String> = others.map(|one| format!("{} ({})", one.node.label(), one.version)).collect();
    let more =
        others.len().checked_sub(NAMES_SHOWN + 1).map(|more| format!(" and {} more", more + 1)).unwrap_or_default();
    let shown = others.iter().take(NAMES_SHOWN).cloned().collect::<Vec<_>>().join(", ");
    (!others.is_empty()).then(|| format!("still to be upgraded: {shown}{more}"))
}

/// The file lags behind: all control planes run a newer minor version than it says.
pub fn lag(state: &State, cluster: &Cluster) -> Option<String> {
    let file = KubernetesVersion::parse(&cluster.spec.kubernetes.version).ok()?;
    let oldest = control_planes(state, cluster).map(|one| one.version).min()?;
    (oldest.minor() > file.minor()).then(|| {
        format!(
            "its control planes run {oldest}, its file says {file}: new machines with {oldest} are held back until {FIELD} is set to it and \
             applied"
        )
    })
}

#[cfg(test)]
mod tests {
    use muster_state::fixture::{self, CLUSTER, mk_state};
    use muster_state::{
        facts::Preflight,
        record::{Job, JobKind, JobState},
    };

    use super::*;

    /// A cluster whose control planes and workers run these versions.
    fn mk_running(control_planes: &[&str], workers: &[&str]) -> State {
        let mut state = mk_state();
        let joined = |state: &mut State, id: muster_state::NodeId, version: &str, kind: JobKind| {
            let node = state.nodes.get_mut(&id).unwrap();
            node.steps = vec![Job { state: JobState::Done, ..Job::steps(&id, &[kind], 0).remove(0) }];
            node.preflight = Some(Preflight { kubelet_version: version.into(), ..Preflight::default() });
        };
        for (number, version) in control_planes.iter().enumerate() {
            let id = fixture::control_plane(&mut state, &format!("c{number}"), &format!("cp{number}"));
            joined(&mut state, id, version, JobKind::Init);
        }
        for (number, version) in workers.iter().enumerate() {
            let id = fixture::worker(&mut state, &format!("w{number}"));
            joined(&mut state, id, version, JobKind::JoinWorker);
        }
        state.clusters.get_mut(&CLUSTER.into()).unwrap().initialised = true;
        state
    }

    fn changed(state: &State, to: &str) -> Result<Vec<String>, String> {
        change(state, &state.clusters[&CLUSTER.into()], to).map_err(|err| err.to_string())
    }

    #[test]
    fn the_file_follows_the_control_planes_and_never_goes_ahead_of_them() {
        let before = mk_running(&["v1.36.2", "v1.37.0"], &["v1.36.2"]);
        let refused = changed(&before, "v1.37.0").unwrap_err();
        assert!(refused.starts_with("spec.kubernetes.version: control plane cp0 runs v1.36.2"), "{refused}");
        assert!(refused.contains("kubeadm upgrade") && refused.contains("restart"), "{refused}");
        assert_eq!(lag(&before, &before.clusters[&CLUSTER.into()]), None, "one is still to be upgraded");

        let after = mk_running(&["v1.37.0", "v1.37.0"], &["v1.36.2"]);
        let lags = lag(&after, &after.clusters[&CLUSTER.into()]).unwrap();
        assert!(lags.contains("run v1.37.0, its file says v1.36.2"), "{lags}");
        let said = changed(&after, "v1.37.0").unwrap();
        assert!(said[0].contains("Muster upgrades no machine"), "{said:?}");
        assert!(said[1].starts_with("still to be upgraded: worker-") && said[1].ends_with("(v1.36.2)"), "{said:?}");
        assert!(changed(&after, "v1.35.0").unwrap_err().contains("not downgraded"));
    }

    #[test]
    fn a_file_that_went_ahead_by_mistake_is_put_right() {
        let mut state = mk_running(&["v1.36.2"], &[]);
        state.clusters.get_mut(&CLUSTER.into()).unwrap().spec.kubernetes.version = "v1.41.0".into();
        assert!(changed(&state, "v1.36.2").is_ok());
    }

    #[test]
    fn where_no_machine_says_what_runs_the_file_goes_up_one_minor_version_at_a_time() {
        let state = mk_running(&[], &[]);
        assert!(changed(&state, "v1.37.1").is_ok() && changed(&state, "v1.36.9").is_ok());
        assert!(changed(&state, "v1.38.0").unwrap_err().contains("v1.37.x is next"));
        assert!(changed(&state, "v1.35.0").unwrap_err().contains("not downgraded"));
    }

    #[test]
    fn before_there_is_a_control_plane_any_version_goes() {
        let mut state = mk_running(&[], &[]);
        state.clusters.get_mut(&CLUSTER.into()).unwrap().initialised = false;
        assert_eq!(changed(&state, "v1.30.0"), Ok(Vec::new()));
    }
}
