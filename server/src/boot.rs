//! Serves agents, OS images and iPXE scripts over plain HTTP for network boot. The responses contain
//! no secrets. Only `/boot/installed` depends on the enrolled machines: it tells any client whether
//! Muster has installed the machine with a MAC address. That identifier is not authenticated, and
//! selects only the boot device.
//!
//! The script carries the fleet's CA pin, with which the agent authenticates the server. Fetching
//! the agent over plain HTTP adds no risk, because the kernel is fetched the same way. An agent
//! downloaded after boot can be verified against the digest in `SHA256SUMS` or from `muster
//! snippet`.

mod images;
mod script;

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use axum::Router;
use axum::body::Body;
use axum::extract::{Extension, Path, Query, Request, State};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use http::{HeaderMap, StatusCode, header};
use tower::ServiceExt as _;
use tower_http::services::ServeFile;

use crate::config::Boot;
use crate::context::Server;
use crate::context::files::{Bandwidth, Traffic};
use crate::releases::Release;
use crate::web::connection::Download;

use script::{Script, ScriptQuery};

/// Read buffer size for file downloads, in bytes. A chunk takes a few packets, and 1,000 concurrent
/// downloads need at most 128 MiB.
pub(crate) const CHUNK_BYTES: usize = 128 * 1024;

/// The HTTP endpoints for network boot. They respond with status 503 until [`BootPages::open`] is called.
#[derive(Clone, Default)]
pub struct BootPages(Arc<OnceLock<Arc<Site>>>);

/// What the endpoints serve.
struct Site {
    server: Server,
    settings: Boot,
}

impl BootPages {
    /// Enables the network boot endpoints. Only the first call has an effect.
    pub fn open(&self, server: &Server, settings: &Boot) {
        let _ = self.0.set(Arc::new(Site { server: server.clone(), settings: settings.clone() }));
    }

    /// Returns the router for the paths under `/boot/`.
    pub fn router(self) -> Router {
        Router::new()
            .route("/boot", get(list))
            .route("/boot/", get(list))
            .route("/boot/installed", get(installed))
            .route("/boot/ipxe", get(ipxe))
            .route("/boot/ipxe/", get(ipxe))
            .route("/boot/ipxe/{profile}", get(ipxe))
            .route("/boot/images/{image}/{architecture}/{file}", get(images::file))
            .route("/boot/{release}/{file}", get(file))
            .route_layer(from_fn_with_state(self, started_voters_only))
    }
}

/// Builds a one-line plain-text error response.
fn error_response(status: StatusCode, why: &str) -> Response {
    (status, [(header::CACHE_CONTROL, "no-store")], format!("{why}\n")).into_response()
}

/// Passes the [`Site`] to the handlers, unless this server is still starting or is a learner. Machines
/// run the boot files as root, so only voters are trusted to serve them.
async fn started_voters_only(State(pages): State<BootPages>, mut request: Request, next: Next) -> Response {
    let Some(site) = pages.0.get() else {
        return error_response(StatusCode::SERVICE_UNAVAILABLE, "this server is not ready yet; try another server");
    };
    if !site.server.identity.peer().votes {
        return error_response(
            StatusCode::SERVICE_UNAVAILABLE,
            "this server is a learner: machines boot from voters only",
        );
    }
    request.extensions_mut().insert(Arc::clone(site));
    next.run(request).await
}

async fn list(Extension(site): Extension<Arc<Site>>) -> Response {
    let line = |release: &Release| {
        let files = release.files.iter().map(|file| format!("{}  /boot/{}/{}\n", file.sha256, release.name, file.name));
        files.collect::<String>()
    };
    let lines: String = site.server.releases.all().iter().map(line).collect();
    if lines.is_empty() {
        return error_response(StatusCode::NOT_FOUND, NO_FILES);
    }
    ([(header::CACHE_CONTROL, "no-store")], lines).into_response()
}

/// Error message for a server that has no network boot files. It tells the administrator how to
/// install them.
const NO_FILES: &str = "this server has no network boot files: install them from its package or build them with deploy/boot/build.sh; \
     [boot] in server.toml sets their directory";

async fn ipxe(
    Extension(site): Extension<Arc<Site>>,
    name: Option<Path<String>>,
    Query(pairs): Query<Vec<(String, String)>>,
    headers: HeaderMap,
) -> Response {
    let Site { server, settings } = &*site;
    if server.releases.all().is_empty() {
        return error_response(StatusCode::NOT_FOUND, NO_FILES);
    }
    let query: ScriptQuery = pairs.into_iter().collect();
    let script = Script { enrolment: server.urls().enrolment, boot: server.boot_urls(), pin: server.root_pin() };
    let answer = match images::profile(server, settings, name.as_ref().map(|name| name.as_str())) {
        Some(profile) => script.answer(&profile, &query).map_err(|why| (StatusCode::BAD_REQUEST, why)),
        None => Err((
            StatusCode::NOT_FOUND,
            "unknown boot profile: no OS image has this name, and this server's settings have no such [boot.profiles.NAME]".into(),
        )),
    };
    let is_ipxe = headers.get(header::USER_AGENT).is_some_and(|agent| agent.as_bytes().starts_with(b"iPXE"));
    let script = match answer {
        Ok(script) if server.store.read(muster_state::State::installs_operating_systems) => {
            script::with_local_boot(&script)
        }
        Ok(script) => script,
        Err((_, why)) if is_ipxe => script::error_script(&why),
        Err((status, why)) => return error_response(status, &why),
    };
    ([(header::CACHE_CONTROL, "no-store"), (header::CONTENT_TYPE, "text/plain; charset=utf-8")], script).into_response()
}

/// Tells the boot script whether the machine with the query's `mac` and `uuid` boots from its disk.
async fn installed(Extension(site): Extension<Arc<Site>>, Query(query): Query<BTreeMap<String, String>>) -> Response {
    let [mac, uuid] = ["mac", "uuid"].map(|name| query.get(name).map(String::as_str).unwrap_or_default());
    let is_installed = site.server.store.read(|state| state.boots_from_disk(&mac.replace('-', ":"), uuid));
    ([(header::CACHE_CONTROL, "no-store")], script::installed_script(is_installed)).into_response()
}

async fn file(
    Extension(site): Extension<Arc<Site>>,
    Extension(download): Extension<Download>,
    Path((release, file)): Path<(String, String)>,
    request: Request,
) -> Response {
    let server = &site.server;
    let Some(found) = server.releases.find(&release) else {
        let known: Vec<&str> = server.releases.all().iter().map(|release| release.name.as_str()).collect();
        let why = if known.is_empty() {
            NO_FILES.to_owned()
        } else {
            format!("unknown release; available: current, {}; run `muster snippet` for updated URLs", known.join(", "))
        };
        return error_response(StatusCode::NOT_FOUND, &why);
    };
    let Some(path) = found.path(&normalize_arch(&file)) else {
        let why = format!("release {} has no such file; /boot/ lists them", found.name);
        return error_response(StatusCode::NOT_FOUND, &why);
    };
    download.mark_started();
    serve_file(server, &path, request).await
}

/// Responds with the file at `path`, or with the requested range of it.
async fn serve_file(server: &Server, path: &std::path::Path, request: Request) -> Response {
    // The error type is `Infallible`: failures are reported as HTTP statuses.
    match ServeFile::new(path).with_buf_chunk_size(CHUNK_BYTES).oneshot(request).await {
        Ok(answer) => answer.into_response().map(|body| limited(body, server.bandwidth.clone())),
        Err(never) => match never {},
    }
}

/// Applies the bandwidth limit to `body`.
fn limited(body: Body, bandwidth: Bandwidth) -> Body {
    Body::from_stream(futures_util::StreamExt::then(body.into_data_stream(), move |chunk| {
        let (bandwidth, bytes) = (bandwidth.clone(), chunk.as_ref().map_or(0, |it| it.len()));
        async move {
            bandwidth.acquire(Traffic::Boot, bytes).await;
            chunk
        }
    }))
}

/// Maps a boot loader's architecture name to Linux's. `i386` is treated as x86-64, because iPXE and
/// GRUB report it on every BIOS machine and no Kubernetes node is 32-bit.
fn normalize_arch(file: &str) -> String {
    let names = [("i386", "x86_64"), ("amd64", "x86_64"), ("x64", "x86_64"), ("arm64", "aarch64"), ("aa64", "aarch64")];
    names.iter().fold(file.to_owned(), |file, (other, own)| file.replace(other, own))
}

#[cfg(test)]
mod tests;
