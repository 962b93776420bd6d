//! RPCs that create, list and cancel jobs, and force-release locks.

use muster_proto::admin::v1::{
    Job, JobList, ListJobsRequest, ReleaseLockRequest, ReleaseLockResponse, SubmitJobRequest,
};
use muster_state::{
    JobId, NodeId, State,
    command::{ReleaseLock, SubmitJob},
    record::{JobKind, Node, UserScope},
};
use tonic::{Request, Response, Status};

use super::wire::lock;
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
use crate::clusters::wire::etcd;
use crate::context::{OperationError, Server};

pub(crate) async fn order(server: &Server, request: Request<SubmitJobRequest>) -> RpcResult<Job> {
    let by_administrator = !workers_only(server, &request);
    let (request, SubmitJobRequest { node, kind, dry_run, .. }) = read_mutation(server, request)?;
    let node = server.store.read(|state| resolve::node_id(state, "node", &node))?;
    let kind: JobKind = kind.parse().map_err(|_| OperationError::invalid("kind", "is not known to this server"))?;
    let command = SubmitJob { node, kind, by_administrator };
    if dry_run {
        server.store.dry_run(request, command)?;
        return Ok(Response::new(Job::default()));
    }
    let number = server.store.propose_for(request, command).await?;
    Ok(view(server, &JobId::numbered(number)))
}

/// Renders the job's current state, or only its id if the job has been pruned.
fn view(server: &Server, id: &JobId) -> Response<Job> {
    let now_ms = server.store.now_ms();
    let found = server.store.read(|state| state.job(id).map(|job| super::wire::render(state, job, now_ms)));
    Response::new(found.unwrap_or_else(|| Job { id: id.to_string(), ..Job::default() }))
}

pub(crate) fn list(server: &Server, request: Request<ListJobsRequest>) -> RpcResult<JobList> {
    let (scope, list_request) = (scope(server, &request)?, read_request(request)?);
    let now_ms = server.store.now_ms();
    Ok(Response::new(server.store.read(|state| matching_jobs(state, &list_request, &scope, now_ms))?))
}

fn matching_jobs(
    state: &State,
    list_request: &ListJobsRequest,
    scope: &UserScope,
    now_ms: u64,
) -> Result<JobList, OperationError> {
    let nodes: Vec<&Node> = match (list_request.node.as_str(), list_request.cluster.as_str()) {
        ("", "") => state.nodes.values().filter(|node| scope.includes_node(state, node)).collect(),
        ("", cluster) => state.nodes_of(&resolve::cluster(state, "cluster", cluster)?.id).collect(),
        (node, _) => vec![resolve::node(state, "node", node)?],
    };
    let steps = nodes.iter().filter(|_| !list_request.node.is_empty()).flat_map(|node| &node.steps);
    let jobs = nodes.iter().flat_map(|node| &node.jobs).map(|job| (usize::MAX, job));
    // The steps of a join are created together, so their position orders them.
    let (page, next_page_token) = list_request.pager()?.select_by_time(
        steps.enumerate().chain(jobs),
        |(_, job)| job.created_ms,
        |(position, job)| format!("{position:020}/{:>24}", job.id.0),
    );
    let items = page.into_iter().map(|(_, job)| super::wire::render(state, job, now_ms)).collect();
    Ok(JobList { items, next_page_token })
}

pub(crate) async fn release_lock(
    server: &Server,
    request: Request<ReleaseLockRequest>,
) -> RpcResult<ReleaseLockResponse> {
    let (request, ReleaseLockRequest { cluster, kind, holder, reason, dry_run, .. }) = read_mutation(server, request)?;
    let kind = kind.parse().map_err(|_| OperationError::invalid("kind", "must be init, etcd-join or control-plane"))?;
    let (command, before) = server.store.read(|state| {
        let cluster = resolve::cluster(state, "cluster", &cluster)?;
        let holder = if dry_run { state.lock(cluster, kind).holder } else { Some(NodeId::from(holder)) };
        let holder = holder.ok_or_else(|| OperationError::invalid("kind", "no node in the cluster holds this lock"))?;
        let command = ReleaseLock { cluster: cluster.id.clone(), kind, holder, reason };
        if dry_run {
            command.check(state).map_err(|refusal| refusal_status(&refusal))?;
        }
        let lock = Some(lock::render(state, cluster, kind));
        Ok::<_, Status>((command, ReleaseLockResponse { lock, etcd: etcd::last_seen(state, cluster) }))
    })?;
    if !dry_run {
        server.store.propose_for(request, command).await?;
    }
    Ok(Response::new(before))
}
