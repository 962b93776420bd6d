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

/// The verbs that take a node and a reason. As text they are the subcommands.
#[derive(Debug, Clone, Copy, PartialEq, Eq, EnumString, IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
pub(crate) enum Verb {
    Deny,
    Retry,
    Remove,
    Lock,
    Unlock,
}

impl Verb {
    /// What a question asks, for verbs that cannot be taken back.
    fn question(self) -> Option<&'static str> {
        match self {
            Verb::Deny => Some("Deny"),
            Verb::Remove => Some("Remove"),
            Verb::Retry | Verb::Lock | Verb::Unlock => None,
        }
    }

    /// What a node was after it.
    pub(crate) fn done(self) -> &'static str {
        match self {
            Verb::Deny => "denied",
            Verb::Retry => "retried",
            Verb::Remove => "removed",
            Verb::Lock => "locked",
            Verb::Unlock => "unlocked",
        }
    }

    /// Has the fleet do it; gives the node as it is after that.
    ///
    /// # Errors
    /// Why the fleet refused it, or that no server answers.
    pub(crate) async fn call(self, session: &Session, request: &NodeRequest) -> Result<Node, Failure> {
        let call = async |mut client: Client| match self {
            Verb::Deny => client.deny_node(request.clone()).await,
            Verb::Retry => client.retry_node(request.clone()).await,
            Verb::Remove => client.remove_node(request.clone()).await,
            Verb::Lock => client.lock_node(request.clone()).await,
            Verb::Unlock => client.unlock_node(request.clone()).await,
        };
        session.call(call).await
    }

    /// What to do next if the server does not say.
    fn next(self, node: &Node) -> String {
        let id = &node.id;
        match self {
            Verb::Deny => "muster get nodes".to_owned(),
            Verb::Remove => after_removal(node),
            Verb::Retry | Verb::Unlock => format!("muster wait node/{id} --for phase=Ready"),
            Verb::Lock => {
                format!("muster describe node {id}, then: muster node unlock {id}, or: muster node remove {id}")
            }
        }
    }
}

/// The fleet forgets where the node was. Whoever removed the wrong one has to know it.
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
    let (verb, args) = match command {
        NodeCommand::Approve(args) if args.matching || args.returned => {
            return approve_many::run(&args, session, cluster, console).await;
        }
        NodeCommand::Approve(args) => return approve::run(&args, session, cluster, console).await,
        NodeCommand::Import(args) => return import::run(&args, session, cluster, console).await,
        NodeCommand::Deny(args) => (Verb::Deny, args),
        NodeCommand::Retry(args) => (Verb::Retry, args),
        NodeCommand::Remove(RemoveNodeArgs { node: Some(node), reason, force, yes, .. }) => {
            return decide(Verb::Remove, &NodeArgs { node, reason, yes }, force, session, cluster, console).await;
        }
        NodeCommand::Remove(args) => return remove_waiting::run(&args, session, console).await,
        NodeCommand::Lock(args) => (Verb::Lock, args),
        NodeCommand::Unlock(args) => (Verb::Unlock, args),
    };
    decide(verb, &args, false, session, cluster, console).await
}

async fn decide(
    verb: Verb,
    args: &NodeArgs,
    force: bool,
    session: &Session,
    cluster: Option<&str>,
    console: &mut Console,
) -> Result<Exit, Failure> {
    let node = session.node_to_change(&args.node, cluster).await?;
    if let Some(question) = verb.question() {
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
    let after = verb.call(session, &request).await?;
    changed(&after, verb.done(), console)?;
    let next = if after.next.is_empty() { verb.next(&node) } else { after.next.clone() };
    console.next(&plain(&next));
    Ok(Exit::Done)
}

/// Says what became of a node.
fn changed(node: &Node, verb: &str, console: &mut Console) -> Result<(), Failure> {
    let name = plain(&show::node_name(node));
    console.answer("Node", node, &name, &format!("{name} {verb}"))
}
