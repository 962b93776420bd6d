//! Rotates the data key, after a server was removed or at an administrator's request. New secrets
//! use the new key; existing ones are re-encrypted separately.

pub mod distribute;
pub mod reseal;

use std::collections::BTreeMap;

use muster_secrets::seal::DataKey;
use muster_state::{Request, command::StartEpoch};

use crate::context::{OperationError, Server};
use distribute::{Recipient, recipient};

/// Rotates the data key, which encrypts the fleet's secrets, and returns the new key's version. The
/// new key is encrypted for each voter and committed through Raft. Passing `request` makes retries
/// idempotent.
///
/// # Errors
/// Returns [`OperationError::NotAVoter`] if this server has no data keys, and
/// [`OperationError::FailedPrecondition`] if it is being removed. Also fails if the set of voters
/// changes concurrently, in which case the call can be retried.
pub async fn run(server: &Server, request: Option<Request>) -> Result<u32, OperationError> {
    server.keys()?;
    let (present, holders) =
        server.store.read(|state| (state.fleet.as_ref().map_or(0, |fleet| fleet.epoch), state.epoch_holders()));
    // The server that generates the key has seen it, so it must be a holder. If it is removed after
    // this check, the command is refused because the holders have changed.
    if !holders.contains(&server.store.status().id) {
        let why = "this server is losing access to the data keys; rotate the data key on another voter";
        return Err(OperationError::FailedPrecondition(why.into()));
    }
    let epoch = present
        .checked_add(1)
        .ok_or_else(|| OperationError::FailedPrecondition("the data key epoch counter has overflowed".into()))?;
    let key = DataKey::generate(epoch).map_err(anyhow::Error::from)?;
    let seal =
        |id: u64| recipient(server, id).and_then(|to: Recipient| Ok((id, to.seal(server.fleet.as_str(), &key)?)));
    let keys = holders.into_iter().map(seal).collect::<Result<BTreeMap<_, _>, _>>()?;
    let start = StartEpoch { epoch, keys };
    match request {
        Some(request) => server.store.propose_for(request, start).await?,
        None => server.store.propose(start).await?,
    }
    // After a retry, the current epoch may be lower than the one just generated.
    Ok(server.store.read(|state| state.fleet.as_ref().map_or(epoch, |fleet| fleet.epoch)))
}
