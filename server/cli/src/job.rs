//! Lists the jobs of nodes, and submits them for commands such as `muster node inspect`.

pub(crate) mod args;
pub(crate) mod lock;
pub(crate) mod output;

use muster_model::JobKind;
use muster_proto::admin::v1::{Job, ListJobsRequest, SubmitJobRequest};

use crate::client::{Session, request_id};
use crate::console::{Console, plain};
use crate::exit::{Exit, Failure};
use crate::show::listing::show;

/// Returns the jobs of `node`, or the pending, running and recently finished jobs of all nodes.
pub(crate) async fn list(node: Option<&str>, session: &Session, cluster: Option<&str>) -> Result<Vec<Job>, Failure> {
    let node = match node {
        Some(node) => session.node(node, cluster).await?.id,
        None => String::new(),
    };
    let request = ListJobsRequest { cluster: cluster.unwrap_or_default().to_owned(), node, ..Default::default() };
    session.list(&request).await
}

/// Gives the node with this name or ID a job of this kind.
pub(crate) async fn submit(
    kind: JobKind,
    node: &str,
    session: &Session,
    cluster: Option<&str>,
) -> Result<Job, Failure> {
    let node = session.node_to_change(node, cluster).await?.id;
    let request = SubmitJobRequest { request_id: request_id(), node, kind: kind.to_string(), dry_run: false };
    session.call(async |client| client.jobs().submit_job(request.clone()).await).await
}

pub(crate) async fn inspect(
    node: &str,
    session: &Session,
    cluster: Option<&str>,
    console: &mut Console,
) -> Result<Exit, Failure> {
    let job = submit(JobKind::Inspect, node, session, cluster).await?;
    let next = format!("muster describe node {}", plain(&job.node_name));
    show(&[job], true, console)?;
    console.next(&next);
    Ok(Exit::Done)
}
