//! The session's part in an installation to disk: it keeps the copied key valid, and reboots once
//! the servers have committed the result.

use std::time::Duration;

use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tracing::Instrument;

use super::Session;
use crate::executor::Executor;
use crate::instruction::JobKind;
use crate::jobs::os_install::{Installer, Stage};
use crate::jobs::reboot::request_reboot;
use crate::preflight::JoinProgress;

/// The delay before a reboot is requested again, if the machine is still running.
const REBOOT_RETRY_DELAY: Duration = Duration::from_secs(60);

impl Session {
    /// Returns whether the agent may replace its key. It must not while a disk holds the key for
    /// the next boot.
    pub(super) fn may_rotate_key(&self) -> bool {
        let journal = self.phase.journal();
        let is_started = journal.entries.values().any(|it| it.kind == JobKind::InstallOs && !it.state.is_terminal());
        if is_started && !self.phase.is_idle() {
            return false;
        }
        let Executor::Kubeadm(kubeadm) = &self.agent.executor else { return true };
        let Some(installer) = Installer::new(kubeadm.host.as_ref(), &self.agent.settings.state_dir) else {
            return true;
        };
        let released = installer.release_key().inspect_err(|error| {
            tracing::warn!(%error, "cannot erase the key from an unfinished installation");
        });
        // A machine that has joined from memory needs its certificate more than the copy.
        released.unwrap_or(true) || journal.joined
    }

    /// Reboots the machine if it has finished an installation, and the servers no longer wait for
    /// that.
    pub(super) fn reboot_into_installed_system(&mut self, now: Instant) {
        let Executor::Kubeadm(kubeadm) = &self.agent.executor else { return };
        let is_committed = self.phase.instruction().is_some_and(|instruction| {
            !instruction.hold && !instruction.steps.iter().any(|step| step.kind == JobKind::InstallOs && !step.done)
        });
        let is_settled = self.phase.is_idle() && self.phase.is_fully_reported() && self.stopping.is_none();
        let has_joined = self.phase.journal().join_progress() != JoinProgress::default();
        if !is_committed || !is_settled || has_joined || now < self.clocks.reboot_at {
            return;
        }
        if Stage::load(&self.agent.settings.state_dir) != Some(Stage::Written) {
            return;
        }
        self.clocks.reboot_at = now + REBOOT_RETRY_DELAY;
        tracing::info!("rebooting into the installed system");
        let host = kubeadm.host.clone();
        let reboot = async move {
            if let Err(error) = request_reboot(host.as_ref(), &CancellationToken::new()).await {
                tracing::error!("{error}");
            }
        };
        self.tasks.spawn(reboot.in_current_span());
    }
}
