//! Reads the endpoints in the node's kubeconfigs.

use super::render;
use crate::clients::api::{self, ADMIN, KUBELET};
use crate::host::Host;
use crate::host::static_pods::{CONTROLLER_MANAGER, Pod, SCHEDULER};

/// kubeadm's kubeconfigs. A worker has only the kubelet's.
const KUBECONFIGS: [(&str, Client); 5] = [
    (ADMIN, Client::Administrator),
    ("/etc/kubernetes/super-admin.conf", Client::Administrator),
    (KUBELET, Client::Kubelet),
    (api::CONTROLLER_MANAGER, Client::StaticPod(CONTROLLER_MANAGER)),
    ("/etc/kubernetes/scheduler.conf", Client::StaticPod(SCHEDULER)),
];

/// The reader of a kubeconfig.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Client {
    Administrator,
    Kubelet,
    StaticPod(Pod),
}

/// Returns the paths of the kubeconfigs that a node can have.
pub(crate) fn paths() -> impl Iterator<Item = &'static str> {
    KUBECONFIGS.into_iter().map(|(path, _)| path)
}

/// Returns the path, reader and server (`HOST:PORT`) of each kubeconfig on this node.
///
/// Omits components that use the node's own API server, even if its address is also the endpoint.
/// kubeadm configures them that way, so that they never talk to an older API server in an upgrade.
pub(crate) fn observe(host: &dyn Host) -> Vec<(&'static str, Client, String)> {
    let own = render::endpoint(host);
    let read = |(path, client): (&'static str, Client)| {
        let server = api::server_address(host, path).ok()?.to_ascii_lowercase();
        let is_local = client != Client::Administrator && own.is_some() && server.parse().ok() == own;
        (!is_local).then_some((path, client, server))
    };
    KUBECONFIGS.into_iter().filter_map(read).collect()
}

/// Returns the distinct endpoints that this node's kubeconfigs name, each as `HOST:PORT`.
pub(crate) fn endpoints(host: &dyn Host) -> Vec<String> {
    let mut all: Vec<String> = observe(host).into_iter().map(|(_, _, server)| server).collect();
    all.sort();
    all.dedup();
    all
}
