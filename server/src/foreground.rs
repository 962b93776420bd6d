//! `muster serve`: runs a server in the foreground, with messages for the person who started it.

use std::path::Path;
use std::sync::{Mutex, PoisonError};

use muster_cli::{args::ServeArgs, context::default_path};
use tokio::signal::unix::{SignalKind, signal};
use tokio_util::sync::CancellationToken;

use crate::{
    app::{self, FirstContext, Progress, Sockets},
    config::Config,
    operations::Server,
};

/// Name of the context that a first start writes.
const CONTEXT: &str = "local";

/// Runs a server until SIGTERM or Ctrl-C; a second signal ends it at once.
pub async fn run(args: ServeArgs) -> anyhow::Result<()> {
    let config = Config::load(args.config.as_deref())?;
    if args.print_config {
        print!("{}", config.print());
        return Ok(());
    }
    let traces = crate::logging::traces(&config.log)?;
    crate::logging::start(&config.log, traces.as_ref())?;
    let shutdown = CancellationToken::new();
    tokio::spawn(stop_on_signal(shutdown.clone())?);
    let sockets = Sockets::bind(&config)?;
    app::serve(config, sockets, &Words::default(), shutdown).await
}

#[expect(clippy::disallowed_methods, reason = "a second signal means now, without the grace that the first one gives")]
fn stop_on_signal(shutdown: CancellationToken) -> anyhow::Result<impl Future<Output = ()>> {
    // Installing a handler disables SIGHUP's default action, so the server outlives its terminal.
    drop(signal(SignalKind::hangup())?);
    let (mut terminate, mut interrupt) = (signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?);
    Ok(async move {
        let mut next = async || {
            tokio::select! {
                _ = terminate.recv() => {}
                _ = interrupt.recv() => {}
            }
        };
        next().await;
        tracing::info!("stopping; a second signal ends it at once");
        shutdown.cancel();
        next().await;
        std::process::exit(1);
    })
}

#[derive(Default)]
struct Words {
    /// The last logged result of writing the operator's context.
    operator: Mutex<Option<Result<(), String>>>,
}

impl Progress for Words {
    fn key_made(&self, path: &Path) {
        tracing::warn!(path = %path.display(), "made a new seal key; keep a copy elsewhere: without it the data can't be opened");
    }

    fn sealed(&self, why: &str) {
        eprintln!("This server is sealed and serves nobody: {why}");
    }

    fn serving(&self, server: &Server) {
        tracing::info!(fleet = %server.fleet, enrolment = server.urls().enrolment.join(","), "serving");
    }

    fn operator(&self, context: &FirstContext<'_>) {
        let Some(path) = default_path(None) else { return };
        let written = context.write(&path, CONTEXT).map_err(|err| format!("{err:#}"));
        let mut said = self.operator.lock().unwrap_or_else(PoisonError::into_inner);
        if said.as_ref() == Some(&written) {
            return;
        }
        match &written {
            Ok(()) => tracing::info!(config = %path.display(), context = CONTEXT, "this host's operator context"),
            Err(err) => tracing::warn!(err, "no operator context was written for this host"),
        }
        *said = Some(written);
    }
}
