//! What voters said of their states at one point of the log, so that a replica that went another
//! way is noticed.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::Digest;

/// What is known of one window of the log.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Comparison {
    /// What each voter's state went through in the window, as one hash, by server. Programs of two
    /// revisions have the same.
    pub seen: BTreeMap<u64, Digest>,
    /// What a majority of the voters has, once that is known. Never changes then.
    pub agreed: Option<Digest>,
    /// All voters have spoken, and no majority has the same.
    pub disputed: bool,
}

impl Comparison {
    /// A state with this digest is known to be wrong.
    pub fn condemns(&self, digest: &Digest) -> bool {
        self.agreed.as_ref().is_some_and(|agreed| agreed != digest)
    }

    /// Decides, if the voters' words are enough to.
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
