//! Gives an interface's addresses the order that they have after a boot.
//!
//! The kernel selects source addresses by the order in which they were added: with IPv4 the oldest, and with
//! IPv6 the newest. So does a kubelet without `--node-ip`. At a boot, systemd-networkd adds the static addresses
//! as they are listed, and dynamic ones follow. At a reload, it keeps those that exist.

use std::net::IpAddr;

use ipnet::IpNet;
use muster_model::host::network::items;
use serde_json::Value;

use super::ip::{self, Family, word_after};
use super::links::Link;
use super::{Trial, all_devices};
use crate::host::Host;

struct Address {
    link: String,
    prefix: IpNet,
    /// Whether DHCP or a router has assigned it.
    is_dynamic: bool,
}

/// The global addresses of some interfaces. Those of one interface and family are in the order of their age,
/// the oldest first, except that secondary IPv4 addresses come last.
#[derive(Default)]
pub(super) struct Addresses(Vec<Address>);

/// Returns the static addresses of a device of the settings.
fn listed(device: &Value, family: Family) -> Vec<IpNet> {
    let all = items(&device["addresses"]).filter_map(|it| it.as_str()?.parse::<IpNet>().ok());
    all.filter(|it| Family::of(it.addr()) == family).collect()
}

/// Omits the secondary IPv4 addresses, which follow another of their subnet and are never selected.
fn selectable(addresses: &[IpNet]) -> Vec<IpNet> {
    let is_secondary =
        |at: usize, own: &IpNet| own.addr().is_ipv4() && addresses[..at].iter().any(|it| it.trunc() == own.trunc());
    addresses.iter().enumerate().filter(|(at, own)| !is_secondary(*at, own)).map(|(_, own)| *own).collect()
}

/// Returns the commands that leave `link` with only the first of `wanted`, to which systemd-networkd adds the
/// rest. Without any address, the link would lose the network plugin's routes.
fn keep_first(link: &str, wanted: &[IpNet], present: &[IpNet]) -> Vec<String> {
    let add = |first: &IpNet| {
        let broadcast = if first.addr().is_ipv4() { " broadcast +" } else { "" };
        format!("ip address add {first}{broadcast} dev {link} 2>/dev/null")
    };
    let others = present.iter().filter(|it| Some(*it) != wanted.first());
    let delete = others.map(|other| format!("ip address delete {other} dev {link} 2>/dev/null"));
    wanted.first().map(add).into_iter().chain(delete).collect()
}

impl Addresses {
    /// Reads the addresses of `links` from the kernel.
    ///
    /// # Errors
    /// Returns a message if `ip` fails.
    pub(super) async fn read(host: &dyn Host, links: &[&Link]) -> Result<Self, String> {
        let mut all = Self::default();
        for link in links {
            for family in Family::enabled(host) {
                let lines = ip::show(host, family, &["address", "show", "dev", &link.name, "scope", "global"]).await?;
                all.add_lines(&link.name, family, &lines);
            }
        }
        Ok(all)
    }

    fn add_lines(&mut self, link: &str, family: Family, lines: &str) {
        let parse = |line: &str| {
            let prefix = word_after(line, "inet").or_else(|| word_after(line, "inet6"))?.parse().ok()?;
            Some(Address { link: link.to_owned(), prefix, is_dynamic: line.contains(" dynamic ") })
        };
        let mut found: Vec<Address> = lines.lines().filter_map(parse).collect();
        if family == Family::V6 {
            found.reverse();
        }
        self.0.extend(found);
    }

    /// Returns the addresses of one link and family that pass `filter`.
    fn select(&self, link: &str, family: Family, filter: impl Fn(&Address) -> bool) -> Vec<IpNet> {
        let own = self.0.iter().filter(|it| it.link == link && Family::of(it.prefix.addr()) == family);
        own.filter(|it| filter(it)).map(|it| it.prefix).collect()
    }

    /// Checks whether a reload alone gives `link` the order that a boot with `device` does.
    fn reload_keeps_order(&self, link: &str, family: Family, device: &Value) -> bool {
        let wanted = listed(device, family);
        let learns = if family == Family::V4 { device["dhcp4"] == true } else { device["accept-ra"] != false };
        let is_learned = |it: &Address| learns && it.is_dynamic && !wanted.contains(&it.prefix);
        let kept = self.select(link, family, |it| wanted.contains(&it.prefix) || is_learned(it));
        let added: Vec<IpNet> = wanted.iter().filter(|it| !kept.contains(it)).copied().collect();
        let after_boot = [wanted.clone(), self.select(link, family, is_learned)].concat();
        selectable(&[kept, added].concat()) == selectable(&after_boot)
    }

    /// Makes the `trial` order the addresses of `link` as a boot with `new` does, and restore their order at its end.
    pub(super) fn plan(&self, link: &Link, old: &Value, new: &Value, trial: &mut Trial) {
        let (name, device) = (&link.name, link.device_in(new).unwrap_or(&Value::Null));
        for family in Family::ALL {
            let (wanted, present) = (listed(device, family), self.select(name, family, |_| true));
            let reorders = !self.reload_keeps_order(name, family, device);
            if reorders {
                trial.begin.commands.extend(keep_first(name, &wanted, &present));
            }
            let previous = match link.device_in(old) {
                Some(device) => listed(device, family),
                None => self.select(name, family, |it| !it.is_dynamic),
            };
            if reorders || (previous.len() > 1 && previous != wanted) {
                trial.end.commands.extend(keep_first(name, &previous, &[present, wanted].concat()));
                // A reload adds nothing if the trial has ended before its own reload.
                trial.end.needs_restart = true;
            }
        }
    }

    /// Returns the address that takes the place of `own` as the preferred one of its interface with `new`.
    pub(super) fn successor(&self, own: IpAddr, links: &[Link], new: &Value) -> Option<IpAddr> {
        let family = Family::of(own);
        let preferred = |all: Vec<IpNet>| if family == Family::V4 { all.first() } else { all.last() }.map(IpNet::addr);
        let address = self.0.iter().find(|it| it.prefix.addr() == own)?;
        let is_preferred = preferred(self.select(&address.link, family, |_| true)) == Some(own);
        let device = match all_devices(new).find(|device| listed(device, family).iter().any(|it| it.addr() == own)) {
            Some(device) => device,
            // It is newer than each static address.
            None if family == Family::V6 && address.is_dynamic => return None,
            None => links.iter().find(|link| link.name == address.link)?.device_in(new)?,
        };
        preferred(listed(device, family)).filter(|next| is_preferred && *next != own)
    }
}

/// Checks that the static addresses of each interface are in the order of `settings`.
///
/// # Errors
/// Returns a message that names the interface.
pub(super) async fn check_order(host: &dyn Host, settings: &Value, links: &[Link]) -> Result<(), String> {
    for link in links {
        let Some(device) = link.device_in(settings) else { continue };
        let addresses = Addresses::read(host, &[link]).await?;
        for family in Family::ALL {
            let mut wanted = listed(device, family);
            let present = addresses.select(&link.name, family, |it| wanted.contains(&it.prefix));
            wanted.retain(|it| present.contains(it));
            if selectable(&present) != selectable(&wanted) {
                return Err(format!(
                    "the addresses of {} are not in the listed order, so the next boot could change the source address",
                    link.name
                ));
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Returns the addresses of eth0, which `ip` prints in this order.
    fn mk_addresses(printed: &[&str]) -> Addresses {
        let family = if printed[0].contains(':') { Family::V6 } else { Family::V4 };
        let lines: Vec<String> = printed.iter().map(|it| format!("2: eth0    inet {it} scope 0 eth0")).collect();
        let mut addresses = Addresses::default();
        addresses.add_lines("eth0", family, &lines.join("\n"));
        addresses
    }

    fn mk_settings(addresses: &[&str]) -> Value {
        json!({ "ethernets": { "eth0": { "addresses": addresses, "dhcp4": true } } })
    }

    fn eth0() -> Link {
        Link { name: "eth0".into(), ..Link::default() }
    }

    #[test]
    fn addresses_are_added_again_only_if_a_boot_would_prefer_others() {
        let (a, b, other) = ("192.0.2.1/24", "192.0.2.2/24", "198.51.100.1/24");
        let (a6, b6) = ("2001:db8::1/64", "2001:db8::2/64");
        let cases: [(&[&str], &[&str], bool); 10] = [
            (&[a], &[a, b, other], false),
            (&[a], &[b], false),
            (&[a, other, b], &[a, b, other], false),
            (&["192.0.2.1/24 dynamic"], &[], false),
            (&[a6], &[a6, b6], false),
            (&[a], &[b, a], true),
            (&[a], &[other, a], true),
            (&[a, other], &[b, other], true),
            (&["192.0.2.1/24 dynamic"], &[b], true),
            (&[a6], &[b6, a6], true),
        ];
        for (printed, wanted, reorders) in cases {
            let mut trial = Trial::default();
            mk_addresses(printed).plan(&eth0(), &Value::Null, &mk_settings(wanted), &mut trial);
            assert_eq!(!trial.begin.commands.is_empty(), reorders, "{printed:?} to {wanted:?}");
        }
    }

    #[test]
    fn a_revert_puts_a_removed_address_first_again() {
        let (old, mut trial) = (["192.0.2.1/24", "192.0.2.2/24"], Trial::default());
        mk_addresses(&old).plan(&eth0(), &mk_settings(&old), &mk_settings(&old[1..]), &mut trial);
        let end = trial.end.commands.join("\n");
        assert!(end.starts_with("ip address add 192.0.2.1/24") && end.contains("delete 192.0.2.2/24"), "{end}");
    }

    #[test]
    fn the_first_ipv4_address_and_the_last_ipv6_address_are_preferred() {
        let successor = |printed: &[&str], own: &str, wanted: &[&str]| {
            let next = mk_addresses(printed).successor(own.parse().unwrap(), &[eth0()], &mk_settings(wanted));
            next.map_or_else(String::new, |it| it.to_string())
        };
        let (a, other, a6, b6) = ("192.0.2.1/24", "198.51.100.1/24", "2001:db8::1/64", "2001:db8::2/64");
        assert_eq!(successor(&[a], "192.0.2.1", &[a, other]), "");
        assert_eq!(successor(&[a], "192.0.2.1", &[other, a]), "198.51.100.1");
        assert_eq!(successor(&[other, a], "192.0.2.1", &[other, a]), "");
        assert_eq!(successor(&["192.0.2.1/24 dynamic"], "192.0.2.1", &[other]), "198.51.100.1");
        assert_eq!(successor(&[a6], "2001:db8::1", &[b6, a6]), "");
        assert_eq!(successor(&[a6], "2001:db8::1", &[a6, b6]), "2001:db8::2");
    }
}
