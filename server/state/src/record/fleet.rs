//! The installation itself: its roots of trust and the wrapped data keys.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::Node;
use crate::{Bytes, Digest, FleetId, Sealed, State};

/// A sealed secret with the revision that its associated data names.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SealedSecret {
    /// Revision in the associated data; 1 when first made.
    pub revision: u64,
    /// The ciphertext.
    pub sealed: Sealed,
}

/// The installation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Fleet {
    /// Its id, in every SPIFFE id and in all associated data.
    pub id: FleetId,
    /// When it was founded, milliseconds since the Unix epoch.
    pub founded_ms: u64,
    /// DER of the root certificate; its SPKI hash is the pin that machines know.
    pub root: Bytes,
    /// DER of the intermediates by role: `server`, `node`, `operator`.
    pub intermediates: BTreeMap<String, Bytes>,
    /// Private keys of root and intermediates, sealed: `root`, `server`, `node`, `operator`.
    pub keys: BTreeMap<String, SealedSecret>,
    /// Data keys by epoch, each wrapped for each voter (by Raft id) under that voter's seal key.
    pub epochs: BTreeMap<u32, BTreeMap<u64, Bytes>>,
    /// The epoch under which new secrets are sealed.
    pub epoch: u32,
    /// The previous CAs, while their certificates are still accepted.
    pub former: Option<FormerAuthorities>,
}

/// The CAs before a rotation. Machines and operators may still know only these.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FormerAuthorities {
    /// When they were replaced, in Unix milliseconds.
    pub since_ms: u64,
    /// DER of the root.
    pub root: Bytes,
    /// DER of the intermediates by role.
    pub intermediates: BTreeMap<String, Bytes>,
    /// DER of the cross-certificates that this root issued for the new server CA and for the new
    /// root's key. Servers present them.
    pub crossing: Vec<Bytes>,
}

/// Proof that the servers' data was put back to an earlier time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Rollback {
    /// When it was proved last, milliseconds since 1970.
    pub proved_ms: u64,
    /// Keys of the machines that proved it: the fleet has certified them, and does not remember it.
    pub keys: BTreeSet<Digest>,
}

impl State {
    /// Machines whose certificate is from a CA that was replaced.
    pub fn nodes_behind(&self) -> impl Iterator<Item = &Node> {
        let former = self.fleet.as_ref().and_then(|fleet| fleet.former.as_ref()?.intermediates.get("node"));
        let issuer = |node: &Node| node.identity.certificate.as_ref().and_then(|issued| issued.chain.get(1).cloned());
        self.nodes.values().filter(move |node| former.is_some() && issuer(node).as_ref() == former)
    }
}
