//! Tests that tables fit 100 columns, or 200 with `-o wide`, even in a pipe, where nothing is wrapped.

use anyhow::{Context as _, Result, ensure};
use muster_tests::Fleet;

use crate::maintenance::form_cluster;

/// The lists whose last column is free text of any length, which must have room to begin.
const WITH_TEXT: [&str; 3] = ["events", "get jobs --node ams1-r07-w-017", "fleet audit list"];
/// The least room for that text.
const TEXT_WIDTH_MIN: usize = 20;

#[test]
#[ignore = "e2e: slow"]
fn tables_fit_with_realistic_names() -> Result<()> {
    let fleet = Fleet::of(1)?;
    let _machines = form_cluster(&fleet, &["ams1-r07-cp-01"], &["ams1-r07-w-017"], 0)?;
    fleet.run_ok(&["cluster", "snapshot", "take", "prod"])?;
    fleet.run_ok(&["node", "cordon", "ams1-r07-w-017"])?;
    for kind in "nodes clusters pools tokens locks servers users operations snapshots".split(' ') {
        for (format, width) in [("table", 100), ("wide", 200)] {
            let table = fleet.run_ok(&["get", kind, "-o", format])?;
            let fits = table.lines().all(|line| line.chars().count() <= width);
            ensure!(fits && table.lines().count() > 1, "get {kind} -o {format}:\n{table}");
        }
    }
    fleet.wait_for_output(&["get", "etcd-members"], &["voter"])?;
    let members = fleet.run_ok(&["get", "etcd-members"])?;
    ensure!(members.lines().all(|line| line.chars().count() <= 100), "{members}");
    for line in WITH_TEXT {
        let table = fleet.run_ok(&line.split(' ').collect::<Vec<_>>())?;
        let start = table.lines().next().and_then(|header| header.rfind(' ')).context("no header")?;
        ensure!(start + TEXT_WIDTH_MIN <= 100, "{line}:\n{table}");
    }
    Ok(())
}
