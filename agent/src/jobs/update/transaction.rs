//! Replaces a set of files, restarts the components that use them, and rolls back if they do not
//! become healthy.
//!
//! The agent first backs up the files and writes a [`Transaction`] record. With these, it can
//! finish or roll back the change after a crash or power loss, without the API server. Deleting the
//! record commits the change.

use std::io;
use std::time::{Duration, UNIX_EPOCH};

use muster_model::Cause;
use muster_model::configuration::APPLIED_PATH;
use muster_model::maintenance::upgrade::CLEARED_KEYS_VALID_MS;

use super::change::Change;
use super::effects::{Goal, KubeletFiles};
use super::etcd::RollbackProof;
use super::health::Restarted;
use super::{Upgrade, encryption};
use crate::host::content::sha256;
use crate::host::static_pods::{ETCD, PODS};
use crate::host::{EntryKind, Host};
use crate::jobs::configuration::baseline::Baseline;
use crate::jobs::configuration::transaction::{ChangedFile, Kind, TRANSACTION, Transaction};
use crate::jobs::configuration::{BASELINE, Scope, render};
use crate::jobs::kubeadm::change_detection::{KUBELET_CONFIG, KUBELET_FLAGS, upgraded_ms};
use crate::jobs::kubeadm::kubelet_certificate::requests_serving_certificate;
use crate::jobs::kubeadm::units::KUBEADM_DROP_IN;
use crate::jobs::{failed, map_failure_message, write_failure};
use crate::report::JobResult;

/// The directory with the files that jobs have replaced, in one subdirectory per job.
pub(super) const PREVIOUS: &str = "/etc/kubernetes/muster/previous";
/// The number of subdirectories that are kept in [`PREVIOUS`]. An upgrade creates up to 3.
const PREVIOUS_MAX: usize = 5;

impl Transaction {
    /// Restores an update's files from their backups if the agent crashed while writing or
    /// restoring them, so that the components can start. The next job restarts the components and
    /// closes the transaction.
    pub(super) fn repair(host: &dyn Host) -> io::Result<()> {
        match Self::load(host)? {
            Some(transaction) if !transaction.is_written => transaction.restore(host, &transaction.kept(host, false)),
            _ => Ok(()),
        }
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
    pub(super) fn restore(&self, host: &dyn Host, kept: &[String]) -> io::Result<()> {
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
    pub(in crate::jobs) async fn apply(&self, mut change: Change) -> Result<(), JobResult> {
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
        self.deadline().check_before("replacing the files")?;
        self.check_cleared_keys()?;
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

    /// Fails if the job may remove encryption keys, but has waited so long that objects may need them again.
    fn check_cleared_keys(&self) -> Result<(), JobResult> {
        let validity = Duration::from_millis(CLEARED_KEYS_VALID_MS);
        if self.target.cleared_keys.is_empty() || self.reporter.started_at.elapsed() < validity {
            return Ok(());
        }
        let message = "the check of the encryption keys to remove has expired, so nothing was changed: run `muster \
                       node retry` to repeat it";
        Err(failed(Cause::TimedOut, message))
    }

    /// Applies `change` and restarts its components. It is never rolled back, because the previous files
    /// do not work.
    pub(in crate::jobs) async fn apply_without_rollback(&self, change: &Change) -> Result<Restarted, JobResult> {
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
        let healthy = Box::pin(self.await_scope(transaction.scope, restarted));
        let mut outcome = match self.deadline().interrupt_wait("the restarted components", healthy).await {
            Err(JobResult::Failed(failure)) if failure.cause == Cause::TimedOut => {
                Err(Box::pin(self.with_log_excerpts(JobResult::Failed(failure))).await)
            }
            outcome => outcome,
        };
        if outcome.is_ok() {
            outcome = Box::pin(self.observe_files(&transaction)).await;
        }
        if outcome.is_ok() && self.target.probe {
            outcome = self.deadline().interrupt_wait("a new Pod", Box::pin(self.pass_probe_gate())).await;
        }
        match outcome {
            Ok(()) => self.commit(),
            Err(failure) => Err(Box::pin(self.fail(transaction, proof, failure)).await),
        }
    }

    /// Waits until the components run with the files of `transaction`, while it can still be rolled back.
    async fn observe_files(&self, transaction: &Transaction) -> Result<(), JobResult> {
        let has_changed = |path: &str| transaction.files.contains_key(path);
        if PODS.iter().any(|pod| has_changed(&pod.manifest())) {
            drop(Box::pin(self.observe(Goal::StaticPods)).await?);
        }
        if has_changed(KUBEADM_DROP_IN) {
            return Box::pin(self.observe(Goal::KubeletUnit)).await.map(drop);
        }
        if self.is_upgrade() || ![KUBELET_CONFIG, KUBELET_FLAGS].into_iter().any(has_changed) {
            return Ok(());
        }
        let [config, flags] = [KUBELET_CONFIG, KUBELET_FLAGS].map(|path| {
            String::from_utf8_lossy(&transaction.read_restored(self.host, path).unwrap_or_default()).into_owned()
        });
        let (before, after) = (KubeletFiles { config, flags }, KubeletFiles::read(self.host));
        if !requests_serving_certificate(&before.config) && requests_serving_certificate(&after.config) {
            self.check_overrides(&before.config, &after.config, &after.flags)?;
            self.await_serving_certificate().await?;
        }
        Box::pin(self.observe(Goal::KubeletSettings(&before))).await.map(drop)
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
        // A user or a certificate renewal may have replaced a file again.
        let mut changed = Vec::from_iter(transaction.files.keys().cloned());
        changed.retain(|path| transaction.is_written && !transaction.restores(host, path));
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
        let note = if changed.is_empty() { "" } else { "; changed since the update, and not restored: " };
        Ok(format!(
            "the previous files were restored{except}, and the {subject} is {state}{note}{}",
            changed.join(", ")
        ))
    }
}
