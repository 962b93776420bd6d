//! Serves the dashboard to operators' browsers. `muster_cli::dashboard` renders the pages; this
//! module tracks who is signed in.
//!
//! A signed-in browser has exactly its operator's rights: each call goes through [`Inside`] as that
//! operator, and passes the same checks as an external call. All browsers share one copy of the
//! records. It is kept up to date with the rights of a signed-in operator, for as long as anybody
//! is signed in.

use std::{
    net::{IpAddr, Ipv4Addr},
    rc::Rc,
    sync::{Arc, Weak},
    time::Duration,
};

use axum::{
    extract::Request,
    middleware::{Next, from_fn},
    response::Response,
};
use http::{Extensions, Uri, header};
use muster_cli::{
    client::Session,
    dashboard::{Actions, Board, Fleet, Gate, NotIn, Operator, Role, Site, Viewer, follow, perform, queue, router},
};
use muster_state::{Digest, record::OperatorRole};
use muster_trust::Peer;
use parking_lot::Mutex;
use tokio::{
    io::{AsyncRead, AsyncWrite},
    task::JoinHandle,
    time::{Instant, timeout},
};
use tokio_stream::Stream;
use tokio_util::{
    sync::{CancellationToken, DropGuard},
    task::LocalPoolHandle,
};
use tonic::transport::Channel;

use crate::{
    api::{inside::Inside, middleware::until_revoked},
    operations::Server,
    sign_in::{ExpiringMap, NoRandomness, Refused, SignIn},
    web::{
        connection::{self, Download, Remote},
        metrics::{self, AuthenticationFailure},
    },
};

/// How long a browser stays signed in: a day at work.
const SESSION_LIVES: Duration = Duration::from_secs(8 * 3600);
/// Maximum signed-in browsers. Beyond that, the session that expires first is dropped.
const SESSIONS_MAX: usize = 256;
/// The type of an answer that lasts for as long as a page is open.
const EVENTS: &str = "text/event-stream";

/// Signs operators in to this server's pages, and knows which browsers are. Cheap to clone.
#[derive(Clone)]
pub struct Desk(Arc<Inner>);

struct Inner {
    server: Server,
    sign_in: Arc<SignIn>,
    inside: Inside,
    /// This server's own name in what people read.
    url: Uri,
    site: Site,
    /// The thread for client sessions, which are not `Send`.
    thread: LocalPoolHandle,
    // Locked only for a map operation, never across an await.
    signed_in: Mutex<SignedIn>,
}

struct SignedIn {
    browsers: ExpiringMap<Browser>,
    board: Weak<OpenBoard>,
}

/// A browser that has signed in.
struct Browser {
    operator: Peer,
    channel: Channel,
    actions: Actions,
    board: Arc<OpenBoard>,
    over: CancellationToken,
    /// Ends the browser's event streams when this record is dropped.
    _over: DropGuard,
}

/// The one copy of the records, kept up to date until nobody holds it.
struct OpenBoard {
    board: Board,
    follows: JoinHandle<()>,
}

impl Drop for OpenBoard {
    fn drop(&mut self) {
        self.follows.abort();
    }
}

/// Serves the connections from `incoming` until it ends, or until `shutdown`. `incoming` does the
/// handshakes and limits their number.
pub async fn serve<S>(incoming: impl Stream<Item = (S, IpAddr)> + Unpin, desk: Desk, shutdown: CancellationToken)
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    connection::serve(incoming, router(desk).layer(from_fn(hold)), shutdown).await;
}

/// Exempts a page's event stream from the normal lifetime of a connection.
async fn hold(request: Request, next: Next) -> Response {
    let download = request.extensions().get::<Download>().cloned();
    let answer = next.run(request).await;
    if answer.headers().get(header::CONTENT_TYPE).is_some_and(|kind| kind == EVENTS) {
        download.iter().for_each(Download::begins);
    }
    answer
}

impl Desk {
    /// For the pages of that server, to which `sign_in` leads. Operators are served by `inside`.
    #[must_use]
    pub fn new(server: Server, sign_in: Arc<SignIn>, inside: Inside) -> Self {
        let url = server.places.own.operators.first().and_then(|url| url.parse().ok());
        Self(Arc::new(Inner {
            url: url.unwrap_or_default(),
            server,
            sign_in,
            inside,
            site: Site {
                scheme: "https://",
                hosts: Vec::new(),
                // With this prefix, browsers accept the cookie only from this host, over TLS, and
                // for the whole host.
                cookie: "__Host-muster".to_owned(),
                attributes: "; Secure; HttpOnly; SameSite=Strict; Path=/".to_owned(),
                command: "muster dashboard --link",
            },
            thread: LocalPoolHandle::new(1),
            signed_in: Mutex::new(SignedIn { browsers: ExpiringMap::new(SESSIONS_MAX), board: Weak::new() }),
        }))
    }

    /// Signs somebody in who has proved to be that operator, and gives the cookie.
    fn enter(&self, operator: Peer) -> Result<String, NoRandomness> {
        let Inner { server, inside, thread, .. } = &*self.0;
        let left = Duration::from_millis(operator.not_after_ms.saturating_sub(server.ledger.clock_ms()));
        let (lives, over) = (SESSION_LIVES.min(left), CancellationToken::new());
        let (channel, (actions, asked)) = (inside.channel(&operator), queue());
        let (desk, own) = (self.clone(), channel.clone());
        thread.spawn_pinned(move || perform(Rc::new(desk.called_by(&own)), asked));
        let mut signed_in = self.0.signed_in.lock();
        let board = signed_in.board.upgrade().unwrap_or_else(|| Arc::new(self.open_board()));
        signed_in.board = Arc::downgrade(&board);
        let (watched, _over) = (operator.clone(), over.clone().drop_guard());
        let browser = Browser { operator, channel, actions, board, over: over.clone(), _over };
        let cookie = signed_in.browsers.keep(Instant::now() + lives, browser)?;
        drop(signed_in);
        tokio::spawn(self.clone().end(watched, lives, over));
        Ok(cookie)
    }

    /// Signs the browser out when its time is over or its operator is revoked, if nobody has done
    /// so before.
    async fn end(self, operator: Peer, lives: Duration, over: CancellationToken) {
        let key = Digest(*operator.spki_fingerprint.as_bytes());
        let reason = timeout(lives, until_revoked(&self.0.server, operator.spiffe.id(), &key));
        let _ = over.run_until_cancelled(reason).await;
        // Cancel and remove under one lock, so that nobody sees an ended session.
        let mut signed_in = self.0.signed_in.lock();
        over.cancel();
        signed_in.browsers.retain(|browser| !browser.over.is_cancelled());
    }

    /// Opens the shared records. They are followed with the rights of one signed-in operator; when
    /// that session ends, another takes over.
    fn open_board(&self) -> OpenBoard {
        let (board, desk) = (Board::default(), Arc::downgrade(&self.0));
        let followed = board.clone();
        let follows = self.0.thread.spawn_pinned(move || async move {
            while let Some((fleet, over)) = desk.upgrade().and_then(|desk| Self(desk).of_somebody()) {
                over.run_until_cancelled(Box::pin(follow(Rc::new(fleet), followed.clone()))).await;
            }
        });
        OpenBoard { board, follows }
    }

    /// A client with the rights of some signed-in operator, and the token that is cancelled when
    /// that session ends.
    fn of_somebody(&self) -> Option<(Fleet, CancellationToken)> {
        let signed_in = self.0.signed_in.lock();
        let Browser { channel, over, .. } = signed_in.browsers.all().next()?;
        Some((self.called_by(channel), over.clone()))
    }

    /// The fleet as it is called on that channel.
    fn called_by(&self, channel: &Channel) -> Fleet {
        let (url, channel) = (self.0.url.clone(), channel.clone());
        Fleet::called_by(move || Ok(Session::inside(url.clone(), channel.clone())))
    }
}

impl Gate for Desk {
    fn site(&self) -> &Site {
        &self.0.site
    }

    fn redeem(&self, code: &str, request: &Extensions) -> Result<String, NotIn> {
        let from = request.get::<Remote>().map_or(Ipv4Addr::UNSPECIFIED.into(), |Remote(from)| *from);
        let operator = self.0.sign_in.redeem(code, from).map_err(|refused| {
            metrics::authentication_failed(AuthenticationFailure::Token);
            match refused {
                Refused::Unknown => NotIn::Unknown,
                Refused::TooMany => NotIn::TooMany,
            }
        })?;
        tracing::info!(operator = operator.spiffe.id(), %from, "an operator signed in to the pages of this server");
        self.enter(operator).map_err(|err| {
            tracing::error!(err = %err, "nobody can sign in to the pages of this server");
            NotIn::Unknown
        })
    }

    fn viewer(&self, cookie: &str) -> Option<Viewer> {
        let signed_in = self.0.signed_in.lock();
        let browser = signed_in.browsers.find(cookie, Instant::now())?;
        let (name, key) = (browser.operator.spiffe.id(), Digest(*browser.operator.spki_fingerprint.as_bytes()));
        let role = match self.0.server.ledger.read(|state| state.role_of_operator(name, &key))? {
            OperatorRole::Look => Role::Look,
            OperatorRole::Approve => Role::Approve,
            OperatorRole::Administer => Role::Administer,
        };
        Some(Viewer {
            board: browser.board.board.clone(),
            actions: browser.actions.clone(),
            operator: Some(Operator { name: name.to_owned(), role }),
            over: browser.over.clone(),
        })
    }

    fn sign_out(&self, cookie: &str) {
        drop(self.0.signed_in.lock().browsers.take(cookie, Instant::now()));
    }
}
