//! The in-memory index of the log. It translates appends, truncations and purges into writes, and
//! rejects gaps.
//!
//! Its only I/O is reading through a [`Backend`]. The whole log is verified when it is opened:
//! every record after the purge point must be present and intact, and the hash chain must be
//! unbroken.

use std::collections::VecDeque;
use std::ops::Range;

use muster_planted_bugs::{Bug, is_planted};

use super::Error;
use super::backend::{Backend, Batch};
use super::record::{self, Digest, Kind};

/// The last record that was purged because a snapshot covers it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PurgePoint {
    /// The record's index. The log starts at the next index.
    pub index: u64,
    /// Opaque data that the caller stores with the purge point (the Raft log ID).
    pub detail: Vec<u8>,
}

/// The Raft vote and commit position that were read from disk when the log was opened.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Values {
    pub(super) vote: Option<Vec<u8>>,
    pub(super) committed: Option<Vec<u8>>,
}

/// The in-memory index of the Raft log: its range of indices, and the digest and size of each
/// record.
#[derive(Debug, Default)]
pub(super) struct Log {
    /// The index of the first record. `None` if nothing was ever appended or purged; the first
    /// append may then have any index.
    first: Option<u64>,
    slots: VecDeque<Slot>,
    /// The total payload size of all records, in bytes.
    payload_bytes: usize,
    purged: Option<PurgePoint>,
    /// The digest of the last purged record, where the log's hash chain starts. All zeros if this
    /// server never had that record, for example because it received a snapshot instead.
    anchor: Digest,
}

#[derive(Debug)]
struct Slot {
    digest: Digest,
    payload_bytes: usize,
}

impl Log {
    /// Reads and verifies the whole log.
    ///
    /// # Errors
    /// Returns [`Error::Damaged`] for the first corruption found, or an error from the backend.
    pub(super) fn open(backend: &impl Backend) -> Result<(Self, Values), Error> {
        let extent = read_value(backend, Kind::Extent)?.map(|bytes| Extent::parse(&bytes)).transpose()?;
        let mut log = Self::default();
        if let Some(bytes) = read_value(backend, Kind::Purged)? {
            log.set_purged(&bytes)?;
        }
        if log.first.is_none() {
            log.first = extent.as_ref().map(|extent| extent.first);
        }
        log.read_records(backend)?;
        if log.extent() != extent {
            return Err(Error::damaged("the log", "its first or last record is missing or has changed"));
        }
        let vote = read_value(backend, Kind::Vote)?;
        let committed = read_value(backend, Kind::Committed)?;
        Ok((log, Values { vote, committed }))
    }

    /// Returns the range of indices in the log.
    pub(super) fn range(&self) -> Range<u64> {
        let first = self.first.unwrap_or(0);
        first..first + self.slots.len() as u64
    }

    /// Returns the purge point, if anything was ever purged.
    pub(super) fn purged(&self) -> Option<&PurgePoint> {
        self.purged.as_ref()
    }

    /// Returns the total payload size of the log in bytes.
    pub(super) fn payload_bytes(&self) -> usize {
        self.payload_bytes
    }

    fn push(&mut self, slot: Slot) {
        self.payload_bytes += slot.payload_bytes;
        self.slots.push_back(slot);
    }

    /// Appends one record.
    ///
    /// # Errors
    /// Returns [`Error::Rule`] if it would leave a gap or overwrite a record, or
    /// [`Error::TooLarge`].
    pub(super) fn append(&mut self, batch: &mut Batch, index: u64, payload: &[u8]) -> Result<(), Error> {
        let end = self.range().end;
        if self.first.is_some() && index != end {
            return Err(Error::Rule(format!("cannot append index {index}: the next index is {end}")));
        }
        let (bytes, digest) = record::encode_record(index, &self.last_digest(), payload)?;
        let leaves_hole = is_planted(Bug::AppendLeavesHole) && index.is_multiple_of(8);
        if !leaves_hole {
            batch.put(record::record_key(index), bytes);
        }
        self.first.get_or_insert(index);
        self.push(Slot { digest, payload_bytes: payload.len() });
        self.put_extent(batch)
    }

    /// Removes all records from index `from` onwards.
    pub(super) fn truncate(&mut self, batch: &mut Batch, from: u64) -> Result<(), Error> {
        while self.range().end > from {
            let index = self.range().end - 1;
            self.payload_bytes -= self.slots.pop_back().map_or(0, |slot| slot.payload_bytes);
            batch.delete(record::record_key(index));
        }
        if self.slots.is_empty() && self.purged.is_none() {
            self.first = None;
        }
        self.put_extent(batch)
    }

    /// Removes all records up to and including `point`. `point` may be past the end of the log, as
    /// after a snapshot is installed. Does nothing if the log is already purged that far.
    pub(super) fn purge(&mut self, batch: &mut Batch, point: PurgePoint) -> Result<(), Error> {
        if self.purged.as_ref().is_some_and(|purged| purged.index >= point.index) {
            return Ok(());
        }
        let mut anchor = Digest::default();
        while !self.slots.is_empty() && self.range().start <= point.index {
            let index = self.range().start;
            let Some(slot) = self.slots.pop_front() else {
                break;
            };
            batch.delete(record::record_key(index));
            self.payload_bytes -= slot.payload_bytes;
            self.first = Some(index + 1);
            anchor = if index == point.index { slot.digest } else { Digest::default() };
        }
        self.first = Some(point.index + 1);
        self.anchor = anchor;
        let mut bytes = point.index.to_be_bytes().to_vec();
        bytes.extend_from_slice(&self.anchor);
        bytes.extend_from_slice(&point.detail);
        batch.put(Kind::Purged.key(), record::encode_value(Kind::Purged, &bytes)?);
        self.purged = Some(point);
        self.put_extent(batch)
    }

    /// Returns the payloads of the existing records in `range`, in order. Stops at `bytes_max`, but
    /// returns at least one record.
    ///
    /// # Errors
    /// Returns [`Error::Damaged`] if a record is missing or corrupt, or an error from the backend.
    pub(super) fn read(
        &self,
        backend: &impl Backend,
        range: Range<u64>,
        bytes_max: usize,
    ) -> Result<Vec<(u64, Vec<u8>)>, Error> {
        let present = self.range();
        let (from, mut to) = (range.start.max(present.start), range.end.min(present.end));
        let mut bytes = 0;
        for index in from..to {
            bytes += self.slots[slot_number(&present, index)].payload_bytes;
            if bytes > bytes_max && index > from {
                to = index;
                break;
            }
        }
        let mut found = Vec::new();
        let mut expected = from;
        visit_records(backend, from..to.max(from), |opened| {
            let slot = &self.slots[slot_number(&present, opened.index)];
            if opened.index != expected || opened.digest != slot.digest {
                return Err(Error::damaged(format!("log record {expected}"), "it has changed since it was written"));
            }
            found.push((opened.index, opened.payload.to_vec()));
            expected += 1;
            Ok(())
        })?;
        if expected < to {
            return Err(Error::damaged(format!("log record {expected}"), "it is missing"));
        }
        Ok(found)
    }

    fn read_records(&mut self, backend: &impl Backend) -> Result<(), Error> {
        visit_records(backend, 0..u64::MAX, |opened| {
            let expected = self.range().end;
            if self.first.is_none() || opened.index != expected {
                return Err(Error::damaged(
                    format!("log record {expected}"),
                    format!("found record {} instead", opened.index),
                ));
            }
            if opened.previous != self.last_digest() {
                return Err(Error::damaged(
                    format!("log record {expected}"),
                    "it does not continue the previous record's hash chain",
                ));
            }
            self.push(Slot { digest: opened.digest, payload_bytes: opened.payload.len() });
            Ok(())
        })
    }

    fn set_purged(&mut self, bytes: &[u8]) -> Result<(), Error> {
        let parsed =
            bytes.split_first_chunk::<8>().and_then(|(index, rest)| Some((index, rest.split_first_chunk::<32>()?)));
        let Some((index, (anchor, detail))) = parsed else {
            return Err(Error::damaged("the purge point", "it is too short"));
        };
        let index = u64::from_be_bytes(*index);
        self.anchor = *anchor;
        self.first = Some(index.saturating_add(1));
        self.purged = Some(PurgePoint { index, detail: detail.to_vec() });
        Ok(())
    }

    fn last_digest(&self) -> Digest {
        self.slots.back().map_or(self.anchor, |slot| slot.digest)
    }

    fn extent(&self) -> Option<Extent> {
        self.first.map(|first| Extent { first, end: self.range().end, last: self.last_digest() })
    }

    fn put_extent(&self, batch: &mut Batch) -> Result<(), Error> {
        match self.extent() {
            Some(extent) => batch.put(Kind::Extent.key(), record::encode_value(Kind::Extent, &extent.render())?),
            None => batch.delete(Kind::Extent.key()),
        }
        Ok(())
    }
}

/// The bounds of the log and the digest of its last record.
#[derive(Debug, PartialEq, Eq)]
struct Extent {
    first: u64,
    end: u64,
    last: Digest,
}

impl Extent {
    fn render(&self) -> Vec<u8> {
        [self.first.to_be_bytes().as_slice(), &self.end.to_be_bytes(), &self.last].concat()
    }

    fn parse(bytes: &[u8]) -> Result<Self, Error> {
        let parsed = bytes.split_first_chunk::<8>().and_then(|(first, rest)| {
            let (end, last) = rest.split_first_chunk::<8>()?;
            Some((u64::from_be_bytes(*first), u64::from_be_bytes(*end), Digest::try_from(last).ok()?))
        });
        let (first, end, last) = parsed.ok_or_else(|| Error::damaged("the log's index range", "it is too short"))?;
        Ok(Self { first, end, last })
    }
}

/// Reads and verifies the metadata value of the given `kind`, such as the Raft vote. Returns `None`
/// if it is not stored.
///
/// # Errors
/// Returns [`Error::Damaged`] if the value is corrupt, or an error from the backend.
pub(super) fn read_value(backend: &impl Backend, kind: Kind) -> Result<Option<Vec<u8>>, Error> {
    let key = kind.key();
    let mut after = key.clone();
    after.push(0);
    let mut payload = None;
    backend.scan(&key..&after, &mut |_, bytes| {
        payload = Some(record::decode_value(kind, bytes)?.to_vec());
        Ok(())
    })?;
    Ok(payload)
}

fn slot_number(present: &Range<u64>, index: u64) -> usize {
    usize::try_from(index - present.start).unwrap_or(usize::MAX)
}

/// Verifies and visits the records whose index is in `range`.
fn visit_records(
    backend: &impl Backend,
    range: Range<u64>,
    mut visit: impl FnMut(record::OpenedRecord<'_>) -> Result<(), Error>,
) -> Result<(), Error> {
    let (from, to) = (record::record_key(range.start), record::record_key(range.end));
    backend.scan(&from..&to, &mut |key, value| visit(record::decode_record(record::parse_record_key(key)?, value)?))
}

#[cfg(test)]
mod tests;
