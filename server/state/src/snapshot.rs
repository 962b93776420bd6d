//! The state's encoding in a Raft snapshot: the active version, then the state as canonical JSON.
//! The format is frozen, so servers of different releases write the same bytes and can read each
//! other's snapshots.

use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::{
    State,
    planted::{Bug, is_planted},
    version::{UnsupportedVersion, Version},
};

#[derive(Serialize)]
struct Out<'a> {
    version: Version,
    state: &'a State,
}

#[derive(Deserialize)]
struct Head {
    version: Version,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct In {
    #[serde(rename = "version")]
    _version: Version,
    state: State,
}

/// An error from encoding or decoding a snapshot.
#[derive(Debug, Error)]
pub enum SnapshotError {
    /// The snapshot was written by a newer binary.
    #[error(transparent)]
    Version(#[from] UnsupportedVersion),
    /// The data is corrupt, or is not a snapshot.
    #[error("the Raft snapshot can't be read: {0}")]
    Damaged(String),
}

impl State {
    /// Serialises the whole state. Equal states produce equal bytes.
    pub fn to_snapshot(&self) -> Result<Vec<u8>, SnapshotError> {
        // A growing buffer would hold over twice the snapshot's size in memory. Unused capacity holds none.
        let mut bytes =
            Vec::with_capacity(usize::try_from(self.estimated_bytes().saturating_mul(2)).unwrap_or_default());
        serde_json::to_writer(&mut bytes, &Out { version: self.version, state: self })
            .map_err(|err| SnapshotError::Damaged(err.to_string()))?;
        Ok(bytes)
    }

    /// Deserialises a state from a snapshot and rebuilds its indexes.
    pub fn from_snapshot(bytes: &[u8]) -> Result<Self, SnapshotError> {
        let damaged = |err: serde_json::Error| SnapshotError::Damaged(err.to_string());
        // Log entries are also decoded from text, so both use the same instances of the decoders.
        let text = std::str::from_utf8(bytes).map_err(|err| SnapshotError::Damaged(err.to_string()))?;
        let Head { version } = serde_json::from_str(text).map_err(damaged)?;
        version.check()?;
        let In { mut state, .. } = serde_json::from_str(text).map_err(damaged)?;
        if is_planted(Bug::RepliesNotInSnapshot) {
            state.replies.clear();
        }
        state.version = version;
        state.reindex();
        Ok(state)
    }
}
