//! Ends the old agent's session for the trial of an update, and the update's session after it.

use std::cmp::Ordering;
use std::time::Duration;

use muster_model::agent_release;
use tokio::time::Instant;

use super::Session;
use super::error::Outcome;
use crate::instruction::{AssignedJob, Instruction, JobKind, Key};

/// How long an update must stay connected. The session ends with the tick after that.
const STABLE_TIME: Duration = Duration::from_secs(2);

/// How far an update of the agent has come.
pub(super) enum UpdateStage {
    None,
    /// This job has staged an update.
    Staged(Key),
    /// This agent is on trial, and has had a session since this time.
    Connected(Instant),
    /// This agent is on trial, but no job asks for its version.
    Unwanted,
}

impl UpdateStage {
    /// Drops the update that `job` has staged, if any. Its trial would otherwise interrupt the next job.
    pub(super) fn end_job(&mut self, job: &Key) {
        if matches!(self, Self::Staged(staged) if staged == job) {
            *self = Self::None;
        }
    }
}

impl Session {
    /// Evaluates `instruction` for an agent on trial, and holds all its jobs.
    pub(super) fn hold_during_trial(&mut self, instruction: &mut Instruction) {
        let settings = &self.agent.settings;
        if !settings.is_trial {
            return;
        }
        let is_own = |step: &AssignedJob| {
            let target = step.argument.as_ref().ok().and_then(|it| it.update_target());
            let order = target.and_then(|it| agent_release::compare(&it.version, &settings.build.version));
            step.kind == JobKind::UpgradeAgent && !step.done && order == Some(Ordering::Equal)
        };
        if std::mem::replace(&mut instruction.hold, true) || !instruction.steps.iter().any(is_own) {
            tracing::warn!(version = settings.build.version, "ending the trial, because no job asks for this version");
            self.update = UpdateStage::Unwanted;
        } else if matches!(self.update, UpdateStage::None) {
            self.update = UpdateStage::Connected(Instant::now());
        }
    }

    /// Returns the outcome with which an update ends this session now, if any.
    pub(super) fn update_outcome(&mut self) -> Option<Outcome> {
        if self.link.is_none() && matches!(self.update, UpdateStage::Connected(_)) {
            self.update = UpdateStage::None;
        }
        match &self.update {
            UpdateStage::None => None,
            UpdateStage::Staged(_) if self.stopping.is_some() => Some(Outcome::Stopped),
            // A snapshot runs beside other jobs. Without a server, any update would fail its trial.
            UpdateStage::Staged(job) => {
                (self.phase.copying.is_none() && self.link.is_some()).then(|| Outcome::UpdateStaged(job.clone()))
            }
            UpdateStage::Connected(since) => (since.elapsed() >= STABLE_TIME).then_some(Outcome::TrialPassed),
            UpdateStage::Unwanted => Some(Outcome::Stopped),
        }
    }
}
