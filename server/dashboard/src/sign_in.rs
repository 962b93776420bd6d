//! Authentication for `muster dashboard`, using a one-time link that the command prints.
//! Without authentication, other local users and any website open in the browser could access the
//! dashboard's loopback port.

use std::sync::{Arc, Mutex, PoisonError};

use http::Extensions;
use muster_cli::exit::{Exit, Failure};
use tokio_util::sync::CancellationToken;

use super::actions::Actions;
use super::auth::{Authenticator, SignInError, Site, Viewer};
use super::cache::FleetCache;

/// Number of random bytes in a sign-in code or session cookie.
const SECRET_BYTES: usize = 32;
/// Number of random hex digits in the dashboard's secret host name, `<random>.localhost`. A DNS
/// label holds up to 63 characters.
const NAME_DIGITS: usize = 32;

/// The authenticator for `muster dashboard`. It exchanges the one-time code in a sign-in link
/// for a session cookie. Cheap to clone.
#[derive(Clone)]
pub(super) struct SignIn {
    site: Site,
    link: String,
    code: Arc<Mutex<Option<String>>>,
    cookie: Arc<str>,
    fleet_cache: FleetCache,
    actions: Actions,
    /// A token that is cancelled when the sign-in link has been used.
    opened: CancellationToken,
}

impl SignIn {
    /// Generates the sign-in link and session cookie for a dashboard on the local `port`.
    ///
    /// # Errors
    /// Fails if the system's random number generator fails.
    pub(super) fn new(port: u16, fleet_cache: FleetCache, actions: Actions) -> Result<Self, Failure> {
        let secret = || {
            let mut bytes = [0; SECRET_BYTES];
            aws_lc_rs::rand::fill(&mut bytes)
                .map_err(|_| Failure::new(Exit::Failed, "the system's random number generator failed"))?;
            Ok::<_, Failure>(hex::encode(bytes))
        };
        // A browser sends a cookie to every port of its host (RFC 6265, 8.5), so the host gets a
        // secret name. All names below `localhost` resolve to this machine (RFC 6761, 6.3).
        let host = format!("{}.localhost:{port}", &secret()?[..NAME_DIGITS]);
        let site = Site {
            scheme: "http://",
            hosts: vec![host.clone()],
            cookie: "muster".to_owned(),
            attributes: "; HttpOnly; SameSite=Strict; Path=/".to_owned(),
            command: "muster dashboard",
        };
        let code = secret()?;
        let link = format!("http://{host}/sign-in?code={code}");
        Ok(Self {
            site,
            link,
            code: Arc::new(Mutex::new(Some(code))),
            cookie: secret()?.into(),
            fleet_cache,
            actions,
            opened: CancellationToken::new(),
        })
    }

    /// Returns the sign-in link.
    pub(super) fn link(&self) -> &str {
        &self.link
    }

    /// Returns a token that is cancelled when the link has been used.
    pub(super) fn opened(&self) -> CancellationToken {
        self.opened.clone()
    }
}

impl Authenticator for SignIn {
    fn site(&self) -> &Site {
        &self.site
    }

    fn redeem(&self, presented: &str, _: &Extensions) -> Result<String, SignInError> {
        let mut code = self.code.lock().unwrap_or_else(PoisonError::into_inner);
        // The comparison need not take constant time: nobody can guess a part of 256 random bits.
        code.take_if(|code| code == presented).ok_or(SignInError::Unknown)?;
        self.opened.cancel();
        Ok(self.cookie.to_string())
    }

    fn viewer(&self, cookie: &str) -> Option<Viewer> {
        let viewer = || Viewer {
            fleet_cache: self.fleet_cache.clone(),
            actions: self.actions.clone(),
            user: None,
            over: CancellationToken::new(),
        };
        (*cookie == *self.cookie).then(viewer)
    }

    /// Does nothing, because the session lasts until `muster dashboard` exits.
    fn sign_out(&self, _: &str) {}
}
