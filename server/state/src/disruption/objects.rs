//! The rule of the gates on a cluster's own objects (docs/clusters/protect-storage.md).

use super::{Blocker, Readiness};
use crate::{
    State,
    maintenance::{
        object_gates::{ObjectVerdict, READING_TTL_MS},
        record::Cycle,
    },
    message::{Message, msg},
    record::{Cluster, Node, Pool},
};

impl Cluster {
    /// Returns the pool whose gates on objects apply to `node`: the one whose budget it uses, or else the one to which it
    /// moves. One change can move both a node and its gate, as to rename a pool.
    pub fn gated_pool(&self, node: &Node) -> Option<&Pool> {
        let is_gated = |pool: &&Pool| pool.health_gate.has_objects();
        if !self.has_object_gates() {
            return None;
        }
        self.spec.pools.get(self.pool_index(node)).filter(is_gated).or_else(|| self.target_pool(node).filter(is_gated))
    }
}

impl State {
    /// Returns a node of a gated pool whose maintenance the objects may not show yet.
    pub fn disrupted_gated_node<'a>(&'a self, cluster: &'a Cluster) -> Option<&'a Node> {
        let is_in_cycle = |node: &&Node| node.maintenance.cycle.as_ref().is_some_and(Cycle::is_active);
        // Once a node is known to be down, the objects decide. Its name may hold its place for days.
        let placed = cluster.places().filter_map(|(name, _)| self.node_named(&cluster.id, name));
        let mut disrupted =
            self.active_nodes_of(&cluster.id).filter(is_in_cycle).chain(placed.filter(|node| node.counts_as_ready()));
        disrupted.find(|node| cluster.gated_pool(node).is_some())
    }

    /// Returns why the gates on objects of `pool` are closed at `now_ms`, if they are. The pool must have such gates.
    pub fn why_objects_wait(&self, cluster: &Cluster, pool: &Pool, now_ms: u64) -> Option<Message> {
        let settle = pool.health_gate.settling_time();
        let why = match (self.disrupted_gated_node(cluster), cluster.object_verdict(&pool.name)) {
            (Some(node), _) => msg::gated_node_in_maintenance(&node.label()),
            (None, Some(ObjectVerdict::Fails(problem))) => Message::from(problem.as_str()),
            (None, Some(ObjectVerdict::Holds { since_ms, read_ms }))
                if now_ms.saturating_sub(*read_ms) <= READING_TTL_MS =>
            {
                if *read_ms >= since_ms.saturating_add(settle.as_millis()) {
                    return None;
                }
                msg::objects_settling(&settle.to_string())
            }
            (None, Some(ObjectVerdict::Holds { .. }) | None) => msg::objects_not_read(),
        };
        Some(msg::object_gate_closed(&pool.name, &why))
    }

    /// Checks the rule `Objects`. A node that is out of service may be why the gate is closed, so it does not wait.
    pub(super) fn closed_object_gate(&self, cluster: &Cluster, node: &Node, now_ms: u64) -> Option<Blocker> {
        let (pool, own) = (cluster.gated_pool(node)?, &node.maintenance);
        let is_drained = own.cycle.as_ref().is_some_and(Cycle::is_held_after_evictions);
        // Only a user's request counts: a node can seem down for a moment in the middle of a rollout.
        let is_down = own.request.is_some() && self.readiness(cluster, node) == Readiness::NotReady;
        if is_drained || is_down || !node.has_joined() {
            return None;
        }
        self.why_objects_wait(cluster, pool, now_ms).map(Blocker::Waiting)
    }

    /// Checks whether a power cut is pending for a node whose pool has gates on the cluster's objects.
    pub fn awaits_gated_power_cut(&self, cluster: &Cluster) -> bool {
        let is_gated = |node: &Node| cluster.gated_pool(node).is_some();
        cluster.has_object_gates()
            && self
                .power_tasks(cluster)
                .any(|task| task.is_pending_cut() && self.node_named(&cluster.id, task.name).is_some_and(is_gated))
    }
}
