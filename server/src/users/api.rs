//! RPCs that list, add, renew and revoke users, and create dashboard sign-in links.

pub(crate) mod cluster_access;

use std::{collections::BTreeSet, time::Duration};

use futures_util::future::join_all;
use muster_proto::admin::v1::{
    AddUserRequest, CreateDashboardLinkRequest, DashboardLink, ListUsersRequest, LiveCertificate, RenewUserRequest,
    RevokeUserRequest, SignOutRequest, User as WireUser, UserCertificate, UserList, UserRole as WireRole,
};
use muster_secrets::pki::IssuedCertificate;
use muster_state::{
    ClusterId, Refusal, State,
    command::{RevokeUser, SignOut},
    record::{User, UserRole, UserScope},
};
use tonic::{Request, Response};

use super::{certificate, cluster_certificate::wait_for_bindings, lockout_check, wire};
use crate::api::admin::{
    RpcResult,
    call::{read_mutation, read_request},
    page::ListRequest as _,
    resolve,
};
use crate::api::status::refusal_status;
use crate::{
    api::{caller, wire::time::timestamp},
    context::{OperationError, Server},
    sign_in::{CODE_TTL, SignInLinkError},
};

/// How long a revocation waits for the clusters.
const UNBIND_TIMEOUT: Duration = Duration::from_secs(8);

pub(crate) fn list(server: &Server, request: Request<ListUsersRequest>) -> RpcResult<UserList> {
    let caller_name = caller::user(&request)?.name;
    let (pager, grants_of) = (request.get_ref().pager()?, read_request(request)?.grants_of);
    let (mut items, next_page_token) = server.store.read(|state| {
        let (page, token) = pager.select(state.users.iter(), |(name, _)| (*name).clone());
        (page.into_iter().map(|(name, known)| render_user(state, name, known)).collect::<Vec<_>>(), token)
    });
    if let Some(selected) = items.iter_mut().find(|user| user.name == grants_of) {
        selected.grants = wire::grants_of_user(server, &grants_of, &caller_name);
        selected.cluster_certificates = live_certificates(server, &grants_of);
    }
    Ok(Response::new(UserList { items, next_page_token }))
}

pub(crate) async fn add(server: &Server, request: Request<AddUserRequest>) -> RpcResult<UserCertificate> {
    let (request, AddUserRequest { request_id: _, name, role, csr_der, clusters, ttl_seconds }) =
        read_mutation(server, request)?;
    let role = match WireRole::try_from(role) {
        Ok(WireRole::Viewer) => UserRole::Viewer,
        Ok(WireRole::Approver) => UserRole::Approver,
        Ok(WireRole::Admin) => UserRole::Admin,
        Ok(WireRole::Unspecified) | Err(_) => {
            return Err(OperationError::invalid("role", "is required: viewer, approver or admin").into());
        }
    };
    let scope = scope_of(server, "clusters", &clusters)?;
    let ttl_ms = (ttl_seconds > 0).then(|| ttl_seconds.saturating_mul(1000));
    // Otherwise the caller could outlast its own lifetime under another name.
    let remaining_ms = server.remaining_access_ms(&request.caller);
    let ttl_ms = ttl_ms.into_iter().chain(remaining_ms).min();
    Ok(certificate(certificate::add(server, request, (name, role, scope), ttl_ms, &csr_der).await?))
}

/// Resolves the names or IDs of clusters. An empty list means the whole fleet.
pub(crate) fn scope_of(server: &Server, field: &'static str, clusters: &[String]) -> Result<UserScope, OperationError> {
    let find = |text: &String| match text.as_str() {
        "" => Err(OperationError::invalid(field, "must not contain an empty name")),
        text => server.store.read(|state| resolve::cluster(state, field, text).map(|cluster| cluster.id.clone())),
    };
    let limited_to = clusters.iter().map(find).collect::<Result<_, _>>()?;
    Ok(if clusters.is_empty() { UserScope::Fleet } else { UserScope::Clusters(limited_to) })
}

pub(crate) async fn renew(server: &Server, request: Request<RenewUserRequest>) -> RpcResult<UserCertificate> {
    let name = caller::user(&request)?.name;
    let (request, RenewUserRequest { request_id: _, csr_der }) = read_mutation(server, request)?;
    Ok(certificate(certificate::renew(server, request, name, &csr_der).await?))
}

pub(crate) async fn revoke(server: &Server, request: Request<RevokeUserRequest>) -> RpcResult<WireUser> {
    let caller_name = caller::user(&request)?.name;
    let (request, RevokeUserRequest { request_id: _, name, with_grants, force }) = read_mutation(server, request)?;
    let command = RevokeUser { name: name.clone(), with_all_but: with_grants.then(|| caller_name.clone()) };
    if !force {
        server.store.read(|state| lockout_check::check_revocation(state, &caller_name, &command))?;
    }
    server.store.propose_for(request, command).await?;
    // A caller who has revoked themselves is about to lose the connection.
    if server.store.read(|state| state.principal_of(&name) != state.principal_of(&caller_name)) {
        wait_until_unbound(server, &name).await;
    }
    let found = server.store.read(|state| state.users.get(&name).map(|known| render_user(state, &name, known)));
    let (grants, cluster_certificates) =
        (wire::grants_of_user(server, &name, &caller_name), live_certificates(server, &name));
    let found = found.map(|found| WireUser { grants, cluster_certificates, ..found });
    found.map(Response::new).ok_or_else(|| refusal_status(&Refusal::not_found("user", name)))
}

pub(crate) async fn sign_out(server: &Server, request: Request<SignOutRequest>) -> RpcResult<WireUser> {
    let name = caller::user(&request)?.name;
    let (request, SignOutRequest { request_id: _ }) = read_mutation(server, request)?;
    server.store.propose_for(request, SignOut { name: name.clone() }).await?;
    let user = server.store.read(|state| state.users.get(&name).map(|known| render_user(state, &name, known)));
    Ok(Response::new(user.unwrap_or_default()))
}

/// Waits until the clusters have removed a revoked user from their role bindings, or [`UNBIND_TIMEOUT`] has passed.
async fn wait_until_unbound(server: &Server, name: &str) {
    let now_ms = server.store.clock_ms();
    let clusters: BTreeSet<ClusterId> = server.store.read(|state| {
        let live = state.live_certificates(name, now_ms).into_iter();
        live.map(|(_, id, _)| id.clone()).filter(|id| state.clusters.contains_key(id)).collect()
    });
    join_all(clusters.iter().map(|id| wait_for_bindings(server, id, UNBIND_TIMEOUT))).await;
}

pub(crate) fn link(server: &Server, request: Request<CreateDashboardLinkRequest>) -> RpcResult<DashboardLink> {
    let caller = caller::user_peer(&request)?.clone();
    let CreateDashboardLinkRequest {} = read_request(request)?;
    // Require a voter. A non-voter never proposes a user's commands, so its dashboard could not
    // change anything.
    server.keys()?;
    let sign_in = server.sign_in.as_ref().ok_or_else(|| {
        let why = "does not serve the web dashboard: enable it with [dashboard] in its settings (see \
             docs/admin/dashboard.md)";
        OperationError::FailedPrecondition(format!("server {} {why}", server.id))
    })?;
    let url = sign_in.link(&caller).map_err(|error| match error {
        SignInLinkError::CertificateExpired(why) => {
            OperationError::FailedPrecondition(format!("server {}: {why}", server.id))
        }
        SignInLinkError::NoRandomness(none) => OperationError::Internal(none.into()),
    })?;
    let ttl_ms = u64::try_from(CODE_TTL.as_millis()).unwrap_or(u64::MAX);
    Ok(Response::new(DashboardLink { url, expires: timestamp(server.store.clock_ms().saturating_add(ttl_ms)) }))
}

fn certificate(certified: IssuedCertificate) -> Response<UserCertificate> {
    let chain_der = certified.chain.iter().map(|der| der.to_vec()).collect();
    Response::new(UserCertificate { chain_der, not_after: timestamp(certified.not_after_ms) })
}

pub(crate) fn render_user(state: &State, name: &str, known: &User) -> WireUser {
    WireUser {
        name: name.to_owned(),
        role: wire_role(known.role).into(),
        key_fingerprint: known.key.to_string(),
        added: timestamp(known.added_ms),
        revoked: known.revoked_ms.and_then(timestamp),
        clusters: known.scope.names(state),
        expires: known.expires_ms.and_then(timestamp),
        issuer: known.oidc_identity().map(|it| it.issuer.clone()).unwrap_or_default(),
        subject: known.oidc_identity().map(|it| it.subject.clone()).unwrap_or_default(),
        grants: Vec::new(),
        cluster_certificates: Vec::new(),
    }
}

fn live_certificates(server: &Server, name: &str) -> Vec<LiveCertificate> {
    let now_ms = server.store.clock_ms();
    server.store.read(|state| {
        let live = state.live_certificates(name, now_ms).into_iter().map(|(user, id, end_ms)| LiveCertificate {
            user: user.to_owned(),
            // A cluster that was deleted from Muster may still be running.
            cluster: state.clusters.get(id).map_or_else(|| id.to_string(), |cluster| cluster.spec.name.clone()),
            not_after: timestamp(end_ms),
            unbound: state.users.get(user).is_some_and(|it| it.revoked_ms.is_some()) && state.are_bindings_current(id),
        });
        live.collect()
    })
}

pub(crate) const fn wire_role(role: UserRole) -> WireRole {
    match role {
        UserRole::Viewer => WireRole::Viewer,
        UserRole::Approver => WireRole::Approver,
        UserRole::Admin => WireRole::Admin,
    }
}
