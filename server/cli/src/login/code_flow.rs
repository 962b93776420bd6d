//! The client's part of the authorisation code flow with PKCE (RFC 7636), and its loopback redirect
//! (RFC 8252, section 7.3).

use std::net::Ipv4Addr;
use std::process::Stdio;
use std::time::Duration;

use axum::{Router, extract::Query, routing::get};
use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use http::{StatusCode, Uri};
use muster_proto::enrolment::v1::{
    AuthorizationCode, CodeFlow, SignInRequest, SignedIn, StartSignInRequest, sign_in_request::Credential,
};
use serde::Deserialize;
use sha2::{Digest as _, Sha256};
use tokio::{net::TcpListener, sync::mpsc, time::timeout};

use super::service::SignInService;
use crate::console::{Console, plain};
use crate::exit::{Exit, Failure};

/// How long a person has to sign in at the issuer.
pub const TIMEOUT: Duration = Duration::from_secs(10 * 60);

/// The secret of one sign-in, from which its code challenge and its state are derived.
pub struct CodeVerifier(pub String);

impl CodeVerifier {
    /// Generates a random verifier.
    ///
    /// # Errors
    /// Fails if the system has no randomness.
    pub fn generate() -> Result<Self, Failure> {
        let mut bytes = [0; 32];
        aws_lc_rs::rand::fill(&mut bytes)
            .map_err(|_| Failure::new(Exit::Failed, "the system's random number generator failed"))?;
        Ok(Self(URL_SAFE_NO_PAD.encode(bytes)))
    }

    /// Returns the code challenge for the method S256.
    pub fn challenge(&self) -> String {
        URL_SAFE_NO_PAD.encode(Sha256::digest(&self.0))
    }

    /// Returns the value that the issuer's redirect must repeat.
    pub fn state(&self) -> String {
        URL_SAFE_NO_PAD.encode(Sha256::digest(format!("state {}", self.0)))
    }
}

/// The parameters of the issuer's redirect (RFC 6749, section 4.1.2).
#[derive(Default, Deserialize)]
#[serde(default)]
pub struct Redirected {
    /// The value that ties the response to its request (RFC 6749, 4.1.1).
    pub state: String,
    code: Option<String>,
    error: String,
    error_description: Option<String>,
}

impl Redirected {
    /// Returns the authorisation code, or the issuer's refusal.
    pub fn into_code(self) -> Result<String, Failure> {
        let why = self.error_description.unwrap_or(self.error);
        self.code
            .ok_or_else(|| Failure::new(Exit::NotAllowed, format!("the issuer refused the sign-in: {}", plain(&why))))
    }
}

/// Signs in with a browser on this machine, which the issuer redirects to `port`.
pub(super) async fn run(
    service: &mut SignInService,
    request: SignInRequest,
    port: u16,
    console: &mut Console,
) -> Result<SignedIn, Failure> {
    let failed = |error| Failure::new(Exit::Failed, format!("cannot listen on 127.0.0.1:{port}: {error}"));
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await.map_err(failed)?;
    let (origin, verifier) = (format!("http://{}", listener.local_addr().map_err(failed)?), CodeVerifier::generate()?);
    let code_flow =
        Some(CodeFlow { origin: origin.clone(), code_challenge: verifier.challenge(), state: verifier.state() });
    let started = service.start(&StartSignInRequest { issuer: request.issuer, code_flow }).await?;
    console.warn(&format!(
        "To sign in, open this link on this machine. Without a browser, use --device.\n{}",
        plain(&started.url)
    ));
    if console.progress && started.url.starts_with("https://") {
        let mut opener = tokio::process::Command::new("xdg-open");
        // The printed link serves a desktop without this program.
        drop(opener.arg(&started.url).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).spawn());
    }
    let code =
        receive(listener, format!("/sign-in/{}/callback", started.issuer), verifier.state()).await?.into_code()?;
    let credential = Some(Credential::AuthorizationCode(AuthorizationCode { code, code_verifier: verifier.0, origin }));
    service.sign_in(&SignInRequest { issuer: started.issuer, credential, ..request }).await
}

/// Waits for the redirect to `path` with `state`. Other requests do not end the wait.
async fn receive(listener: TcpListener, path: String, state: String) -> Result<Redirected, Failure> {
    let (sender, mut receiver) = mpsc::channel(1);
    let handler = move |uri: Uri, Query(redirected): Query<Redirected>| {
        let is_expected = uri.path() == path && redirected.state == state && sender.try_send(redirected).is_ok();
        std::future::ready(if is_expected {
            (StatusCode::OK, "Muster: you can close this tab. Your terminal shows the result.\n")
        } else {
            (StatusCode::BAD_REQUEST, "Muster: this is not the sign-in that your terminal waits for.\n")
        })
    };
    tokio::spawn(axum::serve(listener, Router::new().fallback_service(get(handler))).into_future());
    let redirected = timeout(TIMEOUT, receiver.recv()).await.ok().flatten();
    redirected
        .ok_or_else(|| Failure::new(Exit::TimedOut, "the sign-in was not completed in time").with_next("muster login"))
}
