//! The fleet's own record: its CAs and its wrapped data keys.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::record::Node;
use crate::{Bytes, Digest, FleetId, Sealed, State};

/// An encrypted secret and its revision. The revision is part of the encryption's associated data.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SealedSecret {
    /// The secret's revision, starting at 1.
    pub revision: u64,
    /// The ciphertext.
    pub sealed: Sealed,
}

/// A Muster installation's identity, CAs and data keys.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Fleet {
    /// The fleet ID, which is part of every SPIFFE ID and of the associated data of every encrypted
    /// secret.
    pub id: FleetId,
    /// When the fleet was created, in Unix milliseconds.
    pub created_ms: u64,
    /// The root CA certificate, as DER. Machines pin the hash of its SPKI.
    pub root: Bytes,
    /// The intermediate CA certificates as DER, by role: `server`, `node` and `user`.
    pub intermediates: BTreeMap<String, Bytes>,
    /// The sealed CA private keys, by role: `root`, `server`, `node` and `user`.
    pub keys: BTreeMap<String, SealedSecret>,
    /// The data keys by key version (epoch) and voter ID, each wrapped with that voter's seal key.
    pub epochs: BTreeMap<u32, BTreeMap<u64, Bytes>>,
    /// The version of the data key that encrypts new secrets.
    pub epoch: u32,
    /// The previous CAs, while their certificates are still accepted.
    pub former: Option<PreviousCas>,
}

/// The CAs from before a rotation. Machines and users may still trust only these.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PreviousCas {
    /// When the CAs were replaced, in Unix milliseconds.
    pub since_ms: u64,
    /// The previous root CA certificate, as DER.
    pub root: Bytes,
    /// The previous intermediate CA certificates by role, as DER.
    pub intermediates: BTreeMap<String, Bytes>,
    /// The cross-certificates, as DER, that the previous root issued for the new server CA and the
    /// new root's key. Servers present them to clients.
    pub crossing: Vec<Bytes>,
}

/// Evidence that the servers' data was rolled back to an earlier state.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Rollback {
    /// When a machine last showed that the servers' data was rolled back, in Unix milliseconds.
    pub proved_ms: u64,
    /// The keys of the machines that showed that the servers' data was rolled back. The fleet
    /// issued certificates for these keys but has no record of doing so.
    pub keys: BTreeSet<Digest>,
}

impl State {
    /// Returns the nodes whose certificates were issued by the previous CA, during a rotation.
    pub fn nodes_on_previous_ca(&self) -> impl Iterator<Item = &Node> {
        let former = self.fleet.as_ref().and_then(|fleet| fleet.former.as_ref()?.intermediates.get("node"));
        let issuer = |node: &Node| node.identity.certificate.as_ref().and_then(|issued| issued.chain.get(1).cloned());
        self.nodes.values().filter(move |node| former.is_some() && issuer(node).as_ref() == former)
    }
}
