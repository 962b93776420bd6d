//! Decides when this voter starts an election.
//!
//! openraft's own timer ticks every 1.5 heartbeats, and picks its random timeout only once per
//! process. Two voters with similar timeouts then campaign at the same tick, term after term. This
//! timer picks a new random timeout for every wait, campaigns only after a
//! [pre-vote](super::pre_vote), and uses the responses to vote requests:
//!
//! - A candidate that was rejected by a voter with a longer log waits longer, so that voter can
//!   win. This is for voters of older releases, which do not support pre-vote.
//! - A candidate that was rejected only because the voter had already voted retries at once in the
//!   next term. Of two simultaneous candidates with equal logs, the one with the higher id retries
//!   first.
//! - A voter that sees the leader's connection close, and receives nothing more, campaigns as soon
//!   as the other voters' leases allow it. The OS closes the connections of a process that dies. A
//!   leader that only stalls keeps them open, and gets more time.
//!
//! A server does not campaign before its transport is open: no leader could have reached it.

use std::sync::Arc;
use std::time::Duration;

use openraft::ServerState;
use rand_core::RngCore as _;
use tokio::time::{Instant, sleep_until};

use super::election_events::{ElectionEvent, ElectionEvents};
use super::machine::Machine;
use super::options::Timings;
use super::pre_vote;
use super::runtime::ElectionRng;
use super::transport::Transport;
use super::types::{Raft, ServerMetrics, Vote};

/// Maximum number of times the range of the random wait doubles after lost elections.
const DOUBLINGS_MAX: u32 = 3;

/// The task that starts elections.
pub(super) struct ElectionTimer<M: Machine> {
    pub(super) raft: Raft<M>,
    pub(super) transport: Arc<dyn Transport<M>>,
    pub(super) election_events: ElectionEvents,
    pub(super) timings: Timings,
}

/// The election timeout that is currently running.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct ElectionTimeout {
    /// This server's vote when the wait began.
    vote: Vote,
    /// Start of the wait. A later message from a leader restarts it.
    since: Instant,
    /// How long to wait without a message from a leader.
    patience: Duration,
    /// When the leader's connection closed, and the shorter timeout that applies if no message from
    /// the leader follows.
    disconnected: Option<(Instant, Duration)>,
    /// Consecutive elections lost because the voters had already voted.
    lost: u32,
    /// When the wait was extended, after a failed pre-vote or a stall of this process, and its new
    /// deadline. Applies only if no message from a leader follows.
    extended: Option<(Instant, Instant)>,
}

/// A function that returns a random duration between zero and its argument.
type RandomDuration = fn(Duration) -> Duration;

/// Returns a random election timeout.
fn timeout(timings: Timings, draw: RandomDuration) -> Duration {
    timings.election_min + draw(timings.election_max.saturating_sub(timings.election_min))
}

impl ElectionTimeout {
    /// Starts a wait for `vote` at `now`.
    fn begin(vote: Vote, now: Instant, lost: u32, timings: Timings, draw: RandomDuration) -> Self {
        // Give a known leader extra time to recover from a stall.
        let stall = if vote.committed { timings.election_max } else { Duration::ZERO };
        Self { vote, since: now, patience: stall + timeout(timings, draw), disconnected: None, lost, extended: None }
    }

    fn extended_until(&self, heard: Instant) -> Option<Instant> {
        self.extended.filter(|(at, _)| *at >= heard).map(|(_, until)| until)
    }

    fn until(&self, heard: Instant) -> Instant {
        if let Some(until) = self.extended_until(heard) {
            return until;
        }
        let disconnected = self.disconnected.filter(|(at, _)| *at >= heard);
        self.since.max(heard) + disconnected.map_or(self.patience, |(_, patience)| patience.min(self.patience))
    }

    /// Adjusts the wait for an event.
    fn handle_event(&mut self, event: ElectionEvent, now: Instant, timings: Timings, draw: RandomDuration) {
        match event {
            ElectionEvent::LogTooShort(vote) if vote == self.vote => self.patience += 2 * timings.election_max,
            ElectionEvent::VotedAlready(vote) if vote == self.vote => {
                let range = timings.heartbeat / 2 * 2_u32.pow(self.lost.min(DOUBLINGS_MAX));
                // Wait a little: other voters may still grant this request.
                (self.since, self.patience) = (now, timings.heartbeat / 4 + draw(range));
                self.lost += 1;
            }
            ElectionEvent::EqualCandidate(vote) if vote == self.vote => {
                (self.since, self.patience) = (now, timings.election_min + draw(timings.heartbeat));
                self.lost += 1;
            }
            ElectionEvent::LeaderDisconnected if self.vote.committed => {
                // Other voters may have received the leader's last message slightly later, so their
                // leases end later.
                let after_lease = timings.heartbeat / 2 + draw(timings.heartbeat / 2);
                self.disconnected = Some((now, timings.lease + after_lease));
            }
            ElectionEvent::LogTooShort(_)
            | ElectionEvent::VotedAlready(_)
            | ElectionEvent::EqualCandidate(_)
            | ElectionEvent::LeaderDisconnected => {}
        }
    }

    /// Returns whether it is time to campaign, given that the timer was set to fire at `until`. If
    /// it fired late, this process itself stalled and the leader may be healthy, so the wait is
    /// extended once.
    fn is_over(&mut self, until: Instant, heard: Instant, now: Instant, timings: Timings) -> bool {
        if self.until(heard) > now {
            return false;
        }
        let stood_still = now > until + timings.heartbeat && self.extended_until(heard).is_none();
        if stood_still {
            self.extended = Some((now, now + 2 * timings.heartbeat));
        }
        !stood_still
    }
}

impl<M: Machine> ElectionTimer<M> {
    /// Runs the election timer until openraft stops.
    pub(super) async fn run(self) {
        let (mut group, mut election_events) = (self.raft.server_metrics(), self.election_events.watch());
        tokio::select! {
            biased;
            () = self.transport.until_open() => {}
            () = async { while group.changed().await.is_ok() {} } => return,
        }
        // After a start, the leader needs time to reach this server. So the first wait includes the
        // extra time for a known leader, whatever vote is on disk.
        let first = |vote| ElectionTimeout { vote, ..self.wait(Vote { committed: true, ..vote }, 0) };
        let mut wait = non_leader_vote(&group.borrow()).map(first);
        loop {
            let Some(vote) = non_leader_vote(&group.borrow_and_update()) else {
                wait = None;
                if group.changed().await.is_err() {
                    return;
                }
                continue;
            };
            let lost = wait.filter(|_| !vote.committed).map_or(0, |wait| wait.lost);
            let kept = wait.filter(|wait| wait.vote == vote);
            let waiting = wait.insert(kept.unwrap_or_else(|| self.wait(vote, lost)));
            let until = waiting.until(self.election_events.leader_heard_at());
            let goes_on = tokio::select! {
                biased;
                changed = group.changed() => changed.is_ok(),
                changed = election_events.changed() => {
                    if let Some(event) = *election_events.borrow_and_update() {
                        waiting.handle_event(event, Instant::now(), self.timings, random_duration);
                    }
                    changed.is_ok()
                }
                () = sleep_until(until) => self.campaign(waiting, until).await,
            };
            if !goes_on {
                return;
            }
        }
    }

    fn wait(&self, vote: Vote, lost: u32) -> ElectionTimeout {
        ElectionTimeout::begin(vote, Instant::now(), lost, self.timings, random_duration)
    }

    /// Starts an election if the timeout has expired and a quorum would vote for this server.
    /// Returns false if openraft has stopped.
    async fn campaign(&self, waiting: &mut ElectionTimeout, until: Instant) -> bool {
        let (heard, asked) = (self.election_events.leader_heard_at(), Instant::now());
        if !waiting.is_over(until, heard, asked, self.timings) {
            return true;
        }
        let (silent_ms, after_term) = (self.election_events.silence().as_millis(), waiting.vote.leader_id.term);
        // Log once per lost leader: without a quorum, this server runs a pre-vote several times a
        // second.
        if self.election_events.lose_leader() {
            tracing::info!(after_term, silent_ms, "election timeout expired; starting a pre-vote");
        }
        let would_win = pre_vote::would_win(&self.raft, &self.transport, self.timings).await;
        // Meanwhile a leader may have contacted this server, or it may have voted for another
        // candidate. Query the core, because the metrics show a vote only once it is on disk.
        let Ok(vote) = self.raft.with_raft_state(|state| *state.vote_ref()).await else { return false };
        if !would_win || vote != waiting.vote || self.election_events.leader_heard_at() > heard {
            waiting.extended = Some((asked, asked + timeout(self.timings, random_duration)));
            return true;
        }
        tracing::debug!(after_term, silent_ms, "starting an election");
        *waiting = self.wait(waiting.vote, waiting.lost);
        self.raft.trigger().elect().await.is_ok()
    }
}

/// Returns this server's vote if it is a voter in the follower or candidate state.
fn non_leader_vote(group: &ServerMetrics) -> Option<Vote> {
    let votes = group.membership_config.membership().voter_ids().any(|id| id == group.id);
    let waits = votes && matches!(group.state, ServerState::Follower | ServerState::Candidate);
    waits.then_some(group.vote)
}

fn random_duration(below: Duration) -> Duration {
    let micros = u64::try_from(below.as_micros()).unwrap_or(u64::MAX);
    Duration::from_micros(ElectionRng.next_u64() % micros.max(1))
}

#[cfg(test)]
mod tests;
