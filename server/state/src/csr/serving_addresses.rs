//! The IP addresses that a kubelet's serving certificate may have.
//!
//! The cluster's CA signs these certificates and those of the API servers. A node that got one for an address of
//! another could impersonate it, so an address that a machine claims after its admission counts for nothing.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
};

use muster_model::{address::Address, configuration::endpoint};

use super::CsrDecision;
use crate::{
    State,
    message::msg,
    record::{Cluster, ClusterSpec, Placement, Role},
};

/// Which nodes of one cluster have which addresses.
#[derive(Debug)]
pub struct ServingAddresses<'a> {
    spec: &'a ClusterSpec,
    /// The node for which the cluster file declares each address.
    declared: BTreeMap<IpAddr, &'a str>,
    /// The nodes that had each address at their admission, report it now, or run an etcd member at it.
    holders: BTreeMap<IpAddr, BTreeSet<&'a str>>,
    /// The addresses of the endpoint, and the extra SANs of the API servers.
    of_api_servers: BTreeSet<IpAddr>,
    virtual_ips: BTreeSet<IpAddr>,
}

impl State {
    /// Collects the addresses of the nodes of `cluster` under `spec`, which is its own or one that a user proposes.
    #[must_use]
    pub fn serving_addresses<'a>(&'a self, cluster: &'a Cluster, spec: &'a ClusterSpec) -> ServingAddresses<'a> {
        let mut declared = BTreeMap::new();
        for (_, node) in spec.named_nodes() {
            declared.extend(node.addresses().map(|address| (address, node.name.as_str())));
        }
        let mut holders = BTreeMap::<_, BTreeSet<_>>::new();
        for node in self.nodes_of(&cluster.id).filter(|node| !node.has_left()) {
            let Some(place) = node.placement() else { continue };
            for address in place.addresses.iter().copied().chain(node.facts.ip_addresses()) {
                holders.entry(address).or_default().insert(place.name.as_str());
            }
        }
        // A control plane without an agent is known only as a member. An external member may run on any node.
        let view = cluster.etcd.iter().filter(|_| !cluster.spec.has_external_etcd());
        for member in view.flat_map(|view| &view.members).map(|watched| &watched.member) {
            if self.host_of_member(cluster, &member.name, &member.peer_urls).is_some_and(|it| it.label() != member.name)
            {
                continue;
            }
            for address in member.peer_urls.iter().filter_map(|url| Address::of_url(url)?.host().parse().ok()) {
                holders.entry(address).or_default().extend(Some(member.name.as_str()).filter(|it| !it.is_empty()));
            }
        }
        let sans = endpoint::extra_sans(&spec.kubeadm.cluster);
        let hosts = sans.iter().map(String::as_str).chain(cluster.endpoint_hosts()).chain([spec.endpoint_host()]);
        let of_api_servers = hosts.filter_map(|host| host.parse().ok()).collect();
        let mut virtual_ips = cluster.virtual_ips();
        virtual_ips.extend(&cluster.former_virtual_ips);
        ServingAddresses { spec, declared, holders, of_api_servers, virtual_ips }
    }
}

impl ServingAddresses<'_> {
    /// Decides whether the serving certificate of the node at `place` may have `address`.
    #[must_use]
    pub fn judge(&self, place: &Placement, address: IpAddr) -> CsrDecision {
        // An IPv4-mapped IPv6 address matches the IPv4 address in a certificate (Go's net.IP.Equal).
        let address = address.to_canonical();
        let name = place.name.as_str();
        let taken = || CsrDecision::Deny(msg::csr_address_taken(&address.to_string()));
        match self.declared.get(&address) {
            Some(owner) if *owner == name => return CsrDecision::Approve,
            Some(_) => return taken(),
            None => {}
        }
        let had_it = place.addresses.contains(&address);
        let is_its_api_server = had_it && place.role == Role::ControlPlane;
        if self.virtual_ips.contains(&address) || (self.of_api_servers.contains(&address) && !is_its_api_server) {
            return taken();
        }
        let is_shared = self.holders.get(&address).is_some_and(|holders| holders.iter().any(|it| *it != name));
        let is_reserved = address.is_loopback() || address.is_unspecified() || self.spec.is_service_address(address);
        if had_it && !is_shared && !is_reserved {
            CsrDecision::Approve
        } else {
            CsrDecision::Wait(msg::csr_address_unlisted(&address.to_string(), &place.name))
        }
    }
}
