//! Access control for the web dashboard, wherever it is served. Requests without a session cookie
//! are redirected to the sign-in page, and cross-site requests cannot change anything.

use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::{IntoResponse, Redirect, Response};
use futures_util::future::BoxFuture;
use http::{Extensions, HeaderMap, HeaderValue, Method, StatusCode, header};
use muster_cli::login::code_flow::CodeVerifier;
use tokio_util::sync::CancellationToken;

use super::actions::Actions;
use super::cache::FleetCache;

/// The Content Security Policy, which restricts scripts, styles, connections and forms to the
/// page's own origin.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; form-action 'self'; \
                      base-uri 'none'; frame-ancestors 'none'";

/// The origin and session cookie settings of a web dashboard.
#[derive(Clone, Debug)]
pub struct Site {
    /// The dashboard's URL scheme: `http://` or `https://`.
    pub scheme: &'static str,
    /// The accepted `Host` header values, as `HOST:PORT`. If empty, the header's value is not
    /// restricted.
    pub hosts: Vec<String>,
    /// The name of the session cookie.
    pub cookie: String,
    /// The attributes appended to the session cookie in the `Set-Cookie` header, including the
    /// leading semicolon.
    pub attributes: String,
    /// The command that prints a sign-in link for this site.
    pub command: &'static str,
}

/// A user's role. Each role includes the permissions of the preceding ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    /// A viewer may read and watch resources.
    Viewer,
    /// An approver may read resources, and may approve, deny and otherwise manage machines.
    Approver,
    /// An administrator may perform any operation.
    Admin,
}

/// The signed-in user of a multi-user dashboard that is hosted by a Muster server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct User {
    /// The signed-in user's Muster user name.
    pub name: String,
    /// The user's role. Buttons for actions that it does not permit are hidden.
    pub role: Role,
}

/// A signed-in browser session.
#[derive(Clone)]
pub struct Viewer {
    /// The cache of fleet data from which this session's pages are rendered.
    pub fleet_cache: FleetCache,
    /// The handle for running actions with this user's permissions.
    pub actions: Actions,
    /// The signed-in user. `None` for `muster dashboard`, where the servers identify the user
    /// by the client certificate.
    pub user: Option<User>,
    /// A token that is cancelled when this browser session is signed out. That stops live updates
    /// to its open pages.
    pub over: CancellationToken,
}

/// The reason why a sign-in code was rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SignInError {
    /// The code does not exist, was already used, or has expired.
    #[error("This sign-in link was already used or has expired.")]
    Unknown,
    /// The client is rate-limited, because too many invalid sign-in codes came from its network.
    #[error("Too many invalid sign-in codes came from your network. Try again in a minute.")]
    TooMany,
}

/// Signs browsers in through OpenID Connect issuers. Errors are messages for the user.
pub trait SingleSignOn: Sync {
    /// Returns the names of the issuers through which people sign in.
    fn issuers(&self) -> Vec<String>;

    /// Starts the authorisation code flow, and returns the URL of the issuer's page.
    fn start(
        &self,
        issuer: String,
        verifier: &CodeVerifier,
        request: &Extensions,
    ) -> BoxFuture<'_, Result<String, String>>;

    /// Exchanges an authorisation code for a user with the key of `csr`, and returns its session cookie.
    fn finish(
        &self,
        issuer: String,
        code: (String, CodeVerifier),
        csr: Vec<u8>,
        request: &Extensions,
    ) -> BoxFuture<'_, Result<String, String>>;
}

/// Authenticates the browser sessions of a web dashboard.
pub trait Authenticator: Clone + Send + Sync + 'static {
    /// Returns the dashboard's origin and cookie settings.
    fn site(&self) -> &Site;

    /// Returns the single sign-on of a dashboard that a server hosts.
    fn single_sign_on(&self) -> Option<&dyn SingleSignOn> {
        None
    }

    /// Exchanges a one-time code for a session cookie. `request` holds the request's extensions.
    ///
    /// # Errors
    /// Returns [`SignInError`] if the code is invalid or the client is rate-limited.
    fn redeem(&self, code: &str, request: &Extensions) -> Result<String, SignInError>;

    /// Returns the session for `cookie`, or `None` if the cookie is unknown or was signed out.
    fn viewer(&self, cookie: &str) -> Option<Viewer>;

    /// Signs out the session identified by `cookie`.
    fn sign_out(&self, cookie: &str);
}

impl Site {
    /// Builds the `Set-Cookie` header value. An empty `value` deletes the cookie.
    pub(super) fn set(&self, value: &str) -> Option<HeaderValue> {
        let max_age = if value.is_empty() { "; Max-Age=0" } else { "" };
        HeaderValue::from_str(&format!("{}={value}{}{max_age}", self.cookie, self.attributes)).ok()
    }

    /// Returns the value of a request's session cookie.
    pub fn cookie_of<'a>(&self, headers: &'a HeaderMap) -> Option<&'a str> {
        cookie(headers, &self.cookie)
    }

    /// Checks that the request's `Host` header is accepted. For methods other than GET, also checks
    /// that the `Origin` header matches the dashboard's origin.
    fn is_same_origin(&self, request: &Request) -> bool {
        let of = |name| request.headers().get(name).and_then(|value| value.to_str().ok());
        let Some(host) = of(header::HOST) else { return false };
        // Prevent DNS rebinding: an attacker's domain can be made to resolve to this host.
        let is_host = self.hosts.is_empty() || self.hosts.iter().any(|own| own == host);
        let is_own_page = |origin: &str| origin.strip_prefix(self.scheme) == Some(host);
        is_host && (request.method() == Method::GET || of(header::ORIGIN).is_some_and(is_own_page))
    }
}

/// Returns the value of the request's cookie `wanted`.
pub(super) fn cookie<'a>(headers: &'a HeaderMap, wanted: &str) -> Option<&'a str> {
    let cookies = headers.get_all(header::COOKIE).iter().filter_map(|value| value.to_str().ok());
    let mut pairs = cookies.flat_map(|value| value.split(';')).filter_map(|pair| pair.trim().split_once('='));
    pairs.find(|(name, _)| *name == wanted).map(|(_, value)| value)
}

/// Passes signed-in requests through and redirects the others to the sign-in page. Adds security
/// headers and disables caching.
pub(super) async fn check<G: Authenticator>(
    State(authenticator): State<G>,
    mut request: Request,
    next: Next,
) -> Response {
    let site = authenticator.site();
    let is_open =
        ["/sign-in", "/page.css"].contains(&request.uri().path()) || request.uri().path().starts_with("/sign-in/");
    let viewer = site.cookie_of(request.headers()).and_then(|cookie| authenticator.viewer(cookie));
    let mut answer = if !site.is_same_origin(&request) {
        (StatusCode::FORBIDDEN, "cross-origin request rejected\n").into_response()
    } else if let Some(viewer) = viewer {
        request.extensions_mut().insert(viewer);
        next.run(request).await
    } else if is_open {
        next.run(request).await
    } else {
        Redirect::to("/sign-in").into_response()
    };
    let headers = answer.headers_mut();
    for (name, value) in [
        (header::CONTENT_SECURITY_POLICY, POLICY),
        (header::CACHE_CONTROL, "no-store"),
        (header::REFERRER_POLICY, "same-origin"),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    ] {
        headers.insert(name, HeaderValue::from_static(value));
    }
    answer
}
