//! `muster cluster renew`: requests a certificate renewal and follows its progress. The renewal
//! runs on the servers, so it continues if this command is interrupted.

pub(crate) mod output;

use std::collections::BTreeMap;

use muster_proto::admin::v1::{
    Cluster, ControlPlaneCertificates, Kind, RenewCertificatesRequest, WatchRequest,
    control_plane_certificates::Renewal, put::Item,
};

use crate::client::{RetryPolicy, Session, Update, Watch, request_id};
use crate::console::{Console, format_timestamp, plain};
use crate::exit::{Exit, Failure};
use crate::show;

pub(super) async fn run(
    name: Option<&str>,
    force: bool,
    session: &Session,
    console: &mut Console,
) -> Result<(), Failure> {
    let cluster = session.chosen_cluster(name).await?.id;
    let request = RenewCertificatesRequest { request_id: request_id(), cluster, force };
    let response = session.call(async |client| client.clusters().renew_certificates(request.clone()).await).await?;
    let cluster = Box::pin(follow(response, session, console)).await?;
    let planes = &cluster.control_plane_certificates;
    let left: Vec<_> = planes.iter().filter(|plane| plane.renewal() != Renewal::NotDue).collect();
    let done = format!("{} of {} control planes have new certificates", planes.len() - left.len(), planes.len());
    // With `--force`, the user expects some control planes to be down.
    let is_expected =
        |plane: &ControlPlaneCertificates| force && plane.renewal() == Renewal::Held && left.len() < planes.len();
    let failed = left.iter().find(|plane| plane.renewal() == Renewal::Failed);
    let blocker = || left.iter().find(|plane| !is_expected(plane));
    if let Some(plane) = failed.or_else(blocker) {
        let message = format!("{done}; renewal continues when possible. {}: {}", plane.node_name, plane.message);
        return Err(Failure::new(Exit::Failed, plain(&message)).with_next(plain(&plane.next)));
    }
    for plane in left {
        console.warn(&plain(&format!("warning: {}; renewal continues once this is resolved", plane.message)));
    }
    for (plane, first) in planes.iter().filter_map(|plane| Some((plane, plane.first_external.as_ref()?))) {
        let (node, file, end) = (&plane.node_name, &first.name, format_timestamp(first.not_after.as_ref()));
        console
            .warn(&plain(&format!("warning: {node}: {file} is issued by an external CA and still expires at {end}")));
    }
    let name = plain(&format!("cluster/{}", show::cluster_name(&cluster)));
    console.print_result("Cluster", &cluster, &name, &format!("{name}: {done}"))
}

/// Prints the progress of certificate renewal until it is no longer running or pending on any
/// control-plane node.
async fn follow(mut cluster: Cluster, session: &Session, console: &mut Console) -> Result<Cluster, Failure> {
    let request = WatchRequest { cluster: cluster.id.clone(), ..WatchRequest::default() };
    let (mut watch, mut printed) = (Watch::new(&[Kind::Cluster], request), BTreeMap::new());
    loop {
        match watch.next(session, RetryPolicy::Endless).await? {
            Update::Put(_, item) => {
                if let Item::Cluster(now) = *item {
                    cluster = now;
                }
            }
            Update::Removed(..) => return Err(Failure::new(Exit::Conflict, "the cluster was deleted")),
            Update::Synced => {
                let planes = &cluster.control_plane_certificates;
                for plane in planes {
                    let line = progress(plane);
                    if printed.insert(plane.node.clone(), line.clone()).as_ref() != Some(&line) {
                        console.info(&line);
                    }
                }
                if !planes.iter().any(|plane| matches!(plane.renewal(), Renewal::Waiting | Renewal::Running)) {
                    return Ok(cluster);
                }
            }
        }
    }
}

fn progress(plane: &ControlPlaneCertificates) -> String {
    let message = match (plane.renewal(), &plane.first) {
        (Renewal::NotDue, Some(first)) => {
            format!("renewed, valid until {}", format_timestamp(first.not_after.as_ref()))
        }
        _ => show::renewal(plane),
    };
    plain(&format!("{}: {message}", plane.node_name))
}
