//! Forwards a follower's proposals to the leader.

use std::time::Duration;

use muster_storage::process;
use openraft::async_runtime::WatchReceiver as _;

use super::{ProposerState, REJECTED_BACKOFF};
use crate::batcher::EntrySize;
use crate::error::{ForwardError, ProposeError};
use crate::machine::ReplicatedState;
use crate::proposal::Forwarded;
use crate::transport::{TransportError, with_timeout};
use crate::types::{Peer, ServerId, ServerMetricsReceiver};

/// Timeout of a forwarded proposal, after which it is sent again. If the leader changes, the
/// proposal is resent without waiting this long.
const FORWARD_TIMEOUT: Duration = Duration::from_secs(5);

/// Pause after the leader was unreachable or overloaded.
const UNREACHABLE_BACKOFF: Duration = Duration::from_millis(50);

/// The result of forwarding a proposal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ForwardOutcome {
    /// The leader has applied the proposal.
    CarriedOut,
    /// The leader rejected the proposal; it can be retried.
    Refused,
    /// The outcome is unknown: the proposal may have been appended to a Raft log, and may still be
    /// applied.
    Unknown,
    /// The proposal is invalid; no leader will accept it.
    Malformed,
}

impl<M: ReplicatedState> ProposerState<M> {
    /// Sends one proposal to the leader. Returns false if nothing is queued.
    pub(super) fn forward_proposal(&mut self, leader: ServerId, peer: Peer) -> bool {
        let Some(sequence) = self.again.pop_first().or_else(|| self.pack_for_leader()) else { return false };
        let Some((fence, proposal)) = self.parts.pending.send(sequence) else { return true };
        if fence.is_some() {
            self.parts.pending.refuse(sequence, &ProposeError::Fenced);
            return true;
        }
        self.parts.pending.mark_sent(sequence);
        self.forwarding += 1;
        let (transport, group, ended) = (self.parts.transport.clone(), self.group.clone(), self.forwards_ended.clone());
        let mut leader_lost = self.parts.leader_lost.clone();
        process::spawn(async move {
            let (mut here, mut there) = (group.clone(), group);
            let answer = tokio::select! {
                biased;
                answer = with_timeout(FORWARD_TIMEOUT, transport.forward(leader, &peer, proposal, FORWARD_TIMEOUT)) => Some(answer),
                () = wait_for_leader_change(&mut there, leader) => None,
                // A partitioned server keeps its term, so openraft keeps reporting the old leader.
                true = async { leader_lost.wait_for(|lost| *lost).await.is_ok() } => None,
            };
            let (outcome, pause) = forward_outcome(answer.as_ref());
            // End the pause early if the leader changes.
            let _ = tokio::time::timeout(pause, wait_for_leader_change(&mut here, leader)).await;
            // The channel has a slot for each proposal in flight. Sending fails only if the
            // proposer has ended.
            let _ = ended.send((sequence, outcome)).await;
        });
        true
    }

    fn pack_for_leader(&mut self) -> Option<u64> {
        if !self.parts.pending.has_room() {
            return None;
        }
        let (fence, waiting) = self.take_batch(None, &mut EntrySize::default())?;
        Some(self.parts.pending.pack(fence, waiting))
    }

    pub(super) fn forward_ended(&mut self, sequence: u64, outcome: ForwardOutcome) {
        self.forwarding -= 1;
        let pending = &self.parts.pending;
        match outcome {
            // The callers get their replies when this server applies the entry, which may have
            // happened already.
            ForwardOutcome::CarriedOut => return,
            ForwardOutcome::Refused => {}
            ForwardOutcome::Unknown => pending.mark_outcome_unknown(sequence),
            ForwardOutcome::Malformed => return pending.refuse(sequence, &ProposeError::Malformed),
        }
        self.again.insert(sequence);
    }
}

/// Waits until `leader` is no longer the known leader.
async fn wait_for_leader_change<M: ReplicatedState>(group: &mut ServerMetricsReceiver<M>, leader: ServerId) {
    // Also returns if openraft has stopped.
    let _ = group.wait_until(|group| group.current_leader != Some(leader)).await;
}

/// Returns the outcome of a forwarded proposal and the backoff before a retry. `answer` is `None`
/// if the leader changed before it responded.
fn forward_outcome(
    answer: Option<&Result<Result<Forwarded, ForwardError>, TransportError>>,
) -> (ForwardOutcome, Duration) {
    match answer {
        Some(Ok(Ok(_))) => (ForwardOutcome::CarriedOut, Duration::ZERO),
        Some(Ok(Err(ForwardError::NotLeader { .. } | ForwardError::Unavailable))) => {
            (ForwardOutcome::Refused, REJECTED_BACKOFF)
        }
        Some(Ok(Err(ForwardError::Overloaded)) | Err(TransportError::Refused(_) | TransportError::TooLarge)) => {
            (ForwardOutcome::Refused, UNREACHABLE_BACKOFF)
        }
        Some(Ok(Err(ForwardError::Malformed))) => (ForwardOutcome::Malformed, Duration::ZERO),
        Some(Ok(Err(ForwardError::Unknown))) => (ForwardOutcome::Unknown, REJECTED_BACKOFF),
        Some(Err(TransportError::Unreachable(_) | TransportError::TimedOut)) => {
            (ForwardOutcome::Unknown, UNREACHABLE_BACKOFF)
        }
        None => (ForwardOutcome::Unknown, Duration::ZERO),
    }
}
