//! The settings that move a running cluster to another control plane endpoint.
//!
//! The move takes 2 generations. The first adds the new host to the API servers' certificates. The
//! second switches kubeconfigs and ConfigMaps to it. The old host stays in the certificates.

use std::collections::BTreeSet;

use serde_json::Value;

use super::Settings;

/// Returns the host of a `HOST:PORT` endpoint, without the brackets of an IPv6 address.
#[must_use]
pub fn host(endpoint: &str) -> &str {
    endpoint.rsplit_once(':').map_or(endpoint, |(host, _)| host).trim_matches(['[', ']'])
}

/// Returns `apiServer.certSANs` of the `ClusterConfiguration` fields `cluster`, in lower case.
#[must_use]
pub fn extra_sans(cluster: &Value) -> BTreeSet<String> {
    let names = cluster["apiServer"]["certSANs"].as_array().into_iter().flatten();
    names.filter_map(Value::as_str).map(str::to_ascii_lowercase).collect()
}

impl Settings {
    /// Returns these settings for a cluster that has also used the endpoints in `used`. Their hosts
    /// and the current one become extra SANs, so that later control planes get them too.
    #[must_use]
    pub fn with_former_endpoints(mut self, used: &BTreeSet<String>) -> Self {
        self.former_endpoints = used.iter().filter(|it| **it != self.endpoint).cloned().collect();
        if !self.former_endpoints.is_empty() {
            let mut names = extra_sans(&self.cluster);
            names.extend(self.former_endpoints.iter().chain([&self.endpoint]).map(|it| host(it).to_owned()));
            self.cluster["apiServer"]["certSANs"] = names.into_iter().collect();
        }
        self
    }

    /// Returns these settings with their SANs, but with the endpoint and virtual IP of `current`.
    #[must_use]
    pub fn with_endpoint_of(mut self, current: &Self) -> Self {
        self.former_endpoints.remove(&current.endpoint);
        Self { endpoint: current.endpoint.clone(), virtual_ip: current.virtual_ip.clone(), ..self }
    }

    /// Checks whether an API server with these settings has a certificate for `endpoint`.
    #[must_use]
    pub fn certifies(&self, endpoint: &str) -> bool {
        host(&self.endpoint) == host(endpoint) || extra_sans(&self.cluster).contains(host(endpoint))
    }
}
