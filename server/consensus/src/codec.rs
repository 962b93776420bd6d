//! The frozen bytes of what consensus stores, and the only place that converts.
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
//! A batch's commands belong to its proposals in order, by number; `"fence":5` in a proposal names
//! the only term it may be carried out in. A batch without `proposals` belongs to no client
//! session, and all of it is carried out; only tests make one. An entry's version is that of the
//! state that its reader must know: [`muster_state::version`]. What a snapshot's state looks like
//! is said in [`snapshot`].
//!
//! A record of another format or version, of an unknown kind or with an unknown command stops the
//! server: to skip it would let this replica's state drift from the others'.

mod batch;
mod proposal;
mod snapshot;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use muster_state::version::{self, Version};
use openraft::{CommittedLeaderId, EntryPayload};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::machine::Machine;
use super::types::{Entry, LogId, Membership, Peer, SnapshotMeta, StoredMembership, Vote};

pub use batch::{Rendered, batch, pack, parse_batch};
pub use proposal::{parse_proposal, render_proposal};
pub(super) use snapshot::{parse_state, render_state};

/// The number of the format of all but entries, as described in the header of this file.
pub const FORMAT: u8 = 2;

const BLANK: u8 = 0;
const BATCH: u8 = 1;
const MEMBERSHIP: u8 = 2;
const ENTRY_HEAD_BYTES: usize = 1 + 1 + 8;

/// Stored bytes that this program cannot decode. The error never quotes them: they may be secret.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// Another version of this program wrote them.
    #[error("{what} has format {found}, this program knows {FORMAT}: another version of muster wrote it")]
    Format {
        /// The record that can't be read.
        what: &'static str,
        /// The number found.
        found: u64,
    },
    /// Only a newer version of this program can apply the entry.
    #[error(
        "a log entry needs version {needed} of the state, and this program knows {} at most: install the one that the other servers run \
         (`muster server list`), or a later one",
        version::newest()
    )]
    Newer {
        /// What a program must know to apply it.
        needed: Version,
    },
    /// The bytes are malformed.
    #[error("{what} cannot be read: {detail}")]
    Form {
        /// The record that can't be read.
        what: &'static str,
        /// Where it went wrong.
        detail: String,
    },
}

impl Error {
    pub(super) fn form(what: &'static str, detail: impl Into<String>) -> Self {
        Self::Form { what, detail: detail.into() }
    }
}

/// Maximum bytes of an entry with one proposal, not counting its commands: the entry's head, the
/// timestamp and the proposal's header.
pub const BATCH_OVERHEAD_BYTES: usize = 384;

/// The payload of the storage record for an entry.
#[must_use]
pub fn render_entry<M: Machine>(entry: &Entry<M>) -> Vec<u8> {
    let (kind, body) = match &entry.payload {
        EntryPayload::Blank => (BLANK, Cow::Borrowed("")),
        EntryPayload::Normal(batch) => (BATCH, batch.json().into()),
        EntryPayload::Membership(membership) => (MEMBERSHIP, to_json(&MembershipForm::new(membership)).into()),
    };
    let mut bytes = Vec::with_capacity(ENTRY_HEAD_BYTES + body.len());
    bytes.extend_from_slice(&[needed(entry).0, kind]);
    bytes.extend_from_slice(&entry.log_id.leader_id.term.to_be_bytes());
    bytes.extend_from_slice(body.as_bytes());
    bytes
}

/// The version of the state that a program must know to apply an entry.
fn needed<M: Machine>(entry: &Entry<M>) -> Version {
    let EntryPayload::Normal(batch) = &entry.payload else { return version::FIRST };
    let commands = batch.parts().iter().flat_map(|part| part.commands.iter());
    commands.map(M::needed).max().unwrap_or(version::FIRST)
}

/// Checks that this program is new enough to apply all of these entries.
///
/// # Errors
/// [`Error::Newer`].
pub fn check_versions<'a>(entries: impl IntoIterator<Item = &'a Vec<u8>>) -> Result<(), Error> {
    let newest = entries.into_iter().filter_map(|bytes| bytes.first()).max().copied().map(Version);
    newest.filter(|needed| *needed > version::newest()).map_or(Ok(()), |needed| Err(Error::Newer { needed }))
}

/// The size of what [`render_entry`] makes; an estimate for memberships, which are small.
#[must_use]
pub fn entry_bytes<M: Machine>(entry: &Entry<M>) -> usize {
    ENTRY_HEAD_BYTES
        + match &entry.payload {
            EntryPayload::Blank => 0,
            EntryPayload::Normal(batch) => batch.json().len(),
            EntryPayload::Membership(_) => BATCH_OVERHEAD_BYTES,
        }
}

/// The entry that a storage record at `index` carries.
///
/// # Errors
/// [`Error`].
pub fn parse_entry<M: Machine>(index: u64, bytes: &[u8]) -> Result<Entry<M>, Error> {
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
        MEMBERSHIP => EntryPayload::Membership(from_json::<MembershipForm>("a membership", body)?.membership()),
        kind => return Err(Error::form(what, format!("unknown kind {kind}"))),
    };
    Ok(Entry { log_id: log_id(term, index), payload })
}

/// Renders a vote.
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

/// Reads a vote.
///
/// # Errors
/// [`Error`].
pub fn parse_vote(bytes: &[u8]) -> Result<Vote, Error> {
    let form: VoteForm = from_formatted("the vote", bytes)?;
    let leader_id = openraft::LeaderId { term: form.term, voted_for: form.server };
    Ok(Vote { leader_id, committed: form.committed })
}

/// Renders a log id.
#[must_use]
pub fn render_log_id(id: &LogId) -> Vec<u8> {
    to_json(&PositionForm { format: FORMAT, term: id.leader_id.term, index: id.index }).into_bytes()
}

/// Reads a log id.
///
/// # Errors
/// [`Error`].
pub fn parse_log_id(bytes: &[u8]) -> Result<LogId, Error> {
    from_formatted("a log position", bytes).map(|form: PositionForm| log_id(form.term, form.index))
}

/// Renders a snapshot's metadata.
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

/// Reads what [`render_meta`] made.
///
/// # Errors
/// [`Error`].
pub fn parse_meta(bytes: &[u8]) -> Result<SnapshotMeta, Error> {
    let form: MetaForm = from_formatted("a snapshot's description", bytes)?;
    let membership_at = form.membership_at.map(|id| id.log_id());
    let membership = MembershipForm { configs: form.configs, peers: form.peers }.membership();
    let membership = StoredMembership::new(membership_at, membership);
    Ok(snapshot_meta(form.last.map(|id| id.log_id()), membership))
}

/// Builds snapshot metadata. The id comes from the last entry in the snapshot: the same history
/// gives the same bytes, so equal ids mean equal snapshots.
#[must_use]
pub fn snapshot_meta(last_log_id: Option<LogId>, last_membership: StoredMembership) -> SnapshotMeta {
    let (term, index) = last_log_id.map_or((0, 0), |id| (id.leader_id.term, id.index));
    SnapshotMeta { last_log_id, last_membership, snapshot_id: format!("{term}-{index}") }
}

fn log_id(term: u64, index: u64) -> LogId {
    LogId::new(CommittedLeaderId::new(term, 0), index)
}

#[derive(Serialize, Deserialize)]
struct VoteForm {
    format: u8,
    term: u64,
    server: Option<u64>,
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

    fn membership(self) -> Membership {
        Membership::new(self.configs, self.peers)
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
    serde_json::to_string(form).expect("these forms have keys that are strings or numbers, so they always have a JSON")
}

fn from_json<T: DeserializeOwned>(what: &'static str, bytes: &[u8]) -> Result<T, Error> {
    // One check of all bytes costs less than a check of each string in them.
    from_text(what, std::str::from_utf8(bytes).map_err(|_| Error::form(what, "not UTF-8"))?)
}

fn from_text<T: DeserializeOwned>(what: &'static str, json: &str) -> Result<T, Error> {
    serde_json::from_str(json).map_err(|error| Error::form(what, place(&error)))
}

fn from_formatted<T: DeserializeOwned>(what: &'static str, bytes: &[u8]) -> Result<T, Error> {
    let found = from_json::<FormatOnly>(what, bytes)?.format;
    if found != u64::from(FORMAT) {
        return Err(Error::Format { what, found });
    }
    from_json(what, bytes)
}

/// Where JSON went wrong, without serde's message, which quotes the value.
fn place(error: &serde_json::Error) -> String {
    format!("{:?} error at line {} column {}", error.classify(), error.line(), error.column())
}

#[cfg(test)]
mod tests;
