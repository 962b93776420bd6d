//! `muster operation`: waits for, cancels and retries operations of any kind.

mod output;
mod progress;
mod wait;

use clap::Subcommand;
use muster_proto::admin::v1::{
    GetOperationRequest, ListOperationsRequest, Operation, OperationList, OperationRequest, Rollout,
};

use crate::client::{Session, request_id};
use crate::console::{Console, plain};
use crate::exit::Failure;
use crate::show::listing::Item as _;
pub use output::{node_progress, progress_summary, requester, state};
pub(crate) use wait::{finish, follow, require_success, watch};

/// The types of the operations that are rollouts.
pub(crate) const ROLLOUT_TYPES: &[&str] = &["upgrade", "configuration-change", "ca-rotation", "conversion"];

/// Subcommands of `muster operation`.
#[derive(Debug, Subcommand)]
pub enum OperationCommand {
    /// Show an operation's progress until it ends or stops; exits with 0 only if it succeeds
    Wait {
        /// Operation ID, e.g. op-17
        operation: String,
    },
    /// Cancel what an operation has not done yet; nothing is rolled back
    Cancel {
        /// Operation ID, e.g. op-17
        operation: String,
        /// Skip the confirmation prompt
        #[arg(short, long)]
        yes: bool,
    },
    /// Repeat the failed steps of an operation that has stopped
    Retry {
        /// Operation ID, e.g. op-17
        operation: String,
    },
}

pub(super) async fn run(command: OperationCommand, session: &Session, console: &mut Console) -> Result<(), Failure> {
    match command {
        OperationCommand::Wait { operation } => {
            finish(&[get(&operation, session).await?], false, session, console).await
        }
        OperationCommand::Cancel { operation, yes } => {
            cancel(&get(&operation, session).await?, yes, session, console).await
        }
        OperationCommand::Retry { operation } => {
            let request = OperationRequest { request_id: request_id(), operation: get(&operation, session).await?.id };
            let retried =
                session.call(async |client| client.operations().retry_operation(request.clone()).await).await?;
            finish(&[retried], true, session, console).await
        }
    }
}

/// Prints an operation's progress or outcome, and its result for each node.
pub(crate) async fn describe(id: &str, session: &Session, console: &mut Console) -> Result<(), Failure> {
    let operation = get(id, session).await?;
    let text = Box::pin(render(&operation, session, console)).await?;
    print(&operation, &text, console)?;
    console.next(&plain(&muster_proto::fix_sentence(&operation.stopped.unwrap_or_default().fix)));
    Ok(())
}

pub(crate) async fn get(id: &str, session: &Session) -> Result<Operation, Failure> {
    let request = GetOperationRequest { operation: id.trim_start_matches("operation/").to_owned() };
    session.call(async |client| client.operations().get_operation(request.clone()).await).await
}

/// Returns the operations of `cluster`, or of all clusters if it is empty, oldest first.
pub async fn list(cluster: &str, session: &Session) -> Result<Vec<Operation>, Failure> {
    let request = ListOperationsRequest { cluster: cluster.to_owned(), ..ListOperationsRequest::default() };
    session.list(&request).await
}

/// Returns the cluster's newest operation of one of these `types`.
pub(crate) async fn newest(cluster: &str, types: &[&str], session: &Session) -> Result<Option<Operation>, Failure> {
    Ok(list(cluster, session).await?.into_iter().rfind(|operation| types.contains(&operation.r#type.as_str())))
}

/// Cancels an operation after the user has confirmed that.
pub(crate) async fn cancel(
    operation: &Operation,
    yes: bool,
    session: &Session,
    console: &mut Console,
) -> Result<(), Failure> {
    let Operation { id, r#type: kind, cluster, .. } = operation;
    console.confirm(&plain(&format!("Cancel {id}, the {kind} in cluster {cluster}? Nothing is rolled back.")), yes)?;
    let request = OperationRequest { request_id: request_id(), operation: id.clone() };
    let cancelled = session.call(async |client| client.operations().cancel_operation(request.clone()).await).await?;
    print(&cancelled, &plain(&format!("{} cancelled; running jobs run to completion", cancelled.name())), console)
}

pub(crate) fn print(operation: &Operation, text: &str, console: &mut Console) -> Result<(), Failure> {
    console.print_result("Operation", operation, &plain(&operation.name()), text)
}

/// Describes the work `what`, followed by a line for each thing that its operations would wait for.
pub(crate) fn describe_dry_run(what: &str, planned: &OperationList) -> String {
    let waits =
        planned.items.iter().flat_map(|operation| &operation.waits).map(|wait| format!("  waits: {}", plain(wait)));
    [what.to_owned()].into_iter().chain(waits).collect::<Vec<_>>().join("\n")
}

/// Prints the result of a dry run of the work `what`, which must be escaped already.
pub(crate) fn print_dry_run(what: &str, planned: &OperationList, console: &mut Console) -> Result<(), Failure> {
    let targets = planned.items.iter().flat_map(|operation| &operation.targets);
    let names: Vec<String> = targets.map(|target| plain(&format!("node/{}", target.node))).collect();
    console.print_dry_run("OperationList", planned, &names.join("\n"), &describe_dry_run(what, planned))
}

/// Returns the rollout that `operation` stands for. A cluster keeps only its last one.
async fn rollout_of(operation: &Operation, session: &Session) -> Result<Option<Rollout>, Failure> {
    let is_last = ROLLOUT_TYPES.contains(&operation.r#type.as_str())
        && newest(&operation.cluster, ROLLOUT_TYPES, session).await?.is_some_and(|last| last.id == operation.id);
    if !is_last {
        return Ok(None);
    }
    Ok(session.cluster(&operation.cluster).await?.maintenance.and_then(|maintenance| maintenance.rollout))
}

/// Renders the text of `muster describe operation`.
async fn render(operation: &Operation, session: &Session, console: &Console) -> Result<String, Failure> {
    let mut fields = output::fields(operation);
    if let Some(rollout) = Box::pin(rollout_of(operation, session)).await? {
        fields.table("Stages", &output::stage_table(&rollout, console.now()));
    }
    Ok(fields.render_within(console.table_width()))
}
