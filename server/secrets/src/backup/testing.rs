//! Small backups for use in tests.

use muster_state::fixture::mk_state;
use muster_trust::sealing::SealingPublicKey;

use super::archive::{Archive, CHUNK_BYTES, Head};
use crate::seal::DataKey;

/// The creation time of test backups, in milliseconds since the Unix epoch.
pub const MADE_MS: u64 = 1_795_305_600_000;

/// Returns the metadata of a test backup.
#[must_use]
pub fn mk_head() -> Head {
    Head { fleet: "fleet".into(), made_ms: MADE_MS, index: 42, version: "0.1.0".into() }
}

/// Returns a state snapshot that fills approximately `chunks` archive chunks.
#[must_use]
pub fn mk_snapshot(chunks: usize) -> Vec<u8> {
    let mut state = mk_state();
    let certificate = &mut state.clusters.values_mut().next().unwrap().certificates[0];
    certificate.pem = "x".repeat(chunks.saturating_sub(1) * CHUNK_BYTES);
    state.to_snapshot().unwrap()
}

/// Returns a test archive of approximately `chunks` chunks, sealed to the public key `to`.
pub fn mk_archive(to: &SealingPublicKey, chunks: usize) -> Archive {
    let keys = [DataKey::from_bytes(1, &[7; 32]).unwrap()];
    Archive::new(to, &mk_head(), &keys, &mk_snapshot(chunks), &[]).unwrap()
}
