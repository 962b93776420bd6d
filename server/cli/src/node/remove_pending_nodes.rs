//! `muster node remove --waiting`: clears the approval queue, optionally for one source network
//! only.

use std::net::IpAddr;

use muster_proto::admin::v1::{Node, RemovePendingNodesRequest};

use crate::client::{Session, request_id};
use crate::console::Console;
use crate::exit::{Exit, Failure};
use crate::node::args::RemoveNodeArgs;

pub(crate) async fn run(args: &RemoveNodeArgs, session: &Session, console: &mut Console) -> Result<Exit, Failure> {
    let waiting = session.pending_nodes().await?;
    let is_selected = |node: &Node| {
        let from = node.from.parse::<IpAddr>();
        from.is_ok_and(|from| args.from.is_none_or(|network| network.contains(&from.to_canonical())))
    };
    let nodes: Vec<String> = waiting.into_iter().filter(is_selected).map(|node| node.id).collect();
    let from = args.from.map(|network| format!(" from {network}")).unwrap_or_default();
    console
        .confirm(&format!("Remove {} pending machines{from}?", nodes.len()), args.removal.yes || nodes.is_empty())?;
    let request = RemovePendingNodesRequest { request_id: request_id(), nodes };
    let done = session.call(async |client| client.nodes().remove_pending_nodes(request.clone()).await).await?;
    console.print_result(
        "RemovePendingNodesResponse",
        &done,
        "",
        &format!("{} waiting machines{from} removed", done.removed),
    )?;
    console.next("muster get nodes, where machines that are still running will reappear");
    Ok(Exit::Done)
}
