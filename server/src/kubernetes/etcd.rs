//! Monitors each cluster's etcd and removes etcd members. Runs on the Muster leader. An external
//! etcd is only monitored.
//!
//! The result of each check is committed to the Raft log. The state machine decides which members
//! to remove, and etcd is checked once more before each removal. Repeating a removal is harmless,
//! because member IDs are never reused. kubeadm, not Muster, adds and promotes members.

mod client;
mod observer;
#[cfg(test)]
pub(super) mod tests;

use std::time::Duration;

use muster_model::etcd::{EtcdReport, MemberReport, MemberStatus};
use muster_state::{
    ClusterId, Phase, State,
    command::{EndEtcdRemoval, EtcdObserved, ObserveEtcd},
    etcd::record::EtcdDatabases,
    operation::Kind,
    record::{Cluster, EtcdMember, EtcdRemoval, LockKind, Node, WatchedMember},
};

use self::client::EtcdError;
pub(crate) use self::observer::{Observed, Observer, probe};
use super::{etcd_data, health, task::Shared};
use crate::{context::Server, store::ProposeError};

/// The interval between etcd checks while a node is joining etcd, or a member is being removed or defragmented.
const BUSY_INTERVAL: Duration = Duration::from_secs(2);
/// The number of consecutive failures after which etcd is recorded as unreachable. A single failure
/// may be just a leader election.
const FAILURE_THRESHOLD: u32 = 2;
/// The time after which a failing member removal is abandoned. The state machine may then request
/// it again.
const REMOVAL_TIMEOUT_MS: u64 = 5 * 60 * 1000;

/// Monitors the etcd of one cluster until the future is dropped.
pub(super) async fn monitor(shared: &Shared) {
    let Shared { server, id, .. } = shared;
    let mut watch = server.store.watch_cluster_record(id);
    let mut watcher = Watcher { server, id, observer: Observer::new(server, id), failures: 0 };
    loop {
        let after = server.store.read(|state| state.last_event);
        let mut probe = etcd_data::begin(server, id);
        let observed = Box::pin(watcher.observer.observe()).await;
        if let Observed::Report(report) = &observed {
            probe.identity.etcd_cluster_id = muster_model::claim::word(report.cluster_id().unwrap_or_default());
            if let Err(err) = etcd_data::record(server, probe).await {
                tracing::debug!(cluster = %id, %err, "failed to record etcd's cluster ID");
            }
        }
        let is_healthy = health::record_etcd(shared, &observed).await;
        if let Err(err) = Box::pin(watcher.act(after, observed)).await {
            tracing::debug!(cluster = %id, %err, "failed to record an etcd observation");
        }
        let is_busy = server.store.read(|state| is_busy(state, id));
        health::wait_for_next_probe(if is_busy { BUSY_INTERVAL } else { health::interval(is_healthy) }, &mut watch)
            .await;
    }
}

/// Queries a cluster's etcd once and records the result, so that the next command is checked against
/// a fresh, linearizable member list. Any other result is recorded as a failure.
pub(crate) async fn refresh(server: &Server, id: &ClusterId) -> Result<(), ProposeError> {
    let mut watcher = Watcher { server, id, observer: Observer::new(server, id), failures: 0 };
    let after = server.store.read(|state| state.last_event);
    let observed = Box::pin(watcher.observer.observe()).await;
    watcher.record_observation(after, observed).await
}

struct Watcher<'a> {
    server: &'a Server,
    id: &'a ClusterId,
    observer: Observer<'a>,
    /// The number of consecutive checks in which no etcd quorum responded.
    failures: u32,
}

fn watched(MemberReport { id, name, peer_urls, learner, status, .. }: MemberReport) -> WatchedMember {
    let (healthy, version) = status.map(|status| (status.has_leader, status.version)).unwrap_or_default();
    WatchedMember { member: EtcdMember { id, name, peer_urls, learner }, healthy, version }
}

fn databases(report: &EtcdReport) -> EtcdDatabases {
    let ids = |holds: fn(&MemberStatus) -> bool| {
        report.members.iter().filter(move |it| it.status.as_ref().is_some_and(holds)).map(|it| it.id.clone())
    };
    EtcdDatabases {
        leader: ids(|it: &MemberStatus| it.is_leader).next(),
        fragmented: ids(MemberStatus::needs_defragmentation).collect(),
    }
}

impl Watcher<'_> {
    /// Records the result of an etcd check and, if etcd has a quorum, executes the pending member
    /// removals. `after` is the sequence number of Muster's last event before the check began.
    async fn act(&mut self, after: u64, observed: Observed) -> Result<(), ProposeError> {
        match observed {
            Observed::NoAccess => Ok(()),
            Observed::Report(ref report) if report.has_quorum => {
                self.failures = 0;
                let databases = EtcdObserved::Databases(databases(report));
                self.record_observation(after, observed).await?;
                self.record(after, databases).await?;
                self.execute_removals().await
            }
            failed @ (Observed::Report(_) | Observed::Failed(_)) => {
                self.failures = self.failures.saturating_add(1);
                if self.failures >= FAILURE_THRESHOLD {
                    self.record_observation(after, failed).await?;
                    self.abandon_stale_removals().await?;
                }
                Ok(())
            }
        }
    }

    async fn record_observation(&self, after: u64, observed: Observed) -> Result<(), ProposeError> {
        let seen = match observed {
            Observed::Report(report) if report.has_quorum => {
                EtcdObserved::Members(report.members.into_iter().map(watched).collect())
            }
            _ if !self.is_monitored() => return Ok(()),
            failed => EtcdObserved::Nothing(failed.problem()),
        };
        self.record(after, seen).await
    }

    async fn record(&self, after: u64, seen: EtcdObserved) -> Result<(), ProposeError> {
        let command = ObserveEtcd { cluster: self.id.clone(), after, seen };
        if self.server.store.read(|state| command.changes_state(state)) {
            self.server.store.propose(command).await?;
        }
        Ok(())
    }

    fn is_monitored(&self) -> bool {
        self.server.store.read(|state| state.clusters.get(self.id).is_none_or(Cluster::is_etcd_monitored))
    }

    /// Removes the etcd members that are still marked for removal after the latest observation.
    async fn execute_removals(&self) -> Result<(), ProposeError> {
        for removal in self.removals() {
            match self.observer.remove(&removal.member).await {
                Ok(()) => tracing::info!(cluster = %self.id, member = removal.member, "removed an etcd member"),
                Err(EtcdError::Refused(problem)) => self.end(removal, problem).await?,
                Err(EtcdError::Unreachable(problem)) if self.is_old(&removal) => self.end(removal, problem).await?,
                Err(EtcdError::Unreachable(problem)) => {
                    tracing::info!(cluster = %self.id, member = removal.member, err = problem, "failed to remove an etcd member; will retry");
                }
            }
        }
        Ok(())
    }

    /// Abandons etcd member removals that have been pending for too long, because the decision to
    /// remove the member may be outdated.
    async fn abandon_stale_removals(&self) -> Result<(), ProposeError> {
        for removal in self.removals().into_iter().filter(|removal| self.is_old(removal)) {
            self.end(removal, "etcd was unavailable for several minutes".into()).await?;
        }
        Ok(())
    }

    fn removals(&self) -> Vec<EtcdRemoval> {
        self.server.store.read(|state| {
            let view = state.clusters.get(self.id).and_then(|cluster| cluster.etcd.as_ref());
            view.map(|view| view.removals.clone()).unwrap_or_default()
        })
    }

    async fn end(&self, removal: EtcdRemoval, problem: String) -> Result<(), ProposeError> {
        let command = EndEtcdRemoval { cluster: self.id.clone(), member: removal.member, problem };
        self.server.store.propose(command).await
    }

    fn is_old(&self, removal: &EtcdRemoval) -> bool {
        self.server.store.now_ms().saturating_sub(removal.since_ms) >= REMOVAL_TIMEOUT_MS
    }
}

/// Checks whether a node is joining etcd or waiting to join, or a member or a control plane is being
/// removed.
fn is_busy(state: &State, id: &ClusterId) -> bool {
    let Some(cluster) = state.clusters.get(id) else { return false };
    let decided = cluster.etcd.as_ref().is_some_and(|view| !view.removals.is_empty());
    let held = cluster.lock(LockKind::EtcdJoin).holder.is_some();
    let waits = |node: &Node| node.phase == Phase::WaitingForEtcdLock || node.has_left();
    // A defragmentation must know the current leader.
    let defragments = state.open_operations(id).any(|operation| operation.kind == Kind::Defragmentation);
    decided || held || defragments || state.control_planes(id).any(waits)
}
