//! The kinds of simulated faults, and their random generation.

use serde::{Deserialize, Serialize};

use super::FAULT_PHASE_MS;

/// A scheduled temporary fault.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fault {
    /// Start time, in milliseconds of virtual time after the clients start.
    pub at_ms: u64,
    /// Duration, in milliseconds.
    pub lasts_ms: u64,
    /// The kind of fault.
    pub kind: Kind,
}

/// The target of a fault, resolved to a server when the fault starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Victim {
    /// The current leader.
    Leader,
    /// The server at this index among the current servers.
    Any(usize),
}

/// A kind of fault.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Kind {
    /// The target and the next `more` servers are partitioned from the rest. They can be a minority
    /// or a majority, with or without the leader.
    Split {
        /// The first partitioned server.
        victim: Victim,
        /// Number of additional partitioned servers.
        more: usize,
    },
    /// Messages pass in one direction only.
    OneWay {
        /// The affected server.
        victim: Victim,
        /// If `true`, the server's incoming messages are dropped; otherwise its outgoing ones are.
        deaf: bool,
    },
    /// Messages are lost, duplicated, delayed and reordered.
    Storm {
        /// Percentage of messages that are lost.
        lost_percent: u8,
        /// Percentage of messages that are delivered twice.
        doubled_percent: u8,
        /// Maximum delay, in milliseconds.
        delay_ms: u64,
    },
    /// A process is killed and restarted. Unsynced writes survive in the page cache.
    Kill {
        /// The affected server.
        victim: Victim,
    },
    /// Machines lose power and restart. Unsynced writes may be lost.
    PowerCut {
        /// The first affected server.
        victim: Victim,
        /// Number of additional affected servers. A large number selects all of them.
        more: usize,
        /// Number of unsynced batches that still reach the disk.
        kept: usize,
    },
    /// A process is suspended and later resumed.
    Pause {
        /// The affected server.
        victim: Victim,
    },
    /// A wall clock jumps.
    ClockStep {
        /// The affected server.
        victim: Victim,
        /// Size of the jump, in milliseconds. It is reverted when the fault ends.
        by_ms: i64,
    },
    /// A disk syncs slowly.
    SlowDisk {
        /// The affected server.
        victim: Victim,
        /// Maximum latency of each sync, in milliseconds.
        most_ms: u64,
    },
    /// A disk is full, so its server repeatedly exits and is restarted.
    FullDisk {
        /// The affected server.
        victim: Victim,
    },
    /// Leadership is transferred.
    HandOver {
        /// Index of the server that receives the leadership.
        to: usize,
    },
    /// A Raft snapshot is triggered.
    Snapshot {
        /// The server that takes the snapshot.
        victim: Victim,
    },
    /// A server is replaced: a new one joins as a learner and is promoted, then the old one is
    /// removed.
    Replace {
        /// The server that leaves the group.
        victim: Victim,
        /// Whether the new server skips an ID, so that IDs join out of order.
        out_of_turn: bool,
    },
    /// A voter is demoted to a learner, and promoted again when the fault ends.
    Demote {
        /// The affected server.
        victim: Victim,
    },
}

impl Kind {
    /// The names of all kinds.
    pub const NAMES: &[&str] = &[
        "split",
        "one-way",
        "storm",
        "kill",
        "power-cut",
        "pause",
        "clock-step",
        "slow-disk",
        "full-disk",
        "hand-over",
        "snapshot",
        "replace",
        "demote",
    ];

    /// Returns the name of the fault kind.
    #[must_use]
    pub fn name(&self) -> &'static str {
        match self {
            Self::Split { .. } => "split",
            Self::OneWay { .. } => "one-way",
            Self::Storm { .. } => "storm",
            Self::Kill { .. } => "kill",
            Self::PowerCut { .. } => "power-cut",
            Self::Pause { .. } => "pause",
            Self::ClockStep { .. } => "clock-step",
            Self::SlowDisk { .. } => "slow-disk",
            Self::FullDisk { .. } => "full-disk",
            Self::HandOver { .. } => "hand-over",
            Self::Snapshot { .. } => "snapshot",
            Self::Replace { .. } => "replace",
            Self::Demote { .. } => "demote",
        }
    }

    fn draw(random: &mut fastrand::Rng, name: &str) -> Self {
        let victim = victim(random);
        match name {
            "split" => Self::Split { victim, more: random.usize(0..3) },
            "one-way" => Self::OneWay { victim, deaf: random.bool() },
            "storm" => Self::Storm {
                lost_percent: random.u8(0..40),
                doubled_percent: random.u8(0..40),
                delay_ms: random.u64(5..400),
            },
            "kill" => Self::Kill { victim },
            // One in three power cuts hits all servers at once.
            "power-cut" => Self::PowerCut { victim, more: [0, 1, 9][random.usize(0..3)], kept: random.usize(0..3) },
            "pause" => Self::Pause { victim },
            // Steps total less than 1 hour, the retention of cached replies. One in eight is a year
            // instead.
            "clock-step" => {
                let by_ms = if random.u8(0..8) == 0 { YEAR_MS } else { random.i64(-300_000..120_000) };
                Self::ClockStep { victim, by_ms }
            }
            "slow-disk" => Self::SlowDisk { victim, most_ms: random.u64(20..900) },
            "full-disk" => Self::FullDisk { victim },
            "hand-over" => Self::HandOver { to: random.usize(0..8) },
            "snapshot" => Self::Snapshot { victim },
            "replace" => Self::Replace { victim, out_of_turn: random.bool() },
            _ => Self::Demote { victim },
        }
    }
}

fn victim(random: &mut fastrand::Rng) -> Victim {
    if random.u8(0..5) < 2 { Victim::Leader } else { Victim::Any(random.usize(0..8)) }
}

/// A clock step of slightly more than a year, in milliseconds.
const YEAR_MS: i64 = 400 * 24 * 3_600_000;

/// Number of fault kinds in one plan.
const KINDS: usize = 8;

/// Minimum number of faults in one plan.
const FAULTS: usize = 14;

/// Generates faults of 8 kinds, each at least once, spread over the fault injection phase so that
/// they overlap.
pub(super) fn draw(random: &mut fastrand::Rng) -> Vec<Fault> {
    let mut kinds: Vec<&str> = Kind::NAMES.to_vec();
    random.shuffle(&mut kinds);
    kinds.truncate(KINDS);
    let extra = random.usize(0..8);
    let names = kinds.iter().copied().cycle().take(FAULTS + extra);
    let mut faults: Vec<Fault> = names
        .map(|name| Fault {
            at_ms: random.u64(500..FAULT_PHASE_MS - 2_000),
            lasts_ms: random.u64(100..5_000),
            kind: Kind::draw(random, name),
        })
        .collect();
    faults.sort_by_key(|fault| fault.at_ms);
    // The fleet's time follows the majority of clocks, so only one clock may jump a year ahead.
    years(&mut faults).skip(1).for_each(|by_ms| *by_ms = 60_000);
    faults
}

/// Returns the offsets of the one-year clock steps in `faults`.
pub(super) fn years(faults: &mut [Fault]) -> impl Iterator<Item = &mut i64> {
    faults.iter_mut().filter_map(|fault| match &mut fault.kind {
        Kind::ClockStep { by_ms, .. } if *by_ms == YEAR_MS => Some(by_ms),
        _ => None,
    })
}
