//! The stable on-disk encoding of all consensus data. No other module converts to or from it.
//!
//! ```text
//! entry    = version:u8 kind:u8 term:u64be body     the index is the storage record's
//!   kind 0 = blank, no body
//!   kind 1 = batch,      {"now_ms":1,"commands":[…],"proposals":[{"server":1,"generation":2,"sequence":3,"first_pending":3,"commands":1}]}
//!   kind 2 = membership, {"configs":[[1]],"peers":{"1":{"address":"…"}}}
//! vote     = {"format":2,"term":3,"server":1,"committed":true}
//! log id   = {"format":2,"term":3,"index":9}
//! snapshot's meta = {"format":2,"last":{…},"membership_at":{…},"configs":[[1]],"peers":{…}}
//! ```
//!
//! A batch's commands are assigned to its proposals in order, using each proposal's `commands`
//! count. `"fence":5` in a proposal names the only term in which it may be applied. A batch without
//! `proposals` belongs to no client session and is applied in full; only tests create one. An
//! entry's version is the state version that its reader must support: [`muster_state::version`].
//! The encoding of a snapshot's state is described in [`snapshot`].
//!
//! A record with another format or version, an unknown kind or an unknown command stops the server.
//! Skipping it would make this replica diverge from the others.

mod batch;
mod proposal;
mod snapshot;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use muster_state::version::{self, Version};
use openraft::EntryPayload;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::machine::ReplicatedState;
use super::types::{Entry, LogId, Membership, Peer, SnapshotMeta, StoredMembership, Vote};

pub use batch::{Rendered, batch, pack, parse_batch};
pub use proposal::{parse_proposal, render_proposal};
pub(super) use snapshot::{parse_state, render_state};

/// The version of the encoding that this module uses for everything except Raft log entries.
pub const FORMAT: u8 = 2;

const BLANK: u8 = 0;
const BATCH: u8 = 1;
const MEMBERSHIP: u8 = 2;
const ENTRY_HEAD_BYTES: usize = 1 + 1 + 8;

/// An error decoding stored bytes. The message never quotes the bytes, because they may be secret.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The record was written in an unsupported format by another version of Muster.
    #[error("{what} has format {found}, but this binary supports format {FORMAT}: another Muster version wrote it")]
    Format {
        /// A description of the record that cannot be read.
        what: &'static str,
        /// The format version found in the record.
        found: u64,
    },
    /// The entry requires a newer version of Muster.
    #[error(
        "a Raft log entry needs version {needed} of the state, but this binary supports up to {}: install the release \
         that the other servers run (`muster get servers`), or a later one",
        version::newest()
    )]
    Newer {
        /// The version of the replicated state that a binary must support to apply the log entry.
        needed: Version,
    },
    /// The bytes are malformed.
    #[error("{what} cannot be read: {detail}")]
    Form {
        /// A description of the record that cannot be read.
        what: &'static str,
        /// The reason for, or position of, the failure.
        detail: String,
    },
}

impl Error {
    pub(super) fn form(what: &'static str, detail: impl Into<String>) -> Self {
        Self::Form { what, detail: detail.into() }
    }
}

/// Maximum size in bytes of the metadata in a log entry with one proposal: the entry's header, the
/// timestamp and the proposal's header.
pub const BATCH_OVERHEAD_BYTES: usize = 384;

/// Encodes an entry as the payload of a storage record.
#[must_use]
pub fn render_entry<M: ReplicatedState>(entry: &Entry<M>) -> Vec<u8> {
    let (kind, body) = match &entry.payload {
        EntryPayload::Blank => (BLANK, Cow::Borrowed("")),
        EntryPayload::Normal(batch) => (BATCH, batch.json().into()),
        EntryPayload::Membership(membership) => (MEMBERSHIP, to_json(&MembershipForm::new(membership)).into()),
    };
    let mut bytes = Vec::with_capacity(ENTRY_HEAD_BYTES + body.len());
    bytes.extend_from_slice(&[required_version(entry).0, kind]);
    bytes.extend_from_slice(&entry.log_id.leader_id.term.to_be_bytes());
    bytes.extend_from_slice(body.as_bytes());
    bytes
}

/// Returns the state version that a binary must support to apply `entry`.
fn required_version<M: ReplicatedState>(entry: &Entry<M>) -> Version {
    let EntryPayload::Normal(batch) = &entry.payload else { return version::FIRST };
    let commands = batch.parts().iter().flat_map(|part| part.commands.iter());
    commands.map(M::needed).max().unwrap_or(version::FIRST)
}

/// Checks that this binary is new enough to apply all of the encoded entries.
///
/// # Errors
/// Returns [`Error::Newer`] if an entry requires a newer state version.
pub fn check_versions<'a>(entries: impl IntoIterator<Item = &'a Vec<u8>>) -> Result<(), Error> {
    let newest = entries.into_iter().filter_map(|bytes| bytes.first()).max().copied().map(Version);
    newest.filter(|needed| *needed > version::newest()).map_or(Ok(()), |needed| Err(Error::Newer { needed }))
}

/// Returns the size in bytes of `entry` when encoded by [`render_entry`]. The size of a membership
/// entry is an estimate.
#[must_use]
pub fn entry_bytes<M: ReplicatedState>(entry: &Entry<M>) -> usize {
    ENTRY_HEAD_BYTES
        + match &entry.payload {
            EntryPayload::Blank => 0,
            EntryPayload::Normal(batch) => batch.json().len(),
            EntryPayload::Membership(_) => BATCH_OVERHEAD_BYTES,
        }
}

/// Decodes the entry in the storage record at `index`.
///
/// # Errors
/// Returns an [`Error`] if the bytes are malformed or require a newer state version.
pub fn parse_entry<M: ReplicatedState>(index: u64, bytes: &[u8]) -> Result<Entry<M>, Error> {
    let what = "a log entry";
    let (head, body) = bytes.split_at_checked(ENTRY_HEAD_BYTES).ok_or_else(|| Error::form(what, "too short"))?;
    match Version(head[0]) {
        needed if needed > version::newest() => return Err(Error::Newer { needed }),
        needed if needed < version::FIRST => return Err(Error::form(what, format!("it has version {needed}"))),
        _ => {}
    }
    let term = head[2..].first_chunk::<8>().map_or(0, |term| u64::from_be_bytes(*term));
    let payload = match head[1] {
        BLANK if body.is_empty() => EntryPayload::Blank,
        BATCH => {
            let json = std::str::from_utf8(body).map_err(|_| Error::form(what, "not UTF-8"))?;
            EntryPayload::Normal(parse_batch(json)?)
        }
        MEMBERSHIP => EntryPayload::Membership(from_json::<MembershipForm>("a membership", body)?.membership()?),
        kind => return Err(Error::form(what, format!("unknown kind {kind}"))),
    };
    Ok(Entry { log_id: log_id(term, index), payload })
}

/// Encodes a vote.
#[must_use]
pub fn render_vote(vote: &Vote) -> Vec<u8> {
    to_json(&VoteForm {
        format: FORMAT,
        term: vote.leader_id.term,
        server: vote.leader_id.voted_for,
        committed: vote.committed,
    })
    .into_bytes()
}

/// Decodes a vote.
///
/// # Errors
/// Returns an [`Error`] if the bytes are malformed or have an unsupported format.
pub fn parse_vote(bytes: &[u8]) -> Result<Vote, Error> {
    let form: VoteForm = from_formatted("the vote", bytes)?;
    Ok(Vote { committed: form.committed, ..Vote::new(form.term, form.server) })
}

/// Encodes a log id.
#[must_use]
pub fn render_log_id(id: &LogId) -> Vec<u8> {
    to_json(&PositionForm { format: FORMAT, term: id.leader_id.term, index: id.index }).into_bytes()
}

/// Decodes a log id.
///
/// # Errors
/// Returns an [`Error`] if the bytes are malformed or have an unsupported format.
pub fn parse_log_id(bytes: &[u8]) -> Result<LogId, Error> {
    from_formatted("a log position", bytes).map(|form: PositionForm| log_id(form.term, form.index))
}

/// Encodes a Raft snapshot's metadata.
#[must_use]
pub fn render_meta(meta: &SnapshotMeta) -> Vec<u8> {
    let MembershipForm { configs, peers } = MembershipForm::new(meta.last_membership.membership());
    to_json(&MetaForm {
        format: FORMAT,
        last: meta.last_log_id.as_ref().map(LogIdForm::new),
        membership_at: meta.last_membership.log_id().as_ref().map(LogIdForm::new),
        configs,
        peers,
    })
    .into_bytes()
}

/// Decodes the output of [`render_meta`].
///
/// # Errors
/// Returns an [`Error`] if the bytes are malformed or have an unsupported format.
pub fn parse_meta(bytes: &[u8]) -> Result<SnapshotMeta, Error> {
    let form: MetaForm = from_formatted("the Raft snapshot metadata", bytes)?;
    let membership_at = form.membership_at.map(|id| id.log_id());
    let membership = MembershipForm { configs: form.configs, peers: form.peers }.membership()?;
    let last_membership = StoredMembership::new(membership_at, membership);
    Ok(SnapshotMeta { last_log_id: form.last.map(|id| id.log_id()), last_membership })
}

fn log_id(term: u64, index: u64) -> LogId {
    LogId::new_term_index(term, index)
}

#[derive(Serialize, Deserialize)]
struct VoteForm {
    format: u8,
    term: u64,
    server: u64,
    committed: bool,
}

#[derive(Serialize, Deserialize)]
struct PositionForm {
    format: u8,
    term: u64,
    index: u64,
}

#[derive(Serialize, Deserialize)]
struct LogIdForm {
    term: u64,
    index: u64,
}

impl LogIdForm {
    fn new(id: &LogId) -> Self {
        Self { term: id.leader_id.term, index: id.index }
    }

    fn log_id(&self) -> LogId {
        log_id(self.term, self.index)
    }
}

#[derive(Serialize, Deserialize)]
struct MembershipForm {
    configs: Vec<BTreeSet<u64>>,
    peers: BTreeMap<u64, Peer>,
}

impl MembershipForm {
    fn new(membership: &Membership) -> Self {
        let peers = membership.nodes().map(|(id, peer)| (*id, peer.clone())).collect();
        Self { configs: membership.get_joint_config().clone(), peers }
    }

    fn membership(self) -> Result<Membership, Error> {
        Membership::new(self.configs, self.peers).map_err(|_| Error::form("a membership", "a voter has no address"))
    }
}

#[derive(Serialize, Deserialize)]
struct MetaForm {
    format: u8,
    last: Option<LogIdForm>,
    membership_at: Option<LogIdForm>,
    configs: Vec<BTreeSet<u64>>,
    peers: BTreeMap<u64, Peer>,
}

#[derive(Deserialize)]
struct FormatOnly {
    format: u64,
}

fn to_json(form: &impl Serialize) -> String {
    serde_json::to_string(form).expect("all map keys are strings or numbers, so serialization cannot fail")
}

fn from_json<T: DeserializeOwned>(what: &'static str, bytes: &[u8]) -> Result<T, Error> {
    // Validating UTF-8 once is cheaper than validating each string.
    from_text(what, std::str::from_utf8(bytes).map_err(|_| Error::form(what, "not UTF-8"))?)
}

fn from_text<T: DeserializeOwned>(what: &'static str, json: &str) -> Result<T, Error> {
    serde_json::from_str(json).map_err(|error| Error::form(what, describe_json_error(&error)))
}

fn from_formatted<T: DeserializeOwned>(what: &'static str, bytes: &[u8]) -> Result<T, Error> {
    let found = from_json::<FormatOnly>(what, bytes)?.format;
    if found != u64::from(FORMAT) {
        return Err(Error::Format { what, found });
    }
    from_json(what, bytes)
}

/// Describes the kind and position of a JSON error. Omits serde's message, which quotes the value.
fn describe_json_error(error: &serde_json::Error) -> String {
    format!("{:?} error at line {} column {}", error.classify(), error.line(), error.column())
}

#[cfg(test)]
mod tests;
