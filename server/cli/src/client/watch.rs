//! The `Watch` call, followed over broken connections and from one server to the next.

use std::collections::BTreeSet;
use std::time::Duration;

use muster_proto::admin::v1::{Kind, WatchRequest, WatchResponse, put::Item, watch_response::Change};
use tokio::time::timeout;
use tonic::{Code, Streaming};

use super::follow::{broken, reopen};
use super::{Patience, Session};
use crate::exit::{Exit, Failure};

/// A server sends `Synced` every two seconds, but may wait for a majority before the first. One
/// that sends nothing for this long is stuck.
const HEARTBEAT_WITHIN: Duration = Duration::from_secs(15);

/// An update to a copy of the fleet's records. Reconnects and new lists are hidden from the caller.
#[derive(Clone, Debug, PartialEq)]
pub enum Update {
    /// The current value of the thing with this id. It may be unchanged.
    Put(String, Box<Item>),
    /// A thing that was put is gone, or no longer asked for.
    Removed(Kind, String),
    /// That was all for now.
    Synced,
}

/// One watch, and how far it has come.
pub struct Watch {
    request: WatchRequest,
    stream: Option<Streaming<WatchResponse>>,
    /// The server that was watched last; empty before the first.
    server: String,
    /// What the caller has.
    known: BTreeSet<(Kind, String)>,
    /// The things that were known before a new list began, and have not appeared in it yet.
    unlisted: BTreeSet<(Kind, String)>,
    /// `Synced` has come, and is passed on after the removal of what is `unlisted`.
    is_synced: bool,
}

impl Watch {
    /// Of these kinds, with the filters of `request`. Nothing is called yet.
    pub fn new(kinds: &[Kind], request: WatchRequest) -> Self {
        let request = WatchRequest { kinds: kinds.iter().map(|kind| (*kind).into()).collect(), ..request };
        let (known, unlisted) = Default::default();
        Self { request, stream: None, server: String::new(), known, unlisted, is_synced: false }
    }

    /// The next update. After a break it goes on at whichever server answers.
    ///
    /// # Errors
    /// If the first opening fails, later ones fail too often, or a server refuses.
    pub async fn next(&mut self, session: &Session, patience: Patience) -> Result<Update, Failure> {
        match self.try_next(session).await {
            Err(failure) if failure.exit == Exit::Unreachable && !self.server.is_empty() => {
                self.avoid_last_server(session);
                reopen(patience, async || self.try_next(session).await).await
            }
            next => next,
        }
    }

    /// Makes the session try the server whose stream broke last of all.
    pub(crate) fn avoid_last_server(&self, session: &Session) {
        session.avoid(&self.server);
    }

    /// The next update, or why the stream broke. The next call opens it again.
    pub(crate) async fn try_next(&mut self, session: &Session) -> Result<Update, Failure> {
        loop {
            if self.is_synced {
                let gone = self.unlisted.pop_first();
                self.is_synced = gone.is_some();
                return Ok(gone.map_or(Update::Synced, |(kind, id)| Update::Removed(kind, id)));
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
                // A message of a newer server.
                None => {}
            }
        }
    }

    async fn receive(&mut self, session: &Session) -> Result<WatchResponse, Failure> {
        let mut stream = match self.stream.take() {
            Some(stream) => stream,
            None => {
                let opening = session.call(async |mut client| client.watch(self.request.clone()).await);
                let stream = Box::pin(opening).await?;
                self.server = session.server();
                stream
            }
        };
        let why = match timeout(HEARTBEAT_WITHIN, stream.message()).await {
            Ok(Ok(Some(message))) => {
                self.stream = Some(stream);
                return Ok(message);
            }
            Ok(Err(status)) if status.code() != Code::ResourceExhausted => return Err(broken(&status)),
            Ok(Err(_)) => "has cut off this reader, which was too slow",
            Ok(Ok(None)) => "has ended the watch",
            Err(_) => "does not answer any more",
        };
        Err(Failure::new(Exit::Unreachable, format!("{} {why}", self.server)))
    }
}
