//! The RPC that renews a cluster's control-plane certificates on request.

use muster_proto::admin::v1::{Cluster, RenewCertificatesRequest};
use muster_state::command::RenewCertificates;
use tonic::{Request, Response};

use crate::api::admin::{RpcResult, call::read_mutation, resolve};
use crate::clusters;
use crate::{
    api::status::{operation_status, propose_status},
    context::Server,
};

pub(crate) async fn renew(server: &Server, request: Request<RenewCertificatesRequest>) -> RpcResult<Cluster> {
    let (request, RenewCertificatesRequest { cluster, force, .. }) = read_mutation(server, request)?;
    let id = server.store.read(|state| resolve::cluster(state, "cluster", &cluster).map(|found| found.id.clone()));
    let id = id.map_err(operation_status)?;
    server
        .store
        .propose_for(request, RenewCertificates { cluster: id.clone(), force })
        .await
        .map_err(propose_status)?;
    clusters::wire::read(&server.store, &id).map(Response::new).map_err(|refusal| propose_status(refusal.into()))
}
