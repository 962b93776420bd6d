//! The `ClusterConfiguration` of a kubeadm cluster, as stored in the `kubeadm-config` ConfigMap.

use serde::Deserialize;

use super::endpoint::{DEFAULT_PORT, Endpoint};

/// The namespace of the `kubeadm-config` ConfigMap.
pub const NAMESPACE: &str = "kube-system";
/// Name of the ConfigMap.
pub const CONFIG_MAP: &str = "kubeadm-config";
/// The ConfigMap data key that holds the configuration.
pub const KEY: &str = "ClusterConfiguration";

/// The `ClusterConfiguration` fields that joins depend on. Field names follow kubeadm, and absent
/// fields are empty.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ClusterConfiguration {
    /// The Kubernetes version, such as `v1.36.2`.
    pub kubernetes_version: String,
    /// The control-plane endpoint, such as `k8s.example.org:6443`. If it is empty, kubeadm refuses
    /// to add control-plane nodes.
    pub control_plane_endpoint: String,
    /// The cluster's subnets and DNS domain.
    pub networking: Networking,
    /// The complete document, including the fields above.
    #[serde(skip)]
    pub whole: serde_json::Value,
}

/// The `networking` section of a `ClusterConfiguration`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Networking {
    /// The Pod subnet in CIDR notation.
    pub pod_subnet: String,
    /// The Service subnet in CIDR notation.
    pub service_subnet: String,
    /// The cluster's DNS domain.
    pub dns_domain: String,
}

/// The error returned when a `ClusterConfiguration` cannot be parsed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "the cluster's ClusterConfiguration is invalid: fix it with `kubectl -n kube-system edit configmap kubeadm-config`"
)]
pub struct ParseConfigurationError;

impl ClusterConfiguration {
    /// Parses a `ClusterConfiguration` of any kubeadm API version. The fields read here have the
    /// same names in all versions.
    ///
    /// # Errors
    /// Returns [`ParseConfigurationError`] if the input is not valid YAML, is too large, or has a
    /// field of the wrong type.
    pub fn parse(yaml: &str) -> Result<Self, ParseConfigurationError> {
        let whole = crate::live_document::parse("ClusterConfiguration", yaml).map_err(|_| ParseConfigurationError)?;
        let options = serde_saphyr::options! { with_snippet: false };
        let read = serde_saphyr::from_str_with_options(yaml, options).map_err(|_| ParseConfigurationError)?;
        Ok(Self { whole: whole.into_value(), ..read })
    }

    /// Returns the control-plane endpoint, adding the default port if it was omitted, or `None` if
    /// no endpoint is set.
    #[must_use]
    pub fn endpoint(&self) -> Option<String> {
        let text = self.control_plane_endpoint.trim();
        if text.is_empty() {
            return None;
        }
        let with_port = format!("{text}:{DEFAULT_PORT}");
        let parsed = text.parse::<Endpoint>().or_else(|_| with_port.parse());
        Some(parsed.map_or_else(|_| text.to_owned(), |endpoint| endpoint.to_string()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const YAML: &str = "apiServer: {}\napiVersion: kubeadm.k8s.io/v1beta4\ncontrolPlaneEndpoint: 192.0.2.11:6443\n\
        etcd:\n  local:\n    dataDir: /var/lib/etcd\nkind: ClusterConfiguration\nkubernetesVersion: v1.36.2\n\
        networking:\n  dnsDomain: cluster.local\n  podSubnet: 198.19.0.0/16\n  serviceSubnet: 198.18.0.0/20\nproxy: {}\n";

    #[test]
    fn stored_cluster_configuration_is_parsed() {
        let read = ClusterConfiguration::parse(YAML).unwrap();
        assert_eq!(
            (read.kubernetes_version.as_str(), read.endpoint().as_deref()),
            ("v1.36.2", Some("192.0.2.11:6443"))
        );
        assert_eq!(read.networking.pod_subnet, "198.19.0.0/16");
        let bare = ClusterConfiguration::parse("kubernetesVersion: v1.31.0\n").unwrap();
        assert_eq!((bare.endpoint(), bare.networking.dns_domain.as_str()), (None, ""));
        assert!(ClusterConfiguration::parse("kubernetesVersion: [").is_err());
    }

    #[test]
    fn endpoint_without_port_gets_default_port() {
        let with = |text: &str| {
            let endpoint = text.to_owned();
            ClusterConfiguration { control_plane_endpoint: endpoint, ..ClusterConfiguration::default() }.endpoint()
        };
        assert_eq!(with("k8s.example.org").unwrap(), "k8s.example.org:6443");
        assert_eq!(with("[2001:db8::1]").unwrap(), "[2001:db8::1]:6443");
        assert_eq!(with("2001:db8::1").unwrap(), "2001:db8::1", "an unparsable endpoint is returned unchanged");
        assert_eq!(with(" "), None);
    }
}
