//! Who may ask for pages: the rules are the same wherever they are served. Whoever has no cookie
//! gets the page to sign in, and no other site's page gets anything done.

use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::{IntoResponse, Redirect, Response};
use http::{Extensions, HeaderMap, HeaderValue, Method, StatusCode, header};
use tokio_util::sync::CancellationToken;

use super::actions::Actions;
use super::board::Board;

/// What may be loaded, run and sent: these pages' own files alone.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; form-action 'self'; \
                      base-uri 'none'; frame-ancestors 'none'";

/// A place where pages are served, as browsers and people know it.
#[derive(Clone, Debug)]
pub struct Site {
    /// `http://` or `https://`.
    pub scheme: &'static str,
    /// `HOST:PORT` of its own; empty: whatever its certificate is trusted for.
    pub hosts: Vec<String>,
    /// The name of its cookie.
    pub cookie: String,
    /// What a browser is told of the cookie, from the first semicolon on.
    pub attributes: String,
    /// The command that makes a link to it.
    pub command: &'static str,
}

/// What an operator may do; each may do all that the ones before it may.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    /// May read and watch.
    Look,
    /// May also let machines in, and decide about them.
    Approve,
    /// May do everything.
    Administer,
}

/// The operator who has signed in, on pages that a server has for several.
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
    /// Does what is pressed, with this operator's rights.
    pub actions: Actions,
    /// None for `muster dashboard --web`: whoever started that command is known to the fleet alone.
    pub operator: Option<Operator>,
    /// Cancelled when this browser is signed out; its open pages then hear of no more changes.
    pub over: CancellationToken,
}

/// Why a code lets nobody in.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotIn {
    /// It was never made, was used, or has run out.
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

    /// Takes a code, which then works no more, and gives the cookie that stands for whoever showed
    /// it. `request`: what is known of the request.
    ///
    /// # Errors
    /// [`NotIn`].
    fn redeem(&self, code: &str, request: &Extensions) -> Result<String, NotIn>;

    /// Who has signed in with that cookie; none if nobody has, or is signed out by now.
    fn viewer(&self, cookie: &str) -> Option<Viewer>;

    /// Signs out whoever has that cookie.
    fn sign_out(&self, cookie: &str);
}

impl Site {
    /// What sets the cookie; with an empty value, what removes it.
    pub(super) fn set(&self, value: &str) -> Option<HeaderValue> {
        let life = if value.is_empty() { "; Max-Age=0" } else { "" };
        HeaderValue::from_str(&format!("{}={value}{}{life}", self.cookie, self.attributes)).ok()
    }

    pub(super) fn cookie_of<'a>(&self, headers: &'a HeaderMap) -> Option<&'a str> {
        let cookies = headers.get_all(header::COOKIE).iter().filter_map(|value| value.to_str().ok());
        let mut pairs = cookies.flat_map(|value| value.split(';')).filter_map(|pair| pair.trim().split_once('='));
        pairs.find(|(name, _)| *name == self.cookie).map(|(_, value)| value)
    }

    /// The request is for this very place, and what changes something was sent by one of its own
    /// pages.
    fn is_own(&self, request: &Request) -> bool {
        let of = |name| request.headers().get(name).and_then(|value| value.to_str().ok());
        let Some(host) = of(header::HOST) else { return false };
        // A name of somebody else's can be made to point here.
        let is_host = self.hosts.is_empty() || self.hosts.iter().any(|own| own == host);
        let is_own_page = |origin: &str| origin.strip_prefix(self.scheme) == Some(host);
        is_host && (request.method() == Method::GET || of(header::ORIGIN).is_some_and(is_own_page))
    }
}

/// Lets requests through from those who have signed in; others get the page to do so. Browsers are
/// told to keep no page.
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
