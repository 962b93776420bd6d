//! The RPC that removes nodes from their clusters, and replaces control-plane nodes.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    time::Duration,
};

use muster_proto::admin::v1::{
    Problem,
    problem::{Kind, Severity},
};
use muster_proto::admin::v1::{RemoveNodesRequest, RemoveNodesResponse};
use muster_state::{ClusterId, NodeId, State, command::StartRemoval};
use tonic::{Request, Response};

use super::{Filter, approval, render_node};
use crate::{
    api::{
        admin::{RpcResult, call::read_mutation, resolve},
        status::refusal_status,
    },
    context::{OperationError, Server},
    kubernetes::etcd,
    maintenance::wire::parse_drain_options,
};

/// The timeout for resolving the DNS name of a cluster's endpoint.
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(2);
/// The maximum number of addresses kept for an endpoint. A name with more does not lead to one node.
const ADDRESSES_MAX: usize = 16;

pub(crate) async fn remove(server: &Server, request: Request<RemoveNodesRequest>) -> RpcResult<RemoveNodesResponse> {
    let (request, body) = read_mutation(server, request)?;
    let dry_run = body.dry_run;
    let mut command = server.store.read(|state| parse(state, body))?;
    for (cluster, host) in server.store.read(|state| affected_endpoints(state, &command.nodes)) {
        // The state's member list may be several seconds old.
        let (recorded, addresses) = tokio::join!(Box::pin(etcd::refresh(server, &cluster)), addresses_of(host));
        recorded?;
        command.endpoint_addresses.insert(cluster, addresses);
    }
    let before: Vec<_> = command.nodes.iter().map(|id| (id.clone(), Filter::everything().view(server, id))).collect();
    let mut response = RemoveNodesResponse::default();
    if dry_run {
        let plan = server.store.read(|state| command.plan(state)).map_err(|refusal| refusal_status(&refusal))?;
        response.steps = plan.steps.iter().map(ToString::to_string).collect();
        let warnings = plan.warnings.iter().map(|why| Problem::of(Kind::ReducedRedundancy, why.to_string()));
        response.warnings = muster_health::of_plan("", Severity::Notice, warnings.collect());
        response.members = plan.members.iter().map(ToString::to_string).collect();
    } else {
        server.store.propose_for(request.clone(), command).await?;
        response.operations = crate::operations::api::requested(server, &request);
    }
    response.nodes = before.into_iter().map(|(id, before)| render_node(server, &id, before, false)).collect();
    Ok(Response::new(response))
}

fn parse(state: &State, body: RemoveNodesRequest) -> Result<StartRemoval, OperationError> {
    let ids = |field, all: &[String]| -> Result<BTreeSet<NodeId>, OperationError> {
        all.iter().map(|text| resolve::node_id(state, field, text)).collect()
    };
    let (nodes, mut powered_off) = (ids("nodes", &body.nodes)?, ids("powered_off", &body.powered_off)?);
    if !powered_off.is_subset(&nodes) {
        return Err(OperationError::invalid("powered_off", "must list only nodes that are also in `nodes`"));
    }
    powered_off
        .extend(nodes.iter().filter(|id| state.nodes.get(id).is_some_and(|it| state.is_node_fenced(it))).cloned());
    Ok(StartRemoval {
        nodes,
        powered_off,
        reason: body.reason,
        drain: parse_drain_options(body.drain)?,
        now: body.now,
        endpoint_addresses: BTreeMap::new(),
        replacement: body.replacement.map(|machine| approval::parse(state, machine)).transpose()?,
    })
}

/// Returns the endpoint's host for each running cluster in which one of `nodes` is a control plane
/// that has begun to join.
fn affected_endpoints(state: &State, nodes: &BTreeSet<NodeId>) -> BTreeMap<ClusterId, String> {
    let planes = nodes.iter().filter_map(|id| state.nodes.get(id)).filter(|it| it.is_control_plane() && it.attempt > 0);
    let clusters = planes.filter_map(|node| state.clusters.get(&node.placement()?.cluster));
    clusters.filter(|it| it.initialised).map(|it| (it.id.clone(), it.endpoint_host().to_owned())).collect()
}

/// Resolves a host name on this server. Returns no addresses if that fails, because the name may
/// exist only in the cluster's own network.
async fn addresses_of(host: String) -> Vec<IpAddr> {
    let found = muster_dial::resolve(&muster_dial::authority(&host, 0), RESOLVE_TIMEOUT).await.ok();
    found.into_iter().flatten().map(|address| address.ip()).take(ADDRESSES_MAX).collect()
}
