//! RPCs that create, apply, list and delete clusters, remove etcd members and list locks.

pub(crate) mod apply;
pub(crate) mod convert;
pub(crate) mod import;

use muster_proto::admin::v1::{
    ApplyClusterRequest, ApplyClusterResponse, Cluster, ClusterList, CreateClusterRequest, DeleteClusterRequest,
    ListClustersRequest, ListLocksRequest, LockList, RemoveEtcdMemberRequest,
};
use muster_state::{
    ClusterId, NodeName, NodeTokens,
    command::{DeleteCluster, RemoveEtcdMember},
};
use tonic::{Request, Response};
use zeroize::Zeroizing;

use self::apply::{Applied, ApplyClusterParams};
use super::wire::etcd;
use crate::api::{
    admin::{
        RpcResult,
        call::{read_mutation, read_request, workers_only},
        confine::scope,
        page::ListRequest as _,
        resolve,
    },
    status::refusal_status,
};
use crate::enrolment::wire::token;
use crate::{
    addons::{self, wire::Content},
    context::{OperationError, Server},
    jobs::wire::lock,
    kubernetes, maintenance,
    store::ProposeError,
};

/// Creates a cluster. Call it within `cpu_bound`.
pub(crate) async fn create(server: &Server, mut request: Request<CreateClusterRequest>) -> RpcResult<Cluster> {
    // Taken out of the request for the same reason as in `apply`.
    let sources = request.get_mut().addons.take();
    let (request, body) = read_mutation(server, request)?;
    let spec = super::wire::parse_spec(body.spec)?;
    maintenance::generations::check_new(&spec, &Default::default())?;
    let addons = addons::wire::parse(sources.unwrap_or_default(), Content::Parse)?;
    let id = Box::pin(apply::create_with_addons(server, &request, (spec, NodeTokens::default()), addons)).await?;
    Ok(Response::new(view(server, &id)))
}

/// Applies or compares a cluster file. Call it within `cpu_bound`.
pub(crate) async fn apply(
    server: &Server,
    mut request: Request<ApplyClusterRequest>,
) -> RpcResult<ApplyClusterResponse> {
    let is_preview = workers_only(server, &request);
    if is_preview && !request.get_ref().dry_run {
        let why = "applying a cluster file, unlike `muster cluster diff`, changes the cluster";
        return Err(refusal_status(&muster_state::Refusal::NeedsAdministrator(why.into())));
    }
    // The request's hash is stored unencrypted, and would let an attacker test guesses of passwords in
    // these fields.
    let sources = request.get_mut().addons.take();
    let files = request.get_mut().files.iter_mut();
    let managed = files.map(|file| (file.name.clone(), Zeroizing::new(std::mem::take(&mut file.content)))).collect();
    let (request, mut body) = read_mutation(server, request)?;
    let tokens = token::parse_node_tokens(&mut body)?;
    let nodes: std::collections::BTreeSet<NodeName> = tokens.tokens.iter().map(|token| token.node.clone()).collect();
    let spec = super::wire::parse_spec(body.spec)?;
    let (dry_run, force, already_applied) = (body.dry_run, body.force, body.already_applied);
    let wire_spec = dry_run.then(|| (&spec).into());
    let releases = maintenance::api::parse_releases(body.releases);
    let options = maintenance::api::parse_options(body.options)?;
    let content = if is_preview { Content::Skip } else { Content::Parse };
    let params = ApplyClusterParams {
        spec,
        tokens,
        dry_run,
        is_preview,
        resource_version: body.resource_version,
        force,
        already_applied,
        files: managed,
        addons: sources.map(|sources| addons::wire::parse(sources, content)).transpose()?,
        releases,
        options,
    };
    let applied = Box::pin(apply::run(server, request.clone(), params)).await?;
    let operations = crate::operations::api::requested(server, &request);
    let Applied { cluster, outcome, changes, notes, plan } = applied;
    let now_ms = server.store.now_ms();
    let live = cluster.as_ref().filter(|_| !nodes.is_empty());
    let live = live.map(|id| server.store.read(|state| state.live_node_tokens(id, now_ms))).unwrap_or_default();
    let live = live.into_iter().filter(|(node, _)| nodes.contains(node));
    let live_tokens = live.map(|(node, tokens)| (node.to_string(), tokens[0].to_string())).collect();
    // A cluster created in a dry run has no id and no pins.
    let cluster = cluster.map_or_else(|| Cluster { spec: wire_spec, ..Cluster::default() }, |id| view(server, &id));
    Ok(Response::new(ApplyClusterResponse {
        cluster: Some(cluster),
        outcome: outcome.to_string(),
        changes,
        notes,
        live_tokens,
        plan,
        operations,
    }))
}

pub(crate) fn list(server: &Server, request: Request<ListClustersRequest>) -> RpcResult<ClusterList> {
    let (scope, body) = (scope(server, &request)?, read_request(request)?);
    let mut ids = server.store.read(|state| match body.cluster.as_str() {
        "" => Ok::<_, OperationError>(state.clusters.keys().cloned().collect::<Vec<_>>()),
        text => {
            Ok(resolve::find_cluster(state, "cluster", text)?.map(|cluster| cluster.id.clone()).into_iter().collect())
        }
    })?;
    ids.retain(|id| scope.includes(Some(id)));
    let (ids, next_page_token) = body.pager()?.select(ids, ClusterId::to_string);
    // Use one read per cluster: reads block the state machine, and rendering counts the cluster's
    // nodes.
    Ok(Response::new(ClusterList { items: ids.iter().map(|id| view(server, id)).collect(), next_page_token }))
}

pub(crate) async fn delete(server: &Server, request: Request<DeleteClusterRequest>) -> RpcResult<Cluster> {
    let (request, DeleteClusterRequest { request_id: _, cluster, reason, force, dry_run }) =
        read_mutation(server, request)?;
    let id = server.store.read(|state| resolve::cluster_id(state, "cluster", &cluster))?;
    let before = view(server, &id);
    let command = DeleteCluster { id, force, reason };
    if dry_run {
        server.store.dry_run(request, command)?;
        return Ok(Response::new(before));
    }
    let renewals_restored = delete_record(server, request, command).await?;
    Ok(Response::new(Cluster { renewals_restored, ..before }))
}

/// Renders the cluster's current state, or only its id if the cluster no longer exists.
pub(crate) fn view(server: &Server, id: &ClusterId) -> Cluster {
    super::wire::read(&server.store, id).unwrap_or_else(|_| Cluster { id: id.to_string(), ..Cluster::default() })
}

pub(crate) async fn remove_etcd_member(
    server: &Server,
    request: Request<RemoveEtcdMemberRequest>,
) -> RpcResult<Cluster> {
    let (request, RemoveEtcdMemberRequest { request_id: _, cluster, member, reason, dry_run }) =
        read_mutation(server, request)?;
    let cluster = resolve::existing_cluster_id(server, &cluster)?;
    let member = etcd::parse_id("member", &member)?;
    let command = RemoveEtcdMember { cluster: cluster.clone(), member, reason };
    if dry_run {
        server.store.dry_run(request, command)?;
    } else {
        server.store.propose_for(request, command).await?;
    }
    Ok(Response::new(view(server, &cluster)))
}

pub(crate) fn list_locks(server: &Server, request: Request<ListLocksRequest>) -> RpcResult<LockList> {
    let (scope, body) = (scope(server, &request)?, read_request(request)?);
    let ids = server.store.read(|state| match body.cluster.as_str() {
        "" => Ok::<_, OperationError>(state.clusters.keys().cloned().collect::<Vec<ClusterId>>()),
        text => Ok(vec![resolve::cluster(state, "cluster", text)?.id.clone()]),
    })?;
    let visible = ids.iter().filter(|id| scope.includes(Some(id)));
    let locks = visible.flat_map(|id| (0..lock::KINDS.len()).map(move |at| (id, at)));
    let (locks, next_page_token) = body.pager()?.select(locks, |(id, at)| format!("{id}/{at}"));
    let items = locks.into_iter().filter_map(|(id, at)| {
        server.store.read(|state| Some(lock::render(state, state.clusters.get(id)?, lock::KINDS[at])))
    });
    Ok(Response::new(LockList { items: items.collect(), next_page_token }))
}

/// Deletes a cluster's record and leaves the cluster running.
///
/// If Muster had disabled the cluster's automatic approval of kubelet certificate renewals, this
/// first tries to re-enable it. Returns whether it was re-enabled; the record is deleted either
/// way.
async fn delete_record(
    server: &Server,
    request: muster_state::Request,
    command: DeleteCluster,
) -> Result<bool, ProposeError> {
    let due = server.store.read(|state| {
        command.check(state).ok()?;
        state.clusters.get(&command.id).filter(|cluster| cluster.needs_muster_for_renewals()).cloned().map(Box::new)
    });
    let mut is_restored = false;
    if let Some(cluster) = due {
        match Box::pin(kubernetes::restore_renewals(server, &cluster)).await {
            Ok(()) => is_restored = true,
            Err(why) => {
                tracing::warn!(cluster = %command.id, why, "failed to restore automatic approval of kubelet certificate renewals before deleting the cluster")
            }
        }
    }
    server.store.propose_for(request, command).await?;
    Ok(is_restored)
}
