//! Which tasks are to be done, and which stand in the way of others.

use crate::{
    ClusterId, NodeId, State,
    record::{CustodianTask, TaskKind, TaskState},
};

impl State {
    /// The task that stands in the way of opening this one for that custodian, if any.
    pub fn task_in_the_way(
        &self,
        cluster: &ClusterId,
        kind: &TaskKind,
        custodian: &NodeId,
        now_ms: u64,
    ) -> Option<&CustodianTask> {
        self.tasks_in_the_way(cluster, custodian, now_ms).find(|task| task.kind.overlaps(kind))
    }

    /// Tasks that stand in the way of others of the same things for that custodian: they are under
    /// way, or failed a moment ago. Time passes without commands, so it is the caller's.
    pub fn tasks_in_the_way<'a, 'b>(
        &'a self,
        cluster: &'b ClusterId,
        custodian: &'b NodeId,
        now_ms: u64,
    ) -> impl Iterator<Item = &'a CustodianTask> + use<'a, 'b> {
        self.tasks.values().filter(move |task| {
            task.cluster == *cluster
                && match task.state {
                    TaskState::Open => !Self::may_take_over(task, custodian, now_ms),
                    TaskState::Failed => now_ms < task.retry_at_ms,
                    TaskState::Done => false,
                }
        })
    }

    /// Its custodian has had its time, and this one is another.
    fn may_take_over(task: &CustodianTask, custodian: &NodeId, now_ms: u64) -> bool {
        let is_overdue = now_ms.saturating_sub(task.created_ms) >= task.kind.patience_ms();
        task.custodian != *custodian && is_overdue
    }

    /// Tasks a node still has to do.
    pub fn open_tasks<'a>(&'a self, node: &'a NodeId) -> impl Iterator<Item = &'a CustodianTask> {
        self.tasks.values().filter(move |task| task.custodian == *node && task.state == TaskState::Open)
    }
}
