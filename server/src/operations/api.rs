//! RPCs that list, watch, cancel and retry operations.

use std::time::Duration;

use muster_proto::admin::v1::{GetOperationRequest, ListOperationsRequest, Operation, OperationList, OperationRequest};
use muster_state::{
    Request as StateRequest, State,
    command::{CancelOperation, RetryOperation},
    record::UserScope,
};
use tokio::time::{Instant, sleep, timeout};
use tonic::{Request, Response, Status};

use super::wire::{Renderer, progress};
use crate::{
    api::{
        admin::{
            RpcResult,
            call::{read_mutation, read_request, workers_only},
            confine::scope,
            page::ListRequest as _,
            resolve,
            stream::{self, ResponseStream},
        },
        status::read_status,
    },
    context::{OperationError, Server},
    store::full_scan_interval,
};

/// The maximum interval between two messages of a watch. Some waits end without a change of the state.
const HEARTBEAT: Duration = Duration::from_secs(2);
/// The minimum interval between two renderings for a watch.
const RENDER_INTERVAL_MIN: Duration = Duration::from_millis(100);
/// A watch pauses this many times as long as its last rendering took, which blocks the state machine.
const RENDER_PAUSE_FACTOR: u32 = 20;
/// The maximum number of stages that a watch lists from before it began.
const EARLIER_STAGES_MAX: usize = 100;

pub(crate) fn list(server: &Server, request: Request<ListOperationsRequest>) -> RpcResult<OperationList> {
    let (scope, body, now_ms) = (scope(server, &request)?, read_request(request)?, server.store.now_ms());
    server.store.read(|state| {
        let only = (!body.cluster.is_empty()).then(|| resolve::cluster(state, "cluster", &body.cluster));
        let only = only.transpose()?;
        let clusters = state.operations.iter().filter(|(id, _)| only.is_none_or(|only| only.id == **id));
        let all = clusters.filter(|(id, _)| scope.includes(Some(id))).flat_map(|(_, all)| all);
        let (page, next_page_token) = body.pager()?.select(all, |it| format!("{:020}", it.number));
        let mut renderer = Renderer::new(state, now_ms);
        let items = page.into_iter().filter_map(|it| renderer.render(it)).collect();
        Ok(Response::new(OperationList { items, next_page_token }))
    })
}

pub(crate) async fn get(server: &Server, request: Request<GetOperationRequest>) -> RpcResult<Operation> {
    let number = find(server, scope(server, &request)?, &request.get_ref().operation).await?;
    view(server, number).map(Response::new)
}

pub(crate) async fn watch(
    server: &Server,
    request: Request<GetOperationRequest>,
) -> RpcResult<ResponseStream<Operation>> {
    let (number, own) = (find(server, scope(server, &request)?, &request.get_ref().operation).await?, server.clone());
    Ok(stream::start(&server.stopping, move |reader| async move {
        let mut sent = (Operation::default(), Instant::now());
        let cluster = own.store.read(|state| state.operation(number).map(|operation| operation.cluster.clone()));
        let cluster = cluster.ok_or_else(|| not_found(&format!("op-{number}")))?;
        let mut changes = own.store.watch_cluster(&cluster);
        let mut since_ms = 0;
        loop {
            let started = Instant::now();
            let now = view_with_stages(&own, number, &mut since_ms)?;
            let for_size = full_scan_interval(own.store.read(|state| state.node_count(&cluster))).min(HEARTBEAT);
            let pause = (started.elapsed() * RENDER_PAUSE_FACTOR).max(RENDER_INTERVAL_MIN).max(for_size);
            if now != sent.0 || sent.1.elapsed() >= HEARTBEAT {
                reader.send_or_cut_off(now.clone()).await?;
                sent = (now, Instant::now());
            }
            // A server without quorum may never learn the outcome, so the client must try another.
            if sent.0.done || own.store.unconfirmed_for().is_some() {
                return Ok(());
            }
            sleep(pause).await;
            let _ = timeout(HEARTBEAT, changes.changed()).await;
        }
    }))
}

pub(crate) async fn cancel(server: &Server, request: Request<OperationRequest>) -> RpcResult<Operation> {
    let (request, body) = read_mutation(server, request)?;
    let operation = find(server, request.scope.clone(), &body.operation).await?;
    server.store.propose_for(request, CancelOperation { operation }).await?;
    view(server, operation).map(Response::new)
}

pub(crate) async fn retry(server: &Server, request: Request<OperationRequest>) -> RpcResult<Operation> {
    let by_administrator = !workers_only(server, &request);
    let (request, body) = read_mutation(server, request)?;
    let operation = find(server, request.scope.clone(), &body.operation).await?;
    server.store.propose_for(request, RetryOperation { operation, by_administrator }).await?;
    view(server, operation).map(Response::new)
}

/// Renders the operations that `request` has started or continued. Call this after its command was applied.
pub(crate) fn requested(server: &Server, request: &StateRequest) -> Vec<Operation> {
    let now_ms = server.store.now_ms();
    server.store.read(|state| {
        let mut renderer = Renderer::new(state, now_ms);
        state.requested_operations(request).filter_map(|operation| renderer.render(operation)).collect()
    })
}

/// Returns the response of an RPC that starts operations. See [`requested`].
pub(crate) fn response(server: &Server, request: &StateRequest) -> Response<OperationList> {
    Response::new(OperationList { items: requested(server, request), ..OperationList::default() })
}

/// Returns the response of a dry run: the operations that `command` would start, with what they would wait for.
pub(crate) fn dry_run(
    server: &Server,
    request: &StateRequest,
    command: impl muster_state::TypedCommand,
) -> RpcResult<OperationList> {
    let state = server.store.dry_run(request.clone(), command)?;
    let mut renderer = Renderer::new(&state, state.now_ms);
    let rendered = state.requested_operations(request).filter_map(|operation| renderer.render(operation));
    // The next real operation gets the same number.
    let items = rendered.map(|operation| Operation { id: String::new(), ..operation }).collect();
    Ok(Response::new(OperationList { items, ..OperationList::default() }))
}

/// Resolves an ID within `scope`. The read is linearizable, because another server may have just
/// started or retried the operation.
pub(crate) async fn find(server: &Server, scope: UserScope, id: &str) -> Result<u64, Status> {
    let number = id.strip_prefix("op-").and_then(|number| number.parse().ok());
    let find = |state: &State| Some(state.operation(number?).filter(|it| scope.includes(Some(&it.cluster)))?.number);
    server.store.linearizable_read(find).await.map_err(|error| read_status(&error))?.ok_or_else(|| not_found(id))
}

fn view(server: &Server, number: u64) -> Result<Operation, Status> {
    let now_ms = server.store.now_ms();
    let found = server.store.read(|state| Renderer::new(state, now_ms).render(state.operation(number)?));
    found.ok_or_else(|| not_found(&format!("op-{number}")))
}

/// Renders an operation with the stages that its nodes have finished since `since_ms`, and advances that time.
fn view_with_stages(server: &Server, number: u64, since_ms: &mut u64) -> Result<Operation, Status> {
    let now_ms = server.store.now_ms();
    let found = server.store.read(|state| {
        let operation = state.operation(number)?;
        let mut finished_stages = progress::finished_stages(state, operation, *since_ms);
        if std::mem::replace(since_ms, state.now_ms) == 0 {
            finished_stages.drain(..finished_stages.len().saturating_sub(EARLIER_STAGES_MAX));
        }
        Some(Operation { finished_stages, ..Renderer::new(state, now_ms).render(operation)? })
    });
    found.ok_or_else(|| not_found(&format!("op-{number}")))
}

fn not_found(id: &str) -> Status {
    OperationError::NotFound(format!("there is no operation {id:?}; see `muster get operations`")).into()
}
