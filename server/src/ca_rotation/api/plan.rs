//! Describes the next passes of a rotation, what blocks them, and what they cannot renew.

use muster_model::{ca_rotation::SigningKey, claim};
use muster_planner::estimate::Estimator;
use muster_proto::admin::v1::{CaRotationPlan, RolloutPlan};
use muster_proto::{
    admin::v1::{
        Problem,
        problem::{Kind, Severity},
    },
    fix,
};
use muster_state::{
    State,
    ca_rotation::record::RotationPass,
    maintenance::{history::TimedStep, record::Stage},
    record::Cluster,
};

use super::Intent;
use crate::{
    ca_rotation::{
        keys,
        kubernetes::{self, Remaining, list_names},
    },
    context::Server,
    kubernetes::access::is_simulated,
    maintenance::rollout_plan::{seconds, step},
};

const PASSES: [(RotationPass, &str); 4] = [
    (RotationPass::Trust, "trust the new keys beside the current ones, restarting one control plane at a time"),
    (RotationPass::Reissue, "change the signing keys, and reissue the certificates of control planes and kubelets"),
    (RotationPass::Distrust, "stop trusting the keys that no longer sign; this cannot be undone"),
    (RotationPass::Replace, "replace the keys and certificates without an overlap; this cannot be undone"),
];

/// Returns the blockers that the records show.
pub(super) fn blockers(state: &State, cluster: &Cluster, intent: &Intent) -> Vec<Problem> {
    let mut all = Vec::from_iter(
        state
            .rotation_blockers(cluster, intent.new_keys(), intent.until)
            .iter()
            .map(|why| Problem::of(Kind::Conflict, why.to_string())),
    );
    let Some(keys) = intent.new_keys() else { return all };
    // A rotation leaves an external etcd and its CA alone.
    let view = cluster.etcd.iter().filter(|_| !cluster.spec.has_external_etcd());
    let members = view.flat_map(|view| &view.members).map(|it| &it.member);
    let managed = Vec::from_iter(
        state.control_planes(&cluster.id).filter_map(|node| state.member_of(node)).map(|it| &it.member.id),
    );
    for member in members.filter(|member| !managed.contains(&&member.id)) {
        let what = format!("etcd member {} has no agent", claim::word(&member.name));
        all.push(Problem::of(Kind::NodeUnmanaged, what).with_fix(fix!["adopt its node, or remove the member"]));
    }
    let stale =
        state.newest_snapshot(cluster).filter(|it| !it.content.simulated).map_or(&[][..], |it| &it.content.stale_pki);
    for ca in keys.iter().filter_map(|key| cluster.trusted(*key)).filter(|_| intent.until != RotationPass::Replace) {
        if stale.contains(&ca.name) {
            let problem = Problem::of(Kind::StalePki, format!("{} was replaced outside Muster", ca.name));
            all.push(problem.with_fix(fix!["import the cluster again, or use --compromised"]));
        } else if (1..=state.wall_ms(state.now_ms)).contains(&ca.not_after_ms) {
            let problem = Problem::of(Kind::Conflict, format!("{} has expired, so there can be no overlap", ca.name));
            all.push(problem.with_fix(fix!["use --compromised"]));
        }
    }
    all
}

fn warnings(cluster: &Cluster, intent: &Intent, control_planes: u32, estimator: Estimator<'_>) -> Vec<Problem> {
    let (replaces, has_ca) = (intent.until == RotationPass::Replace, intent.keys.contains(&SigningKey::Cluster));
    let (name, begins) = (&cluster.spec.name, intent.action.is_none());
    let omitted = SigningKey::ALL.iter().filter(|key| begins && !intent.keys.contains(key));
    let omitted = omitted.filter_map(|key| cluster.why_not_rotatable(*key));
    let mut all = Vec::from_iter(omitted.map(|why| Problem::of(Kind::KeysKept, format!("{why}; it stays unchanged"))));
    let mut warn =
        |applies: bool, kind, what: &str, fix| all.extend(applies.then(|| Problem::of(kind, what).with_fix(fix)));
    let outage = format!(
        "OUTAGE: the API is unavailable for about {} s, Nodes are not Ready until their kubelets have restarted, and Pods that use \
         the API fail until they restart; pauses, windows and maxUnavailable do not apply",
        (control_planes + 1)
            * estimator.batch(TimedStep::Rotation(RotationPass::Replace, Stage::ControlPlanes)).seconds()
    );
    warn(replaces, Kind::Downtime, &outage, fix![]);
    warn(
        !replaces && cluster.pki.rotation.as_ref().is_some_and(|it| it.is_undone),
        Kind::KeysKept,
        "this completes an undo: the cluster keeps its ORIGINAL keys, and the new ones are distrusted",
        fix![],
    );
    warn(
        replaces,
        Kind::KeysKept,
        "if a Muster server was compromised, first rotate the fleet's keys (docs/clusters/compromised-keys.md)",
        fix![],
    );
    warn(
        replaces,
        Kind::KeysKept,
        "a stolen CA key gives root on every node",
        fix!["only a reinstall removes what an attacker left there"],
    );
    warn(
        !replaces && control_planes == 1,
        Kind::Downtime,
        "the API is unavailable while the only control plane restarts in each pass",
        fix![],
    );
    warn(
        begins,
        Kind::CredentialsRetired,
        "join commands are revoked; upgrades, configuration changes and control plane joins wait for the rotation",
        fix![],
    );
    warn(
        has_ca && intent.from == RotationPass::Trust && keys::forbids_cross_signing(cluster),
        Kind::Downtime,
        "the CA has a path length of 0, so running Pods lose the API in the reissue pass",
        fix!["use --until trust, and restart them first"],
    );
    warn(
        has_ca && intent.restarts_pods && begins,
        Kind::Downtime,
        "the Pods that mount the cluster CA are restarted: by a rollout if their Deployment can start the new Pod first, \
         and otherwise by eviction",
        fix!["--no-restart-pods leaves them"],
    );
    warn(
        has_ca && intent.until.is_final(),
        Kind::CredentialsRetired,
        "kubeconfigs from the distrusted CA stop working, including copies of admin.conf",
        fix!["to get a new one" => "muster kubeconfig {name}"],
    );
    warn(
        intent.keys.contains(&SigningKey::ServiceAccount) && intent.until.is_final(),
        Kind::CredentialsRetired,
        "tokens from the distrusted key stop working: those from `kubectl create token`, and those that a Pod reads only once",
        fix![],
    );
    all
}

fn describe(remaining: &Remaining) -> impl Iterator<Item = Problem> {
    let lists = [
        (&remaining.nodes.absent, Kind::NodeUnavailable, "workers are cut off until their agents have updated them"),
        (
            &remaining.nodes.unmanaged,
            Kind::NodeUnmanaged,
            "Nodes have no agent, and must be adopted first or join again",
        ),
        (&remaining.nodes.excluded, Kind::CredentialsRetired, "locked or removed nodes get no keys"),
        (
            &remaining.token_secrets,
            Kind::CredentialsRetired,
            "legacy token Secrets stop working until you clear their data.token",
        ),
        (&remaining.restartable_pods, Kind::CredentialsRetired, "Pods predate the new CA, and can be restarted"),
        (&remaining.other_pods, Kind::CredentialsRetired, "Pods predate the new CA, and you must restart them"),
        (&remaining.outages.certain, Kind::Downtime, "workloads will be DOWN while their only Pod restarts"),
        (
            &remaining.outages.possible,
            Kind::Downtime,
            "workloads will be down unless another Node can run their new Pod",
        ),
    ];
    lists
        .into_iter()
        .filter(|(names, ..)| !names.is_empty())
        .map(|(names, kind, what)| Problem::of(kind, format!("these {what}")).because(list_names(names)))
}

/// Finds what the passes cannot renew, and adds the blockers that only the cluster shows.
async fn inspect(server: &Server, cluster: &Cluster, intent: &Intent, plan: &mut RolloutPlan) -> Remaining {
    let replaces = intent.until == RotationPass::Replace;
    if intent.action.is_none() && !replaces {
        let checked = Box::pin(kubernetes::check_start(server, cluster, &intent.keys)).await;
        plan.blockers.extend(checked.err().map(|why| Problem::of(Kind::NodeUnavailable, why)));
    }
    let mut remaining = Remaining::default();
    if !plan.blockers.is_empty() {
        return remaining;
    }
    // Before the reissue pass, all Pods and disconnected nodes still depend on the old keys, as without an overlap.
    let judged_as = if intent.from == RotationPass::Trust { RotationPass::Replace } else { intent.until };
    let distrusts_signer = intent.from == RotationPass::Trust || cluster.rotation_pass() == Some(RotationPass::Reissue);
    if replaces || (intent.until == RotationPass::Distrust && distrusts_signer) {
        match Box::pin(kubernetes::remaining(server, cluster, &intent.keys, judged_as)).await {
            Ok(found) => remaining = found,
            Err(why) if replaces => {
                plan.warnings.push(Problem::of(Kind::NotInspected, "the cluster cannot be inspected").because(why))
            }
            Err(why) => {
                plan.blockers.push(Problem::of(Kind::NotInspected, "the cluster cannot be inspected").because(why))
            }
        }
    } else if intent.action.is_none() && intent.keys.contains(&SigningKey::Cluster) {
        match Box::pin(kubernetes::outages(server, cluster)).await {
            Ok(found) => remaining.outages = found,
            Err(why) => {
                plan.warnings.push(Problem::of(Kind::NotInspected, "the workloads cannot be inspected").because(why))
            }
        }
    }
    remaining
}

/// Builds the plan from the records and from the cluster's API.
pub(super) async fn build(server: &Server, cluster: &Cluster, intent: &Intent) -> CaRotationPlan {
    let (mut plan, is_simulated) = server.store.read(|state| {
        let mut plan =
            RolloutPlan { blockers: blockers(state, cluster, intent), disruptive: true, ..RolloutPlan::default() };
        for node in state.nodes_of(&cluster.id).filter(|node| node.has_joined()) {
            *if node.is_control_plane() { &mut plan.control_planes } else { &mut plan.workers } += 1;
        }
        let estimator = Estimator::new(state, cluster);
        let passes = PASSES.into_iter().filter(|(pass, _)| (intent.from..=intent.until).contains(pass));
        plan.steps
            .extend(passes.map(|(pass, text)| step(&pass.to_string(), text.to_owned(), estimator.rotation_pass(pass))));
        (plan.seconds, plan.guess) = (seconds(&plan.steps), plan.steps.iter().any(|step| step.guess));
        if intent.until != RotationPass::Replace && !intent.ignores_window {
            plan.maintenance_windows = cluster.spec.maintenance_windows_for(plan.seconds, state.wall_ms(state.now_ms));
        }
        plan.warnings = warnings(cluster, intent, plan.control_planes, estimator);
        (plan, is_simulated(state, cluster))
    });
    let mut remaining = Remaining::default();
    if !is_simulated && plan.blockers.is_empty() {
        remaining = Box::pin(inspect(server, cluster, intent, &mut plan)).await;
    }
    if !intent.restarts_pods {
        remaining.outages = Default::default();
    }
    plan.warnings.extend(describe(&remaining));
    plan.warnings = muster_health::of_plan(&cluster.spec.name, Severity::Notice, plan.warnings);
    plan.blockers = muster_health::of_plan(&cluster.spec.name, Severity::Broken, plan.blockers);
    CaRotationPlan {
        rollout: Some(plan),
        keys: intent.keys.iter().map(ToString::to_string).collect(),
        revision: cluster.pki.revisions.control_plane,
        completes: intent.until.is_final(),
        restartable_pods: u32::try_from(remaining.restartable_pods.len()).unwrap_or(u32::MAX),
        stranded_nodes: remaining.nodes.into_names(),
    }
}
