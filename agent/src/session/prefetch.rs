//! Starts and stops the pulling of images while the machine waits to join.

use tokio_util::sync::CancellationToken;
use tracing::Instrument;

use super::Session;
use crate::executor::Executor;
use crate::instruction::Instruction;

/// The phases of an approved machine that has passed its preflight checks and waits for the cluster.
const WAITING_PHASES: [&str; 2] = ["WaitingForInit", "WaitingForToken"];

impl Session {
    /// Pulls images in the background if the server's message `next` says that the machine is waiting,
    /// and stops as soon as it has a job.
    pub(super) fn update_prefetch(&mut self, next: &Instruction) {
        let Executor::Kubeadm(kubeadm) = &self.agent.executor else { return };
        let is_waiting = WAITING_PHASES.contains(&next.phase.as_str()) && next.steps.is_empty() && !next.hold;
        if !is_waiting {
            self.prefetch = None;
        } else if self.prefetch.is_none() {
            let (kubeadm, stop) = (kubeadm.clone(), CancellationToken::new());
            self.prefetch = Some(stop.clone().drop_guard());
            self.tasks.spawn(async move { Box::pin(kubeadm.prefetch_images(stop)).await }.in_current_span());
        }
    }
}
