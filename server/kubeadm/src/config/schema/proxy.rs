//! The top-level fields of `KubeProxyConfiguration` (`kubeproxy.config.k8s.io/v1alpha1`). Nested
//! values are left to kube-proxy to validate.
//!
//! Source: `k8s.io/kube-proxy/config/v1alpha1/types.go` of Kubernetes 1.36. Earlier versions
//! support fewer fields and warn about the rest.

use super::{
    API_VERSION, Field, KIND,
    Shape::{Duration, Flag, Gates, Number, Open, Owned, Text, Texts},
    f,
};

/// The fields of `KubeProxyConfiguration`.
#[rustfmt::skip]
pub(in crate::config) const PROXY_CONFIGURATION: &[Field] = &[
    API_VERSION,
    KIND,
    f("hostnameOverride", Owned("it differs from node to node, and kubeadm sets it")),
    f("bindAddress", Text), f("bindAddressHardFail", Flag), f("clientConnection", Open), f("clusterCIDR", Text),
    f("configSyncPeriod", Duration), f("conntrack", Open), f("detectLocal", Open), f("detectLocalMode", Text),
    f("enableProfiling", Flag), f("featureGates", Gates), f("healthzBindAddress", Text), f("iptables", Open),
    f("ipvs", Open), f("logging", Open), f("metricsBindAddress", Text), f("mode", Text), f("nftables", Open),
    f("nodePortAddresses", Texts), f("oomScoreAdj", Number), f("portRange", Text),
    f("showHiddenMetricsForVersion", Text), f("windowsRunAsService", Flag), f("winkernel", Open),
];
