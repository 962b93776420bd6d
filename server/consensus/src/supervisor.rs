//! Supervises openraft: ends the process if openraft's core task fails, triggers a snapshot when
//! the log has grown large, and purges the log entries that are included in both retained
//! snapshots.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use muster_storage::durable::Counters;
use muster_storage::process;
use muster_storage::snapshots::Snapshots;
use openraft::async_runtime::WatchReceiver as _;
use openraft::errors::Fatal;

use super::machine::Machine;
use super::types::{LogId, Raft, TypeConfig};

/// After this many appended bytes a snapshot is triggered, whatever the number of entries. Entries
/// can be large, and all are read at every start.
const BYTES_BETWEEN_SNAPSHOTS: u64 = 64 * 1024 * 1024;

/// How often openraft's metrics are polled. Subscribing to them instead would wake the supervisor
/// several times per log entry.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The task that supervises openraft and limits the size of the log.
pub(super) struct Supervisor<M: Machine> {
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

impl<M: Machine> Supervisor<M> {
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

    /// Purges the log up to the older of the two kept snapshots. If the newer one turns out to be
    /// damaged, the older one and the log can replace it.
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
