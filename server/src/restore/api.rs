//! The RPC that plans and starts a restore. It runs inside the response stream, because verifying
//! a large snapshot can exceed the RPC timeout.

use std::time::Duration;

use muster_proto::admin::v1::{
    Problem,
    problem::{Kind, Severity},
};
use muster_proto::admin::v1::{RestoreClusterRequest, RestorePlan, restore_cluster_request::Machine};
use muster_state::{
    ClusterId, Request as StateRequest, State,
    command::{NewKeys, RestoreCluster, RestoreMachine},
    record::{Cluster, EtcdView, Node},
};
use tokio::time::{Instant, timeout_at};
use tonic::Request;

use crate::api::admin::{
    RpcResult,
    call::read_mutation,
    resolve,
    stream::{self, ResponseStream},
};
use crate::{
    ca_rotation,
    clusters::wire::parse_node_name,
    context::{OperationError, Server},
    etcd_backup,
    kubernetes::certificates::next_key,
    nodes::wire::parse_fingerprint,
    store::ProposeError,
};

/// How long a plan waits for agents that upgrade themselves. An agent reverts after a trial of at most two minutes.
const AGENT_UPGRADE_TIMEOUT: Duration = Duration::from_secs(150);

pub(crate) fn restore(
    server: &Server,
    request: Request<RestoreClusterRequest>,
) -> RpcResult<ResponseStream<RestorePlan>> {
    let ((request, body), own) = (read_mutation(server, request)?, server.clone());
    Ok(stream::start(&server.stopping, move |reader| async move {
        reader.send(Box::pin(run(&own, request, body)).await?).await
    }))
}

async fn run(
    server: &Server,
    request: StateRequest,
    body: RestoreClusterRequest,
) -> Result<RestorePlan, OperationError> {
    let id = resolve::existing_cluster_id(server, &body.cluster)?;
    let deadline = Instant::now() + AGENT_UPGRADE_TIMEOUT;
    await_agent_upgrades(server, &id, &body, deadline).await;
    let command = server.store.read(|state| parse(state, &body))?;
    let snapshot = Box::pin(etcd_backup::check_restorable(server, &id, command.snapshot)).await?;
    await_agent_upgrades(server, &id, &body, deadline).await;
    let command = RestoreCluster { snapshot: snapshot.number, ..command };
    let plan = server.store.read(|state| {
        let unreachable = state.unreachable_control_planes(state.cluster(&id)?);
        let mut confirmed = command.clone();
        confirmed.powered_off.extend(unreachable.iter().cloned());
        let after = confirmed.preview(state)?;
        let cluster = state.cluster(&id)?;
        let unreachable =
            unreachable.iter().filter(|it| !state.is_fenced(cluster, it)).map(ToString::to_string).collect();
        let mut plan = super::wire::plan(&after, after.cluster(&id)?, &snapshot, unreachable);
        // The restore removes the records of lost control planes, whose claims count too.
        let of_claims =
            state.claim_warnings(cluster).into_iter().map(|why| Problem::of(Kind::Reverted, why.to_string()));
        plan.warnings =
            muster_health::of_plan(&cluster.spec.name, Severity::Notice, of_claims.chain(plan.warnings).collect());
        plan.replaces_keys = body.replace_keys || command.should_replace_keys(state, cluster);
        Ok(plan)
    });
    let plan = plan.map_err(ProposeError::Refused)?;
    if body.dry_run {
        return Ok(plan);
    }
    let new_keys = if body.replace_keys { Some(Box::pin(generate_keys(server, &id)).await?) } else { None };
    server.store.propose_for(request.clone(), RestoreCluster { new_keys, ..command }).await?;
    Ok(RestorePlan { operations: crate::operations::api::requested(server, &request), ..plan })
}

async fn generate_keys(server: &Server, id: &ClusterId) -> Result<NewKeys, OperationError> {
    let cluster = Box::new(server.cluster(id)?);
    let algorithm = cluster.spec.key_algorithm.unwrap_or_default();
    let pairs = ca_rotation::keys::generate(server, &cluster, &cluster.rotatable_keys(), algorithm).await?;
    Ok(NewKeys { pairs, certificate_key: next_key(server, id)?.certificate_key })
}

/// Waits until no control plane's agent is replacing itself, because the plan would take its machine for a lost one.
async fn await_agent_upgrades(server: &Server, id: &ClusterId, body: &RestoreClusterRequest, deadline: Instant) {
    let is_settled = |state: &State| {
        let is_off = |node: &Node| state.is_node_fenced(node) || body.powered_off.contains(&node.label());
        let mut nodes = state.clusters.get(id).into_iter().flat_map(|cluster| state.old_control_planes(cluster));
        nodes.all(|node| is_off(node) || !node.is_upgrading_agent()).then_some(())
    };
    // After the deadline, the plan reports an agent that is still away as unreachable.
    drop(timeout_at(deadline, server.store.until_in_cluster(id, is_settled)).await);
}

fn parse(state: &State, body: &RestoreClusterRequest) -> Result<RestoreCluster, OperationError> {
    let cluster = resolve::cluster(state, "cluster", &body.cluster)?;
    cluster.check_etcd_is_restorable().map_err(ProposeError::Refused)?;
    let powered_off = body.powered_off.iter().map(|name| parse_node_name("powered_off", name));
    let running = cluster.restore.as_ref().filter(|restore| restore.is_running());
    let fenced = state.unreachable_control_planes(cluster).into_iter().filter(|name| state.is_fenced(cluster, name));
    let powered_off = powered_off.chain(fenced.map(Ok));
    let command = RestoreCluster {
        cluster: cluster.id.clone(),
        snapshot: running.filter(|_| body.snapshot == 0).map_or(body.snapshot, |running| running.target.snapshot),
        machines: body.machines.iter().map(|machine| parse_machine(state, machine)).collect::<Result<_, _>>()?,
        powered_off: powered_off.collect::<Result<_, _>>()?,
        new_keys: None,
    };
    // Once the restored API accepts writes, another restore must not default to the same snapshot.
    if cluster.is_restoring() || running.is_some_and(|running| command.continues(state, cluster, running)) {
        return Ok(command);
    }
    if body.snapshot == 0 || body.unless_quorum {
        refuse_with_quorum(cluster)?;
    }
    // 0 selects the newest snapshot.
    Ok(RestoreCluster { snapshot: body.snapshot, ..command })
}

fn refuse_with_quorum(cluster: &Cluster) -> Result<(), OperationError> {
    if cluster.is_connected() && cluster.etcd.as_ref().is_some_and(EtcdView::is_current) && !cluster.has_changed_data()
    {
        return Err(OperationError::EtcdHasQuorum);
    }
    Ok(())
}

fn parse_machine(state: &State, machine: &Machine) -> Result<RestoreMachine, OperationError> {
    let node = resolve::node_id(state, "machines", &machine.node)?;
    let key = match state.nodes.get(&node).filter(|node| node.placement().is_some()) {
        Some(approved) => approved.identity.key,
        None => parse_fingerprint("machines.key_fingerprint", &machine.key_fingerprint)?,
    };
    Ok(RestoreMachine { node, key, facts_revision: machine.facts_revision })
}
