//! The keys that a network may have, and their values.
//!
//! The agent's machine turns the values into files of systemd-networkd, so no value may add a line.
//! Keys that hold secrets, or that make netplan run programs, are not in the subset.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use serde_json::Value;

use super::{ADDRESS, ADDRESS6};
use crate::check::Faults;
use crate::claim;
use crate::host::check::{ENTRIES_MAX, is_word, require};
use crate::names::check_subdomain;

/// The longest name of a Linux network interface.
const NAME_MAX: usize = 15;

type Keys = &'static [(&'static str, Shape)];

/// The values that a key accepts.
#[derive(Clone, Copy)]
enum Shape {
    Flag,
    /// A flag or this word.
    FlagOr(&'static str),
    Integer(u64, u64),
    OneOf(&'static [&'static str]),
    /// The ID of a device.
    Id,
    /// The name of an interface, which may end in `*`.
    Pattern,
    Driver,
    /// The address of an Ethernet or an InfiniBand port.
    HardwareAddress,
    /// An Ethernet address that an interface can take.
    Mac,
    Domain,
    Address,
    Ipv4,
    Ipv6,
    /// An address with a prefix length.
    Prefix,
    /// An address or a subnet.
    Subnet,
    /// An address, a subnet or `default`.
    Destination,
    List(&'static Shape),
    Object(Keys),
    /// Devices by their IDs, each with these keys and those of [`DEVICE`].
    Devices(Keys),
}

const NUMBER: Shape = Shape::Integer(0, 0xffff_ffff);
const MTU: Shape = Shape::Integer(1280, 65535);
const RENDERER: Shape = Shape::OneOf(&["networkd"]);
const NETWORK: Keys = &[
    ("version", Shape::Integer(2, 2)),
    ("renderer", RENDERER),
    ("ethernets", Shape::Devices(PORT)),
    ("bonds", Shape::Devices(BOND)),
    ("vlans", Shape::Devices(&[("id", Shape::Integer(1, 4094)), ("link", Shape::Id)])),
    ("bridges", Shape::Devices(BRIDGE)),
];
const PORT: Keys = &[
    ("match", Shape::Object(MATCH)),
    ("set-name", Shape::Id),
    ("infiniband-mode", Shape::OneOf(&["datagram", "connected"])),
    ("receive-checksum-offload", Shape::Flag),
    ("transmit-checksum-offload", Shape::Flag),
    ("tcp-segmentation-offload", Shape::Flag),
    ("tcp6-segmentation-offload", Shape::Flag),
    ("generic-segmentation-offload", Shape::Flag),
    ("generic-receive-offload", Shape::Flag),
    ("large-receive-offload", Shape::Flag),
];
const MATCH: Keys = &[("macaddress", Shape::HardwareAddress), ("driver", Shape::Driver), ("name", Shape::Pattern)];
const DEVICE: Keys = &[
    ("addresses", Shape::List(&Shape::Prefix)),
    ("routes", Shape::List(&Shape::Object(ROUTE))),
    ("gateway4", Shape::Ipv4),
    ("gateway6", Shape::Ipv6),
    ("routing-policy", Shape::List(&Shape::Object(RULE))),
    ("nameservers", Shape::Object(NAMESERVERS)),
    ("mtu", MTU),
    ("macaddress", Shape::Mac),
    ("dhcp4", Shape::Flag),
    ("dhcp6", Shape::Flag),
    ("dhcp-identifier", Shape::OneOf(&["mac", "duid"])),
    ("dhcp4-overrides", Shape::Object(DHCP_OVERRIDES)),
    ("dhcp6-overrides", Shape::Object(DHCP_OVERRIDES)),
    ("accept-ra", Shape::Flag),
    ("link-local", Shape::List(&Shape::OneOf(&["ipv4", "ipv6"]))),
    ("optional", Shape::Flag),
    ("renderer", RENDERER),
];
const NAMESERVERS: Keys = &[("addresses", Shape::List(&Shape::Address)), ("search", Shape::List(&Shape::Domain))];
const DHCP_OVERRIDES: Keys = &[
    ("use-dns", Shape::Flag),
    ("use-domains", Shape::FlagOr("route")),
    ("use-routes", Shape::Flag),
    ("use-mtu", Shape::Flag),
    ("route-metric", NUMBER),
];
const ROUTE: Keys = &[
    ("to", Shape::Destination),
    ("via", Shape::Address),
    ("from", Shape::Address),
    ("on-link", Shape::Flag),
    ("scope", Shape::OneOf(&["global", "link", "host"])),
    ("metric", NUMBER),
    ("table", NUMBER),
    ("mtu", MTU),
    // The kernel reduces a larger value to this one.
    ("advertised-mss", Shape::Integer(1, 65495)),
];
const RULE: Keys = &[("from", Shape::Subnet), ("to", Shape::Subnet), ("table", NUMBER), ("priority", NUMBER)];
const BOND: Keys = &[("interfaces", Shape::List(&Shape::Id)), ("parameters", Shape::Object(BOND_PARAMETERS))];
const MODES: &[&str] =
    &["active-backup", "802.3ad", "balance-rr", "balance-xor", "balance-tlb", "balance-alb", "broadcast"];
const BOND_PARAMETERS: Keys = &[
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
    // netplan's original spelling.
    ("gratuitious-arp", Shape::Integer(1, 255)),
];
const BRIDGE: Keys = &[("interfaces", Shape::List(&Shape::Id)), ("parameters", Shape::Object(BRIDGE_PARAMETERS))];
/// The times are seconds, in the ranges of IEEE 802.1D. netplan ignores a priority of 0.
const BRIDGE_PARAMETERS: Keys = &[
    ("stp", Shape::Flag),
    ("forward-delay", Shape::Integer(0, 30)),
    ("hello-time", Shape::Integer(1, 10)),
    ("max-age", Shape::Integer(6, 40)),
    ("ageing-time", Shape::Integer(0, 1_000_000)),
    ("priority", Shape::Integer(1, 65535)),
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

/// Parses a hardware address of any length.
fn octets(text: &str) -> Option<Vec<u8>> {
    let parse = |octet: &str| u8::from_str_radix(octet, 16).ok().filter(|_| octet.len() == 2 && is_word(octet, ""));
    text.split(':').map(parse).collect()
}

/// Returns what to write instead of a `key` that is not among `keys`.
fn advice(key: &str, keys: &[(&str, Shape)]) -> String {
    let elsewhere = |what: &str| format!("leave {what} out, and configure them in the machine's own netplan files");
    match key {
        "network" => "write only what the netplan file has below that key".to_owned(),
        "auth" => elsewhere("ports with 802.1X"),
        "link" | "embedded-switch-mode" | "virtual-function-count" | "delay-virtual-functions-rebind" => {
            elsewhere("ports with SR-IOV")
        }
        "openvswitch" => elsewhere("the devices of Open vSwitch"),
        "wifis" | "modems" | "tunnels" | "vrfs" | "dummy-devices" | "virtual-ethernets" | "nm-devices" => {
            elsewhere("these devices")
        }
        _ => format!("remove it, or use one of {}", Vec::from_iter(keys.iter().map(|(name, _)| *name)).join(", ")),
    }
}

impl Shape {
    /// Validates the `value` of the `key` that has the path `field`.
    fn check(self, field: &str, key: &str, value: &Value, faults: &mut Faults) {
        match (self, value) {
            (Self::List(shape), Value::Array(items)) if items.len() <= ENTRIES_MAX => {
                for (at, item) in items.iter().enumerate() {
                    shape.check(&format!("{field}[{at}]"), &format!("{key}[{at}]"), item, faults);
                }
            }
            (Self::Object(keys), _) => check_keys(field, key, value, keys, faults),
            (Self::Devices(keys), Value::Object(all)) if all.len() <= ENTRIES_MAX => {
                for (id, device) in all.iter().filter(|(_, device)| !device.is_null()) {
                    let key = claim::word(id);
                    let field = format!("{field}.{key}");
                    Self::Id.check(&field, &key, &id.as_str().into(), faults);
                    check_keys(&field, &key, device, &[keys, DEVICE].concat(), faults);
                }
            }
            _ => {
                faults.check(field, self.check_single(value).map_err(|expected| format!("`{key}` must be {expected}")))
            }
        }
    }

    /// Validates a value without children. The error describes the valid ones.
    fn check_single(self, value: &Value) -> Result<(), String> {
        let text = value.as_str().unwrap_or_default();
        let mac = "a MAC address in quotes, such as \"52:54:00:12:34:56\"";
        match self {
            Self::List(_) => Err(format!("a list of at most {ENTRIES_MAX} entries")),
            Self::Object(_) | Self::Devices(_) => Err(format!("a map of at most {ENTRIES_MAX} entries")),
            Self::Flag => require(value.is_boolean(), "true or false"),
            Self::FlagOr(word) => require(value.is_boolean() || text == word, &format!("true, false or {word}")),
            Self::Integer(least, most) if least == most => require(*value == least, &least.to_string()),
            Self::Integer(least, most) => require(
                value.as_u64().is_some_and(|it| (least..=most).contains(&it)),
                &format!("an integer from {least} to {most}"),
            ),
            Self::OneOf([only]) => require(text == *only, only),
            Self::OneOf(all) => require(all.contains(&text), &format!("one of {}", all.join(", "))),
            Self::Id => require(is_id(text), "a name of at most 15 letters, digits and ._-"),
            Self::Pattern => {
                require(is_id(text.strip_suffix('*').unwrap_or(text)), "an interface's name, or its start and *")
            }
            Self::Driver => require(is_word(text, "_-"), "one driver's name, such as mlx5_core"),
            Self::HardwareAddress => require(octets(text).is_some_and(|all| [6, 20].contains(&all.len())), mac),
            Self::Mac => require(
                octets(text).is_some_and(|all| all.len() == 6 && all[0] & 1 == 0 && all != [0; 6]),
                &format!("{mac}, and no multicast address"),
            ),
            Self::Domain => require(check_subdomain(text).is_ok(), "a domain in lower case"),
            Self::Address => require(is_address(text) && !text.contains('/'), "an IP address"),
            Self::Ipv4 => require(text.parse::<Ipv4Addr>().is_ok(), "an IPv4 address"),
            Self::Ipv6 => require(text.parse::<Ipv6Addr>().is_ok(), "an IPv6 address"),
            Self::Prefix => require(
                is_address(text) && text.contains('/'),
                "an address with a prefix length, such as 192.0.2.11/24 or \"{address}/24\"",
            ),
            Self::Subnet => require(is_address(text), "an address or a subnet; for all, write 0.0.0.0/0 or \"::/0\""),
            Self::Destination => require(is_address(text) || text == "default", "a subnet, an address or `default`"),
        }
    }
}

fn check_keys(field: &str, own_key: &str, value: &Value, keys: &[(&str, Shape)], faults: &mut Faults) {
    let Some(object) = value.as_object() else { return faults.add(field, format!("`{own_key}` must be a map")) };
    for (key, value) in object {
        let shown = claim::word(key);
        let path = format!("{field}.{shown}");
        match keys.iter().find(|(name, _)| *name == key.as_str()) {
            // Null removes an inherited key, but the items of a list inherit nothing.
            Some(_) if value.is_null() && !field.ends_with(']') => {}
            Some((_, shape)) => shape.check(&path, key, value, faults),
            None => faults.add(&path, format!("`{shown}` is not supported: {}", advice(key, keys))),
        }
    }
}

/// Validates the keys and values of one level's network, which other levels may complete.
pub(in crate::host) fn check(field: &str, network: &Value, faults: &mut Faults) {
    if !network.is_null() {
        check_keys(field, "network", network, NETWORK, faults);
    }
}
