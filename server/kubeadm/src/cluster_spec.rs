//! Validates a cluster spec against kubeadm and Kubernetes rules before any machine is provisioned.

use muster_cluster::{
    Certificates, ClusterSpec, Pool, Role,
    check::{Fault, Faults},
};

use crate::{
    config::{Taint, external_etcd_files, validate_extra},
    endpoint::Endpoint,
    labels, spec_secrets, subnets,
    version::KubernetesVersion,
};

/// Validates a cluster spec and returns all errors. Runs [`ClusterSpec::faults`] and the checks
/// that depend on the Kubernetes version.
///
/// A spec must not contain secrets. If it does, no other errors are reported, because their
/// messages could reveal the secrets.
#[must_use]
pub fn faults(spec: &ClusterSpec) -> Vec<Fault> {
    let secrets = spec_secrets::faults(spec);
    if !secrets.is_empty() {
        return secrets;
    }
    let mut faults = Faults::default();
    faults.check("spec.kubernetes.version", check_version(&spec.kubernetes.version));
    faults.check("spec.kubernetes.endpoint", check_endpoint(&spec.kubernetes.endpoint));
    faults.0.extend(spec.faults());
    for (at, pool) in spec.pools.iter().enumerate() {
        check_pool(spec, pool, &format!("spec.pools[{at}]"), &mut faults);
    }
    subnets::check(spec, &mut faults);
    if let Ok(version) = KubernetesVersion::parse(&spec.kubernetes.version) {
        let problems = validate_extra(&version, &spec.kubeadm).err().map(|problems| problems.0).unwrap_or_default();
        problems.into_iter().for_each(|problem| faults.add(&format!("spec.kubeadm.{}", problem.path), problem.reason));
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

fn check_pool(spec: &ClusterSpec, pool: &Pool, field: &str, faults: &mut Faults) {
    for (key, value) in &pool.labels {
        // Labels are joined with commas on the kubelet's command line, so an invalid one could
        // inject others.
        if !labels::is_key(key) || !labels::is_value(value) {
            faults.add(&format!("{field}.labels"), format!("{key:?}: {value:?} is not a valid Kubernetes label"));
        }
    }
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
    use serde_json::json;

    use super::*;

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
