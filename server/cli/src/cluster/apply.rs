//! `muster cluster apply`: creates or updates a cluster from a cluster file.

mod several;

use muster_model::{
    ClusterSpec, condition::ClusterCondition, configuration::files::STORED_SOURCE, release::VersionNumbers,
};
use muster_proto::admin::v1::{ApplyClusterRequest, ApplyClusterResponse, Cluster, FileContent, RolloutPlan};
use serde::Serialize;

use super::gitops::Input;
use super::inputs::{self, Inputs};
use super::node_tokens::{Enrolment, NodeTokens};
use super::{add_machines_hint, addons::Addons, print_new_cluster};
use crate::client::{Session, request_id};
use crate::cluster::args::{ApplyArgs, DiffArgs};
use crate::common_args::Format;
use crate::console::{Console, Document, plain};
use crate::exit::{Exit, Failure, REASON_KEY};
use crate::maintenance::output::rollout_plan;
use crate::maintenance::rollout;
use crate::{operation, show};

/// The JSON and YAML output of `muster cluster apply`: the server's response, plus the enrolment
/// commands for nodes listed in the cluster file.
#[derive(Serialize)]
struct Applied<'a> {
    #[serde(flatten)]
    response: &'a ApplyClusterResponse,
    enrolments: &'a [Enrolment],
}

/// The output that `muster cluster apply` printed before its confirmation prompt. It is tracked so
/// that it is not printed twice.
#[derive(Default)]
struct Printed {
    /// Whether the changes and the rollout plan have been printed.
    plan: bool,
    notes: Vec<String>,
}

pub(crate) async fn run(args: &ApplyArgs, session: &Session, console: &mut Console) -> Result<(), Failure> {
    match inputs::read(&args.file, &args.dirs, false, console)? {
        Inputs::One(input) => Box::pin(apply_one(*input, args, session, console)).await,
        Inputs::Several(inputs) => Box::pin(several::run(inputs, args, session, console)).await,
    }
}

async fn apply_one(input: Input, args: &ApplyArgs, session: &Session, console: &mut Console) -> Result<(), Failure> {
    let sources = rollout::Sources::read(&args.rollout, console)?;
    let Prepared { spec, addons, mut request, is_running } = Box::pin(prepare(input, args, &sources, session)).await?;
    let mut printed = Printed::default();
    let has_rollout = is_running && !args.dry_run;
    // The server plans the rollout again when it applies the file, and each plan checks all machines.
    if has_rollout && !args.yes {
        let is_confirmed = Box::pin(review_plan(&request, &mut printed, session, console)).await?;
        request.force |= is_confirmed;
    }
    let tokens = if args.dry_run {
        NodeTokens::default()
    } else {
        NodeTokens::make(&spec, args.tokens_to.as_deref(), session).await?
    };
    request.tokens = tokens.messages();
    let response = loop {
        let sent = send(&request, session, console).await;
        let is_refused = sent.as_ref().is_err_and(|failure| failure.code == Some(tonic::Code::FailedPrecondition));
        if has_rollout && args.yes && is_refused {
            // Show the plan with its blockers.
            Box::pin(review_plan(&request, &mut printed, session, console)).await?;
        }
        match sent? {
            Ok(response) => break response,
            Err(loss) => {
                console.confirm(&format!("With this file {loss}. Apply it?"), false)?;
                printed.notes.push(loss);
            }
        }
        (request.request_id, request.force) = (request_id(), true);
    };
    if console.is_human_readable() || console.format == Format::Name {
        show_outcome(&response, args.dry_run, &printed, console)?;
    }
    if let Some((cluster, addons)) = response.cluster.as_ref().zip(addons).filter(|_| response.outcome != "unchanged") {
        addons.warn(cluster, console);
    }
    let enrolments = tokens.show(&response.live_tokens, console)?;
    print_document(&response, &enrolments, console)?;
    response.plan.iter().try_for_each(rollout::check_blockers)?;
    for operation in response.operations.iter().filter(|_| args.wait) {
        let ended = operation::follow(operation, session, console).await?;
        console.info(&plain(&ended.message));
    }
    if args.wait {
        check_not_deferred(&response)?;
    }
    console.next(&next(args, &response, &enrolments, session).await);
    Ok(())
}

/// Fails if the file is stored, but its rollout has not started. `--wait` must not report that as a success.
fn check_not_deferred(response: &ApplyClusterResponse) -> Result<(), Failure> {
    let conditions = response.cluster.as_ref().map_or(&[][..], |cluster| &cluster.conditions);
    let applied = show::find_condition(conditions, ClusterCondition::ConfigurationApplied);
    let deferred = applied.filter(|it| ["RolloutDeferred", "RolloutBlocked"].contains(&it.reason.as_str()));
    deferred.map_or(Ok(()), |it| {
        let message = plain(&format!("the file is stored, but {}", it.message));
        Err(Failure::new(Exit::Conflict, message).with_next("muster status"))
    })
}

/// Runs `muster cluster diff`.
pub(crate) async fn diff(args: &DiffArgs, session: &Session, console: &mut Console) -> Result<Exit, Failure> {
    let Input { spec, addons, mut files, .. } = Input::read(&args.file, &args.dirs, true, console)?;
    // The server needs content for a file that it has not stored yet.
    let stored = find_cluster(&spec.name, session).await?.map(|it| show::spec(&it).content_keys()).unwrap_or_default();
    for name in spec.content_keys().difference(&stored) {
        let is_sealed =
            name.contains(STORED_SOURCE) || spec.files.iter().any(|it| it.path == *name && it.source == STORED_SOURCE);
        if !is_sealed && files.iter().all(|it| it.name != *name) {
            files.push(FileContent { name: name.clone(), content: String::new() });
        }
    }
    let (spec, addons) = (Some((&spec).into()), addons.map(|addons| addons.sources));
    let request =
        ApplyClusterRequest { request_id: request_id(), spec, dry_run: true, addons, files, ..Default::default() };
    let response = send(&request, session, console).await?.map_err(|loss| Failure::new(Exit::Conflict, loss))?;
    let differs = response.outcome != "unchanged";
    if console.is_human_readable() && differs {
        show_outcome(&response, true, &Printed::default(), console)?;
    } else if console.is_human_readable() {
        response.notes.iter().for_each(|note| console.info(&plain(note)));
    }
    print_document(&response, &[], console)?;
    Ok(if differs { Exit::Failed } else { Exit::Done })
}

/// A cluster file and its request, which has no enrolment tokens yet.
struct Prepared {
    spec: ClusterSpec,
    addons: Option<Addons>,
    request: ApplyClusterRequest,
    /// Whether the cluster exists and has a control plane.
    is_running: bool,
}

/// Builds the request for `input`.
async fn prepare(
    input: Input,
    args: &ApplyArgs,
    sources: &rollout::Sources,
    session: &Session,
) -> Result<Prepared, Failure> {
    let Input { spec, addons, files, .. } = input;
    let running = find_cluster(&spec.name, session).await?.filter(|cluster| cluster.initialised);
    let to = &spec.kubernetes.version;
    let releases = match running.as_ref().and_then(|cluster| Some((cluster, version_before(cluster, to)?))) {
        Some((cluster, from)) => Box::pin(sources.releases(cluster, &from, to, session)).await?,
        None => Vec::new(),
    };
    let request = ApplyClusterRequest {
        request_id: request_id(),
        spec: Some((&spec).into()),
        dry_run: args.dry_run,
        token_ttl_seconds: args.ttl.as_secs(),
        replace_tokens: args.new_tokens,
        force: args.yes,
        already_applied: args.already_applied,
        addons: addons.as_ref().map(|addons| addons.sources.clone()),
        files,
        releases,
        options: Some(args.rollout.options()),
        resource_version: args.resource_version.clone().unwrap_or_default(),
        ..ApplyClusterRequest::default()
    };
    Ok(Prepared { spec, addons, request, is_running: running.is_some() })
}

async fn find_cluster(name: &str, session: &Session) -> Result<Option<Cluster>, Failure> {
    let found = session.clusters(name).await?;
    Ok(found.into_iter().find(|cluster| show::cluster_name(cluster) == name))
}

/// Returns the cluster's recorded or running version if it is older than `to`.
fn version_before(cluster: &Cluster, to: &str) -> Option<String> {
    let is_older = |version: &String| VersionNumbers::of(version).is_some_and(|it| Some(it) < VersionNumbers::of(to));
    [show::spec(cluster).kubernetes.version, cluster.running_version.clone()].into_iter().find(is_older)
}

/// Sends `request` as a dry run. If the rollout is blocked or needs confirmation, prints the
/// changes and the plan. Returns whether the user has confirmed a disruptive rollout.
async fn review_plan(
    request: &ApplyClusterRequest,
    printed: &mut Printed,
    session: &Session,
    console: &mut Console,
) -> Result<bool, Failure> {
    let dry_run = ApplyClusterRequest { request_id: request_id(), dry_run: true, ..request.clone() };
    let response = send(&dry_run, session, console).await?.map_err(|loss| Failure::new(Exit::Conflict, loss))?;
    let needs_review =
        |plan: &&RolloutPlan| !plan.blockers.is_empty() || (plan.disruptive && !plan.unchanged && !request.force);
    let Some(plan) = response.plan.as_ref().filter(needs_review) else { return Ok(false) };
    let name = cluster_name(&response);
    if !response.changes.is_empty() {
        console.warn(&format!("Changes to cluster/{name}:"));
    }
    response.changes.iter().for_each(|change| console.warn(&format!("  {}", plain(change))));
    *printed = Printed { plan: true, notes: response.notes.iter().map(|note| plain(note)).collect() };
    printed.notes.iter().for_each(|note| console.warn(note));
    console.warn(&rollout_plan(&name, plan));
    if let Err(blocked) = rollout::check_blockers(plan) {
        print_document(&response, &[], console)?;
        return Err(blocked);
    }
    console.confirm("This rollout changes running nodes. Apply the file?", false)?;
    Ok(true)
}

/// Sends the cluster spec to the server. Returns `Ok(Err(message))` if the spec makes a disruptive
/// change that the user must confirm first.
async fn send(
    request: &ApplyClusterRequest,
    session: &Session,
    console: &mut Console,
) -> Result<Result<ApplyClusterResponse, String>, Failure> {
    let bar = console.spinner(if request.dry_run { "inspecting the cluster" } else { "applying" });
    let applied = session.call_slow(async |client| match client.clusters().apply_cluster(request.clone()).await {
        Err(status) if !request.force && status.metadata().get(REASON_KEY).is_some_and(|word| word == "NeedsForce") => {
            Ok(tonic::Response::new(Err(plain(status.message()))))
        }
        answer => answer.map(|response| response.map(Ok)),
    });
    let applied = Box::pin(applied).await;
    bar.finish_and_clear();
    applied
}

fn cluster_name(response: &ApplyClusterResponse) -> String {
    response.cluster.as_ref().map(|cluster| plain(&show::cluster_name(cluster))).unwrap_or_default()
}

/// Prints the result of applying a cluster file: the outcome, the changes, the rollout plan and any
/// notes. Skips the parts that `printed` marks as already shown.
fn show_outcome(
    response: &ApplyClusterResponse,
    dry_run: bool,
    printed: &Printed,
    console: &mut Console,
) -> Result<(), Failure> {
    let Some(cluster) = &response.cluster else {
        return console.data(&plain(&response.outcome));
    };
    let name = cluster_name(response);
    let outcome = if dry_run { format!("{} (dry run)", plain(&response.outcome)) } else { plain(&response.outcome) };
    if response.outcome == "created" && !dry_run {
        print_new_cluster(cluster, &outcome, console)?;
    } else if console.format == Format::Name {
        console.data(&format!("cluster/{name}"))?;
    } else {
        console.data(&format!("cluster/{name} {outcome}"))?;
    }
    if console.is_human_readable() && !printed.plan {
        for change in &response.changes {
            console.data(&format!("  {}", plain(change)))?;
        }
        if let Some(plan) = response.plan.as_ref().filter(|plan| !plan.unchanged) {
            console.data(&rollout_plan(&name, plan))?;
        }
    }
    let notes = response.notes.iter().map(|note| plain(note));
    notes.filter(|note| !printed.notes.contains(note)).for_each(|note| console.warn(&note));
    Ok(())
}

/// Prints the response if the output format is JSON or YAML.
fn print_document(
    response: &ApplyClusterResponse,
    enrolments: &[Enrolment],
    console: &mut Console,
) -> Result<(), Failure> {
    if !matches!(console.format, Format::Json | Format::Yaml) {
        return Ok(());
    }
    console.document(&Document::new("ApplyClusterResponse", &Applied { response, enrolments }))
}

async fn next(
    args: &ApplyArgs,
    response: &ApplyClusterResponse,
    enrolments: &[Enrolment],
    session: &Session,
) -> String {
    let plan = response.plan.as_ref().filter(|plan| !plan.unchanged);
    match response.outcome.as_str() {
        "unchanged" if args.dry_run && plan.is_none() => String::new(),
        _ if args.dry_run => format!("muster cluster apply -f {}", args.file[0].display()),
        _ if !enrolments.is_empty() => "run each command as root on its machine, then: muster get nodes -w".to_owned(),
        "created" => add_machines_hint(&response.cluster.clone().unwrap_or_default(), session).await,
        _ => match response.operations.first().filter(|_| !args.wait) {
            Some(operation) => format!("muster operation wait {}", plain(&operation.id)),
            None => format!("muster wait cluster/{} --for ready", cluster_name(response)),
        },
    }
}
