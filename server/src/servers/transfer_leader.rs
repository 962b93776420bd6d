//! Selects the target of a leadership transfer, for example before the leader's host is maintained
//! or removed.

use muster_state::State;

use super::remove::VOTER_UNREACHABLE_AFTER_MS;
use crate::context::OperationError;
use crate::store::Status;

/// Checks whether a leadership transfer is already complete: the leader is `to`, or is no longer
/// `from`. This keeps a retried request from transferring leadership a second time.
pub fn is_done(status: &Status, from: Option<u64>, to: Option<u64>) -> bool {
    let has_moved = from.is_some() && status.leader.is_some() && status.leader != from;
    has_moved || (to.is_some() && status.leader == to)
}

/// Returns the target of a leadership transfer: `to` if given, or else the most up-to-date voter.
/// `seen` must be the leader's view of the group.
///
/// # Errors
/// Returns [`OperationError::FailedPrecondition`] if no voter is eligible.
pub fn choose(state: &State, seen: &Status, to: Option<u64>) -> Result<u64, OperationError> {
    let found = to.or_else(|| best(seen, |id| is_staying(state, id)));
    found.ok_or_else(|| {
        let why = "no other voter is reachable and up to date; see `muster get servers`";
        OperationError::FailedPrecondition(why.into())
    })
}

fn is_staying(state: &State, id: u64) -> bool {
    state.servers.get(&id).is_none_or(|server| !server.approval_status.is_removed())
}

/// Returns the reachable voter with the least replication lag that satisfies `may_lead`. The lowest
/// ID breaks ties.
pub fn best(status: &Status, may_lead: impl Fn(u64) -> bool) -> Option<u64> {
    let is_other = |id: u64| id != status.id && may_lead(id);
    let others = status.members.iter().filter(|(id, member)| is_other(**id) && member.voter);
    let ready =
        others.filter(|(_, member)| member.last_contact_age_ms.is_some_and(|ms| ms <= VOTER_UNREACHABLE_AFTER_MS));
    let ranked = ready.filter_map(|(id, member)| Some((member.lag_entries?, *id)));
    ranked.min().map(|(_, id)| id)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::testing::{mk_member, mk_status};

    #[test]
    fn transfer_picks_reachable_voter_with_least_lag() {
        let status = mk_status(
            1,
            [
                mk_member(1, true, None, Some(0)),
                mk_member(2, true, Some(7), Some(50)),
                mk_member(3, true, Some(0), Some(9_000)),
                mk_member(4, true, Some(7), Some(50)),
                mk_member(5, false, Some(0), Some(50)),
                mk_member(6, true, None, Some(50)),
            ],
        );
        assert_eq!(best(&status, |_| true), Some(2));
        assert_eq!(best(&status, |id| id != 2), Some(4));
        assert_eq!(best(&mk_status(1, [mk_member(1, true, None, Some(0))]), |_| true), None);
    }
}
