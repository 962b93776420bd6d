//! Builds a fleet's state from a backup. The restored fleet keeps its root CA, but gets a new ID
//! and a new data key.

mod contents;

use std::collections::BTreeMap;

use anyhow::Context as _;
use muster_secrets::pki::{CertificateAuthority, FleetPki};
use muster_secrets::seal::{DataKey, SealKey, Sealer, SecretBytes, StoredDataKey, WrapContext};
use muster_state::{Bytes, FleetId, NewFleet, SecretName, State, record::SealedSecret};
use rustls_pki_types::CertificateDer;

use crate::context::sealed_secret::Secret;
pub use contents::Contents;

/// A fleet restored from a backup, ready to start.
#[derive(Debug)]
pub struct Restored {
    /// The initial state of the fleet's first server.
    pub state: State,
    /// The restored fleet's new ID.
    pub fleet: FleetId,
    /// The ID of the fleet that was backed up.
    pub old_fleet: String,
    /// The root CA pin, which machines are given in the `muster.ca` kernel argument. A restore does
    /// not change it.
    pub pin: String,
}

/// Builds a new fleet from a backup's contents. `seal_key` and `server` are the seal key and ID of
/// its first server.
///
/// # Errors
/// Returns an error if a secret cannot be decrypted with the backup's keys, or the root CA has
/// expired.
pub fn build(contents: Contents, seal_key: &SealKey, server: u64, now_ms: u64) -> anyhow::Result<Restored> {
    let Contents { head, keys, state, audit: _, snapshots: _ } = contents;
    let fleet = FleetId(uuid::Uuid::new_v4().to_string());
    // Higher than every epoch of the old fleet, so that their keys cannot be confused.
    let epoch = keys.iter().map(DataKey::epoch).max().context("the backup has no data key")? + 1;
    let old = Sealer::new(&head.fleet, keys)?;
    let data_key = DataKey::generate(epoch)?;
    let name = server.to_string();
    let wrapped = data_key.wrap(seal_key, &WrapContext { fleet: fleet.as_str(), server: &name })?;
    let new = Sealer::new(fleet.as_str(), [data_key])?;
    let (pki, root_key) = cas(&state, &old, &fleet, now_ms)?;
    let (intermediates, keys) = super::create::stored(&pki, &root_key, &new, |_| 1)?;
    let new_fleet = NewFleet {
        fleet: fleet.clone(),
        intermediates,
        keys,
        epoch,
        wrapped: BTreeMap::from([(server, Bytes(StoredDataKey::Wrapped(wrapped).to_bytes()))]),
        now_ms,
    };
    let reseal = |name: &SecretName, secret: &SealedSecret| {
        let plain = Secret::from(name).open(&old, secret)?;
        Secret::from(name).seal(&new, secret.revision, &plain)
    };
    let state = state.restore_as_new(new_fleet, reseal)?;
    Ok(Restored { state, fleet, old_fleet: head.fleet, pin: pki.anchors()?.pin().to_string() })
}

/// Issues new intermediate CAs under the backup's root CA, and returns them with the root's key.
fn cas(state: &State, old: &Sealer, id: &FleetId, now_ms: u64) -> anyhow::Result<(FleetPki, SecretBytes)> {
    let fleet = state.fleet.as_ref().context("the backup contains no fleet")?;
    let sealed = fleet.keys.get("root").context("the backup has no root CA key")?;
    let root_key = SecretBytes::from(Secret::FleetKey("root").open(old, sealed)?);
    let root = CertificateAuthority::from_parts(CertificateDer::from(fleet.root.0.clone()), &root_key)?;
    Ok((FleetPki::with_existing_root(&root, id.as_str(), now_ms)?, root_key))
}

#[cfg(test)]
pub(crate) mod tests;
