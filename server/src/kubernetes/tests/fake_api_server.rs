//! A fake API server with the features that Muster uses: TLS with client certificates, groups,
//! resourceVersions, lists, watches with bookmarks and compaction, conflicts, CSR approval, and
//! admission control for Secrets.

use std::{
    collections::BTreeMap,
    convert::Infallible,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use axum::{
    Router,
    body::{Body, Bytes},
    extract::{Extension, State},
    http::{HeaderMap, Method, StatusCode, Uri},
    response::{IntoResponse, Response},
};
use hyper_util::{
    rt::{TokioExecutor, TokioIo},
    server::conn::auto::Builder,
    service::TowerToHyperService,
};
use muster_kubeadm::{controller_rbac::GROUP, discovery::CLUSTER_INFO_BINDING};
use muster_secrets::pki::{ClusterPki, PkiFile, file};
use rcgen::{DnType, ExtendedKeyUsagePurpose, Issuer, KeyPair, SanType};
use rustls::{RootCertStore, ServerConfig, server::WebPkiClientVerifier};
use rustls_pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer, pem::PemObject as _};
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::sync::{mpsc, watch};
use tokio_rustls::TlsAcceptor;
use tokio_stream::wrappers::ReceiverStream;
use x509_parser::prelude::{FromDer as _, X509Certificate};

use super::secrets::{self, CLUSTER_INFO, Signer};
use super::{kubeconfig_handlers, resources};

const BOOKMARK_EVERY: Duration = Duration::from_millis(100);

/// A fault that the fake API server injects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fault {
    /// No fault.
    None,
    /// Every request fails with this HTTP status.
    Status(u16),
    /// Every request hangs without a response.
    Silent,
    /// Every watch ends immediately, without an error.
    WatchesEnd,
    /// Every watch fails with 410 Gone.
    WatchesExpire,
    /// The next CSR approval fails with a conflict.
    ConflictOnce,
    /// A Node patch is applied, but the response is an error.
    PatchAnswerLost,
    /// etcd has no quorum: only watches work, from the cache.
    EtcdDown,
}

#[derive(Default)]
struct Objects {
    version: u64,
    /// The stored objects, by collection path and then by name.
    all: BTreeMap<String, BTreeMap<String, Value>>,
    /// The watch history, as `(resourceVersion, collection, event type, object)`.
    log: Vec<(u64, String, &'static str, Value)>,
    /// The resourceVersion up to which the watch history has been compacted.
    compacted_version: u64,
    calls: Vec<String>,
    node_lists: usize,
    signer: Signer,
    /// The number of anonymous `cluster-info` requests since the public binding was deleted.
    anonymous_requests_since_close: u32,
}

/// A fake API server on a local port.
#[derive(Clone)]
pub(super) struct FakeApiServer {
    objects: Arc<Mutex<Objects>>,
    fault: watch::Sender<Fault>,
    changed: watch::Sender<u64>,
    pub(super) port: u16,
}

pub(super) const NODES: &str = "/api/v1/nodes";
pub(super) const REQUESTS: &str = "/apis/certificates.k8s.io/v1/certificatesigningrequests";
pub(super) const SECRETS: &str = "/api/v1/namespaces/kube-system/secrets";
pub(super) const CLUSTER_BINDINGS: &str = "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings";
pub(super) const BINDINGS: &str = "/apis/rbac.authorization.k8s.io/v1/namespaces/kube-system/rolebindings";
pub(super) const PUBLIC_BINDINGS: &str = "/apis/rbac.authorization.k8s.io/v1/namespaces/kube-public/rolebindings";

impl FakeApiServer {
    /// Starts a server that uses a certificate from `pki` and accepts client certificates from the
    /// same CA.
    pub(super) async fn start(pki: &ClusterPki) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let fake_api = Self {
            objects: Arc::default(),
            fault: watch::Sender::new(Fault::None),
            changed: watch::Sender::new(0),
            port,
        };
        fake_api.put(PUBLIC_BINDINGS, json!({ "metadata": { "name": CLUSTER_INFO_BINDING } }));
        let mut tls = tls(pki);
        tls.alpn_protocols = vec![muster_trust::ALPN_H2.to_vec(), b"http/1.1".to_vec()];
        let acceptor = TlsAcceptor::from(Arc::new(tls));
        let served = fake_api.clone();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let (acceptor, fake_api) = (acceptor.clone(), served.clone());
                tokio::spawn(async move {
                    let Ok(stream) = acceptor.accept(stream).await else { return };
                    let groups = Groups(groups(stream.get_ref().1.peer_certificates()));
                    let router = Router::new().fallback(answer).layer(Extension(groups)).with_state(fake_api);
                    let service = TowerToHyperService::new(router);
                    let _ = Builder::new(TokioExecutor::new()).serve_connection(TokioIo::new(stream), service).await;
                });
            }
        });
        fake_api
    }

    fn objects(&self) -> MutexGuard<'_, Objects> {
        self.objects.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Sets the injected fault, which ends any open watches.
    pub(super) fn fault(&self, fault: Fault) {
        self.fault.send_replace(fault);
        self.changed.send_modify(|_| {});
    }

    /// Sets the behaviour of the bootstrap signer.
    pub(super) fn signer(&self, signer: Signer) {
        self.objects().signer = signer;
    }

    /// Returns the requests so far as `METHOD path`. Dry runs appear as `DRY METHOD path`, and
    /// requests without a client certificate as `METHOD path by anybody`.
    pub(super) fn calls(&self) -> Vec<String> {
        self.objects().calls.clone()
    }

    /// Returns how often all Nodes were listed.
    pub(super) fn node_lists(&self) -> usize {
        self.objects().node_lists
    }

    /// Creates or updates an object, as another client would.
    pub(super) fn put(&self, collection: &str, mut object: Value) {
        let mut objects = self.objects();
        let name = object["metadata"]["name"].as_str().unwrap().to_owned();
        objects.version += 1;
        let version = objects.version;
        object["metadata"]["resourceVersion"] = version.to_string().into();
        if object["metadata"]["uid"].is_null() {
            object["metadata"]["uid"] = format!("uid-{name}-{version}").into();
        }
        let before = objects.all.entry(collection.into()).or_default().insert(name, object.clone());
        let event = if before.is_some() { "MODIFIED" } else { "ADDED" };
        objects.log.push((version, collection.into(), event, object));
        drop(objects);
        self.changed.send_replace(version);
    }

    /// Deletes an object and returns it.
    pub(super) fn remove(&self, collection: &str, name: &str) -> Option<Value> {
        let mut objects = self.objects();
        let mut object = objects.all.get_mut(collection)?.remove(name)?;
        objects.version += 1;
        let version = objects.version;
        object["metadata"]["resourceVersion"] = version.to_string().into();
        objects.log.push((version, collection.into(), "DELETED", object.clone()));
        drop(objects);
        self.changed.send_replace(version);
        Some(object)
    }

    /// Deletes an object without emitting a watch event.
    pub(super) fn remove_without_event(&self, collection: &str, name: &str) {
        self.objects().all.get_mut(collection).unwrap().remove(name).unwrap();
    }

    /// Creates or updates an object without emitting a watch event.
    pub(super) fn put_without_event(&self, collection: &str, object: Value) {
        self.put(collection, object);
        self.objects().log.pop();
    }

    pub(super) fn get(&self, collection: &str, name: &str) -> Option<Value> {
        self.objects().all.get(collection)?.get(name).cloned()
    }

    pub(super) fn names(&self, collection: &str) -> Vec<String> {
        self.objects().all.get(collection).map(|all| all.keys().cloned().collect()).unwrap_or_default()
    }

    /// Compacts the watch history, so that watches from earlier resourceVersions expire.
    pub(super) fn compact(&self) {
        let mut objects = self.objects();
        objects.compacted_version = objects.version;
        objects.log.clear();
    }
}

#[derive(Clone)]
struct Groups(Option<Vec<String>>);

fn groups(certificates: Option<&[CertificateDer<'static>]>) -> Option<Vec<String>> {
    let (_, leaf) = X509Certificate::from_der(certificates?.first()?).ok()?;
    Some(leaf.subject().iter_organization().filter_map(|name| name.as_str().ok()).map(str::to_owned).collect())
}

pub(crate) fn tls(pki: &ClusterPki) -> ServerConfig {
    let text = |name| pki.files.get(name).map(PkiFile::expose).unwrap();
    let ca = CertificateDer::from_pem_slice(text(file::CA_CRT).as_bytes()).unwrap();
    let issuer = Issuer::from_ca_cert_der(&ca, KeyPair::from_pem(text(file::CA_KEY)).unwrap()).unwrap();
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
    let mut params =
        rcgen::CertificateParams::new(["k8s.site.example", "kubernetes.default.svc"].map(str::to_owned)).unwrap();
    params.distinguished_name.push(DnType::CommonName, "kube-apiserver");
    params.subject_alt_names.push(SanType::IpAddress([127, 0, 0, 1].into()));
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    let leaf = params.signed_by(&key, &issuer).unwrap();
    let mut roots = RootCertStore::empty();
    roots.add(ca).unwrap();
    let provider = muster_trust::provider();
    let verifier =
        WebPkiClientVerifier::builder_with_provider(Arc::new(roots), provider.clone()).allow_unauthenticated();
    ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_client_cert_verifier(verifier.build().unwrap())
        .with_single_cert(
            vec![leaf.into()],
            PrivateKeyDer::Pkcs8(PrivatePkcs8KeyDer::from(key.serialized_der().to_vec())),
        )
        .unwrap()
}

pub(super) fn json_response(object: &Value) -> Response {
    ([("content-type", "application/json")], object.to_string()).into_response()
}

pub(super) fn status(code: u16, message: &str) -> Response {
    let body = json!({ "kind": "Status", "apiVersion": "v1", "status": "Failure", "message": message, "code": code });
    (StatusCode::from_u16(code).unwrap(), body.to_string()).into_response()
}

/// Returns the response for an injected fault, or `None` if the request is served normally.
async fn fail(fault: Fault, uri: &Uri) -> Option<Response> {
    match fault {
        Fault::Silent => std::future::pending().await,
        Fault::Status(code) => Some(status(code, "a fault was asked for")),
        Fault::EtcdDown if uri.path() == "/readyz" => {
            Some((StatusCode::INTERNAL_SERVER_ERROR, "[+]ping ok\n[-]etcd failed: reason withheld\n").into_response())
        }
        Fault::EtcdDown => {
            let is_watch = uri.query().is_some_and(|query| query.contains("watch=true"));
            (!is_watch).then(|| status(500, "etcdserver: request timed out"))
        }
        Fault::None | Fault::WatchesEnd | Fault::WatchesExpire | Fault::ConflictOnce | Fault::PatchAnswerLost => None,
    }
}

async fn answer(
    State(fake_api): State<FakeApiServer>,
    Extension(Groups(groups)): Extension<Groups>,
    method: Method,
    uri: Uri,
    headers: HeaderMap,
    body: Bytes,
) -> Response {
    let path = uri.path().to_owned();
    let dry = if uri.query().is_some_and(|query| query.contains("dryRun=All")) { "DRY " } else { "" };
    let by = if groups.is_none() { " by anybody" } else { "" };
    fake_api.objects().calls.push(format!("{dry}{method} {path}{by}"));
    let fault = *fake_api.fault.borrow();
    if let Some(failure) = fail(fault, &uri).await {
        return failure;
    }
    if groups.is_none() && (&method, path.as_str()) == (&Method::GET, CLUSTER_INFO) {
        // A real API server notices a deleted binding with some delay.
        let is_bound = fake_api.get(PUBLIC_BINDINGS, CLUSTER_INFO_BINDING).is_some();
        let is_public = is_bound || {
            let mut objects = fake_api.objects();
            objects.anonymous_requests_since_close += 1;
            objects.anonymous_requests_since_close <= 2
        };
        return if is_public { json_response(&json!({ "kind": "ConfigMap" })) } else { status(403, "forbidden") };
    }
    let Some(groups) = groups.or_else(|| kubeconfig_handlers::groups_of_token(&headers)) else {
        return status(401, "Unauthorized");
    };
    if path == "/readyz" {
        return "ok".into_response();
    }
    if path == "/version" {
        return json_response(&version());
    }
    if let Some(answer) = kubeconfig_handlers::answer(&fake_api, &groups, &method, &path, &body) {
        return answer;
    }
    let (query, signer) = (uri.query().unwrap_or_default(), fake_api.objects().signer);
    let is_in = |group: &str| groups.iter().any(|own| own == group);
    if is_in("system:masters") {
        return resources::admin(&fake_api, &method, &path, &body);
    }
    let bindings = if path.contains("/kube-system/") && !path.ends_with("/pods") { BINDINGS } else { CLUSTER_BINDINGS };
    let is_bound = is_in(GROUP) && fake_api.get(bindings, GROUP).is_some();
    if !is_bound && !is_in(kubeconfig_handlers::ADMINS) && !is_in(kubeconfig_handlers::USERS) {
        return status(403, "forbidden");
    }
    if let Some(answer) = resources::answer(&fake_api, &method, &path, query, &body) {
        return answer;
    }
    match (&method, path.as_str()) {
        (&Method::GET, NODES | REQUESTS) if query.contains("watch=true") => watch_from(&fake_api, path, query, fault),
        (&Method::GET, NODES | REQUESTS) => list(&fake_api, &path),
        (&Method::PUT, path) if path.starts_with(REQUESTS) && path.ends_with("/approval") => {
            approve(&fake_api, &body, fault)
        }
        (&Method::GET, CLUSTER_INFO) => secrets::cluster_info(&fake_api, signer),
        (&Method::GET, path) if path.starts_with(NODES) => {
            let found = fake_api.get(NODES, path.rsplit('/').next().unwrap_or_default());
            found.map_or_else(|| status(404, "not found"), |node| json_response(&node))
        }
        (&Method::PATCH, path) if path.starts_with(NODES) => patch_node(&fake_api, path, &body),
        (&Method::DELETE, path) if path.starts_with(PUBLIC_BINDINGS) => {
            match fake_api.remove(PUBLIC_BINDINGS, path.rsplit('/').next().unwrap_or_default()) {
                Some(_) => json_response(&json!({ "kind": "Status", "apiVersion": "v1", "status": "Success" })),
                None => status(404, "not found"),
            }
        }
        (_, path) if path.starts_with(SECRETS) => secrets::answer(&fake_api, &method, path, query, &body),
        _ => status(403, "forbidden"),
    }
}

fn version() -> Value {
    let mut version = json!({ "major": "1", "minor": "36", "gitVersion": "v1.36.2" });
    for field in ["gitCommit", "gitTreeState", "buildDate", "goVersion", "compiler", "platform"] {
        version[field] = "".into();
    }
    version
}

fn list(fake_api: &FakeApiServer, collection: &str) -> Response {
    let mut objects = fake_api.objects();
    objects.node_lists += usize::from(collection == NODES);
    let items: Vec<&Value> = objects.all.get(collection).into_iter().flat_map(BTreeMap::values).collect();
    let metadata = json!({ "resourceVersion": objects.version.to_string() });
    json_response(&json!({ "kind": "List", "apiVersion": "v1", "metadata": metadata, "items": items }))
}

fn watch_from(fake_api: &FakeApiServer, collection: String, query: &str, fault: Fault) -> Response {
    let since = query.split('&').find_map(|pair| pair.strip_prefix("resourceVersion="));
    let since: u64 = since.and_then(|text| text.parse().ok()).unwrap_or_default();
    let too_old = since < fake_api.objects().compacted_version || fault == Fault::WatchesExpire;
    let (lines, body) = mpsc::channel::<Result<String, Infallible>>(64);
    let fake_api = fake_api.clone();
    tokio::spawn(async move {
        if too_old {
            let gone =
                json!({ "kind": "Status", "apiVersion": "v1", "status": "Failure", "message": "too old", "code": 410 });
            let _ = lines.send(Ok(format!("{}\n", json!({ "type": "ERROR", "object": gone })))).await;
            return;
        }
        if fault != Fault::WatchesEnd {
            stream_events(&fake_api, &collection, since, fault, &lines).await;
        }
    });
    Body::from_stream(ReceiverStream::new(body)).into_response()
}

async fn stream_events(
    fake_api: &FakeApiServer,
    collection: &str,
    mut since: u64,
    fault: Fault,
    lines: &mpsc::Sender<Result<String, Infallible>>,
) {
    let mut changed = fake_api.changed.subscribe();
    // `ConflictOnce` clears itself, which must not end the watch.
    while *fake_api.fault.borrow() == fault || fault == Fault::ConflictOnce {
        let (changes, now) = {
            let objects = fake_api.objects();
            // End the watch if undelivered events were compacted. The next watch gets 410 Gone.
            if since < objects.compacted_version {
                return;
            }
            let changes = objects.log.iter().filter(|(version, of, ..)| *version > since && of == collection);
            let changes: Vec<String> =
                changes.map(|(_, _, kind, object)| json!({ "type": kind, "object": object }).to_string()).collect();
            (changes, objects.version)
        };
        since = now;
        let mark = json!({ "kind": "Any", "apiVersion": "v1", "metadata": { "resourceVersion": now.to_string() } });
        let mark = json!({ "type": "BOOKMARK", "object": mark }).to_string();
        for line in changes.into_iter().chain([mark]) {
            if lines.send(Ok(format!("{line}\n"))).await.is_err() {
                return;
            }
        }
        let _ = tokio::time::timeout(BOOKMARK_EVERY, changed.changed()).await;
    }
}

fn approve(fake_api: &FakeApiServer, body: &[u8], fault: Fault) -> Response {
    let sent: Value = serde_json::from_slice(body).unwrap();
    let name = sent["metadata"]["name"].as_str().unwrap_or_default().to_owned();
    let Some(mut object) = fake_api.get(REQUESTS, &name) else { return status(404, "not found") };
    if fault == Fault::ConflictOnce {
        fake_api.fault.send_replace(Fault::None);
        fake_api.put(REQUESTS, object.clone());
    }
    if fake_api.get(REQUESTS, &name).unwrap()["metadata"]["resourceVersion"] != sent["metadata"]["resourceVersion"] {
        return status(409, "the object has been modified");
    }
    // Like the real API server, ignore everything except the conditions.
    object["status"]["conditions"] = sent["status"]["conditions"].clone();
    fake_api.put(REQUESTS, object);
    json_response(&fake_api.get(REQUESTS, &name).unwrap())
}

/// Applies a merge patch to a Node.
fn patch_node(fake_api: &FakeApiServer, path: &str, body: &[u8]) -> Response {
    let sent: Value = serde_json::from_slice(body).unwrap_or_default();
    let Some(mut node) = fake_api.get(NODES, path.rsplit('/').next().unwrap()) else { return status(404, "not found") };
    json_patch::merge(&mut node, &sent);
    fake_api.put(NODES, node.clone());
    if *fake_api.fault.borrow() == Fault::PatchAnswerLost {
        status(500, "a fault was asked for")
    } else {
        json_response(&node)
    }
}
