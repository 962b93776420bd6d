//! `muster node drain`, `reboot`, `uncordon` and `skip`: requests the operation and follows its
//! progress. The operation runs on the servers, so it continues if this command is interrupted.

use std::collections::{BTreeMap, BTreeSet};

use muster_cluster::Role;
use muster_proto::admin::v1::{
    Cluster, Kind, ListNodesRequest, MaintainNodesRequest, Node, WatchRequest, maintain_nodes_request::Action,
    node_maintenance::Step, put::Item,
};
use muster_proto::enrolment::v1::Phase;

use crate::args::{MaintainedNodes, NodeCommand};
use crate::client::{RetryPolicy, Session, Update, Watch, request_id};
use crate::console::{Console, plain};
use crate::exit::{Exit, Failure};
use crate::node;
use crate::show::{self, step};

pub(crate) async fn run(
    command: NodeCommand,
    session: &Session,
    cluster: Option<&str>,
    console: &mut Console,
) -> Result<(), Failure> {
    let (action, which, drain, now) = match command {
        NodeCommand::Drain(args) => (Action::Drain, args.which, Some(args.drain.options()), args.now),
        NodeCommand::Reboot(args) => (Action::Reboot, args.which, Some(args.drain.options()), args.now),
        NodeCommand::Uncordon(which) => (Action::Uncordon, which, None, false),
        NodeCommand::Skip(which) => (Action::Skip, which, None, false),
        _ => return Ok(()),
    };
    let nodes = select_nodes(action, &which, session, cluster).await?;
    if action == Action::Reboot || which.nodes.is_empty() {
        confirm(action, &nodes, which.yes, session, console).await?;
    }
    let ids = nodes.iter().map(|node| node.id.clone()).collect();
    let request = MaintainNodesRequest { request_id: request_id(), nodes: ids, action: action.into(), drain, now };
    session.call(async |client| client.nodes().maintain_nodes(request.clone()).await).await?;
    if which.no_wait || action == Action::Skip {
        let done = if action == Action::Skip { "skipped" } else { "queued" };
        return nodes.iter().try_for_each(|node| print_outcome(node, done, console));
    }
    follow(action, &nodes, session, console).await
}

fn print_outcome(node: &Node, done: &str, console: &mut Console) -> Result<(), Failure> {
    console.print_result("Node", node, &plain(&show::node_name(node)), &plain(&format!("node/{} {done}", node.name)))
}

async fn select_nodes(
    action: Action,
    which: &MaintainedNodes,
    session: &Session,
    cluster: Option<&str>,
) -> Result<Vec<Node>, Failure> {
    let mut nodes = Vec::new();
    for text in &which.nodes {
        nodes.push(session.node_to_change(text, cluster).await?);
    }
    if which.nodes.is_empty() {
        // Pool names are unique only within a cluster.
        let (cluster, pool) = (session.chosen_cluster(cluster).await?.id, which.pool.clone().unwrap_or_default());
        let all = ListNodesRequest { cluster, pool, ..ListNodesRequest::default() };
        nodes = session.call(async |client| client.nodes().list_nodes(all.clone()).await).await?.items;
        let is_for = |node: &Node| match action {
            Action::Uncordon => step(node) != Step::Idle,
            _ => matches!(node.phase(), Phase::Ready | Phase::WaitingForNodeReady),
        };
        nodes.retain(|node| node::has_labels(node, which.selector.as_ref()) && is_for(node));
    }
    nodes.sort_by(|one, other| (&one.name, &one.id).cmp(&(&other.name, &other.id)));
    nodes.dedup_by(|one, other| one.id == other.id);
    if nodes.is_empty() {
        return Err(Failure::new(Exit::Conflict, "the operation applies to none of the selected nodes")
            .with_next("muster get nodes"));
    }
    Ok(nodes)
}

/// Asks the user to confirm `action`, and warns if the API depends on one of the nodes.
async fn confirm(
    action: Action,
    nodes: &[Node],
    yes: bool,
    session: &Session,
    console: &mut Console,
) -> Result<(), Failure> {
    let mut question = format!("{} {}?", action.as_str_name(), show::node_names(nodes.iter()));
    let takes_down = matches!(action, Action::Drain | Action::Reboot);
    for plane in nodes.iter().filter(|node| takes_down && node.role == Role::ControlPlane.word()) {
        match show::api_outage(&session.cluster(&plane.cluster).await?, plane) {
            Some(outage) if yes => console.warn(&format!("warning: {outage}")),
            Some(outage) => question = format!("{question} {outage}"),
            None => {}
        }
    }
    console.confirm(&question, yes)
}

/// Prints the progress of `action` on `nodes` until it has finished on all of them or failed on
/// one.
async fn follow(action: Action, nodes: &[Node], session: &Session, console: &mut Console) -> Result<(), Failure> {
    let only = nodes.iter().all(|node| node.cluster == nodes[0].cluster).then(|| nodes[0].cluster.clone());
    let request = WatchRequest { cluster: only.unwrap_or_default(), ..WatchRequest::default() };
    let mut watch = Watch::new(&[Kind::Node, Kind::Cluster], request);
    // Key by name, because a diskless machine may return with a different ID.
    let mut open: BTreeMap<_, _> = nodes.iter().map(|it| ((it.cluster.clone(), it.name.clone()), it.clone())).collect();
    let before = open.clone();
    let (mut clusters, mut printed) = (BTreeMap::<String, Cluster>::new(), BTreeSet::new());
    while !open.is_empty() {
        match watch.next(session, RetryPolicy::Endless).await? {
            Update::Put(_, item) => match *item {
                Item::Node(node) => {
                    let key = (node.cluster.clone(), node.name.clone());
                    let Some(was) = before.get(&key).filter(|_| open.contains_key(&key)) else { continue };
                    if let Some(done) = node_outcome(action, was, &node) {
                        open.remove(&key);
                        print_outcome(&node, done?, console)?;
                    } else {
                        open.insert(key, node);
                    }
                }
                Item::Cluster(cluster) => drop(clusters.insert(show::cluster_name(&cluster), cluster)),
                _ => {}
            },
            Update::Removed(_, id) => {
                let is_gone = |node: &&Node| node.id == id && !node.facts.as_ref().is_some_and(|it| it.ephemeral_state);
                if let Some(node) = open.values().find(is_gone) {
                    return Err(Failure::new(Exit::Conflict, format!("{} was removed", plain(&node.name))));
                }
            }
            Update::Synced => {
                let mut lines = BTreeSet::new();
                for node in open.values() {
                    let Some(all) = clusters.get(&node.cluster).and_then(|it| it.maintenance.as_ref()) else {
                        continue;
                    };
                    if step(node) == Step::Failed && action != Action::Uncordon && !all.stopped.is_empty() {
                        return Err(Failure::new(Exit::Failed, plain(&all.stopped)).with_next(plain(&all.next)));
                    }
                    lines.extend(&all.waits);
                }
                lines.iter().filter(|line| !printed.contains(**line)).for_each(|line| console.info(&plain(line)));
                printed = lines.into_iter().cloned().collect();
            }
        }
    }
    Ok(())
}

/// Returns the outcome of `action` on `node`, or `None` while it is in progress. `was` is the
/// node's state before the request, which a lagging server may still report.
fn node_outcome(action: Action, was: &Node, node: &Node) -> Option<Result<&'static str, Failure>> {
    let has_moved = node.maintenance != was.maintenance;
    let is_after_reboot = node.maintenance.as_ref().is_some_and(|it| it.purpose == "reboot");
    Some(match (action, step(node)) {
        (Action::Drain, Step::Drained) => Ok("drained"),
        _ if !has_moved => return None,
        (Action::Reboot, Step::Drained) if step(was) == Step::Drained => Ok("rebooted, and stays cordoned"),
        (Action::Reboot, Step::Drained) => Ok("stays cordoned: it was drained or skipped in the meantime"),
        // The node accepts Pods again, but its health gates can still fail.
        (_, Step::Verifying) => return None,
        (Action::Reboot, Step::Idle) if is_after_reboot => Ok("rebooted"),
        (Action::Uncordon, Step::Idle) => Ok("is no longer cordoned by Muster"),
        (_, Step::Idle) => {
            Err(Failure::new(Exit::Failed, format!("{} was uncordoned in the meantime", plain(&node.name))))
        }
        _ => return None,
    })
}
