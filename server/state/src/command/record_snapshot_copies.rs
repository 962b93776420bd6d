use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{Change, Refusal, State, state::Context};

/// Corrects the record of which etcd snapshots a server stores.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordSnapshotCopies {
    /// The ID of the server.
    pub server: u64,
    /// Whether the server has a copy, by the ID of the snapshot's key. Unknown IDs are ignored.
    pub copies: BTreeMap<String, bool>,
}

impl RecordSnapshotCopies {
    pub(super) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        for cluster in state.clusters.values_mut() {
            let mut is_changed = false;
            for snapshot in &mut cluster.snapshots.kept {
                is_changed |= match self.copies.get(&snapshot.key.id) {
                    Some(true) => snapshot.servers.insert(self.server),
                    Some(false) => snapshot.servers.remove(&self.server),
                    None => false,
                };
            }
            state.changes.extend(is_changed.then(|| Change::Cluster(cluster.id.clone())));
        }
        Ok(())
    }
}
