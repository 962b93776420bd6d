//! The Raft group of a run and its supervisor, which restarts servers, reconciles membership and
//! checks invariants.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use muster_consensus::{Peer, Role, ServerId, Status};
use tokio::sync::Notify;

use super::disk;
use super::fencing::Actions;
use super::journal::Journal;
use super::network::Network;
use super::plan::{Plan, Victim};
use super::server::{CallOutcome, Server};
use super::task_order::TaskOrder;

/// Interval between the supervisor's checks.
const WATCH_EVERY: Duration = Duration::from_millis(100);

/// Timeout for one membership change, after which it is retried.
const CHANGE_WITHIN: Duration = Duration::from_secs(3);

/// Maximum lag, in log entries, at which a learner may be promoted, as in Muster itself. A server
/// with an empty log grants no votes, so promoting it could block the group.
const LAG_MAX: u64 = 64;

/// The simulated Raft group.
#[derive(Debug)]
pub struct Group {
    /// The run's event log.
    pub journal: Arc<Journal>,
    /// The simulated network between the servers.
    pub network: Arc<Network>,
    /// The deterministic scheduler for all server tasks.
    pub task_order: Arc<TaskOrder>,
    /// Notified when an invariant is violated.
    pub broken: Notify,
    /// The proposals that leaders made and restricted to their own Raft term.
    pub actions: Actions,
    seed: u64,
    snapshot_every: u64,
    inner: Mutex<Inner>,
    /// Serializes membership changes, so that a concurrent change cannot re-add a removed server.
    changing: tokio::sync::Mutex<()>,
}

#[derive(Debug, Default)]
struct Inner {
    servers: BTreeMap<ServerId, Arc<Server>>,
    /// The desired voters. All other members should be learners.
    voters: BTreeSet<ServerId>,
    /// Servers that are being replaced or have been replaced. They never become desired voters
    /// again.
    leaving: BTreeSet<ServerId>,
    /// Server IDs that were reserved but have not joined yet.
    skipped: BTreeSet<ServerId>,
    leaders: BTreeMap<u64, ServerId>,
    violations: Vec<String>,
    /// The last observed role and term of each server, for the journal.
    seen: BTreeMap<ServerId, (Role, u64)>,
}

impl Group {
    /// Creates the group for `plan` without starting any server.
    #[must_use]
    pub fn new(plan: &Plan, journal: Arc<Journal>) -> Arc<Self> {
        let network = Network::new(plan.seed, journal.clone());
        let group = Self {
            journal,
            network,
            task_order: Arc::default(),
            broken: Notify::new(),
            actions: Actions::default(),
            seed: plan.seed,
            snapshot_every: plan.snapshot_every,
            inner: Mutex::default(),
            changing: tokio::sync::Mutex::default(),
        };
        group.inner().voters = (1..=plan.voters).collect();
        for _ in 0..plan.voters + plan.learners {
            group.add_server(false);
        }
        Arc::new(group)
    }

    fn inner(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds a server with an unused ID, without starting it. With `out_of_turn`, one ID is skipped
    /// and assigned to the next server added.
    pub fn add_server(&self, out_of_turn: bool) -> Arc<Server> {
        let mut inner = self.inner();
        let next = inner.servers.keys().next_back().map_or(1, |last| last + 1);
        let id = match inner.skipped.pop_first() {
            Some(skipped) => skipped,
            None if out_of_turn => {
                inner.skipped.insert(next);
                next + 1
            }
            None => next,
        };
        let of_run = (self.seed, self.snapshot_every);
        let (network, task_order) = (self.network.clone(), self.task_order.clone());
        let server = Server::new(id, of_run, network, task_order, self.actions.clone());
        inner.servers.insert(id, server.clone());
        server
    }

    /// Records an invariant violation.
    pub fn violated(&self, what: String) {
        self.journal.note(format_args!("VIOLATION {what}"));
        self.inner().violations.push(what);
        self.broken.notify_one();
    }

    /// Returns the violations recorded so far.
    #[must_use]
    pub fn violations(&self) -> Vec<String> {
        self.inner().violations.clone()
    }

    /// Returns the group's current servers, sorted by ID.
    #[must_use]
    pub fn servers(&self) -> Vec<Arc<Server>> {
        self.inner().servers.values().filter(|server| !server.is_gone()).cloned().collect()
    }

    /// Returns the server at index `position`, modulo the number of servers.
    #[must_use]
    pub fn at(&self, position: usize) -> Arc<Server> {
        let servers = self.servers();
        servers[position % servers.len()].clone()
    }

    /// Resolves a fault's target to a server.
    #[must_use]
    pub fn victim(&self, victim: Victim) -> Arc<Server> {
        match victim {
            Victim::Leader => self.leader().unwrap_or_else(|| self.at(0)),
            Victim::Any(position) => self.at(position),
        }
    }

    /// Returns the fault's target and up to `more` of the servers that follow it.
    #[must_use]
    pub fn victims(&self, victim: Victim, more: usize) -> Vec<Arc<Server>> {
        let first = self.victim(victim);
        let servers = self.servers();
        let position = servers.iter().position(|server| server.id == first.id).unwrap_or(0);
        (0..=more.min(servers.len() - 1)).map(|after| servers[(position + after) % servers.len()].clone()).collect()
    }

    /// Returns the leader with the highest term, if any.
    #[must_use]
    pub fn leader(&self) -> Option<Arc<Server>> {
        let status = |server: &Arc<Server>| server.status().filter(|status| status.role == Role::Leader);
        let leading = self.servers().into_iter().filter_map(|server| Some((status(&server)?.term, server)));
        leading.max_by_key(|(term, _)| *term).map(|(_, server)| server)
    }

    /// Removes `removed` from the desired voters and adds `added`. At least 2 voters always remain.
    pub fn change_desired_voters(&self, removed: Option<ServerId>, added: Option<ServerId>) {
        let mut inner = self.inner();
        let added = added.filter(|id| !inner.leaving.contains(id));
        inner.voters.extend(added);
        if let Some(removed) = removed.filter(|_| inner.voters.len() > 2) {
            inner.voters.remove(&removed);
        }
        self.journal.note(format_args!("wanted voters {:?}", inner.voters));
    }

    /// Replaces `removed` permanently with `added`, like [`Group::change_desired_voters`]. `added` becomes a
    /// desired voter only if `removed` was one.
    pub fn replace_desired_voter(&self, removed: ServerId, added: ServerId) {
        let votes = self.wanted().contains(&removed);
        self.inner().leaving.insert(removed);
        self.change_desired_voters(Some(removed), votes.then_some(added));
    }

    /// Returns the IDs of the desired voters.
    #[must_use]
    pub fn wanted(&self) -> BTreeSet<ServerId> {
        self.inner().voters.clone()
    }

    /// Starts `server` and records a violation if it fails to start.
    pub async fn start(&self, server: &Server) {
        if let Err(refusal) = server.start().await {
            self.violated(refusal);
        }
    }

    /// Supervises the servers until the task is aborted.
    pub async fn watch(self: Arc<Self>) {
        loop {
            tokio::time::sleep(WATCH_EVERY).await;
            for server in self.servers() {
                self.supervise(&server).await;
            }
        }
    }

    /// Restarts `server` if it is down, as a service manager would, and records its role. Exiting
    /// for any reason other than a full disk is a violation.
    async fn supervise(&self, server: &Arc<Server>) {
        if let Some(why) = server.exit_reason() {
            self.journal.note(format_args!("server {} aborted: {why}", server.id));
            if !why.contains(disk::FULL) {
                return self.violated(format!("server {} aborted: {why}", server.id));
            }
            server.power_off(usize::MAX);
        } else if server.process().is_none() {
            self.start(server).await;
        }
        if let Some(status) = server.status() {
            self.note_role(&status);
        }
    }

    /// Records a server's role and checks that each term has at most one leader.
    fn note_role(&self, status: &Status) {
        let mut inner = self.inner();
        if inner.seen.insert(status.id, (status.role, status.term)) != Some((status.role, status.term)) {
            self.journal.note(format_args!("server {} is {:?} in term {}", status.id, status.role, status.term));
        }
        if status.role == Role::Leader {
            let first = *inner.leaders.entry(status.term).or_insert(status.id);
            drop(inner);
            if first != status.id {
                self.violated(format!("servers {first} and {} both led in term {}", status.id, status.term));
            }
        }
    }

    /// Reconciles the membership with the desired one, one step at a time, until the task is
    /// aborted.
    pub async fn change_members(self: Arc<Self>) {
        loop {
            tokio::time::sleep(WATCH_EVERY * 3).await;
            if let Some(leader) = self.leader() {
                self.change_once(&leader).await;
            }
        }
    }

    /// Performs the next pending membership change.
    async fn change_once(&self, leader: &Arc<Server>) {
        let _changing = self.changing.lock().await;
        let Some(status) = leader.status() else { return };
        let wanted = self.wanted();
        let present: BTreeSet<ServerId> = self.servers().iter().map(|server| server.id).collect();
        let missing = present.iter().copied().find(|id| !status.members.contains_key(id));
        let step = if status.joint {
            leader.change_membership(CHANGE_WITHIN, |consensus| async move { consensus.finish_joint().await }).await
        } else if let Some(missing) = missing {
            let peer = Peer { address: format!("server-{missing}.example:9446") };
            leader
                .change_membership(CHANGE_WITHIN, |consensus| async move { consensus.add_learner(missing, peer).await })
                .await
        } else if status.voters().collect::<BTreeSet<_>>() != wanted && wanted.iter().all(|id| may_vote(&status, *id)) {
            self.network.certify(wanted.iter().copied());
            leader
                .change_membership(CHANGE_WITHIN, |consensus| async move { consensus.change_voters(wanted).await })
                .await
        } else {
            return;
        };
        let Some(step) = step else { return };
        let description = match step {
            CallOutcome::Answered(Ok(())) => "done".to_owned(),
            CallOutcome::Answered(Err(error)) => error.to_string(),
            CallOutcome::Silent => "no answer".to_owned(),
            CallOutcome::Down => "down".to_owned(),
        };
        self.journal.note(format_args!("members changed by server {}: {description}", leader.id));
    }

    /// Removes a non-voting server from the group and stops it. Returns whether it was removed.
    pub async fn remove(&self, leaving: &Arc<Server>) -> bool {
        let _changing = self.changing.lock().await;
        let Some((leader, status)) = self.leader().and_then(|leader| Some((leader.clone(), leader.status()?))) else {
            return false;
        };
        if status.joint || status.voters().any(|voter| voter == leaving.id) {
            return false;
        }
        let id = leaving.id;
        let removed =
            leader.change_membership(CHANGE_WITHIN, move |consensus| async move { consensus.remove(id).await }).await;
        if !matches!(removed, Some(CallOutcome::Answered(Ok(())))) {
            return false;
        }
        leaving.retire();
        self.journal.note(format_args!("server {id} is out"));
        true
    }

    /// Checks whether the group has converged: all servers are running, agree on the leader and
    /// have applied its whole log, and the membership is as desired.
    #[must_use]
    pub fn has_converged(&self) -> bool {
        let servers = self.servers();
        let states: Vec<Status> = servers.iter().filter_map(|server| server.status()).collect();
        let Some(leader) = states.iter().find(|status| status.role == Role::Leader) else { return false };
        let members: BTreeSet<ServerId> = servers.iter().map(|server| server.id).collect();
        states.len() == servers.len()
            && !leader.joint
            && leader.voters().collect::<BTreeSet<_>>() == self.wanted()
            && leader.members.keys().copied().collect::<BTreeSet<_>>() == members
            && states
                .iter()
                .all(|status| status.leader == Some(leader.id) && status.applied_index == leader.last_log_index)
    }
}

fn may_vote(status: &Status, id: ServerId) -> bool {
    let kept_up = |lag: Option<u64>| lag.is_some_and(|lag| lag <= LAG_MAX);
    status.members.get(&id).is_some_and(|member| member.voter || kept_up(member.lag_entries))
}
