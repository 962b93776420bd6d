//! Offline access to a stopped server's state and keys, for recovery after a loss of quorum.

use std::{fs, os::unix::fs::MetadataExt as _, path::Path};

use anyhow::{Context as _, bail};
use muster_cli::args::StoppedArgs;
use muster_consensus::{Options, StoppedServer};
use muster_state::State;

use crate::{
    clock::now_ms,
    config::Config,
    context::keyring::{self, Keys},
    history::{self, History},
    identity::{Identity, seal_key},
};

/// A stopped server with its whole log applied and its keys unlocked.
pub(super) struct Survivor {
    pub(super) id: u64,
    pub(super) keys: Keys,
    pub(super) log: StoppedServer<State>,
    pub(super) history: History,
    pub(super) config: Config,
}

impl Survivor {
    /// Opens a stopped server's data directory with its seal key. The directory stays locked until
    /// [`Survivor::close`].
    ///
    /// # Errors
    /// Fails if the server is running, has no Raft log, or is a learner (which has no data keys),
    /// or if the seal key is wrong.
    pub(super) async fn open(args: &StoppedArgs) -> anyhow::Result<Self> {
        let mut config = Config::load(args.config.as_deref()).map_err(muster_cli::exit::Failure::invalid)?;
        seal_key::require_credential(&config)?;
        if let Some(directory) = &args.data_dir {
            config = config.with_data_dir(std::path::absolute(directory)?)?;
        }
        crate::logging::start(&config.log, None)?;
        let directory = &config.server.data_dir;
        check_user(directory)?;
        let identity = Identity::read(directory)?
            .with_context(|| format!("{} is not a server's data directory", directory.display()))?;
        let id = identity.membership().context("this server never belonged to a fleet")?.server;
        let mut own = identity.open(seal_key::find(&config, false, |_| ())?)?.own;
        own.before = seal_key::load_previous(&config)?;
        let log = StoppedServer::<State>::open(Options::new(directory, id)).await?;
        let fleet = log
            .read(|state| state.fleet.clone())
            .context("there is nothing to recover: this server was never initialised")?;
        match keyring::open(&fleet, &own, id, now_ms()) {
            Ok(Some(keys)) => {
                let history = History::open(&history::directory(directory, fleet.id.as_str()));
                Ok(Self { id, keys, log, history, config })
            }
            Ok(None) => {
                log.close().await;
                bail!(
                    "server {id} is a learner: it does not have the data keys needed for recovery. Use a voter's \
                     disk or a backup"
                )
            }
            Err(error) => {
                log.close().await;
                Err(error)
            }
        }
    }

    /// Closes the log and releases the data directory lock.
    pub(super) async fn close(self) {
        self.log.close().await;
    }
}

/// Fails if this process is root and the data directory belongs to another user, because a server
/// running as that user could not open the files that root writes.
fn check_user(directory: &Path) -> anyhow::Result<()> {
    let Ok(found) = fs::metadata(directory) else { bail!("{} can't be opened", directory.display()) };
    if rustix::process::geteuid().is_root() && found.uid() != 0 {
        bail!(
            "{} belongs to user {}, and a server running as that user cannot open files that root writes there: run \
             this command as that user, with `sudo -u '#{}' muster …`",
            directory.display(),
            found.uid(),
            found.uid()
        );
    }
    Ok(())
}
