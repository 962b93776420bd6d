//! The installation record, in the unused space between a disk's partition table and its first
//! partition.
//!
//! It has 2 parts. The mark is one sector, so a power cut cannot leave half of it. It says that
//! this machine is installing to the disk. The identity follows, with a checksum.

use std::fs::{self, File};
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::Path;

use sha2::{Digest as _, Sha256};
use zeroize::Zeroizing;

/// The bytes of the disk that the record occupies.
pub(super) const AREA: Range<u64> = 512 * 1024..IDENTITY_AT + IDENTITY_BYTES as u64;
/// The identity starts in the next physical sector, so that writing it cannot damage the mark.
const IDENTITY_AT: u64 = 516 * 1024;
/// The space for the identity, whose files take about 6 KiB.
const IDENTITY_BYTES: usize = 60 * 1024;
/// The start of the mark, with the format number.
const MAGIC: &[u8] = b"muster-install-1";

/// The logical sector size of images and disks, in bytes.
pub(super) const SECTOR: usize = 512;

/// A SHA-256 digest.
pub(super) type Digest = [u8; 32];

/// The record of a disk. Records of other machines and fleets are invisible.
pub(super) struct Record<'a> {
    pub(super) disk: &'a File,
    /// The digest of this machine's hardware identifiers and the fleet's pin.
    pub(super) binding: Digest,
}

/// The content of a mark.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Mark {
    /// The digest of the job that has written everything except, possibly, the disk's first sector.
    pub(super) written_by: Option<Digest>,
}

impl Record<'_> {
    pub(super) fn read_mark(&self) -> io::Result<Option<Mark>> {
        let mut sector = [0; SECTOR];
        self.disk.read_exact_at(&mut sector, AREA.start)?;
        let rest = sector.strip_prefix(MAGIC).and_then(|rest| rest.strip_prefix(&self.binding));
        let job = rest.and_then(<[u8]>::first_chunk::<32>);
        Ok(job.map(|job| Mark { written_by: (*job != Digest::default()).then_some(*job) }))
    }

    pub(super) fn mark(&self, written_by: Option<Digest>) -> io::Result<()> {
        self.write(AREA.start, SECTOR, &[MAGIC, &self.binding, &written_by.unwrap_or_default()])
    }

    /// Returns the identity in the form of [`pack`], or `None` if it is absent or damaged.
    pub(super) fn read_identity(&self) -> io::Result<Option<Zeroizing<Vec<u8>>>> {
        let mut area = Zeroizing::new(vec![0; IDENTITY_BYTES]);
        self.disk.read_exact_at(&mut area, IDENTITY_AT)?;
        let found = area.split_first_chunk::<32>().and_then(|(checksum, rest)| {
            let (packed, _) = split_field(rest)?;
            (digest(&[&self.binding, packed]) == *checksum).then(|| Zeroizing::new(packed.to_vec()))
        });
        Ok(found)
    }

    pub(super) fn save_identity(&self, packed: &[u8]) -> io::Result<()> {
        // A power cut during a second write could destroy the only copy.
        if self.read_identity()?.is_some_and(|saved| *saved == packed) {
            return Ok(());
        }
        self.write(IDENTITY_AT, IDENTITY_BYTES, &[&digest(&[&self.binding, packed]), &length(packed), packed])
    }

    pub(super) fn erase_identity(&self) -> io::Result<()> {
        self.write(IDENTITY_AT, IDENTITY_BYTES, &[])
    }

    pub(super) fn erase(&self) -> io::Result<()> {
        self.erase_identity()?;
        self.write(AREA.start, SECTOR, &[])
    }

    /// Durably writes `parts` at `offset`, padded with zeros to `size` bytes.
    fn write(&self, offset: u64, size: usize, parts: &[&[u8]]) -> io::Result<()> {
        let mut bytes = Zeroizing::new(Vec::with_capacity(size));
        parts.iter().for_each(|part| bytes.extend_from_slice(part));
        if bytes.len() > size {
            return Err(io::Error::other(format!("the agent's identity exceeds {size} bytes")));
        }
        bytes.resize(size, 0);
        self.disk.write_all_at(&bytes, offset)?;
        self.disk.sync_data()
    }
}

/// Hashes a list of byte strings.
pub(super) fn digest(parts: &[&[u8]]) -> Digest {
    parts.iter().fold(Sha256::new(), |hash, part| hash.chain_update(length(part)).chain_update(part)).finalize().into()
}

/// Checks whether the file `name` in the state directory is part of the machine's identity.
fn is_identity_file(name: &str) -> bool {
    name == "identity.json" || (name.ends_with(".key") && !name.contains('/'))
}

/// Serialises the identity files of `state_dir`: names and contents in turn, each after its length.
pub(super) fn pack(state_dir: &Path) -> io::Result<Zeroizing<Vec<u8>>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(state_dir)? {
        names.extend(entry?.file_name().into_string().ok().filter(|name| is_identity_file(name)));
    }
    // `identity.json` comes last, so that it never exists without its keys.
    names.sort_by_key(|name| (name == "identity.json", name.clone()));
    let mut packed = Zeroizing::new(Vec::with_capacity(IDENTITY_BYTES));
    for name in names {
        let content = Zeroizing::new(fs::read(state_dir.join(&name))?);
        for field in [name.as_bytes(), &content] {
            packed.extend(length(field).iter().chain(field));
        }
    }
    Ok(packed)
}

/// Returns the names and contents in the output of [`pack`], or `None` if it is malformed.
pub(super) fn unpack(mut packed: &[u8]) -> Option<Vec<(&str, &[u8])>> {
    let mut files = Vec::new();
    while !packed.is_empty() {
        let (name, rest) = split_field(packed)?;
        let (content, rest) = split_field(rest)?;
        files.push((str::from_utf8(name).ok().filter(|name| is_identity_file(name))?, content));
        packed = rest;
    }
    Some(files)
}

fn length(field: &[u8]) -> [u8; 8] {
    (field.len() as u64).to_le_bytes()
}

fn split_field(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (length, rest) = bytes.split_first_chunk::<8>()?;
    rest.split_at_checked(usize::try_from(u64::from_le_bytes(*length)).ok()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mk_disk() -> File {
        let disk = tempfile::tempfile().unwrap();
        disk.set_len(1 << 20).unwrap();
        disk
    }

    #[test]
    fn record_is_visible_only_to_the_machine_and_fleet_that_wrote_it_and_can_be_erased() {
        let disk = mk_disk();
        let (own, other) = (Record { disk: &disk, binding: [1; 32] }, Record { disk: &disk, binding: [2; 32] });
        assert_eq!((own.read_mark().unwrap(), own.read_identity().unwrap()), (None, None));
        for written_by in [None, Some([7; 32])] {
            own.mark(written_by).unwrap();
            assert_eq!(own.read_mark().unwrap(), Some(Mark { written_by }));
        }
        own.save_identity(b"keys").unwrap();
        assert_eq!(*own.read_identity().unwrap().unwrap(), b"keys");
        assert_eq!((other.read_mark().unwrap(), other.read_identity().unwrap()), (None, None));
        own.erase().unwrap();
        let mut content = vec![1; 1 << 20];
        disk.read_exact_at(&mut content, 0).unwrap();
        assert!(content == vec![0; 1 << 20]);
    }

    #[test]
    fn torn_or_oversized_identity_is_rejected_and_the_mark_remains() {
        let disk = mk_disk();
        let record = Record { disk: &disk, binding: [1; 32] };
        record.mark(None).unwrap();
        assert!(record.save_identity(&vec![5; IDENTITY_BYTES]).is_err());
        record.save_identity(&[5; 2000]).unwrap();
        disk.write_all_at(&[0; SECTOR], IDENTITY_AT + SECTOR as u64).unwrap();
        assert_eq!(record.read_identity().unwrap(), None);
        assert!(record.read_mark().unwrap().is_some());
    }

    #[test]
    fn only_identity_files_are_packed_and_unpacked() {
        let dir = tempfile::tempdir().unwrap();
        for name in ["sealing.key", "identity.json", "identity-2.key", "agent.lock"] {
            fs::write(dir.path().join(name), name).unwrap();
        }
        let packed = pack(dir.path()).unwrap();
        let expected = ["identity-2.key", "sealing.key", "identity.json"].map(|name| (name, name.as_bytes()));
        assert_eq!(unpack(&packed).unwrap(), expected);
        assert_eq!(unpack(&packed[..packed.len() - 1]), None);
        let name = b"../x.key".as_slice();
        assert_eq!(unpack(&[&length(name), name, &length(b"")].concat()), None);
    }
}
