//! Renders jobs for the admin API.

pub mod lock;

use muster_model::JobArgument;
use muster_proto::admin::v1::{Job as Wire, job::State as WireState};
use muster_state::{
    State,
    record::{Job, JobState, Node},
};

use crate::api::wire::time::timestamp;

/// Describes an open job that is past its timeout at `now_ms`. Returns `None` for any other job.
fn overdue(job: &Job, now_ms: u64) -> Option<String> {
    let (since_ms, event) = match job.state {
        JobState::Running => (job.started_ms, "started"),
        // The start of such a task is not recorded.
        JobState::Waiting if job.task().is_some() && !job.kind.is_install() => (job.created_ms, "created"),
        JobState::Waiting | JobState::Done | JobState::Failed | JobState::Cancelled => return None,
    };
    let (age_ms, limit_ms) = (now_ms.saturating_sub(since_ms), job.kind.limit_ms());
    (age_ms > limit_ms)
        .then(|| format!("overdue: {event} {} min ago; its timeout is {} min", age_ms / 60_000, limit_ms / 60_000))
}

/// Renders a job as its API message. `now_ms` is the current time in Unix milliseconds.
pub fn render(state: &State, job: &Job, now_ms: u64) -> Wire {
    let progress = match job.state {
        JobState::Waiting => WireState::Waiting,
        JobState::Running => WireState::Running,
        JobState::Done => WireState::Done,
        JobState::Failed => WireState::Failed,
        JobState::Cancelled => WireState::Cancelled,
    };
    let lock = job.kind.lock().filter(|_| state.nodes.get(&job.node).is_some_and(Node::is_control_plane));
    let cluster = state.nodes.get(&job.node).and_then(|node| state.clusters.get(&node.placement()?.cluster));
    Wire {
        cluster: cluster.map(|cluster| cluster.spec.name.clone()).unwrap_or_default(),
        id: job.id.to_string(),
        node: job.node.to_string(),
        node_name: state.nodes.get(&job.node).map(Node::label).unwrap_or_default(),
        kind: job.kind.to_string(),
        argument: if let JobArgument::Text(text) = job.argument() { text.clone() } else { String::new() },
        after: job.after.as_ref().map(ToString::to_string).unwrap_or_default(),
        lock: lock.map(|lock| lock.to_string()).unwrap_or_default(),
        state: progress.into(),
        evidence: overdue(job, now_ms).unwrap_or_else(|| job.evidence.message.to_string()),
        created: timestamp(job.created_ms),
        started: timestamp(job.started_ms),
        finished: timestamp(job.finished_ms),
    }
}

#[cfg(test)]
mod tests {
    use muster_state::record::{JobInput, JobKind};
    use muster_state::testing;

    use super::*;

    #[test]
    fn job_is_overdue_only_while_it_is_open_and_past_its_timeout() {
        let mut state = testing::mk_state();
        let node = testing::control_plane(&mut state, "n1", "cp1");
        let mut job = Job::steps(&node, &[JobKind::ReconcileControlPlane], 0).remove(0);
        let evidence = |job: &Job, minute: u64| render(&state, job, minute * 60_000).evidence;
        assert_eq!(evidence(&job, 30), "", "it has not started");
        job.input = JobInput::Task(JobArgument::None);
        assert_eq!(evidence(&job, 30), "overdue: created 30 min ago; its timeout is 15 min");
        (job.state, job.started_ms) = (JobState::Running, 10 * 60_000);
        assert_eq!(evidence(&job, 25), "");
        assert_eq!(evidence(&job, 30), "overdue: started 20 min ago; its timeout is 15 min");
        job.state = JobState::Done;
        assert_eq!(evidence(&job, 30), "");
    }
}
