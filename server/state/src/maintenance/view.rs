//! What the planner is given, and what it answers. Machines are named by their place in
//! [`View::machines`], pools by theirs in [`View::budgets`].

use crate::record::{
    JobKind,
    maintenance::{Asked, Purpose, Stage, Step},
};

/// All that the planner knows of a cluster.
#[derive(Clone, Debug, Default)]
pub struct View {
    /// The stage of the upgrade that runs.
    pub stage: Option<Stage>,
    /// An operator or Muster itself has paused it.
    pub paused: bool,
    /// It is a time in which machines may be touched.
    pub in_hours: bool,
    /// What its etcd has said.
    pub etcd: Etcd,
    /// The members of etcd that need the step are known, and the machines have fetched its image.
    pub has_etcd_step: bool,
    /// A member has joined etcd, or has taken the step, since they were last asked.
    pub etcd_has_changed: bool,
    /// The snapshot before this version is there, or none is wanted.
    pub has_snapshot: bool,
    /// All API servers report the version, and settings were reconciled since the last one changed.
    pub settings_kept: bool,
    /// A round has told a moment ago which Nodes are not available.
    pub knows_who_is_down: bool,
    /// For each pool, how many of its machines may be down.
    pub budgets: Vec<u32>,
    /// Its machines.
    pub machines: Vec<Machine>,
}

/// Whether etcd can go to the version of the upgrade.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Etcd {
    /// Its members have to be asked, or one of them is not well.
    #[default]
    Unknown,
    /// A member is older than 3.5, so the job `upgrade-etcd` is not enough.
    TooOld,
    /// A member needs the job `upgrade-etcd` first.
    Old,
    /// All members answer, vote, and are new enough.
    Fit,
}

/// All that the planner knows of a machine.
#[derive(Clone, Copy, Debug, Default)]
pub struct Machine {
    /// Its place in [`View::budgets`].
    pub pool: usize,
    /// It is a control plane.
    pub control_plane: bool,
    /// It takes a new version by a reboot.
    pub diskless: bool,
    /// Its join is under way.
    pub joining: bool,
    /// Its agent can be given a job.
    pub able: bool,
    /// It is not available for a reason other than its turn.
    pub down: bool,
    /// Of a control plane: another one is down, joins, or holds the permit.
    pub hindered: bool,
    /// An unhealthy condition of the cluster holds back its control plane jobs.
    pub degraded: bool,
    /// An unhealthy condition of the cluster holds back its drain.
    pub unsafe_to_drain: bool,
    /// An operator has left it out of the upgrade, and of the budget.
    pub skipped: bool,
    /// The jobs that it still needs for the version of the upgrade.
    pub needs: Needs,
    /// It has got that version in its turn.
    pub upgraded: bool,
    /// What an operator has asked for.
    pub asked: Option<Asked>,
    /// It needs a reboot, and its pool allows that.
    pub wants_reboot: bool,
    /// Purpose and step of its turn.
    pub turn: Option<(Purpose, Step)>,
    /// Its turn goes on beside a failure.
    pub urgent: bool,
    /// It has been draining for a while.
    pub slow: bool,
    /// It was drained so long ago that Pods may be back.
    pub drained_long_ago: bool,
    /// Of a control plane that is drained: the other members of etcd have answered since.
    pub others_answer: bool,
    /// Its turn needs a round of evictions now.
    pub round_due: bool,
    /// After its reboot it is well again.
    pub is_back: bool,
    /// Its open job of an upgrade or a reboot.
    pub job: Option<JobKind>,
    /// Its last one failed.
    pub failed: bool,
}

/// The jobs of one version.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Needs {
    /// `fetch-programs`.
    pub fetch: bool,
    /// `upgrade-etcd`.
    pub etcd: bool,
    /// `upgrade-control-plane`.
    pub control_plane: bool,
    /// `upgrade-kubelet`, or a reboot in its place.
    pub kubelet: bool,
}

/// Something that is to happen now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Move {
    /// The upgrade enters this stage.
    Enter(Stage),
    /// All machines have the version.
    EndVersion,
    /// The machine gets a job.
    Open(usize, JobKind),
    /// The machine's turn begins.
    Begin(usize, Purpose),
    /// The machine is drained once more before its job.
    DrainAgain(usize),
    /// The machine is back from its reboot.
    Return(usize),
}

/// Why something does not happen now.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Wait {
    /// The machine's job has failed.
    Failed(usize),
    /// No step brings etcd to what the version needs.
    EtcdTooOld,
    /// An operator or Muster itself has paused it.
    Paused,
    /// It is not within the maintenance hours.
    Hours,
    /// The machine's agent can't be given its job.
    Unable(usize),
    /// The control plane may not be stopped beside another one.
    Hindered(usize),
    /// An unhealthy condition of the cluster holds back the machine's maintenance.
    Unhealthy(usize),
    /// The machine still has Pods.
    Pods(usize),
    /// The machine is not well yet after its reboot.
    Return(usize),
    /// The machine's job is open.
    Job(usize),
    /// The machine's cordon is being lifted.
    Uncordon(usize),
    /// As many machines of the pool are down as may be.
    Budget(usize),
    /// The first machine of the pool has not got the version yet.
    First(usize),
    /// The members of etcd are asked, and all must answer.
    Etcd,
    /// A snapshot is being taken.
    Snapshot,
    /// What was set is being checked.
    Settings,
    /// A round must show which Nodes are not available.
    Round,
}

/// What the planner has found.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    /// In their order.
    pub moves: Vec<Move>,
    /// The most important first, each once.
    pub waits: Vec<Wait>,
    /// The leader must make a round of evictions.
    pub round: bool,
    /// The leader must make a survey.
    pub survey: bool,
}

impl Machine {
    /// Whether it has a turn that ends by itself.
    pub fn is_in_turn(&self) -> bool {
        self.turn.is_some_and(|(_, step)| step != Step::Held)
    }

    /// Whether it counts against the budget of its pool.
    pub fn counts_as_down(&self) -> bool {
        self.is_in_turn() || ((self.down || self.turn.is_some()) && !self.skipped)
    }

    pub(super) fn is_at_work(&self) -> bool {
        matches!(self.turn, Some((_, Step::Working | Step::Returning)))
    }

    pub(super) fn is_in_upgrade(&self) -> bool {
        matches!(self.turn, Some((Purpose::Upgrade, _)))
    }
}
