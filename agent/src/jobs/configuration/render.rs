//! Renders static Pod manifests and the kubelet's configuration, without installing them.
//!
//! The agent runs dry runs of `kubeadm init phase`. Given the same configuration and patches, they
//! generate the same files as `kubeadm join` and `kubeadm upgrade`.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use muster_model::Cause;
use muster_model::release::VersionNumbers;
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;
use zeroize::Zeroizing;

use super::Scope;
use super::manifest::{flag, is_within, parse};
use crate::clients::api::{self, Request};
use crate::host::content::read_text;
use crate::host::static_pods::{API, ETCD, Pod};
use crate::host::{Call, EntryKind, Host};
use crate::jobs::kubeadm::Scrubber;
use crate::jobs::kubeadm::call::run;
use crate::jobs::kubeadm::change_detection::{KUBELET_CONFIG, api_server_version};
use crate::jobs::{failed, write_failure};
use crate::report::JobResult;

/// The temporary kubeadm configuration file. `/run` is a tmpfs.
pub(crate) const CONFIG: &str = "/run/muster/upgrade.yaml";
/// The temporary directory for a copy of the patches and for new certificates.
pub(crate) const WORK: &str = "/run/muster/render";
/// The annotation from which `kubeadm upgrade` reads an API server's address.
const ENDPOINT: &str = "kubeadm.kubernetes.io/kube-apiserver.advertise-address.endpoint";
/// The kubelet configuration field that kubeadm sets for each node separately.
const RUNTIME_ENDPOINT: &str = "containerRuntimeEndpoint";
/// The timeout for one kubeadm phase. Generating a 4096-bit RSA key takes seconds.
const PHASE_TIMEOUT: Duration = Duration::from_secs(60);

/// kubeadm's temporary directory, which it never cleans up.
pub(super) const TMP: &str = "/etc/kubernetes/tmp";

/// The content of rendered files, by their path on the node.
pub(crate) type Rendered = BTreeMap<String, String>;

/// Returns the image of the Pod's main container, ignoring sidecar containers that kubeadm patches
/// added.
pub(crate) fn image(manifest: &str, pod: Pod) -> Option<String> {
    let manifest = parse(manifest);
    let own = manifest["spec"]["containers"].as_array()?.iter().find(|container| container["name"] == pod.name)?;
    own["image"].as_str().map(str::to_owned)
}

/// Returns the image in the Pod's currently installed manifest.
pub(crate) fn current_image(host: &dyn Host, pod: Pod) -> Option<String> {
    image(&read_text(host, &pod.manifest()), pod)
}

/// Splits an image reference (`HOST:PORT/NAME:TAG@DIGEST`) into name and tag, dropping the digest.
pub(crate) fn name_and_tag(image: &str) -> (&str, &str) {
    let image = image.split('@').next().unwrap_or_default();
    image.rsplit_once(':').filter(|(_, tag)| !tag.contains('/')).unwrap_or((image, ""))
}

/// Parses the version in an image's tag.
pub(crate) fn version(image: Option<String>) -> Option<VersionNumbers> {
    VersionNumbers::of(name_and_tag(&image?).1)
}

/// Checks whether 2 versions are known and differ at most in their patch number.
pub(crate) fn is_same_minor(one: Option<VersionNumbers>, other: Option<VersionNumbers>) -> bool {
    one.zip(other).is_some_and(|(one, other)| (one.major, one.minor) == (other.major, other.minor))
}

/// Checks whether `name` is safe as the name of an etcd member in a manifest.
pub(crate) fn is_member_name(name: &str) -> bool {
    !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte))
}

/// Returns the name of the member in etcd's manifest. After a conversion, it differs from the node's name.
pub(crate) fn member_name(host: &dyn Host) -> Option<String> {
    flag(&parse(&read_text(host, &ETCD.manifest())), "name").filter(|name| is_member_name(name)).map(str::to_owned)
}

/// Returns the advertised address of this machine's API server.
pub(crate) fn endpoint(host: &dyn Host) -> Option<SocketAddr> {
    parse(&read_text(host, &API.manifest()))["metadata"]["annotations"][ENDPOINT].as_str()?.parse().ok()
}

/// Writes YAML `documents` to [`CONFIG`].
pub(crate) fn write_documents(host: &dyn Host, documents: &[&Value]) -> Result<(), JobResult> {
    let documents: Vec<String> = documents.iter().map(ToString::to_string).collect();
    // kubeadm parses a file that begins with a brace as a single JSON document.
    let text = format!("# Written by muster-agent.\n{}\n", documents.join("\n---\n"));
    host.write_atomic(CONFIG, 0o600, text.as_bytes()).map_err(write_failure(CONFIG))
}

/// The cluster-wide configuration that kubeadm reads from its ConfigMaps.
#[derive(Clone)]
pub(crate) struct ConfigMaps {
    /// The `ClusterConfiguration` from `kubeadm-config`.
    pub(crate) cluster: Value,
    /// The `KubeletConfiguration` from `kubelet-config`.
    pub(crate) kubelet: Value,
}

impl ConfigMaps {
    /// Returns the API requests that read the ConfigMaps `kubeadm-config` and `kubelet-config`.
    /// Every kubelet's credentials allow these requests.
    pub(crate) fn requests() -> [Request; 2] {
        ["kubeadm-config", "kubelet-config"]
            .map(|name| Request::get(format!("/api/v1/namespaces/kube-system/configmaps/{name}")))
    }

    /// Extracts the `ClusterConfiguration` from the ConfigMap `kubeadm-config`.
    pub(crate) fn cluster_configuration(map: &Value) -> Value {
        parse(&api::text(&map["data"]["ClusterConfiguration"]))
    }

    /// Parses the responses to [`Self::requests`].
    pub(crate) fn parse(cluster: &Value, kubelet: &Value) -> Result<Self, JobResult> {
        let (cluster, kubelet) = (Self::cluster_configuration(cluster), parse(&api::text(&kubelet["data"]["kubelet"])));
        match (cluster.is_object(), kubelet.is_object()) {
            (false, _) => Err(failed(Cause::InvalidConfiguration, "kubeadm-config has no ClusterConfiguration")),
            (_, false) => Err(failed(Cause::InvalidConfiguration, "kubelet-config has no KubeletConfiguration")),
            _ => Ok(Self { cluster, kubelet }),
        }
    }

    /// Returns a copy of this configuration with `kubernetesVersion` set to `version`.
    pub(crate) fn at_version(&self, version: &str) -> Self {
        let mut maps = self.clone();
        json_patch::merge(&mut maps.cluster, &json!({ "kubernetesVersion": version }));
        maps
    }

    /// Returns a copy of this configuration whose `certificatesDir` is an empty directory. The
    /// kubelet configuration rendered from it is unchanged.
    ///
    /// This is needed on a worker, which has `ca.crt` but no `ca.key`. Every `kubeadm init phase`
    /// then assumes an external CA, and fails because the control plane's certificates are missing
    /// (`UsingExternalCA` in kubeadm 1.34, `app/phases/certs/certs.go`).
    fn without_certificates(&self) -> Self {
        let mut maps = self.clone();
        if let Some(directory) = self.cluster["certificatesDir"].as_str()
            && api::text(&self.kubelet["authentication"]["x509"]["clientCAFile"]).is_empty()
        {
            let x509 = json!({ "clientCAFile": format!("{directory}/ca.crt") });
            json_patch::merge(&mut maps.kubelet, &json!({ "authentication": { "x509": x509 } }));
        }
        json_patch::merge(&mut maps.cluster, &json!({ "certificatesDir": format!("{WORK}/no-certificates") }));
        maps
    }

    /// Returns a copy of this configuration with the API server and etcd versions that this node
    /// runs. These differ from the cluster's after a partial upgrade. An explicitly configured etcd
    /// image tag is kept.
    pub(crate) fn at_running_versions(&self, host: &dyn Host) -> Self {
        // An image tag cannot contain `+`.
        let running = api_server_version(host).replace('_', "+");
        let mut maps = if VersionNumbers::of(&running).is_some() { self.at_version(&running) } else { self.clone() };
        let etcd = &self.cluster["etcd"];
        if let Some(image) = current_image(host, ETCD)
            && etcd["external"].is_null()
            && api::text(&etcd["local"]["imageTag"]).is_empty()
        {
            let tag = name_and_tag(&image).1;
            json_patch::merge(&mut maps.cluster, &json!({ "etcd": { "local": { "imageTag": tag } } }));
        }
        maps
    }
}

/// The content of a kubeadm patches directory.
pub(crate) struct Patches {
    directory: String,
    /// The content of each file, by its path on the node.
    files: BTreeMap<String, Zeroizing<Vec<u8>>>,
}

impl Patches {
    /// Lists the paths of the patch files below `directory`. An empty `directory` string means that
    /// no patches are configured.
    pub(crate) fn list(host: &dyn Host, directory: &str) -> io::Result<Vec<String>> {
        let mut paths = Vec::new();
        if directory.is_empty() {
            return Ok(paths);
        }
        for entry in host.entries(directory.trim_end_matches('/'))? {
            let path = format!("{}/{}", directory.trim_end_matches('/'), entry.name);
            paths.extend(if entry.kind == EntryKind::File { vec![path] } else { Self::list(host, &path)? });
        }
        Ok(paths)
    }

    /// Reads the patches in `directory`.
    pub(crate) fn read(host: &dyn Host, directory: &str) -> Result<Self, JobResult> {
        let unreadable = |path: &str, error: io::Error| {
            failed(Cause::InvalidConfiguration, format!("cannot read the kubeadm patches in {path}: {error}"))
        };
        let mut patches = Self { directory: directory.trim_end_matches('/').to_owned(), files: BTreeMap::new() };
        for path in Self::list(host, directory).map_err(|error| unreadable(directory, error))? {
            match host.read(&path) {
                // kubeadm does not follow a symlink to a directory either.
                Err(error) if error.kind() == io::ErrorKind::IsADirectory => {}
                content => patches.set(&path, Some(Zeroizing::new(content.map_err(|error| unreadable(&path, error))?))),
            }
        }
        Ok(patches)
    }

    /// Checks whether `path` is in the patches directory.
    pub(crate) fn covers(&self, path: &str) -> bool {
        !self.directory.is_empty() && is_within(path, &self.directory)
    }

    /// Replaces or removes the patch at `path`, in memory only. Ignores other files.
    pub(crate) fn set(&mut self, path: &str, content: Option<Zeroizing<Vec<u8>>>) {
        match content.filter(|_| self.covers(path)) {
            Some(content) => self.files.insert(path.to_owned(), content),
            None => self.files.remove(path),
        };
    }

    /// Writes the patches to a temporary directory below [`WORK`] and returns its path, or `None`
    /// if there are no patches.
    fn stage(&self, host: &dyn Host) -> io::Result<Option<String>> {
        host.remove_all(WORK)?;
        for (path, content) in &self.files {
            host.write_atomic(&format!("{WORK}{path}"), 0o600, content)?;
        }
        Ok((!self.files.is_empty()).then(|| format!("{WORK}{}", self.directory)))
    }
}

/// Runs phases of `kubeadm init` that generate files for this node.
pub(crate) struct Renderer<'a> {
    /// The machine on which kubeadm runs.
    pub(crate) host: &'a dyn Host,
    /// The kubeadm binary to run.
    pub(crate) kubeadm: &'static str,
    /// The Kubernetes node name.
    pub(crate) node_name: &'a str,
    /// The token that cancels kubeadm.
    pub(crate) stop: &'a CancellationToken,
    /// The redactor for kubeadm's errors.
    pub(crate) scrubber: &'a Scrubber,
}

impl Renderer<'_> {
    /// Renders the files of `scope`, and deletes kubeadm's temporary directories. Omits the static
    /// Pods that this node does not have, such as etcd if it is external.
    pub(crate) async fn render(
        &self,
        scope: Scope,
        maps: &ConfigMaps,
        patches: &Patches,
    ) -> Result<Rendered, JobResult> {
        let paths = scope.documents().into_iter().map(|(_, path)| path);
        let paths: Vec<String> = paths.filter(|path| scope == Scope::Kubelet || self.host.exists(path)).collect();
        self.render_paths(scope, maps, patches, &paths).await
    }

    /// Renders the files of `scope` that have these `paths`, and deletes kubeadm's temporary directories.
    pub(crate) async fn render_paths(
        &self,
        scope: Scope,
        maps: &ConfigMaps,
        patches: &Patches,
        paths: &[String],
    ) -> Result<Rendered, JobResult> {
        let before = kubeadm_tmp_dirs(self.host);
        let outcome = self.dry_run(scope, maps, patches).await;
        let mut created = kubeadm_tmp_dirs(self.host);
        created.retain(|path| path.contains("dryrun") && !before.contains(path));
        let rendered = outcome.and_then(|()| self.collect(paths, &created));
        for path in created.iter().map(String::as_str).chain([WORK]) {
            if let Err(error) = self.host.remove_all(path) {
                tracing::warn!(%error, "cannot delete {path}");
            }
        }
        // kubeadm names the copy of a patch, but the user must correct the original.
        rendered.map_err(|outcome| match outcome {
            JobResult::Failed(failure) => {
                let cause = if failure.cause == Cause::Unknown { Cause::InvalidConfiguration } else { failure.cause };
                failed(cause, failure.message.replace(WORK, ""))
            }
            other => other,
        })
    }

    async fn dry_run(&self, scope: Scope, maps: &ConfigMaps, patches: &Patches) -> Result<(), JobResult> {
        let cannot = |why: &str| Err(failed(Cause::InvalidConfiguration, why));
        let mut init = self.init_configuration(&maps.cluster);
        if let Some(directory) = patches.stage(self.host).map_err(write_failure(WORK))? {
            init["patches"] = json!({ "directory": directory });
        }
        if scope == Scope::Kubelet {
            let maps = maps.without_certificates();
            write_documents(self.host, &[&init, &maps.cluster, &maps.kubelet])?;
            return self.run_phase(&["kubelet-start", "--dry-run"]).await;
        } else if maps.cluster["featureGates"]["RootlessControlPlane"] == true {
            return cannot("kubeadm's dry run does not support the feature gate RootlessControlPlane");
        } else if endpoint(self.host).is_none() {
            return cannot("the API server's manifest has no advertise address annotation");
        }
        write_documents(self.host, &[&init, &maps.cluster])?;
        self.run_phase(&["control-plane", "all", "--dry-run"]).await?;
        self.run_phase(&["etcd", "local", "--dry-run"]).await
    }

    fn collect(&self, paths: &[String], directories: &[String]) -> Result<Rendered, JobResult> {
        let mut rendered = Rendered::new();
        for path in paths {
            let name = path.rsplit('/').next().unwrap_or_default();
            let mut texts = directories.iter().map(|directory| read_text(self.host, &format!("{directory}/{name}")));
            let Some(text) = texts.find(|text| !text.is_empty()) else {
                return Err(failed(Cause::InvalidConfiguration, format!("kubeadm did not write {name} under {TMP}")));
            };
            let text = if path == KUBELET_CONFIG {
                self.with_live_runtime_endpoint(&text)
            } else if *path == ETCD.manifest() {
                self.with_member_name(&text, member_name(self.host).as_deref().unwrap_or(self.node_name))
            } else {
                text.as_str().to_owned()
            };
            rendered.insert(path.clone(), text);
        }
        Ok(rendered)
    }

    /// Replaces the node's name, which kubeadm gives to the member in etcd's rendered `manifest`, with `name`.
    pub(crate) fn with_member_name(&self, manifest: &str, name: &str) -> String {
        let node = self.node_name;
        if flag(&parse(manifest), "name") != Some(node) {
            return manifest.to_owned();
        }
        let named = manifest.replacen(&format!("--name={node}"), &format!("--name={name}"), 1);
        named.replacen(&format!("--initial-cluster={node}="), &format!("--initial-cluster={name}="), 1)
    }

    /// Replaces the placeholder CRI socket in the rendered kubelet configuration `config` with the
    /// socket in the node's current configuration.
    fn with_live_runtime_endpoint(&self, config: &str) -> String {
        let live = parse(&read_text(self.host, KUBELET_CONFIG));
        let line = live[RUNTIME_ENDPOINT].as_str().map(|socket| format!("{RUNTIME_ENDPOINT}: {}", json!(socket)));
        let lines =
            config.lines().filter_map(|it| if it.starts_with(RUNTIME_ENDPOINT) { line.as_deref() } else { Some(it) });
        lines.flat_map(|it| [it, "\n"]).collect()
    }

    /// Returns the `InitConfiguration` that describes this node.
    pub(crate) fn init_configuration(&self, cluster: &Value) -> Value {
        // The socket and a worker's address are placeholders that disable kubeadm's auto-detection.
        let own = endpoint(self.host).unwrap_or_else(|| ([192, 0, 2, 1], API.port).into());
        json!({
            "apiVersion": cluster["apiVersion"],
            "kind": "InitConfiguration",
            "localAPIEndpoint": { "advertiseAddress": own.ip(), "bindPort": own.port() },
            "nodeRegistration": { "name": self.node_name, "criSocket": "unix:///run/unused.sock" },
        })
    }

    /// Runs `kubeadm init phase` with the configuration in [`CONFIG`].
    pub(crate) async fn run_phase(&self, words: &[&str]) -> Result<(), JobResult> {
        let words = [&["init", "phase"][..], words, &["--config", CONFIG][..]].concat();
        let call = Call { stop: self.stop.clone(), ..Call::new(self.kubeadm, &words, PHASE_TIMEOUT) };
        run(self.host, call, self.scrubber).await.map(drop)
    }
}

/// Returns the paths of kubeadm's directories in [`TMP`].
pub(crate) fn kubeadm_tmp_dirs(host: &dyn Host) -> Vec<String> {
    let entries = host.entries(TMP).unwrap_or_default().into_iter();
    let directories = entries.filter(|entry| entry.kind == EntryKind::Directory && entry.name.starts_with("kubeadm-"));
    directories.map(|entry| format!("{TMP}/{}", entry.name)).collect()
}
