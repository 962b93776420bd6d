//! Detects diverged replicas. At the end of each window of the log, every voter proposes its state
//! hash, and the state counts them. A server that differs from the majority stops within a second,
//! even the leader.
//!
//! Such a server may hold corrupt state, in memory or in a snapshot. It ends as after a disk
//! failure: no more responses and no final snapshot. After a restart it rebuilds its state from
//! disk. If that is wrong too, the next window ends it again.
//!
//! If no majority agrees, no server is known to be right. All voters then stop once, so that
//! nothing is decided on a state that may be wrong. After a restart they compare again.
//!
//! Absent on purpose: repairs. A divergence has a cause, and a person needs the error message to
//! find it.

use std::{collections::BTreeSet, time::Duration};

use muster_state::{
    Change, Digest, State,
    command::CompareState,
    record::{Comparison, ServerStanding},
};
use muster_storage::process;
use tokio::time::timeout;

use crate::ledger::{Checkpoint, Ledger, Stopped};

/// How long a server that is known to be wrong may take to say so, before it stops.
const REPORT_WITHIN: Duration = Duration::from_secs(1);

/// Compares until it ends the process. Begin it when the state here is up to date.
pub async fn run(ledger: Ledger, server: u64) {
    let old = ledger.read(disputes);
    tokio::select! {
        () = speak(&ledger, server) => {}
        why = listen(&ledger, server, &old) => if let Ok(why) = why {
            report_late(&ledger, server).await;
            process::end(&why)
        },
    }
}

/// Reports this server's wrong hash if the others have decided without it, as they do while it
/// lags. Otherwise no event would say why it has stopped.
async fn report_late(ledger: &Ledger, server: u64) {
    let own = ledger.checkpoints().borrow().clone();
    let is_untold = |own: &&Checkpoint| {
        let is_wrong = |it: &Comparison| it.condemns(&Digest(own.digest)) && !it.seen.contains_key(&server);
        ledger.read(|state| state.comparisons.get(&own.index).is_some_and(is_wrong))
    };
    if let Some(&Checkpoint { index, digest }) = own.iter().find(is_untold) {
        // It stops whatever becomes of this.
        let _ = timeout(REPORT_WITHIN, ledger.propose(CompareState { server, index, seen: Digest(digest) })).await;
    }
}

/// Proposes the hash of each finished window, if this server votes. A failed proposal is not
/// retried: the next window follows soon.
async fn speak(ledger: &Ledger, server: u64) {
    let mut checkpoints = ledger.checkpoints();
    loop {
        let last = checkpoints.borrow_and_update().last().copied();
        let votes = |state: &State| state.servers.get(&server).is_some_and(|one| one.standing == ServerStanding::Voter);
        if let Some(Checkpoint { index, digest }) = last.filter(|_| ledger.read(votes))
            && let Err(err) = ledger.propose(CompareState { server, index, seen: Digest(digest) }).await
        {
            tracing::debug!(index, err = %err, "this server's state was not compared");
        }
        if checkpoints.changed().await.is_err() {
            return;
        }
    }
}

/// Waits until this server has to stop, and says why.
async fn listen(ledger: &Ledger, server: u64, old: &BTreeSet<u64>) -> Result<String, Stopped> {
    let (mut watch, checkpoints) = (ledger.watch(|change| *change == Change::Fleet), ledger.checkpoints());
    loop {
        let own = checkpoints.borrow().clone();
        if let Some(why) = ledger.read(|state| verdict(state, server, &own, old)) {
            return Ok(why);
        }
        watch.changed().await?;
    }
}

fn disputes(state: &State) -> BTreeSet<u64> {
    state.comparisons.iter().filter(|(_, comparison)| comparison.disputed).map(|(index, _)| *index).collect()
}

/// Why this server has to stop, if it does. `own` holds its current hashes, not those it reported
/// before a restart.
fn verdict(state: &State, server: u64, own: &[Checkpoint], old: &BTreeSet<u64>) -> Option<String> {
    let wrong = own.iter().find(|own| {
        let comparison = state.comparisons.get(&own.index);
        comparison.is_some_and(|comparison| comparison.condemns(&Digest(own.digest)))
    });
    if let Some(Checkpoint { index, .. }) = wrong {
        return Some(format!(
            "server {server}'s state is not the one that a majority of the voters has at log entry {index}. If it happens again after \
             a restart: `muster server remove {server}`, empty its data directory, and let it join as a new one"
        ));
    }
    let is_new = |index: &u64| !old.contains(index) && own.iter().any(|own| own.index == *index);
    let disputed = disputes(state).into_iter().find(is_new)?;
    Some(format!(
        "the voters' states differ at log entry {disputed}, and no majority has the same one: nobody knows which is right. If it \
         happens again after a restart, restore a backup"
    ))
}

#[cfg(test)]
mod tests;
