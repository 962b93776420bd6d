//! Matches the machine's network interfaces with the devices of its settings.

use std::collections::BTreeSet;

use muster_model::host::network::{SECTIONS, devices};
use serde::Deserialize;
use serde_json::Value;

use crate::facts::is_virtual;
use crate::host::Host;
use crate::host::commands::mk_call;
use crate::host::content::read_text;
use crate::host::network_files::original_macs;
use crate::host::network_manager::managed_interfaces;
use crate::jobs::update::is_plain;

const INTERFACES: &str = "/sys/class/net";
/// How often a bond checks the carrier of its ports, in milliseconds. The kernel's documentation recommends it.
const MII_MONITOR_INTERVAL_MS: u32 = 100;

/// A network interface.
#[derive(Clone, Default)]
pub(super) struct Link {
    pub(super) name: String,
    /// The name that it gets in a trial, if that is another.
    pub(super) next_name: Option<String>,
    /// The MAC address that it has outside of a bond.
    pub(super) mac: String,
    /// The address that it had before the settings replaced it, or else `mac`.
    pub(super) original_mac: String,
    /// `None` for a virtual interface, and with systemd 249.
    pub(super) permanent_mac: Option<String>,
    /// The name by which systemd-networkd matches it. That is ethtool's, which can differ from the one in sysfs.
    pub(super) driver: String,
    /// The kernel's `DEVTYPE`, such as `bond` or `vlan`. Empty for a port.
    pub(super) kind: String,
    pub(super) mtu: String,
    /// The bond or bridge that it belongs to. Empty if there is none.
    pub(super) master: String,
}

/// The output of `networkctl --json`.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Descriptions {
    interfaces: Vec<Description>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Description {
    name: String,
    driver: Option<String>,
    permanent_hardware_address: Option<Vec<u8>>,
}

/// Reads a file of an interface in sysfs. Returns an empty string if it has none.
pub(super) fn attribute(host: &dyn Host, link: &str, file: &str) -> String {
    read_text(host, &format!("{INTERFACES}/{link}/{file}")).trim().to_owned()
}

/// Lists the interfaces with what sysfs has about them.
fn read_sysfs(host: &dyn Host) -> Vec<Link> {
    let names = host.entries(INTERFACES).unwrap_or_default().into_iter().map(|entry| entry.name);
    let originals = original_macs(&host.real_path("/"));
    let link = |name: String| {
        let attribute = |file: &str| attribute(host, &name, file);
        let master = host.link_target(&format!("{INTERFACES}/{name}/master")).unwrap_or_default();
        let of_bonded = Some(attribute("bonding_slave/perm_hwaddr")).filter(|mac| !mac.is_empty());
        let mac = of_bonded.unwrap_or_else(|| attribute("address"));
        Link {
            original_mac: originals.get(&mac).unwrap_or(&mac).clone(),
            mac,
            kind: attribute("uevent").lines().find_map(|it| it.strip_prefix("DEVTYPE=")).unwrap_or_default().to_owned(),
            mtu: attribute("mtu"),
            master: master.rsplit('/').next().unwrap_or_default().to_owned(),
            name,
            ..Link::default()
        }
    };
    // The directory also has the file `bonding_masters`.
    names.filter(|name| is_plain(name)).map(link).filter(|link| !link.mtu.is_empty()).collect()
}

/// Lists the interfaces in the order of their names. Omits those whose name a script would have to quote.
///
/// # Errors
/// Returns a message if systemd-networkd does not answer.
pub(super) async fn read(host: &dyn Host) -> Result<Vec<Link>, String> {
    let failure = |why: String| format!("cannot list the interfaces with `networkctl --json`: {why}");
    // `Output` keeps too few lines for the interfaces of many Pods.
    let (mut json, call) = (String::new(), mk_call("networkctl", &["--json=pretty", "list"]));
    let output = host.run(call, &mut |line| json.push_str(line)).await.map_err(|error| failure(error.to_string()))?;
    if !output.succeeded() {
        return Err(failure(output.error_line().cloned().unwrap_or_default()));
    }
    let described: Descriptions = serde_json::from_str(&json).map_err(|error| failure(error.to_string()))?;
    let mut links = read_sysfs(host);
    for description in described.interfaces {
        let Some(link) = links.iter_mut().find(|link| link.name == description.name) else { continue };
        let format = |octets: Vec<u8>| Vec::from_iter(octets.iter().map(|it| format!("{it:02x}"))).join(":");
        link.permanent_mac = description.permanent_hardware_address.map(format);
        link.driver = description.driver.unwrap_or_default();
    }
    Ok(links)
}

/// Fails if NetworkManager manages one of the links that `settings` configure. It would compete with
/// systemd-networkd for the link's addresses and routes.
pub(super) async fn check_unmanaged(host: &dyn Host, settings: &Value) -> Result<(), String> {
    let managed = managed_interfaces(host).await;
    if managed.is_empty() {
        return Ok(());
    }
    // Such a machine usually has no systemd-networkd to ask.
    let links = read(host).await.unwrap_or_else(|_| read_sysfs(host));
    let Some(link) = links.iter().find(|link| link.is_in(settings) && managed.contains(&link.name)) else {
        return Ok(());
    };
    Err(format!(
        "NetworkManager manages {}, and network needs systemd-networkd: set network only for other pools or nodes, and \
         configure this machine with nmcli",
        link.name
    ))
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
    let ports = read_sysfs(host).into_iter().filter(|link| link.kind.is_empty()).map(|link| link.name);
    ports.filter(|name| attribute(host, name, "carrier") == value).collect()
}

impl Link {
    /// Checks whether the entry `id` of `ethernets` applies to this interface.
    fn matches(&self, id: &str, device: &Value) -> bool {
        let names = || [&self.name].into_iter().chain(&self.next_name);
        let Some(terms) = device["match"].as_object() else { return names().any(|name| name == id) };
        terms.iter().all(|(key, value)| {
            let value = value.as_str().unwrap_or_default();
            match key.as_str() {
                // A bond, a bridge and their VLANs have the address of a port.
                "macaddress" => {
                    self.permanent_mac.as_ref().unwrap_or(&self.original_mac).eq_ignore_ascii_case(value)
                        && !["bond", "vlan", "bridge"].contains(&&*self.kind)
                }
                "driver" => self.driver == value,
                _ => names().any(|name| value.strip_suffix('*').map_or(name == value, |start| name.starts_with(start))),
            }
        })
    }

    /// Returns the ID and the definition of the entry of `ethernets` that applies to this interface.
    pub(super) fn port_in<'a>(&self, settings: &'a Value) -> Option<(&'a String, &'a Value)> {
        devices(settings, "ethernets").find(|(id, device)| self.matches(id, device))
    }

    pub(super) fn has_mtu_in(&self, settings: &Value) -> bool {
        devices(settings, "ethernets").any(|(id, device)| self.matches(id, device) && device["mtu"].is_number())
    }

    /// Returns the ID and the definition of the device of `settings` that configures this interface.
    pub(super) fn entry_in<'a>(&self, settings: &'a Value) -> Option<(&'a String, &'a Value)> {
        let mut named = ["bonds", "vlans", "bridges"].into_iter().flat_map(|section| devices(settings, section));
        named.find(|(id, _)| **id == self.name).or_else(|| self.port_in(settings))
    }

    /// Returns the device of `settings` that configures this interface.
    pub(super) fn device_in<'a>(&self, settings: &'a Value) -> Option<&'a Value> {
        self.entry_in(settings).map(|(_, device)| device)
    }

    /// Checks whether `settings` configure this interface.
    pub(super) fn is_in(&self, settings: &Value) -> bool {
        self.entry_in(settings).is_some()
    }
}

/// Checks that the entry `id` of `ethernets` matches a port, and only one if it has a name or an address for it.
fn check_matches(id: &str, device: &Value, links: &[Link]) -> Result<(), String> {
    let list = |ports: &[&Link]| {
        Vec::from_iter(ports.iter().take(8).map(|it| format!("{} ({}, {})", it.name, it.mac, it.driver))).join(", ")
    };
    let matched: Vec<&Link> = links.iter().filter(|link| link.matches(id, device)).collect();
    if matched.is_empty() {
        let ports: Vec<&Link> = links.iter().filter(|link| link.kind.is_empty() && !is_virtual(&link.name)).collect();
        return Err(format!("network.ethernets.{id} matches no port of this machine: {}", list(&ports)));
    }
    match ["set-name", "macaddress"].into_iter().find(|key| !device[key].is_null() && matched.len() > 1) {
        Some(key) => Err(format!("network.ethernets.{id}.{key} needs a match of one port, not of {}", list(&matched))),
        None => Ok(()),
    }
}

/// Returns the MAC address of the device `id`: its own, or else that of the first device below it.
fn mac_of<'a>(id: &str, settings: &'a Value, links: &'a [Link]) -> Option<&'a str> {
    let mut all = SECTIONS.into_iter().map(|section| (section, &settings[section][id]));
    let (section, device) = all.find(|(_, device)| device.is_object())?;
    device["macaddress"].as_str().or_else(|| match section {
        "ethernets" => links.iter().find(|link| link.matches(id, device)).map(|link| link.mac.as_str()),
        "vlans" => mac_of(device["link"].as_str()?, settings, links),
        _ => mac_of(device["interfaces"][0].as_str()?, settings, links),
    })
}

/// Returns valid `settings` with the defaults that keep a machine's DHCP reservation and search domains, and let
/// a bond fail over. `links` have the names and addresses that the settings give them.
///
/// # Errors
/// Returns a message if a port does not exist, or if another kind of interface has a device's name.
pub(super) fn complete(settings: &Value, links: &[Link]) -> Result<Value, String> {
    let mut whole = settings.clone();
    whole["version"] = 2.into();
    for (section, (id, device)) in SECTIONS.into_iter().flat_map(|it| devices(settings, it).map(move |own| (it, own))) {
        if section == "ethernets" {
            check_matches(id, device, links)?;
        } else if links.iter().any(|it| it.name == *id && format!("{}s", it.kind) != section) {
            return Err(format!("network.{section}.{id} has the name of another kind of interface: rename it"));
        }
        let completed = &mut whole[section][id];
        // systemd would derive both from the machine ID.
        if device["dhcp4"] == true && device["dhcp-identifier"].is_null() {
            completed["dhcp-identifier"] = "mac".into();
        }
        if let Some(mac) = mac_of(id, settings, links).filter(|_| device["interfaces"].is_array()) {
            completed["macaddress"] = mac.into();
        }
        for (protocol, overrides) in [("dhcp4", "dhcp4-overrides"), ("dhcp6", "dhcp6-overrides")] {
            if device[protocol] == true && device[overrides]["use-domains"].is_null() {
                completed[overrides]["use-domains"] = true.into();
            }
        }
        // By default the kernel monitors nothing. It allows only one of the two monitors.
        let parameters = &device["parameters"];
        let has_arp_monitor = parameters["arp-interval"].as_u64().is_some_and(|interval| interval > 0);
        if section == "bonds" && parameters["mii-monitor-interval"].is_null() && !has_arp_monitor {
            completed["parameters"]["mii-monitor-interval"] = MII_MONITOR_INTERVAL_MS.into();
        }
        // netplan would match the port by this name, and leave it without a network if udev did not rename it.
        if let Some(keys) = completed.as_object_mut() {
            keys.remove("set-name");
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
            original_mac: format!("52:54:00:00:0a:{octet}"),
            driver: driver.into(),
            kind: kind.into(),
            ..Link::default()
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
    fn a_bridge_gets_the_address_of_the_first_device_below_it() {
        let settings = json!({
            "ethernets": { "eno1": { "macaddress": "52:54:00:00:0a:99" }, "ens2": {} },
            "bonds": { "bond0": { "interfaces": ["ens2"] } },
            "vlans": { "v": { "id": 2, "link": "bond0" } },
            "bridges": { "a": { "interfaces": ["v"] }, "b": { "interfaces": ["eno1"] }, "c": { "interfaces": [] } },
        });
        let whole = complete(&settings, &mk_links()).unwrap();
        let macs = ["a", "b", "c"].map(|id| whole["bridges"][id]["macaddress"].as_str());
        assert_eq!(macs, [Some("52:54:00:00:0a:03"), Some("52:54:00:00:0a:99"), None]);
    }

    #[test]
    fn a_port_is_matched_by_its_permanent_address() {
        let port = Link { permanent_mac: Some("52:54:00:00:0a:77".into()), ..mk_links()[1].clone() };
        let matches = |mac: &str| port.matches("a", &json!({ "match": { "macaddress": mac } }));
        assert_eq!((matches("52:54:00:00:0a:77"), matches(&port.mac)), (true, false));
    }

    #[test]
    fn dhcp_supplies_search_domains_by_default() {
        let port = json!({ "dhcp4": true, "dhcp6": true });
        let declining = json!({ "dhcp4": true, "dhcp4-overrides": { "use-domains": false } });
        let whole = complete(&json!({ "ethernets": { "eno1": port, "ens1": declining } }), &mk_links()).unwrap();
        let flag = |id: &str, overrides: &str| whole["ethernets"][id][overrides]["use-domains"].as_bool();
        assert_eq!([flag("eno1", "dhcp4-overrides"), flag("eno1", "dhcp6-overrides")], [Some(true); 2]);
        assert_eq!([flag("ens1", "dhcp4-overrides"), flag("ens1", "dhcp6-overrides")], [Some(false), None]);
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
        let renamed = json!({ "ethernets": { "a": { "match": { "driver": "ice" }, "set-name": "lan0" } } });
        assert!(complete(&renamed, &mk_links()).unwrap_err().contains("a.set-name needs a match of one port"));
    }
}
