//! Matches the machine's network interfaces with the devices of its settings.

use std::collections::BTreeSet;

use muster_model::host::network::{SECTIONS, devices};
use serde_json::Value;

use crate::host::Host;
use crate::host::content::read_text;
use crate::jobs::update::is_plain;

const INTERFACES: &str = "/sys/class/net";
/// How often a bond checks the carrier of its ports, in milliseconds. The kernel's documentation recommends it.
const MII_MONITOR_INTERVAL_MS: u32 = 100;

/// A network interface.
#[derive(Default)]
pub(super) struct Link {
    pub(super) name: String,
    /// The MAC address that it has outside of a bond.
    pub(super) mac: String,
    pub(super) driver: String,
    /// The kernel's `DEVTYPE`, such as `bond` or `vlan`. Empty for a port.
    pub(super) kind: String,
    pub(super) mtu: String,
}

/// Lists the interfaces in the order of their names. Omits those whose name a script would have to quote.
pub(super) fn read(host: &dyn Host) -> Vec<Link> {
    let names = host.entries(INTERFACES).unwrap_or_default().into_iter().map(|entry| entry.name);
    let link = |name: String| {
        let attribute = |file: &str| read_text(host, &format!("{INTERFACES}/{name}/{file}")).trim().to_owned();
        let driver = host.link_target(&format!("{INTERFACES}/{name}/device/driver")).unwrap_or_default();
        let of_bonded = Some(attribute("bonding_slave/perm_hwaddr")).filter(|mac| !mac.is_empty());
        Link {
            mac: of_bonded.unwrap_or_else(|| attribute("address")),
            driver: driver.rsplit('/').next().unwrap_or_default().to_owned(),
            kind: attribute("uevent").lines().find_map(|it| it.strip_prefix("DEVTYPE=")).unwrap_or_default().to_owned(),
            mtu: attribute("mtu"),
            name,
        }
    };
    // The directory also has the file `bonding_masters`.
    names.filter(|name| is_plain(name)).map(link).filter(|link| !link.mtu.is_empty()).collect()
}

/// Whether a port that is enabled has a link to its switch.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Carrier {
    Present,
    Lost,
}

/// Returns the names of the ports with this `carrier`. A port that is disabled reports neither.
pub(super) fn ports_with(host: &dyn Host, carrier: Carrier) -> BTreeSet<String> {
    let value = if carrier == Carrier::Present { "1" } else { "0" };
    let ports = read(host).into_iter().filter(|link| link.kind.is_empty()).map(|link| link.name);
    ports.filter(|name| read_text(host, &format!("{INTERFACES}/{name}/carrier")).trim() == value).collect()
}

impl Link {
    /// Checks whether the entry `id` of `ethernets` applies to this interface.
    fn matches(&self, id: &str, device: &Value) -> bool {
        let Some(terms) = device["match"].as_object() else { return self.name == id };
        terms.iter().all(|(key, value)| {
            let value = value.as_str().unwrap_or_default();
            match key.as_str() {
                // A bond and its VLANs have the address of a port.
                "macaddress" => {
                    self.mac.eq_ignore_ascii_case(value) && !["bond", "vlan", "bridge"].contains(&&*self.kind)
                }
                "driver" => self.driver == value,
                _ => value.strip_suffix('*').map_or(self.name == value, |start| self.name.starts_with(start)),
            }
        })
    }

    pub(super) fn is_port_in(&self, settings: &Value) -> bool {
        devices(settings, "ethernets").any(|(id, device)| self.matches(id, device))
    }

    pub(super) fn has_mtu_in(&self, settings: &Value) -> bool {
        devices(settings, "ethernets").any(|(id, device)| self.matches(id, device) && device["mtu"].is_number())
    }

    /// Returns the device of `settings` that configures this interface.
    pub(super) fn device_in<'a>(&self, settings: &'a Value) -> Option<&'a Value> {
        let mut named = ["bonds", "vlans"].into_iter().map(|section| &settings[section][&self.name]);
        let port = devices(settings, "ethernets").find(|(id, device)| self.matches(id, device));
        named.find(|device| device.is_object()).or(port.map(|(_, device)| device))
    }

    /// Checks whether `settings` configure this interface.
    pub(super) fn is_in(&self, settings: &Value) -> bool {
        self.device_in(settings).is_some()
    }
}

/// Returns `settings` with the defaults that keep a machine's DHCP reservation valid, and let a bond fail over.
///
/// # Errors
/// Returns a message if a port does not exist, or if another kind of interface has a device's name.
pub(super) fn complete(settings: &Value, links: &[Link]) -> Result<Value, String> {
    let mut whole = settings.clone();
    whole["version"] = 2.into();
    let first_port = |id: &str| links.iter().find(|link| link.matches(id, &settings["ethernets"][id]));
    for (section, (id, device)) in SECTIONS.into_iter().flat_map(|it| devices(settings, it).map(move |own| (it, own))) {
        if section == "ethernets" && first_port(id).is_none() {
            let ports = links.iter().filter(|link| !link.driver.is_empty()).take(8);
            let ports: Vec<String> = ports.map(|it| format!("{} ({}, {})", it.name, it.mac, it.driver)).collect();
            return Err(format!("network.ethernets.{id} matches no port of this machine: {}", ports.join(", ")));
        } else if section != "ethernets" && links.iter().any(|it| it.name == *id && format!("{}s", it.kind) != section)
        {
            return Err(format!("network.{section}.{id} has the name of another kind of interface: rename it"));
        }
        // systemd would derive both from the machine ID.
        if device["dhcp4"] == true && device["dhcp-identifier"].is_null() {
            whole[section][id]["dhcp-identifier"] = "mac".into();
        }
        if let Some(port) =
            device["interfaces"][0].as_str().and_then(first_port).filter(|_| device["macaddress"].is_null())
        {
            whole[section][id]["macaddress"] = port.mac.as_str().into();
        }
        // By default the kernel monitors nothing. It allows only one of the two monitors.
        let parameters = &device["parameters"];
        let has_arp_monitor = parameters["arp-interval"].as_u64().is_some_and(|interval| interval > 0);
        if section == "bonds" && parameters["mii-monitor-interval"].is_null() && !has_arp_monitor {
            whole[section][id]["parameters"]["mii-monitor-interval"] = MII_MONITOR_INTERVAL_MS.into();
        }
    }
    Ok(whole)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn mk_links() -> Vec<Link> {
        let all = [
            ("bond0", "02", "", "bond"),
            ("eno1", "01", "tg3", ""),
            ("ens1", "02", "ice", ""),
            ("ens2", "03", "ice", ""),
        ];
        let link = |(name, octet, driver, kind): (&str, &str, &str, &str)| Link {
            name: name.into(),
            mac: format!("52:54:00:00:0a:{octet}"),
            driver: driver.into(),
            kind: kind.into(),
            mtu: "1500".into(),
        };
        all.map(link).into()
    }

    #[test]
    fn a_bond_gets_the_address_of_its_first_port() {
        for (terms, own, octet) in [
            (json!({ "driver": "ice" }), None, "02"),
            (json!({ "name": "en*" }), None, "01"),
            (json!({ "macaddress": "52:54:00:00:0A:03" }), None, "03"),
            (json!({ "driver": "ice" }), Some("52:54:00:00:0a:99"), "99"),
        ] {
            let bond = json!({ "interfaces": ["a"], "macaddress": own, "dhcp4": true });
            let settings = json!({ "ethernets": { "a": { "match": terms } }, "bonds": { "bond0": bond } });
            let bond = &complete(&settings, &mk_links()).unwrap()["bonds"]["bond0"];
            assert_eq!(bond["macaddress"], format!("52:54:00:00:0a:{octet}"));
            assert_eq!(bond["dhcp-identifier"], "mac");
        }
    }

    #[test]
    fn a_bond_monitors_its_links_by_default() {
        for (parameters, expected) in [
            (json!({ "mode": "active-backup" }), Some(100)),
            (json!({ "arp-interval": 0 }), Some(100)),
            (json!({ "arp-interval": 500 }), None),
            (json!({ "mii-monitor-interval": 0 }), Some(0)),
        ] {
            let whole = complete(&json!({ "bonds": { "bond0": { "parameters": parameters } } }), &mk_links()).unwrap();
            assert_eq!(whole["bonds"]["bond0"]["parameters"]["mii-monitor-interval"].as_u64(), expected);
        }
    }

    #[test]
    fn a_missing_port_and_a_taken_name_are_refused() {
        let error = complete(&json!({ "ethernets": { "a": { "match": { "driver": "i40e" } } } }), &mk_links());
        assert!(error.unwrap_err().contains("matches no port of this machine: eno1 (52:54:00:00:0a:01, tg3)"));
        let error = complete(&json!({ "vlans": { "eno1": {} } }), &mk_links());
        assert!(error.unwrap_err().contains("another kind of interface"));
    }
}
