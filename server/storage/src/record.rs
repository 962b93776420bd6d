//! The encoding of keys, checksummed values and log records. Performs no I/O.
//!
//! Format 1. All integers are big-endian.
//!
//! ```text
//! value   = format:u8 kind:u8 length:u32 payload sha256(all before)
//! record  = format:u8 kind:u8 index:u64 previous:[u8;32] length:u32 payload sha256(all before)
//! keys      01 kind                 a value
//!           02 index:u64            a record
//! ```
//!
//! `previous` is the digest of the preceding record, so a swapped, missing or replayed record
//! breaks the chain. The digest also detects corruption that a 32-bit checksum could miss.

use sha2::{Digest as _, Sha256};

use super::Error;

/// The version of the record format described in the module documentation.
pub const FORMAT: u8 = 1;

/// The maximum payload size of a record, in bytes. A Raft entry is a batch of commands of up to 256
/// KiB, or one larger command up to this limit. Larger records would delay heartbeats behind a
/// single fsync.
pub const PAYLOAD_BYTES_MAX: usize = 1024 * 1024;

/// A SHA-256 digest. All zeros means that there is no previous record.
pub type Digest = [u8; 32];

const DIGEST_BYTES: usize = 32;
const VALUE_HEAD_BYTES: usize = 1 + 1 + 4;
const RECORD_HEAD_BYTES: usize = 1 + 1 + 8 + DIGEST_BYTES + 4;
const RECORD_KIND: u8 = 0x10;
const VALUE_KEYS: u8 = 0x01;
const RECORD_KEYS: u8 = 0x02;

/// The kinds of metadata values, such as the Raft vote, that are stored alongside the log records.
/// The discriminants are persisted and must never be reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// The ID of the server that owns the log.
    Identity = 1,
    /// The Raft vote.
    Vote = 2,
    /// The last known Raft commit position, which may lag behind the actual one.
    Committed = 3,
    /// The last purged record.
    Purged = 4,
    /// The log's range of indices, stored so that a missing first or last record is detected.
    Extent = 5,
    /// The sequence number of the last write batch; see [`super::high_water_mark`].
    Batch = 6,
}

impl Kind {
    /// Returns the key under which this value is stored.
    #[must_use]
    pub fn key(self) -> Vec<u8> {
        vec![VALUE_KEYS, self as u8]
    }

    fn name(self) -> &'static str {
        match self {
            Self::Identity => "the log's identity",
            Self::Vote => "the vote",
            Self::Committed => "the committed position",
            Self::Purged => "the purge point",
            Self::Extent => "the log's index range",
            Self::Batch => "the number of the last batch",
        }
    }
}

/// Returns the key of the record at `index`.
#[must_use]
pub fn record_key(index: u64) -> Vec<u8> {
    [&[RECORD_KEYS][..], &index.to_be_bytes()].concat()
}

/// Extracts the index from a record's key.
///
/// # Errors
/// Returns [`Error::Damaged`] if the key is malformed.
pub fn parse_record_key(key: &[u8]) -> Result<u64, Error> {
    match key.split_first() {
        Some((&RECORD_KEYS, index)) => index.try_into().ok().map(u64::from_be_bytes),
        _ => None,
    }
    .ok_or_else(|| Error::damaged("the log", "a key is malformed"))
}

/// Encodes a payload with its kind and a checksum, which [`decode_value`] verifies.
///
/// # Errors
/// Returns [`Error::TooLarge`] if the payload exceeds [`PAYLOAD_BYTES_MAX`].
pub fn encode_value(kind: Kind, payload: &[u8]) -> Result<Vec<u8>, Error> {
    let length = bounded_length(kind.name(), payload)?;
    let mut bytes = Vec::with_capacity(VALUE_HEAD_BYTES + payload.len() + DIGEST_BYTES);
    bytes.extend_from_slice(&[FORMAT, kind as u8]);
    bytes.extend_from_slice(&length.to_be_bytes());
    bytes.extend_from_slice(payload);
    finish(&mut bytes);
    Ok(bytes)
}

/// Verifies an encoded value and returns its payload.
///
/// # Errors
/// Returns [`Error::Damaged`] if it is corrupt, or [`Error::Format`] if a later version wrote it.
pub fn decode_value(kind: Kind, bytes: &[u8]) -> Result<&[u8], Error> {
    let (body, _) = checked(kind.name(), bytes)?;
    match body.split_at_checked(VALUE_HEAD_BYTES) {
        Some((&[_, found, a, b, c, d], payload))
            if found == kind as u8 && u32::from_be_bytes([a, b, c, d]) as usize == payload.len() =>
        {
            Ok(payload)
        }
        _ => Err(Error::damaged(kind.name(), "its header does not match its contents")),
    }
}

/// Encodes a log record. Returns its bytes and its digest, which the next record must reference.
///
/// # Errors
/// Returns [`Error::TooLarge`] if the payload exceeds [`PAYLOAD_BYTES_MAX`].
pub fn encode_record(index: u64, previous: &Digest, payload: &[u8]) -> Result<(Vec<u8>, Digest), Error> {
    let length = bounded_length("a log record", payload)?;
    let mut bytes = Vec::with_capacity(RECORD_HEAD_BYTES + payload.len() + DIGEST_BYTES);
    bytes.extend_from_slice(&[FORMAT, RECORD_KIND]);
    bytes.extend_from_slice(&index.to_be_bytes());
    bytes.extend_from_slice(previous);
    bytes.extend_from_slice(&length.to_be_bytes());
    bytes.extend_from_slice(payload);
    let digest = finish(&mut bytes);
    Ok((bytes, digest))
}

/// A decoded and verified log record.
#[derive(Debug, PartialEq, Eq)]
pub struct OpenedRecord<'a> {
    /// The record's log index.
    pub index: u64,
    /// The digest of the preceding record.
    pub previous: Digest,
    /// The digest of this record.
    pub digest: Digest,
    /// The record's payload.
    pub payload: &'a [u8],
}

/// Decodes a record and verifies that it belongs at `index`.
///
/// # Errors
/// Returns [`Error::Damaged`] if it is corrupt, or [`Error::Format`] if a later version wrote it.
pub fn decode_record(index: u64, bytes: &[u8]) -> Result<OpenedRecord<'_>, Error> {
    let what = || format!("log record {index}");
    let (body, digest) = checked(&what(), bytes)?;
    let mismatch = || Error::damaged(what(), "its header does not match its contents");
    let (head, payload) = body.split_at_checked(RECORD_HEAD_BYTES).ok_or_else(mismatch)?;
    let (kind, rest) = (head[1], &head[2..]);
    let (found, rest) = rest.split_first_chunk::<8>().ok_or_else(mismatch)?;
    let (previous, rest) = rest.split_first_chunk::<DIGEST_BYTES>().ok_or_else(mismatch)?;
    let length = rest.first_chunk::<4>().ok_or_else(mismatch)?;
    let fits = kind == RECORD_KIND
        && u64::from_be_bytes(*found) == index
        && u32::from_be_bytes(*length) as usize == payload.len();
    if !fits {
        return Err(mismatch());
    }
    Ok(OpenedRecord { index, previous: *previous, digest, payload })
}

fn bounded_length(what: &'static str, payload: &[u8]) -> Result<u32, Error> {
    let (bytes, limit) = (payload.len(), PAYLOAD_BYTES_MAX);
    match u32::try_from(bytes) {
        Ok(length) if bytes <= limit => Ok(length),
        _ => Err(Error::TooLarge { what, bytes, limit }),
    }
}

fn finish(bytes: &mut Vec<u8>) -> Digest {
    let digest: Digest = Sha256::digest(&bytes).into();
    bytes.extend_from_slice(&digest);
    digest
}

/// Verifies the trailing digest and the format version of `bytes`, and returns the body and the
/// digest. `what` names the data in errors.
fn checked<'a>(what: &str, bytes: &'a [u8]) -> Result<(&'a [u8], Digest), Error> {
    let Some((body, digest)) = bytes.split_last_chunk::<DIGEST_BYTES>() else {
        return Err(Error::damaged(what, "it is too short"));
    };
    if Digest::from(Sha256::digest(body)) != *digest {
        return Err(Error::damaged(what, "its checksum is wrong"));
    }
    match body.first() {
        Some(&FORMAT) => Ok((body, *digest)),
        Some(&found) => Err(Error::Format { what: what.to_owned(), found: found.into(), known: FORMAT.into() }),
        None => Err(Error::damaged(what, "it is empty")),
    }
}

#[cfg(test)]
mod tests;
