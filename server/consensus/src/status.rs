//! The Raft status of a server, used for metrics, health checks and status reporting.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;
use std::time::Duration;

use muster_storage::durable::Counters;
use openraft::{RaftMetrics, ServerState};

use super::machine::ReplicatedState;
use super::peer_liveness::PeerLiveness;
use super::types::{Peer, ServerId, TypeConfig};

/// The Raft role of a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// Receives the log but does not vote.
    Learner,
    /// A voter that follows the leader.
    Follower,
    /// Has no contact with a leader, and is running a pre-vote or an election.
    Candidate,
    /// The leader of the group.
    Leader,
    /// Raft has stopped on this server.
    Stopped,
}

/// The Raft status of this server at one point in time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Status {
    /// This server's id.
    pub id: ServerId,
    /// This server's Raft role.
    pub role: Role,
    /// The current Raft term.
    pub term: u64,
    /// The current leader, if known.
    pub leader: Option<ServerId>,
    /// The index of the last entry in the local log.
    pub last_log_index: Option<u64>,
    /// The index of the last entry applied to the local state.
    pub applied_index: Option<u64>,
    /// The index of the last entry in the newest Raft snapshot.
    pub snapshot_index: Option<u64>,
    /// The index of the last entry purged from the local log.
    pub purged_index: Option<u64>,
    /// Milliseconds since a quorum last responded to this leader, or since this server started if
    /// none has yet. `None` if this server is not the leader.
    pub quorum_ack_age_ms: Option<u64>,
    /// The members of the group, by server id.
    pub members: BTreeMap<ServerId, Member>,
    /// Whether the group is in a joint configuration, in which every decision needs a majority of
    /// both the old and the new voters.
    pub joint: bool,
    /// The number of log fsyncs so far.
    pub log_syncs: u64,
    /// The total size of the entries in the log, in bytes.
    pub log_bytes: u64,
}

/// The number of responsive voters compared with the quorum size, as seen by the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QuorumMargin {
    /// The number of voters that responded recently.
    pub answering: usize,
    /// The quorum size.
    pub needed: usize,
}

impl QuorumMargin {
    /// Returns whether the responsive voters form a quorum.
    pub fn is_enough(self) -> bool {
        self.answering >= self.needed
    }
}

/// The status of one member of the Raft group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    /// The member's network address.
    pub peer: Peer,
    /// Whether the member is a voter.
    pub voter: bool,
    /// The member's replication lag in entries. Known only on the leader.
    pub lag_entries: Option<u64>,
    /// Milliseconds since the member last responded to the leader; 0 for the leader itself. `None`
    /// if the member has not responded yet or this server is not the leader.
    pub last_contact_age_ms: Option<u64>,
    /// How far the member's clock is ahead of the time agreed by a quorum of voters, in
    /// milliseconds. Negative if it is behind. Only the leader measures the clocks of learners.
    pub clock_offset_ms: Option<i64>,
    /// The error from this server's latest attempt to reach the member, if that attempt failed.
    pub health_problem: Option<String>,
}

impl Status {
    /// Returns the ids of the voters.
    pub fn voters(&self) -> impl Iterator<Item = ServerId> {
        self.members.iter().filter(|(_, member)| member.voter).map(|(id, _)| *id)
    }

    /// Returns the quorum size for `voters` and how many of them responded in the last `within_ms`
    /// milliseconds. Only the leader tracks responses, so the count is 0 on other servers.
    pub fn margin(&self, voters: &BTreeSet<ServerId>, within_ms: u64) -> QuorumMargin {
        let answers = |id: &&ServerId| {
            let last_contact_age_ms = self.members.get(id).and_then(|member| member.last_contact_age_ms);
            last_contact_age_ms.is_some_and(|last_contact_age_ms| last_contact_age_ms <= within_ms)
        };
        QuorumMargin { answering: voters.iter().filter(answers).count(), needed: voters.len() / 2 + 1 }
    }

    /// Returns whether a quorum, including the leader, responded in the last `within_ms`. Like
    /// [`Status::margin`], it is meaningful only on the leader.
    pub fn has_quorum(&self, within_ms: u64) -> bool {
        self.margin(&self.voters().collect(), within_ms).is_enough()
    }

    pub(super) fn new<M: ReplicatedState>(
        metrics: &RaftMetrics<TypeConfig<M>>,
        counters: &Counters,
        liveness: &PeerLiveness,
        clock_offset: impl Fn(ServerId) -> Option<i64>,
    ) -> Self {
        let silence = liveness.quorum_silence(metrics.membership_config.membership());
        Self {
            id: metrics.id,
            role: role(metrics),
            term: metrics.current_term,
            leader: metrics.current_leader,
            last_log_index: metrics.last_log_index,
            applied_index: metrics.last_applied.map(|id| id.index),
            snapshot_index: metrics.snapshot.map(|id| id.index),
            purged_index: metrics.purged.map(|id| id.index),
            quorum_ack_age_ms: (metrics.state == ServerState::Leader)
                .then(|| millis(silence.unwrap_or(liveness.age()))),
            members: members(metrics, liveness, clock_offset),
            joint: metrics.membership_config.membership().get_joint_config().len() > 1,
            log_syncs: counters.syncs.load(Ordering::Relaxed),
            log_bytes: counters.log_bytes.load(Ordering::Relaxed),
        }
    }
}

fn role<M: ReplicatedState>(metrics: &RaftMetrics<TypeConfig<M>>) -> Role {
    if metrics.running_state.is_err() {
        return Role::Stopped;
    }
    match metrics.state {
        ServerState::Learner => Role::Learner,
        ServerState::Follower => Role::Follower,
        ServerState::Candidate => Role::Candidate,
        ServerState::Leader => Role::Leader,
        ServerState::Shutdown => Role::Stopped,
    }
}

/// Returns the members according to this server's log, without liveness or clock information.
pub(super) fn group<M: ReplicatedState>(metrics: &RaftMetrics<TypeConfig<M>>) -> BTreeMap<ServerId, Member> {
    members(metrics, &PeerLiveness::new(metrics.id), |_| None)
}

fn members<M: ReplicatedState>(
    metrics: &RaftMetrics<TypeConfig<M>>,
    liveness: &PeerLiveness,
    clock_offset: impl Fn(ServerId) -> Option<i64>,
) -> BTreeMap<ServerId, Member> {
    let membership = metrics.membership_config.membership();
    let voters: Vec<ServerId> = membership.voter_ids().collect();
    let member = |(id, peer): (&ServerId, &Peer)| {
        let matched = metrics.replication.as_ref().and_then(|peers| peers.get(id)).copied().flatten();
        let lag_entries = metrics.last_log_index.zip(matched).map(|(last, matched)| last.saturating_sub(matched.index));
        let last_contact_age_ms = metrics.replication.as_ref().and_then(|_| liveness.silence(*id).map(millis));
        let (voter, clock_offset_ms) = (voters.contains(id), clock_offset(*id));
        (
            *id,
            Member {
                peer: peer.clone(),
                voter,
                lag_entries,
                last_contact_age_ms,
                clock_offset_ms,
                health_problem: liveness.last_error(*id),
            },
        )
    };
    membership.nodes().map(member).collect()
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
