//! The HTTP client for S3. It is the only client that trusts the host's CA bundle: see
//! `docs/decisions/0040-scheduled-backups-have-signed-receipts.md`.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use futures_util::StreamExt as _;
use http::{HeaderValue, header::HOST};
use http_body_util::{BodyExt as _, BodyStream, Limited, StreamBody};
use hyper::body::Incoming;
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use muster_dial::Egress;
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpRequestBody, HttpResponse, HttpResponseBody,
    HttpService,
};
use rustls::{ClientConfig, RootCertStore};
use rustls_pki_types::{CertificateDer, pem::PemObject as _};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::timeout;

/// The CA bundles of Debian, Red Hat and SUSE. The first that exists is used.
const CA_BUNDLES: [&str; 3] =
    ["/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem"];
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// The timeout for sending a request and receiving the response's headers. It allows a part of
/// 8 MiB to be sent at 0.6 Mbit/s.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(120);
/// How long the server may pause while it sends a response's body.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);
/// The maximum size in bytes of an error response that is searched for its code.
const ERROR_BYTES_MAX: usize = 64 * 1024;

/// Sends each request on a new connection. A backup makes few requests, and most are large.
#[derive(Clone, Debug)]
pub(super) struct Transport(Option<Arc<ClientConfig>>);

impl Transport {
    /// Creates a transport without TLS.
    pub(super) const fn plain() -> Self {
        Self(None)
    }

    /// Creates a transport that trusts the CAs in `ca_file`, or else those in the host's bundle.
    pub(super) fn tls(ca_file: Option<&Path>) -> anyhow::Result<Self> {
        let path = ca_file.or_else(|| CA_BUNDLES.into_iter().map(Path::new).find(|path| path.exists()));
        let path =
            path.context("this host has no CA bundle: install ca-certificates, or name the S3 server's CA file")?;
        let certificates = CertificateDer::pem_file_iter(path).and_then(Iterator::collect::<Result<Vec<_>, _>>);
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(certificates.with_context(|| format!("cannot read {}", path.display()))?);
        ensure!(!roots.is_empty(), "{} contains no CA certificate in PEM format", path.display());
        let builder = ClientConfig::builder_with_provider(Arc::new(rustls::crypto::aws_lc_rs::default_provider()));
        let config = builder.with_safe_default_protocol_versions()?.with_root_certificates(roots).with_no_client_auth();
        Ok(Self(Some(Arc::new(config))))
    }

    async fn dial(&self, uri: &http::Uri) -> anyhow::Result<SendRequest<HttpRequestBody>> {
        let host = uri.host().context("the S3 endpoint has no host")?;
        let port = |default| uri.port_u16().unwrap_or(default);
        let Some(config) = &self.0 else {
            return handshake(Egress::from_process("HTTP_PROXY").tcp(host, port(80), CONNECT_TIMEOUT).await?).await;
        };
        handshake(
            Egress::from_process("HTTPS_PROXY")
                .tls(host, port(443), &Arc::clone(config).into(), CONNECT_TIMEOUT)
                .await?,
        )
        .await
    }
}

async fn handshake(
    stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
) -> anyhow::Result<SendRequest<HttpRequestBody>> {
    let (sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
    // The task ends when the response has been read or dropped. Its errors reach the request.
    tokio::spawn(connection);
    Ok(sender)
}

impl HttpConnector for Transport {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}

#[async_trait::async_trait]
impl HttpService for Transport {
    async fn call(&self, mut request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let uri = request.uri().clone();
        let mut sender = self.dial(&uri).await.map_err(|error| failure(HttpErrorKind::Connect, error))?;
        if let Some(host) = uri.authority().and_then(|authority| HeaderValue::from_str(authority.as_str()).ok()) {
            request.headers_mut().entry(HOST).or_insert(host);
        }
        *request.uri_mut() = uri.path_and_query().cloned().map(Into::into).unwrap_or_default();
        let response = timeout(REQUEST_TIMEOUT, sender.send_request(request)).await;
        let response = response.map_err(|error| failure(HttpErrorKind::Timeout, error))?;
        let (head, body) = response.map_err(|error| failure(HttpErrorKind::Interrupted, error))?.into_parts();
        let body = if head.status.is_success() { with_idle_timeout(body) } else { error_code(body).await.into() };
        Ok(HttpResponse::from_parts(head, body))
    }
}

fn failure(kind: HttpErrorKind, error: impl Into<anyhow::Error>) -> HttpError {
    HttpError::new_boxed(kind, format!("{:#}", error.into()).into())
}

fn with_idle_timeout(body: Incoming) -> HttpResponseBody {
    let frames = tokio_stream::StreamExt::timeout(BodyStream::new(body), IDLE_TIMEOUT).map(|frame| {
        let frame = frame.map_err(|error| failure(HttpErrorKind::Timeout, error))?;
        frame.map_err(|error| failure(HttpErrorKind::Interrupted, error))
    });
    HttpResponseBody::new(StreamBody::new(frames))
}

/// Returns only the code of an error response, such as `AccessDenied`. The rest can quote the access
/// key ID and the session token, which must not reach logs or the replicated state.
async fn error_code(body: Incoming) -> String {
    let Ok(Ok(body)) = timeout(IDLE_TIMEOUT, Limited::new(body, ERROR_BYTES_MAX).collect()).await else {
        return String::new();
    };
    let text = String::from_utf8_lossy(&body.to_bytes()).into_owned();
    let code = text.split_once("<Code>").and_then(|(_, rest)| rest.split_once("</Code>")).map(|(code, _)| code);
    code.filter(|code| super::is_token(code, ".")).unwrap_or_default().to_owned()
}
