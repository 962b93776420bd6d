//! Reads the settings of an etcd member that runs as a systemd service on a control plane.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

use muster_model::configuration::config_map::Flag;
use muster_model::conversion::EtcdLayout;

use super::{is_literal, parse_flags};
use crate::host::Host;
use crate::host::commands::{first_line, version_line};
use crate::host::static_pods::{API, ETCD};
use crate::jobs::configuration::render;
use crate::jobs::kubeadm::existing_node::pins_of_pem;
use crate::jobs::kubeadm::units::{ETCD_UNIT, UNIT_DIR, VENDOR_UNIT_DIRS};

const METRICS_URLS: &str = "listen-metrics-urls";
/// The settings that kubeadm makes itself, that identify the member, or that are no flags of etcd.
const OWN_SETTINGS: [&str; 5] = ["name", "data-dir", "proxy", "force-new-cluster", "unsupported-arch"];
/// The endings of more such settings. The names of some depend on etcd's version.
const OWN_ENDINGS: [&str; 9] = [
    "-urls",
    "cert-file",
    "key-file",
    "trusted-ca-file",
    "client-cert-auth",
    "initial-corrupt-check",
    "watch-progress-notify-interval",
    "-instance-id",
    "initial-cluster",
];

/// The running `etcd.service`.
pub(crate) struct EtcdService {
    /// The ID of its main process.
    pub(crate) pid: i32,
    /// The file name of the program that this process runs.
    program: String,
    version: String,
    /// Its variables and flags, by the name of the flag.
    settings: BTreeMap<String, String>,
}

/// Returns the main process of `etcd.service`, if systemd reports one.
pub(crate) async fn etcd_service_pid(host: &dyn Host) -> Option<i32> {
    let pid = first_line(host, "systemctl", &["show", ETCD_UNIT, "--property=MainPID", "--value"]).await;
    pid.parse().ok().filter(|pid| *pid > 0)
}

/// Checks whether each of the comma-separated `urls` has a loopback or wildcard address.
fn is_same_on_all_nodes(urls: &str) -> bool {
    let address = |url: &str| Some(url.split_once("://")?.1.parse::<SocketAddr>().ok()?.ip());
    urls.split(',').all(|url| address(url).is_some_and(|ip| ip.is_loopback() || ip.is_unspecified()))
}

impl EtcdService {
    /// Returns `None` on a worker, on a node whose etcd is a static Pod, and if the service does not run.
    pub(crate) async fn find(host: &dyn Host) -> Option<Self> {
        let mut directories = [UNIT_DIR].into_iter().chain(VENDOR_UNIT_DIRS);
        if !host.exists(&API.manifest())
            || host.exists(&ETCD.manifest())
            || !directories.any(|directory| host.exists(&format!("{directory}/{ETCD_UNIT}")))
        {
            return None;
        }
        let pid = etcd_service_pid(host).await?;
        let printed = version_line(host, "etcd", &["--version"]).await;
        let (command, environment) = (host.process_words(pid, "cmdline")?, host.process_words(pid, "environ")?);
        let (program, arguments) = command.split_first()?;
        // etcd ignores an empty variable.
        let variables = environment.iter().filter_map(|entry| entry.strip_prefix("ETCD_")?.split_once('='));
        let mut settings: BTreeMap<String, String> = variables
            .filter(|(_, value)| !value.is_empty())
            .map(|(name, value)| (name.to_ascii_lowercase().replace('_', "-"), value.to_owned()))
            .collect();
        settings.extend(parse_flags(arguments).into_iter().map(|flag| (flag.name, flag.value)));
        Some(Self {
            pid,
            program: program.rsplit('/').next().unwrap_or_default().to_owned(),
            version: printed.rsplit(' ').next().unwrap_or_default().to_owned(),
            settings,
        })
    }

    /// Returns the value of a setting, by the name of its flag. It is empty if the setting is absent.
    pub(crate) fn setting(&self, name: &str) -> &str {
        self.settings.get(name).map_or("", String::as_str)
    }

    /// Returns the settings that a static Pod must get from `etcd.local.extraArgs`.
    fn tuning(&self) -> Vec<Flag> {
        let is_tuning = |(name, value): &(&String, &String)| {
            let is_own = OWN_SETTINGS.contains(&name.as_str())
                || name.starts_with("initial-cluster-")
                || OWN_ENDINGS.iter().any(|ending| name.ends_with(ending));
            !is_own || (*name == METRICS_URLS && is_same_on_all_nodes(value))
        };
        let flags = self.settings.iter().filter(is_tuning);
        flags.map(|(name, value)| Flag { name: name.clone(), value: value.clone() }).collect()
    }

    /// Returns the settings to report.
    pub(crate) fn layout(&self, host: &dyn Host) -> EtcdLayout {
        EtcdLayout {
            name: self.setting("name").to_owned(),
            version: self.version.clone(),
            data_directory: self.setting("data-dir").trim_end_matches('/').to_owned(),
            peer_url: self.setting("initial-advertise-peer-urls").to_owned(),
            ca_pins: self.ca_pins(host, "trusted-ca-file"),
            flags: self.tuning(),
        }
    }

    fn ca_pins(&self, host: &dyn Host, setting: &str) -> Vec<String> {
        pins_of_pem(&host.read(self.setting(setting)).unwrap_or_default())
    }

    /// Describes what keeps kubeadm's static Pod from being the same member.
    pub(super) fn obstacles(&self, host: &dyn Host) -> Vec<String> {
        if !self.program.starts_with("etcd") {
            return vec!["etcd.service runs a container or a script: make it run the binary etcd itself".to_owned()];
        }
        let address: Option<IpAddr> = render::endpoint(host).map(|endpoint| endpoint.ip());
        let url = |port: u16| address.map(|ip| format!("https://{}", SocketAddr::new(ip, port))).unwrap_or_default();
        let mut all = Vec::new();
        for (name, wanted) in [("initial-advertise-peer-urls", url(2380)), ("advertise-client-urls", url(ETCD.port))] {
            if wanted.is_empty() || self.setting(name) != wanted {
                all.push(format!("etcd's {name} is not kubeadm's, which has the API server's address: set {wanted}"));
            }
        }
        if self.version.is_empty() {
            all.push("`etcd --version` fails: add the directory of that binary to the agent's PATH".to_owned());
        }
        let name = self.setting("name");
        if !render::is_member_name(name) || !self.setting("data-dir").starts_with('/') {
            all.push("etcd lacks a plain name or an absolute data directory: set both for its service".to_owned());
        }
        let cas = self.ca_pins(host, "trusted-ca-file");
        if cas.is_empty() || cas != self.ca_pins(host, "peer-trusted-ca-file") {
            all.push("etcd does not trust the same CA for clients and peers: give it one CA for both".to_owned());
        }
        if self.settings.get(METRICS_URLS).is_some_and(|urls| !is_same_on_all_nodes(urls)) {
            all.push(format!("etcd's {METRICS_URLS} has this node's address: use http://0.0.0.0:2381 instead"));
        }
        let is_unusable = |flag: &Flag| flag.value.starts_with('/') || !is_literal(&flag.value);
        if let Some(Flag { name, .. }) = self.tuning().into_iter().find(is_unusable) {
            all.push(format!("etcd's {name} is a path or has a special character: remove that setting"));
        }
        all
    }
}
