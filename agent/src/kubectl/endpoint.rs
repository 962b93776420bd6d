//! Whether a cluster itself names an endpoint as its own, in the two places where kubeadm looks for
//! it.

use serde_json::Value;

use super::Kubectl;
use crate::kubeadm::Cause;
use crate::report::{Ended, Failure, Seen};

/// kubeadm's port, which `controlPlaneEndpoint` may leave out.
const DEFAULT_PORT: u16 = 6443;

/// Where a cluster says it: a ConfigMap's name and namespace, and what of it to print.
const PLACES: [(&str, &str, &str); 2] = [
    ("cluster-info", "kube-public", "jsonpath={.data.kubeconfig}"),
    ("kubeadm-config", "kube-system", "jsonpath={.data.ClusterConfiguration}"),
];

impl Kubectl<'_> {
    /// Succeeds if both places name it.
    pub async fn confirm_endpoint(&self, endpoint: &str) -> Ended {
        for (name, namespace, what) in PLACES {
            let said = match self.stdout(&["get", "configmap", name, "-n", namespace, "-o", what]).await {
                Ok(lines) => said(&lines.join("\n")),
                Err(ended) => return ended,
            };
            if said.as_deref() != Some(endpoint) {
                let said = said.map_or_else(|| "no endpoint that can be read".to_owned(), |said| format!("{said:?}"));
                let message = format!("ConfigMap {name} in {namespace} names {said}, not {endpoint:?}");
                return Ended::Failed(Failure::untouched(Cause::InvalidConfiguration, message));
            }
        }
        Ended::Succeeded(Seen::default())
    }
}

/// The endpoint in a kubeconfig or a `ClusterConfiguration`, with its port.
fn said(yaml: &str) -> Option<String> {
    let options = serde_saphyr::options! { with_snippet: false };
    let document: Value = serde_saphyr::from_str_with_options(yaml, options).ok()?;
    let text = match document["clusters"][0]["cluster"]["server"].as_str() {
        Some(server) => server.trim_end_matches('/').strip_prefix("https://")?,
        None => document["controlPlaneEndpoint"].as_str()?,
    };
    let has_port = text.rsplit_once(':').is_some_and(|(_, port)| !port.ends_with(']'));
    Some(if has_port { text.to_owned() } else { format!("{text}:{DEFAULT_PORT}") })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_places_are_read_and_a_port_that_is_left_out_is_kubeadms() {
        let info = "apiVersion: v1\nclusters:\n- cluster:\n    server: https://[2001:db8::1]:7443\n  name: \"\"\nkind: Config\n";
        assert_eq!(said(info).unwrap(), "[2001:db8::1]:7443");
        for (text, endpoint) in [("k8s.prod", "k8s.prod:6443"), ("[2001:db8::1]", "[2001:db8::1]:6443"), ("a:1", "a:1")]
        {
            assert_eq!(said(&format!("controlPlaneEndpoint: \"{text}\"\n")).unwrap(), endpoint);
        }
        assert_eq!(said("networking: {}\n"), None);
    }
}
