//! Device keys: machine keys in a TPM or in firmware, which survive a power loss.

use serde::{Deserialize, Serialize};

use crate::record::{Identity, Node};
use crate::{Digest, is_default};

/// A device key (a machine's key in a TPM or in firmware) that the machine has just proved it
/// holds, with a signature that a voter has verified.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct VerifiedDeviceKey {
    /// The SHA-256 of the key's SPKI.
    pub key: Digest,
    /// Whether the machine reports that the key is stored in firmware variables instead of a TPM.
    #[serde(default, skip_serializing_if = "is_default")]
    pub in_firmware: bool,
}

/// A device key that is bound to a worker, or that a pending machine has proved it holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DeviceKey {
    /// The key, as verified when it was bound to the node.
    pub proved: VerifiedDeviceKey,
    /// Whether a second machine has proved that it holds the key. A copied key no longer admits any
    /// machine.
    #[serde(default, skip_serializing_if = "is_default")]
    pub copied: bool,
    /// When the machine re-enrolled with this key, in Unix milliseconds. `None` once the node is
    /// Ready again.
    #[serde(default, skip_serializing_if = "is_default")]
    pub returning_since_ms: Option<u64>,
}

impl From<VerifiedDeviceKey> for DeviceKey {
    fn from(proved: VerifiedDeviceKey) -> Self {
        Self { proved, copied: false, returning_since_ms: None }
    }
}

impl Identity {
    /// Checks whether the node has an unexpired certificate for `key`, which must be its current or
    /// its next identity key.
    pub(crate) fn has_certificate_for(&self, key: &Digest, now_ms: u64) -> bool {
        let next = self.next.as_ref().filter(|next| next.key == *key);
        let certificate = next.map_or(&self.certificate, |next| &next.certificate);
        certificate.as_ref().is_some_and(|issued| now_ms < issued.not_after_ms)
    }
}

impl Node {
    /// Checks whether the machine has re-enrolled with its device key and is not Ready again yet.
    pub fn is_returning(&self) -> bool {
        self.returning_since_ms().is_some()
    }

    /// Completes a node's re-enrolment once the node is Ready. Schedules a drift check of its
    /// labels, because its Node object may have been recreated.
    pub(crate) fn end_return(&mut self, now_ms: u64) {
        if self.identity.device_key.as_mut().and_then(|device| device.returning_since_ms.take()).is_some() {
            self.drift.settings.changed_ms = now_ms;
        }
    }

    pub(crate) fn returning_since_ms(&self) -> Option<u64> {
        self.identity.device_key?.returning_since_ms
    }
}
