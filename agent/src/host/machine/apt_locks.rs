//! Makes apt and dpkg wait for their locks, which the machine's daily update holds for a while.
//!
//! `DPkg::Lock::Timeout` covers only an installation's lock on dpkg. `apt-get update`, `apt-mark`, dpkg itself and
//! the lock on the download cache fail at once. They have then changed nothing, so they can be repeated.

use std::io;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::RealHost;
use crate::host::{Call, Exit, OnLine, Output};

/// How long a command is repeated. It equals the `DPkg::Lock::Timeout` of the agent's installations.
const LOCK_TIMEOUT: Duration = Duration::from_secs(300);
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

fn is_lock_error(line: &str) -> bool {
    // dpkg 1.22 names the program after these words, and earlier versions "another process".
    line.starts_with("E: Could not get lock") || (line.starts_with("dpkg: error:") && line.contains("locked by "))
}

impl RealHost {
    /// Repeats `call` until it gets its locks. `on_line` receives no lock error but that of the last attempt.
    pub(super) async fn run_when_unlocked(&self, call: Call, on_line: OnLine<'_>) -> io::Result<Output> {
        let deadline = Instant::now() + LOCK_TIMEOUT.min(call.limit);
        loop {
            let mut withheld = Vec::new();
            let mut filter = |line: &str| {
                if withheld.is_empty() && !is_lock_error(line) { on_line(line) } else { withheld.push(line.to_owned()) }
            };
            let output = self.run_once(call.clone(), &mut filter).await?;
            let was_locked = !withheld.is_empty() && matches!(output.exit, Exit::Code(Some(1..)));
            if !was_locked || Instant::now() >= deadline {
                withheld.iter().for_each(|line| on_line(line));
                return Ok(output);
            } else if call.stop.run_until_cancelled(sleep(RETRY_INTERVAL)).await.is_none() {
                return Ok(Output { exit: Exit::Stopped, ..output });
            }
        }
    }
}
