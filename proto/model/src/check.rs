//! Semantic validation of a parsed cluster spec.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::{
    Admission, ClusterSpec, Discovery, Pool, Role,
    document::INTEGER_MAX,
    names::{check_addresses, check_label, check_subdomain, check_subnets, is_label_key, is_label_value},
    naming::NamePattern,
};

/// The maximum number of a cluster's labels, which lists show in one cell.
const LABELS_MAX: usize = 64;

/// A validation error for one field of a spec.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{field}: {problem}")]
pub struct Fault {
    /// The field's path in the cluster file, with zero-based indexes:
    /// `spec.pools[0].nodes[2].address`.
    pub field: String,
    /// A description of the error, without a trailing period.
    pub problem: String,
}

/// Validation errors, in the order in which they were found.
#[derive(Debug, Default)]
pub struct Faults(pub Vec<Fault>);

impl Faults {
    /// Records an error for `field`.
    pub fn add(&mut self, field: &str, problem: impl Into<String>) {
        self.0.push(Fault { field: field.to_owned(), problem: problem.into() });
    }

    /// Records an error for `field` if `outcome` is `Err`.
    pub fn check(&mut self, field: &str, outcome: Result<(), String>) {
        if let Err(problem) = outcome {
            self.add(field, problem);
        }
    }

    pub(crate) fn check_unique<'a>(&mut self, field: &str, name: &'a str, seen: &mut BTreeSet<&'a str>, what: &str) {
        if !seen.insert(name) {
            self.add(field, format!("duplicate {what} {name:?}"));
        }
    }
}

/// Rejects integers that a `google.protobuf.Struct`, whose numbers are doubles, would round.
pub(crate) fn check_integers(value: &Value) -> Result<(), String> {
    match value {
        Value::Array(items) => items.iter().try_for_each(check_integers),
        Value::Object(fields) => fields.values().try_for_each(check_integers),
        Value::Number(number) if number.as_i128().is_some_and(|it| it.unsigned_abs() > INTEGER_MAX.into()) => {
            Err(format!("{number} is too large for the API: use at most {INTEGER_MAX}"))
        }
        _ => Ok(()),
    }
}

impl ClusterSpec {
    /// Returns the spec's validation errors, in cluster file order. Does not validate the
    /// Kubernetes version, the control plane endpoint, or anything that depends on the version.
    #[must_use]
    pub fn faults(&self) -> Vec<Fault> {
        if let Err(fault) = self.check_size() {
            return vec![fault];
        }
        let mut faults = Faults::default();
        let kubernetes = &self.kubernetes;
        faults.check("metadata.name", check_label(&self.name));
        self.check_labels(&mut faults);
        for (field, subnet) in [("podSubnet", &kubernetes.pod_subnet), ("serviceSubnet", &kubernetes.service_subnet)] {
            if !subnet.is_empty() {
                faults.check(&format!("spec.kubernetes.{field}"), check_subnets(subnet));
            }
        }
        if !kubernetes.dns_domain.is_empty() {
            faults.check("spec.kubernetes.dnsDomain", check_subdomain(&kubernetes.dns_domain));
        }
        if let Some(repository) = &kubernetes.package_repository {
            faults.check("spec.kubernetes.packageRepository", repository.check());
        }
        self.check_virtual_ip(&mut faults);
        for (name, fields) in self.kubeadm.trees() {
            faults.check(&format!("spec.kubeadm.{name}"), check_integers(fields));
        }
        let (mut pools, mut nodes, mut addresses) = (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
        for (at, pool) in self.pools.iter().enumerate() {
            let field = format!("spec.pools[{at}]");
            faults.check(&format!("{field}.name"), check_label(&pool.name));
            faults.check_unique(&format!("{field}.name"), &pool.name, &mut pools, "pool");
            self.check_trust(pool, &field, &mut faults);
            pool.install.check(&format!("{field}.install"), &mut faults);
            faults.check(&format!("{field}.kubelet"), check_integers(&pool.kubelet));
            if !matches!(pool.kubelet, Value::Null | Value::Object(_)) {
                faults.add(&format!("{field}.kubelet"), "must be an object");
            }
            pool.selector.check(&format!("{field}.match"), &mut faults);
            if !pool.names.is_empty() {
                faults.check(&format!("{field}.names"), NamePattern::parse(&pool.names).map(drop));
            }
            for (at, node) in pool.nodes.iter().enumerate() {
                let field = format!("{field}.nodes[{at}]");
                faults.check_unique(&format!("{field}.name"), node.name.as_str(), &mut nodes, "node");
                if !node.address.is_empty() {
                    faults.check(&format!("{field}.address"), check_addresses(&node.address));
                    if let Some(address) = node.addresses().find(|address| !addresses.insert(*address)) {
                        faults.add(&format!("{field}.address"), format!("{address} is already used by another node"));
                    }
                }
                if node.provider_id.contains(|c: char| c.is_whitespace() || c.is_control()) {
                    faults.add(
                        &format!("{field}.providerID"),
                        "must not contain whitespace; use the cloud provider's format",
                    );
                }
                node.selector.check(&format!("{field}.match"), &mut faults);
                pool.install.check_disk(&node.disk, &field, &mut faults);
            }
        }
        self.check_maintenance(&mut faults);
        self.check_files(&mut faults);
        self.check_hosts(&mut faults);
        crate::addon::check(self.addons.as_deref().unwrap_or_default(), &mut faults);
        for (name, _) in
            self.kubeadm.trees().into_iter().filter(|(_, fields)| !matches!(fields, Value::Null | Value::Object(_)))
        {
            faults.add(&format!("spec.kubeadm.{name}"), "must be an object");
        }
        faults.0
    }

    fn check_labels(&self, faults: &mut Faults) {
        if self.labels.len() > LABELS_MAX {
            return faults.add("metadata.labels", format!("a cluster can have at most {LABELS_MAX} labels"));
        }
        for (key, value) in self.labels.iter().filter(|(key, value)| !is_label_key(key) || !is_label_value(value)) {
            let problem = format!(
                "{key:?}: {value:?} is not a valid label: use at most 63 letters, digits, '-', '_' and '.', as in \
                 env: staging"
            );
            let field = if is_label_key(key) { format!("metadata.labels.{key}") } else { "metadata.labels".to_owned() };
            faults.add(&field, problem);
        }
    }

    /// Validates a pool's admission and discovery settings, and records errors in `faults`. For
    /// example, a shared pool token may not admit control plane nodes, because they receive the CA
    /// keys.
    fn check_trust(&self, pool: &Pool, field: &str, faults: &mut Faults) {
        if pool.role == Role::ControlPlane && self.admission(pool) == Admission::Token {
            let problem = format!(
                "pool {:?} has control planes, which receive CA keys: a pool token is not enough; set admission: \
                 approve or bound",
                pool.name
            );
            faults.add(&format!("{field}.admission"), problem);
        }
        if pool.role == Role::ControlPlane && pool.firmware_keys {
            let problem = "applies to workers only: a firmware key cannot admit a control plane; remove this field";
            faults.add(&format!("{field}.firmwareKeys"), problem);
        }
        match (pool.discovery, pool.unsafe_skip_ca_verification) {
            (Discovery::TokenUnsafe, false) => faults.add(
                &format!("{field}.discovery"),
                "token-unsafe lets anyone on the network pose as the cluster; it needs unsafeSkipCAVerification: true",
            ),
            (Discovery::File, true) => faults.add(
                &format!("{field}.unsafeSkipCAVerification"),
                "unsafeSkipCAVerification only applies with discovery: token-unsafe",
            ),
            (Discovery::File | Discovery::Token, _) | (Discovery::TokenUnsafe, true) => {}
        }
        if self.has_closed_cluster_info() && pool.discovery != Discovery::File {
            let problem = "must be file: clusterInfo is closed, which disables token discovery";
            faults.add(&format!("{field}.discovery"), problem);
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn error_text(spec: Value) -> Vec<String> {
        let spec = ClusterSpec::from_json(&spec.to_string()).unwrap();
        spec.faults().iter().map(ToString::to_string).collect()
    }

    fn of_pool(pool: Value) -> String {
        let mut whole = json!({ "name": "w", "role": "worker" });
        whole.as_object_mut().unwrap().extend(pool.as_object().unwrap().clone());
        error_text(json!({ "name": "prod", "pools": [whole] })).join("\n")
    }

    #[test]
    fn spec_with_only_name_is_valid() {
        assert_eq!(error_text(json!({ "name": "prod" })), Vec::<String>::new());
    }

    #[test]
    fn pool_is_invalid_if_skipping_ca_verification_conflicts_with_its_discovery_mode() {
        for (discovery, skip) in [("file", false), ("token", false), ("token", true), ("token-unsafe", true)] {
            let pool = json!({ "discovery": discovery, "unsafeSkipCAVerification": skip });
            assert_eq!(of_pool(pool), "", "{discovery} {skip}");
        }
        for (discovery, skip) in [("token-unsafe", false), ("file", true)] {
            let error_text = of_pool(json!({ "discovery": discovery, "unsafeSkipCAVerification": skip }));
            assert!(
                error_text.starts_with("spec.pools[0].") && error_text.contains("unsafeSkipCAVerification"),
                "{error_text}"
            );
        }
    }

    #[test]
    fn validation_errors_include_field_path() {
        let of_kubernetes =
            |field: &str, value: &str| error_text(json!({ "name": "p", "kubernetes": { field: value } })).concat();
        let cases = [
            (of_pool(json!({ "name": "W" })), "spec.pools[0].name: "),
            (of_pool(json!({ "nodes": [{ "name": "w1", "address": "w1.rack" }] })), "spec.pools[0].nodes[0].address: "),
            (of_pool(json!({ "names": "{host}" })), "spec.pools[0].names: "),
            (of_pool(json!({ "match": { "mac": "52" } })), "spec.pools[0].match.mac: "),
            (of_pool(json!({ "install": { "osImage": "Debian 13" } })), "spec.pools[0].install.osImage: "),
            (of_pool(json!({ "install": { "disk": { "model": "*" } } })), "spec.pools[0].install.disk: "),
            (
                of_pool(json!({ "install": { "osImage": "a", "disk": { "minSize": "big" } } })),
                "spec.pools[0].install.disk",
            ),
            (of_pool(json!({ "install": { "replaceRuntimeConfig": true } })), "spec.pools[0].install.replaceRun"),
            (of_kubernetes("podSubnet", "10.0.0.0"), "spec.kubernetes.podSubnet: "),
            (of_kubernetes("dnsDomain", "a..b"), "spec.kubernetes.dnsDomain: "),
            (error_text(json!({ "name": "p", "kubeadm": { "kubelet": [] } })).concat(), "spec.kubeadm.kubelet: "),
        ];
        for (error_text, field) in cases {
            assert!(error_text.starts_with(field), "{error_text}");
        }
    }
}
