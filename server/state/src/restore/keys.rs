//! Replaces stale keys in a restore (docs/reference/ca-rotation.md).
//!
//! A later rotation has retired the keys in the records, so no API server may start with them. The restore's
//! target stages new keys, and the cluster's record gets them once every old control plane has stopped. The other
//! nodes then catch up, as after any pass that they have missed.

use std::collections::BTreeMap;

use muster_model::ca_rotation::SigningKey;
use serde::{Deserialize, Serialize};

use super::record::PendingKeys;
use crate::{
    ca_rotation::record::{KeyPair, RotationPass},
    record::{Cluster, Restore, RestoreKeys, RestoreStage, SealedSecret},
};

/// The keys that a server has generated for a restore.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NewKeys {
    /// A new version of each key that Muster can rotate.
    pub pairs: BTreeMap<SigningKey, KeyPair>,
    /// The new kubeadm certificate key, sealed.
    pub certificate_key: SealedSecret,
}

impl Restore {
    /// Checks whether the target may have staged the keys of the cluster's record, and has not started with them.
    pub(super) fn has_staged_old_keys(&self) -> bool {
        self.stage < RestoreStage::Start && !matches!(self.keys, RestoreKeys::Pending(_))
    }

    pub(super) fn discard_pending_keys(&mut self) {
        if matches!(self.keys, RestoreKeys::Pending(_)) {
            self.keys = RestoreKeys::Kept;
        }
    }
}

impl Cluster {
    /// Returns the keys that the running restore has yet to give the cluster, if any.
    pub(crate) fn pending_restore_keys(&self) -> Option<&PendingKeys> {
        match &self.restore.as_ref()?.keys {
            RestoreKeys::Pending(keys) => Some(keys),
            RestoreKeys::Kept | RestoreKeys::Replaced => None,
        }
    }

    /// Checks whether the running or last restore has replaced the cluster's keys.
    pub fn has_keys_from_restore(&self) -> bool {
        self.restore.as_ref().is_some_and(|restore| restore.keys == RestoreKeys::Replaced)
    }

    /// Returns a copy of the record with the keys that the restored control plane starts with.
    #[must_use]
    pub fn with_restore_keys(&self) -> Box<Self> {
        let mut copy = Box::new(self.clone());
        copy.use_pending_restore_keys(self.pki.tokens_from_ms);
        copy
    }

    /// Makes the restore's pending keys the only ones, if it has any. Bootstrap tokens from before `wall_ms` end.
    pub(crate) fn use_pending_restore_keys(&mut self, wall_ms: u64) {
        let Some(PendingKeys { pairs, lost_pins }) = self.pending_restore_keys().cloned() else { return };
        let Some(restore) = &mut self.restore else { return };
        restore.keys = RestoreKeys::Replaced;
        // The revision must be the same when the target stages the keys and when it starts.
        let revision = restore.target.id;
        self.pki.retired.extend(lost_pins);
        // The pending keys may be the exposed ones.
        let exposed_by = self.pki.exposed_by.take();
        self.begin_rotation(pairs, String::new(), RotationPass::Replace, wall_ms);
        // This records a compromise. Each node has had to renew its own keys for it since the restore began,
        // the target before it could stage the new ones (`State::forced_renewals_left`).
        self.enter_rotation_pass(RotationPass::Replace, revision);
        (self.pki.rotation, self.pki.exposed_by) = (None, exposed_by);
    }
}
