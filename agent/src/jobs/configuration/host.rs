//! The record of the host settings that the machine has, and its drift from them. The jobs that change
//! them are in `jobs::host_settings`.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use muster_model::configuration::difference::{Difference, REDACTED};
use muster_model::host::HostConfiguration;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use zeroize::Zeroizing;

use super::registry_hosts;
use crate::host::commands::output;
use crate::host::content::{file_sha256, read_text, sha256};
use crate::host::network_files::{NETWORK_DIR, NETWORK_PREFIX};
use crate::host::{Host, change_hash};

/// The record's path. It outlives `kubeadm reset`, because the next join needs the settings.
pub(crate) const RECORD: &str = "/var/lib/muster-host/applied.json";
/// The name sorts after those of distributions and of `install-software`, so that these values win.
pub(crate) const SYSCTL_FILE: &str = "/etc/sysctl.d/99-zz-muster-host.conf";
/// The files that change when a package is installed or removed.
const PACKAGE_DATABASES: [&str; 3] =
    ["/var/lib/dpkg/status", "/var/lib/rpm/rpmdb.sqlite", "/usr/lib/sysimage/rpm/Packages.db"];

/// A group of files that one program reads.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Subsystem {
    Network,
    Proxy,
    TrustStore,
    Kernel,
    Time,
    Ssh,
    Registries,
}

/// The host settings of this machine. It holds passwords.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct HostRecord {
    /// The settings that were last applied completely, to which a rollback returns.
    pub(crate) applied: HostConfiguration,
    /// Whether a job has begun to change the machine, and has neither finished nor rolled back.
    pub(crate) is_unfinished: bool,
    /// The files that the agent has written, by path.
    pub(crate) files: BTreeMap<String, OwnFile>,
    /// The sysctls that the agent has set, by key.
    pub(crate) sysctls: BTreeMap<String, OwnSysctl>,
    /// The subsystems that have not loaded their changed files yet.
    pub(crate) stale: BTreeSet<Subsystem>,
    /// Whether the container runtime has an outdated proxy, trust store or configuration.
    pub(crate) needs_runtime_restart: bool,
    /// The agent's edit of containerd's configuration.
    pub(crate) runtime_config: Option<RuntimeConfigEdit>,
    /// An image of each changed registry that could be pulled before the unfinished change, by the registry's name.
    pub(crate) working_pulls: BTreeMap<String, String>,
    /// The network that was last confirmed.
    pub(crate) network: Network,
    /// The key of the job whose new network was not confirmed, and its error.
    pub(crate) network_failure: Option<(String, String)>,
}

/// The content of files of systemd-networkd, by name.
pub(crate) type NetworkFiles = BTreeMap<String, String>;

/// Properties of a port, by their keys in netplan.
pub(crate) type PortProperties = BTreeMap<String, String>;

/// A normalised value of `host.network`, and its files on this machine.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Network {
    pub(crate) settings: Value,
    pub(crate) files: NetworkFiles,
    /// What the settings have replaced on each port, by the port's name. It returns with the removal of its key.
    pub(crate) originals: BTreeMap<String, PortProperties>,
}

/// Reads the files in `directory` whose names start with `prefix`.
pub(crate) fn network_files(host: &dyn Host, directory: &str, prefix: &str) -> NetworkFiles {
    let names = host.files(directory).unwrap_or_default().into_iter().filter(|name| name.starts_with(prefix));
    names.map(|name| (name.clone(), read_text(host, &format!("{directory}/{name}")).to_string())).collect()
}

/// Makes `files` the agent's only ones in `directory`.
pub(crate) fn write_network_files(host: &dyn Host, directory: &str, files: &NetworkFiles) -> io::Result<()> {
    for (name, text) in files {
        host.write_atomic(&format!("{directory}/{name}"), 0o644, text.as_bytes())?;
    }
    let mut unwanted = network_files(host, directory, NETWORK_PREFIX).into_keys().filter(|it| !files.contains_key(it));
    unwanted.try_for_each(|name| host.remove(&format!("{directory}/{name}")))
}

/// Keeps a boot from waiting for an interface that `files` have taken over. Since version 1.1, netplan makes
/// systemd-networkd-wait-online wait for an address on the interfaces of the machine's own files, which the port of a
/// bond or a bridge never gets.
fn override_wait_online(host: &dyn Host, files: &NetworkFiles) -> io::Result<()> {
    const OF_NETPLAN: &str = "/run/systemd/system/systemd-networkd-wait-online.service.d/10-netplan.conf";
    const OWN: &str = "/usr/local/lib/systemd/system/systemd-networkd-wait-online.service.d/20-muster.conf";
    const TEXT: &str = "[Service]\nExecStart=\nExecStart=/lib/systemd/systemd-networkd-wait-online --any --operational-state=routable\n";
    if files.is_empty() {
        if host.exists(OWN) { host.remove(OWN) } else { Ok(()) }
    } else if read_text(host, OF_NETPLAN).contains("ExecStart=") {
        host.write_atomic(OWN, 0o644, TEXT.as_bytes())
    } else {
        Ok(())
    }
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct OwnFile {
    pub(crate) subsystem: Subsystem,
    pub(crate) sha256: String,
    /// The content of another's file that a user let the agent replace. It returns with the setting's removal.
    pub(crate) replaced: Option<String>,
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct RuntimeConfigEdit {
    /// The content before the edit, or `None` if there was no file. It returns with the setting's removal.
    pub(crate) original: Option<String>,
    /// The SHA-256 of the edited file.
    pub(crate) sha256: String,
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct OwnSysctl {
    /// The value before the agent first set it. It returns with the setting's removal.
    pub(crate) original: String,
    /// The value as the kernel prints it, which can differ from what was written.
    pub(crate) expected: String,
}

/// Returns the file of a sysctl. A key with slashes may contain an interface name with dots.
pub(crate) fn sysctl_path(key: &str) -> String {
    format!("/proc/sys/{}", if key.contains('/') { key.to_owned() } else { key.replace('.', "/") })
}

/// Reads a sysctl, with single spaces between its fields. Returns an empty string if the kernel lacks it.
pub(crate) fn read_sysctl(host: &dyn Host, key: &str) -> String {
    read_text(host, &sysctl_path(key)).split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Returns those of `packages` that are not installed.
pub(crate) async fn missing_packages<'a>(host: &dyn Host, packages: &'a [String]) -> Vec<&'a str> {
    let mut missing = Vec::new();
    for name in packages {
        let is_installed = if host.exists("/etc/debian_version") {
            let states = output(host, "dpkg-query", &["--show", "--showformat=${db:Status-Status}\n", name]).await;
            states.iter().any(|state| state == "installed" || state.starts_with("triggers-"))
        } else {
            !output(host, "rpm", &["--query", "--whatprovides", name]).await.is_empty()
        };
        missing.extend((!is_installed).then_some(name.as_str()));
    }
    missing
}

impl HostRecord {
    /// Reads the record. A damaged one counts as unfinished, so that the settings are applied again.
    pub(crate) fn load(host: &dyn Host) -> Self {
        serde_json::from_str(&read_text(host, RECORD))
            .unwrap_or_else(|_| Self { is_unfinished: host.exists(RECORD), ..Self::default() })
    }

    /// Writes the record durably, or deletes it if the machine has no settings.
    pub(crate) fn save(&self, host: &dyn Host) -> io::Result<()> {
        if !self.is_unfinished && self.applied.digest.is_empty() {
            return host.remove(RECORD);
        }
        host.write_atomic(RECORD, 0o600, &Zeroizing::new(serde_json::to_vec(self)?))
    }

    /// Writes the files of the confirmed network, and the record. After a power cut in between, the
    /// subsystem is stale.
    pub(crate) fn store_network(&mut self, host: &dyn Host) -> io::Result<()> {
        self.stale.insert(Subsystem::Network);
        self.save(host)?;
        write_network_files(host, NETWORK_DIR, &self.network.files)?;
        override_wait_online(host, &self.network.files)?;
        self.files.retain(|_, own| own.subsystem != Subsystem::Network);
        for (name, text) in &self.network.files {
            let own = OwnFile { subsystem: Subsystem::Network, sha256: sha256(text.as_bytes()), replaced: None };
            self.files.insert(format!("{NETWORK_DIR}/{name}"), own);
        }
        self.stale.remove(&Subsystem::Network);
        self.save(host)
    }

    /// Returns the digest to report.
    pub(crate) fn digest(&self) -> &str {
        if self.is_unfinished { super::UNFINISHED } else { &self.applied.digest }
    }

    /// Returns the paths of the agent's files that someone has edited.
    pub(crate) fn edited_files<'a>(&'a self, host: &'a dyn Host) -> impl Iterator<Item = &'a String> {
        let edited = self.files.iter().filter(|(path, own)| file_sha256(host, path).is_some_and(|it| it != own.sha256));
        edited.map(|(path, _)| path)
    }

    /// Returns the keys and values of the agent's sysctls that someone has changed.
    pub(crate) fn changed_sysctls<'a>(&'a self, host: &'a dyn Host) -> impl Iterator<Item = (&'a String, String)> {
        self.sysctls
            .iter()
            .filter_map(|(key, own)| Some((key, read_sysctl(host, key))).filter(|it| it.1 != own.expected))
    }

    /// Returns the differences between the machine and its settings.
    pub(crate) async fn drift(&self, host: &dyn Host) -> Vec<Difference> {
        if self.is_unfinished {
            return Vec::new();
        }
        let of_file = |path: &String, value| Difference::of_host(&format!("file {path}"), value);
        let mut all: Vec<_> = self.edited_files(host).map(|path| of_file(path, Some(REDACTED))).collect();
        all.extend(self.files.keys().filter(|path| !host.exists(path)).map(|path| of_file(path, None)));
        let has_lost_edit = self.runtime_config.is_some() && !registry_hosts::is_listed(host);
        all.extend(has_lost_edit.then(|| of_file(&registry_hosts::CONFIG.to_owned(), Some(REDACTED))));
        all.extend(self.changed_sysctls(host).map(|(key, value)| {
            Difference::of_host(&format!("sysctl {key}"), host.exists(&sysctl_path(key)).then_some(&value))
        }));
        let missing = missing_packages(host, &self.applied.settings.packages).await;
        all.extend(missing.into_iter().map(|name| Difference::of_host(&format!("package {name}"), None)));
        all
    }

    /// Returns a hash that changes when [`Self::drift`] may have.
    pub(crate) fn stamp(&self, host: &dyn Host) -> u64 {
        let databases = PACKAGE_DATABASES.into_iter().filter(|_| !self.applied.settings.packages.is_empty());
        let paths = self.files.keys().map(String::as_str).chain(databases).chain([RECORD]);
        change_hash(&(
            paths.map(|path| host.stamp(path)).collect::<Vec<_>>(),
            self.changed_sysctls(host).collect::<Vec<_>>(),
        ))
    }
}
