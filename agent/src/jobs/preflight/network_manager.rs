//! Checks that NetworkManager leaves the interfaces of the network plugin alone, as Calico's requirements demand.

use super::checks::Checks;
use super::network::CNI_INTERFACE_PREFIXES;
use crate::host::commands::output;
use crate::host::network_manager::managed_interfaces;

const CHECK: &str = "NetworkManager";

fn how_to_exclude() -> String {
    let devices = CNI_INTERFACE_PREFIXES.map(|prefix| format!("interface-name:{prefix}*")).join(";");
    format!(
        "write the lines `[keyfile]` and `unmanaged-devices+={devices}` to /etc/NetworkManager/conf.d/kubernetes.conf, \
         and run `systemctl reload NetworkManager`"
    )
}

impl Checks<'_> {
    /// Checks NetworkManager's configuration before the network plugin runs.
    pub(super) async fn network_manager_settings(&mut self) {
        if managed_interfaces(self.host).await.is_empty() {
            return;
        }
        let settings = output(self.host, "NetworkManager", &["--print-config"]).await.concat();
        if !CNI_INTERFACE_PREFIXES.iter().any(|prefix| settings.contains(prefix)) {
            let seen = "NetworkManager is running, and may take over the interfaces of the network plugin";
            self.warn(CHECK, seen, &how_to_exclude());
        }
    }

    /// Checks the interfaces that the network plugin has created.
    pub(super) async fn network_manager_interfaces(&mut self) {
        let is_of_plugin = |name: &String| CNI_INTERFACE_PREFIXES.iter().any(|prefix| name.starts_with(prefix));
        if let Some(name) = managed_interfaces(self.host).await.into_iter().filter(is_of_plugin).min() {
            let seen =
                format!("NetworkManager manages {name}, and may remove the network plugin's addresses and routes");
            self.warn(CHECK, &seen, &how_to_exclude());
        }
    }
}
