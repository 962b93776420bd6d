//! Opens a snapshot for one administrator. See docs/clusters/open-snapshot.md.

use muster_model::{
    open_snapshot::LIFETIME,
    snapshot_copy::{CopyJob, CopyPurpose},
};
use serde::{Deserialize, Serialize};

use crate::{
    ClusterId, Refusal, State,
    message::{Message, msg},
    operation::Kind,
    record::{JobKind, Operation},
    state::Context,
};

/// Starts a copy of a snapshot that the requesting user can read. A cluster has one at a time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OpenSnapshot {
    /// The cluster.
    pub cluster: ClusterId,
    /// The number of the snapshot, or 0 for the newest that is not suspect.
    pub number: u64,
}

impl OpenSnapshot {
    pub(crate) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        // A shared copy would end with either of its commands.
        if let Some(open) = self.operation(state) {
            return Err(Refusal::invalid("cluster", msg::snapshot_already_open(&open.id())));
        }
        let copy = CopyJob { open_ms: LIFETIME.as_secs() * 1000, ..CopyJob::new(CopyPurpose::Open) };
        state.request_copy(Kind::SnapshotOpen, &self.cluster, self.number, copy)?;
        // A user who needs an object back must not wait for a drill.
        if let Some(node) = self.operation(state).and_then(|it| it.targets.keys().next().cloned()) {
            state.preempt_copy(&node, JobKind::RunSnapshotCopy);
        }
        Ok(())
    }

    fn operation<'a>(&self, state: &'a State) -> Option<&'a Operation> {
        state.operations.get(&self.cluster)?.iter().find(|it| it.is_open() && it.kind == Kind::SnapshotOpen)
    }

    /// Describes the command for the audit log, with the number of the snapshot that it selects.
    pub(crate) fn describe(&self, state: &State, cluster: &Message) -> Message {
        let newest = state.clusters.get(&self.cluster).and_then(|it| state.newest_snapshot(it));
        let number = newest.filter(|_| self.number == 0).map_or(self.number, |it| it.number);
        msg::copy_of_snapshot(&number, cluster)
    }
}
