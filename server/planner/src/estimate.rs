//! Estimates how long maintenance takes, from the cluster's last durations of the same steps. An estimate is only
//! displayed, and decides nothing.

use std::{iter::Sum, ops::Add};

use muster_state::{
    State,
    ca_rotation::record::RotationPass,
    maintenance::{
        history::TimedStep,
        record::{Purpose, Rollout, Stage},
    },
    record::{Cluster, Node, Operation},
};

use crate::maintenance::passes::{CA_ROTATION, CONFIGURATION, CONVERSION, Pass, UPGRADE};

/// The batches after which a stage's own pace replaces the history. The first is a canary, and slower.
const BATCHES_FOR_PACE: u32 = 3;

/// An estimated duration, without pauses, closed windows and failures.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Estimate {
    ms: u64,
    /// Whether it includes a step that the cluster has never completed.
    pub is_guess: bool,
}

impl Estimate {
    /// Returns the duration in seconds, rounded up.
    #[must_use]
    pub fn seconds(self) -> u32 {
        u32::try_from(self.ms.div_ceil(1000)).unwrap_or(u32::MAX)
    }

    fn times(self, batches: u32) -> Self {
        Self { ms: self.ms.saturating_mul(batches.into()), is_guess: self.is_guess && batches > 0 }
    }
}

impl Add for Estimate {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self { ms: self.ms.saturating_add(other.ms), is_guess: self.is_guess || other.is_guess }
    }
}

impl Sum for Estimate {
    fn sum<I: Iterator<Item = Self>>(all: I) -> Self {
        all.fold(Self::default(), Add::add)
    }
}

/// Returns the assumed seconds for one batch of a step without a history. They leave time for workloads to move.
fn guess_s(step: TimedStep, reboots: impl Fn() -> bool) -> u64 {
    match step {
        TimedStep::Upgrade(Stage::Kubelets) if reboots() => 300,
        TimedStep::Upgrade(Stage::Prepare) => 120,
        TimedStep::Cycle(_) => 300,
        TimedStep::Rotation(_, Stage::ControlPlanes) => 30,
        TimedStep::Rotation(_, Stage::Kubelets)
        | TimedStep::Conversion(Stage::Kubelets)
        | TimedStep::KubeconfigSwitch => 10,
        TimedStep::Rotation(..) => 0,
        TimedStep::ProxyRestart => 5,
        TimedStep::Upgrade(stage) | TimedStep::Configuration(stage) | TimedStep::Conversion(stage) => match stage {
            Stage::Check | Stage::Settings => 0,
            Stage::Hosts | Stage::Prepare | Stage::Publish => 10,
            Stage::Snapshot => 20,
            Stage::Etcd => 40,
            Stage::ControlPlanes | Stage::Kubelets => 60,
        },
    }
}

/// Returns the stages of a list of passes, in order.
fn stages(passes: &[(Stage, Pass)]) -> impl Iterator<Item = Stage> {
    passes.chunk_by(|one, next| one.0 == next.0).map(|of_stage| of_stage[0].0)
}

/// Estimates the work on one cluster.
#[derive(Clone, Copy)]
pub struct Estimator<'a> {
    state: &'a State,
    cluster: &'a Cluster,
}

impl<'a> Estimator<'a> {
    /// Creates an estimator that uses the history of `cluster`.
    #[must_use]
    pub const fn new(state: &'a State, cluster: &'a Cluster) -> Self {
        Self { state, cluster }
    }

    /// Estimates one batch of `step`, such as the update of one control plane.
    #[must_use]
    pub fn batch(self, step: TimedStep) -> Estimate {
        if let Some(last) = self.cluster.maintenance.last_timing(step) {
            return Estimate { ms: last.active_ms / u64::from(last.batches.max(1)), is_guess: false };
        }
        let reboots = || self.state.nodes_of(&self.cluster.id).any(Node::upgrades_by_reboot);
        let seconds = guess_s(step, reboots);
        Estimate { ms: seconds * 1000, is_guess: seconds > 0 }
    }

    /// Estimates `step` on the joined nodes that it affects.
    pub fn step(self, step: TimedStep, is_affected: impl Fn(&Node) -> bool) -> Estimate {
        self.batch(step).times(self.state.batches(self.cluster, step, is_affected))
    }

    /// Estimates a whole pass of a CA rotation.
    #[must_use]
    pub fn rotation_pass(self, pass: RotationPass) -> Estimate {
        stages(CA_ROTATION).map(|stage| self.step(TimedStep::Rotation(pass, stage), |_| true)).sum()
    }

    /// Estimates the rest of the running rollout. Returns `None` if none is running.
    #[must_use]
    pub fn rest_of_rollout(self, now_ms: u64) -> Option<Estimate> {
        let Self { state, cluster } = self;
        let (rollout, current) = cluster.maintenance.running().zip(cluster.maintenance.stage())?;
        let passes = match (&rollout.rotation, rollout.generation()) {
            (Some(_), _) => CA_ROTATION,
            (None, Some(_)) if cluster.rolling_conversion().is_some() => CONVERSION,
            (None, Some(_)) => CONFIGURATION,
            (None, None) => UPGRADE,
        };
        let whole = |stage| self.batch(cluster.timed_step(stage)).times(state.batches_of_stage(cluster, stage));
        let later_stages: Estimate = stages(passes).filter(|stage| *stage > current).map(whole).sum();
        Some(self.rest_of_stage(rollout, current, now_ms) + later_stages + self.later_runs(rollout))
    }

    fn rest_of_stage(self, rollout: &Rollout, stage: Stage, now_ms: u64) -> Estimate {
        let (step, needs) = (self.cluster.timed_step(stage), self.cluster.needs());
        let is_updating = |node: &Node| node.maintenance.cycle.as_ref().is_some_and(|it| it.purpose == Purpose::Update);
        let left = self.state.batches(self.cluster, step, |node| step.concerns(needs(node)) || is_updating(node));
        let Some(so_far) = rollout.stopwatch.map(|stopwatch| stopwatch.read(now_ms)) else {
            return self.batch(step).times(left);
        };
        let batch = match so_far.batches.saturating_sub(left) {
            done @ BATCHES_FOR_PACE.. => Estimate { ms: so_far.active_ms / u64::from(done), is_guess: false },
            _ => self.batch(step),
        };
        // How far the current batch has come is unknown, but those after it have not begun.
        let (least, most) = (batch.times(left.saturating_sub(1)), batch.times(left));
        Estimate {
            ms: batch.times(so_far.batches).ms.saturating_sub(so_far.active_ms).clamp(least.ms, most.ms),
            ..most
        }
    }

    /// Estimates the rotation passes, generations and versions after the current one.
    fn later_runs(self, rollout: &Rollout) -> Estimate {
        if let Some(options) = &rollout.rotation {
            let is_left = |pass: &RotationPass| self.cluster.rotation_pass() < Some(*pass) && *pass <= options.until;
            let passes = [RotationPass::Reissue, RotationPass::Distrust].into_iter().filter(is_left);
            return passes.map(|pass| self.rotation_pass(pass)).sum();
        }
        // A later generation completes a change of the encryption keys or of the endpoint.
        let generations = rollout.generations.iter().skip(1).map(|_| TimedStep::Configuration(Stage::ControlPlanes));
        let versions = rollout.releases.iter().skip(rollout.at + usize::from(rollout.generations.is_empty()));
        let upgrades =
            versions.flat_map(|_| stages(UPGRADE).filter(|stage| *stage != Stage::Etcd).map(TimedStep::Upgrade));
        generations.chain(upgrades).map(|step| self.step(step, |_| true)).sum()
    }

    /// Estimates the rest of an operation that drains each of its nodes for `purpose`.
    #[must_use]
    pub fn rest_of_cycles(self, operation: &Operation, purpose: Purpose, now_ms: u64) -> Estimate {
        let step = TimedStep::Cycle(purpose);
        let all = self.step(step, |node| operation.is_pending(&node.id));
        let cycles = self.state.pending_nodes(operation).filter_map(|node| node.maintenance.cycle.as_ref());
        let began_ms = cycles.filter(|cycle| cycle.purpose == purpose).map(|cycle| cycle.began_ms).max();
        let spent_ms = began_ms.map_or(0, |began_ms| now_ms.saturating_sub(began_ms)).min(self.batch(step).ms);
        Estimate { ms: all.ms.saturating_sub(spent_ms), ..all }
    }
}
