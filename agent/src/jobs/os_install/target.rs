//! The selected disk: its exclusive claim, what it holds, and the writes outside its partitions.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Seek, SeekFrom};
use std::os::unix::fs::{FileExt, OpenOptionsExt};

use muster_model::Cause;
use muster_model::install::disk::Disk;
use rustix::fs::OFlags;

use super::record::{AREA, Digest, Mark, Record, SECTOR};
use super::{Installer, cannot};
use crate::jobs::failed;
use crate::report::JobResult;

/// The number of bytes at each end of a disk that must be zero if it is empty. They hold the
/// metadata of partition tables, RAID, LVM, LUKS and ZFS, and the start of a first partition.
const EDGE: u64 = 4 << 20;
/// The number of bytes in a GPT's header and its 128 entries.
const TABLE_BYTES: usize = 33 * SECTOR;

/// A disk that this process has claimed. The kernel refuses to mount it or add it to another
/// device.
pub(super) struct Target {
    pub(super) disk: Disk,
    /// The device's path. It cannot pass to another disk while `claim` is open.
    pub(super) path: String,
    /// The device, opened exclusively and read-only.
    claim: File,
}

/// What a disk holds.
#[derive(PartialEq, Eq)]
pub(super) enum Contents {
    Empty,
    /// This machine's own installation, which is not bootable. Has the job's digest if only the first
    /// sector is missing.
    Unfinished(Option<Digest>),
    /// This machine's own installation by the job with this digest. It is bootable, but has not
    /// booted.
    Finished(Digest),
    /// Anything else, with a description.
    Data(String),
}

impl Contents {
    /// Describes the data that needs a user's consent to be overwritten, if there is any.
    pub(super) fn data(&self) -> Option<&str> {
        match self {
            Self::Empty | Self::Unfinished(_) => None,
            Self::Finished(_) => Some("a finished installation that has not booted; check the firmware's boot order"),
            Self::Data(what) => Some(what),
        }
    }
}

impl Target {
    /// Opens `disk` exclusively. Fails if the disk or a partition is in use in any mount namespace.
    pub(super) fn claim(installer: &Installer<'_>, disk: Disk) -> Result<Self, JobResult> {
        let path = installer.device(&disk).display().to_string();
        let opened = OpenOptions::new().read(true).custom_flags(OFlags::EXCL.bits().cast_signed()).open(&path);
        let mut claim = opened.map_err(cannot(format!("open disk {disk} exclusively")))?;
        if claim.seek(SeekFrom::End(0)).ok() != Some(disk.size) {
            return Err(failed(Cause::Interrupted, format!("{path} does not have the size of disk {disk}")));
        }
        let sector = installer.root.join(format!("sys/block/{}/queue/logical_block_size", disk.name));
        let sector = fs::read_to_string(sector).map_err(cannot(format!("read the sector size of disk {disk}")))?;
        if sector.trim() != SECTOR.to_string() {
            let message = format!(
                "disk {disk} has logical sectors of {} bytes, but images need {SECTOR}: select another disk, or change \
                 its sector format",
                sector.trim()
            );
            return Err(failed(Cause::InvalidConfiguration, message));
        }
        Ok(Self { disk, path, claim })
    }

    /// Determines what the disk holds. Fails unless every probe succeeds.
    pub(super) async fn contents(&self, installer: &Installer<'_>) -> Result<Contents, JobResult> {
        let action = format!("read disk {}", self.disk);
        let binding = installer.binding().map_err(cannot("read the agent's settings"))?;
        let mark = Record { disk: &self.claim, binding }.read_mark().map_err(cannot(&action))?;
        let has_first_sector = self.is_bootable()?;
        // Without an option that erases, wipefs only lists signatures.
        let mut signatures = installer.tool("wipefs", &["--noheadings", "--output", "TYPE", &self.path]).await?;
        signatures.dedup();
        Ok(match mark {
            Some(Mark { written_by: Some(job) }) if has_first_sector => Contents::Finished(job),
            // The mark can survive a later format of the disk.
            Some(Mark { written_by }) if !has_first_sector && signatures.iter().all(|it| it.trim() == "gpt") => {
                Contents::Unfinished(written_by)
            }
            _ if !signatures.is_empty() => Contents::Data(format!("signatures: {}", signatures.join(", "))),
            _ if self.has_zero_edges().map_err(cannot(&action))? => Contents::Empty,
            _ => Contents::Data("no known signature, but its start or end is not zero".to_owned()),
        })
    }

    fn edge(&self) -> u64 {
        EDGE.min(self.disk.size)
    }

    fn has_zero_edges(&self) -> io::Result<bool> {
        Ok(is_zero(&self.claim, 0, self.edge())? && is_zero(&self.claim, self.disk.size - self.edge(), self.edge())?)
    }

    pub(super) fn is_bootable(&self) -> Result<bool, JobResult> {
        has_first_sector(&self.claim).map_err(cannot(format!("read disk {}", self.disk)))
    }

    pub(super) fn open_for_writing(&self) -> Result<File, JobResult> {
        OpenOptions::new().read(true).write(true).open(&self.path).map_err(cannot(format!("open disk {}", self.disk)))
    }

    /// Calls `write` with the disk, and names the disk in its error.
    pub(super) fn write(&self, write: impl FnOnce(&File) -> io::Result<()>) -> Result<(), JobResult> {
        write(&self.open_for_writing()?).map_err(cannot(format!("write to disk {}", self.disk)))
    }

    /// Zeroes both ends of the disk, except for the record. The first sector goes first, so that no
    /// partly erased system boots.
    pub(super) fn clear(&self, disk: &File) -> io::Result<()> {
        let tail = (self.disk.size - self.edge()).max(AREA.end)..self.disk.size;
        for range in [0..SECTOR as u64, 0..AREA.start, AREA.end..self.edge(), tail] {
            disk.write_all_at(&zeros(range.end.saturating_sub(range.start)), range.start)?;
            disk.sync_data()?;
        }
        Ok(())
    }

    /// Copies both GPTs from `table`, a file of the disk's size, but not the protective MBR.
    /// Firmware and Linux ignore a GPT without one.
    pub(super) fn write_table(&self, disk: &File, table: &File) -> io::Result<()> {
        copy(table, disk, self.disk.size - TABLE_BYTES as u64, TABLE_BYTES)?;
        copy(table, disk, SECTOR as u64, TABLE_BYTES)
    }
}

/// Checks whether the disk's first sector has any content.
pub(super) fn has_first_sector(disk: &File) -> io::Result<bool> {
    is_zero(disk, 0, SECTOR as u64).map(|is_zero| !is_zero)
}

fn zeros(length: u64) -> Vec<u8> {
    vec![0; usize::try_from(length).expect("at most EDGE bytes")]
}

fn is_zero(disk: &File, offset: u64, length: u64) -> io::Result<bool> {
    let mut bytes = zeros(length);
    disk.read_exact_at(&mut bytes, offset)?;
    Ok(bytes == zeros(length))
}

fn copy(from: &File, to: &File, offset: u64, length: usize) -> io::Result<()> {
    let mut bytes = vec![0; length];
    from.read_exact_at(&mut bytes, offset)?;
    to.write_all_at(&bytes, offset)?;
    to.sync_data()
}
