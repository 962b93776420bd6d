//! Formatting of rollouts, drains and reboots.

use std::net::IpAddr;

use muster_model::Role;
use muster_proto::admin::v1::{Cluster, Node, Rollout, RolloutPlan};
use muster_proto::fix_sentence;

use crate::console::{about, format_timestamp, plain, plain_lines};
use crate::show;
use crate::show::{Fields, is_upgrade, running_rollout};

/// Minimum number of control plane nodes that keep the API available while one of them is down.
const HIGHLY_AVAILABLE_MIN: u32 = 3;

/// Describes what a plan's duration rests on, and the maintenance windows that it needs.
pub fn estimate_notes(plan: &RolloutPlan) -> Vec<String> {
    let basis = match (plan.guess, plan.steps.iter().all(|step| step.guess)) {
        (false, _) => "from this cluster's history",
        (true, true) => "a guess",
        (true, false) => "partly a guess",
    };
    let windows = match plan.maintenance_windows {
        0 => None,
        1 => Some("needs 1 maintenance window".to_owned()),
        count => Some(format!("needs {count} maintenance windows")),
    };
    [basis.to_owned()].into_iter().chain(windows).collect()
}

/// Formats a rollout plan for display before the confirmation prompt. Blockers are not included.
pub(crate) fn rollout_plan(name: &str, plan: &RolloutPlan) -> String {
    let RolloutPlan { from, to, .. } = plan;
    plan_with_goal(name, &if from == to { format!("rollout at {to}") } else { format!("{from} to {to}") }, plan)
}

/// Formats a plan like [`rollout_plan`], with `goal` in its first line.
pub(crate) fn plan_with_goal(name: &str, goal: &str, plan: &RolloutPlan) -> String {
    let RolloutPlan { control_planes, workers, .. } = plan;
    let head = if plan.unchanged {
        format!("{name}: no new rollout is needed")
    } else {
        let (time, notes) = (about(plan.seconds), estimate_notes(plan).join("; "));
        format!("{name}: {goal} in about {time} ({notes}); control planes: {control_planes}, workers: {workers}")
    };
    let steps =
        plan.steps.iter().map(|step| format!("  {:<9} {:>6}  {}", step.version, about(step.seconds), step.text));
    let warnings = plan.warnings.iter().map(|warning| format!("  warning: {warning}"));
    let files = plan.releases.iter().flat_map(|release| {
        release.files.iter().map(move |file| format!("  {:<9} sha256:{}  {}", release.version, file.sha256, file.url))
    });
    [head].into_iter().chain(steps).chain(files).chain(warnings).map(|line| plain(&line)).collect::<Vec<_>>().join("\n")
}

/// Formats a rollout's progress, such as `upgrade to v1.34.3: kubelets, 12 of 40 machines`.
fn rollout_progress(rollout: &Rollout) -> String {
    let Rollout { to, generation, machines, machines_done, .. } = rollout;
    let upgrades = is_upgrade(rollout);
    let goal = if upgrades {
        format!("upgrade to {to}")
    } else if rollout.converts_layout {
        "conversion".to_owned()
    } else {
        format!("configuration generation {generation}")
    };
    let Some(stage) = rollout.stages.last() else { return format!("{goal}: starting") };
    if rollout.rotates_ca {
        return format!("CA rotation, {} pass: {}", stage.version, stage.name);
    }
    let pass = match stage.generation {
        0 if stage.version != *to => format!(", now {}", stage.version),
        now if now != 0 && (upgrades || now != *generation) => format!(", now generation {now}"),
        _ => String::new(),
    };
    let done =
        if stage.name == "kubelets" { format!(", {machines_done} of {machines} machines") } else { String::new() };
    format!("{goal}{pass}: {}{done}", stage.name)
}

/// Formats a rollout's progress, or its result if it has ended.
fn rollout_summary(rollout: &Rollout) -> String {
    if rollout.ended.is_none() {
        return format!("{}, since {}", rollout_progress(rollout), format_timestamp(rollout.began.as_ref()));
    }
    let goal = if rollout.rotates_ca {
        "CA rotation".to_owned()
    } else if rollout.converts_layout {
        "conversion".to_owned()
    } else if is_upgrade(rollout) {
        format!("{} to {}", rollout.from, rollout.to)
    } else {
        format!("configuration generation {}", rollout.generation)
    };
    let how = if rollout.cancelled { "cancelled" } else { "done" };
    format!("{goal}, {how} {}", format_timestamp(rollout.ended.as_ref()))
}

/// Formats the progress of a cluster's rollout, followed by one line for each reason that a
/// rollout, reboot or drain is waiting.
pub fn maintenance_lines(cluster: &Cluster) -> Vec<String> {
    let waits = cluster.maintenance.iter().flat_map(|maintenance| &maintenance.waits).cloned();
    running_rollout(cluster).map(rollout_progress).into_iter().chain(waits).collect()
}

/// Formats the names of `nodes` as `w1, w2`, followed by `and 7 more` if the list is long.
pub(crate) fn node_names<'a>(nodes: impl ExactSizeIterator<Item = &'a Node>) -> String {
    plain(&muster_health::show::node_names(nodes))
}

/// Returns a warning if the cluster's API is unavailable while `node` is down.
pub fn api_outage(cluster: &Cluster, node: &Node) -> Option<String> {
    let name = plain(&node.name);
    let why = if node.role != Role::ControlPlane.word() {
        return None;
    } else if is_endpoint(cluster, node) {
        format!("Because the endpoint points to {name}")
    } else if cluster.control_planes_ready < HIGHLY_AVAILABLE_MIN {
        "With fewer than three control planes".to_owned()
    } else {
        return None;
    };
    Some(format!("{why}, the cluster's API is unavailable while {name} is down."))
}

/// Checks whether the cluster's endpoint is the name or the address of `node`.
fn is_endpoint(cluster: &Cluster, node: &Node) -> bool {
    let (spec, endpoint) = (show::spec(cluster), show::endpoint(cluster));
    let (host, facts) = (muster_model::configuration::endpoint::host(&endpoint), node.facts.as_deref());
    let Ok(address) = host.parse::<IpAddr>() else {
        let first_label = host.split('.').next().unwrap_or(host);
        let is_host = |name: &String| name.eq_ignore_ascii_case(host) || name.eq_ignore_ascii_case(first_label);
        return is_host(&node.name) || facts.is_some_and(|facts| is_host(&facts.hostname));
    };
    // Only the first address counts: another one may be a virtual IP that moves to the next node.
    let reported = facts.and_then(|facts| facts.addresses.first()?.parse::<IpAddr>().ok());
    reported == Some(address) || spec.named_nodes().any(|(_, it)| it.name.as_str() == node.name && it.has_address(host))
}

/// Adds the configuration section of `muster describe cluster`: the desired and rolled-out
/// generation numbers, and any drift from the cluster file.
pub(crate) fn add_configuration(fields: &mut Fields, cluster: &Cluster) {
    let Some(configuration) = &cluster.configuration else { return };
    fields
        .section("Configuration")
        .below("Generation", configuration.generation.to_string())
        .below("Rolled out", configuration.published_generation.to_string());
    let desired = show::spec(cluster).kubernetes.endpoint;
    if desired != show::endpoint(cluster) {
        fields.below("Next endpoint", desired);
    }
    for endpoint in &configuration.former_endpoints {
        fields.below("Former endpoint", endpoint.clone());
    }
    for line in &configuration.drift {
        fields.below("Drift", line.clone());
    }
    if !configuration.keep.is_empty() {
        fields.section("Cluster file lines that keep the drift").block(&plain_lines(&configuration.keep));
    }
}

/// Adds the maintenance section of `describe cluster`.
pub(crate) fn add_to_cluster(fields: &mut Fields, cluster: &Cluster) {
    let hours = show::spec(cluster).maintenance.join(", ");
    if cluster.maintenance.is_none() && hours.is_empty() {
        return;
    }
    let maintenance = cluster.maintenance.clone().unwrap_or_default();
    let order = maintenance.order.unwrap_or_default();
    fields
        .section("Maintenance")
        .below("Hours", hours)
        .below("After", order.selector)
        .below("Soak", order.soak)
        .below("Paused", if maintenance.paused { "yes" } else { "" })
        .below("Rollout", maintenance.rollout.as_ref().map(rollout_summary).unwrap_or_default())
        .below("Cordoned", maintenance.cordoned.to_string());
    for pause in maintenance.safety_pauses {
        fields.below("Paused by Muster", pause.message).below("Fix", fix_sentence(&pause.fix));
    }
    for wait in maintenance.waits {
        fields.below("Now", wait);
    }
    fields.below("Fix", fix_sentence(&maintenance.stopped.unwrap_or_default().fix));
}
