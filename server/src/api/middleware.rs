//! Middleware that authorizes and limits gRPC calls, and adds the `muster-*` response headers, such as the list
//! of server URLs.

use std::{
    convert::Infallible,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use futures_util::future::BoxFuture;
use http::{HeaderMap, HeaderValue};
use http_body_util::BodyExt as _;
use muster_state::Digest;
use muster_trust::Peer;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use tonic::{Status, body::Body, transport::server::Connected as _};
use tower::Service;

use super::{
    access::{Listener, Reach, Rule, rule},
    limiter::{Admission, Limiter},
    listener::{Accepted, Call, CallPolicy, Connection},
    refused_calls::{CallAttempt, RefusedCalls},
    status::no_leader_yet,
};
use crate::context::{NotAVoter, Server};

/// The response header with the comma-separated admin API URLs of all voters. The CLI uses it to
/// discover new servers.
pub const SERVERS: &str = "muster-servers";
/// The response header that lists the servers removed from the fleet, so that the CLI stops
/// trusting them. Its format is `FLEET_ID/SERVER_ID,SERVER_ID,…`.
pub const REMOVED: &str = "muster-removed-servers";
/// The response header that warns that a response may be stale. Its value is the number of
/// milliseconds since a Raft quorum last confirmed this server's state. It is omitted for short
/// gaps, such as a normal leader failover.
pub const UNCONFIRMED: &str = "muster-unconfirmed-ms";
/// The maximum size of the URL list header, in bytes. 64 servers need 3 KiB, and clients accept 16
/// KiB of headers.
const SERVERS_BYTES_MAX: usize = 8 * 1024;
/// The path of the `ListServers` RPC, the only RPC of Muster that is served before the server is ready. It
/// lets users see which peers a server without a quorum is waiting for.
const LIST_SERVERS_PATH: &str = "/muster.admin.v1.ServerService/ListServers";
/// How long a call waits for the server to become ready. Longer than a normal start in a running
/// fleet, and shorter than the client's timeout.
const READY_TIMEOUT: Duration = Duration::from_secs(4);
/// How long a refused user's connection stays open, so that its first call can return the reason.
const REFUSED_LIFETIME: Duration = Duration::from_secs(2);

type Request = http::Request<Body>;
type Response = http::Response<Body>;

/// A tonic-generated gRPC service. Such services are always ready.
pub trait Grpc:
    Service<Request, Response = Response, Error = Infallible, Future: Send + 'static> + Clone + Send + Sync + 'static
{
}

impl<S> Grpc for S where
    S: Service<Request, Response = Response, Error = Infallible, Future: Send + 'static>
        + Clone
        + Send
        + Sync
        + 'static
{
}

/// A gRPC service wrapped in its listener's access checks. The wrapper also tracks active calls, so
/// that a busy connection is not closed as idle. Cheap to clone.
#[derive(Clone)]
pub struct Guarded<S> {
    service: S,
    checks: Arc<Checks>,
}

struct Checks {
    listener: Listener,
    refusals: RefusedCalls,
    /// Set only for the admin listener.
    users: Option<Users>,
}

/// What the checks of users need.
struct Users {
    server: Arc<Server>,
    limiter: Arc<Limiter>,
    /// Cancelled once the server is ready.
    serves: CancellationToken,
}

/// Wraps `service` in the access checks of `listener`.
pub fn guard<S: Grpc>(service: S, listener: Listener) -> Guarded<S> {
    Guarded { service, checks: Arc::new(Checks { listener, refusals: RefusedCalls::default(), users: None }) }
}

/// Wraps the admin service in access and role checks and the limiter, and adds the `muster-*` headers to its
/// responses. Cancel `serves` once the server is ready. Until then, all calls except `ListServers`
/// wait.
pub fn guard_users<S: Grpc>(
    service: S,
    server: Server,
    limiter: Arc<Limiter>,
    serves: CancellationToken,
) -> Guarded<S> {
    let (listener, users) = (Listener::Users, Some(Users { server: Arc::new(server), limiter, serves }));
    Guarded { service, checks: Arc::new(Checks { listener, refusals: RefusedCalls::default(), users }) }
}

impl<S: Grpc> Service<Request> for Guarded<S> {
    type Response = Response;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Response, Infallible>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request) -> Self::Future {
        let Self { mut service, checks } = self.clone();
        Box::pin(async move {
            let (call, attempt) = (begin_call(&request), CallAttempt::of(&request));
            let answer = match &checks.users {
                Some(users) => Box::pin(users.call(service, request)).await,
                None => match check_access(checks.listener, &request) {
                    Ok(_) => Ok(service.call(request).await?),
                    Err(refused) => Err(refused),
                },
            };
            let mut answer = answer.unwrap_or_else(Status::into_http);
            checks.refusals.note(&attempt, answer.headers());
            if let Some(users) = &checks.users {
                add_fleet_headers(&users.server, answer.headers_mut());
            }
            Ok(hold_connection(answer, call))
        })
    }
}

impl Users {
    /// Authorizes a user's call, and runs it within the user's limits.
    async fn call<S: Grpc>(&self, mut service: S, request: Request) -> Result<Response, Status> {
        let uri = request.uri().clone();
        wait_to_serve(&self.serves, uri.path()).await.map_or(Ok(()), Err)?;
        let connection = request.extensions().get::<Connection>().cloned();
        let limited = match connection {
            Some(Connection { call_policy: CallPolicy::Refused(refusal), .. }) => return Err(refusal),
            // Denied calls count too, because they also take time.
            Some(Connection { call_policy: CallPolicy::Limited, peer: Some(user), .. }) => {
                self.limiter.begin_call(&user).await?
            }
            _ => None,
        };
        let rule = check_access(Listener::Users, &request)?;
        check_user(&self.server, rule, &request).map_or(Ok(()), Err)?;
        let Some((call, cost)) = limited.zip(rule.cost) else {
            let Ok(answer) = service.call(request).await;
            return Ok(answer);
        };
        let handle = |request: Request| async move {
            // The user may have been revoked while the call waited.
            check_user(&self.server, rule, &request).map_or(Ok(()), Err)?;
            let Ok(answer) = service.call(request).await;
            Ok(answer)
        };
        call.run(cost, request, handle).await
    }
}

impl<S> Guarded<S> {
    /// Counts a new connection against the limit of its user or node, and returns it unless it must be
    /// closed now. A user's connection is closed when the user's access ends.
    pub(crate) fn admit(&self, limiter: &Limiter, accepted: Accepted) -> Option<Accepted> {
        let connection = accepted.connect_info();
        let Some(peer) = connection.peer.clone() else { return Some(accepted) };
        let admission = limiter.connect(&peer);
        let Some(Users { server, serves, .. }) = &self.checks.users else {
            return if let Admission::Admitted(slot) = admission { Some(accepted.counted(slot)) } else { None };
        };
        let (access_ends, serves) = (until_access_ends(server.clone(), peer), serves.clone());
        match admission {
            Admission::Admitted(slot) => {
                connection.close_when(|| access_ends);
                Some(accepted.counted(slot))
            }
            Admission::Unknown(slot) => {
                connection.close_when(|| async move {
                    // A server that is starting or lags may not know the user yet.
                    let _ = timeout(READY_TIMEOUT, serves.cancelled()).await;
                    sleep(REFUSED_LIFETIME).await;
                    access_ends.await;
                });
                Some(accepted.counted(slot))
            }
            Admission::OverLimit(slot, refusal) => {
                connection.close_when(|| sleep(REFUSED_LIFETIME));
                Some(accepted.counted(slot).with_call_policy(CallPolicy::Refused(refusal)))
            }
            Admission::Dropped => None,
        }
    }
}

/// Waits until `user` is revoked or its certificate expires. A stream must outlive neither.
async fn until_access_ends(server: Arc<Server>, user: Arc<Peer>) {
    let left = Duration::from_millis(user.not_after_ms.saturating_sub(server.store.clock_ms()));
    let key = Digest(*user.spki_fingerprint.as_bytes());
    let _ = timeout(left, until_revoked(&server, user.spiffe.id(), &key)).await;
}

/// Authorizes a user's call, and returns the error status if it is denied.
///
/// The role is read from the state on every call, because a certificate does not show whether it
/// was revoked.
fn check_user(server: &Arc<Server>, needed: Rule, request: &Request) -> Option<Status> {
    // Check the certificate, not the Raft membership: a voter that starts without a quorum must
    // still serve `muster get servers --stale`.
    if !server.identity.peer().votes {
        return Some(NotAVoter.into());
    }
    let connection = request.extensions().get::<Connection>();
    let Some((connection, peer)) = connection.and_then(|connection| Some((connection, connection.peer.as_ref()?)))
    else {
        return Some(Status::unauthenticated("this call requires a user certificate"));
    };
    let (name, key) = (peer.spiffe.id(), Digest(*peer.spki_fingerprint.as_bytes()));
    let user = server.store.read(|state| Some((state.role_of_user(name, &key)?, state.scope_of_user(name))));
    match user {
        Some((_, scope)) if needed.reach != Reach::Own && !scope.is_fleet() => Some(Status::permission_denied(
            format!("user {name} is limited to some clusters, and this concerns the fleet"),
        )),
        Some(_) if needed.reach == Reach::Trust && server.remaining_access_ms(&peer.spiffe.to_string()).is_some() => {
            Some(Status::permission_denied(
                "your access expires, so you may not add servers, change issuers or download a backup; root on a voter's host can",
            ))
        }
        Some((role, _)) if role >= needed.role => {
            connection.close_when(|| until_access_ends(server.clone(), peer.clone()));
            None
        }
        Some(_) => {
            let why = format!(
                "user {name} may not do this; an administrator of the fleet can check its role and clusters with `muster get users`"
            );
            Some(Status::permission_denied(why))
        }
        None if name.starts_with(muster_state::record::OIDC_USER_PREFIX) => {
            let why = format!(
                "the sign-in of {name} has ended: it was revoked, or its issuer was changed. Run `muster login`"
            );
            Some(super::status::with_reason(tonic::Code::PermissionDenied, why, "SignInEnded"))
        }
        None => {
            let why = format!(
                "user {name} with key {key} has no access to this fleet: it was revoked, or never added. An \
                 administrator, or root on a voter's host, can run `muster user add`"
            );
            Some(Status::permission_denied(why))
        }
    }
}

/// Waits until the user `name` can no longer authenticate with the public key `key`, for example
/// because the user was revoked.
pub async fn until_revoked(server: &Server, name: &str, key: &Digest) {
    let mut fleet = server.store.watch_fleet();
    while server.store.read(|state| state.role_of_user(name, key)).is_some() {
        if fleet.changed().await.is_err() {
            // The server is stopping and closes its connections itself.
            std::future::pending::<()>().await;
        }
    }
}

/// Returns the rule of the requested RPC, or an error status if `listener` does not serve it.
fn check_access(listener: Listener, request: &Request) -> Result<Rule, Status> {
    let why = "not served on this port: the admin API is on port 9445 by default";
    let rule = rule(request.uri().path()).ok_or_else(unknown_rpc)?;
    if rule.listener == listener { Ok(rule) } else { Err(Status::permission_denied(why)) }
}

fn unknown_rpc() -> Status {
    Status::unimplemented("this server has no such RPC; server reflection lists those of the admin API")
}

fn begin_call(request: &Request) -> Option<Call> {
    request.extensions().get::<Connection>().map(Connection::begin_call)
}

/// Moves the guard `call` into the response body, so that the connection does not count as idle
/// while the body is being sent.
fn hold_connection(answer: Response, call: Option<Call>) -> Response {
    answer.map(move |body| {
        Body::new(body.map_frame(move |frame| {
            let _guard = &call;
            frame
        }))
    })
}

/// Waits until the server is ready. Returns an error status on timeout.
async fn wait_to_serve(serves: &CancellationToken, path: &str) -> Option<Status> {
    let waits = !serves.is_cancelled() && path != LIST_SERVERS_PATH && path.starts_with("/muster.");
    let is_late = waits && timeout(READY_TIMEOUT, serves.cancelled()).await.is_err();
    is_late.then(no_leader_yet)
}

fn add_fleet_headers(server: &Server, headers: &mut HeaderMap) {
    let servers = server.store.read(|state| server.url_settings.user_urls(state, server.id)).join(",");
    if let Ok(servers) = HeaderValue::try_from(servers)
        && servers.len() <= SERVERS_BYTES_MAX
    {
        headers.insert(SERVERS, servers);
    }
    let removed: Vec<String> = server.store.read(|state| state.removed_servers().map(|id| id.to_string()).collect());
    if !removed.is_empty()
        && let Ok(removed) = HeaderValue::try_from(format!("{}/{}", server.fleet, removed.join(",")))
    {
        headers.insert(REMOVED, removed);
    }
    if let Some(silence) = server.store.unconfirmed_for() {
        let last_contact_age_ms = u64::try_from(silence.as_millis()).unwrap_or(u64::MAX);
        headers.insert(UNCONFIRMED, last_contact_age_ms.into());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn refusal_reason(serves: &CancellationToken, path: &str) -> Option<String> {
        let refused = wait_to_serve(serves, path).await?.into_http::<Body>();
        refused.headers().get("muster-reason").map(|value| value.to_str().unwrap().to_owned())
    }

    #[tokio::test(start_paused = true)]
    async fn server_answers_only_the_list_servers_rpc_while_it_is_starting() {
        let serves = CancellationToken::new();
        assert_eq!(refusal_reason(&serves, LIST_SERVERS_PATH).await, None);
        let refused = refusal_reason(&serves, "/muster.admin.v1.FleetService/GetStatus").await;
        assert_eq!(refused.as_deref(), Some("NoLeader"));
        serves.cancel();
        assert_eq!(refusal_reason(&serves, "/muster.admin.v1.FleetService/GetStatus").await, None);
    }

    #[tokio::test(start_paused = true)]
    async fn call_made_during_startup_waits_and_succeeds_once_the_server_is_ready() {
        let serves = CancellationToken::new();
        let pending_call = tokio::spawn({
            let serves = serves.clone();
            async move { refusal_reason(&serves, "/muster.admin.v1.FleetService/GetStatus").await }
        });
        tokio::time::sleep(READY_TIMEOUT / 2).await;
        serves.cancel();
        assert_eq!(pending_call.await.unwrap(), None);
    }
}
