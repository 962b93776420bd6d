//! Changes the name, the MAC address, the offloads and the InfiniBand mode of ports.
//!
//! udev applies a `.link` file only to a port that appears, and nothing undoes such a property. So a trial sets
//! them with commands, and the record keeps the values that they have replaced.

use std::collections::BTreeMap;

use serde_json::Value;

use super::Trial;
use super::links::{self, Link};
use crate::host::Host;
use crate::host::network_files::{NETWORK_PREFIX, mac_lines};
use crate::jobs::configuration::host::{Network, NetworkFiles, PortProperties};
use crate::jobs::host_settings::HEADER;
use crate::jobs::update::is_plain;

const NAME: &str = "set-name";
const MAC: &str = "macaddress";
const INFINIBAND_MODE: &str = "infiniband-mode";

/// The names of an offload.
struct Offload {
    netplan: &'static str,
    /// In a `.link` file.
    udev: &'static str,
    /// In the output of `ethtool --show-features`.
    shown: &'static str,
    /// In the arguments of `ethtool --features`.
    argument: &'static str,
}

const fn offload(netplan: &'static str, udev: &'static str, shown: &'static str, argument: &'static str) -> Offload {
    Offload { netplan, udev, shown, argument }
}

const OFFLOADS: [Offload; 7] = [
    offload("receive-checksum-offload", "ReceiveChecksumOffload", "rx-checksumming", "rx"),
    offload("transmit-checksum-offload", "TransmitChecksumOffload", "tx-checksumming", "tx"),
    offload("tcp-segmentation-offload", "TCPSegmentationOffload", "tx-tcp-segmentation", "tx-tcp-segmentation"),
    offload("tcp6-segmentation-offload", "TCP6SegmentationOffload", "tx-tcp6-segmentation", "tx-tcp6-segmentation"),
    offload("generic-segmentation-offload", "GenericSegmentationOffload", "generic-segmentation-offload", "gso"),
    offload("generic-receive-offload", "GenericReceiveOffload", "generic-receive-offload", "gro"),
    offload("large-receive-offload", "LargeReceiveOffload", "large-receive-offload", "lro"),
];

/// A port with properties in the old or the new settings.
struct Port {
    link: Link,
    /// The properties in the new settings.
    wanted: PortProperties,
    /// What it has after the change: `wanted`, and the originals of the removed keys.
    next: PortProperties,
    /// What it has before the change, for each key of `next`.
    present: PortProperties,
    /// What the old settings have replaced.
    originals: PortProperties,
}

/// The ports whose properties a change of the network sets or restores.
#[derive(Default)]
pub(super) struct Ports(Vec<Port>);

/// Returns the properties in a device of the settings, as `ip` and `ethtool` write them.
fn properties_of(device: &Value) -> PortProperties {
    let property = |key: &str| {
        let value = match &device[key] {
            Value::Bool(is_on) => if *is_on { "on" } else { "off" }.to_owned(),
            Value::String(mac) if key == MAC => mac.to_lowercase(),
            other => other.as_str()?.to_owned(),
        };
        Some((key.to_owned(), value))
    };
    OFFLOADS.iter().map(|it| it.netplan).chain([NAME, MAC, INFINIBAND_MODE]).filter_map(property).collect()
}

/// Reads what `link` has for each key of `like`.
async fn read_properties(host: &dyn Host, link: &Link, like: &PortProperties) -> Result<PortProperties, String> {
    let has_offload = OFFLOADS.iter().any(|it| like.contains_key(it.netplan));
    if has_offload && !host.has_program("ethtool") {
        return Err("this machine has no ethtool for the offloads in network: add it to its image".to_owned());
    }
    let features =
        if has_offload { super::run(host, "ethtool", &["--show-features", &link.name]).await? } else { String::new() };
    let read = |key: &str| match key {
        NAME => Some(link.name.clone()),
        MAC => Some(link.mac.clone()),
        INFINIBAND_MODE => Some(links::attribute(host, &link.name, "mode")),
        _ => {
            let label = format!("{}:", OFFLOADS.iter().find(|it| it.netplan == key)?.shown);
            super::ip::word_after(&features, &label).map(str::to_owned)
        }
    };
    let property = |key: &String| match read(key).filter(|value| !value.is_empty()) {
        Some(value) => Ok((key.clone(), value)),
        None => Err(format!("the port {} has no {key}: remove that key from network", link.name)),
    };
    like.keys().map(property).collect()
}

/// Returns the commands that change the properties of the port `name`. Its name changes last.
fn change(name: &str, from: &PortProperties, to: &PortProperties) -> Vec<String> {
    let changed = |key: &str| to.get(key).filter(|value| from.get(key) != Some(*value));
    // Many drivers accept a new address only while the port is down. Before Linux 6.2, a new name needs that too.
    let set = |arguments: String, next_name: &str| {
        let command = format!("ip link set dev {name} {arguments}");
        format!(
            "{command} 2>/dev/null || {{ ip link set dev {name} down; {command}; ip link set dev {next_name} up; }}"
        )
    };
    let offloads = OFFLOADS.iter().filter_map(|it| Some(format!(" {} {}", it.argument, changed(it.netplan)?)));
    let offloads: String = offloads.collect();
    let mut commands = Vec::from_iter((!offloads.is_empty()).then(|| format!("ethtool --features {name}{offloads}")));
    commands.extend(changed(INFINIBAND_MODE).map(|mode| format!("echo {mode} >/sys/class/net/{name}/mode")));
    commands.extend(changed(MAC).map(|mac| set(format!("address {mac}"), name)));
    if let Some(next_name) = changed(NAME) {
        // udev gives a port its other predictable names as alternative ones, which are then taken.
        commands.push(format!("ip link property delete dev {name} altname {next_name} 2>/dev/null"));
        commands.push(set(format!("name {next_name}"), next_name));
    }
    commands
}

impl Port {
    /// Returns the port without its `present` properties, or `None` if neither network has any for `link`.
    fn new(link: &Link, old: &Network, new: &Value) -> Option<Self> {
        let originals = old.originals.get(&link.name).cloned().unwrap_or_default();
        // At a boot, the new settings meet the port with its original name.
        let at_boot = Link { name: originals.get(NAME).unwrap_or(&link.name).clone(), ..link.clone() };
        let wanted = at_boot.port_in(new).map(|(_, device)| properties_of(device)).unwrap_or_default();
        let next: PortProperties = originals.clone().into_iter().chain(wanted.clone()).collect();
        (!next.is_empty()).then(|| Self { link: link.clone(), wanted, next, present: PortProperties::new(), originals })
    }

    fn next_name(&self) -> &String {
        self.next.get(NAME).unwrap_or(&self.link.name)
    }

    /// Returns what the new settings replace.
    fn replaced(&self) -> PortProperties {
        let original = |key: &String| Some((key.clone(), self.originals.get(key).or(self.present.get(key))?.clone()));
        self.wanted.keys().filter_map(original).collect()
    }

    /// Returns the name and the content of the port's `.link` file, if it needs one. udev applies only one such
    /// file, so this one has the name even without `set-name`.
    fn link_file(&self) -> Option<(String, String)> {
        self.wanted.keys().find(|key| *key != INFINIBAND_MODE)?;
        let Link { permanent_mac, original_mac, driver, .. } = &self.link;
        let mut text = match permanent_mac {
            Some(mac) => format!("{HEADER}[Match]\nPermanentMACAddress={mac}\n"),
            None => format!("{HEADER}[Match]\nMACAddress={original_mac}\n"),
        };
        // A virtual function or a bond may have the same address.
        text.extend(is_plain(driver).then(|| format!("Driver={driver}\n")));
        text += &format!("\n[Link]\nName={}\n", self.next_name());
        text.extend(self.wanted.get(MAC).map(|mac| mac_lines(mac, original_mac)));
        text.extend(OFFLOADS.iter().filter_map(|it| Some(format!("{}={}\n", it.udev, self.wanted.get(it.netplan)?))));
        Some((format!("{NETWORK_PREFIX}{}.link", self.next_name()), text))
    }
}

impl Ports {
    /// Reads the properties that the change from `old` to `new` sets or restores.
    ///
    /// # Errors
    /// Returns a message if a port lacks a property, or if its new name is taken.
    pub(super) async fn read(host: &dyn Host, links: &[Link], old: &Network, new: &Value) -> Result<Self, String> {
        let mut ports: Vec<Port> = links.iter().filter_map(|link| Port::new(link, old, new)).collect();
        for port in &mut ports {
            let (name, next_name) = (&port.link.name, port.next_name());
            if next_name != name && links.iter().any(|link| link.name == *next_name) {
                return Err(format!(
                    "{name} cannot be renamed to {next_name} while another interface has that name: give that one \
                     another `set-name` first"
                ));
            }
            port.present = read_properties(host, &port.link, &port.next).await?;
        }
        Ok(Self(ports))
    }

    fn find(&self, link: &Link) -> Option<&Port> {
        self.0.iter().find(|port| port.link.name == link.name)
    }

    /// Returns `links` with the names and addresses that they have after the change.
    pub(super) fn after_change(&self, links: &[Link]) -> Vec<Link> {
        let next = |link: &Link, key: &str| self.find(link)?.next.get(key).cloned();
        let change = |link: &Link| Link {
            name: next(link, NAME).unwrap_or_else(|| link.name.clone()),
            mac: next(link, MAC).unwrap_or_else(|| link.mac.clone()),
            ..link.clone()
        };
        links.iter().map(change).collect()
    }

    /// Returns `links` with both their names, so that the old and the new settings each find their ports.
    pub(super) fn during_change(&self, links: &[Link]) -> Vec<Link> {
        let next_name = |link: &Link| self.find(link)?.next.get(NAME).cloned();
        links.iter().map(|link| Link { next_name: next_name(link), ..link.clone() }).collect()
    }

    /// Returns the files with which udev sets the properties at a boot.
    pub(super) fn link_files(&self) -> NetworkFiles {
        self.0.iter().filter_map(Port::link_file).collect()
    }

    /// Returns the [`Network::originals`] of the new network.
    pub(super) fn originals(&self) -> BTreeMap<String, PortProperties> {
        let ports = self.0.iter().filter(|port| !port.wanted.is_empty());
        ports.map(|port| (port.next_name().clone(), port.replaced())).collect()
    }

    /// Makes the `trial` change the ports after its other commands, and restore them before those at its end.
    /// All others can then use the present names.
    pub(super) fn plan(&self, trial: &mut Trial) {
        for port in self.0.iter().filter(|port| port.present != port.next) {
            trial.begin.commands.extend(change(&port.link.name, &port.present, &port.next));
            trial.end.commands.splice(..0, change(port.next_name(), &port.next, &port.present));
            // A reload does not restore the addresses and routes of a port that was down.
            (trial.begin.needs_restart, trial.end.needs_restart) = (true, true);
        }
    }

    /// Checks that each port has its new properties.
    ///
    /// # Errors
    /// Returns a message that names the port and the key.
    pub(super) async fn check(&self, host: &dyn Host, links: &[Link]) -> Result<(), String> {
        for port in &self.0 {
            let name = port.next_name();
            let link = links.iter().find(|link| link.name == *name);
            let link = link.ok_or_else(|| format!("the port {} does not get the name {name}", port.link.name))?;
            let present = read_properties(host, link, &port.next).await?;
            if let Some((key, value)) = port.next.iter().find(|(key, value)| present.get(*key) != Some(*value)) {
                return Err(format!("the port {name} does not accept {value} for {key}: remove that key"));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn mk_link(name: &str) -> Link {
        let (mac, driver) = ("52:54:00:00:0a:01".to_owned(), "ice".to_owned());
        let permanent_mac = Some(mac.clone());
        Link { name: name.into(), original_mac: mac.clone(), permanent_mac, mac, driver, ..Link::default() }
    }

    /// Returns the change of a port that has the `present` properties.
    fn mk_ports(name: &str, present: &Value, old: &Network, new: &Value) -> Ports {
        let port = Port::new(&mk_link(name), old, new).unwrap();
        Ports(vec![Port { present: properties_of(present), ..port }])
    }

    fn mk_settings() -> Value {
        json!({ "ethernets": { "a": { "match": { "driver": "ice" }, "set-name": "lan0", "large-receive-offload": false } } })
    }

    #[test]
    fn a_port_is_renamed_last_and_gets_its_name_back_first() {
        let present = json!({ "set-name": "ens1", "large-receive-offload": true });
        let ports = mk_ports("ens1", &present, &Network::default(), &mk_settings());
        let mut trial = Trial::default();
        trial.end.commands.push("other".to_owned());
        ports.plan(&mut trial);
        let (begin, end) = (&trial.begin.commands, &trial.end.commands);
        assert_eq!((&*begin[0], &*end[0]), ("ethtool --features ens1 lro off", "ethtool --features lan0 lro on"));
        assert!(begin[2].starts_with("ip link set dev ens1 name lan0 "), "{begin:?}");
        assert!(end[2].starts_with("ip link set dev lan0 name ens1 ") && end[3] == "other", "{end:?}");
        let file = "[Match]\nPermanentMACAddress=52:54:00:00:0a:01\nDriver=ice\n\n[Link]\nName=lan0\nLargeReceiveOffload=off\n";
        assert_eq!(ports.link_files()["05-muster-lan0.link"], format!("{HEADER}{file}"));
    }

    #[test]
    fn the_name_that_a_port_already_has_changes_nothing() {
        let ports = mk_ports("lan0", &mk_settings()["ethernets"]["a"], &Network::default(), &mk_settings());
        let mut trial = Trial::default();
        ports.plan(&mut trial);
        assert!(trial.begin.commands.is_empty() && !trial.begin.needs_restart);
    }

    #[test]
    fn removed_keys_restore_the_originals_and_the_network_must_use_the_original_name() {
        let (original, changed) = (json!({ "set-name": "ens1", "large-receive-offload": true }), mk_settings());
        let changed = &changed["ethernets"]["a"];
        let originals = mk_ports("ens1", &original, &Network::default(), &mk_settings()).originals();
        let old = Network { originals, ..Network::default() };
        assert_eq!(mk_ports("lan0", changed, &old, &mk_settings()).originals(), old.originals);
        for (id, exists) in [("ens1", true), ("lan0", false)] {
            let new = json!({ "ethernets": { id: {} } });
            let ports = mk_ports("lan0", changed, &old, &new);
            assert_eq!(ports.0[0].next, properties_of(&original));
            assert!(ports.originals().is_empty() && ports.link_files().is_empty());
            assert_eq!(links::complete(&new, &ports.after_change(&[mk_link("lan0")])).is_ok(), exists, "{id}");
        }
    }

    #[test]
    fn a_file_for_an_offload_keeps_the_ports_name() {
        let new = json!({ "ethernets": { "ens1": { "generic-receive-offload": false } } });
        let files = mk_ports("ens1", &Value::Null, &Network::default(), &new).link_files();
        assert!(files["05-muster-ens1.link"].ends_with("[Link]\nName=ens1\nGenericReceiveOffload=off\n"), "{files:?}");
    }
}
