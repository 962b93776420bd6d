//! Issues client certificates that give users access to a cluster's API, and creates the matching
//! RBAC bindings.

use muster_kubeadm::operator_rbac;
use muster_proto::admin::v1::{
    ClusterCertificate, IssueClusterCertificateRequest, issue_cluster_certificate_request::Bindings,
};
use muster_state::{
    Digest,
    record::{OperatorRole, Origin},
};
use tonic::{Request, Response, Status};

use super::{
    RpcResult,
    call::{self, read_request},
    resolve,
};
use crate::{
    api::{
        caller::{self, OperatorCaller},
        status::operation_status,
        wire::time::timestamp,
    },
    kubernetes,
    operations::{
        Server,
        cluster_certificate::{self, ClientCertificateParams},
    },
};

pub(super) async fn issue(
    server: &Server,
    request: Request<IssueClusterCertificateRequest>,
) -> RpcResult<ClusterCertificate> {
    let OperatorCaller { spiffe: caller, name: operator } = caller::operator(&request)?;
    let operator_key = Digest(*caller::operator_peer(&request)?.spki_fingerprint.as_bytes());
    call::limit_rate(server, &request)?;
    let role = call::role(server, &request);
    let body = read_request(request)?;
    let cluster = server.ledger.read(|state| resolve::cluster(state, "cluster", &body.cluster).cloned());
    let cluster = Box::new(cluster.map_err(operation_status)?);
    let is_administrator = role == OperatorRole::Administer;
    let bindings_requested = match body.bindings() {
        Bindings::Unspecified => false,
        Bindings::Once => !cluster.operators_bound,
        Bindings::Restore if is_administrator => true,
        Bindings::Restore => {
            return Err(Status::permission_denied("restoring the RBAC bindings requires the role administer"));
        }
    };
    // Only an administrator may grant Muster's users access to an imported cluster.
    let binds = bindings_requested && (is_administrator || cluster.origin == Origin::Created);
    let (kubernetes_user, group) = (operator_rbac::user(&operator), operator_rbac::group(role));
    let params = ClientCertificateParams {
        caller,
        operator,
        operator_key,
        role,
        csr: body.csr_der,
        ttl_seconds: body.ttl_seconds,
        binds,
    };
    let (certificate_pem, end_ms) =
        cluster_certificate::issue(server, &cluster, params).await.map_err(operation_status)?;
    let bindings_problem = match (bindings_requested, binds) {
        (_, true) => Box::pin(kubernetes::bind_operators(server, &cluster)).await.err().unwrap_or_default(),
        (true, false) => "in an imported cluster an administrator must run `muster kubeconfig` first".to_owned(),
        (false, false) => String::new(),
    };
    Ok(Response::new(ClusterCertificate {
        certificate_pem,
        server_time: timestamp(server.ledger.clock_ms()),
        not_after: timestamp(end_ms),
        user: kubernetes_user,
        group: group.name.to_owned(),
        cluster_role: group.cluster_role.to_owned(),
        bindings_problem,
    }))
}
