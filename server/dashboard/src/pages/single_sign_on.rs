//! The sign-in buttons, and the redirects to and from an issuer.

use axum::extract::{Path, Query, State};
use axum::response::{AppendHeaders, IntoResponse, Response};
use http::{Extensions, HeaderMap, StatusCode, header};
use maud::{Html, html};
use muster_cli::console::plain;
use muster_cli::login::code_flow::{CodeVerifier, Redirected, TIMEOUT};
use muster_cli::login::new_key;

use super::parts::bare;
use crate::{auth, auth::Authenticator, auth::SingleSignOn};

/// The cookie that holds `ISSUER:CODE_VERIFIER` while the browser visits the issuer.
const COOKIE: &str = "__Host-muster-sign-in";

/// Renders a button for each issuer.
pub(super) fn buttons(authenticator: &impl Authenticator) -> Html {
    html! {
        @for issuer in authenticator.single_sign_on().map(SingleSignOn::issuers).unwrap_or_default() {
            form method="post" action={ "/sign-in/" (issuer) } { button.main { "Sign in with " (issuer) } }
        }
    }
}

fn set_cookie(value: &str, seconds: u64) -> AppendHeaders<[(header::HeaderName, String); 1]> {
    // A browser would not send a strict cookie with the issuer's redirect.
    let cookie = format!("{COOKIE}={value}; Max-Age={seconds}; Secure; HttpOnly; SameSite=Lax; Path=/");
    AppendHeaders([(header::SET_COOKIE, cookie)])
}

/// Starts a sign-in. It takes a POST, which other sites cannot make a browser send with this origin.
pub(super) async fn start<G: Authenticator>(
    State(authenticator): State<G>,
    Path(issuer): Path<String>,
    request: Extensions,
) -> Response {
    let Some(service) = authenticator.single_sign_on() else { return StatusCode::NOT_FOUND.into_response() };
    let verifier = match CodeVerifier::generate() {
        Ok(verifier) => verifier,
        Err(failure) => return refused(&authenticator, &failure.message),
    };
    let cookie = set_cookie(&format!("{issuer}:{}", verifier.0), TIMEOUT.as_secs());
    match service.start(issuer, &verifier, &request).await {
        Ok(url) => {
            // The content security policy forbids redirecting a form to another origin.
            let page = bare("Muster", &html! { h1 { "Muster" } p { a.button.main href=(url) { "Continue" } } });
            (cookie, [(header::REFRESH, format!("0; url={url}"))], page).into_response()
        }
        Err(why) => refused(&authenticator, &why),
    }
}

pub(super) async fn finish<G: Authenticator>(
    State(authenticator): State<G>,
    Path(issuer): Path<String>,
    Query(redirected): Query<Redirected>,
    headers: HeaderMap,
    request: Extensions,
) -> Response {
    let Some(service) = authenticator.single_sign_on() else { return StatusCode::NOT_FOUND.into_response() };
    let verifier = auth::cookie(&headers, COOKIE).and_then(|value| value.strip_prefix(&issuer)?.strip_prefix(':'));
    let Some(verifier) = verifier.map(|it| CodeVerifier(it.to_owned())).filter(|it| redirected.state == it.state())
    else {
        return refused(&authenticator, "this browser did not start the sign-in, or it took too long");
    };
    // The key is discarded, so only this session can act as the new user.
    let session = match redirected.into_code().and_then(|code| Ok((code, new_key()?.1))) {
        Ok((code, csr)) => service.finish(issuer, (code, verifier), csr, &request).await,
        Err(failure) => Err(failure.message),
    };
    let session = match session {
        Ok(session) => session,
        Err(why) => return refused(&authenticator, &why),
    };
    if let Some(viewer) = authenticator.viewer(&session) {
        viewer.fleet_cache.first().await;
    }
    // A redirect would still count as cross-site, and the browser would omit the session cookie.
    let page = bare("Muster", &html! { h1 { "Muster" } p { a.button.main href="/" { "Open the dashboard" } } });
    let cookie = authenticator.site().set(&session).map(|cookie| [(header::SET_COOKIE, cookie)]);
    (cookie, set_cookie("", 0), [(header::REFRESH, "0; url=/")], page).into_response()
}

fn refused(authenticator: &impl Authenticator, why: &str) -> Response {
    let content = html! { h1 { "Muster" } p.bad { "Sign-in failed: " (plain(why)) "." } (buttons(authenticator)) };
    (StatusCode::FORBIDDEN, bare("Muster", &content)).into_response()
}
