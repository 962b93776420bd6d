//! Keeps the files that neither kubeadm nor Muster wrote, across `kubeadm reset`.
//!
//! A reset empties whole folders (`cmd/phases/reset` of kubeadm). Images bring files there that no
//! later attempt can do without: the Pod for a virtual IP, the CA of a login service, the client
//! certificate for an external etcd, the kubelet's registry credentials.
//!
//! So all that lies there is copied before a join. Right before a reset, what has come since is
//! added, unless its name is one of kubeadm's. The copies are on disk: if the agent dies during a
//! reset, its next run puts them back.

use std::io;

use super::manifests;
use crate::host::{EntryKind, Host};

/// The copies lie below this folder, each under its own path. Folders keep their permissions.
const KEPT: &str = "/var/lib/muster-agent-kept/files";
/// Exists once all that was there before the join is copied.
const IS_WHOLE: &str = "/var/lib/muster-agent-kept/whole";
const ALL: &str = "/var/lib/muster-agent-kept";
/// Where earlier agents kept static Pods.
const KEPT_PODS: &str = "/etc/kubernetes/manifests-kept";

const KUBELET: &str = "/var/lib/kubelet";
pub(super) const PKI: &str = "/etc/kubernetes/pki";

/// The certificates and keys that kubeadm writes, without folder and extension.
const OF_KUBEADM: [&str; 10] = [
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

/// How the names begin that people give to the kubelet in its own folder.
const FOR_KUBELET: [&str; 4] = ["config.json", ".dockercfg", "seccomp", "credential-provider"];

/// Decides by a path below a folder, and its kind, whether it is copied.
type Wanted<'a> = &'a dyn Fn(&str, EntryKind) -> bool;

/// Copies all that a reset would delete, before a join writes anything.
pub(super) fn before_join(host: &dyn Host) -> io::Result<()> {
    restore(host)?;
    if host.exists(IS_WHOLE) {
        return Ok(());
    }
    keep_pods(host)?;
    // What an earlier kubelet wrote would only disturb the next one. Mounts are not emptied.
    let is_brought = |path: &str, kind| kind != EntryKind::MountPoint && path != "pods" && !path.ends_with("_state");
    keep(host, KUBELET, &is_brought)?;
    keep(host, PKI, &|_, _| true)?;
    host.synchronise(&[KEPT])?;
    host.lay(IS_WHOLE, 0o600, b"")
}

/// Adds what somebody has brought or changed since the join began. `laid` are the paths that
/// Muster wrote.
pub(super) fn before_reset(host: &dyn Host, laid: &[String]) -> io::Result<()> {
    keep_pods(host)?;
    keep(host, KUBELET, &|path, _| FOR_KUBELET.iter().any(|start| path.starts_with(start)))?;
    let is_musters = |path: String| path == super::renew::saved::SAVED || laid.contains(&path);
    keep(host, PKI, &|path, _| !is_of_kubeadm(path) && !is_musters(format!("{PKI}/{path}")))?;
    host.synchronise(&[KEPT])
}

/// Whether a path among the certificates is kubeadm's, or a copy of one of its keys, such as
/// `backup/ca.key`, `ca.key.old`, or one that Muster has made. Those must not outlive a reset.
fn is_of_kubeadm(path: &str) -> bool {
    let (folder, name) = path.rsplit_once('/').unwrap_or(("", path));
    let stem = name.trim_start_matches('.').split('.').next().unwrap_or_default();
    let is_named_so = OF_KUBEADM.contains(&stem) && (matches!(folder, "" | "etcd") || name.contains(".key"));
    is_named_so || stem.starts_with("muster-before-") || stem == "muster-copy"
}

fn keep_pods(host: &dyn Host) -> io::Result<()> {
    let kubeadms = manifests::of_kubeadm(host);
    keep(host, manifests::MANIFESTS, &|path, _| !kubeadms.contains(&format!("{}/{path}", manifests::MANIFESTS)))
}

fn keep(host: &dyn Host, folder: &str, wanted: Wanted<'_>) -> io::Result<()> {
    let folder = folder.trim_end_matches('/');
    if host.entries(folder).map_err(at(folder))?.is_empty() {
        return Ok(());
    }
    for end in folder.match_indices('/').map(|(end, _)| end).skip(1).chain([folder.len()]) {
        let above = &folder[..end];
        host.copy(above, &format!("{KEPT}{above}"), EntryKind::Folder).map_err(at(above))?;
    }
    walk(host, folder, "", &mut |path, kind| {
        let from = format!("{folder}/{path}");
        let is_wanted = wanted(path, kind);
        if is_wanted {
            host.copy(&from, &format!("{KEPT}{from}"), kind).map_err(at(&from))?;
        }
        Ok(is_wanted)
    })
}

/// Puts back each kept file that is missing. The copies stay until [`forget`].
pub(super) fn restore(host: &dyn Host) -> io::Result<()> {
    for (kept, folder) in [(KEPT, ""), (KEPT_PODS, manifests::MANIFESTS)] {
        walk(host, kept, "", &mut |path, kind| {
            let to = format!("{folder}/{path}");
            if !host.exists(&to) {
                host.copy(&format!("{kept}/{path}"), &to, kind).map_err(at(&to))?;
            }
            Ok(true)
        })?;
    }
    Ok(())
}

/// Deletes the copies, once everything is in its place and no reset is to come.
pub(super) fn forget(host: &dyn Host) {
    if let Err(error) = [IS_WHOLE, ALL, KEPT_PODS].into_iter().try_for_each(|path| host.remove_all(path)) {
        tracing::warn!(%error, "the copies in {ALL} could not be removed");
    }
}

/// Visits all below `folder`, each folder before its content. `visit` gets the path from there on,
/// and says whether to enter it.
fn walk(
    host: &dyn Host,
    folder: &str,
    below: &str,
    visit: &mut dyn FnMut(&str, EntryKind) -> io::Result<bool>,
) -> io::Result<()> {
    let here = format!("{folder}/{below}");
    for entry in host.entries(here.trim_end_matches('/')).map_err(at(&here))? {
        let path = format!("{below}{}", entry.name);
        if visit(&path, entry.kind)? && entry.kind != EntryKind::File {
            walk(host, folder, &format!("{path}/"), visit)?;
        }
    }
    Ok(())
}

fn at(path: &str) -> impl Fn(io::Error) -> io::Error {
    move |error| io::Error::new(error.kind(), format!("{path}: {error}"))
}
