//! Counts the unavailable nodes of each pool against its `maxUnavailable`, and finds the maintenance
//! domain that is in use.

use super::{Blocker, Disruption, Rule};
use crate::{
    State,
    maintenance::record::Cycle,
    message::msg,
    record::{Cluster, Node},
    topology::Domain,
};

/// How a node counts against its pool's budget.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Availability {
    /// The node serves workloads, or has not joined.
    #[default]
    Available,
    /// A user has excluded the node from the running rollout, so it does not count even if it is down.
    Skipped,
    /// The node may be down, but its Node was last seen to be Ready, so it may still serve workloads.
    Unknown,
    /// The node is not Ready, or stays cordoned until a user acts.
    Unavailable,
    /// The node has a disruptive job without a drain, so it may still serve workloads.
    Busy,
    /// The node is in a maintenance cycle, is switched off, or is unavailable and has a disruptive job.
    InMaintenance,
}

impl Availability {
    /// Checks whether the node uses a unit of its pool's budget.
    pub const fn is_down(self) -> bool {
        matches!(self, Self::Unknown | Self::Unavailable) || self.holds_slot()
    }

    /// Checks whether a drain would take no more capacity from the node's pool.
    const fn is_known_down(self) -> bool {
        matches!(self, Self::Unavailable | Self::InMaintenance)
    }

    /// Checks whether the node counts as in maintenance for [`Rule::Concurrency`] and [`Rule::Domain`].
    pub const fn holds_slot(self) -> bool {
        matches!(self, Self::Busy | Self::InMaintenance)
    }
}

/// The budget of one pool, and its use. All fields are numbers of nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PoolUsage {
    /// The pool's `maxUnavailable`.
    pub budget: u32,
    /// The nodes for which [`Availability::holds_slot`] is true.
    pub in_maintenance: u32,
    /// The nodes that are down, including those in maintenance.
    pub down: u32,
}

impl PoolUsage {
    /// Counts one node.
    pub fn add(&mut self, node: Availability) {
        self.in_maintenance += u32::from(node.holds_slot());
        self.down += u32::from(node.is_down());
    }

    /// Records that a node which was already counted as `node` enters maintenance.
    pub fn occupy(&mut self, node: Availability) {
        self.in_maintenance += u32::from(!node.holds_slot());
        self.down += u32::from(!node.is_down());
    }

    /// Checks whether starting maintenance on a worker that counts as `node` would violate `rule`.
    pub fn violates(self, rule: Rule, node: Availability) -> bool {
        let others_down = self.down.saturating_sub(u32::from(node.is_down()));
        // The node's own maintenance may have begun without a free slot, as with `--now` or an uncordon.
        let others_in_maintenance = self.in_maintenance.saturating_sub(u32::from(node.holds_slot()));
        (rule == Rule::Concurrency && others_in_maintenance >= self.budget)
            || (rule == Rule::Budget && others_down >= self.budget && !node.is_known_down())
    }
}

impl Cluster {
    /// Returns the position in the spec of the pool whose budget the node uses. A pool cannot be removed
    /// while it has a node.
    pub(crate) fn pool_index(&self, node: &Node) -> usize {
        let position = |name: &String| self.spec.pools.iter().position(|pool| pool.name == *name);
        let former = node.maintenance.cycle.as_ref().filter(|it| it.is_active()).and_then(|it| it.former_pool.as_ref());
        former.and_then(position).or_else(|| position(&node.placement()?.pool)).unwrap_or_default()
    }

    /// Returns how `node` counts against its pool's budget.
    pub(crate) fn availability(&self, node: &Node) -> Availability {
        let (own, record) = (&node.maintenance, &self.maintenance);
        let has_job = node.has_joined() && node.open_jobs().any(|job| Disruption::of(job.kind).is_some());
        let is_skipped =
            record.running().is_some_and(|it| own.skipped_in == it.number && own.tolerated_failure.is_none());
        // The Node may have become Ready since the last sync listed it.
        let is_listed = node.placement().is_some_and(|place| record.unavailable.contains(&place.name));
        let ready_ms = node.api.as_ref().filter(|it| it.node.as_ref().is_some_and(|it| it.ready)).map(|it| it.at_ms);
        let without_job = if own.cycle.as_ref().is_some_and(Cycle::is_active) || node.is_switched_off() {
            Availability::InMaintenance
        } else if is_skipped {
            Availability::Skipped
        } else if own.cycle.is_some() || (is_listed && ready_ms.is_none_or(|at_ms| at_ms < record.sync_started_ms)) {
            Availability::Unavailable
        } else if is_listed || (node.has_joined() && !node.counts_as_ready()) || node.is_returning() {
            if ready_ms.is_some() { Availability::Unknown } else { Availability::Unavailable }
        } else {
            Availability::Available
        };
        if !has_job || is_skipped {
            without_job
        } else if without_job.is_known_down() {
            Availability::InMaintenance
        } else {
            Availability::Busy
        }
    }
}

impl State {
    /// Returns the usage of each of the cluster's pools, in the order of its spec.
    pub(crate) fn pool_usage(&self, cluster: &Cluster) -> Vec<PoolUsage> {
        let mut pools = vec![(PoolUsage::default(), 0); cluster.spec.pools.len()];
        for node in self.nodes_of(&cluster.id) {
            let Some((usage, size)) = pools.get_mut(cluster.pool_index(node)) else { continue };
            let availability = cluster.availability(node);
            usage.add(availability);
            *size += u32::from(node.has_joined() || availability.is_down());
        }
        let pools = pools.into_iter().zip(&cluster.spec.pools);
        pools.map(|((usage, size), pool)| PoolUsage { budget: pool.budget(size), ..usage }).collect()
    }

    /// Checks [`Rule::Domain`].
    pub(super) fn other_busy_domain(&self, cluster: &Cluster, node: &Node) -> Option<Blocker> {
        let own = Some(cluster.domain_of(node)).filter(|domain| *domain != Domain::Cluster)?;
        let is_busy = |it: &&Node| cluster.domain_of(it) != own && cluster.availability(it).holds_slot();
        let (other, key) = (self.nodes_of(&cluster.id).find(is_busy)?, &cluster.spec.maintenance_domain);
        Some(Blocker::Waiting(match cluster.domain_of(other) {
            Domain::Label(value) => msg::domain_in_maintenance(&other.label(), &key, &value),
            Domain::Cluster | Domain::Unknown(_) => msg::unknown_domain_in_maintenance(&other.label(), &key),
        }))
    }

    /// Checks [`Rule::Concurrency`] or [`Rule::Budget`].
    pub(super) fn budget_violation(&self, rule: Rule, cluster: &Cluster, node: &Node, now_ms: u64) -> Option<Blocker> {
        let why = if node.is_control_plane() {
            let restarting = self.exclusive_job(&cluster.id).map(|job| &job.node).filter(|id| **id != node.id);
            let is_busy =
                |it: &&Node| it.maintenance.cycle.as_ref().is_some_and(Cycle::is_active) || restarting == Some(&it.id);
            let other = self.control_planes(&cluster.id).find(is_busy).filter(|_| rule == Rule::Budget)?;
            msg::control_plane_in_maintenance(&other.label())
        } else {
            let usage = *self.pool_usage(cluster).get(cluster.pool_index(node))?;
            if usage.violates(rule, cluster.availability(node)) {
                msg::budget_used_up(&node.placement()?.pool, &usage.budget)
            } else {
                (rule == Rule::Budget && !cluster.maintenance.has_fresh_sync(now_ms))
                    .then(msg::unavailable_nodes_unknown)?
            }
        };
        Some(Blocker::Waiting(why))
    }
}
