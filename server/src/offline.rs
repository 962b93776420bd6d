//! Commands that work on a stopped server's disk: `muster storage` and `muster restore`. The data
//! directory's lock ensures that the server is stopped.

mod lead_alone;
mod restore;
mod survivor;

use std::path::PathBuf;

use muster_cli::{
    args::{StoppedArgs, StorageCommand},
    exit::{Exit, Failure},
};
use muster_secrets::backup::Archive;
use muster_state::State;
use muster_trust::sealing::SealingPublicKey;

use crate::operations::{snapshots::Store, take_backup};
use survivor::Survivor;

pub use restore::run as restore;

/// Runs a `muster storage` subcommand.
///
/// # Errors
/// Fails if the server is running, its Raft log is missing or corrupt, or a disk operation fails.
pub async fn storage(command: StorageCommand) -> anyhow::Result<()> {
    match command {
        StorageCommand::LeadAlone(args) => lead_alone::run(args).await,
        // The CLI handles this command itself: it calls `backup` and writes the file.
        StorageCommand::Backup(_) => {
            Err(Failure::new(Exit::Failed, "internal error: storage backup was dispatched to the wrong handler").into())
        }
    }
}

/// Creates a backup from a stopped server's disk, encrypted to `public`. Also returns the path of
/// each cluster's newest intact etcd snapshot on this disk.
///
/// No approval through the Raft log is needed: anyone with the disk and its seal key already has
/// all the data.
///
/// # Errors
/// Returns the errors of [`Survivor::open`], or an error if the backup cannot be encrypted.
pub async fn backup(args: StoppedArgs, public: SealingPublicKey) -> anyhow::Result<(Archive, Vec<PathBuf>)> {
    let survivor = Survivor::open(&args).await?;
    let (state, index) = (survivor.log.read(State::clone), survivor.log.last_index());
    let sealed = take_backup::seal((&state, &survivor.history), &survivor.keys.sealer, index, &public);
    let store = Store::new(&survivor.config.server.data_dir, 0, 0);
    let newest = state.clusters.values().filter_map(|cluster| {
        let sound = cluster
            .snapshots
            .kept
            .iter()
            .rfind(|it| store.disk().is_sound(&it.key.id, it.content.sha256).unwrap_or_default());
        store.disk().path(&sound?.key.id).ok()
    });
    let files = newest.collect();
    survivor.close().await;
    Ok((sealed?, files))
}
