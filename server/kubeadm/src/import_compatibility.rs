//! Compatibility checks for importing an existing cluster.
//!
//! `kubeadm join` configures a new node from the `kubeadm-config` and `kubelet-config` ConfigMaps.
//! These checks verify that the ConfigMaps match the running components.
//!
//! To keep messages safe to print, they quote only single, length-limited words from the cluster.
//! They quote a flag's value only if it is a path or a subnet.

mod control_planes;
mod distributions;
mod imported_fields;
mod join_prerequisites;
mod local_changes;
#[cfg(test)]
mod regression_tests;

use std::{collections::BTreeMap, net::IpAddr};

use aws_lc_rs::digest::{SHA256, digest};
use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use muster_model::{KubeadmFields, Role, claim::word, conversion::LayoutChange};
use rustls_pki_types::{SubjectPublicKeyInfoDer, pem::PemObject as _};
use serde_json::Value;

pub use imported_fields::merge_imported_fields;
pub use join_prerequisites::REQUIRED_OBJECTS;

use crate::{
    cluster_configuration::ClusterConfiguration,
    discovery,
    node_specific_flags::{self, ClusterHosts},
    pin::pins_of_pem,
    version::KubernetesVersion,
};

/// The result of reading one object from the API server.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Lookup<T> {
    /// The object as returned by the API server.
    Found(T),
    /// The object does not exist (404).
    Absent,
    /// The user is not allowed to read the object (403).
    #[default]
    Hidden,
}

impl<T> Lookup<T> {
    /// Returns the object if it was read.
    pub fn as_found(&self) -> Option<&T> {
        match self {
            Self::Found(it) => Some(it),
            Self::Absent | Self::Hidden => None,
        }
    }
}

/// Data collected from the API of an existing cluster. Fields that could not be read are empty, and
/// their checks are skipped.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Survey {
    /// The `gitVersion` reported by the API server.
    pub version: String,
    /// The `ClusterConfiguration` from the `kubeadm-config` ConfigMap.
    pub configuration: Lookup<ClusterConfiguration>,
    /// The YAML in ConfigMap `kubelet-config`.
    pub kubelet: Lookup<String>,
    /// The `KubeProxyConfiguration` YAML in ConfigMap `kube-proxy`.
    pub proxy: String,
    /// The kubeconfig in ConfigMap `kube-proxy`.
    pub proxy_kubeconfig: String,
    /// The kubeconfig in ConfigMap `cluster-info`.
    pub cluster_info: String,
    /// A sample of the cluster's Nodes.
    pub nodes: Vec<Value>,
    /// The name and role of each Node, or `None` if the Nodes could not be listed.
    pub node_roles: Option<Vec<(String, Role)>>,
    /// The Nodes with the control-plane label, or `None` if they could not be listed.
    pub control_planes: Option<Vec<Value>>,
    /// The API server Pods.
    pub api_servers: Vec<Value>,
    /// The Pods of all control-plane components.
    pub static_pods: Vec<Value>,
    /// The API paths of the objects that `kubeadm join` needs but the cluster lacks (see
    /// [`REQUIRED_OBJECTS`]).
    pub absent: Vec<&'static str>,
    /// The cluster IP of the `kubernetes` Service.
    pub api_service: Option<IpAddr>,
    /// The IDs of the keys that verify service account tokens.
    pub signing_keys: Vec<String>,
    /// The front-proxy CA that the API servers trust, in PEM.
    pub front_proxy_ca: String,
}

/// Builds a [`Survey`] from a `ClusterConfiguration` alone, assuming that the cluster runs the
/// configured Kubernetes version.
impl From<ClusterConfiguration> for Survey {
    fn from(configuration: ClusterConfiguration) -> Self {
        let version = configuration.kubernetes_version.clone();
        Self { version, configuration: Lookup::Found(configuration), node_roles: Some(Vec::new()), ..Self::default() }
    }
}

/// The result of the compatibility checks for an existing cluster.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct CompatibilityReport {
    /// The reasons why no control-plane node can be added. Empty if one can.
    pub workers_only: Vec<String>,
    /// Warnings to show the user before a node joins the imported cluster.
    pub notes: Vec<String>,
}

/// Removed kubeadm API versions, each with the first minor version that can't read it.
const OLD_APIS: [(&str, u32); 2] = [("kubeadm.k8s.io/v1beta1", 22), ("kubeadm.k8s.io/v1beta2", 27)];

/// The file name of the front-proxy CA certificate.
const FRONT_PROXY_CA: &str = "front-proxy-ca.crt";

impl Survey {
    /// Returns an error message if the cluster was not created by kubeadm, in which case Muster
    /// cannot join nodes to it.
    #[must_use]
    pub fn refusal(&self) -> Option<String> {
        let system = distributions::detect_non_kubeadm_distribution(self);
        let lost = || {
            (String::new(), format!("; if it was deleted, recreate it with {UPLOAD_CONFIG_COMMAND} on a control plane"))
        };
        let (looks, instead) =
            system.map_or_else(lost, |(name, instead)| (format!(" It looks like {name}."), format!("; {instead}")));
        match self.configuration {
            Lookup::Absent => Some(format!(
                "ConfigMap kubeadm-config does not exist in kube-system, so kubeadm did not create this \
                 cluster.{looks} `kubeadm join` needs that ConfigMap, so Muster can't add machines{instead}"
            )),
            Lookup::Hidden if system.is_some() => Some(format!(
                "the kubeconfig's user can't read ConfigMap kubeadm-config, and the cluster does not seem to use \
                 kubeadm.{looks} Muster can't add machines to such a cluster{instead}"
            )),
            Lookup::Hidden | Lookup::Found(_) => None,
        }
    }

    /// Returns the Kubernetes version that new nodes must match, or `None` if `kubeadm-config`
    /// could not be read. If `kubeadm-config` and the running API server disagree, the API server's
    /// version is used.
    #[must_use]
    pub fn cluster_version(&self) -> Option<&str> {
        let written = &self.configuration.as_found()?.kubernetes_version;
        Some(if self.runs_other_release(written) { &self.version } else { written })
    }

    /// Checks whether the API server's version differs from `version`. Pre-release and build
    /// suffixes are ignored.
    #[must_use]
    pub fn runs_other_release(&self, version: &str) -> bool {
        let Ok(running) = KubernetesVersion::parse(&self.version) else { return false };
        !KubernetesVersion::parse(version).is_ok_and(|version| version.is_same_release(&running))
    }

    /// Returns the API server endpoint that kubeadm published in `cluster-info` for joining nodes.
    #[must_use]
    pub fn published_endpoint(&self) -> Option<String> {
        discovery::endpoint_of(&self.cluster_info)
    }

    /// Returns the endpoint in `kubeadm-config`. If that endpoint has no port, the port is taken
    /// from `cluster-info`.
    #[must_use]
    pub fn endpoint(&self) -> Option<String> {
        let written = self.configuration.as_found()?;
        let is_bare = |published: &String| node_specific_flags::host(published) == written.control_plane_endpoint;
        self.published_endpoint().filter(is_bare).or_else(|| written.endpoint())
    }

    /// Checks whether `kubeadm-config` is known to have no `controlPlaneEndpoint`.
    #[must_use]
    pub fn lacks_endpoint(&self) -> bool {
        self.configuration.as_found().is_some_and(|written| written.endpoint().is_none())
    }

    /// Compares kubeadm's stored configuration with the running cluster. Set `has_pki` if Muster
    /// has the cluster's CA keys. The report then also covers adding control-plane nodes.
    #[must_use]
    pub fn verdict(&self, has_pki: bool) -> CompatibilityReport {
        let mut verdict = CompatibilityReport::default();
        let Some(configuration) = self.configuration.as_found() else {
            let note =
                "the kubeconfig's user can't read ConfigMap kubeadm-config, so the compatibility checks were skipped";
            verdict.notes.push(note.to_owned());
            return verdict;
        };
        let kubelet = self.kubelet_fields();
        let fields = KubeadmFields { cluster: configuration.whole.clone(), kubelet, ..KubeadmFields::default() };
        control_planes::check_control_plane_compatibility(self, configuration, &fields, &mut verdict);
        if has_pki && verdict.workers_only.is_empty() {
            control_planes::report_prerequisites(&fields, &mut verdict);
            self.check_etcd_prerequisites(&fields, &mut verdict.notes);
        }
        for one in node_specific_flags::find(&fields, &self.known(configuration)) {
            match one.path.strip_prefix("cluster.") {
                Some(path) if one.is_certain => verdict.workers_only.push(format!(
                    "{path} in kubeadm-config differs from node to node, and a new control plane would get another \
                     node's value: remove it from kubeadm-config"
                )),
                Some(path) => verdict.notes.push(format!("{path} in kubeadm-config: {}", one.reason)),
                None => verdict.notes.push(format!("{} in kubelet-config: {}", one.path, one.reason)),
            }
        }
        self.check_worker_prerequisites(configuration, &mut verdict.notes);
        self.check_join_prerequisites(&mut verdict.notes);
        distributions::check_installer(self, &mut verdict);
        verdict
    }

    /// Returns why no control-plane node can be added once the cluster has had this `change` of its layout. `files` has
    /// the public files of the PKI that Muster stores, by name.
    #[must_use]
    pub fn workers_only_after(mut self, change: &LayoutChange, files: &BTreeMap<String, Vec<u8>>) -> Vec<String> {
        if let Lookup::Found(configuration) = &mut self.configuration {
            change.edit_cluster(&mut configuration.whole);
        }
        self.verdict(true).workers_only.into_iter().chain(self.pki_mismatch(files)).collect()
    }

    /// Returns an error message if the imported service account key or front-proxy CA is not the
    /// one that the API servers use. `files` maps PKI file names to their contents.
    #[must_use]
    pub fn pki_mismatch(&self, files: &BTreeMap<String, Vec<u8>>) -> Option<String> {
        let public = files.get("sa.pub").and_then(|pem| SubjectPublicKeyInfoDer::from_pem_slice(pem).ok());
        // Kubernetes' `keyIDFromPublicKey`.
        let id = public.map(|key| URL_SAFE_NO_PAD.encode(digest(&SHA256, &key)));
        let is_other_signer = !self.signing_keys.is_empty() && id.is_some_and(|id| !self.signing_keys.contains(&id));
        let brought = files.get(FRONT_PROXY_CA).and_then(|pem| pins_of_pem(pem).ok());
        let both = brought.zip(pins_of_pem(self.front_proxy_ca.as_bytes()).ok());
        let is_other_proxy = both.is_some_and(|(brought, running)| !brought.iter().any(|pin| running.contains(pin)));
        let name = is_other_signer.then_some("sa.key").or(is_other_proxy.then_some(FRONT_PROXY_CA))?;
        Some(format!(
            "the imported {name} differs from the one that the API servers use: copy the PKI from a control plane"
        ))
    }

    /// Adds a warning to `notes` for each cluster problem that would prevent a worker node from
    /// joining or running correctly.
    fn check_worker_prerequisites(&self, configuration: &ClusterConfiguration, notes: &mut Vec<String>) {
        if self.kubelet == Lookup::Absent {
            notes.push(
                "ConfigMap kubelet-config does not exist, so machines can't join: create it with `kubeadm init \
                 phase upload-config kubelet --config FILE` on a control plane"
                    .to_owned(),
            );
        }
        let minor = KubernetesVersion::parse(&self.version).map_or(0, |version| version.minor());
        let is_unreadable = |(api, since): &&(&str, u32)| configuration.whole["apiVersion"] == *api && *since <= minor;
        if let Some((api, _)) = OLD_APIS.iter().find(is_unreadable) {
            notes.push(format!(
                "kubeadm-config uses {api}, which kubeadm 1.{minor} can't read, so machines can't join: convert it \
                 with an older `kubeadm config migrate`, then run {UPLOAD_CONFIG_COMMAND}"
            ));
        }
        if let Some(local) = discovery::endpoint_of(&self.proxy_kubeconfig)
            && node_specific_flags::is_local_host(node_specific_flags::host(&local))
        {
            notes.push(format!(
                "kube-proxy looks for the API at the node-local address {local}: a new worker can't reach Services \
                 until a load balancer listens there, or ConfigMap kube-proxy names the endpoint \
                 (docs/provisioning/kubespray.md)"
            ));
        }
        let Some(endpoint) = self.endpoint() else { return };
        if let Some(published) = self.published_endpoint().filter(|published| *published != endpoint) {
            notes.push(format!(
                "cluster-info names {published}, but kubeadm-config names {}: token discovery uses the former; \
                 change it with `kubectl -n kube-public edit configmap cluster-info`",
                word(&endpoint)
            ));
        }
        let host = node_specific_flags::host(&endpoint);
        if self.control_planes.iter().flatten().any(|node| node_identifiers(node).any(|mark| mark == host)) {
            let host = word(host);
            notes.push(format!(
                "the endpoint {host} is a single control plane: new machines reach the API only through it"
            ));
        }
    }

    /// Returns the cluster's `KubeletConfiguration`, or null if it was not read.
    fn kubelet_fields(&self) -> Value {
        let document = self.kubelet.as_found().and_then(|text| crate::live_document::parse("kubelet", text).ok());
        document.unwrap_or_default().into_value()
    }

    fn known(&self, configuration: &ClusterConfiguration) -> ClusterHosts {
        let nodes =
            self.control_planes.iter().flatten().map(|node| node_identifiers(node).map(str::to_owned).collect());
        let mut nodes: Vec<Vec<String>> = nodes.collect();
        if nodes.is_empty() {
            // Installers put the control planes' names into the API server's certificate.
            let names = configuration.whole["apiServer"]["certSANs"].as_array().into_iter().flatten();
            let names = names.filter_map(Value::as_str).filter(|name| !name.starts_with("kubernetes"));
            let names = names.filter(|name| !node_specific_flags::is_local_host(name));
            nodes.extend(names.map(|name| vec![name.to_owned()]));
        }
        let endpoint = node_specific_flags::host(&configuration.control_plane_endpoint).to_owned();
        ClusterHosts::new(nodes, endpoint)
    }
}

/// The command that rewrites `kubeadm-config`.
const UPLOAD_CONFIG_COMMAND: &str = "`kubeadm init phase upload-config kubeadm --config FILE`";

/// Returns the addresses and the name of a Node.
fn node_identifiers(node: &Value) -> impl Iterator<Item = &str> {
    let addresses = node["status"]["addresses"].as_array().into_iter().flatten().map(|it| &it["address"]);
    addresses.chain([&node["metadata"]["name"]]).filter_map(Value::as_str)
}
