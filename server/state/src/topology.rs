//! A node's labels, its move to another pool, and its maintenance domain (docs/clusters/topology.md).

pub(crate) mod commands;

use std::collections::BTreeMap;

use crate::{
    NodeId, NodeName, State,
    record::{Cluster, ClusterSpec, Labelling, Node, Pool},
};

/// A set of nodes that may be in maintenance together.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Domain<'a> {
    /// All nodes of a cluster that has no `maintenanceDomain`.
    Cluster,
    /// The nodes on which Muster has set this value of the label.
    Label(&'a str),
    /// One node that lacks the label, and so may be anywhere.
    Unknown(&'a NodeId),
}

/// The etcd members that share a maintenance domain, and that etcd cannot lose.
#[derive(Debug, PartialEq, Eq)]
pub struct EtcdMajority<'a> {
    /// The value of the domain's label.
    pub domain: &'a str,
    /// The names of the members' nodes, sorted.
    pub nodes: Vec<String>,
    /// The number of all voting members.
    pub voters: usize,
}

impl Cluster {
    /// Returns the labels and taints that the cluster file gives `node` in its current pool.
    pub fn labelling_of(&self, node: &Node) -> Option<Labelling> {
        Some(self.spec.labelling(self.pool_of(node)?, &node.placement()?.name))
    }

    /// Returns the maintenance domain of `node`.
    pub fn domain_of<'a>(&self, node: &'a Node) -> Domain<'a> {
        match node.labelling.labels.get(&self.spec.maintenance_domain) {
            _ if self.spec.maintenance_domain.is_empty() => Domain::Cluster,
            Some(value) => Domain::Label(value),
            None => Domain::Unknown(&node.id),
        }
    }

    /// Returns the pool into which a rollout must still move the joined `node`, if any.
    pub fn destination_of(&self, node: &Node) -> Option<&Pool> {
        let place = node.placement()?;
        let pool = self.spec.pool(self.configuration.moves.get(&place.name)?)?;
        (pool.name != place.pool && pool.role == place.role && node.has_joined()).then_some(pool)
    }

    /// Returns the pool whose settings a rollout gives `node`.
    pub fn target_pool(&self, node: &Node) -> Option<&Pool> {
        self.destination_of(node).or_else(|| self.pool_of(node))
    }

    /// Checks whether `node` has just moved, and its Node still lacks the new pool's labels or taints.
    pub fn awaits_labels(&self, node: &Node) -> bool {
        node.maintenance.cycle.as_ref().is_some_and(|cycle| cycle.former_pool.is_some())
            && node.may_be_labelled()
            && self.labelling_of(node).is_some_and(|wanted| wanted != node.labelling)
    }
}

impl Node {
    /// Checks whether the node has joined, and has registered its Node.
    pub(crate) fn may_be_labelled(&self) -> bool {
        self.observation.as_ref().is_some_and(|seen| seen.found) && self.has_joined()
    }
}

impl State {
    /// Returns the nodes of `cluster` that `spec` lists in another pool of their role, with that pool.
    pub fn moves_for(&self, cluster: &Cluster, spec: &ClusterSpec) -> BTreeMap<NodeName, String> {
        let named = spec.nodes_by_name();
        let moves = self.nodes_of(&cluster.id).filter_map(Node::placement).filter_map(|place| {
            let (pool, _) = named.get(&place.name)?;
            (pool.name != place.pool && pool.role == place.role).then(|| (place.name.clone(), pool.name.clone()))
        });
        moves.collect()
    }

    /// Returns the joined nodes that `spec` moves, unless their move was requested before. Each comes with
    /// its new pool.
    pub fn new_moves<'a>(&'a self, cluster: &'a Cluster, spec: &'a ClusterSpec) -> Vec<(&'a Node, &'a Pool)> {
        let moves = self.moves_for(cluster, spec).into_iter();
        let new = moves.filter(|(name, pool)| cluster.configuration.moves.get(name) != Some(pool));
        let new = new.filter_map(|(name, pool)| Some((self.node_named(&cluster.id, &name)?, spec.pool(&pool)?)));
        new.filter(|(node, _)| node.has_joined()).collect()
    }

    /// Returns the nodes that the running rollout moves, and that `spec` leaves in their pools.
    pub(crate) fn withdrawn_moves<'a>(&'a self, cluster: &'a Cluster, spec: &ClusterSpec) -> Vec<&'a Node> {
        if cluster.configuration.moves.is_empty() || cluster.rolling_generation().is_none() {
            return Vec::new();
        }
        let moves = self.moves_for(cluster, spec);
        let names = cluster.configuration.moves.keys().filter(|name| !moves.contains_key(*name));
        names.filter_map(|name| self.node_named(&cluster.id, name)).filter(|node| node.has_joined()).collect()
    }

    /// Returns the maintenance domain that holds a majority of several etcd members, if there is one.
    pub fn etcd_majority<'a>(&'a self, cluster: &'a Cluster) -> Option<EtcdMajority<'a>> {
        if !self.is_etcd_on_control_planes(cluster) {
            return None;
        }
        let (mut domains, mut voters) = (BTreeMap::<Domain<'_>, Vec<String>>::new(), 0);
        // Without access to etcd, each joined control plane counts as a voter.
        let members = cluster.etcd.iter().flat_map(|view| &view.members).filter(|it| it.is_voter()).count();
        let votes = |node: &&Node| members == 0 || self.member_of(node).is_some_and(|it| it.is_voter());
        for node in self.joined_control_planes(&cluster.id).filter(votes) {
            domains.entry(cluster.domain_of(node)).or_default().push(node.label());
            voters += 1;
        }
        let voters = members.max(voters);
        let (Domain::Label(domain), mut nodes) = domains.into_iter().find(|(_, it)| 2 * it.len() > voters)? else {
            return None;
        };
        nodes.sort();
        (voters > 1).then_some(EtcdMajority { domain, nodes, voters })
    }
}
