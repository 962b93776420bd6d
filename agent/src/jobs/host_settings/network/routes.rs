//! Compares the kernel's routes and routing rules with the settings.
//!
//! With `ManageForeignRoutes=no`, systemd-networkd forgets its routes when it restarts, and no reload removes
//! them afterwards. The same holds for rules. The kernel still marks both with their protocol, which tells
//! them from those of a network plugin.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use ipnet::IpNet;
use muster_model::host::network::items;
use serde_json::Value;

use super::ip::{self, Family, parse_prefix, word_after};
use super::links::Link;
use super::{Trial, all_devices};
use crate::host::Host;

/// The protocol of a route that `ip route add` creates by default.
const BOOT: u64 = 3;
const STATIC: u64 = 4;
const ROUTER_ADVERTISEMENT: u64 = 9;
const DHCP: u64 = 16;
/// The protocols of systemd-networkd's routes.
const NETWORKD: [u64; 3] = [STATIC, ROUTER_ADVERTISEMENT, DHCP];
const MAIN_TABLE: u64 = 254;
const SCOPE_GLOBAL: u64 = 0;
const SCOPE_LINK: u64 = 253;
const SCOPE_HOST: u64 = 254;
/// The kernel's default metric for IPv6.
const IPV6_METRIC: u64 = 1024;
/// netplan's default metric for the routes of a lease.
const DHCP_METRIC: u64 = 100;

/// What a route does, apart from its interface.
#[derive(PartialEq, Eq)]
struct Route {
    destination: IpNet,
    table: u64,
    metric: u64,
    gateway: Option<IpAddr>,
    source: Option<IpAddr>,
    mtu: Option<u64>,
    advertised_mss: Option<u64>,
    scope: u64,
    is_on_link: bool,
}

/// A route of the kernel, or one next hop of a multipath route.
struct KernelRoute {
    route: Route,
    link: String,
    protocol: u64,
    /// The whole route, as `ip` prints it.
    line: String,
}

/// A routing rule that the settings can express.
#[derive(PartialEq, Eq)]
struct Rule {
    priority: u64,
    from: IpNet,
    to: IpNet,
    table: u64,
}

struct KernelRule {
    family: Family,
    /// `None` if the rule has other selectors or actions.
    rule: Option<Rule>,
    /// The arguments with which `ip rule` adds or deletes it.
    arguments: String,
}

/// The routes and rules that systemd-networkd has installed.
#[derive(Default)]
pub(super) struct Routing {
    routes: Vec<KernelRoute>,
    rules: Vec<KernelRule>,
}

fn number_after(line: &str, key: &str) -> Option<u64> {
    word_after(line, key)?.parse().ok()
}

/// Parses a subnet, an address, or one of `ip`'s and netplan's words for all addresses of `family`.
fn parse_subnet(text: &str, family: Family) -> Option<IpNet> {
    let any: IpAddr = if family == Family::V4 { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    if ["default", "all"].contains(&text) { IpNet::new(any, 0).ok() } else { parse_prefix(text).map(|it| it.trunc()) }
}

/// Returns the family of the first address in a route or a rule of the settings.
fn family_of(entry: &Value) -> Option<Family> {
    ["to", "via", "from"].into_iter().find_map(|key| parse_prefix(entry[key].as_str()?)).map(|it| Family::of(it.addr()))
}

fn table_of(entry: &Value) -> u64 {
    entry["table"].as_u64().filter(|table| *table != 0).unwrap_or(MAIN_TABLE)
}

impl Route {
    /// Returns the routes of a device of the settings, with the defaults of netplan and the kernel.
    fn of_device(device: &Value) -> impl Iterator<Item = Self> {
        items(&device["routes"]).filter_map(|entry| {
            let family = family_of(entry)?;
            let gateway = entry["via"].as_str().and_then(|it| it.parse().ok());
            let metric = entry["metric"].as_u64().unwrap_or(0);
            Some(Self {
                destination: parse_subnet(entry["to"].as_str()?, family)?,
                table: table_of(entry),
                metric: if family == Family::V6 && metric == 0 { IPV6_METRIC } else { metric },
                gateway,
                source: entry["from"].as_str().and_then(|it| it.parse().ok()),
                mtu: entry["mtu"].as_u64(),
                advertised_mss: entry["advertised-mss"].as_u64(),
                scope: match entry["scope"].as_str() {
                    _ if family == Family::V6 => SCOPE_GLOBAL,
                    Some("host") => SCOPE_HOST,
                    Some("link") => SCOPE_LINK,
                    None if gateway.is_none() => SCOPE_LINK,
                    _ => SCOPE_GLOBAL,
                },
                is_on_link: entry["on-link"] == true,
            })
        })
    }

    fn family(&self) -> Family {
        Family::of(self.destination.addr())
    }

    fn has_gateway_of(&self, other: &Self) -> bool {
        (self.destination, self.table, self.gateway) == (other.destination, other.table, other.gateway)
    }
}

impl KernelRoute {
    /// Parses a line of `ip route show`, which omits the attribute that it was asked to `filter` by. Returns
    /// nothing for a route that is not unicast, or that is deleted with its next hop object.
    fn parse(line: &str, family: Family, filter: &str) -> Vec<Self> {
        let (first, rest) = line.split_once(' ').unwrap_or_default();
        let Some(destination) = parse_subnet(first, family).filter(|_| word_after(line, "nhid").is_none()) else {
            return Vec::new();
        };
        let line = format!("{first} {filter} {}", rest.replace('\\', " "));
        let parse_hop = |hop: &str| {
            let route = Route {
                destination,
                table: number_after(&line, "table").unwrap_or(MAIN_TABLE),
                metric: number_after(&line, "metric").unwrap_or(0),
                gateway: word_after(hop, "via").and_then(|it| it.parse().ok()),
                source: word_after(&line, "src").and_then(|it| it.parse().ok()),
                mtu: number_after(&line, "mtu"),
                advertised_mss: number_after(&line, "advmss"),
                scope: number_after(&line, "scope").unwrap_or(SCOPE_GLOBAL),
                is_on_link: hop.split_whitespace().any(|word| word == "onlink"),
            };
            let protocol = number_after(&line, "proto").unwrap_or(BOOT);
            Some(Self { route, link: word_after(hop, "dev")?.to_owned(), protocol, line: line.clone() })
        };
        line.split("nexthop").filter_map(parse_hop).collect()
    }

    /// Checks whether the route would return after a boot with this `device` of the settings.
    fn belongs_to(&self, device: &Value) -> bool {
        let overrides = &device["dhcp4-overrides"];
        match self.protocol {
            ROUTER_ADVERTISEMENT => device["accept-ra"] != false,
            DHCP if self.route.family() == Family::V6 => device["dhcp6"] == true,
            DHCP => {
                device["dhcp4"] == true
                    && overrides["use-routes"] != false
                    && overrides["route-metric"].as_u64().unwrap_or(DHCP_METRIC) == self.route.metric
            }
            _ => Route::of_device(device).any(|route| route == self.route),
        }
    }

    /// Checks whether the route can take the traffic of `own`, which has the same destination and table, now
    /// but not after each boot. Another interface's route with a lower metric does so on purpose.
    fn competes_with(&self, own: &Self) -> bool {
        let is_tied = self.route.metric == own.route.metric && ![DHCP, ROUTER_ADVERTISEMENT].contains(&self.protocol);
        let is_manual = self.protocol == BOOT && self.link == own.link && self.route.metric < own.route.metric;
        is_tied || is_manual
    }

    /// Returns a command that also succeeds if the route is gone. `ip route delete` would take a metric of 0
    /// for any metric.
    fn delete_command(&self) -> String {
        let Route { destination, table, metric, .. } = &self.route;
        let link = if self.line.contains("nexthop") { String::new() } else { format!(" dev {}", self.link) };
        let selector = format!("table {table} exact {destination} proto {} metric {metric}{link}", self.protocol);
        format!("ip {} route flush {selector} || status=1", self.route.family().flag())
    }

    fn restore_command(&self) -> String {
        format!("ip {} route append {} 2>/dev/null", self.route.family().flag(), ip::as_arguments(&self.line))
    }
}

impl Rule {
    fn of_settings(settings: &Value) -> Vec<Self> {
        let parse = |entry: &Value| {
            let family = family_of(entry)?;
            let subnet = |key: &str| parse_subnet(entry[key].as_str().unwrap_or("all"), family);
            let priority = entry["priority"].as_u64()?;
            Some(Self { priority, from: subnet("from")?, to: subnet("to")?, table: table_of(entry) })
        };
        all_devices(settings).flat_map(|device| items(&device["routing-policy"])).filter_map(parse).collect()
    }

    fn parse(text: &str, family: Family) -> Option<Self> {
        let mut keys = text.split_whitespace().step_by(2);
        let is_plain = keys.all(|key| ["priority", "from", "to", "lookup", "proto"].contains(&key));
        let subnet = |key: &str| parse_subnet(word_after(text, key).unwrap_or("all"), family);
        let (priority, table) = (number_after(text, "priority")?, number_after(text, "lookup")?);
        is_plain.then_some(Self { priority, from: subnet("from")?, to: subnet("to")?, table })
    }
}

impl KernelRule {
    /// Parses a line of `ip rule show`. Returns `None` unless the rule is of systemd-networkd.
    fn parse(line: &str, family: Family) -> Option<Self> {
        let (priority, rest) = line.split_once(':').filter(|_| number_after(line, "proto") == Some(STATIC))?;
        let text = format!("priority {priority} {rest}");
        Some(Self { family, rule: Rule::parse(&text, family), arguments: ip::as_arguments(&text) })
    }

    fn is_in(&self, rules: &[Rule]) -> bool {
        self.rule.as_ref().is_some_and(|rule| rules.contains(rule))
    }
}

impl Routing {
    /// Reads the routes and rules from the kernel.
    ///
    /// # Errors
    /// Returns a message if `ip` fails.
    pub(super) async fn read(host: &dyn Host) -> Result<Self, String> {
        let mut routing = Self::default();
        for family in Family::enabled(host) {
            // A routing daemon may have too many routes to list them all.
            for protocol in NETWORKD.map(|it| it.to_string()) {
                let lines = ip::show(host, family, &["route", "show", "table", "all", "proto", &protocol]).await?;
                let filter = format!("proto {protocol}");
                routing.routes.extend(lines.lines().flat_map(|line| KernelRoute::parse(line, family, &filter)));
            }
            let lines = ip::show(host, family, &["rule", "show"]).await?;
            routing.rules.extend(lines.lines().filter_map(|line| KernelRule::parse(line, family)));
        }
        Ok(routing)
    }

    /// Makes the `trial` delete the routes of `link` that `new` lacks, and restore the present ones at its end.
    pub(super) fn plan_routes(&self, link: &Link, new: &Value, trial: &mut Trial) {
        let mut present: Vec<&KernelRoute> = self.routes.iter().filter(|it| it.link == link.name).collect();
        // The machine's own files are unknown. The reload adds their routes again.
        let stale = present.iter().filter(|it| !link.device_in(new).is_some_and(|device| it.belongs_to(device)));
        trial.begin.commands.extend(stale.map(|it| it.delete_command()));
        for flag in Family::ALL.map(Family::flag) {
            let flush = |protocol| format!("ip {flag} route flush table all proto {protocol} dev {}", link.name);
            trial.end.commands.extend(NETWORKD.map(|protocol| flush(protocol) + " 2>/dev/null"));
        }
        // A reload restores nothing if the trial has ended before its own reload. Gateways may need the other routes.
        present.sort_by_key(|it| it.route.gateway.is_some());
        trial.end.commands.extend(present.iter().map(|it| it.restore_command()));
    }

    /// Makes the `trial` delete the rules that `new` lacks, and restore the present ones at its end.
    pub(super) fn plan_rules(&self, old: &Value, new: &Value, links: &[Link], trial: &mut Trial) {
        let (old_rules, new_rules) = (Rule::of_settings(old), Rule::of_settings(new));
        let replaces_own_file = links.iter().any(|link| link.is_in(new) && !link.is_in(old));
        for rule in self.rules.iter().filter(|it| !it.is_in(&new_rules)) {
            let is_of_own_file = !rule.is_in(&old_rules);
            if is_of_own_file && !replaces_own_file {
                continue;
            }
            // A rule names no interface. The restart adds those of the files that still apply.
            trial.begin.needs_restart |= is_of_own_file;
            trial.begin.commands.push(format!("ip {} rule delete {} || status=1", rule.family.flag(), rule.arguments));
        }
        let flush = |family: Family| format!("ip {} rule flush protocol {STATIC} 2>/dev/null", family.flag());
        trial.end.commands.extend(Family::ALL.map(flush));
        let restore = |rule: &KernelRule| format!("ip {} rule add {} 2>/dev/null", rule.family.flag(), rule.arguments);
        trial.end.commands.extend(self.rules.iter().map(restore));
    }
}

/// Checks that the kernel has each route of `settings` with a gateway, and that no other takes its traffic.
///
/// # Errors
/// Returns a message that names the route.
pub(super) async fn check_in_use(host: &dyn Host, settings: &Value) -> Result<(), String> {
    let wanted: Vec<Route> = all_devices(settings).flat_map(Route::of_device).collect();
    for route in &wanted {
        let Some(gateway) = route.gateway else { continue };
        let (table, destination) = (route.table.to_string(), route.destination.to_string());
        let missing = format!("the machine has no route to {destination} through {gateway}");
        // This fails for a table without routes.
        let lines = ip::show(host, route.family(), &["route", "show", "table", &table, "exact", &destination]).await;
        let (lines, filter) = (lines.map_err(|why| format!("{missing}: {why}"))?, format!("table {table}"));
        let all: Vec<_> = lines.lines().flat_map(|line| KernelRoute::parse(line, route.family(), &filter)).collect();
        let own = all.iter().find(|it| it.route.has_gateway_of(route) && it.route.metric == route.metric);
        let own = own.ok_or_else(|| format!("{missing}: see `networkctl status`"))?;
        let others = all.iter().filter(|other| !wanted.iter().any(|it| it.has_gateway_of(&other.route)));
        if let Some(other) = others.filter(|it| it.competes_with(own)).find_map(|it| it.route.gateway) {
            return Err(format!(
                "a route through {other} that is not in the network can take the traffic to {destination} from \
                 {gateway}: delete that route on the machine"
            ));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Returns the trial from `old` to `new`, which are devices for eth0.
    fn plan(routing: &Routing, old: &Value, new: &Value) -> Trial {
        let settings = |it: &Value| if it.is_null() { Value::Null } else { json!({ "ethernets": { "eth0": it } }) };
        let (mut trial, links) = (Trial::default(), [Link { name: "eth0".into(), ..Link::default() }]);
        routing.plan_routes(&links[0], &settings(new), &mut trial);
        routing.plan_rules(&settings(old), &settings(new), &links, &mut trial);
        trial
    }

    fn mk_routing(family: Family, protocol: u64, line: &str) -> Routing {
        Routing { routes: KernelRoute::parse(line, family, &format!("proto {protocol}")), rules: Vec::new() }
    }

    #[test]
    fn a_route_stays_only_if_the_settings_have_all_its_attributes() {
        let line =
            "198.51.100.0/24 via 10.9.9.9 dev eth0 table 100 src 192.0.2.2 metric 5 onlink mtu 1400 advmss 1300 ";
        let entry = json!({ "to": "198.51.100.0/24", "via": "10.9.9.9", "table": 100, "from": "192.0.2.2",
            "metric": 5, "on-link": true, "mtu": 1400, "advertised-mss": 1300 });
        let routing = mk_routing(Family::V4, STATIC, line);
        let deleted = |entry: &Value| plan(&routing, &Value::Null, &json!({ "routes": [entry] })).begin.commands;
        assert_eq!(deleted(&entry), [""; 0]);
        for key in entry.as_object().unwrap().keys() {
            let mut other = entry.clone();
            other[key] = Value::Null;
            let expected = "ip -4 route flush table 100 exact 198.51.100.0/24 proto 4 metric 5 dev eth0 || status=1";
            assert_eq!(deleted(&other), [expected], "{key}");
        }
    }

    #[test]
    fn routes_with_defaults_and_learned_routes_stay_while_the_settings_produce_them() {
        let route = |entry: Value| json!({ "routes": [entry] });
        let multipath = "default metric 1024 pref medium\\\tnexthop via 2001:db8::1 dev eth0 weight 1 \\\t\
                         nexthop via 2001:db8::9 dev eth0 weight 1 ";
        let (first, second) =
            (json!({ "to": "default", "via": "2001:db8::1" }), json!({ "to": "::/0", "via": "2001:db8::9" }));
        let (lease, advertised) =
            ("default via 192.0.2.1 dev eth0 src 192.0.2.2 metric 100", "default via fe80::1 dev eth0 metric 1024");
        let dhcp = |overrides: Value| json!({ "dhcp4": true, "dhcp4-overrides": overrides });
        for (family, protocol, line, keeps, deletes) in [
            (Family::V4, STATIC, "10.1.1.1 dev eth0 scope 253", route(json!({ "to": "10.1.1.1/32" })), Value::Null),
            (Family::V6, STATIC, multipath, json!({ "routes": [first, second] }), route(first.clone())),
            (Family::V4, DHCP, lease, dhcp(Value::Null), dhcp(json!({ "use-routes": false }))),
            (Family::V4, DHCP, lease, dhcp(Value::Null), dhcp(json!({ "route-metric": 200 }))),
            (Family::V6, ROUTER_ADVERTISEMENT, advertised, json!({}), json!({ "accept-ra": false })),
        ] {
            let routing = mk_routing(family, protocol, line);
            let deleted = |new: &Value| plan(&routing, &Value::Null, new).begin.commands.len();
            assert_eq!((deleted(&keeps), deleted(&deletes)), (0, 1), "{line}");
        }
        let elsewhere = mk_routing(Family::V4, STATIC, "default via 192.0.2.1 dev eth1");
        assert_eq!(plan(&elsewhere, &Value::Null, &json!({})).begin.commands, [""; 0]);
    }

    #[test]
    fn a_rule_of_the_machines_own_files_is_deleted_only_when_one_is_replaced() {
        let lines = [
            "50:\tfrom all to 10.244.0.0/16 lookup 254",
            "100:\tfrom 192.0.2.2 lookup 100 proto 4",
            "100:\tfrom 192.0.2.2 fwmark 0x1 lookup 100 proto 4",
        ];
        let rules = lines.iter().filter_map(|line| KernelRule::parse(line, Family::V4)).collect();
        let routing = Routing { routes: Vec::new(), rules };
        let with_rule = json!({ "routing-policy": [{ "from": "192.0.2.2/32", "table": 100, "priority": 100 }] });
        let begin = plan(&routing, &with_rule, &json!({})).begin;
        assert_eq!(begin.commands, ["ip -4 rule delete priority 100 from 192.0.2.2 lookup 100 proto 4 || status=1"]);
        assert!(!begin.needs_restart);
        let begin = plan(&routing, &Value::Null, &with_rule).begin;
        assert!(matches!(&begin.commands[..], [only] if only.contains("fwmark")), "{:?}", begin.commands);
        assert!(begin.needs_restart);
    }
}
