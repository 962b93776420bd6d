//! The interface to a system under test, and helpers that measure its processes.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail};

/// Payload size of one durable command, in bytes.
pub(crate) const COMMAND_BYTES: usize = 512;
/// Size of a change delivered to one watcher, in bytes.
pub(crate) const CHANGE_BYTES: usize = 1024;

/// Linux `USER_HZ`: the unit of the CPU times in `/proc`.
const TICKS_PER_SECOND: u64 = 100;

/// A running system under test: etcd or Muster.
pub(crate) trait System: Send + Sync {
    /// A client connection that writes.
    type Writer: Writer;
    /// A client that watches for changes.
    type Watcher: Watcher;

    /// Opens a writer connection. Connections are spread over the servers, and number 0 goes to the
    /// leader.
    fn writer(&self, number: usize) -> impl Future<Output = Result<Self::Writer>> + Send;

    /// Returns a future that connects a watcher. Setup happens before the future is polled, so that
    /// it is not measured.
    fn attach(&self, number: usize) -> Result<impl Future<Output = Result<Self::Watcher>> + Send + 'static>;

    /// Returns the PIDs of the server processes.
    fn processes(&self) -> Vec<u32>;
}

/// A client that writes to the system under test. Clones share one connection.
pub(crate) trait Writer: Clone + Send + Sync + 'static {
    /// Commits one command of [`COMMAND_BYTES`] that creates a new object.
    fn command(&self) -> impl Future<Output = Result<()>> + Send;

    /// Commits one command that overwrites object `number`, so that long runs do not grow the
    /// state. Each client must use a different `number`.
    fn replace(&self, number: usize, turn: usize) -> impl Future<Output = Result<()>> + Send;

    /// Writes a change of [`CHANGE_BYTES`] for one watcher. `round` identifies the change.
    fn change(&self, watcher: usize, round: usize) -> impl Future<Output = Result<()>> + Send;

    /// Undoes the watcher's last change, if the system requires that before the next one.
    fn restore(&self, watcher: usize) -> impl Future<Output = Result<()>> + Send;
}

/// A client that watches the system under test for changes.
pub(crate) trait Watcher: Send + 'static {
    /// Waits until the change for `round` arrives.
    fn changed(&mut self, round: usize) -> impl Future<Output = Result<()>> + Send;
}

/// Returns the payload of a change: the round marker, padded to [`CHANGE_BYTES`].
pub(crate) fn change_text(round: usize) -> String {
    format!("{:x<width$}", round_mark(round), width = CHANGE_BYTES)
}

/// Returns the prefix that identifies the change for `round`.
pub(crate) fn round_mark(round: usize) -> String {
    format!("round {round} ")
}

/// Returns the total user and kernel CPU time of `processes`.
///
/// # Errors
/// Fails if a process has exited.
pub(crate) fn cpu(processes: &[u32]) -> Result<Duration> {
    let mut ticks = 0;
    for process in processes {
        let stat = std::fs::read_to_string(format!("/proc/{process}/stat")).context("a server has ended")?;
        // After the parenthesized command name comes field 3 (state). utime and stime are fields 14
        // and 15.
        let fields: Vec<&str> = stat.rsplit_once(')').context("no stat")?.1.split_whitespace().collect();
        let field = |at: usize| fields.get(at).and_then(|text| text.parse::<u64>().ok()).context("no CPU time");
        ticks += field(11)? + field(12)?;
    }
    Ok(Duration::from_millis(ticks * 1000 / TICKS_PER_SECOND))
}

/// Returns the total resident memory of `processes`, in bytes.
///
/// # Errors
/// Fails if a process has exited.
pub(crate) fn memory(processes: &[u32]) -> Result<u64> {
    let mut bytes = 0;
    for process in processes {
        let status = std::fs::read_to_string(format!("/proc/{process}/status")).context("a server has ended")?;
        let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:")).context("no VmRSS")?;
        bytes += line.trim().trim_end_matches(" kB").parse::<u64>()? * 1024;
    }
    Ok(bytes)
}

/// Waits up to 60 s for the servers to become idle, so that their background work is not counted in
/// the next measurement.
///
/// # Errors
/// Fails if a server has exited, or if the servers are still busy after the timeout.
pub(crate) async fn wait_until_idle(processes: &[u32]) -> Result<()> {
    const POLL_INTERVAL: Duration = Duration::from_millis(500);
    const WITHIN: Duration = Duration::from_secs(60);
    let started_at = Instant::now();
    let mut before = cpu(processes)?;
    while started_at.elapsed() < WITHIN {
        tokio::time::sleep(POLL_INTERVAL).await;
        let now = cpu(processes)?;
        // Allow 10% of a core for the heartbeats and keep-alives of thousands of idle connections.
        if now.saturating_sub(before) < POLL_INTERVAL / 10 {
            return Ok(());
        }
        before = now;
    }
    bail!("the servers still use over 10% of a core after {WITHIN:?}, which would distort the next measurement")
}
