//! Reads the command-line flags of Kubernetes components from a cluster file's `kubeadm` section.

use std::path::Path;

use muster_model::KubeadmFields;
use serde_json::Value;

use crate::config::{Arg, read_args};

/// The path of the API server's settings, relative to `kubeadm:`.
pub(crate) const API_SERVER: &str = "cluster.apiServer";
/// The path of the controller manager's settings, relative to `kubeadm:` in the cluster file.
pub(crate) const CONTROLLER_MANAGER: &str = "cluster.controllerManager";
/// The path of the scheduler's settings, relative to `kubeadm:` in the cluster file.
pub(crate) const SCHEDULER: &str = "cluster.scheduler";
/// The path of the stacked etcd settings, relative to `kubeadm:` in the cluster file.
pub(crate) const ETCD: &str = "cluster.etcd.local";
/// The paths of the kubelet settings for the first control-plane node and for all other nodes.
pub(crate) const KUBELETS: [&str; 2] = ["init.nodeRegistration", "join.nodeRegistration"];

/// Returns the value at a path such as `cluster.etcd.local`, or null if there is none.
pub(crate) fn at<'a>(fields: &'a KubeadmFields, path: &str) -> &'a Value {
    let mut parts = path.split('.');
    let section = parts.next();
    let tree = fields.trees().into_iter().find(|(name, _)| Some(*name) == section);
    parts.fold(tree.map_or(&Value::Null, |(_, tree)| tree), |tree, name| &tree[name])
}

/// The flags of one component, in their configured order.
pub(crate) struct Flags {
    /// The path of the field that lists these flags, relative to `kubeadm:` in the cluster file.
    pub(crate) path: String,
    /// The flags. Empty if the field is malformed, which schema validation reports.
    pub(crate) all: Vec<Arg>,
}

impl Flags {
    /// Reads the flags of a component. `program` is the path of the component's settings, such as
    /// [`API_SERVER`].
    pub(crate) fn for_component(fields: &KubeadmFields, program: &str) -> Self {
        let name = if KUBELETS.contains(&program) { "kubeletExtraArgs" } else { "extraArgs" };
        let path = format!("{program}.{name}");
        Self { all: read_args(at(fields, &path)).unwrap_or_default(), path }
    }

    /// Returns the last value of a flag, or `None` if the flag is absent or that value is empty.
    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        self.all.iter().rfind(|arg| arg.name == name).map(|arg| arg.value.as_str()).filter(|value| !value.is_empty())
    }

    /// Returns the path of a flag, relative to `kubeadm:`.
    pub(crate) fn path_of(&self, name: &str) -> String {
        format!("{}.{name}", self.path)
    }
}

/// The flags whose value is the path of a file that must exist at startup, grouped by component.
const FILES: [(&str, &[&str]); 3] = [
    (
        API_SERVER,
        &[
            "admission-control-config-file",
            "audit-policy-file",
            "audit-webhook-config-file",
            "authentication-config",
            "authentication-token-webhook-config-file",
            "authorization-config",
            "authorization-webhook-config-file",
            "egress-selector-config-file",
            "encryption-provider-config",
            "kubelet-certificate-authority",
            "oidc-ca-file",
            "token-auth-file",
            "tracing-config-file",
        ],
    ),
    (CONTROLLER_MANAGER, &["cluster-signing-cert-file", "cluster-signing-key-file", "root-ca-file"]),
    (SCHEDULER, &["config"]),
];

/// A file that a control-plane component reads at startup.
pub(crate) struct NeededFile {
    /// The component that reads the file, identified by the path of its settings, such as
    /// [`API_SERVER`].
    pub(crate) program: &'static str,
    /// The path of the flag that names the file, relative to `kubeadm:`.
    pub(crate) flag: String,
    /// The file's path inside the component's container.
    pub(crate) file: String,
}

/// Returns the files that control-plane components need according to their flags.
pub(crate) fn needed_files(fields: &KubeadmFields) -> Vec<NeededFile> {
    let mut all = Vec::new();
    for (program, names) in FILES {
        let flags = Flags::for_component(fields, program);
        let given = names.iter().filter_map(|name| Some((flags.path_of(name), flags.get(name)?.to_owned())));
        all.extend(given.map(|(flag, file)| NeededFile { program, flag, file }));
    }
    all
}

/// Returns the host path of `file`, a path in the container of the component with these `settings`.
fn host_path(settings: &Value, file: &str) -> String {
    let volumes = settings["extraVolumes"].as_array().into_iter().flatten();
    let mounted = volumes.filter_map(|volume| {
        let rest = Path::new(file).strip_prefix(volume["mountPath"].as_str()?).ok()?.to_str()?;
        Some((rest.len(), format!("{}/{rest}", volume["hostPath"].as_str()?.trim_end_matches('/'))))
    });
    // The innermost volume wins. kubeadm's own volumes use the same path on the host and in the
    // container.
    mounted.min().map_or_else(|| file.to_owned(), |(_, path)| path.trim_end_matches('/').to_owned())
}

/// Returns the host path of the file that the API server's `flag` names, or `None` if the
/// `ClusterConfiguration` fields in `cluster` do not set the flag.
#[must_use]
pub fn api_server_file(cluster: &Value, flag: &str) -> Option<String> {
    let settings = &cluster["apiServer"];
    let flag = read_args(&settings["extraArgs"])?.into_iter().rfind(|arg| arg.name == flag)?;
    (!flag.value.is_empty()).then(|| host_path(settings, &flag.value))
}

/// Returns the host paths of the files that must exist on a control-plane node: files named by
/// flags, and the TLS files for external etcd.
#[must_use]
pub fn host_files(fields: &KubeadmFields) -> Vec<String> {
    let on_machine = |NeededFile { program, file, .. }| host_path(at(fields, program), &file);
    let of_etcd = ["caFile", "certFile", "keyFile"].map(|name| fields.cluster["etcd"]["external"][name].as_str());
    needed_files(fields).into_iter().map(on_machine).chain(of_etcd.into_iter().flatten().map(str::to_owned)).collect()
}
