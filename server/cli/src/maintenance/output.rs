//! Formatting of upgrades, drains and reboots.

use muster_proto::admin::v1::{Cluster, ClusterUpgrade, Node, UpgradePlan, node_maintenance::Step};

use crate::console::{format_timestamp, plain, span};
use crate::show;
use crate::show::Fields;

/// Formats an upgrade plan for display before the confirmation prompt. Blockers are not included.
pub(crate) fn upgrade_plan(name: &str, plan: &UpgradePlan) -> String {
    let about = |seconds: u32| span(u64::from(if seconds > 60 { seconds.next_multiple_of(60) } else { seconds }));
    let UpgradePlan { from, to, control_planes, workers, .. } = plan;
    let head = format!(
        "{name}: {from} to {to} in about {}; control planes: {control_planes}, workers: {workers}",
        about(plan.seconds)
    );
    let steps =
        plan.steps.iter().map(|step| format!("  {:<9} {:>6}  {}", step.version, about(step.seconds), step.text));
    let warnings = plan.warnings.iter().map(|warning| format!("  warning: {warning}"));
    [head].into_iter().chain(steps).chain(warnings).map(|line| plain(&line)).collect::<Vec<_>>().join("\n")
}

/// Returns the cluster's upgrade if one is in progress.
pub(crate) fn running_upgrade(cluster: &Cluster) -> Option<&ClusterUpgrade> {
    cluster.maintenance.as_ref()?.upgrade.as_ref().filter(|upgrade| upgrade.ended.is_none())
}

/// Formats an upgrade's progress, such as `upgrade to v1.34.3: kubelets, 12 of 40 machines`.
fn upgrade_progress(upgrade: &ClusterUpgrade) -> String {
    let ClusterUpgrade { to, machines, machines_done, .. } = upgrade;
    let (version, stage) = upgrade.stages.last().map_or(("", ""), |stage| (&stage.version, &stage.name));
    let via = if version == to { String::new() } else { format!(", now {version}") };
    let done = if stage == "kubelets" { format!(", {machines_done} of {machines} machines") } else { String::new() };
    format!("upgrade to {to}{via}: {stage}{done}")
}

/// Formats the progress of a cluster's upgrade, followed by one line for each reason that an
/// upgrade, reboot or drain is waiting.
pub(crate) fn maintenance_lines(cluster: &Cluster) -> Vec<String> {
    let waits = cluster.maintenance.iter().flat_map(|maintenance| &maintenance.waits).cloned();
    running_upgrade(cluster).map(upgrade_progress).into_iter().chain(waits).collect()
}

/// Adds the maintenance section of `describe cluster`.
pub(crate) fn add_to_cluster(fields: &mut Fields, cluster: &Cluster) {
    let hours = show::spec(cluster).maintenance.join(", ");
    if cluster.maintenance.is_none() && hours.is_empty() {
        return;
    }
    let maintenance = cluster.maintenance.clone().unwrap_or_default();
    let upgrade = maintenance.upgrade.as_ref().map(|upgrade| {
        let how = if upgrade.cancelled { "cancelled" } else { "done" };
        match &upgrade.ended {
            None => format!("{}, since {}", upgrade_progress(upgrade), format_timestamp(upgrade.began.as_ref())),
            ended => format!("{} to {}, {how} {}", upgrade.from, upgrade.to, format_timestamp(ended.as_ref())),
        }
    });
    fields
        .section("Maintenance")
        .below("Hours", hours)
        .below("Paused", if maintenance.paused { "yes" } else { "" })
        .below("Upgrade", upgrade.unwrap_or_default())
        .below("Cordoned", maintenance.cordoned.to_string());
    for pause in maintenance.safety_pauses {
        fields.below("Paused by Muster", pause.message).below("Fix", pause.next);
    }
    for wait in maintenance.waits {
        fields.below("Now", wait);
    }
    fields.below("Fix", maintenance.next);
}

/// Returns the current step of a machine's drain, reboot or upgrade.
pub(crate) fn step(node: &Node) -> Step {
    node.maintenance.as_ref().map_or(Step::Idle, |maintenance| maintenance.step())
}

/// Returns the machine's maintenance status message, if any.
pub(crate) fn maintenance_message(node: &Node) -> Option<&str> {
    node.maintenance.as_ref().map(|maintenance| maintenance.message.as_str()).filter(|message| !message.is_empty())
}
