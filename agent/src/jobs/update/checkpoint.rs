//! Checkpoints and backups that upgrade jobs write before making changes, so that they can resume
//! or roll back after a crash or power loss.

use std::collections::BTreeMap;
use std::io;

use zeroize::Zeroizing;

use super::Upgrade;
use crate::clients::api::{self, Request};
use crate::host::Host;
use crate::host::content::read_text;
use crate::host::static_pods::PODS;
use crate::instruction::JobKind;
use crate::jobs::configuration::baseline::Baseline;
use crate::jobs::configuration::render::kubeadm_tmp_dirs;
use crate::jobs::kubeadm::CRI_SOCKET_ANNOTATION;
use crate::jobs::kubeadm::change_detection::{KUBELET_CONFIG, KUBELET_FLAGS};
use crate::jobs::write_failure;
use crate::report::JobResult;

/// The staging directory for one target version's binaries, packages and checkpoints. It is deleted
/// once the kubelet is installed or upgraded.
pub(in crate::jobs) const STAGE: &str = "/var/lib/muster-upgrade";
/// The backup of the files that `kubeadm upgrade` overwrites. It exists only while that command
/// runs.
pub(super) const KUBELET_FILES: &str = "/etc/kubernetes/pki/muster-before-upgrade.json";

/// The file that backs up the kubelet's configuration and flags from before the upgrade, for
/// rollback.
const OLD_SETTINGS: &str = "/var/lib/muster-upgrade/old/settings.json";
/// The name of the checkpoint file that backs up the kubelet's expected configuration (its baseline
/// for drift detection) from before the upgrade.
const OLD_BASELINE: &str = "kubelet-baseline";
/// The file that stores the container runtime's socket path since Kubernetes 1.34. kubeadm creates
/// it during the upgrade to that version.
const INSTANCE: &str = "/var/lib/kubelet/instance-config.yaml";

/// The kubelet files that `kubeadm upgrade` creates or overwrites in place.
const OVERWRITTEN: [&str; 4] = [KUBELET_CONFIG, KUBELET_FLAGS, INSTANCE, "/etc/kubernetes/kubelet.conf"];
/// The name of the checkpoint file that lists the contents of `TMP` from before the upgrade job.
/// The job's cleanup keeps the listed directories.
const DIRECTORIES: &str = "directories";

/// File contents by path. They may contain secrets.
type Files = BTreeMap<String, Zeroizing<String>>;

/// Backs up the existing files among `paths` into the single file `into`.
fn save(host: &dyn Host, into: &str, paths: impl Iterator<Item = String>) -> io::Result<()> {
    let files: Files =
        paths.filter(|path| host.exists(path)).map(|path| (path.clone(), read_text(host, &path))).collect();
    let plain: BTreeMap<&str, &str> = files.iter().map(|(path, text)| (path.as_str(), text.as_str())).collect();
    host.write_atomic(into, 0o600, &Zeroizing::new(serde_json::to_vec(&plain)?))
}

/// Reads a backup written by [`save`].
fn load(host: &dyn Host, from: &str) -> io::Result<Files> {
    // Discard the parser's error, which could quote a secret.
    let plain: BTreeMap<String, String> = serde_json::from_str(&read_text(host, from))
        .map_err(|_| io::Error::other(format!("{from} is damaged: remove it")))?;
    Ok(plain.into_iter().map(|(path, text)| (path, Zeroizing::new(text))).collect())
}

pub(super) fn save_kubelet_files(host: &dyn Host) -> io::Result<()> {
    save(host, KUBELET_FILES, OVERWRITTEN.map(str::to_owned).into_iter().chain(PODS.map(|pod| pod.manifest())))
}

/// Flushes the kubelet files that `kubeadm upgrade` wrote, and deletes the backup of their previous
/// content.
pub(super) fn commit_kubelet_files(host: &dyn Host) -> io::Result<()> {
    host.sync_dirs(&["/etc/kubernetes", "/var/lib/kubelet"])?;
    host.remove(KUBELET_FILES)
}

/// Restores the kubelet's files after a failed `kubeadm upgrade`. Static Pod manifests are restored
/// only if they are missing or empty, because an upgraded component may not support a downgrade.
pub(super) fn restore_kubelet_files(host: &dyn Host) -> io::Result<()> {
    if !host.exists(KUBELET_FILES) {
        return Ok(());
    }
    let before = load(host, KUBELET_FILES)?;
    let missing = PODS.map(|pod| pod.manifest()).into_iter().filter(|path| read_text(host, path).is_empty());
    for path in OVERWRITTEN.map(str::to_owned).into_iter().chain(missing) {
        match before.get(&path) {
            Some(text) if *text == read_text(host, &path) => {}
            Some(text) => host.write_atomic(&path, 0o600, text.as_bytes())?,
            None if read_text(host, &path).is_empty() => host.remove(&path)?,
            // Keep the new file: kubeadm may have deleted the annotation that it replaces.
            None => {}
        }
    }
    host.remove(KUBELET_FILES)
}

/// Returns the path and a fingerprint of each static Pod manifest.
pub(super) fn manifest_stamps(host: &dyn Host) -> Vec<(String, u64)> {
    PODS.iter().map(|pod| (pod.manifest(), host.stamp(&pod.manifest()))).collect()
}

impl Upgrade<'_> {
    /// Backs up the kubelet's flags and its actual and expected configuration, unless an earlier
    /// job for the same target version already did.
    pub(super) fn save_old_settings(&self) -> Result<(), JobResult> {
        if self.host.exists(OLD_SETTINGS) {
            return Ok(());
        }
        self.write_checkpoint(OLD_BASELINE, Baseline::load(self.host).rendered.remove(KUBELET_CONFIG).as_slice())?;
        let paths = [KUBELET_CONFIG, KUBELET_FLAGS].map(str::to_owned).into_iter();
        save(self.host, OLD_SETTINGS, paths).map_err(write_failure(STAGE))
    }

    /// Restores what [`Self::save_old_settings`] backed up, if the backup exists.
    pub(super) fn restore_old_settings(&self) -> io::Result<()> {
        if !self.host.exists(OLD_SETTINGS) {
            return Ok(());
        }
        for (path, text) in load(self.host, OLD_SETTINGS)? {
            self.host.write_atomic(&path, 0o600, text.as_bytes())?;
        }
        let mut baseline = Baseline::load(self.host);
        match self.read_checkpoint(OLD_BASELINE).unwrap_or_default().pop() {
            Some(expected) => drop(baseline.rendered.insert(KUBELET_CONFIG.to_owned(), expected)),
            None => baseline = baseline.without_rendered(),
        }
        baseline.save(self.host)
    }

    /// Deletes the pre-upgrade backup of the kubelet's settings. Otherwise, rolling back a later
    /// retry of the upgrade would also undo configuration changes made in between.
    pub(super) fn delete_old_settings(&self) -> Result<(), JobResult> {
        self.delete_checkpoint(OLD_BASELINE)?;
        self.host.remove(OLD_SETTINGS).map_err(write_failure(STAGE))
    }

    /// Saves the Node's CRI socket annotation, or restores it if it is missing.
    ///
    /// kubeadm 1.34 moves the socket path from this annotation to a file, and deletes the
    /// annotation first. If kubeadm is interrupted in between, it fails on every later run until
    /// the annotation is restored.
    pub(super) async fn preserve_cri_socket_annotation(&self) -> Result<(), JobResult> {
        if self.host.exists(INSTANCE) {
            return Ok(());
        }
        let name = &self.job.node_name;
        let node = self.request_existing(&Request::get_node(name)).await?;
        let now = api::text(&node["metadata"]["annotations"][CRI_SOCKET_ANNOTATION]);
        match self.read_checkpoint("socket").map(|noted| noted.concat()) {
            _ if !now.is_empty() => self.write_checkpoint("socket", &[now]),
            Some(socket) => {
                self.request_existing(&Request::annotate_node(name, CRI_SOCKET_ANNOTATION, &socket)).await.map(drop)
            }
            None => Ok(()),
        }
    }

    /// Prepares the staging directory, emptying it if it belongs to another version.
    pub(in crate::jobs) fn open_stage(&self) -> Result<(), JobResult> {
        let version = std::slice::from_ref(&self.target.version);
        if self.read_checkpoint("version").as_deref() == Some(version) {
            return Ok(());
        }
        self.host.remove_all(STAGE).map_err(write_failure(STAGE))?;
        self.write_checkpoint("version", version)
    }

    /// Reads the checkpoint `name`, if it exists.
    pub(in crate::jobs) fn read_checkpoint(&self, name: &str) -> Option<Vec<String>> {
        serde_json::from_slice(&self.host.read(&format!("{STAGE}/{name}.json")).ok()?).ok()
    }

    /// Writes the checkpoint `name` unless it already exists, so that a resumed job does not
    /// overwrite the record of the machine's original state.
    pub(super) fn write_checkpoint(&self, name: &str, words: &[String]) -> Result<(), JobResult> {
        if self.read_checkpoint(name).is_some() {
            return Ok(());
        }
        let text = serde_json::Value::from(words).to_string();
        self.host.write_atomic(&format!("{STAGE}/{name}.json"), 0o600, text.as_bytes()).map_err(write_failure(STAGE))
    }

    pub(super) fn delete_checkpoint(&self, name: &str) -> Result<(), JobResult> {
        self.host.remove(&format!("{STAGE}/{name}.json")).map_err(write_failure(STAGE))
    }

    pub(in crate::jobs) fn checkpoint_tmp_dirs(&self) -> Result<(), JobResult> {
        self.write_checkpoint(DIRECTORIES, &kubeadm_tmp_dirs(self.host))
    }

    /// Deletes the temporary directories that kubeadm created during this job. Keeps kubeadm's
    /// backups if the job failed.
    pub(in crate::jobs) fn clean_up(&self, has_succeeded: bool) {
        let is_backup = |path: &str| path.contains("/kubeadm-backup-") || path.contains("/kubeadm-kubelet-");
        let mut left = kubeadm_tmp_dirs(self.host);
        let before = self.read_checkpoint(DIRECTORIES).unwrap_or_else(|| left.clone());
        left.retain(|path| !before.contains(path) && (has_succeeded || !is_backup(path)));
        let is_last =
            has_succeeded && self.is_upgrade() && (self.is_install() || self.job.kind == JobKind::UpdateKubelet);
        left.push(if is_last { STAGE.to_owned() } else { format!("{STAGE}/{DIRECTORIES}.json") });
        let has_baseline = Baseline::load(self.host).is_current(self.host);
        for path in left {
            if let Err(error) = self.host.remove_all(&path) {
                self.reporter.line(format!("[clean-up] cannot delete {path}: {error}"));
            }
        }
        // The baseline records the time of kubeadm's newest backup, which may be gone now.
        if has_baseline && let Err(error) = Baseline::confirm(self.host) {
            self.reporter.line(format!("[clean-up] cannot update the baseline: {error}"));
        }
    }
}
