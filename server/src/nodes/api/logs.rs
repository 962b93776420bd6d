//! Streams the agent output that the servers have retained.
//!
//! Log lines are stored only on the server that held the agent's stream, so every server is
//! queried.

use std::{collections::BTreeMap, time::Duration};

use muster_proto::admin::v1::{FollowLogsRequest, LogLine};
use muster_state::NodeId;
use tokio::{sync::mpsc, task::JoinSet, time::interval};
use tonic::{Request, Status};

use crate::api::admin::{
    RpcResult,
    call::read_request,
    resolve,
    stream::{self, ResponseStream, StreamSender},
};
use crate::{
    api::wire::time::timestamp,
    context::Server,
    peers::{
        Client, Peer, TransportError,
        agent_logs::{self, Cursor, LogPart, LogRequest, WAIT_MAX},
    },
    sessions::{OutputLine, Sessions},
    store::StateStore,
};

/// The delay before retrying a server that did not respond.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// The interval between checks for new servers while a client follows the log.
const SERVER_POLL_INTERVAL: Duration = Duration::from_secs(5);
/// The number of lines buffered for the client, across all servers.
const LINE_BUFFER_SIZE: usize = 64;

pub(crate) fn follow(server: &Server, request: Request<FollowLogsRequest>) -> RpcResult<ResponseStream<LogLine>> {
    let scope = crate::api::admin::confine::scope(server, &request)?;
    let FollowLogsRequest { node, no_follow } = read_request(request)?;
    let (id, is_pending) = server
        .store
        .read(|state| resolve::node(state, "node", &node).map(|it| (it.id.clone(), it.placement().is_none())))?;
    // A pending machine may be approved into a cluster that the caller cannot read.
    let no_follow = no_follow || (is_pending && !scope.is_fleet());
    let (store, sessions, client) = (server.store.clone(), server.sessions.clone(), server.peers.clone());
    let sources = move || log_sources(&store, &sessions, &client);
    Ok(stream::start(&server.stopping, move |reader| feed(sources, id, !no_follow, reader)))
}

/// A source of a node's log lines: this server or a peer.
#[derive(Clone)]
enum LogSource {
    Local(Sessions),
    Remote { client: Client, id: u64, peer: Peer },
}

/// The log sources, keyed by server id.
type LogSources = BTreeMap<u64, LogSource>;

fn log_sources(store: &StateStore, sessions: &Sessions, client: &Client) -> LogSources {
    let status = store.status();
    let others = status.members.into_iter().filter(|(id, _)| *id != status.id);
    let others = others.map(|(id, member)| (id, LogSource::Remote { client: client.clone(), id, peer: member.peer }));
    others.chain([(status.id, LogSource::Local(sessions.clone()))]).collect()
}

impl LogSource {
    async fn read(&self, log_request: &LogRequest) -> Result<LogPart, TransportError> {
        match self {
            // A local read never spans a restart, so the start number is 0.
            Self::Local(sessions) => Ok(agent_logs::read(sessions, 0, log_request).await),
            Self::Remote { client, id, peer } => client.read_log(*id, peer, log_request).await,
        }
    }

    /// Returns all lines stored so far and the cursor after them. If the server stops responding,
    /// returns the lines read until then.
    async fn all(&self, node: &NodeId) -> (Cursor, Vec<OutputLine>) {
        let mut log_request = LogRequest { node: node.clone(), after: Cursor::default(), wait: Duration::ZERO };
        let mut all = Vec::new();
        loop {
            match self.read(&log_request).await {
                Ok(LogPart { lines, .. }) if lines.is_empty() => return (log_request.after, all),
                Ok(LogPart { upto, lines }) => {
                    log_request.after = upto;
                    all.extend(lines);
                }
                Err(error) => {
                    tracing::debug!(%error, "failed to read agent logs from a peer");
                    return (log_request.after, all);
                }
            }
        }
    }

    /// Sends new lines as they arrive, until the receiver is dropped.
    async fn follow(self, node: NodeId, after: Cursor, lines: mpsc::Sender<OutputLine>) {
        let mut log_request = LogRequest { node, after, wait: WAIT_MAX };
        loop {
            let Ok(part) = self.read(&log_request).await else {
                tokio::time::sleep(RETRY_DELAY).await;
                continue;
            };
            log_request.after = part.upto;
            for line in part.lines {
                if lines.send(line).await.is_err() {
                    return;
                }
            }
        }
    }
}

async fn feed(
    sources: impl Fn() -> LogSources,
    node: NodeId,
    follow: bool,
    reader: StreamSender<LogLine>,
) -> Result<(), Status> {
    let (cursors, backlog) = read_all_sources(sources(), &node).await;
    for line in backlog {
        reader.send(render(line)).await?;
    }
    if !follow {
        return Ok(());
    }
    let (sender, mut lines) = mpsc::channel(LINE_BUFFER_SIZE);
    let (mut followed, mut followers) = (BTreeMap::new(), JoinSet::new());
    let mut poll_interval = interval(SERVER_POLL_INTERVAL);
    loop {
        tokio::select! {
            line = lines.recv() => match line {
                Some(line) => reader.send(render(line)).await?,
                None => return Ok(()),
            },
            _ = poll_interval.tick() => for (id, source) in sources() {
                followed.entry(id).or_insert_with(|| {
                    let after = cursors.get(&id).copied().unwrap_or_default();
                    followers.spawn(source.follow(node.clone(), after, sender.clone()));
                });
            },
        }
    }
}

/// Returns each server's cursor and the lines from all servers, ordered by arrival time.
async fn read_all_sources(sources: LogSources, node: &NodeId) -> (BTreeMap<u64, Cursor>, Vec<OutputLine>) {
    let mut reads = JoinSet::new();
    for (id, source) in sources {
        let node = node.clone();
        reads.spawn(async move { (id, source.all(&node).await) });
    }
    let (mut cursors, mut all) = (BTreeMap::new(), Vec::new());
    while let Some(result) = reads.join_next().await {
        if let Ok((id, (upto, lines))) = result {
            cursors.insert(id, upto);
            all.extend(lines);
        }
    }
    // The sort is stable, so lines from one server with the same timestamp keep their order.
    all.sort_by_key(|line| line.at_ms);
    (cursors, all)
}

fn render(line: OutputLine) -> LogLine {
    LogLine { at: timestamp(line.at_ms), step: line.step, text: line.text }
}

#[cfg(test)]
mod tests;
