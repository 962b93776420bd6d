//! Pins, which exempt etcd snapshots from pruning.

use serde::{Deserialize, Serialize};

use crate::{
    Change, ClusterId, Refusal, State,
    etcd_backup::{CEILING_SHARE, record::Pin},
    message::msg,
    record::{Cluster, Snapshot},
    state::Context,
};

/// The maximum number of snapshots that users may pin in one cluster. Each keeps a generation of
/// the configuration in the state.
const USER_PINS_MAX: usize = 5;

/// Pins an etcd snapshot for a user, or removes all of its pins.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PinSnapshot {
    /// The cluster.
    pub cluster: ClusterId,
    /// The number of the snapshot.
    pub number: u64,
    /// Whether the snapshot is pinned afterwards.
    pub pinned: bool,
    /// The maximum total size of all etcd snapshots in bytes, as configured on the server that
    /// received the request.
    pub ceiling_bytes: u64,
}

impl PinSnapshot {
    pub(crate) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let cluster = state.cluster(&self.cluster)?;
        let snapshot = cluster.snapshots.kept.iter().find(|snapshot| snapshot.number == self.number);
        let snapshot = snapshot.ok_or_else(|| Refusal::not_found("snapshot", self.number))?;
        if self.pinned && !snapshot.pins.contains(&Pin::User) {
            self.check_limits(state, cluster, snapshot)?;
        }
        let kept = state.clusters.get_mut(&self.cluster).into_iter().flat_map(|cluster| &mut cluster.snapshots.kept);
        for snapshot in kept.filter(|snapshot| snapshot.number == self.number) {
            if self.pinned { snapshot.pins.extend([Pin::User]) } else { snapshot.pins.clear() }
        }
        state.changes.push(Change::Cluster(self.cluster));
        Ok(())
    }

    fn check_limits(&self, state: &State, cluster: &Cluster, new: &Snapshot) -> Result<(), Refusal> {
        let is_pinned = |snapshot: &&Snapshot| snapshot.pins.contains(&Pin::User);
        if cluster.snapshots.kept.iter().filter(is_pinned).count() >= USER_PINS_MAX {
            return Err(Refusal::invalid("snapshot", msg::too_many_pins(&USER_PINS_MAX)));
        }
        // Pins must leave room for new snapshots.
        let all = state.clusters.values().flat_map(|cluster| &cluster.snapshots.kept).filter(is_pinned);
        let (bytes, limit) =
            (all.chain([new]).map(|it| it.content.bytes).sum::<u64>(), self.ceiling_bytes / CEILING_SHARE);
        if bytes > limit {
            return Err(Refusal::invalid("snapshot", msg::pins_too_large(&bytes, &limit)));
        }
        Ok(())
    }
}

impl State {
    /// Moves the cluster's [`Pin::Upgrade`] to snapshot `number`, or only removes it if that is `None`.
    pub(crate) fn pin_before_upgrade(&mut self, id: &ClusterId, number: Option<u64>) {
        for snapshot in self.clusters.get_mut(id).into_iter().flat_map(|cluster| &mut cluster.snapshots.kept) {
            snapshot.pins.remove(&Pin::Upgrade);
            snapshot.pins.extend((Some(snapshot.number) == number).then_some(Pin::Upgrade));
        }
        self.changes.push(Change::Cluster(id.clone()));
    }
}
