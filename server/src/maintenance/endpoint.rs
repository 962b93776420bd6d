//! Decides which former control plane endpoints stay in the API servers' certificates.

use std::collections::BTreeSet;

use muster_model::configuration::endpoint::{extra_sans, host};
use muster_state::{
    State,
    record::{Cluster, ClusterSpec},
};

/// Returns the endpoints that `cluster` has used, and that must stay valid under the spec `new`.
///
/// A user drops a former endpoint by removing its host from `certSANs`. It stays if a node's
/// kubeconfig still names it, because that node would be cut off.
pub(super) fn used(state: &State, cluster: &Cluster, new: &ClusterSpec) -> BTreeSet<String> {
    let (configuration, mut used) = (&cluster.configuration, BTreeSet::new());
    if !cluster.initialised {
        return used;
    }
    let (was_listed, is_listed) = (extra_sans(&cluster.spec.kubeadm.cluster), extra_sans(&new.kubeadm.cluster));
    // An earlier apply may have dropped an endpoint that the published generation still has.
    let desired = &configuration.desired().settings;
    let is_wanted = |endpoint: &String| {
        let is_removed = was_listed.contains(host(endpoint)) && !is_listed.contains(host(endpoint));
        !is_removed && (desired.former_endpoints.contains(endpoint) || desired.endpoint == *endpoint)
    };
    let is_in_use = |endpoint: &String| state.nodes_of(&cluster.id).any(|node| node.api_endpoints().contains(endpoint));
    for settings in configuration.generations().filter(|it| it.started).map(|it| &it.settings) {
        used.insert(settings.endpoint.clone());
        used.extend(settings.former_endpoints.iter().filter(|it| is_wanted(it) || is_in_use(it)).cloned());
    }
    used
}
