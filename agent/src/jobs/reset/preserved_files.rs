//! Preserves user-provided files across `kubeadm reset`.
//!
//! A reset empties whole directories (kubeadm `cmd/phases/reset`). OS images put files there that
//! later join attempts need, such as a virtual IP's static Pod, an OIDC provider's CA, the client
//! certificate for external etcd, or the kubelet's registry credentials.
//!
//! The agent backs up those directories before a join. Just before a reset, it also backs up any
//! new files that do not belong to kubeadm or Muster. The backup is on disk, so if the agent
//! crashes during a reset, its next run restores the files.

use std::io;

use crate::host::{EntryKind, Host, manifests};
use crate::jobs::kubeadm::certificates::PKI;

/// The directory in which user-provided files are backed up during a reset. It mirrors their
/// original paths and directory permissions.
const BACKUP_DIR: &str = "/var/lib/muster-agent-kept/files";
/// A marker file that exists once the pre-join backup is complete.
const COMPLETE_MARKER: &str = "/var/lib/muster-agent-kept/whole";
const ALL: &str = "/var/lib/muster-agent-kept";

const KUBELET: &str = "/var/lib/kubelet";

/// The file stems of the certificates and keys that kubeadm writes.
const KUBEADM_PKI_STEMS: [&str; 10] = [
    "ca",
    "sa",
    "apiserver",
    "apiserver-kubelet-client",
    "apiserver-etcd-client",
    "front-proxy-ca",
    "front-proxy-client",
    "server",
    "peer",
    "healthcheck-client",
];

/// Name prefixes of user-provided files in the kubelet's directory.
const KUBELET_USER_FILES: [&str; 4] = ["config.json", ".dockercfg", "seccomp", "credential-provider"];

/// A predicate that selects the entries to back up, by relative path and kind.
type PathFilter<'a> = &'a dyn Fn(&str, EntryKind) -> bool;

/// Backs up everything that a reset would delete. Must run before a join writes any file.
pub(crate) fn before_join(host: &dyn Host) -> io::Result<()> {
    restore(host)?;
    if host.exists(COMPLETE_MARKER) {
        return Ok(());
    }
    back_up_pods(host)?;
    // An earlier kubelet's state would interfere with the next one. A reset does not empty mounts.
    let is_brought = |path: &str, kind| kind != EntryKind::MountPoint && path != "pods" && !path.ends_with("_state");
    back_up(host, KUBELET, &is_brought)?;
    back_up(host, PKI, &|_, _| true)?;
    host.sync_dirs(&[BACKUP_DIR])?;
    host.write_atomic(COMPLETE_MARKER, 0o600, b"")
}

/// Backs up user files added or changed since the join began. `installed` lists the paths that Muster
/// wrote.
pub(super) fn before_reset(host: &dyn Host, installed: &[String]) -> io::Result<()> {
    back_up_pods(host)?;
    back_up(host, KUBELET, &|path, _| KUBELET_USER_FILES.iter().any(|start| path.starts_with(start)))?;
    back_up(host, PKI, &|path, _| !is_kubeadm_pki_file(path) && !installed.contains(&format!("{PKI}/{path}")))?;
    host.sync_dirs(&[BACKUP_DIR])
}

/// Checks whether `path` is one of kubeadm's certificates or keys, or a copy such as `ca.key.old`.
/// Such files must not survive a reset. `path` is relative to the PKI directory.
pub(crate) fn is_kubeadm_pki_file(path: &str) -> bool {
    let (directory, name) = path.rsplit_once('/').unwrap_or(("", path));
    let stem = name.trim_start_matches('.').split('.').next().unwrap_or_default();
    let is_named_so = KUBEADM_PKI_STEMS.contains(&stem) && (matches!(directory, "" | "etcd") || name.contains(".key"));
    is_named_so || stem.starts_with("muster-before-") || stem == "muster-copy"
}

fn back_up_pods(host: &dyn Host) -> io::Result<()> {
    let kubeadms = manifests::kubeadm_manifests(host);
    back_up(host, manifests::MANIFESTS, &|path, _| !kubeadms.contains(&format!("{}/{path}", manifests::MANIFESTS)))
}

fn back_up(host: &dyn Host, directory: &str, should_back_up: PathFilter<'_>) -> io::Result<()> {
    let directory = directory.trim_end_matches('/');
    if host.entries(directory).map_err(at(directory))?.is_empty() {
        return Ok(());
    }
    for end in directory.match_indices('/').map(|(end, _)| end).skip(1).chain([directory.len()]) {
        let above = &directory[..end];
        host.copy(above, &format!("{BACKUP_DIR}{above}"), EntryKind::Directory).map_err(at(above))?;
    }
    walk(host, directory, "", &mut |path, kind| {
        let from = format!("{directory}/{path}");
        let is_wanted = should_back_up(path, kind);
        if is_wanted {
            host.copy(&from, &format!("{BACKUP_DIR}{from}"), kind).map_err(at(&from))?;
        }
        Ok(is_wanted)
    })
}

/// Restores the backed-up files that are missing from their original paths. Keeps the backup until
/// [`delete_backup`] is called.
pub(crate) fn restore(host: &dyn Host) -> io::Result<()> {
    walk(host, BACKUP_DIR, "", &mut |path, kind| {
        let to = format!("/{path}");
        if !host.exists(&to) {
            host.copy(&format!("{BACKUP_DIR}/{path}"), &to, kind).map_err(at(&to))?;
        }
        Ok(true)
    })
}

/// Deletes the backup of user-provided files. Call this only when no file remains to be restored
/// and no reset will follow.
pub(crate) fn delete_backup(host: &dyn Host) {
    if let Err(error) = [COMPLETE_MARKER, ALL].into_iter().try_for_each(|path| host.remove_all(path)) {
        tracing::warn!(%error, "cannot delete the backup in {ALL}");
    }
}

/// Walks `directory` recursively, visiting each directory before its contents. `visit` receives the
/// relative path and returns whether to descend.
fn walk(
    host: &dyn Host,
    directory: &str,
    below: &str,
    visit: &mut dyn FnMut(&str, EntryKind) -> io::Result<bool>,
) -> io::Result<()> {
    let here = format!("{directory}/{below}");
    for entry in host.entries(here.trim_end_matches('/')).map_err(at(&here))? {
        let path = format!("{below}{}", entry.name);
        if visit(&path, entry.kind)? && entry.kind != EntryKind::File {
            walk(host, directory, &format!("{path}/"), visit)?;
        }
    }
    Ok(())
}

fn at(path: &str) -> impl Fn(io::Error) -> io::Error {
    move |error| io::Error::new(error.kind(), format!("{path}: {error}"))
}
