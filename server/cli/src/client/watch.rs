//! A client for the `Watch` RPC that reconnects and fails over between servers.

use std::collections::BTreeSet;
use std::time::Duration;

use muster_proto::admin::v1::{Kind, WatchRequest, WatchResponse, put::Item, watch_response::Change};
use tokio::time::timeout;
use tonic::{Code, Streaming};

use super::follow::{reopen, stream_failure};
use super::{RetryPolicy, Session};
use crate::exit::{Exit, Failure};

/// How long a watch waits for a message before it treats the server as unresponsive. Servers
/// normally send a `Synced` heartbeat every 2 s.
const HEARTBEAT_TIMEOUT: Duration = Duration::from_secs(15);

/// An update from a watch, to apply to a local copy of the fleet's resources. The watch handles
/// reconnects and relists internally.
#[derive(Clone, Debug, PartialEq)]
pub enum Update {
    /// The current value of the resource with this ID. It may be unchanged.
    Put(String, Box<Item>),
    /// A previously reported resource was deleted or no longer matches the filters.
    Removed(Kind, String),
    /// All changes so far have been delivered.
    Synced,
}

/// A resumable watch on the fleet's resources.
pub struct Watch {
    request: WatchRequest,
    stream: Option<Streaming<WatchResponse>>,
    /// URL of the server that this watch last connected to. Empty before the first connection.
    server: String,
    /// The resources that have been reported to the caller.
    known: BTreeSet<(Kind, String)>,
    /// Previously reported resources that the relist in progress has not returned yet. Any that
    /// remain when the relist ends are reported as removed.
    unlisted: BTreeSet<(Kind, String)>,
    /// Whether a `Synced` message from the server is waiting to be delivered to the caller. It is
    /// delivered after all removed resources have been reported.
    is_synced: bool,
}

impl Watch {
    /// Creates a watch for `kinds` with the filters in `request`. Does not connect yet.
    pub fn new(kinds: &[Kind], request: WatchRequest) -> Self {
        let request = WatchRequest { kinds: kinds.iter().map(|kind| (*kind).into()).collect(), ..request };
        let (known, unlisted) = Default::default();
        Self { request, stream: None, server: String::new(), known, unlisted, is_synced: false }
    }

    /// Returns the next update. If the stream breaks, resumes on any reachable server.
    ///
    /// # Errors
    /// Fails if the initial connection fails, the retries allowed by `retry_policy` are exhausted, or a
    /// server rejects the request.
    pub async fn next(&mut self, session: &Session, retry_policy: RetryPolicy) -> Result<Update, Failure> {
        match self.try_next(session).await {
            Err(failure) if failure.exit == Exit::Unreachable && !self.server.is_empty() => {
                self.avoid_last_server(session);
                reopen(retry_policy, async || self.try_next(session).await).await
            }
            next => next,
        }
    }

    /// Makes `session` try other servers before the one that this watch last connected to.
    pub fn avoid_last_server(&self, session: &Session) {
        session.avoid(&self.server);
    }

    /// Returns the next update without retrying. After an error, the next call reopens the stream.
    pub async fn try_next(&mut self, session: &Session) -> Result<Update, Failure> {
        loop {
            if self.is_synced {
                let removed_id = self.unlisted.pop_first();
                self.is_synced = removed_id.is_some();
                return Ok(removed_id.map_or(Update::Synced, |(kind, id)| Update::Removed(kind, id)));
            }
            match self.receive(session).await?.change {
                Some(Change::Reset(_)) => {
                    self.request.revision.clear();
                    self.unlisted.append(&mut self.known);
                }
                Some(Change::Put(put)) => {
                    let key = (put.kind(), put.id.clone());
                    let Some(item) = put.item else { continue };
                    self.unlisted.remove(&key);
                    self.known.insert(key);
                    return Ok(Update::Put(put.id, Box::new(item)));
                }
                Some(Change::Removed(removed)) => {
                    if let Some((kind, id)) = self.known.take(&(removed.kind(), removed.id)) {
                        return Ok(Update::Removed(kind, id));
                    }
                }
                Some(Change::Synced(synced)) => (self.request.revision, self.is_synced) = (synced.revision, true),
                // An unknown message type from a newer server.
                None => {}
            }
        }
    }

    async fn receive(&mut self, session: &Session) -> Result<WatchResponse, Failure> {
        let mut stream = match self.stream.take() {
            Some(stream) => stream,
            None => {
                let opening = session.call(async |client| client.fleet().watch(self.request.clone()).await);
                let stream = Box::pin(opening).await?;
                self.server = session.server();
                stream
            }
        };
        let why = match timeout(HEARTBEAT_TIMEOUT, stream.message()).await {
            Ok(Ok(Some(message))) => {
                self.stream = Some(stream);
                return Ok(message);
            }
            Ok(Err(status)) if status.code() != Code::ResourceExhausted => return Err(stream_failure(&status)),
            Ok(Err(_)) => "closed the watch because the client read too slowly",
            Ok(Ok(None)) => "closed the watch",
            Err(_) => "stopped responding",
        };
        Err(Failure::new(Exit::Unreachable, format!("{} {why}", self.server)))
    }
}
