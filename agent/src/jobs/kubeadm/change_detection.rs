//! Reads a node's version and the time of its last upgrade from kubeadm's files, without spawning
//! processes.

use muster_model::artifact::{CONTAINERD, RUNC};
use serde_json::Value;

use super::Kubeadm;
use crate::host::{Host, content, manifests};

/// The kubelet configuration file that kubeadm writes.
pub(crate) const KUBELET_CONFIG: &str = "/var/lib/kubelet/config.yaml";

/// The directory in which `kubeadm upgrade` backs up replaced files, and the name prefixes of its
/// backups (kubeadm phases/upgrade). kubeadm never deletes them.
const BACKUPS: (&str, [&str; 2]) = ("/etc/kubernetes/tmp", ["kubeadm-backup-manifests", "kubeadm-kubelet-config"]);

/// The file with the kubelet flags that kubeadm generates.
pub(crate) const KUBELET_FLAGS: &str = "/var/lib/kubelet/kubeadm-flags.env";

/// The environment files from which kubeadm's systemd unit reads kubelet flags.
pub(crate) const FLAG_FILES: [&str; 3] = [KUBELET_FLAGS, "/etc/default/kubelet", "/etc/sysconfig/kubelet"];

/// The agent's record of the node software that it has installed.
pub(crate) const SOFTWARE_RECORD: &str = "/var/lib/muster-software/installed.json";

/// Returns the SHA-256 of each image archive that the agent has imported.
pub(crate) fn imported_archives(host: &dyn Host) -> Vec<String> {
    let record: serde_json::Value =
        serde_json::from_str(&content::read_text(host, SOFTWARE_RECORD)).unwrap_or_default();
    record["archives"].as_object().into_iter().flat_map(|all| all.keys().cloned()).collect()
}

/// Returns the SHA-256 of the files of containerd and runc that the agent has installed from a bundle.
pub(crate) fn bundled_runtime_files(host: &dyn Host) -> Vec<String> {
    let record: serde_json::Value =
        serde_json::from_str(&content::read_text(host, SOFTWARE_RECORD)).unwrap_or_default();
    let files = [CONTAINERD, RUNC].map(|name| &record["binaries"][name]);
    files.iter().filter(|it| it["bundled"] == true).filter_map(|it| it["source"].as_str().map(str::to_owned)).collect()
}

/// Returns the flags in an environment file or a systemd unit, such as `--v`, each with its value.
pub(crate) fn flag_values(text: &str) -> Vec<(&str, &str)> {
    let lines = text.lines().filter(|line| !line.trim_start().starts_with('#'));
    let is_gap = |ch: char| ch.is_whitespace() || "\"'=\\".contains(ch);
    let words: Vec<&str> = lines.flat_map(|line| line.split(is_gap)).filter(|word| !word.is_empty()).collect();
    // The kubelet has one flag with a short form.
    let is_flag = |word: &str| (word.len() > 2 && word.starts_with("--")) || word == "-v";
    let value = |at: usize| words.get(at + 1).filter(|next| !is_flag(next)).copied().unwrap_or_default();
    let named = words.iter().enumerate().filter(|(_, word)| is_flag(word));
    named.map(|(at, word)| (*word, value(at))).collect()
}

/// Returns the flag names in an environment file.
pub(crate) fn flags(text: &str) -> impl Iterator<Item = &str> {
    flag_values(text).into_iter().map(|(name, _)| name)
}

/// Returns the value that [`FLAG_FILES`] give a kubelet flag, such as `--node-ip`.
pub(crate) fn kubelet_flag(host: &dyn Host, name: &str) -> Option<String> {
    let text = FLAG_FILES.map(|file| content::read_text(host, file).to_string()).join("\n");
    flag_values(&text).into_iter().rfind(|(flag, _)| *flag == name).map(|(_, value)| value.to_owned())
}

/// Returns the SHA-256 of the flag names in each of [`FLAG_FILES`]. Their values differ between nodes.
pub(crate) fn kubelet_flags_digest(host: &dyn Host) -> String {
    let names = FLAG_FILES.map(|file| flags(&content::read_text(host, file)).collect::<String>());
    content::sha256(names.join("\n").as_bytes())
}

/// Returns the backup directories left by `kubeadm upgrade`.
fn backups(host: &dyn Host) -> Vec<String> {
    let (dir, beginnings) = BACKUPS;
    let names = host.directories(dir).into_iter().filter(|name| beginnings.iter().any(|it| name.starts_with(it)));
    names.map(|name| format!("{dir}/{name}")).collect()
}

/// Returns the time of the last `kubeadm upgrade` in Unix milliseconds, or 0 if there was none. The
/// time is taken from kubeadm's newest backup of the kubelet configuration.
pub(crate) fn upgraded_ms(host: &dyn Host) -> u64 {
    backups(host).iter().map(|dir| host.written_ms(&format!("{dir}/config.yaml"))).max().unwrap_or_default()
}

/// Returns the image tag of the API server's static Pod, or an empty string if there is none.
pub(crate) fn api_server_version(host: &dyn Host) -> String {
    let text = host.read("/etc/kubernetes/manifests/kube-apiserver.yaml").unwrap_or_default();
    let pod: Value = serde_saphyr::from_str(&String::from_utf8_lossy(&text)).unwrap_or_default();
    let containers = pod["spec"]["containers"].as_array().map(Vec::as_slice).unwrap_or_default();
    let image = containers.iter().find(|it| it["name"] == "kube-apiserver").and_then(|it| it["image"].as_str());
    // HOST:PORT/NAME:TAG@DIGEST
    let name = image.and_then(|image| image.split('@').next()?.rsplit('/').next());
    name.and_then(|name| name.split_once(':')).map(|(_, tag)| tag.to_owned()).unwrap_or_default()
}

/// Returns `--cluster-signing-duration` of the controller manager's static Pod, or an empty string.
pub(crate) fn signing_duration(host: &dyn Host) -> String {
    let manifest = host.read("/etc/kubernetes/manifests/kube-controller-manager.yaml").unwrap_or_default();
    let manifest = String::from_utf8_lossy(&manifest);
    manifests::flag_values(&manifest, "cluster-signing-duration").last().unwrap_or_default().to_owned()
}

impl Kubeadm {
    /// Checks whether a kubeadm process is running. While it runs, kubeadm may still roll back the
    /// files that it has changed.
    pub fn is_kubeadm_running(&self) -> bool {
        self.host.is_running("kubeadm")
    }

    /// Returns whether a kubeadm or package manager that this agent started is still running.
    pub fn has_critical_child(&self) -> bool {
        self.host.has_critical_child()
    }
}
