//! Gives the data keys, which encrypt the fleet's secrets, to a server that is being promoted to
//! voter. The keys are encrypted with that server's public key.

use std::collections::BTreeMap;

use anyhow::Context as _;
use muster_secrets::seal::{DataKey, StoredDataKey, WrapContext, seal_for_voter};
use muster_state::{Bytes, Refusal, command::DistributeDataKeys};
use muster_trust::sealing::SealingPublicKey;

use crate::context::{OperationError, Server};

/// Encrypts all data keys with the public key of server `to`, and commits them to the Raft log. The
/// state machine accepts them only for a server that is being promoted to voter.
///
/// # Errors
/// Returns [`OperationError::NotAVoter`] if this server has no data keys.
pub async fn run(server: &Server, to: u64) -> Result<(), OperationError> {
    let keys = server.keys()?;
    let recipient = recipient(server, to)?;
    let mut sealed = BTreeMap::new();
    for epoch in keys.sealer.epochs() {
        let key = keys.sealer.data_key(epoch).context("this server is missing one version of the data key")?;
        sealed.insert(epoch, recipient.seal(server.fleet.as_str(), key)?);
    }
    server.store.propose(DistributeDataKeys { server: to, keys: sealed }).await?;
    Ok(())
}

/// A server that receives data keys, encrypted with its public key.
pub(crate) struct Recipient {
    name: String,
    sealing_key: SealingPublicKey,
}

/// Looks up the public key with which data keys are encrypted for server `id`.
pub(crate) fn recipient(server: &Server, id: u64) -> Result<Recipient, OperationError> {
    let known = server.store.read(|state| state.servers.get(&id).map(|record| record.sealing_key.clone()));
    let Some(sealing_key) = known else { return Err(OperationError::Propose(Refusal::not_found("server", id).into())) };
    let sealing_key = SealingPublicKey::from_bytes(&sealing_key.0)
        .map_err(|_| OperationError::FailedPrecondition(format!("server {id} has not reported its sealing key yet")))?;
    Ok(Recipient { name: id.to_string(), sealing_key })
}

impl Recipient {
    /// Encrypts the data key `key` with this recipient's public key, and returns it in the format
    /// that the replicated state stores.
    pub(crate) fn seal(&self, fleet: &str, key: &DataKey) -> Result<Bytes, OperationError> {
        let context = WrapContext { fleet, server: &self.name };
        let sealed = seal_for_voter(key, &context, &self.sealing_key).map_err(anyhow::Error::from)?;
        Ok(Bytes(StoredDataKey::HandedOver(sealed).to_bytes()))
    }
}
