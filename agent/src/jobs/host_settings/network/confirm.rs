//! Decides whether a network works. Each check opens a new connection, because an established one can
//! outlive its route or its name server.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::time::Duration;

use muster_model::Cause;
use muster_model::host::network::items;
use serde_json::Value;
use tokio::time::{Instant, sleep, timeout};

use super::addresses::{self, Addresses};
use super::ip::{Family, word_after};
use super::links::{self, Carrier, Link};
use super::ports::Ports;
use super::{all_devices, bridges, routes};
use crate::clients::api::{self, Request};
use crate::host::Host;
use crate::host::commands::first_line;
use crate::instruction::JobKind;
use crate::jobs::failed;
use crate::jobs::kubeadm::change_detection::kubelet_flag;
use crate::jobs::update::Upgrade;
use crate::jobs::virtual_ip::neighbour;
use crate::report::JobResult;

/// How long a new network may take to work. A switch port with spanning tree needs up to 50 seconds.
const LINK_TIMEOUT: Duration = Duration::from_secs(60);
/// The timeout for a new session. The agent may first try 4 servers that are down, each for 10 seconds.
const SESSION_TIMEOUT: Duration = Duration::from_secs(60);
/// How long systemd-networkd may take to remove the previous addresses and routes.
const SETTLE_TIME: Duration = Duration::from_secs(3);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// An address that only the default route leads to. No packet is sent to it.
const ELSEWHERE: IpAddr = IpAddr::V4(Ipv4Addr::new(203, 0, 113, 1));
const ELSEWHERE_V6: IpAddr = IpAddr::V6(Ipv6Addr::new(0x3fff, 0, 0, 0, 0, 0, 0, 1));

/// What worked before a change.
pub(super) struct Baseline {
    /// The cluster's endpoint, if it accepted a connection.
    endpoint: Option<String>,
    /// The addresses by which the cluster knows a joined node.
    node_addresses: BTreeSet<IpAddr>,
    /// The source address of the default route.
    source: Option<IpAddr>,
    /// The node's address, if the kubelet takes it from the default route.
    default_address: Option<IpAddr>,
    /// The family whose default route the kubelet tries first.
    preferred_family: Family,
    /// The gateways of the default routes.
    gateways: BTreeSet<IpAddr>,
    /// The ports that had a carrier.
    ports: BTreeSet<String>,
    /// Whether a DHCP server had assigned an address.
    has_lease: bool,
}

fn parse(value: &Value) -> Option<IpAddr> {
    value.as_str()?.split('/').next()?.parse().ok()
}

fn static_addresses(settings: &Value) -> impl Iterator<Item = IpAddr> {
    all_devices(settings).flat_map(|device| items(&device["addresses"])).filter_map(parse)
}

async fn connect(endpoint: &str) -> Result<(), String> {
    muster_dial::tcp(endpoint, CONNECT_TIMEOUT).await.map(drop).map_err(|error| error.to_string())
}

/// Returns the source address of the default route of the `preferred` family, or else of the other.
fn default_source(host: &dyn Host, preferred: Family) -> Option<IpAddr> {
    let (v4, v6) = (host.source_towards(ELSEWHERE), host.source_towards(ELSEWHERE_V6));
    if preferred == Family::V4 { v4.or(v6) } else { v6.or(v4) }
}

async fn default_gateways(host: &dyn Host) -> Result<BTreeSet<IpAddr>, String> {
    let routes = super::run(host, "ip", &["-4", "route", "show", "default"]).await?;
    Ok(routes.lines().filter_map(|route| word_after(route, "via")?.parse().ok()).collect())
}

/// Checks that a route leads through `gateway`, and that it answers ARP or neighbour discovery.
async fn check_gateway(host: &dyn Host, gateway: IpAddr) -> Result<(), String> {
    let (family, source): (_, IpAddr) =
        if gateway.is_ipv6() { ("-6", Ipv6Addr::UNSPECIFIED.into()) } else { ("-4", Ipv4Addr::UNSPECIFIED.into()) };
    let route = first_line(host, "ip", &[family, "route", "show", "table", "all", "via", &gateway.to_string()]).await;
    let interface = word_after(&route, "dev").ok_or_else(|| format!("the gateway {gateway} is on no link"))?;
    let answer = neighbour(host, gateway, interface, source).await?;
    answer.map(drop).ok_or_else(|| format!("the gateway {gateway} does not answer on {interface}"))
}

impl Baseline {
    /// Returns an address of the node that the change from `old` to `new` is certain to remove.
    pub(super) async fn address_removed_by(
        &self,
        host: &dyn Host,
        old: &Value,
        new: &Value,
        links: &[Link],
    ) -> Option<IpAddr> {
        // Only a trial shows what DHCP, a router or the machine's own files assign.
        if new.is_null() || all_devices(new).any(|device| device["dhcp4"] == true) {
            return None;
        }
        for address in
            self.node_addresses.iter().filter(|own| own.is_ipv4() && static_addresses(new).all(|it| it != **own))
        {
            let line = first_line(host, "ip", &["-oneline", "address", "show", "to", &address.to_string()]).await;
            let holder = links.iter().find(|link| line.split_whitespace().nth(1) == Some(link.name.as_str()));
            if holder.is_some_and(|link| link.is_in(new) || (link.is_in(old) && !link.kind.is_empty())) {
                return Some(*address);
            }
        }
        None
    }

    /// Checks that the kubelet will not prefer another address of the node's interface after the change.
    ///
    /// # Errors
    /// Returns a message that says where to list the node's address.
    pub(super) async fn check_stays_preferred(
        &self,
        host: &dyn Host,
        old: &Value,
        new: &Value,
        links: &[Link],
    ) -> Result<(), String> {
        let Some(own) = self.default_address else { return Ok(()) };
        let configured: Vec<&Link> = links.iter().filter(|link| link.is_in(old) || link.is_in(new)).collect();
        let Some(next) = Addresses::read(host, &configured).await?.successor(own, links, new) else { return Ok(()) };
        let place = if own.is_ipv4() { "first" } else { "last" };
        Err(format!("the node's address would change from {own} to {next}: list {own} {place} in `addresses`"))
    }

    /// Checks everything but the session.
    async fn check(&self, host: &dyn Host, settings: &Value, ports: &Ports) -> Result<(), String> {
        let links = Box::pin(links::read(host)).await?;
        Box::pin(ports.check(host, &links)).await?;
        bridges::check_ports(settings, &links)?;
        if let Some(address) = self.node_addresses.iter().find(|it| !host.has_address(**it)) {
            return Err(format!("the node loses {address}, and the address of a joined node cannot change"));
        } else if let Some(address) = static_addresses(settings).find(|it| !host.has_address(*it)) {
            return Err(format!("no interface gets the address {address}: see `networkctl status`"));
        }
        let entries = all_devices(settings).flat_map(|device| items(&device["routes"]));
        for gateway in entries.filter_map(|route| parse(&route["via"])).collect::<BTreeSet<_>>() {
            check_gateway(host, gateway).await?;
        }
        Box::pin(routes::check_in_use(host, settings)).await?;
        Box::pin(addresses::check_order(host, settings, &links)).await?;
        if let Some(source) = self.default_address.filter(|it| default_source(host, self.preferred_family) != Some(*it))
        {
            return Err(format!("no default route starts from {source}, so the node's address would change"));
        }
        let Some(endpoint) = &self.endpoint else { return Ok(()) };
        connect(endpoint).await.map_err(|why| format!("the cluster's endpoint {endpoint} does not answer: {why}"))
    }
}

impl Upgrade<'_> {
    pub(super) async fn observe_network(&self, endpoint: &str) -> Baseline {
        let (host, is_node) = (self.host, self.job.kind == JobKind::UpdateHost);
        let (source, flag) = (host.source_towards(ELSEWHERE), kubelet_flag(host, "--node-ip").unwrap_or_default());
        // These values select only a family.
        let follows_default_route = ["", "0.0.0.0", "::"].contains(&flag.as_str());
        let preferred_family = if flag == "::" { Family::V6 } else { Family::V4 };
        let default_address = default_source(host, preferred_family).filter(|_| follows_default_route);
        let mut node_addresses = BTreeSet::new();
        if is_node {
            node_addresses.extend(flag.split(',').filter_map(|it| it.parse::<IpAddr>().ok()));
            let node = api::call(self.host, api::KUBELET, &Request::get_node(&self.job.node_name)).await;
            match node.ok().flatten() {
                Some(node) => {
                    node_addresses.extend(items(&node["status"]["addresses"]).filter_map(|it| parse(&it["address"])))
                }
                None => node_addresses.extend(default_address),
            }
            // A cloud provider also lists addresses of a NAT gateway.
            node_addresses.retain(|it| !it.is_unspecified() && host.has_address(*it));
        }
        Baseline {
            endpoint: connect(endpoint).await.ok().map(|()| endpoint.to_owned()),
            default_address: default_address.filter(|it| node_addresses.contains(it)),
            preferred_family,
            node_addresses,
            source,
            gateways: default_gateways(host).await.unwrap_or_default(),
            ports: links::ports_with(host, Carrier::Present),
            has_lease: !first_line(host, "ip", &["-4", "-oneline", "address", "show", "dynamic"]).await.is_empty(),
        }
    }

    /// Checks whether a server accepts a new session.
    async fn opens_session(&self) -> Result<bool, JobResult> {
        let opened = self.job.stop.run_until_cancelled(timeout(SESSION_TIMEOUT, self.reporter.reconnect())).await;
        Ok(opened.ok_or(JobResult::Stopped)? == Ok(true))
    }

    /// Waits until the machine works with `settings` as it did `before`.
    pub(super) async fn confirm_network(
        &self,
        settings: &Value,
        ports: &Ports,
        before: &Baseline,
    ) -> Result<(), JobResult> {
        let (started_at, mut has_session) = (Instant::now(), false);
        self.job.stop.run_until_cancelled(sleep(SETTLE_TIME)).await.ok_or(JobResult::Stopped)?;
        // The checks run before and after the session, which may have used what remained of the previous network.
        loop {
            match Box::pin(before.check(self.host, settings, ports)).await {
                Ok(()) if has_session => return Ok(()),
                Ok(()) if self.opens_session().await? => has_session = true,
                Ok(()) => return Err(failed(Cause::InvalidConfiguration, "no Muster server accepts a new session")),
                Err(why) if started_at.elapsed() >= LINK_TIMEOUT => {
                    return Err(failed(Cause::InvalidConfiguration, why));
                }
                Err(why) => self.pause(started_at, Duration::MAX, Cause::InvalidConfiguration, &why).await?,
            }
        }
    }

    /// Checks whether a revert has left the machine without its servers and its cluster. Only a fault in the
    /// machine's own configuration counts, because a reboot does not end an outage of a gateway, a switch or DHCP.
    pub(super) async fn is_cut_off(&self, before: &Baseline, revert: &Result<(), String>) -> Result<bool, JobResult> {
        // A switch may need as long again to forward the previous network.
        if self.opens_session().await? || self.opens_session().await? {
            return Ok(false);
        } else if let Some(endpoint) = before.endpoint.as_ref().filter(|_| self.job.kind == JobKind::UpdateHost)
            && connect(endpoint).await.is_ok()
        {
            return Ok(false);
        }
        // systemd-networkd removes the addresses and routes of a port that has no carrier.
        let is_unplugged = !before.ports.is_disjoint(&links::ports_with(self.host, Carrier::Lost));
        let may_await_lease = before.has_lease && revert.is_ok();
        let lacks_address = before.node_addresses.iter().chain(&before.source).any(|it| !self.host.has_address(*it));
        let lacks_route = default_gateways(self.host).await.is_ok_and(|now| !now.is_superset(&before.gateways));
        Ok(!is_unplugged && !may_await_lease && (lacks_address || lacks_route))
    }
}
