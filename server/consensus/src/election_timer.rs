//! Decides when this voter starts an election.
//!
//! openraft's own timer ticks every one and a half heartbeats, and picks its random timeout only
//! once per process. Two voters with similar timeouts then campaign at the same tick, term after
//! term. And a voter whose log is too short to win campaigns as often as one that could win. This
//! timer picks a new random timeout for every wait, and uses the responses to vote requests:
//!
//! - A candidate that was rejected by a voter with a longer log waits longer, so that voter can
//!   win.
//! - A candidate that was rejected only because the voter had already voted retries at once in the
//!   next term. Of two simultaneous candidates with equal logs, the one with the higher id does.
//! - A voter that rejects a candidate with a shorter log, and hears no leader, campaigns at once.
//! - A voter that sees the leader's connection close, and hears nothing more, campaigns as soon as
//!   the others' leases allow it. The OS closes the connections of a process that dies. A leader
//!   that only stalls keeps them open, and gets more time.
//!
//! A server does not campaign before its transport is open. No peer would receive the request, each
//! attempt would raise the term, and the higher term would later force the leader to step down.

use std::sync::Arc;
use std::time::Duration;

use openraft::ServerState;
use rand_core::RngCore as _;
use tokio::time::{Instant, sleep_until};

use super::election_events::{ElectionEvent, ElectionEvents};
use super::machine::Machine;
use super::options::Timings;
use super::runtime::Chance;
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
struct Wait {
    /// This server's vote when the wait began.
    vote: Vote,
    /// Start of the wait. A later message from a leader restarts it.
    since: Instant,
    /// How long to wait without hearing a leader.
    patience: Duration,
    /// When the leader's connection closed, and the shorter timeout that applies if the leader is
    /// not heard afterwards.
    disconnected: Option<(Instant, Duration)>,
    /// Consecutive elections lost because the voters had already voted.
    lost: u32,
    /// The wait was already extended once because this process had stalled.
    prolonged: bool,
}

/// Returns a random duration between zero and the argument.
type Draw = fn(Duration) -> Duration;

impl Wait {
    /// Starts a wait for `vote` at `now`.
    fn begin(vote: Vote, now: Instant, lost: u32, timings: Timings, draw: Draw) -> Self {
        let drawn = timings.election_min + draw(timings.election_max.saturating_sub(timings.election_min));
        // Give a known leader extra time to recover from a stall.
        let stall = if vote.committed { timings.election_max } else { Duration::ZERO };
        Self { vote, since: now, patience: stall + drawn, disconnected: None, lost, prolonged: false }
    }

    fn until(&self, heard: Instant) -> Instant {
        let disconnected = self.disconnected.filter(|(at, _)| *at >= heard);
        self.since.max(heard) + disconnected.map_or(self.patience, |(_, patience)| patience.min(self.patience))
    }

    /// Adjusts the wait for an event. `silence` is the time since a leader was last heard.
    fn heed(&mut self, event: ElectionEvent, now: Instant, silence: Duration, timings: Timings, draw: Draw) {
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
            ElectionEvent::RefusedShorterLog if self.vote.committed && silence > timings.election_max => {
                (self.since, self.patience) = (now, draw(timings.heartbeat / 2));
            }
            ElectionEvent::LeaderDisconnected if self.vote.committed => {
                // Others may have heard the leader slightly later, so their leases end later.
                let after_lease = timings.heartbeat / 2 + draw(timings.heartbeat / 2);
                self.disconnected = Some((now, timings.lease + after_lease));
            }
            ElectionEvent::LogTooShort(_)
            | ElectionEvent::VotedAlready(_)
            | ElectionEvent::EqualCandidate(_)
            | ElectionEvent::RefusedShorterLog
            | ElectionEvent::LeaderDisconnected => {}
        }
    }

    /// Whether it is time to campaign; the timer was set to fire at `until`. If it fired late, this
    /// process itself stalled and the leader may be fine, so the wait is extended once.
    fn is_over(&mut self, until: Instant, heard: Instant, now: Instant, timings: Timings) -> bool {
        if self.until(heard) > now {
            return false;
        }
        let stood_still = now > until + timings.heartbeat && !self.prolonged;
        if stood_still {
            (self.since, self.patience, self.prolonged) = (now, 2 * timings.heartbeat, true);
        }
        !stood_still
    }
}

impl<M: Machine> ElectionTimer<M> {
    /// Runs until openraft stops.
    pub(super) async fn run(self) {
        let (mut group, mut election_events) = (self.raft.server_metrics(), self.election_events.watch());
        tokio::select! {
            biased;
            () = self.transport.until_open() => {}
            () = async { while group.changed().await.is_ok() {} } => return,
        }
        // After a start, the leader needs time to reach this server. So the first wait includes the
        // extra time for a known leader, whatever vote is on disk.
        let first = |vote| Wait { vote, ..self.wait(Vote { committed: true, ..vote }, 0) };
        let mut wait = vote_of_waiting(&group.borrow()).map(first);
        loop {
            let Some(vote) = vote_of_waiting(&group.borrow_and_update()) else {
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
                        waiting.heed(event, Instant::now(), self.election_events.silence(), self.timings, draw);
                    }
                    changed.is_ok()
                }
                () = sleep_until(until) => self.stand(waiting, until).await,
            };
            if !goes_on {
                return;
            }
        }
    }

    fn wait(&self, vote: Vote, lost: u32) -> Wait {
        Wait::begin(vote, Instant::now(), lost, self.timings, draw)
    }

    /// Starts an election if the wait is over. Returns false if openraft has stopped.
    async fn stand(&self, waiting: &mut Wait, until: Instant) -> bool {
        if !waiting.is_over(until, self.election_events.leader_heard_at(), Instant::now(), self.timings) {
            return true;
        }
        let (silent_ms, after_term) = (self.election_events.silence().as_millis(), waiting.vote.leader_id.term);
        // Log at info level once per lost leader: without a majority, this server campaigns every
        // second.
        if waiting.vote.committed {
            tracing::info!(after_term, silent_ms, "no leader is heard; standing for election until there is one");
        } else {
            tracing::debug!(after_term, silent_ms, "standing for election again");
        }
        *waiting = self.wait(waiting.vote, waiting.lost);
        self.raft.trigger().elect().await.is_ok()
    }
}

/// This server's vote if it is a follower or candidate that may vote; otherwise `None`.
fn vote_of_waiting(group: &ServerMetrics) -> Option<Vote> {
    let votes = group.membership_config.membership().voter_ids().any(|id| id == group.id);
    let waits = votes && matches!(group.state, ServerState::Follower | ServerState::Candidate);
    waits.then_some(group.vote)
}

fn draw(below: Duration) -> Duration {
    let micros = u64::try_from(below.as_micros()).unwrap_or(u64::MAX);
    Duration::from_micros(Chance.next_u64() % micros.max(1))
}

#[cfg(test)]
mod tests;
