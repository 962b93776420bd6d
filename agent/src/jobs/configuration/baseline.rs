//! The baseline: what kubeadm rendered and Muster delivered on this node. Any difference between
//! the baseline and the node's files is a local change.

use std::collections::BTreeMap;
use std::io;

use muster_model::configuration::difference::Difference;
use muster_model::configuration::{APPLIED_PATH, NodeConfiguration};
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use super::render::{ConfigMaps, Patches, Rendered, Renderer};
use super::sans::{Sans, configured_sans};
use super::transaction::Transaction;
use super::{BASELINE, Scope, applied, documents, managed_files, manifest};
use crate::host::Host;
use crate::host::content::{file_sha256, read_text, sha256};
use crate::host::static_pods::API;
use crate::instruction::PayloadFile;
use crate::jobs::kubeadm::change_detection::{api_server_version, upgraded_ms};
use crate::jobs::write_failure;
use crate::report::JobResult;

/// The expected content of a node's files.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Baseline {
    /// The static Pod manifests and the kubelet configuration.
    pub(crate) rendered: Rendered,
    /// The files that Muster has delivered, by path.
    pub(crate) files: BTreeMap<String, DeliveredFile>,
    /// The SANs that come from the cluster's configuration, as opposed to those added by hand.
    pub(crate) sans: Sans,
    /// The API server version, last upgrade time and patches for which `rendered` is valid. `None`
    /// if the files have to be rendered again.
    inputs: Option<Inputs>,
}

/// The digest and permissions of a file that Muster has delivered.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct DeliveredFile {
    sha256: String,
    mode: u32,
}

/// The node properties that affect which files kubeadm renders. If they change outside a Muster
/// job, the expected files must be rendered again.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Inputs {
    api_server_version: String,
    /// The time of the last `kubeadm upgrade`, in Unix milliseconds.
    upgraded_ms: u64,
    /// The digest of each patch file, by path.
    patches: BTreeMap<String, String>,
}

/// Returns the paths of the files in the node's kubeadm patches directories.
pub(super) fn patch_files(host: &dyn Host) -> Vec<String> {
    let NodeConfiguration { control_plane, kubelet, .. } = applied(host).unwrap_or_default();
    let mut directories = vec![control_plane.patches, kubelet.patches];
    directories.dedup();
    directories.iter().flat_map(|directory| Patches::list(host, directory).unwrap_or_default()).collect()
}

/// Returns the `rendered` manifest with the startup probe's `failureThreshold` of the `live` one.
/// kubeadm derives it from the timeouts of `kubeadm init` or `join`, which no ConfigMap records.
fn with_startup_threshold(rendered: &str, live: &str) -> String {
    let threshold =
        |text: &str| manifest::parse(text)["spec"]["containers"][0]["startupProbe"]["failureThreshold"].as_u64();
    let Some(((old, new), at)) = threshold(rendered).zip(threshold(live)).zip(rendered.find("startupProbe:")) else {
        return rendered.to_owned();
    };
    let (before, probe) = rendered.split_at(at);
    before.to_owned() + &probe.replacen(&format!("failureThreshold: {old}"), &format!("failureThreshold: {new}"), 1)
}

impl DeliveredFile {
    /// Describes a file from a job's payload.
    pub(crate) fn of(file: &PayloadFile) -> Self {
        Self { sha256: sha256(&file.content), mode: file.mode }
    }
}

impl Inputs {
    /// Checks whether the node still has these inputs. A manifest that is missing or invalid names no
    /// version, and is a local change rather than an upgrade.
    fn hold(&self, host: &dyn Host) -> bool {
        let now = Self::observe(host);
        (now.upgraded_ms, &now.patches) == (self.upgraded_ms, &self.patches)
            && (now.api_server_version.is_empty() || now.api_server_version == self.api_server_version)
    }

    fn observe(host: &dyn Host) -> Self {
        let with_digest = |path: String| file_sha256(host, &path).map(|digest| (path, digest));
        Self {
            api_server_version: api_server_version(host),
            upgraded_ms: upgraded_ms(host),
            patches: patch_files(host).into_iter().filter_map(with_digest).collect(),
        }
    }
}

impl Baseline {
    /// Reads the expected content of the node's files from disk. If it is missing or invalid,
    /// returns an empty baseline that counts as outdated.
    pub(crate) fn load(host: &dyn Host) -> Self {
        serde_json::from_str(&read_text(host, BASELINE)).unwrap_or_default()
    }

    /// Writes the expected content of the node's files to disk.
    pub(crate) fn save(&self, host: &dyn Host) -> io::Result<()> {
        host.write_atomic(BASELINE, 0o600, &Zeroizing::new(serde_json::to_vec(self)?))
    }

    /// Saves the expected content of the node's files, and marks it as valid for the node's current
    /// API server version, last upgrade time and patches.
    pub(crate) fn save_as_current(&mut self, host: &dyn Host) -> io::Result<()> {
        self.inputs = Some(Inputs::observe(host));
        self.save(host)
    }

    /// Marks the stored baseline (the expected file contents) as up to date after a job has changed
    /// the node's version or patches. Does nothing if it has not been rendered.
    pub(crate) fn confirm(host: &dyn Host) -> io::Result<()> {
        let mut baseline = Self::load(host);
        let is_stale = baseline.inputs.as_ref().is_some_and(|inputs| !inputs.hold(host));
        if is_stale { baseline.save_as_current(host) } else { Ok(()) }
    }

    /// Checks whether the expected files in this baseline still match what kubeadm would render. A
    /// rendered baseline always counts as current while an update is in progress, because the
    /// update writes it together with the node's files.
    pub(crate) fn is_current(&self, host: &dyn Host) -> bool {
        self.inputs.as_ref().is_some_and(|inputs| Transaction::is_open(host) || inputs.hold(host))
    }

    /// Returns this baseline with the expected manifests and kubelet configuration cleared, so that
    /// they have to be rendered again.
    pub(crate) fn without_rendered(self) -> Self {
        Self { rendered: Rendered::new(), inputs: None, ..self }
    }

    /// Creates the baseline for drift detection from the files that the server sent for a join or
    /// an adoption. Does nothing if `payload` has no node configuration.
    pub(crate) fn start(host: &dyn Host, payload: &[PayloadFile]) -> io::Result<()> {
        let Some(node) = payload.iter().find(|file| file.path == APPLIED_PATH) else { return Ok(()) };
        let paths = managed_files(&serde_json::from_slice(&node.content).unwrap_or_default());
        let delivered = payload.iter().filter(|file| paths.contains(&file.path));
        let files = delivered.map(|file| (file.path.clone(), DeliveredFile::of(file))).collect();
        Self { files, ..Self::default() }.save(host)
    }

    /// Records the current content of the files at `paths` as their expected content. Call this
    /// right after kubeadm has written them.
    pub(crate) fn accept(&mut self, host: &dyn Host, paths: impl IntoIterator<Item = String>) {
        for path in paths.into_iter().filter(|path| host.exists(path)) {
            let text = read_text(host, &path).as_str().to_owned();
            self.rendered.insert(path, text);
        }
    }

    /// Renders the node's expected files from kubeadm's ConfigMaps and the configuration `node`,
    /// and saves them as the baseline for drift detection.
    pub(crate) async fn render(
        &mut self,
        renderer: &Renderer<'_>,
        maps: &ConfigMaps,
        node: &NodeConfiguration,
    ) -> Result<(), JobResult> {
        let (host, mut rendered) = (renderer.host, Rendered::new());
        // Observe first, so that a change during the rendering outdates the result.
        let (inputs, maps) = (Inputs::observe(host), maps.at_running_versions(host));
        for scope in Scope::of_node(host.exists(&API.manifest())) {
            let patches = Patches::read(host, &scope.part(node).patches)?;
            rendered.extend(Box::pin(renderer.render(*scope, &maps, &patches)).await?);
        }
        for (path, text) in &mut rendered {
            *text = with_startup_threshold(text, &read_text(host, path));
        }
        for (certificate, names) in configured_sans(&maps.cluster) {
            self.sans.entry(certificate).or_default().extend(names);
        }
        (self.rendered, self.inputs) = (rendered, Some(inputs));
        self.save(host).map_err(write_failure(BASELINE))
    }

    /// Checks whether the file at `path` is one that Muster delivered, with the same content.
    pub(crate) fn is_unchanged(&self, host: &dyn Host, path: &str) -> bool {
        self.files.get(path).is_some_and(|file| file_sha256(host, path).as_ref() == Some(&file.sha256))
    }

    /// Returns the local changes to the manifests or the kubelet configuration of `scope`.
    pub(crate) fn document_drift(&self, host: &dyn Host, scope: Scope) -> Vec<Difference> {
        let mut drift = Vec::new();
        for (component, path) in scope.documents().into_iter().filter(|(_, path)| host.exists(path)) {
            if let Some(expected) = self.rendered.get(&path) {
                let live = manifest::document(component, &read_text(host, &path));
                drift.extend(live.changes_from(&manifest::document(component, expected)));
            }
        }
        drift
    }

    /// Returns the local changes to all files of `scope` on a node with the configuration `node`.
    pub(crate) fn drift(&self, host: &dyn Host, scope: Scope, node: &NodeConfiguration) -> Vec<Difference> {
        let is_edited = |path: &&String| self.files.contains_key(*path) && !self.is_unchanged(host, path);
        let mut drift = self.document_drift(host, scope);
        drift.extend(scope.part(node).files.iter().filter(is_edited).map(|path| Difference::of_file(path)));
        drift
    }

    /// Checks whether the manifest or kubelet configuration at `path` is known to have no drift.
    pub(crate) fn matches(&self, host: &dyn Host, path: &str) -> bool {
        let component = documents().into_iter().find(|(_, other)| other == path).map(|(component, _)| component);
        let Some((component, expected)) = component.zip(self.rendered.get(path)) else { return false };
        self.is_current(host)
            && manifest::document(component, &read_text(host, path)) == manifest::document(component, expected)
    }
}

#[cfg(test)]
mod tests {
    use super::with_startup_threshold;

    #[test]
    fn rendered_manifest_takes_only_the_startup_threshold_from_the_live_one() {
        let pod = |liveness: u32, startup: u32| {
            format!(
                "spec:\n  containers:\n  - livenessProbe:\n      failureThreshold: {liveness}\n    \
                 startupProbe:\n      failureThreshold: {startup}\n"
            )
        };
        assert_eq!(with_startup_threshold(&pod(24, 24), &pod(3, 60)), pod(24, 60));
        assert_eq!(with_startup_threshold(&pod(8, 24), ""), pod(8, 24));
    }
}
