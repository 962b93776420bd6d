use serde::{Deserialize, Serialize};

use crate::{
    Change, ClusterId, Refusal, State, command::StartRollout, limits, maintenance::record::RolloutOptions,
    record::Cluster, state::Context,
};

/// Records the leader's plan to update the nodes that lack the published generation or deferred host settings,
/// and starts that rollout unless the plan has a blocker.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordAutomaticPlan {
    /// The cluster.
    pub cluster: ClusterId,
    /// The spec revision that was planned. The command is ignored if the spec has changed since.
    pub revision: u64,
    /// The blockers that `muster cluster apply` would report.
    pub blockers: Vec<String>,
}

impl StartRollout {
    /// Returns the rollout that updates the nodes which lack the published generation.
    pub fn automatic(cluster: &Cluster) -> Self {
        let from = cluster.spec.kubernetes.version.clone();
        Self { cluster: cluster.id.clone(), from, releases: Vec::new(), options: RolloutOptions::default() }
    }
}

impl RecordAutomaticPlan {
    /// Checks whether the command would start a rollout or record another blocker.
    pub fn changes_state(&self, state: &State) -> bool {
        state.clusters.get(&self.cluster).is_some_and(|cluster| {
            cluster.revision == self.revision
                && state.has_missed_generation(cluster)
                && (self.blockers.is_empty() || cluster.maintenance.automatic_blocker != self.blocker())
        })
    }

    fn blocker(&self) -> String {
        limits::clip(&self.blockers.join("; "))
    }

    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let (id, cluster) = (&self.cluster, state.cluster(&self.cluster)?);
        if !self.changes_state(state) {
            return Ok(());
        } else if !self.blockers.is_empty() {
            state.clusters.get_mut(id).into_iter().for_each(|it| it.maintenance.automatic_blocker = self.blocker());
            state.changes.push(Change::Cluster(id.clone()));
            return Ok(());
        }
        let rollout = StartRollout::automatic(cluster);
        rollout.check(state, cluster)?;
        let number = |state: &State| Some(state.clusters.get(id)?.maintenance.rollout.as_ref()?.number);
        let last = number(state);
        rollout.start(state, context.now_ms);
        // Only a user's request includes the nodes that a user skipped.
        let new = number(state).unwrap_or_default();
        state.update_nodes_of(id, |node| {
            if Some(node.maintenance.skipped_in) == last {
                node.maintenance.skipped_in = new;
            }
        });
        Ok(())
    }
}
