//! A map whose entries are found by a secret that only their holder knows.

use std::collections::BTreeMap;

use muster_state::Digest;
use sha2::{Digest as _, Sha256};
use tokio::time::Instant;

/// Bytes of a secret: nobody guesses one.
const SECRET_BYTES: usize = 16;

/// The system gives no randomness.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("no randomness is to be had")]
pub struct NoRandomness;

/// A bounded map of expiring entries, keyed by the hash of each entry's secret.
#[derive(Debug)]
pub struct ExpiringMap<T> {
    max: usize,
    things: BTreeMap<Digest, (Instant, T)>,
}

fn hash(secret: &str) -> Digest {
    Digest(Sha256::digest(secret).into())
}

impl<T> ExpiringMap<T> {
    /// Nothing yet, and no more than `max` at a time.
    #[must_use]
    pub fn new(max: usize) -> Self {
        Self { max, things: BTreeMap::new() }
    }

    /// Inserts an entry and returns its new secret. If the map is full, the entry that expires
    /// first is dropped.
    ///
    /// # Errors
    /// [`NoRandomness`].
    pub fn keep(&mut self, until: Instant, thing: T) -> Result<String, NoRandomness> {
        let mut bytes = [0; SECRET_BYTES];
        aws_lc_rs::rand::fill(&mut bytes).map_err(|_| NoRandomness)?;
        let secret = hex::encode(bytes);
        if self.things.len() >= self.max {
            let first = self.things.iter().min_by_key(|(_, (until, _))| *until).map(|(hash, _)| *hash);
            first.and_then(|first| self.things.remove(&first));
        }
        self.things.insert(hash(&secret), (until, thing));
        Ok(secret)
    }

    /// What has that secret, if it has not run out.
    #[must_use]
    pub fn find(&self, secret: &str, now: Instant) -> Option<&T> {
        self.things.get(&hash(secret)).filter(|(until, _)| now < *until).map(|(_, thing)| thing)
    }

    /// Like `find`, but removes the entry.
    pub fn take(&mut self, secret: &str, now: Instant) -> Option<T> {
        self.things.remove(&hash(secret)).filter(|(until, _)| now < *until).map(|(_, thing)| thing)
    }

    /// Forgets the others.
    pub fn retain(&mut self, is_kept: impl Fn(&T) -> bool) {
        self.things.retain(|_, (_, thing)| is_kept(thing));
    }

    /// All that is kept.
    pub fn all(&self) -> impl Iterator<Item = &T> {
        self.things.values().map(|(_, thing)| thing)
    }
}
