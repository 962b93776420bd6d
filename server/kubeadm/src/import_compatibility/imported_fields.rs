//! Copies kubeadm settings from an imported cluster into its cluster file. Only the settings that
//! Muster needs for joins and validation are copied.

use std::path::Path;

use muster_cluster::KubeadmFields;
use serde_json::{Value, json};

use super::{Survey, control_planes::flags_of};
use crate::{
    config::{DEFAULT_CERTIFICATES_DIR, has_feature_gate},
    endpoint::DEFAULT_PORT,
    flags::{API_SERVER, CONTROLLER_MANAGER, Flags, KUBELETS, at},
    version::KubernetesVersion,
};

/// The kubelet flag for the CA that verifies the API server's client certificate.
const CLIENT_CA: &str = "client-ca-file";

/// The flags that Muster copies from an imported cluster into its cluster file, grouped by
/// component.
const FLAGS: [(&str, &[&str]); 3] = [
    // Preflight blocks a control-plane node that lacks these files.
    (API_SERVER, &["admission-control-config-file", "audit-policy-file", "encryption-provider-config"]),
    (
        CONTROLLER_MANAGER,
        &[
            "allocate-node-cidrs",
            "cluster-signing-duration",
            "node-cidr-mask-size",
            "node-cidr-mask-size-ipv4",
            "node-cidr-mask-size-ipv6",
        ],
    ),
    (KUBELETS[1], &[CLIENT_CA]),
];

impl Survey {
    /// Returns the cluster's settings as cluster file fields, to be passed to [`merge_imported_fields`].
    #[must_use]
    pub fn fields(&self) -> KubeadmFields {
        let Some(configuration) = self.configuration.as_found() else { return KubeadmFields::default() };
        let mut fields = KubeadmFields { cluster: configuration.whole.clone(), ..KubeadmFields::default() };
        // For etcd without TLS, kubeadm stores the file paths as empty strings.
        if let Some(Value::Object(external)) = fields.cluster.pointer_mut("/etcd/external") {
            external.retain(|_, value| value != "" && !value.is_null());
        }
        let port = self.api_servers.first().and_then(|pod| flags_of(pod).get("secure-port")?.parse::<u16>().ok());
        if let Some(port) = port.filter(|port| *port != DEFAULT_PORT) {
            fields.init = json!({ "localAPIEndpoint": { "bindPort": port } });
        }
        // The kubelet fails to start without the CA file named in `kubelet-config`, but `kubeadm
        // join` writes the CA to the default path. The flag overrides that setting.
        let (kubelet, default_ca) = (self.kubelet_fields(), format!("{DEFAULT_CERTIFICATES_DIR}/ca.crt"));
        let directory = configuration.whole["certificatesDir"].as_str().unwrap_or(DEFAULT_CERTIFICATES_DIR);
        let clusters = format!("{}/ca.crt", directory.trim_end_matches('/'));
        let wanted = kubelet["authentication"]["x509"]["clientCAFile"].as_str().unwrap_or(&clusters);
        if wanted == clusters && clusters != default_ca {
            fields.join = json!({ "nodeRegistration": { "kubeletExtraArgs": { CLIENT_CA: default_ca } } });
        }
        // kubeadm stores the first node's path for all nodes. A node without that file can't start
        // Pods.
        if let Some(path) = kubelet["resolvConf"].as_str().filter(|path| !["", "/etc/resolv.conf"].contains(path)) {
            fields.kubelet = json!({ "resolvConf": path });
        }
        // Preflight checks each machine against these settings. By default the kubelet fails if
        // swap is on.
        if kubelet.is_object() {
            fields.kubelet["failSwapOn"] = (kubelet["failSwapOn"] != false).into();
        }
        if let Some(driver) = kubelet["cgroupDriver"].as_str() {
            fields.kubelet["cgroupDriver"] = driver.into();
        }
        fields
    }
}

/// Copies an imported cluster's settings from `known` into the cluster file fields `own`. Fields
/// that are already set are kept. Feature gates that Kubernetes `version` no longer supports are
/// not copied.
pub fn merge_imported_fields(own: &mut KubeadmFields, known: &KubeadmFields, version: &str) {
    if own.cluster["etcd"].is_null() {
        copy(own, known, "cluster.etcd.external");
    }
    copy(own, known, "init.localAPIEndpoint.bindPort");
    for path in ["kubelet.resolvConf", "kubelet.failSwapOn", "kubelet.cgroupDriver"] {
        copy(own, known, path);
    }
    if known.cluster["imageRepository"] != "registry.k8s.io" {
        copy(own, known, "cluster.imageRepository");
    }
    if let Ok(version) = KubernetesVersion::parse(version) {
        let gates = known.cluster["featureGates"].as_object().into_iter().flat_map(serde_json::Map::keys);
        for name in gates.filter(|name| has_feature_gate(&version, name)) {
            copy(own, known, &format!("cluster.featureGates.{name}"));
        }
    }
    copy(own, known, "cluster.apiServer.extraVolumes");
    for (program, names) in FLAGS {
        let (has, known_flags) = (Flags::for_component(own, program), Flags::for_component(known, program));
        let missing = names.iter().filter(|name| has.get(name).is_none());
        for (name, value) in missing.filter_map(|name| Some((*name, known_flags.get(name)?))) {
            if program == API_SERVER && !is_mounted(own, value) {
                continue;
            }
            let entry = json!({ "name": name, "value": value });
            match entry_at_path(own, &has.path) {
                Some(Value::Object(map)) => drop(map.insert(name.to_owned(), value.into())),
                Some(Value::Array(list)) => list.push(entry),
                Some(nothing @ Value::Null) => *nothing = json!([entry]),
                Some(_) | None => {}
            }
        }
    }
}

/// Checks whether `file` is in a volume that is mounted into the API server, either by kubeadm or
/// through `fields`. Volumes added by patches are not considered.
fn is_mounted(fields: &KubeadmFields, file: &str) -> bool {
    let volumes = at(fields, API_SERVER)["extraVolumes"].as_array().into_iter().flatten();
    let directories = volumes.filter_map(|volume| volume["mountPath"].as_str());
    directories.chain([DEFAULT_CERTIFICATES_DIR]).any(|directory| Path::new(file).starts_with(directory))
}

fn copy(own: &mut KubeadmFields, known: &KubeadmFields, path: &str) {
    let value = at(known, path);
    if !value.is_null()
        && value != ""
        && let Some(nothing @ Value::Null) = entry_at_path(own, path)
    {
        nothing.clone_from(value);
    }
}

/// Returns the value at a dotted path, creating it if it is missing. Returns `None` if a parent is
/// not an object.
fn entry_at_path<'a>(fields: &'a mut KubeadmFields, path: &str) -> Option<&'a mut Value> {
    let mut parts = path.split('.');
    let tree = match parts.next()? {
        "init" => &mut fields.init,
        "join" => &mut fields.join,
        "kubelet" => &mut fields.kubelet,
        _ => &mut fields.cluster,
    };
    parts.try_fold(tree, |tree, name| if tree.is_null() || tree.is_object() { Some(&mut tree[name]) } else { None })
}
