//! Serves discovery files over HTTPS, for `kubeadm join --discovery-file https://…` on machines
//! without an agent.
//!
//! An anonymous caller gets the contents of `cluster-info`. A caller can also present a bootstrap
//! token through HTTP Basic authentication, and the file then includes that token. kubeadm verifies
//! this server against the machine's system trust store.
//!
//! The endpoint is read-only and does not list clusters. An unknown cluster and an invalid token
//! get the same response. There is no access log, but each use of a token is recorded as an event.

#[cfg(test)]
mod tests;

use std::{net::IpAddr, sync::Arc};

use axum::{
    Router,
    extract::{Extension, Path, State, rejection::PathRejection},
    response::{IntoResponse, Response},
    routing::get,
};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use http::{HeaderMap, StatusCode, header};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_stream::Stream;
use tokio_util::sync::CancellationToken;
use zeroize::Zeroizing;

use crate::{
    context::urls::DISCOVERY_PATH,
    join::discovery_file::{DiscoveryFileError, DiscoveryFiles},
    telemetry::metrics::{self, AuthenticationFailure},
    web::connection::{self, Remote},
};
use muster_kubeadm::token::BootstrapToken;

/// Serves discovery files on connections from `incoming` until the stream ends or `shutdown` is
/// cancelled. `incoming` must perform the TLS handshakes and limit their number.
pub async fn serve<S>(
    incoming: impl Stream<Item = (S, IpAddr)> + Unpin,
    files: DiscoveryFiles,
    shutdown: CancellationToken,
) where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    connection::serve(incoming, router(Arc::new(files)), shutdown).await;
}

fn router(files: Arc<DiscoveryFiles>) -> Router {
    Router::new()
        .route(&format!("{DISCOVERY_PATH}{{cluster}}"), get(file))
        .fallback(async || refused(&DiscoveryFileError::Unknown))
        .method_not_allowed_fallback(async || {
            kubeadm_error_response(StatusCode::METHOD_NOT_ALLOWED, "discovery files can only be fetched (GET)")
        })
        .with_state(files)
}

async fn file(
    State(files): State<Arc<DiscoveryFiles>>,
    Extension(Remote(from)): Extension<Remote>,
    cluster: Result<Path<String>, PathRejection>,
    headers: HeaderMap,
) -> Response {
    let Ok(Path(cluster)) = cluster else { return refused(&DiscoveryFileError::Unknown) };
    let result = match headers.get(header::AUTHORIZATION) {
        None => files.serve(&cluster, None, from).await,
        Some(presented) => {
            let result = match token(presented.as_bytes()) {
                Some(token) => files.serve(&cluster, Some(&token), from).await,
                None => Err(DiscoveryFileError::Unknown),
            };
            if matches!(result, Err(DiscoveryFileError::Unknown)) {
                metrics::authentication_failed(AuthenticationFailure::Token);
            }
            result
        }
    };
    match result {
        Ok(file) => closing_response(StatusCode::OK, file.expose().to_owned()),
        Err(why) => refused(&why),
    }
}

/// Parses a bootstrap token from a Basic `Authorization` header: the username is the token ID and
/// the password is the secret.
fn token(authorization: &[u8]) -> Option<BootstrapToken> {
    let (scheme, presented) = authorization.split_at_checked("Basic ".len())?;
    if !scheme.eq_ignore_ascii_case(b"Basic ") {
        return None;
    }
    let pair = Zeroizing::new(STANDARD.decode(presented).ok()?);
    let (id, secret) = std::str::from_utf8(&pair).ok()?.split_once(':')?;
    let whole = Zeroizing::new(format!("{id}.{secret}"));
    BootstrapToken::parse(&whole).ok()
}

fn refused(why: &DiscoveryFileError) -> Response {
    let (status, message) = match why {
        DiscoveryFileError::Unknown => (
            StatusCode::NOT_FOUND,
            format!(
                "{why}: the cluster name may be misspelt, or the join command has expired; run `muster \
                 node join-command --discovery https` for a new one"
            ),
        ),
        DiscoveryFileError::NotAVoter(_) | DiscoveryFileError::Busy | DiscoveryFileError::Record(_) => {
            (StatusCode::SERVICE_UNAVAILABLE, why.to_string())
        }
        DiscoveryFileError::Internal => {
            (StatusCode::INTERNAL_SERVER_ERROR, format!("{why}; see this server's log for details"))
        }
    };
    kubeadm_error_response(status, &message)
}

/// Builds an error response with `message` in the `kind` field of a kubeconfig. kubeadm ignores the
/// HTTP status, but prints an unknown `kind`, so the user sees the message.
fn kubeadm_error_response(status: StatusCode, message: &str) -> Response {
    let kind = serde_json::Value::from(format!("muster: {message}"));
    closing_response(status, format!("apiVersion: v1\nkind: {kind}\n"))
}

/// Builds a response that closes the connection, so that each token guess costs a TLS handshake.
fn closing_response(status: StatusCode, body: String) -> Response {
    let headers = [
        (header::CONTENT_TYPE, "application/yaml; charset=utf-8"),
        (header::CACHE_CONTROL, "no-store"),
        (header::CONNECTION, "close"),
    ];
    (status, headers, body).into_response()
}
