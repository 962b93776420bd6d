//! Leader failure detection on top of openraft's election timer and pre-vote.
//!
//! openraft starts an election when the leader lease and a random timeout have passed. This module
//! adds what openraft cannot know or does not report:
//!
//! - No election starts before the transport is open, because no leader could have reached this
//!   server.
//! - If the leader's connection closes, as when its process dies, the pre-vote starts as soon as
//!   the lease expires. A leader that only stalls keeps its connections, and gets the full timeout.
//! - If this process itself was paused, the leader gets two more heartbeat intervals.
//! - After the election timeout, the leader is reported as lost. openraft reports the last leader
//!   until the term changes, which never happens without a quorum.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use openraft::ServerState;
use openraft::async_runtime::WatchReceiver as _;
use rand_core::Rng as _;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until};

use super::machine::ReplicatedState;
use super::options::Timings;
use super::runtime::ElectionRng;
use super::transport::Transport;
use super::types::Raft;

/// The state of this server's contact with the leader. Clones share it.
#[derive(Clone, Debug)]
pub(super) struct LeaderContact {
    /// When the last message from a leader arrived, or when this server started.
    last: Arc<Mutex<Instant>>,
    /// When the leader's connection last closed.
    disconnected: watch::Sender<Option<Instant>>,
    lost: watch::Sender<bool>,
}

impl LeaderContact {
    pub(super) fn new() -> Self {
        Self { last: Arc::new(Mutex::new(Instant::now())), disconnected: Default::default(), lost: Default::default() }
    }

    /// Records that a message from a leader has just arrived.
    pub(super) fn record_message(&self) {
        let mut last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
        *last = Instant::now();
        self.lost.send_if_modified(std::mem::take);
    }

    /// Records that a connection from the leader has closed. It may already have reconnected.
    pub(super) fn record_disconnect(&self) {
        self.disconnected.send_replace(Some(Instant::now()));
    }

    /// Subscribes to a flag that indicates whether the leader is lost. It is set when the election
    /// timeout expires, and cleared by the next message from a leader.
    pub(super) fn leader_lost(&self) -> watch::Receiver<bool> {
        self.lost.subscribe()
    }

    fn last_message(&self) -> Instant {
        *self.last.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Marks the Raft leader as lost if no message from it has arrived after `since`. Returns
    /// `true` in that case.
    fn mark_lost_if_silent(&self, since: Instant) -> bool {
        let last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
        let is_silent = *last <= since;
        if is_silent && self.lost.send_if_modified(|lost| !std::mem::replace(lost, true)) {
            tracing::info!(silent_ms = last.elapsed().as_millis(), "election timeout expired; starting a pre-vote");
        }
        is_silent
    }
}

/// The task that enables elections and detects the loss of the leader.
pub(super) struct FailureDetector<M: ReplicatedState> {
    pub(super) raft: Raft<M>,
    pub(super) transport: Arc<dyn Transport<M>>,
    pub(super) contact: LeaderContact,
    pub(super) timings: Timings,
}

impl<M: ReplicatedState> FailureDetector<M> {
    /// Runs until openraft stops.
    pub(super) async fn run(self) {
        let mut metrics = self.raft.server_metrics();
        let detect = async {
            self.transport.until_open().await;
            self.raft.runtime_config().elect(true);
            tokio::join!(biased; self.detect_timeouts(), self.campaign_after_disconnects());
        };
        tokio::select! {
            biased;
            () = async { while metrics.changed().await.is_ok() {} } => {}
            () = detect => {}
        }
    }

    async fn detect_timeouts(&self) {
        loop {
            let started = Instant::now();
            let mut since = started;
            // The timeout runs only while this server expects messages from a leader.
            while self.is_non_leader_voter() {
                let deadline = since + self.timings.lost_after();
                sleep_until(deadline).await;
                if deadline.elapsed() > self.timings.heartbeat {
                    // This process stalled, so the leader may be healthy. This timer expires before
                    // openraft's, and normally runs first.
                    self.raft.runtime_config().elect(false);
                    sleep(2 * self.timings.heartbeat).await;
                    self.raft.runtime_config().elect(true);
                }
                if self.is_non_leader_voter() && self.contact.mark_lost_if_silent(since) {
                    let _ = self.contact.leader_lost().wait_for(|lost| !lost).await;
                }
                since = self.contact.last_message();
            }
            sleep_until(started + self.timings.heartbeat).await;
        }
    }

    async fn campaign_after_disconnects(&self) {
        let mut disconnects = self.contact.disconnected.subscribe();
        while disconnects.changed().await.is_ok() {
            let Some(closed_at) = *disconnects.borrow_and_update() else { continue };
            // The other voters' leases may end slightly later. The jitter avoids a split vote.
            let jitter = self.timings.heartbeat / 20 + random_duration(self.timings.heartbeat * 2 / 5);
            sleep_until(self.contact.last_message().min(closed_at) + self.timings.election_max + jitter).await;
            // An uncommitted vote means that an election is already in progress. Query the core,
            // because the metrics show a vote only once it is on disk.
            let has_leader = self.raft.with_raft_state(|state| state.vote_ref().committed).await;
            if has_leader == Ok(true) && self.is_non_leader_voter() && self.contact.mark_lost_if_silent(closed_at) {
                // The supervisor reports a stopped openraft.
                let _ = self.raft.trigger().elect(true).await;
            }
        }
    }

    fn is_non_leader_voter(&self) -> bool {
        matches!(self.raft.server_metrics().borrow_watched().state, ServerState::Follower | ServerState::Candidate)
    }
}

fn random_duration(below: Duration) -> Duration {
    let micros = u64::try_from(below.as_micros()).unwrap_or(u64::MAX);
    Duration::from_micros(ElectionRng.next_u64() % micros.max(1))
}

#[cfg(test)]
mod tests;
