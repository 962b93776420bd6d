//! Wakes only the watchers of the node that changed, or of the fleet's own records. Ten thousand
//! streams must not wake because one node made progress, so one task receives all changes and
//! dispatches them.

use std::{collections::BTreeMap, sync::Arc};

use muster_consensus::{Changes, Update};
use muster_state::{Change, NodeId, State};
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};

use super::{Journal, Revision, Stopped};

/// All who wait for a node.
#[derive(Clone, Default)]
pub(super) struct NodeWatches {
    // Held for map operations only, never over an await.
    inner: Arc<Mutex<Inner>>,
    fleet: watch::Sender<()>,
    /// Kept by the same task, which hears of these entries anyway.
    pub(super) journal: Journal,
}

#[derive(Default)]
struct Inner {
    /// By node and number: a node's older stream may not be gone yet.
    waiting: BTreeMap<(NodeId, u64), Arc<Notify>>,
    last: u64,
    stopped: bool,
}

impl NodeWatches {
    /// Whether anybody here may have to be woken for a change.
    pub(super) fn concerns(change: &Change) -> bool {
        !matches!(change, Change::Event(_) | Change::Other)
    }

    /// Wakes those whom a change concerns, until the server stops.
    pub(super) async fn run(self, mut changes: Changes<State>) {
        while let Some(update) = changes.next().await {
            match update {
                Update::Changed { index, stamp, changes } => {
                    let mut changes: Vec<_> = changes.iter().filter(|change| Self::concerns(change)).cloned().collect();
                    changes.dedup();
                    self.tell(&changes);
                    self.journal.add(Revision { index, mark: stamp.now_ms }, changes.into());
                }
                // Changes were missed: anything may have happened.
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

    fn tell(&self, changes: &[Change]) {
        let inner = self.inner.lock();
        changes.iter().for_each(|change| inner.notify(change));
        drop(inner);
        if changes.contains(&Change::Fleet) {
            self.fleet.send_replace(());
        }
    }

    /// Watches a node from now on.
    pub(super) fn watch(&self, node: NodeId) -> NodeWatch {
        let woken = Arc::new(Notify::new());
        let mut inner = self.inner.lock();
        inner.last += 1;
        let key = (node, inner.last);
        inner.waiting.insert(key.clone(), woken.clone());
        drop(inner);
        NodeWatch { watches: self.clone(), key, woken }
    }

    /// Watches the fleet's own records from now on.
    pub(super) fn watch_fleet(&self) -> watch::Receiver<()> {
        self.fleet.subscribe()
    }
}

impl Inner {
    fn notify(&self, change: &Change) {
        match change {
            Change::Node(id) => {
                let of_node = self.waiting.range((id.clone(), 0)..=(id.clone(), u64::MAX));
                of_node.for_each(|(_, woken)| woken.notify_one());
            }
            // Every node is told where the servers are.
            Change::Server(_) => self.waiting.values().for_each(|woken| woken.notify_one()),
            Change::Cluster(_) | Change::Event(_) | Change::TokenGone(_) | Change::Fleet | Change::Other => {}
        }
    }
}

/// A watch on one node.
pub struct NodeWatch {
    watches: NodeWatches,
    key: (NodeId, u64),
    woken: Arc<Notify>,
}

impl NodeWatch {
    /// Waits until the node may have changed since the last time. Several changes may be told as
    /// one.
    ///
    /// # Errors
    /// [`Stopped`].
    pub async fn changed(&mut self) -> Result<(), Stopped> {
        // A stopping server sets `stopped` before it wakes everybody. So check it first, in case
        // that wake-up is already over.
        if !self.watches.inner.lock().stopped {
            self.woken.notified().await;
        }
        if self.watches.inner.lock().stopped { Err(Stopped) } else { Ok(()) }
    }
}

impl Drop for NodeWatch {
    fn drop(&mut self) {
        self.watches.inner.lock().waiting.remove(&self.key);
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::time::timeout;

    use super::*;

    async fn is_woken(watch: &mut NodeWatch) -> bool {
        timeout(Duration::from_millis(1), watch.changed()).await.is_ok()
    }

    fn notify(all: &NodeWatches, node: &str) {
        all.inner.lock().notify(&Change::Node(node.into()));
    }

    #[tokio::test(start_paused = true)]
    async fn a_change_wakes_all_who_wait_for_that_node_and_nobody_else() {
        let all = NodeWatches::default();
        let mut watches = [all.watch("a".into()), all.watch("b".into()), all.watch("b".into()), all.watch("c".into())];
        notify(&all, "b");
        let mut woken = Vec::new();
        for watch in &mut watches {
            woken.push(is_woken(watch).await);
        }
        assert_eq!(woken, [false, true, true, false]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_server_that_moves_wakes_everybody() {
        let all = NodeWatches::default();
        let mut watches = [all.watch("a".into()), all.watch("b".into())];
        all.inner.lock().notify(&Change::Server(2));
        let [a, b] = &mut watches;
        assert!(is_woken(a).await && is_woken(b).await);
    }

    #[tokio::test(start_paused = true)]
    async fn changes_that_nobody_waited_for_yet_are_told_as_one() {
        let all = NodeWatches::default();
        let mut watch = all.watch("a".into());
        notify(&all, "a");
        notify(&all, "a");
        assert!(is_woken(&mut watch).await && !is_woken(&mut watch).await);
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_change_of_the_fleets_records_wakes_who_watches_those() {
        let all = NodeWatches::default();
        let mut fleet = all.watch_fleet();
        all.tell(&[Change::Node("a".into()), Change::Other]);
        assert!(timeout(Duration::from_millis(1), fleet.changed()).await.is_err());
        all.tell(&[Change::Fleet]);
        assert!(timeout(Duration::from_millis(1), fleet.changed()).await.is_ok());
    }

    #[test]
    fn a_watch_that_is_gone_leaves_nothing_behind() {
        let all = NodeWatches::default();
        drop((all.watch("a".into()), all.watch("a".into())));
        assert!(all.inner.lock().waiting.is_empty());
    }
}
