//! Linearizable reads on any server, using Raft's `ReadIndex`. All waiting reads share one round.
//!
//! A round gets the read index from the leader, which confirms its leadership with a quorum. It
//! then waits until the local state has reached that index. A read that arrives during a round
//! waits for the next one, because the current index may be too old for it.

use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver as _;
use tokio::sync::{mpsc, oneshot, watch};

use super::error::ReadError;
use super::machine::ReplicatedState;
use super::peer;
use super::transport::{Transport, with_timeout};
use super::types::{LogId, Peer, Raft, ServerId};

/// Capacity of the queue of reads. Further reads wait for a free slot.
pub(super) const READS_MAX: usize = 4096;

/// Timeout for the leader to return a read index, after which the request is retried.
const ROUND_TIMEOUT: Duration = Duration::from_secs(1);

/// Timeout for this server to reach the read index, after which a new one is requested.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(1);

/// Initial backoff after a failed `ReadIndex` request, for example during an election. Doubles with
/// each further failure.
const ROUND_PAUSE: Duration = Duration::from_millis(20);

/// Maximum backoff between failed `ReadIndex` requests. Frequent retries are useless while there is
/// no quorum.
const ROUND_PAUSE_MAX: Duration = Duration::from_millis(160);

/// The task that serves linearizable reads in `ReadIndex` rounds.
pub(super) struct Reads<M: ReplicatedState> {
    pub(super) raft: Raft<M>,
    pub(super) transport: Arc<dyn Transport<M>>,
    pub(super) applied: watch::Receiver<Option<LogId>>,
    pub(super) queue: mpsc::Receiver<oneshot::Sender<()>>,
}

impl<M: ReplicatedState> Reads<M> {
    /// Runs until the queue is closed or openraft stops. Waiting readers are then dropped
    /// unanswered.
    pub(super) async fn run(mut self) {
        let mut waiting = Vec::new();
        while self.queue.recv_many(&mut waiting, READS_MAX).await > 0 {
            let mut pause = ROUND_PAUSE;
            while !waiting.is_empty() {
                // Reads that arrived during a failed attempt can join this one, which has not begun
                // yet.
                while waiting.len() < READS_MAX
                    && let Ok(reader) = self.queue.try_recv()
                {
                    waiting.push(reader);
                }
                match self.round().await {
                    Ok(()) => waiting.drain(..).for_each(|reader: oneshot::Sender<()>| {
                        // The reader may have timed out.
                        let _ = reader.send(());
                    }),
                    Err(ReadError::Unavailable) => return,
                    Err(ReadError::NotLeader { .. } | ReadError::TimedOut) => {
                        tokio::time::sleep(pause).await;
                        pause = (2 * pause).min(ROUND_PAUSE_MAX);
                    }
                }
                waiting.retain(|reader| !reader.is_closed());
            }
        }
    }

    async fn round(&mut self) -> Result<(), ReadError> {
        let mut index = self.fetch_read_index().await?;
        loop {
            let there = self.applied.wait_for(|applied| applied.is_some_and(|id| id.index >= index));
            let there = tokio::time::timeout(CATCH_UP_TIMEOUT, there).await.map(|there| there.map(|_| ()));
            if let Ok(there) = there {
                return there.map_err(|_| ReadError::Unavailable);
            }
            // A new leader may return the index of its first entry before that is committed. If the
            // leader and the entry are lost, the log may not reach that index until the next write.
            // So ask again. Every answer is valid for the waiting reads, so the lowest one is
            // enough.
            match self.fetch_read_index().await {
                Ok(again) => index = index.min(again),
                Err(ReadError::Unavailable) => return Err(ReadError::Unavailable),
                Err(ReadError::NotLeader { .. } | ReadError::TimedOut) => {}
            }
        }
    }

    /// Gets the read index from the leader, which confirms its leadership with a quorum first.
    async fn fetch_read_index(&self) -> Result<u64, ReadError> {
        let Some((leader, peer)) = self.other_leader()? else {
            let round = tokio::time::timeout(ROUND_TIMEOUT, peer::read_index(&self.raft)).await;
            return round.unwrap_or(Err(ReadError::TimedOut));
        };
        match with_timeout(ROUND_TIMEOUT, self.transport.read_index(leader, &peer, ROUND_TIMEOUT)).await {
            // `Unavailable` means that the leader is stopping, not this server.
            Ok(Err(ReadError::Unavailable)) | Err(_) => Err(ReadError::TimedOut),
            Ok(answer) => answer,
        }
    }

    /// Returns the leader, or `None` if this server is the leader.
    fn other_leader(&self) -> Result<Option<(ServerId, Peer)>, ReadError> {
        let group = self.raft.server_metrics();
        let group = group.borrow_watched();
        let leader = group.current_leader.ok_or(ReadError::NotLeader { leader: None })?;
        if leader == group.id {
            return Ok(None);
        }
        let peer = group.membership_config.membership().get_node(&leader).cloned();
        peer.map(|peer| Some((leader, peer))).ok_or(ReadError::NotLeader { leader: None })
    }
}
