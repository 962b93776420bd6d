//! Pure planning: from state, time and who is attached to what should be proposed. Running a plan
//! twice is harmless: every command checks again when it is applied.

mod certificates;
mod init;
mod join;
mod maintenance;
mod permits;
mod preflight;
mod upkeep;

use std::collections::BTreeSet;

use muster_cluster::Cause;
use muster_state::{
    ClusterId, Command, NodeId, State,
    command::{JobOutcome, RecordDetached, Report, RetryNode, Sweep},
    record::{Job, Node, StreamEnd},
};

/// One thing to do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Planned {
    /// Propose a command.
    Propose(Box<Command>),
    /// Mint a bootstrap token for a node. Minting needs randomness and the sealer, so it is not a
    /// command.
    Mint {
        /// The cluster.
        cluster: ClusterId,
        /// For whom.
        node: NodeId,
    },
    /// Ask a control plane for a snapshot of etcd. That needs a new key, so it is not a command either.
    Snapshot {
        /// The cluster.
        cluster: ClusterId,
        /// The control plane whose agent takes the snapshot.
        node: NodeId,
    },
}

impl Planned {
    fn propose(command: impl Into<Command>) -> Self {
        Self::Propose(Box::new(command.into()))
    }

    /// Fails a job in place of its agent, so that it is tried again. `attempt` counts for steps
    /// only.
    fn give_up(job: &Job, attempt: u32, cause: Cause, why: &str) -> Self {
        let outcome = JobOutcome::Failed { cause: cause.to_string(), message: why.to_owned(), clean: true };
        Self::propose(Report { attempt, ..Report::new(job.node.clone(), job.id.clone(), outcome) })
    }
}

/// What the planner may look at.
#[derive(Clone, Copy)]
pub struct View<'a> {
    /// The replicated truth.
    pub state: &'a State,
    /// Milliseconds since the Unix epoch.
    pub now_ms: u64,
    /// Whether a node has a stream to a server that lives.
    pub is_attached: &'a dyn Fn(&Node) -> bool,
    /// Whether to look for what time has ended too, which is a look at every token.
    pub sweeps: bool,
}

/// All that should be proposed now, in order.
pub fn plan(view: View<'_>) -> Vec<Planned> {
    let mut planned = Vec::new();
    if view.sweeps && Sweep::is_due(view.state, view.now_ms) {
        planned.push(Planned::propose(Sweep {}));
    }
    planned.extend(retries(view));
    planned.extend(permits::taken_away(view));
    planned.extend(preflight::plan(view));
    for cluster in view.state.clusters.values() {
        planned.extend(init::plan(view, cluster));
        planned.extend(join::plan(view, cluster));
        planned.extend(permits::plan(view, cluster));
        planned.extend(certificates::plan(view, cluster));
        planned.extend(upkeep::plan(view, cluster));
        planned.extend(maintenance::plan(view, cluster));
    }
    planned
}

/// Ends the streams of servers that are `lost`. An agent that lives has gone to another server by
/// then. Without this, a machine that died together with its server would count as attached.
pub fn streams_of_lost(state: &State, lost: &BTreeSet<u64>) -> Vec<Planned> {
    let ended = state.nodes.values().filter_map(|node| {
        let stream = node.attached.filter(|at| lost.contains(&at.server))?;
        Some(Planned::propose(RecordDetached { node: node.id.clone(), stream, how: StreamEnd::Unseen }))
    });
    ended.collect()
}

fn retries(view: View<'_>) -> impl Iterator<Item = Planned> {
    view.state.nodes.values().filter_map(move |node| {
        let due =
            node.failure.as_ref().is_some_and(|failure| failure.retry_at_ms != 0 && view.now_ms >= failure.retry_at_ms);
        let ready = due && node.locked.is_none() && node.is_proven() && node.has_stopped();
        ready.then(|| Planned::propose(RetryNode { node: node.id.clone(), automatic: true }))
    })
}

#[cfg(test)]
mod tests;
