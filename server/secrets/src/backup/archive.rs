//! Writes a backup.

use std::collections::VecDeque;
use std::fmt;
use std::io::{self, Read, Write};

use muster_bytes::Digest;
use muster_trust::snapshot::{TAR_END_BYTES, tar_header, tar_padding};
use sha2::{Digest as _, Sha256};
use zeroize::Zeroizing;

use super::key::{identity_file, snapshot_identity};
use super::manifest::{
    AUDIT_LOG, DATA_KEYS, FORMAT, IN_MEMORY_BYTES_MAX, Manifest, ManifestEntry, SIGNED_MANIFEST, SNAPSHOT, STATE,
};
use super::stream::CHUNK_BYTES;
use super::{BackupError, Encryptor, Head, Recipient};
use crate::seal::{DataKey, SecretBytes};

/// The content of a file that may not fit in memory, in pieces.
pub type Pages = Box<dyn Iterator<Item = io::Result<Vec<u8>>> + Send>;

/// The data that goes into a backup.
pub struct ArchiveInput<'a> {
    /// The backup's metadata.
    pub head: Head,
    /// The root CA's private key in PKCS#8 DER, which signs the backup.
    pub root_key: SecretBytes,
    /// The data keys that decrypt the secrets in `state`.
    pub data_keys: Vec<&'a DataKey>,
    /// The state, serialized as a Raft snapshot.
    pub state: &'a [u8],
    /// The audit log, one line per record. It is read twice: for the manifest, and for the archive.
    pub audit: Box<dyn Fn() -> Pages + 'a>,
    /// The etcd snapshots whose bytes the caller will supply, in this order.
    pub snapshots: Vec<SnapshotInput>,
}

/// A stored etcd snapshot to include in a backup.
#[derive(Debug)]
pub struct SnapshotInput {
    /// The name of the snapshot's cluster.
    pub cluster: String,
    /// The size of the stored file, in bytes.
    pub bytes: u64,
    /// The SHA-256 of the stored file.
    pub sha256: Digest,
    /// The secret from which the etcd snapshot's `age` decryption key is derived.
    pub key: SecretBytes,
}

/// A backup that is encrypted incrementally. To produce the backup file, concatenate the output of
/// these calls: [`Archive::next_chunk`] until it returns `None`, then [`Archive::push_snapshot`]
/// with the bytes of each etcd snapshot, then [`Archive::finish`].
pub struct Archive {
    encryptor: Encryptor,
    /// The tar entries of all backup files except the audit log and the etcd snapshots.
    entries: Zeroizing<Vec<u8>>,
    /// The number of bytes of `entries` that have been encrypted.
    offset: usize,
    /// The audit log, until all of it has been encrypted.
    audit: Option<AuditEntry>,
    /// The tar header and size of each etcd snapshot that has not been fully written to the backup
    /// yet.
    snapshots: VecDeque<(tar::Header, u64)>,
    /// The number of bytes of the current etcd snapshot that have been encrypted.
    snapshot_offset: u64,
}

/// The tar entry of the audit log.
struct AuditEntry {
    header: Option<tar::Header>,
    pages: Pages,
    hash: Sha256,
    signed: ManifestEntry,
}

impl Archive {
    /// Signs a backup and starts encrypting it to `recipient`.
    ///
    /// # Errors
    /// Returns an error if the root CA key is invalid, the audit log cannot be read, or the state
    /// exceeds 1 GiB.
    pub fn new(recipient: &Recipient, input: ArchiveInput<'_>) -> Result<Self, BackupError> {
        let ArchiveInput { head, root_key, data_keys, state, audit, snapshots } = input;
        let (data_keys, modified) = (format_data_keys(&data_keys), head.created_ms / 1000);
        let path = |snapshot: &SnapshotInput, name: &str| format!("etcd-snapshots/{}/{name}", snapshot.cluster);
        let identities: Vec<_> = snapshots
            .iter()
            .map(|it| (path(it, "identity.txt"), identity_file(&snapshot_identity(it.key.expose()))))
            .collect();
        let mut files = vec![(DATA_KEYS, data_keys.as_bytes()), (STATE, state)];
        files.extend(identities.iter().map(|(path, text)| (path.as_str(), text.as_bytes())));
        if files.iter().map(|(_, content)| content.len() as u64).sum::<u64>() > IN_MEMORY_BYTES_MAX {
            return Err(BackupError::TooLarge { limit: IN_MEMORY_BYTES_MAX });
        }

        let in_memory = files.iter().map(|(path, content)| ManifestEntry {
            path: (*path).to_owned(),
            bytes: content.len() as u64,
            sha256: Digest(Sha256::digest(content).into()),
        });
        let log = measure(AUDIT_LOG, audit())?;
        let in_memory = in_memory.chain([log.clone()]);
        let streamed =
            snapshots.iter().map(|it| ManifestEntry { path: path(it, SNAPSHOT), bytes: it.bytes, sha256: it.sha256 });
        let signed =
            Manifest { format: FORMAT, head, files: in_memory.chain(streamed).collect() }.sign(root_key.expose())?;
        let files: Vec<_> = SIGNED_MANIFEST.into_iter().zip(signed.iter().map(Vec::as_slice)).chain(files).collect();

        let header = |it: &SnapshotInput| Ok((tar_header(&path(it, SNAPSHOT), it.bytes, modified)?, it.bytes));
        Ok(Self {
            encryptor: Encryptor::for_recipient(recipient)?,
            entries: tar_entries(&files, modified)?,
            offset: 0,
            audit: Some(AuditEntry {
                header: Some(tar_header(AUDIT_LOG, log.bytes, modified)?),
                pages: audit(),
                hash: Sha256::new(),
                signed: log,
            }),
            snapshots: snapshots.iter().map(header).collect::<io::Result<_>>()?,
            snapshot_offset: 0,
        })
    }

    /// Encrypts the next part of the backup, excluding etcd snapshots, and returns the ciphertext.
    /// Returns `None` once only the etcd snapshots remain. Blocks while it reads the audit log.
    ///
    /// # Errors
    /// Returns an error if encryption fails, or the audit log cannot be read or has changed.
    pub fn next_chunk(&mut self) -> Result<Option<Vec<u8>>, BackupError> {
        let Some(plain) = self.entries[self.offset..].chunks(CHUNK_BYTES).next() else {
            return self.next_audit_chunk();
        };
        self.offset += plain.len();
        Ok(Some(self.encryptor.push(plain, false)?))
    }

    fn next_audit_chunk(&mut self) -> Result<Option<Vec<u8>>, BackupError> {
        let Some(mut audit) = self.audit.take() else { return Ok(None) };
        let mut plain = audit.header.take().map(|header| header.as_bytes().to_vec()).unwrap_or_default();
        if let Some(page) = audit.pages.next().transpose()? {
            audit.hash.update(&page);
            plain.extend(page);
            self.audit = Some(audit);
        } else if Digest(audit.hash.finalize().into()) == audit.signed.sha256 {
            plain.extend(tar_padding(audit.signed.bytes));
        } else {
            return Err(io::Error::other("the audit log was repaired during the backup; take another backup").into());
        }
        Ok(Some(self.encryptor.push(&plain, false)?))
    }

    /// Encrypts the next bytes of the current etcd snapshot.
    ///
    /// # Errors
    /// Returns [`BackupError::SnapshotSize`] if `data` extends past the end of the snapshot.
    pub fn push_snapshot(&mut self, data: &[u8]) -> Result<Vec<u8>, BackupError> {
        if data.is_empty() {
            return Ok(Vec::new());
        }
        let end = self.snapshot_offset + data.len() as u64;
        let (header, bytes) =
            self.snapshots.front().filter(|(_, bytes)| end <= *bytes).ok_or(BackupError::SnapshotSize)?;
        let header: &[u8] = if self.snapshot_offset == 0 { header.as_bytes() } else { &[] };
        let is_complete = end == *bytes;
        let plain = [header, data, if is_complete { tar_padding(end) } else { &[] }].concat();
        self.snapshot_offset = end;
        if is_complete {
            self.snapshots.pop_front();
            self.snapshot_offset = 0;
        }
        Ok(self.encryptor.push(&plain, false)?)
    }

    /// Returns the last bytes of the backup.
    ///
    /// # Errors
    /// Returns [`BackupError::SnapshotSize`] if an etcd snapshot is incomplete.
    pub fn finish(mut self) -> Result<Vec<u8>, BackupError> {
        if !self.snapshots.is_empty() {
            return Err(BackupError::SnapshotSize);
        }
        Ok(self.encryptor.push(&[0; TAR_END_BYTES], true)?)
    }

    /// Writes the whole backup to `output`, given a reader for each etcd snapshot.
    ///
    /// # Errors
    /// Returns any I/O error, or [`BackupError::SnapshotSize`] if a snapshot has the wrong size.
    pub fn write_to(
        mut self,
        mut output: impl Write,
        snapshots: impl IntoIterator<Item = io::Result<impl Read>>,
    ) -> Result<(), BackupError> {
        while let Some(chunk) = self.next_chunk()? {
            output.write_all(&chunk)?;
        }
        let mut buffer = vec![0; CHUNK_BYTES];
        for snapshot in snapshots {
            let mut snapshot = snapshot?;
            while let length @ 1.. = snapshot.read(&mut buffer)? {
                output.write_all(&self.push_snapshot(&buffer[..length])?)?;
            }
        }
        Ok(output.write_all(&self.finish()?)?)
    }
}

impl fmt::Debug for Archive {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Archive").field("bytes", &self.entries.len()).finish_non_exhaustive()
    }
}

fn measure(path: &str, pages: Pages) -> io::Result<ManifestEntry> {
    let (mut bytes, mut hash) = (0, Sha256::new());
    for page in pages {
        let page = page?;
        bytes += page.len() as u64;
        hash.update(page);
    }
    Ok(ManifestEntry { path: path.to_owned(), bytes, sha256: Digest(hash.finalize().into()) })
}

fn format_data_keys(keys: &[&DataKey]) -> Zeroizing<String> {
    let line = |key: &&DataKey| {
        let digits = Zeroizing::new(hex::encode(key.expose()));
        Zeroizing::new([key.epoch().to_string().as_str(), " ", &digits, "\n"].concat())
    };
    let lines: Vec<Zeroizing<String>> = keys.iter().map(line).collect();
    Zeroizing::new(lines.iter().map(|line| line.as_str()).collect::<Vec<_>>().concat())
}

/// Encodes files as tar entries, without the blocks that end an archive.
pub(super) fn tar_entries(files: &[(&str, &[u8])], modified: u64) -> io::Result<Zeroizing<Vec<u8>>> {
    let mut parts = Vec::new();
    for (path, content) in files {
        parts.push((tar_header(path, content.len() as u64, modified)?, *content, tar_padding(content.len() as u64)));
    }
    let parts: Vec<&[u8]> =
        parts.iter().flat_map(|(header, content, padding)| [header.as_bytes().as_slice(), content, padding]).collect();
    // `concat` allocates once: reallocation would leave unwiped copies in memory.
    Ok(Zeroizing::new(parts.concat()))
}
