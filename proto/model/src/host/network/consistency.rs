//! Validates how the keys of a whole network fit together.

use std::collections::BTreeSet;
use std::net::IpAddr;

use serde_json::{Map, Value};

use super::{ADDRESS6, SECTIONS, devices, has_priorities, items};
use crate::check::Faults;
use crate::claim;

/// The shortest `forward-delay` that the kernel allows with STP, in seconds.
const STP_FORWARD_DELAY_MIN: u64 = 2;

/// One device, and the faults of its network.
struct Device<'a> {
    network: &'a Value,
    field: String,
    keys: &'a Value,
    faults: &'a mut Faults,
}

/// Checks that the addresses of a route or a rule are of one IP family. That of `{address}` is not known yet.
fn is_of_one_family(entry: &Value) -> bool {
    let is_ipv6 = |key: &str| match entry[key].as_str()?.split('/').next()? {
        ADDRESS6 => Some(true),
        address => address.parse::<IpAddr>().ok().map(|it| it.is_ipv6()),
    };
    BTreeSet::from_iter(["to", "via", "from"].into_iter().filter_map(is_ipv6)).len() < 2
}

fn is_defined(network: &Value, sections: &[&str], id: &Value) -> bool {
    id.as_str().is_some_and(|id| sections.iter().any(|section| network[section][id].is_object()))
}

impl Device<'_> {
    /// Records a fault for `key` unless the condition `holds`. The `problem` continues a sentence about the key.
    fn demand(&mut self, key: &str, holds: bool, problem: &str) {
        if !holds {
            self.faults.add(&format!("{}.{key}", self.field), format!("`{key}` {problem}"));
        }
    }

    fn check_routes(&mut self) {
        for (at, route) in items(&self.keys["routes"]).enumerate() {
            let (key, has_gateway) = (format!("routes[{at}]"), !route["via"].is_null());
            self.demand(&key, !route["to"].is_null(), "needs `to`: write a subnet or `default`");
            self.demand(&key, is_of_one_family(route), "mixes IPv4 and IPv6: write one route for each");
            let has_family = route["to"] != "default" || has_gateway || !route["from"].is_null();
            self.demand(&key, has_family, "needs `via`; without a gateway, write 0.0.0.0/0 or \"::/0\" for `default`");
            self.demand(&key, route["scope"] != "global" || has_gateway, "needs `via`, or `scope: link`");
        }
    }

    /// `priorities` are those of the earlier rules, or `None` if Muster numbers the rules.
    fn check_rules(&mut self, mut priorities: Option<&mut BTreeSet<u64>>) {
        for (at, rule) in items(&self.keys["routing-policy"]).enumerate() {
            let key = format!("routing-policy[{at}]");
            self.demand(&key, !rule["from"].is_null() || !rule["to"].is_null(), "needs `from` or `to`");
            self.demand(&key, is_of_one_family(rule), "mixes IPv4 and IPv6: write one rule for each");
            // Otherwise systemd-networkd gives the rules another order at each boot.
            let is_ordered =
                priorities.as_mut().is_none_or(|seen| rule["priority"].as_u64().is_some_and(|own| seen.insert(own)));
            self.demand(&key, is_ordered, "needs a `priority` that no other rule has, unless no rule has one");
        }
    }

    fn check_dhcp(&mut self) {
        if self.keys["dhcp4"] != true || self.keys["dhcp6"] != true {
            return;
        }
        let (v4, v6) = (&self.keys["dhcp4-overrides"], &self.keys["dhcp6-overrides"]);
        let keys = BTreeSet::from_iter([v4, v6].into_iter().filter_map(Value::as_object).flat_map(Map::keys));
        for key in keys {
            // Each flag defaults to true.
            let [of_v4, of_v6] = [v4, v6].map(|it| Some(&it[key]).filter(|it| !it.is_null() && **it != true));
            let problem = "must be the same in dhcp4-overrides, because both dhcp4 and dhcp6 are on";
            self.demand(&format!("dhcp6-overrides.{}", claim::word(key)), of_v4 == of_v6, problem);
        }
    }

    fn check_port(&mut self, id: &str) {
        let (terms, name) = (&self.keys["match"], &self.keys["set-name"]);
        let is_empty = terms.as_object().is_some_and(Map::is_empty);
        self.demand("match", !is_empty, "would match every interface: set macaddress, driver or name");
        // When udev renames a port, it may still have the kernel's name.
        let is_stable = terms.is_object() && (terms["name"].is_null() || terms["name"] == *name);
        self.demand(
            "set-name",
            name.is_null() || is_stable,
            "needs a `match` by macaddress or driver, and not by name",
        );
        let is_bonded = devices(self.network, "bonds").any(|(_, it)| items(&it["interfaces"]).any(|port| port == id));
        let is_kept = self.keys["macaddress"].is_null() || !is_bonded;
        self.demand("macaddress", is_kept, "has no effect on a port of a bond: set that of the bond");
    }

    fn check_bond(&mut self) {
        let ports: Vec<&Value> = items(&self.keys["interfaces"]).collect();
        let has_ports = !ports.is_empty() && ports.iter().all(|port| is_defined(self.network, &["ethernets"], port));
        self.demand("interfaces", has_ports, "must list devices of ethernets");
        let parameters = &self.keys["parameters"];
        let has_mode = parameters["mode"].is_string();
        self.demand("parameters.mode", has_mode, "is required: use active-backup, or 802.3ad if the switch has LACP");
        let is_member = parameters["primary"].is_null() || ports.contains(&&parameters["primary"]);
        self.demand("parameters.primary", is_member, "must be one of the bond's interfaces");
        let has_arp_monitor = parameters["arp-interval"].as_u64().is_some_and(|interval| interval > 0);
        let has_target = items(&parameters["arp-ip-targets"]).next().is_some();
        self.demand("parameters.arp-ip-targets", has_target || !has_arp_monitor, "is required with arp-interval");
        let is_repeated = !parameters["gratuitious-arp"].is_null() && !parameters["gratuitous-arp"].is_null();
        self.demand("parameters.gratuitious-arp", !is_repeated, "is another spelling of gratuitous-arp: remove it");
    }

    fn check_vlan(&mut self) {
        self.demand("id", self.keys["id"].is_number(), "is required: write the VLAN's number");
        let has_link = is_defined(self.network, &["ethernets", "bonds", "bridges"], &self.keys["link"]);
        self.demand("link", has_link, "must name a device of ethernets, bonds or bridges");
    }

    fn check_bridge(&mut self) {
        let (network, ports) = (self.network, &self.keys["interfaces"]);
        let has_ports = items(ports).all(|port| is_defined(network, &["ethernets", "bonds", "vlans"], port));
        self.demand("interfaces", has_ports, "must list devices of ethernets, bonds or vlans");
        // This rules out a cycle.
        let is_on_bridge = |id: &str| is_defined(network, &["bridges"], &network["vlans"][id]["link"]);
        let is_stacked = items(ports).filter_map(Value::as_str).any(is_on_bridge);
        self.demand("interfaces", !is_stacked, "lists a VLAN of a bridge: give that VLAN a port or a bond as its link");
        let parameters = &self.keys["parameters"];
        let is_short = parameters["forward-delay"].as_u64().is_some_and(|delay| delay < STP_FORWARD_DELAY_MIN);
        let problem = "must be at least 2 with STP: increase it, or add `stp: false`";
        self.demand("parameters.forward-delay", !is_short || parameters["stp"] == false, problem);
    }
}

/// Validates what only the network of all levels together can have: required keys, and defined devices.
pub fn check_complete(field: &str, network: &Value, faults: &mut Faults) {
    let (mut ids, mut names, mut members) = (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
    let mut priorities = has_priorities(network).then(BTreeSet::new);
    for (section, (id, keys)) in SECTIONS.into_iter().flat_map(|it| devices(network, it).map(move |own| (it, own))) {
        let field = format!("{field}.{section}.{}", claim::word(id));
        faults.check_unique(&field, id, &mut ids, "device");
        let mut device = Device { network, field, keys, faults };
        device.check_routes();
        device.check_rules(priorities.as_mut());
        device.check_dhcp();
        match section {
            "ethernets" => device.check_port(id),
            "bonds" => device.check_bond(),
            "vlans" => device.check_vlan(),
            _ => device.check_bridge(),
        }
        let is_free = items(&keys["interfaces"]).all(|port| members.insert(port.to_string()));
        device.demand("interfaces", is_free, "lists a device that is already in a bond or a bridge: list it once");
        if let Some(name) = keys["set-name"].as_str() {
            let is_taken =
                |section: &&str| network[section][name].is_object() && network[section][name]["match"].is_null();
            let is_free = names.insert(name) && (name == id || !SECTIONS.iter().any(is_taken));
            device.demand("set-name", is_free, "is the name of another device: choose another");
        }
    }
}
