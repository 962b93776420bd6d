use std::mem::discriminant;

use serde::{Deserialize, Serialize};

use super::record_link::check_linked;
use crate::{
    ClusterId, Refusal, State, limits,
    record::{ManifestsOutcome, Task},
    state::{Change, Context},
};

/// A server has applied manifests or bindings through its link, in the place of a custodian.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordTask {
    /// The cluster.
    pub cluster: ClusterId,
    /// [`Task::ApplyManifests`] or [`Task::BindOperators`]; any other changes nothing.
    pub task: Task,
    /// Why it failed; `None` if it is done.
    pub problem: Option<String>,
}

impl RecordTask {
    pub(super) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        check_linked(state, &self.cluster)?;
        state.note_applied(&self.cluster, &self.task, self.problem.as_deref());
        Ok(())
    }
}

impl State {
    /// Notes how a task that applies manifests or bindings has ended, whoever did it.
    pub(super) fn note_applied(&mut self, id: &ClusterId, task: &Task, problem: Option<&str>) {
        let Some(cluster) = self.clusters.get_mut(id) else { return };
        if *task == Task::BindOperators && problem.is_none() {
            cluster.operators_bound = true;
            self.changes.push(Change::Cluster(id.clone()));
        } else if cluster.manifests_due().is_some_and(|revision| *task == Task::ApplyManifests(revision)) {
            let outcome = problem.map_or(ManifestsOutcome::Applied, |why| ManifestsOutcome::Failed(limits::clip(why)));
            if let Some(manifests) = cluster.manifests.as_mut().filter(|manifests| manifests.outcome != outcome) {
                // The reason may differ from try to try. They have failed since the first one.
                if discriminant(&manifests.outcome) != discriminant(&outcome) {
                    manifests.since_ms = self.now_ms;
                }
                manifests.outcome = outcome;
                // What helps a node without a network plugin depends on the outcome.
                self.touch_cluster(id);
            }
        }
    }
}
