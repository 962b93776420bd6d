//! Checks that the machine's firewall accepts the cluster's traffic. See docs/provisioning/distributions.md.

mod ruleset;

use super::checks::Checks;
use super::network::subnets;
use super::system::value_of;
use crate::host::commands::output;
use crate::jobs::kubeadm::traces::KUBELET_PORT;
use ruleset::{Networks, Ruleset, Traffic};

/// The name of the check of incoming traffic.
pub(super) const FIREWALL: &str = "Firewall";
/// The name of the check that ufw or firewalld forwards the traffic of Pods.
const FIREWALL_FORWARDING: &str = "FirewallForwarding";
const ETCD_PORTS: [u16; 2] = [2379, 2380];

/// The program that has written a firewall's rules.
#[derive(Clone, Copy, PartialEq, Eq, strum::Display)]
#[strum(serialize_all = "lowercase")]
enum Owner {
    Ufw,
    Firewalld,
    /// Any other user of iptables, such as Docker.
    Iptables,
}

/// The machine's firewalls, as the kernel runs them.
pub(super) struct Firewalls {
    rulesets: Vec<(Owner, Ruleset)>,
    networks: Networks,
}

impl Firewalls {
    /// Returns the owners of the firewalls that block `traffic`.
    fn blocking(&self, traffic: Traffic) -> impl Iterator<Item = Owner> {
        self.rulesets.iter().filter(move |(_, rules)| rules.blocks(traffic, &self.networks)).map(|(owner, _)| *owner)
    }

    fn pod_subnets(&self) -> Vec<String> {
        let known: Vec<String> = self.networks.pods.iter().map(ToString::to_string).collect();
        if known.is_empty() { vec!["POD-SUBNET".to_owned()] } else { known }
    }

    /// Returns how to accept everything from the nodes and the Pods. The network plugin's ports are unknown.
    fn how_to_trust(&self, owner: Owner) -> String {
        let nodes = self.networks.nodes.map_or_else(|| "NODE-SUBNET".to_owned(), |subnet| subnet.to_string());
        let sources = [vec![nodes], self.pod_subnets()].concat();
        let commands = match owner {
            Owner::Ufw => sources.iter().map(|source| format!("ufw allow from {source}")).collect(),
            Owner::Firewalld => vec![
                format!("firewall-cmd --permanent --zone=trusted --add-source={}", sources.join(" --add-source=")),
                "firewall-cmd --reload".to_owned(),
            ],
            Owner::Iptables => return format!("accept the traffic from {} in its INPUT chain", sources.join(" and ")),
        };
        format!("trust the nodes and the Pods: `{}`", commands.join(" && "))
    }

    fn how_to_route_with_ufw(&self) -> String {
        let allow = |subnet: &String| format!("ufw route allow from {subnet} && ufw route allow to {subnet}");
        format!("`{}`", Vec::from_iter(self.pod_subnets().iter().map(allow)).join(" && "))
    }
}

impl Checks<'_> {
    /// Reads the rules of ufw, firewalld and any other iptables firewall.
    pub(super) async fn read_firewalls(&self) -> Firewalls {
        let (host, mut rulesets) = (self.host, Vec::new());
        let is_ipv6 = subnets(&self.requirements.service_subnet).next().is_some_and(|it| it.addr().is_ipv6());
        let iptables = if is_ipv6 { "ip6tables" } else { "iptables" };
        let has_ufw = value_of(&self.settings_in("/etc/ufw/ufw.conf"), "ENABLED") == Some("yes");
        // The whole table is large with some network plugins.
        let refuses = async |chain| Ruleset::of_iptables(&output(host, iptables, &["-S", chain]).await).can_block();
        if host.has_program(iptables) && (has_ufw || refuses("INPUT").await || refuses("FORWARD").await) {
            let owner = if has_ufw { Owner::Ufw } else { Owner::Iptables };
            rulesets.push((owner, Ruleset::of_iptables(&output(host, iptables, &["-S"]).await)));
        }
        if host.has_program("firewall-cmd") {
            // The table exists only while firewalld runs.
            let lines = output(host, "nft", &["list", "table", "inet", "firewalld"]).await;
            rulesets.push((Owner::Firewalld, Ruleset::of_firewalld(&lines)));
        }
        let (uplink, nodes) = self.node_network().filter(|_| !is_ipv6).unzip();
        let pods = subnets(&self.requirements.pod_subnet).collect();
        Firewalls { rulesets, networks: Networks { uplink: uplink.unwrap_or_default(), nodes, pods } }
    }

    /// Checks the traffic that the other nodes send to this one.
    pub(super) fn incoming_traffic(&mut self, firewalls: &Firewalls) {
        let requirements = self.requirements;
        let of_etcd = ETCD_PORTS.into_iter().filter(|_| !requirements.etcd_dir.is_empty());
        let ports = [requirements.api_port, KUBELET_PORT].into_iter().filter(|port| *port != 0).chain(of_etcd);
        let mut needed: Vec<_> = ports.map(|port| (Traffic::Port(port), format!("{port}/tcp"))).collect();
        needed.extend(requirements.virtual_ip.as_ref().map(|_| (Traffic::Vrrp, "VRRP".to_owned())));
        for (owner, rules) in &firewalls.rulesets {
            let blocked = needed.iter().filter(|(traffic, _)| rules.blocks(*traffic, &firewalls.networks));
            let names: Vec<&str> = blocked.map(|(_, name)| name.as_str()).collect();
            if !names.is_empty() {
                let seen = format!("{owner} blocks {} from the other nodes", names.join(", "));
                self.find(FIREWALL, requirements.role.is_some(), &seen, &firewalls.how_to_trust(*owner));
            }
        }
    }

    /// Checks the traffic of Pods before the network plugin runs. Most plugins add their own rules to
    /// iptables, but those do not override firewalld's.
    pub(super) fn future_pod_traffic(&mut self, firewalls: &Firewalls) {
        for owner in firewalls.blocking(Traffic::BetweenPods).filter(|owner| *owner != Owner::Iptables) {
            self.report_blocked_pods(firewalls, owner);
        }
    }

    /// Checks the traffic of Pods on a node that has its network plugin.
    pub(super) fn pod_traffic(&mut self, firewalls: &Firewalls) {
        for owner in firewalls.blocking(Traffic::BetweenPods) {
            self.report_blocked_pods(firewalls, owner);
        }
    }

    fn report_blocked_pods(&mut self, firewalls: &Firewalls, owner: Owner) {
        match owner {
            Owner::Ufw => {
                let seen = "ufw drops forwarded packets, and no rule accepts the traffic of Pods";
                self.warn(FIREWALL_FORWARDING, seen, &firewalls.how_to_route_with_ufw());
            }
            Owner::Firewalld => {
                let (seen, fix) = ("firewalld rejects the traffic between Pods", firewalls.how_to_trust(owner));
                self.find(FIREWALL_FORWARDING, self.requirements.role.is_some(), seen, &fix);
            }
            Owner::Iptables => {
                let seen = "the policy of iptables' FORWARD chain is DROP, and no rule accepts the traffic of Pods";
                let fix = "run `iptables -P FORWARD ACCEPT`. Docker sets this policy unless /etc/docker/daemon.json has \
                           \"ip-forward-no-drop\": true";
                self.warn("ForwardDrop", seen, fix);
            }
        }
    }
}
