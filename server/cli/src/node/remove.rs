//! `muster node remove` and `muster node replace`: prints a plan, requests the removal and follows
//! it. The removal runs on the servers, so it continues if this command is interrupted.

use std::collections::{BTreeMap, BTreeSet};

use muster_proto::admin::v1::{
    ApproveNodeRequest, Cluster, Kind, ListNodesRequest, Node, NodeRequest, RemoveNodesRequest, RemoveNodesResponse,
    WatchRequest, node_maintenance::Step, put::Item,
};
use muster_proto::enrolment::v1::Phase;

use super::{NodeAction, changed, confirm_nodes, select_nodes};
use crate::args::{NodeArgs, RemovalArgs, RemoveNodeArgs, ReplaceNodeArgs};
use crate::client::{Client, RetryPolicy, Session, Update, Watch, request_id};
use crate::command::fingerprint::{Applicant, confirm_fingerprint};
use crate::console::{Console, plain};
use crate::exit::{Exit, Failure, optional};
use crate::show;

/// Checks whether the node's removal has started and not finished.
pub(crate) fn is_being_removed(node: &Node) -> bool {
    node.maintenance.as_ref().is_some_and(|maintenance| !maintenance.removal_stage.is_empty())
}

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
    let mut fields = show::Fields::default();
    fields.add("Node", machine.id.clone()).add("Key fingerprint", machine.key_fingerprint.clone());
    show::add_reported_facts(&mut fields, &machine);
    let refuse = format!("muster node deny {}", plain(&machine.id));
    let applicant = Applicant { kind: "node", fingerprint: &machine.key_fingerprint, fields, refuse };
    confirm_fingerprint(&applicant, args.fingerprint.as_deref(), is_unattended, console)?;
    let approval = ApproveNodeRequest {
        node: machine.id.clone(),
        key_fingerprint: machine.key_fingerprint.clone(),
        facts_revision: machine.facts_revision,
        name: args.name.clone().unwrap_or_default(),
        ..ApproveNodeRequest::default()
    };
    remove(&[old], Some(approval), &args.removal, session, console).await
}

async fn only_waiting_machine(session: &Session) -> Result<Node, Failure> {
    let request = ListNodesRequest { phase: Phase::PendingApproval.into(), ..ListNodesRequest::default() };
    let mut waiting = session.call(async |client| client.nodes().list_nodes(request.clone()).await).await?.items;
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
    let off = || nodes.iter().filter(|node| args.powered_off || (may_ask && !node.connected));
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
    plan.warnings.iter().for_each(|warning| console.warn(&format!("warning: {}", plain(warning))));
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
    let (open, gone): (Vec<Node>, Vec<Node>) =
        send(session, &request).await?.nodes.into_iter().partition(|node| plan.members.contains(&node.id));
    gone.iter().try_for_each(|node| changed(node, "removed", console))?;
    if args.no_wait {
        open.iter().try_for_each(|node| changed(node, "is being removed", console))?;
    } else if !open.is_empty() {
        Box::pin(follow(open, request.replacement.map(|machine| machine.node), session, console)).await?;
    }
    console.next("muster get nodes");
    Ok(Exit::Done)
}

/// The state of the removals that a command is following.
#[derive(Default)]
struct Progress {
    /// The nodes that are not gone yet, as they were when their removal started.
    open: Vec<Node>,
    /// The ID of the machine that joins afterwards, until it is Ready.
    replacement: Option<String>,
    /// The latest state of those nodes, by ID.
    nodes: BTreeMap<String, Node>,
    /// The IDs of the nodes that the watch has shown as being removed. A lagging server shows a node
    /// as it was before the request.
    started: BTreeSet<String>,
    clusters: BTreeMap<String, Cluster>,
    printed: BTreeSet<String>,
}

/// Prints the progress of the removals until the nodes are gone and the replacement is Ready.
async fn follow(
    open: Vec<Node>,
    replacement: Option<String>,
    session: &Session,
    console: &mut Console,
) -> Result<(), Failure> {
    let mut watch = Watch::new(&[Kind::Node, Kind::Cluster], WatchRequest::default());
    let mut progress = Progress { open, replacement, ..Progress::default() };
    while !progress.open.is_empty() || progress.replacement.is_some() {
        match watch.next(session, RetryPolicy::Endless).await? {
            Update::Put(id, item) => match *item {
                Item::Node(node)
                    if progress.replacement.as_ref() == Some(&id) || progress.open.iter().any(|it| it.id == id) =>
                {
                    progress.started.extend(is_being_removed(&node).then(|| id.clone()));
                    progress.nodes.insert(id, node);
                }
                Item::Cluster(cluster) => drop(progress.clusters.insert(show::cluster_name(&cluster), cluster)),
                _ => {}
            },
            Update::Removed(_, id) => drop(progress.nodes.remove(&id)),
            Update::Synced => progress.report(console)?,
        }
    }
    Ok(())
}

impl Progress {
    /// Prints what has changed since the last call. Fails if an operation cannot continue.
    fn report(&mut self, console: &mut Console) -> Result<(), Failure> {
        for node in self.open.extract_if(.., |node| !self.nodes.contains_key(&node.id)) {
            changed(&node, "removed", console)?;
        }
        let mut lines = BTreeSet::new();
        for node in self.open.iter().filter(|it| self.started.contains(&it.id)).filter_map(|it| self.nodes.get(&it.id))
        {
            if !is_being_removed(node) {
                return Err(Failure::new(Exit::Failed, format!("the removal of {} was cancelled", plain(&node.name))));
            }
            let Some(all) = self.clusters.get(&node.cluster).and_then(|it| it.maintenance.as_ref()) else { continue };
            if show::step(node) == Step::Failed && !all.stopped.is_empty() {
                return Err(Failure::new(Exit::Failed, plain(&all.stopped)).with_next(plain(&all.next)));
            }
            lines.extend(all.waits.iter().cloned());
        }
        if let Some(id) = self.replacement.as_ref().filter(|_| self.open.is_empty()) {
            let stopped = |why: &str| {
                let message = format!("the old control plane was removed, but its replacement has not joined: {why}");
                Err(Failure::new(Exit::Failed, plain(&message))
                    .with_next(format!("muster describe node {}", plain(id))))
            };
            let Some(machine) = self.nodes.get(id) else { return stopped("it is no longer in the fleet") };
            let is_retried = machine.failure.as_ref().is_some_and(|failure| failure.retry_at.is_some());
            match machine.phase() {
                Phase::Ready => {
                    changed(machine, "joined", console)?;
                    self.replacement = None;
                }
                Phase::PendingApproval | Phase::Denied | Phase::Locked => return stopped(&machine.message),
                Phase::Failed if !is_retried => return stopped(&machine.message),
                _ => drop(lines.insert(format!("{}: {}", machine.name, machine.message))),
            }
        }
        lines.difference(&self.printed).for_each(|line| console.info(&plain(line)));
        self.printed = lines;
        Ok(())
    }
}

/// Drops the records of `nodes`. A rejection does not stop the others.
async fn forget(nodes: &[Node], args: &RemovalArgs, session: &Session, console: &mut Console) -> Result<Exit, Failure> {
    confirm_nodes("Forget", nodes, args.yes, console)?;
    let mut refused = 0;
    for node in nodes {
        let (reason, force) = (args.reason.clone().unwrap_or_default(), args.drain.force);
        let request = NodeRequest { request_id: request_id(), node: node.id.clone(), reason, force };
        match session.call(async |client| client.nodes().forget_node(request.clone()).await).await {
            Ok(after) => {
                changed(&after, "forgotten", console)?;
                console.next(&plain(&hint_after_forgetting(node)));
            }
            Err(failure) if nodes.len() == 1 => return Err(failure),
            Err(failure) => {
                refused += 1;
                console.warn(&format!("{} was not forgotten: {}", plain(show::label(node)), failure.message));
            }
        }
    }
    let failure = Failure::new(Exit::Conflict, format!("{refused} of {} nodes were not forgotten", nodes.len()));
    if refused == 0 { Ok(Exit::Done) } else { Err(failure.with_next("muster get nodes")) }
}

/// Returns the hint printed after a node is forgotten. It includes the node's cluster, pool and
/// name, which the user needs to approve the machine again.
fn hint_after_forgetting(node: &Node) -> String {
    let asks = "muster get nodes, where its machine will request approval again";
    if node.name.is_empty() {
        return asks.to_owned();
    }
    let left = if node.only_control_plane {
        ". Leave the machine as it is: it holds the cluster's data, and `muster node approve ID --undo` reverts this"
    } else if node.attempt > 0 && node.role == muster_cluster::Role::ControlPlane.word() {
        ". Its Node and its etcd member remain, and the member still counts towards quorum. To remove them, approve \
         it with --undo, then remove it without --forget"
    } else if node.attempt > 0 {
        ". Its Node remains, and its kubelet's certificate may stay valid for up to a year. To remove it, approve it \
         with --undo, then remove it without --forget"
    } else {
        ""
    };
    format!("{asks}{left}. Its settings were --cluster {} --pool {} --name {}", node.cluster, node.pool, node.name)
}
