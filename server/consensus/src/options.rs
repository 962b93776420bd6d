//! Options for starting a Raft server, and the openraft configuration derived from them.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use muster_storage::backend::Backend;
use openraft::{Config, SnapshotPolicy};

use super::clock::{Clock, SystemClock};
use super::error::OpenError;
use super::types::ServerId;

/// Maximum entries in one message to a peer. The size in bytes is limited by
/// [`super::log_store::MESSAGE_BYTES_MAX`].
pub const MESSAGE_ENTRIES_MAX: u64 = 64;

/// Size of one Raft snapshot chunk in bytes.
pub const SNAPSHOT_CHUNK_BYTES: usize = 512 * 1024;

/// Timeout for receiving one snapshot chunk. For the last chunk it includes installing the
/// snapshot.
const SNAPSHOT_CHUNK_TIMEOUT: Duration = Duration::from_secs(30);

/// The delays between attempts to replicate to an unreachable peer. The last one repeats.
const BACKOFF: &str = "20ms 50ms 100ms ...200ms";

/// Capacity of openraft's request queue. It is small to bound memory use: while a follower's disk
/// hangs, the leader keeps resending entries, and every queued request holds a copy of them.
pub(super) const REQUEST_QUEUE_MAX: u64 = 16;

/// Options for starting a Raft server.
pub struct Options {
    /// The data directory. It is created if missing.
    pub data_dir: PathBuf,
    /// This server's id in the Raft group.
    pub id: ServerId,
    /// A storage backend that replaces the log files, for simulations.
    pub disk: Option<Box<dyn Backend>>,
    /// The local wall clock.
    pub clock: Arc<dyn Clock>,
    /// The number of entries between Raft snapshots, at least 1. Each snapshot costs one copy of
    /// the state; all entries since the last one are replayed at startup.
    pub snapshot_every: u64,
    /// The heartbeat and election timings.
    pub timings: Timings,
}

impl Options {
    /// Creates options with the default settings.
    #[must_use]
    pub fn new(data_dir: impl Into<PathBuf>, id: ServerId) -> Self {
        Self {
            data_dir: data_dir.into(),
            id,
            disk: None,
            clock: Arc::new(SystemClock),
            snapshot_every: 4096,
            timings: Timings::default(),
        }
    }
}

/// Raft heartbeat and election timings. All servers of a group should use the same values.
///
/// After a message from a leader, a follower refuses to vote for other servers for `election_max`;
/// this period is the leader lease. The follower starts an election after the lease plus a random
/// time between `election_min` and `election_max`. If the leader's connections close, as when its
/// process dies, the election starts soon after the lease expires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timings {
    /// The heartbeat interval. It is also the base timeout of an `AppendEntries` request.
    pub heartbeat: Duration,
    /// The lower bound of the random election timeout.
    pub election_min: Duration,
    /// The upper bound of the random election timeout, and the duration of the leader lease.
    pub election_max: Duration,
}

impl Default for Timings {
    /// Returns timings for servers in one data center. With these timings, a leader can stall for
    /// 0.5 s without causing an election.
    fn default() -> Self {
        Self {
            heartbeat: Duration::from_millis(100),
            election_min: Duration::from_millis(300),
            election_max: Duration::from_millis(350),
        }
    }
}

impl Timings {
    /// Returns the minimum time that a follower waits without hearing from the leader before it
    /// starts an election.
    pub(super) fn lost_after(self) -> Duration {
        self.election_max + self.election_min
    }
}

/// Builds the openraft configuration. openraft's defaults suit only tests on one machine.
pub(super) fn config(snapshot_every: u64, timings: Timings) -> Result<Config, OpenError> {
    let millis = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
    let config = Config {
        cluster_name: "muster".to_owned(),
        heartbeat_interval: millis(timings.heartbeat),
        election_timeout_min: millis(timings.election_min),
        election_timeout_max: millis(timings.election_max),
        enable_pre_vote: Some(true),
        // `FailureDetector` enables elections once the transport is open.
        enable_elect: false,
        // A restarted leader would otherwise raise its term at once, without a pre-vote and before
        // its peers have checked that its disk has lost nothing.
        enable_leader_restore: Some(false),
        backoff: Some(BACKOFF.to_owned()),
        api_channel_size: Some(REQUEST_QUEUE_MAX),
        install_snapshot_timeout: millis(SNAPSHOT_CHUNK_TIMEOUT),
        // Messages are limited by entry count here, and by bytes in
        // `LogStore::limited_get_log_entries`.
        max_payload_entries: MESSAGE_ENTRIES_MAX,
        snapshot_policy: SnapshotPolicy::LogsSinceLast(snapshot_every.max(1)),
        // The supervisor purges the log instead, and only entries that two snapshots cover.
        max_in_snapshot_log_to_keep: u64::MAX,
        ..Config::default()
    };
    config.validate().map_err(|error| OpenError::Settings(error.to_string()))
}
