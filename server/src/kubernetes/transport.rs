//! Builds a kube client for one API server. The cluster's own CA is the only trust anchor.

use std::{
    io,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use http::{
    HeaderValue, Uri,
    header::{AUTHORIZATION, InvalidHeaderValue, USER_AGENT},
};
use hyper_util::{
    client::legacy::{
        Client as Hyper,
        connect::{Connected, Connection},
    },
    rt::{TokioExecutor, TokioIo, TokioTimer},
};
use kube::{
    Client,
    client::{Body, middleware::BaseUriLayer},
};
use muster_trust::TlsIdentity;
use parking_lot::Mutex;
use rustls::{
    ClientConfig, RootCertStore,
    client::Resumption,
    crypto::aws_lc_rs::sign::any_supported_type,
    sign::{CertifiedKey, SingleCertAndKey},
    version::TLS13,
};
use rustls_pki_types::{CertificateDer, pem::PemObject};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_rustls::TlsConnector;
use tokio_util::sync::{CancellationToken, WaitForCancellationFutureOwned};
use tower::{Layer as _, service_fn};
use zeroize::{Zeroize as _, Zeroizing};

use super::{
    body_limit::bounded,
    error::LinkError,
    route::{ConnectError, Destination, Dialer, Stream},
};
use crate::{clusters::client_identity::LinkCredential, context::Server};

/// The time after which an idle connection is closed.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);
/// The user agent, which identifies Muster's requests in a cluster's audit log.
const PRODUCT: &str = concat!("muster/", env!("CARGO_PKG_VERSION"));

/// Trust anchors and credentials for a cluster's API servers.
#[derive(Clone)]
pub(crate) struct Transport {
    dialer: Dialer,
    bearer: Option<HeaderValue>,
}

/// A Kubernetes client for one API server. Dropping the last clone of `client` closes its
/// connections and ends their watches.
#[derive(Clone)]
pub(crate) struct ApiClient {
    pub(crate) client: Client,
    /// A description of how the most recent connection reached the API server: directly or through
    /// a tunnel.
    pub(crate) route: Arc<Mutex<String>>,
}

impl Transport {
    /// Creates a transport for a cluster's API servers. If `credential` is `None`, requests are
    /// anonymous. If `server` is `None`, connections are always direct and never use an agent's
    /// tunnel.
    ///
    /// # Errors
    /// Returns an error if the PEM CA certificate or the credential cannot be parsed.
    pub(crate) fn new(server: Option<Server>, ca: &str, credential: Option<LinkCredential>) -> Result<Self, LinkError> {
        let bearer = bearer(credential.as_ref()).map_err(|_| unusable("the token"))?;
        let identity = credential.and_then(|credential| match credential {
            LinkCredential::Certificate(identity) => Some(identity),
            LinkCredential::Token(_) => None,
        });
        let tls = tls(ca, identity, &[muster_trust::ALPN_H2, b"http/1.1"]);
        let tls = tls.ok_or_else(|| unusable("the CA or the client certificate"))?;
        Ok(Self { dialer: Dialer { tls: TlsConnector::from(Arc::new(tls)), server }, bearer })
    }

    /// Creates a client that connects on its first request.
    ///
    /// # Errors
    /// Returns an error if the destination's address is not valid in a URL.
    pub(crate) fn client(&self, destination: Destination) -> Result<ApiClient, LinkError> {
        let host = destination.direct.first().map_or_else(|| "kubernetes".to_owned(), |target| target.authority());
        let base: Uri = format!("https://{host}").parse().map_err(|_| unusable("the endpoint"))?;
        let (route, closed) = (Arc::<Mutex<String>>::default(), CancellationToken::new());
        let shared = Arc::new((self.dialer.clone(), destination, Arc::clone(&route), closed.clone()));
        let connector = service_fn(move |_: Uri| {
            let shared = Arc::clone(&shared);
            Box::pin(async move {
                let (dialer, destination, route, closed) = &*shared;
                let stream = dialer.dial(destination).await?;
                route.lock().clone_from(&stream.route);
                Ok::<_, ConnectError>(TokioIo::new(Socket {
                    stream,
                    closed: Box::pin(closed.clone().cancelled_owned()),
                }))
            })
        });
        let mut builder = Hyper::builder(TokioExecutor::new());
        let hyper: Hyper<_, Body> =
            builder.pool_idle_timeout(IDLE_TIMEOUT).pool_timer(TokioTimer::new()).build(connector);
        let (bearer, guard) = (self.bearer.clone(), closed.drop_guard());
        let service = service_fn(move |mut request: http::Request<Body>| {
            let _closes_on_drop = &guard;
            request.headers_mut().insert(USER_AGENT, HeaderValue::from_static(PRODUCT));
            if let Some(bearer) = &bearer {
                request.headers_mut().insert(AUTHORIZATION, bearer.clone());
            }
            let hyper = hyper.clone();
            bounded(request, move |request| hyper.request(request))
        });
        Ok(ApiClient { client: Client::new(BaseUriLayer::new(base).layer(service), "kube-system"), route })
    }
}

fn unusable(what: &str) -> LinkError {
    LinkError::failing(format!("{what} is invalid"))
}

/// Builds the `Authorization` header for a bearer token. It is sent only to a server that TLS has
/// verified.
fn bearer(presented: Option<&LinkCredential>) -> Result<Option<HeaderValue>, InvalidHeaderValue> {
    let Some(LinkCredential::Token(token)) = presented else { return Ok(None) };
    let text = Zeroizing::new(format!("Bearer {}", token.expose()));
    let mut value = HeaderValue::from_str(&text)?;
    value.set_sensitive(true);
    Ok(Some(value))
}

/// Builds a TLS configuration that trusts only the PEM CA `ca`, with client authentication
/// if `identity` is given. Returns `None` if either cannot be parsed. Zeroizes the identity's key.
pub(super) fn tls(ca: &str, identity: Option<TlsIdentity>, protocols: &[&[u8]]) -> Option<ClientConfig> {
    let mut roots = RootCertStore::empty();
    for certificate in CertificateDer::pem_slice_iter(ca.as_bytes()) {
        roots.add(certificate.ok()?).ok()?;
    }
    let config = ClientConfig::builder_with_provider(muster_trust::provider())
        .with_protocol_versions(&[&TLS13])
        .ok()?
        .with_root_certificates(roots);
    let mut config = match identity {
        None => config.with_no_client_auth(),
        Some(mut identity) => {
            let key = any_supported_type(&identity.key);
            identity.key.zeroize();
            let presented = SingleCertAndKey::from(CertifiedKey::new(identity.chain, key.ok()?));
            config.with_client_cert_resolver(Arc::new(presented))
        }
    };
    config.alpn_protocols = protocols.iter().map(|protocol| protocol.to_vec()).collect();
    config.resumption = Resumption::disabled();
    Some(config)
}

/// A connection to an API server, for use by hyper. Reads fail once the Kubernetes client that
/// opened it is dropped.
struct Socket {
    stream: Stream,
    closed: Pin<Box<WaitForCancellationFutureOwned>>,
}

impl Connection for Socket {
    fn connected(&self) -> Connected {
        if self.stream.is_http2 { Connected::new().negotiated_h2() } else { Connected::new() }
    }
}

impl AsyncRead for Socket {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        if self.closed.as_mut().poll(cx).is_ready() {
            return Poll::Ready(Err(io::ErrorKind::ConnectionAborted.into()));
        }
        Pin::new(&mut self.stream.io).poll_read(cx, buf)
    }
}

impl AsyncWrite for Socket {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream.io).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream.io).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream.io).poll_shutdown(cx)
    }
}
