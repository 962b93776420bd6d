//! Operations on the group of servers. Any server forwards them to the leader, which alone knows
//! the members' progress and can step down.

use std::time::Duration;

use super::{NotHere, OperationError, Server};
use crate::ledger::{MembershipError, Peer, ReadError, Role, Status};

/// Timeout for the group's progress, which the leader knows without asking anybody.
const PROGRESS_WITHIN: Duration = Duration::from_secs(2);
/// Timeout for a handover, which takes the followers' lease and an election.
const HAND_OVER_WITHIN: Duration = Duration::from_secs(15);

/// The group as its leader sees it.
///
/// # Errors
/// [`NotHere`] if this server does not lead and the leader does not say.
pub async fn view(server: &Server) -> Result<Status, NotHere> {
    let own = server.ledger.status();
    if own.role == Role::Leader {
        return Ok(own);
    }
    let (leader, peer) = other_leader(&own)?;
    match server.peers.progress(leader, &peer, PROGRESS_WITHIN).await {
        Ok(Ok(progress)) => Ok(progress.seen_from(leader, own)),
        Ok(Err(leader)) => Err(NotHere { leader }),
        Err(error) => {
            tracing::debug!(leader, %error, "the leader did not say how the group is doing");
            Err(NotHere { leader: Some(leader) })
        }
    }
}

/// Returns the leader's view of the group, or else this server's more limited one. Also returns
/// whether a majority confirmed that the local state is current.
pub async fn look(server: &Server) -> (Status, Result<(), ReadError>) {
    let (seen, confirmed) = tokio::join!(view(server), server.ledger.confirm());
    (seen.unwrap_or_else(|_| server.ledger.status()), confirmed)
}

/// Has the leader step down for another voter.
///
/// # Errors
/// [`OperationError::Group`], or [`OperationError::NotHere`] if the leader is not reached.
pub async fn hand_over(server: &Server, to: u64) -> Result<(), OperationError> {
    let own = server.ledger.status();
    if own.role == Role::Leader {
        return Ok(server.ledger.hand_over_leadership(to).await?);
    }
    let (leader, peer) = other_leader(&own)?;
    match server.peers.hand_over(leader, &peer, to, HAND_OVER_WITHIN).await {
        Ok(outcome) => Ok(outcome?),
        // The handover may have succeeded even though the response was lost.
        Err(_) if server.ledger.status().leader == Some(to) => Ok(()),
        Err(_) => Err(MembershipError::TimedOut.into()),
    }
}

/// The leader, which is another server, and where it is.
fn other_leader(own: &Status) -> Result<(u64, Peer), NotHere> {
    let leader = own.leader.filter(|leader| *leader != own.id).ok_or(NotHere { leader: None })?;
    let peer = own.members.get(&leader).map(|member| member.peer.clone());
    Ok((leader, peer.ok_or(NotHere { leader: Some(leader) })?))
}

/// Timeout for a snapshot. Megabytes normally take under a second, but a busy disk takes longer.
const WITHIN: Duration = Duration::from_secs(20);
/// The polling interval while waiting for a snapshot.
const LOOK: Duration = Duration::from_millis(20);

/// Makes a snapshot and gives the index of the last entry in it. Done at once if nothing was
/// applied since the last.
///
/// # Errors
/// [`OperationError::Timeout`] if it is not there in time.
pub async fn take_snapshot(server: &Server) -> Result<u64, OperationError> {
    let wanted = server.ledger.status().applied_index.unwrap_or_default();
    let made = || server.ledger.status().snapshot_index.filter(|index| *index >= wanted);
    if let Some(index) = made() {
        return Ok(index);
    }
    server.ledger.trigger_snapshot().await?;
    let there = async {
        loop {
            if let Some(index) = made() {
                return index;
            }
            tokio::time::sleep(LOOK).await;
        }
    };
    let waited = tokio::time::timeout(WITHIN, there).await;
    waited.map_err(|_| OperationError::Timeout("the snapshot is not there yet; its disk may be slow".into()))
}
