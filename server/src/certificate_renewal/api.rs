//! The RPC that renews a cluster's control-plane certificates on request.

use muster_proto::admin::v1::{OperationList, RenewCertificatesRequest};
use muster_state::command::RenewCertificates;
use tonic::Request;

use crate::api::admin::{RpcResult, call::read_mutation, resolve};
use crate::context::Server;
use crate::operations;

pub(crate) async fn renew(server: &Server, request: Request<RenewCertificatesRequest>) -> RpcResult<OperationList> {
    let (request, RenewCertificatesRequest { cluster, force, dry_run, .. }) = read_mutation(server, request)?;
    let command = RenewCertificates { cluster: resolve::existing_cluster_id(server, &cluster)?, force };
    if dry_run {
        return operations::api::dry_run(server, &request, command);
    }
    server.store.propose_for(request.clone(), command).await?;
    Ok(operations::api::response(server, &request))
}
