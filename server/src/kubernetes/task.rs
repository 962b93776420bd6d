//! Runs one task per initialised cluster, only on the leader and only during its term.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};

use kube::Client;
use muster_state::ClusterId;
use parking_lot::Mutex;
use tokio::task::{AbortHandle, JoinSet};

use super::{etcd, health, link, nodes::NodeCache};
use crate::{
    context::Server,
    store::{ClusterQueue, DueClusters},
};

/// The interval between checks for clusters that need a task. Watching state changes is not enough,
/// because a server may receive its data keys after becoming leader.
const POLL_INTERVAL: Duration = Duration::from_secs(5);
/// The time without a Raft leader after which the recorded cluster conditions are stale.
const STALE_AFTER: Duration = Duration::from_secs(20);
/// How long Raft must keep reporting a leader before this server believes it, in seconds. Just
/// after a restart, Raft reports the previous leader even if that server is down.
const LEADER_KNOWN_S: u32 = 5;

/// The state shared by a cluster's API connection, health and etcd tasks.
pub(super) struct Shared {
    pub(crate) server: Server,
    pub(crate) id: ClusterId,
    /// The client for the cluster's API, or `None` while the leader is not connected.
    pub(crate) client: std::sync::Arc<Mutex<Option<Client>>>,
    pub(crate) nodes: Mutex<NodeCache>,
    /// The `--quota-backend-bytes` value of each etcd member's Pod, by node name.
    pub(super) etcd_quotas: Mutex<BTreeMap<String, u64>>,
    pub(super) recorder: tokio::sync::Mutex<health::Recorder>,
}

/// Runs the per-cluster tasks whenever this server is the Raft leader.
pub async fn run(server: Server) {
    // The last time at which this server knew of a leader, and so the clusters were being
    // monitored.
    let had_leader = Mutex::new(None::<Instant>);
    let follow = async {
        let mut known_s = 0_u32;
        loop {
            tokio::time::sleep(Duration::from_secs(1)).await;
            known_s = server.store.status().leader.map_or(0, |_| known_s.saturating_add(1));
            if known_s >= LEADER_KNOWN_S {
                *had_leader.lock() = Some(Instant::now());
            }
        }
    };
    let lead = server.store.while_leading(|store| {
        let is_stale = had_leader.lock().is_none_or(|at| at.elapsed() >= STALE_AFTER);
        run_term(Server { store, ..server.clone() }, is_stale)
    });
    tokio::select! {
        biased;
        () = lead => {}
        () = follow => {}
    }
}

/// Runs one task per initialised cluster for one Raft term. Dropping this future aborts all tasks.
/// If `is_stale` is true, each task first marks its cluster's conditions as stale.
async fn run_term(server: Server, is_stale: bool) {
    let mut queue = ClusterQueue::new(&server.store, POLL_INTERVAL);
    let (mut tasks, mut running) = (JoinSet::new(), BTreeMap::<ClusterId, AbortHandle>::new());
    loop {
        let due: BTreeSet<ClusterId> = match queue.take() {
            DueClusters::All => {
                server.store.read(|state| state.clusters.keys().chain(running.keys()).cloned().collect())
            }
            DueClusters::Only(changed) => changed,
        };
        for id in due {
            let is_initialised = server.store.read(|state| state.clusters.get(&id).is_some_and(|it| it.initialised));
            if !is_initialised || server.keys().is_err() {
                running.remove(&id).iter().for_each(AbortHandle::abort);
            } else if running.get(&id).is_none_or(AbortHandle::is_finished) {
                running.insert(id.clone(), tasks.spawn(run_cluster(server.clone(), id, is_stale)));
            }
        }
        while tasks.try_join_next().is_some() {}
        let Ok(()) = queue.wait().await else { return };
    }
}

async fn run_cluster(server: Server, id: ClusterId, is_stale: bool) {
    let shared = Shared {
        server,
        id,
        client: std::sync::Arc::default(),
        nodes: Mutex::default(),
        etcd_quotas: Mutex::default(),
        recorder: tokio::sync::Mutex::default(),
    };
    if is_stale {
        health::expire(&shared).await;
    }
    tokio::join!(
        Box::pin(link::maintain(&shared)),
        Box::pin(health::monitor(&shared)),
        Box::pin(super::user_bindings::reconcile(&shared)),
        Box::pin(etcd::monitor(&shared))
    );
}
