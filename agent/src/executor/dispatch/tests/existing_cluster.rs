//! `kubeadm init` against an endpoint that is a real TLS server.

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair, date_time_ymd};
use rustls_pki_types::PrivatePkcs8KeyDer;
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;

use super::*;

fn new_ca() -> CertifiedIssuer<'static, KeyPair> {
    let mut params = CertificateParams::default();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    CertifiedIssuer::self_signed(params, KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap()).unwrap()
}

/// Serves an expired certificate for another name from this CA, and returns the address.
async fn serve(ca: &CertifiedIssuer<'static, KeyPair>) -> String {
    let (key, mut params) = (
        KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap(),
        CertificateParams::new(["kubernetes".to_owned()]).unwrap(),
    );
    params.not_after = date_time_ymd(2001, 1, 1);
    let chain = vec![params.signed_by(&key, ca).unwrap().der().clone()];
    let builder = rustls::ServerConfig::builder_with_provider(muster_trust::provider());
    let builder = builder.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
    let config = builder.with_single_cert(chain, PrivatePkcs8KeyDer::from(key.serialize_der()).into()).unwrap();
    let (acceptor, listener) = (TlsAcceptor::from(Arc::new(config)), TcpListener::bind("127.0.0.1:0").await.unwrap());
    let address = listener.local_addr().unwrap().to_string();
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            drop(acceptor.accept(stream).await);
        }
    });
    address
}

/// Runs an init job and returns its result and the host.
async fn init(endpoint: &str, ca: &CertifiedIssuer<'static, KeyPair>, mode: Mode) -> (JobResult, Arc<FakeHost>) {
    let mut payload = mk_payload();
    let config =
        format!("kind: InitConfiguration\n---\nkind: ClusterConfiguration\ncontrolPlaneEndpoint: {endpoint}\n");
    payload.files[0].content = Zeroizing::new(config.into_bytes());
    payload.files[1].path = "/etc/kubernetes/pki/ca.crt".to_owned();
    payload.files[1].content = Zeroizing::new(ca.pem().into_bytes());
    let host = Arc::new(FakeHost::default());
    (execute(&host, mk_job(JobKind::Init, mode, payload)).await.0, host)
}

#[tokio::test]
async fn init_is_refused_only_if_the_endpoint_already_serves_a_certificate_from_the_cluster_ca() {
    let (ca, other) = (new_ca(), new_ca());
    let endpoint = serve(&ca).await;
    let (outcome, host) = init(&endpoint, &ca, Mode::Fresh).await;
    assert!(matches!(&outcome, JobResult::Failed(it) if it.cause == Cause::ClusterExists && it.clean), "{outcome:?}");
    assert!(host.calls().is_empty() && host.files.lock().unwrap().is_empty(), "{:?}", host.calls());

    for (endpoint, ca, mode) in
        [(endpoint.as_str(), &ca, Mode::Remainder), (&endpoint, &other, Mode::Fresh), ("127.0.0.1:1", &ca, Mode::Fresh)]
    {
        let (outcome, host) = init(endpoint, ca, mode).await;
        assert!(matches!(outcome, JobResult::Succeeded(_)), "{endpoint} {mode:?}: {outcome:?}");
        assert!(host.calls().iter().any(|call| call.starts_with("kubeadm init")), "{:?}", host.calls());
    }
}
