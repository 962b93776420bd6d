//! Blocks Raft messages until peers have accepted this start. A server that has lost acknowledged
//! data must not vote or count towards a quorum before a peer can detect that.
//!
//! No message passes until one peer has accepted this start, and none to or from a peer that was
//! asked and has not answered. So when a peer checks this start, it has not yet received any Raft
//! message from it.

use std::collections::BTreeSet;
use std::sync::Arc;

use tokio::sync::Notify;

use muster_consensus::ServerId;
use parking_lot::Mutex;

/// With which peers Raft's messages may be exchanged; with none at first. Clones share it.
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
    /// Requires that each of these peers accepts this start before messages are exchanged with it.
    pub fn require(&self, peers: impl IntoIterator<Item = ServerId>) {
        self.0.state.lock().unconfirmed.extend(peers);
    }

    /// Records a call from a peer. Even a peer that is not in the log is then asked to accept this
    /// start, because those in the log may be gone.
    pub fn called_by(&self, peer: ServerId) {
        let mut state = self.0.state.lock();
        if !state.allowed && !state.accepted_by.contains(&peer) && state.unconfirmed.insert(peer) {
            drop(state);
            self.0.called.notify_one();
        }
    }

    /// Waits until such a peer has called.
    pub async fn called(&self) {
        self.0.called.notified().await;
    }

    /// Returns the peers that have not accepted this start yet.
    #[must_use]
    pub fn unconfirmed(&self) -> BTreeSet<ServerId> {
        self.0.state.lock().unconfirmed.clone()
    }

    /// Notes that the peer has accepted this start.
    pub fn accepted_by(&self, peer: ServerId) {
        let mut state = self.0.state.lock();
        state.unconfirmed.remove(&peer);
        state.accepted_by.insert(peer);
    }

    /// Allows Raft messages and returns true, unless a peer that has just called is not in `asked`.
    /// That peer must be asked first, or it never would be.
    #[must_use]
    pub fn allow(&self, asked: &BTreeSet<ServerId>) -> bool {
        let mut state = self.0.state.lock();
        state.allowed = state.unconfirmed.is_subset(asked);
        if state.allowed {
            self.0.opened.notify_waiters();
        }
        state.allowed
    }

    /// Waits until messages are allowed at all.
    pub async fn until_allowed(&self) {
        let opened = self.0.opened.notified();
        if !self.is_allowed() {
            opened.await;
        }
    }

    /// Whether messages are allowed at all.
    #[must_use]
    pub fn is_allowed(&self) -> bool {
        self.0.state.lock().allowed
    }

    /// Whether messages are exchanged with that peer.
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
    fn no_message_passes_before_it_is_allowed_and_none_of_a_peer_that_has_not_answered() {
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
    fn a_peer_that_calls_too_early_is_asked_unless_it_has_answered() {
        let access = RaftAccess::default();
        access.require([2]);
        access.accepted_by(2);
        (2..=3).for_each(|peer| access.called_by(peer));
        assert_eq!(access.unconfirmed(), BTreeSet::from([3]));
        assert!(!access.allow(&BTreeSet::from([2])), "nobody would ask server 3 any more");
        assert!(access.allow(&BTreeSet::from([2, 3])));
        access.called_by(4);
        assert_eq!(access.unconfirmed(), BTreeSet::from([3]), "it passes");
    }
}
