//! Implements `muster fleet restore`, which populates an empty data directory from a backup for `muster
//! server run` to start from.

use std::path::Path;

use anyhow::{Context as _, bail};
use muster_cli::args::RestoreArgs;
use muster_consensus::{Consensus, Options, Peer};
use muster_secrets::backup::EmbeddedFile;
use muster_secrets::seal::SealKey;
use muster_state::State;
use muster_storage::directory::DataDirectory;

use super::Contents;
use crate::fleet::restore;
use crate::{
    clock::now_ms,
    config::Config,
    etcd_backup::Store,
    fleet::restore::Restored,
    history::{self, History},
    identity::{Identity, MembershipStatus, seal_key},
};

/// ID of the restored fleet's first server, regardless of the old fleet's server IDs.
const FOUNDER: u64 = 1;
/// The name of the directory that `mkfs` creates in an otherwise empty file system.
const LOST_AND_FOUND: &str = "lost+found";

/// Restores a backup into the data directory, and prints the result and the next steps.
///
/// # Errors
/// Fails if the data directory is not empty, the seal key is unavailable, or the backup's secrets
/// cannot be decrypted.
pub async fn run(args: RestoreArgs, contents: Contents) -> anyhow::Result<()> {
    let mut config = Config::load(args.config.as_deref()).map_err(muster_cli::exit::Failure::invalid)?;
    seal_key::require_credential(&config)?;
    if let Some(directory) = args.data_dir {
        config = config.with_data_dir(std::path::absolute(directory)?)?;
    }
    crate::logging::start(&config.log, None)?;
    restore(&config, contents, None).await?;
    eprintln!("Next: make sure that no server of the old fleet comes back, then: {}", config.start_command());
    Ok(())
}

/// Restores a backup into the data directory of `config`, and prints the result. `key` is the seal
/// key, if this process cannot load it from the configured source.
///
/// # Errors
/// Returns the errors of [`run`].
pub async fn restore(config: &Config, contents: Contents, key: Option<SealKey>) -> anyhow::Result<()> {
    let created_ms = contents.head.created_ms;
    let restored = restore_data_dir(config, contents, key).await?;
    let Restored { fleet, old_fleet, pin, .. } = restored;
    let age_h = now_ms().saturating_sub(created_ms) / 3_600_000;
    println!("restored into {}: fleet {fleet}, pin {pin}", config.server.data_dir.display());
    eprintln!(
        "This is the state of fleet {old_fleet} from {age_h} hours ago, with a new ID and the same pin. The old \
         fleet's tokens, user certificates and servers are no longer valid; each machine must be approved again."
    );
    Ok(())
}

async fn restore_data_dir(config: &Config, contents: Contents, key: Option<SealKey>) -> anyhow::Result<Restored> {
    if config.server.id.is_some_and(|id| id.get() != FOUNDER) {
        bail!("server.id must be {FOUNDER}, or unset: a restored server is the first server of a new fleet");
    }
    let directory = &config.server.data_dir;
    check_empty(directory)?;
    let find_key = || {
        seal_key::find(config, true, |path| {
            tracing::warn!(path = %path.display(), "generated a new seal key; keep a copy elsewhere: without it the data can't be decrypted");
        })
    };
    let key = key.map_or_else(find_key, Ok)?;
    let (audit, enclosed) = (contents.audit.clone(), contents.snapshots.clone());
    let mut restored = restore::build(contents, &key, FOUNDER, now_ms())?;
    forget_other_snapshots(&mut restored.state, &enclosed);
    let options = Options::new(directory, FOUNDER);
    let peer = Peer { address: config.server.peer_address() };
    Consensus::<State>::bootstrap_from(options, peer, &restored.state).await?;
    let history = History::open(&history::directory(directory, restored.fleet.as_str()));
    audit
        .read_audit_records(|page| history.add_audit_records_blocking(page))
        .context("cannot restore the audit log")?;
    put_snapshots(config, &restored.state, &enclosed);
    // Write the identity last, so that no server starts on a partially restored directory.
    let _owned = DataDirectory::open(directory)?;
    Identity::create(directory, key, MembershipStatus::Founder)?;
    Ok(restored)
}

/// Drops the records of etcd snapshots that the backup does not contain. The restored server
/// reports the missing snapshots after it starts.
fn forget_other_snapshots(state: &mut State, enclosed: &[EmbeddedFile]) {
    for cluster in state.clusters.values_mut() {
        cluster.snapshots.retain(|snapshot| enclosed.iter().any(|it| it.sha256 == snapshot.content.sha256));
    }
}

/// Stores the backup's etcd snapshots. The fleet works without them, so failures are only logged.
fn put_snapshots(config: &Config, state: &State, enclosed: &[EmbeddedFile]) {
    let store = Store::new(&config.server.data_dir, config.snapshots.max_size_mib, config.snapshots.min_free_mib);
    for cluster in state.clusters.values() {
        for snapshot in &cluster.snapshots.kept {
            let (id, content) = (&snapshot.key.id, &snapshot.content);
            let Some(found) = enclosed.iter().find(|it| it.sha256 == content.sha256) else { continue };
            if let Err(err) = found.read_with(|from| store.put(id, (content.bytes, content.sha256), from)) {
                tracing::error!(cluster = cluster.spec.name, %err, "failed to restore the cluster's etcd snapshot; keep the backup");
            }
        }
    }
}

fn check_empty(directory: &Path) -> anyhow::Result<()> {
    let entries = match std::fs::read_dir(directory) {
        Ok(entries) => entries,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(()),
        Err(error) => return Err(error).with_context(|| directory.display().to_string()),
    };
    for entry in entries {
        let name = entry.with_context(|| directory.display().to_string())?.file_name();
        if name != LOST_AND_FOUND {
            bail!(
                "{} is not empty (it contains {:?}): restore needs an empty directory; choose one with --data-dir",
                directory.display(),
                name
            );
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests;
