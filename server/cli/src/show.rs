//! The formatting that all resource kinds share. JSON and YAML output serializes the API
//! messages directly instead.

pub mod condition;
pub(crate) mod event;
mod fields;
pub(crate) mod listing;
pub(crate) mod resources;

pub(super) use event::render_description;
pub(super) use fields::Fields;
pub use muster_health::show::{
    cluster_name, endpoint, find_condition, first_names, in_maintenance, is_failing, is_healthy, is_rolling_out,
    is_upgrade, label, phase_reason, rollout_participle, running_rollout, step,
};

use std::collections::BTreeMap;

use muster_model::ClusterSpec;
use muster_proto::admin::v1::{Cluster, Node};

use crate::console::Table;

/// The space-separated column names of a table. `-o table` shows the first `narrow` columns, and
/// `-o wide` shows all.
pub(crate) struct Columns {
    pub(crate) all: &'static str,
    pub(crate) narrow: usize,
}

impl Columns {
    pub(crate) fn table(&self, wide: bool) -> Table {
        Table::new(self.all.split(' ').take(self.count(wide)))
    }

    pub(crate) fn cut<const N: usize>(&self, wide: bool, cells: [String; N]) -> impl Iterator<Item = String> {
        cells.into_iter().take(self.count(wide))
    }

    pub(crate) fn count(&self, wide: bool) -> usize {
        if wide { usize::MAX } else { self.narrow }
    }
}

/// Returns the cluster's spec, ignoring fields that this version of the CLI does not recognize.
pub fn spec(cluster: &Cluster) -> ClusterSpec {
    cluster.spec.as_ref().map(|spec| spec.read()).unwrap_or_default()
}

/// Returns the cluster's labels.
pub(crate) fn cluster_labels(cluster: &Cluster) -> BTreeMap<String, String> {
    cluster.spec.iter().flat_map(|spec| spec.labels.clone()).collect()
}

/// Returns the node's resource name, `node/ID`.
pub(crate) fn node_name(node: &Node) -> String {
    format!("node/{}", node.id)
}

#[cfg(test)]
mod tests;
