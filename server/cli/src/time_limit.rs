//! `--timeout`: a limit for the whole command.
//!
//! It is enforced three times, each a little later than the one before. Calls to servers end at the
//! limit, and can say which server was silent. Then the command's future is dropped, which cleans
//! up. Last, the process ends even if its thread is blocked, for example by a question.

use std::io::{Write as _, stderr, stdin};
use std::time::Duration;

use rustix::termios::{OptionalActions, tcgetattr, tcsetattr};

use crate::exit::{Exit, Failure};

/// Time for a command to report its own, more exact failure.
const TO_REPORT: Duration = Duration::from_millis(250);
/// Time for a command that was dropped to clean up.
const TO_CLEAN_UP: Duration = Duration::from_secs(2);

/// The failure of a command that has used up its time.
pub fn timed_out(limit: Duration) -> Failure {
    Failure::new(Exit::TimedOut, format!("timed out after {}", humantime::format_duration(limit)))
        .with_next("give it a longer --timeout. A change may have been made: look before you repeat it")
}

/// Runs `task` until it ends or `limit` has passed.
pub(crate) async fn within<T>(
    limit: Option<Duration>,
    task: impl Future<Output = Result<T, Failure>>,
) -> Result<T, Failure> {
    let Some(limit) = limit else { return task.await };
    tokio::time::timeout(limit + TO_REPORT, task).await.unwrap_or_else(|_| Err(timed_out(limit)))
}

/// Ends the process soon after `limit`, whatever it does then.
#[expect(clippy::disallowed_methods, reason = "the main thread is blocked, and cannot return an exit code")]
pub(crate) fn end_process_after(limit: Duration) {
    // A question for a passphrase turns the terminal's echo off.
    let terminal = tcgetattr(stdin());
    std::thread::spawn(move || {
        std::thread::sleep(limit + TO_CLEAN_UP);
        // If these fail, nothing else can be done.
        let _ = terminal.map(|before| tcsetattr(stdin(), OptionalActions::Now, &before));
        let _ = writeln!(stderr(), "\nerror: {}", timed_out(limit));
        std::process::exit(Exit::TimedOut.code().into());
    });
}
