//! Supplies the control plane endpoint and the Pod subnet to an add-on, as `${MUSTER_ENDPOINT}` and the like.

use muster_model::{ClusterSpec, claim, configuration::endpoint::host};
use zeroize::Zeroizing;

use super::Objects;
use crate::subnets;

const START: &str = "${MUSTER_";
const NAMES: [&str; 6] =
    ["ENDPOINT", "ENDPOINT_HOST", "ENDPOINT_PORT", "POD_SUBNET", "POD_SUBNET_IPV4", "POD_SUBNET_IPV6"];

/// Fails if `text` has an unknown placeholder, which is probably a misspelt one.
pub(super) fn check(text: &str) -> Result<(), String> {
    let mut used = text.split(START).skip(1).map(|rest| rest.split_once('}').map_or(rest, |(name, _)| name));
    let Some(unknown) = used.find(|name| !NAMES.contains(name)) else { return Ok(()) };
    let name = unknown.split(|c: char| !c.is_ascii_uppercase() && c != '_').next().unwrap_or_default();
    let known = NAMES.map(|name| format!("{START}{name}}}")).join(", ");
    Err(format!("{START}{}}} is not a placeholder: use one of {known}", claim::word(name)))
}

impl Objects {
    /// Checks whether the objects have a placeholder for the control plane endpoint.
    #[must_use]
    pub fn uses_endpoint(&self) -> bool {
        self.0.contains(&format!("{START}ENDPOINT"))
    }

    /// Replaces the placeholders with the Pod subnets of `spec`, and with `endpoint` (`HOST:PORT`).
    ///
    /// # Errors
    /// Returns a message if the objects need a Pod subnet that the cluster does not have.
    pub fn resolve(&self, spec: &ClusterSpec, endpoint: &str) -> Result<Self, String> {
        let pods = subnets::pod_subnets(spec);
        let of_families = |ipv4: bool, ipv6: bool| {
            let selected = pods.iter().filter(|subnet| if subnet.addr().is_ipv4() { ipv4 } else { ipv6 });
            selected.map(ToString::to_string).collect::<Vec<_>>().join(",")
        };
        let port = endpoint.rsplit_once(':').map_or("", |(_, port)| port);
        let [endpoint, host, port] = [endpoint, host(endpoint), port].map(str::to_owned);
        let values =
            [endpoint, host, port, of_families(true, true), of_families(true, false), of_families(false, true)];
        let mut text = self.0.clone();
        for (name, value) in NAMES.iter().zip(values) {
            let placeholder = format!("{START}{name}}}");
            if !text.contains(&placeholder) {
                continue;
            } else if value.is_empty() {
                return Err(format!("{placeholder} has no value in this cluster: see spec.kubernetes.podSubnet"));
            }
            // No value needs escaping in JSON.
            text = Zeroizing::new(text.replace(&placeholder, &value));
        }
        Ok(Self(text))
    }
}
