//! The schema of kubeadm's configuration types: the fields of each API version, their types, and
//! which of them Muster manages.
//!
//! Source: `apis/kubeadm/{v1beta2,v1beta3,v1beta4}/types.go` and `apis/bootstraptoken/v1/types.go`
//! of kubeadm 1.36 (`v1beta2` from 1.26, the last release that had it), and the field lists in the
//! `doc.go` of `v1beta4` for later additions.

mod kubelet;
mod proxy;
mod text;

pub(super) use kubelet::KUBELET;
pub(super) use proxy::PROXY_CONFIGURATION;
pub(super) use text::is_certificate_name;

use crate::version::ConfigApi::{self, V1Beta2, V1Beta3, V1Beta4};

/// The schema of one configuration field.
#[derive(Debug, Clone, Copy)]
pub(super) struct Field {
    pub(super) name: &'static str,
    pub(super) shape: Shape,
    /// The first API version that has the field.
    pub(super) from: ConfigApi,
    /// The last API version that has the field.
    pub(super) until: ConfigApi,
    /// The first Kubernetes minor version that supports the field. 0 if the field has always been
    /// part of its kubeadm API version.
    pub(super) since_minor: u32,
}

/// The type of a field's value.
#[derive(Debug, Clone, Copy)]
pub(super) enum Shape {
    /// A string.
    Text,
    /// A string with a required format. Contains the function that validates the string, and a
    /// description of the format.
    Checked(fn(&str) -> bool, &'static str),
    /// A list of certificate SANs. The cluster file's entries are added to those that Muster
    /// generates.
    Names,
    /// `true` or `false`.
    Flag,
    /// A TCP port.
    Port,
    /// A number.
    Number,
    /// A map of strings.
    TextMap,
    /// A Go duration string such as `1h30m0s`.
    Duration,
    /// A list of strings. A list in the cluster file replaces the one that Muster generates.
    Texts,
    /// A list of strings. The cluster file's entries are added to those that Muster generates.
    Union,
    /// A map of feature gate names to booleans.
    Gates,
    /// A component's command-line flags: a list of `{name, value}`, or a map before `v1beta4`.
    /// Contains the flags that users may not set, as `(name, reason)` pairs.
    Args(&'static [(&'static str, &'static str)]),
    /// An object.
    Tree(&'static [Field]),
    /// A list of objects with the given fields. A list in the cluster file replaces the one that
    /// Muster generates.
    Trees(&'static [Field]),
    /// A value of any type. Muster leaves its validation to the Kubernetes component that uses it.
    Open,
    /// A field that Muster sets and that users may not set. Contains the reason to show to the
    /// user.
    Owned(&'static str),
}

impl Field {
    const fn from(self, from: ConfigApi) -> Self {
        Self { from, ..self }
    }

    const fn until(self, until: ConfigApi) -> Self {
        Self { until, ..self }
    }

    const fn since_minor(self, since_minor: u32) -> Self {
        Self { since_minor, ..self }
    }
}

const fn f(name: &'static str, shape: Shape) -> Field {
    Field { name, shape, from: V1Beta2, until: V1Beta4, since_minor: 0 }
}

use Shape::{Args, Checked, Duration, Flag, Gates, Names, Open, Owned, Port, Text, Texts, Tree, Trees, Union};

const IMAGE_REPOSITORY: Field = f(
    "imageRepository",
    Checked(text::is_repository, "a registry and a path, such as registry.example.com/k8s, without https://"),
);

const API_VERSION: Field = f("apiVersion", Owned("it is derived from the cluster's Kubernetes version"));
const KIND: Field = f("kind", Owned("it is derived from the section of the cluster file"));
/// The `dryRun` field, which a cluster file may not set. A dry run exits with status 0, so Muster
/// would mistake it for a successful join.
const DRY_RUN: Field =
    f("dryRun", Owned("Muster would mistake a dry run for a real one (use a simulation)")).from(V1Beta4);

/// The fields of `InitConfiguration`.
pub(super) const INIT: &[Field] = &[
    API_VERSION,
    KIND,
    DRY_RUN,
    f("bootstrapTokens", Owned("Muster creates the tokens (see `muster token`)")),
    f("nodeRegistration", Tree(NODE_REGISTRATION)),
    f("localAPIEndpoint", Tree(LOCAL_API)),
    f("certificateKey", Owned("Muster generates the certificate key")),
    // v1beta2 lacks this field, so it is passed as `--skip-phases` there.
    f("skipPhases", Union),
    f("patches", Tree(PATCHES)).from(V1Beta3),
    f("timeouts", Tree(TIMEOUTS)).from(V1Beta4),
];

/// The fields of `JoinConfiguration`.
pub(super) const JOIN: &[Field] = &[
    API_VERSION,
    KIND,
    DRY_RUN,
    f("nodeRegistration", Tree(NODE_REGISTRATION)),
    f("caCertPath", Owned("it is derived from the cluster's certificates directory")),
    f("discovery", Tree(DISCOVERY)),
    f("controlPlane", Owned("it is set for the nodes of control-plane pools")),
    f("skipPhases", Union),
    f("patches", Tree(PATCHES)).from(V1Beta3),
    f("timeouts", Tree(TIMEOUTS)).from(V1Beta4),
];

/// The fields of `localAPIEndpoint`. The port applies to all control-plane nodes, including those
/// that join later.
const LOCAL_API: &[Field] = &[
    f("advertiseAddress", Owned("it differs from node to node: set it per node (spec.pools[].nodes[].address)")),
    f("bindPort", Port),
];

const DISCOVERY: &[Field] = &[
    f("bootstrapToken", Owned("Muster creates the tokens (discovery is set on the pool)")),
    f("file", Owned("Muster writes the discovery file (discovery is set on the pool)")),
    f("tlsBootstrapToken", Owned("Muster creates the tokens (discovery is set on the pool)")),
    f("timeout", Duration).until(V1Beta3),
];

const NODE_REGISTRATION: &[Field] = &[
    f("name", Owned("it is the node's name in Muster")),
    f("criSocket", Text),
    f("taints", Trees(TAINT)),
    f("kubeletExtraArgs", Args(KUBELET_ARGS_OWNED)),
    f("ignorePreflightErrors", Union),
    f("imagePullPolicy", Checked(text::is_pull_policy, "Always, IfNotPresent or Never")).from(V1Beta3),
    f("imagePullSerial", Flag).from(V1Beta4),
];

const KUBELET_ARGS_OWNED: &[(&str, &str)] = &[
    ("hostname-override", "it is the node's name in Muster"),
    (
        "provider-id",
        "it differs from node to node: set it per node, or to none for the pool (providerID in spec.pools)",
    ),
    ("node-ip", "it differs from node to node: set it per node (spec.pools[].nodes[].address)"),
    ("kubeconfig", "kubeadm and Muster rely on its default path"),
    ("bootstrap-kubeconfig", "kubeadm and Muster rely on its default path"),
];

const TAINT: &[Field] = &[f("key", Text), f("value", Text), f("effect", Text), f("timeAdded", Text)];

const PATCHES: &[Field] = &[f("directory", PATH)];

const PATH: Shape = Checked(text::is_absolute, "an absolute path");

const TIMEOUTS: &[Field] = &[
    f("controlPlaneComponentHealthCheck", Duration),
    f("kubeletHealthCheck", Duration),
    f("kubernetesAPICall", Duration),
    f("etcdAPICall", Duration),
    f("tlsBootstrap", Duration),
    f("discovery", Duration),
    f("upgradeManifests", Duration),
];

/// The fields of `ClusterConfiguration`.
pub(super) const CLUSTER: &[Field] = &[
    API_VERSION,
    KIND,
    f("etcd", Tree(ETCD)),
    f("networking", Tree(NETWORKING)),
    f("kubernetesVersion", Owned("it is the cluster's `kubernetes.version`")),
    f("controlPlaneEndpoint", Owned("it is the cluster's `kubernetes.endpoint`")),
    f("apiServer", Tree(API_SERVER)),
    f("controllerManager", Tree(COMPONENT)),
    f("scheduler", Tree(COMPONENT)),
    f("dns", Tree(DNS)),
    f("proxy", Tree(PROXY)).from(V1Beta4),
    f("certificatesDir", Owned("Muster writes the certificates there")),
    IMAGE_REPOSITORY,
    f("useHyperKubeImage", Flag).until(V1Beta2),
    f("featureGates", Gates),
    f("clusterName", Owned("it is the cluster's name in Muster")),
    f("encryptionAlgorithm", Owned("it is the cluster's `keyAlgorithm`")),
    f("certificateValidityPeriod", Duration).from(V1Beta4),
    f("caCertificateValidityPeriod", Duration).from(V1Beta4),
];

const NETWORKING: &[Field] = &[f("serviceSubnet", Text), f("podSubnet", Text), f("dnsDomain", Text)];

const COMPONENT: &[Field] =
    &[f("extraArgs", Args(&[])), f("extraVolumes", Trees(VOLUME)), f("extraEnvs", Trees(ENVIRONMENT)).from(V1Beta4)];

const API_SERVER: &[Field] = &[
    f("extraArgs", Args(&[])),
    f("extraVolumes", Trees(VOLUME)),
    f("extraEnvs", Trees(ENVIRONMENT)).from(V1Beta4),
    f("certSANs", Names),
    f("timeoutForControlPlane", Duration).until(V1Beta3),
];

const VOLUME: &[Field] =
    &[f("name", Text), f("hostPath", Text), f("mountPath", Text), f("readOnly", Flag), f("pathType", Text)];

const ENVIRONMENT: &[Field] = &[f("name", Text), f("value", Text), f("valueFrom", Open)];

const DNS: &[Field] =
    &[f("type", Text).until(V1Beta2), IMAGE_REPOSITORY, f("imageTag", Text), f("disabled", Flag).from(V1Beta4)];

const PROXY: &[Field] = &[f("disabled", Flag)];

const ETCD: &[Field] = &[f("local", Tree(ETCD_LOCAL)), f("external", Tree(ETCD_EXTERNAL))];

const ETCD_LOCAL: &[Field] = &[
    IMAGE_REPOSITORY,
    f("imageTag", Text),
    f("dataDir", Text),
    f("extraArgs", Args(&[])),
    f("extraEnvs", Trees(ENVIRONMENT)).from(V1Beta4),
    f("serverCertSANs", Names),
    f("peerCertSANs", Names),
];

const ETCD_EXTERNAL: &[Field] = &[
    f("endpoints", Texts),
    f("httpEndpoints", Texts).from(V1Beta4).since_minor(35),
    f("caFile", PATH),
    f("certFile", PATH),
    f("keyFile", PATH),
];

/// Looks up a field by name, regardless of API version.
pub(super) fn find(fields: &'static [Field], name: &str) -> Option<&'static Field> {
    fields.iter().find(|field| field.name == name)
}
