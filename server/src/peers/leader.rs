//! Requests to the leader on behalf of an operator: the group's progress, which only the leader
//! knows, and a handover.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

use muster_consensus::{Member, Role, ServerId, Status};

/// A leader that no quorum has answered for this long may have been replaced, in milliseconds.
const QUORUM_WITHIN_MS: u64 = 3_000;

/// Implements [`super::backend::Backend::has_known_leader`] for a server with this status.
#[must_use]
pub fn has_known_leader(status: &Status) -> bool {
    match status.role {
        Role::Leader => status.has_majority(QUORUM_WITHIN_MS),
        Role::Follower => status.leader.is_some_and(|leader| status.members.contains_key(&leader)),
        Role::Learner | Role::Candidate | Role::Stopped => false,
    }
}

/// How the group is doing, as its leader sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    /// The leader's term.
    pub term: u64,
    /// Index of the last entry in its log.
    pub last_index: Option<u64>,
    /// The members.
    pub members: BTreeMap<ServerId, MemberProgress>,
}

/// A member, as the leader sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberProgress {
    /// Entries it is behind.
    pub lag_entries: Option<u64>,
    /// How long ago it answered, milliseconds.
    pub silence_ms: Option<u64>,
    /// By how much its clock is ahead of the fleet's, milliseconds.
    pub clock_offset_ms: Option<i64>,
    /// Why it was not reached last.
    pub trouble: Option<String>,
}

impl Progress {
    /// Extracts the progress from this server's status; `None` if it does not lead.
    #[must_use]
    pub fn of(status: &Status) -> Option<Self> {
        let members = status.members.iter().map(|(id, member)| {
            let Member { lag_entries, silence_ms, clock_offset_ms, trouble, .. } = member.clone();
            (*id, MemberProgress { lag_entries, silence_ms, clock_offset_ms, trouble })
        });
        (status.role == Role::Leader).then(|| Self {
            term: status.term,
            last_index: status.last_log_index,
            members: members.collect(),
        })
    }

    /// Combines the leader's progress with this server's `own` status. The list of members comes
    /// from `own`.
    #[must_use]
    pub fn seen_from(self, leader: ServerId, own: Status) -> Status {
        let Self { term, last_index, members: seen } = self;
        let mut members = own.members;
        for (id, member) in &mut members {
            let seen = seen.get(id).cloned().unwrap_or_default();
            let MemberProgress { lag_entries, silence_ms, clock_offset_ms, trouble } = seen;
            *member = Member { lag_entries, silence_ms, clock_offset_ms, trouble, ..member.clone() };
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
    use crate::ledger::testing::{mk_member, mk_status};

    #[test]
    fn what_the_leader_knows_is_laid_over_what_another_member_knows() {
        let leader = mk_status(1, [mk_member(1, true, None, Some(0)), mk_member(2, true, Some(4), Some(90))]);
        let mut own = mk_status(2, [mk_member(1, true, None, None), mk_member(2, true, None, None)]);
        (own.role, own.last_log_index, own.leader) = (Role::Follower, Some(96), Some(1));
        assert_eq!(Progress::of(&own), None);
        let seen = Progress::of(&leader).unwrap().seen_from(1, own);
        assert_eq!(seen, leader);
    }

    #[test]
    fn a_member_that_the_leader_did_not_name_is_not_known() {
        let leader = mk_status(1, [mk_member(1, true, None, Some(0))]);
        let own = mk_status(2, [mk_member(1, true, None, None), mk_member(3, false, Some(0), Some(0))]);
        let seen = Progress::of(&leader).unwrap().seen_from(1, own);
        assert_eq!((seen.members[&3].lag_entries, seen.members[&3].silence_ms), (None, None));
    }
}
