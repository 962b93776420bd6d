//! Finds add-ons that do not fit their cluster or each other.

use std::collections::BTreeMap;

use ipnet::IpNet;
use muster_model::{ClusterSpec, addon::ObjectId, drift::Addon};
use serde_json::Value;

use super::{Parsed, image::containers, object::Object};
use crate::subnets;

/// The maximum number of objects that one message names.
const NAMED_MAX: usize = 3;

/// Returns the warnings about `addons` in the cluster `spec`, which has its defaults.
///
/// # Errors
/// Returns a message if a placeholder has no value in this cluster.
pub fn find(spec: &ClusterSpec, addons: &[Parsed]) -> Result<Vec<String>, String> {
    let (mut warnings, mut owners) = (Vec::new(), BTreeMap::<[String; 4], &str>::new());
    for Parsed { name, objects, skipped_hooks, .. } in addons {
        let objects =
            objects.resolve(spec, &spec.kubernetes.endpoint).map_err(|why| format!("add-on {name}: {why}"))?;
        let (mut own, mut shared) = (Vec::new(), BTreeMap::<&str, Vec<ObjectId>>::new());
        for object in objects.expose() {
            own.extend(of_network(spec, &object).map(|problem| format!("{}: {} {problem}", object.file, object.id)));
            let owner = *owners.entry(object.id.key().map(str::to_owned)).or_insert(name);
            if owner != name && object.id.kind != "Namespace" {
                shared.entry(owner).or_default().push(object.id);
            }
        }
        for (owner, ids) in shared {
            own.push(format!("add-on {owner} also has {}, so the one that changed last wins", list(&ids)));
        }
        if !skipped_hooks.is_empty() {
            own.push(format!("delete, rollback and test hooks never run: {}", list(skipped_hooks)));
        }
        warnings.extend(own.into_iter().map(|warning| format!("add-on {name}: {warning}")));
    }
    Ok(warnings)
}

/// Names the first few objects.
#[must_use]
pub fn list(ids: &[ObjectId]) -> String {
    let named = ids.iter().take(NAMED_MAX).map(ToString::to_string).collect::<Vec<_>>().join(", ");
    if ids.len() > NAMED_MAX { format!("{named} and {} more", ids.len() - NAMED_MAX) } else { named }
}

/// Returns why an object of Flannel, Calico or Cilium does not fit the cluster's network.
fn of_network(spec: &ClusterSpec, object: &Object) -> Option<String> {
    let (pods, value) = (subnets::pod_subnets(spec), &object.value);
    let flannel = value["data"]["net-conf.json"].as_str().and_then(|it| serde_json::from_str::<Value>(it).ok());
    let flannel = flannel.filter(|_| object.id.kind == "ConfigMap").unwrap_or_default();
    if flannel.is_object() && (pods.is_empty() || !subnets::allocates_node_cidrs(spec)) {
        return Some("configures Flannel, which needs a Pod CIDR on each Node: set spec.kubernetes.podSubnet".into());
    } else if flannel.is_object() && spec.excluded().contains(&Addon::Proxy) {
        return Some("configures Flannel, which needs kube-proxy: do not skip the phase addon/kube-proxy".into());
    }
    let calico = value["spec"]["calicoNetwork"]["ipPools"].as_array().into_iter().flatten().map(|pool| &pool["cidr"]);
    let variables = containers(&value["spec"]["template"]["spec"]).filter_map(|it| it["env"].as_array()).flatten();
    let variables = variables.filter(|it| it["name"] == "CALICO_IPV4POOL_CIDR" || it["name"] == "CALICO_IPV6POOL_CIDR");
    let cilium = ["cluster-pool-ipv4-cidr", "cluster-pool-ipv6-cidr"].map(|key| &value["data"][key]);
    let cilium = cilium.into_iter().filter(|_| object.id.kind == "ConfigMap");
    let pools = networks(calico.chain(variables.map(|it| &it["value"])).chain(cilium));
    // A pool may be a part of the Pod subnet. Flannel's network must hold the CIDRs of all Nodes.
    let of_flannel = networks([&flannel["Network"], &flannel["IPv6Network"]].into_iter());
    pods.iter().find_map(|own| {
        let is_of_family = |other: &&IpNet| other.addr().is_ipv4() == own.addr().is_ipv4();
        let mut outside = pools.iter().filter(is_of_family).filter(|pool| !own.contains(*pool));
        let other = outside.next().or_else(|| of_flannel.iter().filter(is_of_family).find(|it| !it.contains(own)))?;
        Some(format!("uses {other} for Pods, but the cluster's Pod subnet is {own}: use the same subnet in both"))
    })
}

fn networks<'a>(values: impl Iterator<Item = &'a Value>) -> Vec<IpNet> {
    let words = values.filter_map(Value::as_str).flat_map(|text| text.split([' ', ',']));
    words.filter_map(|word| word.parse::<IpNet>().ok()).map(|network| network.trunc()).collect()
}
