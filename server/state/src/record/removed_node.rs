//! Machines that an operator has taken out or kept out.

use serde::{Deserialize, Serialize};

use crate::{ClusterId, Digest, NodeName, facts::Facts};

/// A machine that was removed or denied: no token of a pool lets it in again, and nobody renews its
/// kubelet's certificate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RemovedNode {
    /// What it was called, or its id.
    pub label: String,
    /// Milliseconds since 1970.
    pub removed_ms: u64,
    /// Why, in words.
    pub reason: String,
    /// SHA-256 of the SPKI of each key that it had.
    pub keys: Vec<Digest>,
    /// The marks of its hardware, and nothing else that it claimed.
    pub hardware: Facts,
    /// Its name in a cluster, until another machine takes it.
    pub name: Option<(ClusterId, NodeName)>,
    /// Its whole record, as long as its removal can be taken back.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub record: Option<Box<super::Node>>,
}
