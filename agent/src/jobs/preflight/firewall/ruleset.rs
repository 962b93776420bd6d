//! Decides from the kernel's filter rules whether any of them may accept some traffic.
//!
//! The answer errs towards "may accept": the order of rules is ignored, and so is every match that is negated or unknown.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ipnet::IpNet;

use crate::host::LINES_MAX;
use crate::jobs::preflight::network::CNI_INTERFACE_PREFIXES;

/// Name prefixes of the bridges of Docker and libvirt.
const FOREIGN_BRIDGES: [&str; 3] = ["docker0", "br-", "virbr"];
/// The iptables targets that accept nothing. kube-proxy's chain accepts only the new connections that it masquerades.
const NOT_ACCEPTING: [&str; 7] = ["DROP", "REJECT", "RETURN", "LOG", "NFLOG", "MARK", "KUBE-FORWARD"];

/// The first packet of a connection that a node must accept.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Traffic {
    /// From another node, to this TCP port.
    Port(u16),
    /// From the keepalived of another control plane.
    Vrrp,
    /// From any Pod, to a Pod on this node.
    BetweenPods,
}

/// Where the nodes and the Pods are. What is unknown stays empty.
#[derive(Default)]
pub(super) struct Networks {
    /// The interface with the node's address.
    pub(super) uplink: String,
    /// The subnet of that address.
    pub(super) nodes: Option<IpNet>,
    pub(super) pods: Vec<IpNet>,
}

#[derive(Clone, Copy)]
enum Field {
    Protocol,
    Port,
    /// The source or the destination. Both ends of the traffic are nodes, or both are Pods.
    Address,
    InInterface,
    OutInterface,
    /// The state or the status of the connection.
    State,
}

struct Rule {
    /// Each field with its values, which commas separate.
    matches: Vec<(Field, String)>,
    /// The chain to which the rule jumps, or `None` if it accepts.
    chain: Option<String>,
}

/// The rules of one table that accept or jump.
#[derive(Default)]
pub(super) struct Ruleset {
    chains: BTreeMap<String, Vec<Rule>>,
    /// The chain of incoming packets, if it refuses what no rule accepts.
    input: Option<&'static str>,
    /// The chain of forwarded packets, if it refuses what no rule accepts.
    forward: Option<&'static str>,
}

/// Parses `-A CHAIN MATCH… -j TARGET` into its chain and the rule. Returns `None` if the rule accepts nothing.
fn iptables_rule(line: &str) -> Option<(String, Rule)> {
    // Comments are quoted.
    let words: Vec<&str> = line.split('"').step_by(2).flat_map(str::split_whitespace).collect();
    let ["-A", chain, ..] = words[..] else { return None };
    let (mut matches, mut target) = (Vec::new(), None);
    for &[before, option, value] in words.array_windows() {
        let field = match option {
            "-j" | "-g" => {
                target = Some(value);
                continue;
            }
            _ if before == "!" => continue,
            "-p" => Field::Protocol,
            "--dport" | "--dports" => Field::Port,
            "-s" | "-d" => Field::Address,
            "-i" => Field::InInterface,
            "-o" => Field::OutInterface,
            "--ctstate" | "--state" => Field::State,
            _ => continue,
        };
        matches.push((field, value.to_lowercase()));
    }
    let target = target.filter(|target| !NOT_ACCEPTING.contains(target))?;
    Some((chain.to_owned(), Rule { matches, chain: (target != "ACCEPT").then(|| target.to_owned()) }))
}

/// Parses a rule such as `tcp dport { 80, 443 } accept`. Returns `None` if it accepts nothing.
fn nftables_rule(line: &str) -> Option<Rule> {
    let line = line.replace(['{', '}', '"'], "").replace(", ", ",");
    let words: Vec<&str> = line.split_whitespace().collect();
    let (mut matches, mut chain) = (Vec::new(), None);
    for &[key, value] in words.array_windows().filter(|[_, value]| *value != "!=") {
        let (field, value) = match key {
            "jump" | "goto" => {
                chain = Some(value.to_owned());
                continue;
            }
            "tcp" | "udp" | "sctp" | "dccp" if value.ends_with("port") => (Field::Protocol, key),
            "icmp" | "icmpv6" if value == "type" => (Field::Protocol, key),
            "l4proto" => (Field::Protocol, value),
            "dport" => (Field::Port, value),
            "saddr" | "daddr" => (Field::Address, value),
            "iifname" => (Field::InInterface, value),
            "oifname" => (Field::OutInterface, value),
            "state" | "status" => (Field::State, value),
            _ => continue,
        };
        matches.push((field, value.to_lowercase()));
    }
    (chain.is_some() || words.contains(&"accept")).then_some(Rule { matches, chain })
}

/// Checks whether `range`, such as `80`, `80:90` or `80-90`, may contain `port`.
fn may_contain(range: &str, port: u16) -> bool {
    let (first, last) = range.split_once([':', '-']).unwrap_or((range, range));
    (first.parse().unwrap_or(0)..=last.parse().unwrap_or(u16::MAX)).contains(&port)
}

impl Networks {
    /// Checks whether `traffic` may have this `value` in `field`.
    fn may_match(&self, traffic: Traffic, field: Field, value: &str) -> bool {
        let is_among = |prefixes: &[&str]| prefixes.iter().any(|prefix| value.starts_with(prefix));
        match (field, traffic) {
            (Field::State, _) => value == "new",
            (Field::Protocol, Traffic::Port(_)) => ["tcp", "6"].contains(&value),
            (Field::Protocol, Traffic::Vrrp) => ["vrrp", "112"].contains(&value),
            (Field::Protocol, Traffic::BetweenPods) => ["tcp", "6", "udp", "17"].contains(&value),
            (Field::Port, Traffic::Port(port)) => may_contain(value, port),
            (Field::Port, _) => true,
            (Field::Address, _) => self.may_end_in(traffic, value),
            (Field::InInterface | Field::OutInterface, _) if value == "lo" => false,
            (Field::InInterface, Traffic::BetweenPods) => !is_among(&FOREIGN_BRIDGES),
            (Field::InInterface, _) => !is_among(&CNI_INTERFACE_PREFIXES),
            (Field::OutInterface, _) => !is_among(&FOREIGN_BRIDGES) && !value.eq_ignore_ascii_case(&self.uplink),
        }
    }

    /// Excludes only an address `range` that is known to be the other kind of network. Nodes may be in several
    /// subnets, and a network plugin may have its own address pools.
    fn may_end_in(&self, traffic: Traffic, range: &str) -> bool {
        let Ok(range) = range.parse::<IpNet>().or_else(|_| range.parse::<IpAddr>().map(IpNet::from)) else {
            return true;
        };
        let overlaps = |network: &IpNet| network.contains(&range) || range.contains(network);
        if traffic == Traffic::BetweenPods {
            self.pods.is_empty() || self.pods.iter().any(overlaps) || !self.nodes.iter().any(overlaps)
        } else {
            self.nodes.iter().any(overlaps) || !self.pods.iter().any(|pods| pods.contains(&range))
        }
    }
}

impl Ruleset {
    /// Parses the output of `iptables -S`. If it is missing or truncated, nothing counts as blocked.
    pub(super) fn of_iptables(lines: &[String]) -> Self {
        if lines.len() >= LINES_MAX {
            return Self::default();
        }
        let dropping = |chain: &'static str| lines.contains(&format!("-P {chain} DROP")).then_some(chain);
        // RHEL's iptables service and some cloud images end the chain with a rule instead.
        let refuses_all = |line: &String| line == "-A INPUT -j DROP" || line.starts_with("-A INPUT -j REJECT");
        let input = dropping("INPUT").or_else(|| lines.iter().any(refuses_all).then_some("INPUT"));
        let mut ruleset = Self { input, forward: dropping("FORWARD"), ..Self::default() };
        for line in lines {
            if let Some(chain) = line.strip_prefix("-N ") {
                ruleset.chains.entry(chain.to_owned()).or_default();
            } else if let Some((chain, rule)) = iptables_rule(line) {
                ruleset.chains.entry(chain).or_default().push(rule);
            }
        }
        for chain in ["INPUT", "FORWARD"] {
            ruleset.chains.entry(chain.to_owned()).or_default();
        }
        ruleset
    }

    /// Parses the output of `nft list table inet firewalld`. Both of its chains end with `reject`.
    pub(super) fn of_firewalld(lines: &[String]) -> Self {
        let (mut chains, mut current) = (BTreeMap::<String, Vec<Rule>>::new(), "");
        for line in lines.iter().map(|line| line.trim()) {
            if let Some(name) = line.strip_prefix("chain ") {
                current = name.trim_end_matches(" {");
            }
            chains.entry(current.to_owned()).or_default().extend(nftables_rule(line));
        }
        Self { chains, input: Some("filter_INPUT"), forward: Some("filter_FORWARD") }
    }

    /// Checks whether a chain refuses what no rule accepts.
    pub(super) const fn can_block(&self) -> bool {
        self.input.is_some() || self.forward.is_some()
    }

    /// Checks whether it is certain that no rule accepts `traffic`.
    pub(super) fn blocks(&self, traffic: Traffic, networks: &Networks) -> bool {
        let Some(first) = (if traffic == Traffic::BetweenPods { self.forward } else { self.input }) else {
            return false;
        };
        let may_match = |rule: &&Rule| {
            rule.matches.iter().all(|(field, all)| all.split(',').any(|it| networks.may_match(traffic, *field, it)))
        };
        let (mut pending, mut seen) = (vec![first], BTreeSet::new());
        while let Some(name) = pending.pop() {
            // This may be an unknown target, or the output was truncated.
            let Some(rules) = self.chains.get(name) else { return false };
            for rule in rules.iter().filter(may_match) {
                let Some(chain) = rule.chain.as_deref() else { return false };
                pending.extend(seen.insert(chain).then_some(chain));
            }
        }
        true
    }
}
