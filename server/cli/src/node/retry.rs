//! `muster node retry`: retries failed joins and failed maintenance.

use muster_proto::admin::v1::{
    ListNodesRequest, MaintainNodesRequest, Node, NodeRequest, maintain_nodes_request::Action,
};
use muster_proto::enrolment::v1::Phase;

use super::{NodeAction, call_for_each, changed, has_labels};
use crate::client::{Session, request_id};
use crate::console::{Console, plain};
use crate::exit::{Exit, Failure};
use crate::maintenance::output::node_names;
use crate::node::args::RetryArgs;
use crate::show;

const RETRY: NodeAction = NodeAction::Retry;

pub(super) async fn run(
    args: &RetryArgs,
    session: &Session,
    cluster: Option<&str>,
    console: &mut Console,
) -> Result<Exit, Failure> {
    let nodes = select_nodes(args, session, cluster).await?;
    if nodes.is_empty() {
        console.info("none of the selected nodes has failed");
        return Ok(Exit::Done);
    }
    // Labels are self-reported, so the user must confirm which nodes they select.
    if args.selector.is_some() {
        console.confirm(&format!("Retry {}?", node_names(nodes.iter())), args.yes)?;
    }
    // A single node uses RetryNode, which approvers may call too.
    let is_batch = nodes.len() > 1;
    let (maintained, others): (Vec<Node>, Vec<Node>) = nodes.into_iter().partition(|node| {
        is_batch && RETRY.applies_to(node) && !matches!(node.phase(), Phase::Failed | Phase::Installing)
    });
    if let Some(first) = maintained.first() {
        let request = MaintainNodesRequest {
            request_id: request_id(),
            nodes: maintained.iter().map(|node| node.id.clone()).collect(),
            action: Action::Retry.into(),
            ..MaintainNodesRequest::default()
        };
        session.call(async |client| client.nodes().maintain_nodes(request.clone()).await).await?;
        maintained.iter().try_for_each(|node| changed(node, RETRY.done(), console))?;
        if others.is_empty() {
            console.next(&plain(&RETRY.next(first)));
        }
    }
    call_for_each(RETRY, &others, &NodeRequest::default(), session, console).await
}

/// Returns the named nodes, or else the cluster's failed nodes that match `--pool` and `-l`.
async fn select_nodes(args: &RetryArgs, session: &Session, cluster: Option<&str>) -> Result<Vec<Node>, Failure> {
    let mut nodes = session.nodes_to_change(&args.nodes, cluster).await?;
    if args.nodes.is_empty() {
        let (cluster, pool) = (session.chosen_cluster(cluster).await?, args.pool.clone().unwrap_or_default());
        if !pool.is_empty() && show::spec(&cluster).pool(&pool).is_none() {
            return Err(Failure::new(Exit::Conflict, format!("no pool {pool:?}")).with_next("muster get pools"));
        }
        let all = ListNodesRequest { cluster: show::cluster_name(&cluster), pool, ..ListNodesRequest::default() };
        nodes = session.nodes(&all).await?;
        nodes.retain(|node| has_labels(node, args.selector.as_ref()) && RETRY.applies_to(node));
    }
    Ok(nodes)
}
