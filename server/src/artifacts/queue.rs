//! Orders the downloads of agents, so that the machine that its cluster waits for gets the link first.
//! A download yields only to those of its own cluster.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use muster_state::{ClusterId, NodeId, State, record::Node};
use tokio::{
    sync::{Mutex, OwnedSemaphorePermit, Semaphore, SemaphorePermit, watch},
    time::{Instant, timeout_at},
};

/// The maximum number of concurrent downloads by workers, and also by control planes. Each buffers
/// about 1 MiB, and a few saturate the network.
const DOWNLOADS_MAX: usize = 32;
/// How many of those one cluster may hold or wait for, so that a large one does not delay the others.
const CLUSTER_DOWNLOADS_MAX: usize = DOWNLOADS_MAX / 2;
/// The maximum number of running or queued downloads of one node, so that it cannot hold all permits.
/// An agent makes one call at a time, but the server may not have seen the end of the previous one.
const NODE_DOWNLOADS_MAX: usize = 2;
/// How long a download waits for those of a lower rank. It then gets a whole time slice, so that a slow or
/// stalled control plane cannot starve its cluster. This must be shorter than a time slice.
const YIELD_MAX: Duration = Duration::from_secs(20);

/// A machine's place in the order of its cluster's downloads. The lowest goes first.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Rank {
    /// The control plane that must run `kubeadm init`, because it has the endpoint's address.
    Init,
    /// Another control plane of a cluster that has not formed. The first that is ready may form it.
    InitCandidate(NodeId),
    ControlPlane,
    Worker,
}

impl Rank {
    /// Returns the node's cluster and its rank there, or `None` if the node is not approved.
    pub(super) fn of(state: &State, node: &Node) -> Option<(ClusterId, Self)> {
        let cluster = state.clusters.get(&node.placement()?.cluster)?;
        let rank = if !node.is_control_plane() {
            Self::Worker
        } else if cluster.initialised {
            Self::ControlPlane
        } else if node.facts.addresses.iter().any(|address| address == cluster.spec.endpoint_host()) {
            Self::Init
        } else {
            Self::InitCandidate(node.id.clone())
        };
        Some((cluster.id.clone(), rank))
    }
}

/// A semaphore with `PERMITS` permits for each key that is in use.
struct KeyedSemaphores<K, const PERMITS: usize>(Mutex<BTreeMap<K, Arc<Semaphore>>>);

impl<K: Ord, const PERMITS: usize> KeyedSemaphores<K, PERMITS> {
    async fn get(&self, key: K) -> Arc<Semaphore> {
        let mut all = self.0.lock().await;
        all.retain(|_, semaphore| Arc::strong_count(semaphore) > 1);
        Arc::clone(all.entry(key).or_insert_with(|| Arc::new(Semaphore::new(PERMITS))))
    }
}

/// The downloads from one server.
pub(super) struct Queue {
    worker_permits: Semaphore,
    control_plane_permits: Semaphore,
    /// By cluster, and whether they are for its workers.
    cluster_permits: KeyedSemaphores<(ClusterId, bool), CLUSTER_DOWNLOADS_MAX>,
    node_permits: KeyedSemaphores<NodeId, NODE_DOWNLOADS_MAX>,
    /// The running downloads of control planes.
    running: watch::Sender<Vec<(ClusterId, Rank)>>,
}

/// The permission for one download, until it is dropped.
pub(super) struct Permit<'a> {
    queue: &'a Queue,
    own: (ClusterId, Rank),
    /// Whether the download has already waited for [`YIELD_MAX`].
    is_overdue: bool,
    _held: (OwnedSemaphorePermit, SemaphorePermit<'a>),
}

fn is_outranked(running: &[(ClusterId, Rank)], own: &(ClusterId, Rank)) -> bool {
    running.iter().any(|(cluster, rank)| *cluster == own.0 && *rank < own.1)
}

impl Queue {
    pub(super) fn new() -> Self {
        Self {
            worker_permits: Semaphore::new(DOWNLOADS_MAX),
            control_plane_permits: Semaphore::new(DOWNLOADS_MAX),
            cluster_permits: KeyedSemaphores(Mutex::default()),
            node_permits: KeyedSemaphores(Mutex::default()),
            running: watch::Sender::default(),
        }
    }

    /// Returns the permit that `node` holds while it queues and downloads, or `None` if it has too many.
    pub(super) async fn admit(&self, node: NodeId) -> Option<OwnedSemaphorePermit> {
        self.node_permits.get(node).await.try_acquire_owned().ok()
    }

    /// Waits until a machine with this cluster and rank may download.
    pub(super) async fn acquire(&self, own: (ClusterId, Rank)) -> Permit<'_> {
        let (is_worker, mut running) = (own.1 == Rank::Worker, self.running.subscribe());
        let permits = if is_worker { &self.worker_permits } else { &self.control_plane_permits };
        let mut deadline = is_outranked(&running.borrow(), &own).then(|| Instant::now() + YIELD_MAX);
        let of_cluster = self.cluster_permits.get((own.0.clone(), is_worker)).await;
        let cluster_permit = of_cluster.acquire_owned().await.expect("the semaphore is never closed");
        let mut is_overdue = false;
        loop {
            let permit = permits.acquire().await.expect("the semaphore is never closed");
            if is_overdue || !is_outranked(&running.borrow_and_update(), &own) {
                if !is_worker {
                    self.running.send_modify(|all| all.push(own.clone()));
                }
                return Permit { queue: self, own, is_overdue, _held: (cluster_permit, permit) };
            }
            // Other clusters can use the permit meanwhile.
            drop(permit);
            let until = *deadline.get_or_insert_with(|| Instant::now() + YIELD_MAX);
            is_overdue = timeout_at(until, running.changed()).await.is_err();
        }
    }
}

impl Permit<'_> {
    /// Checks whether the download must end, because a machine with a lower rank has started one.
    pub(super) fn must_yield(&self) -> bool {
        !self.is_overdue && is_outranked(&self.queue.running.borrow(), &self.own)
    }
}

impl Drop for Permit<'_> {
    fn drop(&mut self) {
        self.queue.running.send_if_modified(|all| {
            let Some(at) = all.iter().position(|it| *it == self.own) else { return false };
            all.swap_remove(at);
            true
        });
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    #[tokio::test]
    async fn one_node_cannot_fill_the_queue() {
        let queue = Queue::new();
        let admit = |node: &str| queue.admit(node.into()).now_or_never().unwrap();
        let held: Vec<_> = (0..NODE_DOWNLOADS_MAX).map(|_| admit("n1").unwrap()).collect();
        assert!(admit("n1").is_none() && admit("n2").is_some());
        drop(held);
        assert!(admit("n1").is_some());
    }

    #[tokio::test(start_paused = true)]
    async fn stalled_control_plane_delays_a_worker_only_briefly() {
        let (queue, started) = (Queue::new(), Instant::now());
        let _stalled = queue.acquire((ClusterId::from("a"), Rank::Init)).await;
        let worker = timeout_at(started + 2 * YIELD_MAX, queue.acquire((ClusterId::from("a"), Rank::Worker))).await;
        assert!(started.elapsed() >= YIELD_MAX && !worker.unwrap().must_yield());

        let started = Instant::now();
        let download = |_| queue.acquire((ClusterId::from("a"), Rank::Worker)).map(drop);
        futures_util::future::join_all((0..=CLUSTER_DOWNLOADS_MAX).map(download)).await;
        assert!(started.elapsed() < 2 * YIELD_MAX, "the wait for the cluster's permits counts too");
    }

    #[tokio::test(start_paused = true)]
    async fn control_plane_passes_a_full_queue_and_holds_back_only_its_own_cluster() {
        let queue = Queue::new();
        let acquire = |cluster: &str, rank: Rank| Box::pin(queue.acquire((ClusterId::from(cluster), rank)));
        let fill = |cluster| std::iter::from_fn(|| acquire(cluster, Rank::Worker).now_or_never()).collect::<Vec<_>>();
        let mut workers = fill("a");
        // Renew tokio's budget of operations per poll.
        tokio::task::yield_now().await;
        let others = fill("c");
        assert_eq!([workers.len(), others.len()], [CLUSTER_DOWNLOADS_MAX; 2], "one cluster cannot hold all permits");
        assert!(acquire("b", Rank::Worker).now_or_never().is_none() && !workers[0].must_yield());

        let second = acquire("a", Rank::InitCandidate("n2".into())).now_or_never().unwrap();
        let first = acquire("a", Rank::Init).now_or_never().unwrap();
        assert_eq!([&first, &second, &workers[0]].map(Permit::must_yield), [false, true, true]);
        drop(workers.pop());
        let mut waiting = acquire("a", Rank::Worker);
        assert!(waiting.as_mut().now_or_never().is_none());
        assert!(acquire("b", Rank::Worker).now_or_never().is_some());
        drop((first, second));
        assert!(waiting.now_or_never().is_some());
    }
}
