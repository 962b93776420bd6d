//! One piece of work for one node: a step of its join, a task, or an operator's order.
//! docs/decisions/0018-one-kind-of-work.md has the rules.

use serde::{Deserialize, Serialize};

use super::{EtcdMember, JobKind, Node, Task};
use crate::{Digest, JobId, NodeId, is_default, limits};

/// Which of the three sorts of work a job is, with what that sort needs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum JobInput {
    /// A step of the node's own join.
    #[default]
    Step,
    /// Host work that the leader has planned.
    Task(Box<Task>),
    /// An operator's order, with its argument; empty if its kind takes none.
    Order(String),
    /// A part of an upgrade or a reboot, with its argument until it has ended.
    Maintenance(String),
}

/// How far a job is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum JobState {
    /// Not reported as begun. A task stays so until it ends: its start is not worth an entry of the
    /// log.
    Waiting,
    /// Reported as begun.
    Running,
    /// Reported as done.
    Done,
    /// Reported as failed.
    Failed,
    /// Taken back before it had ended. Only orders are.
    Cancelled,
}

/// What is known of how a job ended.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Evidence {
    /// What the machine reported, marked as its words, or why the job was cancelled.
    pub message: String,
    /// The members of etcd, if the job was to join them.
    pub members: Vec<EtcdMember>,
}

/// One piece of work for one node. Times are milliseconds since 1970; 0: not yet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Job {
    /// Names it among the jobs of its node.
    pub id: JobId,
    /// The node whose agent does it.
    pub node: NodeId,
    /// What is done. The kind also says which permit the job needs, if it is exclusive.
    pub kind: JobKind,
    /// Step, task or order.
    #[serde(default, skip_serializing_if = "is_default")]
    pub input: JobInput,
    /// A job of the same node that must have succeeded before this one begins.
    #[serde(default, skip_serializing_if = "is_default")]
    pub after: Option<JobId>,
    /// How far it is.
    pub state: JobState,
    /// The phase of its program, as last reported.
    pub phase: String,
    /// Time of its creation, in milliseconds since 1970.
    pub created_ms: u64,
    /// Time of the report that it has begun, in milliseconds since 1970.
    pub started_ms: u64,
    /// Time of its end, in milliseconds since 1970.
    pub finished_ms: u64,
    /// Its duration in milliseconds, as the agent measured it.
    pub elapsed_ms: u64,
    /// What the machine reported of its end, or why it was cancelled.
    #[serde(default, skip_serializing_if = "is_default")]
    pub evidence: Evidence,
    /// Of a task: failures in a row of tasks that touch the same things, this one included. Of a
    /// step: its failures since the join began.
    #[serde(default, skip_serializing_if = "is_default")]
    pub failures: u32,
    /// Key fingerprint to which its payload was released.
    pub released_to: Option<Digest>,
}

impl Job {
    /// A job that has not begun.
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
        }
    }

    /// The steps of a join, each after the one before.
    pub fn steps(node: &NodeId, kinds: &[JobKind], now_ms: u64) -> Vec<Self> {
        let mut before = None;
        let step = |kind: &JobKind| {
            let id = JobId::from(kind.step_id());
            Self { after: before.replace(id.clone()), ..Self::new(id, node, *kind, now_ms) }
        };
        kinds.iter().map(step).collect()
    }

    /// It has not ended.
    pub fn is_open(&self) -> bool {
        matches!(self.state, JobState::Waiting | JobState::Running)
    }

    /// It is an operator's order.
    pub fn is_order(&self) -> bool {
        matches!(self.input, JobInput::Order(_))
    }

    /// It is a part of an upgrade or a reboot.
    pub fn is_maintenance(&self) -> bool {
        matches!(self.input, JobInput::Maintenance(_))
    }

    /// Returns its task, if it is one.
    pub fn task(&self) -> Option<&Task> {
        if let JobInput::Task(task) = &self.input { Some(task) } else { None }
    }

    /// When a task that has failed may be opened anew.
    pub fn retry_at_ms(&self) -> u64 {
        self.finished_ms.saturating_add(crate::failure::backoff_ms(self.failures))
    }

    fn cancel(&mut self, why: &str, now_ms: u64) {
        (self.state, self.finished_ms, self.evidence.message) = (JobState::Cancelled, now_ms, limits::clip(why));
    }
}

impl Node {
    /// Its job with that id: a step of the current attempt, a task or an order.
    pub fn job(&self, id: &JobId) -> Option<&Job> {
        self.steps.iter().chain(&self.jobs).find(|job| job.id == *id)
    }

    pub(crate) fn job_mut(&mut self, id: &JobId) -> Option<&mut Job> {
        self.steps.iter_mut().chain(&mut self.jobs).find(|job| job.id == *id)
    }

    /// Its tasks and orders that have not ended, oldest first.
    pub fn open_jobs(&self) -> impl Iterator<Item = &Job> {
        self.jobs.iter().filter(|job| job.is_open())
    }

    /// The job waits for no other one. Orders take their turns one after the other.
    pub fn is_turn_of(&self, job: &Job) -> bool {
        // One that is forgotten had succeeded: else this one was cancelled with it.
        let before = job.after.as_ref().and_then(|id| self.job(id));
        let mut earlier = self.jobs.iter().take_while(|other| other.id != job.id);
        before.is_none_or(|before| before.state == JobState::Done)
            && !(job.is_order() && earlier.any(|other| other.is_order() && other.is_open()))
    }

    /// Takes open jobs back. Orders are cancelled; tasks are dropped, and planned anew if needed.
    pub(crate) fn withdraw_jobs(&mut self, is_meant: impl Fn(&Job) -> bool, why: &str, now_ms: u64) {
        let is_meant = |job: &Job| job.is_open() && is_meant(job);
        self.jobs.retain(|job| job.is_order() || !is_meant(job));
        self.jobs.iter_mut().filter(|job| is_meant(job)).for_each(|job| job.cancel(why, now_ms));
        self.tidy_jobs(now_ms);
    }

    /// After a job has ended: cancels what came after it in vain, and forgets the oldest ends.
    pub(crate) fn tidy_jobs(&mut self, now_ms: u64) {
        for at in 0..self.jobs.len() {
            let before = self.jobs[at].after.as_ref().and_then(|id| self.job(id));
            let lost = before.filter(|before| matches!(before.state, JobState::Failed | JobState::Cancelled));
            if let Some(why) = lost.map(|lost| format!("it came after {}, which did not succeed", lost.id))
                && self.jobs[at].is_open()
            {
                self.jobs[at].cancel(&why, now_ms);
            }
        }
        let ended = self.jobs.iter().filter(|job| !job.is_open());
        let mut ended: Vec<_> = ended.map(|job| (job.finished_ms, job.id.clone())).collect();
        ended.sort_by_key(|(finished_ms, _)| *finished_ms);
        ended.truncate(ended.len().saturating_sub(limits::ENDED_JOBS_KEPT));
        self.jobs.retain(|job| ended.iter().all(|(_, id)| *id != job.id));
    }
}
