//! Blocks Raft messages until peers have accepted this server's start. A server that has lost
//! acknowledged data must not vote or count towards a quorum before a peer can detect that.
//!
//! No message passes until one peer has accepted the start, and none to or from a peer that was
//! asked and has not responded. So when a peer checks the start, it has not yet received any Raft
//! message from this process.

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
    /// Requires each of these peers to accept this server's start before messages are exchanged
    /// with it.
    pub fn require(&self, peers: impl IntoIterator<Item = ServerId>) {
        self.0.state.lock().unconfirmed.extend(peers);
    }

    /// Records a call from a peer. Even a peer that is not in the log is then asked to accept this
    /// server's start, because the peers in the log may be gone.
    pub fn called_by(&self, peer: ServerId) {
        let mut state = self.0.state.lock();
        if !state.allowed && !state.accepted_by.contains(&peer) && state.unconfirmed.insert(peer) {
            drop(state);
            self.0.called.notify_one();
        }
    }

    /// Waits until a new peer calls that must be asked to accept this server's start.
    pub async fn called(&self) {
        self.0.called.notified().await;
    }

    /// Returns the peers that have not accepted this server's start yet.
    #[must_use]
    pub fn unconfirmed(&self) -> BTreeSet<ServerId> {
        self.0.state.lock().unconfirmed.clone()
    }

    /// Records that the peer has accepted this server's start.
    pub fn accepted_by(&self, peer: ServerId) {
        let mut state = self.0.state.lock();
        state.unconfirmed.remove(&peer);
        state.accepted_by.insert(peer);
    }

    /// Allows Raft messages and returns true, unless a peer that has just called is not in `contacted`.
    /// That peer must be asked first, or it never would be.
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
    fn messages_are_blocked_until_allowed_and_peer_accepts() {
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
    fn early_caller_must_be_asked_before_allowing_messages() {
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
