//! Reports stalled rollouts, reboots and drains as health problems, and recognises the disruption
//! that is normal while they run.

use muster_model::enums::OsUpdates;
use muster_model::release::VersionNumbers;
use muster_proto::admin::v1::{
    Cluster, Cordon, FailedPatch, HeldPlace, Node, PendingPowerCut, SafetyPause, node_maintenance::Step,
};
use muster_proto::fix;

use crate::show::{self, cluster_name};
use crate::{FleetView, Kind, Problem, Severity, control_planes, duration_suffix, expiry, truncated_list};

/// Seconds without progress after which maintenance needs attention.
const STALL_THRESHOLD_S: i64 = 30 * 60;

/// Returns the pause of a cluster whose etcd holds other or older data than before.
pub(crate) fn data_pause(cluster: &Cluster) -> Option<&SafetyPause> {
    cluster.maintenance.as_ref()?.safety_pauses.iter().find(|pause| pause.reason == "DataChanged")
}

/// Returns a problem for each reason that Muster has automatically paused its work on `cluster`.
/// Muster does so when its own data or clock may be wrong.
pub(crate) fn safety_pauses(cluster: &Cluster) -> impl Iterator<Item = Problem> {
    let name = cluster_name(cluster);
    let pauses = cluster.maintenance.iter().flat_map(|maintenance| &maintenance.safety_pauses);
    // The condition `EtcdDataIntact` reports that pause.
    pauses.filter(|pause| Some(*pause) != data_pause(cluster)).map(move |pause| {
        let what = format!("Muster has paused {name} ({})", pause.reason);
        Problem::new(Kind::SafetyPause, &name, &what, &pause.message, pause.fix.clone())
    })
}

/// Returns a problem for each name that has not returned to its pool. It is a notice while its work continues.
pub(crate) fn held_places(known: &FleetView<'_>, cluster: &Cluster) -> Vec<Problem> {
    let name = cluster_name(cluster);
    let describe = |place: &HeldPlace| {
        let HeldPlace { node_name, pool, cause, message, .. } = place;
        let duration = duration_suffix(known.since(place.since.as_ref()));
        let what = format!(
            "{node_name} has not returned from its {cause}{duration}, and holds a place of pool {pool} in {name}"
        );
        let is_fenced = control_planes::node_of(known, cluster, node_name).map(|node| node.fenced);
        let may_be_off = cause == "power cut" && place.overdue && is_fenced == Some(false);
        let mut fix = fix![
            "if it is off" => "muster node power on {node_name} --cluster {name}";
            "if it will not return, let the pool's maintenance continue without it"
                => "muster node release {node_name} --cluster {name}";
        ];
        fix.drain(..usize::from(!may_be_off));
        let severity = if place.overdue { Severity::Broken } else { Severity::Notice };
        Problem { severity: severity.into(), ..Problem::new(Kind::MaintenanceWaiting, &name, &what, message, fix) }
    };
    cluster.maintenance.iter().flat_map(|maintenance| &maintenance.held_places).map(describe).collect()
}

/// Returns a problem for each drained node that work waits for, and a notice for each that no user has drained.
pub(crate) fn cordons(cluster: &Cluster) -> Vec<Problem> {
    let Some(maintenance) = &cluster.maintenance else { return Vec::new() };
    let name = cluster_name(cluster);
    let describe = |Cordon { node_name, interrupted, blocks_work }: &Cordon| {
        // Work that has stopped is a problem of its own.
        let (what, severity) = if *blocks_work && maintenance.stopped.is_none() {
            (format!("the {} of {name} waits for {node_name}, which is drained", work(cluster)), Severity::Broken)
        } else {
            (format!("{node_name} stays cordoned in {name}"), Severity::Notice)
        };
        let reason = match interrupted.as_str() {
            "" => "a drained node counts against its pool's maxUnavailable".to_owned(),
            work => format!("its {work} did not finish, so it may be partly changed"),
        };
        let fix = fix!["once it can run Pods" => "muster node uncordon {node_name} --cluster {name}"];
        Problem { severity: severity.into(), ..Problem::new(Kind::MaintenanceWaiting, &name, &what, &reason, fix) }
    };
    maintenance.cordons.iter().map(describe).collect()
}

/// Returns a notice for each operation that will cut the power of machines once the policy allows it.
pub(crate) fn pending_power_cuts(known: &FleetView<'_>, cluster: &Cluster) -> Vec<Problem> {
    let name = cluster_name(cluster);
    let all = cluster.maintenance.as_ref().map_or(&[][..], |maintenance| &maintenance.pending_power_cuts);
    let describe = |cuts: &[PendingPowerCut]| {
        let PendingPowerCut { operation, message, expires, .. } = &cuts[0];
        let nodes = truncated_list(cuts.iter().map(|cut| cut.node_name.as_str()));
        let what = format!("{operation} waits to cut the power of {nodes} in {name}");
        let left = expires.as_ref().map(|at| format!("; the request {}", expiry(-known.since(Some(at)))));
        let reason = format!("{message}{}", left.unwrap_or_default());
        let fix = fix!["to withdraw it" => "muster operation cancel {operation}"];
        let problem = Problem::new(Kind::MaintenanceWaiting, &name, &what, &reason, fix);
        Problem { severity: Severity::Notice.into(), ..problem }
    };
    all.chunk_by(|one, next| one.operation == next.operation).map(describe).collect()
}

/// Returns a notice for each pool whose work waits for the cluster's objects. A long wait is also a [`problem`].
pub(crate) fn closed_gates(cluster: &Cluster) -> Vec<Problem> {
    let name = cluster_name(cluster);
    let describe = |reason: &String| {
        let what = format!("the {} of {name} waits for a health gate", work(cluster));
        let fix = fix!["it continues once the objects are healthy; to follow it" => "muster describe cluster {name}"];
        let problem = Problem::new(Kind::MaintenanceWaiting, &name, &what, reason, fix);
        Problem { severity: Severity::Notice.into(), ..problem }
    };
    cluster.maintenance.iter().flat_map(|maintenance| &maintenance.closed_gates).map(describe).collect()
}

/// Returns a problem for each pool that lacks the updates of an automatic patch.
pub(crate) fn failed_patches(cluster: &Cluster) -> Vec<Problem> {
    let name = cluster_name(cluster);
    let describe = |failed: &FailedPatch| {
        let FailedPatch { pool, updates, count, node_name, operation, message } = failed;
        let others = if *count > 1 { format!(" and {} more", count - 1) } else { String::new() };
        let what = format!("the automatic patch of {name} has failed on {node_name}{others}");
        let option = if updates == OsUpdates::Security.word() { " --security" } else { "" };
        let fix = fix![
            "to see each node's error" => "muster describe operation {operation}";
            "after correcting it" => "muster node patch --cluster {name} --pool {pool}{option}";
        ];
        Problem::new(Kind::PatchFailed, &name, &what, message, fix)
    };
    cluster.maintenance.iter().flat_map(|maintenance| &maintenance.failed_patches).map(describe).collect()
}

/// Names the cluster's running rollout, or else its other maintenance.
pub(crate) fn work(cluster: &Cluster) -> &'static str {
    match show::running_rollout(cluster) {
        Some(rollout) if show::is_upgrade(rollout) => "upgrade",
        Some(rollout) if rollout.rotates_ca => "CA rotation",
        Some(rollout) if rollout.converts_layout => "conversion",
        Some(_) => "rollout",
        None => "maintenance",
    }
}

pub(crate) fn problem(known: &FleetView<'_>, cluster: &Cluster) -> Option<Problem> {
    let (maintenance, name) = (cluster.maintenance.as_ref()?, cluster_name(cluster));
    let work = work(cluster);
    if let Some(stopped) = &maintenance.stopped {
        let has_failed = |node: &&Node| node.cluster == name && show::step(node) == Step::Failed;
        let failed: Vec<&Node> = known.nodes.iter().copied().filter(has_failed).collect();
        let (mut reason, mut next) = (stopped.summary(), stopped.fix.clone());
        if failed.len() > 1 {
            reason = format!("{reason}. Failed nodes: {}", show::node_names(failed.iter().copied()));
            next.extend(fix!["to retry all failed nodes" => "muster node retry --all --cluster {name}"]);
        }
        let what = format!("the {work} of {name} has stopped");
        let problem = Problem::new(Kind::MaintenanceStopped, &name, &what, &reason, next);
        return Some(Problem { nodes: failed.iter().map(|node| node.id.clone()).collect(), ..problem });
    }
    if let Some(version) = cancelled_among_control_planes(cluster) {
        let what = format!("the upgrade of {name} was cancelled before all control planes had {version}");
        let next = fix!["" => "muster cluster upgrade {name} --to {version}"];
        let why = "its API servers may run two versions";
        return Some(Problem::new(Kind::MaintenanceStopped, &name, &what, why, next));
    }
    let seconds = known.since(maintenance.moved.as_ref());
    if seconds >= STALL_THRESHOLD_S {
        let what = format!("the {work} of {name} has made no progress{}", duration_suffix(seconds));
        let next = fix![
            "resolve what it is waiting for. To list the blockers" => "muster describe cluster {name}";
        ];
        return Some(Problem::new(Kind::MaintenanceWaiting, &name, &what, &maintenance.waits.join("; "), next));
    }
    if !maintenance.key_removal.is_empty() {
        let what = format!("an encryption key is being removed from a control plane of {name}");
        let next = fix!["to see the progress" => "muster describe cluster {name}"];
        let removal = Problem::new(Kind::MaintenanceWaiting, &name, &what, &maintenance.key_removal, next);
        return Some(Problem { severity: Severity::Notice.into(), ..removal });
    }
    let (what, next) = (format!("the {work} of {name} is paused"), fix!["" => "muster cluster resume {name}"]);
    let paused = Problem::new(Kind::MaintenanceWaiting, &name, &what, "no further machine is taken down", next);
    maintenance.paused.then_some(Problem { severity: Severity::Notice.into(), ..paused })
}

/// Returns the target version of a cancelled upgrade that may have left the control plane nodes on
/// different versions.
pub(crate) fn cancelled_among_control_planes(cluster: &Cluster) -> Option<String> {
    let upgrade = cluster.maintenance.as_ref()?.rollout.as_ref().filter(|upgrade| upgrade.cancelled)?;
    let version =
        &upgrade.stages.iter().rfind(|stage| stage.name == "control-planes" && stage.generation == 0)?.version;
    let runs = cluster.spec.as_ref().and_then(|spec| spec.kubernetes.as_ref()).map_or("", |it| it.version.as_str());
    let is_older = |it: &str| VersionNumbers::of(it) < VersionNumbers::of(version);
    // A restore may have returned all of them to the old version. One that does not answer has no version.
    let servers = &cluster.api_server_versions;
    let are_all_old = !servers.is_empty() && servers.values().all(|it| !it.is_empty() && is_older(it));
    (is_older(runs) && !are_all_old).then(|| version.clone())
}

/// Returns whether Muster asked the machine to reboot and the reboot has not timed out yet.
pub(crate) fn is_rebooting(known: &FleetView<'_>, node: &Node) -> bool {
    let reconnect_deadline = node.maintenance.as_ref().and_then(|maintenance| maintenance.reconnect_deadline.as_ref());
    known.since(reconnect_deadline) < 0
}
