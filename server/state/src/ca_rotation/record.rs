//! The records of a cluster's CA rotations.

use std::collections::{BTreeMap, BTreeSet};

use muster_model::ca_rotation::{Revisions, SigningKey};
use serde::{Deserialize, Serialize};

use crate::{
    NodeName,
    record::{CaCertificate, SealedSecret},
};

/// The history of a cluster's signing keys. The cluster's own record holds the current bundles and signers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Pki {
    /// The version that nodes must load.
    pub revisions: Revisions,
    /// The keys that any rotation has included.
    pub rotated: BTreeSet<SigningKey>,
    /// The pins of the CAs that are no longer trusted, oldest first.
    pub retired: Vec<String>,
    /// When the last rotation of the cluster CA began, in Unix milliseconds. Older bootstrap tokens are deleted.
    pub tokens_from_ms: u64,
    /// The revision at which keys were last replaced without an overlap, or 0. Each node must replace its own
    /// keys after that before it gets secrets.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub compromised: u64,
    /// A node whose copy may have received the current keys, or a certificate from them.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub exposed_by: Option<NodeName>,
    /// The unfinished rotation, if any. It outlasts the rollouts that apply its passes.
    pub rotation: Option<Rotation>,
}

/// An unfinished rotation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Rotation {
    /// The current pass.
    pub pass: RotationPass,
    /// Whether the cluster has shown the result of `pass`.
    pub is_verified: bool,
    /// Whether the rotation is returning to the keys that it began with.
    pub is_undone: bool,
    /// The keys that the rotation replaces.
    pub keys: BTreeMap<SigningKey, Slots>,
    /// The new cluster CA, signed by the old one, as PEM. Empty if there is none.
    pub cross_signed: String,
}

/// The two versions of a signing key during a rotation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Slots {
    /// The public part of the version that signs.
    pub active: CaCertificate,
    /// The other version. After it is distrusted, the leader uses it to prove that the cluster refuses it.
    pub standby: KeyPair,
}

/// One version of a signing key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct KeyPair {
    /// The CA certificate. For the service account key, only `pem` is set, and holds the public key.
    pub public: CaCertificate,
    /// The private key, sealed under its file name.
    pub private: SealedSecret,
}

/// A change of the signing keys that every node must load before the next one begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, strum::Display)]
#[strum(serialize_all = "lowercase")]
pub enum RotationPass {
    /// The standby keys become trusted.
    Trust,
    /// The active and standby keys swap, and all credentials are issued again.
    Reissue,
    /// The standby keys are no longer trusted.
    Distrust,
    /// New keys replace the old ones without an overlap.
    Replace,
}

/// What one rollout does of a rotation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RotationOptions {
    /// The last pass that a user has confirmed. Each pass begins only once the one before it is verified.
    pub until: RotationPass,
    /// Whether the leader restarts the Pods that may trust only the old cluster CA.
    pub restarts_pods: bool,
    /// The Nodes that, as a user has confirmed, may lack the new keys when the old ones are distrusted.
    pub stranded: BTreeSet<NodeName>,
}

impl RotationPass {
    /// Checks whether the pass ends the trust in the standby keys, and so cannot be undone.
    pub const fn is_final(self) -> bool {
        matches!(self, Self::Distrust | Self::Replace)
    }
}
