//! Jobs: units of work for one node. A job is a join step, a task (work that the leader planned for
//! a joined machine), a user-requested job, or part of an upgrade or reboot. See
//! docs/decisions/0018-single-job-model.md.

use muster_model::JobArgument;
use serde::{Deserialize, Serialize};

use crate::{
    Digest, JobId, NodeId, is_default, limits,
    message::Message,
    record::{EtcdMember, JobKind, Node},
};

/// The category of a job, with the job's argument.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum JobInput {
    /// A step of the node's join.
    #[default]
    Step,
    /// An idempotent job that Muster's leader planned on its own, such as taking an etcd snapshot.
    /// The argument of an install or an update check is cleared when the job ends.
    Task(JobArgument),
    /// A user-requested job.
    Order(JobArgument),
    /// A part of an upgrade, a reboot or a removal. The argument is cleared when the job ends.
    Maintenance(JobArgument),
}

/// The lifecycle state of a job.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum JobState {
    /// The agent has not reported that the job has started. Tasks other than installs never
    /// report their start, so they stay in this state until they end.
    Waiting,
    /// The agent has reported that the job has started.
    Running,
    /// The agent has reported that the job succeeded.
    Done,
    /// The agent has reported that the job failed.
    Failed,
    /// The job was cancelled before it ended. Only user-requested jobs have this state.
    Cancelled,
}

/// The recorded result of a job.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Evidence {
    /// The agent's summary or error text, quoted as untrusted, or the reason why the job was
    /// cancelled.
    pub message: Message,
    /// The etcd member list, if the job joined etcd.
    pub members: Vec<EtcdMember>,
}

/// A unit of work for one node. Times are in Unix milliseconds, and 0 means not yet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Job {
    /// The job's ID, which is unique among the jobs of its node.
    pub id: JobId,
    /// The node whose agent runs the job.
    pub node: NodeId,
    /// The kind of job, which also determines the lock that it needs, if any.
    pub kind: JobKind,
    /// The job's category and input.
    #[serde(default, skip_serializing_if = "is_default")]
    pub input: JobInput,
    /// The join step that must have succeeded before this one begins.
    #[serde(default, skip_serializing_if = "is_default")]
    pub after: Option<JobId>,
    /// The job's lifecycle state.
    pub state: JobState,
    /// The last reported phase of the running command, such as a kubeadm phase.
    pub phase: String,
    /// When the job was created, in Unix milliseconds.
    pub created_ms: u64,
    /// When the job was reported as started, in Unix milliseconds.
    pub started_ms: u64,
    /// When the job ended, in Unix milliseconds.
    pub finished_ms: u64,
    /// The job's duration as measured by the agent, in milliseconds.
    pub elapsed_ms: u64,
    /// The result that the machine reported, or the reason why the job was cancelled.
    #[serde(default, skip_serializing_if = "is_default")]
    pub evidence: Evidence,
    /// The number of failures. For a background task, this counts consecutive failures of
    /// equivalent jobs, including this one. For a join step, it counts that step's failures since
    /// the join began.
    #[serde(default, skip_serializing_if = "is_default")]
    pub failures: u32,
    /// The fingerprint of the identity key with which the node fetched this job's secrets. `None`
    /// if it has not fetched them.
    pub released_to: Option<Digest>,
    /// Whether a server has signed the one kubelet certificate that the job may request.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub is_certified: bool,
}

impl Job {
    /// Creates a job in the `Waiting` state.
    pub(crate) fn new(id: JobId, node: &NodeId, kind: JobKind, now_ms: u64) -> Self {
        Self {
            id,
            node: node.clone(),
            kind,
            input: JobInput::Step,
            after: None,
            state: JobState::Waiting,
            phase: String::new(),
            created_ms: now_ms,
            started_ms: 0,
            finished_ms: 0,
            elapsed_ms: 0,
            evidence: Evidence::default(),
            failures: 0,
            released_to: None,
            is_certified: false,
        }
    }

    /// Creates the steps of a join, each depending on the previous one.
    pub fn steps(node: &NodeId, kinds: &[JobKind], now_ms: u64) -> Vec<Self> {
        let mut before = None;
        let step = |kind: &JobKind| {
            let id = JobId::from(kind.step_id());
            Self { after: before.replace(id.clone()), ..Self::new(id, node, *kind, now_ms) }
        };
        kinds.iter().map(step).collect()
    }

    /// Checks whether the job is waiting or running.
    pub fn is_open(&self) -> bool {
        matches!(self.state, JobState::Waiting | JobState::Running)
    }

    /// Checks whether a user requested the job.
    pub fn is_order(&self) -> bool {
        matches!(self.input, JobInput::Order(_))
    }

    /// Checks whether the job is part of an upgrade or a reboot.
    pub fn is_maintenance(&self) -> bool {
        matches!(self.input, JobInput::Maintenance(_))
    }

    /// Returns the job's argument if the leader planned the job, and `None` otherwise.
    pub fn task(&self) -> Option<&JobArgument> {
        if let JobInput::Task(argument) = &self.input { Some(argument) } else { None }
    }

    /// Returns the job's stored argument. A join step has none.
    pub fn argument(&self) -> &JobArgument {
        match &self.input {
            JobInput::Step => &JobArgument::None,
            JobInput::Task(argument) | JobInput::Order(argument) | JobInput::Maintenance(argument) => argument,
        }
    }

    fn cancel(&mut self, why: Message, now_ms: u64) {
        (self.state, self.finished_ms, self.evidence.message) = (JobState::Cancelled, now_ms, why);
    }
}

impl Node {
    /// Returns the node's job with the given ID, which may be a step of the current join attempt.
    pub fn job(&self, id: &JobId) -> Option<&Job> {
        self.steps.iter().chain(&self.jobs).find(|job| job.id == *id)
    }

    pub(crate) fn job_mut(&mut self, id: &JobId) -> Option<&mut Job> {
        self.steps.iter_mut().chain(&mut self.jobs).find(|job| job.id == *id)
    }

    /// Returns the node's unfinished jobs, oldest first. Join steps are not included.
    pub fn open_jobs(&self) -> impl Iterator<Item = &Job> {
        self.jobs.iter().filter(|job| job.is_open())
    }

    /// Checks whether the job's dependency, if any, has succeeded. A user-requested job must also
    /// wait for all earlier user-requested jobs to end.
    pub fn is_unblocked(&self, job: &Job) -> bool {
        let before = job.after.as_ref().and_then(|id| self.job(id));
        let mut earlier = self.jobs.iter().take_while(|other| other.id != job.id);
        before.is_none_or(|before| before.state == JobState::Done)
            && !(job.is_order() && earlier.any(|other| other.is_order() && other.is_open()))
    }

    /// Withdraws the unfinished jobs for which `is_meant` returns `true`. User-requested jobs are
    /// cancelled with the reason `why`. Other jobs are dropped, and planned again if needed.
    pub(crate) fn withdraw_jobs(&mut self, is_meant: impl Fn(&Job) -> bool, why: Message, now_ms: u64) {
        let is_meant = |job: &Job| job.is_open() && is_meant(job);
        self.jobs.retain(|job| job.is_order() || !is_meant(job));
        self.jobs.iter_mut().filter(|job| is_meant(job)).for_each(|job| job.cancel(why.clone(), now_ms));
        self.tidy_jobs();
    }

    /// Prunes the oldest finished jobs. Call this after a job has ended.
    pub(crate) fn tidy_jobs(&mut self) {
        let ended = self.jobs.iter().filter(|job| !job.is_open());
        let mut ended: Vec<_> = ended.map(|job| (job.finished_ms, job.id.clone())).collect();
        ended.sort_by_key(|(finished_ms, _)| *finished_ms);
        ended.truncate(ended.len().saturating_sub(limits::ENDED_JOBS_KEPT));
        self.jobs.retain(|job| ended.iter().all(|(_, id)| *id != job.id));
    }
}
