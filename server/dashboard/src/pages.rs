//! Server-rendered dashboard pages. They work without scripts; a small script only refreshes them
//! when something changes.
//!
//! Text from machines and servers is untrusted: maud escapes it, and `plain` makes control
//! characters visible.

mod access;
mod add_machine;
mod approve;
mod audit;
mod cluster;
mod compression;
mod conditions;
mod demo;
mod forms;
mod layout;
mod links;
mod logs;
mod machine;
mod machines;
mod operations;
mod overview;
mod parts;
mod plans;
mod problems;
mod single_sign_on;
mod tiles;
mod time;
mod versions;

use std::convert::Infallible;
use std::ops::Deref;
use std::sync::RwLockReadGuard;
use std::time::Duration;

use axum::extract::{DefaultBodyLimit, Extension, FromRequestParts, Path, Query, State};
use axum::middleware::{from_fn, from_fn_with_state};
use axum::response::sse::{Event, Sse};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::{get, post};
use axum::{Form, Router};
use futures_util::future::{BoxFuture, OptionFuture};
use futures_util::stream::{self, Stream, StreamExt as _};
use http::request::Parts;
use http::{Extensions, HeaderMap, HeaderValue, StatusCode, header};
use maud::{Html, html};
use muster_cli::client::Session;
use muster_cli::exit::Failure;
use muster_cli::verdict::Verdict;
use serde::Deserialize;
use tokio::time::timeout;

use super::auth::{self, Authenticator, Role, SignInError, User, Viewer};
use super::cache::{FleetCache, Records};
use super::notices::Notice;

pub(super) use tiles::SentTileSets;

/// Minimum interval between change notifications to a page.
const NOTIFY_INTERVAL_MIN: Duration = Duration::from_millis(500);
/// Maximum wait for a change before a heartbeat is sent, so that a page can distinguish an idle
/// fleet from a lost connection. `page.js` relies on it.
const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(1500);
/// Maximum size of the sign-in form in bytes. The form is unauthenticated and holds only a code.
pub const SIGN_IN_BYTES_MAX: usize = 1024;

/// A page request from a signed-in user.
struct PageRequest {
    viewer: Viewer,
    /// The requested path and query, without the parameter that identifies a previous action's
    /// result.
    current_path: String,
    /// The result of the user's last action, if the browser was redirected to this page after it.
    notice: Option<Notice>,
    /// Whether this is a refresh of a page that is already open.
    is_refresh: bool,
    /// The ID of the set of machine tiles that the browser already has. A refresh omits those
    /// tiles.
    picture: String,
}

impl<S: Sync> FromRequestParts<S> for PageRequest {
    type Rejection = StatusCode;

    async fn from_request_parts(request: &mut Parts, _: &S) -> Result<Self, StatusCode> {
        let viewer: Viewer = request.extensions.get().cloned().ok_or(StatusCode::FORBIDDEN)?;
        let whole = request.uri.path_and_query().map_or("/", |whole| whole.as_str());
        let (current_path, id) =
            whole.rsplit_once("?done=").or_else(|| whole.rsplit_once("&done=")).unwrap_or((whole, ""));
        let is_refresh = request.headers.contains_key(header::IF_NONE_MATCH);
        let notice = if is_refresh { None } else { viewer.actions.notices.show(id) };
        let picture = request.headers.get("muster-picture").and_then(|name| name.to_str().ok());
        Ok(Self {
            viewer,
            current_path: current_path.to_owned(),
            notice,
            is_refresh,
            picture: picture.unwrap_or_default().to_owned(),
        })
    }
}

/// The data needed to render a page. Holds a lock, so do not keep it across an `.await`.
struct View<'a> {
    records: RwLockReadGuard<'a, Records>,
    verdict: Verdict,
    fleet_cache: &'a FleetCache,
    user: Option<&'a User>,
    page_request: &'a PageRequest,
}

impl PageRequest {
    /// Reads what the cache does not hold. Returns `None` for a refresh, because an open page keeps
    /// that part: reading it is expensive, or adds an audit record.
    fn read_once<T: Send + 'static>(
        &self,
        work: impl AsyncFnOnce(&Session) -> Result<T, Failure> + Send + 'static,
    ) -> OptionFuture<BoxFuture<'_, Result<T, Failure>>> {
        (!self.is_refresh).then(|| self.viewer.actions.read(work)).into()
    }

    fn view(&self) -> View<'_> {
        let Viewer { fleet_cache, user, .. } = &self.viewer;
        let records = fleet_cache.read_records();
        View { verdict: records.verdict(), records, fleet_cache, user: user.as_ref(), page_request: self }
    }
}

impl View<'_> {
    /// Returns the role of the signed-in user. For `muster dashboard`, returns the role of
    /// the user who ran that command.
    fn role(&self) -> Role {
        self.user.map_or_else(|| self.records.role(), |user| user.role)
    }

    /// Checks whether the user has at least `role`.
    fn may(&self, role: Role) -> bool {
        self.role() >= role
    }
}

impl Deref for View<'_> {
    type Target = Records;

    fn deref(&self) -> &Records {
        &self.records
    }
}

/// Builds the router for the dashboard pages, with access controlled by `authenticator`.
pub fn router<G: Authenticator>(authenticator: G) -> Router {
    Router::new()
        .route("/", get(async |it: PageRequest| overview::page(&it.view())))
        .route("/clusters", get(async |it: PageRequest| overview::clusters_page(&it.view())))
        .route(
            "/cluster/{name}",
            get(async |it: PageRequest, Path(name): Path<String>| cluster::page(&it.view(), &name)),
        )
        .route("/cluster/{name}/kubeconfig", get(cluster::kubeconfig))
        .route("/upgrade", get(plans::show_upgrade).post(plans::start_upgrade))
        .route("/patch", get(plans::show_patch).post(plans::start_patch))
        .route("/machines", get(async |it: PageRequest, Query(params)| machines::page(&it.view(), &params)))
        .route("/machine/{id}", get(machine::show))
        .route("/logs/{id}", get(logs::show))
        .route("/operations", get(operations::list))
        .route("/operation/{id}", get(operations::show))
        .route("/audit", get(audit::show))
        .route("/time", get(async |it: PageRequest, Query(params)| time::page(&it.view(), &params)))
        .route("/time.svg", get(picture))
        .route("/access", get(async |it: PageRequest| access::page(&it.view())))
        .route("/users", get(access::users))
        .route(add_machine::PATH, get(async |it: PageRequest, Query(params)| add_machine::page(&it.view(), &params)))
        .route("/approve", get(async |it: PageRequest| approve::page(&it.view())).post(forms::approve_all))
        .route("/action", post(forms::perform))
        .route("/token", post(forms::create_token))
        .route("/join-line", post(forms::create_join_command))
        .route("/changes", get(changes))
        .route(
            "/sign-in",
            get(show_sign_in::<G>).post(handle_sign_in::<G>).layer(DefaultBodyLimit::max(SIGN_IN_BYTES_MAX)),
        )
        .route("/sign-in/{issuer}", post(single_sign_on::start::<G>))
        .route("/sign-in/{issuer}/callback", get(single_sign_on::finish::<G>))
        .route("/sign-out", post(handle_sign_out::<G>))
        .route("/page.js", get(async || asset("text/javascript", include_str!("assets/page.js"))))
        .route("/page.css", get(async || asset("text/css", include_str!("assets/page.css"))))
        .route("/favicon.ico", get(async || asset("image/svg+xml", layout::LOGO)))
        .fallback(async |it: PageRequest| layout::not_found(&it.view(), layout::Section::Overview, "page"))
        .layer(from_fn(compression::compress_or_not_modified))
        .layer(from_fn_with_state(authenticator.clone(), auth::check::<G>))
        .with_state(authenticator)
}

fn asset(kind: &'static str, text: &'static str) -> Response {
    ([(header::CONTENT_TYPE, HeaderValue::from_static(kind))], text).into_response()
}

#[derive(Deserialize)]
struct Code {
    #[serde(default)]
    code: String,
}

async fn show_sign_in<G: Authenticator>(State(authenticator): State<G>, Query(Code { code }): Query<Code>) -> Html {
    sign_in_page(&authenticator, &code, None)
}

/// Renders the sign-in page. The user must press a button to sign in, so that software that
/// prefetches links cannot consume the one-time code.
fn sign_in_page<G: Authenticator>(authenticator: &G, code: &str, refused: Option<SignInError>) -> Html {
    parts::bare(
        "Muster",
        &html! {
            h1 { "Muster" }
            @if let Some(why) = refused { p.bad { (why.to_string()) } }
            @if code.is_empty() {
                (single_sign_on::buttons(authenticator))
                p { "Open the link that " code { (authenticator.site().command) } " prints. It works once: for another browser, run the command again." }
            } @else {
                form method="post" action="/sign-in" {
                    input type="hidden" name="code" value=(code);
                    button.main { "Open the dashboard" }
                }
            }
        },
    )
}

async fn handle_sign_in<G: Authenticator>(
    State(authenticator): State<G>,
    request: Extensions,
    Form(Code { code }): Form<Code>,
) -> Response {
    let refused = match authenticator.redeem(&code, &request) {
        Ok(cookie) => {
            if let Some(viewer) = authenticator.viewer(&cookie) {
                viewer.fleet_cache.first().await;
            }
            return with_cookie(&authenticator, &cookie, "/");
        }
        Err(refused) => refused,
    };
    let status = match refused {
        SignInError::Unknown => StatusCode::FORBIDDEN,
        SignInError::TooMany => StatusCode::TOO_MANY_REQUESTS,
    };
    (status, sign_in_page(&authenticator, "", Some(refused))).into_response()
}

async fn handle_sign_out<G: Authenticator>(State(authenticator): State<G>, headers: HeaderMap) -> Response {
    if let Some(cookie) = authenticator.site().cookie_of(&headers) {
        authenticator.sign_out(cookie);
    }
    with_cookie(&authenticator, "", "/sign-in")
}

fn with_cookie<G: Authenticator>(authenticator: &G, value: &str, next: &str) -> Response {
    let cookie = authenticator.site().set(value).map(|cookie| [(header::SET_COOKIE, cookie)]);
    (cookie, Redirect::to(next)).into_response()
}

async fn picture(it: PageRequest, Query(params): Query<time::TimelineQuery>) -> Response {
    let headers = [
        (header::CONTENT_TYPE, HeaderValue::from_static("image/svg+xml")),
        (header::CONTENT_DISPOSITION, HeaderValue::from_static("attachment; filename=\"muster-time.svg\"")),
    ];
    (headers, time::picture(&it.view(), &params).into_string()).into_response()
}

/// Streams server-sent change events until the user signs out: at most 2 per second and at least
/// one every 2 s.
async fn changes(Extension(it): Extension<Viewer>) -> Sse<impl Stream<Item = Result<Event, Infallible>>> {
    let events = stream::unfold(it.fleet_cache.watch(), async |mut changed| {
        tokio::time::sleep(NOTIFY_INTERVAL_MIN).await;
        timeout(HEARTBEAT_INTERVAL, changed.changed()).await.unwrap_or(Ok(())).ok()?;
        let version = *changed.borrow_and_update();
        Some((Ok(Event::default().data(version.to_string())), changed))
    });
    let events = events.take_until(it.over.cancelled_owned());
    Sse::new(events)
}
