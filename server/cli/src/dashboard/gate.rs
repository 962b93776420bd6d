//! Access control for the pages. The rules are the same wherever the pages are served. A request
//! without a session cookie gets the sign-in page, and cross-site requests change nothing.

use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::{IntoResponse, Redirect, Response};
use http::{Extensions, HeaderMap, HeaderValue, Method, StatusCode, header};
use tokio_util::sync::CancellationToken;

use super::actions::Actions;
use super::board::Board;

/// The Content Security Policy: pages may load, run and send to nothing but their own origin.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; form-action 'self'; \
                      base-uri 'none'; frame-ancestors 'none'";

/// The origin at which pages are served, and its cookie.
#[derive(Clone, Debug)]
pub struct Site {
    /// `http://` or `https://`.
    pub scheme: &'static str,
    /// Its own `HOST:PORT` values. If empty, any host that its certificate is trusted for.
    pub hosts: Vec<String>,
    /// The name of its cookie.
    pub cookie: String,
    /// The cookie's attributes, from the first semicolon on.
    pub attributes: String,
    /// The command that prints a sign-in link for it.
    pub command: &'static str,
}

/// What an operator may do. Each role includes the rights of those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    /// May read and watch.
    Look,
    /// May also let machines in, and decide about them.
    Approve,
    /// May do everything.
    Administer,
}

/// The signed-in operator, on pages that a server serves to several operators.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Operator {
    /// The name that the fleet knows.
    pub name: String,
    /// Buttons for what this role may not do are not shown.
    pub role: Role,
}

/// Somebody who has signed in.
#[derive(Clone)]
pub struct Viewer {
    /// The records that the pages show.
    pub board: Board,
    /// Runs the actions of buttons, with this operator's rights.
    pub actions: Actions,
    /// `None` for `muster dashboard --web`: only the fleet knows who started that command.
    pub operator: Option<Operator>,
    /// Cancelled when this browser is signed out. Its open pages then get no more updates.
    pub over: CancellationToken,
}

/// Why a sign-in code was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotIn {
    /// The code does not exist, was used before, or has expired.
    #[error("This link was used before, or it has run out.")]
    Unknown,
    /// Too many wrong codes came from that network: somebody may be guessing.
    #[error("Too many wrong codes came from your network. Try again in a minute.")]
    TooMany,
}

/// Decides who has signed in.
pub trait Gate: Clone + Send + Sync + 'static {
    /// Where the pages are.
    fn site(&self) -> &Site;

    /// Exchanges a one-time code for a session cookie. `request` holds the request's extensions.
    ///
    /// # Errors
    /// [`NotIn`].
    fn redeem(&self, code: &str, request: &Extensions) -> Result<String, NotIn>;

    /// The viewer of that cookie, or `None` if the cookie is unknown or was signed out.
    fn viewer(&self, cookie: &str) -> Option<Viewer>;

    /// Signs out whoever has that cookie.
    fn sign_out(&self, cookie: &str);
}

impl Site {
    /// The `Set-Cookie` value. An empty `value` deletes the cookie.
    pub(super) fn set(&self, value: &str) -> Option<HeaderValue> {
        let life = if value.is_empty() { "; Max-Age=0" } else { "" };
        HeaderValue::from_str(&format!("{}={value}{}{life}", self.cookie, self.attributes)).ok()
    }

    pub(super) fn cookie_of<'a>(&self, headers: &'a HeaderMap) -> Option<&'a str> {
        let cookies = headers.get_all(header::COOKIE).iter().filter_map(|value| value.to_str().ok());
        let mut pairs = cookies.flat_map(|value| value.split(';')).filter_map(|pair| pair.trim().split_once('='));
        pairs.find(|(name, _)| *name == self.cookie).map(|(_, value)| value)
    }

    /// Whether the request is for this host and, unless it is a GET, comes from this origin.
    fn is_own(&self, request: &Request) -> bool {
        let of = |name| request.headers().get(name).and_then(|value| value.to_str().ok());
        let Some(host) = of(header::HOST) else { return false };
        // Against DNS rebinding: somebody else's name can be made to resolve to this host.
        let is_host = self.hosts.is_empty() || self.hosts.iter().any(|own| own == host);
        let is_own_page = |origin: &str| origin.strip_prefix(self.scheme) == Some(host);
        is_host && (request.method() == Method::GET || of(header::ORIGIN).is_some_and(is_own_page))
    }
}

/// Lets signed-in requests through and redirects the others to the sign-in page. Tells browsers not
/// to cache any page.
pub(super) async fn check<G: Gate>(State(gate): State<G>, mut request: Request, next: Next) -> Response {
    let site = gate.site();
    let is_open = ["/sign-in", "/page.css"].contains(&request.uri().path());
    let viewer = site.cookie_of(request.headers()).and_then(|cookie| gate.viewer(cookie));
    let mut answer = if !site.is_own(&request) {
        (StatusCode::FORBIDDEN, "this request does not come from a page of this dashboard\n").into_response()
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
