use muster_model::{claim, maintenance::patch::PatchResult};
use serde::{Deserialize, Serialize};

mod failed;
mod succeeded;
mod task;

use crate::{
    JobId, NodeId, Reason, Refusal, State, limits,
    message::{Message, msg},
    record::{EtcdMember, Job, JobInput, JobKind, JobState, Node, Observation},
    state::Context,
};

/// Records a job's progress, as reported by the node that runs it. A report is ignored if it is a
/// duplicate, belongs to an earlier join attempt, or concerns a job that the leader has dropped.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Report {
    /// The node.
    pub node: NodeId,
    /// The number of the node's join attempt that the report belongs to. Used only if the job is a
    /// join step.
    pub attempt: u32,
    /// The job.
    pub job: JobId,
    /// The job's current outcome.
    pub outcome: JobOutcome,
    /// The job's duration as measured by the agent, in milliseconds.
    pub elapsed_ms: u64,
}

/// The outcome of a job, as reported by an agent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum JobOutcome {
    /// The job is running.
    Running {
        /// The current kubeadm phase.
        phase: String,
        /// The state of the machine's Node object, as the agent sees it.
        observation: Option<Observation>,
    },
    /// The job has succeeded.
    Succeeded {
        /// The member list from the node's local etcd, if the job queried it.
        members: Option<Vec<EtcdMember>>,
        /// The state of the machine's Node object, as the agent sees it.
        observation: Option<Observation>,
        /// A one-line, human-readable summary of the result. May be empty.
        summary: String,
        /// The result of `prepare-patch` or `patch`.
        #[serde(default, skip_serializing_if = "crate::is_default")]
        patch: Option<Box<PatchResult>>,
        /// Whether the agent saw that no static Pod's process changed while the job ran.
        #[serde(default, skip_serializing_if = "crate::is_default")]
        kept_static_pods: bool,
    },
    /// The job has failed. For a join step, the cause determines whether it is retried.
    Failed {
        /// The cause, from a fixed set of identifiers.
        cause: String,
        /// The last error output, with secrets redacted.
        message: String,
        /// Whether the machine is in the same state as before the join attempt.
        clean: bool,
    },
}

/// The job that a report refers to.
struct ReportedJob<'a> {
    node: &'a NodeId,
    kind: JobKind,
    elapsed_ms: u64,
    now_ms: u64,
}

impl Report {
    /// Creates a report on a job that is not part of a join, and so has no join attempt number.
    pub fn new(node: NodeId, job: JobId, outcome: JobOutcome) -> Self {
        Self { node, attempt: 0, job, outcome, elapsed_ms: 0 }
    }

    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let node = state.node(&self.node)?;
        node.check_unlocked()?;
        let Some(job) = node.job(&self.job).filter(|job| self.changes_job(node, job)) else { return Ok(()) };
        // A job that started under a lock may end without it, because its effects on the machine
        // must still be recorded.
        if job.state != JobState::Running && !state.is_due(node, job) {
            return Err(Refusal::WrongPhase { phase: node.phase, problem: msg::step_not_open(&job.id) });
        }
        self.outcome.check(job.kind)?;
        let Some(job) = self.record_outcome(state, context.now_ms) else { return Ok(()) };
        let at = ReportedJob { node: &self.node, kind: job.kind, elapsed_ms: self.elapsed_ms, now_ms: context.now_ms };
        let kept_static_pods = matches!(self.outcome, JobOutcome::Succeeded { kept_static_pods: true, .. });
        match (&job.input, self.outcome) {
            (JobInput::Step, JobOutcome::Running { observation, .. }) => observe(state, &at, observation),
            (JobInput::Step, JobOutcome::Succeeded { observation, .. }) => {
                observe(state, &at, observation);
                succeeded::apply(state, &at, &job.evidence.members);
            }
            (JobInput::Step, JobOutcome::Failed { cause, message, clean }) => {
                failed::apply(state, &at, failed::Failure { cause: &cause, message: &message, clean });
            }
            (_, JobOutcome::Running { .. }) => {}
            (JobInput::Maintenance(_), outcome) => state.record_maintenance_result(&job, &outcome.patch()),
            (JobInput::Task(_), outcome) => task::apply(state, &job, &outcome),
            (JobInput::Order(_), _) => {
                emit_job_finished(state, &job);
                if job.kind == JobKind::RenewCertificates {
                    state.record_renewal_result(&job);
                }
            }
        }
        if !job.kind.is_step() && !job.is_open() {
            if !kept_static_pods || job.failures > 0 {
                state.note_restart(&job);
            }
            state.refresh_if_exclusive(job.kind, &job.node);
        }
        if let Some(node) = state.nodes.get_mut(&self.node) {
            node.tidy_jobs();
        }
        state.refresh_node(&self.node);
        Ok(())
    }

    fn changes_job(&self, node: &Node, job: &Job) -> bool {
        // The agent may have started a job before it received the cancellation.
        let ends_late = job.state == JobState::Cancelled && !matches!(self.outcome, JobOutcome::Running { .. });
        (job.is_open() || ends_late) && (!job.kind.is_step() || node.attempt == self.attempt)
    }

    /// Writes the outcome to the job's record and returns a copy of the record.
    fn record_outcome(&self, state: &mut State, now_ms: u64) -> Option<Job> {
        let job = state.nodes.get_mut(&self.node)?.job_mut(&self.job)?;
        job.evidence.message = Message::default();
        job.state = match &self.outcome {
            JobOutcome::Running { phase, .. } => {
                job.phase = limits::clip(phase);
                JobState::Running
            }
            JobOutcome::Succeeded { members, summary, .. } => {
                if job.kind.lock().is_some() {
                    job.evidence.members = members.iter().flatten().take(limits::ETCD_MEMBERS_MAX).cloned().collect();
                    job.evidence.members.iter_mut().for_each(EtcdMember::bound);
                }
                if !summary.is_empty() {
                    job.evidence.message = msg::quote(&msg::done(), summary);
                }
                JobState::Done
            }
            JobOutcome::Failed { cause, message, .. } => {
                job.evidence.message = msg::quote(&claim::word(cause), message);
                job.failures = job.failures.saturating_add(1);
                JobState::Failed
            }
        };
        if job.started_ms == 0 {
            job.started_ms = if job.is_open() { now_ms } else { now_ms.saturating_sub(self.elapsed_ms) };
        }
        (job.finished_ms, job.elapsed_ms) = (if job.is_open() { 0 } else { now_ms }, self.elapsed_ms);
        Some(job.clone())
    }
}

impl JobOutcome {
    fn patch(&self) -> PatchResult {
        if let Self::Succeeded { patch: Some(result), .. } = self { (**result).clone() } else { PatchResult::default() }
    }

    /// Rejects a success report for a `WaitReady` job unless the report shows that the Node is
    /// Ready.
    fn check(&self, kind: JobKind) -> Result<(), Refusal> {
        match self {
            Self::Succeeded { observation, .. }
                if kind == JobKind::WaitReady && !observation.as_ref().is_some_and(|seen| seen.ready) =>
            {
                Err(Refusal::invalid("node", msg::report_needs_ready_node()))
            }
            Self::Running { .. } | Self::Succeeded { .. } | Self::Failed { .. } => Ok(()),
        }
    }
}

/// Emits the event for a finished job that the leader planned or a user requested.
fn emit_job_finished(state: &mut State, job: &Job) {
    let Job { id, kind, evidence, node, .. } = job;
    if job.state == JobState::Failed {
        state.node_event(true, Reason::JobFailed, msg::job_failed(&id, &kind, &evidence.message), node);
    } else {
        state.node_event(false, Reason::JobDone, msg::job_completed(&id, &kind, &job.elapsed_ms), node);
    }
}

fn observe(state: &mut State, at: &ReportedJob<'_>, observation: Option<Observation>) {
    let Some(node) = state.nodes.get_mut(at.node) else { return };
    node.last_seen_ms = at.now_ms;
    if let Some(seen) = observation {
        let claim = |text: &str| limits::clip_to(text, limits::CLAIM_MAX);
        let (message, kubelet_version, uid) =
            (limits::clip(&seen.message), claim(&seen.kubelet_version), claim(&seen.uid));
        node.observation = Some(Observation { message, kubelet_version, uid, ..seen });
    }
}
