//! `muster job`: submits, lists and cancels jobs of any kind.

pub(crate) mod args;
pub(crate) mod lock;
pub(crate) mod output;

use muster_proto::admin::v1::{CancelJobRequest, ListJobsRequest, SubmitJobRequest};

use crate::args::JobCommand;
use crate::client::{Session, request_id};
use crate::command::get::show;
use crate::console::{Console, plain};
use crate::exit::{Exit, Failure};

pub(super) async fn run(
    command: JobCommand,
    session: &Session,
    cluster: Option<&str>,
    console: &mut Console,
) -> Result<Exit, Failure> {
    match command {
        JobCommand::Submit { kind, node, argument, after } => {
            let node = session.node_to_change(&node, cluster).await?.id;
            let (argument, after) = (argument.unwrap_or_default(), after.unwrap_or_default());
            let request = SubmitJobRequest { request_id: request_id(), node, kind, argument, after };
            let job = session.call(async |client| client.jobs().submit_job(request.clone()).await).await?;
            let next = format!("muster job list {}", plain(&job.node_name));
            show(&[job], true, console)?;
            console.next(&next);
        }
        JobCommand::List { node } => {
            let node = match node {
                Some(node) => session.node(&node, cluster).await?.id,
                None => String::new(),
            };
            let request =
                ListJobsRequest { cluster: cluster.unwrap_or_default().to_owned(), node, ..Default::default() };
            show(&session.list(&request).await?, false, console)?;
        }
        JobCommand::Cancel { job } => {
            let request = CancelJobRequest { request_id: request_id(), job: job.trim_start_matches("job/").to_owned() };
            let job = session.call(async |client| client.jobs().cancel_job(request.clone()).await).await?;
            show(&[job], true, console)?;
        }
    }
    Ok(Exit::Done)
}
