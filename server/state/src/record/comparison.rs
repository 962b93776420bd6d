//! The voters' state hashes at one log position, used to detect a replica that has diverged.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::Digest;

/// The state hashes that the voters reported for one window of the log.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Comparison {
    /// The hash of each server's state changes in the window, by server ID. It does not depend on
    /// the server's binary version.
    pub seen: BTreeMap<u64, Digest>,
    /// The hash that a quorum of voters reported, once there is one. It never changes afterwards.
    pub agreed: Option<Digest>,
    /// Whether all voters have reported and no hash has a quorum.
    pub disputed: bool,
}

impl Comparison {
    /// Checks whether a quorum has agreed on a hash other than `digest`.
    pub fn contradicts(&self, digest: &Digest) -> bool {
        self.agreed.as_ref().is_some_and(|agreed| agreed != digest)
    }

    /// Sets `agreed` or `disputed`, if enough voters have reported.
    pub(crate) fn decide(&mut self, voters: &BTreeSet<u64>) {
        if self.agreed.is_some() {
            return;
        }
        let mut votes: BTreeMap<&Digest, usize> = BTreeMap::new();
        for (_, seen) in self.seen.iter().filter(|(server, _)| voters.contains(server)) {
            *votes.entry(seen).or_default() += 1;
        }
        self.agreed = votes.iter().find(|(_, count)| **count * 2 > voters.len()).map(|(seen, _)| **seen);
        let spoken: usize = votes.values().sum();
        self.disputed = self.agreed.is_none() && spoken == voters.len();
    }
}
