//! The gate of `muster dashboard --web`: whoever has the link that the command printed. Other users
//! of this machine reach the port as well, and so does every page that the operator's browser
//! shows.

use std::sync::{Arc, Mutex, PoisonError};

use http::Extensions;
use tokio_util::sync::CancellationToken;

use super::actions::Actions;
use super::board::Board;
use super::gate::{Gate, NotIn, Site, Viewer};
use crate::exit::{Exit, Failure};

/// Bytes of a code and of a cookie: nobody guesses them.
const SECRET_BYTES: usize = 32;
/// Hexadecimal digits of the host name: nobody guesses them either, and a DNS label holds 63.
const NAME_DIGITS: usize = 32;

/// The code of the link, which works once, and the cookie that takes its place. Cheap to clone.
#[derive(Clone)]
pub(super) struct SignIn {
    site: Site,
    link: String,
    code: Arc<Mutex<Option<String>>>,
    cookie: Arc<str>,
    board: Board,
    actions: Actions,
}

impl SignIn {
    /// Makes the link to pages on that port of this machine.
    ///
    /// # Errors
    /// If the system gives no randomness.
    pub(super) fn new(port: u16, board: Board, actions: Actions) -> Result<Self, Failure> {
        let secret = || {
            let mut bytes = [0; SECRET_BYTES];
            aws_lc_rs::rand::fill(&mut bytes).map_err(|_| Failure::new(Exit::Failed, "no randomness is to be had"))?;
            Ok::<_, Failure>(hex::encode(bytes))
        };
        // A browser sends a cookie to every port of its host (RFC 6265, 8.5), so the host has a
        // name that nobody else knows. All names below `localhost` are this machine (RFC 6761,
        // 6.3).
        let host = format!("{}.localhost:{port}", &secret()?[..NAME_DIGITS]);
        let site = Site {
            scheme: "http://",
            hosts: vec![host.clone()],
            cookie: "muster".to_owned(),
            attributes: "; HttpOnly; SameSite=Strict; Path=/".to_owned(),
            command: "muster dashboard --web",
        };
        let code = secret()?;
        let link = format!("http://{host}/sign-in?code={code}");
        Ok(Self { site, link, code: Arc::new(Mutex::new(Some(code))), cookie: secret()?.into(), board, actions })
    }

    /// The link to open.
    pub(super) fn link(&self) -> &str {
        &self.link
    }
}

impl Gate for SignIn {
    fn site(&self) -> &Site {
        &self.site
    }

    fn redeem(&self, shown: &str, _: &Extensions) -> Result<String, NotIn> {
        let mut code = self.code.lock().unwrap_or_else(PoisonError::into_inner);
        // Nobody can guess a part of 256 random bits, however long a comparison takes.
        code.take_if(|code| code == shown).map(|_| self.cookie.to_string()).ok_or(NotIn::Unknown)
    }

    fn viewer(&self, cookie: &str) -> Option<Viewer> {
        let viewer = || Viewer {
            board: self.board.clone(),
            actions: self.actions.clone(),
            operator: None,
            over: CancellationToken::new(),
        };
        (*cookie == *self.cookie).then(viewer)
    }

    /// It ends with the command.
    fn sign_out(&self, _: &str) {}
}
