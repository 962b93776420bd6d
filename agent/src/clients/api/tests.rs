//! Tests of the API client against a server on loopback. Like the kubelet of Kubernetes 1.36, it has no HTTP/2.

use std::convert::Infallible;
use std::sync::Arc;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use http_body_util::{BodyExt as _, Full};
use hyper::body::{Bytes, Incoming};
use hyper_util::rt::TokioIo;
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair};
use rustls::server::WebPkiClientVerifier;
use rustls::{RootCertStore, ServerConfig};
use tokio::net::TcpListener;

use super::*;
use crate::host::{Host as _, RealHost};
use crate::jobs::join::readiness::has_changed;

type Ca = CertifiedIssuer<'static, KeyPair>;

fn new_ca() -> Ca {
    let mut params = CertificateParams::default();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    Ca::self_signed(params, KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap()).unwrap()
}

async fn respond(request: hyper::Request<Incoming>) -> Result<hyper::Response<Full<Bytes>>, Infallible> {
    let (head, body) = request.into_parts();
    let body = body.collect().await.unwrap().to_bytes();
    if let Some(query) = head.uri.query().filter(|query| query.starts_with("watch=1&fieldSelector=metadata.name%3Dn1&"))
    {
        let first = if query.contains("resourceVersion=7&") { "MODIFIED" } else { "ERROR" };
        let events = format!("{}\n{}\n", json!({ "type": first }), json!({ "type": "ERROR" }));
        return Ok(hyper::Response::new(events.into()));
    }
    let is_merge_patch = head.headers.get("content-type").is_some_and(|it| it == "application/merge-patch+json");
    let (status, body) = match head.uri.path().trim_start_matches("/api/v1/nodes/") {
        // Go's server refuses such a request.
        _ if !head.headers.contains_key("host") => (400, json!("missing required Host header")),
        "n1" if head.method == Method::PATCH && is_merge_patch => (200, serde_json::from_slice(&body).unwrap()),
        "n1" => {
            let ready = json!({ "type": "Ready", "status": "False", "reason": "KubeletNotReady", "message": "cni" });
            let status = json!({
                "nodeInfo": { "kubeletVersion": "v1.36.2" },
                "conditions": [{ "type": "MemoryPressure", "status": "True" }, ready],
            });
            (200, json!({ "metadata": { "uid": "u-1" }, "status": status }))
        }
        "new" => (200, json!({ "metadata": {} })),
        "gone" => (404, json!({ "kind": "Status", "reason": "NotFound" })),
        "other" => (403, json!({ "kind": "Status", "message": "not your Node" })),
        "huge" => (200, json!({ "a": "a".repeat(https::RESPONSE_BYTES_MAX) })),
        "/readyz" => (200, json!("ok")),
        _ => (404, json!("page not found")),
    };
    Ok(hyper::Response::builder().status(status).body(body.to_string().into()).unwrap())
}

/// Starts a server that requires a client certificate of `ca`, and returns its port.
async fn serve(ca: &Ca) -> u16 {
    let mut roots = RootCertStore::empty();
    roots.add(ca.der().clone()).unwrap();
    let verifier = WebPkiClientVerifier::builder_with_provider(roots.into(), muster_trust::provider()).build().unwrap();
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
    let certificate = CertificateParams::new(["127.0.0.1".to_owned()]).unwrap().signed_by(&key, ca).unwrap();
    let builder = ServerConfig::builder_with_provider(muster_trust::provider()).with_safe_default_protocol_versions();
    let builder = builder.unwrap().with_client_cert_verifier(verifier);
    let config = builder.with_single_cert(vec![certificate.into()], key.serialize_der().try_into().unwrap()).unwrap();
    let acceptor = tokio_rustls::TlsAcceptor::from(Arc::new(config));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let Ok(stream) = acceptor.accept(stream).await else { continue };
            let server = hyper::server::conn::http1::Builder::new();
            tokio::spawn(server.serve_connection(TokioIo::new(stream), hyper::service::service_fn(respond)));
        }
    });
    port
}

fn write_kubeconfig(host: &RealHost, path: &str, port: u16, ca: &Ca, user: &Value) {
    let cluster = json!({ "server": format!("https://127.0.0.1:{port}"), "certificate-authority-data": STANDARD.encode(ca.pem()) });
    let config = json!({
        "current-context": "b",
        "contexts": [{ "name": "a", "context": {} }, { "name": "b", "context": { "cluster": "c", "user": "u" } }],
        "clusters": [{ "name": "unused", "cluster": {} }, { "name": "c", "cluster": cluster }],
        "users": [{ "name": "u", "user": user }],
    });
    host.write_atomic(path, 0o600, serde_saphyr::to_string(&config).unwrap().as_bytes()).unwrap();
}

#[tokio::test]
async fn agent_reads_and_annotates_its_own_node_with_the_kubelet_credentials() {
    const PEM: &str = "/var/lib/kubelet/pki/kubelet-client-current.pem";
    let (root, ca, key) =
        (tempfile::tempdir().unwrap(), new_ca(), KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap());
    let (host, port) = (RealHost::new(root.path().to_owned(), "", String::new()), serve(&ca).await);
    let certificate = CertificateParams::default().signed_by(&key, &ca).unwrap();
    host.write_atomic(PEM, 0o600, (certificate.pem() + &key.serialize_pem()).as_bytes()).unwrap();
    let user = json!({ "client-certificate": PEM, "client-key": format!("../..{PEM}") });
    write_kubeconfig(&host, KUBELET, port, &ca, &user);

    let node = observe_node(&host, "n1").await.unwrap();
    assert!(node.found && !node.ready);
    assert_eq!(
        [node.reason, node.message, node.kubelet_version, node.uid],
        ["KubeletNotReady", "cni", "v1.36.2", "u-1"]
    );
    assert!(observe_node(&host, "new").await.unwrap().found);
    let patched = call(&host, KUBELET, &Request::annotate_node("n1", "a/b", "c")).await.unwrap().unwrap();
    assert_eq!(patched["metadata"]["annotations"]["a/b"], "c");

    assert!(has_changed(&host, Some(Request::watch_node("n1", "7"))).await);
    assert!(!has_changed(&host, Some(Request::watch_node("n1", "1"))).await, "the watch has expired");

    assert_eq!(node_exists(&host, "gone").await, Tristate::No);
    assert_eq!(node_exists(&host, "without-status").await, Tristate::Unknown);
    let forbidden = observe_node(&host, "other").await.unwrap_err();
    assert!(forbidden.cause == Cause::Forbidden && forbidden.message.contains("not your Node"), "{forbidden:?}");
    assert!(observe_node(&host, "huge").await.unwrap_err().message.contains("length limit"));

    write_kubeconfig(&host, KUBELET, port, &new_ca(), &user);
    assert_eq!(node_exists(&host, "n1").await, Tristate::Unknown, "the server has another CA");
}

#[tokio::test]
async fn credentials_embedded_in_a_kubeconfig_work_and_are_not_leaked_in_errors() {
    let (root, ca, key) =
        (tempfile::tempdir().unwrap(), new_ca(), KeyPair::generate_for(&rcgen::PKCS_RSA_SHA256).unwrap());
    let (host, port) = (RealHost::new(root.path().to_owned(), "", String::new()), serve(&ca).await);
    let certificate = STANDARD.encode(CertificateParams::default().signed_by(&key, &ca).unwrap().pem());
    let user = |key: String| json!({ "client-certificate-data": certificate, "client-key-data": key });
    write_kubeconfig(&host, CONTROLLER_MANAGER, port, &ca, &user(STANDARD.encode(key.serialize_pem())));
    assert!(own_api_ready(&host).await);

    write_kubeconfig(&host, ADMIN, port, &ca, &user("hunter2!".to_owned()));
    host.write_atomic(KUBELET, 0o600, b"client-key-data: [hunter2").unwrap();
    for kubeconfig in [ADMIN, KUBELET] {
        let failure = call(&host, kubeconfig, &Request::get_node("n1")).await.unwrap_err();
        assert!(failure.message.contains(kubeconfig) && !failure.message.contains("hunter2"), "{failure:?}");
    }
}
