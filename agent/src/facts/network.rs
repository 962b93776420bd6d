//! Reads the machine's IP addresses from procfs, which avoids a netlink dependency.

use std::collections::BTreeSet;
use std::fs;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::path::Path;

use muster_model::facts::LIST_MAX;

use super::ports::is_virtual;
use crate::host::sockets::source_towards;

/// The flags of unstable addresses: `IFA_F_TEMPORARY`, `IFA_F_DADFAILED` and `IFA_F_DEPRECATED`.
const UNSTABLE_FLAGS: u32 = 0x01 | 0x08 | 0x20;

/// Returns the machine's global IP addresses, starting with the source addresses of the default
/// routes. Omits `virtual_ips`, which move between machines.
pub(super) fn addresses(proc: &Path, virtual_ips: &[IpAddr]) -> Vec<String> {
    let trie = fs::read_to_string(proc.join("net/fib_trie")).unwrap_or_default();
    let table = fs::read_to_string(proc.join("net/if_inet6")).unwrap_or_default();
    let of_routes = [source_v4(), source_v6().map(|source| stable_address(source, &table))];
    let mut found: Vec<IpAddr> = of_routes.into_iter().flatten().collect();
    let mut others: BTreeSet<IpAddr> = local_v4(&trie).map(IpAddr::from).collect();
    others.extend(local_v6(&table).map(|(address, _)| IpAddr::from(address)));
    found.extend(others);
    let mut seen = BTreeSet::new();
    found.retain(|address| is_global(address) && !virtual_ips.contains(address) && seen.insert(*address));
    found.into_iter().take(LIST_MAX).map(|address| address.to_string()).collect()
}

/// Returns the source address of the default IPv4 route. Sends no packets.
fn source_v4() -> Option<IpAddr> {
    source_towards(Ipv4Addr::new(203, 0, 113, 1).into())
}

fn source_v6() -> Option<IpAddr> {
    source_towards(Ipv6Addr::new(0x2001, 0xdb8, 0, 0, 0, 0, 0, 1).into())
}

/// Returns `source`, or a stable address of the same interface if `source` is a temporary IPv6
/// address. Temporary addresses change daily, so they must not be used in control plane
/// certificates.
fn stable_address(source: IpAddr, table: &str) -> IpAddr {
    let IpAddr::V6(own) = source else { return source };
    let digits = format!("{:032x}", own.to_bits());
    let interface =
        table.lines().find(|line| line.starts_with(&digits)).and_then(|line| line.split_whitespace().last());
    let same_interface = local_v6(table).filter(|(_, name)| Some(*name) == interface).map(|(address, _)| address);
    // Selects `source` itself if present, or else the address with the longest common prefix.
    same_interface.min_by_key(|address| address.to_bits() ^ own.to_bits()).map_or(source, IpAddr::from)
}

/// Extracts the local IPv4 addresses from `fib_trie`, where each is followed by a `/32 host LOCAL`
/// line.
fn local_v4(trie: &str) -> impl Iterator<Item = Ipv4Addr> {
    let lines: Vec<&str> = trie.lines().map(str::trim).collect();
    let local: BTreeSet<Ipv4Addr> = lines
        .windows(2)
        .filter(|pair| pair[1] == "/32 host LOCAL")
        .filter_map(|pair| pair[0].strip_prefix("|-- ")?.parse().ok())
        .collect();
    local.into_iter()
}

/// Extracts the stable global IPv6 addresses and their interfaces from `if_inet6`. Its columns are:
/// 32 hex digits, index, prefix length, scope (00 is global), flags, interface.
fn local_v6(table: &str) -> impl Iterator<Item = (Ipv6Addr, &str)> {
    table.lines().filter_map(|line| {
        let fields: Vec<&str> = line.split_whitespace().collect();
        let (flags, name) = (u32::from_str_radix(fields.get(4)?, 16).ok()?, *fields.get(5)?);
        let global = fields.get(3) == Some(&"00") && flags & UNSTABLE_FLAGS == 0 && !is_virtual(name);
        let digits = u128::from_str_radix(fields.first()?, 16).ok()?;
        global.then(|| (Ipv6Addr::from(digits), name))
    })
}

fn is_global(address: &IpAddr) -> bool {
    let link_local = match address {
        IpAddr::V4(v4) => v4.is_link_local() || v4.is_broadcast(),
        IpAddr::V6(v6) => v6.segments()[0] & 0xffc0 == 0xfe80,
    };
    !(address.is_loopback() || address.is_unspecified() || address.is_multicast() || link_local)
}

#[cfg(test)]
mod regression_tests {
    use super::*;

    #[test]
    fn stable_ipv6_address_is_reported_instead_of_a_temporary_or_deprecated_address() {
        let table = "fd000000000000000000000000000011 02 40 00 80 eth0\n20010db8000000000000000000000011 02 40 00 00 eth0\n\
                     20010db80000000000000000000000aa 02 40 00 01 eth0\n20010db80000000000000000000000ab 02 40 00 20 eth0\n\
                     20010db80000000000000000000000ac 03 40 00 01 eth1\n";
        let reported = |source: &str| stable_address(source.parse().unwrap(), table).to_string();
        assert_eq!(["2001:db8::aa", "2001:db8::ab", "2001:db8::11"].map(reported), ["2001:db8::11"; 3]);
        assert_eq!(["fd00::11", "2001:db8::ac"].map(reported), ["fd00::11", "2001:db8::ac"]);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn local_addresses_are_parsed_from_procfs() {
        let trie = "Main:\n  +-- 0.0.0.0/0 3 0 5\n     |-- 192.0.2.11\n        /32 host LOCAL\n     |-- 192.0.2.0\n        /24 link UNICAST\n     \
                    |-- 127.0.0.1\n        /32 host LOCAL\n";
        assert_eq!(local_v4(trie).collect::<Vec<_>>(), [Ipv4Addr::LOCALHOST, Ipv4Addr::new(192, 0, 2, 11)]);
        let table = "20010db8000000000000000000000011 02 40 00 80     eth0\nfe80000000000000c06de7fffe160a49 02 40 20 80     eth0\n\
                     20010db8000000000000000000000012 03 40 00 80  docker0\n";
        assert_eq!(local_v6(table).collect::<Vec<_>>(), [("2001:db8::11".parse::<Ipv6Addr>().unwrap(), "eth0")]);
    }

    #[test]
    fn only_global_addresses_are_reported() {
        for (text, global) in [
            ("127.0.0.1", false),
            ("169.254.1.1", false),
            ("10.0.0.1", true),
            ("fe80::1", false),
            ("2001:db8::1", true),
        ] {
            assert_eq!(is_global(&text.parse().unwrap()), global, "{text}");
        }
    }
}
