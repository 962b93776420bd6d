//! The startup check: peers verify that a starting server still has all the data that it
//! acknowledged.
//!
//! A disk that was restored from a copy, or lost its latest writes, lacks votes or log entries that
//! other servers rely on. Raft cannot detect that, but running peers can, because each remembers
//! what the others have acknowledged. Peers keep this in memory only; just the number of times each
//! server has started is stored in the replicated state.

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

/// Identifies one run of a server process. Two processes running on copies of the same disk have
/// different ids.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StartId {
    /// The number of times the server has started with its data directory.
    pub generation: u64,
    /// A random number that distinguishes two processes started from copies of the same data
    /// directory.
    pub number: u64,
}

impl StartId {
    /// Creates the id of a new process run. `generation` is the number of times the server has
    /// started.
    #[must_use]
    pub fn new(generation: u64) -> Self {
        Self { generation, number: Uuid::new_v4().as_u64_pair().0 }
    }
}

/// The state that a server reports to its peers when it starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Announcement {
    /// Identifies this run of the server process.
    pub start: StartId,
    /// Whether the server has submitted no command to Raft since it started.
    pub fresh: bool,
    /// The index of the last entry in the server's log.
    pub last_index: Option<u64>,
    /// The vote stored on the server's disk.
    pub vote: Option<Vote>,
    /// The newest version of the replicated state's format that the server's binary supports.
    pub knows: Version,
}

/// A peer's decision on whether a server that has just started may take part in Raft.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StartAnswer {
    /// The server may take part in Raft.
    Accepted,
    /// The server must not take part in Raft.
    Refused(StartRejection),
}

/// The reason why a server must no longer take part in Raft. Its process should report the reason
/// and exit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum StartRejection {
    /// An administrator removed the server from the fleet.
    #[error("this server was removed from the fleet")]
    Removed,
    /// The server's binary is too old to apply the current log.
    #[error("the fleet's state has version {in_force}, but this binary supports up to {knows}")]
    VersionTooOld {
        /// The newest version of the replicated state's format that the server's binary supports.
        knows: Version,
        /// The version of the replicated state's format that the fleet currently uses.
        in_force: Version,
    },
    /// The server has lost log entries that it acknowledged.
    #[error(
        "this server has lost acknowledged Raft entries: its log ends at {log_end}, but a peer saw it acknowledge \
         {acknowledged}"
    )]
    LostLog {
        /// The index of the server's last entry, or 0 if it has none.
        log_end: u64,
        /// The index of the last entry that a peer saw the server acknowledge.
        acknowledged: u64,
    },
    /// The server has lost a vote that it cast.
    #[error(
        "this server has lost a Raft vote: its stored vote is from term {term}, but a peer saw a different vote in \
         term {given}"
    )]
    LostVote {
        /// The term of the server's stored vote, or 0 if it has none.
        term: u64,
        /// The term of the lost vote, which a peer saw the server cast.
        given: u64,
    },
    /// The data directory is a copy, or was restored from one.
    #[error(
        "this server's data is a copy or was rolled back: its start count is {generation}, but a peer has already \
         seen start count {known}"
    )]
    StaleGeneration {
        /// The generation (start count) that the server reported.
        generation: u64,
        /// The highest start count that a peer has recorded for the rejected server.
        known: u64,
    },
    /// Another process is running with this server's id.
    #[error("another process runs as this server, at {address}: one process uses a copy of the other's data directory")]
    Running {
        /// The `host:port` of the other process's peer listener.
        address: String,
    },
}

impl StartRejection {
    /// Returns the recovery instructions for the administrator of server `id`.
    #[must_use]
    pub fn advice(&self, id: ServerId) -> String {
        let again = "wipe its data directory and add it as a new server with `muster server join`";
        match self {
            Self::Running { address } => {
                format!("if this machine is the copy, {again}; if it is the original, stop muster at {address} first")
            }
            Self::VersionTooOld { .. } => {
                "install the release that the other servers run (`muster get servers`), or a later one, and start \
                 it again"
                    .into()
            }
            Self::Removed => format!("server ids are never reused: {again}"),
            Self::LostLog { .. } | Self::LostVote { .. } | Self::StaleGeneration { .. } => {
                format!(
                    "if it is the only voter, keep its data and read \"Server data was rolled back\" in \
                     docs/troubleshooting/disaster-recovery.md; otherwise on another server run `muster server remove \
                     {id}`, then {again}"
                )
            }
        }
    }
}

/// The Raft votes and log entries that each peer has acknowledged since this server started. Clones
/// share the data. The mutex is never held across an await.
#[derive(Clone, Debug, Default)]
pub struct PeerHistories(Arc<Mutex<BTreeMap<ServerId, PeerHistory>>>);

#[derive(Clone, Copy, Debug, Default)]
struct PeerHistory {
    /// The index of the last entry that the peer acknowledged, and the term of the leader that
    /// received the acknowledgement.
    acknowledged: Option<(u64, u64)>,
    vote: Option<Vote>,
    start: Option<StartId>,
}

impl PeerHistories {
    /// Records that `server` has accepted the leader identified by the Raft vote `leader`, and has
    /// stored all log entries up to index `last`.
    pub fn acknowledged(&self, server: ServerId, leader: Vote, last: Option<u64>) {
        let mut all = self.0.lock();
        let seen = all.entry(server).or_default();
        keep_highest_vote(&mut seen.vote, leader);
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

    /// Records that `server` has stored `vote` on its disk.
    pub fn voted(&self, server: ServerId, vote: Vote) {
        keep_highest_vote(&mut self.0.lock().entry(server).or_default().vote, vote);
    }

    /// Returns whether `start` identifies the latest known process run of `server`.
    pub fn is_current_start(&self, server: ServerId, start: StartId) -> bool {
        self.0.lock().get(&server).is_some_and(|seen| seen.start == Some(start))
    }

    /// Checks that a message comes from the newest known process of `server`, and records `start`
    /// as that process. Returns false if another process has taken over the server's id.
    pub fn accept_message_from(&self, server: ServerId, start: StartId) -> bool {
        let mut all = self.0.lock();
        let known = &mut all.entry(server).or_default().start;
        let is_over = known.is_some_and(|known| known != start && known.generation >= start.generation);
        if !is_over {
            *known = Some(start);
        }
        !is_over
    }

    /// Decides whether a starting server may take part in Raft, and if so records its process as
    /// the current one. The server is rejected if it was removed, its binary is too old, or it has
    /// lost data that it acknowledged.
    ///
    /// An unknown server is accepted, because its certificate shows that it was approved.
    pub fn check_announcement(
        &self,
        server: ServerId,
        announcement: &Announcement,
        approval_status: ServerInfo,
    ) -> StartAnswer {
        if approval_status.removed {
            return StartAnswer::Refused(StartRejection::Removed);
        }
        let (knows, in_force) = (announcement.knows, approval_status.state_version);
        if knows < in_force {
            return StartAnswer::Refused(StartRejection::VersionTooOld { knows, in_force });
        }
        let mut all = self.0.lock();
        let seen = all.entry(server).or_default();
        let refused = stale(seen, announcement, approval_status.generation)
            .or_else(|| lost_vote(seen, announcement))
            .or_else(|| lost_log(seen, announcement));
        if let Some(refused) = refused {
            return StartAnswer::Refused(refused);
        }
        seen.start = Some(announcement.start);
        StartAnswer::Accepted
    }
}

fn keep_highest_vote(seen: &mut Option<Vote>, vote: Vote) {
    if seen.is_none_or(|seen| vote > seen) {
        *seen = Some(vote);
    }
}

fn stale(seen: &PeerHistory, announcement: &Announcement, in_state: u64) -> Option<StartRejection> {
    let generation = announcement.start.generation;
    // A start that has proposed nothing yet cannot already be in the state.
    let state_is_newer = in_state > generation || (announcement.fresh && in_state == generation && in_state != 0);
    let known = match seen.start {
        _ if state_is_newer => in_state,
        Some(seen) if seen.generation > generation => seen.generation,
        Some(seen) if seen.generation == generation && seen != announcement.start => seen.generation,
        _ => return None,
    };
    Some(StartRejection::StaleGeneration { generation, known })
}

fn lost_vote(seen: &PeerHistory, announcement: &Announcement) -> Option<StartRejection> {
    let given = seen.vote?;
    // Two votes for different candidates in one term are unordered, so a second vote counts as a
    // lost one. The `committed` flag is ignored: it is not a promise of the voter, and a former
    // leader forgets it.
    let is_retained = announcement.vote.is_some_and(|vote| vote >= given || vote.leader_id == given.leader_id);
    let lost = StartRejection::LostVote { term: term(announcement.vote), given: given.leader_id.term };
    if is_retained { None } else { Some(lost) }
}

fn lost_log(seen: &PeerHistory, announcement: &Announcement) -> Option<StartRejection> {
    let (acknowledged, to_term) = seen.acknowledged?;
    // A leader of a later term may have truncated uncommitted entries.
    if announcement.last_index >= Some(acknowledged) || term(announcement.vote) > to_term {
        return None;
    }
    Some(StartRejection::LostLog { log_end: announcement.last_index.unwrap_or(0), acknowledged })
}

fn term(vote: Option<Vote>) -> u64 {
    vote.map_or(0, |vote| vote.leader_id.term)
}

#[cfg(test)]
mod tests;
