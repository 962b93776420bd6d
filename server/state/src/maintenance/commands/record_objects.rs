//! Records the leader's readings of the gates on a cluster's own objects.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::{
    Change, ClusterId, Refusal, State, limits,
    maintenance::object_gates::{ObjectReading, ObjectVerdict, READING_TTL_MS},
    record::Cluster,
    state::Context,
};

/// Records one reading of the gates on a cluster's objects. It has no effect if the spec has changed since, or while a
/// node of a gated pool is in maintenance.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordObjects {
    /// The cluster.
    pub cluster: ClusterId,
    /// The revision of the spec whose gates were evaluated.
    pub revision: u64,
    /// When the reading started, in Unix milliseconds.
    pub started_ms: u64,
    /// For each gated pool, by name: a text that names its first failing object, or `None` if its gates hold.
    pub problems: BTreeMap<String, Option<String>>,
}

impl RecordObjects {
    /// Checks whether the command would change anything. A gate that stays closed adds nothing to the log.
    #[must_use]
    pub fn changes_state(&self, state: &State) -> bool {
        let Some(cluster) = state.clusters.get(&self.cluster) else { return false };
        let readings = self.readings(state, cluster, state.now_ms.max(self.started_ms));
        readings.is_some_and(|readings| readings != cluster.maintenance.gate.objects)
    }

    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        if let Some(readings) = self.readings(state, state.cluster(&self.cluster)?, context.now_ms) {
            state.cluster_mut(&self.cluster)?.maintenance.gate.objects = readings;
            state.changes.push(Change::Cluster(self.cluster));
        }
        Ok(())
    }

    /// Returns the cluster's readings after this one, or `None` if it does not count.
    fn readings(&self, state: &State, cluster: &Cluster, now_ms: u64) -> Option<BTreeMap<String, ObjectReading>> {
        if cluster.revision != self.revision || state.disrupted_gated_node(cluster).is_some() {
            return None;
        }
        let started_ms = self.started_ms.min(now_ms);
        let mut readings = BTreeMap::new();
        for pool in &cluster.spec.pools {
            let Some(problem) = self.problems.get(&pool.name) else { continue };
            let verdict = match (problem, cluster.object_verdict(&pool.name)) {
                (Some(problem), _) => ObjectVerdict::Fails(limits::clip(problem)),
                (None, Some(&ObjectVerdict::Holds { since_ms, read_ms }))
                    if started_ms.saturating_sub(read_ms) <= READING_TTL_MS =>
                {
                    ObjectVerdict::Holds { since_ms, read_ms: read_ms.max(started_ms) }
                }
                // The time counts from the commit, because a late reading may have started before a disruption.
                (None, _) => ObjectVerdict::Holds { since_ms: now_ms, read_ms: started_ms },
            };
            readings.insert(pool.name.clone(), ObjectReading { revision: self.revision, verdict });
        }
        Some(readings)
    }
}

impl State {
    /// Discards the readings of each cluster in which the current command has begun to disrupt a gated node.
    pub(crate) fn discard_outdated_readings(&mut self) {
        let mut read = BTreeSet::new();
        for change in &self.changes {
            let id = if let Change::Cluster(id) = change {
                Some(id)
            } else if let Change::Node(id) = change {
                self.nodes.get(id).and_then(|node| node.placement()).map(|place| &place.cluster)
            } else {
                None
            };
            read.extend(
                id.filter(|id| self.clusters.get(*id).is_some_and(|it| !it.maintenance.gate.objects.is_empty())),
            );
        }
        let is_disrupted =
            |id: &&ClusterId| self.clusters.get(*id).is_some_and(|it| self.disrupted_gated_node(it).is_some());
        let outdated: Vec<ClusterId> = read.into_iter().filter(is_disrupted).cloned().collect();
        for id in outdated {
            self.clusters.get_mut(&id).into_iter().for_each(|cluster| cluster.maintenance.gate.objects.clear());
            self.changes.push(Change::Cluster(id));
        }
    }
}
