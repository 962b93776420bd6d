//! Classifies the changes between two cluster files by their effect on a running cluster.

use std::fmt;

use muster_model::{
    ClusterSpec, KubeadmFields, Role,
    configuration::{CONTROL_PLANE_FIELDS, DEFERRED_FIELDS, REGISTRATION_FLAGS, Settings},
};
use serde_json::{Value, json};

use crate::{
    config::{has_feature_gate, read_args},
    version::KubernetesVersion,
};

/// The effect of one change to the cluster file of a running cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Nothing restarts.
    Immediate,
    /// The change takes effect only at later joins, certificate renewals and upgrades.
    Deferred,
    /// The affected static Pods restart, on one control plane at a time.
    ControlPlaneRestart,
    /// The affected nodes are drained, and their kubelets restart.
    KubeletRestart,
    /// Both the static Pods and the kubelets restart.
    FullRestart,
    /// The kube-proxy Pods restart, one at a time.
    ProxyRestart,
    /// The API servers get new certificates, and then the kubelets and kube-proxy restart. No node
    /// is drained.
    EndpointChange,
    /// The affected machines get new host settings. No node is drained.
    HostUpdate,
    /// Muster cannot apply the change to a running cluster.
    Immutable,
}

impl fmt::Display for Effect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Immediate => "immediate",
            Self::Deferred => "later joins, renewals and upgrades",
            Self::ControlPlaneRestart => "control-plane restart",
            Self::KubeletRestart => "kubelet restart",
            Self::FullRestart => "control-plane restart, kubelet restart",
            Self::ProxyRestart => "kube-proxy restart",
            Self::EndpointChange => "control-plane, kubelet and kube-proxy restart, without drains",
            Self::HostUpdate => "host update, without drains",
            Self::Immutable => "immutable",
        })
    }
}

/// The `ClusterConfiguration` fields that cannot change in a running cluster, because they locate
/// its data, or because existing certificates, Services or Nodes depend on them.
const IMMUTABLE_CLUSTER_FIELDS: [&str; 10] = [
    "etcd.external",
    "etcd.local.dataDir",
    "etcd.local.extraArgs.data-dir",
    "etcd.local.extraArgs.wal-dir",
    "apiServer.extraArgs.etcd-servers",
    "apiServer.extraArgs.etcd-prefix",
    "apiServer.extraArgs.service-cluster-ip-range",
    "controllerManager.extraArgs.cluster-cidr",
    "featureGates.PublicKeysECDSA",
    "featureGates.RootlessControlPlane",
];
/// The kubelet fields that cannot change in a running cluster, because they must match the
/// container runtime or the location of kubeadm's static Pods.
const IMMUTABLE_KUBELET_FIELDS: [&str; 3] = ["cgroupDriver", "cgroupRoot", "staticPodPath"];

/// Returns the rest of `path` if it is the field `parent` or lies below it.
fn below<'a>(path: &'a str, parent: &str) -> Option<&'a str> {
    let rest = path.strip_prefix(parent)?;
    if rest.is_empty() { Some(rest) } else { rest.strip_prefix('.') }
}

/// Returns the effect of one line of [`ClusterSpec::changes`] between `old` and `new`. `has_nodes`
/// tells whether a pool has joined nodes.
pub fn effect(line: &str, old: &ClusterSpec, new: &ClusterSpec, has_nodes: &dyn Fn(&str) -> bool) -> Effect {
    let (path, values) = line.split_once(": ").unwrap_or((line, ""));
    if muster_model::host::is_host_field(path) {
        return Effect::HostUpdate;
    }
    let item = |list: &str| path.strip_prefix(list)?.split_once(']');
    if let Some((file, field)) = item("spec.files[") {
        let is_moved = field == ".source" && !values.contains("(none)");
        return if is_moved { Effect::Immediate } else { file_effect(file, old, new, has_nodes) };
    }
    if let Some((pool, field)) = item("spec.pools[") {
        let field = below(field, ".kubelet").filter(|_| has_nodes(pool));
        let is_worker = new.pool(pool).is_some_and(|pool| pool.role == Role::Worker);
        return match field {
            Some("staticPodPath") if is_worker => Effect::KubeletRestart,
            field => field.map_or(Effect::Immediate, |field| kubelet_effect(field, values)),
        };
    }
    // Flags are written as a map or as a list of names and values.
    let path = path.replace('[', ".").replace(']', "");
    let Some(path) = below(&path, "spec.kubeadm") else {
        return match path.as_str() {
            "spec.kubernetes.version" => Effect::FullRestart,
            "spec.kubernetes.endpoint" => Effect::EndpointChange,
            _ => Effect::Immediate,
        };
    };
    let (section, field) = path.split_once('.').unwrap_or((path, ""));
    let is_in = |parents: &[&str]| parents.iter().any(|parent| below(field, parent).is_some());
    let flag = below(field, "nodeRegistration.kubeletExtraArgs");
    let registers = |flag: &str| REGISTRATION_FLAGS.iter().any(|name| below(flag, name).is_some());
    match section {
        "kubelet" => kubelet_effect(field, values),
        "proxy" => Effect::ProxyRestart,
        "cluster" if is_in(&IMMUTABLE_CLUSTER_FIELDS) => Effect::Immutable,
        "cluster" if is_in(&CONTROL_PLANE_FIELDS) => Effect::ControlPlaneRestart,
        "cluster" if is_in(&DEFERRED_FIELDS) => Effect::Deferred,
        "init" | "join" if is_in(&["patches"]) => Effect::FullRestart,
        "init" | "join" if flag.is_some_and(|flag| below(flag, "pod-manifest-path").is_some()) => Effect::Immutable,
        "init" | "join" if flag.is_some_and(|flag| !registers(flag)) => Effect::KubeletRestart,
        "init" if is_in(&["nodeRegistration.ignorePreflightErrors"]) => Effect::Deferred,
        "join" => Effect::Deferred,
        _ => Effect::Immutable,
    }
}

fn kubelet_effect(field: &str, values: &str) -> Effect {
    let is_default = |value: &str| ["(none)", "systemd", "/etc/kubernetes/manifests"].contains(&value);
    let keeps_default = values.split(" → ").all(is_default);
    if IMMUTABLE_KUBELET_FIELDS.contains(&field) && !keeps_default { Effect::Immutable } else { Effect::KubeletRestart }
}

fn file_effect(path: &str, old: &ClusterSpec, new: &ClusterSpec, has_nodes: &dyn Fn(&str) -> bool) -> Effect {
    let (mut control_plane, mut kubelet) = (false, false);
    for spec in [old, new] {
        let settings = Settings::from_spec(spec, |_| 0);
        for pool in spec.pools.iter().filter(|pool| has_nodes(&pool.name)) {
            for file in settings.files.iter().filter(|file| file.path == path && file.is_for(pool)) {
                *if settings.is_kubelet_file(file, pool) { &mut kubelet } else { &mut control_plane } = true;
            }
        }
    }
    match (control_plane, kubelet) {
        (false, false) => Effect::Immediate,
        (true, false) => Effect::ControlPlaneRestart,
        (false, true) => Effect::KubeletRestart,
        (true, true) => Effect::FullRestart,
    }
}

/// Returns the lines of [`ClusterSpec::changes`] that Muster cannot apply to a running cluster.
/// Writing the same flags in another form is not a change.
pub fn immutable_changes(old: &ClusterSpec, new: &ClusterSpec, has_nodes: &dyn Fn(&str) -> bool) -> Vec<String> {
    let version = KubernetesVersion::parse(&new.kubernetes.version).ok();
    let [old, new] =
        [old, new].map(|spec| ClusterSpec { kubeadm: normalize(&spec.kubeadm, version.as_ref()), ..spec.clone() });
    let mut changes = old.changes(&new);
    changes.retain(|line| effect(line, &old, &new, has_nodes) == Effect::Immutable);
    changes
}

/// Returns a kubelet field that keeps a node with `role` from moving between pools, given the
/// [`kubelet_fields`](crate::cluster_spec::kubelet_fields) of both.
#[must_use]
pub fn immutable_kubelet_difference(role: Role, old: &Value, new: &Value) -> Option<&'static str> {
    IMMUTABLE_KUBELET_FIELDS.into_iter().find(|field| {
        let [old, new] = [old, new].map(|fields| fields[field].as_str().unwrap_or("(none)"));
        old != new
            && (role, *field) != (Role::Worker, "staticPodPath")
            && kubelet_effect(field, &format!("{old} → {new}")) == Effect::Immutable
    })
}

/// Checks that the API server still accepts the ServiceAccount tokens that Pods hold.
///
/// A token names the first `--service-account-issuer` and all `--api-audiences`, which default to
/// the issuers (kube-apiserver reference).
///
/// # Errors
/// Returns a message that names the flag value to keep.
pub fn check_service_account_tokens(old: &ClusterSpec, new: &ClusterSpec) -> Result<(), String> {
    let accepted = |spec: &ClusterSpec| {
        let all = read_args(&spec.kubeadm.cluster["apiServer"]["extraArgs"]).unwrap_or_default();
        let values = |name: &'static str| all.iter().filter(move |flag| flag.name == name).map(|flag| &flag.value);
        let mut issuers: Vec<String> = values("service-account-issuer").cloned().collect();
        if issuers.is_empty() {
            let domain = Some(spec.kubernetes.dns_domain.as_str()).filter(|domain| !domain.is_empty());
            issuers.push(format!("https://kubernetes.default.svc.{}", domain.unwrap_or("cluster.local")));
        }
        let audiences: Vec<String> =
            values("api-audiences").flat_map(|list| list.split(',')).map(str::to_owned).collect();
        (if audiences.is_empty() { issuers.clone() } else { audiences }, issuers)
    };
    let ((old_audiences, old_issuers), (audiences, issuers)) = (accepted(old), accepted(new));
    let (flag, value) = if !issuers.contains(&old_issuers[0]) {
        ("service-account-issuer", &old_issuers[0])
    } else if !old_audiences.iter().any(|audience| audiences.contains(audience)) {
        ("api-audiences", &old_audiences[0])
    } else {
        return Ok(());
    };
    Err(format!(
        "the API server would reject the ServiceAccount tokens that Pods hold. Keep {value} as an additional value of \
         {flag}, or pass --already-applied if the cluster already runs with the new value"
    ))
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

    fn spec(fields: Value) -> ClusterSpec {
        let mut spec = json!({
            "kubernetes": { "version": "v1.34.3" },
            "pools": [{ "name": "cp", "role": "control-plane" }, { "name": "big", "role": "worker" }],
        });
        fields.as_object().unwrap().iter().for_each(|(name, value)| spec[name] = value.clone());
        serde_json::from_value(spec).unwrap()
    }

    fn effects(fields: Value) -> Vec<Effect> {
        let (old, new) = (spec(json!({})), spec(fields));
        let mut all: Vec<_> =
            old.changes(&new).iter().map(|it| effect(it, &old, &new, &|pool| pool != "new")).collect();
        all.dedup();
        all
    }

    #[test]
    fn each_kubeadm_field_is_classified_by_what_it_restarts() {
        let flag = |name: &str| json!([{ "name": name, "value": "x" }]);
        let kubelet_flag = |name| json!({ "nodeRegistration": { "kubeletExtraArgs": flag(name) } });
        for (fields, expected) in [
            (json!({ "cluster": { "apiServer": { "extraArgs": flag("event-ttl") } } }), Effect::ControlPlaneRestart),
            (json!({ "cluster": { "apiServer": { "certSANs": ["a.example"] } } }), Effect::ControlPlaneRestart),
            (json!({ "cluster": { "apiServer": { "extraArgs": flag("etcd-prefix") } } }), Effect::Immutable),
            (json!({ "cluster": { "apiServer": { "extraArgs": { "etcd-prefix": "x" } } } }), Effect::Immutable),
            (json!({ "cluster": { "etcd": { "local": { "dataDir": "/data" } } } }), Effect::Immutable),
            (json!({ "cluster": { "caCertificateValidityPeriod": "1h" } }), Effect::Immutable),
            (json!({ "cluster": { "certificateValidityPeriod": "1h" } }), Effect::Deferred),
            (json!({ "kubelet": { "maxPods": 200, "cgroupDriver": "systemd" } }), Effect::KubeletRestart),
            (json!({ "kubelet": { "cpuManagerPolicy": "static" } }), Effect::KubeletRestart),
            (json!({ "kubelet": { "staticPodPath": "/etc/kubelet.d" } }), Effect::Immutable),
            (json!({ "init": kubelet_flag("pod-manifest-path") }), Effect::Immutable),
            (json!({ "proxy": { "mode": "nftables" } }), Effect::ProxyRestart),
            (json!({ "join": kubelet_flag("v") }), Effect::KubeletRestart),
            (json!({ "join": kubelet_flag("node-labels") }), Effect::Deferred),
            (json!({ "init": { "patches": { "directory": "/p" } } }), Effect::FullRestart),
            (json!({ "init": { "skipPhases": ["addon"] } }), Effect::Immutable),
        ] {
            assert_eq!(effects(json!({ "kubeadm": fields })), [expected], "{fields}");
        }
    }

    #[test]
    fn new_endpoint_is_rolled_out() {
        let kubernetes = json!({ "version": "v1.34.3", "endpoint": "k8s.prod:6443" });
        assert_eq!(effects(json!({ "kubernetes": kubernetes })), [Effect::EndpointChange]);
    }

    #[test]
    fn setting_kubelet_options_for_a_pool_without_nodes_causes_no_restart() {
        let pools = |name: &str| {
            let own = json!({ "name": name, "role": "worker", "kubelet": { "cgroupDriver": "cgroupfs" } });
            let mut all = vec![json!({ "name": "cp", "role": "control-plane" }), own];
            all.extend((name != "big").then(|| json!({ "name": "big", "role": "worker" })));
            json!({ "pools": all })
        };
        assert_eq!(effects(pools("new")), [Effect::Immediate]);
        assert_eq!(effects(pools("big")), [Effect::Immutable]);
    }

    #[test]
    fn node_cannot_move_to_a_pool_with_another_cgroup_driver() {
        let difference = |role, new| immutable_kubelet_difference(role, &Value::Null, &new);
        assert_eq!(difference(Role::Worker, json!({ "cgroupDriver": "cgroupfs" })), Some("cgroupDriver"));
        assert_eq!(difference(Role::Worker, json!({ "cgroupDriver": "systemd", "staticPodPath": "/a" })), None);
        assert_eq!(difference(Role::ControlPlane, json!({ "staticPodPath": "/a" })), Some("staticPodPath"));
    }

    #[test]
    fn a_managed_file_restarts_the_component_that_uses_it() {
        let add =
            |path: &str, pools: Value| effects(json!({ "files": [{ "path": path, "source": "s", "pools": pools }] }));
        assert_eq!(add("/etc/kubernetes/audit.yaml", json!([])), [Effect::ControlPlaneRestart]);
        assert_eq!(add("/etc/kubernetes/p/kubeletconfiguration.yaml", json!([])), [Effect::KubeletRestart]);
        assert_eq!(add("/etc/kubernetes/credentials.yaml", json!(["cp", "big"])), [Effect::FullRestart]);
    }

    #[test]
    fn issuer_or_audience_change_is_rejected_if_it_invalidates_existing_service_account_tokens() {
        let (issuer, default) = ("service-account-issuer", "https://kubernetes.default.svc.cluster.local");
        let with = |flags: &[(&str, &str)]| {
            let flags: Value = flags.iter().map(|(name, value)| json!({ "name": name, "value": value })).collect();
            spec(json!({ "kubeadm": { "cluster": { "apiServer": { "extraArgs": flags } } } }))
        };
        let check = |old: &[_], new: &[_]| check_service_account_tokens(&with(old), &with(new));
        let both = [(issuer, "https://new.example"), (issuer, default)];
        assert!(check(&[], &both[..1]).unwrap_err().contains(default));
        assert!(check(&[], &[("api-audiences", "a")]).unwrap_err().contains("api-audiences"));
        assert_eq!((check(&[], &both), check(&both, &both[..1])), (Ok(()), Ok(())));
    }

    #[test]
    fn converting_immutable_flags_from_map_to_list_syntax_does_not_count_as_a_change() {
        let with = |flags: Value| spec(json!({ "kubeadm": { "cluster": { "apiServer": { "extraArgs": flags } } } }));
        let (map, list) =
            (with(json!({ "etcd-prefix": "/a" })), with(json!([{ "name": "etcd-prefix", "value": "/a" }])));
        assert_eq!(immutable_changes(&map, &list, &|_| true), Vec::<String>::new());
        assert_eq!(immutable_changes(&map, &with(json!({ "etcd-prefix": "/b" })), &|_| true).len(), 1);
    }
}
