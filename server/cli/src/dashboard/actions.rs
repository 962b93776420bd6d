//! The actions that an operator can start from the dashboard. Each is one call, or one per machine,
//! and refers to what was on the screen.

use std::rc::Rc;

use muster_proto::admin::v1::{
    ApproveNodeRequest, CreateJoinCommandRequest, CreateTokenRequest, FollowLogsRequest, Node, NodeRequest,
    RevokeTokenRequest,
};
use tokio::sync::{mpsc, oneshot};

use super::Fleet;
use super::machines::called;
use crate::client::{Session, request_id};
use crate::command::{EnrolmentEndpoint, NodeAction, approval_note, make_token};
use crate::exit::{Exit, Failure};

/// Capacity of the queue of actions. People start one at a time.
const WAITING: usize = 16;
/// The last lines of a machine that a page shows.
const LINES: usize = 200;

/// One action.
pub(super) enum Action {
    /// Lets these machines in.
    Approve(Vec<ApproveNodeRequest>),
    Decide(NodeAction, NodeRequest),
    /// Revokes the token with that id.
    Revoke(String),
    /// Makes an enrolment token, and the line that uses it.
    MakeToken(CreateTokenRequest),
    MakeJoinLine(CreateJoinCommandRequest),
    /// Fetches the last lines of the log of the machine with that id.
    ReadLog(String),
}

/// The approval request for the key and facts that are shown. The server refuses it if they have
/// changed.
pub(super) fn approval(node: &Node) -> ApproveNodeRequest {
    ApproveNodeRequest {
        request_id: request_id(),
        node: node.id.clone(),
        key_fingerprint: node.key_fingerprint.clone(),
        facts_revision: node.facts_revision,
        ..ApproveNodeRequest::default()
    }
}

/// What an action has done.
#[derive(Debug, Default)]
pub(super) struct ActionOutcome {
    /// Sentences, or the lines of a log.
    pub(super) words: Vec<String>,
    /// Of several machines: which were refused, and why.
    pub(super) refused: Vec<String>,
    /// A token, or a line with one. It is shown once.
    pub(super) secret: Option<String>,
}

/// An action, and where to send what came of it.
pub struct ActionRequest {
    action: Action,
    reply: oneshot::Sender<Result<ActionOutcome, Failure>>,
}

/// Runs actions with one operator's rights. Cheap to clone.
#[derive(Clone)]
pub struct Actions(mpsc::Sender<ActionRequest>);

impl Actions {
    /// Runs an action and waits for its result.
    pub(super) async fn ask(&self, action: Action) -> Result<ActionOutcome, Failure> {
        let gone = || Failure::new(Exit::Failed, "the dashboard is ending");
        let (reply, answer) = oneshot::channel();
        self.0.send(ActionRequest { action, reply }).await.map_err(|_| gone())?;
        answer.await.map_err(|_| gone())?
    }
}

/// The two ends of a queue: actions are asked for at the first, and [`run`] takes them from the
/// second.
pub fn queue() -> (Actions, mpsc::Receiver<ActionRequest>) {
    let (actions, asked) = mpsc::channel(WAITING);
    (Actions(actions), asked)
}

/// Runs queued actions with the rights of `fleet`'s operator, until the queue is closed.
pub async fn run(fleet: Rc<Fleet>, mut asked: mpsc::Receiver<ActionRequest>) {
    while let Some(ActionRequest { action, reply }) = asked.recv().await {
        let fleet = Rc::clone(&fleet);
        tokio::task::spawn_local(async move {
            let done = match fleet.open() {
                Ok(session) => perform(&session, action).await,
                Err(failure) => Err(failure),
            };
            // Whoever pressed it may have closed the page.
            let _ = reply.send(done.map_err(in_one_line));
        });
    }
}

/// Without the line breaks that a shell shows.
pub(super) fn in_one_line(failure: Failure) -> Failure {
    Failure { message: failure.message.split_whitespace().collect::<Vec<_>>().join(" "), ..failure }
}

impl ActionOutcome {
    fn new(words: String) -> Self {
        Self { words: vec![words], ..Self::default() }
    }

    /// The title of an action's result. An unreachable fleet does not count as a refusal.
    pub(super) fn title(done: &Result<Self, Failure>) -> &'static str {
        match done {
            Ok(done) if done.refused.is_empty() => "Done",
            Ok(done) if !done.words.is_empty() => "Some were refused",
            Err(Failure { exit: Exit::Failed | Exit::Unreachable | Exit::Sealed | Exit::TimedOut, .. }) => "Not done",
            Ok(_) | Err(_) => "Refused",
        }
    }
}

async fn perform(session: &Session, action: Action) -> Result<ActionOutcome, Failure> {
    match action {
        Action::Approve(all) => approve(session, all).await,
        Action::Decide(operation, node) => {
            let after = operation.call(session, &node).await?;
            Ok(ActionOutcome::new(format!("{} was {}.", called(&after), operation.done())))
        }
        Action::Revoke(id) => {
            let request = RevokeTokenRequest { request_id: request_id(), id: id.clone() };
            session.call(async |mut client| client.revoke_token(request.clone()).await).await?;
            Ok(ActionOutcome::new(format!("Token {id} is revoked.")))
        }
        Action::MakeToken(request) => token_line(session, request).await,
        Action::MakeJoinLine(request) => {
            let line = session.call(async |mut client| client.create_join_command(request.clone()).await).await?;
            Ok(ActionOutcome {
                secret: Some(line.line),
                ..ActionOutcome::new("Run this on the machine, as root.".to_owned())
            })
        }
        Action::ReadLog(node) => read_log(session, node).await,
    }
}

async fn approve(session: &Session, all: Vec<ApproveNodeRequest>) -> Result<ActionOutcome, Failure> {
    let (mut done, mut refused, is_one) = (0, Vec::new(), all.len() == 1);
    for request in all {
        match session.call(async |mut client| client.approve_node(request.clone()).await).await {
            Ok(_) => done += 1,
            Err(failure) => {
                if is_one {
                    return Err(Failure { message: format!("It was not let in: {}", failure.message), ..failure });
                }
                let name = if request.name.is_empty() { &request.node } else { &request.name };
                refused.push(format!("{name} was not let in: {}", failure.message));
            }
        }
    }
    let count = if done == 1 { "One machine was let in.".to_owned() } else { format!("{done} machines were let in.") };
    Ok(ActionOutcome { words: [count].into_iter().filter(|_| done > 0).collect(), refused, secret: None })
}

async fn token_line(session: &Session, request: CreateTokenRequest) -> Result<ActionOutcome, Failure> {
    let endpoint = EnrolmentEndpoint::of(session).await?;
    let cluster = session.chosen_cluster(Some(&request.cluster)).await?;
    let (token, stored) = make_token(session, request).await?;
    let words = format!("Token {} was made. Run this on the machine, as root:", token.id());
    let words = approval_note(&cluster, &stored).into_iter().chain([words]).collect();
    Ok(ActionOutcome { words, refused: Vec::new(), secret: Some(endpoint.line(&token).to_string()) })
}

async fn read_log(session: &Session, node: String) -> Result<ActionOutcome, Failure> {
    let request = FollowLogsRequest { node, no_follow: true };
    let mut stream = session.call(async |mut client| client.follow_logs(request.clone()).await).await?;
    let mut lines = Vec::new();
    while let Some(line) = stream.message().await.map_err(|status| Failure::of_status(&status))? {
        lines.push(format!("{}  {}", line.step, line.text));
    }
    Ok(ActionOutcome { words: lines.split_off(lines.len().saturating_sub(LINES)), ..ActionOutcome::default() })
}
