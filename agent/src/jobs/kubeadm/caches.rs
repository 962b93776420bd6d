//! What the agent remembers between preflight runs.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use muster_model::configuration::difference::Difference;
use tokio::time::Instant;

/// The delay before the agent retries rendering the node's expected files for drift detection.
const RETRY_INTERVAL: Duration = Duration::from_secs(30);

/// The state of drift detection.
#[derive(Default)]
pub(crate) struct DriftMonitor {
    /// The lock on the node's configuration files and the record of their expected content. Update
    /// jobs hold it while they run.
    pub(crate) files: tokio::sync::Mutex<()>,
    state: Mutex<State>,
}

#[derive(Default)]
pub(crate) struct State {
    /// Whether this process may render and save the node's expected files. `muster-agent preflight`
    /// must not, because it does not share a lock with the running agent.
    pub(crate) may_render: bool,
    pub(crate) drift: Vec<Difference>,
    pub(crate) error: String,
    /// The number of drift checks that have failed.
    pub(crate) failures: u64,
    pub(crate) retry_at: Option<Instant>,
}

impl DriftMonitor {
    pub(crate) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Allows the preflight checks to render the node's expected files, for drift detection, if
    /// those are missing or outdated.
    pub(crate) fn allow_rendering(&self) {
        self.state().may_render = true;
    }

    pub(crate) fn record(&self, outcome: Result<Vec<Difference>, String>) {
        let mut state = self.state();
        state.failures += u64::from(outcome.is_err());
        state.retry_at = outcome.is_err().then(|| Instant::now() + RETRY_INTERVAL);
        (state.drift, state.error) = match outcome {
            Ok(drift) => (drift, String::new()),
            Err(error) => (Vec::new(), error),
        };
    }
}

/// The cached result of `needs-restarting`, with a hash that detects later changes to the rpm
/// database.
#[derive(Default)]
pub(crate) struct NeedsRestartingCache(pub(crate) Mutex<Option<(u64, Option<String>)>>);

/// The last count of the pending OS updates.
#[derive(Default)]
pub(crate) struct PendingUpdates {
    /// The fingerprint of the package lists and the package database that were counted.
    pub(crate) stamp: Option<u64>,
    pub(crate) counts: BTreeMap<String, u32>,
    pub(crate) is_counting: bool,
}
