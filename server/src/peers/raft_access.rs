//! Blocks Raft messages after a restart, until peers have verified that this server has lost no
//! acknowledged data. A server that has lost such data must not vote or count towards a quorum.
//!
//! All messages are blocked until one peer has verified this. After that, messages are blocked only
//! for the peers that have yet to respond.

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

    /// Records that `peer` called this server during startup. The peer is added to those that must
    /// check this server for data loss, even if it is not in the local Raft log.
    pub fn called_by(&self, peer: ServerId) {
        let mut state = self.0.state.lock();
        if !state.allowed && !state.accepted_by.contains(&peer) && state.unconfirmed.insert(peer) {
            drop(state);
            self.0.called.notify_one();
        }
    }

    /// Waits until a previously unknown peer calls this server during startup.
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

    /// Tries to enable Raft messages after startup, and returns whether it did. Fails if a peer
    /// that must still check this server for data loss is missing from `contacted`.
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
