//! Tracks servers whose address has changed, until the Raft log has their new address.
//!
//! A server that moved cannot update the log until the others can reach it. It therefore sends them
//! its new address at startup, and they call it there. That is safe because every connection
//! verifies the certificate, not the address. Servers also tell each other the addresses that they
//! know.

use std::collections::BTreeMap;
use std::sync::Arc;

use muster_consensus::{Peer, ServerId};
use parking_lot::Mutex;

/// Maximum number of possible new addresses to try for a server that may have moved.
const HINTS_MAX: usize = 8;
/// Maximum number of servers for which unconfirmed addresses are kept. No fleet has this many.
const SERVERS_MAX: usize = 64;

/// The new addresses of servers whose address in the Raft log is out of date. Clones share the
/// data. The mutex is never held across an await.
#[derive(Clone, Debug, Default)]
pub struct PeerAddresses(Arc<Mutex<AddressBook>>);

#[derive(Debug, Default)]
struct AddressBook {
    moved: BTreeMap<ServerId, AddressChange>,
    /// Possible new addresses of each server. Until the server responds at such an address, only
    /// this server's startup announcement is sent there.
    hints: BTreeMap<ServerId, Vec<Peer>>,
}

/// A server's new address, which overrides its outdated address in the Raft log. The override ends
/// when the log records any different address.
#[derive(Debug)]
struct AddressChange {
    logged: Option<Peer>,
    to: Peer,
}

impl PeerAddresses {
    /// Returns the address at which to call `server`, whose address in the log is `logged`.
    #[must_use]
    pub fn resolve(&self, server: ServerId, logged: &Peer) -> Peer {
        let book = self.0.lock();
        let moved = book.moved.get(&server).filter(|moved| moved.logged.as_ref() == Some(logged));
        moved.map_or(logged, |moved| &moved.to).clone()
    }

    /// Records `at` as the server's address, because it responded there or reported that address at
    /// startup. `logged` is its address in the Raft log.
    pub fn confirm(&self, server: ServerId, logged: Option<&Peer>, at: &Peer) {
        let mut book = self.0.lock();
        book.hints.remove(&server);
        book.moved.remove(&server);
        if logged != Some(at) {
            book.moved.insert(server, AddressChange { logged: logged.cloned(), to: at.clone() });
        }
    }

    /// Records an unconfirmed address of the server.
    pub fn hint(&self, server: ServerId, at: Peer) {
        let mut book = self.0.lock();
        let is_full = book.hints.len() >= SERVERS_MAX && !book.hints.contains_key(&server);
        let hints = if is_full { return } else { book.hints.entry(server).or_default() };
        if hints.len() < HINTS_MAX && !hints.contains(&at) {
            hints.push(at);
        }
    }

    /// Returns the addresses to try for a server, the most likely first. `logged` is its address in
    /// the log.
    #[must_use]
    pub fn to_try(&self, server: ServerId, logged: Option<&Peer>) -> Vec<Peer> {
        let book = self.0.lock();
        let moved = book.moved.get(&server).filter(|moved| moved.logged.as_ref() == logged).map(|moved| &moved.to);
        let hints = book.hints.get(&server).into_iter().flatten();
        let mut candidates: Vec<Peer> = Vec::new();
        for candidate in moved.into_iter().chain(logged).chain(hints) {
            if !candidates.contains(candidate) {
                candidates.push(candidate.clone());
            }
        }
        candidates
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(address: &str) -> Peer {
        Peer { address: address.to_owned() }
    }

    #[test]
    fn address_announced_by_a_peer_is_used_until_the_raft_log_records_a_newer_address() {
        let addresses = PeerAddresses::default();
        assert_eq!(addresses.resolve(2, &at("old")), at("old"));
        addresses.clone().confirm(2, Some(&at("old")), &at("new"));
        assert_eq!(addresses.resolve(2, &at("old")), at("new"));
        assert_eq!(addresses.resolve(2, &at("newest")), at("newest"));
        addresses.confirm(2, Some(&at("old")), &at("old"));
        assert_eq!(addresses.resolve(2, &at("old")), at("old"), "it moved back");
    }

    #[test]
    fn unconfirmed_address_is_tried_but_does_not_replace_the_known_address() {
        let addresses = PeerAddresses::default();
        for _ in 0..2 {
            addresses.hint(2, at("there"));
        }
        assert_eq!(addresses.resolve(2, &at("old")), at("old"));
        assert_eq!(addresses.to_try(2, Some(&at("old"))), [at("old"), at("there")]);
        addresses.confirm(2, Some(&at("old")), &at("there"));
        assert_eq!(addresses.to_try(2, Some(&at("old"))), [at("there"), at("old")]);
    }

    #[test]
    fn number_of_unconfirmed_peer_addresses_kept_in_memory_is_limited() {
        let addresses = PeerAddresses::default();
        (0..1_000).for_each(|number| addresses.hint(2, at(&number.to_string())));
        (0..1_000).for_each(|server| addresses.hint(server, at("there")));
        assert_eq!(addresses.to_try(2, None).len(), HINTS_MAX);
        assert!(addresses.to_try(999, None).is_empty());
    }
}
