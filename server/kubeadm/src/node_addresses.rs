//! Selects a node's addresses among those that its machine reports.

use std::net::IpAddr;

use ipnet::IpNet;
use muster_model::{ClusterSpec, Pool, check::Faults};

use crate::subnets::{parse, pod_subnets};

/// The maximum length of a pool's `nodeSubnets`. One broader subnet can stand for many.
const SUBNETS_MAX: usize = 64;

/// An IP family.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Family {
    /// IPv4.
    V4,
    /// IPv6.
    V6,
}

impl Family {
    /// Returns the family of `address`.
    #[must_use]
    pub const fn of(address: IpAddr) -> Self {
        if address.is_ipv6() { Self::V6 } else { Self::V4 }
    }
}

impl std::fmt::Display for Family {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(if *self == Self::V6 { "IPv6" } else { "IPv4" })
    }
}

/// Selects addresses for the nodes of one cluster.
pub struct AddressSelector {
    /// The families of the Service and Pod subnets, starting with that of the API servers.
    pub families: Vec<Family>,
    /// The Service and Pod subnets. A machine's addresses in them usually belong to a network plugin.
    internal: Vec<IpNet>,
    /// The address of the endpoint, which may move between machines.
    endpoint: Option<IpAddr>,
}

impl AddressSelector {
    /// Reads the networks of `spec`.
    #[must_use]
    pub fn new(spec: &ClusterSpec) -> Self {
        let internal = [parse(spec.service_subnets()), pod_subnets(spec)].concat();
        let mut families: Vec<Family> = internal.iter().map(|subnet| Family::of(subnet.addr())).collect();
        families.dedup();
        families.truncate(2);
        Self { families, internal, endpoint: spec.endpoint_host().parse().ok() }
    }

    /// Returns one of the `reported` addresses for each of the cluster's families, in their order. A
    /// family without `nodeSubnets` gets the first one, which is that of its default route, if any.
    ///
    /// # Errors
    /// Returns the family for which the pool has subnets that contain none of the addresses.
    pub fn select(&self, pool: &Pool, reported: &[String]) -> Result<Vec<IpAddr>, Family> {
        let reported: Vec<IpAddr> = reported.iter().filter_map(|address| address.parse().ok()).collect();
        let is_internal = |address: &IpAddr| self.internal.iter().any(|subnet| subnet.contains(address));
        let of_family = |family: &Family| {
            let own = reported.iter().copied().filter(|address| Family::of(*address) == *family);
            let mut subnets = parse(&pool.node_subnets.join(","));
            subnets.retain(|subnet| Family::of(subnet.addr()) == *family);
            if subnets.is_empty() {
                return own.clone().find(|address| !is_internal(address)).map(Ok);
            }
            let rank = |address: IpAddr| {
                let at = subnets.iter().position(|subnet| subnet.contains(&address))?;
                Some(((is_internal(&address), Some(address) == self.endpoint, at), address))
            };
            Some(own.filter_map(rank).min_by_key(|(rank, _)| *rank).map(|(_, address)| address).ok_or(*family))
        };
        self.families.iter().filter_map(of_family).collect()
    }
}

/// Checks the form of the `nodeSubnets` of the pool at the path `field`.
pub(crate) fn check(pool: &Pool, field: &str, faults: &mut Faults) {
    if pool.node_subnets.len() > SUBNETS_MAX {
        return faults.add(&format!("{field}.nodeSubnets"), format!("has more than {SUBNETS_MAX} entries"));
    }
    for (at, text) in pool.node_subnets.iter().enumerate().filter(|(_, text)| text.parse::<IpNet>().is_err()) {
        let problem = format!("{text:?} is not a subnet: write it like 198.51.100.0/24");
        faults.add(&format!("{field}.nodeSubnets[{at}]"), problem);
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::{cluster_spec::faults, cross_field_validation::refusals};

    const DUAL: &str = "10.96.0.0/16,fd00:96::/112";

    fn mk_spec(services: &str, pool: serde_json::Value) -> ClusterSpec {
        let mut own = json!({ "name": "w", "role": "worker" });
        json_patch::merge(&mut own, &pool);
        let kubernetes = json!({ "version": "v1.34.3", "endpoint": "10.2.0.1:6443", "serviceSubnet": services });
        let pools = json!([{ "name": "cp", "role": "control-plane" }, own]);
        serde_json::from_value(json!({ "name": "prod", "kubernetes": kubernetes, "pools": pools })).unwrap()
    }

    #[test]
    fn each_family_takes_its_address_from_the_subnets_or_else_from_the_default_route() {
        let all = "192.0.2.5 2001:db8::5 10.2.0.1 10.2.0.5 10.96.0.1 2001:db8:1::5";
        for (services, subnets, reported, expected) in [
            ("10.96.0.0/16", json!([]), all, Ok("192.0.2.5")),
            (DUAL, json!([]), all, Ok("192.0.2.5 2001:db8::5")),
            ("fd00:96::/112,10.96.0.0/16", json!([]), all, Ok("2001:db8::5 192.0.2.5")),
            (DUAL, json!([]), "192.0.2.5 fd00:96::1", Ok("192.0.2.5")),
            (DUAL, json!(["10.0.0.0/8"]), all, Ok("10.2.0.5 2001:db8::5")),
            (DUAL, json!(["10.0.0.0/8"]), "10.2.0.1 10.96.0.1", Ok("10.2.0.1")),
            (
                DUAL,
                json!(["2001:db8:1::/64", "10.9.0.0/24", "10.2.0.0/24", "192.0.2.0/24"]),
                all,
                Ok("10.2.0.5 2001:db8:1::5"),
            ),
            (DUAL, json!(["2001:db8:2::/64"]), all, Err(Family::V6)),
        ] {
            let spec = mk_spec(services, json!({ "nodeSubnets": subnets }));
            let reported: Vec<String> = reported.split(' ').map(str::to_owned).collect();
            let expected = expected.map(|text| text.split(' ').map(|it| it.parse().unwrap()).collect());
            assert_eq!(AddressSelector::new(&spec).select(&spec.pools[1], &reported), expected, "{subnets}");
        }
    }

    #[test]
    fn invalid_topology_is_refused_with_its_path() {
        let labelled = |labels| json!({ "nodes": [{ "name": "w1" }, { "name": "w2", "labels": labels }] });
        for (pool, field) in [
            (json!({ "nodeSubnets": ["10.1.0.0/16", "10.2.0.0"] }), "spec.pools[1].nodeSubnets[1]"),
            (json!({ "nodeSubnets": ["10.1.0.0/16,10.2.0.0/16"] }), "spec.pools[1].nodeSubnets[0]"),
            (json!({ "nodeSubnets": ["2001:db8::/64"] }), "spec.pools[1].nodeSubnets[0]"),
            (json!({ "nodeSubnets": ["10.96.1.0/24"] }), "spec.pools[1].nodeSubnets[0]"),
            (labelled(json!({ "rack": "a,b=c" })), "spec.pools[1].nodes[1].labels"),
            (labelled(json!({ "kubernetes.io/hostname": "a" })), "spec.pools[1].nodes[1].labels"),
        ] {
            let spec = mk_spec("10.96.0.0/16", pool);
            let found: Vec<String> =
                [faults(&spec), refusals(&spec, None)].concat().into_iter().map(|it| it.field).collect();
            assert_eq!(found, [field]);
        }
        let spec = ClusterSpec { maintenance_domain: "rack=a".into(), ..mk_spec("10.96.0.0/16", json!({})) };
        assert_eq!(faults(&spec)[0].field, "spec.maintenanceDomain");
    }
}
