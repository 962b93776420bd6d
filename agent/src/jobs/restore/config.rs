//! Builds the restored node's kubeadm configuration. The server describes the node, and the snapshot
//! describes the cluster.

use std::net::IpAddr;

use muster_model::configuration::config_map::flags;
use muster_model::configuration::{LocalSettings, NodeConfiguration};
use serde_json::{Map, Value, json};

use crate::clients::api::{items, text};
use crate::instruction::Payload;

/// The documents of a kubeadm configuration file.
pub(super) struct Config {
    pub(super) init: Value,
    pub(super) cluster: Value,
    /// The configurations of the kubelet and kube-proxy, if the server sent any.
    components: Vec<Value>,
}

/// Returns the host of `HOST:PORT` or `HOST`, without brackets.
fn host_of(endpoint: &str) -> &str {
    let has_port = |(host, _): &(&str, &str)| host.ends_with(']') || !host.contains(':');
    endpoint.rsplit_once(':').filter(has_port).map_or(endpoint, |(host, _)| host).trim_matches(['[', ']'])
}

impl Config {
    /// Parses the configuration in a job's `payload`. Returns `None` if it is missing or incomplete.
    pub(super) fn of_payload(payload: &Payload) -> Option<Self> {
        let file = payload.files.iter().find(|file| Some(&file.path) == payload.config_path.as_ref())?;
        let mut documents: Vec<Value> = serde_saphyr::from_multiple(std::str::from_utf8(&file.content).ok()?).ok()?;
        let mut take = |kind: &str| documents.iter().position(|it| it["kind"] == kind).map(|at| documents.remove(at));
        let (init, cluster) = (take("InitConfiguration")?, take("ClusterConfiguration")?);
        Some(Self { init, cluster, components: documents })
    }

    /// Replaces the server's `ClusterConfiguration` with the snapshot's, except for the endpoint,
    /// which workers may have switched to since. The API server's certificate covers both endpoints.
    pub(super) fn use_cluster(&mut self, snapshot: Value) {
        let (endpoint, former) =
            (self.cluster["controlPlaneEndpoint"].clone(), text(&snapshot["controlPlaneEndpoint"]));
        self.cluster = snapshot;
        if endpoint != former {
            let mut names = items(&self.cluster["apiServer"]["certSANs"]).to_vec();
            names.extend((!former.is_empty()).then(|| host_of(&former).into()));
            let changed = json!({ "controlPlaneEndpoint": endpoint, "apiServer": { "certSANs": names } });
            json_patch::merge(&mut self.cluster, &changed);
        }
    }

    /// Uses the patches directory and the kubelet flags of the node that took the snapshot.
    pub(super) fn use_local_settings(&mut self, applied: &NodeConfiguration) {
        let (patches, kubelet_flags) = (applied.kubelet.patches.clone(), applied.kubelet.flags.clone());
        LocalSettings { patches, kubelet_flags }.write_to(&mut self.init);
        // v1beta3 has a map of flags instead of a list.
        if self.init["apiVersion"] == "kubeadm.k8s.io/v1beta3"
            && let Some(arguments) = self.init.pointer_mut("/nodeRegistration/kubeletExtraArgs")
        {
            let map: Map<String, Value> = flags(arguments).into_iter().map(|it| (it.name, it.value.into())).collect();
            *arguments = map.into();
        }
    }

    /// Returns the address that the node's API server and etcd member advertise.
    pub(super) fn address(&self) -> Option<IpAddr> {
        self.init["localAPIEndpoint"]["advertiseAddress"].as_str()?.parse().ok()
    }

    /// Returns the address of the control plane endpoint, or `None` if it is a DNS name.
    pub(super) fn endpoint_address(&self) -> Option<IpAddr> {
        host_of(self.cluster["controlPlaneEndpoint"].as_str()?).parse().ok()
    }

    /// Returns the content of the configuration file.
    pub(super) fn to_yaml(&self) -> String {
        let documents = [&self.init, &self.cluster].into_iter().chain(&self.components);
        // kubeadm parses a file that begins with a brace as a single JSON document.
        format!("# Written by muster-agent.\n{}\n", documents.map(Value::to_string).collect::<Vec<_>>().join("\n---\n"))
    }
}
