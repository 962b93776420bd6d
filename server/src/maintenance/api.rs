//! RPCs for Kubernetes upgrades, drains and reboots.

use std::collections::BTreeSet;

use muster_cluster::release::Release;
use muster_proto::admin::v1::{
    Cluster, MaintainNodesRequest, MaintainNodesResponse, MaintenanceRequest, UpgradeClusterRequest, UpgradePlan,
    UpgradeRelease, maintain_nodes_request::Action, upgrade_plan::Step,
};
use muster_state::{
    ClusterId, State,
    command::{ControlMaintenance, MaintainNodes, MaintenanceAction, NodeAction, UpgradeCluster},
};
use tonic::{Request, Response, Status};

use super::upgrade_plan;
use crate::api::admin::{
    RpcResult,
    call::{read_mutation, read_request},
    resolve,
    stream::{self, ResponseStream},
};
use crate::clusters;
use crate::{
    api::status::{operation_status, propose_status},
    context::{OperationError, Server},
    kubernetes,
};

pub(crate) fn plan(server: &Server, request: Request<UpgradeClusterRequest>) -> RpcResult<ResponseStream<UpgradePlan>> {
    server.keys().map_err(|error| operation_status(error.into()))?;
    let (upgrade_command, own) = (parse(server, read_request(request)?)?, server.clone());
    server
        .store
        .read(|state| state.check_version(&upgrade_command.clone().into()))
        .map_err(|it| propose_status(it.into()))?;
    Ok(stream::start(&server.stopping, move |reader| async move {
        let inspection = Box::pin(kubernetes::check_upgrade(&own, &upgrade_command.cluster)).await;
        match build_plan(&own, &upgrade_command) {
            Ok(mut plan) => {
                plan.blockers.extend(inspection.err().map(|why| format!("the cluster could not be inspected: {why}")));
                reader.send(render(plan, &upgrade_command)).await
            }
            Err(status) => Err(reader.fail(status).await),
        }
    }))
}

pub(crate) async fn upgrade(server: &Server, request: Request<UpgradeClusterRequest>) -> RpcResult<Cluster> {
    let (request, body) = read_mutation(server, request)?;
    let upgrade_command = parse(server, body)?;
    let (id, plan) = (upgrade_command.cluster.clone(), build_plan(server, &upgrade_command)?);
    // If maintenance is already running, this request may be a retry. The state machine returns the
    // original result for a retry and rejects any other request.
    let runs = server.store.read(|state| state.clusters.get(&id).is_some_and(|it| it.maintenance.running().is_some()));
    if !runs && !plan.blockers.is_empty() {
        return Err(operation_status(OperationError::FailedPrecondition(plan.blockers.join("; "))));
    }
    server
        .store
        .propose_for(request, UpgradeCluster { from: plan.from, ..upgrade_command })
        .await
        .map_err(propose_status)?;
    cluster_response(server, &id)
}

/// Pauses or resumes a cluster's maintenance, or cancels its upgrade.
pub(crate) async fn control(
    server: &Server,
    request: Request<MaintenanceRequest>,
    action: MaintenanceAction,
) -> RpcResult<Cluster> {
    let (request, body) = read_mutation(server, request)?;
    let id = cluster(server, &body.cluster)?;
    server
        .store
        .propose_for(request, ControlMaintenance { cluster: id.clone(), action })
        .await
        .map_err(propose_status)?;
    cluster_response(server, &id)
}

pub(crate) async fn nodes(server: &Server, request: Request<MaintainNodesRequest>) -> RpcResult<MaintainNodesResponse> {
    let (request, body) = read_mutation(server, request)?;
    let action = match body.action() {
        Action::Drain => NodeAction::Drain,
        Action::Reboot => NodeAction::Reboot,
        Action::Uncordon => NodeAction::Uncordon,
        Action::Skip => NodeAction::Skip,
        Action::Unspecified => return Err(unknown_action()),
    };
    let find = |text: &String| server.store.read(|state| resolve::node_id(state, "nodes", text));
    let nodes = body.nodes.iter().map(find).collect::<Result<BTreeSet<_>, _>>().map_err(operation_status)?;
    let command = MaintainNodes { nodes, action, force: body.force, now: body.now };
    server.store.propose_for(request, command).await.map_err(propose_status)?;
    Ok(Response::new(MaintainNodesResponse {}))
}

fn unknown_action() -> Status {
    operation_status(OperationError::invalid("action", "is not known to this server"))
}

fn cluster(server: &Server, name: &str) -> Result<ClusterId, Status> {
    server
        .store
        .read(|state| resolve::cluster(state, "cluster", name).map(|it| it.id.clone()))
        .map_err(operation_status)
}

fn parse(server: &Server, body: UpgradeClusterRequest) -> Result<UpgradeCluster, Status> {
    let release = |UpgradeRelease { version, files_json }| {
        let files = if files_json.is_empty() { Ok(Vec::new()) } else { serde_json::from_str(&files_json) };
        files
            .map(|files| Release { version, files })
            .map_err(|it| operation_status(OperationError::invalid("files_json", it)))
    };
    Ok(UpgradeCluster {
        cluster: cluster(server, &body.cluster)?,
        from: String::new(),
        releases: body.releases.into_iter().map(release).collect::<Result<_, _>>()?,
        any_hour: body.now,
        no_snapshot: body.no_snapshot,
    })
}

fn build_plan(server: &Server, upgrade_command: &UpgradeCluster) -> Result<upgrade_plan::UpgradePlan, Status> {
    let now_ms = server.store.now_ms();
    let plan = |state: &State| {
        state.cluster(&upgrade_command.cluster).map(|it| upgrade_plan::plan(state, it, upgrade_command, now_ms))
    };
    server.store.read(plan).map_err(|refusal| propose_status(refusal.into()))
}

fn render(plan: upgrade_plan::UpgradePlan, upgrade_command: &UpgradeCluster) -> UpgradePlan {
    UpgradePlan {
        from: plan.from,
        to: upgrade_command.releases.last().map(|release| release.version.clone()).unwrap_or_default(),
        control_planes: plan.machines.0,
        workers: plan.machines.1,
        seconds: plan.steps.iter().map(|step| step.2).sum(),
        steps: plan.steps.into_iter().map(|(version, text, seconds)| Step { version, text, seconds }).collect(),
        warnings: plan.warnings,
        blockers: plan.blockers,
    }
}

fn cluster_response(server: &Server, id: &ClusterId) -> RpcResult<Cluster> {
    let now_ms = server.store.now_ms();
    let rendered =
        server.store.read(|state| state.cluster(id).map(|found| clusters::wire::render(state, found, now_ms)));
    rendered.map(Response::new).map_err(|refusal| propose_status(refusal.into()))
}
