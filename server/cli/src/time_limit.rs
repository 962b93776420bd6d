//! Implements `--timeout`, a time limit for the whole command.
//!
//! The limit is enforced in three stages. First, pending RPCs time out, so that the command can
//! report which server did not respond. Shortly afterwards, the command's future is dropped, which
//! runs its cleanup. Finally, the process exits even if it is blocked, for example on a prompt.

use std::io::{Write as _, stderr, stdin};
use std::time::Duration;

use rustix::termios::{OptionalActions, tcgetattr, tcsetattr};

use crate::exit::{Exit, Failure};

/// Extra time after `--timeout` expires in which a command can report a more specific error.
const REPORT_GRACE: Duration = Duration::from_millis(250);
/// Time that a command has to clean up after `--timeout` cancels it.
const CLEANUP_GRACE: Duration = Duration::from_secs(2);

/// Returns the failure for a command that exceeded `limit`.
pub fn timed_out(limit: Duration) -> Failure {
    Failure::new(Exit::TimedOut, format!("timed out after {}", muster_model::duration::format(limit)))
        .with_next("use a longer --timeout. A change may have been applied, and an operation continues: see `muster get operations`")
}

/// Runs `task` until it completes or `limit` elapses.
pub(crate) async fn with_timeout<T>(
    limit: Option<Duration>,
    task: impl Future<Output = Result<T, Failure>>,
) -> Result<T, Failure> {
    let Some(limit) = limit else { return task.await };
    tokio::time::timeout(limit + REPORT_GRACE, task).await.unwrap_or_else(|_| Err(timed_out(limit)))
}

/// Spawns a thread that terminates the process shortly after `limit`, even if the main thread is
/// blocked.
#[expect(clippy::disallowed_methods, reason = "the main thread is blocked, and cannot return an exit code")]
pub(crate) fn end_process_after(limit: Duration) {
    // Save the terminal settings, because a passphrase prompt disables echo.
    let terminal = tcgetattr(stdin());
    std::thread::spawn(move || {
        std::thread::sleep(limit + CLEANUP_GRACE);
        // If these fail, nothing else can be done.
        let _ = terminal.map(|before| tcsetattr(stdin(), OptionalActions::Now, &before));
        let _ = writeln!(stderr(), "\nerror: {}", timed_out(limit));
        std::process::exit(Exit::TimedOut.code().into());
    });
}
