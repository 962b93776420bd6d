//! Encodes and parses the tar archive of an etcd snapshot. The parser accepts only what the encoder
//! produces, so an archive from a compromised node has no links, devices or relative paths.

use std::{collections::BTreeMap, path::Path};

use sha2::{Digest as _, Sha256};
use tar::Header;
use zeroize::Zeroizing;

use super::{SnapshotError, TAR_BLOCK_BYTES, TAR_END_BYTES, tar_header, tar_padding};

/// The maximum size of an encoded [`Preamble`] in bytes. Servers and agents hold it in memory. That
/// of a default control plane has about 50 KiB.
pub const PREAMBLE_BYTES_MAX: usize = 4 << 20;
/// The size in bytes of the SHA-256 that etcd appends to its database.
const CHECKSUM_BYTES: u64 = 32;
const INFO: &str = "snapshot.json";
const CLUSTER_CONFIGURATION: &str = "cluster-configuration.yaml";
const FILES: &str = "files";
const DATABASE: &str = "etcd.db";

/// A regular file of a control plane.
#[derive(Clone, PartialEq, Eq)]
pub struct HostFile {
    /// The permission bits. Only the lowest 9 are archived.
    pub mode: u32,
    /// The content, which may be secret.
    pub content: Zeroizing<Vec<u8>>,
}

/// Everything in a snapshot archive before the contents of `etcd.db`.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Preamble {
    /// The contents of `snapshot.json`.
    pub info: Vec<u8>,
    /// kubeadm's `ClusterConfiguration` as YAML, or empty if it is unknown.
    pub cluster_configuration: Zeroizing<Vec<u8>>,
    /// The control plane's files, by absolute path.
    pub files: BTreeMap<String, HostFile>,
    /// The size of `etcd.db` in bytes, including etcd's checksum.
    pub database_bytes: u64,
}

/// Checks whether `path` is absolute and has no control characters and no empty, `.` or `..`
/// components.
#[must_use]
pub fn is_host_path(path: &str) -> bool {
    let is_name = |name: &str| !matches!(name, "" | "." | "..") && !name.contains(char::is_control);
    path.strip_prefix('/').is_some_and(|relative| relative.split('/').all(is_name))
}

impl Preamble {
    /// Returns the content of the file at the absolute `path`, or nothing if there is no such file.
    #[must_use]
    pub fn file(&self, path: &str) -> &[u8] {
        self.files.get(path).map_or(&[], |file| file.content.as_slice())
    }

    /// Encodes the archive up to and including the header of `etcd.db`.
    ///
    /// # Errors
    /// Returns [`SnapshotError::Path`] for a path that is invalid, too long or below another file,
    /// and [`SnapshotError::TooLarge`] if the result would exceed [`PREAMBLE_BYTES_MAX`].
    pub fn encode(&self) -> Result<Zeroizing<Vec<u8>>, SnapshotError> {
        let mut entries = vec![(INFO.to_owned(), 0o600, self.info.as_slice())];
        if !self.cluster_configuration.is_empty() {
            entries.push((CLUSTER_CONFIGURATION.to_owned(), 0o600, self.cluster_configuration.as_slice()));
        }
        for (path, file) in &self.files {
            let mut parents = Path::new(path).ancestors().skip(1).filter_map(Path::to_str);
            if !is_host_path(path) || parents.any(|parent| self.files.contains_key(parent)) {
                return Err(SnapshotError::Path(path.clone()));
            }
            entries.push((format!("{FILES}{path}"), file.mode & 0o777, file.content.as_slice()));
        }
        let sizes =
            entries.iter().map(|(.., content)| TAR_BLOCK_BYTES + content.len().next_multiple_of(TAR_BLOCK_BYTES));
        let bytes = sizes.sum::<usize>() + TAR_BLOCK_BYTES;
        if bytes > PREAMBLE_BYTES_MAX {
            return Err(SnapshotError::TooLarge);
        }
        let mut archive = Zeroizing::new(Vec::with_capacity(bytes));
        for (path, mode, content) in entries {
            archive.extend_from_slice(header(&path, mode, content.len() as u64)?.as_bytes());
            archive.extend_from_slice(content);
            archive.extend_from_slice(tar_padding(content.len() as u64));
        }
        archive.extend_from_slice(header(DATABASE, 0o600, self.database_bytes)?.as_bytes());
        Ok(archive)
    }

    /// Returns the zeros that follow the contents of `etcd.db` and end the archive.
    #[must_use]
    pub fn trailer(&self) -> Vec<u8> {
        vec![0; tar_padding(self.database_bytes).len() + TAR_END_BYTES]
    }

    /// Parses the preamble at the start of `archive`, and returns it with the remaining bytes.
    /// Returns `None` if more bytes are needed.
    ///
    /// # Errors
    /// Returns [`SnapshotError::Malformed`] unless `archive` starts with exactly what
    /// [`Self::encode`] produces.
    pub fn split(archive: &[u8]) -> Result<Option<(Self, &[u8])>, SnapshotError> {
        let (mut preamble, mut at) = (Self::default(), 0);
        while at + TAR_BLOCK_BYTES <= PREAMBLE_BYTES_MAX {
            let Some(header) = archive.get(at..at + TAR_BLOCK_BYTES) else { return Ok(None) };
            let header = Header::from_byte_slice(header);
            let path = String::from_utf8_lossy(&header.path_bytes()).into_owned();
            let (Ok(bytes), Ok(mode)) = (header.entry_size(), header.mode()) else { break };
            at += TAR_BLOCK_BYTES;
            if path == DATABASE {
                preamble.database_bytes = bytes;
                let (first, rest) = archive.split_at(at);
                if preamble.encode().is_ok_and(|encoded| encoded.as_slice() == first) {
                    return Ok(Some((preamble, rest)));
                }
                break;
            }
            let Some(bytes) = usize::try_from(bytes).ok().filter(|it| *it <= PREAMBLE_BYTES_MAX - at) else { break };
            let Some(content) = archive.get(at..at + bytes).map(<[u8]>::to_vec) else { return Ok(None) };
            match (path.as_str(), path.strip_prefix(FILES)) {
                (INFO, _) => preamble.info = content,
                (CLUSTER_CONFIGURATION, _) => preamble.cluster_configuration = content.into(),
                (_, Some(path)) => drop(preamble.files.insert(path.into(), HostFile { mode, content: content.into() })),
                (_, None) => break,
            }
            at += bytes.next_multiple_of(TAR_BLOCK_BYTES);
        }
        Err(SnapshotError::Malformed)
    }
}

fn header(path: &str, mode: u32, bytes: u64) -> Result<Header, SnapshotError> {
    let invalid = |_| SnapshotError::Path(path.strip_prefix(FILES).unwrap_or(path).to_owned());
    let mut header = tar_header(path, bytes, 0).map_err(invalid)?;
    header.set_mode(mode);
    header.set_cksum();
    Ok(header)
}

/// Verifies a snapshot archive that arrives in chunks. Holds only the [`Preamble`] in memory.
#[derive(Default)]
pub struct ArchiveReader {
    /// The bytes received so far, until they contain the whole preamble.
    buffer: Zeroizing<Vec<u8>>,
    preamble: Option<Preamble>,
    /// The number of bytes of `etcd.db` that have yet to arrive, including the checksum.
    missing_bytes: u64,
    hash: Sha256,
    /// The bytes received after the database: etcd's checksum and the end of the archive.
    tail: Vec<u8>,
}

impl ArchiveReader {
    /// Returns the preamble once it has arrived.
    #[must_use]
    pub const fn preamble(&self) -> Option<&Preamble> {
        self.preamble.as_ref()
    }

    /// Consumes the next `chunk` of the archive, and returns the part of it that belongs to
    /// `etcd.db`.
    ///
    /// # Errors
    /// Returns [`SnapshotError::Malformed`] if the preamble is invalid or the archive is too long.
    pub fn push<'a>(&mut self, mut chunk: &'a [u8]) -> Result<&'a [u8], SnapshotError> {
        if self.preamble.is_none() {
            self.buffer.extend_from_slice(chunk);
            let Some((preamble, rest)) = Preamble::split(&self.buffer)? else { return Ok(&[]) };
            // The earlier chunks did not complete the preamble, so `rest` is a suffix of this one.
            chunk = &chunk[chunk.len().saturating_sub(rest.len())..];
            self.missing_bytes = preamble.database_bytes;
            (self.preamble, self.buffer) = (Some(preamble), Zeroizing::default());
        }
        let at_most = |bytes: u64| chunk.len().min(bytes.try_into().unwrap_or(usize::MAX));
        let database = &chunk[..at_most(self.missing_bytes)];
        let (hashed, tail) = chunk.split_at(at_most(self.missing_bytes.saturating_sub(CHECKSUM_BYTES)));
        self.hash.update(hashed);
        self.missing_bytes -= database.len() as u64;
        self.tail.extend_from_slice(tail);
        let trailer_bytes = self.preamble.as_ref().map_or(0, |preamble| preamble.trailer().len());
        if self.tail.len() as u64 > CHECKSUM_BYTES + trailer_bytes as u64 {
            return Err(SnapshotError::Malformed);
        }
        Ok(database)
    }

    /// Checks that the archive is complete and that the database matches etcd's checksum. Returns
    /// the preamble.
    ///
    /// # Errors
    /// Returns [`SnapshotError::Checksum`] otherwise.
    pub fn finish(self) -> Result<Preamble, SnapshotError> {
        let preamble = self.preamble.ok_or(SnapshotError::Checksum)?;
        let is_intact = self.tail == [&self.hash.finalize()[..], &preamble.trailer()].concat();
        if is_intact && preamble.database_bytes > CHECKSUM_BYTES { Ok(preamble) } else { Err(SnapshotError::Checksum) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_file(path: &str, bytes: usize) -> Preamble {
        let files = [(path.to_owned(), HostFile { mode: 0o640, content: vec![b'k'; bytes].into() })].into();
        Preamble { info: b"{}".to_vec(), cluster_configuration: b"kind".to_vec().into(), files, database_bytes: 34 }
    }

    fn database() -> Vec<u8> {
        [b"db".as_slice(), &Sha256::digest(b"db")].concat()
    }

    fn archive(preamble: &Preamble) -> Vec<u8> {
        [preamble.encode().unwrap().as_slice(), &database(), &preamble.trailer()].concat()
    }

    fn read(archive: &[u8], chunk_bytes: usize) -> Result<(Preamble, Vec<u8>), SnapshotError> {
        let (mut reader, mut database) = (ArchiveReader::default(), Vec::new());
        for chunk in archive.chunks(chunk_bytes) {
            database.extend_from_slice(reader.push(chunk)?);
        }
        Ok((reader.finish()?, database))
    }

    #[test]
    fn archive_round_trips_in_chunks_of_any_size() {
        let long = format!("/{}/{}", "d".repeat(120), "f".repeat(90));
        for (path, bytes, chunk_bytes) in [("/a", 0, 1), ("/a/b", 513, 7), (&long, 512, 512), ("/a", 1 << 20, 200_000)]
        {
            let preamble = with_file(path, bytes);
            assert!(read(&archive(&preamble), chunk_bytes).unwrap() == (preamble, database()), "{path}");
        }
    }

    #[test]
    fn snapshot_is_a_tar_archive() {
        let archive = archive(&with_file("/etc/keys", 4));
        let mut archive = tar::Archive::new(archive.as_slice());
        let describe = |header: &Header| {
            format!("{} {:o} {}", header.path().unwrap().display(), header.mode().unwrap(), header.size().unwrap())
        };
        let entries: Vec<_> = archive.entries().unwrap().map(|entry| describe(entry.unwrap().header())).collect();
        let expected =
            ["snapshot.json 600 2", "cluster-configuration.yaml 600 4", "files/etc/keys 640 4", "etcd.db 600 34"];
        assert_eq!(entries, expected);
    }

    #[test]
    fn truncated_extended_or_modified_archive_is_rejected() {
        let mut whole = archive(&with_file("/a", 4));
        for end in (0..whole.len()).step_by(17) {
            assert_eq!(read(&whole[..end], 999).err(), Some(SnapshotError::Checksum), "cut at {end}");
        }
        assert_eq!(read(&[whole.as_slice(), &[0]].concat(), 999).err(), Some(SnapshotError::Malformed));
        whole[7 * TAR_BLOCK_BYTES] ^= 1;
        assert_eq!(read(&whole, 999).err(), Some(SnapshotError::Checksum));
    }

    #[test]
    fn invalid_paths_and_oversized_files_are_not_encoded() {
        for path in ["a", "/a/../b", "/a//b", "/a/", "/a\n", &"/".repeat(2), &format!("/{}", "f".repeat(101))] {
            assert_eq!(with_file(path, 1).encode().err(), Some(SnapshotError::Path(path.to_owned())));
        }
        let mut nested = with_file("/a", 1);
        nested.files.extend(with_file("/a/b", 1).files);
        assert_eq!(nested.encode().err(), Some(SnapshotError::Path("/a/b".to_owned())));
        assert_eq!(with_file("/a", PREAMBLE_BYTES_MAX).encode().err(), Some(SnapshotError::TooLarge));
    }

    #[test]
    fn archive_with_unexpected_entries_is_rejected() {
        let edits: [fn(&mut Header); 7] = [
            |header| header.set_entry_type(tar::EntryType::Symlink),
            |header| header.set_mode(0o4755),
            |header| header.set_uid(1000),
            |header| header.set_size(u64::MAX),
            |header| header.set_size(PREAMBLE_BYTES_MAX as u64),
            |header| header.as_old_mut().name[..7].copy_from_slice(b".bashrc"),
            |header| header.as_old_mut().name[..10].copy_from_slice(b"files/../a"),
        ];
        for (number, edit) in edits.into_iter().enumerate() {
            let mut archive = archive(&with_file("/a", 4));
            let block = &mut archive[4 * TAR_BLOCK_BYTES..5 * TAR_BLOCK_BYTES];
            let mut header = Header::from_byte_slice(block).clone();
            edit(&mut header);
            header.set_cksum();
            block.copy_from_slice(header.as_bytes());
            assert_eq!(read(&archive, 999).err(), Some(SnapshotError::Malformed), "edit {number}");
        }
        for garbage in [[0xff; 2048], [0; 2048]] {
            assert_eq!(read(&garbage, 999).err(), Some(SnapshotError::Malformed));
        }
    }
}
