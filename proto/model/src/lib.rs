//! The cluster model shared by Muster's server, agent and CLI.
//!
//! The central type is [`ClusterSpec`], the desired state of a cluster. The cluster file, the wire
//! format and the replicated state all use it. [`ClusterSpec::faults`] validates a spec, and
//! [`ClusterSpec::diff`] compares two specs.
//!
//! - Parts of a spec: [`enums`] (string enums), [`names`] (Kubernetes names and networks),
//!   [`selector`] (machine matching), [`naming`] (node name patterns), [`inventory_validation`] (inventory
//!   validation) and [`labelling`] (Node labels and taints).
//! - Data exchanged with agents: [`facts`] (what a machine reports), [`requirements`] (the inputs
//!   of its preflight checks), [`job`] (the work that an agent can run) and [`cause`] (why a job
//!   failed).
//!
//! This crate performs no I/O. Validation that depends on the Kubernetes or kubeadm version, or on
//! other clusters, lives elsewhere.
//!
//! # Examples
//!
//! Validate a spec. Each error names its field in the cluster file:
//!
//! ```
//! use muster_model::ClusterSpec;
//!
//! let mut spec = ClusterSpec { name: "prod".to_owned(), ..ClusterSpec::default() };
//! assert!(spec.faults().is_empty());
//!
//! spec.kubernetes.pod_subnet = "10.244.0.0".to_owned();
//! assert_eq!(spec.faults()[0].field, "spec.kubernetes.podSubnet");
//! ```

pub mod addon;
pub mod address;
pub mod agent_release;
pub mod artifact;
pub mod ca_rotation;
pub mod cause;
pub mod certificates;
pub mod check;
pub mod claim;
pub mod condition;
pub mod configuration;
pub mod conversion;
mod diff;
pub mod document;
pub mod drift;
pub mod duration;
pub mod enums;
pub mod etcd;
pub mod facts;
pub mod host;
pub mod install;
pub mod inventory_validation;
pub mod job;
pub mod json;
pub mod labelling;
pub mod maintenance;
pub mod names;
pub mod naming;
pub mod open_snapshot;
pub mod release;
pub mod requirements;
pub mod restore;
pub mod schema;
pub mod selector;
mod shared_list;
pub mod snapshot_copy;
pub mod unit_log;
pub mod virtual_ip;

use std::{collections::BTreeMap, net::IpAddr};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

pub use cause::Cause;
pub use check::{Fault, Faults};
pub use enums::{Admission, Certificates, ClusterInfo, CsrApproval, Discovery, KeyAlgorithm, ProviderId, Role};
pub use facts::{Facts, Preflight};
pub use job::{JobArgument, JobKind, JobKinds, LockKind};
pub use labelling::{Labelling, Relabel};
pub use names::NodeName;
pub use requirements::Requirements;
pub use selector::Selector;
pub use shared_list::SharedList;

/// The desired state of a cluster. The fields match those of the cluster file.
// The JSON Schema and spec.proto, with their descriptions, are generated from this type.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase", default)]
pub struct ClusterSpec {
    /// The cluster name, a DNS-1123 label that is unique in the fleet. The cluster file sets it
    /// under `metadata`.
    #[serde(skip_serializing_if = "is_default")]
    pub name: String,
    /// The labels by which selectors match the cluster. The cluster file sets them under `metadata`.
    /// Only a fleet administrator can change them.
    #[serde(skip_serializing_if = "is_default")]
    pub labels: BTreeMap<String, String>,
    /// The cluster-wide Kubernetes settings.
    #[serde(skip_serializing_if = "is_default")]
    pub kubernetes: Kubernetes,
    /// The key algorithm of the cluster's CAs.
    #[serde(skip_serializing_if = "is_default")]
    pub key_algorithm: Option<KeyAlgorithm>,
    /// The default admission mode for pools that do not set one.
    #[serde(skip_serializing_if = "is_default")]
    pub admission: Option<Admission>,
    /// The node pools, in cluster file order.
    #[serde(skip_serializing_if = "is_default")]
    pub pools: Vec<Pool>,
    /// Fields to merge into the generated kubeadm configuration.
    #[serde(skip_serializing_if = "is_default")]
    pub kubeadm: KubeadmFields,
    /// The files that Muster stores encrypted and delivers to nodes, such as an audit policy.
    #[serde(skip_serializing_if = "is_default")]
    pub files: Vec<configuration::files::ManagedFile>,
    /// The settings of every machine's operating system and container runtime.
    #[serde(skip_serializing_if = "is_default")]
    pub host: Box<host::HostSettings>,
    /// Set to `false` to disable hourly etcd snapshots.
    #[serde(skip_serializing_if = "is_default")]
    pub etcd_snapshots: Option<bool>,
    /// Set to `false` to disable the weekly restore drill.
    #[serde(skip_serializing_if = "is_default")]
    pub restore_drills: Option<bool>,
    /// The maintenance windows, such as `Mon-Fri 22:00-04:00`, in which upgrades and automatic
    /// reboots may start. If empty, they may start at any time.
    #[serde(skip_serializing_if = "is_default")]
    pub maintenance: Vec<String>,
    /// The key of the label that names a node's rack or zone. Muster maintains only the nodes with one
    /// value of it at a time. If empty, only the pools' `maxUnavailable` applies.
    #[serde(skip_serializing_if = "is_default")]
    pub maintenance_domain: String,
    /// The clusters that must have run a Kubernetes version or an OS package before this one gets it.
    #[serde(skip_serializing_if = "is_default")]
    pub after: Option<maintenance::order::After>,
    /// The add-ons, such as the network plugin, in the order in which they are applied. If absent, the
    /// stored ones are kept.
    // Specs are stored unencrypted, so the CLI sends the add-ons to the server separately.
    #[serde(skip_serializing)]
    pub addons: Option<Vec<addon::AddonSpec>>,
}

/// Cluster-wide Kubernetes settings.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase", default)]
pub struct Kubernetes {
    /// The desired Kubernetes version, such as `v1.36.2`.
    #[serde(skip_serializing_if = "is_default")]
    pub version: String,
    /// The control plane endpoint as `HOST:PORT`. It must stay reachable if any one control plane
    /// node fails.
    #[serde(skip_serializing_if = "is_default")]
    pub endpoint: String,
    /// An IPv4 or IPv6 address that one control plane node at a time holds. It
    /// is the default host of `endpoint`. Empty if the cluster has none.
    #[serde(rename = "virtualIP", skip_serializing_if = "is_default")]
    pub virtual_ip: String,
    /// The Pod CIDR, or two comma-separated CIDRs for dual-stack. The server sets a default when it
    /// creates a cluster. If the field is still empty, kubeadm gets no Pod CIDR.
    #[serde(skip_serializing_if = "is_default")]
    pub pod_subnet: String,
    /// The Service CIDR, or one per IP family. Empty selects kubeadm's default.
    #[serde(skip_serializing_if = "is_default")]
    pub service_subnet: String,
    /// The cluster's DNS domain. Empty selects kubeadm's default.
    #[serde(skip_serializing_if = "is_default")]
    pub dns_domain: String,
    /// The approval mode for the CSRs of joining nodes.
    #[serde(skip_serializing_if = "is_default")]
    pub csr_approval: Option<CsrApproval>,
    /// The access policy for `kube-public/cluster-info`.
    #[serde(skip_serializing_if = "is_default")]
    pub cluster_info: Option<ClusterInfo>,
    /// The repository from which machines install the packages of an upgrade. If absent, each
    /// machine uses its own repositories.
    #[serde(skip_serializing_if = "is_default")]
    pub package_repository: Option<release::repository::PackageRepository>,
}

/// The maximum number of nodes that one pool in a cluster file may list by name.
pub const NAMED_NODES_MAX: usize = 5_000;

/// A group of nodes with the same role and settings.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub struct Pool {
    /// The pool name, a DNS-1123 label that is unique in the cluster.
    pub name: String,
    /// The role of the pool's nodes.
    pub role: Role,
    /// The desired number of nodes in the pool. Muster displays this number, but does not add or
    /// remove nodes to reach it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub count: u32,
    /// The pool's admission mode, which overrides the cluster's default.
    #[serde(default, skip_serializing_if = "is_default")]
    pub admission: Option<Admission>,
    /// The selector for machines that belong in this pool.
    #[serde(rename = "match", default, skip_serializing_if = "is_default")]
    pub selector: Selector,
    /// The labels of the pool's Nodes. The kubelet sets the labels that it is allowed to set.
    /// Muster's leader sets the rest and applies later changes.
    #[serde(default, skip_serializing_if = "is_default")]
    pub labels: BTreeMap<String, String>,
    /// The taints of the pool's Nodes, as `key=value:Effect`. Control plane nodes also keep
    /// kubeadm's taint.
    #[serde(default, skip_serializing_if = "is_default")]
    pub taints: Vec<String>,
    /// The source of each Node's `providerID`.
    #[serde(rename = "providerID", default, skip_serializing_if = "is_default")]
    pub provider_id: Option<ProviderId>,
    /// The name pattern for nodes not listed in `nodes`, such as `r{rack}-{serial}`. If empty, names are
    /// generated from the pool name and node ID.
    #[serde(default, skip_serializing_if = "is_default")]
    pub names: String,
    /// The nodes that are declared by name. A rollout moves a node that has joined another pool of the
    /// same role into this one.
    #[serde(default, skip_serializing_if = "is_default")]
    #[schemars(with = "Vec<NamedNode>")]
    pub nodes: SharedList<NamedNode>,
    /// Whether a worker that has no disk and no TPM may store its device key in firmware variables.
    /// The device key is the private key that identifies the machine across reboots. Anyone with
    /// root access can copy a key stored this way.
    #[serde(default, skip_serializing_if = "is_default")]
    pub firmware_keys: bool,
    /// The operating system and the node software that the agent installs before a join.
    #[serde(default, skip_serializing_if = "is_default")]
    pub install: install::Install,
    /// The method by which control plane nodes receive the PKI.
    #[serde(default, skip_serializing_if = "is_default")]
    pub certificates: Certificates,
    /// The method by which nodes discover the cluster.
    #[serde(default, skip_serializing_if = "is_default")]
    pub discovery: Discovery,
    /// Explicit opt-in to skipping CA verification. Required with `discovery: token-unsafe`.
    #[serde(rename = "unsafeSkipCAVerification", default, skip_serializing_if = "is_default")]
    pub unsafe_skip_ca_verification: bool,
    /// The maximum number of workers that may be unavailable at once: a number, or a percentage
    /// such as `10%`.
    #[serde(default, skip_serializing_if = "is_default")]
    #[schemars(extend("type" = ["integer", "string"]))]
    pub max_unavailable: Value,
    /// The number of workers whose update may fail, after the pool's canary has passed, before the
    /// rollout stops.
    #[serde(default, skip_serializing_if = "is_default")]
    pub max_failed: u32,
    /// The automatic reboot policy for the pool's machines.
    #[serde(default, skip_serializing_if = "is_default")]
    pub reboot: enums::Reboot,
    /// The OS updates that Muster installs on the pool's machines during maintenance windows.
    #[serde(default, skip_serializing_if = "is_default")]
    pub os_updates: enums::OsUpdates,
    /// The default options for drains of the pool's nodes.
    #[serde(default, skip_serializing_if = "is_default")]
    pub drain: maintenance::drain::DrainOptions,
    /// The additional checks that must pass after the update or reboot of one of the pool's nodes.
    #[serde(default, skip_serializing_if = "is_default")]
    pub health_gate: maintenance::gates::HealthGate,
    /// `KubeletConfiguration` fields that override the cluster's on the pool's nodes: a JSON object
    /// or null.
    #[serde(default, skip_serializing_if = "is_default")]
    #[schemars(extend("type" = ["object", "null"]))]
    pub kubelet: Value,
    /// The host settings that the pool's machines have in addition to the cluster's.
    #[serde(default, skip_serializing_if = "is_default")]
    pub host: Box<host::HostSettings>,
    /// The CIDRs from which a joining node takes its address of each IP family, in order of preference.
    /// A node's own `address` takes precedence. Without a CIDR, a family uses its default route.
    #[serde(default, skip_serializing_if = "is_default")]
    pub node_subnets: Vec<String>,
}

/// A node that is declared by name in the cluster file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NamedNode {
    /// The Kubernetes node name.
    pub name: NodeName,
    /// The node's IP address. For dual-stack, give one address per IP family, as in
    /// `192.0.2.11,2001:db8::11`. If empty, the machine selects its own address.
    #[serde(default, skip_serializing_if = "is_default")]
    pub address: String,
    /// The `providerID` in the cloud provider's format. If empty, the pool's setting applies.
    #[serde(rename = "providerID", default, skip_serializing_if = "is_default")]
    pub provider_id: String,
    /// The selector that the machine must match. Empty if the hardware is not known in advance.
    #[serde(rename = "match", default, skip_serializing_if = "is_default")]
    pub selector: Selector,
    /// The host settings that the machine has in addition to its pool's.
    #[serde(default, skip_serializing_if = "is_default")]
    pub host: Box<host::HostSettings>,
    /// The disk for the pool's OS image. Replaces the pool's `install.disk`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub disk: Box<install::disk::DiskSelector>,
    /// The labels of the Node, which add to and override those of its pool.
    #[serde(default, skip_serializing_if = "is_default")]
    pub labels: BTreeMap<String, String>,
}

/// User-supplied fields that are merged into the generated kubeadm configuration. Each is a JSON
/// object or null.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct KubeadmFields {
    /// Fields of `InitConfiguration`.
    #[serde(skip_serializing_if = "is_default")]
    #[schemars(extend("type" = ["object", "null"]))]
    pub init: Value,
    /// Fields of `ClusterConfiguration`.
    #[serde(skip_serializing_if = "is_default")]
    #[schemars(extend("type" = ["object", "null"]))]
    pub cluster: Value,
    /// Fields of `JoinConfiguration`.
    #[serde(skip_serializing_if = "is_default")]
    #[schemars(extend("type" = ["object", "null"]))]
    pub join: Value,
    /// Fields of `KubeletConfiguration`, for the whole cluster.
    #[serde(skip_serializing_if = "is_default")]
    #[schemars(extend("type" = ["object", "null"]))]
    pub kubelet: Value,
    /// Fields of `KubeProxyConfiguration`, for the whole cluster.
    #[serde(skip_serializing_if = "is_default")]
    #[schemars(extend("type" = ["object", "null"]))]
    pub proxy: Value,
}

impl KubeadmFields {
    /// Returns whether the cluster uses external etcd.
    #[must_use]
    pub fn has_external_etcd(&self) -> bool {
        !self.cluster["etcd"]["external"].is_null()
    }

    /// Returns the configured value of a kubeadm feature gate, or `None` if the default applies.
    #[must_use]
    pub fn feature_gate(&self, name: &str) -> Option<bool> {
        self.cluster["featureGates"][name].as_bool()
    }

    /// Returns each configuration section with its key in the cluster file.
    #[must_use]
    pub fn trees(&self) -> [(&'static str, &Value); 5] {
        let Self { init, cluster, join, kubelet, proxy } = self;
        [("init", init), ("cluster", cluster), ("join", join), ("kubelet", kubelet), ("proxy", proxy)]
    }
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// The nodes that a cluster file declares, each with its pool.
pub type NamedNodes<'a> = std::collections::BTreeMap<&'a NodeName, (&'a Pool, &'a NamedNode)>;

impl ClusterSpec {
    /// Fills in defaults, so that equivalent specs compare equal.
    pub fn complete(&mut self) {
        self.complete_virtual_ip();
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
        let of_pools = self.pools.iter_mut().map(|pool| &mut pool.kubelet);
        for fields in [init, cluster, join, kubelet, proxy].into_iter().chain(of_pools) {
            if fields.as_object().is_some_and(serde_json::Map::is_empty) {
                *fields = Value::Null;
            }
        }
    }

    /// Returns the effective CSR approval mode.
    #[must_use]
    pub fn csr_approval(&self) -> CsrApproval {
        self.kubernetes.csr_approval.unwrap_or_default()
    }

    /// Returns whether reading `kube-public/cluster-info` requires credentials, which disables
    /// token discovery.
    #[must_use]
    pub fn has_closed_cluster_info(&self) -> bool {
        self.kubernetes.cluster_info == Some(ClusterInfo::Closed)
    }

    /// Returns whether the cluster uses external etcd instead of stacked members.
    #[must_use]
    pub fn has_external_etcd(&self) -> bool {
        self.kubeadm.has_external_etcd()
    }

    /// Returns the effective admission mode of `pool`.
    #[must_use]
    pub fn admission(&self, pool: &Pool) -> Admission {
        pool.admission.or(self.admission).unwrap_or_default()
    }

    /// Returns the pool with the given name.
    #[must_use]
    pub fn pool(&self, name: &str) -> Option<&Pool> {
        self.pools.iter().find(|pool| pool.name == name)
    }

    /// Returns the declared node with the given name, and its pool.
    #[must_use]
    pub fn named_node(&self, name: &NodeName) -> Option<(&Pool, &NamedNode)> {
        self.named_nodes().find(|(_, node)| node.name == *name)
    }

    /// Returns the comma-separated Service subnets, or kubeadm's default (`DefaultServicesSubnet`) if none are set.
    #[must_use]
    pub fn service_subnets(&self) -> &str {
        let own = Some(self.kubernetes.service_subnet.as_str()).filter(|it| !it.is_empty());
        self.kubeadm.cluster["networking"]["serviceSubnet"].as_str().or(own).unwrap_or("10.96.0.0/12")
    }

    /// Indexes the declared nodes, for callers that look up many.
    #[must_use]
    pub fn nodes_by_name(&self) -> NamedNodes<'_> {
        self.named_nodes().map(|(pool, node)| (&node.name, (pool, node))).collect()
    }

    /// Returns all declared nodes, each with its pool.
    pub fn named_nodes(&self) -> impl Iterator<Item = (&Pool, &NamedNode)> {
        self.pools.iter().flat_map(|pool| pool.nodes.iter().map(move |node| (pool, node)))
    }

    /// Returns the host part of the endpoint, without the brackets of an IPv6 address.
    #[must_use]
    pub fn endpoint_host(&self) -> &str {
        configuration::endpoint::host(&self.kubernetes.endpoint)
    }
}

impl Pool {
    /// Returns the default pools: one per role, named after the role.
    #[must_use]
    pub fn one_per_role() -> Vec<Self> {
        Role::ALL.iter().map(|role| Self::new(role.word(), *role)).collect()
    }

    /// Creates a pool with default settings.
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
            nodes: SharedList::default(),
            firmware_keys: false,
            install: install::Install::default(),
            certificates: Certificates::default(),
            discovery: Discovery::default(),
            unsafe_skip_ca_verification: false,
            max_unavailable: Value::Null,
            max_failed: 0,
            reboot: enums::Reboot::default(),
            os_updates: enums::OsUpdates::default(),
            drain: maintenance::drain::DrainOptions::default(),
            health_gate: maintenance::gates::HealthGate::default(),
            kubelet: Value::Null,
            host: Box::default(),
            node_subnets: Vec::new(),
        }
    }
}

impl NamedNode {
    /// Creates a node entry with only a name.
    #[must_use]
    pub fn new(name: NodeName) -> Self {
        Self {
            name,
            address: String::new(),
            provider_id: String::new(),
            selector: Selector::default(),
            host: Box::default(),
            disk: Box::default(),
            labels: BTreeMap::new(),
        }
    }

    /// Returns the configured addresses in order. Yields nothing if the machine chooses its own
    /// address.
    pub fn addresses(&self) -> impl Iterator<Item = IpAddr> + '_ {
        self.address.split(',').filter_map(|address| address.parse().ok())
    }

    /// Returns whether `text` parses to one of the node's addresses.
    #[must_use]
    pub fn has_address(&self, text: &str) -> bool {
        text.parse().is_ok_and(|address: IpAddr| self.addresses().any(|own| own == address))
    }
}
