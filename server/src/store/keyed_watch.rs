//! Dispatches state changes to the watchers of individual nodes and clusters, and of fleet-wide records.
//! A change to one node or cluster costs the watchers of the others nothing.

use std::{collections::BTreeMap, sync::Arc};

use muster_consensus::{Changes, Update};
use muster_state::{Change, State};
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};

use super::{Journal, Revision, Stopped};

/// The registry of node, cluster and fleet watchers.
#[derive(Clone, Default)]
pub(super) struct KeyedWatches {
    // Locked only for map operations, never across an await.
    inner: Arc<Mutex<Inner>>,
    fleet: watch::Sender<()>,
    /// The journal of recent changes, from which watches resume. The task that notifies watchers
    /// also appends to it.
    pub(super) journal: Journal,
}

#[derive(Default)]
struct Inner {
    /// The watchers, by the change that they wait for and their ID.
    waiting: BTreeMap<(Change, u64), Arc<Notify>>,
    last: u64,
    stopped: bool,
}

impl KeyedWatches {
    /// Checks whether `change` is relevant to any watcher or to the journal.
    pub(super) fn concerns(change: &Change) -> bool {
        !matches!(change, Change::Event(_) | Change::StateHash | Change::Other)
    }

    /// Dispatches changes to the affected watchers until the server stops.
    pub(super) async fn run(self, mut changes: Changes<State>) {
        while let Some(update) = changes.next().await {
            match update {
                Update::Changed { index, stamp, changes } => {
                    let mut changes: Vec<_> = changes.iter().filter(|change| Self::concerns(change)).cloned().collect();
                    changes.dedup();
                    self.dispatch(&changes);
                    changes.retain(|change| !matches!(change, Change::InCluster(_)));
                    if !changes.is_empty() {
                        self.journal.add(Revision { index, mark: stamp.now_ms }, changes.into());
                    }
                }
                // Changes were missed, so notify every watcher.
                Update::Resync => {
                    self.journal.forget();
                    self.inner.lock().waiting.values().for_each(|woken| woken.notify_one());
                    self.fleet.send_replace(());
                }
            }
        }
        let mut inner = self.inner.lock();
        inner.stopped = true;
        inner.waiting.values().for_each(|woken| woken.notify_one());
    }

    fn dispatch(&self, changes: &[Change]) {
        let inner = self.inner.lock();
        changes.iter().for_each(|change| inner.notify(change));
        drop(inner);
        if changes.contains(&Change::Fleet) {
            self.fleet.send_replace(());
        }
    }

    /// Registers a watcher for future occurrences of `change`.
    pub(super) fn watch(&self, change: Change) -> KeyedWatch {
        let woken = Arc::new(Notify::new());
        let mut inner = self.inner.lock();
        inner.last += 1;
        let key = (change, inner.last);
        inner.waiting.insert(key.clone(), woken.clone());
        drop(inner);
        KeyedWatch { watches: self.clone(), key, woken }
    }

    /// Registers a watcher for future changes to fleet-wide records, such as CAs, data keys and
    /// users.
    pub(super) fn watch_fleet(&self) -> watch::Receiver<()> {
        self.fleet.subscribe()
    }
}

impl Inner {
    fn notify(&self, change: &Change) {
        if change.affects_all_clusters() {
            // Every node's stream carries the server addresses.
            let is_affected = |key: &Change| {
                matches!((key, change), (Change::InCluster(_), _) | (Change::Node(_), Change::Server(_)))
            };
            self.waiting.iter().filter(|((key, _), _)| is_affected(key)).for_each(|(_, woken)| woken.notify_one());
        } else {
            let of_key = self.waiting.range((change.clone(), 0)..=(change.clone(), u64::MAX));
            of_key.for_each(|(_, woken)| woken.notify_one());
        }
    }
}

/// A subscription to the changes of one node or cluster.
pub(super) struct KeyedWatch {
    watches: KeyedWatches,
    key: (Change, u64),
    woken: Arc<Notify>,
}

impl KeyedWatch {
    /// Waits until the change may have occurred since the last call. Multiple changes may be coalesced
    /// into one notification.
    ///
    /// # Errors
    /// Returns [`Stopped`] if the server is shutting down.
    pub(super) async fn changed(&mut self) -> Result<(), Stopped> {
        // Shutdown sets `stopped` before it notifies watchers. Check it first, in case that
        // notification has already been sent.
        if !self.watches.inner.lock().stopped {
            self.woken.notified().await;
        }
        if self.watches.inner.lock().stopped { Err(Stopped) } else { Ok(()) }
    }
}

impl Drop for KeyedWatch {
    fn drop(&mut self) {
        self.watches.inner.lock().waiting.remove(&self.key);
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::time::timeout;

    use super::*;

    async fn is_woken(watch: &mut KeyedWatch) -> bool {
        timeout(Duration::from_millis(1), watch.changed()).await.is_ok()
    }

    fn notify(all: &KeyedWatches, node: &str) {
        all.inner.lock().notify(&Change::Node(node.into()));
    }

    #[tokio::test(start_paused = true)]
    async fn node_change_wakes_only_that_nodes_watchers() {
        let all = KeyedWatches::default();
        let mut watches = [
            all.watch(Change::Node("a".into())),
            all.watch(Change::Node("b".into())),
            all.watch(Change::Node("b".into())),
            all.watch(Change::Node("c".into())),
        ];
        notify(&all, "b");
        let mut woken = Vec::new();
        for watch in &mut watches {
            woken.push(is_woken(watch).await);
        }
        assert_eq!(woken, [false, true, true, false]);
    }

    #[tokio::test(start_paused = true)]
    async fn change_to_a_server_record_wakes_the_watchers_of_all_nodes() {
        let all = KeyedWatches::default();
        let mut watches = [all.watch(Change::Node("a".into())), all.watch(Change::Node("b".into()))];
        all.inner.lock().notify(&Change::Server(2));
        let [a, b] = &mut watches;
        assert!(is_woken(a).await && is_woken(b).await);
    }

    #[tokio::test(start_paused = true)]
    async fn pending_changes_are_coalesced() {
        let all = KeyedWatches::default();
        let mut watch = all.watch(Change::Node("a".into()));
        notify(&all, "a");
        notify(&all, "a");
        assert!(is_woken(&mut watch).await && !is_woken(&mut watch).await);
    }

    #[tokio::test(start_paused = true)]
    async fn fleet_watcher_wakes_only_on_fleet_changes() {
        let all = KeyedWatches::default();
        let mut fleet = all.watch_fleet();
        all.dispatch(&[Change::Node("a".into()), Change::Other]);
        assert!(timeout(Duration::from_millis(1), fleet.changed()).await.is_err());
        all.dispatch(&[Change::Fleet]);
        assert!(timeout(Duration::from_millis(1), fleet.changed()).await.is_ok());
    }

    #[tokio::test(start_paused = true)]
    async fn cluster_watcher_wakes_on_changes_of_its_cluster_and_of_the_fleet() {
        let all = KeyedWatches::default();
        let mut watch = all.watch(Change::InCluster("a".into()));
        all.dispatch(&[Change::InCluster("b".into()), Change::Cluster("b".into()), Change::Node("a".into())]);
        assert!(!is_woken(&mut watch).await);
        for change in [Change::InCluster("a".into()), Change::Fleet, Change::Server(1)] {
            all.dispatch(&[change]);
            assert!(is_woken(&mut watch).await);
        }
    }

    #[test]
    fn dropped_watch_is_unregistered() {
        let all = KeyedWatches::default();
        drop((all.watch(Change::Node("a".into())), all.watch(Change::Node("a".into()))));
        assert!(all.inner.lock().waiting.is_empty());
    }
}
