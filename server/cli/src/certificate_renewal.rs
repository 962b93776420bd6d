//! `muster cluster renew`: requests a certificate renewal and waits for it.

pub mod output;

use muster_model::JobKind;
use muster_proto::admin::v1::{RenewCertificatesRequest, SubmitJobRequest};

use crate::client::{Session, request_id};
use crate::console::{Console, format_timestamp, plain};
use crate::exit::Failure;
use crate::{operation, show};

pub(super) async fn run(
    name: Option<&str>,
    (force, no_wait): (bool, bool),
    session: &Session,
    console: &mut Console,
) -> Result<(), Failure> {
    let cluster = session.chosen_cluster(name).await?;
    let request = RenewCertificatesRequest { request_id: request_id(), cluster: cluster.id, force, dry_run: false };
    let started = session.call(async |client| client.clusters().renew_certificates(request.clone()).await).await?;
    let planes = &cluster.control_plane_certificates;
    for (plane, first) in planes.iter().filter_map(|plane| Some((plane, plane.first_external.as_ref()?))) {
        let (node, file, end) = (&plane.node_name, &first.name, format_timestamp(first.not_after.as_ref()));
        console
            .warn(&plain(&format!("warning: {node}: {file} is issued by an external CA and still expires at {end}")));
    }
    operation::finish(&started.items, no_wait, session, console).await
}

pub(super) async fn run_on_node(
    name: Option<&str>,
    node: &str,
    no_wait: bool,
    session: &Session,
    console: &mut Console,
) -> Result<(), Failure> {
    let cluster = session.chosen_cluster(name).await?.id;
    crate::job::submit(JobKind::RenewCertificates, node, session, Some(&cluster)).await?;
    let started = operation::newest(&cluster, &["certificate-renewal"], session).await?;
    operation::finish(started.as_slice(), no_wait, session, console).await
}

/// Checks and describes the renewal on one control plane, or on all.
pub(super) async fn dry_run(
    name: Option<&str>,
    node: Option<&str>,
    force: bool,
    session: &Session,
    console: &mut Console,
) -> Result<(), Failure> {
    let cluster = session.chosen_cluster(name).await?;
    let describe = |whose: &str| plain(&format!("Renew the certificates of {whose}"));
    if let Some(node) = node {
        let node = session.node_to_change(node, Some(cluster.id.as_str())).await?;
        let kind = JobKind::RenewCertificates.to_string();
        let request = SubmitJobRequest { request_id: request_id(), node: node.id.clone(), kind, dry_run: true };
        session.call(async |client| client.jobs().submit_job(request.clone()).await).await?;
        return console.print_dry_run("Node", &node, &plain(&show::node_name(&node)), &describe(&node.name));
    }
    let what = describe(&format!("the control planes of {}, one at a time", show::cluster_name(&cluster)));
    let request = RenewCertificatesRequest { request_id: request_id(), cluster: cluster.id, force, dry_run: true };
    let planned = session.call(async |client| client.clusters().renew_certificates(request.clone()).await).await?;
    operation::print_dry_run(&what, &planned, console)
}
