//! Explains to the user how a change to a cluster spec affects existing nodes and enrolment tokens.

use std::collections::{BTreeMap, BTreeSet};

use muster_model::{Labelling, NamedNodes, ProviderId};
use muster_state::{
    State,
    record::{Cluster, ClusterSpec, Placement, TokenStatus},
};

/// Maximum number of names listed in one note.
const NAMES_SHOWN: usize = 10;

pub(super) fn format_names(mut names: Vec<String>) -> String {
    names.sort();
    let more = names.split_off(names.len().min(NAMES_SHOWN)).len();
    if more == 0 { names.join(", ") } else { format!("{} and {more} more", names.join(", ")) }
}

/// Returns the pools of `cluster` that have a node that has joined.
pub(super) fn joined_pools(state: &State, cluster: &Cluster) -> BTreeSet<String> {
    let joined = state.nodes_of(&cluster.id).filter(|node| node.has_joined());
    joined.filter_map(|node| Some(node.placement()?.pool.clone())).collect()
}

/// Describes the disruptive effects of the `new` spec (invalidated tokens, evicted Pods), if any.
/// The user must confirm them.
pub(super) fn disruptions(state: &State, cluster: &Cluster, new: &ClusterSpec, now_ms: u64) -> Option<String> {
    let all: Vec<String> =
        tokens(state, cluster, new, now_ms).into_iter().chain(evictions(state, cluster, new)).collect();
    (!all.is_empty()).then(|| all.join("; "))
}

/// Returns a warning that lists the nodes that will get a new `NoExecute` taint from their pool,
/// which evicts Pods.
fn evictions(state: &State, cluster: &Cluster, new: &ClusterSpec) -> Option<String> {
    let evicts = |pool: &str| {
        let (Some(was), Some(is)) = (cluster.spec.pool(pool), new.pool(pool)) else { return false };
        is.taints.iter().any(|taint| taint.ends_with(":NoExecute") && !was.taints.contains(taint))
    };
    let joined = state.nodes_of(&cluster.id).filter(|node| node.has_joined()).filter_map(|node| node.placement());
    let names: Vec<String> =
        joined.filter(|placement| evicts(&placement.pool)).map(|placement| placement.name.to_string()).collect();
    (!names.is_empty()).then(|| format!("a new NoExecute taint evicts Pods from {}", format_names(names)))
}

/// Returns a warning if the `new` spec removes pools that still have usable enrolment tokens. The
/// warning lists those tokens.
fn tokens(state: &State, cluster: &Cluster, new: &ClusterSpec, now_ms: u64) -> Option<String> {
    let is_removed = |pool: &str| cluster.spec.pool(pool).is_some() && new.pool(pool).is_none();
    let tokens = state.enrolment_tokens_of(&cluster.id).filter(|token| is_removed(&token.pool));
    let live = tokens.filter(|token| token.approval_status(now_ms) == TokenStatus::Live);
    let live: Vec<String> = live.map(|token| format!("{} of pool {}", token.id, token.pool)).collect();
    (!live.is_empty()).then(|| format!("removing a pool invalidates its enrolment tokens: {}", format_names(live)))
}

/// Returns messages that list the existing nodes that differ from the `new` spec. The nodes are
/// grouped by the kind of difference, such as pool or labels.
pub(super) fn nodes(state: &State, cluster: &Cluster, new: &ClusterSpec) -> Vec<String> {
    let (was_named, is_named) = (cluster.spec.nodes_by_name(), new.nodes_by_name());
    let mut found: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for (node, placement) in state.nodes_of(&cluster.id).filter_map(|node| Some((node, node.placement()?))) {
        let [was, is] = [(&cluster.spec, &was_named), (new, &is_named)].map(|(spec, named)| {
            Some(Labelling::of(spec.pool(&placement.pool)?, named.get(&placement.name).map(|(_, entry)| *entry)))
        });
        let [had, has] = [&cluster.spec, new].map(|spec| spec.pool(&placement.pool).map(|it| &it.install));
        let why = match is_named.get(&placement.name) {
            Some((pool, _)) if pool.role != placement.role => {
                format!(
                    "listed in pool {} of another role, and stay in pool {} until they rejoin",
                    pool.name, placement.pool
                )
            }
            Some((pool, _)) if pool.name != placement.pool => {
                format!("a rollout drains them, and moves them from pool {} to pool {}", placement.pool, pool.name)
            }
            Some((_, named)) if !node.facts.fit(&named.selector) => {
                "hardware does not match the file's selector".to_owned()
            }
            None if was_named.contains_key(&placement.name) => {
                "no longer in the file, and stay in the cluster".to_owned()
            }
            _ if node.has_joined()
                && registration(&cluster.spec, &was_named, placement) != registration(new, &is_named, placement) =>
            {
                "address, nodeSubnets or providerID changed, which takes effect only when they rejoin".to_owned()
            }
            _ if was != is && node.has_joined() => {
                format!("labels or taints in pool {} changed; Muster will update the Nodes", placement.pool)
            }
            _ if had != has && node.has_joined() => {
                format!("install of pool {} changed, which takes effect at their next upgrade or join", placement.pool)
            }
            _ => continue,
        };
        found.entry(why).or_default().push(placement.name.to_string());
    }
    found
        .into_iter()
        .map(|(why, names)| format!("nodes that do not match the file ({why}): {}", format_names(names)))
        .collect()
}

/// Returns the settings in `spec` with which a node registers in Kubernetes: its address or else its
/// pool's `nodeSubnets`, its own `providerID`, and its pool's `providerID` setting.
fn registration<'a>(
    spec: &'a ClusterSpec,
    named: &NamedNodes<'a>,
    placement: &Placement,
) -> (&'a str, &'a [String], &'a str, Option<ProviderId>) {
    let named = named.get(&placement.name).map(|(_, node)| (node.address.as_str(), node.provider_id.as_str()));
    let ((address, provider_id), pool) = (named.unwrap_or_default(), spec.pool(&placement.pool));
    let subnets = pool.filter(|_| address.is_empty()).map(|pool| pool.node_subnets.as_slice()).unwrap_or_default();
    (address, subnets, provider_id, pool.and_then(|pool| pool.provider_id))
}
