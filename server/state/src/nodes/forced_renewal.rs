//! Makes a node replace keys that may have been copied, and locks it if 2 machines hold them.
//!
//! Whoever has a cluster's CA key can read the keys of all its agents. Only one holder can renew them, and the
//! other then presents a retired key. Muster cannot tell which is the real machine, so a user must.

use serde::{Deserialize, Serialize};

use crate::{Digest, State, record::Node};

/// The number of renewals after which no key on a copied disk is valid. An agent stores its next key before it
/// registers it, so a copy may have that one too.
const RENEWALS: u8 = 2;
/// The number of retired keys that a node keeps, enough for 3 forced renewals in a row.
const RETIRED_MAX: usize = 6;

/// A node's progress in replacing keys that may have been copied.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ForcedRenewal {
    /// The cluster's last compromise (`Pki::compromised`) that `left` takes into account.
    pub compromise: u64,
    /// The number of renewals that the node still needs.
    pub left: u8,
    /// The identity keys that forced renewals have replaced, oldest first. Other renewals do not evict them from
    /// the node's previous keys.
    pub retired: Vec<Digest>,
    /// Whether 2 machines have shown that they hold the node's keys. None of its keys is then accepted again.
    pub is_contested: bool,
}

impl ForcedRenewal {
    /// Demands new keys, although the cluster was not compromised.
    pub(crate) const fn restart(&mut self) {
        self.left = RENEWALS;
    }
}

impl State {
    /// Returns how often a node must renew its keys before it gets secrets.
    ///
    /// This includes a machine that enrols after a compromise, because it may bring keys from before.
    pub fn forced_renewals_left(&self, node: &Node) -> u8 {
        let own = &node.identity.forced_renewal;
        if own.compromise == self.last_compromise(node) { own.left } else { RENEWALS }
    }

    pub(crate) fn last_compromise(&self, node: &Node) -> u64 {
        let Some(cluster) = self.cluster_of(node) else { return 0 };
        // A restore's target gets new keys before the cluster's record does, under the restore's ID as their revision.
        let replacing = cluster.restore.as_ref().filter(|_| cluster.pending_restore_keys().is_some());
        replacing.map_or(cluster.pki.compromised, |restore| restore.target.id)
    }

    /// Returns the node's progress after it has replaced its current keys.
    pub(super) fn forced_renewal_after_next(&self, node: &Node) -> ForcedRenewal {
        let mut next = node.identity.forced_renewal.clone();
        if let Some(left) = self.forced_renewals_left(node).checked_sub(1) {
            (next.compromise, next.left) = (self.last_compromise(node), left);
            next.retired.push(node.identity.key);
            next.retired.drain(..next.retired.len().saturating_sub(RETIRED_MAX));
        }
        next
    }

    /// Returns the node with contested keys that a pending machine claims to be.
    pub fn contested_node_of(&self, machine: &Node) -> Option<&Node> {
        machine.pending_from()?;
        self.nodes.get(&machine.facts.was_node.as_str().into()).filter(|node| node.is_contested())
    }
}

impl Node {
    /// Checks whether 2 machines hold the node's keys, so that only a fingerprint can unlock it.
    pub const fn is_contested(&self) -> bool {
        self.identity.forced_renewal.is_contested
    }
}
