//! Conditional responses and compression. Open pages refresh often, including from mobile browsers.

use std::io::Write as _;

use axum::body::to_bytes;
use axum::extract::Request;
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use flate2::Compression;
use flate2::write::GzEncoder;
use http::{HeaderValue, Method, StatusCode, header};
use sha2::{Digest as _, Sha256};

use crate::auth::Viewer;

/// Maximum page size in bytes, large enough to show every machine of a very large fleet.
const PAGE_MAX: usize = 64 * 1024 * 1024;

/// Responds with 304 if the browser's copy of a page is up to date, and compresses other responses.
///
/// The size of a compressed page can leak a secret to an attacker who can trigger many requests
/// (BREACH). To prevent this, nothing is compressed before sign-in, and a new token is shown in
/// only one response.
pub(super) async fn compress_or_not_modified(request: Request, next: Next) -> Response {
    let (headers, path) = (request.headers(), request.uri().path());
    let if_none_match = headers.get(header::IF_NONE_MATCH).cloned();
    let accepted = headers.get(header::ACCEPT_ENCODING).and_then(|value| value.to_str().ok());
    let takes_gzip = accepted.is_some_and(|all| all.split(',').any(|one| one.trim() == "gzip"));
    let is_page = request.method() == Method::GET && !["/changes", "/sign-in"].contains(&path);
    if !is_page || request.extensions().get::<Viewer>().is_none() {
        return next.run(request).await;
    }
    let (mut head, body) = next.run(request).await.into_parts();
    let Ok(text) = to_bytes(body, PAGE_MAX).await else { return StatusCode::INTERNAL_SERVER_ERROR.into_response() };
    if let Some(if_none_match) = if_none_match {
        let tag = format!("\"{}\"", hex::encode(Sha256::digest(&text)));
        if if_none_match == tag {
            return StatusCode::NOT_MODIFIED.into_response();
        }
        head.headers.extend(HeaderValue::try_from(tag).map(|tag| (header::ETAG, tag)));
    }
    if !takes_gzip || text.is_empty() {
        return Response::from_parts(head, text.into());
    }
    let mut packer = GzEncoder::new(Vec::new(), Compression::new(3));
    let Ok(packed) = packer.write_all(&text).and_then(|()| packer.finish()) else {
        return Response::from_parts(head, text.into());
    };
    head.headers.remove(header::CONTENT_LENGTH);
    head.headers.insert(header::CONTENT_ENCODING, HeaderValue::from_static("gzip"));
    Response::from_parts(head, packed.into())
}
