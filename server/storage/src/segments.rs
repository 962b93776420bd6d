//! The append-only log on disk. Batches are written in order to files called segments, and an
//! in-memory index locates the newest value of each key. It is designed for a Raft log, whose
//! records are written once, rarely read, and removed oldest first. A batch costs one write and one
//! fdatasync, and wakes no other thread.
//!
//! ```text
//! segment = "MUSTSEGM" first:u64 crc:u32 frame*     named after its number; `first` is the sequence of its first frame
//! frame   = length:u32 crc:u32 body                 length and crc are those of the body
//! body    = sequence:u64 pair*
//! pair    = key_bytes:u16 value_bytes:u32 key value value_bytes is all ones for a deletion
//! ```
//!
//! Integers are big-endian, and crc is CRC-32 (IEEE 802.3). Frames are numbered across all
//! segments, so a missing frame is detected. Only the end of the last segment may be torn, by a
//! power failure before the sync. [`super::high_water_mark`] detects if acknowledged data is
//! missing there.
//! Space for the next frames is preallocated and reads as zeros, so that an fdatasync does not have
//! to write a new file length.
//!
//! Segments are removed oldest first, once they hold no key's newest value. Rarely written values,
//! such as the vote, are copied to the newest segment so that old segments can be removed.

use std::collections::{BTreeMap, VecDeque};
use std::fs::{self, File, OpenOptions};
use std::ops::{Bound, Range};
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

use muster_planted_bugs::{Bug, is_planted};
use rustix::fs::FallocateFlags;

use super::Error;
use super::backend::{Backend, Batch, Visit};
use muster_common::files::keep_owner;

use super::directory::sync_directory;
use super::file_lock::FileLock;

mod frame;

use frame::Frame;

/// The file size, in bytes, above which a new log segment is started. Purging the log can leave
/// about this many bytes on disk.
const SEGMENT_BYTES: u64 = 16 * 1024 * 1024;

/// The number of bytes preallocated at a time.
const PREALLOCATE_BYTES: u64 = 1024 * 1024;

/// The maximum amount of live data, in bytes, that is copied out of an old segment so that the
/// segment can be deleted.
const COPIED_BYTES_MAX: usize = 256 * 1024;

const SUFFIX: &str = ".segment";

/// A [`Backend`] that stores batches in append-only segment files.
pub struct Segments {
    directory: PathBuf,
    /// The open log directory, which this process has locked. `None` after closing.
    owner: Option<FileLock>,
    /// The open segments, oldest first. Never empty.
    segments: VecDeque<Segment>,
    locations: BTreeMap<Vec<u8>, ValueLocation>,
    /// The sequence number of the next frame (encoded write batch).
    sequence: u64,
    synchronised: bool,
    /// Whether a torn write left bytes after the last complete frame.
    torn: bool,
}

struct Segment {
    number: u64,
    path: PathBuf,
    file: File,
    /// The file offset at which the next frame (encoded write batch) will be written.
    end: u64,
    /// The file length, including preallocated space.
    allocated_bytes: u64,
    /// The total size, in bytes, of this segment's keys and values that have not been overwritten
    /// or deleted.
    live_bytes: usize,
}

/// The location of a value on disk.
#[derive(Clone, Copy)]
struct ValueLocation {
    segment: u64,
    offset: u64,
    bytes: usize,
}

impl Segments {
    /// Opens the segments in `directory`, creating the first one if there is none.
    ///
    /// # Errors
    /// Returns [`Error::Damaged`] if a segment is missing or corrupt. Returns [`Error::Io`] on an
    /// I/O error or if the directory is already open.
    pub fn open(directory: &Path) -> Result<Self, Error> {
        let owner = File::open(directory).map_err(Error::io("open", directory))?;
        owner.try_lock().map_err(|error| Error::io("lock", directory)(error.into()))?;
        let (segments, locations) = (VecDeque::new(), BTreeMap::new());
        let directory = directory.to_owned();
        let owner = Some(FileLock(owner));
        let mut opened = Self { directory, owner, segments, locations, sequence: 1, synchronised: true, torn: false };
        let numbers = opened.numbers()?;
        for (at, number) in numbers.iter().enumerate() {
            opened.load(*number, at + 1 == numbers.len())?;
        }
        if opened.segments.is_empty() {
            opened.add_segment(numbers.last().copied().unwrap_or(1))?;
        }
        Ok(opened)
    }

    /// Returns the sorted numbers of the existing segments. Fails if there is a gap.
    fn numbers(&self) -> Result<Vec<u64>, Error> {
        let mut numbers = Vec::new();
        for entry in fs::read_dir(&self.directory).map_err(Error::io("list", &self.directory))? {
            let name = entry.map_err(Error::io("list", &self.directory))?.file_name();
            let digits = name.to_str().and_then(|name| name.strip_suffix(SUFFIX));
            numbers.extend(digits.and_then(|digits| digits.parse::<u64>().ok()));
        }
        numbers.sort_unstable();
        match numbers.windows(2).find(|pair| pair[1] != pair[0] + 1) {
            Some(pair) => Err(Error::damaged("the log", format!("segment {} is missing", pair[0] + 1))),
            None => Ok(numbers),
        }
    }

    fn path(&self, number: u64) -> PathBuf {
        self.directory.join(format!("{number:08}{SUFFIX}"))
    }

    /// Loads and indexes a segment. Only the last segment may have a torn frame or header.
    fn load(&mut self, number: u64, is_last: bool) -> Result<(), Error> {
        let path = self.path(number);
        let file = OpenOptions::new().read(true).write(true).open(&path).map_err(Error::io("open", &path))?;
        let bytes = fs::read(&path).map_err(Error::io("read", &path))?;
        let broken = |detail: &str| Error::damaged(path.display().to_string(), detail);
        let Some(first) = frame::parse_header(&bytes) else {
            // The header is synced before any frame is written, so a longer file had a valid one.
            if !is_last || bytes.len() > frame::HEADER_BYTES {
                return Err(broken("its header is corrupt"));
            }
            // Power failed while the segment was being created. The high-water mark detects any
            // loss of acknowledged data.
            return fs::remove_file(&path).map_err(Error::io("remove", &path));
        };
        // No real log gets this far, and counting further could overflow.
        if first > u64::MAX / 2 {
            return Err(broken("its first sequence number is out of range"));
        }
        if self.segments.is_empty() {
            self.sequence = first;
        }
        if first != self.sequence {
            return Err(broken("its first sequence number does not follow the previous segment"));
        }
        let mut at = frame::HEADER_BYTES;
        let (end, allocated_bytes) = (at as u64, bytes.len() as u64);
        self.segments.push_back(Segment { number, path: path.clone(), file, end, allocated_bytes, live_bytes: 0 });
        while let Some(Frame { bytes, pairs }) = Frame::parse(&bytes[at..], self.sequence) {
            for (key, value) in pairs {
                self.update_location(key, value.map(|value| ((at + value.start) as u64, value.len())));
            }
            self.sequence += 1;
            at += bytes;
        }
        self.torn = bytes[at..].iter().any(|byte| *byte != 0);
        if self.torn && !is_last {
            return Err(broken("it contains a corrupt batch"));
        }
        self.newest().end = at as u64;
        Ok(())
    }

    /// Updates the index with a key's new location in the newest segment, or with its deletion.
    fn update_location(&mut self, key: &[u8], value: Option<(u64, usize)>) {
        let before = match value {
            Some((offset, bytes)) => {
                let newest = self.newest();
                newest.live_bytes += key.len() + bytes;
                let segment = newest.number;
                self.locations.insert(key.to_vec(), ValueLocation { segment, offset, bytes })
            }
            None => self.locations.remove(key),
        };
        if let Some(before) = before
            && let Some(segment) = self.segment(before.segment)
        {
            segment.live_bytes -= key.len() + before.bytes;
        }
    }

    fn newest(&mut self) -> &mut Segment {
        self.segments.back_mut().expect("there is always a segment: `open` makes one, and the newest is never removed")
    }

    fn segment(&mut self, number: u64) -> Option<&mut Segment> {
        let first = self.segments.front()?.number;
        self.segments.get_mut(usize::try_from(number.checked_sub(first)?).ok()?)
    }

    /// Durably creates the segment with this number and makes it the newest.
    fn add_segment(&mut self, number: u64) -> Result<(), Error> {
        let path = self.path(number);
        let mut options = OpenOptions::new();
        let created = options.read(true).write(true).create_new(true).mode(0o600).open(&path);
        let file = created.map_err(Error::io("create", &path))?;
        keep_owner(&file, &self.directory).map_err(Error::io("chown", &path))?;
        file.write_all_at(&frame::header(self.sequence), 0).map_err(Error::io("write", &path))?;
        file.sync_all().map_err(Error::io("fsync", &path))?;
        sync_directory(&self.directory)?;
        let end = frame::HEADER_BYTES as u64;
        self.segments.push_back(Segment { number, path, file, end, allocated_bytes: end, live_bytes: 0 });
        Ok(())
    }

    /// Starts a new segment. Also compacts the oldest segments if they have little live data, by
    /// copying that data into the new segment.
    fn roll_segment(&mut self) -> Result<(), Error> {
        self.truncate_tail()?;
        let next = self.newest().number + 1;
        self.add_segment(next)?;
        let few = |segment: &&Segment| segment.live_bytes <= COPIED_BYTES_MAX;
        let upto = self.segments.iter().take_while(few).last().map_or(0, |segment| segment.number);
        let mut copied = Batch::default();
        for (key, location) in self.locations.iter().filter(|(_, location)| location.segment <= upto) {
            copied.put(key.clone(), self.read(location)?);
        }
        if copied.is_empty() { Ok(()) } else { self.append(&copied) }
    }

    /// Writes one frame at the end of the newest segment.
    fn append(&mut self, batch: &Batch) -> Result<(), Error> {
        let (bytes, values) = frame::render(self.sequence, batch);
        let newest = self.newest();
        let at = newest.end;
        let end = at + bytes.len() as u64;
        newest.preallocate(end);
        newest.file.write_all_at(&bytes, at).map_err(Error::io("write", &newest.path))?;
        newest.end = end;
        self.sequence += 1;
        self.synchronised = false;
        for ((key, _), value) in batch.iter().zip(values) {
            self.update_location(key, value.map(|value| (at + value.start as u64, value.len())));
        }
        Ok(())
    }

    /// Durably truncates the newest segment after its last complete frame. This removes the remains
    /// of a torn write, which could otherwise later be parsed as valid data.
    fn truncate_tail(&mut self) -> Result<(), Error> {
        let newest = self.newest();
        newest.file.set_len(newest.end).map_err(Error::io("truncate", &newest.path))?;
        newest.file.sync_all().map_err(Error::io("fsync", &newest.path))?;
        newest.allocated_bytes = newest.end;
        (self.torn, self.synchronised) = (false, true);
        Ok(())
    }

    /// Deletes segments that have no live data, oldest first, and stops at the first one that has
    /// some. This order ensures that a deleted key cannot reappear after a restart.
    fn remove_old(&mut self) -> Result<(), Error> {
        while self.segments.len() > 1 && self.segments[0].live_bytes == 0 {
            let path = &self.segments[0].path;
            fs::remove_file(path).map_err(Error::io("remove", path))?;
            sync_directory(&self.directory)?;
            self.segments.pop_front();
        }
        Ok(())
    }

    fn read(&self, location: &ValueLocation) -> Result<Vec<u8>, Error> {
        let first = self.segments.front().map_or(0, |segment| segment.number);
        let at = usize::try_from(location.segment - first).unwrap_or(usize::MAX);
        let segment = self.segments.get(at).ok_or(Error::Closed)?;
        let mut value = vec![0; location.bytes];
        segment.file.read_exact_at(&mut value, location.offset).map_err(Error::io("read", &segment.path))?;
        Ok(value)
    }

    fn is_open(&self) -> Result<(), Error> {
        if self.owner.is_some() { Ok(()) } else { Err(Error::Closed) }
    }
}

impl Segment {
    /// Extends the segment file if it is shorter than `end` bytes. Errors are ignored, because the
    /// following write reports a full disk.
    fn preallocate(&mut self, end: u64) {
        if end <= self.allocated_bytes {
            return;
        }
        let bytes = end - self.allocated_bytes + PREALLOCATE_BYTES;
        if rustix::fs::fallocate(&self.file, FallocateFlags::empty(), self.allocated_bytes, bytes).is_ok() {
            self.allocated_bytes += bytes;
        }
    }
}

impl Backend for Segments {
    fn write(&mut self, batch: &Batch) -> Result<(), Error> {
        self.is_open()?;
        if self.torn {
            self.truncate_tail()?;
        }
        if self.newest().end > SEGMENT_BYTES {
            self.roll_segment()?;
        }
        self.append(batch)
    }

    fn sync(&mut self) -> Result<(), Error> {
        self.is_open()?;
        if self.synchronised {
            return Ok(());
        }
        if !is_planted(Bug::NoFsync) {
            let newest = self.newest();
            newest.file.sync_data().map_err(Error::io("fsync", &newest.path))?;
        }
        self.synchronised = true;
        self.remove_old()
    }

    fn scan(&self, range: Range<&[u8]>, visit: &mut Visit<'_>) -> Result<(), Error> {
        self.is_open()?;
        let bounds = (Bound::Included(range.start), Bound::Excluded(range.end));
        let mut found = self.locations.range::<[u8], _>(bounds);
        found.try_for_each(|(key, location)| visit(key, &self.read(location)?))
    }

    fn close(&mut self) -> Result<(), Error> {
        self.sync()?;
        self.owner = None;
        Ok(())
    }
}

#[cfg(test)]
mod tests;
