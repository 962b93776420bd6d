//! Removes or backs up etcd's data during a reset, in a crash-safe order.
//!
//! The agent needs the etcd credentials to verify that removing the data is safe, but `kubeadm
//! reset` deletes them. The agent therefore moves the data aside before it runs that command. After
//! a crash, the agent finds no etcd data and can finish the reset without credentials.

use std::io;

use super::guard::ResetProof;
use crate::host::{EntryKind, Host, relocate};
use crate::jobs::kubeadm::membership::{LocalMember, MANIFEST};
use crate::jobs::kubeadm::traces::{DETACHED, detached};

/// The directory that holds backups of etcd's data from resets, and the audit log of forced resets.
pub(super) const BACKUP_DIR: &str = "/var/lib/muster-etcd-backup";

/// Renames etcd's `member` directories and deletes its manifest, so that etcd does not restart.
pub(super) fn detach(host: &dyn Host, local: &LocalMember, _: &ResetProof) -> io::Result<()> {
    for dir in &local.data_dirs {
        let member = format!("{dir}/member");
        if host.exists(&member) {
            relocate(host, &member, &unused_path(host, dir), EntryKind::Directory)?;
        }
    }
    host.remove(MANIFEST)
}

/// Deletes the etcd data that [`detach`] renamed, or moves it to [`BACKUP_DIR`]. Returns the paths
/// of the backups. etcd must have stopped, because a move to another file system copies the files.
pub(super) fn dispose(host: &dyn Host, local: &LocalMember, proof: &ResetProof) -> io::Result<Vec<String>> {
    // etcd may have restarted, and created the directory again, before the kubelet was stopped.
    detach(host, local, proof)?;
    let mut backups = Vec::new();
    for path in detached(host, local) {
        if proof.data_is_replicated() {
            host.remove_all(&path)?;
        } else {
            let backup = unused_path(host, BACKUP_DIR);
            relocate(host, &path, &backup, EntryKind::Directory)?;
            backups.push(backup);
        }
    }
    Ok(backups)
}

/// Durably records in the audit log that `user` forced a reset.
pub(super) fn audit(host: &dyn Host, user: &str) -> io::Result<()> {
    let path = format!("{BACKUP_DIR}/audit.log");
    let mut log = if host.exists(&path) { host.read(&path)? } else { Vec::new() };
    let time =
        humantime::format_rfc3339_seconds(std::time::UNIX_EPOCH + std::time::Duration::from_millis(host.unix_ms()));
    log.extend(format!("{time} {user} forced a reset without removing the etcd member\n").bytes());
    host.write_atomic(&path, 0o600, &log)
}

fn unused_path(host: &dyn Host, dir: &str) -> String {
    let mut paths = (host.unix_ms()..).map(|time| format!("{dir}/{DETACHED}{time}"));
    paths.find(|path| !host.exists(path)).unwrap_or_default()
}
