//! Detects diverged replicas. After each fixed-size window of Raft log entries, every voter submits
//! a hash of its state to Raft, and the state machine tallies the hashes. A server whose hash
//! differs from the majority's exits within 1 second, even if it is the leader.
//!
//! Such a server may hold corrupt state, in memory or in a Raft snapshot. It exits as after a disk
//! failure: it sends no more responses and takes no final snapshot. On restart it rebuilds its
//! state from disk. If that state is also wrong, it exits again after the next window.
//!
//! If no hash has a majority, no replica is known to be correct. All voters then exit once, so that
//! no decision is based on possibly corrupt state. They compare again after restarting.
//!
//! Divergence is deliberately not repaired automatically: an administrator needs the error message
//! to find its cause.

use std::{collections::BTreeSet, time::Duration};

use muster_state::{
    Change, Digest, State,
    command::CompareState,
    record::{Comparison, ServerStatus},
};
use muster_storage::process;
use tokio::time::timeout;

use crate::store::{Checkpoint, StateStore, Stopped};

/// Timeout for a diverged server to report its hash before it exits.
const REPORT_TIMEOUT: Duration = Duration::from_secs(1);

/// Compares this server's state hashes with the voters' and exits the process on divergence. Call
/// only after the local state has caught up.
pub async fn run(store: StateStore, server: u64) {
    let old = store.read(disputes);
    tokio::select! {
        () = propose_hashes(&store, server) => {}
        why = wait_for_divergence(&store, server, &old) => if let Ok(why) = why {
            report_late(&store, server).await;
            process::end(&why)
        },
    }
}

/// Submits this server's state hash after the other voters have already agreed on a different one.
/// This records an event that explains why the server is about to exit.
async fn report_late(store: &StateStore, server: u64) {
    let own = store.checkpoints().borrow().clone();
    let is_unreported = |own: &&Checkpoint| {
        let is_wrong = |it: &Comparison| it.contradicts(&Digest(own.digest)) && !it.seen.contains_key(&server);
        store.read(|state| state.comparisons.get(&own.index).is_some_and(is_wrong))
    };
    if let Some(&Checkpoint { index, digest }) = own.iter().find(is_unreported) {
        // The server exits whether or not the proposal succeeds.
        let _ = timeout(REPORT_TIMEOUT, store.propose(CompareState { server, index, seen: Digest(digest) })).await;
    }
}

/// Submits this server's state hash to Raft at a fixed interval of log entries. Only voters do
/// this. A failed submission is not retried, because the next one follows soon.
async fn propose_hashes(store: &StateStore, server: u64) {
    let mut checkpoints = store.checkpoints();
    loop {
        let last = checkpoints.borrow_and_update().last().copied();
        let votes =
            |state: &State| state.servers.get(&server).is_some_and(|one| one.approval_status == ServerStatus::Voter);
        if let Some(Checkpoint { index, digest }) = last.filter(|_| store.read(votes))
            && let Err(err) = store.propose(CompareState { server, index, seen: Digest(digest) }).await
        {
            tracing::debug!(index, err = %err, "failed to propose this server's state hash");
        }
        if checkpoints.changed().await.is_err() {
            return;
        }
    }
}

/// Waits until a comparison of state hashes requires this server to stop, and returns the reason.
async fn wait_for_divergence(store: &StateStore, server: u64, old: &BTreeSet<u64>) -> Result<String, Stopped> {
    let (mut watch, checkpoints) = (store.watch(|change| *change == Change::StateHash), store.checkpoints());
    loop {
        let own = checkpoints.borrow().clone();
        if let Some(why) = store.read(|state| stop_reason(state, server, &own, old)) {
            return Ok(why);
        }
        watch.changed().await?;
    }
}

fn disputes(state: &State) -> BTreeSet<u64> {
    state.comparisons.iter().filter(|(_, comparison)| comparison.disputed).map(|(index, _)| *index).collect()
}

/// Returns the reason why this server must stop, if any. It must stop if its state hash differs
/// from the majority's, or if no hash has a majority.
///
/// `own` holds the hashes that this server has computed since it started. `old` holds the log
/// indexes of disagreements from before this start, which are ignored.
fn stop_reason(state: &State, server: u64, own: &[Checkpoint], old: &BTreeSet<u64>) -> Option<String> {
    let wrong = own.iter().find(|own| {
        let comparison = state.comparisons.get(&own.index);
        comparison.is_some_and(|comparison| comparison.contradicts(&Digest(own.digest)))
    });
    if let Some(Checkpoint { index, .. }) = wrong {
        return Some(format!(
            "server {server}'s state has diverged from the majority of voters at log entry {index}. If this recurs \
             after a restart, run `muster server remove {server}`, empty its data directory, and join it as a new \
             server"
        ));
    }
    let is_new = |index: &u64| !old.contains(index) && own.iter().any(|own| own.index == *index);
    let disputed = disputes(state).into_iter().find(is_new)?;
    Some(format!(
        "the voters' states differ at log entry {disputed}, and no majority agrees, so the correct state is \
         unknown. If this recurs after a restart, restore a backup"
    ))
}

#[cfg(test)]
mod tests;
