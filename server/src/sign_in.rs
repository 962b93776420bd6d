//! Sign-in for this server's dashboard: one-time codes with which an operator signs in on another
//! device, and the cookies that browsers then keep. Both are random, stored only as hashes, and
//! lost when the server stops.
//!
//! Absent on purpose: rights. Each call of a signed-in browser is checked like any other call of
//! that operator.

mod kept;

use std::{collections::BTreeMap, net::IpAddr, sync::Arc, time::Duration};

use muster_state::limits::network;
use muster_trust::Peer;
use parking_lot::Mutex;
use tokio::time::Instant;

pub use kept::{ExpiringMap, NoRandomness};

use crate::web::certificate::WebCertificate;

/// How long a code works: to walk to the rack, and no longer.
pub const CODE_LIVES: Duration = Duration::from_secs(10 * 60);
/// Maximum live codes. Beyond that, the one that expires first is dropped.
const CODES_MAX: usize = 256;
/// Maximum wrong codes per network in [`WRONG_WITHIN`]. A 128-bit code cannot be guessed anyway.
const WRONG_MAX: u32 = 20;
/// See [`WRONG_MAX`].
const WRONG_WITHIN: Duration = Duration::from_secs(60);
/// Maximum networks whose wrong codes are counted. Further ones are not limited, so that an
/// attacker with many networks cannot lock operators out.
const GUESSING_MAX: usize = 4_096;

/// The way to the pages of a server that serves them.
pub struct SignIn {
    /// `https://HOST:PORT`, as other devices reach it.
    url: String,
    certificate: Arc<WebCertificate>,
    // Both are locked only for a map operation.
    codes: Mutex<ExpiringMap<Peer>>,
    wrong: Mutex<BTreeMap<IpAddr, (Instant, u32)>>,
}

/// Why there is no link.
#[derive(Debug, thiserror::Error)]
pub enum NoLink {
    /// The web certificate has expired. Browsers would warn, and people must not get used to that.
    #[error("{0}")]
    RunOut(String),
    /// There can be no code.
    #[error(transparent)]
    NoRandomness(#[from] NoRandomness),
}

/// Why a code was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refused {
    /// It was never made, was used, or has run out.
    Unknown,
    /// Too many wrong ones came from there.
    TooMany,
}

impl SignIn {
    /// For pages at that `HOST:PORT`, where browsers are shown this certificate.
    #[must_use]
    pub fn new(authority: &str, certificate: Arc<WebCertificate>) -> Self {
        let host = authority.rsplit_once(':').map_or(authority, |(host, _)| host);
        if !certificate.is_for(host) {
            tracing::warn!(
                host,
                "the certificate of [dashboard] is for another name, and browsers will say so: set `url` there"
            );
        }
        let url = format!("https://{authority}");
        Self { url, certificate, codes: Mutex::new(ExpiringMap::new(CODES_MAX)), wrong: Mutex::default() }
    }

    /// The certificate that browsers are shown.
    pub fn certificate(&self) -> &Arc<WebCertificate> {
        &self.certificate
    }

    /// A link that signs this operator in once, within [`CODE_LIVES`].
    ///
    /// # Errors
    /// [`NoLink`].
    pub fn link(&self, operator: &Peer) -> Result<String, NoLink> {
        if let Some(why) = self.certificate.has_run_out() {
            return Err(NoLink::RunOut(why));
        }
        let code = self.codes.lock().keep(Instant::now() + CODE_LIVES, operator.clone())?;
        Ok(format!("{}/sign-in?code={code}", self.url))
    }

    /// The operator for whom that code was made. It then works no more.
    ///
    /// # Errors
    /// [`Refused`].
    pub fn redeem(&self, code: &str, from: IpAddr) -> Result<Peer, Refused> {
        let (now, from) = (Instant::now(), network(from));
        let mut wrong = self.wrong.lock();
        wrong.retain(|_, (since, _)| now.duration_since(*since) < WRONG_WITHIN);
        let count = wrong.get(&from).map_or(0, |(_, count)| *count);
        if count >= WRONG_MAX {
            return Err(Refused::TooMany);
        }
        let operator = self.codes.lock().take(code, now);
        if operator.is_none() && (count > 0 || wrong.len() < GUESSING_MAX) {
            wrong.entry(from).or_insert((now, 0)).1 += 1;
        }
        operator.ok_or(Refused::Unknown)
    }
}

#[cfg(test)]
mod tests;
