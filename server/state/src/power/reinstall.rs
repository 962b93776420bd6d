//! Decides when a reinstall removes its node. A removal cannot be undone, and the machine returns only if the
//! boot network and the image work, so not even `--now` lifts these limits.

use std::collections::BTreeSet;

use super::{
    Task,
    record::{Absence, PowerStep},
};
use crate::{
    NodeName, State,
    operation::Kind,
    record::{Cluster, Node, Role},
};

impl Task<'_> {
    pub(crate) fn has_begun_reinstall(&self) -> bool {
        self.operation.kind == Kind::Reinstall && self.step() != Some(PowerStep::AwaitTurn)
    }
}

impl State {
    /// Checks whether a reinstall has had its turn on `node`.
    pub(crate) fn is_being_reinstalled(&self, node: &Node) -> bool {
        let task = node.placement().and_then(|it| self.power_task(&it.cluster, &it.name));
        task.is_some_and(|task| task.step() == Some(PowerStep::AwaitRemoval))
    }

    /// Returns the names that share a limit with `node`, and whose reinstall or replacement has not ended.
    pub fn absent_peers<'a>(&'a self, cluster: &'a Cluster, node: &Node) -> BTreeSet<&'a NodeName> {
        let is_peer = |pool: &str| match cluster.spec.pool(pool) {
            Some(pool) if pool.role == Role::ControlPlane => node.is_control_plane(),
            _ => node.placement().is_some_and(|own| own.pool == pool),
        };
        let begun = self.power_tasks(cluster).filter(|task| {
            let current = self.node_named(&cluster.id, task.name).and_then(Node::placement).map(|it| &it.pool);
            let next = task.work.provision.as_ref().map(|it| &it.pool);
            task.has_begun_reinstall() && current.into_iter().chain(next).any(|pool| is_peer(pool))
        });
        let removed = cluster.places().filter(|(_, place)| place.cause != Absence::PowerCut && is_peer(&place.pool));
        begun.map(|task| task.name).chain(removed.map(|(name, _)| name)).collect()
    }
}
