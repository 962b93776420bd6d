//! Requests to the leader on behalf of a user: the members' replication status, which only the
//! leader has, and leadership transfer.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

use muster_consensus::{Member, Role, ServerId, Status};

/// After this many milliseconds without a response from a quorum, a leader may have been replaced.
const QUORUM_TIMEOUT_MS: u64 = 3_000;

/// Implements [`super::backend::Backend::has_known_leader`] for a server with this status.
#[must_use]
pub fn has_known_leader(status: &Status) -> bool {
    match status.role {
        Role::Leader => status.has_quorum(QUORUM_TIMEOUT_MS),
        Role::Follower => status.leader.is_some_and(|leader| status.members.contains_key(&leader)),
        Role::Learner | Role::Candidate | Role::Stopped => false,
    }
}

/// The replication status of the group, as seen by its leader.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    /// The leader's term.
    pub term: u64,
    /// The index of the last entry in the leader's log.
    pub last_index: Option<u64>,
    /// The status of each member, by server id.
    pub members: BTreeMap<ServerId, MemberProgress>,
}

/// The replication status of one member, as seen by the leader.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberProgress {
    /// The member's replication lag in entries.
    pub lag_entries: Option<u64>,
    /// Milliseconds since the member last responded.
    pub last_contact_age_ms: Option<u64>,
    /// The offset of the member's clock from the voters' common time, in milliseconds. Positive if
    /// the member is ahead.
    pub clock_offset_ms: Option<i64>,
    /// The error from the latest attempt to reach the member, if it failed.
    pub health_problem: Option<String>,
}

impl Progress {
    /// Extracts the progress from this server's status. Returns `None` if this server is not the
    /// leader.
    #[must_use]
    pub fn from_status(status: &Status) -> Option<Self> {
        let members = status.members.iter().map(|(id, member)| {
            let Member { lag_entries, last_contact_age_ms, clock_offset_ms, health_problem, .. } = member.clone();
            (*id, MemberProgress { lag_entries, last_contact_age_ms, clock_offset_ms, health_problem })
        });
        (status.role == Role::Leader).then(|| Self {
            term: status.term,
            last_index: status.last_log_index,
            members: members.collect(),
        })
    }

    /// Returns this server's Raft status `own`, updated with the term, last log index and
    /// replication progress that the leader reported.
    #[must_use]
    pub fn merge_into(self, leader: ServerId, own: Status) -> Status {
        let Self { term, last_index, members: seen } = self;
        let mut members = own.members;
        for (id, member) in &mut members {
            let seen = seen.get(id).cloned().unwrap_or_default();
            let MemberProgress { lag_entries, last_contact_age_ms, clock_offset_ms, health_problem } = seen;
            *member = Member { lag_entries, last_contact_age_ms, clock_offset_ms, health_problem, ..member.clone() };
        }
        Status {
            id: leader,
            role: Role::Leader,
            term,
            leader: Some(leader),
            last_log_index: last_index,
            members,
            ..own
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::testing::{mk_member, mk_status};

    #[test]
    fn follower_status_includes_the_replication_progress_reported_by_the_leader() {
        let leader = mk_status(1, [mk_member(1, true, None, Some(0)), mk_member(2, true, Some(4), Some(90))]);
        let mut own = mk_status(2, [mk_member(1, true, None, None), mk_member(2, true, None, None)]);
        (own.role, own.last_log_index, own.leader) = (Role::Follower, Some(96), Some(1));
        assert_eq!(Progress::from_status(&own), None);
        let seen = Progress::from_status(&leader).unwrap().merge_into(1, own);
        assert_eq!(seen, leader);
    }

    #[test]
    fn member_missing_from_leader_progress_has_unknown_lag() {
        let leader = mk_status(1, [mk_member(1, true, None, Some(0))]);
        let own = mk_status(2, [mk_member(1, true, None, None), mk_member(3, false, Some(0), Some(0))]);
        let seen = Progress::from_status(&leader).unwrap().merge_into(1, own);
        assert_eq!((seen.members[&3].lag_entries, seen.members[&3].last_contact_age_ms), (None, None));
    }
}
