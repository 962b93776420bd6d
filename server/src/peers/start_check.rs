//! Peers check that a starting server still has everything that it acknowledged.
//!
//! A disk that was restored from a copy, or lost its tail, lacks a vote or entries that others have
//! counted. Raft cannot detect that. Running peers can, because each remembers what the others have
//! acknowledged. This memory is not on disk; only the count of starts survives a restart, as part
//! of the state.

mod announcer;

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

pub use announcer::{Announcer, StartError};
use uuid::Uuid;

use super::backend::ServerInfo;
use muster_consensus::types::{ServerId, Vote};
use muster_state::version::Version;
use parking_lot::Mutex;

/// One start of a server. Two processes on copies of one disk have different ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Start {
    /// Counts the starts of its data directory.
    pub generation: u64,
    /// Random.
    pub number: u64,
}

impl Start {
    /// The start that is taking place.
    #[must_use]
    pub fn new(generation: u64) -> Self {
        Self { generation, number: Uuid::new_v4().as_u64_pair().0 }
    }
}

/// What a server says of itself when it starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Announcement {
    /// Its start.
    pub start: Start,
    /// Nothing was proposed by this start yet.
    pub fresh: bool,
    /// Index of the last entry of its log.
    pub last_index: Option<u64>,
    /// The vote on its disk.
    pub vote: Option<Vote>,
    /// Newest version of the state that its program knows.
    pub knows: Version,
}

/// What a peer answers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StartAnswer {
    /// It may take part.
    Accepted,
    /// It must not take part.
    Refused(Refused),
}

/// Why a server must not take part any more. Its process should end and say so.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Refused {
    /// An operator removed it.
    #[error("this server was removed from the fleet")]
    Removed,
    /// Its program can't apply what the log holds by now.
    #[error("the fleet's state has version {in_force}, and this program knows {knows} at most")]
    ProgramTooOld {
        /// The newest version that it knows.
        knows: Version,
        /// The fleet's.
        in_force: Version,
    },
    /// Entries are gone.
    #[error(
        "this server has lost what it acknowledged: its log ends at {ends_at}, but a peer saw it acknowledge {acknowledged}"
    )]
    LostLog {
        /// Index of the last entry it has; 0: none.
        ends_at: u64,
        /// Index of the last entry that a peer saw it acknowledge.
        acknowledged: u64,
    },
    /// A vote is gone.
    #[error(
        "this server has lost what it promised: its vote is of term {term}, but a peer saw it vote otherwise in term {given}"
    )]
    LostVote {
        /// Term of the vote it has; 0: none.
        term: u64,
        /// Term of the vote that a peer saw.
        given: u64,
    },
    /// The data directory is a copy, or was restored from one.
    #[error(
        "this server's data is a copy or was set back: it says that it starts for the {generation}. time, but a peer knows of its {known}. start"
    )]
    StaleGeneration {
        /// The start it says it is.
        generation: u64,
        /// The newest start a peer knows of; the same number, if another start has used it.
        known: u64,
    },
    /// Another process is this server.
    #[error("another process runs as this server, at {address}: one of the two has a copy of the other's data")]
    Running {
        /// `host:port` of its listener for peers.
        address: String,
    },
}

impl Refused {
    /// What an operator does about it, for server `id`.
    #[must_use]
    pub fn advice(&self, id: ServerId) -> String {
        let again = "wipe its data directory and bring it in as a new one with `muster server join`";
        match self {
            Self::Running { address } => {
                format!("if this machine is the copy, {again}; if it is the original, stop muster at {address} first")
            }
            Self::ProgramTooOld { .. } => {
                "install the program that the other servers run (`muster server list`), or a later one, and start it again".into()
            }
            Self::Removed => format!("an id is never used again: {again}"),
            Self::LostLog { .. } | Self::LostVote { .. } | Self::StaleGeneration { .. } => {
                format!(
                    "if it is the only voter, keep its data and read \"The data went back in time\" in docs/operations.md; otherwise \
                     on another server run `muster server remove {id}`, then {again}"
                )
            }
        }
    }
}

/// What this server has seen its peers acknowledge since it started. Clones share the data.
/// Locked only for a map operation, never across an await.
#[derive(Clone, Debug, Default)]
pub struct Memory(Arc<Mutex<BTreeMap<ServerId, PeerHistory>>>);

#[derive(Clone, Copy, Debug, Default)]
struct PeerHistory {
    /// Index of the last entry it acknowledged, and the term of the leader it acknowledged it to.
    acknowledged: Option<(u64, u64)>,
    vote: Option<Vote>,
    start: Option<Start>,
}

impl Memory {
    /// Records that the server has accepted the vote of `leader` and holds all entries up to
    /// `last`.
    pub fn acknowledged(&self, server: ServerId, leader: Vote, last: Option<u64>) {
        let mut all = self.0.lock();
        let seen = all.entry(server).or_default();
        raise(&mut seen.vote, leader);
        let Some(last) = last else { return };
        let newer = match seen.acknowledged {
            // A newer leader may have truncated entries from an earlier one.
            Some((before, term)) => leader.leader_id.term > term || last > before,
            None => true,
        };
        if newer {
            seen.acknowledged = Some((last, leader.leader_id.term));
        }
    }

    /// The server has this vote on its disk.
    pub fn voted(&self, server: ServerId, vote: Vote) {
        raise(&mut self.0.lock().entry(server).or_default().vote, vote);
    }

    /// Whether that server takes part with this start, as far as was seen.
    pub fn knows(&self, server: ServerId, start: Start) -> bool {
        self.0.lock().get(&server).is_some_and(|seen| seen.start == Some(start))
    }

    /// Records a message from this start. Returns false if another process has since replaced it;
    /// its messages must then be ignored.
    pub fn hears(&self, server: ServerId, start: Start) -> bool {
        let mut all = self.0.lock();
        let known = &mut all.entry(server).or_default().start;
        let is_over = known.is_some_and(|known| known != start && known.generation >= start.generation);
        if !is_over {
            *known = Some(start);
        }
        !is_over
    }

    /// Checks an announcement against this memory and the state, and remembers the start if it is
    /// accepted. An unknown server is accepted: it joined after this server's state, and an
    /// operator approved its certificate.
    pub fn judged(&self, server: ServerId, announcement: &Announcement, standing: ServerInfo) -> StartAnswer {
        if standing.removed {
            return StartAnswer::Refused(Refused::Removed);
        }
        let (knows, in_force) = (announcement.knows, standing.state_version);
        if knows < in_force {
            return StartAnswer::Refused(Refused::ProgramTooOld { knows, in_force });
        }
        let mut all = self.0.lock();
        let seen = all.entry(server).or_default();
        let refused = stale(seen, announcement, standing.generation)
            .or_else(|| lost_vote(seen, announcement))
            .or_else(|| lost_log(seen, announcement));
        if let Some(refused) = refused {
            return StartAnswer::Refused(refused);
        }
        seen.start = Some(announcement.start);
        StartAnswer::Accepted
    }
}

fn raise(seen: &mut Option<Vote>, vote: Vote) {
    if seen.is_none_or(|seen| vote > seen) {
        *seen = Some(vote);
    }
}

fn stale(seen: &PeerHistory, announcement: &Announcement, in_state: u64) -> Option<Refused> {
    let generation = announcement.start.generation;
    // A start that has proposed nothing yet cannot already be in the state.
    let state_is_newer = in_state > generation || (announcement.fresh && in_state == generation && in_state != 0);
    let known = match seen.start {
        _ if state_is_newer => in_state,
        Some(seen) if seen.generation > generation => seen.generation,
        Some(seen) if seen.generation == generation && seen != announcement.start => seen.generation,
        _ => return None,
    };
    Some(Refused::StaleGeneration { generation, known })
}

fn lost_vote(seen: &PeerHistory, announcement: &Announcement) -> Option<Refused> {
    let given = seen.vote?;
    // Two votes for different candidates in one term are unordered, so a second vote counts as a
    // lost one. The `committed` flag is ignored: it is not a promise of the voter, and a former
    // leader forgets it.
    let kept = announcement.vote.is_some_and(|vote| vote >= given || vote.leader_id == given.leader_id);
    let lost = Refused::LostVote { term: term(announcement.vote), given: given.leader_id.term };
    if kept { None } else { Some(lost) }
}

fn lost_log(seen: &PeerHistory, announcement: &Announcement) -> Option<Refused> {
    let (acknowledged, to_term) = seen.acknowledged?;
    // A leader of a later term may have truncated uncommitted entries.
    if announcement.last_index >= Some(acknowledged) || term(announcement.vote) > to_term {
        return None;
    }
    Some(Refused::LostLog { ends_at: announcement.last_index.unwrap_or(0), acknowledged })
}

fn term(vote: Option<Vote>) -> u64 {
    vote.map_or(0, |vote| vote.leader_id.term)
}

#[cfg(test)]
mod tests;
