//! `muster dashboard`: the fleet in this terminal, or with `--web` as pages on this machine's
//! loopback. Both speak to the servers with the operator's own certificate, so no browser meets the
//! fleet's private authority, and the loss of a server changes nothing here. A server can serve the
//! same pages: it brings a [`Gate`] of its own, and its operators' calls come from inside.
//!
//! Reading order: `board` is what is known of the fleet and who keeps it up to date; `machines` and
//! `timeline` are what is made of it; `choices` is what an operator can choose from, and `actions`
//! does it; `terminal` shows all of it there; `pages` renders, and works without scripts; `gate`
//! says who may ask, and `sign_in` is the gate of the command.
//!
//! Absent on purpose: a state of its own. Whatever is shown or done is in the fleet, under the
//! operator's name.

mod actions;
mod board;
mod choices;
mod gate;
mod machines;
mod pages;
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

use crate::args::{DashboardArgs, Globals};
use crate::client::{Session, renewal};
use crate::console::Console;
use crate::context;
use crate::environment::Environment;
use crate::exit::{Exit, Failure};
use sign_in::SignIn;

/// A fleet, and who calls it.
pub struct Fleet {
    open: Box<dyn Fn() -> Result<Session, Failure>>,
    learn: Box<dyn Fn(&Session)>,
}

impl Fleet {
    /// Called by the sessions that `open` gives, each for a few calls.
    pub fn called_by(open: impl Fn() -> Result<Session, Failure> + 'static) -> Self {
        Self { open: Box::new(open), learn: Box::new(|_| {}) }
    }

    /// The fleet of the context, with what that says by now: certificates are renewed and servers
    /// come and go while somebody looks. The servers that are named are written down, so that the
    /// loss of those that are known now changes nothing.
    fn of_context(globals: &Globals, environment: &Environment) -> Self {
        let (globals, environment) = (globals.clone(), environment.clone());
        let (own, theirs) = (globals.clone(), environment.clone());
        let open = move || {
            let context = context::choose(&globals, &environment)?;
            renewal::refuse_run_out(&context, board::now())?;
            Session::of_context(&context, globals.timeout)
        };
        let learn = move |session: &Session| {
            // The file may belong to somebody else; the pages go on with the servers that it has.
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
    // What is wrong with the context is said here, and not on a page.
    fleet.open()?;
    if args.web { serve(args.port, fleet, console).await } else { terminal::run(fleet, console.has_colour()).await }
}

/// The port on both loopback addresses: a browser tries either for the link's name, and another
/// user who had one of them would get the link.
async fn listen(port: u16) -> io::Result<(TcpListener, Option<TcpListener>)> {
    let first = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await?;
    match TcpListener::bind((Ipv6Addr::LOCALHOST, first.local_addr()?.port())).await {
        Err(error) if error.kind() == io::ErrorKind::AddrInUse => Err(error),
        // A machine without IPv6.
        second => Ok((first, second.ok())),
    }
}

async fn serve(port: u16, fleet: Rc<Fleet>, console: &mut Console) -> Result<Exit, Failure> {
    let failed =
        |error: io::Error| Failure::new(Exit::Failed, format!("localhost:{port} can't be listened on: {error}"));
    let (listener, second) = listen(port).await.map_err(failed)?;
    let port = listener.local_addr().map_err(failed)?.port();
    let board = Board::default();
    let (actions, asked) = actions::queue();
    let sign_in = SignIn::new(port, board.clone(), actions)?;
    console.data(sign_in.link())?;
    console.say("Open this link in a browser on this machine: it works once. Ctrl-C ends the pages and changes nothing in the fleet.");
    // A session belongs to one thread, and pages to any.
    let all = LocalSet::new();
    all.spawn_local(board::follow(Rc::clone(&fleet), board));
    all.spawn_local(actions::run(fleet, asked));
    let pages = pages::router(sign_in);
    if let Some(second) = second {
        all.spawn_local(axum::serve(second, pages.clone()).into_future());
    }
    all.run_until(async { axum::serve(listener, pages).await }).await.map_err(failed)?;
    Ok(Exit::Done)
}

#[cfg(test)]
mod tests;
