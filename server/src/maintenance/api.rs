//! RPCs for Kubernetes upgrades, drains and reboots.

mod drain_obstacles;

use std::collections::BTreeSet;

use muster_model::release::Release;
use muster_proto::admin::v1::{
    Cluster, MaintainNodesRequest, MaintenanceRequest, OperationList, RolloutOptions as WireOptions, RolloutPlan,
    UpgradeAgentsRequest, UpgradeClusterRequest, UpgradeRelease, problem::Severity,
};
use muster_state::{
    ClusterId, NodeId, State,
    command::{ControlMaintenance, MaintainNodes, MaintenanceAction, NodeAction, StartRollout, UpgradeAgents},
    maintenance::record::RolloutOptions,
};
use tonic::{Request, Response, Status};

use super::{kubernetes::plan::inspect_and_plan, rollout_plan};
use crate::api::{
    admin::{
        RpcResult,
        call::{read_mutation, read_request},
        resolve,
        stream::{self, ResponseStream},
    },
    status::refusal_status,
};
use crate::context::{OperationError, Server};
use crate::{clusters, operations};

pub(crate) fn plan(server: &Server, request: Request<UpgradeClusterRequest>) -> RpcResult<ResponseStream<RolloutPlan>> {
    server.keys()?;
    let (upgrade_command, own) = (parse(server, read_request(request)?)?, server.clone());
    server
        .store
        .read(|state| state.check_version(&upgrade_command.clone().into()))
        .map_err(|it| refusal_status(&it))?;
    Ok(stream::start(&server.stopping, move |reader| async move {
        let cluster = Box::new(own.cluster(&upgrade_command.cluster)?);
        let plan = Box::pin(inspect_and_plan(&own, cluster, &upgrade_command, &[])).await;
        reader.send(render(plan, &upgrade_command)).await
    }))
}

pub(crate) async fn upgrade(server: &Server, request: Request<UpgradeClusterRequest>) -> RpcResult<OperationList> {
    let (request, body) = read_mutation(server, request)?;
    let upgrade_command = parse(server, body)?;
    let (id, plan) = (upgrade_command.cluster.clone(), build_plan(server, &upgrade_command)?);
    let runs = server.store.read(|state| state.clusters.get(&id).is_some_and(|it| upgrade_command.is_running(it)));
    if plan.unchanged && !runs {
        return Ok(operations::api::response(server, &request));
    } else if !plan.blockers.is_empty() {
        return Err(OperationError::FailedPrecondition(rollout_plan::refusal(&plan.blockers)).into());
    }
    let command = StartRollout { from: plan.from, ..upgrade_command };
    server.store.propose_for(request.clone(), command).await?;
    Ok(operations::api::response(server, &request))
}

/// Pauses or resumes a cluster's maintenance.
pub(crate) async fn control(
    server: &Server,
    request: Request<MaintenanceRequest>,
    action: MaintenanceAction,
) -> RpcResult<Cluster> {
    let (request, body) = read_mutation(server, request)?;
    let id = resolve::existing_cluster_id(server, &body.cluster)?;
    server.store.propose_for(request, ControlMaintenance { cluster: id.clone(), action }).await?;
    cluster_response(server, &id)
}

pub(crate) async fn nodes(server: &Server, request: Request<MaintainNodesRequest>) -> RpcResult<OperationList> {
    let (request, body) = read_mutation(server, request)?;
    let unknown = |_| OperationError::invalid("action", "is not known to this server");
    let action: NodeAction = body.action().as_str_name().parse().map_err(unknown)?;
    let nodes = resolve_nodes(server, &body.nodes)?;
    let drain = super::wire::parse_drain_options(body.drain)?;
    let command = MaintainNodes { nodes, action, drain, now: body.now, allows_quorum_loss: body.allow_quorum_loss };
    if body.dry_run {
        let mut response = operations::api::dry_run(server, &request, command.clone())?;
        for operation in &mut response.get_mut().items {
            Box::pin(drain_obstacles::add(server, &command, operation)).await;
        }
        return Ok(response);
    }
    server.store.propose_for(request.clone(), command).await?;
    Ok(operations::api::response(server, &request))
}

pub(crate) async fn upgrade_agents(
    server: &Server,
    request: Request<UpgradeAgentsRequest>,
) -> RpcResult<OperationList> {
    let (request, body) = read_mutation(server, request)?;
    let command = UpgradeAgents { nodes: resolve_nodes(server, &body.nodes)?, version: body.version };
    server.store.propose_for(request.clone(), command).await?;
    Ok(operations::api::response(server, &request))
}

fn resolve_nodes(server: &Server, nodes: &[String]) -> Result<BTreeSet<NodeId>, OperationError> {
    nodes.iter().map(|text| server.store.read(|state| resolve::node_id(state, "nodes", text))).collect()
}

fn parse(server: &Server, body: UpgradeClusterRequest) -> Result<StartRollout, Status> {
    if body.releases.is_empty() {
        return Err(OperationError::invalid("releases", "must list at least one version").into());
    }
    Ok(StartRollout {
        cluster: resolve::existing_cluster_id(server, &body.cluster)?,
        from: String::new(),
        releases: parse_releases(body.releases),
        options: parse_options(body.options)?,
    })
}

pub(crate) fn parse_releases(releases: Vec<UpgradeRelease>) -> Vec<Release> {
    let release =
        |UpgradeRelease { version, files }| Release { version, files: files.into_iter().map(Into::into).collect() };
    releases.into_iter().map(release).collect()
}

pub(crate) fn parse_options(options: Option<WireOptions>) -> Result<RolloutOptions, OperationError> {
    let WireOptions {
        now,
        no_snapshot,
        no_trial_start,
        overwrite_drift,
        allow_unknown_version,
        allow_quorum_loss,
        drain,
    } = options.unwrap_or_default();
    let drain = super::wire::parse_drain_options(drain)?;
    Ok(RolloutOptions {
        ignores_window: now,
        skips_object_gates: now,
        no_snapshot,
        no_trial_start,
        overwrite_drift,
        allow_unknown_version,
        allows_quorum_loss: allow_quorum_loss,
        drain,
    })
}

fn build_plan(server: &Server, upgrade_command: &StartRollout) -> Result<rollout_plan::RolloutPlan, Status> {
    let now_ms = server.store.now_ms();
    let plan = |state: &State| {
        state.cluster(&upgrade_command.cluster).map(|it| rollout_plan::plan(state, it, upgrade_command, now_ms))
    };
    server.store.read(plan).map_err(|refusal| refusal_status(&refusal))
}

pub(crate) fn render(plan: rollout_plan::RolloutPlan, upgrade_command: &StartRollout) -> RolloutPlan {
    let release =
        |Release { version, files }| UpgradeRelease { version, files: files.into_iter().map(Into::into).collect() };
    RolloutPlan {
        releases: upgrade_command.releases.iter().cloned().map(release).collect(),
        to: upgrade_command.releases.last().map_or(&plan.from, |release| &release.version).clone(),
        from: plan.from,
        control_planes: plan.machines.0,
        workers: plan.machines.1,
        seconds: rollout_plan::seconds(&plan.steps),
        guess: plan.steps.iter().any(|step| step.guess),
        steps: plan.steps,
        maintenance_windows: plan.maintenance_windows,
        warnings: muster_health::of_plan(&plan.cluster, Severity::Notice, plan.warnings),
        blockers: muster_health::of_plan(&plan.cluster, Severity::Broken, plan.blockers),
        keep: plan.keep,
        disruptive: plan.disruptive,
        unchanged: plan.unchanged,
    }
}

pub(crate) fn cluster_response(server: &Server, id: &ClusterId) -> RpcResult<Cluster> {
    clusters::wire::read(&server.store, id).map(Response::new).map_err(|refusal| refusal_status(&refusal))
}
