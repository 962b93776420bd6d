//! HTTP-level tests of the web dashboard without a real fleet: access control, escaping of
//! untrusted text, and scale.

mod cluster;
mod cluster_contents;
mod forms;
mod machines;
mod maintenance;
mod rendering;

use std::time::Duration;

use axum::Router;
use axum::body::{Body, to_bytes};
use http::{Extensions, HeaderMap, Request, header};
use muster_cli::client::Update;
use muster_model::Facts;
use muster_model::{ClusterSpec, Pool};
use muster_proto::admin::v1::{Cluster, Kind, Node, PhaseTime, Token, put::Item, token};
use muster_proto::enrolment::v1::Phase;
use tokio::sync::mpsc::Receiver;
use tokio_util::sync::CancellationToken;
use tower::ServiceExt as _;

use super::sign_in::SignIn;
use super::{ActionRequest, Authenticator, FleetCache, Role, SignInError, Site, User, Viewer, queue, router};

const HOST: &str = "127.0.0.1:8000";
/// CPU time budget for rendering a page in an unoptimized build.
const RENDER_BUDGET: Duration = Duration::from_secs(1);

/// The CPU time used by the current thread, which is unaffected by other load on the machine.
struct ThreadTime(Duration);

impl ThreadTime {
    fn now() -> Self {
        Self(rustix::time::clock_gettime(rustix::time::ClockId::ThreadCPUTime).try_into().unwrap())
    }

    fn elapsed(&self) -> Duration {
        Self::now().0.saturating_sub(self.0)
    }
}

struct Pages {
    router: Router,
    fleet_cache: FleetCache,
    link: String,
    cookie: String,
    /// Keeps the action queue open. Queued actions are never executed.
    actions: Receiver<ActionRequest>,
}

fn mk_pages() -> Pages {
    let (fleet_cache, (actions, action_rx)) = (FleetCache::default(), queue());
    let sign_in = SignIn::new(8000, fleet_cache.clone(), actions).unwrap();
    let link = sign_in.link().to_owned();
    Pages { router: router(sign_in), fleet_cache, link, cookie: String::new(), actions: action_rx }
}

/// An authenticator that treats every session cookie as the same signed-in user.
#[derive(Clone)]
struct AlwaysSignedIn(Viewer, Site);

impl Authenticator for AlwaysSignedIn {
    fn site(&self) -> &Site {
        &self.1
    }

    fn redeem(&self, _: &str, _: &Extensions) -> Result<String, SignInError> {
        Err(SignInError::TooMany)
    }

    fn viewer(&self, _: &str) -> Option<Viewer> {
        Some(self.0.clone())
    }

    fn sign_out(&self, _: &str) {
        self.0.over.cancel();
    }
}

/// Creates a dashboard with a signed-in user of this role.
fn mk_seen_by(role: Role) -> (Pages, CancellationToken) {
    let (fleet_cache, (actions, action_rx), over) = (FleetCache::default(), queue(), CancellationToken::new());
    let user = Some(User { name: "ann".into(), role });
    let viewer = Viewer { fleet_cache: fleet_cache.clone(), actions, user, over: over.clone() };
    let site = Site {
        scheme: "https://",
        hosts: Vec::new(),
        cookie: "c".into(),
        attributes: "; Secure; Path=/".into(),
        command: "muster",
    };
    let pages = Pages {
        router: router(AlwaysSignedIn(viewer, site)),
        fleet_cache,
        link: String::new(),
        cookie: "c=1".into(),
        actions: action_rx,
    };
    (pages, over)
}

/// Creates a dashboard and signs in with its link.
async fn mk_open() -> Pages {
    let mut pages = mk_pages();
    let code = pages.link.split_once("code=").unwrap().1.to_owned();
    let (status, headers, _) = pages.post("/sign-in", &format!("code={code}"), &pages.origin()).await;
    assert_eq!(status, 303);
    pages.cookie = headers[header::SET_COOKIE].to_str().unwrap().split(';').next().unwrap().to_owned();
    pages
}

impl Pages {
    fn host(&self) -> &str {
        self.link.split('/').nth(2).unwrap_or(HOST)
    }

    fn origin(&self) -> String {
        format!("http://{}", self.host())
    }

    async fn ask(&self, request: http::request::Builder, body: String) -> (u16, HeaderMap, String) {
        let request = request.header(header::COOKIE, &self.cookie).body(Body::from(body)).unwrap();
        let answer = self.router.clone().oneshot(request).await.unwrap();
        let (status, headers) = (answer.status().as_u16(), answer.headers().clone());
        let text = to_bytes(answer.into_body(), usize::MAX).await.unwrap();
        (status, headers, String::from_utf8(text.to_vec()).unwrap())
    }

    async fn get(&self, path: &str) -> (u16, HeaderMap, String) {
        self.ask(Request::get(path).header(header::HOST, self.host()), String::new()).await
    }

    async fn post(&self, path: &str, form: &str, origin: &str) -> (u16, HeaderMap, String) {
        let request = Request::post(path).header(header::HOST, self.host()).header(header::ORIGIN, origin);
        self.ask(request.header(header::CONTENT_TYPE, "application/x-www-form-urlencoded"), form.to_owned()).await
    }
}

pub(super) fn mk_node(number: usize, phase: &str) -> Node {
    let id = format!("{number:06}");
    let facts = Facts { hostname: format!("host-{id}"), serial: format!("S{id}"), ..Facts::default() };
    Node {
        name: format!("w-{id}"),
        id,
        cluster: "prod".into(),
        pool: "w".into(),
        phase: Phase::from_str_name(phase).unwrap().into(),
        connected: true,
        assurance: "Token".into(),
        facts: Some(facts.into()),
        timeline: vec![PhaseTime { phase: Phase::Joining.into(), entered_unix_ms: 1, left_unix_ms: 5_000 }],
        ..Node::default()
    }
}

/// Creates a Ready machine whose agent reports a rack and unit.
pub(super) fn mk_racked(number: usize, rack: &str, unit: usize) -> Node {
    let labels = [("rack".to_owned(), rack.to_owned()), ("unit".to_owned(), unit.to_string())].into();
    Node { facts: Some(Facts { labels, ..Facts::default() }.into()), ..mk_node(number, "Ready") }
}

pub(super) fn add(fleet_cache: &FleetCache, nodes: impl IntoIterator<Item = Node>) {
    add_with(fleet_cache, vec![Pool::new("w", muster_model::Role::Worker)], nodes);
}

pub(super) fn add_with(fleet_cache: &FleetCache, pools: Vec<Pool>, nodes: impl IntoIterator<Item = Node>) {
    let spec = ClusterSpec { name: "prod".into(), pools, ..ClusterSpec::default() };
    fleet_cache.change(|records| {
        records.clusters.insert("c".into(), Cluster { spec: Some((&spec).into()), ..Cluster::default() });
        records.nodes.extend(nodes.into_iter().map(|node| (node.id.clone(), Box::new(node))));
    });
    send_verdict(fleet_cache);
}

/// Delivers the verdict that a server would send for the cached records.
fn send_verdict(fleet_cache: &FleetCache) {
    fleet_cache.change(|records| {
        let (nodes, clusters) = (records.machines().collect(), records.clusters.values().collect());
        let verdict = muster_health::evaluate(&muster_health::FleetView {
            nodes,
            clusters,
            now: super::cache::now(),
            ..Default::default()
        });
        records.update(Update::Put(String::new(), Box::new(Item::Verdict(verdict))));
    });
}

#[tokio::test]
#[ignore = "e2e: slow"]
async fn sign_in_link_cannot_be_used_twice() {
    let pages = mk_open().await;
    let (status, headers, text) = pages.get("/").await;
    assert!(status == 200 && text.contains(">Overview</h1>"), "{text}");
    assert!(headers[header::CONTENT_SECURITY_POLICY].to_str().unwrap().starts_with("default-src 'none'"));
    assert_eq!(headers[header::CACHE_CONTROL], "no-store");

    let code = pages.link.split_once("code=").unwrap().1;
    assert_eq!(pages.post("/sign-in", &format!("code={code}"), &pages.origin()).await.0, 403, "it works once");
    assert_eq!(
        pages.post("/action", "operation=lock&node=x", "https://elsewhere.example").await.0,
        403,
        "another site"
    );
    for name in ["rebound.example:8000", "localhost:8000", HOST, mk_pages().host()] {
        let renamed = Request::get("/").header(header::HOST, name);
        assert_eq!(pages.ask(renamed, String::new()).await.0, 403, "{name} points here too");
    }
    let anonymous = mk_pages();
    let (status, headers, _) = anonymous.get("/").await;
    assert_eq!((status, headers[header::LOCATION].to_str().unwrap()), (303, "/sign-in"));
}

#[tokio::test]
#[ignore = "e2e: slow"]
async fn machine_reported_text_is_escaped_on_every_page() {
    const MARKUP: &str = "<img src=x onerror=alert(1)>\"'\u{202e}";
    let pages = mk_open().await;
    let mut node = mk_node(1, "PendingApproval");
    (node.name, node.message) = (String::new(), MARKUP.into());
    let facts = node.facts.as_mut().unwrap();
    (facts.hostname, facts.serial, facts.macs) = (MARKUP.into(), MARKUP.into(), vec![MARKUP.into()]);
    add(&pages.fleet_cache, [node]);
    for path in [
        "/",
        "/time",
        "/time.svg",
        "/approve",
        "/access",
        "/add-machine",
        "/machines",
        "/machine/000001",
        "/machines?q=%3Cimg%20src=x%3E",
    ] {
        let (status, _, text) = pages.get(path).await;
        assert_eq!(status, 200, "{path}");
        assert!(!text.contains("<img") && !text.contains("<script>") && !text.contains('\u{202e}'), "{path}: {text}");
    }
}

#[tokio::test]
#[ignore = "e2e: slow"]
async fn ten_thousand_machines_render_and_search_within_the_time_limit() {
    let pages = mk_open().await;
    add(&pages.fleet_cache, (0..10_000).map(|number| mk_node(number, if number == 7 { "Failed" } else { "Ready" })));
    let started_at = ThreadTime::now();
    let (_, _, text) = pages.get("/machines").await;
    assert!(
        started_at.elapsed() < RENDER_BUDGET && text.len() < 1_000_000,
        "{:?}, {} bytes",
        started_at.elapsed(),
        text.len()
    );
    assert!(
        text.contains("Rows 1 to 50 of 10000") && text.contains(r#"<tbody><tr id="m-000007""#),
        "the failed one is first"
    );
    let started_at = ThreadTime::now();
    let (_, _, text) = pages.get("/machines?q=s004711").await;
    assert!(started_at.elapsed() < RENDER_BUDGET, "{:?}", started_at.elapsed());
    assert!(text.contains("1 of 10000 machines") && text.contains("w-004711"));
    let started_at = ThreadTime::now();
    let (_, _, text) = pages.get("/time.svg").await;
    assert!(
        started_at.elapsed() < RENDER_BUDGET && text.contains("40 of 10000 machines"),
        "{:?}",
        started_at.elapsed()
    );
}

#[tokio::test]
#[ignore = "e2e: slow"]
async fn approving_a_machine_with_duplicate_hardware_ids_requires_an_explicit_choice() {
    let pages = mk_open().await;
    let known = Node { previous_name: "w-1".into(), has_duplicate_hardware: true, ..mk_node(2, "PendingApproval") };
    add(
        &pages.fleet_cache,
        [Node { has_duplicate_hardware: true, ..mk_node(1, "PendingApproval") }, known, mk_node(3, "PendingApproval")],
    );
    let question = async |id: &str| {
        let (_, _, text) = pages.get(&format!("/machine/{id}")).await;
        let (_, options) = text.split_once(r#"name="duplicate" required>"#)?;
        options.split('"').nth(1).map(str::to_owned)
    };
    assert_eq!(question("000001").await.as_deref(), Some(""), "nothing is chosen for anybody");
    assert_eq!(question("000002").await.as_deref(), Some("replace"));
    assert_eq!(question("000003").await, None);
}

#[tokio::test]
#[ignore = "e2e: slow"]
async fn approval_and_token_forms_are_rejected_if_no_pool_is_selected() {
    let pages = mk_open().await;
    let pools = [("cp", muster_model::Role::ControlPlane), ("w", muster_model::Role::Worker)];
    let unplaced = Node { cluster: String::new(), pool: String::new(), ..mk_node(1, "PendingApproval") };
    add_with(&pages.fleet_cache, pools.map(|(name, role)| Pool::new(name, role)).to_vec(), [unplaced]);
    let (_, _, machine) = pages.get("/machine/000001").await;
    let (_, _, adding) = pages.get("/add-machine").await;
    for (page, field) in [(&machine, "place"), (&adding, "pool")] {
        assert!(page.contains(&format!(r#"name="{field}" required><option value="">"#)), "{page}");
    }
    let packed = machine.split_once(r#"name="machine" value=""#).unwrap().1.split('"').next().unwrap();
    let packed = packed.replace('|', "%7C");
    let forms = [("/approve", format!("machine={packed}&place=&name=x")), ("/token", "pool=&uses=1".to_owned())];
    for (path, form) in forms {
        let (text, _) = forms::refused(&pages, path, &form).await;
        assert!(text.contains("Refused.") && text.contains("No pool was chosen"), "{text}");
    }
}

#[tokio::test]
#[ignore = "e2e: slow"]
async fn machines_needing_attention_are_listed_first() {
    let pages = mk_open().await;
    let since = |phase: &str, seconds| Node {
        phase_since: Some(muster_proto::Timestamp { seconds, nanos: 0 }),
        ..mk_node(seconds as usize, phase)
    };
    let now = super::cache::now().as_second();
    let stuck = Node { name: "old-1".into(), ..since("Joining", 5) };
    let moving = Node { name: "new-1".into(), ..since("Joining", now) };
    add(&pages.fleet_cache, [moving, mk_node(1, "Ready"), stuck, since("Failed", 3), since("PendingApproval", 4)]);
    let (_, _, text) = pages.get("/machines").await;
    let table = text.split_once("<tbody>").unwrap().1;
    let positions = ["w-000004", "w-000003", "old-1", "new-1", "w-000001"].map(|name| table.find(name).unwrap());
    assert!(positions.is_sorted(), "{positions:?}: {table}");
}

#[tokio::test]
#[ignore = "e2e: slow"]
async fn request_for_an_unchanged_page_returns_304_not_modified() {
    let pages = mk_open().await;
    add(&pages.fleet_cache, [Node { phase_since: Some(muster_proto::Timestamp::default()), ..mk_node(1, "Ready") }]);
    let ask = async |shown: &str| {
        let request = Request::get("/").header(header::HOST, pages.host()).header(header::IF_NONE_MATCH, shown);
        pages.ask(request, String::new()).await
    };
    let (status, headers, text) = ask("\"\"").await;
    assert!(status == 200 && text.contains("w-000001"), "{text}");
    let shown = headers[header::ETAG].to_str().unwrap();
    pages.fleet_cache.change(|_| {});
    let (status, _, text) = ask(shown).await;
    assert_eq!((status, text.as_str()), (304, ""));
    add(&pages.fleet_cache, [mk_node(2, "Failed")]);
    assert_eq!(ask(shown).await.0, 200);
}

#[tokio::test]
#[ignore = "e2e: slow"]
async fn offered_actions_match_user_role() {
    let mut offered = Vec::new();
    for role in [Role::Viewer, Role::Approver, Role::Admin] {
        let (pages, _) = mk_seen_by(role);
        add(&pages.fleet_cache, [mk_node(1, "PendingApproval"), mk_node(2, "Failed")]);
        pages.fleet_cache.change(|records| {
            let token = Token { kind: "enrolment".into(), state: token::State::Live.into(), ..Token::default() };
            records.tokens.insert("t".into(), token);
        });
        let mut words = Vec::new();
        for path in ["/", "/machine/000001", "/machine/000002", "/approve", "/access", "/add-machine", "/time"] {
            let (status, _, text) = pages.get(path).await;
            assert!(status == 200 && text.contains("ann ") && text.contains("Sign out"), "{path}: {text}");
            let forms = text.split(r#"action="/"#).skip(1).filter_map(|rest| rest.split('"').next());
            words.extend(forms.filter(|form| *form != "sign-out").map(str::to_owned));
        }
        words.sort();
        words.dedup();
        offered.push(words.join(" "));
    }
    assert_eq!(offered, ["", "action approve", "action approve join-line token"]);
}

#[tokio::test]
async fn signing_out_clears_the_session_cookie() {
    let (pages, over) = mk_seen_by(Role::Viewer);
    let hears = pages.get("/changes");
    let leave = pages.post("/sign-out", "", "https://127.0.0.1:8000");
    let ((status, _, _), (left, headers, _)) = tokio::join!(hears, leave);
    assert!(status == 200 && left == 303 && over.is_cancelled(), "an open stream has ended");
    assert_eq!(headers[header::SET_COOKIE], "c=; Secure; Path=/; Max-Age=0");
    assert_eq!(pages.post("/sign-in", "code=x", "https://127.0.0.1:8000").await.0, 429);
    assert_eq!(pages.post("/sign-out", "", "http://127.0.0.1:8000").await.0, 403, "not the same origin");
}

#[tokio::test]
async fn refresh_does_not_repeat_reads_that_are_expensive_or_audited() {
    let (mut pages, _) = mk_seen_by(Role::Admin);
    add(&pages.fleet_cache, [mk_node(1, "Ready")]);
    pages.actions.close();
    for path in ["/logs/000001?unit=kubelet", "/audit", "/users", "/upgrade?cluster=prod&to=v1.36.3"] {
        let (status, _, text) = pages.get(path).await;
        assert!(status == 200 && text.contains("shutting down"), "{text}");
        let refresh = Request::get(path).header(header::HOST, pages.host()).header(header::IF_NONE_MATCH, "\"\"");
        let (status, _, text) = pages.ask(refresh, String::new()).await;
        assert!(status == 200 && !text.contains("shutting down"), "{text}");
    }
}

#[tokio::test]
async fn removed_node_is_cached_again_if_the_server_reports_it_again() {
    let fleet_cache = FleetCache::default();
    let put = || Update::Put("000001".into(), Box::new(Item::Node(mk_node(1, "Ready"))));
    fleet_cache.change(|records| records.update(put()));
    fleet_cache.change(|records| records.update(Update::Removed(Kind::Token, "000001".into())));
    assert_eq!(fleet_cache.read_records().nodes.len(), 1, "a thing of another kind has gone");
    fleet_cache.change(|records| records.update(Update::Removed(Kind::Node, "000001".into())));
    assert!(fleet_cache.read_records().nodes.is_empty());
    fleet_cache.change(|records| records.update(put()));
    assert_eq!(fleet_cache.read_records().nodes.len(), 1);
}

#[tokio::test]
#[ignore = "e2e: needs IPv6"]
async fn dashboard_fails_to_listen_if_its_port_is_in_use_on_the_ipv6_loopback_address() {
    let other = std::net::TcpListener::bind("[::1]:0").unwrap();
    assert!(super::listen(other.local_addr().unwrap().port()).await.is_err());
}

#[tokio::test]
async fn oversized_sign_in_form_is_rejected() {
    let form = format!("code={}", "a".repeat(super::SIGN_IN_BYTES_MAX));
    assert_eq!(mk_seen_by(Role::Viewer).0.post("/sign-in", &form, &format!("https://{HOST}")).await.0, 413);
}
