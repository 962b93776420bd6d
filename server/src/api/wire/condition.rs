//! Conditions of clusters and nodes.

use muster_proto::admin::v1::Condition as Wire;
use muster_state::{State, record::{Cluster, Node}};

/// Renders the conditions of a cluster.
pub fn of_cluster(_: &State, _: &Cluster, _: u64) -> Vec<Wire> {
    Vec::new()
}

/// Renders the conditions of a node.
pub fn of_node(_: &State, _: &Node) -> Vec<Wire> {
    Vec::new()
}
