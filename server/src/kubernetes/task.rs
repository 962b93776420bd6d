//! Runs one task per initialised cluster, only on the leader and only during its term.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use kube::Client;
use muster_state::{Change, ClusterId};
use parking_lot::Mutex;
use tokio::task::{AbortHandle, JoinSet};

use super::{etcd, health, link, nodes::NodeCache};
use crate::operations::Server;

/// The polling interval, in addition to changes: a server may get its keys after it became leader.
const TICK: Duration = Duration::from_secs(5);
/// After the fleet has had no leader for this long, the recorded conditions are out of date.
const STALE_AFTER: Duration = Duration::from_secs(20);
/// For how many seconds in a row a leader must be known before it counts. After a restart, Raft
/// names the last leader until the election timeout, even if that one is down.
const LEADER_KNOWN_S: u32 = 5;

/// What the three parts of a cluster's task share.
pub(super) struct Shared {
    pub(super) server: Server,
    pub(super) id: ClusterId,
    /// The link's client while it is connected.
    pub(super) client: std::sync::Arc<Mutex<Option<Client>>>,
    pub(super) nodes: Mutex<NodeCache>,
    /// The quota in the flags of each etcd member's Pod, in bytes, by node name.
    pub(super) etcd_quotas: Mutex<BTreeMap<String, u64>>,
    pub(super) recorder: tokio::sync::Mutex<health::Recorder>,
}

/// Runs the tasks in each term in which this server leads.
pub async fn run(server: Server) {
    // When this server last knew of a leader, which was observing the clusters.
    let had_leader = Mutex::new(None::<Instant>);
    let follow = async {
        let mut known_s = 0_u32;
        loop {
            tokio::time::sleep(Duration::from_secs(1)).await;
            known_s = server.ledger.status().leader.map_or(0, |_| known_s.saturating_add(1));
            if known_s >= LEADER_KNOWN_S {
                *had_leader.lock() = Some(Instant::now());
            }
        }
    };
    let lead = server.ledger.while_leading(|ledger| {
        let is_stale = had_leader.lock().is_none_or(|at| at.elapsed() >= STALE_AFTER);
        run_term(Server { ledger, ..server.clone() }, is_stale)
    });
    tokio::select! {
        biased;
        () = lead => {}
        () = follow => {}
    }
}

/// Keeps one task per cluster. It is dropped at the end of the term, and all tasks with it.
async fn run_term(server: Server, is_stale: bool) {
    let mut watch = server.ledger.watch(|change| matches!(change, Change::Cluster(_)));
    let (mut tasks, mut running) = (JoinSet::new(), BTreeMap::<ClusterId, AbortHandle>::new());
    loop {
        let wanted: Vec<ClusterId> = server.ledger.read(|state| {
            let clusters = state.clusters.values().filter(|cluster| cluster.initialised);
            clusters.filter(|_| server.keys().is_ok()).map(|cluster| cluster.id.clone()).collect()
        });
        running.retain(|id, task| {
            let stays = wanted.contains(id) && !task.is_finished();
            if !stays {
                task.abort();
            }
            stays
        });
        for id in wanted {
            running.entry(id.clone()).or_insert_with(|| tasks.spawn(run_cluster(server.clone(), id, is_stale)));
        }
        while tasks.try_join_next().is_some() {}
        tokio::select! {
            () = tokio::time::sleep(TICK) => {}
            changed = watch.changed() => if changed.is_err() { return },
        }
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
    tokio::join!(Box::pin(link::keep(&shared)), Box::pin(health::keep(&shared)), Box::pin(etcd::keep(&shared)));
}
