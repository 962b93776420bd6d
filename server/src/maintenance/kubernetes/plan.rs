//! Plans a rollout with the results of inspecting the cluster, for a user or automatically.

use std::time::Duration;

use muster_model::configuration::encryption::Key;
use muster_proto::{
    admin::v1::{Problem, problem::Kind},
    fix,
};
use muster_state::{
    ClusterId,
    command::{KeyCheck, RecordAutomaticPlan, StartRollout},
    record::Cluster,
};

use super::{encryption::check_unused, object_gates::closed_gates, preflight::check_upgrade};
use crate::{
    context::Server,
    kubernetes::error::LinkError,
    maintenance::{
        download_check, encryption,
        rollout_plan::{self, RolloutPlan},
    },
};

/// The minimum interval between checks for nodes that lack the published generation.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The interval between automatic plans while they have blockers. Each inspects the cluster.
const BLOCKED_INTERVAL: Duration = Duration::from_secs(30);

/// Builds the plan for `request` after inspecting the cluster and asking its machines whether they
/// can download the releases. `cluster` may have a spec that is not stored yet. `removed_keys` are
/// the encryption keys that the rollout removes.
pub(crate) async fn inspect_and_plan(
    server: &Server,
    mut cluster: Box<Cluster>,
    request: &StartRollout,
    removed_keys: &[Key],
) -> RolloutPlan {
    let build = |cluster: &Cluster| {
        let now_ms = server.store.now_ms();
        server.store.read(|state| rollout_plan::plan(state, cluster, request, now_ms))
    };
    let mut plan = build(&cluster);
    if plan.disruptive {
        let downloads = Box::pin(download_check::run(server, &cluster.id, &cluster.spec, &request.releases));
        let (inspection, downloads) = tokio::join!(Box::pin(check_upgrade(server, &cluster.id)), downloads);
        let stored = |it: &Cluster| (it.maintenance.clone(), it.link.clone());
        if let Some(stored) = server.store.read(|state| state.clusters.get(&cluster.id).map(stored)) {
            (cluster.maintenance, cluster.link) = stored;
        }
        plan = build(&cluster);
        if let Err(why) = inspection {
            let problem =
                Problem::of(Kind::NotInspected, "the cluster could not be inspected").because(why.to_string());
            plan.waive_inspection();
            if plan.is_repair {
                plan.warnings.push(problem.with_fix(fix!["the steps after the repair wait for the API"]));
            } else if server
                .store
                .read(|state| state.control_planes(&cluster.id).any(|it| it.may_need_repair(&cluster)))
            {
                let fix =
                    fix!["if a local change has stopped it, first apply the unchanged file with --overwrite-drift"];
                plan.blockers.push(problem.with_fix(fix));
            } else {
                plan.blockers.push(problem);
            }
        }
        plan.blockers.extend(downloads.blockers);
        plan.warnings.extend(downloads.warnings);
        let closed = Box::pin(closed_gates(server, &cluster, &cluster.spec)).await;
        let effect =
            if request.options.skips_object_gates { "--now skips it" } else { "the pool's drains wait for it" };
        plan.warnings.extend(closed.into_iter().map(|what| Problem::of(Kind::Delayed, what).because(effect)));
    }
    // The rollout scans again before each removal. This scan only refuses it early.
    if let KeyCheck::Refused(why) | KeyCheck::Unknown(why) =
        Box::pin(check_unused(server, &cluster, removed_keys)).await
    {
        plan.blockers.push(Problem::of(Kind::SettingInvalid, why));
    }
    plan
}

/// Plans a deferred rollout or the update of the nodes that lack the published generation, if one is due,
/// and records the plan. Returns the time until the next call.
pub(super) async fn plan_automatically(server: &Server, id: &ClusterId) -> Result<Duration, LinkError> {
    let due = server.store.read(|state| {
        let cluster = state.clusters.get(id).filter(|cluster| state.has_missed_generation(cluster))?;
        Some((Box::new(cluster.clone()), encryption::check_published(state, cluster)))
    });
    let Some((cluster, removed)) = due else { return Ok(CHECK_INTERVAL) };
    let (revision, request) = (cluster.revision, StartRollout::automatic(&cluster));
    let blockers = match removed {
        KeyCheck::Cleared(keys) => {
            let plan = Box::pin(inspect_and_plan(server, cluster, &request, &keys)).await;
            plan.blockers.iter().map(ToString::to_string).collect()
        }
        KeyCheck::Refused(why) | KeyCheck::Unknown(why) => vec![why],
    };
    let interval = if blockers.is_empty() { CHECK_INTERVAL } else { BLOCKED_INTERVAL };
    let command = RecordAutomaticPlan { cluster: id.clone(), revision, blockers };
    if server.store.read(|state| command.changes_state(state)) {
        server.store.propose(command).await?;
    }
    Ok(interval)
}
