//! Sends one HTTPS request to a BMC. A BMC is trusted only for its own machine: it can neither send a
//! request elsewhere nor return a large response.

use std::{
    io,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
    time::{Duration, Instant},
};

use http::{HeaderValue, Request, StatusCode, header};
use http_body_util::{BodyExt as _, Limited};
use hyper_util::rt::TokioIo;
use ipnet::IpNet;
use muster_dial::Fault;
use muster_state::Digest;
use rustls::{
    AlertDescription as Alert, CertificateError, ClientConfig, DigitallySignedStruct, SignatureScheme,
    client::{
        Resumption,
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    },
    crypto::{WebPkiSupportedAlgorithms, verify_tls13_signature_with_raw_key},
};
use rustls_pki_types::{CertificateDer, ServerName, SubjectPublicKeyInfoDer, UnixTime};
use serde_json::Value;
use sha2::{Digest as _, Sha256};
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    net::TcpStream,
    time::timeout,
};
use tokio_rustls::client::TlsStream;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// BMCs take up to 20 s for some requests.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(25);
/// The maximum size of a response, in bytes. A `ComputerSystem` has about 10 KiB.
const RESPONSE_BYTES_MAX: usize = 1 << 20;

/// Why a BMC has not done what was asked.
#[derive(Debug, thiserror::Error)]
pub(super) enum BmcError {
    /// The BMC may respond later. The machine's power state is unknown.
    #[error("{0}")]
    Transient(String),
    /// A user must act. Repeating the request could lock the BMC's account.
    #[error("{0}")]
    Permanent(String),
}

/// Accepts any certificate whose key the peer holds. [`Connection::pinned`] compares it before anything is
/// sent. BMCs have self-signed certificates, and often a wrong name and clock.
#[derive(Debug)]
struct KeyHolder(WebPkiSupportedAlgorithms);

/// Returns the key of a certificate. Unlike rustls, this also reads X.509 version 1, which some BMCs generate.
fn public_key(certificate: &[u8]) -> Result<SubjectPublicKeyInfoDer<'_>, rustls::Error> {
    let (_, parsed) = x509_parser::parse_x509_certificate(certificate).map_err(|_| CertificateError::BadEncoding)?;
    Ok(parsed.tbs_certificate.subject_pki.raw.into())
}

impl ServerCertVerifier for KeyHolder {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let key = public_key(certificate)?;
        let key = webpki::RawPublicKeyEntity::try_from(&key).map_err(|_| CertificateError::BadEncoding)?;
        // A scheme of TLS 1.2 does not name the curve, and so can have several algorithms.
        let of_scheme = self.0.mapping.iter().filter(|(scheme, _)| *scheme == signature.scheme);
        let mut algorithms = of_scheme.flat_map(|(_, algorithms)| *algorithms);
        if algorithms.any(|algorithm| key.verify_signature(*algorithm, message, signature.signature()).is_ok()) {
            Ok(HandshakeSignatureValid::assertion())
        } else {
            Err(CertificateError::BadSignature.into())
        }
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature_with_raw_key(message, &public_key(certificate)?, signature, &self.0)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.supported_schemes()
    }
}

/// The time after which a request must not leave this server.
#[derive(Clone, Copy)]
pub(super) struct SendBy {
    monotonic: Instant,
    wall_ms: u64,
}

impl SendBy {
    /// Uses both clocks, because the monotonic one stops while a virtual machine is suspended.
    pub(super) fn after(window: Duration) -> Self {
        let window_ms = u64::try_from(window.as_millis()).unwrap_or(0);
        Self { monotonic: Instant::now() + window, wall_ms: crate::clock::now_ms().saturating_add(window_ms) }
    }

    pub(super) fn has_passed(self) -> bool {
        Instant::now() >= self.monotonic || crate::clock::now_ms() >= self.wall_ms
    }
}

/// A connection to a BMC that has presented its pinned certificate.
pub(super) struct Connection {
    stream: TlsStream<TcpStream>,
    send_by: Option<SendBy>,
}

/// A BMC's response. The body is null if it is not JSON.
pub(super) struct Response {
    pub(super) status: StatusCode,
    pub(super) etag: Option<HeaderValue>,
    pub(super) location: Option<HeaderValue>,
    pub(super) body: Value,
}

fn unreachable(address: &str, why: impl std::fmt::Display) -> BmcError {
    BmcError::Transient(format!("the BMC {address} does not respond, so the power state is unknown: {why}"))
}

/// Explains a failed connection. Unlike with other peers, an outdated TLS is likelier than another service.
fn not_connected(address: &str, error: &muster_dial::Error) -> BmcError {
    const SUITES: &str = "enable TLS 1.3, or TLS 1.2 with ECDHE and AES-GCM such as ECDHE-RSA-AES256-GCM-SHA384, in \
                          its settings, or update its firmware";
    let cause = match error.faults.first() {
        Some((_, Fault::OtherTls(cause))) => Some(cause),
        Some((_, Fault::Tls(cause))) => cause.get_ref().and_then(|inner| inner.downcast_ref()),
        Some((_, Fault::HungUp)) => {
            return unreachable(
                address,
                format!("it closes the connection in the TLS handshake. If that lasts, {SUITES}"),
            );
        }
        _ => None,
    };
    let (problem, fix) = match cause {
        Some(
            rustls::Error::PeerIncompatible(_)
            | rustls::Error::AlertReceived(
                Alert::HandshakeFailure | Alert::InsufficientSecurity | Alert::ProtocolVersion,
            ),
        ) => ("has no cipher suite or TLS version in common with Muster", SUITES),
        Some(rustls::Error::InvalidCertificate(_)) => (
            "has a certificate whose key Muster cannot verify",
            "give it one with an ECDSA key, or an RSA key of at least 2048 bits",
        ),
        _ => return unreachable(address, error),
    };
    BmcError::Transient(format!("the BMC {address} {problem}, so the power state is unknown: {fix}"))
}

/// Connects to `HOST:PORT` within `networks`, and returns the stream and the fingerprint of its certificate.
async fn connect(address: &str, networks: &[IpNet]) -> Result<(TlsStream<TcpStream>, Digest), BmcError> {
    let resolved = muster_dial::resolve(address, CONNECT_TIMEOUT).await.map_err(|why| unreachable(address, why))?;
    let allowed = resolved.iter().find(|it| networks.iter().any(|network| network.contains(&it.ip().to_canonical())));
    let target = allowed.ok_or_else(|| {
        BmcError::Permanent(format!(
            "the BMC {address} is outside the allowed networks: add its network to bmc.networks in the settings of \
             every server, and restart them"
        ))
    })?;
    let provider = muster_trust::provider();
    let verifier = Arc::new(KeyHolder(provider.signature_verification_algorithms));
    let builder = ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
    let builder = builder.map_err(|error| unreachable(address, error))?.dangerous();
    let mut config = builder.with_custom_certificate_verifier(verifier).with_no_client_auth();
    config.resumption = Resumption::disabled();
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    let name = ServerName::try_from(host.to_owned()).unwrap_or_else(|_| target.ip().into());
    let stream = muster_dial::tls(&target.to_string(), name, &Arc::new(config).into(), CONNECT_TIMEOUT).await;
    let stream = stream.map_err(|error| not_connected(address, &error))?;
    let certificate = stream.get_ref().1.peer_certificates().and_then(<[_]>::first);
    let fingerprint = certificate.map(|der| Digest(Sha256::digest(der).into()));
    Ok((stream, fingerprint.ok_or_else(|| unreachable(address, "it has no certificate"))?))
}

/// Returns the fingerprint of the certificate that `HOST:PORT` presents.
pub(super) async fn certificate(address: &str, networks: &[IpNet]) -> Result<Digest, BmcError> {
    Ok(connect(address, networks).await?.1)
}

impl Connection {
    pub(super) async fn pinned(address: &str, networks: &[IpNet], pin: Digest) -> Result<Self, BmcError> {
        match connect(address, networks).await? {
            (stream, presented) if presented == pin => Ok(Self { stream, send_by: None }),
            (_, presented) => Err(BmcError::Permanent(format!(
                "wrong certificate: the BMC {address} presents {presented} instead of {pin}. If it has a new \
                 certificate, verify that, and run `muster node bmc bind` again"
            ))),
        }
    }

    /// Sends `request`, but no byte of it after `send_by`.
    pub(super) async fn send(
        mut self,
        request: Request<String>,
        send_by: Option<SendBy>,
    ) -> Result<Response, BmcError> {
        let address =
            request.headers().get(header::HOST).and_then(|it| it.to_str().ok()).unwrap_or_default().to_owned();
        self.send_by = send_by;
        let exchange = async {
            let mut builder = hyper::client::conn::http1::Builder::new();
            // Some BMCs compare header names with their usual spelling.
            let (mut sender, connection) = builder.title_case_headers(true).handshake(TokioIo::new(self)).await?;
            // A connection that outlived this future could still send the request.
            let _connection = tokio_util::task::AbortOnDropHandle::new(tokio::spawn(connection));
            let (head, body) = sender.send_request(request).await?.into_parts();
            let body = Limited::new(body, RESPONSE_BYTES_MAX).collect().await?.to_bytes();
            let (etag, body) = (head.headers.get(header::ETAG).cloned(), serde_json::from_slice(&body));
            let location = head.headers.get(header::LOCATION).cloned();
            Ok::<_, tower::BoxError>(Response { status: head.status, etag, location, body: body.unwrap_or_default() })
        };
        let response = timeout(RESPONSE_TIMEOUT, exchange).await.map_err(|_| unreachable(&address, "timed out"))?;
        response.map_err(|error| unreachable(&address, error))
    }
}

impl AsyncRead for Connection {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        match Pin::new(&mut self.stream).poll_read(cx, buf) {
            // Embedded web servers end a response without TLS's close_notify. Truncated JSON does not parse.
            Poll::Ready(Err(error)) if error.kind() == io::ErrorKind::UnexpectedEof => Poll::Ready(Ok(())),
            other => other,
        }
    }
}

impl AsyncWrite for Connection {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        // This is the last check before the system call, so a process that was frozen sends nothing.
        if self.send_by.is_some_and(SendBy::has_passed) {
            return Poll::Ready(Err(io::ErrorKind::TimedOut.into()));
        }
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
