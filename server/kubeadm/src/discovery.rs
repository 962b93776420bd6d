//! Renders the kubeconfigs that `kubeadm join` uses for discovery: the discovery file, and the
//! kubeconfig in the `cluster-info` ConfigMap.
//!
//! They are formatted by hand, not with a YAML serializer, because the `cluster-info` signature
//! depends on the exact bytes. None of the values needs escaping.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use muster_secrets::seal::SecretText;
use muster_trust::kubeconfig::Kubeconfig;

use super::endpoint::Endpoint;
use super::token::BootstrapToken;

/// The name of the public ConfigMap that holds the cluster's endpoint and CA.
pub const CLUSTER_INFO: &str = "cluster-info";
/// The namespace of the `cluster-info` ConfigMap.
pub const CLUSTER_INFO_NAMESPACE: &str = "kube-public";
/// The name of kubeadm's RoleBinding that makes `cluster-info` publicly readable (kubeadm
/// cmd/phases/bootstraptoken/clusterinfo).
pub const CLUSTER_INFO_BINDING: &str = muster_model::drift::OPENS_CLUSTER_INFO;
/// The `cluster-info` data key that holds the signed kubeconfig.
pub const CLUSTER_INFO_KEY: &str = "kubeconfig";

/// The endpoint and CA that a joining node needs to discover its cluster.
#[derive(Debug, Clone, Copy)]
pub struct Discovery<'a> {
    /// The cluster's CA certificates in PEM, to embed in the discovery kubeconfig.
    pub ca_pem: &'a str,
    /// The API server endpoint.
    pub endpoint: &'a Endpoint,
}

impl Discovery<'_> {
    /// Renders a kubeconfig for `kubeadm join --discovery-file` that authenticates with `token`.
    /// The join then needs neither anonymous API access nor a separate `tlsBootstrapToken`.
    pub fn file_with_token(&self, token: &BootstrapToken) -> SecretText {
        SecretText::from(format!(
            "apiVersion: v1\nkind: Config\n{}  name: cluster\n\
             contexts:\n- context:\n    cluster: cluster\n    user: token-bootstrap-client\n  name: bootstrap\n\
             current-context: bootstrap\n\
             users:\n- name: token-bootstrap-client\n  user:\n    token: \"{}\"\n",
            self.clusters(),
            token.expose().expose(),
        ))
    }

    /// Renders the kubeconfig of the `cluster-info` ConfigMap, byte for byte as kubeadm 1.36 writes
    /// it.
    ///
    /// The result is also a valid discovery file without credentials. It has no context, because
    /// kubeadm rejects a context without a user. A join that uses this file needs a
    /// `tlsBootstrapToken`, and the API server must allow anonymous requests (a 403 response is
    /// fine, a 401 is not).
    pub fn cluster_info(&self) -> String {
        format!(
            "apiVersion: v1\n{}  name: \"\"\ncontexts: null\ncurrent-context: \"\"\nkind: Config\nusers: null\n",
            self.clusters()
        )
    }

    fn clusters(&self) -> String {
        format!(
            "clusters:\n- cluster:\n    certificate-authority-data: {}\n    server: {}\n",
            STANDARD.encode(self.ca_pem),
            self.endpoint.url(),
        )
    }
}

/// Returns the URL of the first cluster in a kubeconfig, as it is written.
fn server_of(kubeconfig: &str) -> Option<String> {
    Kubeconfig::parse(kubeconfig.as_bytes()).ok()?.first_cluster()?.server.clone()
}

/// Returns the `HOST:PORT` endpoint in the kubeconfig of `cluster-info` or kube-proxy, or `None` if
/// there is no valid one.
#[must_use]
pub fn endpoint_of(kubeconfig: &str) -> Option<String> {
    let endpoint: Endpoint = server_of(kubeconfig)?.strip_prefix("https://")?.trim_end_matches('/').parse().ok()?;
    Some(endpoint.to_string())
}

/// Returns the kubeconfig of `cluster-info` or kube-proxy with `endpoint` (`HOST:PORT`) as its
/// server, and otherwise unchanged. Returns `None` if the server cannot be replaced.
#[must_use]
pub fn with_endpoint(kubeconfig: &str, endpoint: &str) -> Option<String> {
    let changed = kubeconfig.replace(&server_of(kubeconfig)?, &format!("https://{endpoint}"));
    (endpoint_of(&changed)? == endpoint).then_some(changed)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing;
    use serde_json::{Value, json};

    #[test]
    fn replacing_the_endpoint_of_cluster_info_changes_nothing_else() {
        let map = testing::json("cluster-rsa/cm-cluster-info.json");
        let old = map["data"]["kubeconfig"].as_str().unwrap();
        let new = with_endpoint(old, "[2001:db8::10]:8443").unwrap();
        assert_eq!(endpoint_of(&new).unwrap(), "[2001:db8::10]:8443");
        assert_eq!(with_endpoint(&new, &endpoint_of(old).unwrap()).unwrap(), old);
        assert_eq!(with_endpoint("clusters: []", "k8s.prod:6443"), None);
    }

    fn with_discovery<T>(see: impl Fn(Discovery<'_>) -> T) -> T {
        let ca_pem = testing::text("cluster-rsa/pki/ca.crt");
        let endpoint = "127.0.0.1:26443".parse().unwrap();
        see(Discovery { ca_pem: &ca_pem, endpoint: &endpoint })
    }

    #[test]
    fn endpoint_round_trips_through_cluster_info() {
        let named =
            with_discovery(|discovery| (discovery.endpoint.to_string(), endpoint_of(&discovery.cluster_info())));
        assert_eq!(named.1, Some(named.0));
        assert_eq!(endpoint_of("clusters: []"), None);
    }

    #[test]
    fn cluster_info_matches_kubeadm_byte_for_byte() {
        let expected = &testing::json("cluster-rsa/cm-cluster-info.json")["data"]["kubeconfig"];
        assert_eq!(with_discovery(|d| d.cluster_info()), expected.as_str().unwrap());
    }

    #[test]
    fn discovery_kubeconfig_authenticates_with_the_bootstrap_token() {
        let token = BootstrapToken::parse("123456.0123456789012345").unwrap();
        let file = with_discovery(|d| d.file_with_token(&token));
        let tree: Value = serde_saphyr::from_str(file.expose()).unwrap();
        let ca = STANDARD.encode(testing::bytes("cluster-rsa/pki/ca.crt"));
        assert_eq!(tree["clusters"][0]["cluster"]["certificate-authority-data"], json!(ca));
        assert_eq!(tree["clusters"][0]["cluster"]["server"], "https://127.0.0.1:26443");
        assert_eq!(tree["current-context"], tree["contexts"][0]["name"]);
        assert_eq!(tree["contexts"][0]["context"]["cluster"], tree["clusters"][0]["name"]);
        assert_eq!(tree["contexts"][0]["context"]["user"], tree["users"][0]["name"]);
        // Without quotes, this token would be parsed as a number.
        assert_eq!(tree["users"][0]["user"]["token"], "123456.0123456789012345");
    }
}
