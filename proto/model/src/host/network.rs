//! `host.network`: the subset of netplan's format that Muster accepts. See docs/provisioning/host-network.md.
//!
//! The agent's machine turns the values into files of systemd-networkd, so no value may add a line.
//! Keys that hold secrets, or that make netplan run programs, are not in the subset.

use std::collections::BTreeSet;
use std::net::IpAddr;

use serde_json::{Map, Value};

use super::check::{ENTRIES_MAX, is_word, require};
use crate::check::Faults;
use crate::names::check_subdomain;
use crate::{ClusterSpec, claim};

/// The keys whose values define devices by their IDs.
pub const SECTIONS: [&str; 3] = ["ethernets", "bonds", "vlans"];
const ADDRESS: &str = "{address}";
const ADDRESS6: &str = "{address6}";
/// The longest name of a Linux network interface.
const NAME_MAX: usize = 15;

type Keys = &'static [(&'static str, Shape)];

/// The values that a key accepts.
#[derive(Clone, Copy)]
enum Shape {
    Flag,
    Integer(u64, u64),
    OneOf(&'static [&'static str]),
    /// The ID of a device.
    Id,
    /// The name of an interface, which may end in `*`.
    Pattern,
    Driver,
    Mac,
    Domain,
    Address,
    /// An address with a prefix length.
    Prefix,
    /// An address, a subnet or `default`.
    Destination,
    List(&'static Shape),
    Object(Keys),
    /// Devices by their IDs, each with these keys and those of [`DEVICE`].
    Devices(Keys),
}

const NUMBER: Shape = Shape::Integer(0, 0xffff_ffff);
const MTU: Shape = Shape::Integer(1280, 65535);
const NETWORK: Keys = &[
    ("version", Shape::Integer(2, 2)),
    ("renderer", Shape::OneOf(&["networkd"])),
    ("ethernets", Shape::Devices(&[("match", Shape::Object(MATCH))])),
    ("bonds", Shape::Devices(BOND)),
    ("vlans", Shape::Devices(&[("id", Shape::Integer(1, 4094)), ("link", Shape::Id)])),
];
const MATCH: Keys = &[("macaddress", Shape::Mac), ("driver", Shape::Driver), ("name", Shape::Pattern)];
const DEVICE: Keys = &[
    ("addresses", Shape::List(&Shape::Prefix)),
    ("routes", Shape::List(&Shape::Object(ROUTE))),
    ("routing-policy", Shape::List(&Shape::Object(RULE))),
    ("nameservers", Shape::Object(NAMESERVERS)),
    ("mtu", MTU),
    ("dhcp4", Shape::Flag),
    ("dhcp6", Shape::Flag),
    ("dhcp-identifier", Shape::OneOf(&["mac", "duid"])),
    ("dhcp4-overrides", Shape::Object(DHCP_OVERRIDES)),
    ("dhcp6-overrides", Shape::Object(DHCP_OVERRIDES)),
    ("accept-ra", Shape::Flag),
    ("link-local", Shape::List(&Shape::OneOf(&["ipv4", "ipv6"]))),
    ("optional", Shape::Flag),
];
const NAMESERVERS: Keys = &[("addresses", Shape::List(&Shape::Address)), ("search", Shape::List(&Shape::Domain))];
const DHCP_OVERRIDES: Keys =
    &[("use-dns", Shape::Flag), ("use-routes", Shape::Flag), ("use-mtu", Shape::Flag), ("route-metric", NUMBER)];
const ROUTE: Keys = &[
    ("to", Shape::Destination),
    ("via", Shape::Address),
    ("from", Shape::Address),
    ("on-link", Shape::Flag),
    ("scope", Shape::OneOf(&["global", "link", "host"])),
    ("metric", NUMBER),
    ("table", NUMBER),
    ("mtu", MTU),
];
const RULE: Keys = &[("from", Shape::Destination), ("to", Shape::Destination), ("table", NUMBER), ("priority", NUMBER)];
const BOND: Keys =
    &[("interfaces", Shape::List(&Shape::Id)), ("macaddress", Shape::Mac), ("parameters", Shape::Object(PARAMETERS))];
const MODES: &[&str] =
    &["active-backup", "802.3ad", "balance-rr", "balance-xor", "balance-tlb", "balance-alb", "broadcast"];
const PARAMETERS: Keys = &[
    ("mode", Shape::OneOf(MODES)),
    ("primary", Shape::Id),
    ("mii-monitor-interval", NUMBER),
    ("up-delay", NUMBER),
    ("down-delay", NUMBER),
    ("lacp-rate", Shape::OneOf(&["slow", "fast"])),
    ("min-links", NUMBER),
    ("ad-select", Shape::OneOf(&["stable", "bandwidth", "count"])),
    ("transmit-hash-policy", Shape::OneOf(&["layer2", "layer2+3", "layer3+4", "encap2+3", "encap3+4"])),
    ("arp-interval", NUMBER),
    ("arp-ip-targets", Shape::List(&Shape::Address)),
    ("gratuitous-arp", Shape::Integer(1, 255)),
];

fn is_id(text: &str) -> bool {
    text.len() <= NAME_MAX && is_word(text, "._-")
}

/// Checks whether `text` is an IP address, followed by a valid prefix length if it has a slash.
fn is_address(text: &str) -> bool {
    let (address, length) = text.split_once('/').unwrap_or((text, "1"));
    let bits = match address.parse() {
        Ok(IpAddr::V4(_)) => 32,
        Ok(IpAddr::V6(_)) => 128,
        Err(_) if address == ADDRESS || address == ADDRESS6 => 128,
        Err(_) => return false,
    };
    is_word(length, "") && length.parse::<u8>().is_ok_and(|length| length <= bits)
}

impl Shape {
    fn check(self, field: &str, value: &Value, faults: &mut Faults) {
        let text = value.as_str().unwrap_or_default();
        let is_octet = |it: &str| it.len() == 2 && it.bytes().all(|digit| digit.is_ascii_hexdigit());
        let outcome = match (self, value) {
            (Self::List(shape), Value::Array(items)) if items.len() <= ENTRIES_MAX => {
                items.iter().enumerate().for_each(|(at, item)| shape.check(&format!("{field}[{at}]"), item, faults));
                Ok(())
            }
            (Self::Object(keys), _) => return check_keys(field, value, keys, faults),
            (Self::Devices(keys), Value::Object(all)) if all.len() <= ENTRIES_MAX => {
                for (id, device) in all.iter().filter(|(_, device)| !device.is_null()) {
                    let field = format!("{field}.{}", claim::word(id));
                    Self::Id.check(&field, &id.as_str().into(), faults);
                    check_keys(&field, device, &[keys, DEVICE].concat(), faults);
                }
                Ok(())
            }
            (Self::List(_), _) => Err(format!("must be a list of at most {ENTRIES_MAX} entries")),
            (Self::Devices(_), _) => Err(format!("must be a map of at most {ENTRIES_MAX} devices")),
            (Self::Flag, _) => require(value.is_boolean(), "must be true or false"),
            (Self::Integer(least, most), _) => require(
                value.as_u64().is_some_and(|it| (least..=most).contains(&it)),
                &format!("must be an integer from {least} to {most}"),
            ),
            (Self::OneOf(all), _) => require(all.contains(&text), &format!("must be one of {}", all.join(", "))),
            (Self::Id, _) => require(is_id(text), "must be a name of at most 15 letters, digits and ._-"),
            (Self::Pattern, _) => require(
                is_id(text.strip_suffix('*').unwrap_or(text)),
                "must be an interface's name, or its start and *",
            ),
            (Self::Driver, _) => require(is_word(text, "_-"), "must be one driver's name, such as mlx5_core"),
            (Self::Mac, _) => require(
                text.len() == 17 && text.split(':').all(is_octet),
                "must be a MAC address in quotes, such as \"52:54:00:12:34:56\"",
            ),
            (Self::Domain, _) => require(check_subdomain(text).is_ok(), "must be a domain in lower case"),
            (Self::Address, _) => require(is_address(text) && !text.contains('/'), "must be an IP address"),
            (Self::Prefix, _) => require(
                is_address(text) && text.contains('/'),
                "must be an address with a prefix length, such as 192.0.2.11/24 or \"{address}/24\"",
            ),
            (Self::Destination, _) => {
                require(is_address(text) || text == "default", "must be a subnet, an address or `default`")
            }
        };
        faults.check(field, outcome);
    }
}

fn check_keys(field: &str, value: &Value, keys: &[(&str, Shape)], faults: &mut Faults) {
    let Some(object) = value.as_object() else { return faults.add(field, "must be a map") };
    for (key, value) in object {
        let field = format!("{field}.{}", claim::word(key));
        match keys.iter().find(|(name, _)| *name == key.as_str()) {
            // Null removes an inherited key, but the items of a list inherit nothing.
            Some(_) if value.is_null() && !field.ends_with(&format!("].{key}")) => {}
            Some((_, shape)) => shape.check(&field, value, faults),
            None if key.starts_with("gateway") => faults.add(&field, "is deprecated: use routes, with `to: default`"),
            None => {
                let names: Vec<&str> = keys.iter().map(|(name, _)| *name).collect();
                faults.add(&field, format!("is not supported: use {}", names.join(", ")));
            }
        }
    }
}

/// Validates the keys and values of one level's network, which other levels may complete.
pub(super) fn check(field: &str, network: &Value, faults: &mut Faults) {
    if !network.is_null() {
        check_keys(field, network, NETWORK, faults);
    }
}

/// Returns the IDs and definitions of the devices in one of the [`SECTIONS`].
pub fn devices<'a>(network: &'a Value, section: &str) -> impl Iterator<Item = (&'a String, &'a Value)> + use<'a> {
    network[section].as_object().into_iter().flatten()
}

/// Returns the items of a list. Yields nothing if `list` is none.
pub fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// Validates what only the network of all levels together can have: required keys, and defined devices.
pub fn check_complete(field: &str, network: &Value, faults: &mut Faults) {
    let is_in = |section: &str, id: &Value| id.as_str().is_some_and(|id| network[section][id].is_object());
    let (mut ids, mut ports, mut priorities) = (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
    for (section, (id, device)) in SECTIONS.into_iter().flat_map(|it| devices(network, it).map(move |own| (it, own))) {
        let field = format!("{field}.{section}.{}", claim::word(id));
        faults.check_unique(&field, id, &mut ids, "device");
        let mut demand = |key: &str, holds, problem| faults.check(&format!("{field}.{key}"), require(holds, problem));
        let is_empty = device["match"].as_object().is_some_and(Map::is_empty);
        demand("match", !is_empty, "would match every interface: set macaddress, driver or name");
        demand("routes", items(&device["routes"]).all(|route| route["to"].is_string()), "each route needs `to`");
        // Otherwise systemd-networkd gives the rules another order at each boot.
        let is_ordered = items(&device["routing-policy"])
            .all(|rule| rule["priority"].as_u64().is_some_and(|priority| priorities.insert(priority)));
        demand(
            "routing-policy",
            is_ordered,
            "each rule needs a `priority` that no other has: the lowest applies first",
        );
        if section == "bonds" {
            let own: Vec<&Value> = items(&device["interfaces"]).collect();
            let is_defined = !own.is_empty() && own.iter().all(|port| is_in("ethernets", port));
            demand("interfaces", is_defined, "must list devices of ethernets");
            let is_free = own.iter().all(|port| ports.insert(port.to_string()));
            demand("interfaces", is_free, "lists a port that is already in a bond");
            let parameters = &device["parameters"];
            let has_mode = parameters["mode"].is_string();
            demand("parameters.mode", has_mode, "is required: use active-backup, or 802.3ad if the switch has LACP");
            let is_member = parameters["primary"].is_null() || own.contains(&&parameters["primary"]);
            demand("parameters.primary", is_member, "must be one of the bond's interfaces");
            let has_arp_monitor = parameters["arp-interval"].as_u64().is_some_and(|interval| interval > 0);
            let has_target = items(&parameters["arp-ip-targets"]).next().is_some();
            demand("parameters.arp-ip-targets", has_target || !has_arp_monitor, "is required with arp-interval");
        } else if section == "vlans" {
            demand("id", device["id"].is_number(), "is required");
            let is_defined = is_in("ethernets", &device["link"]) || is_in("bonds", &device["link"]);
            demand("link", is_defined, "must name a device of ethernets or bonds");
        }
    }
}

/// Merges a lower level's network into `base`: maps by key, and other values by replacement. A null in a
/// map removes the key.
pub(super) fn merge(base: &mut Value, own: &Value) {
    match (base, own) {
        (_, Value::Null) => {}
        (Value::Object(all), Value::Object(fields)) => {
            for (key, value) in fields {
                merge(all.entry(key.clone()).or_insert(Value::Null), value);
            }
            all.retain(|key, _| !fields.get(key).is_some_and(Value::is_null));
        }
        (base, Value::Object(_)) => {
            *base = Value::Object(Map::new());
            merge(base, own);
        }
        (base, _) => base.clone_from(own),
    }
}

/// Replaces the placeholders with a node's `address`. Leaves those for which it has no address.
pub(super) fn fill(network: &mut Value, address: &str) {
    match network {
        Value::Object(fields) => fields.values_mut().for_each(|value| fill(value, address)),
        Value::Array(all) => all.iter_mut().for_each(|value| fill(value, address)),
        Value::String(text) => {
            let of_family = |is_v6| address.split(',').find(|it| !it.is_empty() && it.contains(':') == is_v6);
            let (v4, v6) = (of_family(false), of_family(true));
            *text = text.replace(ADDRESS, v4.or(v6).unwrap_or(ADDRESS)).replace(ADDRESS6, v6.unwrap_or(ADDRESS6));
        }
        _ => {}
    }
}

/// Returns a placeholder that `network` contains.
#[must_use]
pub fn placeholder(network: &Value) -> Option<&'static str> {
    match network {
        Value::Object(fields) => fields.values().find_map(placeholder),
        Value::Array(all) => all.iter().find_map(placeholder),
        Value::String(text) => [ADDRESS, ADDRESS6].into_iter().find(|it| text.contains(it)),
        _ => None,
    }
}

impl ClusterSpec {
    /// Returns the network of a node in `pool` with its placeholders, or null if it has none.
    #[must_use]
    pub fn network_of(&self, pool: &crate::Pool, node: Option<&crate::NamedNode>) -> Value {
        let mut network = Value::Null;
        for own in [Some(&self.host), Some(&pool.host), node.map(|it| &it.host)].into_iter().flatten() {
            merge(&mut network, &own.network);
        }
        network
    }

    /// Validates each node's network. A fault names the lowest level that has any.
    pub(super) fn check_networks(&self, faults: &mut Faults) {
        let mut found = Faults::default();
        for (at, pool) in self.pools.iter().enumerate() {
            let of_pool = format!("spec.pools[{at}]");
            if pool.nodes.is_empty() || pool.nodes.iter().any(|node| node.host.network.is_null()) {
                let level = if pool.host.network.is_null() { "spec" } else { &of_pool };
                check_complete(&format!("{level}.host.network"), &self.network_of(pool, None), &mut found);
            }
            for (index, node) in pool.nodes.iter().enumerate() {
                let mut network = self.network_of(pool, Some(node));
                if !node.host.network.is_null() {
                    check_complete(&format!("{of_pool}.nodes[{index}].host.network"), &network, &mut found);
                }
                fill(&mut network, &node.address);
                if let Some(name) = placeholder(&network) {
                    let problem = format!("must have an address for {name} in host.network");
                    found.add(&format!("{of_pool}.nodes[{index}].address"), problem);
                }
            }
        }
        // Each pool repeats the faults of the cluster's network.
        let mut seen = BTreeSet::new();
        faults.0.extend(found.0.into_iter().filter(|fault| seen.insert(fault.to_string())));
    }
}
