//! `muster cluster apply`: creates or updates a cluster from a cluster file.

use muster_common::files::parent_dir;
use muster_proto::admin::v1::{ApplyClusterRequest, ApplyClusterResponse};
use serde::Serialize;

use super::file;
use super::node_tokens::{Enrolment, NodeTokens};
use super::{add_machines_hint, manifests, print_new_cluster};
use crate::args::{ApplyArgs, Format};
use crate::client::{Session, request_id};
use crate::command::pin::read_file;
use crate::console::{Console, Document, plain};
use crate::exit::{Failure, REASON_KEY};
use crate::show;

/// The JSON and YAML output of `muster cluster apply`: the server's response, plus the enrolment
/// commands for nodes listed in the cluster file.
#[derive(Serialize)]
struct Applied<'a> {
    #[serde(flatten)]
    response: &'a ApplyClusterResponse,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    enrolments: &'a [Enrolment],
}

pub(crate) async fn run(args: &ApplyArgs, session: &Session, console: &mut Console) -> Result<(), Failure> {
    let content = read_file(&args.file, file::BYTES_MAX, console)?;
    let file = if args.file.as_os_str() == "-" { "standard input".to_owned() } else { args.file.display().to_string() };
    let text = muster_common::text::read(&content);
    let spec = file::read(&text, &file)?;
    let manifests = spec.manifests.as_ref().map(|paths| manifests::read(parent_dir(&args.file), paths, console));
    let manifests = manifests.transpose()?;
    for (one, other) in spec.duplicate_entries() {
        console.warn(&format!(
            "warning: the `match` selectors of {} and {} select the same machine",
            one.name, other.name
        ));
    }
    let tokens = if args.dry_run { NodeTokens::default() } else { NodeTokens::make(&spec, session).await? };
    let mut request = ApplyClusterRequest {
        request_id: request_id(),
        spec: Some((&spec).into()),
        dry_run: args.dry_run,
        tokens: tokens.messages(),
        token_ttl_seconds: args.ttl.as_secs(),
        replace_tokens: args.new_tokens,
        force: args.yes,
        already_applied: args.already_applied,
        manifests,
    };
    let response = loop {
        match apply(&request, session, console).await? {
            Ok(response) => break response,
            Err(loss) => console.confirm(&format!("With this file {loss}. Apply it?"), false)?,
        }
        (request.request_id, request.force) = (request_id(), true);
    };
    if console.is_human_readable() || console.format == Format::Name {
        show_outcome(&response, args.dry_run, console)?;
        response.notes.iter().for_each(|note| console.warn(&plain(note)));
    }
    if let Some(cluster) = &response.cluster {
        manifests::warn_on_pod_subnet_mismatch(cluster, request.manifests.as_ref(), console);
    }
    let enrolments = tokens.show(&response.live_tokens, console)?;
    if matches!(console.format, Format::Json | Format::Yaml) {
        let applied = Applied { response: &response, enrolments: &enrolments };
        console.document(&Document::new("ApplyClusterResponse", &applied))?;
    }
    console.next(&next(args, &response, &enrolments, session).await);
    Ok(())
}

/// Sends the cluster spec to the server. Returns `Ok(Err(message))` if the spec makes a destructive
/// change that the user must confirm first.
async fn apply(
    request: &ApplyClusterRequest,
    session: &Session,
    console: &mut Console,
) -> Result<Result<ApplyClusterResponse, String>, Failure> {
    let bar = console.spinner("applying");
    let applied = session.call(async |mut client| match client.apply_cluster(request.clone()).await {
        Err(status) if !request.force && status.metadata().get(REASON_KEY).is_some_and(|word| word == "NeedsForce") => {
            Ok(tonic::Response::new(Err(plain(status.message()))))
        }
        answer => answer.map(|response| response.map(Ok)),
    });
    let applied = applied.await;
    bar.finish_and_clear();
    applied
}

fn show_outcome(response: &ApplyClusterResponse, dry_run: bool, console: &mut Console) -> Result<(), Failure> {
    let Some(cluster) = &response.cluster else {
        return console.data(&plain(&response.outcome));
    };
    let outcome = if dry_run { format!("{} (dry run)", plain(&response.outcome)) } else { plain(&response.outcome) };
    if response.outcome == "created" && !dry_run {
        print_new_cluster(cluster, &outcome, console)?;
    } else if console.format == Format::Name {
        console.data(&format!("cluster/{}", plain(&show::cluster_name(cluster))))?;
    } else {
        console.data(&format!("cluster/{} {outcome}", plain(&show::cluster_name(cluster))))?;
    }
    if console.is_human_readable() {
        for change in &response.changes {
            console.data(&format!("  {}", plain(change)))?;
        }
    }
    Ok(())
}

async fn next(
    args: &ApplyArgs,
    response: &ApplyClusterResponse,
    enrolments: &[Enrolment],
    session: &Session,
) -> String {
    let name = response.cluster.as_ref().map(|cluster| plain(&show::cluster_name(cluster))).unwrap_or_default();
    match response.outcome.as_str() {
        "unchanged" if args.dry_run => String::new(),
        _ if args.dry_run => format!("muster cluster apply -f {}", args.file.display()),
        _ if !enrolments.is_empty() => "run each command as root on its machine, then: muster get nodes -w".to_owned(),
        "created" => add_machines_hint(&response.cluster.clone().unwrap_or_default(), session).await,
        _ => format!("muster cluster describe {name}"),
    }
}
