//! Reads the running configuration of the local kubelet.

use std::net::SocketAddr;
use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::{CertificateError, DigitallySignedStruct, SignatureScheme};
use rustls_pki_types::{CertificateDer, ServerName, UnixTime, pem::PemObject as _};

use super::kubeconfig::CurrentContext;
use super::{KUBELET, Request, Response, https};
use crate::host::Host;
use crate::host::content::read_text;

/// Where the local kubelet serves its API.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KubeletListener {
    /// An address of this machine.
    pub address: SocketAddr,
    /// The paths of the certificates that it may serve.
    pub certificates: Vec<String>,
}

/// Accepts only the certificates on this machine's disk. The kubelet's own is self-signed, and is never renewed.
#[derive(Debug)]
struct KnownCertificates {
    leaves: Vec<CertificateDer<'static>>,
    algorithms: WebPkiSupportedAlgorithms,
}

/// Requests `/configz` with the kubelet's own client certificate.
pub(crate) async fn kubelet_configuration(host: &dyn Host, listener: &KubeletListener) -> Result<Response, String> {
    let leaf = |path: &String| CertificateDer::from_pem_slice(read_text(host, path).as_bytes()).ok();
    let verifier = KnownCertificates {
        leaves: listener.certificates.iter().filter_map(leaf).collect(),
        algorithms: muster_trust::provider().signature_verification_algorithms,
    };
    let mut tls = CurrentContext::read(host, KUBELET)?.tls_config()?;
    tls.dangerous().set_certificate_verifier(Arc::new(verifier));
    let (address, name) = (listener.address.to_string(), ServerName::from(listener.address.ip()));
    Box::pin(https::send_to(&address, name, tls, &Request::get("/configz"))).await
}

impl ServerCertVerifier for KnownCertificates {
    fn verify_server_cert(
        &self,
        leaf: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let is_known = self.leaves.iter().any(|known| known == leaf);
        is_known.then(ServerCertVerified::assertion).ok_or_else(|| CertificateError::UnknownIssuer.into())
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
