//! A cache of the fleet's records, shared by all open pages and kept up to date by one watch and
//! one event stream.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Bound;
use std::rc::Rc;
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard};
use std::time::{Duration, Instant};

use jiff::{SignedDuration, Timestamp};
use muster_cli::client::{Update, Watch};
use muster_cli::exit::{Exit, Failure};
use muster_cli::verdict::{Kind as ProblemKind, Outage, Verdict, printable};
use muster_proto::admin::v1::{
    Cluster, ClusterLock, Event, GetStatusRequest, Kind, ListEventsRequest, Node, Operation, Status, Token, UserRole,
    WatchRequest, put::Item, token::State as TokenState,
};
use muster_proto::enrolment::v1::Phase;
use tokio::sync::{Notify, watch};
use tokio::time::{sleep, timeout};

use super::Fleet;
use super::actions::to_single_line;
use super::auth::Role;
use super::pages::SentTileSets;

/// The resource kinds that the cache watches. Muster servers are not watched separately, because
/// the fleet status lists them.
const KINDS: [Kind; 6] = [Kind::Node, Kind::Cluster, Kind::Token, Kind::Lock, Kind::Status, Kind::Verdict];
/// Delay between attempts to reach the Muster servers.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// Delay before failing over to the next server.
const FAILOVER_DELAY: Duration = Duration::from_millis(200);
/// Timeout for the `GetStatus` call that refreshes the list of server addresses.
const STATUS_TIMEOUT: Duration = Duration::from_secs(3);
/// Time without a response after which the dashboard reports that the Muster servers are
/// unreachable. It allows for one failover from a hung server.
const SILENT_AFTER: SignedDuration = SignedDuration::from_secs(28);
/// Number of most recent events that are kept.
const MAX_EVENTS: usize = 500;
/// Maximum age of the events that are fetched when the dashboard starts.
const EVENTS_SINCE: Duration = Duration::from_secs(24 * 3600);
/// How long a page request waits for the cache's initial sync before the page is rendered anyway.
const INITIAL_SYNC_TIMEOUT: Duration = Duration::from_secs(3);
/// How long to wait, after a machine is approved, for the cache to reflect the approval.
const APPROVAL_SYNC_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a page waits for the list of operations before it shows the previous one.
const OPERATIONS_TIMEOUT: Duration = Duration::from_secs(2);

/// A cache of the fleet's resources, shared by all dashboard pages. Notifies subscribers of
/// changes. Cheap to clone.
#[derive(Clone, Default)]
pub struct FleetCache {
    records: Arc<RwLock<Records>>,
    changed: watch::Sender<u64>,
    /// Signalled when a page needs a newer list of operations.
    operations_wanted: Arc<Notify>,
    /// The sets of machine tiles recently sent to open pages, kept so that a refresh sends only new
    /// tiles.
    pub(super) sent: SentTileSets,
}

/// Cached copies of the fleet's nodes, clusters, locks, tokens, events and status.
#[derive(Default)]
pub(super) struct Records {
    /// Boxed, because a node takes kilobytes, and sorted insertion leaves half of the map's slots empty.
    pub(super) nodes: BTreeMap<String, Box<Node>>,
    pub(super) clusters: BTreeMap<String, Cluster>,
    pub(super) locks: BTreeMap<String, ClusterLock>,
    pub(super) tokens: BTreeMap<String, Token>,
    /// The most recent events, oldest first.
    pub(super) events: VecDeque<Event>,
    pub(super) status: Status,
    /// The operations, oldest first. See [`FleetCache::sync_operations`].
    pub(super) operations: Vec<Operation>,
    /// When the last attempt to list the operations began, and its result.
    pub(super) operations_listed: Option<(Instant, Result<(), Failure>)>,
    /// The simulation's status. Set only for `muster demo`.
    pub(super) demo: Option<super::demo::Demo>,
    /// The time when data was last received, and the last error. Set only while no server responds.
    pub(super) silent: Option<(Timestamp, String)>,
    /// Whether the servers are reachable but reject this user.
    is_refused: bool,
    /// When the watch last delivered a `Synced` message, which indicates that the cache has caught
    /// up with the server.
    answered: Option<Timestamp>,
    /// The last time at which the cache was in sync with a server that had Raft quorum.
    pub(super) confirmed: Option<Timestamp>,
    /// The last verdict that a server sent.
    last_verdict: Option<Verdict>,
}

impl FleetCache {
    /// Locks the records for reading. Do not hold the guard across an `.await`.
    pub(super) fn read_records(&self) -> RwLockReadGuard<'_, Records> {
        self.records.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Subscribes to a counter that is incremented on every change to the records.
    pub(super) fn watch(&self) -> watch::Receiver<u64> {
        self.changed.subscribe()
    }

    pub(super) fn change(&self, change: impl FnOnce(&mut Records)) {
        change(&mut self.records.write().unwrap_or_else(PoisonError::into_inner));
        self.changed.send_modify(|version| *version += 1);
    }

    /// Waits until the cache has synced once or the servers are found to be unreachable. Gives up
    /// after `INITIAL_SYNC_TIMEOUT`.
    pub(super) async fn first(&self) {
        self.wait_until(INITIAL_SYNC_TIMEOUT, |records| records.silent.is_some() || records.answered.is_some()).await;
    }

    /// Waits until the cache reflects the approval of the machines in `ids`, or
    /// `APPROVAL_SYNC_TIMEOUT` elapses. `refused` is the number of approvals that the server
    /// rejected, so that many machines may remain pending.
    pub(super) async fn wait_for_approvals(&self, ids: &[String], refused: usize) {
        let is_reflected = |records: &Records| {
            let nodes = ids.iter().filter_map(|id| records.node(id));
            // The verdict arrives after the nodes.
            let problems = records.last_verdict.iter().flat_map(|verdict| &verdict.problems);
            let listed: BTreeSet<&String> =
                problems.filter(|it| it.kind() == ProblemKind::Approval).flat_map(|it| &it.nodes).collect();
            nodes.filter(|node| node.phase() == Phase::PendingApproval || listed.contains(&node.id)).count() <= refused
        };
        self.wait_until(APPROVAL_SYNC_TIMEOUT, is_reflected).await;
    }

    /// Updates the operations unless they were listed within `age_max`. The watch does not cover them,
    /// so they are listed only while a page shows them, and once for all such pages.
    pub(super) async fn sync_operations(&self, age_max: Duration) {
        let asked = Instant::now();
        let is_fresh = |records: &Records| {
            records.silent.is_some() || records.operations_listed.as_ref().is_some_and(|(at, _)| *at + age_max >= asked)
        };
        if !is_fresh(&self.read_records()) {
            self.operations_wanted.notify_one();
            self.wait_until(OPERATIONS_TIMEOUT, is_fresh).await;
        }
    }

    async fn wait_until(&self, limit: Duration, condition: impl Fn(&Records) -> bool) {
        let mut changed = self.watch();
        let wait = async { while !condition(&self.read_records()) && changed.changed().await.is_ok() {} };
        // After the timeout the page is shown anyway, and is updated later.
        let _ = timeout(limit, wait).await;
    }

    fn mark_unreachable(&self, failure: Failure) {
        let Failure { message, exit, .. } = to_single_line(failure);
        self.change(|records| {
            let before = records.silent.take().map(|(since, _)| since);
            records.silent = Some((records.answered.or(before).unwrap_or_else(now), message));
            records.is_refused = exit == Exit::NotAllowed;
        });
    }
}

/// Returns the current time, for displaying ages.
#[expect(clippy::disallowed_methods, reason = "only used to display ages")]
pub(super) fn now() -> Timestamp {
    Timestamp::now()
}

/// Keeps `fleet_cache` up to date until the future is dropped.
pub async fn follow(fleet: Rc<Fleet>, fleet_cache: FleetCache) {
    let mut watch = Watch::new(&KINDS, WatchRequest::default());
    let records = async {
        loop {
            if let Err(failure) = follow_records(&fleet, &fleet_cache, &mut watch).await {
                fleet_cache.mark_unreachable(failure);
                sleep(RETRY_DELAY).await;
            }
            sleep(FAILOVER_DELAY).await;
        }
    };
    let events = async {
        loop {
            // Errors are ignored here because the records watch already reports connectivity.
            let _ = follow_events(&fleet, &fleet_cache).await;
            sleep(RETRY_DELAY).await;
        }
    };
    tokio::join!(records, events, Box::pin(follow_operations(&fleet, &fleet_cache)), detect_unreachable(&fleet_cache));
}

/// Lists the operations whenever a page asks for them. Runs forever.
async fn follow_operations(fleet: &Fleet, fleet_cache: &FleetCache) {
    let mut kept = None;
    loop {
        fleet_cache.operations_wanted.notified().await;
        let began = Instant::now();
        let list = async {
            let session = kept.take().map_or_else(|| fleet.open(), Ok)?;
            let all = muster_cli::operation::list("", &session).await?;
            kept = Some(session);
            Ok(all)
        };
        let listed = list.await.map_err(to_single_line);
        fleet_cache.change(|records| {
            let result = listed.map(|all| records.operations = all);
            records.operations_listed = Some((began, result));
        });
    }
}

/// Marks the servers as unreachable whenever none of them has responded for `SILENT_AFTER`. Runs
/// forever.
async fn detect_unreachable(fleet_cache: &FleetCache) {
    loop {
        sleep(RETRY_DELAY).await;
        let is_late = |at: Timestamp| now().duration_since(at) > SILENT_AFTER;
        if Some(fleet_cache.read_records()).is_some_and(|it| it.silent.is_none() && it.answered.is_some_and(is_late)) {
            fleet_cache.mark_unreachable(Failure::new(Exit::Unreachable, "no response from any server"));
        }
    }
}

/// Updates the cache from a watch on one server. Returns `Ok` if the caller should fail over to
/// another server without reporting an outage.
async fn follow_records(fleet: &Fleet, fleet_cache: &FleetCache, watch: &mut Watch) -> Result<(), Failure> {
    let session = fleet.open()?;
    // Try the previous server last, since it may be hung.
    watch.avoid_last_server(&session);
    let (mut learned, mut has_responded) = (None, false);
    loop {
        let update = match watch.try_next(&session).await {
            Err(failure) if has_responded && failure.exit == Exit::Unreachable => return Ok(()),
            update => update?,
        };
        let is_synced = update == Update::Synced;
        has_responded |= is_synced;
        fleet_cache.change(|records| records.update(update));
        let group = is_synced.then(|| fleet_cache.read_records().membership_summary());
        if is_synced && group != learned {
            // The voters' addresses come in response headers, and the watch's headers may be
            // outdated.
            let confirmed = fleet_cache.read_records().status.stale;
            let request = GetStatusRequest { confirmed, ..GetStatusRequest::default() };
            let asking = session.call(async |client| client.fleet().get_status(request.clone()).await);
            match timeout(STATUS_TIMEOUT, Box::pin(asking)).await {
                // The watched server is partitioned, and another server has quorum.
                Ok(Ok(_)) if confirmed => return Ok(()),
                Ok(Ok(_)) => {
                    fleet.learn(&session);
                    learned = group;
                }
                Ok(Err(_)) | Err(_) => {}
            }
        }
    }
}

async fn follow_events(fleet: &Fleet, fleet_cache: &FleetCache) -> Result<(), Failure> {
    let session = fleet.open()?;
    let after = fleet_cache.read_records().events.back().map_or(0, |event| event.sequence);
    let since = now().as_second().saturating_sub(i64::try_from(EVENTS_SINCE.as_secs()).unwrap_or(0));
    let since = (after == 0).then_some(muster_proto::Timestamp { seconds: since, nanos: 0 });
    let request = ListEventsRequest { after, since, ..ListEventsRequest::default() };
    let mut stream = session.call(async |client| client.fleet().watch_events(request.clone()).await).await?;
    while let Some(event) = stream.message().await.map_err(|status| Failure::from_status(&status))? {
        fleet_cache.change(|records| records.take(event));
    }
    Ok(())
}

impl Records {
    /// Returns the node with exactly this ID.
    pub(super) fn node(&self, id: &str) -> Option<&Node> {
        self.nodes.get(id).map(AsRef::as_ref)
    }

    /// Returns all nodes, in the order of their IDs.
    pub(super) fn machines(&self) -> impl Iterator<Item = &Node> + Clone {
        self.nodes.values().map(AsRef::as_ref)
    }

    /// Returns the cluster with this name.
    pub(super) fn cluster(&self, name: &str) -> Option<&Cluster> {
        self.clusters.values().find(|cluster| muster_cli::show::cluster_name(cluster) == name)
    }

    /// Returns the only node of `cluster` that has this name or ID. An empty `cluster` means any.
    pub(super) fn node_named(&self, cluster: &str, name: &str) -> Option<&Node> {
        let has_name = |node: &&Node| !name.is_empty() && (node.name == name || node.id == name);
        let mut found = self.machines().filter(has_name).filter(|node| cluster.is_empty() || node.cluster == cluster);
        found.next().filter(|_| found.next().is_none())
    }

    /// Checks whether the user is limited to some clusters.
    pub(super) fn is_limited(&self) -> bool {
        !self.status.user_clusters.is_empty()
    }

    /// Returns the machine whose ID equals `start`, or the only one whose ID has that prefix.
    pub(super) fn machine(&self, start: &str) -> Option<&Node> {
        let from = (Bound::Included(start), Bound::Unbounded);
        let mut all = self
            .nodes
            .range::<str, _>(from)
            .take_while(|(id, _)| id.starts_with(start))
            .map(|(id, node)| (id, &**node));
        all.next().filter(|(id, _)| *id == start || all.next().is_none()).map(|(_, node)| node)
    }

    /// Checks whether the cached data may be stale because the servers are unreachable or have no
    /// quorum.
    pub(super) fn is_stale(&self) -> bool {
        self.silent.is_some() || self.status.stale
    }

    /// Returns the events of a machine, newest first.
    pub(super) fn events_of(&self, node: &Node) -> impl Iterator<Item = &Event> {
        self.events.iter().rev().filter(|event| event.node_id == node.id)
    }

    /// Returns the tokens that can still be used.
    pub(super) fn live_tokens(&self) -> Vec<&Token> {
        let is_over = |token: &&Token| {
            matches!(token.state(), TokenState::Spent | TokenState::Expired | TokenState::Revoked | TokenState::Deleted)
        };
        let mut live: Vec<&Token> = self.tokens.values().filter(|token| !is_over(token)).collect();
        // Sort bootstrap tokens (`uses == 0`) last, because there is one for every joining node.
        live.sort_by_key(|token| token.uses == 0);
        live
    }

    /// Returns the fleet status's `stale` flag and each server's role and URLs. Callers compare
    /// successive results to detect membership changes.
    fn membership_summary(&self) -> (bool, Vec<(String, Vec<String>)>) {
        let servers = self.status.servers.iter().map(|server| (server.role.clone(), server.user_urls.clone()));
        (self.status.stale, servers.collect())
    }

    /// Returns the servers' verdict, or the outage that makes it unreliable.
    pub(super) fn verdict(&self) -> Verdict {
        let loading = || Verdict { sentence: "Loading …".to_owned(), ..Verdict::default() };
        let last = self.last_verdict.clone().unwrap_or_else(loading);
        let outage = match &self.silent {
            Some((_, why)) if self.is_refused => Outage::Refused(why),
            Some((_, why)) => Outage::Silent(why),
            None if self.status.stale => Outage::NoQuorum,
            None => return last,
        };
        Verdict { nodes_needing_attention: last.nodes_needing_attention, ..printable(outage.verdict(self.confirmed)) }
    }

    /// Summarizes the servers' health, such as "3 of 3 servers, server 1 leads".
    pub(super) fn servers_header(&self) -> String {
        match &self.silent {
            Some(_) if !self.is_refused => "no server answers".to_owned(),
            None if self.status != Status::default() => muster_health::servers_header(&self.status),
            _ => String::new(),
        }
    }

    /// Returns a warning if the cached data may be stale, along with the last request error, if
    /// any. The warning uses absolute times, so that screen readers do not announce it on every
    /// refresh.
    pub(super) fn staleness_warning(&self) -> Option<(String, &str)> {
        match &self.silent {
            Some((since, why)) => {
                let since = since.strftime("%F %T UTC");
                // The last server may have kept responding for a while without quorum.
                let confirmed = self.confirmed.filter(|_| self.status.stale);
                let from = confirmed.map_or_else(|| "then".to_owned(), |at| at.strftime("%F %T UTC").to_string());
                let words = match self.is_refused {
                    true => format!("The servers reject this user: the data shown is from {since}."),
                    false => format!("No server has answered since {since}: the data shown is from {from}."),
                };
                Some((words, why))
            }
            None if self.status.stale => {
                let time = self.confirmed.map(|at| format!("the data shown is from {}", at.strftime("%F %T UTC")));
                let time = time.as_deref().unwrap_or("the data shown may be stale, and its age is unknown");
                Some((format!("The servers have no quorum: {time}."), ""))
            }
            None => None,
        }
    }

    /// Returns the user's role, or `Admin` if no server has reported it yet. The servers enforce
    /// the actual role regardless.
    pub(super) fn role(&self) -> Role {
        match self.status.role() {
            UserRole::Viewer => Role::Viewer,
            UserRole::Approver => Role::Approver,
            UserRole::Admin | UserRole::Unspecified => Role::Admin,
        }
    }

    pub(super) fn update(&mut self, update: Update) {
        match update {
            Update::Put(id, item) => match *item {
                Item::Node(node) => drop(self.nodes.insert(id, Box::new(node))),
                Item::Cluster(cluster) => drop(self.clusters.insert(id, cluster)),
                Item::Token(token) => drop(self.tokens.insert(id, token)),
                Item::Lock(lock) => drop(self.locks.insert(id, lock)),
                Item::Status(status) => self.status = status,
                Item::Verdict(verdict) => self.last_verdict = Some(printable(verdict)),
                Item::Server(_) | Item::User(_) => {}
            },
            Update::Removed(Kind::Node, id) => drop(self.nodes.remove(&id)),
            Update::Removed(Kind::Cluster, id) => drop(self.clusters.remove(&id)),
            Update::Removed(Kind::Token, id) => drop(self.tokens.remove(&id)),
            Update::Removed(Kind::Lock, id) => drop(self.locks.remove(&id)),
            Update::Removed(..) => {}
            Update::Synced => {
                (self.silent, self.answered) = (None, Some(now()));
                self.confirmed = if self.status.stale { self.confirmed } else { self.answered };
            }
        }
    }

    pub(super) fn take(&mut self, event: Event) {
        self.events.push_back(event);
        if self.events.len() > MAX_EVENTS {
            self.events.pop_front();
        }
    }
}
