//! Counts the unavailable nodes of each pool against its `maxUnavailable`, and finds the maintenance
//! domain that is in use.

use std::collections::BTreeSet;

use super::{Blocker, Disruption, Override, Rule, avoids_mutual_waits};
use crate::{
    NodeName, State,
    conflict::NewWork,
    maintenance::record::Cycle,
    message::msg,
    power::record::Place,
    record::{Cluster, Node, Role},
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
    /// The node has a disruptive job without a drain, or is back in its [`Place`], so it may serve workloads.
    Busy,
    /// The node is in a maintenance cycle, has yet to return to its [`Place`], or is unavailable and has a disruptive job.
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

    /// Checks whether Pods that are evicted elsewhere may start on the node.
    const fn is_schedulable(self) -> bool {
        matches!(self, Self::Available | Self::Unknown | Self::Busy)
    }

    /// Checks whether the node counts as in maintenance for [`Rule::Concurrency`] and [`Rule::Domain`].
    pub const fn holds_slot(self) -> bool {
        matches!(self, Self::Busy | Self::InMaintenance)
    }
}

/// Whether a restart of a node would take anything from its cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Readiness {
    /// The node works, or nothing shows that it does not.
    #[default]
    Ready,
    /// Its Node is not Ready, or its kubelet or a component of its control plane is down.
    NotReady,
}

impl Readiness {
    /// Returns `given`, with [`Override::NotReady`] if `disruption` only restarts what is already down. A
    /// drain has that override only through its request, because it may precede a wipe.
    pub fn overrides(self, disruption: Disruption, given: &[Override]) -> Vec<Override> {
        let restarts =
            matches!(disruption, Disruption::ConfigureHost | Disruption::RestartKubelet | Disruption::PowerOff);
        given.iter().copied().chain((restarts && self == Self::NotReady).then_some(Override::NotReady)).collect()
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
    /// The nodes on which Pods may start.
    pub schedulable: u32,
    /// The nodes that maintenance has taken out of service, and is to bring back.
    pub out_of_service: u32,
}

impl PoolUsage {
    /// Counts one node.
    pub fn add(&mut self, node: Availability) {
        self.in_maintenance += u32::from(node.holds_slot());
        self.down += u32::from(node.is_down());
        self.schedulable += u32::from(node.is_schedulable());
        self.out_of_service += u32::from(node == Availability::InMaintenance);
    }

    /// Records that a node which was already counted as `node` is drained.
    pub fn drain(&mut self, node: Availability) {
        self.occupy(node);
        self.schedulable = self.schedulable.saturating_sub(u32::from(node.is_schedulable()));
        self.out_of_service += u32::from(node != Availability::InMaintenance);
    }

    /// Checks whether a node that counts as `node` is the pool's last schedulable one.
    pub const fn is_last(self, node: Availability) -> bool {
        node.is_schedulable() && self.schedulable == 1
    }

    /// Checks whether the pool has no schedulable node until some maintenance ends.
    pub const fn is_emptied(self) -> bool {
        self.schedulable == 0 && self.out_of_service > 0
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
    pub fn pool_index(&self, node: &Node) -> usize {
        let position = |name: &String| self.spec.pools.iter().position(|pool| pool.name == *name);
        let former = node.maintenance.cycle.as_ref().filter(|it| it.is_active()).and_then(|it| it.former_pool.as_ref());
        // A successor that joins another pool still holds its place in the pool that has lost a node.
        let of_place = || position(&self.place(&node.placement()?.name)?.pool);
        former.and_then(position).or_else(of_place).or_else(|| position(&node.placement()?.pool)).unwrap_or_default()
    }

    /// Returns how `node` counts against its pool's budget.
    pub fn availability(&self, node: &Node) -> Availability {
        let (own, record) = (&node.maintenance, &self.maintenance);
        let has_job = node.has_joined() && node.open_jobs().any(|job| Disruption::of(job.kind).is_some());
        let is_skipped =
            record.running().is_some_and(|it| own.skipped_in == it.number && own.tolerated_failure.is_none());
        // The Node may have become Ready since the last sync listed it.
        let is_listed = node.placement().is_some_and(|place| record.unavailable.contains(&place.name));
        let ready_ms = node.api.as_ref().filter(|it| it.node.as_ref().is_some_and(|it| it.ready)).map(|it| it.at_ms);
        let has_place = node.placement().is_some_and(|it| self.place(&it.name).is_some());
        let is_in_cycle = own.cycle.as_ref().is_some_and(Cycle::is_active);
        let without_job = if is_in_cycle {
            Availability::InMaintenance
        } else if has_place && !is_skipped {
            // A node that is back serves Pods again, so its next drain needs room in the budget.
            let is_back = node.counts_as_ready() && !node.is_switched_off();
            if is_back { Availability::Busy } else { Availability::InMaintenance }
        } else if is_skipped {
            Availability::Skipped
        } else if own.cycle.is_some() || (is_listed && ready_ms.is_none_or(|at_ms| at_ms < record.sync_started_ms)) {
            Availability::Unavailable
        } else if is_listed
            || (node.has_joined() && !node.counts_as_ready())
            || node.is_returning()
            || node.is_switched_off()
        {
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
    /// Returns whether `node` is known not to work. A silent agent alone shows nothing.
    pub fn readiness(&self, cluster: &Cluster, node: &Node) -> Readiness {
        #[cfg(feature = "testing")]
        if crate::testing::Safeguard::NotReadyOverride.is_removed() {
            return Readiness::Ready;
        }
        let observed = node.api.as_ref().filter(|_| cluster.is_connected());
        let api_shows_it = observed.is_some_and(|it| it.node.as_ref().is_none_or(|object| !object.ready));
        let agent_shows_it = node.attached.is_some() && (node.lacks_kubelet() || !node.stopped_pods().is_empty());
        let etcd_shows_it = cluster.etcd.as_ref().is_some_and(|view| view.is_current())
            && self.member_of(node).is_some_and(|own| !own.healthy);
        if node.has_joined() && (api_shows_it || agent_shows_it || etcd_shows_it) {
            Readiness::NotReady
        } else {
            Readiness::Ready
        }
    }

    /// Returns the places whose names have no node now.
    pub fn vacant_places<'a>(&'a self, cluster: &'a Cluster) -> impl Iterator<Item = (&'a NodeName, &'a Place)> {
        cluster.places().filter(|(name, _)| self.node_named(&cluster.id, name).is_none())
    }

    /// Returns the steady nodes that the cluster's record lists as unavailable, or with a place. All other steady nodes
    /// are [`Availability::Available`].
    pub fn listed_steady_nodes<'a>(&'a self, cluster: &'a Cluster) -> impl Iterator<Item = &'a Node> {
        let placed = cluster.places().map(|(name, _)| name);
        let names: BTreeSet<&NodeName> = cluster.maintenance.unavailable.iter().chain(placed).collect();
        names.into_iter().filter_map(|name| self.node_named(&cluster.id, name)).filter(|node| node.is_steady())
    }

    /// Returns the usage of each of the cluster's pools, in the order of its spec.
    pub fn pool_usage(&self, cluster: &Cluster) -> Vec<PoolUsage> {
        let mut pools = vec![(PoolUsage::default(), 0); cluster.spec.pools.len()];
        let position = |name: &str| cluster.spec.pools.iter().position(|pool| pool.name == name);
        let listed: Vec<&Node> = self.listed_steady_nodes(cluster).collect();
        let mut available = vec![0; pools.len()];
        for (pool, steady) in self.steady_counts(&cluster.id) {
            available.get_mut(position(pool).unwrap_or_default()).into_iter().for_each(|count| *count += steady);
        }
        for place in listed.iter().filter_map(|node| node.placement()) {
            available.get_mut(position(&place.pool).unwrap_or_default()).into_iter().for_each(|count| *count -= 1);
        }
        for ((usage, size), available) in pools.iter_mut().zip(available) {
            usage.schedulable = u32::try_from(available).unwrap_or(u32::MAX);
            *size = usage.schedulable;
        }
        let mut count = |pool: usize, availability: Availability| {
            if let Some((usage, size)) = pools.get_mut(pool) {
                usage.add(availability);
                *size += 1;
            }
        };
        for node in self.active_nodes_of(&cluster.id).chain(listed) {
            let availability = cluster.availability(node);
            if node.has_joined() || availability.is_down() {
                count(cluster.pool_index(node), availability);
            }
        }
        for (_, place) in self.vacant_places(cluster) {
            if let Some(pool) = position(&place.pool) {
                count(pool, Availability::InMaintenance);
            }
        }
        let pools = pools.into_iter().zip(&cluster.spec.pools);
        pools.map(|((usage, size), pool)| PoolUsage { budget: pool.budget(size), ..usage }).collect()
    }

    /// Checks [`Rule::LastNode`].
    pub(super) fn other_empty_pool(&self, cluster: &Cluster, node: &Node) -> Option<Blocker> {
        let own = cluster.pool_index(node);
        let is_spare = |it: &Node| {
            it.id != node.id
                && it.has_joined()
                && cluster.pool_index(it) == own
                && cluster.availability(it).is_schedulable()
        };
        if !node.has_joined()
            || !cluster.availability(node).is_schedulable()
            || self.nodes_of(&cluster.id).any(is_spare)
        {
            return None;
        }
        let emptied = self.pool_usage(cluster).into_iter().position(PoolUsage::is_emptied)?;
        Some(Blocker::Waiting(msg::other_pool_is_empty(&cluster.spec.pools.get(emptied)?.name)))
    }

    /// Checks whether `node` keeps its maintenance domain in use.
    pub fn holds_domain(&self, cluster: &Cluster, node: &Node) -> bool {
        let awaits_rollout = || node.is_control_plane() && !node.has_joined() && self.yields_to_rollout(cluster);
        cluster.availability(node).holds_slot() && !awaits_rollout()
    }

    /// Returns the names without a node that keep a maintenance domain in use, each with that domain.
    pub fn vacant_domains<'a>(&'a self, cluster: &'a Cluster) -> impl Iterator<Item = (&'a NodeName, Domain<'a>)> {
        let awaits_rollout = |place: &Place| {
            cluster.spec.pool(&place.pool).is_some_and(|pool| pool.role == Role::ControlPlane)
                && self.yields_to_rollout(cluster)
        };
        let awaited = self.vacant_places(cluster).filter(move |(_, place)| !awaits_rollout(place));
        awaited.map(|(name, place)| (name, place.domain()))
    }

    /// Checks whether no control plane can begin its join until the running rollout has come further.
    pub fn rollout_holds_joins(&self, cluster: &Cluster) -> bool {
        cluster.maintenance.running().is_some() && self.why_control_planes_wait(cluster).is_some()
    }

    /// Checks whether the running rollout must let the removal of `node` end, instead of updating it.
    pub fn rollout_awaits_removal(&self, cluster: &Cluster, node: &Node) -> bool {
        // Such a removal cannot begin, because it waits for a control plane whose join waits for the rollout.
        let awaits_rollout = || {
            node.is_control_plane()
                && node.maintenance.request.is_some()
                && !node.maintenance.cycle.as_ref().is_some_and(Cycle::is_active)
                && self.absent_control_plane(cluster, node).is_some()
                && self.yields_to_rollout(cluster)
        };
        !NewWork::NodeUpdate.may_start(cluster, Some(node)) && !awaits_rollout()
    }

    /// Checks whether the rollout need not wait for an absent control plane, because it holds that join back.
    fn yields_to_rollout(&self, cluster: &Cluster) -> bool {
        avoids_mutual_waits() && self.rollout_holds_joins(cluster)
    }

    /// Checks [`Rule::Domain`].
    pub(super) fn other_busy_domain(&self, cluster: &Cluster, node: &Node) -> Option<Blocker> {
        let own = Some(cluster.domain_of(node)).filter(|domain| *domain != Domain::Cluster)?;
        let is_busy = |it: &&Node| cluster.domain_of(it) != own && self.holds_domain(cluster, it);
        let candidates = self.active_nodes_of(&cluster.id).chain(self.listed_steady_nodes(cluster));
        let of_node = candidates.filter(is_busy).min_by_key(|it| &it.id).map(|it| (it.label(), cluster.domain_of(it)));
        let of_place = || {
            let (name, domain) = self.vacant_domains(cluster).find(|(_, domain)| *domain != own)?;
            Some((name.to_string(), domain))
        };
        let ((name, domain), key) = (of_node.or_else(of_place)?, &cluster.spec.maintenance_domain);
        Some(Blocker::Waiting(match domain {
            Domain::Label(value) => msg::domain_in_maintenance(&name, &key, &value),
            Domain::Cluster | Domain::Unknown(_) => msg::unknown_domain_in_maintenance(&name, &key),
        }))
    }

    /// Returns the name of another control plane whose return the control plane `node` must await.
    pub fn absent_control_plane<'a>(&self, cluster: &'a Cluster, node: &Node) -> Option<&'a NodeName> {
        let is_awaited = |(name, place): &(&NodeName, &Place)| {
            let successor = self.node_named(&cluster.id, name);
            let is_other = successor.is_none_or(|it| it.id != node.id);
            // The rollout that holds its join back may need this node's drain. A removal never is that work.
            let cannot_join =
                || !successor.is_some_and(Node::has_joined) && self.why_control_planes_wait(cluster).is_some();
            cluster.spec.pool(&place.pool).is_some_and(|pool| pool.role == Role::ControlPlane)
                && is_other
                && (node.maintenance.removal.is_some() || !cannot_join())
        };
        cluster.places().find(is_awaited).map(|(name, _)| name)
    }

    /// Checks [`Rule::Budget`] for the power cut of a worker that counts as in maintenance, but may serve Pods again.
    pub(super) fn budget_violation_of_returned(&self, cluster: &Cluster, node: &Node) -> Option<Blocker> {
        let is_ready = node.api.as_ref().and_then(|seen| seen.node.as_ref()).is_some_and(|object| object.ready);
        let may_serve = is_ready
            && !node.is_switched_off()
            && node.maintenance.cycle.as_ref().is_none_or(Cycle::is_ending)
            && !node.is_control_plane();
        if !may_serve || cluster.availability(node) != Availability::InMaintenance {
            return None;
        }
        let (usage, pool) = (*self.pool_usage(cluster).get(cluster.pool_index(node))?, &node.placement()?.pool);
        let is_used_up = usage.violates(Rule::Budget, Availability::Busy);
        is_used_up.then(|| Blocker::Waiting(msg::budget_used_up(pool, &usage.budget)))
    }

    /// Checks [`Rule::Concurrency`] or [`Rule::Budget`].
    pub(super) fn budget_violation(&self, rule: Rule, cluster: &Cluster, node: &Node) -> Option<Blocker> {
        let why = if !node.is_control_plane() {
            let usage = *self.pool_usage(cluster).get(cluster.pool_index(node))?;
            let pool = &node.placement()?.pool;
            usage.violates(rule, cluster.availability(node)).then(|| msg::budget_used_up(pool, &usage.budget))
        } else if rule == Rule::Budget {
            let restarting = self.exclusive_job(&cluster.id).map(|job| &job.node);
            let is_busy = |it: &&Node| {
                it.id != node.id
                    && (it.maintenance.cycle.as_ref().is_some_and(Cycle::is_active) || restarting == Some(&it.id))
            };
            let busy = self.control_planes(&cluster.id).find(is_busy);
            let absent =
                || self.absent_control_plane(cluster, node).map(|name| msg::control_plane_has_not_returned(name));
            busy.map(|other| msg::control_plane_in_maintenance(&other.label())).or_else(absent)
        } else {
            None
        };
        why.map(Blocker::Waiting)
    }
}
