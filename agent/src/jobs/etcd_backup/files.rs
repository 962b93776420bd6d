//! Collects the files that a control plane needs to run on another machine: its manifests, the keys
//! that all control planes share, and its configuration files.

use std::collections::BTreeMap;
use std::io::{self, Read as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use muster_model::configuration::APPLIED_PATH;
use muster_trust::snapshot::{HostFile, PREAMBLE_BYTES_MAX, is_host_path};
use serde_json::Value;
use zeroize::Zeroizing;

use crate::clients::etcd::Access;
use crate::host::Host;
use crate::host::static_pods::{API, ETCD, PODS, Pod};
use crate::jobs::configuration::{self, manifest};
use crate::jobs::kubeadm::change_detection::KUBELET_CONFIG;

/// Files by their absolute path on the host.
pub(crate) type Files = BTreeMap<String, HostFile>;
/// The mode and the content that files are about to get, by their absolute path. `None` stands for a deletion.
pub(crate) type PlannedFiles = BTreeMap<String, Option<(u32, Zeroizing<Vec<u8>>)>>;

/// The maximum size of one file in bytes. It equals the limit of a ConfigMap.
const FILE_BYTES_MAX: u64 = 1 << 20;
const PKI: &str = "/etc/kubernetes/pki";
/// The files in [`PKI`] that are the same on all control planes. An external CA has no key here.
const SHARED_PKI: [&str; 8] =
    ["ca.crt", "ca.key", "front-proxy-ca.crt", "front-proxy-ca.key", "etcd/ca.crt", "etcd/ca.key", "sa.pub", "sa.key"];
/// The certificates, keys and kubeconfigs that kubeadm creates for each node, relative to
/// `/etc/kubernetes` and without their extensions.
const NODE_CREDENTIALS: [&str; 12] = [
    "admin",
    "super-admin",
    "kubelet",
    "controller-manager",
    "scheduler",
    "pki/apiserver",
    "pki/apiserver-kubelet-client",
    "pki/apiserver-etcd-client",
    "pki/front-proxy-client",
    "pki/etcd/server",
    "pki/etcd/peer",
    "pki/etcd/healthcheck-client",
];
/// The file names of the distributions' CA bundles, which belong to the operating system.
const SYSTEM_CA_BUNDLES: [&str; 4] = ["ca-certificates.crt", "ca-bundle.crt", "ca-bundle.pem", "tls-ca-bundle.pem"];
/// The flags that name a file which a component writes.
const OUTPUT_FLAGS: [&str; 3] = ["audit-log-path", "log-file", "log-outputs"];
const ENCRYPTION_FLAG: &str = "encryption-provider-config";

/// Reads the files that a snapshot of `host` includes.
///
/// # Errors
/// Returns a message if a file is unreadable or too large, or if the manifest of a stacked etcd or the API
/// server, `ca.crt` or the encryption configuration is missing.
pub(super) fn collect(host: &dyn Host) -> Result<Files, String> {
    let mut collector = Collector { host, planned: &PlannedFiles::new(), files: Files::new(), bytes: 0 };
    let applied = configuration::applied(host).unwrap_or_default();
    let known = (PODS.map(Pod::manifest).into_iter())
        .chain(SHARED_PKI.map(|name| format!("{PKI}/{name}")))
        .chain([APPLIED_PATH, KUBELET_CONFIG].map(str::to_owned))
        .chain(patches(host, &applied.control_plane.patches)?)
        .chain(patches(host, &applied.kubelet.patches)?)
        .chain(configuration::managed_files(&applied));
    for path in known {
        collector.add(&path)?;
    }
    for component in PODS {
        collector.add_named_by(&pod(&collector.files, component))?;
    }
    let files = collector.files;
    let mut required = vec![format!("{PKI}/ca.crt")];
    let is_external = Access::find(host).is_ok_and(|access| !access.is_static_pod);
    let mut needed = [API, ETCD].into_iter().filter(|component| *component == API || !is_external);
    if let Some(invalid) = needed.find(|component| !pod(&files, *component).is_object()) {
        return Err(format!("{} is missing or is not a Pod manifest: restore that file", invalid.manifest()));
    }
    let api = pod(&files, API);
    if let Some(path) = manifest::flag(&api, ENCRYPTION_FLAG) {
        let unmounted =
            || format!("the API server's --{ENCRYPTION_FLAG} is {path}, but no hostPath volume contains it");
        required.push(on_host(&api, path).ok_or_else(unmounted)?);
    }
    match required.iter().find(|path| !files.contains_key(*path)) {
        Some(path) => Err(format!("a restore needs {path}, but it is missing or is not a regular file")),
        None => Ok(files),
    }
}

/// Reads the files that a snapshot would include for `pod`, once `host` has the `planned` files.
///
/// # Errors
/// Returns a message if a file is unreadable or too large.
pub(crate) fn files_named_by(host: &dyn Host, pod: &Value, planned: &PlannedFiles) -> Result<Files, String> {
    let mut collector = Collector { host, planned, files: Files::new(), bytes: 0 };
    collector.add_named_by(pod)?;
    Ok(collector.files)
}

/// Parses the manifest of `component`. Returns null if it is missing or invalid.
pub(super) fn pod(files: &Files, component: Pod) -> Value {
    files.get(&component.manifest()).map(parse).unwrap_or_default()
}

fn parse(file: &HostFile) -> Value {
    std::str::from_utf8(&file.content).map(manifest::parse).unwrap_or_default()
}

/// Lists the kubeadm patches in `directory`, which may also hold unrelated files.
fn patches(host: &dyn Host, directory: &str) -> Result<Vec<String>, String> {
    if directory.is_empty() {
        return Ok(Vec::new());
    }
    let names = host.files(directory).map_err(|error| format!("cannot read {directory}: {error}"))?;
    let is_patch = |name: &&String| {
        let mut targets =
            PODS.iter().map(|pod| pod.name).chain(["kubeletconfiguration", "corednsdeployment", "kubeproxydaemonset"]);
        let has_extension = matches!(name.rsplit_once('.'), Some((_, "yaml" | "json")));
        has_extension && targets.any(|target| name.starts_with(target))
    };
    Ok(names.iter().filter(is_patch).map(|name| normalise(&format!("{directory}/{name}"))).collect())
}

/// Removes the empty, `.` and `..` components of an absolute path.
fn normalise(path: &str) -> String {
    let mut names = vec![""];
    for name in path.split('/') {
        match name {
            "" | "." => {}
            ".." => names.truncate(names.len().saturating_sub(1).max(1)),
            name => names.push(name),
        }
    }
    names.join("/")
}

/// Translates an absolute path in the containers of `pod` to the path on the host.
fn on_host(pod: &Value, path: &str) -> Option<String> {
    manifest::path_on_host(pod, &normalise(path)).map(|path| normalise(&path)).filter(|it| is_host_path(it))
}

/// Checks whether the file at `path` belongs to this machine, and must not replace another's.
fn is_machine_specific(path: &str) -> bool {
    match path.strip_prefix("/etc/kubernetes/") {
        Some(name) => {
            matches!(name.rsplit_once('.'), Some((stem, "conf" | "crt" | "key")) if NODE_CREDENTIALS.contains(&stem))
        }
        None => {
            path.rsplit('/').next().is_some_and(|name| SYSTEM_CA_BUNDLES.contains(&name))
                || ["/proc", "/sys", "/dev"].iter().any(|directory| manifest::is_within(path, directory))
        }
    }
}

/// Appends the strings in a configuration file that may be paths. Relative ones are resolved
/// against the file's `directory`, as in kubeconfigs and admission configurations.
fn referenced_paths(value: &Value, directory: &Path, paths: &mut Vec<String>) {
    match value {
        Value::Object(fields) => fields.values().for_each(|field| referenced_paths(field, directory, paths)),
        Value::Array(items) => items.iter().for_each(|item| referenced_paths(item, directory, paths)),
        Value::String(text) if !text.contains(char::is_whitespace) => {
            paths.push(directory.join(text).to_string_lossy().into_owned());
        }
        _ => {}
    }
}

struct Collector<'a> {
    host: &'a dyn Host,
    planned: &'a PlannedFiles,
    files: Files,
    /// The total size of `files`.
    bytes: usize,
}

impl Collector<'_> {
    /// Adds the file at `path`, unless it does not exist or is not a regular file. Follows symlinks.
    fn add(&mut self, path: &str) -> Result<(), String> {
        if self.files.contains_key(path) {
            return Ok(());
        }
        let file = match self.planned.get(path) {
            Some(planned) => planned.clone().map(|(mode, content)| HostFile { mode, content }),
            None => read(self.host, path).map_err(|error| format!("cannot read {path}: {error}"))?,
        };
        let Some(file) = file else { return Ok(()) };
        self.bytes += file.content.len();
        if file.content.len() as u64 > FILE_BYTES_MAX || self.bytes > PREAMBLE_BYTES_MAX {
            return Err(format!(
                "cannot include {path} in the snapshot: reduce the control plane's configuration files to 1 MiB each \
                 and 4 MiB in total"
            ));
        }
        self.files.insert(path.to_owned(), file);
        Ok(())
    }

    /// Adds the files that the flags of `pod` name, and the files that those name in turn.
    fn add_named_by(&mut self, pod: &Value) -> Result<(), String> {
        let (outputs, inputs): (Vec<_>, Vec<_>) =
            manifest::flags(pod).into_iter().partition(|(name, _)| OUTPUT_FLAGS.contains(name));
        // `--tls-sni-cert-key` has the form `CERTIFICATE,KEY:DOMAINS`.
        let paths = |flags: Vec<(&str, &str)>| -> Vec<String> {
            let values = flags.into_iter().flat_map(|(_, value)| value.split([',', ':']));
            values.filter(|value| value.starts_with('/')).map(str::to_owned).collect()
        };
        let mut seen: Vec<String> = paths(outputs).iter().filter_map(|path| on_host(pod, path)).collect();
        let mut queue = paths(inputs);
        while let Some(in_container) = queue.pop() {
            let Some(path) = on_host(pod, &in_container) else { continue };
            if is_machine_specific(&path) || seen.contains(&path) {
                continue;
            }
            self.add(&path)?;
            if let (Some(file), Some(directory)) = (self.files.get(&path), Path::new(&in_container).parent()) {
                referenced_paths(&parse(file), directory, &mut queue);
                seen.push(path);
            }
        }
        Ok(())
    }
}

/// Reads at most one byte more than [`FILE_BYTES_MAX`]. Returns `None` if there is no regular file.
fn read(host: &dyn Host, path: &str) -> io::Result<Option<HostFile>> {
    use io::ErrorKind::{InvalidFilename, InvalidInput, NotADirectory, NotFound};
    let file = match host.open_regular(path) {
        Err(error) if matches!(error.kind(), NotFound | NotADirectory | InvalidFilename | InvalidInput) => {
            return Ok(None);
        }
        file => file?,
    };
    let (mode, mut content) = (file.metadata()?.permissions().mode() & 0o777, Zeroizing::new(Vec::new()));
    file.take(FILE_BYTES_MAX + 1).read_to_end(&mut content)?;
    Ok(Some(HostFile { mode, content }))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::host::RealHost;

    /// Returns a control plane whose API server has `flags`, and mounts `/srv/keys` at `/enc`.
    fn control_plane(root: &Path, flags: &[&str], paths: &[&str]) -> RealHost {
        let host = RealHost::new(root.to_owned(), "", String::new());
        let mounts = json!([{ "name": "a", "mountPath": "/enc" }, { "name": "b", "mountPath": "/etc" }]);
        let volumes = json!([{ "name": "a", "hostPath": { "path": "/srv/keys/" } }, { "name": "b", "hostPath": { "path": "/etc" } }]);
        let pod =
            json!({ "spec": { "containers": [{ "command": flags, "volumeMounts": mounts }], "volumes": volumes } });
        host.write_atomic(&API.manifest(), 0o600, pod.to_string().as_bytes()).unwrap();
        for path in paths.iter().copied().chain([ETCD.manifest().as_str(), "/etc/kubernetes/pki/ca.crt"]) {
            host.write_atomic(path, 0o640, b"{}").unwrap();
        }
        host
    }

    #[test]
    fn snapshot_includes_configuration_files_but_no_logs_directories_or_node_credentials() {
        let root = tempfile::tempdir().unwrap();
        let flags = [
            "--encryption-provider-config",
            "/enc/e.yaml",
            "--admission-control-config-file=/enc/admission.yaml",
            "--tls-sni-cert-key=/etc/sni.crt,/etc/sni.key:a.example",
            "--audit-log-path=/enc/audit.log",
            "--cert-dir=/etc/ssl/certs",
            "--oidc-ca-file=/etc/ssl/certs/ca-certificates.crt",
            "--tls-private-key-file=/etc/kubernetes/pki/apiserver.key",
            "--kubeconfig=/etc/kubernetes/scheduler.conf",
            "--token-auth-file=/unmounted",
        ];
        let included = [
            "/etc/kubernetes/pki/sa.key",
            "/etc/sni.crt",
            "/etc/sni.key",
            "/p/etcd+json.json",
            "/srv/keys/e.yaml",
            "/srv/keys/limits.yaml",
        ];
        let excluded = [
            "/srv/keys/audit.log",
            "/etc/ssl/certs/ca-certificates.crt",
            "/etc/ssl/certs/other.pem",
            "/etc/kubernetes/pki/apiserver.key",
            "/etc/kubernetes/scheduler.conf",
            "/unmounted",
            "/p/notes.yaml",
        ];
        let host = control_plane(root.path(), &flags, &[included.as_slice(), &excluded].concat());
        let admission = b"plugins: [{path: limits.yaml}, {path: ./admission.yaml}, {path: /enc/audit.log}]";
        host.write_atomic("/srv/keys/admission.yaml", 0o600, admission).unwrap();
        let mut applied = muster_model::configuration::NodeConfiguration::default();
        applied.control_plane.patches = "/p/".to_owned();
        host.write_atomic(APPLIED_PATH, 0o600, json!(applied).to_string().as_bytes()).unwrap();
        let files = collect(&host).unwrap();
        let (api, etcd) = (API.manifest(), ETCD.manifest());
        let others = [api.as_str(), &etcd, APPLIED_PATH, "/etc/kubernetes/pki/ca.crt", "/srv/keys/admission.yaml"];
        let mut expected = [included.as_slice(), &others].concat();
        expected.sort_unstable();
        assert_eq!(files.keys().collect::<Vec<_>>(), expected);
        assert_eq!(files["/srv/keys/e.yaml"].mode, 0o640);
    }

    #[test]
    fn snapshot_fails_if_the_encryption_configuration_is_unmounted_missing_or_too_large() {
        let root = tempfile::tempdir().unwrap();
        let error = |path: &str| {
            collect(&control_plane(root.path(), &[&format!("--{ENCRYPTION_FLAG}={path}")], &[])).err().unwrap()
        };
        assert!(error("/encrypted/e.yaml").contains("no hostPath"));
        assert!(error("/enc/e.yaml").contains("needs /srv/keys/e.yaml"));
        std::fs::write(root.path().join("etc/e.yaml"), vec![b'#'; FILE_BYTES_MAX as usize + 1]).unwrap();
        assert!(error("/etc/e.yaml").contains("cannot include /etc/e.yaml"));
    }
}
