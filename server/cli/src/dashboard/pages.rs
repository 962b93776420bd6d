//! The pages, rendered on the server. They work without scripts; a small script only reloads them
//! when something has changed.
//!
//! Text from machines and servers is untrusted: maud escapes it, and [`plain`] makes control
//! characters visible.

mod access;
mod approve;
mod fleet;
mod machine;
mod parts;
mod rehearsal;
mod time;

use std::convert::Infallible;
use std::ops::Deref;
use std::sync::RwLockReadGuard;
use std::time::Duration;

use axum::Router;
use axum::body::to_bytes;
use axum::extract::{DefaultBodyLimit, Extension, Path, Query, Request, State};
use axum::middleware::{Next, from_fn, from_fn_with_state};
use axum::response::sse::{Event, KeepAlive, Sse};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::{get, post};
use axum::{Form, extract::RawForm};
use futures_util::stream::{self, Stream, StreamExt as _};
use http::{Extensions, HeaderMap, HeaderValue, StatusCode, header};
use maud::{Markup, html};
use muster_proto::admin::v1::{CreateJoinCommandRequest, CreateTokenRequest, NodeRequest};
use serde::Deserialize;
use sha2::{Digest as _, Sha256};
use tokio::time::timeout;

use super::actions::{Action, ActionOutcome};
use super::board::Records;
use super::gate::{self, Gate, NotIn, Operator, Role, Viewer};
use crate::client::request_id;
use crate::console::plain;
use crate::exit::{Exit, Failure};
use crate::verdict::Verdict;
use parts::page;

/// The least time between two change notifications to a page. Nobody would see faster updates.
const PACE: Duration = Duration::from_millis(500);
/// The largest page in bytes, enough for more than ten thousand rows.
const PAGE_MAX: usize = 64 * 1024 * 1024;
/// The largest sign-in form in bytes. Anybody may send that form, and it holds only a code.
pub const SIGN_IN_BYTES_MAX: usize = 1024;
/// The lifetime of a token that is made here, in seconds.
const TOKEN_TTL: u64 = 24 * 3600;

/// How long a machine's page waits for the log. The rest of the page needs no server.
const LOG_WITHIN: Duration = Duration::from_secs(2);

/// What a viewer sees. It holds a lock, so do not keep it across an await.
struct View<'a> {
    records: RwLockReadGuard<'a, Records>,
    verdict: Verdict,
    operator: Option<&'a Operator>,
}

impl Viewer {
    fn view(&self) -> View<'_> {
        let records = self.board.look();
        View { verdict: records.verdict(), records, operator: self.operator.as_ref() }
    }
}

impl View<'_> {
    /// The role of the signed-in operator, or else of the operator who started the command.
    fn role(&self) -> Role {
        self.operator.map_or_else(|| self.records.role(), |operator| operator.role)
    }

    /// Whether to offer actions that need that role.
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

/// The pages, behind the given gate.
pub fn router<G: Gate>(gate: G) -> Router {
    Router::new()
        .route("/", get(async |Extension(it): Extension<Viewer>, Query(asked)| fleet::page(&it.view(), &asked)))
        .route("/machine/{id}", get(show_machine))
        .route("/time", get(async |Extension(it): Extension<Viewer>, Query(asked)| time::page(&it.view(), &asked)))
        .route("/time.svg", get(picture))
        .route("/access", get(async |Extension(it): Extension<Viewer>| access::page(&it.view())))
        .route("/approve", get(async |Extension(it): Extension<Viewer>| approve::page(&it.view())).post(approve_all))
        .route("/action", post(perform))
        .route("/token", post(make_token))
        .route("/join-line", post(make_join_line))
        .route("/changes", get(changes))
        .route("/sign-in", get(ask_to_sign_in::<G>).post(let_in::<G>).layer(DefaultBodyLimit::max(SIGN_IN_BYTES_MAX)))
        .route("/sign-out", post(let_out::<G>))
        .route("/page.js", get(async || asset("text/javascript", include_str!("assets/page.js"))))
        .route("/page.css", get(async || asset("text/css", include_str!("assets/page.css"))))
        .route("/favicon.ico", get(async || StatusCode::NO_CONTENT))
        .fallback(async || (StatusCode::NOT_FOUND, "there is no such page\n"))
        .layer(from_fn(only_if_changed))
        .layer(from_fn_with_state(gate.clone(), gate::check::<G>))
        .with_state(gate)
}

/// Answers 304 if an open page already shows what would be sent. Pages ask often, also from phones.
async fn only_if_changed(request: Request, next: Next) -> Response {
    let Some(shown) = request.headers().get(header::IF_NONE_MATCH).cloned() else { return next.run(request).await };
    let (mut head, body) = next.run(request).await.into_parts();
    let Ok(text) = to_bytes(body, PAGE_MAX).await else { return StatusCode::INTERNAL_SERVER_ERROR.into_response() };
    let tag = format!("\"{}\"", hex::encode(Sha256::digest(&text)));
    if shown == tag {
        return StatusCode::NOT_MODIFIED.into_response();
    }
    head.headers.extend(HeaderValue::try_from(tag).map(|tag| (header::ETAG, tag)));
    Response::from_parts(head, text.into())
}

fn asset(kind: &'static str, text: &'static str) -> Response {
    ([(header::CONTENT_TYPE, HeaderValue::from_static(kind))], text).into_response()
}

#[derive(Deserialize)]
struct Code {
    #[serde(default)]
    code: String,
}

async fn ask_to_sign_in<G: Gate>(State(gate): State<G>, Query(Code { code }): Query<Code>) -> Markup {
    sign_in_page(&gate, &code, None)
}

/// Signing in takes a button press, because some programs open links before a person does.
fn sign_in_page<G: Gate>(gate: &G, code: &str, refused: Option<NotIn>) -> Markup {
    parts::bare(
        "Muster",
        &html! {
            h1 { "Muster" }
            @if let Some(why) = refused { p.bad { (why.to_string()) } }
            @if code.is_empty() {
                p { "Open the link that " code { (gate.site().command) } " prints. It works once: for another browser, run the command again." }
            } @else {
                form method="post" action="/sign-in" {
                    input type="hidden" name="code" value=(code);
                    button.main { "Open the dashboard" }
                }
            }
        },
    )
}

async fn let_in<G: Gate>(State(gate): State<G>, request: Extensions, Form(Code { code }): Form<Code>) -> Response {
    let refused = match gate.redeem(&code, &request) {
        Ok(cookie) => {
            if let Some(viewer) = gate.viewer(&cookie) {
                viewer.board.first().await;
            }
            return with_cookie(&gate, &cookie, "/");
        }
        Err(refused) => refused,
    };
    let status = match refused {
        NotIn::Unknown => StatusCode::FORBIDDEN,
        NotIn::TooMany => StatusCode::TOO_MANY_REQUESTS,
    };
    (status, sign_in_page(&gate, "", Some(refused))).into_response()
}

async fn let_out<G: Gate>(State(gate): State<G>, headers: HeaderMap) -> Response {
    if let Some(cookie) = gate.site().cookie_of(&headers) {
        gate.sign_out(cookie);
    }
    with_cookie(&gate, "", "/sign-in")
}

fn with_cookie<G: Gate>(gate: &G, value: &str, next: &str) -> Response {
    let cookie = gate.site().set(value).map(|cookie| [(header::SET_COOKIE, cookie)]);
    (cookie, Redirect::to(next)).into_response()
}

async fn show_machine(Extension(it): Extension<Viewer>, Path(id): Path<String>, headers: HeaderMap) -> Response {
    // A page that is already open keeps the log that it has.
    let log = if headers.contains_key(header::IF_NONE_MATCH) {
        Ok(ActionOutcome::default())
    } else {
        let silent = || Failure::new(Exit::TimedOut, "No server has sent it in time. Open this page again.");
        timeout(LOG_WITHIN, it.actions.ask(Action::ReadLog(id.clone()))).await.unwrap_or_else(|_| Err(silent()))
    };
    let view = it.view();
    match view.nodes.get(&id) {
        Some(node) => machine::page(&view, node, &log).into_response(),
        None => {
            let gone = html! { p { "There is no such machine, or it was removed. " a href="/" { "All machines" } } };
            (StatusCode::NOT_FOUND, page("Machine", &view, &gone)).into_response()
        }
    }
}

async fn picture(Extension(it): Extension<Viewer>, Query(asked): Query<time::TimelineQuery>) -> Response {
    let headers = [
        (header::CONTENT_TYPE, HeaderValue::from_static("image/svg+xml")),
        (header::CONTENT_DISPOSITION, HeaderValue::from_static("attachment; filename=\"muster-time.svg\"")),
    ];
    (headers, time::picture(&it.view(), &asked).into_string()).into_response()
}

/// A form of one machine.
#[derive(Deserialize)]
struct ActionForm {
    operation: String,
    node: String,
    #[serde(default)]
    reason: String,
}

async fn perform(Extension(it): Extension<Viewer>, Form(pressed): Form<ActionForm>) -> Response {
    let ActionForm { operation, node, reason } = pressed;
    let action = match operation.parse() {
        Ok(operation) => {
            Action::Decide(operation, NodeRequest { request_id: request_id(), node, reason, force: false })
        }
        Err(_) if operation == "revoke" => Action::Revoke(node),
        Err(_) => return (StatusCode::BAD_REQUEST, "no such action\n").into_response(),
    };
    answer(&it, it.actions.ask(action).await)
}

async fn approve_all(Extension(it): Extension<Viewer>, RawForm(form): RawForm) -> Response {
    let Some(approvals) = approve::parse(&form) else {
        return (StatusCode::BAD_REQUEST, "this is no form of these pages\n").into_response();
    };
    let done = match approvals.iter().find(|request| request.pool.is_empty()) {
        Some(_) => Err(not_chosen("pool")),
        None => it.actions.ask(Action::Approve(approvals)).await,
    };
    answer(&it, done)
}

/// The failure for a field in which nothing was chosen. There is no default.
fn not_chosen(field: &str) -> Failure {
    Failure::new(Exit::Invalid, format!("No {field} was chosen. Go back and choose one."))
}

/// The form that asks for a token or a join line.
#[derive(Default, Deserialize)]
#[serde(default)]
struct AccessForm {
    /// As `CLUSTER/POOL`.
    pool: String,
    uses: u32,
    cluster: String,
    role: String,
    node: String,
}

async fn make_token(Extension(it): Extension<Viewer>, Form(wanted): Form<AccessForm>) -> Response {
    let Some((cluster, pool)) = wanted.pool.split_once('/') else { return answer(&it, Err(not_chosen("pool"))) };
    let (cluster, pool) = (cluster.to_owned(), pool.to_owned());
    let request = CreateTokenRequest {
        cluster,
        pool,
        uses: wanted.uses,
        ttl_seconds: TOKEN_TTL,
        ..CreateTokenRequest::default()
    };
    answer(&it, it.actions.ask(Action::MakeToken(request)).await)
}

async fn make_join_line(Extension(it): Extension<Viewer>, Form(wanted): Form<AccessForm>) -> Response {
    let AccessForm { cluster, role, node: node_name, .. } = wanted;
    if cluster.is_empty() {
        return answer(&it, Err(not_chosen("cluster")));
    }
    let request = CreateJoinCommandRequest {
        request_id: request_id(),
        cluster,
        role,
        node_name,
        ..CreateJoinCommandRequest::default()
    };
    answer(&it, it.actions.ask(Action::MakeJoinLine(request)).await)
}

/// Shows the result of an action on its own page. So it is shown once, and a secret appears on no
/// other page.
fn answer(it: &Viewer, done: Result<ActionOutcome, Failure>) -> Response {
    let title = ActionOutcome::title(&done);
    let (status, ActionOutcome { words, refused, secret }, next) = match done {
        Ok(done) if done.refused.is_empty() => (StatusCode::OK, done, None),
        Ok(done) => (StatusCode::CONFLICT, done, None),
        Err(Failure { message, next, exit, .. }) => {
            // An operator who signed in by a link has no contexts to choose from.
            let next = next.filter(|_| it.operator.is_none() || exit != Exit::NotAllowed);
            (StatusCode::CONFLICT, ActionOutcome { refused: vec![message], ..ActionOutcome::default() }, next)
        }
    };
    let content = html! {
        h1 { (title) }
        @for sentence in &words { p { (plain(sentence)) } }
        @for sentence in &refused { p.bad { (plain(sentence)) } }
        @if let Some(next) = &next { p { (plain(next)) } }
        @if let Some(secret) = &secret {
            pre.secret { code { (secret) } }
            p.note { "It is shown here once, and on no other page." }
        }
        p { a href="/" { "Back to the fleet" } }
    };
    (status, page(title, &it.view(), &content)).into_response()
}

/// A server-sent event for each change, at most two per second, until the viewer is signed out.
async fn changes(Extension(it): Extension<Viewer>) -> Sse<impl Stream<Item = Result<Event, Infallible>>> {
    let events = stream::unfold(it.board.watch(), async |mut changed| {
        tokio::time::sleep(PACE).await;
        changed.changed().await.ok()?;
        let version = *changed.borrow_and_update();
        Some((Ok(Event::default().data(version.to_string())), changed))
    });
    let events = events.take_until(it.over.cancelled_owned());
    Sse::new(events).keep_alive(KeepAlive::default())
}
