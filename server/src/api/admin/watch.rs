//! `Watch`: the fleet as it is, then what changes in it. `docs/watch.md` has the contract.
//!
//! A watch works in rounds. Each round looks at what the journal names, which is how nodes are
//! followed and how removals are known after a break. What is shown of the other kinds also changes
//! with time, or with other records. So those are looked at as a whole, and sent where they differ
//! from what was sent last. Nothing queues up for a reader: a thing is rendered when its turn
//! comes.

mod scope;

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use muster_proto::admin::v1::{Kind, Put, Removed, Reset, Synced, WatchRequest, WatchResponse, watch_response::Change};
use tokio::{
    sync::watch,
    time::{Instant, sleep, timeout},
};
use tonic::Request;

use super::{
    RpcResult,
    call::{reading, role},
    stream::{self, Gone, Reader, Streamed},
};
use crate::{
    api::status::of_operation,
    ledger::Revision,
    operations::{OperationError, Server, group},
};
use scope::{Group, Scope};

/// Shortest time between two rounds: a thousand changes a second wake a watch ten times.
const PACE: Duration = Duration::from_millis(100);
/// The longest time between two rounds, and between two checks of the group of servers. No log
/// entry says that a token has expired or that a server is silent.
const TICK: Duration = Duration::from_millis(500);
/// A group that takes longer to confirm the state is shown as without a majority. A fail-over takes
/// about a second.
const MAJORITY_WITHIN: Duration = Duration::from_secs(3);
/// `Synced` is sent again after so long without one.
const HEARTBEAT: Duration = Duration::from_secs(2);
/// After a scan of a whole kind, the next one waits this many times as long as the scan took. So a
/// long list takes a twentieth of a core, and a short one is followed without delay.
const REST_FACTOR: u32 = 20;
/// The longest of those rests.
const REST_MAX: Duration = Duration::from_secs(5);
/// The most removed things that a watch remembers, so as not to report them twice; a few MiB.
const GONE_MAX: usize = 50_000;

pub(super) fn start(server: &Server, request: Request<WatchRequest>) -> RpcResult<Streamed<WatchResponse>> {
    let (role, asked) = (role(server, &request), reading(request)?);
    let revision = Revision::parse(&asked.revision);
    if revision.is_none() && !asked.revision.is_empty() {
        return Err(of_operation(OperationError::invalid("revision", "is none that a watch has sent")));
    }
    let scope = Scope::parse(server, asked, role).map_err(of_operation)?;
    Ok(stream::start(&server.stopping, move |reader| feed(scope, revision, reader)))
}

async fn feed(scope: Scope, revision: Option<Revision>, reader: Reader<WatchResponse>) -> Result<(), Gone> {
    let server = scope.server.clone();
    if revision.is_some() && server.ledger.journal().since(revision).1.is_none() {
        // The server that sent it may be ahead of this one. Without a majority the list comes anew.
        let _ = server.ledger.confirm().await;
        sleep(PACE).await;
    }
    let shows_servers = scope.kinds.contains(&Kind::Server) || scope.kinds.contains(&Kind::Status);
    let look = async || match timeout(MAJORITY_WITHIN, group::look(&server)).await {
        Ok((seen, confirmed)) => (seen, confirmed.is_err()),
        Err(_) => (server.ledger.status(), true),
    };
    let group = watch::Sender::new(if shows_servers { look().await } else { (server.ledger.status(), false) });
    let gone = revision.map(|_| BTreeSet::new());
    let feed = Feed { scope, reader, revision, sent: BTreeMap::new(), gone, rests: BTreeMap::new(), synced: None };
    // Beside the rounds: a leader that does not answer must not hold them up.
    let looking = async {
        loop {
            sleep(TICK).await;
            group.send_replace(look().await);
        }
    };
    tokio::select! {
        ended = feed.run(&group) => ended,
        never = looking, if shows_servers => never,
    }
}

/// What one reader was sent.
struct Feed {
    scope: Scope,
    reader: Reader<WatchResponse>,
    /// The reader has all that the journal names up to here.
    revision: Option<Revision>,
    /// A digest of what was sent last of each thing: ten thousand nodes themselves would be 30 MiB.
    sent: BTreeMap<(Kind, String), [u8; 32]>,
    /// Only after a break, when the reader may have things that this watch never sent: those that
    /// it is known not to have.
    gone: Option<BTreeSet<(Kind, String)>>,
    /// Until when each kind rests.
    rests: BTreeMap<Kind, Instant>,
    /// When `Synced` was sent, if nothing was sent since.
    synced: Option<Instant>,
}

impl Feed {
    async fn run(mut self, group: &watch::Sender<Group>) -> Result<(), Gone> {
        loop {
            let mut changes = self.scope.server.ledger.watch(|_| true);
            // After the watch has begun: an entry that it misses has this time to reach the
            // journal.
            if !self.rests.is_empty() {
                sleep(PACE).await;
            }
            let group = group.borrow().clone();
            self.round(&group).await?;
            if let Ok(Err(_stopped)) = timeout(TICK, changes.changed()).await {
                return Ok(());
            }
        }
    }

    async fn round(&mut self, group: &Group) -> Result<(), Gone> {
        // Before any look at the state, which holds at least that much.
        let (revision, entries) = self.scope.server.ledger.journal().since(self.revision);
        let is_reset = entries.is_none();
        if is_reset {
            (self.sent, self.gone, self.rests) = Default::default();
            self.send(Change::Reset(Reset { too_old: self.revision.is_some() })).await?;
        }
        let mut named = BTreeSet::new();
        for changes in entries.unwrap_or_default() {
            named.extend(changes.iter().flat_map(|change| self.scope.named_by(change)));
        }
        for key in named {
            self.look_at(key, group).await?;
        }
        for kind in self.scope.kinds.clone() {
            let began = Instant::now();
            if self.rests.get(&kind).is_none_or(|until| *until <= began) {
                for id in self.scope.ids(kind, group, is_reset) {
                    self.look_at((kind, id), group).await?;
                }
                // The first look sends everything, and takes as long as the reader does.
                let took = if self.rests.contains_key(&kind) { began.elapsed() } else { Duration::ZERO };
                self.rests.insert(kind, Instant::now() + (took * REST_FACTOR).min(REST_MAX));
            }
        }
        self.revision = Some(revision);
        if self.synced.is_none_or(|at| at.elapsed() >= HEARTBEAT) {
            let stale = self.scope.server.ledger.unconfirmed_for().is_some();
            self.send(Change::Synced(Synced { revision: revision.to_string(), stale })).await?;
            self.synced = Some(Instant::now());
        }
        Ok(())
    }

    /// Tells the reader of one thing, unless it has that already.
    async fn look_at(&mut self, key: (Kind, String), group: &Group) -> Result<(), Gone> {
        // Yield now and then: ten thousand checks that send nothing must not block the thread.
        tokio::task::coop::consume_budget().await;
        let (kind, id) = (key.0.into(), key.1.clone());
        if let Some(item) = self.scope.view(key.0, &id, group) {
            let digest = scope::digest(&item);
            if self.sent.insert(key, digest) != Some(digest) {
                self.send(Change::Put(Put { kind, id, item: Some(item) })).await?;
            }
            return Ok(());
        }
        let was_sent = self.sent.remove(&key).is_some();
        let may_have = self.gone.as_mut().is_some_and(|gone| {
            if gone.len() >= GONE_MAX {
                gone.clear();
            }
            gone.insert(key)
        });
        if was_sent || may_have { self.send(Change::Removed(Removed { kind, id })).await } else { Ok(()) }
    }

    async fn send(&mut self, change: Change) -> Result<(), Gone> {
        self.synced = None;
        self.reader.send_or_cut_off(WatchResponse { change: Some(change) }).await
    }
}
