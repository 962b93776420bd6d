//! Prevents `kubeadm init` from running for a cluster that already exists.
//!
//! A Muster server that was restored from a backup may not know that a cluster was initialised. A
//! second init would create a second etcd cluster. The agent therefore refuses to run it if the
//! control-plane endpoint already serves a certificate from the cluster's CA.

use std::sync::Arc;
use std::time::Duration;

use muster_model::Cause;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, ClientConfig, DigitallySignedStruct, RootCertStore, SignatureScheme};
use rustls_pki_types::pem::PemObject as _;
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};
use serde::Deserialize;
use tokio_rustls::TlsConnector;

use crate::instruction::{JobKind, Mode};
use crate::jobs::Job;
use crate::jobs::kubeadm::hints;
use crate::report::Failure;

const CA_FILE: &str = "/etc/kubernetes/pki/ca.crt";

/// The timeout for name lookup, connect and handshake. It allows two retransmissions of the SYN.
const TIMEOUT: Duration = Duration::from_secs(4);

/// Returns a failure if `job` would initialise a cluster that already exists. An unreachable
/// control-plane endpoint is not a failure, because that is normal for a new cluster.
///
/// Call this after resetting the machine, if a reset is needed, and before writing the job's files.
pub(crate) async fn refusal(job: &Job) -> Option<Failure> {
    // A resumed init would find this machine's own API server.
    if job.kind != JobKind::Init || job.mode == Mode::Remainder {
        return None;
    }
    let file = |path: &str| job.payload.files.iter().find(|file| file.path == path).map(|file| file.content.as_slice());
    let endpoint = endpoint_of(file(job.payload.config_path.as_ref()?)?)?;
    serves_ca(&endpoint, file(CA_FILE)?).await.then(|| {
        let message =
            format!("{endpoint} already serves a certificate from this cluster's CA, so kubeadm init was not run");
        Failure::untouched(Cause::ClusterExists, hints::append_hint(Cause::ClusterExists, &message, 0))
    })
}

/// Reads `controlPlaneEndpoint` (`HOST:PORT`) from a kubeadm configuration.
fn endpoint_of(yaml: &[u8]) -> Option<String> {
    #[derive(Deserialize)]
    struct Document {
        #[serde(default, rename = "controlPlaneEndpoint")]
        endpoint: Option<String>,
    }
    let documents: Vec<Option<Document>> = serde_saphyr::from_multiple(&String::from_utf8_lossy(yaml)).ok()?;
    documents.into_iter().flatten().find_map(|document| document.endpoint)
}

/// Checks whether `endpoint` completes a TLS handshake with a certificate from a CA in `ca_pem`.
async fn serves_ca(endpoint: &str, ca_pem: &[u8]) -> bool {
    let handshake = async {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(CertificateDer::pem_slice_iter(ca_pem).flatten());
        let provider = muster_trust::provider();
        let verifier = Arc::new(IssuerVerifier { roots, algorithms: provider.signature_verification_algorithms });
        let builder = ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions().ok()?;
        let config = builder.dangerous().with_custom_certificate_verifier(verifier).with_no_client_auth();
        // A load balancer may route by SNI.
        let name = ServerName::try_from(endpoint.rsplit_once(':')?.0.trim_matches(['[', ']']).to_owned()).ok()?;
        muster_dial::tls(endpoint, name, &TlsConnector::from(Arc::new(config)), TIMEOUT).await.ok()
    };
    Box::pin(handshake).await.is_some()
}

/// A TLS verifier that checks only who issued the server's certificate, ignoring its expiry and
/// host names. It is used only to detect an existing cluster; no data is sent over the connection.
#[derive(Debug)]
struct IssuerVerifier {
    roots: RootCertStore,
    algorithms: WebPkiSupportedAlgorithms,
}

impl ServerCertVerifier for IssuerVerifier {
    fn verify_server_cert(
        &self,
        leaf: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let (_, parsed) = x509_parser::parse_x509_certificate(leaf).map_err(|_| CertificateError::BadEncoding)?;
        let issued_s = u64::try_from(parsed.validity().not_before.timestamp()).unwrap_or_default();
        let (leaf, issued) =
            (ParsedCertificate::try_from(leaf)?, UnixTime::since_unix_epoch(Duration::from_secs(issued_s)));
        verify_server_cert_signed_by_trust_anchor(&leaf, &self.roots, intermediates, issued, self.algorithms.all)?;
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        leaf: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls12_signature(message, leaf, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        leaf: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature(message, leaf, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
