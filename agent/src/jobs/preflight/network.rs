//! Compares the machine's addresses, routes, name servers and proxies with the cluster's settings.
//! These checks send no packets and only produce warnings.

use std::net::{IpAddr, Ipv4Addr};

use ipnet::{IpNet, Ipv4Net};

use muster_model::requirements::SYSTEMD_RESOLV_CONF;

use super::checks::Checks;
use crate::host::Proxy;
use crate::jobs::kubeadm::change_detection::kubelet_flag;

/// Name prefixes of the interfaces created by network plugins and kube-proxy.
pub(crate) const CNI_INTERFACE_PREFIXES: [&str; 8] =
    ["cni0", "flannel", "cali", "tunl0", "vxlan.calico", "cilium_", "weave", "kube-"];
/// The maximum number of DNS servers in a Pod's `resolv.conf`.
const NAME_SERVERS_MAX: usize = 3;

/// An entry of the kernel's IPv4 routing table.
struct Route {
    interface: String,
    to: IpNet,
    has_gateway: bool,
}

/// Splits `HOST:PORT` into host and port, removing IPv6 brackets.
pub(super) fn split(authority: &str) -> Option<(&str, u16)> {
    let (host, port) = authority.rsplit_once(':')?;
    Some((host.trim_matches(['[', ']']), port.parse().ok()?))
}

pub(crate) fn subnets(list: &str) -> impl Iterator<Item = IpNet> {
    list.split(',').filter_map(|subnet| subnet.trim().parse().ok())
}

/// Returns the address of the Service `kubernetes`, which is the first of the first subnet.
pub(super) fn api_service_ip(service_subnets: &str) -> Option<IpAddr> {
    subnets(service_subnets).next().and_then(|subnet| subnet.hosts().nth(usize::from(subnet.addr().is_ipv6())))
}

/// Returns why CoreDNS could not run with `text` as the resolver file of its node.
pub(crate) fn resolver_fault(text: &str) -> Option<String> {
    match name_servers_in(text).find(IpAddr::is_loopback) {
        Some(server) => {
            Some(format!("names {server}, which in a Pod is the Pod itself: CoreDNS exits with \"Loop detected\""))
        }
        None if text.contains("nameserver") => None,
        None => Some("names no name server, so CoreDNS does not start on this machine".to_owned()),
    }
}

fn name_servers_in(text: &str) -> impl Iterator<Item = IpAddr> {
    text.lines().filter_map(|line| line.strip_prefix("nameserver")?.split_whitespace().next()?.parse().ok())
}

impl Checks<'_> {
    pub(super) fn network(&mut self) {
        self.subnets();
        self.name_servers();
        self.proxies();
    }

    /// Returns the machine's IPv4 routes, except default routes. The `/1` routes that VPNs use as a
    /// default route are omitted too.
    fn routes(&self) -> Vec<Route> {
        let route = |line: &str| {
            let fields: Vec<&str> = line.split_whitespace().collect();
            let at = |at: usize| Some(Ipv4Addr::from(u32::from_str_radix(fields.get(at)?, 16).ok()?.to_ne_bytes()));
            let to = Ipv4Net::with_netmask(at(1)?, at(7)?).ok().filter(|to| to.prefix_len() > 1)?;
            let interface = (*fields.first()?).to_owned();
            Some(Route { interface, to: to.into(), has_gateway: !at(2)?.is_unspecified() })
        };
        self.text("/proc/net/route").lines().filter_map(route).collect()
    }

    /// Returns the interface and the IPv4 subnet of the node's address.
    pub(super) fn node_network(&self) -> Option<(String, IpNet)> {
        let flag =
            self.requirements.kubelet_flags.get("node-ip").cloned().or_else(|| kubelet_flag(self.host, "--node-ip"));
        let declared = flag.and_then(|list| list.split(',').next()?.parse().ok());
        let address: IpAddr = declared.or_else(|| self.host.source_towards(Ipv4Addr::new(203, 0, 113, 1).into()))?;
        let route = self.routes().into_iter().find(|route| !route.has_gateway && route.to.contains(&address))?;
        Some((route.interface, route.to))
    }

    /// Returns the cluster's subnets, each with its field name in the cluster file.
    fn cluster_subnets(&self) -> Vec<(&'static str, IpNet)> {
        let pods = subnets(&self.requirements.pod_subnet).map(|subnet| ("podSubnet", subnet));
        pods.chain(subnets(&self.requirements.service_subnet).map(|subnet| ("serviceSubnet", subnet))).collect()
    }

    fn subnets(&mut self) {
        // Calico's blackhole routes have no interface.
        let is_left =
            |route: &Route| CNI_INTERFACE_PREFIXES.iter().chain(&["*"]).any(|start| route.interface.starts_with(start));
        let (left, routes): (Vec<Route>, Vec<Route>) = self.routes().into_iter().partition(is_left);
        if let Some(Route { interface, to, .. }) = left.iter().find(|route| route.interface != "*") {
            let seen =
                format!("{interface} with {to} was left by an earlier network plugin, and may break Pod networking");
            self.warn(
                "NetworkLeftovers",
                &seen,
                "remove that plugin's files in /etc/cni/net.d and /var/lib/cni, and reboot",
            );
        }
        for (field, subnet) in self.cluster_subnets() {
            // A broader route through a gateway does not mean that these addresses are in use.
            let overlaps =
                |route: &&Route| subnet.contains(&route.to) || (route.to.contains(&subnet) && !route.has_gateway);
            if let Some(Route { interface, to, .. }) = routes.iter().find(overlaps) {
                let seen = format!("the network {to} of {interface} overlaps the cluster's {field} {subnet}");
                self.warn(
                    "Subnet",
                    &seen,
                    &format!("change one of them; {field} cannot change once the cluster has a control plane"),
                );
            }
        }
        let endpoint = split(&self.requirements.endpoint).and_then(|(host, _)| host.parse::<IpAddr>().ok());
        let is_dockers =
            |route: &&Route| route.interface == "docker0" && endpoint.is_some_and(|it| route.to.contains(&it));
        if let Some(route) = routes.iter().find(is_dockers) {
            let seen =
                format!("the endpoint {} lies in the network {} of docker0", self.requirements.endpoint, route.to);
            self.warn("Subnet", &seen, "give Docker another network with `bip` in /etc/docker/daemon.json");
        }
    }

    pub(super) fn name_servers(&mut self) {
        let default_path = if self.host.exists(SYSTEMD_RESOLV_CONF) { SYSTEMD_RESOLV_CONF } else { "/etc/resolv.conf" };
        let file = if self.requirements.resolv_conf.is_empty() {
            default_path
        } else {
            self.requirements.resolv_conf.as_str()
        };
        if !self.host.exists(file) {
            return;
        }
        let text = self.text(file);
        let servers: Vec<IpAddr> = name_servers_in(&text).collect();
        let subnets = self.cluster_subnets();
        let containing_subnet =
            |server: &IpAddr| Some((*server, *subnets.iter().find(|(_, subnet)| subnet.contains(server))?));
        let problem = if let Some(fault) = resolver_fault(&text) {
            fault
        } else if let Some((server, (field, subnet))) = servers.first().and_then(containing_subnet) {
            format!("begins with {server}, which lies in the cluster's {field} {subnet}")
        } else if servers.len() > NAME_SERVERS_MAX {
            format!("names {} name servers, and Pods get only the first {NAME_SERVERS_MAX}", servers.len())
        } else {
            return;
        };
        let fix = "list the site's name servers there, or set kubeadm.kubelet.resolvConf in the cluster file to another \
             file";
        self.warn("NameServers", &format!("{file} {problem}"), fix);
    }

    /// Returns the HTTP proxy in the systemd environment of any of `services`.
    pub(super) fn proxy_of(&self, services: &[&str]) -> Option<Proxy> {
        let mut files = vec!["/etc/systemd/system.conf".to_owned()];
        files.extend(self.drop_ins("/etc/systemd/system.conf"));
        for service in services {
            let unit = format!("/etc/systemd/system/{service}.service");
            let drop_ins = self.drop_ins(&unit);
            files.extend([unit].into_iter().chain(drop_ins));
            files.extend(["default", "sysconfig"].map(|directory| format!("/etc/{directory}/{service}")));
        }
        let mut text: String = files.iter().map(|file| self.settings_in(file)).collect();
        let named = text.lines().filter_map(|line| line.strip_prefix("EnvironmentFile="));
        text += &named.map(|file| self.settings_in(file.trim_start_matches('-'))).collect::<String>();
        Proxy::from_env(|name| {
            let (before, value) = text.rsplit_once(&format!("{name}="))?;
            // Quotes may surround the value or the whole assignment.
            let is_quoted = before.ends_with(['"', '\'']) || value.starts_with(['"', '\'']);
            let is_terminator = |ch: char| "\"'\n".contains(ch) || (ch == ' ' && !is_quoted);
            Some(value.strip_prefix(['"', '\'']).unwrap_or(value).split(is_terminator).next()?.to_owned())
        })
    }

    pub(super) fn proxies(&mut self) {
        let endpoint = split(&self.requirements.endpoint).map(|(host, port)| (host.to_owned(), port));
        // Network plugins inherit the runtime's environment and connect to the first Service IP.
        let first = api_service_ip(&self.requirements.service_subnet);
        let (of_endpoint, of_services) = ("the cluster's endpoint", "the API server's Service");
        for (who, proxy, what, target) in [
            ("the agent, which kubeadm inherits", self.host.proxy(), of_endpoint, endpoint.clone()),
            ("the kubelet", self.proxy_of(&["kubelet"]), of_endpoint, endpoint),
            (
                "the container runtime",
                self.proxy_of(&self.runtime()),
                of_services,
                first.map(|it| (it.to_string(), 443)),
            ),
        ] {
            let (Some(proxy), Some((host, port))) = (proxy, target) else { continue };
            if proxy.applies_to(&host, port) {
                let Proxy { address, exceptions } = proxy;
                let seen = format!(
                    "requests to {what} {host} go through the proxy {address}, set by HTTPS_PROXY of {who}; \
                     NO_PROXY is {exceptions:?}"
                );
                let all =
                    [host].into_iter().chain(self.cluster_subnets().into_iter().map(|(_, subnet)| subnet.to_string()));
                let all = all.collect::<Vec<_>>().join(",");
                self.warn(
                    "Proxy",
                    &seen,
                    &format!("add {all} and the machines' network to NO_PROXY there, and restart it"),
                );
            }
        }
    }
}
