//! A map of expiring entries, each looked up by a random secret.

use std::{cmp::Reverse, collections::BTreeMap};

use muster_state::Digest;
use sha2::{Digest as _, Sha256};
use tokio::time::Instant;

/// Length of a secret in bytes, enough to make guessing infeasible.
const SECRET_BYTES: usize = 16;

/// The error returned when the system's random number generator fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the random number generator failed")]
pub struct NoRandomness;

/// A bounded map of expiring entries, keyed by the hash of each entry's secret.
#[derive(Debug)]
pub struct ExpiringMap<T> {
    max: usize,
    /// Returns the name of the user that an entry belongs to.
    owner: fn(&T) -> &str,
    entries: BTreeMap<Digest, (Instant, T)>,
}

fn hash(secret: &str) -> Digest {
    Digest(Sha256::digest(secret).into())
}

impl<T> ExpiringMap<T> {
    /// Creates an empty map that holds at most `max` entries. `owner` returns an entry's user.
    #[must_use]
    pub fn new(max: usize, owner: fn(&T) -> &str) -> Self {
        Self { max, owner, entries: BTreeMap::new() }
    }

    /// Inserts an entry that expires at `until`, and returns its new secret. If the map is full,
    /// the user with the most entries loses the one that expires first, so that one user cannot evict
    /// the entries of all others.
    ///
    /// # Errors
    /// Returns [`NoRandomness`] if the secret cannot be generated.
    pub fn insert(&mut self, until: Instant, value: T) -> Result<String, NoRandomness> {
        let mut bytes = [0; SECRET_BYTES];
        aws_lc_rs::rand::fill(&mut bytes).map_err(|_| NoRandomness)?;
        let secret = hex::encode(bytes);
        if self.entries.len() >= self.max {
            let (now, mut counts) = (Instant::now(), BTreeMap::from([((self.owner)(&value), 1_usize)]));
            self.all().for_each(|entry| *counts.entry((self.owner)(entry)).or_default() += 1);
            let rank = |(until, entry): &(Instant, T)| (now < *until, Reverse(counts.get((self.owner)(entry))), *until);
            let first = self.entries.iter().min_by_key(|(_, entry)| rank(entry)).map(|(hash, _)| *hash);
            first.and_then(|first| self.entries.remove(&first));
        }
        self.entries.insert(hash(&secret), (until, value));
        Ok(secret)
    }

    /// Returns the entry for `secret`, unless it has expired.
    #[must_use]
    pub fn find(&self, secret: &str, now: Instant) -> Option<&T> {
        self.entries.get(&hash(secret)).filter(|(until, _)| now < *until).map(|(_, value)| value)
    }

    /// Removes the entry for `secret` and returns it, unless it has expired.
    pub fn take(&mut self, secret: &str, now: Instant) -> Option<T> {
        self.entries.remove(&hash(secret)).filter(|(until, _)| now < *until).map(|(_, value)| value)
    }

    /// Retains only the entries for which `predicate` returns `true`.
    pub fn retain(&mut self, predicate: impl Fn(&T) -> bool) {
        self.entries.retain(|_, (_, value)| predicate(value));
    }

    /// Iterates over all entries, including expired ones that have not been removed yet.
    pub fn all(&self) -> impl Iterator<Item = &T> {
        self.entries.values().map(|(_, value)| value)
    }
}
