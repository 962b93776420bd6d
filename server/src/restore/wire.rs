//! Renders restores and their plans for the admin API.

use muster_proto::admin::v1::{ClusterRestore, RestorePlan, cluster_restore::Stage};
use muster_proto::admin::v1::{Problem, problem::Kind};
use muster_proto::{Fix, fix};
use muster_state::{
    State,
    record::{Cluster, Node, RestoreStage, Snapshot},
    restore::RestoreProgress,
};

use crate::{api::wire::time::timestamp, etcd_backup};

/// Renders the cluster's running or last restore, if any.
pub(crate) fn status(state: &State, cluster: &Cluster, now_ms: u64) -> Option<ClusterRestore> {
    let restore = cluster.restore.as_ref()?;
    let (message, blocked) =
        match muster_planner::restore::progress(state, cluster, now_ms).filter(|_| restore.is_running()) {
            None => (restore.problem.to_string(), false),
            Some(RestoreProgress::Due(_)) => (String::new(), false),
            Some(RestoreProgress::Snapshot) => ("taking a new etcd snapshot".to_owned(), false),
            Some(RestoreProgress::Waiting(why)) => (why.to_string(), false),
            Some(RestoreProgress::Blocked(why)) => (why.to_string(), true),
        };
    let stage = match restore.stage {
        RestoreStage::Prepare => Stage::Prepare,
        RestoreStage::Stop => Stage::Stop,
        RestoreStage::Start => Stage::Start,
        RestoreStage::Rejoin => Stage::Rejoin,
        RestoreStage::Done => Stage::Done,
        RestoreStage::Aborted => Stage::Aborted,
    };
    Some(ClusterRestore {
        id: restore.target.id,
        snapshot: restore.target.snapshot,
        node_name: state.nodes.get(&restore.node).map(Node::label).unwrap_or_default(),
        stage: stage.into(),
        since: timestamp(restore.stage_ms),
        message,
        blocked,
    })
}

/// Returns the steps that let a blocked restore continue.
pub(crate) fn remedy(state: &State, cluster: &Cluster) -> Fix {
    let name = &cluster.spec.name;
    let mut steps = fix!["fix the problem, then" => "muster cluster restore {name}"];
    let unreachable = state.unreachable_control_planes(cluster);
    let unconfirmed = unreachable.iter().filter(|it| !state.is_fenced(cluster, it));
    let names = unconfirmed.map(ToString::to_string).collect::<Vec<String>>().join(",");
    if !names.is_empty() {
        steps.extend(fix![
            "or, to continue without machines that are off or have lost their disks"
                => "muster cluster restore {name} --powered-off {names}"
        ]);
    }
    steps
}

/// Renders the plan of the restore in `cluster`. `state` is the state after the restore has begun.
pub(super) fn plan(state: &State, cluster: &Cluster, snapshot: &Snapshot, unreachable: Vec<String>) -> RestorePlan {
    let target = cluster.restore.as_ref().map(|restore| &restore.node);
    let sorted = |nodes: &mut dyn Iterator<Item = &Node>| {
        let mut names: Vec<String> = nodes.map(Node::label).collect();
        names.sort();
        names
    };
    RestorePlan {
        operations: Vec::new(),
        replaces_keys: false,
        snapshot: Some(etcd_backup::wire::render(state, snapshot)),
        node_name: target.and_then(|id| state.nodes.get(id)).map(Node::label).unwrap_or_default(),
        stopped: sorted(&mut state.old_control_planes(cluster)),
        unreachable,
        joining: sorted(&mut state.control_planes(&cluster.id).filter(|node| Some(&node.id) != target)),
        warnings: [
            warnings(cluster, snapshot),
            crate::maintenance::rollout_plan::check_warnings(state, state.control_planes(&cluster.id)),
        ]
        .concat(),
    }
}

fn warnings(cluster: &Cluster, snapshot: &Snapshot) -> Vec<Problem> {
    let (version, generation) = (&snapshot.content.kubernetes_version, snapshot.generation);
    let of_version = (*version != cluster.spec.kubernetes.version).then(|| {
        format!(
            "the control planes return from {} to {version}, and need the kubeadm and kubelet of that minor version",
            cluster.spec.kubernetes.version
        )
    });
    let of_generation = (generation != cluster.configuration.published.number).then(|| {
        format!(
            "the control planes return to generation {generation} of the configuration; apply a cluster file \
             afterwards to bring all nodes to the same settings"
        )
    });
    let of_rollout = cluster.maintenance.running().map(|it| format!("the rollout of {} is cancelled", it.target()));
    let of_data = match (snapshot.suspect, cluster.has_changed_data()) {
        (true, _) => Some("this snapshot is suspect: it holds other or older data than the cluster had before it"),
        (false, true) => Some("etcd holds other or older data than before, and all of that data is replaced"),
        (false, false) => None,
    };
    let addons: Vec<String> =
        cluster.addons_after(snapshot.taken_ms).map(|it| format!("{} (revision {})", it.name, it.revision())).collect();
    let of_addons = (!addons.is_empty()).then(|| {
        format!("these add-ons have changed since the snapshot, and are applied again: {}", addons.join(", "))
    });
    let all = [of_data.map(str::to_owned), of_version, of_generation, of_rollout, of_addons];
    all.into_iter().flatten().map(|what| Problem::of(Kind::Reverted, what)).collect()
}
