//! The agent's lifecycle. The agent enrols, then connects to a server to receive jobs. It enrols
//! again if the servers no longer recognise its node ID.

use std::sync::Arc;

use muster_trust::Pin;
use tokio_util::sync::CancellationToken;
use tracing::Instrument;

use super::error::{Error, Outcome};
use super::journal::{Journal, JournalError, JournalFile};
use super::state_lock::StateLock;
use super::status::StatusFile;
use super::{Agent, Session, SessionEnd, enrol};
use crate::device_key::DeviceKey;
use crate::executor::Executor;
use crate::facts::Facts;
use crate::identity::{Identity, Keyring};
use crate::jobs::os_install::Installer;
use crate::settings::Settings;
use crate::url::ServerUrl;

/// Runs the agent until `shutdown` is cancelled or, with `once`, until its node is Ready. Several
/// agents may run in one process if each has its own state directory.
///
/// # Errors
/// Returns an [`Error`] if the local state is unusable, no server is reachable within
/// `connect_timeout`, or, with `once`, the machine is rejected or its join fails. See
/// [`Error::exit_code`].
pub async fn run(settings: Settings, executor: Executor, shutdown: CancellationToken) -> Result<Outcome, Error> {
    let instance = new_instance();
    let lock = StateLock::acquire(&settings.state_dir, instance)?;
    let _lock = settings.exclusive.then_some(lock);
    let keyring = Keyring::open(&settings.state_dir)?;
    // After a power cut, the installed agent must still be able to read its files.
    if !settings.is_trial {
        settings.save()?;
    }
    if let Executor::Kubeadm(kubeadm) = &executor
        && let Some(installer) = Installer::new(kubeadm.host.as_ref(), &settings.state_dir)
    {
        Box::pin(installer.recover()).await;
    }
    let device_key = DeviceKey::start(&settings.device_key);
    if keyring.identity()?.is_none() {
        // Derive the TPM key concurrently with reading facts, generating keys and connecting.
        device_key.prepare();
    }
    let facts = settings.facts();
    let status = if settings.exclusive { StatusFile::in_dir(&settings.state_dir) } else { StatusFile::default() };
    let settings = Arc::new(settings);
    let agent = Agent { status, settings, executor, keyring, device_key, facts, instance };
    // Boxed, because the future is large.
    Box::pin(agent.run_sessions(&shutdown)).await
}

fn new_instance() -> u64 {
    let mut bytes = [0; 8];
    match aws_lc_rs::rand::fill(&mut bytes) {
        Ok(()) => u64::from_ne_bytes(bytes).max(1),
        // Without randomness, the process ID at least distinguishes agents on the same machine.
        Err(_) => u64::from(std::process::id()),
    }
}

impl Agent {
    async fn run_sessions(&self, shutdown: &CancellationToken) -> Result<Outcome, Error> {
        self.executor.take_over().await;
        let mut is_known = true;
        loop {
            let stored = self.keyring.identity()?;
            let is_of_fleet = stored.as_ref().is_some_and(|identity| identity.matches_pin(self.settings.pin));
            let identity = match stored {
                Some(identity) if is_known && is_of_fleet && identity.is_certified() => identity,
                stored => tokio::select! {
                    // A token admits a machine only once. After its node is removed, it needs
                    // manual approval.
                    identity = self.enrol(stored.as_ref(), !is_of_fleet) => identity?,
                    () = shutdown.cancelled() => return Ok(Outcome::Stopped),
                },
            };
            self.show_key(&self.keyring.key(identity.key)?.fingerprint(), "Attaching");
            let span = tracing::info_span!("agent", node = %identity.node_id);
            let session = Session::new(self.clone(), identity)?;
            match session.run(shutdown).instrument(span).await? {
                SessionEnd::Of(outcome) => return Ok(outcome),
                _ if self.settings.is_trial => return Ok(Outcome::Stopped),
                SessionEnd::NotThisNode => is_known = false,
                SessionEnd::ClonedIdentity => self.keyring.delete_all()?,
                SessionEnd::KeyCopied => {
                    tracing::error!("another machine holds this node's keys; enrolling again with new ones");
                    self.keyring.identity()?.iter().try_for_each(|identity| self.keyring.abandon_keys(identity))?;
                }
            }
        }
    }

    /// Enrols with the machine's existing key, generating one if necessary.
    async fn enrol(&self, stored: Option<&Identity>, with_token: bool) -> Result<Identity, Error> {
        let token = self.settings.token.clone().filter(|_| with_token);
        let applicant = enrol::EnrolmentClient::new(self, stored, token)?;
        let key = applicant.fingerprint();
        self.show_key(&key, "Enrolling");
        let span = tracing::info_span!("agent", node = %key.to_string()[7..19]);
        let work = async {
            tracing::info!(%key, hostname = %self.facts.hostname, "this machine's key; compare it before approving");
            applicant.until_issued().await
        };
        work.instrument(span).await
    }

    /// Shows the key fingerprint on the local console while the agent connects to a server.
    fn show_key(&self, key: &Pin, phase: &str) {
        self.status.update(|now| {
            now.key = key.to_string();
            now.servers = self.settings.servers.iter().map(ToString::to_string).collect();
            (now.phase, now.message) = (phase.to_owned(), "connecting to a server".to_owned());
        });
    }

    /// Returns the machine's facts with its most recent node ID, and how far that node has come.
    pub(super) fn enrolment_facts(&self) -> Result<Facts, JournalError> {
        let journal = JournalFile::in_dir(&self.settings.state_dir).load()?;
        let applied = self.executor.applied_revisions();
        Ok(Facts {
            join_attempt: journal.claimed_attempt(),
            was_node: journal.node,
            key_revision: applied.control_plane_pki.max(applied.kubelet_pki),
            generation: applied.generation,
            ..self.facts.clone()
        })
    }

    /// Stops the control plane that this machine ran as the node `id`, which a restore superseded at
    /// `removed_ms`. Does nothing if the machine has joined a cluster since.
    pub(super) async fn stop_superseded(&self, id: &str, removed_ms: u64) -> Result<(), String> {
        let file = JournalFile::in_dir(&self.settings.state_dir);
        let mut journal = file.load().map_err(|error| error.to_string())?;
        if journal.node != id || self.executor.has_joined_since(removed_ms) {
            return Ok(());
        }
        let stopped = self.executor.stop_superseded(id, &self.settings.state_dir).await;
        let summary =
            stopped.map_err(|why| format!("cannot stop the control plane that a restore superseded: {why}"))?;
        tracing::warn!("the cluster was restored without this node: {summary}. Approve this machine to join it again");
        journal.mark_clean();
        file.save(&journal).map_err(|error| error.to_string())
    }

    /// Loads the journal for this node. Starts a new journal if the stored one belongs to a
    /// different node ID.
    pub(super) fn load_journal(&self, file: &JournalFile, identity: &Identity) -> Result<Journal, Error> {
        let stored = file.load()?;
        let node_changed = !stored.node.is_empty() && stored.node != identity.node_id;
        if node_changed {
            tracing::warn!(before = %stored.node, now = %identity.node_id, "this machine has a new node ID and will join as a new node");
            self.executor.prepare_for_new_node(&self.settings.state_dir);
        }
        let journal = stored.for_node(&identity.node_id);
        if !self.settings.is_trial {
            file.save(&journal)?;
        }
        Ok(journal)
    }

    /// Returns the server addresses at which the machine can enrol: first the configured ones, then
    /// those received from servers.
    pub(super) fn enrolment_urls(&self, identity: Option<&Identity>) -> Vec<ServerUrl> {
        let mut urls = self.settings.servers.clone();
        let named = identity.into_iter().flat_map(|identity| &identity.enrolment_urls);
        for url in named.filter_map(|url| url.parse().ok()) {
            if !urls.contains(&url) {
                urls.push(url);
            }
        }
        urls
    }
}
