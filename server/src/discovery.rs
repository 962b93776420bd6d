//! Discovery files over HTTPS, for `kubeadm join --discovery-file https://…` on machines without an
//! agent.
//!
//! An anonymous caller gets the contents of `cluster-info`. A caller that presents a join line's
//! token as user and password gets the file with that token. The machine verifies this server with
//! its own trust store; kubeadm supports nothing else.
//!
//! Absent on purpose: anything that changes something, lists something, or tells a wrong cluster
//! from a wrong token; a log of who asks for what (a token that was used is in the events).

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
    operations::{
        discovery_file::{DiscoveryFiles, NoFile},
        urls::DISCOVERY_PATH,
    },
    web::{
        connection::{self, Remote},
        metrics::{self, AuthenticationFailure},
    },
};
use muster_kubeadm::token::BootstrapToken;

/// Serves the connections from `incoming` until it ends, or until `shutdown`. `incoming` does the
/// handshakes and limits their number.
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
        .fallback(async || refused(&NoFile::Unknown))
        .method_not_allowed_fallback(async || {
            said(StatusCode::METHOD_NOT_ALLOWED, "discovery files can only be fetched (GET)")
        })
        .with_state(files)
}

async fn file(
    State(files): State<Arc<DiscoveryFiles>>,
    Extension(Remote(from)): Extension<Remote>,
    cluster: Result<Path<String>, PathRejection>,
    headers: HeaderMap,
) -> Response {
    let Ok(Path(cluster)) = cluster else { return refused(&NoFile::Unknown) };
    let given = match headers.get(header::AUTHORIZATION) {
        None => files.give(&cluster, None, from).await,
        Some(shown) => {
            let given = match token(shown.as_bytes()) {
                Some(token) => files.give(&cluster, Some(&token), from).await,
                None => Err(NoFile::Unknown),
            };
            if matches!(given, Err(NoFile::Unknown)) {
                metrics::authentication_failed(AuthenticationFailure::Token);
            }
            given
        }
    };
    match given {
        Ok(file) => closing(StatusCode::OK, file.expose().to_owned()),
        Err(why) => refused(&why),
    }
}

/// The token whose id is the user and whose secret is the password.
fn token(authorization: &[u8]) -> Option<BootstrapToken> {
    let (scheme, shown) = authorization.split_at_checked("Basic ".len())?;
    if !scheme.eq_ignore_ascii_case(b"Basic ") {
        return None;
    }
    let pair = Zeroizing::new(STANDARD.decode(shown).ok()?);
    let (id, secret) = std::str::from_utf8(&pair).ok()?.split_once(':')?;
    let whole = Zeroizing::new(format!("{id}.{secret}"));
    BootstrapToken::parse(&whole).ok()
}

fn refused(why: &NoFile) -> Response {
    let (status, sentence) = match why {
        NoFile::Unknown => (
            StatusCode::NOT_FOUND,
            format!(
                "{why}: the name may be misspelt, or the line has run out; `muster join-command --discovery https` prints another"
            ),
        ),
        NoFile::NotAVoter(_) | NoFile::Busy | NoFile::Record(_) => (StatusCode::SERVICE_UNAVAILABLE, why.to_string()),
        NoFile::Internal => (StatusCode::INTERNAL_SERVER_ERROR, format!("{why}; the log of this server has more")),
    };
    said(status, &sentence)
}

/// An error message in a form that kubeadm prints. kubeadm parses any response as a kubeconfig,
/// whatever the status, and reports only an unknown `kind`. So the message is put there.
fn said(status: StatusCode, sentence: &str) -> Response {
    let kind = serde_json::Value::from(format!("muster: {sentence}"));
    closing(status, format!("apiVersion: v1\nkind: {kind}\n"))
}

/// Closes the connection after the response, so that each guess costs a handshake.
fn closing(status: StatusCode, body: String) -> Response {
    let headers = [
        (header::CONTENT_TYPE, "application/yaml; charset=utf-8"),
        (header::CACHE_CONTROL, "no-store"),
        (header::CONNECTION, "close"),
    ];
    (status, headers, body).into_response()
}
