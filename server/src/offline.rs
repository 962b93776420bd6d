//! Work on the disk of a server that does not run: `muster storage`, `muster restore`. The data
//! directory's lock says whether it does.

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

/// Seals everything that the server has to that key. No log decides on it: whoever has this disk
/// and its seal key has all of that already.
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
