//! RPCs that take, pin, export and download etcd snapshots, and accept etcd's data. Transfers run inside the
//! response stream, because they can exceed the RPC timeout.

pub(crate) mod open;

use muster_proto::admin::v1::{
    Cluster, DrillEtcdSnapshotRequest, EtcdSnapshot, EtcdSnapshotPart, ExportEtcdSnapshotRequest, MaintenanceRequest,
    OperationList, PinEtcdSnapshotRequest, TakeEtcdSnapshotRequest,
};
use muster_proto::join::v1::SnapshotPart;
use muster_state::{
    ClusterId, NodeId, Refusal, State,
    command::{AcceptEtcdData, PinSnapshot, StartDrill},
    record::Snapshot,
};
use tonic::{Request, Response, Status};

use super::{Download, Export, Taken};
use crate::api::{
    admin::{
        RpcResult,
        call::{read_mutation, read_request},
        resolve,
        stream::{self, ResponseStream},
    },
    status::refusal_status,
};
use crate::{
    api::caller,
    context::{OperationError, Server, files::Traffic},
};

pub(crate) fn take(
    server: &Server,
    request: Request<TakeEtcdSnapshotRequest>,
) -> RpcResult<ResponseStream<EtcdSnapshot>> {
    let TakeEtcdSnapshotRequest { cluster: name, node, without_quorum } = read_request(request)?;
    let (id, own) = (cluster(server, &name)?, server.clone());
    let node = match (node.is_empty(), without_quorum) {
        (true, false) => None,
        (true, true) => return Err(OperationError::invalid("node", "is required for a snapshot without quorum").into()),
        (false, _) => Some(server.store.read(|state| control_plane(state, &id, &node))?),
    };
    Ok(stream::start(&server.stopping, move |reader| async move {
        match Box::pin(super::now(&own, &id, node, without_quorum)).await? {
            Taken::Stored(snapshot) => reader.send(render_snapshot(&own, &snapshot)).await,
            Taken::Discarded { node, revision } => {
                let node_name = node.to_string();
                reader.send(EtcdSnapshot { node_name, revision, without_quorum, ..EtcdSnapshot::default() }).await
            }
        }
    }))
}

/// Resolves a node's name or ID. A name in `cluster` takes precedence, because other clusters may
/// use it too.
fn control_plane(state: &State, cluster: &ClusterId, text: &str) -> Result<NodeId, OperationError> {
    let named = state.joined_control_planes(cluster).find(|node| node.label() == text).map(|node| node.id.clone());
    named.map_or_else(|| resolve::node(state, "node", text).map(|node| node.id.clone()), Ok)
}

/// Pins or unpins an etcd snapshot.
pub(crate) async fn pin(server: &Server, request: Request<PinEtcdSnapshotRequest>) -> RpcResult<EtcdSnapshot> {
    let (request, PinEtcdSnapshotRequest { cluster: name, number, unpin, .. }) = read_mutation(server, request)?;
    let (id, ceiling_bytes) = (cluster(server, &name)?, server.snapshots.ceiling_bytes());
    let command = PinSnapshot { cluster: id.clone(), number, pinned: !unpin, ceiling_bytes };
    server.store.propose_for(request, command).await?;
    let rendered = server.store.read(|state| {
        let snapshot = state.cluster(&id)?.snapshots.kept.iter().find(|snapshot| snapshot.number == number);
        snapshot.map(|it| super::wire::render(state, it)).ok_or_else(|| Refusal::not_found("snapshot", number))
    });
    rendered.map(Response::new).map_err(|refusal| refusal_status(&refusal))
}

/// Starts a restore drill.
pub(crate) async fn drill(server: &Server, request: Request<DrillEtcdSnapshotRequest>) -> RpcResult<OperationList> {
    let (request, body) = read_mutation(server, request)?;
    let command = StartDrill { cluster: cluster(server, &body.cluster)?, snapshot: body.number };
    server.store.propose_for(request.clone(), command).await?;
    Ok(crate::operations::api::response(server, &request))
}

/// Accepts the data that a cluster's etcd holds now.
pub(crate) async fn accept_data(server: &Server, request: Request<MaintenanceRequest>) -> RpcResult<Cluster> {
    let (request, body) = read_mutation(server, request)?;
    let id = cluster(server, &body.cluster)?;
    server.store.propose_for(request, AcceptEtcdData { cluster: id.clone() }).await?;
    crate::maintenance::api::cluster_response(server, &id)
}

/// Streams the etcd snapshot of a running restore to the calling node.
pub(crate) fn download(server: &Server, caller: caller::NodeCaller) -> Response<ResponseStream<SnapshotPart>> {
    let own = server.clone();
    stream::start_transfer(&server.stopping, move |reader| async move {
        let mut download = Box::pin(Download::begin(&own, caller.id, caller.key)).await?;
        while !download.is_finished() {
            // After an error, the agent retries, and this server then chooses a copy again.
            let chunks = download.next_chunks().await.map_err(|error| Status::unavailable(format!("{error:#}")))?;
            for sealed in chunks {
                own.bandwidth.acquire(Traffic::Recovery, sealed.ciphertext.len()).await;
                reader.send(SnapshotPart { enc: sealed.enc, ciphertext: sealed.ciphertext }).await?;
            }
        }
        Ok(())
    })
}

pub(crate) fn export(
    server: &Server,
    request: Request<ExportEtcdSnapshotRequest>,
) -> RpcResult<ResponseStream<EtcdSnapshotPart>> {
    let (caller, body) = (caller::user(&request)?.spiffe, read_request(request)?);
    let (id, own) = (cluster(server, &body.cluster)?, server.clone());
    Ok(stream::start_transfer(&server.stopping, move |reader| async move {
        let mut export = Box::pin(Export::begin(&own, &id, body.number, caller)).await?;
        while !export.is_finished() {
            let data = export.next_chunk().await.map_err(|error| Status::data_loss(format!("{error:#}")))?;
            let whole = export.is_finished().then(|| render_snapshot(&own, &export.snapshot));
            own.bandwidth.acquire(Traffic::Recovery, data.len()).await;
            reader.send(EtcdSnapshotPart { data, whole }).await?;
        }
        Ok(())
    }))
}

/// Resolves `name` to a cluster id. Fails if this server is not a voter.
fn cluster(server: &Server, name: &str) -> Result<ClusterId, Status> {
    server.keys()?;
    Ok(resolve::existing_cluster_id(server, name)?)
}

fn render_snapshot(server: &Server, snapshot: &Snapshot) -> EtcdSnapshot {
    server.store.read(|state| super::wire::render(state, snapshot))
}
