//! Inputs of the [election timer](super::election_timer): the time of the last message from a
//! leader, whether the leader is still connected, and the responses to vote requests.

use std::sync::{Arc, Mutex, PoisonError};

use openraft::raft::{VoteRequest, VoteResponse};
use tokio::sync::watch;
use tokio::time::{Duration, Instant};

use super::types::{ServerId, Vote};

/// An event that changes a voter's election timeout.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ElectionEvent {
    /// This server's vote request was rejected by a voter with a more up-to-date log.
    LogTooShort(Vote),
    /// This server's vote request was rejected by a voter that has already voted in that term or a
    /// later one. That voter's log is not more up to date.
    VotedAlready(Vote),
    /// Like `VotedAlready`, but the logs are equal and the voter chose a candidate with a higher
    /// id. The higher id retries first.
    EqualCandidate(Vote),
    /// An incoming connection from the leader has closed.
    LeaderDisconnected,
}

/// Collects election events; cheap to clone.
#[derive(Clone, Debug)]
pub(super) struct ElectionEvents {
    /// The time of the last message from a leader. Locked only for a single read or write.
    heard: Arc<Mutex<Instant>>,
    last: watch::Sender<Option<ElectionEvent>>,
    lost: watch::Sender<bool>,
}

impl ElectionEvents {
    /// Starts as if a leader's message had just arrived, to give the leader time to contact this
    /// server.
    pub(super) fn new() -> Self {
        Self {
            heard: Arc::new(Mutex::new(Instant::now())),
            last: watch::Sender::new(None),
            lost: watch::Sender::new(false),
        }
    }

    /// Records that a message from a leader has just arrived.
    pub(super) fn record_leader_contact(&self) {
        *self.heard.lock().unwrap_or_else(PoisonError::into_inner) = Instant::now();
        self.lost.send_if_modified(std::mem::take);
    }

    /// Records that the election timeout has passed. Returns false if that was already recorded.
    pub(super) fn lose_leader(&self) -> bool {
        self.lost.send_if_modified(|lost| !std::mem::replace(lost, true))
    }

    /// Returns a flag that is true from an election timeout until the next message from a leader.
    /// openraft itself reports the last leader until the term changes, which never happens without
    /// a quorum.
    pub(super) fn leader_lost(&self) -> watch::Receiver<bool> {
        self.lost.subscribe()
    }

    /// Returns the time of the last message from a leader, or this server's start time if there was
    /// none.
    pub(super) fn leader_heard_at(&self) -> Instant {
        *self.heard.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the time since the last message from a leader.
    pub(super) fn silence(&self) -> Duration {
        self.leader_heard_at().elapsed()
    }

    /// Records another voter's response to this server's vote request.
    pub(super) fn record_vote_response(&self, asked: &VoteRequest<ServerId>, answer: &VoteResponse<ServerId>) {
        if answer.vote_granted {
            return;
        }
        if answer.last_log_id > asked.last_log_id {
            self.last.send_replace(Some(ElectionEvent::LogTooShort(asked.vote)));
        } else if !answer.vote.committed && answer.vote.leader_id.term >= asked.vote.leader_id.term {
            let equal = answer.last_log_id == asked.last_log_id;
            let goes_first = answer.vote.leader_id.voted_for > asked.vote.leader_id.voted_for;
            let event = if equal && goes_first {
                ElectionEvent::EqualCandidate(asked.vote)
            } else {
                ElectionEvent::VotedAlready(asked.vote)
            };
            self.last.send_replace(Some(event));
        }
    }

    /// Records that the leader's connection closed. The leader may already have reconnected.
    pub(super) fn leader_disconnected(&self) {
        self.last.send_replace(Some(ElectionEvent::LeaderDisconnected));
    }

    /// Subscribes to future events.
    pub(super) fn watch(&self) -> watch::Receiver<Option<ElectionEvent>> {
        self.last.subscribe()
    }
}

#[cfg(test)]
mod tests {
    use openraft::CommittedLeaderId;

    use super::*;
    use crate::types::LogId;

    fn log(index: u64) -> Option<LogId> {
        Some(LogId::new(CommittedLeaderId::new(3, 0), index))
    }

    fn after(answer: VoteResponse<ServerId>) -> Option<ElectionEvent> {
        let election_events = ElectionEvents::new();
        election_events.record_vote_response(&VoteRequest::new(Vote::new(4, 1), log(10)), &answer);
        *election_events.watch().borrow()
    }

    #[tokio::test]
    async fn vote_rejection_is_classified_by_cause() {
        let own = Vote::new(4, 1);
        let answer = |vote, index, granted| VoteResponse { vote, last_log_id: log(index), vote_granted: granted };
        assert_eq!(after(answer(own, 9, true)), None);
        assert_eq!(after(answer(Vote::new_committed(3, 2), 11, false)), Some(ElectionEvent::LogTooShort(own)));
        assert_eq!(after(answer(Vote::new(4, 2), 10, false)), Some(ElectionEvent::EqualCandidate(own)));
        assert_eq!(after(answer(Vote::new(4, 0), 10, false)), Some(ElectionEvent::VotedAlready(own)));
        assert_eq!(after(answer(Vote::new(5, 2), 9, false)), Some(ElectionEvent::VotedAlready(own)));
        assert_eq!(after(answer(Vote::new_committed(3, 2), 10, false)), None, "it still hears a leader");
    }

    #[tokio::test(start_paused = true)]
    async fn leader_message_resets_silence() {
        let election_events = ElectionEvents::new();
        tokio::time::advance(Duration::from_secs(2)).await;
        assert_eq!(election_events.silence(), Duration::from_secs(2));
        election_events.record_leader_contact();
        assert_eq!(election_events.silence(), Duration::ZERO);
    }
}
