//! Whether this server leads *and* may act on it: its state holds everything that was committed
//! before its term, and a majority has answered it of late.
//!
//! That is judged by when the answers came, not by what openraft's core says of them: a disk that
//! hangs keeps it from saying anything new. It can be late by a moment, and so can whoever acts on
//! it: what must not be done late is fenced by the term.

use std::time::Duration;

use openraft::ServerState;
use tokio::sync::watch;

use super::machine::Machine;
use super::peer_liveness::PeerLiveness;
use super::types::{LogId, Raft};

/// Between two looks at when a majority answered last.
const LOOK: Duration = Duration::from_millis(200);

/// The task that watches.
pub(super) struct Leadership<M: Machine> {
    pub(super) raft: Raft<M>,
    pub(super) applied: watch::Receiver<Option<LogId>>,
    pub(super) term: watch::Sender<Option<u64>>,
    pub(super) liveness: PeerLiveness,
    /// Without a majority for so long, another server may lead.
    pub(super) lost_after: Duration,
}

impl<M: Machine> Leadership<M> {
    /// Runs until openraft stops.
    pub(super) async fn run(mut self) {
        let mut group = self.raft.server_metrics();
        loop {
            let (leads, term, silence) = {
                let group = group.borrow_and_update();
                let silence = self.liveness.majority_silence(group.membership_config.membership());
                (group.state == ServerState::Leader, group.vote.leader_id.term, silence)
            };
            // The first entry of a term is the leader's own, so after it the state holds what was
            // committed in those before.
            let caught_up = self.applied.borrow_and_update().is_some_and(|id| id.leader_id.term == term);
            let may_act = leads && caught_up && silence.is_some_and(|silence| silence <= self.lost_after);
            let now = may_act.then_some(term);
            self.term.send_if_modified(|before| std::mem::replace(before, now) != now);
            let changed = tokio::select! {
                biased;
                changed = group.changed() => changed,
                changed = self.applied.changed(), if leads && !caught_up => changed,
                () = tokio::time::sleep(LOOK), if leads => Ok(()),
            };
            if changed.is_err() {
                self.term.send_replace(None);
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests;
