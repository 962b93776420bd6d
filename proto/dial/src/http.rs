//! The HTTP client for services outside the fleet: S3 and OpenID Connect issuers. It is the only client
//! that trusts the host's CA bundle: see `docs/decisions/0040-scheduled-backups-have-signed-receipts.md`.

use std::error::Error;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use http::{HeaderValue, Request, header::HOST};
use hyper::body::Body;
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use rustls::{ClientConfig, RootCertStore};
use rustls_pki_types::{CertificateDer, pem::PemObject as _};
use tokio::io::{AsyncRead, AsyncWrite};

use crate::Egress;

/// The CA bundles of Debian, Red Hat and SUSE. The first that exists is used.
const CA_BUNDLES: [&str; 3] =
    ["/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem"];
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// Opens a connection for each request, through the environment's proxy. It follows no redirects.
#[derive(Clone, Debug)]
pub struct Transport(Option<Arc<ClientConfig>>);

impl Transport {
    /// Creates a transport without TLS.
    #[must_use]
    pub const fn plain() -> Self {
        Self(None)
    }

    /// Creates a transport that trusts the CAs in `ca_file`, or else those in the host's bundle.
    ///
    /// # Errors
    /// Fails if the file cannot be read, or contains no certificate.
    pub fn tls(ca_file: Option<&Path>) -> anyhow::Result<Self> {
        let path = ca_file.or_else(|| CA_BUNDLES.into_iter().map(Path::new).find(|path| path.exists()));
        let path = path.context("this host has no CA bundle: install ca-certificates, or configure the server's CA")?;
        let pem = std::fs::read(path).with_context(|| format!("cannot read {}", path.display()))?;
        Self::trusting(&pem).map_err(|error| anyhow::anyhow!("{} {error}", path.display()))
    }

    /// Creates a transport that trusts only the CAs in `pem`.
    ///
    /// # Errors
    /// Fails if `pem` is malformed, or contains no certificate.
    pub fn trusting(pem: &[u8]) -> anyhow::Result<Self> {
        let certificates = CertificateDer::pem_slice_iter(pem).collect::<Result<Vec<_>, _>>();
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(certificates.context("is not valid PEM")?);
        ensure!(!roots.is_empty(), "contains no CA certificate in PEM format");
        let builder = ClientConfig::builder_with_provider(Arc::new(rustls::crypto::aws_lc_rs::default_provider()));
        let config = builder.with_safe_default_protocol_versions()?.with_root_certificates(roots).with_no_client_auth();
        Ok(Self(Some(Arc::new(config))))
    }

    /// Connects to the host in the absolute URL of `request`, and moves that host to its `Host` header.
    ///
    /// # Errors
    /// Fails if the host is unreachable or not trusted.
    pub async fn dial<B>(&self, request: &mut Request<B>) -> anyhow::Result<SendRequest<B>>
    where
        B: Body<Data: Send, Error: Into<Box<dyn Error + Send + Sync>>> + Send + 'static,
    {
        let uri = request.uri().clone();
        let authority = uri.authority().context("the URL has no host")?;
        request.headers_mut().entry(HOST).or_insert(HeaderValue::from_str(authority.as_str())?);
        *request.uri_mut() = uri.path_and_query().cloned().map(Into::into).unwrap_or_default();
        let (host, port) = (authority.host(), |default| uri.port_u16().unwrap_or(default));
        let Some(config) = &self.0 else {
            return handshake(Egress::from_process("HTTP_PROXY").tcp(host, port(80), CONNECT_TIMEOUT).await?).await;
        };
        let connector = Arc::clone(config).into();
        handshake(Egress::from_process("HTTPS_PROXY").tls(host, port(443), &connector, CONNECT_TIMEOUT).await?).await
    }
}

async fn handshake<B>(stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static) -> anyhow::Result<SendRequest<B>>
where
    B: Body<Data: Send, Error: Into<Box<dyn Error + Send + Sync>>> + Send + 'static,
{
    let (sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
    // The task ends when the response has been read or dropped. Its errors reach the request.
    tokio::spawn(connection);
    Ok(sender)
}
