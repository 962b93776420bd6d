//! The agent's state machine, which decides when to run, recover and report jobs. It is pure: it
//! uses no clock, disk or network.
//!
//! [`Decider::on`] takes the current state and one event, and returns the next state and a list of
//! actions. The caller must execute the actions in order, because an [`Action::Save`] precedes
//! every action that is not idempotent.

mod event;
mod probe;
mod reporting;
mod snapshots;

use std::collections::{BTreeMap, BTreeSet};

use super::journal::{Entry, Journal, State};
use crate::instruction::{AssignedJob, Instruction, JobKind, Key, Mode};
use crate::report::{Evidence, Failure, JobResult, Observations, Outcome, Progress};

pub use event::{Action, Input};
pub use probe::{Verdict, evaluate_evidence};

/// How many times the agent inspects the machine to find out how far an interrupted job got, before
/// it abandons the job. The inspections span 4 minutes, which is kubeadm's timeout for a control
/// plane to start.
pub const PROBES_MAX: u32 = 48;

/// The state of the job that is modifying the machine. At most one such job runs at a time.
#[derive(Debug, Clone, PartialEq, Eq)]
enum ActiveJob {
    Probing { key: Key, kind: JobKind, probe_count: u32 },
    Opening { key: Key, kind: JobKind, mode: Mode },
    Running { key: Key, kind: JobKind },
}

impl ActiveJob {
    pub(crate) fn key(&self) -> &Key {
        match self {
            ActiveJob::Probing { key, .. } | ActiveJob::Opening { key, .. } | ActiveJob::Running { key, .. } => key,
        }
    }
}

/// The agent's state machine.
#[derive(Debug, Clone, Default)]
pub struct Decider {
    journal: Journal,
    pub(crate) instruction: Option<Instruction>,
    pub(crate) attached: bool,
    stopping: bool,
    sequence: u64,
    unacknowledged: BTreeMap<u64, Key>,
    /// The jobs whose results were resent on the current connection because the server appeared to
    /// have lost them. Each result is resent only once per connection.
    repeated: BTreeSet<Key>,
    busy: Option<ActiveJob>,
    watching: Option<(Key, JobKind)>,
    /// The running etcd snapshot job, which may run concurrently with other jobs.
    pub(crate) copying: Option<Key>,
    /// The latest progress of each running job, to resend after reconnecting to a server.
    latest: BTreeMap<Key, (Progress, u64)>,
}

impl Decider {
    /// Creates the state machine from `journal`, the on-disk record of jobs from the agent's
    /// previous run.
    pub fn new(journal: Journal) -> Self {
        Self { journal, ..Self::default() }
    }

    /// Returns the journal: the record of jobs and their results that the agent stores on disk.
    pub const fn journal(&self) -> &Journal {
        &self.journal
    }

    /// Returns the latest list of jobs that the server has assigned to this machine.
    pub const fn instruction(&self) -> Option<&Instruction> {
        self.instruction.as_ref()
    }

    /// Returns whether no job is modifying the machine.
    pub const fn is_idle(&self) -> bool {
        self.busy.is_none()
    }

    /// Returns whether a reboot job is running, which waits for the kubelet after the boot.
    pub fn is_rebooting(&self) -> bool {
        matches!(self.busy, Some(ActiveJob::Running { kind: JobKind::Reboot, .. }))
    }

    /// Returns whether the server has acknowledged all job results.
    pub fn is_fully_reported(&self) -> bool {
        !self.journal.entries.values().any(|entry| entry.state.is_unreported())
    }

    /// Returns whether the agent has no work left: it is idle, and the server has recorded the
    /// result of every assigned job.
    pub fn is_complete(&self) -> bool {
        let complete = self.instruction.as_ref().is_some_and(|instruction| instruction.complete);
        complete && self.is_idle() && self.is_fully_reported()
    }

    /// Applies `input` and returns the next state and the actions to execute.
    #[must_use]
    pub fn on(mut self, input: Input) -> (Self, Vec<Action>) {
        let mut actions = Vec::new();
        match input {
            Input::Attached => self.on_attached(&mut actions),
            Input::Detached => {
                self.attached = false;
                self.unacknowledged.clear();
            }
            Input::Stopping => self.stopping = true,
            Input::Instruction(instruction) => self.on_instruction(instruction, &mut actions),
            Input::Acknowledged(sequence) => self.on_acknowledged(sequence, &mut actions),
            Input::Opened { config_path, transient } => self.on_opened(config_path, transient, &mut actions),
            Input::Probed(evidence) => self.on_probed(evidence, &mut actions),
            Input::Progress(key, progress, elapsed_ms) => self.on_progress(key, progress, elapsed_ms, &mut actions),
            Input::Ended(key, outcome, elapsed_ms) => self.on_ended(key, outcome, elapsed_ms, &mut actions),
        }
        (self, actions)
    }

    fn on_instruction(&mut self, instruction: Instruction, actions: &mut Vec<Action>) {
        // A server that lags behind the Raft log may send an earlier attempt, whose steps must not
        // run again.
        if instruction.attempt < self.journal.attempt {
            return;
        }
        if instruction.attempt > self.journal.attempt {
            self.begin_attempt(&instruction, actions);
        }
        // A restore may wait 10 minutes for its control plane, and would delay the one that replaces it.
        // An install is withdrawn when its consent or the pool's settings no longer apply.
        // An upgrade of the agent would delay the restore or removal that withdrew it, and then start its trial.
        // The copy of a snapshot is withdrawn when the machine gets any other job.
        if let Some(ActiveJob::Running { key, kind }) = &self.busy
            && (matches!(kind, JobKind::Restore | JobKind::UpgradeAgent | JobKind::RunSnapshotCopy)
                || kind.is_install())
            && instruction.step(key).is_none()
        {
            actions.push(Action::Cancel(key.clone()));
        }
        self.instruction = Some(instruction);
        self.resend_lost_results(actions);
        self.prune_journal(actions);
        if self.join_is_over() {
            self.sweep(actions);
        }
        self.start_next_step(actions);
    }

    fn begin_attempt(&mut self, instruction: &Instruction, actions: &mut Vec<Action>) {
        self.journal.attempt = instruction.attempt;
        self.journal.config_path = None;
        let active_key = self.busy.as_ref().map(ActiveJob::key).cloned();
        self.journal.entries.retain(|key, _| key.attempt >= instruction.attempt || Some(key) == active_key.as_ref());
        self.latest.retain(|key, _| Some(key) == active_key.as_ref());
        actions.push(Action::Save);
        if let Some((key, _)) = self.watching.take() {
            actions.push(Action::Cancel(key));
        }
        if active_key.is_none() {
            self.sweep(actions);
        }
    }

    /// Removes the journal entries of jobs that the server no longer lists, so that the journal
    /// does not grow forever. Keeps join steps, the running job, and jobs with an unacknowledged
    /// result.
    fn prune_journal(&mut self, actions: &mut Vec<Action>) {
        let Some(instruction) = &self.instruction else {
            return;
        };
        let (before, running) = (self.journal.entries.len(), self.busy.as_ref().map(ActiveJob::key));
        self.journal.entries.retain(|key, entry| {
            entry.kind.is_step()
                || Some(key) == running
                || entry.state.is_unreported()
                || instruction.step(key).is_some()
        });
        if self.journal.entries.len() != before {
            actions.push(Action::Save);
        }
    }

    /// Checks whether all join steps are done, so that their temporary files can be deleted.
    fn join_is_over(&self) -> bool {
        let Some(instruction) = &self.instruction else {
            return false;
        };
        let mut steps = instruction.steps.iter().filter(|step| step.kind.is_join_call()).peekable();
        self.is_idle() && steps.peek().is_some() && steps.all(|step| step.done)
    }

    fn sweep(&mut self, actions: &mut Vec<Action>) {
        if self.journal.transient_files.is_empty() {
            return;
        }
        actions.push(Action::Sweep(std::mem::take(&mut self.journal.transient_files)));
        // Save after deleting the files. A crash in between only repeats the deletion; the reverse
        // order could leak the files.
        actions.push(Action::Save);
    }

    /// Starts the next assigned job, unless the server has paused this machine's jobs or the agent
    /// is stopping. Read-only jobs may start while another job is running.
    fn start_next_step(&mut self, actions: &mut Vec<Action>) {
        let Some(instruction) = self.instruction.clone() else {
            return;
        };
        if instruction.hold || self.stopping {
            return;
        }
        if let Some(step) = self.next_join_step(&instruction)
            && step.kind.is_read_only()
            && self.watching.is_none()
        {
            let key = instruction.key(step);
            self.watching = Some((key.clone(), step.kind));
            self.run(key, step.kind, Mode::Fresh, actions);
        }
        self.take_snapshot(&instruction, actions);
        if self.is_idle()
            && let Some(step) = self.next(&instruction)
        {
            self.begin(instruction.key(step), step, actions);
        }
    }

    /// Returns the next join step to run, which is the first one that the server has not recorded
    /// as done. Returns `None` if the server does not allow that step yet, or if the agent has
    /// already run it.
    fn next_join_step<'a>(&self, instruction: &'a Instruction) -> Option<&'a AssignedJob> {
        let step = instruction.steps.iter().filter(|step| step.kind.is_step()).find(|step| !step.done)?;
        (step.open && !self.has_ended(&instruction.key(step))).then_some(step)
    }

    fn next<'a>(&self, instruction: &'a Instruction) -> Option<&'a AssignedJob> {
        let join = self.next_join_step(instruction).filter(|step| !step.kind.is_read_only());
        let task = || {
            let mut tasks = instruction.steps.iter().filter(|step| !step.kind.is_step() && step.open && !step.done);
            tasks.find(|step| step.kind != JobKind::TakeSnapshot && !self.has_ended(&instruction.key(step)))
        };
        join.or_else(task)
    }

    /// Checks whether the running job `key` was withdrawn, or is a `prepare-update` whose optional trial start
    /// keeps another job from starting.
    pub(crate) fn must_yield(&self, key: &Key) -> bool {
        let Some(instruction) = &self.instruction else { return false };
        let waits = |step: &AssignedJob| {
            let runs_alongside = step.kind == JobKind::TakeSnapshot || step.kind.is_read_only();
            step.open && !step.done && !runs_alongside && step.id != key.step && !self.has_ended(&instruction.key(step))
        };
        instruction
            .step(key)
            .is_none_or(|own| own.kind == JobKind::PrepareUpdate && instruction.steps.iter().any(waits))
    }

    pub(crate) fn has_ended(&self, key: &Key) -> bool {
        self.journal.entries.get(key).is_some_and(|entry| entry.state.is_terminal())
    }

    fn begin(&mut self, key: Key, step: &AssignedJob, actions: &mut Vec<Action>) {
        let kind = step.kind;
        if self.journal.unfinished == Some(kind) && kind.is_join_call() {
            self.busy = Some(ActiveJob::Probing { key: key.clone(), kind, probe_count: 1 });
            actions.push(Action::Probe { key, kind, again: false });
            return;
        }
        // A partial join must be reset first. A cluster member is never reset; its join is rejected
        // instead.
        let mode = if kind.begins_join() && self.journal.has_partial_join() {
            Mode::GiveUp
        } else if !kind.is_step() && self.journal.entries.contains_key(&key) {
            Mode::Remainder
        } else {
            Mode::Fresh
        };
        self.open(key, kind, mode, actions);
    }

    pub(crate) fn open(&mut self, key: Key, kind: JobKind, mode: Mode, actions: &mut Vec<Action>) {
        self.busy = Some(ActiveJob::Opening { key: key.clone(), kind, mode });
        actions.push(Action::Open(key));
    }

    fn on_opened(&mut self, config_path: Option<String>, transient: Vec<String>, actions: &mut Vec<Action>) {
        let Some(ActiveJob::Opening { key, kind, mode }) = self.busy.take() else {
            return;
        };
        if config_path.is_some() && kind.is_join_call() {
            self.journal.config_path = config_path;
        }
        for path in transient {
            if !self.journal.transient_files.contains(&path) {
                self.journal.transient_files.push(path);
            }
        }
        if kind.is_join_call() && mode != Mode::GiveUp && !self.journal.joined {
            self.journal.changed_by = Some(key.attempt);
            self.journal.unfinished = Some(kind);
        }
        if kind == JobKind::Restore {
            // A partial restore is resumed. It does not count as a partial join, which would be reset.
            self.journal.mark_clean();
            self.journal.unfinished = Some(kind);
        }
        self.busy = Some(ActiveJob::Running { key: key.clone(), kind });
        self.run(key, kind, mode, actions);
    }

    pub(crate) fn run(&mut self, key: Key, kind: JobKind, mode: Mode, actions: &mut Vec<Action>) {
        self.journal.entries.insert(key.clone(), Entry { kind, state: State::Started { phase: String::new() } });
        actions.push(Action::Save);
        self.send(key.clone(), Outcome::Started, 0, actions);
        actions.push(Action::Run { key, kind, mode });
    }

    /// Checks whether the server's latest list of jobs still allows the job `key` to run.
    fn is_wanted(&self, key: &Key) -> bool {
        let Some(instruction) = &self.instruction else {
            return false;
        };
        !instruction.hold && !self.stopping && instruction.step(key).is_some_and(|step| step.open && !step.done)
    }

    fn on_probed(&mut self, evidence: Evidence, actions: &mut Vec<Action>) {
        let Some(ActiveJob::Probing { key, kind, probe_count }) = self.busy.take() else {
            return;
        };
        let verdict = evaluate_evidence(kind, &evidence, probe_count < PROBES_MAX);
        if verdict != Verdict::Completed && !self.is_wanted(&key) {
            return self.start_next_step(actions);
        }
        match verdict {
            Verdict::Completed => {
                let seen = Observations { members: evidence.members.map(Box::new), ..Observations::default() };
                self.record_result(&key, kind, JobResult::Succeeded(seen), 0, actions);
                self.start_next_step(actions);
            }
            Verdict::Unclear => {
                self.busy = Some(ActiveJob::Probing { key: key.clone(), kind, probe_count: probe_count + 1 });
                actions.push(Action::Probe { key, kind, again: true });
            }
            Verdict::Again => self.open(key, kind, Mode::Fresh, actions),
            Verdict::Remainder => self.open(key, kind, Mode::Remainder, actions),
            Verdict::GiveUp => self.open(key, kind, Mode::GiveUp, actions),
        }
    }

    fn on_progress(&mut self, key: Key, progress: Progress, elapsed_ms: u64, actions: &mut Vec<Action>) {
        if !self.running().any(|running| *running == key) {
            return;
        }
        if self.latest.get(&key).is_some_and(|(last, _)| *last == progress) {
            return;
        }
        if let (Progress::Phase(word), Some(entry)) = (&progress, self.journal.entries.get_mut(&key))
            && let State::Started { phase } = &mut entry.state
        {
            // The phase is informational, so it does not trigger a journal write.
            phase.clone_from(word);
        }
        self.latest.insert(key.clone(), (progress.clone(), elapsed_ms));
        self.send(key, Outcome::Progress(progress), elapsed_ms, actions);
    }

    fn on_ended(&mut self, key: Key, mut outcome: JobResult, elapsed_ms: u64, actions: &mut Vec<Action>) {
        let kind = match self.busy.take() {
            Some(ActiveJob::Running { key: k, kind }) if k == key => Some(kind),
            Some(ActiveJob::Opening { key: k, kind, .. }) if k == key => {
                // Nothing ran, so the machine is as earlier jobs left it.
                if let JobResult::Failed(failure) = &mut outcome {
                    failure.clean &= !(kind.is_join_call() && self.journal.has_partial_join());
                }
                Some(kind)
            }
            other => {
                self.busy = other;
                None
            }
        };
        let kind = kind.or_else(|| self.watching.take_if(|(watched, _)| *watched == key).map(|(_, kind)| kind));
        let kind = kind.or_else(|| self.copying.take_if(|it| *it == key).map(|_| JobKind::TakeSnapshot));
        let Some(kind) = kind else { return };
        self.latest.remove(&key);
        if outcome == JobResult::Stopped && self.is_wanted(&key) {
            return;
        }
        self.record_result(&key, kind, outcome, elapsed_ms, actions);
        self.start_next_step(actions);
    }

    /// Records a job's result in the journal and reports it to the server.
    fn record_result(
        &mut self,
        key: &Key,
        kind: JobKind,
        outcome: JobResult,
        elapsed_ms: u64,
        actions: &mut Vec<Action>,
    ) {
        let state = match outcome {
            JobResult::Succeeded(seen) => {
                self.mark_success(kind);
                State::Succeeded { seen, elapsed_ms, reported: false }
            }
            JobResult::Failed(failure) => {
                self.mark_failure(kind, &failure);
                State::Failed { failure, elapsed_ms, reported: false }
            }
            JobResult::Stopped => return,
        };
        self.journal.entries.insert(key.clone(), Entry { kind, state });
        actions.push(Action::Save);
        if !kind.is_read_only() && self.no_join_in_progress() {
            self.sweep(actions);
        }
        self.report_result(key, actions);
    }

    /// Checks whether no join is in progress, so that the temporary files of a join can be deleted.
    fn no_join_in_progress(&self) -> bool {
        let attempt = self.journal.attempt;
        let mut join =
            self.journal.entries.iter().filter(|(key, e)| key.attempt == attempt && e.kind.is_join_call()).peekable();
        let failed = join.clone().any(|(_, e)| matches!(e.state, State::Failed { .. }));
        join.peek().is_none() || failed || self.journal.joined
    }

    fn mark_success(&mut self, kind: JobKind) {
        self.journal.unfinished.take_if(|unfinished| *unfinished == kind);
        self.journal.joined |= kind.ends_join();
        if matches!(kind, JobKind::Reset | JobKind::StopControlPlane) {
            self.journal.mark_clean();
        }
    }

    fn mark_failure(&mut self, kind: JobKind, failure: &Failure) {
        if kind.is_join_call() && failure.clean && !self.journal.joined {
            self.journal.mark_clean();
        }
    }
}

#[cfg(test)]
mod tests;
