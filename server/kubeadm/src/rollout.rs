//! Detects changes to a cluster file's `kubeadm` fields that have no effect on a running cluster.
//!
//! `kubeadm init` stores the cluster, kubelet and kube-proxy configuration in ConfigMaps. Later
//! joins and upgrades read those, not the cluster file.

use muster_cluster::{ClusterSpec, KubeadmFields};
use serde_json::{Value, json};

use crate::{
    config::{has_feature_gate, read_args},
    version::KubernetesVersion,
};

/// The `kubeadm` fields of a cluster file that Muster still uses after `kubeadm init`, for joins,
/// certificate renewals and upgrades. Changes to other `kubeadm` fields are assumed to have no
/// effect on a running cluster.
const REREAD_FIELDS: [&str; 4] = [
    "spec.kubeadm.join",
    "spec.kubeadm.cluster.certificateValidityPeriod",
    "spec.kubeadm.init.nodeRegistration.ignorePreflightErrors",
    "spec.kubeadm.init.patches",
];

/// Describes the `kubeadm` field changes between `old` and `new` that have no effect on a running
/// cluster. Returns one line per change, formatted like [`ClusterSpec::changes`].
#[must_use]
pub fn ineffective_changes(old: &ClusterSpec, new: &ClusterSpec) -> Vec<String> {
    let version = KubernetesVersion::parse(&new.kubernetes.version).ok();
    let [old, new] = [old, new]
        .map(|spec| ClusterSpec { kubeadm: normalize(&spec.kubeadm, version.as_ref()), ..ClusterSpec::default() });
    let mut changes = old.changes(&new);
    changes.retain(|line| !REREAD_FIELDS.iter().any(|path| line.starts_with(path)));
    changes
}

/// Normalizes kubeadm fields for comparison. Converts flag maps to lists, and drops the feature
/// gates that Kubernetes `version` no longer supports.
fn normalize(fields: &KubeadmFields, version: Option<&KubernetesVersion>) -> KubeadmFields {
    let mut fields = fields.clone();
    if let (Some(version), Some(Value::Object(gates))) = (version, fields.cluster.get_mut("featureGates")) {
        gates.retain(|name, _| has_feature_gate(version, name));
    }
    for tree in [&mut fields.init, &mut fields.cluster] {
        normalize_flags(tree);
        if tree.as_object().is_some_and(serde_json::Map::is_empty) {
            *tree = Value::Null;
        }
    }
    fields
}

/// Rewrites all flags below `value` as lists that are sorted by name, and drops empty objects.
fn normalize_flags(value: &mut Value) {
    let Value::Object(fields) = value else { return };
    fields.retain(|name, value| {
        let is_flags = name == "extraArgs" || name == "kubeletExtraArgs";
        match is_flags.then(|| read_args(value)).flatten() {
            Some(mut flags) => {
                flags.sort_by(|one, other| one.name.cmp(&other.name));
                *value = flags.iter().map(|flag| json!({ "name": flag.name, "value": flag.value })).collect();
                !flags.is_empty()
            }
            None => {
                normalize_flags(value);
                !value.as_object().is_some_and(serde_json::Map::is_empty)
            }
        }
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ineffective(old: &Value, new: &Value) -> Vec<String> {
        let spec = |fields: &Value| {
            let spec = json!({ "kubernetes": { "version": "v1.34.3" }, "kubeadm": fields });
            ClusterSpec::from_json(&spec.to_string()).unwrap()
        };
        ineffective_changes(&spec(old), &spec(new))
    }

    #[test]
    fn changing_a_setting_that_only_kubeadm_init_reads_is_reported_as_having_no_effect() {
        for (fields, path) in [
            (json!({ "cluster": { "apiServer": { "extraArgs": { "profiling": "false" } } } }), "extraArgs[profiling]"),
            (json!({ "cluster": { "apiServer": { "certSANs": ["k8s.example"] } } }), "cluster.apiServer.certSANs"),
            (json!({ "cluster": { "caCertificateValidityPeriod": "24h" } }), "caCertificateValidityPeriod"),
            (json!({ "cluster": { "featureGates": { "RootlessControlPlane": true } } }), "RootlessControlPlane"),
            (json!({ "kubelet": { "maxPods": 200 } }), "kubelet.maxPods"),
            (json!({ "proxy": { "mode": "ipvs" } }), "proxy.mode"),
            (json!({ "init": { "skipPhases": ["addon/kube-proxy"] } }), "init.skipPhases"),
            (json!({ "init": { "localAPIEndpoint": { "bindPort": 7443 } } }), "bindPort"),
        ] {
            for changes in [ineffective(&json!({}), &fields), ineffective(&fields, &json!({}))] {
                assert!(changes.iter().any(|line| line.contains(path)), "{path}: {changes:?}");
            }
        }
    }

    #[test]
    fn changing_a_setting_that_is_still_used_after_kubeadm_init_causes_no_warning() {
        let fields = json!({
            "join": { "nodeRegistration": { "kubeletExtraArgs": { "resolv-conf": "/etc/dns" } } },
            "cluster": { "certificateValidityPeriod": "24h" },
            "init": { "patches": { "directory": "/p" }, "nodeRegistration": { "ignorePreflightErrors": ["Mem"] } },
        });
        assert_eq!(ineffective(&json!({}), &fields), [""; 0]);
        assert_eq!(ineffective(&fields, &json!({})), [""; 0]);
    }

    #[test]
    fn rewriting_the_same_settings_in_a_newer_kubeadm_format_causes_no_warning() {
        let list = json!([{ "name": "v", "value": "2" }, { "name": "profiling", "value": "false" }]);
        let old = json!({ "cluster": {
            "scheduler": { "extraArgs": { "profiling": "false", "v": "2" } },
            "featureGates": { "EtcdLearnerMode": true },
        } });
        assert_eq!(ineffective(&old, &json!({ "cluster": { "scheduler": { "extraArgs": list } } })), [""; 0]);
    }
}
