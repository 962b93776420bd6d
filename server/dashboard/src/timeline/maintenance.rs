//! Timeline bars for rollouts, reboots and drains that are running or ended within the last day.

use muster_cli::console::plain;
use muster_cli::show;
use muster_proto::Timestamp;
use muster_proto::admin::v1::{Cluster, Node, node_maintenance::Step};
use muster_proto::enrolment::v1::Phase;

use crate::machines::now_ms;
use crate::timeline::{Bar, Part, Timeline};

/// How long a finished rollout, reboot or drain remains in the timeline chart, in milliseconds.
const MAX_AGE_MS: u64 = 24 * 3600 * 1000;

const STAGES: [Part; 9] = [
    Part::Work("check", Phase::Preflight),
    Part::Work("hosts", Phase::Installing),
    Part::Work("prepare", Phase::Preparing),
    Part::Work("snapshot", Phase::Approved),
    Part::Work("etcd", Phase::JoiningEtcd),
    Part::Work("control-planes", Phase::Initialising),
    Part::Work("settings", Phase::WaitingForToken),
    Part::Work("kubelets", Phase::WaitingForNodeReady),
    Part::Work("publish", Phase::Ready),
];

/// Converts a time to Unix milliseconds.
pub(crate) fn ms(at: &Timestamp) -> u64 {
    u64::try_from(at.seconds).unwrap_or(0).saturating_mul(1000) + u64::try_from(at.nanos / 1_000_000).unwrap_or(0)
}

/// Returns when a maintenance operation ended, or the current time if it is still running. Returns
/// `None` if it ended more than `MAX_AGE_MS` ago.
fn end(ended: Option<&Timestamp>) -> Option<u64> {
    Some(ended.map_or_else(now_ms, ms)).filter(|end| now_ms().saturating_sub(*end) < MAX_AGE_MS)
}

/// Builds a timeline row for a cluster's rollout, with one bar per stage.
pub(crate) fn of_cluster(cluster: &Cluster) -> Option<Timeline> {
    let rollout = cluster.maintenance.as_ref()?.rollout.as_ref()?;
    let starts = || rollout.stages.iter().map(|stage| stage.began.as_ref().map_or(0, ms));
    let spans = starts().zip(starts().skip(1).chain([end(rollout.ended.as_ref())?]));
    let bars = rollout.stages.iter().zip(spans).filter_map(|(stage, (from, to))| {
        Some(Bar { part: STAGES.into_iter().find(|part| part.name() == stage.name)?, from, to: to.max(from) })
    });
    let goal = if rollout.rotates_ca {
        "new CAs".to_owned()
    } else if rollout.converts_layout {
        "kubeadm's layout".to_owned()
    } else if show::is_upgrade(rollout) {
        rollout.to.clone()
    } else {
        format!("generation {}", rollout.generation)
    };
    Some(Timeline { name: plain(&format!("{} to {goal}", show::cluster_name(cluster))), bars: bars.collect() })
}

/// Builds the timeline bars for a machine's drain and the update or reboot that followed it. Time
/// during which the machine was cordoned but idle is omitted, because it can last weeks.
pub(crate) fn of_node(node: &Node) -> Vec<Bar> {
    let bars = node.maintenance.as_ref().and_then(|node_maintenance| {
        let is_held = matches!(node_maintenance.step(), Step::Drained | Step::Queued);
        let ended = if is_held {
            node_maintenance.drained.as_ref().or(node_maintenance.began.as_ref())
        } else {
            node_maintenance.ended.as_ref()
        };
        let (from, to) = (ms(node_maintenance.began.as_ref()?), end(ended)?);
        let drained = node_maintenance.drained.as_ref().map_or(to, ms).max(from);
        let work = match (node_maintenance.step(), node_maintenance.purpose.as_str()) {
            (Step::Failed, _) => Some(Part::Phase(Phase::Failed)),
            (_, "update") => Some(Part::Work("update", Phase::Joining)),
            (_, "patch") => Some(Part::Work("patch", Phase::Joining)),
            (_, "reboot") => Some(Part::Work("reboot", Phase::WaitingForInit)),
            _ => None,
        };
        let work = work.filter(|_| to > drained).map(|part| Bar { part, from: drained, to });
        let drain = Bar { part: Part::Work("drain", Phase::WaitingForEtcdLock), from, to: drained };
        Some([drain].into_iter().chain(work).collect())
    });
    bars.unwrap_or_default()
}
