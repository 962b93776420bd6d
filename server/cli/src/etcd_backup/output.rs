//! Formatting of etcd snapshots.

use indicatif::HumanBytes;
use jiff::Timestamp;
use muster_proto::admin::v1::{Cluster, EtcdSnapshot, RestoreDrill};

use crate::console::{Table, age, format_timestamp};
use crate::show::Columns;
use crate::show::listing::Item;

const COLUMNS: Columns =
    Columns { all: "NUMBER AGE NODE VERSION SIZE SERVERS NOTES TAKEN GENERATION REVISION", narrow: 7 };

/// Builds the table for `get snapshots`.
pub(crate) fn snapshot_table(snapshots: &[EtcdSnapshot], wide: bool, now: Timestamp) -> Table {
    let mut table = COLUMNS.table(wide);
    for snapshot in snapshots {
        let cells = [
            snapshot.number.to_string(),
            age(snapshot.taken.as_ref(), now),
            node(snapshot),
            snapshot.kubernetes_version.clone(),
            HumanBytes(snapshot.bytes).to_string(),
            servers(snapshot),
            notes(snapshot),
            format_timestamp(snapshot.taken.as_ref()),
            snapshot.generation.to_string(),
            snapshot.revision.to_string(),
        ];
        table.row(COLUMNS.cut(wide, cells));
    }
    table
}

fn node(snapshot: &EtcdSnapshot) -> String {
    let simulated = if snapshot.simulated { " (simulated)" } else { "" };
    format!("{}{simulated}{}", snapshot.node_name, if snapshot.without_quorum { " (without quorum)" } else { "" })
}

fn notes(snapshot: &EtcdSnapshot) -> String {
    let pinned = (!snapshot.pins.is_empty()).then(|| format!("pinned ({})", snapshot.pins.join(", ")));
    let drill = snapshot.drill.as_ref().map(|drill| format!("drill {}", drill_result(drill)));
    snapshot.suspect.then(|| "suspect".to_owned()).into_iter().chain(pinned).chain(drill).collect::<Vec<_>>().join(", ")
}

fn drill_result(drill: &RestoreDrill) -> String {
    match (drill.passed, drill.unchecked.as_str()) {
        (false, _) => "failed".to_owned(),
        (true, "") => "passed".to_owned(),
        (true, unchecked) => format!("passed, but not all was checked. {unchecked}"),
    }
}

/// Says whether a snapshot has passed a restore drill, for the plan of its restore.
pub(crate) fn drill_of(snapshot: &EtcdSnapshot) -> String {
    match &snapshot.drill {
        Some(drill) if drill.passed => drill_result(drill),
        Some(drill) => format!("failed. {}", drill.message),
        None => "none for this snapshot".to_owned(),
    }
}

fn servers(snapshot: &EtcdSnapshot) -> String {
    let ids: Vec<String> = snapshot.servers.iter().map(u64::to_string).collect();
    if ids.is_empty() { "none".to_owned() } else { ids.join(",") }
}

/// Summarizes a cluster's etcd snapshots, as in `12m ago by cp1, on servers 1,2,3; 25 kept`. Also
/// reports any problem that prevents new snapshots.
pub fn snapshot_summary(cluster: &Cluster, now: Timestamp) -> String {
    let Some(all) = &cluster.snapshots else { return String::new() };
    let newest = match all.items.iter().rfind(|snapshot| !snapshot.servers.is_empty() && !snapshot.suspect) {
        Some(it) => {
            let age = age(it.taken.as_ref(), now);
            format!("{age} ago by {}, on servers {}; {} kept", node(it), servers(it), all.items.len())
        }
        None if all.problem.is_empty() => "none yet".to_owned(),
        None => "none".to_owned(),
    };
    if all.problem.is_empty() { newest } else { format!("{newest}; {}", all.problem) }
}

impl Item for EtcdSnapshot {
    const KIND: &'static str = "EtcdSnapshot";
    const LIST: &'static str = "EtcdSnapshotList";

    fn name(&self) -> String {
        format!("snapshot/{}", self.number)
    }

    fn table(items: &[Self], wide: bool, now: Timestamp) -> Table {
        snapshot_table(items, wide, now)
    }
}
