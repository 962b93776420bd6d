//! Human-readable formatting of each resource kind. JSON and YAML output serializes the API
//! messages directly instead.

mod event;
mod fields;
mod status;

pub(super) use crate::certificate_renewal::output::{certificate_rows, certificates_until, control_plane_rows};
pub(super) use crate::cluster::output::condition::{condition_summary, health};
pub(super) use crate::cluster::output::pool::{PoolItem, lock_table, pool_table};
pub(super) use crate::cluster::output::{
    cluster_fields, cluster_table, heading_version, kubeconfig_command, running_version, spec, versions,
};
pub(super) use crate::etcd::output::{etcd_problem, etcd_table};
pub(super) use crate::etcd_backup::output::{snapshot_summary, snapshot_table};
pub(super) use crate::job::output::job_table;
pub(super) use crate::maintenance::output::{api_outage, maintenance_lines, node_names, rollout_plan};
pub(super) use crate::node::output::{
    add_reported_facts, node_fields, node_name, node_table, other_host_name, shown_phase,
};
pub(super) use crate::server::output::voters::Voters;
pub(super) use crate::server::output::{server_fields, server_name, server_table};
pub(super) use crate::token::output::{token_table, uses};
pub(super) use event::{add_recent_events, event_table};
pub(super) use fields::Fields;
pub(super) use muster_health::show::{
    cluster_name, endpoint, find_condition, first_names, in_maintenance, is_failing, is_healthy, is_rolling_out,
    is_upgrade, label, phase_reason, rollout_participle, running_rollout, step,
};
pub(super) use status::{status_exit, status_fields, verdict_text};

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

#[cfg(test)]
mod tests;
