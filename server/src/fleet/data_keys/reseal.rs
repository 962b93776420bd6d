//! Re-encrypts secrets from older data keys to the current one. Each plaintext exists only briefly,
//! in this process's memory.

use anyhow::Context as _;
use muster_secrets::seal::{SECRET_BYTES_MAX, StoredDataKey, WrapContext};
use muster_state::{
    Bytes, Digest, SecretName, State,
    command::{ReplaceDataKeyCopies, ResealSecrets, Resealed},
    limits,
    record::SealedSecret,
};
use sha2::{Digest as _, Sha256};

use crate::context::{OperationError, Server, sealed_secret::Secret};

/// Re-encrypts secrets until none is sealed with an older data key. A secret that changes
/// concurrently is skipped and checked again.
///
/// # Errors
/// Returns [`OperationError::NotAVoter`] if this server has no data keys, and
/// [`OperationError::FailedPrecondition`] if it has not loaded the current one yet.
pub async fn run(server: &Server) -> Result<(), OperationError> {
    loop {
        let (epoch, old) = server
            .store
            .read(|state| (state.fleet.as_ref().map_or(0, |fleet| fleet.epoch), stale_secrets_batch(state)));
        if old.is_empty() {
            return Ok(());
        }
        let keys = server.keys()?;
        if keys.sealer.epoch() != epoch {
            return Err(OperationError::FailedPrecondition(format!(
                "data key {epoch} is not loaded on this server yet"
            )));
        }
        let mut secrets = Vec::with_capacity(old.len());
        for (name, present) in old {
            let plain = Secret::from(&name).open(&keys.sealer, &present)?;
            let secret = Secret::from(&name).seal(&keys.sealer, present.revision, &plain)?;
            let seen = Digest(Sha256::digest(&present.sealed.bytes.0).into());
            secrets.push(Resealed { name, seen, secret });
        }
        server.store.propose(ResealSecrets { secrets }).await?;
    }
}

/// Returns the next secrets to re-encrypt after a data key rotation. Returns only as many as fit in
/// one Raft log entry.
fn stale_secrets_batch(state: &State) -> Vec<(SecretName, SealedSecret)> {
    let present = state.fleet.as_ref().map_or(0, |fleet| fleet.epoch);
    let old = state.secrets().filter(|(_, secret)| secret.sealed.epoch < present);
    let (mut batch, mut bytes) = (Vec::new(), 0);
    for (name, secret) in old.take(limits::RESEALED_MAX) {
        bytes += secret.sealed.bytes.0.len();
        if bytes > SECRET_BYTES_MAX && !batch.is_empty() {
            break;
        }
        batch.push((name, secret.clone()));
    }
    batch
}

/// Re-encrypts this server's copies of the data keys after its seal key (key-encryption key) was
/// rotated. Returns `true` once no copy needs the previous seal key.
///
/// # Errors
/// Returns an error if the Raft proposal fails, for example because the data key was rotated
/// concurrently. The call can be retried.
pub async fn replace_copies(server: &Server) -> Result<bool, OperationError> {
    let own = server.keyring.own();
    let Some(fleet) = server.store.read(|state| state.fleet.clone()) else { return Ok(false) };
    let name = server.id.to_string();
    let context = WrapContext { fleet: fleet.id.as_str(), server: &name };
    let (mut keys, mut changed) = (std::collections::BTreeMap::new(), false);
    for (epoch, copies) in &fleet.epochs {
        // Only voters have copies.
        let Some(bytes) = copies.get(&server.id) else { return Ok(true) };
        let stored = StoredDataKey::from_bytes(&bytes.0).map_err(anyhow::Error::from)?;
        let copy = if stored.needs_previous_seal_key(own, &context, *epoch) {
            let key = stored.open(own, &context, *epoch).context("decrypting a data key with the previous seal key")?;
            changed = true;
            Bytes(StoredDataKey::Wrapped(key.wrap(&own.seal, &context).map_err(anyhow::Error::from)?).to_bytes())
        } else {
            bytes.clone()
        };
        keys.insert(*epoch, copy);
    }
    if changed {
        server.store.propose(ReplaceDataKeyCopies { server: server.id, keys }).await?;
    }
    Ok(true)
}
