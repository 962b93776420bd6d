//! RPCs that show and rotate the fleet's CAs.

use muster_proto::admin::v1::{CaStatus, FinishCaRotationRequest, GetCaStatusRequest, Grant, RotateCaRequest};
use tonic::{Request, Response};

use crate::api::admin::{
    RpcResult,
    call::{read_mutation, read_request},
};
use crate::{
    api::wire,
    context::Server,
    fleet::rotate_ca::{self, RotationStatus},
    users::wire::grants_of_fleet,
};

pub(crate) async fn get(server: &Server, request: Request<GetCaStatusRequest>) -> RpcResult<CaStatus> {
    let GetCaStatusRequest { with_grants } = read_request(request)?;
    let grants = if with_grants { grants_of_fleet(server) } else { Vec::new() };
    ca_status_response(server, grants).await
}

pub(crate) async fn rotate(server: &Server, request: Request<RotateCaRequest>) -> RpcResult<CaStatus> {
    let (request, RotateCaRequest { request_id: _ }) = read_mutation(server, request)?;
    rotate_ca::run(server, request).await?;
    ca_status_response(server, Vec::new()).await
}

pub(crate) async fn finish(server: &Server, request: Request<FinishCaRotationRequest>) -> RpcResult<CaStatus> {
    let (request, FinishCaRotationRequest { request_id: _, force }) = read_mutation(server, request)?;
    rotate_ca::finish(server, request, force).await?;
    ca_status_response(server, grants_of_fleet(server)).await
}

async fn ca_status_response(server: &Server, grants: Vec<Grant>) -> RpcResult<CaStatus> {
    server.refresh_trust_anchors();
    let pin = server.anchors.get().pin().to_string();
    let RotationStatus { since_ms, previous_pin, servers_behind, nodes_behind: (nodes, names) } =
        rotate_ca::rotation_status(server).await?;
    Ok(Response::new(CaStatus {
        pin,
        previous_pin,
        since: since_ms.and_then(wire::time::timestamp),
        servers_behind,
        nodes_behind: nodes as u64,
        node_names: names,
        grants,
    }))
}
