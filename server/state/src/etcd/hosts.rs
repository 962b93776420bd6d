//! Tells which control planes run etcd's members. A member's name need not be its node's, and an external etcd may
//! run as a service on the control planes.

use std::net::IpAddr;

use muster_model::address::Address;

use super::{addresses, is_peer_url_of};
use crate::{
    State,
    record::{Cluster, Node},
};

impl Cluster {
    /// Checks whether a failure to query etcd is a fault. It is not for an external etcd that Muster has never
    /// reached, for example because it has no TLS.
    pub fn is_etcd_monitored(&self) -> bool {
        !self.spec.has_external_etcd() || self.etcd.as_ref().is_some_and(|view| !view.members.is_empty())
    }
}

impl State {
    /// Returns the control plane that runs the member with this name and these peer URLs. As in
    /// [`Self::member_of`], the name decides before the address.
    pub fn host_of_member<'a>(&'a self, cluster: &'a Cluster, name: &str, peer_urls: &[String]) -> Option<&'a Node> {
        let has_namesake =
            |node: &Node| cluster.etcd.iter().flat_map(|view| &view.members).any(|it| it.member.name == node.label());
        let is_at_address = |node: &Node| {
            addresses(cluster, node).iter().any(|address| peer_urls.iter().any(|url| is_peer_url_of(url, address)))
        };
        // A machine that has yet to join may only have taken over the address of a lost one.
        let has_run = |node: &Node| node.has_joined() || node.maintenance.removal.is_some();
        let named = self.control_planes(&cluster.id).find(|node| node.label() == name);
        named.or_else(|| {
            let mut planes = self.control_planes(&cluster.id);
            planes.find(|node| !name.is_empty() && has_run(node) && !has_namesake(node) && is_at_address(node))
        })
    }

    /// Checks whether stopping the control plane `node` may stop an etcd member. Before the members of an external
    /// etcd are known, its endpoints decide.
    pub fn may_run_etcd(&self, cluster: &Cluster, node: &Node) -> bool {
        if !cluster.spec.has_external_etcd() || self.member_of(node).is_some() {
            return true;
        }
        let own = addresses(cluster, node);
        let is_own = |host: &str| match host.parse::<IpAddr>() {
            Ok(ip) => ip.is_loopback() || own.iter().any(|address| address.parse::<IpAddr>().is_ok_and(|it| it == ip)),
            Err(_) => host == "localhost" || host == node.label(),
        };
        let urls = cluster.spec.kubeadm.cluster["etcd"]["external"]["endpoints"].as_array().into_iter().flatten();
        urls.filter_map(|url| Address::of_url(url.as_str()?)).any(|endpoint| is_own(endpoint.host()))
    }

    /// Checks whether etcd's members are static Pods, or any control plane [may run one](Self::may_run_etcd).
    pub fn is_etcd_on_control_planes(&self, cluster: &Cluster) -> bool {
        !cluster.spec.has_external_etcd()
            || self.control_planes(&cluster.id).any(|node| self.may_run_etcd(cluster, node))
    }
}
