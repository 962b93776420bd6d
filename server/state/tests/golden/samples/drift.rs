//! Samples for drift correction and for tracking a cluster's Kubernetes version.

use muster_model::JobArgument;
use muster_state::{
    CommandEnvelope, JobId, Reply,
    command::{RecordClusterVersion, RecordDriftCheck},
    record::{Job, JobInput, JobKind, JobState},
};

use super::plain;
use crate::{
    drift_correction::reconciled,
    jobs::mk_relabel,
    world::{START_MS, World},
};

fn follow(revision: u64) -> RecordClusterVersion {
    RecordClusterVersion { cluster: "c1".into(), revision, version: "v1.36.3".into() }
}

/// Returns samples of the drift correction commands.
pub(super) fn commands() -> Vec<(&'static str, CommandEnvelope)> {
    let kept = RecordDriftCheck { cluster: "c1".into(), nodes: mk_relabel().nodes, set_again: "labels of cp1".into() };
    vec![
        ("RecordClusterVersion", plain(follow(1))),
        ("RecordDriftCheck", plain(kept)),
        ("RecordSettings", plain(reconciled(START_MS, "a binding"))),
    ]
}

pub(super) fn replies() -> Vec<(&'static str, Reply)> {
    vec![
        ("RecordClusterVersion", Reply::RecordClusterVersion(())),
        ("RecordSettings", Reply::RecordSettings(())),
        ("RecordDriftCheck", Reply::RecordDriftCheck(())),
    ]
}

/// Updates a cluster's version to that of its control planes, and adds a drift check time and a
/// finished drift check job to a node.
pub(super) fn add_to(world: &mut World) {
    world.done(follow(world.state.clusters[&"c1".into()].revision));
    world.state.nodes.values_mut().take(1).for_each(|node| node.drift.labels_ms = world.now_ms);
    world.state.last_job += 1;
    let node = world.state.nodes.values_mut().next().expect("a node");
    let job = Job {
        id: JobId::numbered(world.state.last_job),
        kind: JobKind::ReconcileControlPlane,
        ..node.steps[0].clone()
    };
    node.jobs.push(Job { state: JobState::Done, input: JobInput::Task(JobArgument::None), ..job });
}
