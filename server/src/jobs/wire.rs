//! Renders jobs for the admin API.

pub mod lock;

use muster_cluster::JobArgument;
use muster_proto::admin::v1::{Job as Wire, job::State as WireState};
use muster_state::{
    State,
    record::{Job, JobState, Node},
};

use crate::api::wire::time::timestamp;

/// Renders a job as its API message.
pub fn render(state: &State, job: &Job) -> Wire {
    let progress = match job.state {
        JobState::Waiting => WireState::Waiting,
        JobState::Running => WireState::Running,
        JobState::Done => WireState::Done,
        JobState::Failed => WireState::Failed,
        JobState::Cancelled => WireState::Cancelled,
    };
    let lock = job.kind.lock().filter(|_| state.nodes.get(&job.node).is_some_and(Node::is_control_plane));
    Wire {
        id: job.id.to_string(),
        node: job.node.to_string(),
        node_name: state.nodes.get(&job.node).map(Node::label).unwrap_or_default(),
        kind: job.kind.to_string(),
        argument: if let JobArgument::Text(text) = job.argument() { text.clone() } else { String::new() },
        after: job.after.as_ref().map(ToString::to_string).unwrap_or_default(),
        lock: lock.map(|lock| lock.to_string()).unwrap_or_default(),
        state: progress.into(),
        evidence: job.evidence.message.to_string(),
        created: timestamp(job.created_ms),
        started: timestamp(job.started_ms),
        finished: timestamp(job.finished_ms),
    }
}
