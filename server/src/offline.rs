//! Commands that work on a stopped server's disk: `muster storage` and `muster restore`. The data
//! directory's lock ensures that the server is stopped.

mod lead_alone;
mod restore;
mod survivor;

use muster_cli::{
    args::{StoppedArgs, StorageCommand},
    exit::{Exit, Failure},
};
use muster_secrets::backup::Archive;
use muster_state::State;
use muster_trust::sealing::SealingPublicKey;

use crate::operations::take_backup;
use survivor::Survivor;

pub use restore::run as restore;

/// Runs one of the commands.
///
/// # Errors
/// A server that runs, no log, a log that is damaged, a disk that fails.
pub async fn storage(command: StorageCommand) -> anyhow::Result<()> {
    match command {
        StorageCommand::LeadAlone(args) => lead_alone::run(args).await,
        // The command line writes the file, with what it gets from `backup`.
        StorageCommand::Backup(_) => Err(Failure::new(Exit::Failed, "this command has a runner of its own").into()),
    }
}

/// Seals a backup of this server to `public`. No approval through the log is needed: whoever has
/// the disk and its seal key already has all the data.
///
/// # Errors
/// Those of [`Survivor::open`].
pub async fn backup(args: StoppedArgs, public: SealingPublicKey) -> anyhow::Result<Archive> {
    let survivor = Survivor::open(&args).await?;
    let (state, index) = (survivor.log.read(State::clone), survivor.log.last_index());
    let sealed = take_backup::seal((&state, &survivor.history), &survivor.keys.sealer, index, &public);
    survivor.close().await;
    Ok(sealed?)
}
