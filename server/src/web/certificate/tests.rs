//! Tests of loading and reloading the web certificate.

use std::{path::PathBuf, sync::Arc};

use muster_secrets::pki::{FleetPki, LeafParams, certificates_to_pem, key_to_pem};
use muster_trust::{Role, https_config};
use rustls::{ClientConfig, RootCertStore};
use rustls_pki_types::ServerName;
use tempfile::TempDir;
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::{TlsAcceptor, TlsConnector};

use super::WebCertificate;
use crate::clock::now_ms;

/// A CA and the files of a certificate that it issued.
struct Files {
    directory: TempDir,
    roots: RootCertStore,
}

impl Files {
    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// Writes a new certificate and key, issued by a new CA.
    fn renew(&mut self) {
        let pki = FleetPki::generate("web", now_ms()).unwrap().pki;
        let identity = pki.issue(&LeafParams::server("1", vec!["boot.prod".into()]), now_ms()).unwrap();
        let chain = [identity.certified.chain[0].clone(), pki.ca(Role::Server).certificate().clone()];
        std::fs::write(self.path("crt"), certificates_to_pem(&chain)).unwrap();
        std::fs::write(self.path("key"), key_to_pem(&identity.key).as_bytes()).unwrap();
        self.roots = RootCertStore::empty();
        self.roots.add(pki.root().clone()).unwrap();
    }
}

/// Returns whether a client that trusts only `roots` accepts the served certificate.
async fn is_trusted(certificate: &Arc<WebCertificate>, roots: &RootCertStore) -> bool {
    let acceptor = TlsAcceptor::from(Arc::new(https_config(certificate.clone()).unwrap()));
    let socket = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = socket.local_addr().unwrap();
    let serving = async { acceptor.accept(socket.accept().await.unwrap().0).await };
    let config = ClientConfig::builder_with_provider(muster_trust::provider());
    let config = config.with_safe_default_protocol_versions().unwrap().with_root_certificates(roots.clone());
    let connector = TlsConnector::from(Arc::new(config.with_no_client_auth()));
    let name = ServerName::try_from("boot.prod").unwrap();
    let calling = async { connector.connect(name, TcpStream::connect(address).await.unwrap()).await };
    let (served, called) = tokio::join!(serving, calling);
    served.is_ok() && called.is_ok()
}

#[tokio::test]
async fn renewed_certificate_is_loaded_only_if_the_private_key_matches_it() {
    let mut files = Files { directory: tempfile::tempdir().unwrap(), roots: RootCertStore::empty() };
    let read = |files: &Files| WebCertificate::read("discovery", (files.path("crt"), files.path("key")));
    let missing = format!("{:#}", read(&files).unwrap_err());
    assert!(missing.contains("failed to read"), "{missing}");
    files.renew();
    let first = files.roots.clone();
    let certificate = Arc::new(read(&files).unwrap());
    assert!(is_trusted(&certificate, &first).await);
    assert!(!certificate.reload().unwrap(), "nothing has changed");

    let old_key = std::fs::read(files.path("key")).unwrap();
    files.renew();
    let new_key = std::fs::read(files.path("key")).unwrap();
    std::fs::write(files.path("key"), old_key).unwrap();
    let half = format!("{:#}", certificate.reload().unwrap_err());
    assert!(half.contains("does not match the certificate"), "{half}");
    assert!(is_trusted(&certificate, &first).await && !is_trusted(&certificate, &files.roots).await);
    std::fs::write(files.path("key"), new_key).unwrap();
    assert!(certificate.reload().unwrap());
    assert!(is_trusted(&certificate, &files.roots).await && !is_trusted(&certificate, &first).await);

    std::fs::write(files.path("crt"), "no certificate").unwrap();
    assert!(format!("{:#}", certificate.reload().unwrap_err()).contains("contains no PEM certificate"));
}
