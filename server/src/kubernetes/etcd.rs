//! The leader's monitoring of each linked cluster's etcd. It needs the key of etcd's CA, so it does
//! not cover an external etcd.
//!
//! It uses etcd's own API with a one-hour certificate from that CA (`client`). Observations go into
//! the log first. Removals decided there are carried out afterwards, following an observation that
//! is newer than the decision. Member ids are random and never reused, so a late or repeated
//! removal finds nothing to remove. This module does not use `kube`.
//!
//! Absent on purpose: adding and promoting members, which kubeadm does; decisions, which are the
//! state's.

mod client;
#[cfg(test)]
pub(super) mod tests;

use std::time::{Duration, Instant};

use muster_kubeadm::endpoint::Endpoint;
use muster_state::{
    ClusterId, Phase, State,
    command::{EndEtcdRemoval, EtcdSeen, ObserveEtcd},
    record::{Cluster, EtcdRemoval, PermitKind},
};

use self::client::{Client, EtcdError};
use super::{
    link::{RENEW_AFTER, is_joined_plane, own_addresses},
    of_cluster,
    pace::Pace,
    transport::Target,
};
use crate::{
    ledger::{ProposeError, Watch},
    operations::{Server, link_identity},
};

/// Interval between observations when idle.
const QUIET: Duration = Duration::from_secs(15);
/// Interval between observations during a join or a removal.
const BUSY: Duration = Duration::from_secs(2);
/// Minimum interval between observations, however often the cluster changes.
const LEAST: Duration = Duration::from_secs(1);
/// Consecutive failures before etcd is recorded as unreachable. A single one may be just an
/// election.
const FAILURES_TOLD: u32 = 2;
/// A removal that has failed for this long is given up. The state may then decide it again.
const REMOVAL_PATIENCE_MS: u64 = 5 * 60 * 1000;
/// Addresses that are tried.
const TARGETS_MAX: usize = 16;
/// Maximum addresses tried per machine. It may report hundreds, and its advertised one is among the
/// first.
const PER_MACHINE: usize = 3;
/// Where etcd listens for clients: kubeadm's default.
const CLIENT_PORT: u16 = 2379;

/// Looks at the etcd of one cluster for as long as it is polled.
pub(super) async fn keep(server: Server, id: ClusterId) {
    let mut watch = server.ledger.watch(of_cluster(&id));
    let mut watcher = Watcher { server, id, client: None, failures: 0 };
    let mut pace = Pace::new();
    loop {
        match watcher.turn().await {
            Ok(Turn::Look) => {
                pace = Pace::new();
                watcher.rest(&mut watch).await;
            }
            Ok(Turn::Again) => tokio::time::sleep(LEAST).await,
            Err(err) => {
                watcher.client = None;
                tracing::debug!(cluster = %watcher.id, err = %format!("{err:#}"), "a cluster's etcd is not seen");
                pace.wait(None).await;
            }
        }
    }
}

/// What to do after an observation.
enum Turn {
    /// Observe again at the normal interval.
    Look,
    /// Observe again soon, because a removal was attempted.
    Again,
}

struct Watcher {
    server: Server,
    id: ClusterId,
    client: Option<(Client, Instant)>,
    /// Consecutive observations that failed.
    failures: u32,
}

impl Watcher {
    /// Observes etcd, records the result in the log, and carries out the removals decided there.
    async fn turn(&mut self) -> anyhow::Result<Turn> {
        let cluster = self.server.ledger.read(|state| state.clusters.get(&self.id).cloned());
        let cluster = cluster.filter(link_identity::has_etcd_key);
        let Some(cluster) = cluster else { return Ok(Turn::Look) };
        let after = self.server.ledger.read(|state| state.last_event);
        let seen = match self.client(&cluster) {
            Ok(client) => client.look().await.map_err(anyhow::Error::from),
            Err(err) => Err(err),
        };
        match seen {
            Ok(members) => {
                self.failures = 0;
                self.note(after, EtcdSeen::Members(members)).await?;
                self.carry_out().await
            }
            Err(err) => {
                self.failures = self.failures.saturating_add(1);
                if self.failures >= FAILURES_TOLD {
                    self.note(after, EtcdSeen::Nothing(format!("{err:#}"))).await?;
                    self.give_up().await?;
                }
                Err(err)
            }
        }
    }

    /// The current client. It is replaced before its one-hour certificate expires.
    fn client(&mut self, cluster: &Cluster) -> anyhow::Result<&Client> {
        if self.client.as_ref().is_some_and(|(_, since)| since.elapsed() >= RENEW_AFTER) {
            self.client = None;
        }
        let client = match self.client.take() {
            Some(client) => client,
            None => (connect(&self.server, cluster)?, Instant::now()),
        };
        Ok(&self.client.insert(client).0)
    }

    async fn note(&self, after: u64, seen: EtcdSeen) -> Result<(), ProposeError> {
        let command = ObserveEtcd { cluster: self.id.clone(), after, seen };
        if self.server.ledger.read(|state| command.is_news(state)) {
            self.server.ledger.propose(command).await?;
        }
        Ok(())
    }

    /// Removes the members that the state, after the latest observation, wants removed.
    async fn carry_out(&self) -> anyhow::Result<Turn> {
        let removals = self.removals();
        let mut turn = Turn::Look;
        for removal in removals {
            let Some((client, _)) = &self.client else { break };
            turn = Turn::Again;
            match client.remove(&removal.member).await {
                Ok(()) => tracing::info!(cluster = %self.id, member = removal.member, "an etcd member was taken out"),
                Err(EtcdError::Refused(problem)) => self.end(removal, problem).await?,
                Err(EtcdError::Unreachable(problem)) if self.is_old(&removal) => self.end(removal, problem).await?,
                Err(EtcdError::Unreachable(problem)) => {
                    tracing::info!(cluster = %self.id, member = removal.member, err = problem, "etcd has not taken a member out yet");
                }
            }
        }
        Ok(turn)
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
            let view = state.clusters.get(&self.id).and_then(|cluster| cluster.etcd.as_ref());
            view.map(|view| view.removals.clone()).unwrap_or_default()
        })
    }

    async fn end(&self, removal: EtcdRemoval, problem: String) -> Result<(), ProposeError> {
        let command = EndEtcdRemoval { cluster: self.id.clone(), member: removal.member, problem };
        self.server.ledger.propose(command).await
    }

    /// Waits for the next observation: until the interval has passed or the cluster's record
    /// changes.
    async fn rest(&self, watch: &mut Watch) {
        tokio::time::sleep(LEAST).await;
        let pause = if self.server.ledger.read(|state| is_busy(state, &self.id)) { BUSY } else { QUIET };
        tokio::select! {
            () = tokio::time::sleep(pause - LEAST) => {}
            // A closed watch is ignored: it means that the term is ending, which ends this task
            // too.
            Ok(()) = watch.changed() => {}
        }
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
    decided || held || state.nodes_of(id).any(|node| node.phase == Phase::WaitingForEtcdPermit)
}

fn connect(server: &Server, cluster: &Cluster) -> anyhow::Result<Client> {
    let identity = link_identity::issue_for_etcd(server, cluster)?;
    let identity = identity.ok_or_else(|| anyhow::anyhow!("the key of etcd's authority is not here"))?;
    let authority = link_identity::etcd_authority(cluster).unwrap_or_default();
    let targets = server.ledger.read(|state| targets(state, cluster));
    let client = Client::new(targets, authority, identity);
    client.ok_or_else(|| anyhow::anyhow!("etcd's authority or the certificate can't be used"))
}

/// The addresses to try for etcd: the last seen members, healthy ones first; then joined control
/// planes, the kubeconfig's server, and the endpoint. None is trusted: the server must present a
/// certificate from etcd's CA for that address.
fn targets(state: &State, cluster: &Cluster) -> Vec<Target> {
    let mut members: Vec<_> = cluster.etcd.iter().flat_map(|view| &view.members).collect();
    members.sort_by_key(|watched| !watched.healthy);
    let urls = members.into_iter().flat_map(|watched| &watched.member.peer_urls);
    let known = urls.filter_map(|url| client::target(url)).map(|target| target.host);
    let planes = state.nodes_of(&cluster.id).filter(|node| is_joined_plane(node));
    let claimed = planes.flat_map(|node| own_addresses(cluster, node).into_iter().take(PER_MACHINE));
    let given = cluster.credentials.as_ref().and_then(|given| given.server.parse::<Endpoint>().ok());
    let endpoint = given.map(|server| server.host()).into_iter().chain([cluster.spec.endpoint_host().to_owned()]);
    let mut targets = Vec::new();
    for host in known.chain(claimed).chain(endpoint) {
        let target = Target { host, port: CLIENT_PORT };
        if !targets.contains(&target) && targets.len() < TARGETS_MAX {
            targets.push(target);
        }
    }
    targets
}
