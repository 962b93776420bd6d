//! Input types for rendering kubeadm configuration files.

use std::net::IpAddr;
use std::time::Duration;

use muster_trust::Pin;

use crate::certificate_key::CertificateKey;
use crate::endpoint::Endpoint;
use crate::group::BootstrapGroup;
use crate::token::BootstrapToken;
use crate::token_secret::Usages;
use crate::version::KubernetesVersion;
use muster_model::{KeyAlgorithm, KubeadmFields};

/// kubeadm's default certificates directory.
pub const DEFAULT_CERTIFICATES_DIR: &str = "/etc/kubernetes/pki";

/// The maximum number of bootstrap tokens in one init configuration. kubeadm's rate-limited client
/// takes about 0.4 s per token.
pub const MAX_INIT_TOKENS: usize = 8;

/// Inputs for `kubeadm init` on a cluster's first control-plane node.
#[derive(Debug, Clone)]
pub struct InitInputs {
    /// The cluster's Kubernetes version, which determines the configuration API version.
    pub version: KubernetesVersion,
    /// The cluster's name.
    pub cluster_name: String,
    /// The control-plane endpoint that all nodes use. It is required for adding control-plane nodes
    /// later.
    pub endpoint: Endpoint,
    /// The cluster's networks.
    pub networking: Networking,
    /// The algorithm of the keys that kubeadm generates. kubeadm APIs before `v1beta4` lack this
    /// setting and generate RSA keys for leaf certificates.
    pub key_algorithm: KeyAlgorithm,
    /// The absolute path of the certificates directory.
    pub certificates_dir: String,
    /// The node's registration settings.
    pub node: NodeInputs,
    /// The address and port of this node's API server.
    pub local_api: LocalApi,
    /// The bootstrap tokens to create, at most `MAX_INIT_TOKENS`. If the list is empty, kubeadm
    /// generates one in its default group, valid for 24 h.
    pub tokens: Vec<InitToken>,
    /// The key for `--upload-certs` to use, if any.
    pub certificate_key: Option<CertificateKey>,
    /// The `kubeadm init` phases to skip, in addition to those listed in the cluster file.
    pub skip_phases: Vec<String>,
    /// The kubeadm fields of the cluster file.
    pub extra: KubeadmFields,
}

/// Inputs for `kubeadm join`.
#[derive(Debug, Clone)]
pub struct JoinInputs {
    /// The cluster's Kubernetes version, which determines the configuration API version.
    pub version: KubernetesVersion,
    /// The node's registration settings.
    pub node: NodeInputs,
    /// The cluster discovery method.
    pub discovery: Discovery,
    /// The token for TLS bootstrapping. Not needed if the discovery token or discovery file
    /// provides the credentials.
    pub tls_bootstrap_token: Option<BootstrapToken>,
    /// The control-plane settings, or `None` for a worker.
    pub control_plane: Option<JoinControlPlane>,
    /// The absolute path of the certificates directory. The CA certificate is written to `ca.crt`
    /// in it.
    pub certificates_dir: String,
    /// The timeout for cluster discovery. If `None`, kubeadm uses 5 min.
    pub discovery_timeout: Option<Duration>,
    /// The kubeadm fields of the cluster file.
    pub extra: KubeadmFields,
}

/// Additional join inputs for a control-plane node.
#[derive(Debug, Clone)]
pub struct JoinControlPlane {
    /// The address and port of this node's API server.
    pub local_api: LocalApi,
    /// The key that decrypts `kubeadm-certs`, or `None` if the cluster's CA certificates and keys
    /// are already on the node.
    pub certificate_key: Option<CertificateKey>,
}

/// The method by which a joining node discovers its cluster.
#[derive(Debug, Clone)]
pub enum Discovery {
    /// Discovery from a kubeconfig, given as an absolute path on the node or as an `https://` URL
    /// verified against the host's trusted CAs.
    File {
        /// The absolute path or `https://` URL of the discovery kubeconfig.
        path: String,
    },
    /// Discovery from the `cluster-info` ConfigMap, signed with a bootstrap token.
    Token {
        /// A token with the `signing` usage. It also serves as the TLS bootstrap token if none is
        /// given.
        token: BootstrapToken,
        /// The API server endpoint.
        endpoint: Endpoint,
        /// The accepted CA public key pins. One match is sufficient.
        pins: Vec<Pin>,
        /// Whether to skip CA verification. Used only if there are no pins.
        unsafe_skip: bool,
    },
}

/// Registration settings of the node that is being initialised or joined.
#[derive(Debug, Clone)]
pub struct NodeInputs {
    /// The Node's name, a DNS-1123 subdomain.
    pub name: String,
    /// The container runtime's socket. If `None`, kubeadm detects it.
    pub cri_socket: Option<String>,
    /// The Node's initial taints.
    pub taints: Taints,
    /// Kubelet flags for this node, such as `provider-id` and `node-labels`, without leading
    /// dashes.
    pub kubelet_args: Vec<(String, String)>,
}

/// The taints that a Node registers with.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Taints {
    /// kubeadm's default: the control-plane taint on control-plane nodes, and none on workers.
    Default,
    /// An explicit list. An empty list means no taints, even on control-plane nodes.
    Exactly(Vec<Taint>),
}

/// A Kubernetes node taint.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Taint {
    /// The taint key.
    pub key: String,
    /// The taint value, if any.
    pub value: Option<String>,
    /// The taint effect: `NoSchedule`, `PreferNoSchedule` or `NoExecute`.
    pub effect: String,
}

/// The address and port of a control-plane node's own API server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LocalApi {
    /// The advertised address. If `None`, kubeadm uses the address of the default route's
    /// interface.
    pub advertise_address: Option<IpAddr>,
    /// The port that the API server binds to.
    pub bind_port: u16,
}

/// The cluster's network settings. kubeadm's defaults apply to fields that are `None`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Networking {
    /// The Pod subnet: one CIDR, or two separated by a comma.
    pub pod_subnet: Option<String>,
    /// The Service subnet: one CIDR, or two separated by a comma.
    pub service_subnet: Option<String>,
    /// The DNS domain of Services.
    pub dns_domain: Option<String>,
}

/// A bootstrap token that `kubeadm init` creates.
#[derive(Debug, Clone)]
pub struct InitToken {
    /// The token.
    pub token: BootstrapToken,
    /// The token's lifetime from its creation. `Duration::ZERO` means that it never expires.
    pub ttl: Duration,
    /// The bootstrap token's usages. They must include `authentication`, because kubeadm gives
    /// every token a group, and groups require that usage.
    pub usages: Usages,
    /// The groups that the token authenticates as. At least one is required, because kubeadm
    /// otherwise adds its default group.
    pub groups: Vec<BootstrapGroup>,
    /// A human-readable description.
    pub description: Option<String>,
}
