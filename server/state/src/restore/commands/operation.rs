//! Restores as operations.

use std::collections::BTreeSet;

use muster_model::JobArgument;

use crate::{
    ClusterId, Refusal, State,
    command::RetryNode,
    message::msg,
    operation::{
        Kind,
        commands::work::{Work, nothing_to_retry},
    },
    record::{Cluster, Job, Operation, Outcome, RestoreStage},
    state::Context,
};

impl State {
    /// Records that the current command starts or continues the cluster's restore. `before` is the
    /// state before that command.
    pub(crate) fn request_restore_operation(&mut self, id: &ClusterId, before: &Self) {
        let restore_id = |state: &Self| Some(state.clusters.get(id)?.restore.as_ref()?.target.id);
        if restore_id(self) != restore_id(before) {
            self.end_operations(id, |it| it.kind == Kind::Restore, &Outcome::Failed(msg::restore_replaced()));
        }
        self.request_operation(Kind::Restore, id, BTreeSet::new());
    }
}

pub(crate) struct Restore;

impl Work for Restore {
    fn outcome(&self, _: &State, cluster: &Cluster) -> Option<Outcome> {
        let restore = cluster.restore.as_ref().filter(|restore| !restore.is_running())?;
        let (number, problem) = (&restore.target.snapshot, &restore.problem);
        Some(match (restore.stage == RestoreStage::Done, problem.is_empty()) {
            (true, true) => Outcome::Succeeded(msg::cluster_restored(&cluster.spec.name, number)),
            (true, false) => Outcome::Failed(msg::restore_completed_except(number, problem)),
            (false, _) => Outcome::Failed(msg::restore_aborted(number, problem)),
        })
    }

    fn owns(&self, job: &Job) -> bool {
        matches!(job.task(), Some(JobArgument::Restore(_)))
    }

    fn cancel(&self, state: &mut State, operation: &Operation, _: Context) -> Result<(), Refusal> {
        state.cancel_restore(&operation.cluster)
    }

    fn retry(&self, state: &mut State, operation: &Operation, context: Context) -> Result<(), Refusal> {
        let restore = state.cluster(&operation.cluster)?.restore.as_ref().filter(|it| it.stage == RestoreStage::Start);
        let failed = restore.and_then(|it| state.nodes.get(&it.node)).filter(|node| node.failure.is_some());
        RetryNode { node: failed.ok_or_else(nothing_to_retry)?.id.clone(), automatic: false }.apply(state, context)
    }
}
