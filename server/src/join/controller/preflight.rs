//! Evaluates new preflight reports.

use muster_cluster::requirements::NOT_CHECKED;
use muster_state::command::EvaluatePreflight;

use crate::controller::plan::{PlanInput, PlannedAction};
use crate::join::preflight::{address_problem, problem};

pub(crate) fn plan(view: PlanInput<'_>) -> impl Iterator<Item = PlannedAction> {
    view.state.nodes.values().filter_map(move |node| {
        let report = node.preflight.as_ref().filter(|_| node.preflight_judged != node.preflight_revision)?;
        let cluster = view.state.clusters.get(&node.placement()?.cluster)?;
        let waits = node.locked.is_none() && node.steps.is_empty() && node.failure.is_none();
        // The agent sends another report as soon as it has the requirements.
        (waits && report.finding(NOT_CHECKED).is_none()).then(|| {
            let mut problem = problem(&cluster.spec, report);
            if problem.is_empty() {
                let attached = view.state.nodes_of(&cluster.id).filter(|other| (view.is_attached)(other));
                problem = address_problem(cluster, node, attached).unwrap_or_default();
            }
            PlannedAction::propose(EvaluatePreflight {
                node: node.id.clone(),
                revision: node.preflight_revision,
                problem,
            })
        })
    })
}
