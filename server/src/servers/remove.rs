//! Removes a server from the fleet, after checking that the remaining voters have a quorum.

use std::collections::BTreeSet;

use muster_state::{
    Request, State,
    command::RemoveServer,
    record::{ServerStatus, host_user},
};

use crate::context::{OperationError, Server};
use crate::store::Status;
use crate::users::lockout_check;

/// Time in milliseconds without a response after which a voter counts as unreachable. This is many
/// heartbeat intervals.
pub const VOTER_UNREACHABLE_AFTER_MS: u64 = 3_000;

/// Removes a server. Retrying the same request has no further effect. `seen` must be the leader's
/// view of the group, since only the leader tracks which voters are reachable.
///
/// # Errors
/// Returns [`OperationError::FailedPrecondition`] if quorum would be lost or the calling user would lose
/// access, unless the removal is forced.
pub async fn run(
    server: &Server,
    seen: &Status,
    (user, request): (&str, Request),
    command: RemoveServer,
) -> Result<(), OperationError> {
    check(server, seen, user, &command)?;
    server.store.propose_for(request, command).await?;
    Ok(())
}

/// Runs the checks of [`run`] that the state machine cannot make.
pub(super) fn check(server: &Server, seen: &Status, user: &str, command: &RemoveServer) -> Result<(), OperationError> {
    if !command.force {
        server.store.read(|state| check_remaining(state, seen, command.server))?;
        // Checked second: its message suggests `--force`, which would also skip the quorum check.
        server.store.read(|state| lockout_check::check(state, user, &host_user(command.server)))?;
    }
    Ok(())
}

/// Checks that the voters remaining after `leaving` is removed have a reachable quorum.
///
/// # Errors
/// Returns [`OperationError::FailedPrecondition`] with the numbers of reachable and required voters.
pub fn check_remaining(state: &State, status: &Status, leaving: u64) -> Result<(), OperationError> {
    let is_removed = |id: &u64| state.servers.get(id).is_some_and(|server| server.approval_status.is_removed());
    let remaining: BTreeSet<u64> = status.voters().filter(|id| *id != leaving && !is_removed(id)).collect();
    let votes = status.members.get(&leaving).is_some_and(|member| member.voter);
    let is_gone = state.servers.get(&leaving).is_some_and(|server| match server.approval_status {
        // Rejecting a pending server or repeating a removal cannot break quorum.
        ServerStatus::Pending | ServerStatus::Removed { .. } => true,
        ServerStatus::Learner | ServerStatus::Voter => false,
    });
    let margin = status.margin(&remaining, VOTER_UNREACHABLE_AFTER_MS);
    if !votes || is_gone || margin.is_enough() {
        return Ok(());
    }
    if remaining.is_empty() {
        let why = format!("server {leaving} is the only voter: promote another server first, `muster server promote`");
        return Err(OperationError::FailedPrecondition(why));
    }
    Err(OperationError::FailedPrecondition(format!(
        "without server {leaving} only {} of {} voters would be reachable, and quorum needs {}: first bring the \
         others back, or remove those that are permanently lost (`muster get servers`); --force overrides this \
         check",
        margin.answering,
        remaining.len(),
        margin.needed,
    )))
}

#[cfg(test)]
mod tests {
    use muster_state::{Bytes, Digest, command::RecordServer, record::ServerUrls};

    use super::*;
    use crate::store::testing::{mk_member, mk_status};

    fn mk_state() -> State {
        let mut state = State::default();
        let key = muster_secrets::seal::SealKey::from_bytes(&[7; 32]).unwrap();
        state.apply_command(1, crate::fleet::create::build(&key, 1, 1_795_305_600_000).unwrap()).unwrap();
        let first_server = RecordServer {
            server: 1,
            key: Digest([1; 32]),
            sealing_key: Bytes(vec![1; 32]),
            address: "10.0.0.1:9446".into(),
            urls: ServerUrls::default(),
            version: "0.1.0".into(),
            knows: muster_state::version::newest(),
            generation: 1,
        };
        state.apply_command(1, first_server).unwrap();
        state
    }

    fn refused(status: &Status, leaving: u64) -> Option<String> {
        check_remaining(&mk_state(), status, leaving).err().map(|error| error.to_string())
    }

    #[test]
    fn voter_removal_requires_reachable_quorum() {
        let responsive = |id, last_contact_age_ms| mk_member(id, true, Some(0), last_contact_age_ms);
        let all = mk_status(1, [responsive(1, Some(0)), responsive(2, Some(100)), responsive(3, Some(100))]);
        assert_eq!(refused(&all, 3), None);
        let one_is_down = mk_status(1, [responsive(1, Some(0)), responsive(2, Some(9_000)), responsive(3, Some(100))]);
        assert_eq!(refused(&one_is_down, 2), None, "the one that is down may go");
        let why = refused(&one_is_down, 3).unwrap();
        assert!(why.contains("only 1 of 2 voters would be reachable, and quorum needs 2"), "{why}");
        let unheard = mk_status(1, [responsive(1, Some(0)), responsive(2, None), responsive(3, Some(100))]);
        assert!(refused(&unheard, 3).is_some(), "a voter that never responded counts as unreachable");
    }

    #[test]
    fn last_remaining_voter_cannot_be_removed() {
        let status = mk_status(1, [mk_member(1, true, Some(0), Some(0)), mk_member(2, false, Some(0), Some(0))]);
        let why = refused(&status, 1).unwrap();
        assert!(why.contains("server 1 is the only voter: promote another"), "{why}");
    }

    #[test]
    fn non_voter_removal_skips_quorum_check() {
        let status = mk_status(
            1,
            [
                mk_member(1, true, Some(0), Some(0)),
                mk_member(2, true, Some(0), Some(9_000)),
                mk_member(3, false, None, None),
            ],
        );
        assert_eq!(refused(&status, 3), None);
        assert_eq!(refused(&status, 9), None);
    }
}
