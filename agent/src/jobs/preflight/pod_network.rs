//! Checks what the network plugin of a joined node needs from the machine.

use serde_json::Value;

use super::checks::Checks;
use super::firewall::Firewalls;
use super::system::{CNI_DIR, CONTAINERD_CONFIG, value_of};

/// The default directory of CNI network configurations.
pub(super) const CONFIG_DIR: &str = "/etc/cni/net.d";
/// Parts of the names of configurations that container tools install for their own use.
const UNRELATED: [&str; 4] = ["podman", "nerdctl", "crio", "loopback"];

/// Returns the names of the binaries that a CNI network configuration runs (CNI specification 1.0,
/// section 1).
fn binaries(config: &Value) -> Vec<&str> {
    let plugins = config["plugins"].as_array().map_or(std::slice::from_ref(config), Vec::as_slice);
    let mut names: Vec<&str> =
        plugins.iter().flat_map(|it| [&it["type"], &it["ipam"]["type"]]).filter_map(Value::as_str).collect();
    // Flannel delegates to these by default.
    if plugins.iter().any(|it| it["type"] == "flannel" && it["delegate"]["type"].is_null()) {
        names.extend(["bridge", "host-local"]);
    }
    names
}

impl Checks<'_> {
    pub(super) fn pod_network(&mut self, firewalls: &Firewalls) {
        let settings = self.runtime_settings();
        let directory = ["conf_dir", "network_dir"].iter().find_map(|key| value_of(&settings, key));
        let mut configs = self.paths_in(directory.unwrap_or(CONFIG_DIR).trim_end_matches('/'));
        configs.retain(|path| ["conf", "conflist", "json"].contains(&path.rsplit('.').next().unwrap_or_default()));
        // The runtime uses the first configuration.
        let Some((first, later)) = configs.split_first() else { return };
        let Ok(config) = serde_json::from_str(&self.text(first)) else {
            let seen = format!("{first} is not valid JSON, and the container runtime reads no later file");
            return self.warn("CniConfiguration", &seen, "delete it, and restart the network plugin's Pod");
        };
        let binaries = binaries(&config);
        self.cni_binaries(first, &binaries, &settings);
        // Multus delegates to the later configurations.
        if !binaries.iter().any(|name| name.starts_with("multus")) {
            self.cni_leftovers(first, later);
        }
        if binaries.contains(&"bridge") {
            self.bridge_netfilter();
        }
        let subnets = &self.requirements.service_subnet;
        if (subnets.contains('.') || subnets.is_empty()) && self.text("/proc/sys/net/ipv4/ip_forward") == "0" {
            let fix = "run `sysctl -w net.ipv4.ip_forward=1`, and set it in /etc/sysctl.d";
            self.warn("Forwarding", "net.ipv4.ip_forward is 0", fix);
        }
        self.pod_traffic(firewalls);
    }

    fn cni_binaries(&mut self, config: &str, binaries: &[&str], settings: &str) {
        // The lists `bin_dirs` of containerd 2.1 and `plugin_dirs` of CRI-O may span lines.
        let list = ["bin_dirs", "plugin_dirs"].iter().find_map(|key| settings.split_once(key)?.1.split(']').next());
        let listed = list.into_iter().flat_map(|it| it.split(['"', '\''])).filter(|it| it.starts_with('/'));
        let mut directories: Vec<&str> = value_of(settings, "bin_dir").into_iter().chain(listed).collect();
        if directories.is_empty() {
            directories.push(CNI_DIR);
            directories.extend((self.runtime() == ["crio"]).then_some("/usr/libexec/cni"));
        }
        let is_in = |directory: &str, name: &str| self.host.has_program(&format!("{directory}/{name}"));
        let missing = binaries.iter().filter(|name| !directories.iter().any(|it| is_in(it, name)));
        let missing: Vec<&str> = missing.copied().collect();
        if missing.is_empty() {
            return;
        }
        let seen = format!(
            "{config} needs {}, which is not in {} or is not executable",
            missing.join(", "),
            directories.join(" or ")
        );
        let fix = if missing.iter().any(|name| is_in(CNI_DIR, name)) && self.runtime() == ["containerd"] {
            format!(
                "set bin_dir = \"{CNI_DIR}\" in {CONTAINERD_CONFIG}, put the standard CNI plugins there too, and run \
                 `systemctl restart containerd`"
            )
        } else {
            "install the standard CNI plugins there, or restart the network plugin's Pod. If that plugin was \
             uninstalled, delete the file"
                .to_owned()
        };
        self.warn("CniBinaries", &seen, &fix);
    }

    /// Warns if another plugin has written its configuration after the one that the runtime uses.
    fn cni_leftovers(&mut self, first: &str, later: &[String]) {
        let written_ms = |path: &str| self.host.tail(path).map_or(0, |it| it.written_ms);
        let is_newer =
            |path: &&String| written_ms(path) > written_ms(first) && !UNRELATED.iter().any(|it| path.contains(it));
        if let Some(newer) = later.iter().find(is_newer) {
            let seen = format!("the container runtime uses {first}, which sorts before the newer {newer}");
            self.warn("CniLeftovers", &seen, "delete the file of the plugin that is no longer in use, and reboot");
        }
    }
}
