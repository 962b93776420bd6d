//! Sign-in for this server's dashboard: the one-time codes with which a user signs in on another
//! device, and the session cookies that browsers then keep. Both are random, stored only as hashes,
//! and lost when the server stops.
//!
//! This module does no authorisation. Each call from a signed-in browser is checked like any other
//! call by that user.

mod expiring_map;

use std::{collections::BTreeMap, net::IpAddr, sync::Arc, time::Duration};

use muster_state::limits::network;
use muster_trust::Peer;
use parking_lot::Mutex;
use tokio::time::Instant;

pub use expiring_map::{ExpiringMap, NoRandomness};

use crate::web::certificate::WebCertificate;

/// Lifetime of a sign-in code: long enough for the user to get to the other device.
pub const CODE_TTL: Duration = Duration::from_secs(10 * 60);
/// Maximum number of live codes. When it is exceeded, the user with the most codes loses one.
const CODES_MAX: usize = 256;
/// Maximum number of failed sign-in attempts per client network within [`FAILED_ATTEMPT_WINDOW`].
/// This is only defence in depth, since a 128-bit code cannot be guessed.
const MAX_FAILED_ATTEMPTS: u32 = 20;
/// Time window over which failed attempts are counted for [`MAX_FAILED_ATTEMPTS`].
const FAILED_ATTEMPT_WINDOW: Duration = Duration::from_secs(60);
/// Maximum number of client networks whose failed sign-in attempts are tracked. Networks beyond
/// this number are not rate-limited, so that an attacker with many networks cannot lock users out.
const MAX_TRACKED_NETWORKS: usize = 4_096;

/// The issuer of one-time sign-in links for this server's dashboard.
pub struct SignIn {
    /// The dashboard's `https://HOST:PORT` URL, as reached from other devices.
    url: String,
    certificate: Arc<WebCertificate>,
    // Both are locked only for a map operation.
    codes: Mutex<ExpiringMap<Peer>>,
    failed_attempts: Mutex<BTreeMap<IpAddr, (Instant, u32)>>,
}

/// An error creating a sign-in link.
#[derive(Debug, thiserror::Error)]
pub enum SignInLinkError {
    /// The dashboard's certificate has expired. Browsers would show a warning, which users must not
    /// learn to ignore.
    #[error("{0}")]
    CertificateExpired(String),
    /// The random number generator failed.
    #[error(transparent)]
    NoRandomness(#[from] NoRandomness),
}

/// The reason a sign-in code was rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refused {
    /// The code does not exist, was already used, or has expired.
    Unknown,
    /// The client's network has made too many failed attempts.
    TooMany,
}

impl SignIn {
    /// Creates the sign-in link issuer for a dashboard. `ca` is the dashboard's address
    /// (`HOST:PORT`), and `certificate` is its TLS certificate.
    #[must_use]
    pub fn new(ca: &str, certificate: Arc<WebCertificate>) -> Self {
        let host = ca.rsplit_once(':').map_or(ca, |(host, _)| host);
        if !certificate.is_for(host) {
            tracing::warn!(
                host,
                "the [dashboard] certificate does not match this host name, so browsers will warn: set `url` under \
                 [dashboard]"
            );
        }
        let url = format!("https://{ca}");
        let codes = Mutex::new(ExpiringMap::new(CODES_MAX, |user: &Peer| user.spiffe.id()));
        Self { url, certificate, codes, failed_attempts: Mutex::default() }
    }

    /// Returns the dashboard's origin, as `https://HOST:PORT`.
    pub fn origin(&self) -> &str {
        &self.url
    }

    /// Returns the dashboard's TLS certificate.
    pub fn certificate(&self) -> &Arc<WebCertificate> {
        &self.certificate
    }

    /// Creates a link that signs the user `user` in once, within [`CODE_TTL`].
    ///
    /// # Errors
    /// Returns [`SignInLinkError`] if the dashboard's certificate has expired or the random number generator
    /// fails.
    pub fn link(&self, user: &Peer) -> Result<String, SignInLinkError> {
        if let Some(why) = self.certificate.expiry_error() {
            return Err(SignInLinkError::CertificateExpired(why));
        }
        let code = self.codes.lock().insert(Instant::now() + CODE_TTL, user.clone())?;
        Ok(format!("{}/sign-in?code={code}", self.url))
    }

    /// Consumes a sign-in code and returns the user that it was issued to.
    ///
    /// # Errors
    /// Returns [`Refused`] if the code is invalid, or the network of `from` has made too many
    /// failed attempts.
    pub fn redeem(&self, code: &str, from: IpAddr) -> Result<Peer, Refused> {
        let (now, from) = (Instant::now(), network(from));
        let mut failed_attempts = self.failed_attempts.lock();
        failed_attempts.retain(|_, (since, _)| now.duration_since(*since) < FAILED_ATTEMPT_WINDOW);
        let count = failed_attempts.get(&from).map_or(0, |(_, count)| *count);
        if count >= MAX_FAILED_ATTEMPTS {
            return Err(Refused::TooMany);
        }
        let user = self.codes.lock().take(code, now);
        if user.is_none() && (count > 0 || failed_attempts.len() < MAX_TRACKED_NETWORKS) {
            failed_attempts.entry(from).or_insert((now, 0)).1 += 1;
        }
        user.ok_or(Refused::Unknown)
    }
}

#[cfg(test)]
mod tests;
