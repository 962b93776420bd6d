//! `muster node`: what an operator decides about one machine.

mod approve;
mod approve_many;
mod import;
mod known;
mod remove_waiting;

pub(crate) use known::{Fingerprints, Known, known};

use muster_proto::admin::v1::{Node, NodeRequest};
use strum::{EnumString, IntoStaticStr};

use crate::args::{NodeArgs, NodeCommand, RemoveNodeArgs};
use crate::client::{Client, Session, request_id};
use crate::console::{Console, plain};
use crate::exit::{Exit, Failure};
use crate::show;

/// The actions that take a node and a reason. As text they are the subcommands.
#[derive(Debug, Clone, Copy, PartialEq, Eq, EnumString, IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
pub(crate) enum NodeAction {
    Deny,
    Retry,
    Remove,
    Lock,
    Unlock,
}

impl NodeAction {
    /// The verb of the confirmation question, for actions that cannot be undone.
    fn question(self) -> Option<&'static str> {
        match self {
            NodeAction::Deny => Some("Deny"),
            NodeAction::Remove => Some("Remove"),
            NodeAction::Retry | NodeAction::Lock | NodeAction::Unlock => None,
        }
    }

    /// The action in the past tense.
    pub(crate) fn done(self) -> &'static str {
        match self {
            NodeAction::Deny => "denied",
            NodeAction::Retry => "retried",
            NodeAction::Remove => "removed",
            NodeAction::Lock => "locked",
            NodeAction::Unlock => "unlocked",
        }
    }

    /// Has the fleet do it; gives the node as it is after that.
    ///
    /// # Errors
    /// Why the fleet refused it, or that no server answers.
    pub(crate) async fn call(self, session: &Session, request: &NodeRequest) -> Result<Node, Failure> {
        let call = async |mut client: Client| match self {
            NodeAction::Deny => client.deny_node(request.clone()).await,
            NodeAction::Retry => client.retry_node(request.clone()).await,
            NodeAction::Remove => client.remove_node(request.clone()).await,
            NodeAction::Lock => client.lock_node(request.clone()).await,
            NodeAction::Unlock => client.unlock_node(request.clone()).await,
        };
        session.call(call).await
    }

    /// What to do next if the server does not say.
    fn next(self, node: &Node) -> String {
        let id = &node.id;
        match self {
            NodeAction::Deny => "muster get nodes".to_owned(),
            NodeAction::Remove => after_removal(node),
            NodeAction::Retry | NodeAction::Unlock => format!("muster wait node/{id} --for phase=Ready"),
            NodeAction::Lock => {
                format!("muster describe node {id}, then: muster node unlock {id}, or: muster node remove {id}")
            }
        }
    }
}

/// The advice after a removal. It repeats the node's cluster, pool and name, which the fleet
/// forgets and which are needed to undo a mistake.
fn after_removal(node: &Node) -> String {
    let asks = "muster get nodes, where its machine asks to be let in again";
    if node.name.is_empty() {
        return asks.to_owned();
    }
    let name = &node.name;
    let cleaned = if node.only_control_plane {
        ". Leave the machine as it is: it holds the cluster's data, and `muster node approve ID --undo` takes this back"
            .to_owned()
    } else if node.attempt > 0 {
        format!(
            ". After a mistake, approve it with --undo. If it is to leave, run `kubeadm reset -f` on it, and `kubectl delete node {name}`: its kubelet's certificate may live for a year more"
        )
    } else {
        String::new()
    };
    format!("{asks}{cleaned}. It was --cluster {} --pool {} --name {}", node.cluster, node.pool, node.name)
}

pub(super) async fn run(
    command: NodeCommand,
    session: &Session,
    cluster: Option<&str>,
    console: &mut Console,
) -> Result<Exit, Failure> {
    let (action, args) = match command {
        NodeCommand::List(args) => return super::get::run(&args, session, cluster, console).await,
        NodeCommand::Describe { node } => {
            let node = session.node(&node, cluster).await?;
            return super::describe::describe_node(&node, session, console).await.map(|()| Exit::Done);
        }
        NodeCommand::Approve(args) if args.matching || args.returned => {
            return approve_many::run(&args, session, cluster, console).await;
        }
        NodeCommand::Approve(args) => return approve::run(&args, session, cluster, console).await,
        NodeCommand::Import(args) => return import::run(&args, session, cluster, console).await,
        NodeCommand::Deny(args) => (NodeAction::Deny, args),
        NodeCommand::Retry(args) => (NodeAction::Retry, args),
        NodeCommand::Remove(RemoveNodeArgs { node: Some(node), reason, force, yes, .. }) => {
            return decide(NodeAction::Remove, &NodeArgs { node, reason, yes }, force, session, cluster, console).await;
        }
        NodeCommand::Remove(args) => return remove_waiting::run(&args, session, console).await,
        NodeCommand::Lock(args) => (NodeAction::Lock, args),
        NodeCommand::Unlock(args) => (NodeAction::Unlock, args),
    };
    decide(action, &args, false, session, cluster, console).await
}

async fn decide(
    action: NodeAction,
    args: &NodeArgs,
    force: bool,
    session: &Session,
    cluster: Option<&str>,
    console: &mut Console,
) -> Result<Exit, Failure> {
    let node = session.node_to_change(&args.node, cluster).await?;
    if let Some(question) = action.question() {
        let phase = show::shown_phase(&node);
        let only = if node.only_control_plane { ", the only control plane of its cluster" } else { "" };
        let question = format!("{question} {} ({}, {}{only})?", node.id, show::label(&node), phase);
        console.confirm(&plain(&question), args.yes)?;
    }
    let request = NodeRequest {
        request_id: request_id(),
        node: node.id.clone(),
        reason: args.reason.clone().unwrap_or_default(),
        force,
    };
    let after = action.call(session, &request).await?;
    changed(&after, action.done(), console)?;
    let next = if after.next.is_empty() { action.next(&node) } else { after.next.clone() };
    console.next(&plain(&next));
    Ok(Exit::Done)
}

/// Says what became of a node.
fn changed(node: &Node, action: &str, console: &mut Console) -> Result<(), Failure> {
    let name = plain(&show::node_name(node));
    console.answer("Node", node, &name, &format!("{name} {action}"))
}
