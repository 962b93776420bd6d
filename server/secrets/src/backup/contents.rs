//! The parsed contents of a backup.

use std::io::{self, BufRead as _, BufReader};

use serde::de::DeserializeOwned;
use sha2::{Digest as _, Sha256};
use zeroize::Zeroizing;

use super::{BackupError, EmbeddedFile, Head};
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
    pub audit: EmbeddedFile,
    /// The etcd snapshots in the backup file.
    pub snapshots: Vec<EmbeddedFile>,
}

impl EmbeddedFile {
    /// Parses the audit log, and passes its records to `store`, a page at a time.
    ///
    /// # Errors
    /// Returns the error of `store`, or an error if a record is malformed or the backup file has changed
    /// since it was verified.
    pub fn read_audit_records<T: DeserializeOwned>(
        &self,
        mut store: impl FnMut(&[T]) -> io::Result<()>,
    ) -> io::Result<()> {
        const PAGE: usize = 4_096;
        self.read_with(|log| {
            let (mut page, mut hash) = (Vec::new(), Sha256::new());
            for line in BufReader::new(log).split(b'\n') {
                let line = line?;
                hash.update(&line);
                hash.update(b"\n");
                page.push(serde_json::from_slice(&line)?);
                if page.len() == PAGE {
                    store(&std::mem::take(&mut page))?;
                }
            }
            if hash.finalize()[..] != self.sha256.0 {
                return Err(io::Error::other("the audit log does not match the backup's manifest"));
            }
            store(&page)
        })
    }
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
