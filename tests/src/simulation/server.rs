//! A simulated server: its current process, and the disk, clock and directory that persist across
//! restarts.

use std::future::Future;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use muster_consensus::{Consensus, MembershipError, OpenError, Options, ServerId, Status};
use muster_state::State;
use muster_storage::process::spawn_in;
use tempfile::TempDir;

use super::clock::SteppedClock;
use super::disk::Disk;
use super::fencing::{self, Actions};
use super::network::{Network, ServerHandle, Wire};
use super::process::{ExitReason, Process, Range};
use super::task_order::TaskOrder;

/// Latency of a healthy disk.
const HEALTHY: Range = Range { least: Duration::from_micros(100), most: Duration::from_millis(2) };

/// A simulated server, which may be running or down.
#[derive(Debug)]
pub struct Server {
    /// The server's ID.
    pub id: ServerId,
    /// The server's wall clock.
    pub clock: Arc<SteppedClock>,
    /// The disk that holds the server's Raft log.
    pub disk: Disk,
    home: TempDir,
    seed: u64,
    snapshot_every: u64,
    network: Arc<Network>,
    task_order: Arc<TaskOrder>,
    actions: Actions,
    lifecycle: Mutex<Lifecycle>,
    /// Held while the process runs a membership change, even if its caller has stopped waiting.
    membership_call: Arc<tokio::sync::Mutex<()>>,
}

#[derive(Default)]
struct Lifecycle {
    process: Option<Arc<Process>>,
    consensus: Option<Consensus<State>>,
    starts: u64,
    /// Number of faults that currently prevent a restart.
    restart_blockers: u32,
    /// Whether the server has permanently left the group.
    gone: bool,
    slow: Option<Range>,
}

impl std::fmt::Debug for Lifecycle {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Life({} starts, held down by {})", self.starts, self.restart_blockers)
    }
}

/// The outcome of a request to a simulated server.
#[derive(Debug)]
pub enum CallOutcome<R> {
    /// The server was down, so the request was not sent.
    Down,
    /// The request was sent but received no response.
    Silent,
    /// The server's response, which may be a rejection.
    Answered(R),
}

impl<R> CallOutcome<R> {
    /// Applies `change` to the response, if there is one.
    pub fn map<T>(self, change: impl FnOnce(R) -> T) -> CallOutcome<T> {
        match self {
            Self::Down => CallOutcome::Down,
            Self::Silent => CallOutcome::Silent,
            Self::Answered(answer) => CallOutcome::Answered(change(answer)),
        }
    }
}

impl Server {
    /// Creates a stopped server with an empty disk, given the run's seed and Raft snapshot
    /// interval. Its files are in `/dev/shm` if available.
    ///
    /// # Panics
    /// Panics if the temporary directory cannot be created.
    #[must_use]
    pub fn new(
        id: ServerId,
        (seed, snapshot_every): (u64, u64),
        network: Arc<Network>,
        task_order: Arc<TaskOrder>,
        actions: Actions,
    ) -> Arc<Self> {
        let home =
            tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir()).expect("a directory can be created");
        let (clock, disk) = (Arc::new(SteppedClock::new()), Disk::default());
        let (lifecycle, membership_call) = (Mutex::default(), Arc::default());
        Arc::new(Self {
            id,
            clock,
            disk,
            home,
            seed,
            snapshot_every,
            network,
            task_order,
            actions,
            lifecycle,
            membership_call,
        })
    }

    fn lifecycle(&self) -> MutexGuard<'_, Lifecycle> {
        self.lifecycle.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Starts the server, unless it is running, a fault blocks its restart, or it has left the
    /// group.
    ///
    /// # Errors
    /// Returns a description if the server rejects the data on its disk. No simulated fault should
    /// cause that.
    pub async fn start(&self) -> Result<(), String> {
        let (process, options, wire) = {
            let mut lifecycle = self.lifecycle();
            if lifecycle.process.is_some() || lifecycle.restart_blockers > 0 || lifecycle.gone {
                return Ok(());
            }
            lifecycle.starts += 1;
            let (seed, disk) =
                (self.seed ^ (self.id << 40) ^ (lifecycle.starts << 20), lifecycle.slow.unwrap_or(HEALTHY));
            let process = Process::new(seed, disk, self.task_order.clone());
            lifecycle.process = Some(process.clone());
            let wire = Wire { from: self.id, network: self.network.clone() };
            (process, self.options(), wire)
        };
        let opening = spawn_in(process.clone(), muster_consensus::open(options, Arc::new(wire)));
        match opening.await {
            // The process was killed during startup.
            Err(_) => Ok(()),
            Ok(Err(error)) => {
                process.kill();
                Err(format!("server {} does not start: {}", self.id, chain(&error)))
            }
            Ok(Ok(consensus)) => {
                let mut lifecycle = self.lifecycle();
                // The process may have been killed just after startup.
                if process.ended().is_none() {
                    let leading = fencing::run_fenced_proposals(
                        consensus.clone(),
                        self.id,
                        lifecycle.starts,
                        self.actions.clone(),
                    );
                    spawn_in(process.clone(), leading);
                    self.network.set_server(self.id, Some(ServerHandle { process, handle: consensus.peer() }));
                    lifecycle.consensus = Some(consensus);
                }
                Ok(())
            }
        }
    }

    fn options(&self) -> Options {
        let mut options = Options::new(self.home.path().join("data"), self.id);
        options.disk = Some(self.disk.open());
        options.clock = self.clock.clone();
        options.snapshot_every = self.snapshot_every;
        options
    }

    /// Kills the server's process and keeps it down until [`Server::release`]. Only the oldest
    /// `kept` unsynced batches survive.
    pub fn crash(&self, kept: usize) {
        self.lifecycle().restart_blockers += 1;
        self.power_off(kept);
    }

    /// Ends one simulated crash. The server can restart once all of its overlapping crashes have
    /// ended.
    pub fn release(&self) {
        let mut lifecycle = self.lifecycle();
        lifecycle.restart_blockers = lifecycle.restart_blockers.saturating_sub(1);
    }

    /// Stops the server permanently.
    pub fn retire(&self) {
        self.lifecycle().gone = true;
        self.power_off(usize::MAX);
    }

    /// Checks whether the server has permanently left the group.
    #[must_use]
    pub fn is_gone(&self) -> bool {
        self.lifecycle().gone
    }

    /// Kills the server's process and cuts off its disk access, keeping the oldest `kept` unsynced
    /// batches. `usize::MAX` simulates a kill without power loss.
    pub fn power_off(&self, kept: usize) {
        let (process, consensus) = {
            let mut lifecycle = self.lifecycle();
            (lifecycle.process.take(), lifecycle.consensus.take())
        };
        if let Some(process) = process {
            process.kill();
            self.disk.cut_power(kept);
            self.network.set_server(self.id, None);
            if kept == usize::MAX {
                // The machine still has power, so its kernel closes the connections.
                self.network.hang_up(self.id);
            }
        }
        // Drop this last and outside the lock, because it releases the data directory.
        drop(consensus);
    }

    /// Returns the exit reason if the server's process exited on its own.
    #[must_use]
    pub fn exit_reason(&self) -> Option<String> {
        match self.process()?.ended()? {
            ExitReason::Exited(why) => Some(why),
            ExitReason::Killed => None,
        }
    }

    /// Returns the current process, if any.
    #[must_use]
    pub fn process(&self) -> Option<Arc<Process>> {
        self.lifecycle().process.clone()
    }

    /// Checks whether the server's process has a disk write in flight.
    #[must_use]
    pub fn is_writing(&self) -> bool {
        self.process().is_some_and(|process| process.is_writing())
    }

    /// Sets the maximum latency of each sync. `None` restores a healthy disk.
    pub fn set_slow(&self, most: Option<Duration>) {
        let mut lifecycle = self.lifecycle();
        lifecycle.slow = most.map(|most| Range { least: most / 4, most });
        let range = lifecycle.slow.unwrap_or(HEALTHY);
        if let Some(process) = &lifecycle.process {
            process.set_disk(range);
        }
    }

    /// Returns the server's consensus handle, if it is open.
    #[must_use]
    pub fn consensus(&self) -> Option<Consensus<State>> {
        self.lifecycle().consensus.clone()
    }

    /// Returns the server's Raft status, or `None` if it is down or suspended.
    #[must_use]
    pub fn status(&self) -> Option<Status> {
        let lifecycle = self.lifecycle();
        let runs = lifecycle.process.as_ref().is_some_and(|process| !process.is_stopped() && process.ended().is_none());
        lifecycle.consensus.as_ref().filter(|_| runs).map(Consensus::status)
    }

    /// Runs `what` in the server's process and waits up to `within` for the result.
    pub async fn ask<R, F>(&self, within: Duration, what: impl FnOnce(Consensus<State>) -> F) -> CallOutcome<R>
    where
        R: Send + 'static,
        F: Future<Output = R> + Send + 'static,
    {
        let call = {
            let lifecycle = self.lifecycle();
            lifecycle.process.clone().zip(lifecycle.consensus.clone())
        };
        let Some((process, consensus)) = call else { return CallOutcome::Down };
        let answer = spawn_in(process, what(consensus));
        match tokio::time::timeout(within, answer).await {
            Ok(Ok(answer)) => CallOutcome::Answered(answer),
            Ok(Err(_)) | Err(_) => CallOutcome::Silent,
        }
    }

    /// Runs a membership change like [`Self::ask`], or returns `None` while an earlier one still
    /// runs. A real server has one task for these changes, so they never overtake each other.
    pub async fn change_membership<F>(
        &self,
        within: Duration,
        change: impl FnOnce(Consensus<State>) -> F,
    ) -> Option<CallOutcome<Result<(), MembershipError>>>
    where
        F: Future<Output = Result<(), MembershipError>> + Send + 'static,
    {
        let guard = self.membership_call.clone().try_lock_owned().ok()?;
        let guarded = |consensus| {
            let call = change(consensus);
            async move {
                let _guard = guard;
                call.await
            }
        };
        Some(self.ask(within, guarded).await)
    }
}

fn chain(error: &OpenError) -> String {
    let mut text = error.to_string();
    let mut next = std::error::Error::source(error);
    while let Some(cause) = next {
        text = format!("{text}: {cause}");
        next = cause.source();
    }
    text
}
