//! The RPC that renews a cluster's control-plane certificates on request.

use muster_proto::admin::v1::{OperationList, RenewCertificatesRequest};
use muster_state::command::RenewCertificates;
use tonic::Request;

use crate::api::admin::{RpcResult, call::read_mutation, resolve};
use crate::operations;
use crate::{
    api::status::{operation_status, propose_status},
    context::Server,
};

pub(crate) async fn renew(server: &Server, request: Request<RenewCertificatesRequest>) -> RpcResult<OperationList> {
    let (request, RenewCertificatesRequest { cluster, force, .. }) = read_mutation(server, request)?;
    let id = server.store.read(|state| resolve::cluster(state, "cluster", &cluster).map(|found| found.id.clone()));
    let id = id.map_err(operation_status)?;
    let command = RenewCertificates { cluster: id, force };
    server.store.propose_for(request.clone(), command).await.map_err(propose_status)?;
    Ok(operations::api::response(server, &request))
}
