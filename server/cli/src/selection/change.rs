//! Changes several clusters: plans the change of each, prints one plan, prompts once, submits each
//! change, and reports each outcome.
//!
//! Each cluster gets its ordinary operation. The servers decide when it may start, so the order of the
//! requests does not matter.

use futures_util::{StreamExt as _, stream};
use muster_proto::admin::v1::{Cluster, Operation};
use serde::Serialize;
use serde_json::Value;

use super::ChangeArgs;
use super::report::{ClusterOutcome, Outcome, Report};
use crate::client::Session;
use crate::common_args::Format;
use crate::console::{Console, plain, plain_lines};
use crate::exit::{Exit, Failure};
use crate::{operation, show};

/// The maximum number of operations that are watched at once. A server allows each user 64 streams.
const WATCHES_MAX: usize = 32;

/// What a command does to one cluster.
pub(crate) trait Change {
    /// The input for one cluster, such as its record or its file.
    type Target;
    /// What `submit` needs from `plan`.
    type Request;

    /// Returns the words that precede `3 clusters?` in the prompt.
    fn verb(&self) -> &'static str;

    /// Checks and describes the change of one cluster, without changing anything.
    async fn plan(
        &self,
        target: Self::Target,
        session: &Session,
        console: &mut Console,
    ) -> Result<Plan<Self::Request>, Failure>;

    /// Sends the change of one cluster. Does not wait for the operations that it starts.
    async fn submit(
        &self,
        request: Self::Request,
        session: &Session,
        console: &mut Console,
    ) -> Result<Submitted, Failure>;
}

/// The planned change of one cluster.
pub(crate) struct Plan<R> {
    /// The cluster's lines in the combined plan. The first one names the cluster.
    pub(crate) text: String,
    /// The server's plan for JSON and YAML output, or null.
    pub(crate) details: Value,
    pub(crate) verdict: PlanVerdict<R>,
}

/// What a plan allows.
pub(crate) enum PlanVerdict<R> {
    /// The request needs the user's confirmation.
    Confirm(R),
    /// The request changes nothing that runs, and needs no confirmation.
    Proceed(R),
    /// The command does not apply to the cluster, for this reason.
    Skip(String),
    /// The change is impossible, so no cluster is changed.
    Blocked(Failure),
}

impl<R> Plan<R> {
    /// Creates a plan that needs confirmation, and that reads `CLUSTER: WHAT`.
    pub(crate) fn confirm(cluster: &Cluster, what: &str, request: R) -> Self {
        let text = format!("{}: {what}", show::cluster_name(cluster));
        Self { text, details: Value::Null, verdict: PlanVerdict::Confirm(request) }
    }

    /// Creates the plan of a cluster to which the command does not apply.
    pub(crate) fn skip(cluster: &Cluster, why: &str) -> Self {
        let text = format!("{}: skipped, because {why}", show::cluster_name(cluster));
        Self { text, details: Value::Null, verdict: PlanVerdict::Skip(why.to_owned()) }
    }

    fn failed(cluster: &str, failure: Failure) -> Self {
        Self { text: format!("{cluster}: no plan"), details: Value::Null, verdict: PlanVerdict::Blocked(failure) }
    }
}

/// A server's answer to the change of one cluster.
#[derive(Default)]
pub(crate) struct Submitted {
    /// What has happened. May be empty if there are operations.
    pub(crate) message: String,
    /// The operations that the change has started.
    pub(crate) operations: Vec<Operation>,
    /// The response for JSON and YAML output, or null.
    pub(crate) details: Value,
    /// Set if the server has accepted the change, but the command must not succeed.
    pub(crate) failure: Option<Failure>,
}

/// Converts a message for the `details` of a [`Plan`] or a [`Submitted`].
///
/// # Errors
/// Fails if the message has an enum value that this version does not know.
pub(crate) fn details(message: &impl Serialize, console: &Console) -> Result<Value, Failure> {
    if !matches!(console.format, Format::Json | Format::Yaml) {
        return Ok(Value::Null);
    }
    serde_json::to_value(message)
        .map_err(|error| Failure::new(Exit::Failed, format!("cannot serialise the output: {error}")))
}

/// When a command returns.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Until {
    /// After the plan.
    Planned,
    /// Once the servers have accepted all changes.
    Submitted,
    /// Once all operations have succeeded, or one has not.
    Ended,
}

impl Until {
    /// Returns the value for a command that waits unless it has `--no-wait`.
    pub(crate) fn unless(no_wait: bool) -> Self {
        if no_wait { Self::Submitted } else { Self::Ended }
    }
}

/// The options that all changes of several clusters have.
#[derive(Clone, Copy)]
pub(crate) struct Options {
    pub(crate) until: Until,
    /// Whether the user has confirmed the plan in advance.
    pub(crate) yes: bool,
}

/// Applies `change` to the clusters that `args` selects. `chosen` is the value of `--cluster`.
///
/// # Errors
/// Fails if no cluster is selected, and as [`run`] does.
pub(crate) async fn run_on_selection(
    change: &impl Change<Target = Cluster>,
    (args, chosen): (&ChangeArgs, Option<&str>),
    until: Until,
    session: &Session,
    console: &mut Console,
) -> Result<(), Failure> {
    let clusters = Box::pin(args.clusters.resolve(chosen, session)).await?;
    let targets = clusters.into_iter().map(|cluster| (show::cluster_name(&cluster), cluster)).collect();
    let options = Options { until: if args.dry_run { Until::Planned } else { until }, yes: args.yes };
    Box::pin(run(change, targets, options, session, console)).await
}

/// Applies `change` to `targets`, each of which has the name of its cluster.
///
/// # Errors
/// Fails without any change if a plan fails, if all clusters are skipped, or if the user declines.
/// Fails after the report if a change or an operation has failed.
pub(crate) async fn run<C: Change>(
    change: &C,
    targets: Vec<(String, C::Target)>,
    options: Options,
    session: &Session,
    console: &mut Console,
) -> Result<(), Failure> {
    let (mut report, mut requests, mut to_confirm) = (Report::default(), Vec::new(), 0);
    for (cluster, target) in targets {
        let planned = Box::pin(change.plan(target, session, console)).await;
        let Plan { text, details, verdict } = planned.unwrap_or_else(|failure| Plan::failed(&cluster, failure));
        if options.until == Until::Planned && console.is_human_readable() {
            console.data(&plain_lines(&text))?;
        } else if options.until != Until::Planned {
            console.warn(&plain_lines(&text));
        }
        let mut row = ClusterOutcome::planned(cluster, text, details);
        to_confirm += usize::from(matches!(verdict, PlanVerdict::Confirm(_)));
        match verdict {
            PlanVerdict::Confirm(request) | PlanVerdict::Proceed(request) => {
                requests.push((report.items.len(), request))
            }
            PlanVerdict::Skip(why) => (row.outcome, row.message) = (Outcome::Skipped, why),
            PlanVerdict::Blocked(failure) => row.fail(Outcome::Blocked, failure),
        }
        report.items.push(row);
    }
    let refusal = report.refusal();
    if refusal.is_some() || options.until == Until::Planned {
        report.print_plans(console)?;
        return refusal.map_or(Ok(()), Err);
    }
    if to_confirm > 0 {
        let noun = if to_confirm == 1 { "cluster" } else { "clusters" };
        console.confirm(&format!("{} {to_confirm} {noun}?", change.verb()), options.yes)?;
    }
    for (at, request) in requests {
        match Box::pin(change.submit(request, session, console)).await {
            Ok(submitted) => record(&mut report.items[at], submitted),
            Err(failure) => report.items[at].fail(Outcome::Failed, failure),
        }
    }
    if options.until == Until::Ended && report.failure().is_none() {
        Box::pin(wait(&mut report, session, console)).await;
    }
    report.print_outcomes(console)?;
    report.failure().map_or(Ok(()), Err)
}

fn record(row: &mut ClusterOutcome, submitted: Submitted) {
    let Submitted { message, operations, details, failure } = submitted;
    let started = operations.iter().map(|operation| format!("{} ({})", operation.id, operation.r#type));
    let parts: Vec<String> = Some(message).filter(|it| !it.is_empty()).into_iter().chain(started).collect();
    row.outcome = if operations.is_empty() { Outcome::Succeeded } else { Outcome::Running };
    (row.message, row.operations, row.result) = (parts.join("; "), operations, details);
    if let Some(failure) = failure {
        row.fail(Outcome::Failed, failure);
    }
}

/// Follows the operations of all clusters at once. Returns at the first that fails or stops, because
/// other clusters may wait for that one indefinitely.
async fn wait(report: &mut Report, session: &Session, console: &Console) {
    let mut watches = Vec::new();
    for (at, row) in report.items.iter().enumerate().filter(|(_, row)| row.outcome == Outcome::Running) {
        let (mut operations, mut console) = (row.operations.clone(), console.with_prefix(&plain(&row.cluster)));
        // In this format, the outcome of each node is a progress message.
        console.format = Format::Name;
        watches.push(Box::pin(async move {
            let ended = Box::pin(follow(&mut operations, session, &mut console)).await;
            (at, operations, ended)
        }));
    }
    let mut watches = stream::iter(watches).buffer_unordered(WATCHES_MAX);
    while let Some((at, operations, ended)) = watches.next().await {
        let row = &mut report.items[at];
        row.message = operations.iter().map(|operation| operation.message.as_str()).collect::<Vec<_>>().join("; ");
        (row.outcome, row.operations) = (Outcome::Succeeded, operations);
        if let Err(failure) = ended {
            row.fail(Outcome::Failed, failure);
            break;
        }
    }
}

/// Waits until each of `operations` has succeeded, and replaces it with its last state.
async fn follow(operations: &mut [Operation], session: &Session, console: &mut Console) -> Result<(), Failure> {
    for current in operations {
        let last = Box::pin(operation::watch(current, session, console)).await?;
        current.clone_from(&last);
        operation::require_success(last)?;
    }
    Ok(())
}
