//! Tracks whether this server may act as the Raft leader. It may once it has applied everything
//! committed before its term, and for as long as a quorum keeps responding to it.
//!
//! Response times are tracked independently of openraft's metrics, which stop updating when the
//! disk hangs. The leadership status can be slightly stale, so use `Consensus::propose_fenced` for
//! commands that must not be applied in a later term.

use std::time::Duration;

use openraft::ServerState;
use openraft::async_runtime::WatchReceiver as _;
use tokio::sync::watch;

use super::machine::ReplicatedState;
use super::peer_liveness::PeerLiveness;
use super::types::{LogId, Raft};

/// Interval between checks of when a quorum last responded.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// The task that tracks whether this server may act as leader.
pub(super) struct Leadership<M: ReplicatedState> {
    pub(super) raft: Raft<M>,
    pub(super) applied: watch::Receiver<Option<LogId>>,
    pub(super) term: watch::Sender<Option<u64>>,
    pub(super) liveness: PeerLiveness,
    /// After this long without a response from a quorum, another server may be the leader.
    pub(super) lost_after: Duration,
}

impl<M: ReplicatedState> Leadership<M> {
    /// Publishes leadership changes until openraft stops.
    pub(super) async fn run(mut self) {
        let mut group = self.raft.server_metrics();
        loop {
            let (leads, term, silence) = {
                let group = group.borrow_and_update();
                let silence = self.liveness.quorum_silence(group.membership_config.membership());
                (group.state == ServerState::Leader, group.vote.leader_id.term, silence)
            };
            // Once an entry of this term is applied, the state contains everything committed in
            // earlier terms.
            let caught_up = self.applied.borrow_and_update().is_some_and(|id| id.leader_id.term == term);
            let may_act = leads && caught_up && silence.is_some_and(|silence| silence <= self.lost_after);
            let now = may_act.then_some(term);
            self.term.send_if_modified(|before| std::mem::replace(before, now) != now);
            let is_running = tokio::select! {
                biased;
                changed = group.changed() => changed.is_ok(),
                changed = self.applied.changed(), if leads && !caught_up => changed.is_ok(),
                () = tokio::time::sleep(POLL_INTERVAL), if leads => true,
            };
            if !is_running {
                self.term.send_replace(None);
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests;
