//! Human-readable formatting of each resource kind. JSON and YAML output serializes the API
//! messages directly instead.

mod certificates;
mod cluster;
mod condition;
mod etcd;
mod event;
mod fields;
mod job;
mod maintenance;
mod node;
mod pool;
mod server;
mod snapshot;
mod status;
mod token;
mod voters;

pub(super) use certificates::{certificate_rows, certificates_until, control_plane_rows, renewal};
pub(super) use cluster::{
    cluster_fields, cluster_name, cluster_table, heading_version, kubeconfig_command, running_version, spec, versions,
};
pub(super) use condition::{condition_summary, find_condition, health, is_healthy, unhealthy};
pub(super) use etcd::{etcd_problem, etcd_table};
pub(super) use event::{add_recent_events, event_table};
pub(super) use fields::Fields;
pub(super) use job::job_table;
pub(super) use maintenance::{maintenance_lines, running_upgrade, step, upgrade_plan};
pub(super) use node::{
    add_reported_facts, label, node_fields, node_name, node_table, other_host_name, phase_reason, shown_phase,
};
pub(super) use pool::{PoolItem, lock_table, pool_table};
pub(super) use server::{server_fields, server_name, server_table};
pub(super) use snapshot::{snapshot_summary, snapshot_table};
pub(super) use status::{status_exit, status_fields, verdict_text};
pub(super) use token::{token_table, uses};
pub(super) use voters::Voters;

use crate::console::Table;

/// The space-separated column names of a table. `-o table` shows the first `narrow` columns, and
/// `-o wide` shows all.
struct Columns {
    all: &'static str,
    narrow: usize,
}

impl Columns {
    fn table(&self, wide: bool) -> Table {
        Table::new(self.all.split(' ').take(self.count(wide)))
    }

    fn cut<const N: usize>(&self, wide: bool, cells: [String; N]) -> impl Iterator<Item = String> {
        cells.into_iter().take(self.count(wide))
    }

    fn count(&self, wide: bool) -> usize {
        if wide { usize::MAX } else { self.narrow }
    }
}

#[cfg(test)]
mod tests;
