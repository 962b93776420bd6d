//! RPCs that take and export etcd snapshots. The work runs inside the response stream, because it
//! can exceed the RPC timeout.

use muster_proto::admin::v1::{EtcdSnapshot, EtcdSnapshotPart, ExportEtcdSnapshotRequest, TakeEtcdSnapshotRequest};
use muster_state::{ClusterId, record::Snapshot};
use tonic::{Request, Status};

use super::Export;
use crate::api::admin::{
    RpcResult,
    call::read_request,
    resolve,
    stream::{self, ResponseStream, StreamClosed, StreamSender},
};
use crate::{
    api::{caller, status::operation_status},
    context::Server,
};

pub(crate) fn take(
    server: &Server,
    request: Request<TakeEtcdSnapshotRequest>,
) -> RpcResult<ResponseStream<EtcdSnapshot>> {
    let (id, own) = (cluster(server, &read_request(request)?.cluster)?, server.clone());
    Ok(stream::start(&server.stopping, move |reader| async move {
        match super::now(&own, &id).await {
            Ok(snapshot) => reader.send(render_snapshot(&own, &snapshot)).await,
            Err(error) => Err(reader.fail(operation_status(error)).await),
        }
    }))
}

pub(crate) fn export(
    server: &Server,
    request: Request<ExportEtcdSnapshotRequest>,
) -> RpcResult<ResponseStream<EtcdSnapshotPart>> {
    let (caller, body) = (caller::user(&request)?.spiffe, read_request(request)?);
    let (id, own) = (cluster(server, &body.cluster)?, server.clone());
    Ok(stream::start(&server.stopping, move |reader| async move {
        let mut export = match Box::pin(Export::begin(&own, &id, body.number, caller)).await {
            Ok(export) => export,
            Err(error) => return Err(reader.fail(operation_status(error)).await),
        };
        while !export.is_finished() {
            let data = or_fail(export.next_chunk().await, &reader).await?;
            let whole = export.is_finished().then(|| render_snapshot(&own, &export.snapshot));
            reader.send(EtcdSnapshotPart { data, whole }).await?;
        }
        Ok(())
    }))
}

/// Returns the bytes of `chunk`, or ends the stream with its error.
pub(crate) async fn or_fail<T: Send + 'static>(
    chunk: anyhow::Result<Vec<u8>>,
    reader: &StreamSender<T>,
) -> Result<Vec<u8>, StreamClosed> {
    match chunk {
        Ok(chunk) => Ok(chunk),
        Err(error) => Err(reader.fail(Status::data_loss(format!("{error:#}"))).await),
    }
}

/// Resolves `name` to a cluster id. Fails if this server is not a voter.
fn cluster(server: &Server, name: &str) -> Result<ClusterId, Status> {
    server.keys().map_err(|error| operation_status(error.into()))?;
    server
        .store
        .read(|state| resolve::cluster(state, "cluster", name).map(|it| it.id.clone()))
        .map_err(operation_status)
}

fn render_snapshot(server: &Server, snapshot: &Snapshot) -> EtcdSnapshot {
    server.store.read(|state| super::wire::render(state, snapshot))
}
