//! The parsed contents of a backup.

use zeroize::Zeroizing;

use super::{BackupError, EmbeddedEtcdSnapshot, Head};
use crate::seal::DataKey;

/// The number of objects in a backup, by kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Counts {
    /// The number of clusters.
    pub clusters: usize,
    /// The number of nodes.
    pub nodes: usize,
    /// The number of sealed secrets.
    pub secrets: usize,
    /// The number of etcd snapshots that belong to a cluster in the backup.
    pub snapshots: usize,
}

/// The decrypted contents of a backup. Only the server can decode its state and audit log.
pub struct RawContents<'a> {
    /// The metadata from the manifest.
    pub head: Head,
    /// The fleet's data keys.
    pub keys: Vec<DataKey>,
    /// The fleet's replicated state, serialized as a Raft snapshot.
    pub state: &'a [u8],
    /// The audit log, one line per record.
    pub audit: &'a [u8],
    /// The etcd snapshots in the backup file.
    pub snapshots: Vec<EmbeddedEtcdSnapshot>,
}

/// Parses data keys from lines of the form `EPOCH HEXADECIMAL-KEY`, where the epoch is the key's
/// version number.
pub(super) fn parse_data_keys(text: &[u8]) -> Result<Vec<DataKey>, BackupError> {
    let parse = |line: &str| {
        let ((epoch, digits), mut key) = (line.split_once(' ')?, Zeroizing::new([0; 32]));
        hex::decode_to_slice(digits, key.as_mut_slice()).ok()?;
        DataKey::from_bytes(epoch.parse().ok()?, key.as_slice())
    };
    let keys: Option<Vec<DataKey>> = std::str::from_utf8(text).ok().and_then(|text| text.lines().map(parse).collect());
    keys.ok_or_else(|| BackupError::Contents("the data keys are malformed".into()))
}
