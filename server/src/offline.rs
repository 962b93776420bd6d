//! Commands that work on a stopped server's disk: `muster fleet storage` and `muster fleet restore`. The data
//! directory's lock ensures that the server is stopped.

mod force_new_cluster;
mod restore;
mod stopped_server;

use std::path::PathBuf;

use muster_cli::{
    args::{StoppedArgs, StorageCommand},
    exit::{Exit, Failure},
};
use muster_secrets::backup::{Archive, Recipient};

use crate::etcd_backup::Store;
use crate::fleet::backup;
use stopped_server::Survivor;

pub use crate::fleet::restore::Contents;
pub use restore::{restore as restore_with, run as restore};

/// Runs a `muster fleet storage` subcommand.
///
/// # Errors
/// Fails if the server is running, its Raft log is missing or corrupt, or a disk operation fails.
pub async fn storage(command: StorageCommand) -> anyhow::Result<()> {
    match command {
        StorageCommand::ForceNewCluster(args) => force_new_cluster::run(args).await,
        // The CLI handles this command itself: it calls `backup` and writes the file.
        StorageCommand::Backup(_) => {
            Err(Failure::new(Exit::Failed, "internal error: storage backup was dispatched to the wrong handler").into())
        }
    }
}

/// Creates a backup from a stopped server's disk, encrypted to `recipient`. Also returns the path
/// of each cluster's newest intact etcd snapshot on this disk.
///
/// # Errors
/// Returns the errors of [`Survivor::open`], or an error if the backup cannot be encrypted.
pub async fn backup(args: StoppedArgs, recipient: Recipient) -> anyhow::Result<(Archive, Vec<PathBuf>)> {
    let survivor = Survivor::open(&args).await?;
    let backup = build_backup(&survivor, &recipient);
    survivor.close().await;
    backup
}

fn build_backup(survivor: &Survivor, recipient: &Recipient) -> anyhow::Result<(Archive, Vec<PathBuf>)> {
    let (last_stored, index) = (backup::last_stored_audit_record(&survivor.history)?, survivor.log.last_index());
    let capture = survivor.log.read(|state| backup::Capture::new(state, &survivor.history, last_stored))?;
    let (store, sealer) = (Store::new(&survivor.config.server.data_dir, 0, 0), &survivor.keys.sealer);
    let (mut snapshots, mut files) = (Vec::new(), Vec::new());
    for cluster in &capture.clusters {
        let mut kept = cluster.snapshots.good();
        if let Some(newest) = kept.rfind(|it| store.is_intact(it)) {
            snapshots.push(backup::snapshot_input(sealer, cluster, newest)?);
            files.push(store.path(&newest.key.id)?);
        }
    }
    Ok((backup::seal(&capture, sealer, index, recipient, snapshots)?, files))
}
