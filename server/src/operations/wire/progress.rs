//! Renders how far an operation has come, and how long it still needs.

use muster_model::maintenance::trial_start::TrialStart;
use muster_planner::estimate::{Estimate, Estimator};
use muster_proto::admin::v1::operation::{FinishedStage, Progress};
use muster_state::{
    State,
    maintenance::record::{Purpose, Rollout, Stage},
    operation::Kind,
    record::{Cluster, Job, JobKind, JobState, Node, Operation},
};

use crate::api::wire::time::timestamp;

/// The jobs of rollouts that each complete a stage on their node.
const STAGES: [(JobKind, Stage); 10] = [
    (JobKind::UpdateHost, Stage::Hosts),
    (JobKind::PrepareUpdate, Stage::Prepare),
    (JobKind::UpgradeEtcd, Stage::Etcd),
    (JobKind::ConvertEtcd, Stage::Etcd),
    (JobKind::UpdateControlPlane, Stage::ControlPlanes),
    (JobKind::UpdateControlPlanePki, Stage::ControlPlanes),
    (JobKind::ConvertKubelet, Stage::Kubelets),
    (JobKind::UpdateKubeconfigs, Stage::Kubelets),
    (JobKind::UpdateKubeletPki, Stage::Kubelets),
    (JobKind::UpdateKubelet, Stage::Kubelets),
];

fn is_rollout(operation: &Operation) -> bool {
    matches!(operation.kind, Kind::Upgrade | Kind::ConfigurationChange | Kind::CaRotation | Kind::Conversion)
}

/// Returns the progress of an open operation, unless it has no steps to count.
pub(super) fn of(state: &State, cluster: &Cluster, operation: &Operation, now_ms: u64) -> Option<Progress> {
    let estimator = Estimator::new(state, cluster);
    let ((steps_done, steps), remaining) = if is_rollout(operation) {
        (count_rollout_steps(state, cluster, cluster.maintenance.running()?), estimator.rest_of_rollout(now_ms)?)
    } else {
        let remaining = match operation.kind {
            Kind::Reboot => estimator.rest_of_cycles(operation, Purpose::Reboot, now_ms),
            Kind::Patch => estimator.rest_of_cycles(operation, Purpose::Operation(Kind::Patch), now_ms),
            _ => Estimate::default(),
        };
        let done = operation.targets.values().filter(|target| target.outcome.is_some()).count();
        ((done, operation.targets.len()), remaining)
    };
    let [steps_done, steps] = [steps_done, steps].map(|count| u32::try_from(count).unwrap_or(u32::MAX));
    let progress = Progress { steps_done, steps, remaining_seconds: remaining.seconds(), guess: remaining.is_guess };
    (progress != Progress::default()).then_some(progress)
}

/// Counts the completed steps of the rollout's current run, and all of its steps.
fn count_rollout_steps(state: &State, cluster: &Cluster, rollout: &Rollout) -> (usize, usize) {
    let (needs, mut done, mut left) = (cluster.needs(), 0, 0);
    for node in state.nodes_of(&cluster.id) {
        let needed = needs(node);
        done += STAGES.iter().filter(|(job, _)| node.has_done(rollout, *job) && !needed.contains(*job)).count();
        left += STAGES.iter().filter(|(job, _)| needed.contains(*job)).count();
        let has_one_job = cluster.keeps_signers() && needed.contains(JobKind::UpdateControlPlanePki);
        left -= usize::from(has_one_job && needed.contains(JobKind::UpdateKubeletPki));
    }
    (done, done + left)
}

/// Returns the stages of a rollout that nodes have finished at or after `since_ms`, oldest first.
pub(crate) fn finished_stages(state: &State, operation: &Operation, since_ms: u64) -> Vec<FinishedStage> {
    if !is_rollout(operation) {
        return Vec::new();
    }
    let until_ms = if operation.is_open() { u64::MAX } else { operation.ended_ms };
    let mut finished = Vec::new();
    for node in state.nodes_of(&operation.cluster) {
        let of_job = |job: &Job| {
            let (_, stage) = STAGES.iter().find(|(kind, _)| *kind == job.kind && job.state == JobState::Done)?;
            let (began_ms, ended_ms) = (job.created_ms, job.finished_ms);
            let finish = Finish { node, stage: *stage, began_ms, ended_ms, trial_start: job.trial_start() };
            // A drained node has finished only once its health gates pass.
            (job.kind != JobKind::UpdateKubelet).then_some(finish)
        };
        let cycle = node.maintenance.last.iter().filter(|cycle| cycle.purpose == Purpose::Update);
        let of_cycle = cycle.map(|it| Finish {
            node,
            stage: Stage::Kubelets,
            began_ms: it.began_ms,
            ended_ms: it.sync_ms,
            trial_start: None,
        });
        let is_new =
            |it: &Finish<'_>| it.began_ms >= operation.created_ms && (since_ms..=until_ms).contains(&it.ended_ms);
        finished.extend(node.jobs.iter().filter_map(of_job).chain(of_cycle).filter(is_new));
    }
    finished.sort_by_key(|finish| finish.ended_ms);
    finished.iter().map(Finish::render).collect()
}

/// One node's work in one stage. Times are in Unix milliseconds.
struct Finish<'a> {
    node: &'a Node,
    stage: Stage,
    began_ms: u64,
    ended_ms: u64,
    trial_start: Option<TrialStart>,
}

impl Finish<'_> {
    fn render(&self) -> FinishedStage {
        FinishedStage {
            node_name: self.node.label(),
            stage: self.stage.to_string(),
            finished: timestamp(self.ended_ms),
            seconds: u32::try_from(self.ended_ms.saturating_sub(self.began_ms).div_ceil(1000)).unwrap_or(u32::MAX),
            trial_start: self.trial_start.as_ref().map(TrialStart::describe).unwrap_or_default(),
        }
    }
}
