//! The actions that a user can start from the dashboard, and their admin API calls.

use std::rc::Rc;
use std::time::Duration;

use futures_util::future::{BoxFuture, LocalBoxFuture};
use muster_cli::client::{Session, request_id};
use muster_cli::enrolment::EnrolmentEndpoint;
use muster_cli::exit::{Exit, Failure};
use muster_cli::node::{NodeAction, is_being_removed};
use muster_cli::token::{approval_note, create_token};
use muster_proto::admin::v1::{
    ApproveNodeRequest, CreateJoinCommandRequest, CreateTokenRequest, MaintainNodesRequest, MaintenanceRequest,
    NodeRequest, OperationRequest, RevokeTokenRequest, TakeEtcdSnapshotRequest,
    maintain_nodes_request::Action as Maintain,
};
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

use super::Fleet;
use super::auth::Role;
use super::machines::display_name;
use super::notices::Notices;

/// Capacity of the action queue. Users start one action at a time.
const QUEUE_CAPACITY: usize = 16;
/// Timeout for reading what a page shows and the cache does not hold.
const READ_TIMEOUT: Duration = Duration::from_secs(45);
/// How long the browser waits for a snapshot, which can take minutes.
const SNAPSHOT_WAIT: Duration = Duration::from_secs(10);

/// An action requested from the dashboard.
pub(super) enum Action {
    /// Approves pending machines, with one request per machine.
    Approve(Vec<ApproveNodeRequest>),
    Decide(NodeAction, Vec<NodeRequest>),
    /// Drains, reboots or uncordons machines.
    Maintain(MaintainNodesRequest),
    /// Pauses a cluster's maintenance.
    Pause(MaintenanceRequest),
    /// Resumes a cluster's maintenance.
    Resume(MaintenanceRequest),
    /// Revokes the token with this ID.
    Revoke(String),
    /// Creates an enrolment token and a command line for enrolling a machine with it.
    CreateToken(CreateTokenRequest),
    CreateJoinCommand(CreateJoinCommandRequest),
    /// Takes an etcd snapshot of the cluster with this ID.
    Snapshot(String),
    RetryOperation(OperationRequest),
    CancelOperation(OperationRequest),
}

impl Action {
    /// Creates an action that applies `operation` to each machine in `ids`.
    pub(super) fn decide<'a>(operation: NodeAction, ids: impl Iterator<Item = &'a str>, reason: &str) -> Self {
        let request = |id: &str| NodeRequest {
            request_id: request_id(),
            node: id.into(),
            reason: reason.into(),
            ..NodeRequest::default()
        };
        Self::Decide(operation, ids.map(request).collect())
    }

    /// Parses a maintenance operation submitted by a form. `id` is the ID of the machine, cluster or
    /// operation that it applies to.
    pub(crate) fn maintenance(operation: &str, id: String) -> Option<Self> {
        let request_id = request_id();
        match (Maintain::from_str_name(operation), operation) {
            (Some(action @ (Maintain::Drain | Maintain::Reboot | Maintain::Uncordon)), _) => {
                let (nodes, action) = (vec![id], action.into());
                Some(Self::Maintain(MaintainNodesRequest {
                    request_id,
                    nodes,
                    action,
                    ..MaintainNodesRequest::default()
                }))
            }
            (_, "Snapshot") => Some(Self::Snapshot(id)),
            (_, "Retry") => Some(Self::RetryOperation(OperationRequest { request_id, operation: id })),
            (_, "Cancel") => Some(Self::CancelOperation(OperationRequest { request_id, operation: id })),
            (_, "Pause") => Some(Self::Pause(MaintenanceRequest { request_id, cluster: id })),
            (_, "Resume") => Some(Self::Resume(MaintenanceRequest { request_id, cluster: id })),
            _ => None,
        }
    }
}

/// A completed action that can be undone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Undo {
    /// The node action to undo, or `None` if the action was an approval.
    pub(super) done: Option<NodeAction>,
    /// IDs of the affected machines.
    pub(super) nodes: Vec<String>,
}

impl Undo {
    /// Returns the action that undoes this one, with a description of its effect, or `None` if
    /// `role` cannot undo it.
    pub(super) fn action_for_role(&self, role: Role) -> Option<(NodeAction, &'static str)> {
        match (self.done, role) {
            _ if self.nodes.is_empty() => None,
            (None, Role::Admin) => Some((
                NodeAction::Remove,
                "Each machine is removed and requests approval again. One that has already joined is first \
                 drained and reset.",
            )),
            (None, _) => {
                Some((NodeAction::Lock, "Each machine is locked: its join stops. An administrator can remove it."))
            }
            (Some(NodeAction::Deny), Role::Admin) => {
                Some((NodeAction::Remove, "The denial is cleared, and the machine requests approval again."))
            }
            (Some(NodeAction::Lock), _) => {
                Some((NodeAction::Unlock, "The machine is unlocked and resumes where it stopped."))
            }
            (Some(NodeAction::Unlock), _) => Some((NodeAction::Lock, "The machine is locked again.")),
            (Some(_), _) => None,
        }
    }
}

/// The result of an action.
#[derive(Clone, Default)]
pub(super) struct ActionOutcome {
    /// Result messages.
    pub(super) words: Vec<String>,
    /// One error message for each machine that the action failed for.
    pub(super) refused: Vec<String>,
    /// A token, or a command that contains one. It is shown only once.
    pub(super) secret: Option<String>,
    pub(super) undo: Option<Undo>,
}

/// Queued API calls. They run on the thread that owns the sessions, and send their result back.
pub struct ActionRequest(Box<Calls>);

type Calls = dyn FnOnce(Result<Session, Failure>) -> LocalBoxFuture<'static, ()> + Send;

/// A handle for running actions with one user's permissions. Cheap to clone.
#[derive(Clone)]
pub struct Actions {
    queue: mpsc::Sender<ActionRequest>,
    pub(super) notices: Notices,
}

impl Actions {
    /// Runs an action and waits for its result.
    pub(super) async fn submit(&self, action: Action) -> Result<ActionOutcome, Failure> {
        let is_snapshot = matches!(action, Action::Snapshot(_));
        let done = self.call(async move |session| perform(session, action).await);
        if !is_snapshot {
            return done.await;
        }
        let running = "The snapshot was requested, but is not stored yet. Its result appears under etcd snapshots.";
        timeout(SNAPSHOT_WAIT, done).await.unwrap_or_else(|_| Ok(ActionOutcome::new(running.to_owned())))
    }

    /// Runs `work` with a session of this user. It continues if the browser stops waiting.
    pub(super) fn call<T: Send + 'static>(
        &self,
        work: impl AsyncFnOnce(&Session) -> Result<T, Failure> + Send + 'static,
    ) -> BoxFuture<'_, Result<T, Failure>> {
        let (reply, answer) = oneshot::channel();
        let request = ActionRequest(Box::new(move |session| {
            Box::pin(async move {
                let done = match session {
                    Ok(session) => work(&session).await,
                    Err(failure) => Err(failure),
                };
                // The user may have closed the page.
                let _ = reply.send(done.map_err(to_single_line));
            })
        }));
        Box::pin(async move {
            let shutting_down = || Failure::new(Exit::Failed, "the dashboard is shutting down");
            self.queue.send(request).await.map_err(|_| shutting_down())?;
            answer.await.map_err(|_| shutting_down())?
        })
    }

    /// Runs `work` like [`Self::call`], but stops it after [`READ_TIMEOUT`] or when the browser stops waiting.
    pub(super) fn read<T: Send + 'static>(
        &self,
        work: impl AsyncFnOnce(&Session) -> Result<T, Failure> + Send + 'static,
    ) -> BoxFuture<'_, Result<T, Failure>> {
        let timed_out = || Failure::new(Exit::TimedOut, "The request timed out. Reload this page.");
        let abandoned = tokio_util::sync::CancellationToken::new();
        let guard = abandoned.clone().drop_guard();
        let done =
            self.call(async move |session| abandoned.run_until_cancelled(work(session)).await.ok_or_else(timed_out)?);
        Box::pin(async move {
            let _guard = guard;
            timeout(READ_TIMEOUT, done).await.map_err(|_| timed_out())?
        })
    }
}

/// Creates the action queue. Actions are submitted through the [`Actions`] handle, and [`run`]
/// consumes the receiver.
pub fn queue() -> (Actions, mpsc::Receiver<ActionRequest>) {
    let (actions, action_rx) = mpsc::channel(QUEUE_CAPACITY);
    (Actions { queue: actions, notices: Notices::default() }, action_rx)
}

/// Runs the actions received on `action_rx` until the channel is closed. The API calls use sessions
/// from `fleet`.
pub async fn run(fleet: Rc<Fleet>, mut action_rx: mpsc::Receiver<ActionRequest>) {
    while let Some(ActionRequest(calls)) = action_rx.recv().await {
        tokio::task::spawn_local(calls(fleet.open()));
    }
}

/// Collapses the failure's message into a single line.
pub(super) fn to_single_line(failure: Failure) -> Failure {
    Failure { message: failure.message.split_whitespace().collect::<Vec<_>>().join(" "), ..failure }
}

impl ActionOutcome {
    pub(super) fn new(words: String) -> Self {
        Self { words: vec![words], ..Self::default() }
    }

    /// Returns the heading for an action's result: "Done", "Partly rejected", "Failed" or
    /// "Refused".
    pub(super) fn title(done: &Result<Self, Failure>) -> &'static str {
        match done {
            Ok(done) if done.refused.is_empty() => "Done",
            Ok(done) if !done.words.is_empty() => "Partly rejected",
            Err(Failure { exit: Exit::Failed | Exit::Unreachable | Exit::Sealed | Exit::TimedOut, .. }) => "Failed",
            Ok(_) | Err(_) => "Refused",
        }
    }
}

async fn perform(session: &Session, action: Action) -> Result<ActionOutcome, Failure> {
    match action {
        Action::Approve(all) => approve(session, all).await,
        Action::Decide(operation, all) => decide(session, operation, all).await,
        Action::Maintain(request) => {
            session.call(async |client| client.nodes().maintain_nodes(request.clone()).await).await?;
            Ok(ActionOutcome::new(format!("The {} was requested.", request.action().as_str_name().to_lowercase())))
        }
        Action::Pause(request) => {
            session.call(async |client| client.clusters().pause_maintenance(request.clone()).await).await?;
            Ok(ActionOutcome::new("Maintenance was paused.".to_owned()))
        }
        Action::Resume(request) => {
            session.call(async |client| client.clusters().resume_maintenance(request.clone()).await).await?;
            Ok(ActionOutcome::new("Maintenance was resumed.".to_owned()))
        }
        Action::Revoke(id) => {
            let request = RevokeTokenRequest { request_id: request_id(), id: id.clone() };
            session.call(async |client| client.tokens().revoke_token(request.clone()).await).await?;
            Ok(ActionOutcome::new(format!("Token {id} is revoked.")))
        }
        Action::CreateToken(request) => token_line(session, request).await,
        Action::CreateJoinCommand(request) => {
            let line = session.call(async |client| client.tokens().create_join_command(request.clone()).await).await?;
            Ok(ActionOutcome {
                secret: Some(line.line),
                ..ActionOutcome::new("Run this on the machine, as root.".to_owned())
            })
        }
        Action::Snapshot(cluster) => {
            let request = TakeEtcdSnapshotRequest { cluster, ..TakeEtcdSnapshotRequest::default() };
            let taken = muster_cli::etcd_backup::take_quietly(request, session).await?;
            let caveat = if taken.suspect { " It is suspect: it holds other or older data than before." } else { "" };
            Ok(ActionOutcome::new(format!("Snapshot {} was stored.{caveat}", taken.number)))
        }
        Action::RetryOperation(request) => {
            session.call(async |client| client.operations().retry_operation(request.clone()).await).await?;
            Ok(ActionOutcome::new(format!("The failed steps of {} run again.", request.operation)))
        }
        Action::CancelOperation(request) => {
            session.call(async |client| client.operations().cancel_operation(request.clone()).await).await?;
            Ok(ActionOutcome::new(format!("{} was cancelled. Running jobs finish.", request.operation)))
        }
    }
}

async fn decide(session: &Session, operation: NodeAction, all: Vec<NodeRequest>) -> Result<ActionOutcome, Failure> {
    let (mut done, mut refused) = (Vec::new(), Vec::new());
    for request in &all {
        match operation.call(session, request).await {
            Ok(node) => done.push(node),
            Err(failure) if all.len() == 1 => return Err(failure),
            Err(failure) => refused.push(format!("{} was not {}: {}", request.node, operation.done(), failure.message)),
        }
    }
    let words = match &done[..] {
        [] => Vec::new(),
        [one] if is_being_removed(one) => vec![format!("{} is being removed.", display_name(one))],
        several if several.iter().any(is_being_removed) => {
            vec![format!("{} machines are being removed.", several.len())]
        }
        [one] => vec![format!("{} was {}.", display_name(one), operation.done())],
        several => vec![format!("{} machines were {}.", several.len(), operation.done())],
    };
    let undo = Undo { done: Some(operation), nodes: done.into_iter().map(|node| node.id).collect() };
    Ok(ActionOutcome { words, refused, secret: None, undo: Some(undo) })
}

async fn approve(session: &Session, all: Vec<ApproveNodeRequest>) -> Result<ActionOutcome, Failure> {
    let results = match &all[..] {
        [one] => {
            let node = session.call(async |client| client.nodes().approve_node(one.clone()).await).await;
            let not_approved =
                |it: Failure| Failure { message: format!("The machine was not approved: {}", it.message), ..it };
            vec![Ok(node.map_err(not_approved)?)]
        }
        several => muster_cli::node::approve_known::approve_all(session, several).await?,
    };
    let (mut done, mut refused) = (0, Vec::new());
    let mut undo = Undo { done: None, nodes: Vec::new() };
    for (request, result) in all.iter().zip(results) {
        match result {
            Ok(node) => {
                done += 1;
                // Replacements cannot be undone: removing the machine would not restore the node
                // that it replaced.
                undo.nodes.extend((!request.replace).then_some(node.id));
            }
            Err(why) => {
                let name = if request.name.is_empty() { &request.node } else { &request.name };
                refused.push(format!("{name} was not approved: {why}"));
            }
        }
    }
    let count =
        if done == 1 { "One machine was approved.".to_owned() } else { format!("{done} machines were approved.") };
    Ok(ActionOutcome {
        words: [count].into_iter().filter(|_| done > 0).collect(),
        refused,
        secret: None,
        undo: Some(undo),
    })
}

async fn token_line(session: &Session, request: CreateTokenRequest) -> Result<ActionOutcome, Failure> {
    let endpoint = EnrolmentEndpoint::fetch_from_server(session).await?;
    let cluster = session.chosen_cluster(Some(&request.cluster)).await?;
    let (token, stored) = create_token(session, request).await?;
    let words = format!("Token {} was created. Run this on the machine, as root:", token.id());
    let words = approval_note(&cluster, &stored).into_iter().chain([words]).collect();
    Ok(ActionOutcome { words, secret: Some(endpoint.line(&token).to_string()), ..ActionOutcome::default() })
}
