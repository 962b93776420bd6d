//! Observes how the node differs from kubeadm's layout, as one that Kubespray has installed does. The jobs that
//! convert it are in `jobs::update`. See docs/reference/conversion.md.

mod etcd;
mod kubelet;

use std::io;

use muster_model::configuration::config_map::Flag;
use muster_model::conversion::Layout;

use crate::host::Host;
use crate::host::content::read_text;
use crate::jobs::kubeadm::certificates::PKI;
pub(crate) use etcd::{EtcdService, etcd_service_pid};
pub(crate) use kubelet::ForeignKubelet;

/// The directory with the checkpoints and backups of a conversion.
pub(crate) const RECORDS: &str = "/etc/kubernetes/muster/conversion";
/// The layout that the node had before its conversion began.
const SAVED: &str = "/etc/kubernetes/muster/conversion/layout.json";
/// The file that names the directory in which the former etcd service had its keys.
const ETCD_KEYS: &str = "/etc/kubernetes/muster/conversion/etcd-keys";
/// The symlink that systemd replaces whenever it starts the etcd service.
const ETCD_INVOCATION: &str = "/run/systemd/units/invocation:etcd.service";

/// Returns the node's layout. A part that has been converted is reported as it was before, so that a fleet that is
/// restored from a backup can plan the same conversion again.
pub(crate) async fn observe(host: &dyn Host) -> Layout {
    let mut layout: Layout = serde_json::from_str(&read_text(host, SAVED)).unwrap_or_default();
    if let Some(directory) = pki_directory(host) {
        if directory.rsplit_once('/').is_none_or(|(parent, _)| parent != "/etc/kubernetes") {
            layout.obstacles.push(format!("{PKI} links to {directory}: move that directory into /etc/kubernetes"));
        }
        layout.pki_directory = directory;
    }
    if let Some(kubelet) = ForeignKubelet::find(host) {
        layout.obstacles.extend(kubelet.obstacles(host));
        layout.kubelet = kubelet.layout().map(Box::new);
    }
    if let Some(service) = EtcdService::find(host).await {
        layout.obstacles.extend(service.obstacles(host));
        layout.etcd = Some(Box::new(service.layout(host)));
    }
    layout
}

/// Returns the absolute path to which [`PKI`] is a symlink, if it is one.
pub(crate) fn pki_directory(host: &dyn Host) -> Option<String> {
    let target = host.link_target(PKI)?;
    let target = target.trim_start_matches("./").trim_end_matches('/');
    let directory = if target.starts_with('/') { target.to_owned() } else { format!("/etc/kubernetes/{target}") };
    // It links to itself for a moment during its conversion.
    (directory != PKI).then_some(directory)
}

/// Records `layout`, which has no obstacles, before a job changes it.
pub(crate) fn save(host: &dyn Host, layout: &Layout) -> io::Result<()> {
    if layout.is_kubeadms() { Ok(()) } else { host.write_atomic(SAVED, 0o600, &serde_json::to_vec(layout)?) }
}

/// Deletes the record of the layout before the conversion.
pub(crate) fn forget(host: &dyn Host) -> io::Result<()> {
    if host.exists(SAVED) { host.remove(SAVED) } else { Ok(()) }
}

/// Records where `service` has its keys, for [`remove_etcd_keys`].
pub(crate) fn record_etcd_keys(host: &dyn Host, service: &EtcdService) -> io::Result<()> {
    let (directory, _) = service.setting("trusted-ca-file").rsplit_once('/').unwrap_or_default();
    host.write_atomic(ETCD_KEYS, 0o600, directory.as_bytes())
}

/// Deletes the private keys of the former etcd service. Kubespray gives each member those of all others and of the CA.
pub(super) fn remove_etcd_keys(host: &dyn Host) -> io::Result<()> {
    let directory = read_text(host, ETCD_KEYS).to_string();
    if !directory.starts_with('/') {
        return Ok(());
    }
    let is_key = |name: &String| {
        name == "ca-key.pem"
            || (name.ends_with("-key.pem") && ["member-", "admin-", "node-"].iter().any(|it| name.starts_with(it)))
    };
    host.files(&directory)?.into_iter().filter(is_key).try_for_each(|name| host.remove(&format!("{directory}/{name}")))
}

/// Returns a value that changes with the layout, except for changes that restart the kubelet.
pub(super) fn stamp(host: &dyn Host) -> (u64, [Option<String>; 2]) {
    (host.stamp(SAVED), [PKI, ETCD_INVOCATION].map(|path| host.link_target(path)))
}

/// Parses the arguments of a program that uses Go's flag syntax. A flag without a value gets `true`.
fn parse_flags(arguments: &[String]) -> Vec<Flag> {
    let (mut flags, mut words) = (Vec::new(), arguments.iter().filter(|word| !word.is_empty()).peekable());
    while let Some(word) = words.next() {
        let flag = word.trim_start_matches('-');
        let (name, value) = match flag.split_once('=') {
            Some(pair) => pair,
            None => (flag, words.next_if(|next| !next.starts_with('-')).map_or("true", String::as_str)),
        };
        flags.push(Flag { name: name.replace('_', "-"), value: value.to_owned() });
    }
    flags
}

/// Checks whether `word` means the same in a unit file, an environment file, a manifest and a command line.
pub(crate) fn is_literal(word: &str) -> bool {
    !word.contains(|ch: char| ch.is_whitespace() || ch.is_control() || "\"'`\\$#".contains(ch))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::RealHost;

    #[test]
    fn flags_are_parsed_in_each_syntax() {
        let words = ["--a=1=2", "--b_c", "3", "-v", "--d", ""].map(str::to_owned);
        let flags = Vec::from_iter(parse_flags(&words).into_iter().map(|it| format!("{} {}", it.name, it.value)));
        assert_eq!(flags, ["a 1=2", "b-c 3", "v true", "d true"]);
    }

    #[test]
    fn reset_deletes_only_the_private_keys_of_the_former_etcd_service() {
        let root = tempfile::tempdir().unwrap();
        let host = RealHost::new(root.path().to_owned(), "", String::new());
        for name in ["ca.pem", "ca-key.pem", "member-n1-key.pem", "node-n2-key.pem", "website-key.pem"] {
            host.write_atomic(&format!("/etc/ssl/{name}"), 0o600, b"").unwrap();
        }
        host.write_atomic(ETCD_KEYS, 0o600, b"/etc/ssl").unwrap();
        crate::jobs::configuration::remove(&host).unwrap();
        let mut left = host.files("/etc/ssl").unwrap();
        left.sort();
        assert_eq!(left, ["ca.pem", "website-key.pem"]);
    }
}
