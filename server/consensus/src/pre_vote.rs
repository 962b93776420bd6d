//! Pre-vote (Raft thesis, 9.6): a voter increments its term only after a quorum has confirmed that
//! it would vote for it. So a partitioned server does not force the leader to step down when it
//! reconnects. docs/decisions/0021-a-voter-asks-before-it-stands.md has the reasons for each rule.
//!
//! A response is not binding, and changes nothing in the responding server. Safety rests on the
//! real vote alone. Terms are not compared: a candidate learns of a higher term from the real vote.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use muster_storage::process;
use openraft::ServerState;
use serde::{Deserialize, Serialize};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until};

use super::election_events::ElectionEvents;
use super::machine::Machine;
use super::options::Timings;
use super::peer_liveness::PeerLiveness;
use super::transport::{Transport, with_timeout};
use super::types::{LogId, Membership, Raft, ServerId};

/// The response to a pre-vote request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PreVote {
    /// The server would grant its vote: it has no active leader, and the candidate's log is up to
    /// date.
    Granted,
    /// The server would grant its vote, and is a leader that has lost its quorum. The real vote
    /// makes it step down.
    GrantedByLeader,
    /// The server has an active leader, or is a leader with a quorum. The candidate's log is up to
    /// date.
    LeaderHeard,
    /// The server's log is more up to date than the candidate's.
    LogTooShort,
}

/// Responds to pre-vote requests. It does not wait for openraft's core, which stops when the disk
/// hangs.
#[derive(Clone)]
pub(super) struct PreVoter {
    pub(super) election_events: ElectionEvents,
    pub(super) liveness: PeerLiveness,
    pub(super) timings: Timings,
}

impl PreVoter {
    /// Responds to a candidate whose log ends with `last`. May take a little longer than a lease.
    pub(super) async fn answer<M: Machine>(&self, raft: &Raft<M>, last: Option<LogId>) -> PreVote {
        let hears_leader = self.is_lease_renewed().await;
        if raft.data_metrics().borrow().last_log > last {
            return PreVote::LogTooShort;
        }
        let group = raft.server_metrics().borrow().clone();
        if group.state != ServerState::Leader {
            return if hears_leader { PreVote::LeaderHeard } else { PreVote::Granted };
        }
        match self.liveness.quorum_silence(group.membership_config.membership()) {
            Some(silence) if silence <= self.timings.lost_after() => PreVote::LeaderHeard,
            // The candidate has entries from a later leader, which would not step down.
            _ if last.is_some_and(|last| last.leader_id.term > group.vote.leader_id.term) => PreVote::Granted,
            _ => PreVote::GrantedByLeader,
        }
    }

    /// Waits until the current lease has ended, and returns whether a leader has renewed it. So the
    /// lease of a dead leader delays a candidate only until it ends, and needs no second round.
    async fn is_lease_renewed(&self) -> bool {
        let heard = self.election_events.leader_heard_at();
        // openraft's lease begins a little later, when its core processes the message.
        let ends = heard + self.timings.lease + self.timings.heartbeat / 4;
        if ends > Instant::now() {
            sleep_until(ends).await;
        }
        self.election_events.leader_heard_at() > heard
    }
}

/// Sends a pre-vote request to all other voters concurrently. Returns true as soon as a quorum
/// would vote for this server, and false once all have responded or timed out.
pub(super) async fn would_win<M: Machine>(raft: &Raft<M>, transport: &Arc<dyn Transport<M>>, timings: Timings) -> bool {
    let group = raft.server_metrics().borrow().clone();
    let last = raft.data_metrics().borrow().last_log;
    let members = group.membership_config.membership();
    let others: BTreeSet<ServerId> = members.voter_ids().filter(|id| *id != group.id).collect();
    let within = timings.lease + 2 * timings.heartbeat;
    let (answered, mut arrived) = mpsc::channel(others.len().max(1));
    for (id, peer) in members.nodes().filter(|(id, _)| others.contains(id)) {
        let (transport, answered, id, peer) = (transport.clone(), answered.clone(), *id, peer.clone());
        process::spawn(async move {
            if let Ok(answer) = with_timeout(within, transport.pre_vote(id, &peer, last, within)).await {
                // The quorum may have been reached without this response.
                let _ = answered.try_send((id, answer));
            }
        });
    }
    drop(answered);
    let mut answers = BTreeMap::from([(group.id, PreVote::Granted)]);
    while !is_won(members, &answers) {
        let Some((id, answer)) = arrived.recv().await else {
            tracing::debug!(?answers, "pre-vote did not reach a quorum");
            return false;
        };
        answers.insert(id, answer);
    }
    true
}

/// Returns whether a quorum would vote for the candidate; in a joint configuration, a quorum of
/// each voter set. If the leader itself would, its followers count too: their leases end after it
/// steps down.
fn is_won(members: &Membership, answers: &BTreeMap<ServerId, PreVote>) -> bool {
    let leader_steps_down = answers.values().any(|answer| *answer == PreVote::GrantedByLeader);
    let would_vote = |voter: &&ServerId| match answers.get(voter) {
        Some(PreVote::Granted | PreVote::GrantedByLeader) => true,
        Some(PreVote::LeaderHeard) => leader_steps_down,
        Some(PreVote::LogTooShort) | None => false,
    };
    members.get_joint_config().iter().all(|voters| voters.iter().filter(would_vote).count() > voters.len() / 2)
}

#[cfg(test)]
mod tests;
