//! Converts a backup into the state of a new fleet with a new ID. The caller supplies the new keys
//! and certificates.
//!
//! A backup may be missing later revocations, so its tokens and node keys are no longer trusted.
//! Records that deny access are kept.

use std::collections::BTreeMap;

use super::secrets::SecretName;
use crate::{
    Bytes, FleetId, Phase,
    message::{Message, msg},
    record::{Node, SealedSecret},
};

/// The identity and keys of the fleet that a backup is restored into.
#[derive(Clone, Debug)]
pub struct NewFleet {
    /// The new fleet ID.
    pub fleet: FleetId,
    /// The new intermediate CA certificates by role, as DER. They are signed by the old fleet's
    /// root CA, which is kept.
    pub intermediates: BTreeMap<String, Bytes>,
    /// The sealed private keys of the intermediate CAs and the root CA.
    pub keys: BTreeMap<String, SealedSecret>,
    /// The version of the new data key, which must be higher than all data key versions of the old
    /// fleet.
    pub epoch: u32,
    /// The new data key, wrapped for each voter.
    pub wrapped: BTreeMap<u64, Bytes>,
    /// The current time, in Unix milliseconds.
    pub now_ms: u64,
}

/// An error that prevents restoring a state as a new fleet.
#[derive(Debug, thiserror::Error)]
pub enum RestoreError<E> {
    /// The state contains no fleet.
    #[error("the state to restore contains no fleet")]
    NotInitialised,
    /// The old fleet already used the version chosen for the new data key, so the two keys could be
    /// confused.
    #[error("the new fleet cannot use data key version {0}: the fleet that was backed up already used that version")]
    EpochTaken(u32),
    /// A secret could not be re-encrypted.
    #[error("{0}: {1}")]
    Reseal(SecretName, E),
}

impl Node {
    /// Checks whether the node has an identity key that this fleet has verified. This is `false`
    /// after a restore, until the machine has enrolled again and a user has approved it.
    pub fn has_verified_key(&self) -> bool {
        self.identity.generation > 0
    }

    /// Returns the phase and message of a node that has no verified key.
    pub(crate) fn unverified_phase(&self) -> (Phase, Message) {
        let text = msg::record_from_backup();
        (Phase::PendingApproval, text)
    }
}
