//! What the pages show: a copy of the fleet's records, kept up to date by one stream of nodes and
//! one of events, however many pages are open.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::rc::Rc;
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard};
use std::time::Duration;

use jiff::Timestamp;
use muster_proto::admin::v1::{
    Cluster, Event, GetStatusRequest, ListClustersRequest, ListEventsRequest, ListNodesRequest, ListPermitsRequest,
    ListTokensRequest, Node, OperatorRole, Permit, Status, Token,
};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::Fleet;
use super::actions::in_one_line;
use super::gate::Role;
use crate::client::ResponseMetadata;
use crate::exit::{Exit, Failure};
use crate::show;

/// Between two looks at what has no stream: clusters, tokens, permits, servers.
const LOOK: Duration = Duration::from_secs(2);
/// Between two tries to reach the fleet.
const AGAIN: Duration = Duration::from_secs(1);
/// Events that are kept, the latest.
const EVENTS_KEPT: usize = 500;
/// How far back the first of them are.
const EVENTS_SINCE: Duration = Duration::from_secs(24 * 3600);
/// A stream of nodes begins with all of them. When none came for so long, that was all.
const BEGINNING_ENDS: Duration = Duration::from_millis(1_500);
/// A page waits no longer for the first records.
const FIRST_WITHIN: Duration = Duration::from_secs(3);

/// The records that all pages show, and word of each change. Cheap to clone.
#[derive(Clone, Default)]
pub struct Board {
    records: Arc<RwLock<Records>>,
    changed: watch::Sender<u64>,
}

/// Copies of the fleet's records.
#[derive(Default)]
pub(super) struct Records {
    /// By id.
    pub(super) nodes: BTreeMap<String, Node>,
    pub(super) clusters: Vec<Cluster>,
    /// Names of all clusters that were here.
    had: BTreeSet<String>,
    pub(super) permits: Vec<Permit>,
    pub(super) tokens: Vec<Token>,
    /// The latest, oldest first.
    pub(super) events: VecDeque<Event>,
    pub(super) status: Status,
    /// Nodes were told of, or it is known that there is none.
    has_nodes: bool,
    /// Of when all this is, if nothing new comes, and the last error.
    pub(super) silent: Option<(Timestamp, String)>,
    /// The servers answer, and refuse this operator.
    is_refused: bool,
    /// When a server has answered last.
    answered: Option<Timestamp>,
}

impl Board {
    /// The records as they are. Not to be held over an await.
    pub(super) fn look(&self) -> RwLockReadGuard<'_, Records> {
        self.records.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Its value changes with the records.
    pub(super) fn watch(&self) -> watch::Receiver<u64> {
        self.changed.subscribe()
    }

    pub(super) fn change(&self, change: impl FnOnce(&mut Records)) {
        change(&mut self.records.write().unwrap_or_else(PoisonError::into_inner));
        self.changed.send_modify(|version| *version += 1);
    }

    /// Waits until there is something to show, or nobody to say it.
    pub(super) async fn first(&self) {
        let mut changed = self.watch();
        let is_there = || {
            let records = self.look();
            records.silent.is_some() || (records.has_nodes && !records.status.version.is_empty())
        };
        let wait = async { while !is_there() && changed.changed().await.is_ok() {} };
        // What is missing then comes to the open page.
        let _ = timeout(FIRST_WITHIN, wait).await;
    }

    fn is_silent(&self, failure: Failure) {
        let Failure { message, exit, .. } = in_one_line(failure);
        self.change(|records| {
            let before = records.silent.take().map(|(since, _)| since);
            records.silent = Some((records.answered.or(before).unwrap_or_else(now), message));
            records.is_refused = exit == Exit::NotAllowed;
        });
    }
}

/// The time that pages show ages by.
#[expect(clippy::disallowed_methods, reason = "ages are shown to people, nothing is decided by it")]
pub(super) fn now() -> Timestamp {
    Timestamp::now()
}

/// Keeps the records up to date until it is dropped.
pub async fn follow(fleet: Rc<Fleet>, board: Board) {
    let nodes = again(&board, async || follow_nodes(&fleet, &board).await);
    let events = again(&board, async || follow_events(&fleet, &board).await);
    let rest = again(&board, async || look(&fleet, &board).await);
    tokio::join!(nodes, events, rest);
}

/// A stream that breaks is opened anew, and the pages say that nobody answers until one does.
async fn again(board: &Board, mut follow: impl AsyncFnMut() -> Result<(), Failure>) {
    loop {
        if let Err(failure) = follow().await {
            board.is_silent(failure);
        }
        sleep(AGAIN).await;
    }
}

async fn follow_nodes(fleet: &Fleet, board: &Board) -> Result<(), Failure> {
    let session = fleet.open()?;
    let request = ListNodesRequest { with_removed: true, ..ListNodesRequest::default() };
    let mut stream = session.call(async |mut client| client.watch_nodes(request.clone()).await).await?;
    // Nobody tells what was removed while no stream was open.
    let mut seen = BTreeSet::new();
    loop {
        match timeout(BEGINNING_ENDS, stream.message()).await {
            Ok(Ok(Some(node))) => {
                seen.insert(node.id.clone());
                board.change(|records| records.put(node));
            }
            Ok(Ok(None)) => return Ok(()),
            Ok(Err(status)) => return Err(Failure::of_status(&status)),
            Err(_) => break,
        }
    }
    board.change(|records| {
        records.nodes.retain(|id, _| seen.contains(id));
        records.has_nodes = true;
    });
    while let Some(node) = stream.message().await.map_err(|status| Failure::of_status(&status))? {
        board.change(|records| records.put(node));
    }
    Ok(())
}

async fn follow_events(fleet: &Fleet, board: &Board) -> Result<(), Failure> {
    let session = fleet.open()?;
    let after = board.look().events.back().map_or(0, |event| event.sequence);
    let since = now().as_second().saturating_sub(i64::try_from(EVENTS_SINCE.as_secs()).unwrap_or(0));
    let since = (after == 0).then_some(muster_proto::Timestamp { seconds: since, nanos: 0 });
    let request = ListEventsRequest { after, since, ..ListEventsRequest::default() };
    let mut stream = session.call(async |mut client| client.watch_events(request.clone()).await).await?;
    while let Some(event) = stream.message().await.map_err(|status| Failure::of_status(&status))? {
        board.change(|records| records.take(event));
    }
    Ok(())
}

impl Records {
    /// The events of a machine, the latest first.
    pub(super) fn events_of(&self, node: &Node) -> impl Iterator<Item = &Event> {
        self.events.iter().rev().filter(|event| event.node_id == node.id)
    }

    /// The tokens that can still be used.
    pub(super) fn live_tokens(&self) -> Vec<&Token> {
        let is_over = |token: &&Token| ["Spent", "Expired", "Revoked", "Deleted"].contains(&token.state.as_str());
        self.tokens.iter().filter(|token| !is_over(token)).collect()
    }

    /// How many servers answer, and which one leads.
    pub(super) fn servers(&self) -> String {
        let Status { servers, leader_id, .. } = &self.status;
        let answering = servers.iter().filter(|server| server.state != "Unreachable").count();
        format!("{answering} of {} servers, server {leader_id} leads", servers.len())
    }

    /// What must be known before the rest is believed, and the last error. It stays the same while
    /// nothing changes, so that it is read out once.
    pub(super) fn doubt(&self) -> Option<(String, &str)> {
        match &self.silent {
            Some((since, why)) => {
                let since = since.strftime("%F %T UTC");
                let words = match self.is_refused {
                    true => format!("The servers refuse this operator: what you see is from {since}."),
                    false => format!("No server has answered since {since}: what you see is from then."),
                };
                Some((words, why))
            }
            None if self.status.stale => {
                Some(("No majority of the servers confirms this: it may lie in the past.".to_owned(), ""))
            }
            None => None,
        }
    }

    /// What the operator may do who reads these records. Until a server has said it, everything is
    /// offered, and the server refuses.
    pub(super) fn role(&self) -> Role {
        match self.status.role() {
            OperatorRole::Look => Role::Look,
            OperatorRole::Approve => Role::Approve,
            OperatorRole::Administer | OperatorRole::Unspecified => Role::Administer,
        }
    }

    pub(super) fn put(&mut self, node: Node) {
        self.has_nodes = true;
        if node.removed {
            self.nodes.remove(&node.id);
        } else {
            self.nodes.insert(node.id.clone(), node);
        }
    }

    /// Nodes go with their cluster, and no stream says so of each.
    pub(super) fn put_clusters(&mut self, clusters: Vec<Cluster>) {
        let names: BTreeSet<String> = clusters.iter().map(show::cluster_name).collect();
        self.nodes.retain(|_, node| names.contains(&node.cluster) || !self.had.contains(&node.cluster));
        self.had.extend(names);
        self.clusters = clusters;
    }

    pub(super) fn take(&mut self, event: Event) {
        self.events.push_back(event);
        if self.events.len() > EVENTS_KEPT {
            self.events.pop_front();
        }
    }
}

async fn look(fleet: &Fleet, board: &Board) -> Result<(), Failure> {
    let session = fleet.open()?;
    let mut told = ResponseMetadata::default();
    loop {
        let status = session.call(async |mut client| client.get_status(GetStatusRequest::default()).await).await?;
        let clusters = ListClustersRequest::default();
        let clusters = session.call(async |mut client| client.list_clusters(clusters.clone()).await).await?.items;
        let permits = session.call(async |mut client| client.list_permits(ListPermitsRequest::default()).await).await?;
        let tokens = session.call(async |mut client| client.list_tokens(ListTokensRequest::default()).await).await?;
        board.change(|records| {
            records.put_clusters(clusters);
            (records.permits, records.tokens) = (permits.items, tokens.items);
            (records.status, records.silent, records.answered) = (status, None, Some(now()));
        });
        if told != session.told() {
            fleet.learn(&session);
            told = session.told();
        }
        sleep(LOOK).await;
    }
}
