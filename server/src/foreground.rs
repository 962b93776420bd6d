//! Implements `muster server run`, which runs a server in the foreground and prints progress messages.

use std::io::{self, ErrorKind, Write as _};
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use muster_cli::{
    args::ServeArgs,
    context::{HOST_CONTEXT, default_path},
    exit::{Exit, Failure},
};
use parking_lot::Mutex;
use tokio::signal::unix::{SignalKind, signal};
use tokio_util::sync::CancellationToken;

use crate::{
    app::{self, FirstContext, Progress, Sockets},
    config::{Config, LogFormat},
    context::Server,
};

/// Runs a server until SIGTERM or Ctrl-C. A second signal exits immediately.
pub async fn run(args: ServeArgs) -> anyhow::Result<()> {
    let config = Config::load(args.config.as_deref()).map_err(Failure::invalid)?;
    if args.print_config {
        print!("{}", config.print());
        return Ok(());
    }
    if config.lacks_seal_credential() {
        let why =
            "these settings take the seal key from a systemd credential, which is only available to muster.service";
        return Err(Failure::new(Exit::Invalid, why)
            .with_next("start the service, as root: muster server init")
            .into());
    }
    let traces = crate::logging::traces(&config.log)?;
    crate::logging::start(&config.log, traces.as_ref())?;
    // Most of a connection's buffers are never written, but in a huge page they still use memory.
    // See docs/decisions/0026-a-server-uses-no-huge-pages.md.
    if let Err(err) = rustix::thread::disable_transparent_huge_pages(true) {
        tracing::debug!(%err, "transparent huge pages stay on");
    }
    let shutdown = CancellationToken::new();
    tokio::spawn(stop_on_signal(shutdown.clone())?);
    let sockets = Sockets::bind(&config).map_err(with_advice)?;
    let progress =
        ConsoleProgress { is_human_readable: config.log.format == LogFormat::Text, ..ConsoleProgress::default() };
    app::serve(config, sockets, &progress, shutdown).await.map_err(with_advice)
}

/// Adds a suggested fix to common first-start errors: permission denied and address in use.
fn with_advice(error: anyhow::Error) -> anyhow::Error {
    let next = match error.chain().find_map(|cause| cause.downcast_ref::<io::Error>()).map(io::Error::kind) {
        Some(ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem) => {
            "run it as root or as the owner of its directories, or use a directory that you own: \
             MUSTER_DATA_DIR=~/muster/data muster server run"
        }
        Some(ErrorKind::AddrInUse) => {
            "if a server is already running here, check `muster status`. Otherwise choose other ports under \
             [server.ports] in its settings; muster server run --print-config shows them"
        }
        _ => return error,
    };
    Failure::new(Exit::Failed, format!("{error:#}")).with_next(next).into()
}

#[expect(clippy::disallowed_methods, reason = "a second signal exits immediately, skipping graceful shutdown")]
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
        tracing::info!("shutting down; a second signal exits immediately");
        shutdown.cancel();
        next().await;
        std::process::exit(1);
    })
}

#[derive(Default)]
struct ConsoleProgress {
    /// Whether the log format is text. Progress messages for humans are not printed if it is JSON.
    is_human_readable: bool,
    /// Path of the seal key, if it was generated during this start.
    new_key: OnceLock<PathBuf>,
    /// The result of the last attempt to write the administrator's CLI context file. Used to avoid
    /// logging the same result twice.
    user: Mutex<Option<Result<(), String>>>,
}

impl ConsoleProgress {
    /// Returns getting-started instructions for a fleet that has no cluster yet.
    fn first_steps(&self, server: &Server) -> String {
        let key = self.new_key.get().map(|path| {
            format!("Copy its seal key to a safe place: {}. Without it the data can't be decrypted.\n", path.display())
        });
        format!(
            "\nMuster is ready, and has no cluster yet. Machines reach it at {}.\n{}\
             Next: leave it running. In another terminal, as the same user:\n  \
             muster cluster create NAME --endpoint HOST:6443 --kubernetes VERSION --manifest NETWORK-PLUGIN.yaml\n  \
             muster get nodes -w\n\n",
            server.urls().enrolment.join(", "),
            key.unwrap_or_default(),
        )
    }
}

impl Progress for ConsoleProgress {
    fn key_created(&self, path: &Path) {
        self.new_key.get_or_init(|| path.to_owned());
        tracing::warn!(path = %path.display(), "generated a new seal key; keep a copy elsewhere: without it the data can't be decrypted");
    }

    fn sealed(&self, why: &str) {
        eprintln!("This server is sealed and not serving requests: {why}");
    }

    fn serving(&self, server: &Server) {
        tracing::info!(fleet = %server.fleet, enrolment = server.urls().enrolment.join(","), "serving");
        let has_context = matches!(*self.user.lock(), Some(Ok(())));
        if self.is_human_readable && has_context && server.store.read(|state| state.clusters.is_empty()) {
            // Ignore write errors: the server keeps running after its terminal closes.
            let _ = io::stderr().write_all(self.first_steps(server).as_bytes());
        }
    }

    fn user(&self, context: &FirstContext<'_>) {
        let Some(path) = default_path(None) else { return };
        let written = context.write(&path, HOST_CONTEXT).map_err(|err| format!("{err:#}"));
        let mut last_reported = self.user.lock();
        if last_reported.as_ref() == Some(&written) {
            return;
        }
        match &written {
            Ok(()) => {
                tracing::info!(config = %path.display(), context = HOST_CONTEXT, "wrote this host's client context")
            }
            Err(err) => tracing::warn!(err, "failed to write this host's client context"),
        }
        *last_reported = Some(written);
    }
}
