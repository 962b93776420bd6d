//! RPCs that show and rotate the fleet's CAs.

use muster_proto::admin::v1::{Authorities, FinishRotationRequest, GetAuthoritiesRequest, RotateAuthoritiesRequest};
use tonic::{Request, Response};

use super::{
    RpcResult,
    call::{changing, reading},
};
use crate::{
    api::{status::of_operation, wire},
    operations::{
        Server,
        rotate_authorities::{self, RotationStatus},
    },
};

pub(super) async fn get(server: &Server, request: Request<GetAuthoritiesRequest>) -> RpcResult<Authorities> {
    let GetAuthoritiesRequest {} = reading(request)?;
    shown(server).await
}

pub(super) async fn rotate(server: &Server, request: Request<RotateAuthoritiesRequest>) -> RpcResult<Authorities> {
    let (request, RotateAuthoritiesRequest { request_id: _ }) = changing(server, request)?;
    rotate_authorities::run(server, request).await.map_err(of_operation)?;
    shown(server).await
}

pub(super) async fn finish(server: &Server, request: Request<FinishRotationRequest>) -> RpcResult<Authorities> {
    let (request, FinishRotationRequest { request_id: _, force }) = changing(server, request)?;
    rotate_authorities::finish(server, request, force).await.map_err(of_operation)?;
    shown(server).await
}

async fn shown(server: &Server) -> RpcResult<Authorities> {
    server.follow_authorities();
    let pin = server.anchors.get().pin().to_string();
    let RotationStatus { since_ms, former_pin, servers_behind, nodes_behind: (nodes, names) } =
        rotate_authorities::standing(server).await.map_err(of_operation)?;
    Ok(Response::new(Authorities {
        pin,
        former_pin,
        since: since_ms.and_then(wire::time::timestamp),
        servers_behind,
        nodes_behind: nodes as u64,
        node_names: names,
    }))
}
