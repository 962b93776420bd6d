//! `muster dashboard`: shows the fleet in this terminal, or with `--web` as pages on this machine's
//! loopback. Both call the servers with the operator's own certificate, so browsers need not trust
//! the fleet's CA, and the loss of one server does not matter. A server can serve the same pages,
//! with its own [`Gate`] and in-process calls.
//!
//! Reading order: `board` holds and updates the fleet's records; `machines`, `racks`, `pace` and
//! `timeline` derive views from them; `choices` lists what an operator can choose, `actions`
//! carries it out, and `notices` keeps the result for the next page; `terminal` is the read-only TUI;
//! `pages` renders HTML that works without scripts; `gate` controls access, and `sign_in` is the
//! gate of this command.
//!
//! Absent on purpose: a state of its own. Whatever is shown or done is in the fleet, under the
//! operator's name.

mod actions;
mod board;
mod choices;
mod gate;
mod machines;
mod notices;
mod pace;
mod pages;
mod racks;
mod rehearsal;
mod sign_in;
mod terminal;
mod timeline;

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr};
use std::rc::Rc;

use tokio::net::TcpListener;
use tokio::task::LocalSet;

pub use actions::{ActionRequest, Actions, queue, run as perform};
pub use board::{Board, follow};
pub use gate::{Gate, NotIn, Operator, Role, Site, Viewer};
pub use pages::{SIGN_IN_BYTES_MAX, router};
pub use rehearsal::RehearsalPages;

use crate::args::{DashboardArgs, Globals};
use crate::client::{Session, renewal};
use crate::console::Console;
use crate::context;
use crate::environment::Environment;
use crate::exit::{Exit, Failure};
use sign_in::SignIn;

/// Opens sessions to a fleet as one operator.
pub struct Fleet {
    open: Box<dyn Fn() -> Result<Session, Failure>>,
    learn: Box<dyn Fn(&Session)>,
}

impl Fleet {
    /// Uses the sessions that `open` returns. Each is used for a few calls.
    pub fn called_by(open: impl Fn() -> Result<Session, Failure> + 'static) -> Self {
        Self { open: Box::new(open), learn: Box::new(|_| {}) }
    }

    /// Uses the current context. It is read again for each session, because certificates are
    /// renewed and servers change while the dashboard is open. Reported servers are saved to it.
    fn of_context(globals: &Globals, environment: &Environment) -> Self {
        let (globals, environment) = (globals.clone(), environment.clone());
        let (own, theirs) = (globals.clone(), environment.clone());
        let open = move || {
            let context = context::choose(&globals, &environment)?;
            renewal::refuse_run_out(&context, board::now())?;
            Session::of_context(&context, globals.timeout)
        };
        let learn = move |session: &Session| {
            // Ignore a failure: the file may belong to another user, and the known servers still
            // work.
            drop(context::learn(&own, &theirs, &session.told(), &session.url()));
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

pub(super) async fn run(
    args: &DashboardArgs,
    globals: &Globals,
    environment: &Environment,
    console: &mut Console,
) -> Result<Exit, Failure> {
    if !args.web {
        terminal::refuse_early(environment.is_dumb)?;
    }
    let fleet = Rc::new(Fleet::of_context(globals, environment));
    // Report errors in the context here, not on a page.
    fleet.open()?;
    if args.web { serve(args.port, fleet, console).await } else { terminal::run(fleet, console.has_colour()).await }
}

/// Binds the port on both loopback addresses. A browser may use either, and another user who held
/// one of them would receive the link.
async fn listen(port: u16) -> io::Result<(TcpListener, Option<TcpListener>)> {
    let first = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await?;
    match TcpListener::bind((Ipv6Addr::LOCALHOST, first.local_addr()?.port())).await {
        Err(error) if error.kind() == io::ErrorKind::AddrInUse => Err(error),
        // A machine without IPv6.
        second => Ok((first, second.ok())),
    }
}

async fn serve(port: u16, fleet: Rc<Fleet>, console: &mut Console) -> Result<Exit, Failure> {
    let (sign_in, serving) = open(port, fleet, Board::default()).await?;
    console.data(sign_in.link())?;
    console.say("Open this link in a browser on this machine: it works once. Ctrl-C ends the pages and changes nothing in the fleet.");
    Err(serving.await)
}

/// Listens on loopback. The returned future serves the pages, and ends only if that fails.
async fn open(port: u16, fleet: Rc<Fleet>, board: Board) -> Result<(SignIn, impl Future<Output = Failure>), Failure> {
    let failed =
        move |error: io::Error| Failure::new(Exit::Failed, format!("localhost:{port} can't be listened on: {error}"));
    let (listener, second) = listen(port).await.map_err(failed)?;
    let port = listener.local_addr().map_err(failed)?.port();
    let (actions, asked) = actions::queue();
    let sign_in = SignIn::new(port, board.clone(), actions)?;
    // Sessions are bound to one thread; the pages may run on any.
    let all = LocalSet::new();
    all.spawn_local(board::follow(Rc::clone(&fleet), board));
    all.spawn_local(actions::run(fleet, asked));
    let pages = pages::router(sign_in.clone());
    if let Some(second) = second {
        all.spawn_local(axum::serve(second, pages.clone()).into_future());
    }
    let serving = async move {
        let ended = all.run_until(async { axum::serve(listener, pages).await }).await;
        failed(ended.err().unwrap_or_else(|| io::ErrorKind::NotConnected.into()))
    };
    Ok((sign_in, serving))
}

#[cfg(test)]
mod tests;
