//! Issues client certificates that give users access to a cluster's API.

use std::time::Duration;

use muster_proto::admin::v1::{ClusterCertificate, IssueClusterCertificateRequest};
use muster_state::{ClusterId, Digest, State, record::LinkCondition};
use tonic::{Request, Response};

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
    users::cluster_certificate::{self, ClientCertificateParams},
};

/// How long a user's first request for a cluster waits for the role binding. kubectl's credential plugin
/// gives up after 10 s.
const BINDING_TIMEOUT: Duration = Duration::from_secs(7);
/// How long a later request waits. The plugin abandons a renewal after 3 s.
const RENEWAL_BINDING_TIMEOUT: Duration = Duration::from_secs(1);

pub(crate) async fn issue(
    server: &Server,
    request: Request<IssueClusterCertificateRequest>,
) -> RpcResult<ClusterCertificate> {
    let UserCaller { spiffe: caller, name: user } = caller::user(&request)?;
    let user_key = Digest(*caller::user_peer(&request)?.spki_fingerprint.as_bytes());
    let role = call::role(server, &request);
    let body = read_request(request)?;
    let cluster = Box::new(server.store.read(|state| resolve::cluster(state, "cluster", &body.cluster).cloned())?);
    let is_known =
        server.store.read(|state| state.users.get(&user).is_some_and(|it| it.kubectl_clusters.contains(&cluster.id)));
    let (kubernetes_user, group) = cluster_certificate::subject(server, &user, &user_key);
    let params =
        ClientCertificateParams { caller, user, user_key, role, csr: body.csr_der, ttl_seconds: body.ttl_seconds };
    let (certificate_pem, end_ms) = cluster_certificate::issue(server, &cluster, params).await?;
    let limit = if is_known { RENEWAL_BINDING_TIMEOUT } else { BINDING_TIMEOUT };
    cluster_certificate::wait_for_bindings(server, &cluster.id, limit).await;
    let bindings_problem = server.store.read(|state| bindings_problem(state, &cluster.id)).unwrap_or_default();
    Ok(Response::new(ClusterCertificate {
        certificate_pem,
        server_time: timestamp(server.store.clock_ms()),
        not_after: timestamp(end_ms),
        user: kubernetes_user,
        group,
        cluster_role: cluster_certificate::binding(role).cluster_role.to_owned(),
        bindings_problem,
    }))
}

fn bindings_problem(state: &State, id: &ClusterId) -> Option<String> {
    let cluster = state.clusters.get(id)?;
    if !cluster.users_bound {
        return Some("in an imported cluster an administrator must run `muster kubeconfig` first".to_owned());
    }
    let down = cluster.link.as_ref().filter(|link| link.condition != LinkCondition::Connected);
    let why = down.map_or("the leader's log has the cause", |link| &link.message);
    (!state.are_bindings_current(id)).then(|| format!("the role bindings are not updated yet: {why}"))
}
