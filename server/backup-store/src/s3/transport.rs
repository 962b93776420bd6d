//! Adapts [`Transport`] to the S3 client.

use std::time::Duration;

use futures_util::StreamExt as _;
use http_body_util::{BodyExt as _, BodyStream, Limited, StreamBody};
use hyper::body::Incoming;
use muster_dial::http::Transport;
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpResponseBody, HttpService,
};
use tokio::time::timeout;

/// The timeout for sending a request and receiving the response's headers. It allows a part of
/// 8 MiB to be sent at 0.6 Mbit/s.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(120);
/// How long the server may pause while it sends a response's body.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);
/// The maximum size in bytes of an error response that is searched for its code.
const ERROR_BYTES_MAX: usize = 64 * 1024;

#[derive(Clone, Debug)]
pub(super) struct Connector(pub(super) Transport);

impl HttpConnector for Connector {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}

#[async_trait::async_trait]
impl HttpService for Connector {
    async fn call(&self, mut request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let mut sender = self.0.dial(&mut request).await.map_err(|error| failure(HttpErrorKind::Connect, error))?;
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
