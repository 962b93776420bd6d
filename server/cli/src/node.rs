//! `muster node`: approves, denies, retries, removes, locks and adopts nodes.

mod adopt;
pub(crate) mod approve;
pub mod approve_known;
mod approve_new;
pub(crate) mod args;
pub mod critical_path;
mod import;
pub(crate) mod join_command;
pub mod logs;
pub mod output;
mod recognised;
mod remove;
mod remove_pending_nodes;
mod retry;
mod wipe_disk;

pub use muster_health::show::is_being_removed;
pub use recognised::{RecognisedMachine, recognised_machines};

use muster_proto::admin::v1::{ApproveNodeRequest, Node, NodeRequest, node::HealthProblem, node_maintenance::Step};
use muster_proto::enrolment::v1::Phase;
use strum::{EnumString, IntoStaticStr};

use crate::client::{Client, Session, request_id};
use crate::common_args::values::has_labels;
use crate::console::{Console, plain};
use crate::exit::{Exit, Failure};
use crate::job::lock;
use crate::maintenance::node;
use crate::node::args::{NodeArgs, NodeCommand};
use crate::node::output::shown_phase;
use crate::show::{self, node_name};

/// An action that takes a node and a reason. Its string form is the subcommand name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, EnumString, IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
pub enum NodeAction {
    /// Denies a pending machine.
    Deny,
    /// Repeats what has failed.
    Retry,
    /// Removes the node's record.
    Remove,
    /// Locks the node.
    Lock,
    /// Unlocks the node.
    Unlock,
}

impl NodeAction {
    /// Returns the verb for the action's confirmation prompt, or `None` if the action is reversible
    /// and so needs no confirmation.
    pub(crate) fn question(self) -> Option<&'static str> {
        match self {
            NodeAction::Deny => Some("Deny"),
            NodeAction::Remove => Some("Remove"),
            NodeAction::Retry | NodeAction::Lock | NodeAction::Unlock => None,
        }
    }

    /// Checks whether the action applies to a node that a label selector matched.
    fn applies_to(self, node: &Node) -> bool {
        match self {
            NodeAction::Deny => node.phase() == Phase::PendingApproval && node.name.is_empty(),
            NodeAction::Retry => {
                node.phase() == Phase::Failed
                    || node.health_problem() == HealthProblem::InstallFailing
                    || show::step(node) == Step::Failed
            }
            NodeAction::Remove => !node.name.is_empty(),
            NodeAction::Lock => !node.name.is_empty() && !node.locked,
            NodeAction::Unlock => node.locked || !node.secrets_withheld.is_empty(),
        }
    }

    /// Returns the action's name in the past tense.
    pub fn done(self) -> &'static str {
        match self {
            NodeAction::Deny => "denied",
            NodeAction::Retry => "retried",
            NodeAction::Remove => "removed",
            NodeAction::Lock => "locked",
            NodeAction::Unlock => "unlocked",
        }
    }

    /// Sends the request for this action and returns the updated node.
    ///
    /// # Errors
    /// Fails if the server rejects the request or no server is reachable.
    pub async fn call(self, session: &Session, request: &NodeRequest) -> Result<Node, Failure> {
        let call = async |client: Client| match self {
            NodeAction::Deny => client.nodes().deny_node(request.clone()).await,
            NodeAction::Retry => client.nodes().retry_node(request.clone()).await,
            NodeAction::Remove => remove::start(client, request).await,
            NodeAction::Lock => client.nodes().lock_node(request.clone()).await,
            NodeAction::Unlock => client.nodes().unlock_node(request.clone()).await,
        };
        session.call(call).await
    }

    /// Returns a suggested command to run after this action, for use when the server suggests none.
    pub(crate) fn next(self, node: &Node) -> String {
        let id = &node.id;
        match self {
            NodeAction::Deny | NodeAction::Remove => "muster get nodes".to_owned(),
            NodeAction::Retry if !matches!(node.phase(), Phase::Failed | Phase::Installing | Phase::Preflight) => {
                format!("muster describe cluster {}", node.cluster)
            }
            NodeAction::Retry | NodeAction::Unlock => format!("muster wait node/{id} --for phase=Ready"),
            NodeAction::Lock => {
                format!(
                    "muster describe node {id}, then: muster node unlock {id}, or: muster node remove {id} --forget"
                )
            }
        }
    }
}

pub(super) async fn run(
    command: NodeCommand,
    session: &Session,
    cluster: Option<&str>,
    console: &mut Console,
) -> Result<Exit, Failure> {
    let (action, args) = match command {
        NodeCommand::JoinCommand(args) => return Box::pin(join_command::run(&args, session, cluster, console)).await,
        NodeCommand::ReleaseLock(args) => return Box::pin(lock::free(&args, session, cluster, console)).await,
        NodeCommand::Approve(args) if args.matching || args.returned => {
            return approve_known::run(&args, session, cluster, console).await;
        }
        NodeCommand::Approve(args) if args.nodes.len() != 1 || args.fingerprints.is_some() => {
            let is_of_one = args.replace || args.alongside || args.force;
            if is_of_one || args.name.is_some() || args.fingerprint.is_some() {
                let why = "--name, --fingerprint, --replace, --alongside and --force apply to a single machine";
                return Err(Failure::new(Exit::Usage, why).with_next("approve that machine alone"));
            }
            return approve_new::run(&args, session, cluster, console).await;
        }
        NodeCommand::Approve(args) => return approve::run(&args, session, cluster, console).await,
        NodeCommand::Import(args) => return Box::pin(import::run(&args, session, cluster, console)).await,
        NodeCommand::WipeDisk(args) => return Box::pin(wipe_disk::run(&args, session, cluster, console)).await,
        NodeCommand::Inspect { node } => return crate::job::inspect(&node, session, cluster, console).await,
        NodeCommand::Adopt(args) => return adopt::run(&args, session, cluster, console).await,
        NodeCommand::Maintain(command) => {
            return Box::pin(node::run(command, session, cluster, console)).await.map(|()| Exit::Done);
        }
        NodeCommand::Machine(command) => return Box::pin(crate::power::run(command, session, cluster, console)).await,
        NodeCommand::Deny(args) => (NodeAction::Deny, args),
        NodeCommand::Retry(args) => return Box::pin(retry::run(&args, session, cluster, console)).await,
        NodeCommand::Remove(args) if args.waiting => return remove_pending_nodes::run(&args, session, console).await,
        NodeCommand::Remove(args) => return Box::pin(remove::run(args, session, cluster, console)).await,
        NodeCommand::Replace(args) => return Box::pin(remove::replace(&args, session, cluster, console)).await,
        NodeCommand::Lock(args) => (NodeAction::Lock, args),
        NodeCommand::Unlock(args) => {
            let reason = args.nodes.reason.clone().unwrap_or_default();
            let request =
                NodeRequest { reason, key_fingerprint: args.fingerprint.unwrap_or_default(), ..Default::default() };
            return apply_action(NodeAction::Unlock, &args.nodes, request, session, cluster, console).await;
        }
    };
    let request = NodeRequest { reason: args.reason.clone().unwrap_or_default(), ..Default::default() };
    apply_action(action, &args, request, session, cluster, console).await
}

async fn apply_action(
    action: NodeAction,
    args: &NodeArgs,
    request: NodeRequest,
    session: &Session,
    cluster: Option<&str>,
    console: &mut Console,
) -> Result<Exit, Failure> {
    let nodes = select_nodes(action, args, session, cluster).await?;
    // Labels are self-reported, so the user must confirm which nodes they select.
    if let Some(question) = action.question().or(args.selector.as_ref().map(|_| action.into())) {
        confirm_nodes(question, &nodes, args.yes, console)?;
    }
    call_for_each(action, &nodes, &request, session, console).await
}

/// Asks the user to confirm the action named by `verb`, and lists the nodes that it affects.
fn confirm_nodes(verb: &str, nodes: &[Node], yes: bool, console: &mut Console) -> Result<(), Failure> {
    let all = nodes.iter().map(|node| {
        let only = if node.only_control_plane { ", the only control plane of its cluster" } else { "" };
        format!("{} ({}, {}{only})", node.id, show::label(node), shown_phase(node))
    });
    console.confirm(&plain(&format!("{verb} {}?", all.collect::<Vec<_>>().join(", "))), yes)
}

/// Sends `request` for each node and prints each outcome. A rejection does not stop the others.
async fn call_for_each(
    action: NodeAction,
    nodes: &[Node],
    request: &NodeRequest,
    session: &Session,
    console: &mut Console,
) -> Result<Exit, Failure> {
    let call = async |node: &Node| {
        action.call(session, &NodeRequest { request_id: request_id(), node: node.id.clone(), ..request.clone() }).await
    };
    let report = |node: &Node, after: Node, console: &mut Console| {
        changed(&after, action.done(), console)?;
        if nodes.len() == 1 {
            console.next(&plain(&if after.next.is_empty() { action.next(node) } else { after.next }));
        }
        Ok(())
    };
    change_each(nodes, action.done(), call, report, console).await?;
    if nodes.len() > 1 {
        console.next("muster get nodes");
    }
    Ok(Exit::Done)
}

/// Looks up the nodes that the command-line arguments select, without duplicates.
pub(crate) async fn select_nodes(
    action: NodeAction,
    args: &NodeArgs,
    session: &Session,
    cluster: Option<&str>,
) -> Result<Vec<Node>, Failure> {
    let mut nodes = session.nodes_to_change(&args.nodes, cluster).await?;
    if args.selector.is_some() {
        nodes = session.nodes_in(cluster.unwrap_or_default()).await?;
        nodes.retain(|node| has_labels(node, args.selector.as_ref()) && action.applies_to(node));
    }
    if nodes.is_empty() {
        let message = format!("no node with these labels can be {}", action.done());
        return Err(Failure::new(Exit::Conflict, message).with_next("muster get nodes -l LABELS"));
    }
    Ok(nodes)
}

/// Prints that a machine was approved, with its node name.
fn approved(node: &Node, console: &mut Console) -> Result<(), Failure> {
    let name = if node.name.is_empty() { String::new() } else { format!(" as {}", plain(&node.name)) };
    changed(node, &format!("approved{name}"), console)
}

/// Prints the outcome of an action on a node.
fn changed(node: &Node, action: &str, console: &mut Console) -> Result<(), Failure> {
    let name = plain(&node_name(node));
    console.print_result("Node", node, &name, &format!("{name} {action}"))
}

/// Runs `call` for each node, and passes the node before and after it to `report`. If there are
/// several nodes, continues after a refusal and fails at the end. `done` is a participle such as "locked".
async fn change_each(
    nodes: &[Node],
    done: &str,
    call: impl AsyncFn(&Node) -> Result<Node, Failure>,
    report: impl Fn(&Node, Node, &mut Console) -> Result<(), Failure>,
    console: &mut Console,
) -> Result<(), Failure> {
    let mut refused = 0;
    for node in nodes {
        match call(node).await {
            Ok(after) => report(node, after, console)?,
            Err(failure) if nodes.len() == 1 => return Err(failure),
            Err(failure) => {
                refused += 1;
                console.warn(&format!("{} was not {done}: {}", plain(show::label(node)), failure.message));
            }
        }
    }
    let failure = Failure::new(Exit::Conflict, format!("{refused} of {} nodes were not {done}", nodes.len()));
    if refused == 0 { Ok(()) } else { Err(failure.with_next("muster get nodes")) }
}

/// Builds an approval request for `node`. The request includes the node's key fingerprint and the
/// revision of its hardware facts, so that the server can reject it if either has changed.
pub fn approval(node: &Node) -> ApproveNodeRequest {
    ApproveNodeRequest {
        request_id: request_id(),
        node: node.id.clone(),
        key_fingerprint: node.key_fingerprint.clone(),
        facts_revision: node.facts_revision,
        ..ApproveNodeRequest::default()
    }
}
