//! Starts the defragmentation of etcd, and records what the leader observes of the members' databases.

use std::collections::BTreeSet;

use muster_model::{
    condition::ClusterCondition,
    maintenance::{drain::DrainOptions, upgrade},
};

use crate::{
    ClusterId, NodeId, Reason, Refusal, State,
    etcd::{NO_SPACE, record::EtcdDatabases},
    maintenance::commands::advance_maintenance::require,
    message::msg,
    operation::Kind,
};

impl State {
    /// Records that the current command requests the defragmentation of the members on `nodes`.
    pub(crate) fn request_defragmentation(&mut self, nodes: &BTreeSet<NodeId>) {
        self.request_defragmentation_steps(nodes);
        // While etcd refuses writes, components crash and drains hang. Neither may hold back the cure.
        for operation in self.operations.values_mut().flatten().filter(|it| self.requested.contains(&it.number)) {
            let cluster = self.clusters.get(&operation.cluster);
            let is_full = cluster.is_some_and(|it| it.condition(ClusterCondition::EtcdWritable).reason == NO_SPACE);
            // The request may have joined an operation that waits for the next maintenance window.
            operation.is_automatic = false;
            operation.targets.values_mut().for_each(|target| target.is_repair |= is_full);
        }
    }

    /// Starts the defragmentation that no user has asked for.
    pub(crate) fn start_automatic_defragmentation(&mut self, id: &ClusterId) -> Result<(), Refusal> {
        let nodes = self.nodes_to_defragment(self.cluster(id)?, self.now_ms);
        require(!nodes.is_empty())?;
        self.request_defragmentation_steps(&nodes);
        if let Some(operation) = self.operation_mut(id, self.last_operation) {
            operation.is_automatic = true;
        }
        let text = msg::automatic_defragmentation(&nodes.len());
        self.event(false, Reason::MaintenanceRequested, text, Some(id.clone()), None);
        self.refresh_cluster(id);
        Ok(())
    }

    fn request_defragmentation_steps(&mut self, nodes: &BTreeSet<NodeId>) {
        let drain = DrainOptions::default();
        self.request_steps(Kind::Defragmentation, nodes, &drain, |_, _, _| ((), upgrade::Target::default()));
    }

    pub(super) fn record_etcd_databases(&mut self, id: &ClusterId, databases: EtcdDatabases) -> Result<(), Refusal> {
        if let Some(view) = &mut self.cluster_mut(id)?.etcd {
            view.databases = databases.among(&view.members);
        }
        self.refresh_cluster(id);
        Ok(())
    }
}
