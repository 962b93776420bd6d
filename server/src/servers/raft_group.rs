//! Operations on the Raft group. Any server forwards them to the leader, since only the leader
//! tracks replication progress and can transfer leadership.

use std::time::Duration;

use crate::context::{LeaderUnreachable, OperationError, Server};
use crate::store::{MembershipError, Peer, ReadError, Role, Status};

/// Timeout for fetching replication progress, which the leader returns from memory.
const PROGRESS_TIMEOUT: Duration = Duration::from_secs(2);
/// Timeout for a leadership transfer. It allows time for the old leader's lease to expire and for
/// an election.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(15);

/// Returns the leader's view of the Raft group.
///
/// # Errors
/// Returns [`LeaderUnreachable`] if this server is not the leader and cannot reach it.
pub async fn view(server: &Server) -> Result<Status, LeaderUnreachable> {
    let own = server.store.status();
    if own.role == Role::Leader {
        return Ok(own);
    }
    let (leader, peer) = other_leader(&own)?;
    match server.peers.progress(leader, &peer, PROGRESS_TIMEOUT).await {
        Ok(Ok(progress)) => Ok(progress.merge_into(leader, own)),
        Ok(Err(leader)) => Err(LeaderUnreachable { leader }),
        Err(error) => {
            tracing::debug!(leader, %error, "failed to fetch replication progress from the leader");
            Err(LeaderUnreachable { leader: Some(leader) })
        }
    }
}

/// Returns the leader's view of the Raft group, falling back to this server's more limited view.
/// Also returns whether a quorum confirmed that the local state is current.
pub async fn best_effort_status(server: &Server) -> (Status, Result<(), ReadError>) {
    let (seen, confirmed) = tokio::join!(view(server), server.store.confirm());
    (seen.unwrap_or_else(|_| server.store.status()), confirmed)
}

/// Transfers leadership to voter `to`, forwarding the request to the leader if necessary.
///
/// # Errors
/// Returns [`OperationError::Group`] if the transfer fails or times out, and
/// [`OperationError::LeaderUnreachable`] if no leader is known.
pub async fn transfer_leadership(server: &Server, to: u64) -> Result<(), OperationError> {
    let own = server.store.status();
    if own.role == Role::Leader {
        return Ok(server.store.transfer_leadership(to).await?);
    }
    let (leader, peer) = other_leader(&own)?;
    match server.peers.request_leader_transfer(leader, &peer, to, TRANSFER_TIMEOUT).await {
        Ok(outcome) => Ok(outcome?),
        // The transfer may have succeeded even though the response was lost.
        Err(_) if server.store.status().leader == Some(to) => Ok(()),
        Err(_) => Err(MembershipError::TimedOut.into()),
    }
}

/// Returns the ID and address of the leader, which must be another server.
fn other_leader(own: &Status) -> Result<(u64, Peer), LeaderUnreachable> {
    let leader = own.leader.filter(|leader| *leader != own.id).ok_or(LeaderUnreachable { leader: None })?;
    let peer = own.members.get(&leader).map(|member| member.peer.clone());
    Ok((leader, peer.ok_or(LeaderUnreachable { leader: Some(leader) })?))
}

/// Timeout for a Raft snapshot. A few megabytes normally take under 1 second, but a busy disk takes
/// longer.
const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(20);
/// Interval between polls while waiting for a Raft snapshot.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Takes a Raft snapshot and returns the index of its last entry. Returns immediately if nothing
/// has been applied since the previous snapshot.
///
/// # Errors
/// Returns [`OperationError::Timeout`] if the snapshot does not complete in time.
pub async fn take_snapshot(server: &Server) -> Result<u64, OperationError> {
    let target_index = server.store.status().applied_index.unwrap_or_default();
    let snapshot_index = || server.store.status().snapshot_index.filter(|index| *index >= target_index);
    if let Some(index) = snapshot_index() {
        return Ok(index);
    }
    server.store.trigger_snapshot().await?;
    let snapshot_taken = async {
        loop {
            if let Some(index) = snapshot_index() {
                return index;
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    };
    let waited = tokio::time::timeout(SNAPSHOT_TIMEOUT, snapshot_taken).await;
    waited.map_err(|_| {
        OperationError::Timeout("the Raft snapshot has not completed yet; the server's disk may be slow".into())
    })
}
