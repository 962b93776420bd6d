use serde::{Deserialize, Serialize};

use super::submit_job::check_agent_supports;
use crate::{
    Change, ClusterId, NodeId, Refusal, State,
    etcd_snapshots::is_snapshot_id,
    message::msg,
    record::{Job, JobInput, JobKind, SnapshotKey, Task},
    state::Context,
};

/// Requests an etcd snapshot from a control plane. An earlier request that is no longer in progress
/// counts as failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BeginSnapshot {
    /// The cluster.
    pub cluster: ClusterId,
    /// The control plane that takes the snapshot.
    pub node: NodeId,
    /// A new key pair that is used only for this snapshot.
    pub key: SnapshotKey,
}

impl BeginSnapshot {
    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let Self { cluster: id, node: taker, key } = self;
        let (cluster, node) = (state.cluster(&id)?, state.node(&taker)?);
        if !state.joined_control_planes(&id).any(|other| other.id == taker) {
            let problem = msg::snapshot_needs_control_plane();
            return Err(Refusal::WrongPhase { phase: node.phase, problem });
        }
        check_agent_supports(node, JobKind::TakeSnapshot)?;
        state.check_sealed([&key.secret])?;
        if !is_snapshot_id(&key.id) || cluster.snapshots.keys().any(|other| other.id == key.id) {
            return Err(Refusal::invalid("key", msg::invalid_snapshot_key()));
        }
        if state.snapshot_in_progress(cluster, context.now_ms).is_some() {
            return Err(Refusal::Exists { kind: "job".into(), name: JobKind::TakeSnapshot.to_string() });
        }
        state.drop_tasks(&id, |job, _| job.kind == JobKind::TakeSnapshot);
        let input = JobInput::Task(Box::new(Task::TakeSnapshot(key.id.clone())));
        state.add_job(&taker, JobKind::TakeSnapshot, |job| Job { input, ..job });
        if let Some(snapshots) = state.clusters.get_mut(&id).map(|cluster| &mut cluster.snapshots) {
            if snapshots.pending.replace(key).is_some() {
                (snapshots.failures, snapshots.problem) =
                    (snapshots.failures.saturating_add(1), msg::snapshot_not_received());
            }
            snapshots.asked_ms = context.now_ms;
        }
        state.changes.push(Change::Cluster(id));
        Ok(())
    }
}
