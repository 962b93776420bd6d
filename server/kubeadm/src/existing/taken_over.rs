//! The kubeadm fields that an imported cluster brings along: those that decide how Muster joins a
//! machine, or checks a cluster file.

use std::path::Path;

use muster_cluster::KubeadmFields;
use serde_json::{Value, json};

use super::{Survey, control_planes::flags_of};
use crate::{
    config::{DEFAULT_CERTIFICATES_DIR, has_feature_gate},
    endpoint::DEFAULT_PORT,
    flags::{API_SERVER, Flags, KUBELETS, MANAGER, at},
    version::KubernetesVersion,
};

/// The kubelet's flag for the CA that verifies the API server's calls to it.
const CLIENT_CA: &str = "client-ca-file";

/// The flags that are taken over, by program.
const FLAGS: [(&str, &[&str]); 3] = [
    // Preflight holds a control plane back that lacks these files.
    (API_SERVER, &["admission-control-config-file", "audit-policy-file", "encryption-provider-config"]),
    (
        MANAGER,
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
    /// The cluster's settings, as a cluster file would have them; give them to [`fill_in`].
    #[must_use]
    pub fn fields(&self) -> KubeadmFields {
        let Some(configuration) = self.configuration.there() else { return KubeadmFields::default() };
        let mut fields = KubeadmFields { cluster: configuration.whole.clone(), ..KubeadmFields::default() };
        // kubeadm stores the files that an etcd without TLS does not have as empty texts.
        if let Some(Value::Object(external)) = fields.cluster.pointer_mut("/etcd/external") {
            external.retain(|_, value| value != "" && !value.is_null());
        }
        let port = self.api_servers.first().and_then(|pod| flags_of(pod).get("secure-port")?.parse::<u16>().ok());
        if let Some(port) = port.filter(|port| *port != DEFAULT_PORT) {
            fields.init = json!({ "localAPIEndpoint": { "bindPort": port } });
        }
        // A kubelet does not start without the file that `kubelet-config` names, and `kubeadm join`
        // writes the CA to its usual place. A flag counts instead of that setting.
        let (kubelet, usual) = (self.kubelet_fields(), format!("{DEFAULT_CERTIFICATES_DIR}/ca.crt"));
        let folder = configuration.whole["certificatesDir"].as_str().unwrap_or(DEFAULT_CERTIFICATES_DIR);
        let clusters = format!("{}/ca.crt", folder.trim_end_matches('/'));
        let wanted = kubelet["authentication"]["x509"]["clientCAFile"].as_str().unwrap_or(&clusters);
        if wanted == clusters && clusters != usual {
            fields.join = json!({ "nodeRegistration": { "kubeletExtraArgs": { CLIENT_CA: usual } } });
        }
        // kubeadm writes the first node's file there for all. A node without it starts no Pod.
        if let Some(path) = kubelet["resolvConf"].as_str().filter(|path| !["", "/etc/resolv.conf"].contains(path)) {
            fields.kubelet = json!({ "resolvConf": path });
        }
        // Preflight compares these with each machine. A kubelet refuses swap unless it is told.
        if kubelet.is_object() {
            fields.kubelet["failSwapOn"] = (kubelet["failSwapOn"] != false).into();
        }
        if let Some(driver) = kubelet["cgroupDriver"].as_str() {
            fields.kubelet["cgroupDriver"] = driver.into();
        }
        fields
    }
}

/// Copies what an import takes over from `known` to `own`, where `own` does not say it. Feature
/// gates that `version` no longer has are left out. So is whatever does not fit a malformed `own`,
/// which is refused afterwards.
pub fn fill_in(own: &mut KubeadmFields, known: &KubeadmFields, version: &str) {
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
        let (has, theirs) = (Flags::of(own, program), Flags::of(known, program));
        let lacking = names.iter().filter(|name| has.get(name).is_none());
        for (name, value) in lacking.filter_map(|name| Some((*name, theirs.get(name)?))) {
            if program == API_SERVER && !is_mounted(own, value) {
                continue;
            }
            let entry = json!({ "name": name, "value": value });
            match place(own, &has.path) {
                Some(Value::Object(map)) => drop(map.insert(name.to_owned(), value.into())),
                Some(Value::Array(list)) => list.push(entry),
                Some(nothing @ Value::Null) => *nothing = json!([entry]),
                Some(_) | None => {}
            }
        }
    }
}

/// Whether these fields say where on the machine a file of the API server is. A patch may mount it.
fn is_mounted(fields: &KubeadmFields, file: &str) -> bool {
    let volumes = at(fields, API_SERVER)["extraVolumes"].as_array().into_iter().flatten();
    let folders = volumes.filter_map(|volume| volume["mountPath"].as_str());
    folders.chain([DEFAULT_CERTIFICATES_DIR]).any(|folder| Path::new(file).starts_with(folder))
}

fn copy(own: &mut KubeadmFields, known: &KubeadmFields, path: &str) {
    let value = at(known, path);
    if !value.is_null()
        && value != ""
        && let Some(nothing @ Value::Null) = place(own, path)
    {
        nothing.clone_from(value);
    }
}

/// The place at a path, made if it is missing. `None` if something on the way is no object.
fn place<'a>(fields: &'a mut KubeadmFields, path: &str) -> Option<&'a mut Value> {
    let mut parts = path.split('.');
    let tree = match parts.next()? {
        "init" => &mut fields.init,
        "join" => &mut fields.join,
        "kubelet" => &mut fields.kubelet,
        _ => &mut fields.cluster,
    };
    parts.try_fold(tree, |tree, name| if tree.is_null() || tree.is_object() { Some(&mut tree[name]) } else { None })
}
