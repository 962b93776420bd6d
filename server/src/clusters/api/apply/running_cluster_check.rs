//! Rejects cluster file changes that Muster cannot apply to the running cluster.

use muster_kubeadm::{cluster_spec::kubelet_fields, rollout};
use muster_state::{
    State,
    record::{Cluster, ClusterSpec, JobKind},
};

use super::impact::format_names;
use crate::{
    context::OperationError,
    maintenance::{cluster_version, generations::NextGenerations},
};

/// Checks that the cluster's spec can be changed to `new`. Returns notes for the user.
/// `immutable` lists its changes to immutable fields, and `next` holds the generations that it needs.
///
/// Set `already_applied` if the user has reconfigured the cluster by hand. Changes that Muster
/// cannot roll out are then accepted.
///
/// # Errors
/// Returns [`OperationError::Invalid`] if a change cannot be rolled out, and
/// [`OperationError::FailedPrecondition`] if `kubeadm init` has already started with the old
/// settings.
pub(super) fn check(
    state: &State,
    cluster: &Cluster,
    (new, immutable): (&ClusterSpec, Vec<String>),
    next: &NextGenerations,
    already_applied: bool,
) -> Result<Vec<String>, OperationError> {
    if !cluster.initialised {
        let misses_init =
            !next.generations.is_empty() || !immutable.is_empty() || cluster.spec.kubernetes != new.kubernetes;
        return match initialising_node(state, cluster).filter(|_| misses_init) {
            Some(node) => Err(OperationError::FailedPrecondition(format!(
                "kubeadm init has started on {node} with the previous settings: apply the file again after it \
                 has finished or failed, or after `muster node remove {node}`"
            ))),
            None => Ok(Vec::new()),
        };
    }
    let mut notes = cluster_version::change(state, cluster, &new.kubernetes.version, already_applied)?;
    if !immutable.is_empty() && !already_applied {
        let problem = format!(
            "these fields are immutable in a running cluster: {}. Revert them in the file, or reconfigure the cluster \
             by hand and record that with --already-applied \
             (docs/reference/configuration-changes.md#immutable-fields)",
            format_names(immutable)
        );
        return Err(OperationError::invalid("spec", problem));
    }
    if !already_applied {
        check_moves(state, cluster, new)?;
    }
    if !already_applied && !next.is_running {
        rollout::check_service_account_tokens(&cluster.spec, new)
            .map_err(|problem| OperationError::invalid("spec.kubeadm.cluster.apiServer.extraArgs", problem))?;
    }
    if !immutable.is_empty() {
        notes.push(
            "recorded as already applied: Muster has not checked that the immutable fields match the cluster"
                .to_owned(),
        );
    }
    if cluster.spec.kubeadm.cluster["imageRepository"] != new.kubeadm.cluster["imageRepository"] {
        notes.push("kube-proxy and CoreDNS use the new imageRepository only after the next upgrade".to_owned());
    }
    Ok(notes)
}

/// Rejects the move of a node to a pool whose kubelet settings a running node cannot adopt.
fn check_moves(state: &State, cluster: &Cluster, new: &ClusterSpec) -> Result<(), OperationError> {
    for (node, to) in state.new_moves(cluster, new) {
        let old = cluster.pool_of(node).map(|from| kubelet_fields(&cluster.spec, from)).unwrap_or_default();
        if let Some(field) = rollout::immutable_kubelet_difference(to.role, &old, &kubelet_fields(new, to)) {
            let problem = format!(
                "{} cannot move to pool {}, which has another kubelet.{field}: remove the node and join it again",
                node.label(),
                to.name
            );
            return Err(OperationError::invalid("spec.pools", problem));
        }
    }
    Ok(())
}

/// Returns the node that has been assigned `kubeadm init` and has not failed, if any.
fn initialising_node(state: &State, cluster: &Cluster) -> Option<String> {
    let mut nodes = state.control_planes(&cluster.id).filter(|node| !node.has_stopped());
    nodes.find(|node| node.steps.iter().any(|step| step.kind == JobKind::Init)).map(|node| node.label())
}

#[cfg(test)]
mod tests {
    use muster_state::record::{Job, JobState};
    use muster_state::testing::{CLUSTER, mk_state};

    use super::*;
    use muster_state::testing;

    #[test]
    fn kubeadm_settings_cannot_be_changed_while_kubeadm_init_is_pending() {
        let mut state = mk_state();
        let id = testing::control_plane(&mut state, "c0", "cp0");
        let cluster = state.clusters[&CLUSTER.into()].clone();
        let [mut tuned, mut bumped, mut scaled] = [(); 3].map(|()| cluster.spec.clone());
        tuned.kubeadm.kubelet = serde_json::json!({ "maxPods": 200 });
        bumped.kubernetes.version = "v1.30.0".into();
        scaled.pools[0].count += 2;
        for (step, is_frozen) in [(JobState::Waiting, true), (JobState::Failed, false)] {
            let init = Job { state: step, ..Job::steps(&id, &[JobKind::Init], 0).remove(0) };
            state.nodes.get_mut(&id).unwrap().steps = vec![init];
            let cases = [(&tuned, true), (&bumped, false), (&scaled, false)];
            let refused = cases.map(|(new, has_generation)| {
                let generations = Vec::from_iter(has_generation.then(|| cluster.configuration.published.clone()));
                check(
                    &state,
                    &cluster,
                    (new, Vec::new()),
                    &NextGenerations { generations, ..NextGenerations::default() },
                    false,
                )
                .is_err()
            });
            assert_eq!(refused, [is_frozen, is_frozen, false]);
        }
    }
}
