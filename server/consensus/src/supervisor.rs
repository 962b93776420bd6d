//! Supervises openraft. Terminates the process if openraft fails, triggers a snapshot when the log
//! has grown large, and purges old log entries.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use muster_storage::durable::Counters;
use muster_storage::process;
use muster_storage::snapshots::Snapshots;
use openraft::async_runtime::WatchReceiver as _;
use openraft::errors::Fatal;

use super::machine::ReplicatedState;
use super::types::{LogId, Raft, TypeConfig};

/// The number of bytes appended to the Raft log that triggers a snapshot, regardless of the number
/// of entries. It limits how much of the log must be read at startup.
const BYTES_BETWEEN_SNAPSHOTS: u64 = 64 * 1024 * 1024;

/// How often openraft's metrics are polled. Subscribing to them instead would wake the supervisor
/// several times per log entry.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The task that supervises openraft and limits the size of the log.
pub(super) struct Supervisor<M: ReplicatedState> {
    pub(super) raft: Raft<M>,
    pub(super) counters: Arc<Counters>,
    pub(super) snapshots: Snapshots,
    /// Whether a shutdown has begun. If it has, the supervisor does not treat openraft's exit as a
    /// fatal error.
    pub(super) stopping: Arc<AtomicBool>,
}

/// The position of the last Raft snapshot, and the total bytes appended to the log by then. Used to
/// decide when to trigger the next snapshot.
#[derive(Default)]
struct LastSnapshot {
    snapshot: Option<LogId>,
    appended_bytes: u64,
    asked: bool,
}

impl<M: ReplicatedState> Supervisor<M> {
    /// Supervises openraft until it stops.
    pub(super) async fn run(self) {
        let (metrics, mut group) = (self.raft.metrics(), self.raft.server_metrics());
        let mut since = LastSnapshot::default();
        loop {
            let (running, snapshot) = {
                // Never hold the metrics across an await: that would block openraft's core.
                let metrics = metrics.borrow_watched();
                (metrics.running_state.clone(), metrics.snapshot)
            };
            if let Err(fatal) = running {
                return self.exit_unless_stopping(&fatal);
            }
            // A failure shows in `running_state` in the next iteration.
            let _ = self.keep_bounded(&mut since, snapshot).await;
            let core_is_gone = tokio::select! {
                changed = group.changed() => changed.is_err(),
                () = tokio::time::sleep(POLL_INTERVAL) => false,
            };
            if core_is_gone {
                let running = metrics.borrow_watched().running_state.clone();
                return self.exit_unless_stopping(&running.err().unwrap_or(Fatal::Panicked));
            }
        }
    }

    async fn keep_bounded(
        &self,
        since: &mut LastSnapshot,
        snapshot: Option<LogId>,
    ) -> Result<(), Fatal<TypeConfig<M>>> {
        let appended_bytes = self.counters.appended_bytes.load(Ordering::Relaxed);
        if since.snapshot != snapshot {
            *since = LastSnapshot { snapshot, appended_bytes, asked: false };
            self.purge().await?;
        }
        if !since.asked && appended_bytes - since.appended_bytes > BYTES_BETWEEN_SNAPSHOTS {
            since.asked = true;
            self.raft.trigger().snapshot().await?;
        }
        Ok(())
    }

    /// Purges the Raft log up to the second-newest snapshot. Later entries are kept so that the
    /// state can be rebuilt if the newest snapshot is damaged.
    async fn purge(&self) -> Result<(), Fatal<TypeConfig<M>>> {
        let snapshots = self.snapshots.clone();
        match process::blocking(move || snapshots.fallback()).await {
            Ok(Some(index)) => self.raft.trigger().purge_log(index).await,
            Ok(None) => Ok(()),
            Err(error) => {
                // The log stays longer than necessary; purging is retried after the next snapshot.
                tracing::warn!(%error, "failed to list Raft snapshots");
                Ok(())
            }
        }
    }

    fn exit_unless_stopping(&self, fatal: &Fatal<TypeConfig<M>>) {
        if self.stopping.load(Ordering::Acquire) {
            return;
        }
        process::end(&format!("fatal Raft error: {fatal}"))
    }
}
