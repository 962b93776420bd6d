//! Creates a fleet when its first server starts. Generates the CAs and the first data key, and
//! encrypts all keys before they are written to the Raft log.

use std::collections::BTreeMap;

use muster_secrets::pki::FleetPki;
use muster_secrets::seal::{DataKey, SealKey, Sealer, SecretBytes, StoredDataKey, WrapContext};
use muster_state::record::SealedSecret;
use muster_state::{Bytes, FleetId, command::CreateFleet, version};
use muster_trust::Role;

use crate::context::sealed_secret::Secret;

/// The version number (epoch) of the fleet's first data key.
const FIRST_EPOCH: u32 = 1;

/// Builds the command that creates a fleet whose first server is `server_id`, with the data key
/// wrapped by `seal_key`. The fleet exists once the command is committed.
///
/// # Errors
/// Returns an error if the random number generator fails.
pub fn build(seal_key: &SealKey, server_id: u64, now_ms: u64) -> anyhow::Result<CreateFleet> {
    let id = FleetId(uuid::Uuid::new_v4().to_string());
    let data_key = DataKey::generate(FIRST_EPOCH)?;
    let server = server_id.to_string();
    let wrapped = data_key.wrap(seal_key, &WrapContext { fleet: id.as_str(), server: &server })?;
    let sealer = Sealer::new(id.as_str(), vec![data_key])?;
    let generated = FleetPki::generate(id.as_str(), now_ms)?;
    let (intermediates, keys) = stored(&generated.pki, &generated.root_key, &sealer, |_| 1)?;
    let root = Bytes(generated.pki.root().to_vec());
    let wrapped = BTreeMap::from([(server_id, Bytes(StoredDataKey::Wrapped(wrapped).to_bytes()))]);
    Ok(CreateFleet { id, version: version::newest(), root, intermediates, keys, wrapped })
}

/// Converts the fleet's CAs to their stored form. Returns two maps keyed by CA role: the
/// intermediate certificates, and the encrypted private keys. `revision` returns the revision
/// number under which to store a role's key.
pub(crate) fn stored(
    pki: &FleetPki,
    root_key: &SecretBytes,
    sealer: &Sealer,
    revision: impl Fn(&str) -> u64,
) -> anyhow::Result<(BTreeMap<String, Bytes>, BTreeMap<String, SealedSecret>)> {
    let seal = |role: &str, key: &SecretBytes| Secret::FleetKey(role).seal(sealer, revision(role), key.expose());
    let mut keys = BTreeMap::from([("root".to_owned(), seal("root", root_key)?)]);
    let mut intermediates = BTreeMap::new();
    for role in Role::ALL {
        let ca = pki.ca(role);
        keys.insert(role.to_string(), seal(role.as_str(), &ca.key())?);
        intermediates.insert(role.to_string(), Bytes(ca.certificate().to_vec()));
    }
    Ok((intermediates, keys))
}
