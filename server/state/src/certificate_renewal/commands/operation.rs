//! Certificate renewals as operations.

use crate::{
    NodeId, Refusal, State,
    conflict::NewWork,
    message::msg,
    operation::commands::work::Work,
    record::{Cluster, Job, JobKind, JobState, Node, Operation, Outcome, Target},
    state::Context,
};

pub(crate) struct Renewal;

impl Work for Renewal {
    fn target_outcome(&self, state: &State, cluster: &Cluster, node: &Node, target: &Target) -> Option<Outcome> {
        let is_done = |job: &Job| self.owns(job) && job.state == JobState::Done && job.finished_ms >= target.since_ms;
        let is_refused = NewWork::Renewal.refusal(cluster, Some(node)).is_some();
        state.renewal(node).is_none().then(|| match node.jobs.iter().any(is_done) && !is_refused {
            true => Outcome::Succeeded(msg::target_renewed()),
            false => Outcome::Failed(msg::target_withdrawn()),
        })
    }

    fn has_started(&self, state: &State, node: &Node) -> bool {
        node.open_jobs().any(|job| self.owns(job)) && state.renewal(node).is_some()
    }

    fn is_shared(&self) -> bool {
        true
    }

    fn owns(&self, job: &Job) -> bool {
        job.kind == JobKind::RenewCertificates
    }

    fn retry(&self, state: &mut State, operation: &Operation, context: Context) -> Result<(), Refusal> {
        for id in state.pending_nodes(operation).map(|node| node.id.clone()).collect::<Vec<NodeId>>() {
            if let Some(renewal) = state.renewal_mut(&id) {
                (renewal.requested, renewal.requested_ms) = (true, context.now_ms);
            }
        }
        state.refresh_cluster(&operation.cluster);
        Ok(())
    }
}
