//! Converts an existing `kubeadm init` or `kubeadm join` configuration file into a cluster spec.

#[cfg(test)]
mod regression_tests;

use muster_model::{Certificates, ClusterSpec, KubeadmFields, NamedNode, NodeName, Pool, Role};
use serde_json::Value;

use crate::{
    cluster_configuration::{ClusterConfiguration, KEY},
    cluster_spec,
    config::{ExtraProblem, external_etcd_files, validate_extra},
    cross_field_validation, node_specific_flags, spec_secrets,
    version::{KubernetesVersion, VersionError},
};

/// The result of converting a kubeadm configuration file.
#[derive(Debug)]
pub struct ConvertedConfig {
    /// The cluster spec, with one pool for each role.
    pub spec: ClusterSpec,
    /// The kubeadm fields that were left out of the converted spec, each with the reason. Field
    /// values are not included, because they may be secret.
    pub excluded: Vec<String>,
    /// The validation errors and warnings for the converted spec, each with its field path.
    pub warnings: Vec<String>,
}

/// An error converting a kubeadm configuration file.
#[derive(Debug, thiserror::Error)]
pub enum KubeadmFileError {
    /// A document in the file is not valid YAML or has no `kind`. Holds the document's 1-based
    /// position, but not its text, which may contain a token.
    #[error(
        "document {0} is not valid YAML with a `kind`: check for tabs, duplicate keys, a missing `---`, and shell \
         or template syntax"
    )]
    Yaml(usize),
    /// The file has no `ClusterConfiguration` document. Muster needs it for the Kubernetes version
    /// and the control-plane endpoint.
    #[error(
        "the file has no ClusterConfiguration; to get it from a cluster, run: kubectl -n kube-system get \
         configmap kubeadm-config -o jsonpath='{{.data.ClusterConfiguration}}'"
    )]
    NoCluster,
    /// `kubernetesVersion` is not set. kubeadm would use its own default, which Muster can't
    /// determine.
    #[error("the ClusterConfiguration has no version: add kubernetesVersion with the desired version")]
    NoVersion,
    /// The file's `kubernetesVersion` is invalid.
    #[error("kubernetesVersion: {0}; set it to the desired version")]
    Version(#[from] VersionError),
}

/// Checks the `apiVersion` lines to detect whether `text` is a kubeadm configuration file or a
/// ConfigMap that contains one.
#[must_use]
pub fn is_kubeadm_file(text: &str) -> bool {
    let has = |group: &str| {
        let lines = text.trim_start_matches('\u{feff}').lines();
        let mut apis = lines.filter_map(|line| line.trim_start().strip_prefix("apiVersion:"));
        apis.any(|api| api.trim().trim_start_matches(['"', '\'']).starts_with(group))
    };
    has("kubeadm.k8s.io/") && !has("muster")
}

/// Converts the documents of a kubeadm configuration file into a cluster spec.
///
/// # Errors
/// Returns a [`KubeadmFileError`] if a document is not valid YAML, or if there is no
/// `ClusterConfiguration` with a valid `kubernetesVersion`.
pub fn read(text: &str) -> Result<ConvertedConfig, KubeadmFileError> {
    let (mut fields, mut excluded) = (KubeadmFields::default(), Vec::new());
    let mut configuration = None;
    let numbered = documents(text).into_iter().enumerate();
    for (at, document) in
        numbered.flat_map(|(at, text)| unwrap_config_maps(text).into_iter().map(move |text| (at, text)))
    {
        let unreadable = KubeadmFileError::Yaml(at + 1);
        let Some(mut tree) = tree_of(&document) else { return Err(unreadable) };
        let (Some(kind), Some(of_document)) = (tree["kind"].as_str().map(str::to_owned), tree.as_object_mut()) else {
            return Err(unreadable);
        };
        of_document.remove("apiVersion");
        of_document.remove("kind");
        let target = match kind.as_str() {
            "InitConfiguration" => &mut fields.init,
            "ClusterConfiguration" => {
                configuration = Some(ClusterConfiguration::parse(&document).map_err(|_| unreadable)?);
                &mut fields.cluster
            }
            "JoinConfiguration" => &mut fields.join,
            "KubeletConfiguration" => &mut fields.kubelet,
            "KubeProxyConfiguration" => &mut fields.proxy,
            _ => {
                excluded.push(format!("{kind}: not supported in a cluster file"));
                continue;
            }
        };
        *target = tree;
    }
    let configuration = configuration.ok_or(KubeadmFileError::NoCluster)?;
    if configuration.kubernetes_version.is_empty() {
        return Err(KubeadmFileError::NoVersion);
    }
    let version = KubernetesVersion::parse(&configuration.kubernetes_version)?;
    let mut spec = ClusterSpec { pools: pools(&mut fields, &mut excluded), ..ClusterSpec::default() };
    spec.name = take(&mut fields.cluster, "/clusterName").unwrap_or_else(|| "kubernetes".to_owned());
    spec.key_algorithm = take(&mut fields.cluster, "/encryptionAlgorithm").and_then(|word| word.parse().ok());
    spec.kubernetes.version = version.to_string();
    spec.kubernetes.endpoint = configuration.endpoint().unwrap_or_default();
    for moved in ["/kubernetesVersion", "/controlPlaneEndpoint", "/networking"] {
        take(&mut fields.cluster, moved);
    }
    let networking = configuration.networking;
    spec.kubernetes.pod_subnet = networking.pod_subnet;
    spec.kubernetes.service_subnet = networking.service_subnet;
    spec.kubernetes.dns_domain = networking.dns_domain;
    spec.kubeadm = drop_unsupported_fields(fields, &version, &cross_field_validation::known(&spec), &mut excluded);
    if external_etcd_files(&spec.kubeadm).is_some() {
        // `kubeadm-certs` would have to hold the etcd client files, which Muster does not have.
        let control_planes = spec.pools.iter_mut().filter(|pool| pool.role == Role::ControlPlane);
        control_planes.for_each(|pool| pool.certificates = Certificates::Direct);
    }
    // The caller may still set the name, and reports a missing endpoint itself.
    let is_open =
        |field: &str| field == "metadata.name" || field.ends_with("endpoint") && spec.endpoint_host().is_empty();
    let mut faults = cluster_spec::faults(&spec);
    faults.retain(|fault| !is_open(&fault.field));
    faults.extend(cross_field_validation::warnings(&spec));
    Ok(ConvertedConfig { warnings: cross_field_validation::format_faults(&faults), spec, excluded })
}

fn tree_of(document: &str) -> Option<Value> {
    serde_saphyr::from_str_with_options(document, serde_saphyr::options! { with_snippet: false }).ok()
}

/// Extracts the configurations from a ConfigMap or a list of ConfigMaps, as printed by kubectl. Any
/// other document is returned unchanged.
fn unwrap_config_maps(document: String) -> Vec<String> {
    let tree = tree_of(&document).unwrap_or_default();
    let maps = tree["items"].as_array().map_or(std::slice::from_ref(&tree), Vec::as_slice);
    let data = maps.iter().filter(|map| map["kind"] == "ConfigMap").map(|map| &map["data"]);
    let inside = data.flat_map(|data| [KEY, "kubelet", "config.conf"].map(|key| data[key].as_str()));
    let inside: Vec<String> = inside.flatten().map(str::to_owned).collect();
    if inside.is_empty() { vec![document] } else { inside }
}

/// Checks whether a line is the YAML document separator `---`, optionally followed by a comment.
fn is_separator(line: &str) -> bool {
    line.strip_prefix("---").map(str::trim).is_some_and(|rest| rest.is_empty() || rest.starts_with('#'))
}

/// Splits YAML text into documents, dropping the empty ones.
fn documents(text: &str) -> Vec<String> {
    let mut documents = vec![String::new()];
    for line in text.trim_start_matches('\u{feff}').lines() {
        match documents.last_mut() {
            Some(last) if !is_separator(line) => last.extend([line, "\n"]),
            _ => documents.push(String::new()),
        }
    }
    let has_content = |line: &str| !line.trim().is_empty() && !line.trim_start().starts_with('#');
    documents.retain(|document| document.lines().any(has_content));
    documents
}

/// Creates a control-plane pool and a worker pool. If the `InitConfiguration` names a node, adds
/// that node to the control-plane pool.
fn pools(fields: &mut KubeadmFields, excluded: &mut Vec<String>) -> Vec<Pool> {
    let name = take(&mut fields.init, "/nodeRegistration/name").filter(|name| !name.is_empty());
    let name = name.and_then(|name| {
        // kubeadm also converts the name to lower case.
        let name = NodeName::parse(&name.to_ascii_lowercase());
        name.map_err(|_| excluded.push("init.nodeRegistration.name: it is not a DNS name".to_owned())).ok()
    });
    let address = take(&mut fields.init, "/localAPIEndpoint/advertiseAddress");
    let address = address.filter(|address| !node_specific_flags::is_local_host(address)).unwrap_or_default();
    if name.is_none() && !address.is_empty() {
        excluded.push(
            "init.localAPIEndpoint.advertiseAddress: it differs from node to node, and this node has no \
            name: set its name and address in spec.pools[].nodes"
                .to_owned(),
        );
    }
    let node = name.map(|name| NamedNode { address, ..NamedNode::new(name) });
    let mut pools = Pool::one_per_role();
    let control_planes = pools.iter_mut().find(|pool| pool.role == Role::ControlPlane);
    control_planes.into_iter().for_each(|pool| pool.nodes.extend(node.clone()));
    pools
}

/// Removes the field at a JSON pointer and returns its value if it is a string.
fn take(tree: &mut Value, pointer: &str) -> Option<String> {
    let (parent, name) = pointer.rsplit_once('/')?;
    let value = tree.pointer_mut(parent)?.as_object_mut()?.remove(name)?;
    value.as_str().map(str::to_owned)
}

/// Removes the kubeadm fields that are not allowed in a Muster cluster file.
pub(crate) fn drop_unsupported_fields(
    mut fields: KubeadmFields,
    version: &KubernetesVersion,
    known: &node_specific_flags::ClusterHosts,
    excluded: &mut Vec<String>,
) -> KubeadmFields {
    let first = |fields: &KubeadmFields| match validate_extra(version, fields) {
        Err(problems) => problems.0.into_iter().next(),
        Ok(()) => {
            let one = node_specific_flags::find(fields, known).into_iter().find(|one| one.is_certain)?;
            Some(ExtraProblem { path: one.path, reason: one.reason.to_owned() })
        }
    };
    // One at a time: removing one field may also solve the next problem.
    while let Some(ExtraProblem { path, reason }) = first(&fields) {
        let (section, rest) = path.split_once('.').unwrap_or((&path, ""));
        let tree = match section {
            "init" => &mut fields.init,
            "cluster" => &mut fields.cluster,
            "join" => &mut fields.join,
            "kubelet" => &mut fields.kubelet,
            _ => &mut fields.proxy,
        };
        remove(tree, rest);
        excluded.push(format!("{path}: {reason}"));
    }
    excluded.extend(spec_secrets::remove_secrets(&mut fields).iter().map(ToString::to_string));
    let KubeadmFields { init, cluster, join, kubelet, proxy } = &mut fields;
    [init, cluster, join, kubelet, proxy].into_iter().for_each(prune_empty);
    fields
}

/// Removes the value at a path such as `etcd.local.extraArgs.name`. If the path does not exist,
/// removes its nearest existing parent instead.
fn remove(tree: &mut Value, path: &str) {
    let mut pointer = format!("/{}", path.replace(['.', '['], "/").replace(']', ""));
    while let Some((parent, name)) = pointer.rsplit_once('/') {
        let was_removed = match tree.pointer_mut(parent) {
            Some(Value::Object(fields)) => fields.remove(name).is_some(),
            Some(Value::Array(items)) => {
                let before = items.len();
                // Arguments in a list are addressed by name.
                items.retain(|item| item["name"] != name);
                items.len() < before
            }
            _ => false,
        };
        if was_removed {
            return;
        }
        pointer = parent.to_owned();
    }
    *tree = Value::Null;
}

/// Removes nulls, empty objects, and lists of flags that have become empty.
fn prune_empty(tree: &mut Value) {
    let Value::Object(fields) = tree else { return };
    fields.values_mut().for_each(prune_empty);
    fields.retain(|name, value| match value {
        Value::Null => false,
        Value::Array(flags) if name.ends_with("xtraArgs") => !flags.is_empty(),
        _ => true,
    });
    if fields.is_empty() {
        *tree = Value::Null;
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::cluster_spec::faults;

    const FILE: &str = "\u{feff}# ours
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
bootstrapTokens: [{ token: abcdef.0123456789abcdef }]
certificateKey: 90223a846236efff2967865d914e9d00f4284f3ca4652a2fbcace0860ec352e0
localAPIEndpoint: { advertiseAddress: 192.0.2.11, bindPort: 8443 }
nodeRegistration:
  name: cp1
  kubeletExtraArgs: [{ name: node-ip, value: 192.0.2.11 }, { name: v, value: \"2\" }]
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
clusterName: prod
kubernetesVersion: v1.36.2
controlPlaneEndpoint: k8s.prod
networking: { podSubnet: 10.244.0.0/16 }
apiServer: { certSANs: [k8s.example.com] }
---
apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
mode: ipvs
---
apiVersion: example.com/v1
kind: Other
";

    #[test]
    fn kubeadm_file_converts_to_valid_cluster_spec() {
        assert!(is_kubeadm_file(FILE) && !is_kubeadm_file("apiVersion: muster/v1\nkind: Cluster\n"));
        let ConvertedConfig { spec, excluded, .. } = read(FILE).unwrap();
        assert_eq!(faults(&spec), []);
        assert_eq!((spec.name.as_str(), spec.kubernetes.endpoint.as_str()), ("prod", "k8s.prod:6443"));
        assert_eq!(spec.kubernetes.pod_subnet, "10.244.0.0/16");
        let node = &spec.pools[0].nodes[0];
        assert_eq!((node.name.as_str(), node.address.as_str()), ("cp1", "192.0.2.11"));
        let kubeadm = serde_json::to_value(&spec.kubeadm).unwrap();
        let expected = json!({
            "init": {
                "localAPIEndpoint": { "bindPort": 8443 },
                "nodeRegistration": { "kubeletExtraArgs": [{ "name": "v", "value": "2" }] },
            },
            "cluster": { "apiServer": { "certSANs": ["k8s.example.com"] } },
            "proxy": { "mode": "ipvs" },
        });
        assert_eq!(kubeadm, expected);
        let message = excluded.join("\n");
        for field in ["init.bootstrapTokens: ", "init.certificateKey: ", "kubeletExtraArgs.node-ip: ", "Other: "] {
            assert!(message.contains(field), "{message}");
        }
        assert!(!message.contains("0123456789abcdef") && !message.contains("90223a"), "{message}");
    }

    #[test]
    fn dropping_an_invalid_kubelet_flag_keeps_the_other_flags_and_fields() {
        let flag = |name: &str| json!({ "name": name, "value": "a" });
        let registration =
            |args: Value| json!({ "nodeRegistration": { "criSocket": "unix:///a", "kubeletExtraArgs": args } });
        let args = json!([flag("node-ip"), flag("x"), flag("x"), flag("x"), flag("v")]);
        let fields = KubeadmFields { join: registration(args), ..KubeadmFields::default() };
        let mut excluded = Vec::new();
        let kept = drop_unsupported_fields(
            fields,
            &KubernetesVersion::parse("v1.30.8").unwrap(),
            &node_specific_flags::ClusterHosts::default(),
            &mut excluded,
        );
        assert_eq!(kept.join, registration(json!([flag("v")])));
        assert_eq!(excluded.len(), 2, "{excluded:?}");
    }

    #[test]
    fn file_with_external_etcd_converts_to_valid_spec() {
        let etcd =
            "etcd: { external: { endpoints: [\"https://192.0.2.31:2379\"], caFile: /etc/etcd/ca.crt } }\napiServer:";
        let ConvertedConfig { spec, .. } = read(&FILE.replace("apiServer:", etcd)).unwrap();
        assert!(spec.kubeadm.has_external_etcd());
        assert_eq!(faults(&spec), []);
    }

    #[test]
    fn invalid_file_is_rejected_without_quoting_content() {
        let without = FILE.replace("kind: ClusterConfiguration", "kind: Other");
        assert!(matches!(read(&without), Err(KubeadmFileError::NoCluster)));
        assert!(matches!(read(&FILE.replace("v1.36.2", "stable-1")), Err(KubeadmFileError::Version(_))));
        let message = read(&FILE.replace("token: abcdef", "token: [abcdef")).unwrap_err().to_string();
        assert!(message.contains("document 1") && !message.contains("abcdef"), "{message}");
    }

    #[test]
    fn document_separator_may_have_trailing_comment() {
        assert_eq!(documents("a: 1\n--- # the kubelet's\nb: 2\n---\n# nothing\n--- \nc: ---\n").len(), 3);
    }

    #[test]
    fn flag_that_contains_a_secret_is_left_out_of_the_converted_config() {
        let flags = "extraArgs: [{ name: oidc-client-secret, value: hunter2 }, { name: v, value: \"2\" }], certSANs";
        let ConvertedConfig { spec, excluded, .. } = read(&FILE.replace("certSANs", flags)).unwrap();
        assert_eq!(spec.kubeadm.cluster["apiServer"]["extraArgs"], json!([{ "name": "v", "value": "2" }]));
        let message = excluded.join("\n");
        assert!(message.contains("cluster.apiServer.extraArgs[0]: ") && !message.contains("hunter2"), "{message}");
    }
}
