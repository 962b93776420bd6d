//! RPCs that show and rotate the fleet's CAs.

use muster_proto::admin::v1::{Authorities, FinishRotationRequest, GetAuthoritiesRequest, RotateAuthoritiesRequest};
use tonic::{Request, Response};

use super::{
    RpcResult,
    call::{read_mutation, read_request},
};
use crate::{
    api::{status::operation_status, wire},
    operations::{
        Server,
        rotate_authorities::{self, RotationStatus},
    },
};

pub(super) async fn get(server: &Server, request: Request<GetAuthoritiesRequest>) -> RpcResult<Authorities> {
    let GetAuthoritiesRequest {} = read_request(request)?;
    authorities_response(server).await
}

pub(super) async fn rotate(server: &Server, request: Request<RotateAuthoritiesRequest>) -> RpcResult<Authorities> {
    let (request, RotateAuthoritiesRequest { request_id: _ }) = read_mutation(server, request)?;
    rotate_authorities::run(server, request).await.map_err(operation_status)?;
    authorities_response(server).await
}

pub(super) async fn finish(server: &Server, request: Request<FinishRotationRequest>) -> RpcResult<Authorities> {
    let (request, FinishRotationRequest { request_id: _, force }) = read_mutation(server, request)?;
    rotate_authorities::finish(server, request, force).await.map_err(operation_status)?;
    authorities_response(server).await
}

async fn authorities_response(server: &Server) -> RpcResult<Authorities> {
    server.refresh_trust_anchors();
    let pin = server.anchors.get().pin().to_string();
    let RotationStatus { since_ms, former_pin, servers_behind, nodes_behind: (nodes, names) } =
        rotate_authorities::rotation_status(server).await.map_err(operation_status)?;
    Ok(Response::new(Authorities {
        pin,
        former_pin,
        since: since_ms.and_then(wire::time::timestamp),
        servers_behind,
        nodes_behind: nodes as u64,
        node_names: names,
    }))
}
