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

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::{
        disruption::Rule,
        record::{EtcdMember, EtcdView, Job, JobKind, JobState, WatchedMember},
        testing,
    };

    /// Returns a fleet whose control plane cp1 has the address 192.0.2.11, and whose etcd is at `endpoint`.
    fn mk_state(endpoint: &str) -> State {
        let mut state = testing::mk_state();
        let id = testing::control_plane(&mut state, "n1", "cp1");
        let node = state.nodes.get_mut(&id).unwrap();
        node.steps = vec![Job { state: JobState::Done, ..Job::steps(&id, &[JobKind::Init], 0).remove(0) }];
        node.facts.addresses = vec!["192.0.2.11".to_owned()];
        let cluster = state.clusters.values_mut().next().unwrap();
        cluster.spec.kubeadm.cluster = json!({ "etcd": { "external": { "endpoints": [endpoint] } } });
        state
    }

    fn is_on_control_planes(state: &State) -> bool {
        state.is_etcd_on_control_planes(state.clusters.values().next().unwrap())
    }

    #[test]
    fn endpoints_show_whether_an_external_etcd_runs_on_the_control_planes() {
        for (host, expected) in [("192.0.2.11", true), ("127.0.0.1", true), ("cp1", true), ("192.0.2.31", false)] {
            assert_eq!(is_on_control_planes(&mk_state(&format!("https://{host}:2379"))), expected, "{host}");
        }
    }

    #[test]
    fn member_with_another_name_belongs_to_the_control_plane_at_its_peer_address() {
        let mut state = mk_state("https://etcd.example:2379");
        assert!(!is_on_control_planes(&state));
        let peer_urls = vec!["https://192.0.2.11:2380".to_owned()];
        let member = EtcdMember { id: "a".into(), name: "etcd1".into(), peer_urls: peer_urls.clone(), learner: false };
        let members = vec![WatchedMember { member, healthy: true, version: String::new() }];
        state.clusters.values_mut().next().unwrap().etcd = Some(EtcdView { members, ..EtcdView::default() });
        assert!(is_on_control_planes(&state));
        let cluster = state.clusters.values().next().unwrap();
        assert_eq!(state.host_of_member(cluster, "etcd1", &peer_urls).map(Node::label).as_deref(), Some("cp1"));
        assert!(state.host_of_member(cluster, "etcd2", &["https://192.0.2.12:2380".to_owned()]).is_none());
        let unreachable = state.unreachable_control_planes(cluster);
        assert!(unreachable.iter().all(|name| name.as_str() != "etcd1"), "{unreachable:?}");
    }

    #[test]
    fn failed_member_of_an_external_etcd_blocks_only_control_planes_that_run_the_others() {
        let is_blocked = |first_host: u8, failed: u8| {
            let mut state = mk_state("https://etcd.example:2379");
            let members = (first_host..first_host + 3).map(|host| {
                let (id, name) = (host.to_string(), format!("etcd{host}"));
                let peer_urls = vec![format!("https://192.0.2.{host}:2380")];
                let member = EtcdMember { id, name, peer_urls, learner: false };
                WatchedMember { member, healthy: host != failed, version: String::new() }
            });
            let view = EtcdView { members: members.collect(), ..EtcdView::default() };
            state.clusters.values_mut().next().unwrap().etcd = Some(view);
            let cluster = state.clusters.values().next().unwrap();
            state.violation(Rule::Quorum, cluster, state.control_planes(&cluster.id).next(), testing::NOW_MS).is_some()
        };
        assert_eq!([is_blocked(11, 12), is_blocked(11, 11), is_blocked(31, 32)], [true, false, false]);
    }
}
