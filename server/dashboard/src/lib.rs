//! `muster dashboard`: serves the fleet's web pages on loopback. It calls the servers with the
//! user's own certificate, so browsers need not trust the fleet's CA, and the dashboard survives
//! the loss of a server. A server can serve the same pages, using its own [`Authenticator`] and
//! in-process calls.
//!
//! - `cache` caches the fleet's records and keeps them up to date.
//! - `machines`, `table`, `racks`, `eta` and `timeline` derive views from the records.
//! - `choices` lists the options offered to a user, and `actions` executes them.
//! - `notices` stores an action's result for the next page.
//! - `pages` renders HTML that works without scripts.
//! - `auth` controls access, and `sign_in` implements it for this command.
//!
//! The dashboard deliberately has no state of its own. All data comes from the fleet, and all
//! actions run under the user's name.

mod actions;
mod auth;
mod cache;
mod choices;
mod demo;
mod eta;
mod machines;
mod notices;
mod pages;
mod racks;
mod sign_in;
mod table;
mod timeline;

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr};
use std::rc::Rc;

use muster_cli::args::DashboardArgs;
use muster_cli::client::{Session, renewal};
use muster_cli::common_args::Globals;
use muster_cli::console::Console;
use muster_cli::context;
use muster_cli::environment::Environment;
use muster_cli::exit::{Exit, Failure};
use tokio::net::TcpListener;
use tokio::task::LocalSet;

pub use actions::{ActionRequest, Actions, queue, run as perform};
pub use auth::{Authenticator, Role, SignInError, SingleSignOn, Site, User, Viewer};
pub use cache::{FleetCache, follow};
pub use demo::DemoPages;
pub use muster_cli::login::code_flow::CodeVerifier;
pub use pages::{SIGN_IN_BYTES_MAX, router};

use sign_in::SignIn;

/// A factory for admin API sessions to one fleet as one user.
pub struct Fleet {
    open: Box<dyn Fn() -> Result<Session, Failure>>,
    learn: Box<dyn Fn(&Session)>,
}

impl Fleet {
    /// Creates a session factory that calls `open` for each new admin API session.
    pub fn from_session_factory(open: impl Fn() -> Result<Session, Failure> + 'static) -> Self {
        Self { open: Box::new(open), learn: Box::new(|_| {}) }
    }

    /// Creates a session factory for the current client context. Each new session reloads the
    /// context, so it uses renewed certificates and new server addresses.
    fn from_context(globals: &Globals, environment: &Environment) -> Self {
        let (globals, environment) = (globals.clone(), environment.clone());
        let (own, theirs) = (globals.clone(), environment.clone());
        let open = move || {
            let context = context::choose(&globals, &environment)?;
            renewal::reject_expired(&context, cache::now())?;
            Session::from_context(&context, globals.timeout)
        };
        let learn = move |session: &Session| {
            // Ignore a failure: the file may belong to another user, and the known servers still
            // work.
            drop(context::learn(&own, &theirs, &session.last_response_metadata(), &session.url()));
        };
        Self { open: Box::new(open), learn: Box::new(learn) }
    }

    fn open(&self) -> Result<Session, Failure> {
        (self.open)()
    }

    fn learn(&self, session: &Session) {
        (self.learn)(session);
    }
}

/// Runs `muster dashboard` until serving fails.
///
/// # Errors
/// Fails if the context is invalid, or the port cannot be opened.
pub async fn run(
    args: &DashboardArgs,
    globals: &Globals,
    environment: &Environment,
    console: &mut Console,
) -> Result<Exit, Failure> {
    let fleet = Rc::new(Fleet::from_context(globals, environment));
    // Report an invalid context here rather than on a page.
    fleet.open()?;
    let (sign_in, serving) = open(args.port, fleet, FleetCache::default()).await?;
    console.data(sign_in.link())?;
    console.info(
        "Open this link in a browser on this machine: it works once. Ctrl-C stops the dashboard without affecting \
         the fleet.",
    );
    Err(serving.await)
}

/// Binds `port` on both the IPv4 and IPv6 loopback addresses. Binding both prevents another local
/// user from listening on one of them and intercepting the dashboard's sign-in link.
async fn listen(port: u16) -> io::Result<(TcpListener, Option<TcpListener>)> {
    let first = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await?;
    match TcpListener::bind((Ipv6Addr::LOCALHOST, first.local_addr()?.port())).await {
        Err(error) if error.kind() == io::ErrorKind::AddrInUse => Err(error),
        // Other errors mean that the host has no IPv6.
        second => Ok((first, second.ok())),
    }
}

/// Listens on loopback and returns a future that serves the pages. The future completes only if
/// serving fails.
async fn open(
    port: u16,
    fleet: Rc<Fleet>,
    fleet_cache: FleetCache,
) -> Result<(SignIn, impl Future<Output = Failure>), Failure> {
    let failed =
        move |error: io::Error| Failure::new(Exit::Failed, format!("cannot listen on localhost:{port}: {error}"));
    let (listener, second) = listen(port).await.map_err(failed)?;
    let port = listener.local_addr().map_err(failed)?.port();
    let (actions, action_rx) = actions::queue();
    let sign_in = SignIn::new(port, fleet_cache.clone(), actions)?;
    // Sessions are bound to one thread; the pages may run on any.
    let all = LocalSet::new();
    all.spawn_local(cache::follow(Rc::clone(&fleet), fleet_cache));
    all.spawn_local(actions::run(fleet, action_rx));
    let pages = pages::router(sign_in.clone());
    if let Some(second) = second {
        all.spawn_local(axum::serve(second, pages.clone()).into_future());
    }
    let serving = async move {
        let result = all.run_until(async { axum::serve(listener, pages).await }).await;
        failed(result.err().unwrap_or_else(|| io::ErrorKind::NotConnected.into()))
    };
    Ok((sign_in, serving))
}

#[cfg(test)]
mod tests;
