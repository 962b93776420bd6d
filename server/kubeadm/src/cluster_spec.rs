//! Validates a cluster spec against kubeadm and Kubernetes rules before any machine is provisioned.

use std::collections::BTreeMap;

use muster_model::{
    Certificates, ClusterSpec, KubeadmFields, Pool, Role,
    check::{Fault, Faults},
    maintenance::object_gate::OBJECT_GATES_MAX,
    names,
};
use serde_json::{Value, json};

use crate::{
    config::{Taint, external_etcd_files, validate_extra},
    endpoint::Endpoint,
    gate_expression::GateExpression,
    spec_secrets, subnets,
    version::KubernetesVersion,
};

/// The first Kubernetes minor version whose kubeadm can patch the kubelet's configuration.
const KUBELET_PATCHES_SINCE: u32 = 25;

/// Validates a cluster spec and returns all errors. Runs [`ClusterSpec::faults`] and the checks
/// that depend on the Kubernetes version.
///
/// A spec must not contain secrets. If it does, no other errors are reported, because their
/// messages could reveal the secrets.
#[must_use]
pub fn faults(spec: &ClusterSpec) -> Vec<Fault> {
    if let Err(fault) = spec.check_size() {
        return vec![fault];
    }
    let secrets = spec_secrets::faults(spec);
    if !secrets.is_empty() {
        return secrets;
    }
    let mut faults = Faults::default();
    faults.check("spec.kubernetes.version", check_version(&spec.kubernetes.version));
    if !spec.kubernetes.endpoint.is_empty() || spec.kubernetes.virtual_ip.is_empty() {
        faults.check("spec.kubernetes.endpoint", check_endpoint(&spec.kubernetes.endpoint));
    }
    faults.0.extend(spec.faults());
    for (at, pool) in spec.pools.iter().enumerate() {
        check_pool(spec, pool, &format!("spec.pools[{at}]"), &mut faults);
    }
    check_gate_expressions(spec, &mut faults);
    subnets::check(spec, &mut faults);
    if let Ok(version) = KubernetesVersion::parse(&spec.kubernetes.version) {
        let problems = validate_extra(&version, &spec.kubeadm).err().map(|problems| problems.0).unwrap_or_default();
        problems.into_iter().for_each(|problem| faults.add(&format!("spec.kubeadm.{}", problem.path), problem.reason));
        for (at, pool) in spec.pools.iter().enumerate().filter(|(_, pool)| pool.kubelet.is_object()) {
            check_pool_kubelet(&version, pool, &format!("spec.pools[{at}]"), &mut faults);
        }
    }
    faults.0
}

/// Checks that `version` has the form `vMAJOR.MINOR.PATCH` and is a Kubernetes version that Muster
/// supports.
///
/// # Errors
/// Returns a message if the version is malformed or unsupported.
pub fn check_version(version: &str) -> Result<(), String> {
    if !version.starts_with('v') {
        return Err(format!("{version:?} is not a Kubernetes version: write it like v1.36.2"));
    }
    KubernetesVersion::parse_supported(version).map(|_| ()).map_err(|error| error.to_string())
}

/// Checks that `endpoint` has the form `HOST:PORT`. The host is a DNS name or an IP address, with
/// IPv6 in brackets.
///
/// # Errors
/// Returns a message that describes the invalid part.
pub fn check_endpoint(endpoint: &str) -> Result<(), String> {
    endpoint.parse::<Endpoint>().map(|_| ()).map_err(|error| error.to_string())
}

/// Returns the `KubeletConfiguration` fields of the nodes in `pool`: the cluster's fields, with the
/// pool's applied as a JSON merge patch.
#[must_use]
pub fn kubelet_fields(spec: &ClusterSpec, pool: &Pool) -> Value {
    let mut fields = spec.kubeadm.kubelet.clone();
    if pool.kubelet.is_object() {
        json_patch::merge(&mut fields, &pool.kubelet);
    }
    fields
}

fn check_pool_kubelet(version: &KubernetesVersion, pool: &Pool, field: &str, faults: &mut Faults) {
    if version.minor() < KUBELET_PATCHES_SINCE && pool.kubelet != json!({}) {
        let problem = format!("needs Kubernetes 1.{KUBELET_PATCHES_SINCE} or later: use spec.kubeadm.kubelet instead");
        faults.add(&format!("{field}.kubelet"), problem);
    }
    // Applying the patch drops its nulls, which only remove the cluster's values.
    let mut own = KubeadmFields::default();
    json_patch::merge(&mut own.kubelet, &pool.kubelet);
    for problem in validate_extra(version, &own).err().into_iter().flat_map(|problems| problems.0) {
        faults.add(&format!("{field}.{}", problem.path), problem.reason);
    }
}

/// Parses each expression once. Those beyond the limit are not parsed, because their number is an error already.
fn check_gate_expressions(spec: &ClusterSpec, faults: &mut Faults) {
    let mut seen = std::collections::BTreeSet::new();
    for (pool_at, pool) in spec.pools.iter().enumerate() {
        for (at, gate) in pool.health_gate.objects.iter().enumerate() {
            if seen.len() < OBJECT_GATES_MAX && seen.insert(&gate.all) {
                let field = format!("spec.pools[{pool_at}].healthGate.objects[{at}].all");
                let parsed = GateExpression::parse(&gate.all).map_err(|why| format!("the expression {why}"));
                faults.check(&field, parsed.map(drop));
            }
        }
    }
}

fn check_labels(labels: &BTreeMap<String, String>, field: &str, faults: &mut Faults) {
    for (key, value) in labels {
        // Labels are joined with commas on the kubelet's command line, so an invalid one could
        // inject others.
        if !names::is_label_key(key) || !names::is_label_value(value) {
            faults.add(field, format!("{key:?}: {value:?} is not a valid Kubernetes label"));
        }
    }
}

fn check_pool(spec: &ClusterSpec, pool: &Pool, field: &str, faults: &mut Faults) {
    check_labels(&pool.labels, &format!("{field}.labels"), faults);
    for (at, node) in pool.nodes.iter().enumerate().filter(|(_, node)| !node.labels.is_empty()) {
        check_labels(&node.labels, &format!("{field}.nodes[{at}].labels"), faults);
    }
    crate::node_addresses::check(pool, field, faults);
    let needs_files = pool.role == Role::ControlPlane && external_etcd_files(&spec.kubeadm).is_some();
    if needs_files && pool.certificates == Certificates::Secret {
        let problem = "must be direct: with external etcd, kubeadm-certs would have to hold the etcd client files, which \
             Muster does not manage";
        faults.add(&format!("{field}.certificates"), problem);
    }
    let mut seen = std::collections::BTreeSet::new();
    for text in &pool.taints {
        // The API server rejects a Node with two taints that have the same key and effect.
        let twice = || format!("{text:?} has the same key and effect as an earlier taint: remove one of them");
        let taint = text.parse::<Taint>().map_err(|error| error.to_string());
        let once = taint.and_then(|taint| seen.insert((taint.key, taint.effect)).then_some(()).ok_or_else(twice));
        faults.check(&format!("{field}.taints"), once);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_pool_kubelet(version: &str, kubelet: &Value) -> ClusterSpec {
        let spec = json!({
            "name": "prod",
            "kubernetes": { "version": version, "endpoint": "k8s.prod:6443" },
            "kubeadm": { "kubelet": { "maxPods": 50, "kubeReserved": { "cpu": "1", "memory": "1Gi" } } },
            "pools": [{ "name": "w", "role": "worker", "kubelet": kubelet }],
        });
        ClusterSpec::from_json(&spec.to_string()).unwrap()
    }

    #[test]
    fn kubelet_fields_of_a_pool_are_validated_like_those_of_the_cluster() {
        for (version, kubelet, field) in [
            ("v1.36.2", json!({ "maxPod": 1 }), ".maxPod"),
            ("v1.36.2", json!({ "maxPods": "1" }), ".maxPods"),
            ("v1.36.2", json!({ "providerID": "a" }), ".providerID"),
            ("v1.36.2", json!({ "featureGates": { "CPUManager": true } }), ".featureGates.CPUManager"),
            ("v1.36.2", json!({ "staticPodURLHeader": { "Cookie": "hunter2" } }), ".staticPodURLHeader.Cookie"),
            ("v1.24.0", json!({ "maxPods": 1 }), ""),
        ] {
            let found = faults(&with_pool_kubelet(version, &kubelet));
            let fields: Vec<&str> = found.iter().map(|fault| fault.field.as_str()).collect();
            assert_eq!(fields, [format!("spec.pools[0].kubelet{field}")], "{kubelet}");
        }
    }

    #[test]
    fn kubelet_fields_of_a_pool_override_or_remove_those_of_the_cluster() {
        let spec = with_pool_kubelet("v1.36.2", &json!({ "maxPods": 200, "kubeReserved": { "cpu": null } }));
        assert_eq!(faults(&spec), []);
        let expected = json!({ "maxPods": 200, "kubeReserved": { "memory": "1Gi" } });
        assert_eq!(kubelet_fields(&spec, &spec.pools[0]), expected);
    }

    #[test]
    fn version_must_match_kubernetes_release_format() {
        for version in ["v1.36.2", "v1.31.0", "v1.37.0-rc.1"] {
            assert_eq!(check_version(version), Ok(()), "{version}");
        }
        for version in ["1.36.2", "v1.36", "v1.36.2.1", "v", "", "v1.36.x", "latest", "v1..2", "v1.9.0"] {
            assert!(check_version(version).is_err(), "{version:?}");
        }
    }

    #[test]
    fn errors_for_violated_kubernetes_rules_include_the_field_path() {
        let errors = |pool: serde_json::Value, kubeadm: serde_json::Value| {
            let mut whole = json!({ "name": "w", "role": "worker" });
            whole.as_object_mut().unwrap().extend(pool.as_object().unwrap().clone());
            let kubernetes = json!({ "version": "v1.36.2", "endpoint": "k8s.prod:6443" });
            let spec = json!({ "name": "prod", "kubernetes": kubernetes, "pools": [whole], "kubeadm": kubeadm });
            let spec = ClusterSpec::from_json(&spec.to_string()).unwrap();
            faults(&spec).iter().map(ToString::to_string).collect::<Vec<_>>().join("\n")
        };
        assert_eq!(errors(json!({ "labels": { "rack": "7", "node-role.kubernetes.io/worker": "" } }), json!({})), "");
        for (pool, field) in [
            (json!({ "labels": { "a": "b,c=d" } }), "spec.pools[0].labels: "),
            (json!({ "labels": { "a=b": "c" } }), "spec.pools[0].labels: "),
            (json!({ "taints": ["x"] }), "spec.pools[0].taints: "),
        ] {
            let errors = errors(pool, json!({}));
            assert!(errors.starts_with(field), "{errors}");
        }
        assert!(errors(json!({}), json!({ "init": { "dryRun": true } })).starts_with("spec.kubeadm.init.dryRun: "));
    }
}
