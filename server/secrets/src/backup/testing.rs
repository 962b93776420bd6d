//! Small backups for use in tests.

use std::sync::LazyLock;

use muster_trust::Pin;
use rcgen::{KeyPair, PublicKeyData as _};

use super::stream::CHUNK_BYTES;
use super::{Archive, ArchiveInput, Head, Recipient};
use crate::seal::DataKey;

static ROOT_KEY: LazyLock<KeyPair> = LazyLock::new(|| KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap());
static DATA_KEY: LazyLock<DataKey> = LazyLock::new(|| DataKey::from_bytes(1, &[7; 32]).unwrap());

/// The creation time of test backups, in milliseconds since the Unix epoch.
pub const CREATED_MS: u64 = 1_795_305_600_000;

/// Returns the metadata of a test backup.
#[must_use]
pub fn mk_head() -> Head {
    Head { fleet: "fleet".into(), created_ms: CREATED_MS, index: 42, version: "0.1.0".into() }
}

/// Returns JSON that stands in for a state snapshot, and fills approximately `chunks` age chunks.
#[must_use]
pub fn mk_snapshot(chunks: usize) -> Vec<u8> {
    let padding = "x".repeat(4_096 + chunks.saturating_sub(1) * CHUNK_BYTES);
    format!(r#"{{"epochs":[1],"clusters":"{padding}"}}"#).into_bytes()
}

/// Returns the pin of the key that signs test backups.
#[must_use]
pub fn root_pin() -> Pin {
    Pin::from_spki(&ROOT_KEY.subject_public_key_info())
}

/// Returns the input for a test backup of `state`, without etcd snapshots.
#[must_use]
pub fn archive_input(state: &[u8]) -> ArchiveInput<'_> {
    let root_key = ROOT_KEY.serialize_der().into();
    ArchiveInput {
        head: mk_head(),
        root_key,
        data_keys: vec![&DATA_KEY],
        state,
        audit: Box::new(|| Box::new(std::iter::empty())),
        snapshots: Vec::new(),
    }
}

/// Returns a backup file that is encrypted to `recipient` and has the given etcd snapshots.
#[must_use]
pub fn backup_bytes(recipient: &Recipient, input: ArchiveInput<'_>, snapshots: &[&[u8]]) -> Vec<u8> {
    let mut bytes = Vec::new();
    Archive::new(recipient, input).unwrap().write_to(&mut bytes, snapshots.iter().copied().map(Ok)).unwrap();
    bytes
}
