//! The background tasks that run alongside openraft, and their shutdown order.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use muster_storage::directory::DataDirectory;
use muster_storage::durable::{Counters, StoreThread};
use muster_storage::process::{self, Simulated};
use muster_storage::snapshots::Snapshots;
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::{JoinError, JoinHandle};
use tokio_util::sync::CancellationToken;

use super::clock::keeper::Timekeeper;
use super::elections::{FailureDetector, LeaderContact};
use super::leadership::Leadership;
use super::machine::ReplicatedState;
use super::options::Timings;
use super::peer_liveness::PeerLiveness;
use super::pending::{CommandQueue, PendingProposals};
use super::proposer::{FORWARDED_QUEUE_MAX, ForwardedProposal, Proposer};
use super::reads::{READS_MAX, Reads};
use super::state_machine::Shared;
use super::supervisor::Supervisor;
use super::transport::Transport;
use super::types::Raft;

/// Timeout for each task to stop. After it, shutdown continues without that task.
pub(super) const STOP_WAIT_MAX: Duration = Duration::from_secs(10);

/// The storage thread and the data directory.
pub(super) struct Disk {
    pub(super) storage: StoreThread,
    pub(super) directory: DataDirectory,
}

/// The tasks and storage that must be stopped in order.
pub(super) struct Parts {
    proposer: JoinHandle<()>,
    helpers: Vec<(&'static str, JoinHandle<()>)>,
    disk: Disk,
    /// Signals the proposer to stop.
    closing: CancellationToken,
    /// Set before openraft is shut down, so that the supervisor task does not treat openraft's exit
    /// as a fatal error.
    stopping: Arc<AtomicBool>,
}

impl Parts {
    /// Waits until all pending proposals have completed. Close the command queue first.
    pub(super) async fn drain_proposals(&mut self) {
        self.closing.cancel();
        join_with_timeout("the proposer", &mut self.proposer).await;
    }

    /// Stops openraft, the background tasks and the storage. The data directory is unlocked only
    /// after the last write to it.
    pub(super) async fn stop<M: ReplicatedState>(self, raft: Raft<M>) {
        let Self { proposer, helpers, disk, closing: _, stopping } = self;
        stopping.store(true, Ordering::Release);
        proposer.abort();
        if let Err(error) = raft.shutdown().await {
            tracing::warn!(%error, "Raft did not shut down cleanly");
        }
        for (what, task) in helpers {
            join_with_timeout(what, task).await;
        }
        let closed = process::blocking(move || {
            disk.storage.join();
            drop(disk.directory);
        });
        join_with_timeout("storage", process::spawn(closed)).await;
    }
}

/// Owns the running Raft background tasks and storage, and stops them when dropped.
pub(super) struct Running<M: ReplicatedState> {
    parts: Mutex<Option<Parts>>,
    raft: Raft<M>,
    runtime: Handle,
    process: Option<Arc<dyn Simulated>>,
}

impl<M: ReplicatedState> Running<M> {
    /// Takes ownership of the tasks and storage so that the caller can stop them. Returns `None`
    /// after the first call.
    pub(super) fn take(&self) -> Option<Parts> {
        self.parts.lock().unwrap_or_else(PoisonError::into_inner).take()
    }
}

impl<M: ReplicatedState> Drop for Running<M> {
    fn drop(&mut self) {
        if let Some(parts) = self.take() {
            let _entered = self.runtime.enter();
            match &self.process {
                Some(process) => process::spawn_in(process.clone(), parts.stop(self.raft.clone())),
                None => tokio::spawn(parts.stop(self.raft.clone())),
            };
        }
    }
}

/// The dependencies shared by all background tasks.
pub(super) struct Tasks<'a, M: ReplicatedState> {
    pub(super) raft: &'a Raft<M>,
    pub(super) shared: &'a Arc<Shared<M>>,
    pub(super) pending: &'a Arc<PendingProposals<M>>,
    pub(super) transport: &'a Arc<dyn Transport<M>>,
    pub(super) liveness: &'a PeerLiveness,
    pub(super) leader_contact: &'a LeaderContact,
    pub(super) time: &'a Arc<Timekeeper<M>>,
}

/// The started tasks and their channels.
pub(super) struct Started<M: ReplicatedState> {
    pub(super) queue: CommandQueue<M>,
    pub(super) readers: mpsc::Sender<oneshot::Sender<()>>,
    pub(super) arrivals: mpsc::Sender<ForwardedProposal<M>>,
    pub(super) leadership: watch::Receiver<Option<u64>>,
    pub(super) running: Running<M>,
}

impl<M: ReplicatedState> Tasks<'_, M> {
    /// Spawns the background tasks.
    pub(super) fn start(
        &self,
        timings: Timings,
        counters: Arc<Counters>,
        snapshots: Snapshots,
        disk: Disk,
    ) -> Started<M> {
        let (commands, local) = CommandQueue::new();
        let (arrivals, arrived) = mpsc::channel(FORWARDED_QUEUE_MAX);
        let (readers, queue) = mpsc::channel(READS_MAX);
        let (term, leadership) = watch::channel(None);
        let closing = CancellationToken::new();
        let stopping = Arc::new(AtomicBool::new(false));
        let proposer = Proposer {
            raft: self.raft.clone(),
            shared: self.shared.clone(),
            pending: self.pending.clone(),
            transport: self.transport.clone(),
            time: self.time.clone(),
            leadership: leadership.clone(),
            leader_lost: self.leader_contact.leader_lost(),
            local,
            urgent: commands.urgent.clone(),
            arrived,
            closing: closing.clone(),
        };
        let applied = self.shared.applied();
        let reads = Reads { raft: self.raft.clone(), transport: self.transport.clone(), applied, queue };
        let (applied, lost_after) = (self.shared.applied(), timings.lost_after());
        let (raft, liveness) = (self.raft.clone(), self.liveness.clone());
        let watching = Leadership { raft, applied, term, liveness, lost_after };
        let failure_detector = FailureDetector {
            raft: self.raft.clone(),
            transport: self.transport.clone(),
            contact: self.leader_contact.clone(),
            timings,
        };
        let supervisor = Supervisor { raft: self.raft.clone(), counters, snapshots, stopping: stopping.clone() };
        // The task ends when its queue closes or openraft stops.
        process::spawn(reads.run());
        let parts = Parts {
            proposer: process::spawn(proposer.run()),
            helpers: vec![
                ("the leadership tracker", process::spawn(watching.run())),
                ("the failure detector", process::spawn(failure_detector.run())),
                ("the timekeeper", process::spawn(self.time.clone().run(self.transport.clone()))),
                ("the supervisor", process::spawn(supervisor.run())),
            ],
            disk,
            closing,
            stopping,
        };
        let running = Running {
            parts: Mutex::new(Some(parts)),
            raft: self.raft.clone(),
            runtime: Handle::current(),
            process: process::simulated(),
        };
        Started { queue: commands, readers, arrivals, leadership, running }
    }
}

/// Waits up to `STOP_WAIT_MAX` for a task to end, and logs a failure or timeout.
async fn join_with_timeout(what: &str, task: impl Future<Output = Result<(), JoinError>>) {
    match tokio::time::timeout(STOP_WAIT_MAX, task).await {
        Ok(Ok(())) => {}
        Ok(Err(error)) => tracing::warn!(%error, "{what} panicked or was cancelled"),
        Err(_) => tracing::warn!("timed out waiting for {what} to stop"),
    }
}
