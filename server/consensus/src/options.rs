//! How consensus is opened, and the settings that openraft gets.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use muster_storage::backend::Backend;
use openraft::{Config, SnapshotPolicy};

use super::clock::{Clock, SystemClock};
use super::error::OpenError;
use super::types::ServerId;

/// Entries in one message to a peer at most; bytes are bounded by
/// [`super::log_store::MESSAGE_BYTES_MAX`].
pub const MESSAGE_ENTRIES_MAX: u64 = 64;

/// Bytes of one chunk of a snapshot.
pub const SNAPSHOT_CHUNK_BYTES: usize = 512 * 1024;

/// How long one chunk may take to be received, and the last one to be installed.
const SNAPSHOT_CHUNK_WITHIN: Duration = Duration::from_secs(30);

/// How to open consensus.
pub struct Options {
    /// Where everything lies; made when missing.
    pub data_dir: PathBuf,
    /// This server's number in the group.
    pub id: ServerId,
    /// A disk to keep the log on instead of files: a simulation's.
    pub disk: Option<Box<dyn Backend>>,
    /// This machine's clock.
    pub clock: Arc<dyn Clock>,
    /// Entries between two snapshots, at least one. Each costs one copy of the state; all entries
    /// since the last are applied at start.
    pub snapshot_every: u64,
    /// How long things take between servers.
    pub timings: Timings,
}

impl Options {
    /// The usual settings.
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

/// How long things take between servers. All servers of a group should have the same.
///
/// A follower starts an election when it has heard no leader for `election_max` plus a random time
/// between `election_min` and `election_max`. If the leader's connections close, as when its
/// process dies, the follower starts one soon after the `lease` expires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timings {
    /// The heartbeat interval. openraft also uses it as the timeout of every `AppendEntries`; the
    /// transport gets nine tenths of that.
    pub heartbeat: Duration,
    /// After hearing a leader, a server grants no vote to another server for this long.
    pub lease: Duration,
    /// The lower bound of the random election timeout.
    pub election_min: Duration,
    /// The upper bound of the random election timeout. A known leader gets this much extra time.
    pub election_max: Duration,
}

impl Default for Timings {
    /// For servers in one place: a stall of half a second (a busy disk, a paused machine) costs no
    /// election.
    fn default() -> Self {
        Self {
            heartbeat: Duration::from_millis(100),
            lease: Duration::from_millis(300),
            election_min: Duration::from_millis(300),
            election_max: Duration::from_millis(450),
        }
    }
}

impl Timings {
    /// A leader stops accepting commands when no majority has answered for this long: another
    /// server may lead by then.
    pub(super) fn lost_after(self) -> Duration {
        self.election_max + self.election_min
    }
}

/// openraft's settings; its defaults are for tests on one machine.
pub(super) fn config(snapshot_every: u64, timings: Timings) -> Result<Config, OpenError> {
    let millis = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
    let config = Config {
        cluster_name: "muster".to_owned(),
        heartbeat_interval: millis(timings.heartbeat),
        // openraft uses the maximum timeout as the lease. The minimum only affects its own election
        // timer, which is disabled.
        election_timeout_min: millis(timings.lease).saturating_sub(1),
        election_timeout_max: millis(timings.lease),
        install_snapshot_timeout: millis(SNAPSHOT_CHUNK_WITHIN),
        // By count here, by bytes in `LogStore::limited_get_log_entries`.
        max_payload_entries: MESSAGE_ENTRIES_MAX,
        // `ElectionTimer` starts elections instead.
        enable_elect: false,
        snapshot_max_chunk_size: SNAPSHOT_CHUNK_BYTES as u64,
        snapshot_policy: SnapshotPolicy::LogsSinceLast(snapshot_every.max(1)),
        // Above the distance between snapshots, else a snapshot could not help a peer that lags.
        replication_lag_threshold: snapshot_every.saturating_mul(2).max(1),
        // The supervisor purges the log instead, and only entries that two snapshots cover.
        max_in_snapshot_log_to_keep: u64::MAX,
        ..Config::default()
    };
    config.validate().map_err(|error| OpenError::Settings(error.to_string()))
}
