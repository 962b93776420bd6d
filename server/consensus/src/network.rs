//! openraft's network traits on top of any [`Transport`]: deadlines, backoff and error conversion.

use std::error::Error;
use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use openraft::RPCTypes;
use openraft::error::{
    Infallible, InstallSnapshotError, PayloadTooLarge, RPCError, RaftError, RemoteError, Timeout, Unreachable,
};
use openraft::network::{Backoff, RPCOption, RaftNetwork, RaftNetworkFactory};
use openraft::raft::{AppendEntriesResponse, InstallSnapshotResponse, VoteResponse};
use tokio::time::Instant;

use super::codec;
use super::election_events::ElectionEvents;
use super::log_progress::LogProgress;
use super::machine::Machine;
use super::peer_liveness::PeerLiveness;
use super::replication_pace::{self, AwaitedIndices, Pace};
use super::transport::{Append, Ballot, SnapshotChunk, Transport, TransportError, with_timeout};
use super::types::{LogId, Peer, ServerId, TypeConfig, Vote};

/// Backoff after a peer was unreachable; the last value repeats. The peer gets no heartbeats
/// meanwhile, so all values are well below the election timeout.
const BACKOFF_MS: [u64; 4] = [20, 50, 100, 200];

/// A message larger than this that times out is retried with half its entries, because the network
/// may be too slow for it.
const SLOW_LINK_BYTES: usize = 128 * 1024;

/// How long to hold back a message that only advances the commit index, in case new entries follow
/// and carry that index too. This is longer than a single client takes to send its next command.
/// That command would otherwise be delayed, because openraft sends no entries to a follower until
/// the previous message is answered.
const COMMIT_COALESCE_DELAY: Duration = Duration::from_millis(5);

/// The factory of openraft's network clients, one per peer.
pub struct Links<M: Machine> {
    id: ServerId,
    transport: Arc<dyn Transport<M>>,
    liveness: PeerLiveness,
    election_events: ElectionEvents,
    log_progress: LogProgress,
    expecting: AwaitedIndices,
}

impl<M: Machine> Links<M> {
    /// Creates the link factory of server `id`.
    pub(super) fn new(
        id: ServerId,
        transport: Arc<dyn Transport<M>>,
        liveness: PeerLiveness,
        election_events: ElectionEvents,
        log_progress: LogProgress,
        expecting: AwaitedIndices,
    ) -> Self {
        Self { id, transport, liveness, election_events, log_progress, expecting }
    }
}

impl<M: Machine> RaftNetworkFactory<TypeConfig<M>> for Links<M> {
    type Network = Link<M>;

    async fn new_client(&mut self, to: ServerId, peer: &Peer) -> Link<M> {
        Link {
            id: self.id,
            to,
            peer: peer.clone(),
            transport: self.transport.clone(),
            liveness: self.liveness.clone(),
            election_events: self.election_events.clone(),
            log_progress: self.log_progress.clone(),
            expecting: self.expecting.clone(),
            pace: Pace::default(),
            taken: None,
            has_failed: false,
        }
    }
}

/// openraft's network client for one peer.
pub struct Link<M: Machine> {
    id: ServerId,
    to: ServerId,
    peer: Peer,
    transport: Arc<dyn Transport<M>>,
    liveness: PeerLiveness,
    election_events: ElectionEvents,
    log_progress: LogProgress,
    expecting: AwaitedIndices,
    pace: Pace,
    taken: Option<LastAccepted>,
    /// Whether the last `AppendEntries`, with entries or as a heartbeat, failed.
    has_failed: bool,
}

/// The last `AppendEntries` that the peer accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct LastAccepted {
    vote: Vote,
    /// The peer's last log entry.
    last: Option<LogId>,
    committed: Option<LogId>,
}

/// Delay before a higher vote is reported to openraft after a failed message. This works around a
/// bug in openraft 0.9.25: it closes the replication stream to a peer that reports a higher vote.
/// If it has not yet processed the earlier failure, it may then try to send a snapshot on that
/// stream, which stops the whole server.
const HIGHER_VOTE_AFTER: Duration = Duration::from_millis(50);

type Failed<E> = RPCError<ServerId, Peer, RaftError<ServerId, E>>;

/// The type and size of a message, used to convert transport errors.
struct MessageSummary {
    action: RPCTypes,
    entries: usize,
    bytes: usize,
}

impl<M: Machine> Link<M> {
    /// Sends a message, with a timeout slightly shorter than openraft's so that openraft gets the
    /// cause of a failure. `follows` returns whether a response shows that the peer follows this
    /// server.
    async fn deliver<R, E: Error>(
        &self,
        sent: MessageSummary,
        option: &RPCOption,
        follows: impl FnOnce(&R) -> bool,
        call: impl AsyncFnOnce(Duration) -> Result<Result<R, RaftError<ServerId, E>>, TransportError>,
    ) -> Result<R, Failed<E>> {
        let within = option.hard_ttl() * 9 / 10;
        let answered = with_timeout(within, call(within)).await;
        if matches!(&answered, Ok(Ok(answer)) if follows(answer)) {
            self.liveness.record_ack(self.to);
        }
        match answered {
            Ok(Ok(answer)) => Ok(answer),
            Ok(Err(error)) => Err(RPCError::RemoteError(RemoteError::new(self.to, error))),
            Err(error) => {
                let why: Option<&dyn Display> = if error == TransportError::TimedOut { None } else { Some(&error) };
                self.liveness.record_failure(self.to, why);
                Err(self.failed(&sent, error, within))
            }
        }
    }

    /// Returns whether this message can be skipped: it only advances the commit index, and new
    /// entries follow that will carry that index too.
    async fn is_superseded(&self, rpc: &Append<M>) -> bool {
        let Some(taken) = self.taken.filter(|taken| taken.vote == rpc.vote && taken.last == rpc.prev_log_id) else {
            return false;
        };
        if !rpc.entries.is_empty() || rpc.leader_commit == taken.committed || self.is_waited_for(&taken) {
            return false;
        }
        let followed = self.log_progress.wait_appended_after(taken.last.map(|last| last.index));
        tokio::time::timeout(COMMIT_COALESCE_DELAY, followed).await.is_ok()
    }

    /// Returns whether the peer is waiting for a commit index that it has not received yet.
    fn is_waited_for(&self, taken: &LastAccepted) -> bool {
        self.expecting.waits(self.to, taken.committed.map(|id| id.index))
    }

    /// Replaces the message's commit index with the one that the peer already has, if the new one
    /// can be delayed.
    fn hold_commit_back(&self, rpc: &mut Append<M>) {
        let Some((taken, last)) = self.taken.zip(rpc.entries.last()) else { return };
        let committed = rpc.leader_commit.map(|id| id.index);
        if self.pace.holds_commit_back(last.log_id.index, committed, Instant::now()) && !self.is_waited_for(&taken) {
            rpc.leader_commit = taken.committed;
        }
    }

    /// Pauses after a message that the peer has accepted, if no commit needed its response.
    /// openraft sends nothing meanwhile, and then all new entries in one message.
    async fn pause_if_not_needed(&mut self, accepted: LastAccepted, has_entries: bool, latest: Instant) {
        let now = Instant::now();
        if self.taken.is_none_or(|before| before.committed != accepted.committed) {
            self.pace.commit_accepted(now);
        }
        let Some(last) = accepted.last.filter(|_| has_entries) else { return };
        let (committed, appended) = (self.log_progress.committed(), self.log_progress.appended());
        if self.pace.entries_accepted(last.index, committed, appended, now) {
            let waits = self.expecting.until_waits(self.to, accepted.committed.map(|id| id.index));
            let _ = tokio::time::timeout_at(latest.min(now + replication_pace::INTERVAL), waits).await;
        }
    }

    fn failed<E: Error>(&self, sent: &MessageSummary, error: TransportError, within: Duration) -> Failed<E> {
        let fewer = |hint: u64| RPCError::PayloadTooLarge(PayloadTooLarge::new_entries_hint(hint.max(1)));
        match error {
            // A single entry cannot be split, so that case is treated as an unreachable peer.
            TransportError::TooLarge { entries_hint } if sent.entries > 1 => fewer(entries_hint),
            TransportError::TimedOut if sent.entries > 1 && sent.bytes > SLOW_LINK_BYTES => {
                fewer(sent.entries as u64 / 2)
            }
            TransportError::TimedOut => {
                RPCError::Timeout(Timeout { action: sent.action, id: self.id, target: self.to, timeout: within })
            }
            error => RPCError::Unreachable(Unreachable::new(&error)),
        }
    }
}

impl<M: Machine> RaftNetwork<TypeConfig<M>> for Link<M> {
    async fn append_entries(
        &mut self,
        mut rpc: Append<M>,
        option: RPCOption,
    ) -> Result<AppendEntriesResponse<ServerId>, Failed<Infallible>> {
        // openraft would treat a later response as a timeout.
        let latest = Instant::now() + option.hard_ttl() * 19 / 20;
        if self.is_superseded(&rpc).await {
            return Ok(AppendEntriesResponse::Success);
        }
        self.hold_commit_back(&mut rpc);
        let has_entries = !rpc.entries.is_empty();
        let bytes = rpc.entries.iter().map(codec::entry_bytes).sum();
        let sent = MessageSummary { action: RPCTypes::AppendEntries, entries: rpc.entries.len(), bytes };
        let last = rpc.entries.last().map(|entry| entry.log_id).or(rpc.prev_log_id);
        let taken = LastAccepted { vote: rpc.vote, last, committed: rpc.leader_commit };
        let follows = |answer: &AppendEntriesResponse<_>| !matches!(answer, AppendEntriesResponse::HigherVote(_));
        let answer = self
            .deliver(sent, &option, follows, async |within| {
                if let Some(committed) = rpc.leader_commit {
                    self.log_progress.wait_durable(committed.index).await;
                }
                self.transport.append_entries(self.to, &self.peer, rpc, within).await
            })
            .await;
        if self.has_failed && matches!(answer, Ok(AppendEntriesResponse::HigherVote(_))) {
            tokio::time::sleep_until(latest.min(Instant::now() + HIGHER_VOTE_AFTER)).await;
        }
        let taken = matches!(answer, Ok(AppendEntriesResponse::Success)).then_some(taken);
        if let Some(accepted) = taken {
            self.pause_if_not_needed(accepted, has_entries, latest).await;
        }
        self.taken = taken;
        self.has_failed = answer.is_err();
        answer
    }

    async fn install_snapshot(
        &mut self,
        rpc: SnapshotChunk<M>,
        option: RPCOption,
    ) -> Result<InstallSnapshotResponse<ServerId>, Failed<InstallSnapshotError>> {
        let sent = MessageSummary { action: RPCTypes::InstallSnapshot, entries: 0, bytes: rpc.data.len() };
        let vote = rpc.vote;
        let follows = |answer: &InstallSnapshotResponse<_>| answer.vote == vote;
        self.deliver(sent, &option, follows, async |within| {
            self.transport.install_snapshot(self.to, &self.peer, rpc, within).await
        })
        .await
    }

    async fn vote(&mut self, rpc: Ballot, option: RPCOption) -> Result<VoteResponse<ServerId>, Failed<Infallible>> {
        let sent = MessageSummary { action: RPCTypes::Vote, entries: 0, bytes: 0 };
        let ballot = rpc.clone();
        let asked = async |within| self.transport.vote(self.to, &self.peer, rpc, within).await;
        self.deliver(sent, &option, |answer| answer.vote_granted, asked)
            .await
            .inspect(|answer| self.election_events.record_vote_response(&ballot, answer))
    }

    fn backoff(&self) -> Backoff {
        let last = BACKOFF_MS.last().copied().into_iter().cycle();
        Backoff::new(BACKOFF_MS.into_iter().chain(last).map(Duration::from_millis))
    }
}
