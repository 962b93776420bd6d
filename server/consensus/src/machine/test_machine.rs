//! A small state machine for the consensus tests. It stores and numbers the notes written to it.

use std::collections::BTreeSet;

use muster_state::Stamp;
use muster_state::version::{FIRST, Version};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::{Applied, ReplicatedState};
use crate::codec;
use crate::proposal::{Proposal, ProposalId};
use crate::types::Batch;

/// The prefix of notes that require state version 2.
pub const NEWER: &str = "newer";
/// The prefix of notes that may be delayed for batching.
pub const CAN_WAIT: &str = "can wait";
/// The first note of a state that counts as large.
pub const LARGE: &str = "large state";

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TestMachine {
    pub notes: Vec<Note>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Note {
    pub index: u64,
    pub now_ms: u64,
    pub text: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Write {
    pub text: String,
}

impl Write {
    pub fn new(text: impl Into<String>) -> Self {
        Self { text: text.into() }
    }
}

/// Builds a proposal that writes the given notes.
pub fn mk_proposal(id: ProposalId, texts: &[&str]) -> Proposal<TestMachine> {
    codec::pack(id, texts.iter().map(|text| codec::Rendered::new(Write::new(*text)).unwrap()).collect())
}

/// Builds a batch without a client session, which is always applied in full.
pub fn mk_batch(now_ms: u64, texts: &[&str]) -> Batch<TestMachine> {
    let commands: Vec<Write> = texts.iter().map(|text| Write::new(*text)).collect();
    let commands = serde_json::to_string(&commands).unwrap();
    codec::parse_batch(&format!("{{\"now_ms\":{now_ms},\"commands\":{commands}}}")).unwrap()
}

impl ReplicatedState for TestMachine {
    type Command = Write;
    /// The number of notes, including the new one.
    type Reply = u64;
    type Change = String;

    fn can_wait(command: &Write) -> bool {
        command.text.starts_with(CAN_WAIT)
    }

    fn apply(&mut self, index: u64, stamp: Stamp, command: Write) -> Applied<u64, String> {
        self.notes.push(Note { index, now_ms: stamp.now_ms, text: command.text.clone() });
        Applied { reply: self.notes.len() as u64, changes: vec![command.text] }
    }

    fn needed(command: &Write) -> Version {
        Version(FIRST.0 + u8::from(command.text.starts_with(NEWER)))
    }

    fn latest(&self) -> Stamp {
        Stamp { now_ms: self.notes.iter().map(|note| note.now_ms).max().unwrap_or(0) }
    }

    fn is_large(&self) -> bool {
        self.notes.first().is_some_and(|note| note.text == LARGE)
    }

    fn hash_changed(&self, changes: &BTreeSet<String>, hash: &mut Sha256) {
        changes.iter().for_each(|text| hash.update(text));
    }

    fn hash_part(&self, part: u64, hash: &mut Sha256) {
        hash.update(part.to_be_bytes());
        hash.update(serde_json::to_vec(self).unwrap());
    }

    fn to_snapshot(&self) -> Result<Vec<u8>, String> {
        serde_json::to_vec(self).map_err(|error| error.to_string())
    }

    fn from_snapshot(bytes: &[u8]) -> Result<Self, String> {
        serde_json::from_slice(bytes).map_err(|error| error.to_string())
    }
}
