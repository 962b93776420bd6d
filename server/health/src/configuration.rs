//! Reports clusters that do not match their cluster file, based on the `ConfigurationApplied` and
//! `Drifted` conditions. These two are independent of all other conditions, so they are not part of
//! the root cause analysis.

use muster_model::condition::ClusterCondition as Type;
use muster_proto::admin::v1::{Cluster, Condition};

use super::{FleetView, Problem, Severity, advice};
use crate::maintenance;
use crate::show::{self, cluster_name};

/// Grace period, in seconds, for a node to report its configuration or to be updated automatically.
/// After it, the node needs attention.
const CATCH_UP_GRACE_S: i64 = 5 * 60;

/// Checks whether `kind` is one of the two condition types about configuration:
/// `ConfigurationApplied` or `Drifted`.
pub(super) fn covers(kind: Type) -> bool {
    matches!(kind, Type::ConfigurationApplied | Type::Drifted)
}

pub(super) fn problems(known: &FleetView<'_>, cluster: &Cluster) -> Vec<Problem> {
    let problem = |(kind, condition): (Type, &Condition)| {
        let is_stopped = cluster.maintenance.as_ref().is_some_and(|it| it.stopped.is_some());
        let severity = match condition.reason.as_str() {
            _ if kind == Type::Drifted => Severity::Broken,
            _ if show::is_rolling_out(condition) => return None,
            // The maintenance verdict reports these with their cause.
            "RolloutStopped" if is_stopped => return None,
            "RolloutCancelled" if maintenance::cancelled_among_control_planes(cluster).is_some() => {
                return None;
            }
            "NotReported" if is_recent(known, cluster, condition) => return None,
            "RolloutDeferred" => Severity::Notice,
            "NodesOutdated" if is_recent(known, cluster, condition) => Severity::Notice,
            _ => Severity::Broken,
        };
        Some(Problem { severity: severity.into(), ..advice::describe(known, cluster, kind, condition) })
    };
    show::unhealthy(cluster).filter(|(kind, _)| covers(*kind)).filter_map(problem).collect()
}

/// Checks whether the condition changed recently, or names only nodes that have just joined.
fn is_recent(known: &FleetView<'_>, cluster: &Cluster, condition: &Condition) -> bool {
    let name = cluster_name(cluster);
    let is_new = |named: &String| {
        let mut nodes = known.nodes.iter().filter(|node| node.cluster == name && node.name == *named);
        nodes.any(|node| node.phase_since.is_some() && known.since(node.phase_since.as_ref()) < CATCH_UP_GRACE_S)
    };
    known.since(condition.last_transition_time.as_ref()) < CATCH_UP_GRACE_S
        || (!condition.nodes.is_empty() && condition.nodes.iter().all(is_new))
}
