//! The leader's monitoring of each cluster's etcd, unless it is external.
//!
//! Observations go into the log first. Removals decided there are carried out afterwards, following
//! an observation that is newer than the decision. Member ids are random and never reused, so a late
//! or repeated removal finds nothing to remove. kubeadm adds and promotes members.

mod client;
mod observer;
#[cfg(test)]
pub(super) mod tests;

use std::time::Duration;

use muster_cluster::etcd::MemberReport;
use muster_state::{
    ClusterId, Phase, State,
    command::{EndEtcdRemoval, EtcdSeen, ObserveEtcd},
    record::{EtcdMember, EtcdRemoval, PermitKind, WatchedMember},
};

use self::client::EtcdError;
pub(super) use self::observer::{Observed, Observer};
use super::{health, of_cluster, task::Shared};
use crate::{ledger::ProposeError, operations::Server};

/// The interval between observations during a join or a removal.
const BUSY: Duration = Duration::from_secs(2);
/// The number of consecutive failures before etcd is recorded as unreachable. A single one may be
/// just an election.
const FAILURES_TOLD: u32 = 2;
/// A removal that has failed for this long is given up. The state may then decide it again.
const REMOVAL_PATIENCE_MS: u64 = 5 * 60 * 1000;

/// Observes the etcd of one cluster for as long as it is polled.
pub(super) async fn keep(shared: &Shared) {
    let Shared { server, id, .. } = shared;
    let mut watch = server.ledger.watch(of_cluster(id));
    let mut watcher = Watcher { server, id, observer: Observer::new(server, id), failures: 0 };
    loop {
        let after = server.ledger.read(|state| state.last_event);
        let observed = Box::pin(watcher.observer.observe()).await;
        let is_healthy = health::record_etcd(shared, &observed).await;
        if let Err(err) = Box::pin(watcher.act(after, observed)).await {
            tracing::debug!(cluster = %id, %err, "an observation of etcd was not recorded");
        }
        let is_busy = server.ledger.read(|state| is_busy(state, id));
        health::rest(if is_busy { BUSY } else { health::interval(is_healthy) }, &mut watch).await;
    }
}

struct Watcher<'a> {
    server: &'a Server,
    id: &'a ClusterId,
    observer: Observer<'a>,
    /// The number of consecutive observations without a quorum.
    failures: u32,
}

fn watched(MemberReport { id, name, peer_urls, learner, status }: MemberReport) -> WatchedMember {
    let (healthy, version) = status.map(|status| (status.has_leader, status.version)).unwrap_or_default();
    WatchedMember { member: EtcdMember { id, name, peer_urls, learner }, healthy, version }
}

impl Watcher<'_> {
    /// Records an observation, and carries out the removals that the state still wants after it.
    async fn act(&mut self, after: u64, observed: Observed) -> Result<(), ProposeError> {
        match observed {
            Observed::NoAccess => Ok(()),
            Observed::Report(report) if report.has_quorum => {
                self.failures = 0;
                self.note(after, EtcdSeen::Members(report.members.into_iter().map(watched).collect())).await?;
                self.carry_out().await
            }
            failed @ (Observed::Report(_) | Observed::Failed(_)) => {
                self.failures = self.failures.saturating_add(1);
                if self.failures >= FAILURES_TOLD {
                    self.note(after, EtcdSeen::Nothing(failed.problem())).await?;
                    self.give_up().await?;
                }
                Ok(())
            }
        }
    }

    async fn note(&self, after: u64, seen: EtcdSeen) -> Result<(), ProposeError> {
        let command = ObserveEtcd { cluster: self.id.clone(), after, seen };
        if self.server.ledger.read(|state| command.is_news(state)) {
            self.server.ledger.propose(command).await?;
        }
        Ok(())
    }

    /// Removes the members that the state, after the latest observation, wants removed.
    async fn carry_out(&self) -> Result<(), ProposeError> {
        for removal in self.removals() {
            match self.observer.remove(&removal.member).await {
                Ok(()) => tracing::info!(cluster = %self.id, member = removal.member, "an etcd member was taken out"),
                Err(EtcdError::Refused(problem)) => self.end(removal, problem).await?,
                Err(EtcdError::Unreachable(problem)) if self.is_old(&removal) => self.end(removal, problem).await?,
                Err(EtcdError::Unreachable(problem)) => {
                    tracing::info!(cluster = %self.id, member = removal.member, err = problem, "etcd has not taken a member out yet");
                }
            }
        }
        Ok(())
    }

    /// Gives up removals that have been pending for too long: the decision may be wrong by now.
    async fn give_up(&self) -> Result<(), ProposeError> {
        for removal in self.removals().into_iter().filter(|removal| self.is_old(removal)) {
            self.end(removal, "etcd could not be asked for minutes".into()).await?;
        }
        Ok(())
    }

    fn removals(&self) -> Vec<EtcdRemoval> {
        self.server.ledger.read(|state| {
            let view = state.clusters.get(self.id).and_then(|cluster| cluster.etcd.as_ref());
            view.map(|view| view.removals.clone()).unwrap_or_default()
        })
    }

    async fn end(&self, removal: EtcdRemoval, problem: String) -> Result<(), ProposeError> {
        let command = EndEtcdRemoval { cluster: self.id.clone(), member: removal.member, problem };
        self.server.ledger.propose(command).await
    }

    fn is_old(&self, removal: &EtcdRemoval) -> bool {
        self.server.ledger.now_ms().saturating_sub(removal.since_ms) >= REMOVAL_PATIENCE_MS
    }
}

/// Whether a node is joining etcd or waiting to, or a removal is pending.
fn is_busy(state: &State, id: &ClusterId) -> bool {
    let Some(cluster) = state.clusters.get(id) else { return false };
    let decided = cluster.etcd.as_ref().is_some_and(|view| !view.removals.is_empty());
    let held = cluster.permit(PermitKind::EtcdJoin).holder.is_some();
    decided || held || state.control_planes(id).any(|node| node.phase == Phase::WaitingForEtcdPermit)
}
