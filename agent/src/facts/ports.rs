//! Finds the MAC addresses of the machine's physical network ports.
//!
//! These addresses identify the machine, because they are unique and survive reboots. The addresses
//! of virtual interfaces and of USB links to a BMC do not.

#[cfg(test)]
mod regression_tests;

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use muster_model::facts::{LIST_MAX, is_placeholder};

/// Name prefixes of the interfaces that container networks, hypervisors and BMCs create.
const VIRTUAL: &str = "docker cni br- virbr flannel cali cilium lxc veth kube- nodelocaldns tunl vxlan weave dummy ovs- ovn- \
                       podman tap tun wg macvtap macvlan ipvlan vnet antrea- genev_ idrac vusb bmc tmfifo_";
/// Drivers of USB links between two computers, such as a host and its BMC.
const USB_LINKS: [&str; 3] = ["rndis_host", "cdc_eem", "cdc_subset"];
/// USB network drivers that are used both for internal links to a BMC and for ordinary USB Ethernet
/// adapters. Only the adapters have vendor-assigned MAC addresses.
const USB_ADAPTERS: [&str; 2] = ["cdc_ether", "cdc_ncm"];
/// The `addr_assign_type` of an address that the kernel generated randomly (`NET_ADDR_RANDOM`).
const RANDOM: &str = "1";

/// A class of network interface, ordered by how reliably its MAC address identifies the machine,
/// most reliable first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    /// A physical device.
    Port,
    /// A virtual interface that is not stacked on another one, such as one end of a veth pair.
    Plain,
    /// An interface whose address may change on reboot or be shared with other machines.
    Unstable,
}

/// Returns the sorted MAC addresses that identify this machine. Prefers physical ports, and falls
/// back to other [`Kind`]s of interface only if there are none. The boot interface (`boot_mac`) is
/// included whatever its kind. `originals` are the addresses that host settings have replaced.
pub(super) fn macs(net: &Path, boot_mac: &str, originals: &BTreeMap<String, String>) -> Vec<String> {
    let entries = fs::read_dir(net).into_iter().flatten().flatten();
    let mut all: Vec<(Kind, String)> = entries
        .filter_map(|entry| {
            let (path, name) = (entry.path(), entry.file_name().into_string().ok().filter(|name| !is_virtual(name))?);
            let mac = address(&path).map(|mac| originals.get(&mac).cloned().unwrap_or(mac))?;
            Some((kind(&path, &name, &mac), mac))
        })
        .collect();
    let best = all.iter().map(|(kind, _)| *kind).min();
    all.retain(|(kind, mac)| Some(*kind) == best || mac == boot_mac);
    let mut macs: Vec<String> = all.into_iter().map(|(_, mac)| mac).collect();
    // If the list must be truncated, prefer the boot interface and vendor-assigned addresses.
    macs.sort_by_cached_key(|mac| (mac != boot_mac, is_locally_administered(mac), mac.clone()));
    macs.dedup();
    macs.truncate(LIST_MAX);
    macs.sort();
    macs
}

/// Checks whether `name` belongs to a known kind of virtual interface.
pub(crate) fn is_virtual(name: &str) -> bool {
    name == "lo" || VIRTUAL.split_whitespace().any(|prefix| name.starts_with(prefix))
}

fn read_attribute(interface: &Path, file: &str) -> Option<String> {
    fs::read_to_string(interface.join(file)).ok().map(|text| text.trim().to_lowercase())
}

fn address(interface: &Path) -> Option<String> {
    // Bond members report the bond's address. `perm_hwaddr` contains the member's own.
    let whole =
        read_attribute(interface, "bonding_slave/perm_hwaddr").or_else(|| read_attribute(interface, "address"))?;
    let octets: Vec<&str> = whole.split(':').collect();
    let mac = match octets.len() {
        6 => octets.join(":"),
        20 => octets[12..].join(":"),
        _ => return None,
    };
    (!is_placeholder(&mac)).then_some(mac)
}

fn kind(interface: &Path, name: &str, mac: &str) -> Kind {
    let has = |file: &str| interface.join(file).symlink_metadata().is_ok();
    let is_random = read_attribute(interface, "addr_assign_type").is_some_and(|how| how == RANDOM);
    let is_function = has("device/physfn") || has_virtual_function_name(name) || is_representor(interface);
    if is_random || is_function || is_usb_link(interface, mac) {
        Kind::Unstable
    } else if has("device") {
        Kind::Port
    } else if is_stacked(interface) {
        Kind::Unstable
    } else {
        Kind::Plain
    }
}

/// Checks for systemd's naming scheme for virtual functions: the port name, `v` and a number, as in
/// `ens1f0v17`.
fn has_virtual_function_name(name: &str) -> bool {
    let port = name.trim_end_matches(|c: char| c.is_ascii_digit()).strip_suffix('v');
    name.starts_with("en") && port.is_some_and(|port| port.ends_with(|c: char| c.is_ascii_digit()))
}

/// Checks whether the interface is a switchdev port representor, such as `pf0vf3`.
fn is_representor(interface: &Path) -> bool {
    read_attribute(interface, "phys_port_name").is_some_and(|port| port.contains("vf") || port.contains("sf"))
}

fn is_usb_link(interface: &Path, mac: &str) -> bool {
    let Ok(driver) = fs::read_link(interface.join("device/driver")) else { return false };
    let is_one_of = |drivers: &[&str]| drivers.iter().any(|name| driver.ends_with(name));
    is_one_of(&USB_LINKS) || (is_one_of(&USB_ADAPTERS) && is_locally_administered(mac))
}

/// Checks whether the interface is stacked on others, like a bridge, bond or VLAN.
fn is_stacked(interface: &Path) -> bool {
    let mut files = fs::read_dir(interface).into_iter().flatten().flatten();
    files.any(|file| file.file_name().to_str().is_some_and(|name| name.starts_with("lower_")))
        || read_attribute(interface, "uevent").is_some_and(|lines| lines.contains("devtype="))
}

/// Checks whether `mac` is locally administered rather than vendor-assigned.
fn is_locally_administered(mac: &str) -> bool {
    mac.get(..2).and_then(|first| u8::from_str_radix(first, 16).ok()).is_some_and(|first| first & 2 != 0)
}
