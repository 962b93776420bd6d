//! Describes an existing cluster as a cluster file: the settings in kubeadm's ConfigMaps that differ
//! from kubeadm's defaults, and the names of its Nodes.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use muster_model::NAMED_NODES_MAX;
use muster_model::{ClusterSpec, KubeadmFields, NamedNode, NodeName, claim::word};
use serde_json::{Value, json};

use super::{Survey, control_planes::flags_of};
use crate::{
    config::{DEFAULT_CERTIFICATES_DIR, has_feature_gate},
    cross_field_validation::check_node_name,
    endpoint::DEFAULT_PORT,
    flags::{Flags, KUBELETS, at},
    kubeadm_file::drop_unsupported_fields,
    subnets,
    version::KubernetesVersion,
};

/// kubeadm's defaults for the `cluster`, `kubelet` and `proxy` sections of a cluster file.
const DEFAULTS: &str = include_str!("defaults.yaml");
/// The top-level fields that Muster derives from other parts of the cluster file.
const DERIVED_FIELDS: [&str; 8] = [
    "apiVersion",
    "kind",
    "certificatesDir",
    "clusterName",
    "controlPlaneEndpoint",
    "encryptionAlgorithm",
    "kubernetesVersion",
    "networking",
];
/// The position of the cluster DNS address in the Service subnet (kubeadm's `GetDNSIP`).
const DNS_ADDRESS_OFFSET: u8 = 10;
/// The kubelet flag for the CA that verifies the API server's client certificate.
const CLIENT_CA: &str = "client-ca-file";

impl Survey {
    /// Copies the cluster's key algorithm and non-default kubeadm settings into `spec`, which must
    /// already have the cluster's version, subnets and DNS domain. Returns a warning for each
    /// setting that a cluster file cannot hold.
    pub fn copy_settings(&self, spec: &mut ClusterSpec) -> Vec<String> {
        let Some(configuration) = self.configuration.as_found() else { return Vec::new() };
        let mut notes = Vec::new();
        // Certificate renewals create keys with this algorithm.
        if let Some(algorithm) = configuration.whole["encryptionAlgorithm"].as_str() {
            spec.key_algorithm = algorithm.parse().ok();
            notes.extend(spec.key_algorithm.is_none().then(|| {
                format!("Muster does not support {} keys: renewed certificates get RSA-2048 keys", word(algorithm))
            }));
        }
        let mut fields = KubeadmFields {
            cluster: configuration.whole.clone(),
            kubelet: self.kubelet_fields(),
            proxy: crate::live_document::parse("config.conf", &self.proxy).unwrap_or_default().into_value(),
            ..KubeadmFields::default()
        };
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
        let directory = configuration.whole["certificatesDir"].as_str().unwrap_or(DEFAULT_CERTIFICATES_DIR);
        let ca_file = format!("{}/ca.crt", directory.trim_end_matches('/'));
        let uses_ca_file =
            fields.kubelet["authentication"]["x509"]["clientCAFile"].as_str().is_none_or(|it| it == ca_file);
        if uses_ca_file && ca_file != default_ca_file() {
            add_flag(&mut fields, KUBELETS[1], CLIENT_CA, &default_ca_file());
        }
        let defaults = defaults(spec, &ca_file);
        let KubeadmFields { cluster, kubelet, proxy, .. } = &mut fields;
        for (section, tree) in [("cluster", cluster), ("kubelet", kubelet), ("proxy", proxy)] {
            if let Value::Object(tree) = tree {
                tree.retain(|name, _| !DERIVED_FIELDS.contains(&name.as_str()));
            }
            remove_defaults(tree, &defaults[section]);
        }
        spec.kubeadm = self.keep_supported(fields, &spec.kubernetes.version, &mut notes);
        notes
    }

    /// Lists each Node by name in the first pool of `spec` that has the Node's role. Returns a
    /// warning if any Node is left out.
    pub fn list_nodes(&self, spec: &mut ClusterSpec) -> Option<String> {
        let Some(nodes) = &self.node_roles else {
            return Some("the kubeconfig's user could not list the Nodes, so the cluster file lists none".to_owned());
        };
        let mut first_left_out = None;
        for (text, role) in nodes {
            let is_valid = |name: &NodeName| check_node_name(name).is_ok() && spec.check_name_for(*role, name).is_ok();
            let name = NodeName::parse(text).ok().filter(is_valid);
            let pool = spec.pools.iter_mut().find(|pool| pool.role == *role && pool.nodes.len() < NAMED_NODES_MAX);
            match pool.zip(name) {
                Some((pool, name)) => pool.nodes.push(NamedNode::new(name)),
                None => first_left_out = first_left_out.or(Some(text)),
            }
        }
        first_left_out.map(|name| {
            format!(
                "the cluster file lacks some Nodes, such as {}: a pool lists at most {NAMED_NODES_MAX}, a name has at \
                 most 63 characters, and a worker cannot have a name of the API server",
                word(name)
            )
        })
    }

    /// Removes the secret, node-specific and invalid fields, and adds a warning to `notes` for each.
    pub(super) fn keep_supported(
        &self,
        fields: KubeadmFields,
        version: &str,
        notes: &mut Vec<String>,
    ) -> KubeadmFields {
        // Without a valid version, the spec is rejected later.
        let (Ok(version), Some(configuration)) = (KubernetesVersion::parse(version), self.configuration.as_found())
        else {
            return KubeadmFields::default();
        };
        let mut excluded = Vec::new();
        let fields = drop_unsupported_fields(fields, &version, &self.known(configuration), &mut excluded);
        notes.extend(excluded.iter().map(|why| format!("the cluster file leaves out kubeadm.{why}")));
        fields
    }
}

fn default_ca_file() -> String {
    format!("{DEFAULT_CERTIFICATES_DIR}/ca.crt")
}

/// Returns [`DEFAULTS`] together with the defaults that kubeadm derives from the cluster's subnets,
/// DNS domain and CA file.
fn defaults(spec: &ClusterSpec, ca_file: &str) -> Value {
    let mut defaults: Value = serde_saphyr::from_str(DEFAULTS).unwrap_or_default();
    let services = subnets::parse(spec.service_subnets());
    let dns_address = services.first().map(|subnet| match subnet.network() {
        IpAddr::V4(first) => Ipv4Addr::from(first.to_bits().wrapping_add(DNS_ADDRESS_OFFSET.into())).to_string(),
        IpAddr::V6(first) => Ipv6Addr::from(first.to_bits().wrapping_add(DNS_ADDRESS_OFFSET.into())).to_string(),
    });
    let domain = Some(spec.kubernetes.dns_domain.as_str()).filter(|domain| !domain.is_empty());
    defaults["kubelet"]["clusterDNS"] = json!([dns_address]);
    defaults["kubelet"]["clusterDomain"] = domain.unwrap_or("cluster.local").into();
    defaults["kubelet"]["authentication"]["x509"]["clientCAFile"] = ca_file.into();
    defaults["proxy"]["clusterCIDR"] = spec.kubernetes.pod_subnet.as_str().into();
    defaults
}

/// Removes the fields of `tree` that are null, empty objects, or equal to those in `defaults`.
fn remove_defaults(tree: &mut Value, defaults: &Value) {
    let Value::Object(fields) = tree else { return };
    fields.retain(|name, value| {
        let default = &defaults[name.as_str()];
        remove_defaults(value, default);
        !value.is_null() && *value != *default && !value.as_object().is_some_and(serde_json::Map::is_empty)
    });
}

/// Fills in the kubeadm fields `own` of a cluster file from the `stored` fields of an imported
/// cluster.
///
/// If the file has no `kubeadm` section, it inherits the stored section, without the feature gates
/// that Kubernetes `version` no longer supports. Otherwise it inherits only the immutable fields,
/// so that removing any other field from the file removes it from the cluster.
pub fn merge_imported_fields(own: &mut KubeadmFields, stored: &KubeadmFields, version: &str) {
    if *own == KubeadmFields::default() {
        own.clone_from(stored);
        if let (Ok(version), Some(Value::Object(gates))) =
            (KubernetesVersion::parse(version), own.cluster.get_mut("featureGates"))
        {
            gates.retain(|name, _| has_feature_gate(&version, name));
        }
        return;
    }
    if own.cluster["etcd"]["local"].is_null() {
        copy(own, stored, "cluster.etcd.external");
    }
    if !own.has_external_etcd() {
        copy(own, stored, "cluster.etcd.local.dataDir");
    }
    copy(own, stored, "cluster.caCertificateValidityPeriod");
    copy(own, stored, "init.localAPIEndpoint.bindPort");
    let client_ca =
        |fields: &KubeadmFields| Flags::for_component(fields, KUBELETS[1]).get(CLIENT_CA).map(str::to_owned);
    if client_ca(own).is_none() && client_ca(stored) == Some(default_ca_file()) {
        add_flag(own, KUBELETS[1], CLIENT_CA, &default_ca_file());
    }
}

/// Appends a flag to those of a component. `program` is the path of the component's settings.
/// Malformed fields are left unchanged.
pub(super) fn add_flag(fields: &mut KubeadmFields, program: &str, name: &str, value: &str) {
    let path = Flags::for_component(fields, program).path;
    let entry = json!({ "name": name, "value": value });
    match entry_at_path(fields, &path) {
        Some(Value::Object(map)) => drop(map.insert(name.to_owned(), value.into())),
        Some(Value::Array(list)) => list.push(entry),
        Some(nothing @ Value::Null) => *nothing = json!([entry]),
        Some(_) | None => {}
    }
}

fn copy(own: &mut KubeadmFields, stored: &KubeadmFields, path: &str) {
    let value = at(stored, path);
    if !value.is_null()
        && let Some(nothing @ Value::Null) = entry_at_path(own, path)
    {
        nothing.clone_from(value);
    }
}

/// Returns the value at a dotted path in the `init`, `join` or `cluster` section, creating it if it
/// is missing. Returns `None` if a parent is not an object.
pub(super) fn entry_at_path<'a>(fields: &'a mut KubeadmFields, path: &str) -> Option<&'a mut Value> {
    let mut parts = path.split('.');
    let tree = match parts.next()? {
        "init" => &mut fields.init,
        "join" => &mut fields.join,
        _ => &mut fields.cluster,
    };
    parts.try_fold(tree, |tree, name| if tree.is_null() || tree.is_object() { Some(&mut tree[name]) } else { None })
}
