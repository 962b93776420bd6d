//! The planner, a pure function from the state, the time and agent connectivity to the actions to
//! take.
//!
//! Executing a plan twice is harmless, because every command rechecks its preconditions when it is
//! applied.

use std::collections::BTreeSet;

use crate::{
    join::{
        self,
        controller::{init, install, locks, preflight},
    },
    maintenance,
};
use muster_model::Cause;
use muster_planner::{backoff, maintenance::Coverage};
use muster_state::{
    ClusterId, Command, NodeId, State,
    command::{JobOutcome, RecordDisconnection, Report, RetryNode, Sweep},
    record::{Cluster, Job, JobKind, Node, StreamEnd},
};

/// An action that the planner requests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PlannedAction {
    /// Submit a command to Raft.
    Propose(Box<Command>),
    /// Create a bootstrap token for a node. This cannot be a plain Raft command, because generating
    /// and encrypting the token needs randomness and the data keys.
    Mint {
        /// The cluster that the node joins.
        cluster: ClusterId,
        /// The node that will use the token.
        node: NodeId,
    },
    /// Request an etcd snapshot from a control-plane node. This cannot be a plain Raft command,
    /// because a new encryption key must be generated for the snapshot.
    Snapshot {
        /// The cluster whose etcd to snapshot.
        cluster: ClusterId,
        /// The control-plane node whose agent takes the snapshot.
        node: NodeId,
    },
}

impl PlannedAction {
    pub(crate) fn propose(command: impl Into<Command>) -> Self {
        Self::Propose(Box::new(command.into()))
    }

    /// Returns an action that takes an etcd snapshot for work that has needed one since `since_ms`.
    /// Returns `None` during a snapshot, and during the backoff after a failed one.
    pub(crate) fn snapshot(view: PlanInput<'_>, cluster: &Cluster, since_ms: u64) -> Option<Self> {
        let (PlanInput { state, now_ms, .. }, snapshots) = (view, &cluster.snapshots);
        let pause_ms = if snapshots.requested_ms < since_ms {
            0
        } else {
            backoff::delay_ms(JobKind::TakeSnapshot, snapshots.failures)
        };
        let is_due =
            now_ms >= snapshots.requested_ms + pause_ms && state.snapshot_in_progress(cluster, now_ms).is_none();
        let node = state.snapshot_taker(cluster).ok().filter(|_| is_due)?.id.clone();
        Some(Self::Snapshot { cluster: cluster.id.clone(), node })
    }

    /// Returns an action that marks `job` as failed, so that it is retried. `attempt` is the node's
    /// join attempt number, and is used only for join and init jobs.
    pub(crate) fn fail_job(job: &Job, attempt: u32, cause: Cause, why: &str) -> Self {
        let outcome = JobOutcome::Failed { cause: cause.to_string(), message: why.to_owned(), clean: true };
        Self::propose(Report { attempt, ..Report::new(job.node.clone(), job.id.clone(), outcome) })
    }
}

/// The planner's input.
#[derive(Clone, Copy)]
pub struct PlanInput<'a> {
    /// The replicated state.
    pub state: &'a State,
    /// The current time, in milliseconds since the Unix epoch.
    pub now_ms: u64,
    /// Checks whether a node's agent is connected to a live server.
    pub is_attached: &'a dyn Fn(&Node) -> bool,
}

/// Returns the action that removes expired records, if there are any. Scans all nodes and tokens.
pub(super) fn plan_sweep(state: &State, now_ms: u64) -> Option<PlannedAction> {
    Sweep::is_due(state, now_ms).then(|| PlannedAction::propose(Sweep {}))
}

/// Returns the actions that are due in one cluster, in order.
pub(super) fn plan_cluster(view: PlanInput<'_>, cluster: &Cluster, coverage: Coverage) -> Vec<PlannedAction> {
    let nodes: Vec<&Node> = match coverage {
        Coverage::All => view.state.nodes_of(&cluster.id).collect(),
        Coverage::Sample => view.state.active_nodes_of(&cluster.id).collect(),
    };
    let mut planned: Vec<PlannedAction> = nodes.iter().filter_map(|node| retry(view, node)).collect();
    planned.extend(view.state.control_planes(&cluster.id).filter_map(|node| locks::fail_step_without_lock(view, node)));
    planned.extend(nodes.iter().filter_map(|node| install::plan(view, node)));
    planned.extend(nodes.iter().filter_map(|node| preflight::plan(view, cluster, node)));
    planned.extend(init::plan(view, cluster));
    planned.extend(join::controller::plan(view, cluster));
    planned.extend(locks::plan(view, cluster));
    planned.extend(maintenance::controller::plan(view, cluster, coverage));
    planned.extend(crate::restore::controller::plan(view, cluster));
    planned
        .extend(muster_planner::power::plan(view.state, cluster, view.now_ms).into_iter().map(PlannedAction::propose));
    planned
}

/// Returns actions that mark agents as disconnected if their server is in `lost`, the set of
/// unresponsive servers.
///
/// Without this, an agent that failed together with its server would count as connected forever.
pub fn end_streams_of_lost_servers(state: &State, lost: &BTreeSet<u64>) -> Vec<PlannedAction> {
    let ended = state.nodes.values().filter_map(|node| {
        let stream = node.attached.filter(|at| lost.contains(&at.server))?;
        Some(PlannedAction::propose(RecordDisconnection { node: node.id.clone(), stream, how: StreamEnd::Unseen }))
    });
    ended.collect()
}

fn retry(view: PlanInput<'_>, node: &Node) -> Option<PlannedAction> {
    let due =
        node.failure.as_ref().is_some_and(|failure| failure.retry_at_ms != 0 && view.now_ms >= failure.retry_at_ms);
    let ready = due && node.locked.is_none() && node.has_verified_key() && node.has_stopped();
    ready.then(|| PlannedAction::propose(RetryNode { node: node.id.clone(), automatic: true }))
}

#[cfg(any(test, feature = "testing"))]
#[allow(missing_docs, clippy::missing_panics_doc, clippy::unwrap_used, reason = "used only by tests")]
pub mod testing;
#[cfg(test)]
mod tests;
