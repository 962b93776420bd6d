//! The `Watch` RPC, which streams the fleet's current state and then its changes. See
//! `docs/reference/api.md`.
//!
//! A watch detects changes in two ways. It reads the state store's journal of recent changes. It
//! also polls objects that can change without a journal entry, such as tokens that expire.
//!
//! Updates are not queued per client. Each object is read just before it is sent.

mod scope;

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use muster_proto::admin::v1::{Kind, Put, Removed, Reset, Synced, WatchRequest, WatchResponse, watch_response::Change};
use muster_state::configuration::Digests;
use tokio::{
    sync::watch,
    time::{Instant, sleep, timeout},
};
use tonic::{Request, Status};

use super::{
    RpcResult,
    call::{read_request, role},
    confine,
    stream::{self, ResponseStream, StreamSender},
};
use crate::servers::raft_group;
use crate::{
    context::{OperationError, Server},
    store::{Revision, full_scan_interval},
};
use scope::{Group, Scope};

/// The minimum interval between a watch's checks for changes, so that it wakes at most 10 times per
/// second.
const ROUND_INTERVAL_MIN: Duration = Duration::from_millis(100);
/// The maximum interval between a watch's checks for changed objects and Raft status. Polling is
/// needed because no log entry is written when a token expires or a server becomes unreachable.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// How long a watch waits for a Raft quorum to confirm that this server's state is current. After
/// that, the watch reports the state as stale. A leader failover takes about 1 s.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(3);
/// The interval at which an idle watch resends the `Synced` message as a heartbeat.
const HEARTBEAT: Duration = Duration::from_secs(2);
/// Controls how long a watch pauses between scans of one object kind. The pause is the last scan's
/// duration multiplied by this factor, which limits scanning to about 5% of a core.
const SCAN_PAUSE_FACTOR: u32 = 20;
/// The maximum time that a watch waits before rescanning the objects of one kind, such as tokens.
const SCAN_PAUSE_MAX: Duration = Duration::from_secs(5);
/// The maximum number of removed objects that a watch remembers, so that it does not report a
/// removal twice. This many entries take a few MiB.
const REMOVED_MAX: usize = 50_000;

pub(crate) fn start(server: &Server, request: Request<WatchRequest>) -> RpcResult<ResponseStream<WatchResponse>> {
    let (role, within) = (role(server, &request), confine::scope(server, &request)?);
    let watch_request = read_request(request)?;
    let revision = Revision::parse(&watch_request.revision);
    if revision.is_none() && !watch_request.revision.is_empty() {
        return Err(OperationError::invalid("revision", "is not a valid watch revision").into());
    }
    let scope = Scope::parse(server, watch_request, role, within)?;
    Ok(stream::start(&server.stopping, move |reader| feed(scope, revision, reader)))
}

async fn feed(scope: Scope, revision: Option<Revision>, reader: StreamSender<WatchResponse>) -> Result<(), Status> {
    let server = scope.server.clone();
    // A resumed watch reports the ID of everything that was removed, whichever cluster it belonged to.
    let revision = revision.filter(|_| !scope.is_limited());
    if revision.is_some() && server.store.journal().since(revision).1.is_none() {
        // The revision may come from a server that is ahead of this one, so try to catch up.
        // Without a quorum, the full list is sent again.
        let _ = server.store.confirm().await;
        sleep(ROUND_INTERVAL_MIN).await;
    }
    let shows_servers = scope.kinds.iter().any(|kind| matches!(kind, Kind::Server | Kind::Status | Kind::Verdict));
    let group_status = async || match timeout(QUORUM_TIMEOUT, raft_group::best_effort_status(&server)).await {
        Ok((seen, confirmed)) => (seen, confirmed.is_err()),
        Err(_) => (server.store.status(), true),
    };
    let group = watch::Sender::new(if shows_servers { group_status().await } else { (server.store.status(), false) });
    let known_absent = revision.map(|_| BTreeSet::new());
    let feed = Feed {
        scope,
        reader,
        revision,
        sent: BTreeMap::new(),
        known_absent,
        next_scan: BTreeMap::new(),
        synced: None,
        pause: Duration::ZERO,
    };
    // Poll concurrently with the rounds, so that an unresponsive leader does not delay them.
    let poll_group = async {
        loop {
            sleep(POLL_INTERVAL).await;
            group.send_replace(group_status().await);
        }
    };
    tokio::select! {
        ended = feed.run(&group) => ended,
        never = poll_group, if shows_servers => never,
    }
}

/// The state of one watch, including what its client has been sent.
struct Feed {
    scope: Scope,
    reader: StreamSender<WatchResponse>,
    /// The latest state revision that the watch client has received, or `None` if it has received
    /// none.
    revision: Option<Revision>,
    /// For each object, a digest of the version last sent to the client. Storing the objects
    /// themselves would take 30 MiB for 10,000 nodes.
    sent: BTreeMap<(Kind, String), [u8; 32]>,
    /// The objects already reported to the client as removed, so that no removal is sent twice.
    /// Tracked only when the client has resumed an earlier watch.
    known_absent: Option<BTreeSet<(Kind, String)>>,
    /// For each object kind, the earliest time at which the watch may scan it for changes again.
    next_scan: BTreeMap<Kind, Instant>,
    /// When the `Synced` message was last sent to the client, or `None` if a change has been sent
    /// since.
    synced: Option<Instant>,
    /// The time between the last round and the next. It grows with the clusters that the round has rendered.
    pause: Duration,
}

impl Feed {
    async fn run(mut self, group: &watch::Sender<Group>) -> Result<(), Status> {
        loop {
            let store = &self.scope.server.store;
            let mut changes = match self.scope.only_cluster() {
                Some(cluster) => store.watch_cluster(cluster),
                None => store.watch(|_| true),
            };
            // Sleep after subscribing, so that an entry which the subscription missed has time to
            // reach the journal.
            if !self.next_scan.is_empty() {
                sleep(self.pause.max(ROUND_INTERVAL_MIN)).await;
            }
            let group = group.borrow().clone();
            self.round(&group).await?;
            let Ok(()) = changes.changed_or_elapsed(POLL_INTERVAL).await else { return Ok(()) };
        }
    }

    async fn round(&mut self, group: &Group) -> Result<(), Status> {
        // Read the revision first, so that the state is at least as new as the revision.
        let (revision, entries) = self.scope.server.store.journal().since(self.revision);
        let is_reset = entries.is_none();
        if is_reset {
            (self.sent, self.known_absent, self.next_scan) = Default::default();
            self.send(Change::Reset(Reset { too_old: self.revision.is_some() })).await?;
        }
        let (mut named, mut digests) = (BTreeSet::new(), Digests::default());
        for changes in entries.unwrap_or_default() {
            named.extend(changes.iter().flat_map(|change| self.scope.affected_by(change)));
        }
        let clusters = named.iter().filter(|(kind, _)| *kind == Kind::Cluster);
        let largest =
            self.scope.server.store.read(|state| clusters.map(|(_, id)| state.node_count(&id.as_str().into())).max());
        self.pause = full_scan_interval(largest.unwrap_or(0));
        for key in &named {
            Box::pin(self.sync_object(key.clone(), group, &mut digests)).await?;
        }
        for kind in self.scope.kinds.clone() {
            let started = Instant::now();
            if self.next_scan.get(&kind).is_none_or(|until| *until <= started) {
                let keys = self.scope.ids(kind, group, is_reset).into_iter().map(|id| (kind, id));
                for key in keys.filter(|key| !named.contains(key)) {
                    Box::pin(self.sync_object(key, group, &mut digests)).await?;
                }
                // The first scan sends everything, so its duration depends on the client and is
                // ignored.
                let took = if self.next_scan.contains_key(&kind) { started.elapsed() } else { Duration::ZERO };
                self.next_scan.insert(kind, Instant::now() + (took * SCAN_PAUSE_FACTOR).min(SCAN_PAUSE_MAX));
            }
        }
        self.revision = Some(revision);
        if self.synced.is_none_or(|at| at.elapsed() >= HEARTBEAT) {
            let stale = self.scope.server.store.unconfirmed_for().is_some();
            self.send(Change::Synced(Synced { revision: revision.to_string(), stale })).await?;
            self.synced = Some(Instant::now());
        }
        Ok(())
    }

    /// Sends the update or removal of one object, unless the client is already up to date.
    async fn sync_object(&mut self, key: (Kind, String), group: &Group, digests: &mut Digests) -> Result<(), Status> {
        // Yield periodically: 10,000 checks that send nothing must not block the thread.
        tokio::task::coop::consume_budget().await;
        let (kind, id) = (key.0.into(), key.1.clone());
        if let Some(item) = self.scope.view(key.0, &id, group, digests).await {
            let digest = scope::digest(&item);
            if self.sent.insert(key, digest) != Some(digest) {
                self.send(Change::Put(Put { kind, id, item: Some(item) })).await?;
            }
            return Ok(());
        }
        let was_sent = self.sent.remove(&key).is_some();
        let may_have = self.known_absent.as_mut().is_some_and(|known_absent| {
            if known_absent.len() >= REMOVED_MAX {
                known_absent.clear();
            }
            known_absent.insert(key)
        });
        if was_sent || may_have { self.send(Change::Removed(Removed { kind, id })).await } else { Ok(()) }
    }

    async fn send(&mut self, change: Change) -> Result<(), Status> {
        self.synced = None;
        self.reader.send_or_cut_off(WatchResponse { change: Some(change) }).await
    }
}
