//! The parsed contents of a backup.

use std::fmt;
use std::io::{self, BufRead as _, BufReader};

use muster_state::{State, record::AuditRecord};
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

/// The decrypted contents of a backup.
#[derive(Debug)]
pub struct Contents {
    /// The metadata from the manifest.
    pub head: Head,
    /// The fleet's data keys.
    pub keys: Vec<DataKey>,
    /// The fleet's replicated state. The secrets in it are still encrypted with the data keys.
    pub state: State,
    /// The audit log, from the first record to the last one that the server had at backup time.
    pub audit: EmbeddedFile,
    /// The etcd snapshots in the backup file.
    pub snapshots: Vec<EmbeddedFile>,
}

impl Contents {
    pub(super) fn parse(
        head: Head,
        data_keys: &[u8],
        state: &[u8],
        audit: EmbeddedFile,
        snapshots: Vec<EmbeddedFile>,
    ) -> Result<Self, BackupError> {
        let wrong = |error: &dyn fmt::Display| BackupError::Contents(error.to_string());
        let keys = parse_data_keys(data_keys).ok_or_else(|| wrong(&"the data keys are malformed"))?;
        let state = State::from_snapshot(state).map_err(|error| wrong(&error))?;
        audit.read_audit_records(|_| Ok(())).map_err(|error| wrong(&error))?;
        let contents = Self { head, keys, state, audit, snapshots };
        contents.check().map(|()| contents)
    }

    /// Counts the clusters, nodes, secrets and etcd snapshots in the backup.
    pub fn counts(&self) -> Counts {
        let State { clusters, nodes, .. } = &self.state;
        let known = clusters.values().flat_map(|cluster| &cluster.snapshots.kept);
        let snapshots = known.filter(|known| self.snapshots.iter().any(|it| it.sha256 == known.content.sha256)).count();
        Counts { clusters: clusters.len(), nodes: nodes.len(), secrets: self.state.secrets().count(), snapshots }
    }

    fn check(&self) -> Result<(), BackupError> {
        let wrong = |what: String| Err(BackupError::Contents(what));
        let Some(fleet) = self.state.fleet.as_ref().filter(|fleet| fleet.id.as_str() == self.head.fleet) else {
            return wrong("the state does not belong to the fleet in the manifest".into());
        };
        let has = |epoch: u32| self.keys.iter().any(|key| key.epoch() == epoch);
        if !has(fleet.epoch) {
            return wrong(format!("the data key of epoch {} is missing", fleet.epoch));
        }
        match self.state.secrets().find(|(_, secret)| !has(secret.sealed.epoch)) {
            None => Ok(()),
            Some((name, secret)) => wrong(format!("{name}: the data key of epoch {} is missing", secret.sealed.epoch)),
        }
    }
}

impl EmbeddedFile {
    /// Parses the audit log, and passes its records to `store`, a page at a time.
    ///
    /// # Errors
    /// Returns the error of `store`, or an error if a record is malformed or the backup file has changed
    /// since it was verified.
    pub fn read_audit_records(&self, mut store: impl FnMut(&[AuditRecord]) -> io::Result<()>) -> io::Result<()> {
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
fn parse_data_keys(text: &[u8]) -> Option<Vec<DataKey>> {
    let parse = |line: &str| {
        let ((epoch, digits), mut key) = (line.split_once(' ')?, Zeroizing::new([0; 32]));
        hex::decode_to_slice(digits, key.as_mut_slice()).ok()?;
        DataKey::from_bytes(epoch.parse().ok()?, key.as_slice())
    };
    std::str::from_utf8(text).ok()?.lines().map(parse).collect()
}
