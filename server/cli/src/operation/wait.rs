//! Waits for operations. The servers describe the progress and the outcome, so no code here depends
//! on an operation's kind. An operation continues if the waiting command is interrupted.

use std::ops::ControlFlow;
use std::time::{Duration, Instant};

use muster_proto::admin::v1::{GetOperationRequest, Operation, operation::Outcome};

use super::progress::ProgressDisplay;
use crate::client::Session;
use crate::console::{Console, plain};
use crate::exit::{Exit, Failure};
use crate::show::listing::Item as _;

/// How long an operation may be stopped for a transient reason before the wait fails.
const TRANSIENT_TIMEOUT: Duration = Duration::from_secs(60);

/// Waits for each of `operations` and prints its outcome. With `no_wait`, prints only its ID and the
/// command that waits for it.
///
/// # Errors
/// See [`follow`].
pub(crate) async fn finish(
    operations: &[Operation],
    no_wait: bool,
    session: &Session,
    console: &mut Console,
) -> Result<(), Failure> {
    for operation in operations {
        if no_wait {
            super::print(
                operation,
                &plain(&format!("{} ({}) is running", operation.name(), operation.r#type)),
                console,
            )?;
            console.next(&plain(&format!("muster operation wait {}", operation.id)));
        } else {
            let ended = follow(operation, session, console).await?;
            super::print(&ended, &plain(&ended.message), console)?;
        }
    }
    Ok(())
}

/// Prints the progress of `operation` until it has succeeded, and returns it.
///
/// # Errors
/// Fails if the operation ends with any other outcome, or stops until a user acts.
pub(crate) async fn follow(
    operation: &Operation,
    session: &Session,
    console: &mut Console,
) -> Result<Operation, Failure> {
    require_success(watch(operation, session, console).await?)
}

/// Prints the progress of `operation` until it has ended or stopped, and returns it.
///
/// # Errors
/// Fails if no server can be reached, or if the servers have lost the operation.
pub(crate) async fn watch(
    operation: &Operation,
    session: &Session,
    console: &mut Console,
) -> Result<Operation, Failure> {
    let request = GetOperationRequest { operation: operation.id.clone() };
    let open = async || session.call(async |client| client.operations().watch_operation(request.clone()).await).await;
    let (mut last, mut stopped_since) = (Operation::default(), None::<Instant>);
    let mut display = ProgressDisplay::new(console);
    let each = |now: Operation, console: &mut Console| {
        // Servers that have returned to an older state give the same IDs out again.
        if now.created != operation.created {
            return Err(lost(operation));
        }
        display.update(&now, Instant::now(), console)?;
        stopped_since = now.stopped.is_some().then(|| stopped_since.unwrap_or_else(Instant::now));
        let ends =
            now.done || stopped_since.is_some_and(|since| !now.transient || since.elapsed() >= TRANSIENT_TIMEOUT);
        last = now;
        Ok(if ends { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
    };
    Box::pin(session.follow(open, console, each)).await?;
    Ok(last)
}

fn lost(operation: &Operation) -> Failure {
    let (kind, id) = (&operation.r#type, &operation.id);
    let message =
        format!("the outcome of the {kind} is unknown: the servers' data is older, and {id} is now another operation");
    Failure::new(Exit::Failed, plain(&message)).with_next("muster status")
}

/// Returns an operation that has succeeded.
///
/// # Errors
/// Fails with the outcome of any other, or with the reason why it has stopped.
pub(crate) fn require_success(last: Operation) -> Result<Operation, Failure> {
    let describe = format!("muster describe operation {}", last.id);
    let (message, next) = match (last.done, last.outcome()) {
        (true, Outcome::Succeeded) => return Ok(last),
        (true, _) => (last.message, describe),
        (false, _) => last.stopped.map(|it| (it.summary(), muster_proto::fix_sentence(&it.fix))).unwrap_or_default(),
    };
    Err(Failure::new(Exit::Failed, plain(&message)).with_next(plain(&next)))
}
