//! Replaces a set of files, restarts the components that use them, and rolls back if they do not
//! become healthy.
//!
//! The agent first backs up the files and writes a [`Transaction`] record. With these, it can
//! finish or roll back the change after a crash or power loss, without the API server. Deleting the
//! record commits the change.
//!
//! Certificate renewals and CA repairs use the same record, as [`Kind::Credentials`].

use std::collections::BTreeMap;
use std::io;
use std::time::{Duration, UNIX_EPOCH};

use muster_cluster::configuration::{APPLIED_PATH, NodeConfiguration};
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use super::etcd::RollbackProof;
use super::restart::Restarted;
use super::{Upgrade, encryption, map_failure_message, render, write_failure};
use crate::certificate_renewal::certificates::PKI;
use crate::configuration::Scope;
use crate::configuration::baseline::{BASELINE, Baseline, file_sha256, sha256};
use crate::host::{EntryKind, Host, PodProcess};
use crate::kubeadm::change_detection::upgraded_ms;
use crate::kubeadm::control_plane::{ETCD, PODS, Pod};
use crate::report::JobResult;

/// The file that records an update that is still in progress. `kubeadm reset` deletes it.
pub(crate) const TRANSACTION: &str = "/etc/kubernetes/pki/muster-before-update.json";
/// The file that records a replacement of credentials that is still in progress. It is separate from
/// [`TRANSACTION`], because an unfinished update may need renewed certificates before it can end.
const CREDENTIALS: &str = "/etc/kubernetes/pki/muster-before-renewal.json";
/// The directory with the old credentials, which exists only until all new ones are written.
const OLD_CREDENTIALS: &str = "/etc/kubernetes/pki/muster-before-renewal";
/// The directory with the files that jobs have replaced, in one subdirectory per job.
pub(super) const PREVIOUS: &str = "/etc/kubernetes/muster/previous";
/// The number of subdirectories that are kept in [`PREVIOUS`]. An upgrade creates up to 3.
const PREVIOUS_MAX: usize = 5;

/// The content of a file. It may contain secrets.
pub(super) type Content = Zeroizing<Vec<u8>>;

/// Reads a file. Returns `None` if it cannot be read.
pub(super) fn read_content(host: &dyn Host, path: &str) -> Option<Content> {
    host.read(path).ok().map(Zeroizing::new)
}

/// A planned set of file changes and restarts for a node's control plane or kubelet.
pub(super) struct Change {
    scope: Scope,
    /// The permissions and content of each file to write, by path. `None` deletes the file.
    pub(super) files: BTreeMap<String, Option<(u32, Content)>>,
    /// The static Pods to restart.
    pub(super) pods: Vec<Pod>,
    /// Whether the kubelet must be restarted, even if no static Pod is.
    pub(super) restarts_kubelet: bool,
    /// The expected content of the node's files after this change, for drift detection.
    pub(super) baseline: Baseline,
    /// The node's configuration after the change, or `None` if it stays the same.
    pub(super) applied: Option<NodeConfiguration>,
}

impl Change {
    /// Creates a change that does nothing.
    pub(super) fn new(scope: Scope, baseline: Baseline) -> Self {
        Self { scope, files: BTreeMap::new(), pods: Vec::new(), restarts_kubelet: false, baseline, applied: None }
    }

    /// Adds a file to write.
    pub(super) fn write(&mut self, path: &str, mode: u32, content: &[u8]) {
        self.files.insert(path.to_owned(), Some((mode, Zeroizing::new(content.to_vec()))));
    }

    /// Adds a static Pod to restart.
    pub(super) fn restart(&mut self, pod: Pod) {
        if !self.pods.contains(&pod) {
            self.pods.push(pod);
        }
    }

    /// Returns the names of the components that the change restarts, or `nothing`.
    pub(super) fn describe_restarts(&self) -> String {
        let mut restarted: Vec<&str> = self.pods.iter().map(|pod| pod.name).collect();
        restarted.extend(self.restarts_kubelet.then_some("kubelet"));
        if restarted.is_empty() { "nothing".to_owned() } else { restarted.join(", ") }
    }

    /// Returns the content that a file has after the change.
    pub(super) fn read(&self, host: &dyn Host, path: &str) -> Option<Content> {
        match self.files.get(path) {
            Some(file) => file.as_ref().map(|(_, content)| content.clone()),
            None => read_content(host, path),
        }
    }

    /// Adds the agent's own records to the files to write: the expected file contents (the
    /// baseline) and the applied configuration.
    fn add_records(&mut self) -> io::Result<()> {
        let baseline = Zeroizing::new(serde_json::to_vec(&self.baseline)?);
        self.write(BASELINE, 0o600, &baseline);
        if let Some(applied) = self.applied.take() {
            self.write(APPLIED_PATH, 0o600, &serde_json::to_vec(&applied)?);
        }
        Ok(())
    }

    /// Writes the changed files. The record of the applied configuration is written last, because
    /// it marks the change as complete.
    fn write_files(&self, host: &dyn Host) -> Result<(), JobResult> {
        let mut files: Vec<_> = self.files.iter().collect();
        files.sort_by_key(|(path, _)| *path == APPLIED_PATH);
        files.into_iter().try_for_each(|(path, file)| {
            let written = match file {
                Some((mode, content)) => host.write_atomic(path, *mode, content),
                None => host.remove(path),
            };
            written.map_err(write_failure(path))
        })
    }
}

/// What a [`Transaction`] changes. A node has at most one open transaction of each kind.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
enum Kind {
    /// The files of a [`Change`], whose new content is known in advance.
    Update,
    /// Certificates, keys and kubeconfigs. kubeadm overwrites them in place, so a crash can leave any
    /// content. Once all are written they are never rolled back, because the old ones may have expired.
    Credentials,
}

impl Kind {
    /// Returns the path of the transaction's record.
    const fn record(self) -> &'static str {
        match self {
            Self::Update => TRANSACTION,
            Self::Credentials => CREDENTIALS,
        }
    }

    /// Copies the existing files among `paths` to the same paths below `directory`, durably.
    fn back_up(self, host: &dyn Host, directory: &str, paths: &[String]) -> io::Result<()> {
        host.make_private_dir(directory)?;
        for path in paths.iter().filter(|path| host.exists(path)) {
            let backup = format!("{directory}{path}");
            // kubeadm writes through a symlink, whereas an update replaces it.
            if self == Self::Credentials && host.link_target(path).is_some() {
                host.write_atomic(&backup, 0o600, &Zeroizing::new(host.read(path)?))?;
            } else {
                host.copy(path, &backup, EntryKind::File)?;
            }
        }
        // The new directories must survive a power loss too.
        host.sync_dirs(&[directory])
    }
}

/// The record of a change that has begun, and is neither committed nor rolled back.
#[derive(Serialize, Deserialize)]
pub(crate) struct Transaction {
    kind: Kind,
    scope: Scope,
    /// The directory with the backups of the files that this transaction replaces.
    previous: String,
    files: BTreeMap<String, ChangedFile>,
    /// The names of the static Pods to restart.
    pods: Vec<String>,
    /// The PIDs of the static Pods that still use replaced credentials.
    stale: Vec<i32>,
    /// Whether all of this transaction's files have been written. If not, recovery after a crash
    /// must restore them from their backups.
    is_written: bool,
    /// The time of the last `kubeadm upgrade` before the transaction, in Unix milliseconds.
    upgraded_ms: u64,
}

#[derive(Serialize, Deserialize)]
struct ChangedFile {
    existed: bool,
    /// The digest of the new content, or `None` if the file is deleted or holds credentials.
    sha256: Option<String>,
}

impl Transaction {
    /// Reads the record of an unfinished update, if there is one. Ignores the record if a user has
    /// since run `kubeadm upgrade`, because that upgrade must not be rolled back.
    pub(crate) fn load(host: &dyn Host) -> io::Result<Option<Self>> {
        Self::load_kind(host, Kind::Update)
    }

    fn load_kind(host: &dyn Host, kind: Kind) -> io::Result<Option<Self>> {
        let path = kind.record();
        if !host.exists(path) {
            return Ok(None);
        }
        let transaction: Self = serde_json::from_slice(&host.read(path)?)
            .map_err(|_| io::Error::other(format!("{path} is damaged: remove it")))?;
        Ok((upgraded_ms(host) <= transaction.upgraded_ms).then_some(transaction))
    }

    /// Checks whether an update of the node's files has begun but is neither committed nor rolled
    /// back.
    pub(crate) fn is_open(host: &dyn Host) -> bool {
        matches!(Self::load(host), Ok(Some(_)))
    }

    /// Returns this transaction's scope and the configuration that the node had before it began.
    /// Returns `None` if the transaction does not change the node's applied configuration.
    pub(crate) fn applied_before(&self, host: &dyn Host) -> Option<(Scope, NodeConfiguration)> {
        self.files.get(APPLIED_PATH)?;
        let before = self.read_restored(host, APPLIED_PATH).and_then(|json| serde_json::from_slice(&json).ok());
        Some((self.scope, before.unwrap_or_default()))
    }

    /// Restores an update's files from their backups if the agent crashed while writing or
    /// restoring them, so that the components can start. The next job restarts the components and
    /// closes the transaction.
    pub(super) fn repair(host: &dyn Host) -> io::Result<()> {
        match Self::load(host)? {
            Some(transaction) if !transaction.is_written => transaction.restore(host, &transaction.kept(host, false)),
            _ => Ok(()),
        }
    }

    fn save(&mut self, host: &dyn Host, is_written: bool) -> io::Result<()> {
        let was_written = std::mem::replace(&mut self.is_written, is_written);
        let json = serde_json::to_vec(&*self).map_err(io::Error::from);
        let saved = json.and_then(|json| host.write_atomic(self.kind.record(), 0o600, &json));
        if saved.is_err() {
            self.is_written = was_written;
        }
        saved
    }

    /// Checks whether rolling back this transaction restores the file at `path`. A file that a user
    /// has edited since an update wrote it is not restored.
    fn restores(&self, host: &dyn Host, path: &str) -> bool {
        self.files.get(path).is_some_and(|file| match self.kind {
            Kind::Update => path == BASELINE || file_sha256(host, path) == file.sha256,
            Kind::Credentials => file_sha256(host, path) != file_sha256(host, &format!("{}{path}", self.previous)),
        })
    }

    /// Returns the content that the file at `path` would have if this transaction were rolled back.
    fn read_restored(&self, host: &dyn Host, path: &str) -> Option<Content> {
        if self.restores(host, path) {
            self.files.get(path).filter(|file| file.existed)?;
            return read_content(host, &format!("{}{path}", self.previous));
        }
        read_content(host, path)
    }

    /// Returns the paths that a rollback of this transaction must not restore. After a minor
    /// upgrade of etcd, this is etcd's manifest, because the older etcd cannot start once the
    /// cluster version has risen. Set `may_downgrade_etcd` if that version is known not to have
    /// risen.
    fn kept(&self, host: &dyn Host, may_downgrade_etcd: bool) -> Vec<String> {
        let old = self.read_restored(host, &ETCD.manifest()).unwrap_or_default();
        let (old, new) = (render::image(&String::from_utf8_lossy(&old), ETCD), render::current_image(host, ETCD));
        let tag = |image: &Option<String>| image.as_deref().map(|image| render::name_and_tag(image).1.to_owned());
        let is_compatible = tag(&old) == tag(&new) || render::is_same_minor(render::version(old), render::version(new));
        if is_compatible || may_downgrade_etcd { Vec::new() } else { vec![ETCD.manifest()] }
    }

    /// Restores the files that this transaction changed from their backups, except those in `kept`.
    fn restore(&self, host: &dyn Host, kept: &[String]) -> io::Result<()> {
        for (path, file) in self.files.iter().filter(|(path, _)| !kept.contains(path) && self.restores(host, path)) {
            if file.existed {
                host.copy(&format!("{}{path}", self.previous), path, EntryKind::File)?;
            } else {
                host.remove(path)?;
            }
        }
        if kept.contains(&ETCD.manifest()) {
            let mut baseline = Baseline::load(host);
            baseline.accept(host, [ETCD.manifest()]);
            baseline.save(host)?;
        }
        Ok(())
    }

    /// Returns a transaction for the node's credentials. If an earlier one was interrupted, restores
    /// the files that it had not finished writing, and takes over its pending restarts.
    pub(crate) fn for_credentials(host: &dyn Host) -> io::Result<Self> {
        let earlier = Self::load_kind(host, Kind::Credentials)?;
        if let Some(earlier) = earlier.as_ref().filter(|it| !it.is_written) {
            earlier.restore(host, &[])?;
        }
        let mut transaction = Self {
            kind: Kind::Credentials,
            scope: Scope::ControlPlane,
            previous: OLD_CREDENTIALS.to_owned(),
            files: BTreeMap::new(),
            pods: Vec::new(),
            stale: earlier.map(|it| it.stale).unwrap_or_default(),
            is_written: false,
            upgraded_ms: upgraded_ms(host),
        };
        transaction.settle(host).map(|()| transaction)
    }

    /// Replaces the credentials at `paths` with the future `write`, which returns the static Pods
    /// that must restart to load them. Restores all files if it fails. Restarts nothing.
    pub(crate) async fn replace_credentials(
        &mut self,
        host: &dyn Host,
        paths: &[String],
        write: impl Future<Output = Result<Vec<Pod>, JobResult>>,
    ) -> Result<(), JobResult> {
        let file = |path: &String| (path.clone(), ChangedFile { existed: host.exists(path), sha256: None });
        self.files = paths.iter().map(file).collect();
        self.kind.back_up(host, &self.previous, paths).map_err(write_failure(OLD_CREDENTIALS))?;
        self.save(host, false).map_err(write_failure(CREDENTIALS))?;
        let written = write.await.and_then(|pods| {
            // A process that starts after this point reads the new files.
            let names = Vec::from_iter(pods.iter().map(|pod| pod.name));
            self.stale.extend(host.pod_processes(&names).iter().map(|process| process.pid));
            self.pods = names.into_iter().map(str::to_owned).collect();
            let flushed = host.sync_dirs(&["/etc/kubernetes", PKI]);
            flushed.and_then(|()| self.settle(host)).map_err(write_failure(CREDENTIALS))
        });
        if written.is_err() {
            *self = Self::for_credentials(host).map_err(write_failure("the previous certificates"))?;
        }
        written
    }

    /// Returns the static Pods that this transaction restarts.
    pub(super) fn pods(&self) -> Vec<Pod> {
        PODS.into_iter().filter(|pod| self.pods.iter().any(|name| name == pod.name)).collect()
    }

    /// Returns the running processes of `pod` that use replaced credentials.
    pub(super) fn stale_processes(&self, host: &dyn Host, pod: Pod) -> Vec<PodProcess> {
        let mut processes = host.pod_processes(&[pod.name]);
        processes.retain(|process| self.stale.contains(&process.pid));
        processes
    }

    /// Makes the node's current credentials final, and deletes their backups. The record remains
    /// while a process uses replaced credentials.
    pub(super) fn settle(&mut self, host: &dyn Host) -> io::Result<()> {
        self.files.clear();
        if !self.stale.is_empty() {
            self.stale = PODS.iter().flat_map(|pod| self.stale_processes(host, *pod)).map(|it| it.pid).collect();
        }
        if !self.stale.is_empty() {
            self.save(host, true)?;
        } else if host.exists(CREDENTIALS) {
            host.remove(CREDENTIALS)?;
        }
        host.remove_all(OLD_CREDENTIALS)
    }
}

impl Upgrade<'_> {
    /// Copies the existing files among `paths` to this job's directory in [`PREVIOUS`], deletes the
    /// oldest such directories, and returns the directory.
    pub(super) fn keep_previous(&self, paths: &[String]) -> Result<String, JobResult> {
        let time = humantime::format_rfc3339_millis(UNIX_EPOCH + Duration::from_millis(self.started_at_ms));
        let name = time.to_string().replace(['-', ':'], "");
        let directory = format!("{PREVIOUS}/{name}");
        let copy = || -> io::Result<()> {
            Kind::Update.back_up(self.host, &directory, paths)?;
            let mut others: Vec<String> = self.host.entries(PREVIOUS)?.into_iter().map(|entry| entry.name).collect();
            others.retain(|other| *other != name);
            others.dedup();
            let mut oldest = others.iter().rev().skip(PREVIOUS_MAX - 1);
            oldest.try_for_each(|other| self.host.remove_all(&format!("{PREVIOUS}/{other}")))
        };
        copy().map_err(write_failure(&directory))?;
        self.reporter.line(format!("[backup] the previous files are in {directory}"));
        Ok(directory)
    }

    /// Applies `change` and waits until the restarted components are healthy. If they do not become
    /// healthy, rolls the change back.
    pub(super) async fn apply(&self, mut change: Change) -> Result<(), JobResult> {
        let (host, replaces_files) = (self.host, !change.files.is_empty());
        change.add_records().map_err(write_failure(BASELINE))?;
        if !replaces_files {
            change.write_files(host)?;
            return Baseline::confirm(host).map_err(write_failure(BASELINE));
        }
        if !change.pods.is_empty() {
            self.await_other_members().await?;
        }
        let has_old_member = change.files.contains_key(&ETCD.manifest()) && self.has_other_member_on_same_minor().await;
        let mut transaction = self.begin(&change)?;
        if change.pods.is_empty() && !change.restarts_kubelet {
            let written = self.write_or_restore(&mut transaction, &change);
            return written.and_then(|()| self.commit());
        }
        let write = async { self.write_or_restore(&mut transaction, &change) };
        let restarted = Box::pin(self.restart(&change.pods, write)).await;
        let proof = RollbackProof { has_old_member, data: restarted.as_ref().ok().and_then(|it| it.etcd_data) };
        match restarted {
            Ok(restarted) => Box::pin(self.verify(transaction, restarted, proof)).await,
            Err(failure) if transaction.is_written => Err(Box::pin(self.fail(transaction, proof, failure)).await),
            Err(failure) => {
                // If this fails too, the transaction stays open for the next job.
                drop(Transaction::repair(host).and_then(|()| host.remove(TRANSACTION)));
                Err(failure)
            }
        }
    }

    /// Applies `change` and restarts its components. It is never rolled back, because the previous files
    /// do not work.
    pub(super) async fn apply_without_rollback(&self, change: &Change) -> Result<Restarted, JobResult> {
        self.keep_previous(&Vec::from_iter(change.files.keys().cloned()))?;
        Box::pin(self.restart(&change.pods, async { change.write_files(self.host) })).await
    }

    fn begin(&self, change: &Change) -> Result<Transaction, JobResult> {
        let previous = self.keep_previous(&Vec::from_iter(change.files.keys().cloned()))?;
        let files = change.files.iter().map(|(path, file)| {
            let sha256 = file.as_ref().map(|(_, content)| sha256(content));
            (path.clone(), ChangedFile { existed: self.host.exists(path), sha256 })
        });
        let mut transaction = Transaction {
            kind: Kind::Update,
            scope: change.scope,
            previous,
            files: files.collect(),
            pods: change.pods.iter().map(|pod| pod.name.to_owned()).collect(),
            stale: Vec::new(),
            is_written: false,
            upgraded_ms: upgraded_ms(self.host),
        };
        transaction.save(self.host, false).map_err(write_failure(TRANSACTION))?;
        Ok(transaction)
    }

    /// Writes the files of `change`, and restores their previous content if any write fails. Call
    /// this before any component is restarted.
    fn write_or_restore(&self, transaction: &mut Transaction, change: &Change) -> Result<(), JobResult> {
        let written = change
            .write_files(self.host)
            .and_then(|()| transaction.save(self.host, true).map_err(write_failure(TRANSACTION)));
        if written.is_err() {
            drop(transaction.restore(self.host, &[]).and_then(|()| self.host.remove(TRANSACTION)));
        }
        written
    }

    fn commit(&self) -> Result<(), JobResult> {
        Baseline::confirm(self.host).map_err(write_failure(BASELINE))?;
        self.host.remove(TRANSACTION).map_err(write_failure(TRANSACTION))
    }

    /// Finishes or rolls back the transaction of an interrupted job, if there is one.
    pub(super) async fn resume_transaction(&self) -> Result<(), JobResult> {
        match Transaction::load(self.host).map_err(write_failure(TRANSACTION))? {
            Some(transaction) if transaction.is_written => {
                Box::pin(self.verify(transaction, self.observe_start(), RollbackProof::default())).await
            }
            Some(transaction) => {
                if !transaction.pods.is_empty() {
                    self.await_other_members().await?;
                }
                Box::pin(self.roll_back(transaction, RollbackProof::default())).await.map(drop)
            }
            None if self.host.exists(TRANSACTION) => self.host.remove(TRANSACTION).map_err(write_failure(TRANSACTION)),
            None => Ok(()),
        }
    }

    async fn await_scope(&self, scope: Scope, restarted: Restarted) -> Result<(), JobResult> {
        match scope {
            Scope::ControlPlane => Box::pin(self.await_static_pods(restarted)).await,
            Scope::Kubelet => Box::pin(self.await_reconfigured_kubelet()).await,
        }
    }

    async fn verify(
        &self,
        transaction: Transaction,
        restarted: Restarted,
        proof: RollbackProof,
    ) -> Result<(), JobResult> {
        self.phase("wait");
        let mut outcome = self.await_scope(transaction.scope, restarted).await;
        if outcome.is_ok() && self.target.probe {
            outcome = Box::pin(self.watch_kubelet(self.await_new_pod())).await;
        }
        match outcome {
            Ok(()) => self.commit(),
            Err(failure) => Err(Box::pin(self.fail(transaction, proof, failure)).await),
        }
    }

    /// Rolls back `transaction`, and returns `failure` with the result of that rollback appended to
    /// its message.
    async fn fail(&self, transaction: Transaction, proof: RollbackProof, failure: JobResult) -> JobResult {
        if failure == JobResult::Stopped {
            return failure;
        }
        let state = match Box::pin(self.roll_back(transaction, proof)).await {
            Ok(state) => state,
            Err(JobResult::Failed(error)) => format!("the rollback failed: {}", error.message),
            Err(stopped) => return stopped,
        };
        map_failure_message(failure, |why| format!("{why}; {state}"))
    }

    /// Restores the files that `transaction` changed, restarts the affected components and closes
    /// the transaction. Returns a description of the node's resulting state.
    async fn roll_back(&self, mut transaction: Transaction, proof: RollbackProof) -> Result<String, JobResult> {
        let host = self.host;
        if transaction.is_written
            && let Err(why) = encryption::check_rollback(host, |path| transaction.read_restored(host, path))
        {
            // With the old records, the node reports its old digest and the new files as drift.
            transaction.files.retain(|path, _| path == APPLIED_PATH || path == BASELINE);
            transaction
                .restore(host, &[])
                .and_then(|()| host.remove(TRANSACTION))
                .map_err(write_failure(TRANSACTION))?;
            return Ok(format!("the update was not reverted, because {why}; backups are in {}", transaction.previous));
        }
        transaction.save(host, false).map_err(write_failure(TRANSACTION))?;
        let mut kept = transaction.kept(host, proof.is_intact(host));
        let mut pods = transaction.pods();
        pods.retain(|pod| !kept.contains(&pod.manifest()));
        let restore = async {
            // Decide again, now that the kubelet cannot start etcd.
            kept = transaction.kept(host, proof.holds(host));
            transaction.restore(host, &kept).map_err(write_failure("the previous files"))
        };
        let restarted = Box::pin(self.restart(&pods, restore)).await?;
        host.remove(TRANSACTION).map_err(write_failure(TRANSACTION))?;
        let state = match self.await_scope(transaction.scope, restarted).await {
            Ok(()) => "healthy again",
            Err(JobResult::Stopped) => return Err(JobResult::Stopped),
            Err(_) => "still not healthy",
        };
        let subject = if transaction.scope == Scope::Kubelet { "kubelet" } else { "control plane" };
        let except = if kept.is_empty() { "" } else { " except etcd's, whose cluster version may have risen" };
        Ok(format!("the previous files were restored{except}, and the {subject} is {state}"))
    }
}
