//! Reads gRPC streams, either to their end or continuously with reconnection.

use std::error::Error as _;
use std::ops::ControlFlow;
use std::time::Duration;

use tonic::{Code, Status, Streaming};

use super::Session;
use crate::console::Console;
use crate::exit::{Exit, Failure};

/// Retry policy for reopening a broken stream.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RetryPolicy {
    /// Retry up to 8 times, which covers a leader election or a server restart.
    Short,
    /// Retry indefinitely. The caller applies its own timeout.
    Endless,
}

const REOPENS_MAX: u32 = 8;
/// Delay before each attempt to reopen a stream.
const REOPEN_PAUSE: Duration = Duration::from_secs(1);

impl Session {
    /// Reads `stream` until it ends or `each` returns `Break`.
    ///
    /// # Errors
    /// Fails if the stream breaks or `each` fails.
    pub async fn read<T>(
        &self,
        mut stream: Streaming<T>,
        each: &mut impl FnMut(T) -> Result<ControlFlow<()>, Failure>,
    ) -> Result<ControlFlow<()>, Failure> {
        loop {
            match stream.message().await {
                Ok(Some(message)) => {
                    if each(message)?.is_break() {
                        return Ok(ControlFlow::Break(()));
                    }
                }
                Ok(None) => return Ok(ControlFlow::Continue(())),
                Err(status) => return Err(stream_failure(&status)),
            }
        }
    }

    /// Opens a stream and reads it until `each` returns `Break`. A stream that ends or breaks is
    /// reopened, so the caller may see duplicate messages.
    ///
    /// # Errors
    /// Fails if the stream cannot be opened initially, the server rejects the request, or `each`
    /// fails.
    pub(crate) async fn follow<T>(
        &self,
        open: impl AsyncFn() -> Result<Streaming<T>, Failure>,
        console: &mut Console,
        mut each: impl FnMut(T, &mut Console) -> Result<ControlFlow<()>, Failure>,
    ) -> Result<(), Failure> {
        let mut stream = open().await?;
        loop {
            match self.read(stream, &mut |message| each(message, console)).await {
                Ok(ControlFlow::Break(())) => return Ok(()),
                Ok(ControlFlow::Continue(())) => {}
                Err(failure) if failure.exit == Exit::Unreachable => {}
                Err(failure) => return Err(failure),
            }
            stream = retry_until_reachable(console, async |retry_policy| reopen(retry_policy, &open).await).await?;
        }
    }
}

/// Reads the first message of `stream`, or returns `None` if it ends without one.
///
/// # Errors
/// Fails if the stream breaks.
pub(crate) async fn first_message<T>(mut stream: Streaming<T>) -> Result<Option<T>, Failure> {
    stream.message().await.map_err(|status| stream_failure(&status))
}

/// Converts the status that ended a stream into a [`Failure`].
pub(super) fn stream_failure(status: &Status) -> Failure {
    // This is a transport error, not a status from the server. The next connection attempt reports
    // the cause, if any.
    let is_broken = status.code() == Code::Unknown && status.source().is_some();
    let failure = Failure::from_status(status);
    if is_broken { Failure { exit: Exit::Unreachable, ..failure } } else { failure }
}

pub(super) async fn reopen<T>(
    retry_policy: RetryPolicy,
    mut open: impl AsyncFnMut() -> Result<T, Failure>,
) -> Result<T, Failure> {
    let mut attempts = 0;
    loop {
        tokio::time::sleep(REOPEN_PAUSE).await;
        match open().await {
            Err(failure) if failure.exit == Exit::Unreachable && attempts < REOPENS_MAX => {
                attempts += u32::from(retry_policy == RetryPolicy::Short);
            }
            opened => return opened,
        }
    }
}

/// Retries `next` until a server is reachable. If the outage lasts longer than a typical server
/// restart, notifies the user of the outage and of the reconnection.
pub(crate) async fn retry_until_reachable<T>(
    console: &mut Console,
    mut next: impl AsyncFnMut(RetryPolicy) -> Result<T, Failure>,
) -> Result<T, Failure> {
    match next(RetryPolicy::Short).await {
        Err(failure) if failure.exit == Exit::Unreachable => {
            console.info(&format!("{}; the output may be out of date. Retrying", failure.message));
            let answer = next(RetryPolicy::Endless).await?;
            console.info("reconnected to a server");
            Ok(answer)
        }
        other => other,
    }
}
