//! Adapts a snapshot's static Pod manifests and kubelet configuration to the restored node. The
//! text is edited in place, so that all other local changes and comments are kept.

use std::net::IpAddr;

use crate::jobs::configuration::manifest::parse;

/// The flags and fields that hold the node's own address. The same address may appear elsewhere
/// with another meaning, for example in the issuer of service account tokens, and must stay there.
const ADDRESS_KEYS: [&str; 12] = [
    "advertise-address",
    "advertise-client-urls",
    "bind-address",
    "etcd-servers",
    "host",
    "initial-advertise-peer-urls",
    "kubeadm.kubernetes.io/etcd.advertise-client-urls",
    "kubeadm.kubernetes.io/kube-apiserver.advertise-address.endpoint",
    "listen-client-http-urls",
    "listen-client-urls",
    "listen-metrics-urls",
    "listen-peer-urls",
];

/// The kubelet configuration fields that kubeadm derives from the machine.
const MACHINE_FIELDS: [&str; 2] = ["containerRuntimeEndpoint:", "resolvConf:"];

/// Returns `address` as it appears in a URL.
fn url_host(address: IpAddr) -> String {
    if address.is_ipv6() { format!("[{address}]") } else { address.to_string() }
}

/// Replaces the values of flags and fields in a manifest. `replace` receives each name, with its
/// dashes, and value, and returns the new value, if any.
fn edit(manifest: &str, replace: impl Fn(&str, &str) -> Option<String>) -> String {
    let is_separator = |c: char| c.is_whitespace() || c == '"' || c == '\'';
    let (mut edited, mut previous) = (String::new(), "");
    for piece in manifest.split_inclusive(is_separator) {
        let word = piece.trim_end_matches(is_separator);
        let flag = word.split_once('=').filter(|_| word.starts_with("--"));
        let (name, value) = flag.unwrap_or((previous, word));
        let has_content = word.contains(|c: char| c.is_alphanumeric());
        match replace(name, value).filter(|_| has_content) {
            Some(new) => edited.extend([word.strip_suffix(value).unwrap_or_default(), &new, &piece[word.len()..]]),
            None => edited.push_str(piece),
        }
        if has_content {
            previous = word.trim_end_matches(':');
        }
    }
    edited
}

/// Returns `manifest` with the node's address changed from `old` to `new`.
pub(super) fn with_address(manifest: &str, old: IpAddr, new: IpAddr) -> String {
    let (old_host, new_host) = (format!("{}:", url_host(old)), url_host(new));
    let moved = |item: &str| {
        let (scheme, rest) = item.split_at(item.find("//").map_or(0, |at| at + 2));
        match rest.strip_prefix(&old_host) {
            Some(port) => format!("{scheme}{new_host}:{port}"),
            None if item.parse() == Ok(old) => new.to_string(),
            None => item.to_owned(),
        }
    };
    edit(manifest, |name, value| {
        ADDRESS_KEYS
            .contains(&name.trim_start_matches('-'))
            .then(|| value.split(',').map(moved).collect::<Vec<_>>().join(","))
    })
}

/// Returns etcd's `manifest` for a cluster whose only member is `member`, at `peer_url`.
/// `old_member` is the name in the manifest.
pub(super) fn with_single_member(manifest: &str, old_member: &str, member: &str, peer_url: &str) -> String {
    // A forgotten `--force-new-cluster` would drop all other members at each restart.
    let manifest = manifest.replace("--force-new-cluster=true", "--force-new-cluster");
    let manifest = manifest.replace("--force-new-cluster=false", "--force-new-cluster");
    let manifest = manifest.replace("--force-new-cluster", "--force-new-cluster=false");
    edit(&manifest, |name, value| match name {
        "--name" if value == old_member => Some(member.to_owned()),
        "--initial-cluster" => Some(format!("{member}={peer_url}")),
        _ => None,
    })
}

/// Returns the snapshot's kubelet configuration with the machine-specific fields of the one that
/// kubeadm has `rendered` on this machine.
pub(super) fn kubelet_config(snapshot: &str, rendered: &str) -> String {
    let is_of_machine = |line: &&str| MACHINE_FIELDS.iter().any(|field| line.starts_with(field));
    let lines = snapshot.lines().filter(|line| !is_of_machine(line)).chain(rendered.lines().filter(is_of_machine));
    let merged: String = lines.flat_map(|line| [line, "\n"]).collect();
    // Lines cannot be appended to a file that was rewritten as JSON.
    if parse(&merged)["kind"] == "KubeletConfiguration" { merged } else { snapshot.to_owned() }
}
