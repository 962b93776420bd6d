//! Tracks the current leader, and handles queued commands when it changes or this server stops.

use openraft::async_runtime::WatchReceiver as _;
use tokio::time::Instant;

use super::ProposerState;
use crate::error::ForwardError;
use crate::machine::ReplicatedState;
use crate::types::{Peer, ServerId};

/// The current leader, as known to this server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum KnownLeader {
    /// This server is the leader in the given term, and has applied all entries committed in
    /// earlier terms.
    Leads(u64),
    /// Another server is the leader.
    Follows(ServerId, Peer),
    /// No leader is available.
    Nobody,
}

impl<M: ReplicatedState> ProposerState<M> {
    /// Returns true if no command is outstanding, or if there is no leader to commit commands.
    pub(super) fn is_idle(&self) -> bool {
        let nothing_waits = self.queued.is_empty() && self.parts.local.is_empty() && self.parts.pending.is_empty();
        self.role == KnownLeader::Nobody || nothing_waits && self.entries.is_empty()
    }

    /// Drops commands whose callers have stopped waiting, to free queue capacity while there is no
    /// leader.
    fn drop_abandoned(&mut self) {
        self.take_queued();
        self.queued.retain(|waiting| !waiting.caller.reply.is_closed());
    }

    /// Stops accepting forwarded proposals, so that this server can drain its queue. The senders
    /// will retry.
    fn close_to_others(&mut self) {
        self.parts.arrived.close();
        while let Some(arrived) = self.held.pop_front().or_else(|| self.parts.arrived.try_recv().ok()) {
            // The sender may have timed out.
            let _ = arrived.done.send(Err(ForwardError::Unavailable));
        }
    }

    /// Updates the known leader. If it has changed, stops waiting for the log entries that this
    /// server has submitted.
    pub(super) fn refresh_role(&mut self) {
        let role = self.role_now();
        if role != self.role {
            self.role = role;
            self.paused_until = None;
            self.abandon_entries();
        }
        if self.role == KnownLeader::Nobody {
            self.drop_abandoned();
        }
        if self.parts.closing.is_cancelled() {
            self.close_to_others();
        }
        if self.paused_until.is_some_and(|until| until <= Instant::now()) {
            self.paused_until = None;
        }
        while !matches!(self.role, KnownLeader::Leads(_))
            && let Some(arrived) = self.held.pop_front()
        {
            let leader = self.group.borrow_watched().current_leader;
            let _ = arrived.done.send(Err(ForwardError::NotLeader { leader }));
        }
    }

    fn role_now(&mut self) -> KnownLeader {
        let leads = *self.parts.leadership.borrow_and_update();
        let leader_lost = *self.parts.leader_lost.borrow_and_update();
        let group = self.group.borrow_and_update();
        match (leads, group.current_leader) {
            (Some(term), _) => KnownLeader::Leads(term),
            (None, Some(leader)) if leader != group.id && !leader_lost => {
                let peer = group.membership_config.membership().get_node(&leader);
                peer.map_or(KnownLeader::Nobody, |peer| KnownLeader::Follows(leader, peer.clone()))
            }
            _ => KnownLeader::Nobody,
        }
    }
}
