//! A cluster as an operator writes it. It has this one form in the cluster file, on the wire, in
//! the state and where two are compared.
//!
//! Reading order: [`ClusterSpec`], [`words`] (closed lists of words), [`names`] (what Kubernetes
//! takes for a name), [`selector`] (which machine), [`check`](ClusterSpec::faults) (what can't be),
//! [`changes`](ClusterSpec::changes) (what differs), [`cause`] (why a machine does not get in),
//! [`job`] (what an agent can be asked to do), [`labelling`] (labels and taints of Nodes).
//! [`naming`] makes names from claims, and [`listed`] finds mistakes in an inventory.
//! What machines tell about themselves has one form too: [`facts`]. So has what their cluster
//! requires of them: [`requirements`].
//!
//! Absent on purpose: what depends on a version of Kubernetes or of kubeadm, and what depends on
//! other clusters. I/O.

pub mod cause;
pub mod certificates;
mod changes;
pub mod check;
pub mod claim;
pub mod condition;
pub mod drain;
pub mod etcd;
pub mod facts;
pub mod job;
pub mod json;
pub mod labelling;
pub mod listed;
pub mod maintenance;
pub mod names;
pub mod naming;
pub mod release;
pub mod requirements;
pub mod selector;
pub mod upgrade;
pub mod upkeep;
pub mod words;

use std::{collections::BTreeMap, net::IpAddr};

use serde::{Deserialize, Serialize};
use serde_json::Value;

pub use cause::Cause;
pub use check::Fault;
pub use facts::{Facts, Preflight};
pub use job::{JobKind, JobKinds, PermitKind};
pub use labelling::{Labelling, Relabel};
pub use names::NodeName;
pub use requirements::Requirements;
pub use selector::Selector;
pub use words::{Admission, Certificates, ClusterInfo, CsrApproval, Discovery, KeyAlgorithm, ProviderId, Role};

/// What an operator wrote about a cluster. The fields are those of the cluster file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase", default)]
pub struct ClusterSpec {
    /// DNS-1123 label, unique in the fleet. A cluster file has it under `metadata`.
    #[serde(skip_serializing_if = "is_default")]
    pub name: String,
    /// What Kubernetes itself has to know.
    #[serde(skip_serializing_if = "is_default")]
    pub kubernetes: Kubernetes,
    /// The key algorithm of the cluster's CAs.
    #[serde(skip_serializing_if = "is_default")]
    pub key_algorithm: Option<KeyAlgorithm>,
    /// The default for pools that set none.
    #[serde(skip_serializing_if = "is_default")]
    pub admission: Option<Admission>,
    /// In the order of the cluster file.
    #[serde(skip_serializing_if = "is_default")]
    pub pools: Vec<Pool>,
    /// Fields that are merged into kubeadm's files.
    #[serde(skip_serializing_if = "is_default")]
    pub kubeadm: KubeadmFields,
    /// `false`: no snapshot of its etcd is taken each hour.
    #[serde(skip_serializing_if = "is_default")]
    pub etcd_snapshots: Option<bool>,
    /// The hours in which upgrades and required reboots begin, see [`maintenance`]; empty: always.
    #[serde(skip_serializing_if = "is_default")]
    pub maintenance: Vec<String>,
    /// Paths of files with Kubernetes objects, relative to the cluster file. Only a cluster file
    /// has them: the command line sends the files' content beside the spec, which is not sealed.
    #[serde(skip_serializing)]
    pub manifests: Option<Vec<String>>,
}

/// What Kubernetes itself has to know of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase", default)]
pub struct Kubernetes {
    /// Such as `v1.36.2`.
    #[serde(skip_serializing_if = "is_default")]
    pub version: String,
    /// `HOST:PORT` of the control plane, which must not change with a single machine.
    #[serde(skip_serializing_if = "is_default")]
    pub endpoint: String,
    /// Addresses of pods, one network or one of each family. Empty: kubeadm is given none. The
    /// server writes its default in here when it creates a cluster.
    #[serde(skip_serializing_if = "is_default")]
    pub pod_subnet: String,
    /// Addresses of services, one network or one of each family; empty for kubeadm's default.
    #[serde(skip_serializing_if = "is_default")]
    pub service_subnet: String,
    /// Empty for kubeadm's default.
    #[serde(skip_serializing_if = "is_default")]
    pub dns_domain: String,
    /// Who approves the certificate requests of joining nodes.
    #[serde(skip_serializing_if = "is_default")]
    pub csr_approval: Option<CsrApproval>,
    /// Who may read `kube-public/cluster-info`.
    #[serde(skip_serializing_if = "is_default")]
    pub cluster_info: Option<ClusterInfo>,
}

/// Nodes of one role with common settings.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub struct Pool {
    /// DNS-1123 label, unique in its cluster.
    pub name: String,
    /// What its nodes are.
    pub role: Role,
    /// How many are meant to be; shown, not enforced.
    #[serde(default, skip_serializing_if = "is_default")]
    pub count: u32,
    /// How machines get in.
    #[serde(default, skip_serializing_if = "is_default")]
    pub admission: Option<Admission>,
    /// Which machines it is for.
    #[serde(rename = "match", default, skip_serializing_if = "is_default")]
    pub selector: Selector,
    /// Labels of its Nodes. The kubelet sets those that it may; the leader sets the
    /// others, and what changes later.
    #[serde(default, skip_serializing_if = "is_default")]
    pub labels: BTreeMap<String, String>,
    /// Taints of its Nodes, `key=value:Effect`; on control planes besides kubeadm's
    /// own.
    #[serde(default, skip_serializing_if = "is_default")]
    pub taints: Vec<String>,
    /// Who gives its Nodes their `providerID`.
    #[serde(rename = "providerID", default, skip_serializing_if = "is_default")]
    pub provider_id: Option<ProviderId>,
    /// The pattern for the names of its other nodes, see [`naming`]; empty: made from pool and id.
    #[serde(default, skip_serializing_if = "is_default")]
    pub names: String,
    /// Nodes known by name.
    #[serde(default, skip_serializing_if = "is_default")]
    pub nodes: Vec<NamedNode>,
    /// Its workers without disk and TPM keep a lasting key in their firmware's variables, where
    /// root can copy it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub firmware_keys: bool,
    /// How control planes get the PKI.
    #[serde(default, skip_serializing_if = "is_default")]
    pub certificates: Certificates,
    /// How its nodes find the cluster.
    #[serde(default, skip_serializing_if = "is_default")]
    pub discovery: Discovery,
    /// Must be written out beside [`Discovery::TokenUnsafe`].
    #[serde(rename = "unsafeSkipCAVerification", default, skip_serializing_if = "is_default")]
    pub unsafe_skip_ca_verification: bool,
    /// How many of its workers may be down at once: a number, or a share such as `10%`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub max_unavailable: Value,
    /// Whether Muster reboots its machines by itself.
    #[serde(default, skip_serializing_if = "is_default")]
    pub reboot: words::Reboot,
}

/// A node known by name beforehand.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NamedNode {
    /// Its Kubernetes node name.
    pub name: NodeName,
    /// The address it advertises and its kubelet registers with, or one of each family:
    /// `192.0.2.11,2001:db8::11`. Empty: the machine's own choice.
    #[serde(default, skip_serializing_if = "is_default")]
    pub address: String,
    /// Its `providerID`, as a cloud provider names it; empty: as its pool says.
    #[serde(rename = "providerID", default, skip_serializing_if = "is_default")]
    pub provider_id: String,
    /// Which machine it must be, if that is known.
    #[serde(rename = "match", default, skip_serializing_if = "is_default")]
    pub selector: Selector,
}

/// An operator's own fields for kubeadm's files, merged into what Muster renders. Each is an
/// object, or null.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct KubeadmFields {
    /// Fields of `InitConfiguration`.
    #[serde(skip_serializing_if = "is_default")]
    pub init: Value,
    /// Fields of `ClusterConfiguration`.
    #[serde(skip_serializing_if = "is_default")]
    pub cluster: Value,
    /// Fields of `JoinConfiguration`.
    #[serde(skip_serializing_if = "is_default")]
    pub join: Value,
    /// Fields of `KubeletConfiguration`, for the whole cluster.
    #[serde(skip_serializing_if = "is_default")]
    pub kubelet: Value,
    /// Fields of `KubeProxyConfiguration`, for the whole cluster.
    #[serde(skip_serializing_if = "is_default")]
    pub proxy: Value,
}

impl KubeadmFields {
    /// Whether etcd runs outside of the cluster.
    #[must_use]
    pub fn has_external_etcd(&self) -> bool {
        !self.cluster["etcd"]["external"].is_null()
    }

    /// What is said of one of kubeadm's own feature gates; `None`: its default counts.
    #[must_use]
    pub fn feature_gate(&self, name: &str) -> Option<bool> {
        self.cluster["featureGates"][name].as_bool()
    }

    /// Each tree by its name in the cluster file.
    #[must_use]
    pub fn trees(&self) -> [(&'static str, &Value); 5] {
        let Self { init, cluster, join, kubelet, proxy } = self;
        [("init", init), ("cluster", cluster), ("join", join), ("kubelet", kubelet), ("proxy", proxy)]
    }
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

impl ClusterSpec {
    /// Fills in defaults, so that equivalent specs compare equal.
    pub fn complete(&mut self) {
        let Kubernetes { csr_approval, cluster_info, .. } = &mut self.kubernetes;
        csr_approval.get_or_insert_default();
        cluster_info.get_or_insert_default();
        self.key_algorithm.get_or_insert_default();
        let admission = self.admission.take().unwrap_or_default();
        for pool in &mut self.pools {
            pool.admission.get_or_insert(admission);
            if pool.discovery == Discovery::Token && pool.unsafe_skip_ca_verification {
                pool.discovery = Discovery::TokenUnsafe;
            }
            pool.selector.normalise();
            pool.nodes.iter_mut().for_each(|node| node.selector.normalise());
        }
        let KubeadmFields { init, cluster, join, kubelet, proxy } = &mut self.kubeadm;
        for fields in [init, cluster, join, kubelet, proxy] {
            if fields.as_object().is_some_and(serde_json::Map::is_empty) {
                *fields = Value::Null;
            }
        }
    }

    /// Who approves the certificate requests of joining nodes.
    #[must_use]
    pub fn csr_approval(&self) -> CsrApproval {
        self.kubernetes.csr_approval.unwrap_or_default()
    }

    /// Whether only who has credentials may read `kube-public/cluster-info`. Discovery by token
    /// can't work then.
    #[must_use]
    pub fn has_closed_cluster_info(&self) -> bool {
        self.kubernetes.cluster_info == Some(ClusterInfo::Closed)
    }

    /// Whether its etcd runs elsewhere, and no control plane has a member of it.
    #[must_use]
    pub fn has_external_etcd(&self) -> bool {
        self.kubeadm.has_external_etcd()
    }

    /// How machines get into one of its pools.
    #[must_use]
    pub fn admission(&self, pool: &Pool) -> Admission {
        pool.admission.or(self.admission).unwrap_or_default()
    }

    /// The pool of that name.
    #[must_use]
    pub fn pool(&self, name: &str) -> Option<&Pool> {
        self.pools.iter().find(|pool| pool.name == name)
    }

    /// The named node and its pool.
    #[must_use]
    pub fn named_node(&self, name: &NodeName) -> Option<(&Pool, &NamedNode)> {
        self.named_nodes().find(|(_, node)| node.name == *name)
    }

    /// All nodes known by name, each with its pool.
    pub fn named_nodes(&self) -> impl Iterator<Item = (&Pool, &NamedNode)> {
        self.pools.iter().flat_map(|pool| pool.nodes.iter().map(move |node| (pool, node)))
    }

    /// Host part of the endpoint, without brackets of an IPv6 address.
    #[must_use]
    pub fn endpoint_host(&self) -> &str {
        let endpoint = &self.kubernetes.endpoint;
        let host = endpoint.rsplit_once(':').map_or(endpoint.as_str(), |(host, _)| host);
        host.trim_start_matches('[').trim_end_matches(']')
    }
}

impl Pool {
    /// The default pools of a cluster: one for each role, named after it.
    #[must_use]
    pub fn of_each_role() -> Vec<Self> {
        Role::ALL.iter().map(|role| Self::new(role.word(), *role)).collect()
    }

    /// A pool with defaults for everything but name and role.
    #[must_use]
    pub fn new(name: &str, role: Role) -> Self {
        Self {
            name: name.to_owned(),
            role,
            count: 0,
            admission: None,
            selector: Selector::default(),
            labels: BTreeMap::new(),
            taints: Vec::new(),
            provider_id: None,
            names: String::new(),
            nodes: Vec::new(),
            firmware_keys: false,
            certificates: Certificates::default(),
            discovery: Discovery::default(),
            unsafe_skip_ca_verification: false,
            max_unavailable: Value::Null,
            reboot: words::Reboot::default(),
        }
    }
}

impl NamedNode {
    /// A node of which only the name is known.
    #[must_use]
    pub fn new(name: NodeName) -> Self {
        Self { name, address: String::new(), provider_id: String::new(), selector: Selector::default() }
    }

    /// Its addresses in the order written; none if the operator left them to the machine.
    pub fn addresses(&self) -> impl Iterator<Item = IpAddr> + '_ {
        self.address.split(',').filter_map(|address| address.parse().ok())
    }

    /// Whether `text` is one of its addresses, however it is written.
    #[must_use]
    pub fn has_address(&self, text: &str) -> bool {
        text.parse().is_ok_and(|address: IpAddr| self.addresses().any(|own| own == address))
    }
}
