//! `muster node remove` and `muster node replace`: prints a plan, requests the removal and follows
//! it. The removal runs on the servers, so it continues if this command is interrupted.

use muster_proto::admin::v1::{ApproveNodeRequest, Node, NodeRequest, RemoveNodesRequest, RemoveNodesResponse};

use super::{NodeAction, approval, change_each, changed, confirm_nodes, select_nodes};
use crate::client::{Client, Session, request_id};
use crate::console::{Console, optional, plain};
use crate::exit::{Exit, Failure};
use crate::node::approve::confirm_node_fingerprint;
use crate::node::args::{NodeArgs, RemovalArgs, RemoveNodeArgs, ReplaceNodeArgs};
use crate::operation;

/// Starts the removal of one node with the default options, and returns the node.
pub(super) async fn start(client: Client, request: &NodeRequest) -> tonic::Result<tonic::Response<Node>> {
    let NodeRequest { request_id, node, reason, .. } = request.clone();
    let request = RemoveNodesRequest { request_id, nodes: vec![node], reason, ..RemoveNodesRequest::default() };
    Ok(client.nodes().remove_nodes(request).await?.map(|mut response| response.nodes.pop().unwrap_or_default()))
}

pub(super) async fn run(
    args: RemoveNodeArgs,
    session: &Session,
    cluster: Option<&str>,
    console: &mut Console,
) -> Result<Exit, Failure> {
    let mut names = args.nodes;
    if args.ignore_not_found {
        // A misspelt cluster must not make its nodes look removed.
        if let Some(cluster) = cluster {
            session.cluster(cluster).await?;
        }
        for name in std::mem::take(&mut names) {
            names.extend(optional(session.node(&name, cluster).await, true, console)?.map(|_| name));
        }
        if names.is_empty() {
            return Ok(Exit::Done);
        }
    }
    let which = NodeArgs { nodes: names, selector: args.selector, reason: None, yes: args.removal.yes };
    let nodes = select_nodes(NodeAction::Remove, &which, session, cluster).await?;
    if args.forget {
        return forget(&nodes, &args.removal, session, console).await;
    }
    remove(&nodes, None, &args.removal, session, console).await
}

pub(super) async fn replace(
    args: &ReplaceNodeArgs,
    session: &Session,
    cluster: Option<&str>,
    console: &mut Console,
) -> Result<Exit, Failure> {
    let old = session.node_to_change(&args.node, cluster).await?;
    let is_unattended = args.removal.yes || args.removal.dry_run;
    // Any machine can enrol and report any hostname, so only an ID selects one without a key comparison.
    let is_compared = args.fingerprint.is_some() || !args.removal.yes || args.removal.dry_run;
    let machine = match &args.with {
        Some(text) if is_compared => session.node(text, None).await?,
        Some(text) => session.node_to_change(text, None).await?,
        None if is_compared => only_waiting_machine(session).await?,
        None => {
            return Err(Failure::new(
                Exit::Usage,
                "with --yes, give the new machine's --fingerprint, or its ID in --with",
            ));
        }
    };
    confirm_node_fingerprint(&machine, args.fingerprint.as_deref(), is_unattended, console)?;
    let name = args.name.clone().unwrap_or_default();
    let approval = ApproveNodeRequest { request_id: String::new(), name, ..approval(&machine) };
    remove(&[old], Some(approval), &args.removal, session, console).await
}

async fn only_waiting_machine(session: &Session) -> Result<Node, Failure> {
    let mut waiting = session.pending_nodes().await?;
    match (waiting.len(), waiting.pop()) {
        (1, Some(machine)) => Ok(machine),
        (_, None) => Err(Failure::new(Exit::Conflict, "no machine is pending approval")
            .with_next("start the agent on the new machine, without a token")),
        (count, Some(_)) => Err(Failure::new(Exit::Usage, format!("{count} machines are pending approval"))
            .with_next("muster get nodes, then select one with --with")),
    }
}

async fn send(session: &Session, request: &RemoveNodesRequest) -> Result<RemoveNodesResponse, Failure> {
    let request = RemoveNodesRequest { request_id: request_id(), ..request.clone() };
    Box::pin(session.call(async |client| client.nodes().remove_nodes(request.clone()).await)).await
}

async fn remove(
    nodes: &[Node],
    replacement: Option<ApproveNodeRequest>,
    args: &RemovalArgs,
    session: &Session,
    console: &mut Console,
) -> Result<Exit, Failure> {
    // --yes never confirms that a machine is off. Without a confirmation, the server names the fix.
    let may_ask = console.interactive && !args.yes;
    let off = || nodes.iter().filter(|node| args.powered_off || (may_ask && !node.connected && !node.fenced));
    let mut request = RemoveNodesRequest {
        request_id: String::new(),
        nodes: nodes.iter().map(|node| node.id.clone()).collect(),
        powered_off: off().map(|node| node.id.clone()).collect(),
        reason: args.reason.clone().unwrap_or_default(),
        drain: Some(args.drain.options()),
        now: args.now,
        replacement,
        dry_run: true,
    };
    let plan = send(session, &request).await?;
    let steps = plan.steps.iter().map(|step| format!("  {}", plain(step))).collect::<Vec<_>>().join("\n");
    if args.dry_run {
        console.data(&format!("Plan:\n{steps}\n"))?
    } else {
        console.info(&format!("Plan:\n{steps}"))
    }
    plan.warnings.iter().for_each(|warning| console.warn(&format!("warning: {}", plain(&warning.to_string()))));
    if args.dry_run {
        return Ok(Exit::Done);
    }
    for node in off().filter(|node| plan.members.contains(&node.id)) {
        let question =
            format!("{} is unreachable. Is its machine powered off, and will it stay off?", plain(&node.name));
        console.confirm(&question, args.powered_off)?;
    }
    confirm_nodes(if request.replacement.is_some() { "Replace" } else { "Remove" }, nodes, args.yes, console)?;
    request.dry_run = false;
    let RemoveNodesResponse { nodes, operations, .. } = send(session, &request).await?;
    let mut gone = nodes.iter().filter(|node| !plan.members.contains(&node.id));
    gone.try_for_each(|node| changed(node, "removed", console))?;
    operation::finish(&operations, args.no_wait, session, console).await?;
    console.next(if args.no_wait { "" } else { "muster get nodes" });
    Ok(Exit::Done)
}

/// Drops the records of `nodes`. A rejection does not stop the others.
async fn forget(nodes: &[Node], args: &RemovalArgs, session: &Session, console: &mut Console) -> Result<Exit, Failure> {
    confirm_nodes("Forget", nodes, args.yes, console)?;
    let call = async |node: &Node| {
        let (reason, force) = (args.reason.clone().unwrap_or_default(), args.drain.force);
        let request =
            NodeRequest { request_id: request_id(), node: node.id.clone(), reason, force, ..NodeRequest::default() };
        session.call(async |client| client.nodes().forget_node(request.clone()).await).await
    };
    let report = |node: &Node, after: Node, console: &mut Console| {
        changed(&after, "forgotten", console)?;
        console.next(&plain(&hint_after_forgetting(node)));
        Ok(())
    };
    change_each(nodes, "forgotten", call, report, console).await.map(|()| Exit::Done)
}

/// Returns the hint printed after a node is forgotten. It includes the node's cluster, pool and
/// name, which the user needs to approve the machine again.
fn hint_after_forgetting(node: &Node) -> String {
    let asks = "muster get nodes, where its machine will request approval again";
    if node.name.is_empty() {
        return asks.to_owned();
    }
    let left = if node.only_control_plane {
        ". Leave the machine as it is: it holds the cluster's data, and its approval restores the node"
    } else if node.attempt > 0 && node.role == muster_model::Role::ControlPlane.word() {
        ". Its Node and its etcd member remain, and the member still counts towards quorum. To remove them, approve \
         it, which restores the node, then remove it without --forget"
    } else if node.attempt > 0 {
        ". Its Node remains, and its kubelet's certificate may stay valid for up to a year. Remove the Node with \
         `kubectl delete node`"
    } else {
        ""
    };
    format!("{asks}{left}. Its settings were --cluster {} --pool {} --name {}", node.cluster, node.pool, node.name)
}
