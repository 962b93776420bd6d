//! Blocks Raft messages until peers have run the startup check, which verifies that this server has
//! lost no acknowledged data. A server that has lost such data must not vote or count towards a
//! quorum.
//!
//! All messages are blocked until the check has passed on one peer. After that, they stay blocked
//! for each peer that was asked and has not responded. A peer therefore runs the check before it
//! receives any Raft message from this process.

use std::collections::BTreeSet;
use std::sync::Arc;

use tokio::sync::Notify;

use muster_consensus::ServerId;
use parking_lot::Mutex;

/// The set of peers with which Raft messages may be exchanged; initially none. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct RaftAccess(Arc<Inner>);

#[derive(Debug, Default)]
struct Inner {
    // Locked only for a set operation, never across an await.
    state: Mutex<State>,
    called: Notify,
    opened: Notify,
}

#[derive(Debug, Default)]
struct State {
    allowed: bool,
    unconfirmed: BTreeSet<ServerId>,
    accepted_by: BTreeSet<ServerId>,
}

impl RaftAccess {
    /// Blocks Raft messages with each of these peers until it has verified that this server lost no
    /// data across its restart.
    pub fn require(&self, peers: impl IntoIterator<Item = ServerId>) {
        self.0.state.lock().unconfirmed.extend(peers);
    }

    /// Records a call from a peer during startup, so that the peer is also asked to verify that
    /// this server has lost no data. This includes peers that are not in the local Raft log,
    /// because all those in the log may have been replaced.
    pub fn called_by(&self, peer: ServerId) {
        let mut state = self.0.state.lock();
        if !state.allowed && !state.accepted_by.contains(&peer) && state.unconfirmed.insert(peer) {
            drop(state);
            self.0.called.notify_one();
        }
    }

    /// Waits for a call from a new peer that has yet to verify that this server has lost no data.
    pub async fn called(&self) {
        self.0.called.notified().await;
    }

    /// Returns the peers that have not yet verified that this server lost no data across its
    /// restart.
    #[must_use]
    pub fn unconfirmed(&self) -> BTreeSet<ServerId> {
        self.0.state.lock().unconfirmed.clone()
    }

    /// Records that the peer has verified that this server lost no data across its restart.
    pub fn accepted_by(&self, peer: ServerId) {
        let mut state = self.0.state.lock();
        state.unconfirmed.remove(&peer);
        state.accepted_by.insert(peer);
    }

    /// Enables Raft messages and returns true if `contacted` contains every peer that has yet to
    /// check this server for data loss. Otherwise returns false: the caller must first contact the
    /// remaining peers, or messages to them would stay blocked forever.
    #[must_use]
    pub fn allow(&self, contacted: &BTreeSet<ServerId>) -> bool {
        let mut state = self.0.state.lock();
        state.allowed = state.unconfirmed.is_subset(contacted);
        if state.allowed {
            self.0.opened.notify_waiters();
        }
        state.allowed
    }

    /// Waits until Raft messages are enabled.
    pub async fn until_allowed(&self) {
        let opened = self.0.opened.notified();
        if !self.is_allowed() {
            opened.await;
        }
    }

    /// Returns whether Raft messages are enabled. Individual peers may still be blocked.
    #[must_use]
    pub fn is_allowed(&self) -> bool {
        self.0.state.lock().allowed
    }

    /// Returns whether Raft messages may be exchanged with `peer`.
    #[must_use]
    pub fn allows(&self, peer: ServerId) -> bool {
        let state = self.0.state.lock();
        state.allowed && !state.unconfirmed.contains(&peer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn raft_messages_to_a_peer_are_blocked_until_it_has_checked_this_server_for_data_loss() {
        let access = RaftAccess::default();
        access.require([2, 3]);
        access.accepted_by(2);
        let passing = |access: &RaftAccess| (2..=4).filter(|peer| access.allows(*peer)).collect::<Vec<_>>();
        assert_eq!(passing(&access), Vec::<u64>::new());
        assert!(access.clone().allow(&BTreeSet::from([2, 3])));
        assert_eq!(passing(&access), [2, 4]);
        access.accepted_by(3);
        assert_eq!(passing(&access), [2, 3, 4]);
    }

    #[test]
    fn starting_server_must_contact_every_peer_that_called_it_before_it_sends_raft_messages() {
        let access = RaftAccess::default();
        access.require([2]);
        access.accepted_by(2);
        (2..=3).for_each(|peer| access.called_by(peer));
        assert_eq!(access.unconfirmed(), BTreeSet::from([3]));
        assert!(!access.allow(&BTreeSet::from([2])), "server 3 would never be asked");
        assert!(access.allow(&BTreeSet::from([2, 3])));
        access.called_by(4);
        assert_eq!(access.unconfirmed(), BTreeSet::from([3]), "a later caller needs no confirmation");
    }
}
