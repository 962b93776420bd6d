//! Derives the cluster file that an adopted cluster has after its conversion to kubeadm's layout, from what its nodes
//! run. See docs/reference/conversion.md.
//!
//! The nodes' reports are untrusted. A setting therefore reaches a node only if all kubelets of its pool, or all etcd
//! members, already run with it. Messages quote only single words from a report.

mod etcd;
mod kubelet;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use muster_model::{
    ClusterSpec, KubeadmFields, Role, claim,
    conversion::{Layout, LayoutChange, PKI_DIRECTORY},
};
use serde_json::Value;

use crate::{
    cross_field_validation,
    kubeadm_file::drop_unsupported_fields,
    node_specific_flags::{host, is_local_host},
    version::KubernetesVersion,
};

/// A joined node, as its agent reports it.
#[derive(Clone, Copy, Debug)]
pub struct ReportedNode<'a> {
    /// The node's name.
    pub name: &'a str,
    /// The name of its pool.
    pub pool: &'a str,
    /// Its role.
    pub role: Role,
    /// Its IP addresses, starting with that of the default route.
    pub addresses: &'a [String],
    /// The API servers that its kubeconfigs name, each as `HOST:PORT`.
    pub api_endpoints: &'a [String],
    /// How it differs from kubeadm's layout.
    pub layout: &'a Layout,
}

/// What a user requests, and what the records add to it. An empty string keeps the current value.
#[derive(Clone, Copy, Debug, Default)]
pub struct Options<'a> {
    /// The new control plane endpoint, as `HOST:PORT`.
    pub endpoint: &'a str,
    /// The new virtual IP.
    pub virtual_ip: &'a str,
    /// The etcd image, as `REPOSITORY/etcd:TAG`. Empty selects kubeadm's image of the running version.
    pub etcd_image: &'a str,
    /// The number of etcd's members, or 0 if it is unknown.
    pub etcd_members: usize,
    /// Whether an earlier conversion has moved the kubelets' settings into the cluster file.
    pub has_kubelet_settings: bool,
}

/// The result of a conversion.
#[derive(Clone, Debug, Default)]
pub struct Converted {
    /// The cluster's spec.
    pub spec: ClusterSpec,
    /// What changes in addition to the spec.
    pub layout: LayoutChange,
    /// The loopback addresses, each as `HOST:PORT`, from which the nodes move to the endpoint.
    pub local_addresses: BTreeSet<String>,
    /// What the conversion leaves out, and why.
    pub omissions: Vec<String>,
    /// What prevents the conversion, each with its fix.
    pub obstacles: Vec<String>,
}

impl ReportedNode<'_> {
    /// Checks whether `host` is the node's name or its main address. Another address may be a virtual IP.
    fn is_at(&self, host: &str) -> bool {
        let peer = self.layout.etcd.as_ref().map(|etcd| crate::node_specific_flags::host(&etcd.peer_url));
        self.name == host || self.addresses.first().is_some_and(|own| own == host) || peer == Some(host)
    }

    /// Checks whether one of the node's kubeconfigs names a loopback address.
    #[must_use]
    pub fn uses_local_address(&self) -> bool {
        self.api_endpoints.iter().any(|endpoint| is_local_host(host(endpoint)))
    }
}

/// Returns what the cluster with the spec `spec` and these joined `nodes` is converted to.
#[must_use]
pub fn convert(spec: &ClusterSpec, nodes: &[ReportedNode<'_>], options: Options<'_>) -> Converted {
    let mut converted = Converted { spec: spec.clone(), ..Converted::default() };
    for node in nodes {
        let own = format!("{} cannot be converted", node.name);
        converted.obstacles.extend(node.layout.obstacles.iter().map(|why| claim::quote(&own, why)));
    }
    if !options.has_kubelet_settings {
        kubelet::copy_settings(&mut converted, nodes);
    }
    etcd::copy_settings(&mut converted, nodes, options);
    // A worker must not decide the paths of the control planes.
    let control_planes = || nodes.iter().filter(|node| node.role == Role::ControlPlane);
    let directories: BTreeSet<&str> = control_planes().map(|node| node.layout.pki_directory.as_str()).collect();
    directories.into_iter().filter(|it| !it.is_empty()).for_each(|directory| converted.move_pki(directory));
    converted.drop_unsupported();
    converted.set_endpoint(nodes, options);
    converted
}

impl Converted {
    /// Rewrites the paths below `directory` to kubeadm's PKI directory, the only one that kubeadm mounts.
    fn move_pki(&mut self, directory: &str) {
        let prefix = format!("{}/", directory.trim_end_matches('/'));
        if let Some(file) = self.spec.files.iter().find(|file| file.path.starts_with(&prefix)) {
            self.obstacles.push(format!(
                "spec.files has {}, whose directory is renamed: move the file to /etc/kubernetes/files, and apply the \
                 cluster file",
                file.path
            ));
        }
        let KubeadmFields { init, cluster, join, kubelet, proxy: _ } = &mut self.spec.kubeadm;
        let of_pools = self.spec.pools.iter_mut().map(|pool| &mut pool.kubelet);
        [init, cluster, join, kubelet].into_iter().chain(of_pools).for_each(|fields| rewrite_paths(fields, &prefix));
    }

    /// Removes the copied settings that a cluster file cannot hold.
    fn drop_unsupported(&mut self) {
        let Ok(version) = KubernetesVersion::parse(&self.spec.kubernetes.version) else { return };
        let (known, mut excluded) = (cross_field_validation::known(&self.spec), Vec::new());
        let mut keep_supported = |fields| drop_unsupported_fields(fields, &version, &known, &mut excluded);
        self.spec.kubeadm = keep_supported(std::mem::take(&mut self.spec.kubeadm));
        for pool in &mut self.spec.pools {
            pool.kubelet = keep_supported(KubeadmFields { kubelet: pool.kubelet.take(), ..Default::default() }).kubelet;
        }
        self.omissions.extend(excluded.iter().map(|why| format!("the cluster file leaves out kubeadm.{why}")));
    }

    fn set_endpoint(&mut self, nodes: &[ReportedNode<'_>], options: Options<'_>) {
        let kubernetes = &mut self.spec.kubernetes;
        if !options.endpoint.is_empty() || !options.virtual_ip.is_empty() {
            options.endpoint.clone_into(&mut kubernetes.endpoint);
            options.virtual_ip.clone_into(&mut kubernetes.virtual_ip);
        }
        // kube-proxy's ConfigMap, which no node reports, may spell the address in another way.
        let local = nodes.iter().flat_map(|node| node.api_endpoints).filter(|it| is_local_host(host(it)));
        let ports: BTreeSet<u16> = local.filter_map(|it| it.rsplit_once(':')?.1.parse().ok()).collect();
        let spellings = |port: u16| ["localhost", "127.0.0.1", "[::1]"].map(|host| format!("{host}:{port}"));
        self.local_addresses = ports.into_iter().take(LOCAL_PORTS_MAX).flat_map(spellings).collect();

        let (endpoint, host) = (&kubernetes.endpoint, host(&kubernetes.endpoint));
        let control_planes = || nodes.iter().filter(|node| node.role == Role::ControlPlane);
        let owner = control_planes().find(|node| node.is_at(host)).filter(|_| control_planes().count() > 1);
        let problem = match owner {
            _ if !kubernetes.virtual_ip.is_empty() => return,
            _ if is_local_host(host) => format!("the endpoint {endpoint} is a loopback address, which new nodes lack"),
            Some(node) => format!("the endpoint {endpoint} is {0}, so every node would depend on {0}", node.name),
            None => return,
        };
        self.obstacles.push(format!(
            "{problem}: add --virtual-ip with a free address in the control planes' subnet, or --endpoint with a load \
             balancer"
        ));
    }
}

/// The maximum number of loopback ports from which nodes move to the endpoint. Kubespray uses at most 2.
const LOCAL_PORTS_MAX: usize = 4;

fn rewrite_paths(value: &mut Value, prefix: &str) {
    match value {
        Value::String(text) => {
            if let Some(name) = text.strip_prefix(prefix) {
                *text = format!("{PKI_DIRECTORY}/{name}");
            }
        }
        Value::Array(items) => items.iter_mut().for_each(|item| rewrite_paths(item, prefix)),
        // The client files of an etcd that stays external are never rolled out, and kubeadm mounts their directory.
        Value::Object(fields) => {
            let rolled_out = fields.iter_mut().filter(|(name, _)| name.as_str() != "external");
            rolled_out.for_each(|(_, field)| rewrite_paths(field, prefix));
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}
