//! Issues client certificates that give users access to a cluster's API, and creates the matching
//! RBAC bindings.

use muster_kubeadm::user_rbac;
use muster_proto::admin::v1::{
    ClusterCertificate, IssueClusterCertificateRequest, issue_cluster_certificate_request::Bindings,
};
use muster_state::{
    Digest,
    record::{Origin, UserRole},
};
use tonic::{Request, Response, Status};

use crate::api::admin::{
    RpcResult,
    call::{self, read_request},
    resolve,
};
use crate::{
    api::{
        caller::{self, UserCaller},
        wire::time::timestamp,
    },
    context::Server,
    kubernetes,
    users::cluster_certificate::{self, ClientCertificateParams},
};

pub(crate) async fn issue(
    server: &Server,
    request: Request<IssueClusterCertificateRequest>,
) -> RpcResult<ClusterCertificate> {
    let UserCaller { spiffe: caller, name: user } = caller::user(&request)?;
    let user_key = Digest(*caller::user_peer(&request)?.spki_fingerprint.as_bytes());
    call::limit_rate(server, &request)?;
    let role = call::role(server, &request);
    let body = read_request(request)?;
    let cluster = Box::new(server.store.read(|state| resolve::cluster(state, "cluster", &body.cluster).cloned())?);
    let is_administrator = role == UserRole::Admin;
    let bindings_requested = match body.bindings() {
        Bindings::Unspecified => false,
        Bindings::Once => !cluster.users_bound,
        Bindings::Restore if is_administrator => true,
        Bindings::Restore => {
            return Err(Status::permission_denied("restoring the RBAC bindings requires the role admin"));
        }
    };
    // Only an administrator may grant Muster's users access to an imported cluster.
    let binds = bindings_requested && (is_administrator || cluster.origin == Origin::Created);
    let (kubernetes_user, group) = (user_rbac::user(&user), cluster_certificate::group(role));
    let params = ClientCertificateParams {
        caller,
        user,
        user_key,
        role,
        csr: body.csr_der,
        ttl_seconds: body.ttl_seconds,
        binds,
    };
    let (certificate_pem, end_ms) = cluster_certificate::issue(server, &cluster, params).await?;
    let bindings_problem = match (bindings_requested, binds) {
        (_, true) => Box::pin(kubernetes::bind_users(server, &cluster)).await.err().unwrap_or_default(),
        (true, false) => "in an imported cluster an administrator must run `muster kubeconfig` first".to_owned(),
        (false, false) => String::new(),
    };
    Ok(Response::new(ClusterCertificate {
        certificate_pem,
        server_time: timestamp(server.store.clock_ms()),
        not_after: timestamp(end_ms),
        user: kubernetes_user,
        group: group.name.to_owned(),
        cluster_role: group.cluster_role.to_owned(),
        bindings_problem,
    }))
}
