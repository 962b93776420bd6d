//! Evaluates new preflight reports.

use muster_model::{
    facts::{CLUSTER_MEMBER, MEMBER_MISMATCH, Preflight},
    requirements::NOT_CHECKED,
};
use muster_state::{
    command::EvaluatePreflight,
    record::{Cluster, Node},
};

use crate::controller::plan::{PlanInput, PlannedAction};
use crate::join::preflight::{address_problem, problem};

pub(crate) fn plan(view: PlanInput<'_>, cluster: &Cluster, node: &Node) -> Option<PlannedAction> {
    let report = node.preflight.as_ref().filter(|_| node.preflight_judged != node.preflight_revision)?;
    let waits = node.locked.is_none() && node.steps.is_empty() && node.failure.is_none();
    let waits = waits && !view.state.is_installing(node);
    // The agent sends another report as soon as it has the requirements.
    (waits && report.finding(NOT_CHECKED).is_none()).then(|| {
        let problem = join_problem(view, cluster, node, report);
        PlannedAction::propose(EvaluatePreflight { node: node.id.clone(), revision: node.preflight_revision, problem })
    })
}

/// Returns the problem that the server finds with the node's join, or an empty string if there is
/// none.
fn join_problem(view: PlanInput<'_>, cluster: &Cluster, node: &Node, report: &Preflight) -> String {
    // A member does not need to join, and a join problem would hide the advice to adopt it.
    if [CLUSTER_MEMBER, MEMBER_MISMATCH].iter().any(|check| report.finding(check).is_some_and(|it| it.fatal)) {
        return String::new();
    }
    if node.is_control_plane() && !cluster.workers_only.is_empty() {
        return format!("no control plane can join: {}", cluster.workers_only);
    }
    let problem = problem(&cluster.spec, report);
    if !problem.is_empty() {
        return problem;
    }
    let attached = view.state.nodes_of(&cluster.id).filter(|other| (view.is_attached)(other));
    address_problem(cluster, node, attached).unwrap_or_default()
}
