//! Serves the web dashboard. `muster_cli::dashboard` renders the pages; this module manages browser
//! sessions.
//!
//! A session has exactly its user's permissions: each call goes through [`InProcessClient`] as that user and
//! passes the same checks as an external call. Sessions whose users may see the same clusters
//! share one cache of records. It is updated with the credentials of one of those users for as long
//! as any of the sessions exists.

mod single_sign_on;

use std::{
    collections::BTreeMap,
    net::{IpAddr, Ipv4Addr},
    rc::Rc,
    sync::{Arc, Weak},
    time::Duration,
};

use axum::{
    extract::{Request, State},
    middleware::{Next, from_fn_with_state},
    response::Response,
};
use http::{Extensions, Uri};
use muster_cli::client::Session;
use muster_dashboard::{
    Actions, Authenticator, Fleet, FleetCache, Role, SignInError, Site, User, Viewer, follow, perform, queue, router,
};
use muster_state::{
    Digest,
    record::{UserRole, UserScope},
};
use muster_trust::Peer;
use parking_lot::Mutex;
use tokio::{
    io::{AsyncRead, AsyncWrite},
    task::JoinHandle,
    time::{Instant, timeout},
};
use tokio_stream::Stream;
use tokio_util::{
    sync::{CancellationToken, DropGuard},
    task::LocalPoolHandle,
};
use tonic::transport::Channel;

use crate::{
    api::{in_process_client::InProcessClient, middleware::until_revoked},
    context::Server,
    sign_in::{ExpiringMap, NoRandomness, Refused, SignIn},
    telemetry::metrics::{self, AuthenticationFailure},
    web::connection::{self, Download, Remote},
};

/// Maximum lifetime of a browser session: one working day.
const SESSION_TTL: Duration = Duration::from_secs(8 * 3600);
/// Maximum number of browser sessions. When it is exceeded, the user with the most sessions loses
/// one.
const SESSIONS_MAX: usize = 256;

/// The session store of this server's web dashboard. Cheap to clone.
#[derive(Clone)]
pub struct DashboardSessions(Arc<Inner>);

struct Inner {
    server: Server,
    sign_in: Arc<SignIn>,
    in_process: InProcessClient,
    /// This server's URL, as displayed to users.
    url: Uri,
    site: Site,
    /// The thread that runs the dashboard's API clients, which are not `Send`.
    thread: LocalPoolHandle,
    // Locked only for a map operation, never across an await.
    signed_in: Mutex<SignedIn>,
}

struct SignedIn {
    browsers: ExpiringMap<BrowserSession>,
    fleet_caches: BTreeMap<UserScope, Weak<LiveCache>>,
}

/// A signed-in browser session.
struct BrowserSession {
    user: Peer,
    /// The name that all of a person's sign-ins share.
    principal: String,
    scope: UserScope,
    actions: Actions,
    fleet_cache: Arc<LiveCache>,
    over: CancellationToken,
    /// Ends the browser's server-sent event streams when this session is dropped.
    _over: DropGuard,
}

/// The shared cache of the fleet's records. Its update task runs until the last reference is
/// dropped.
struct LiveCache {
    fleet_cache: FleetCache,
    follow_task: JoinHandle<()>,
}

impl Drop for LiveCache {
    fn drop(&mut self) {
        self.follow_task.abort();
    }
}

/// Serves the dashboard on connections from `incoming` until the stream ends or `shutdown` is
/// cancelled. The caller is responsible for TLS and for connection limits.
pub async fn serve<S>(
    incoming: impl Stream<Item = (S, IpAddr)> + Unpin,
    sessions: DashboardSessions,
    shutdown: CancellationToken,
) where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    connection::serve(incoming, router(sessions.clone()).layer(from_fn_with_state(sessions, keep_open)), shutdown)
        .await;
}

/// Lets a signed-in user's response outlast the connection's lifetime. An event stream stays open, and
/// a plan can take many seconds.
async fn keep_open(State(sessions): State<DashboardSessions>, request: Request, next: Next) -> Response {
    if sessions.site().cookie_of(request.headers()).is_some_and(|cookie| sessions.viewer(cookie).is_some()) {
        request.extensions().get::<Download>().into_iter().for_each(Download::mark_started);
    }
    next.run(request).await
}

impl DashboardSessions {
    /// Creates the session store for `server`. `sign_in` redeems sign-in codes, and `in_process`
    /// handles the users' API calls.
    #[must_use]
    pub fn new(server: Server, sign_in: Arc<SignIn>, in_process: InProcessClient) -> Self {
        let url = server.url_settings.own.users.first().and_then(|url| url.parse().ok());
        Self(Arc::new(Inner {
            url: url.unwrap_or_default(),
            server,
            sign_in,
            in_process,
            site: Site {
                scheme: "https://",
                hosts: Vec::new(),
                // With this prefix, browsers accept the cookie only from this host, over TLS, and
                // for the whole host.
                cookie: "__Host-muster".to_owned(),
                attributes: "; Secure; HttpOnly; SameSite=Strict; Path=/".to_owned(),
                command: "muster dashboard --link",
            },
            thread: LocalPoolHandle::new(1),
            signed_in: Mutex::new(SignedIn {
                browsers: ExpiringMap::new(SESSIONS_MAX, |it: &BrowserSession| it.principal.as_str()),
                fleet_caches: BTreeMap::new(),
            }),
        }))
    }

    /// Creates a session for an authenticated user and returns its cookie.
    fn create_session(&self, user: Peer) -> Result<String, NoRandomness> {
        let Inner { server, in_process, thread, .. } = &*self.0;
        let left = Duration::from_millis(user.not_after_ms.saturating_sub(server.store.clock_ms()));
        let (ttl, over) = (SESSION_TTL.min(left), CancellationToken::new());
        let (channel, (actions, action_queue)) = (in_process.channel(&user), queue());
        let sessions = self.clone();
        thread.spawn_pinned(move || perform(Rc::new(sessions.client_for(&channel)), action_queue));
        let scope = server.store.read(|state| state.scope_of_user(user.spiffe.id()));
        let principal = server.store.read(|state| state.principal_of(user.spiffe.id()));
        let mut signed_in = self.0.signed_in.lock();
        signed_in.fleet_caches.retain(|_, cache| cache.strong_count() > 0);
        let fleet_cache = signed_in.fleet_caches.get(&scope).and_then(Weak::upgrade);
        let fleet_cache = fleet_cache.unwrap_or_else(|| Arc::new(self.start_cache(scope.clone())));
        signed_in.fleet_caches.insert(scope.clone(), Arc::downgrade(&fleet_cache));
        let (watched, _over) = (user.clone(), over.clone().drop_guard());
        let browser = BrowserSession { user, principal, scope, actions, fleet_cache, over: over.clone(), _over };
        let cookie = signed_in.browsers.insert(Instant::now() + ttl, browser)?;
        drop(signed_in);
        tokio::spawn(self.clone().end(watched, ttl, over));
        Ok(cookie)
    }

    /// Waits until a browser session expires or its user is revoked, and then removes the session.
    /// If `over` is cancelled first, removes the session immediately.
    async fn end(self, user: Peer, ttl: Duration, over: CancellationToken) {
        let key = Digest(*user.spki_fingerprint.as_bytes());
        let reason = timeout(ttl, until_revoked(&self.0.server, user.spiffe.id(), &key));
        let _ = over.run_until_cancelled(reason).await;
        // Cancel and remove under one lock, so that no request sees a cancelled session.
        let mut signed_in = self.0.signed_in.lock();
        over.cancel();
        signed_in.browsers.retain(|browser| !browser.over.is_cancelled());
    }

    /// Starts the cache of fleet records that the sessions of `scope` share. The cache fetches updates
    /// as one of the signed-in users, and switches to another when that user's session ends.
    fn start_cache(&self, scope: UserScope) -> LiveCache {
        let (fleet_cache, sessions) = (FleetCache::default(), Arc::downgrade(&self.0));
        let followed = fleet_cache.clone();
        let follow_task = self.0.thread.spawn_pinned(move || async move {
            while let Some((fleet, over)) =
                sessions.upgrade().and_then(|sessions| Self(sessions).any_session_client(&scope))
            {
                over.run_until_cancelled(Box::pin(follow(Rc::new(fleet), followed.clone()))).await;
            }
        });
        LiveCache { fleet_cache, follow_task }
    }

    /// Picks any browser session of `scope`. Returns an API client for its user, and a token that is
    /// cancelled when the session ends.
    fn any_session_client(&self, scope: &UserScope) -> Option<(Fleet, CancellationToken)> {
        let signed_in = self.0.signed_in.lock();
        let BrowserSession { user, over, .. } = signed_in.browsers.all().find(|it| it.scope == *scope)?;
        Some((self.client_for(&self.0.in_process.shared_channel(user)), over.clone()))
    }

    /// Returns a fleet client that sends its calls over `channel`.
    fn client_for(&self, channel: &Channel) -> Fleet {
        let (url, channel) = (self.0.url.clone(), channel.clone());
        Fleet::from_session_factory(move || Ok(Session::in_process(url.clone(), channel.clone())))
    }
}

fn remote_address(request: &Extensions) -> IpAddr {
    request.get::<Remote>().map_or(Ipv4Addr::UNSPECIFIED.into(), |Remote(from)| *from)
}

impl Authenticator for DashboardSessions {
    fn site(&self) -> &Site {
        &self.0.site
    }

    fn single_sign_on(&self) -> Option<&dyn muster_dashboard::SingleSignOn> {
        Some(self)
    }

    fn redeem(&self, code: &str, request: &Extensions) -> Result<String, SignInError> {
        let from = remote_address(request);
        let user = self.0.sign_in.redeem(code, from).map_err(|refused| {
            metrics::authentication_failed(AuthenticationFailure::Token);
            match refused {
                Refused::Unknown => SignInError::Unknown,
                Refused::TooMany => SignInError::TooMany,
            }
        })?;
        tracing::info!(user = user.spiffe.id(), %from, "user signed in to the dashboard");
        self.create_session(user).map_err(|err| {
            tracing::error!(err = %err, "failed to create a dashboard session");
            SignInError::Unknown
        })
    }

    fn viewer(&self, cookie: &str) -> Option<Viewer> {
        let signed_in = self.0.signed_in.lock();
        let browser = signed_in.browsers.find(cookie, Instant::now())?;
        let (name, key) = (browser.user.spiffe.id(), Digest(*browser.user.spki_fingerprint.as_bytes()));
        let role = match self.0.server.store.read(|state| state.role_of_user(name, &key))? {
            UserRole::Viewer => Role::Viewer,
            UserRole::Approver => Role::Approver,
            UserRole::Admin => Role::Admin,
        };
        Some(Viewer {
            fleet_cache: browser.fleet_cache.fleet_cache.clone(),
            actions: browser.actions.clone(),
            user: Some(User { name: name.to_owned(), role }),
            over: browser.over.clone(),
        })
    }

    fn sign_out(&self, cookie: &str) {
        drop(self.0.signed_in.lock().browsers.take(cookie, Instant::now()));
    }
}
