//! Collects the clusters that have changed, for controllers that serve all clusters in one loop.

use std::{collections::BTreeSet, time::Duration};

use muster_consensus::{Changes, Update};
use muster_state::{Change, ClusterId, State};
use tokio::time::{Instant, timeout_at};

use super::{StateStore, Stopped};

/// The clusters that a controller must reconcile.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum DueClusters {
    /// Every cluster: at the start, periodically, after a change of the fleet and after missed changes.
    All,
    /// The clusters that have changed, including deleted ones.
    Only(BTreeSet<ClusterId>),
}

/// A work queue of clusters.
pub(crate) struct ClusterQueue {
    changes: Changes<State>,
    changed: BTreeSet<ClusterId>,
    resync_interval: Duration,
    next_resync: Instant,
}

impl ClusterQueue {
    /// Creates a queue in which all clusters are due now, and at least once per `resync_interval`.
    pub(crate) fn new(store: &StateStore, resync_interval: Duration) -> Self {
        let concerns = |change: &Change| matches!(change, Change::InCluster(_)) || change.affects_all_clusters();
        let changes = store.consensus.watch(concerns);
        Self { changes, changed: BTreeSet::new(), resync_interval, next_resync: Instant::now() }
    }

    /// Empties the queue, and returns what was due. Read the state after calling this.
    pub(crate) fn take(&mut self) -> DueClusters {
        while let Some(update) = self.changes.try_next() {
            self.add(&update);
        }
        let (changed, now) = (std::mem::take(&mut self.changed), Instant::now());
        if now < self.next_resync {
            return DueClusters::Only(changed);
        }
        self.next_resync = now + self.resync_interval;
        DueClusters::All
    }

    /// Waits until a cluster is due. Call [`Self::take`] between calls.
    ///
    /// # Errors
    /// Returns [`Stopped`] if the server is stopping.
    pub(crate) async fn wait(&mut self) -> Result<(), Stopped> {
        let next = timeout_at(self.next_resync, self.changes.next()).await;
        if let Ok(update) = next {
            self.add(&update.ok_or(Stopped)?);
        }
        Ok(())
    }

    fn add(&mut self, update: &Update<State>) {
        match update {
            Update::Changed { changes, .. } if !changes.iter().any(Change::affects_all_clusters) => {
                let ids = changes.iter().filter_map(|it| if let Change::InCluster(id) = it { Some(id) } else { None });
                self.changed.extend(ids.cloned());
            }
            Update::Changed { .. } | Update::Resync => self.next_resync = Instant::now(),
        }
    }
}

#[cfg(test)]
mod tests {
    use muster_state::{Stamp, command::RecordClock};

    use super::*;
    use crate::context::{testing::TestServer, urls::UrlSettings};

    #[tokio::test(flavor = "multi_thread")]
    async fn only_changed_clusters_are_due_unless_all_may_have_changed() {
        let test_server = TestServer::start(UrlSettings::default()).await;
        let store = test_server.server.store.clone();
        // A reply precedes its notification, so only the next entry shows that the fleet's was sent.
        store.propose(muster_state::command::Sweep {}).await.unwrap();
        let mut queue = ClusterQueue::new(&store, Duration::from_secs(3600));
        assert_eq!(queue.take(), DueClusters::All);
        let changes = vec![Change::Other, Change::InCluster("a".into())].into();
        queue.add(&Update::Changed { index: 1, stamp: Stamp { now_ms: 1 }, changes });
        assert_eq!(queue.take(), DueClusters::Only(BTreeSet::from([ClusterId::from("a")])));
        queue.add(&Update::Resync);
        assert_eq!([queue.take(), queue.take()], [DueClusters::All, DueClusters::Only(BTreeSet::new())]);
        store.propose(RecordClock { lead_ms: 0 }).await.unwrap();
        tokio::time::timeout(Duration::from_secs(40), queue.wait()).await.unwrap().unwrap();
        assert_eq!(queue.take(), DueClusters::All);

        let mut idle = ClusterQueue::new(&store, Duration::from_millis(10));
        idle.take();
        idle.wait().await.unwrap();
        assert_eq!(idle.take(), DueClusters::All);
        test_server.stop().await;
    }
}
