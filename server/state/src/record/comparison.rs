//! The voters' state hashes at one point of the log, so that a replica that has diverged is
//! noticed.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::Digest;

/// What is known of one window of the log.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Comparison {
    /// By server: the hash of its state's changes in the window. It is the same for programs of two
    /// revisions.
    pub seen: BTreeMap<u64, Digest>,
    /// The hash of the majority of voters, once that is known. It never changes after that.
    pub agreed: Option<Digest>,
    /// All voters have reported, and no hash has a majority.
    pub disputed: bool,
}

impl Comparison {
    /// A state with this digest is known to be wrong.
    pub fn condemns(&self, digest: &Digest) -> bool {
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
