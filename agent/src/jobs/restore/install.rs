//! Installs the staged data and the snapshot's files, and starts the kubelet.
//!
//! The kubelet cannot start without its configuration file, which is installed last. A reboot at any
//! earlier point therefore starts no control plane. An API server on an empty etcd would make every
//! worker delete its Pods.

use muster_model::Cause;
use muster_model::configuration::{APPLIED_PATH, NodeConfiguration};
use zeroize::Zeroizing;

use super::stop::{list, move_aside, node_files, replaced_dir, stop_components};
use super::{BEGUN, COMMAND_TIMEOUT, CONFIG, Plan, Restore, SNAPSHOT, manifests};
use crate::clients::api;
use crate::host::content::read_text;
use crate::host::manifests::kubeadm_manifests;
use crate::host::static_pods::API;
use crate::host::{EntryKind, relocate};
use crate::instruction::PayloadFile;
use crate::jobs::ca_rotation::files::DesiredPki;
use crate::jobs::configuration::baseline::Baseline;
use crate::jobs::configuration::{self, BASELINE, Scope, manifest};
use crate::jobs::kubeadm::call::{self, CallOutcome};
use crate::jobs::kubeadm::change_detection::KUBELET_CONFIG;
use crate::jobs::kubeadm::kubelet_certificate;
use crate::jobs::{failed, write_failure};
use crate::report::JobResult;

/// The kubelet configuration to install, in a restore's directory. It exists once all other files
/// are installed and flushed to disk.
const CONFIGURED: &str = "kubelet.yaml";

impl Restore<'_> {
    /// Installs the control plane that `plan` describes, and starts it. If it is already installed,
    /// only restarts the kubelet.
    pub(super) async fn install(&self, plan: &Plan) -> Result<(), JobResult> {
        self.phase("install");
        if !self.host.exists(&self.path(BEGUN)) {
            Box::pin(self.kubeadm.make_room(&self.name())).await?;
            let mut traces = self.kubeadm.traces();
            traces.extend(Some(format!("{}/member", plan.etcd.data)).filter(|member| self.host.exists(member)));
            if let Some(path) = traces.first() {
                let message = format!("the machine has {path}, which this restore did not write: start a new restore");
                return Err(failed(Cause::Leftovers, message));
            }
            self.write(&self.path(BEGUN), b"")?;
        }
        let _files = self.kubeadm.drift.files.lock().await;
        self.install_data(plan)?;
        if !self.host.exists(&self.path(CONFIGURED)) {
            Box::pin(self.configure(plan)).await?;
        }
        self.remove_all(&self.path(SNAPSHOT))?;
        if !self.host.exists(KUBELET_CONFIG) {
            let config = read_text(self.host, &self.path(CONFIGURED));
            self.host.write_atomic(KUBELET_CONFIG, 0o600, config.as_bytes()).map_err(write_failure(KUBELET_CONFIG))?;
        }
        self.run("systemctl", &["restart", "kubelet"]).await.map(drop)
    }

    /// Renames the staged data into etcd's data directory. The rename can succeed only once.
    fn install_data(&self, plan: &Plan) -> Result<(), JobResult> {
        let (staged, member) = (self.staged_member(&plan.etcd), format!("{}/member", plan.etcd.data));
        if self.host.exists(&staged) {
            if let Some(wal) = &plan.etcd.wal {
                self.host.make_private_dir(wal).map_err(write_failure(wal))?;
                for path in list(self.host, &format!("{staged}/wal"), |_| true).map_err(write_failure(wal))? {
                    let to = format!("{wal}/{}", path.rsplit('/').next().unwrap_or_default());
                    relocate(self.host, &path, &to, EntryKind::File).map_err(write_failure(&to))?;
                }
            }
            self.host.rename(&staged, &member).map_err(write_failure(&member))?;
        } else if !self.host.exists(&member) {
            let message = format!("the restored data in {member} was removed: start a new restore");
            return Err(failed(Cause::EtcdUnhealthy, message));
        }
        self.remove_all(&self.staging(&plan.etcd))
    }

    /// Installs all files except the kubelet's configuration. Only phases of `kubeadm init` that do not
    /// use the API are run, because the cluster's objects are in the restored data.
    async fn configure(&self, plan: &Plan) -> Result<(), JobResult> {
        // kubeadm does not flush its files, and rejects those that a power loss has truncated.
        stop_components(self.host, API.port).await?;
        let written = node_files(self.host).map_err(write_failure("/etc/kubernetes"))?;
        kubeadm_manifests(self.host).iter().chain(&written).try_for_each(|path| self.remove_all(path))?;
        self.install_files(plan)?;
        self.kubeadm_phase(&["certs", "all"]).await?;
        self.kubeadm_phase(&["kubeconfig", "all"]).await?;
        let rendered = Box::pin(self.configure_kubelet()).await?;
        self.kubeadm_phase(&["etcd", "local"]).await?;
        self.kubeadm_phase(&["control-plane", "all"]).await?;
        for (component, path) in Scope::ControlPlane.documents() {
            let (ran, stock) = (read_text(self.host, &self.unpacked(&path)), read_text(self.host, &path));
            if manifest::parse(&ran).is_object()
                && manifest::document(component, &ran) != manifest::document(component, &stock)
            {
                self.reporter.line(format!("[install] keeping the snapshot's local changes to {path}"));
                self.write(&path, ran.as_bytes())?;
            }
        }
        DesiredPki::of(&self.job.payload).map_or(Ok(()), |pki| pki.complete_restore(self.host))?;
        self.host.sync_dirs(&["/etc/kubernetes", "/var/lib/kubelet"]).map_err(write_failure("kubeadm's files"))?;
        let ran = read_text(self.host, &self.unpacked(KUBELET_CONFIG));
        let config = if ran.is_empty() { rendered } else { manifests::kubelet_config(&ran, &rendered) };
        self.write(&self.path(CONFIGURED), config.as_bytes())
    }

    /// Installs the snapshot's keys and configuration files, and starts the baseline for drift
    /// detection. A different file at the same path is moved aside.
    fn install_files(&self, plan: &Plan) -> Result<(), JobResult> {
        let (rendered, mut files) = (configuration::documents(), Vec::new());
        for (path, mode) in plan.files.iter().filter(|(path, _)| !rendered.iter().any(|(_, it)| it == path)) {
            let content = Zeroizing::new(self.host.read(&self.unpacked(path)).map_err(write_failure(path))?);
            if !self.host.read(path).is_ok_and(|present| Zeroizing::new(present) == content) {
                move_aside(self.host, &replaced_dir(&self.name()), std::slice::from_ref(path))?;
                self.host.write_atomic(path, *mode, &content).map_err(write_failure(path))?;
            }
            files.push(PayloadFile { path: path.clone(), mode: *mode, content, transient: false });
        }
        // If the server's managed files are of the same generation, they are the expected content, so
        // that a file that was edited by hand is still reported as drift.
        let digests = |files: &[PayloadFile]| {
            let applied = files.iter().find(|file| file.path == APPLIED_PATH)?;
            let applied: NodeConfiguration = serde_json::from_slice(&applied.content).ok()?;
            Some((applied.control_plane.digest, applied.kubelet.digest))
        };
        if digests(&files) == digests(&self.job.payload.files) {
            files.extend(self.job.payload.files.iter().cloned());
        }
        Baseline::start(self.host, &files).map_err(write_failure(BASELINE))
    }

    /// Writes the kubelet's flags, and a kubeconfig whose certificate the kubelet renews. Returns the
    /// configuration that kubeadm rendered, and leaves the kubelet stopped without it.
    async fn configure_kubelet(&self) -> Result<String, JobResult> {
        self.kubeadm.certify_kubelet_with_config(&self.path(CONFIG), self.job, &self.scrubber, self.reporter).await;
        self.kubeadm_phase(&["kubelet-start"]).await?;
        self.kubeadm_phase(&["kubelet-finalize", "all"]).await?;
        self.run("systemctl", &["stop", "kubelet"]).await?;
        let rendered = read_text(self.host, KUBELET_CONFIG).to_string();
        self.host.remove(KUBELET_CONFIG).map_err(write_failure(KUBELET_CONFIG))?;
        // A kubelet that was stopped between writing its serving certificate and its key cannot start.
        if !kubelet_certificate::SERVING.iter().all(|path| self.host.size(path) > 0) {
            kubelet_certificate::SERVING.iter().try_for_each(|path| self.remove_all(path))?;
        }
        if read_text(self.host, api::KUBELET).contains(kubelet_certificate::CURRENT) {
            return Ok(rendered);
        }
        Err(failed(Cause::CertificatesMissing, "kubeadm did not issue a renewable client certificate for the kubelet"))
    }

    /// Runs `kubeadm init phase` with the restored node's configuration.
    pub(super) async fn kubeadm_phase(&self, words: &[&str]) -> Result<(), JobResult> {
        let config = self.path(CONFIG);
        let arguments = [&["init", "phase"], words, &["--config", &config]].concat();
        let arguments = arguments.into_iter().map(str::to_owned).collect();
        match call::kubeadm(self.host, arguments, COMMAND_TIMEOUT, &self.job.stop, &self.scrubber, self.reporter).await
        {
            CallOutcome::Done => Ok(()),
            CallOutcome::Failed(found) => Err(failed(found.cause, found.message)),
            CallOutcome::Stopped => Err(JobResult::Stopped),
        }
    }
}
