//! The planner's input and output types. Machines are identified by their index in
//! [`View::nodes`], and pools by their index in [`View::pools`].

use muster_model::JobKinds;
use muster_state::{
    Message,
    command::RemovalStep,
    disruption::{Availability, Override, PoolUsage, Readiness, Rule},
    maintenance::{
        CycleView, Progress, Request,
        record::{Purpose, Stage, Step},
    },
    record::{JobKind, Node, Role},
    removal::Leaving,
};

use super::{
    canary::{Canaries, Membership},
    passes::Pass,
};

/// The maintenance planner's input: a summary of one cluster.
#[derive(Clone, Debug, Default)]
pub struct View {
    /// The running rollout, if any.
    pub rollout: Option<RolloutView>,
    /// The rules of the disruption policy that do not hold for the whole cluster.
    pub violations: Vec<Rule>,
    /// Whether the leader has recently listed which Nodes are unavailable.
    pub has_fresh_sync: bool,
    /// Whether the controller manager and the scheduler have renewed their Leases since the last
    /// control plane restart. `false` while a restart is in progress.
    pub leases_renewed: bool,
    /// Whether the leader has recently seen that kube-proxy and CoreDNS have rolled out.
    pub addons_ready: bool,
    /// The cluster's pools.
    pub pools: Vec<PoolView>,
    /// The cluster's machines.
    pub nodes: Vec<NodeView>,
    /// How far the canaries of the operations' steps have come.
    pub canaries: Canaries,
    /// What is known about the DNS replicas.
    pub dns: DnsView,
}

/// What is known about the DNS replicas, for the jobs that restart a kubelet without a drain.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum DnsView {
    /// No node sync has shown them since that work began.
    Unknown,
    /// A replica must move to another Node, or is starting.
    Moving,
    /// They are spread as far as is possible, or no work needs that.
    #[default]
    Spread,
}

/// The planner's summary of one pool.
#[derive(Clone, Copy, Debug, Default)]
pub struct PoolView {
    /// The pool's budget and its use.
    pub usage: PoolUsage,
    /// The number of workers that the rollout may still leave behind.
    pub tolerance: u32,
}

/// The planner's summary of the running rollout.
#[derive(Clone, Debug)]
pub struct RolloutView {
    /// The passes for the current Kubernetes version or configuration generation.
    pub passes: &'static [(Stage, Pass)],
    /// The current stage.
    pub stage: Stage,
    /// The rollout's overrides of the disruption policy.
    pub overrides: &'static [Override],
    /// Whether the workers may run the pass after that of the control planes while that one continues.
    pub workers_overlap: bool,
    /// Whether an add-on that was ready when the rollout began was last seen not to be.
    pub has_unready_addon: bool,
    /// Whether a node runs a later configuration than the records know, which stops the rollout.
    pub has_node_ahead: bool,
    /// Whether the rollout is an upgrade that [`Rule::Order`] holds back.
    pub awaits_order: bool,
    /// Whether the rollout is about to switch nodes to a virtual IP that is not configured on all
    /// control planes yet.
    pub awaits_virtual_ip: bool,
    /// Whether etcd is compatible with the Kubernetes version being rolled out.
    pub etcd: Etcd,
    /// Whether the etcd snapshot that precedes the control planes' update has been taken, or none is
    /// required.
    pub has_snapshot: bool,
    /// Whether all API servers report the new version, and the cluster's settings have been
    /// reconciled since the last API server was upgraded.
    pub settings_kept: bool,
    /// Whether the new configuration was written to kubeadm's ConfigMaps successfully. `None` until
    /// the write has succeeded or failed.
    pub publication: Option<bool>,
}

/// Whether etcd is compatible with the Kubernetes version being rolled out.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Etcd {
    /// The members have not been queried since one of them joined or was upgraded.
    #[default]
    Unknown,
    /// A member is unhealthy.
    Unhealthy,
    /// An etcd member is older than 3.5, which is too old for Muster to upgrade.
    TooOld,
    /// A member needs the job `upgrade-etcd` first, and the rollout has not listed it for that yet.
    Old,
    /// Members need the job `upgrade-etcd` first, and the rollout has listed them all.
    OldAndListed,
    /// All members are reachable voters with a recent enough version.
    Fit,
}

/// The planner's summary of one machine.
#[derive(Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "independent observations")]
pub struct NodeView {
    /// The index of the machine's pool in [`View::pools`].
    pub pool: usize,
    /// The index of the pool whose gates on the cluster's objects apply to the machine, if any do.
    pub gated_pool: Option<usize>,
    /// The number of the machine's maintenance domain.
    pub domain: usize,
    /// Whether the machine keeps that domain in use.
    pub holds_domain: bool,
    /// The machine's role.
    pub role: Role,
    /// Whether the machine can be given a job.
    pub agent: Agent,
    /// How the machine counts against its pool's budget.
    pub availability: Availability,
    /// Whether the machine is known not to work.
    pub readiness: Readiness,
    /// The rules about the other control planes, absent nodes and objects that do not hold for this machine.
    pub violations: Vec<Rule>,
    /// What the cluster's conditions allow on this machine.
    pub health: Health,
    /// The part of the cluster gate that does not apply to this machine.
    pub exemption: Exemption,
    /// The state of the machine's maintenance job.
    pub activity: Activity,
    /// The jobs that the machine still needs in the rollout's current run.
    pub needs: JobKinds,
    /// The machine's result in the rollout's current run.
    pub result: UpdateResult,
    /// Whether the machine has applied its pool's host settings in the rollout's current run, has
    /// none of its own, and stays in that pool.
    pub proves_host_settings: bool,
    /// Whether the machine runs a DNS replica. Known only while work needs the DNS gate.
    pub serves_dns: bool,
    /// Whether the machine has a job that restarts its kubelet.
    pub restarts_kubelet: bool,
    /// Whether the leader must check the change of this control plane's encryption keys before its
    /// update.
    pub needs_key_check: bool,
    /// Whether this worker's binaries may wait for its turn, because a machine like it is prepared
    /// before the first disruption.
    pub may_download_late: bool,
    /// The drain, reboot or removal that has not begun yet, if any.
    pub request: Option<Request>,
    /// The machine's maintenance cycle, if one is in progress.
    pub cycle: Option<CycleView>,
    /// The machine's part in the group of the operation's step for which its cycle runs or is requested.
    pub step_canary: Option<Membership>,
    /// The number of an operation that continues without the machine, and the machine's outcome.
    pub left_out: Option<(u64, Message)>,
    /// The job that the machine needs outside the rollout, if any.
    pub task: Option<Task>,
    /// The work that may bring this control plane back, if it is down.
    pub recovery: Option<Recovery>,
    /// The state of the machine's removal, if a user has requested one.
    pub leaving: Option<Leaving>,
    /// Whether the rollout gives the machine no job, and continues once it is removed.
    pub leaves_rollout: bool,
}

/// Whether a machine can be given a job.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Agent {
    /// The machine has joined, and its agent is connected and supports maintenance.
    Ready,
    /// The machine is joining the cluster.
    Joining,
    /// The machine is disconnected, locked or has not joined, or its agent is too old.
    Unable,
}

impl Agent {
    pub(super) fn of(node: &Node) -> Self {
        match node.why_unable() {
            None => Self::Ready,
            Some(_) if !node.has_joined() && (!node.has_stopped() || node.is_returning()) => Self::Joining,
            Some(_) => Self::Unable,
        }
    }
}

/// What a cluster's conditions allow on one machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Health {
    /// No condition blocks maintenance.
    Healthy,
    /// A condition blocks a drain.
    BlocksDrain,
    /// A condition blocks a drain, and also the update of this control plane's components.
    BlocksAll,
}

/// The part of the cluster gate that does not apply to a machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exemption {
    /// The whole gate applies.
    None,
    /// kube-proxy and CoreDNS need not be ready, because the machine is already drained or runs their
    /// failing Pod.
    Addons,
    /// Nothing needs to be healthy, because the machine's maintenance might fix an unhealthy control plane.
    All,
}

/// The state of a machine's maintenance job.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Activity {
    /// The machine has no maintenance job.
    Idle,
    /// The machine has an open job of this kind.
    Running(JobKind),
    /// The machine's last job or drain has failed.
    Failed,
}

/// A machine's result in the rollout's current run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UpdateResult {
    /// The machine's kubelet has not been updated.
    None,
    /// The machine's kubelet has been updated.
    Updated,
    /// The update failed, and the rollout continues without the machine.
    LeftBehind,
}

/// A job that a machine needs outside the rollout.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Task {
    /// The kind of job.
    pub job: JobKind,
    /// What asks for it.
    pub origin: TaskOrigin,
    /// The job's overrides of the disruption policy.
    pub overrides: Vec<Override>,
    /// The time by which the job is needed, in Unix milliseconds. Earlier tasks start first.
    pub deadline_ms: u64,
}

/// What asks for a [`Task`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TaskOrigin {
    /// Muster itself.
    Background {
        /// The number of earlier attempts that count towards the backoff of the next.
        failures: u32,
    },
    /// The current step of an operation.
    Step,
}

/// Work on a control plane that is down: the job `repair-control-plane`, or a reboot without a drain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Recovery {
    /// The job.
    pub job: JobKind,
    /// The job's overrides of the disruption policy.
    pub overrides: &'static [Override],
    /// Whether the job must wait for etcd's quorum, or for the reports after a restart.
    pub must_wait: bool,
}

/// An action that the planner has decided to take now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Move {
    /// The rollout enters this stage.
    EnterStage(Stage),
    /// All passes have ended, so the rollout moves to its next generation or version, or ends.
    EndRun,
    /// The machine is given a job.
    StartJob(usize, JobKind),
    /// The machine is given its [`NodeView::task`].
    StartTask(usize),
    /// An operation continues without the machine: see [`NodeView::left_out`].
    LeaveOut(usize),
    /// The machine's maintenance cycle starts with a drain.
    StartCycle(usize, Purpose),
    /// The machine is drained again before its job, because it may have new Pods.
    DrainAgain(usize),
    /// The control plane reboots without a drain.
    RebootUndrained(usize),
    /// The machine is back from its reboot.
    Return(usize),
    /// The rollout continues without this failed worker.
    LeaveBehind(usize),
    /// The machine's removal takes this step.
    Remove(usize, RemovalStep),
}

/// A reason why maintenance is waiting.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Wait {
    /// The machine's job has failed.
    Failed(usize),
    /// Writing the new configuration to kubeadm's ConfigMaps failed, or kube-proxy did not roll out
    /// with it.
    PublicationFailed,
    /// etcd is too old for Muster to upgrade it to a compatible version.
    EtcdTooOld,
    /// A node runs a later configuration than the records know.
    NodeAhead,
    /// Some work waits in a cycle: see [`MaintenancePlan::deadlock`](super::MaintenancePlan::deadlock).
    Deadlock,
    /// The machines that were left behind use up the pool's budget.
    LeftBehind(usize),
    /// A user or Muster has paused the cluster's maintenance.
    Paused,
    /// The current time is outside the cluster's maintenance windows.
    Window,
    /// The clusters that this one follows have not soaked the upgrade's version.
    Order,
    /// The machine's removal is waiting for a safety check, for etcd or for the API server.
    Removal(usize),
    /// The machine's agent cannot run an upgrade or reboot job now.
    Unable(usize),
    /// The control-plane node cannot be stopped while another one is down or busy.
    ControlPlanes(usize),
    /// The control plane's repair or reboot waits for another control plane, or for etcd's quorum.
    Recovery(usize),
    /// An unhealthy cluster condition blocks the machine's maintenance.
    Unhealthy(usize),
    /// The machine still has Pods to evict.
    Pods(usize),
    /// The machine is not healthy yet after its reboot.
    Return(usize),
    /// The machine's job has not finished.
    Job(usize),
    /// The machine is being uncordoned.
    Uncordon(usize),
    /// The machine has not yet passed the health checks that follow its maintenance.
    Verify(usize),
    /// The control-plane node's restart must wait for a drain that is still making progress.
    Drains(usize),
    /// A control plane is restarting, or the controller manager or the scheduler has not renewed
    /// its Lease since the last restart.
    Leases,
    /// Muster has not yet confirmed that the add-ons are ready.
    Addons,
    /// A kubelet restarts only once the DNS replicas are known to be spread.
    Dns,
    /// The pool's gates on the cluster's objects are closed.
    Objects(usize),
    /// The cluster's only control-plane node must wait until the kubelets of all workers are
    /// updated.
    Workers(usize),
    /// The pool's budget of unavailable machines is used up.
    Budget(usize),
    /// The rest of the pool is waiting until its first machine has been upgraded successfully.
    Canary(usize),
    /// The machine is its pool's last schedulable one, and maintenance has left another pool without one.
    LastNode(usize),
    /// The machine waits for the maintenance of another maintenance domain.
    Domain(usize),
    /// The etcd members are being queried, and all must respond.
    Etcd,
    /// The leader is checking that the control plane's new encryption keys keep all data readable.
    KeyCheck(usize),
    /// The leader is updating kubeadm's ConfigMaps and kube-proxy.
    Publication,
    /// The control planes have not all configured the virtual IP behind the new endpoint yet.
    VirtualIp,
    /// An etcd snapshot is being taken.
    Snapshot,
    /// The cluster's settings are being reconciled.
    Settings,
    /// The leader must first list which Nodes are unavailable.
    Sync,
}

/// Work that can wait, and that other work can wait for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Work {
    /// The running rollout.
    Rollout,
    /// The machine's maintenance cycle, request, removal or join.
    Machine(usize),
}

/// The planner's output.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    /// The maintenance actions to apply, in order.
    pub moves: Vec<Move>,
    /// The reasons for waiting, without duplicates, most important first.
    pub waits: Vec<Wait>,
    /// The reasons for waiting, each with the work that waits.
    pub waiters: Vec<(Work, Wait)>,
    /// Whether the leader must run a node sync.
    pub sync: bool,
    /// Whether the leader must inspect the cluster and its etcd.
    pub inspection: bool,
    /// Whether the leader must read the gates on the cluster's objects.
    pub reads_objects: bool,
    /// The control plane whose change of encryption keys the leader must check.
    pub key_check: Option<usize>,
}

impl NodeView {
    /// Checks whether the machine is a control-plane node.
    #[must_use]
    pub fn is_control_plane(&self) -> bool {
        self.role == Role::ControlPlane
    }

    /// Returns the current step of the machine's maintenance cycle, if it has one.
    #[must_use]
    pub fn step(&self) -> Option<Step> {
        self.cycle.map(|cycle| cycle.step)
    }

    /// Checks whether the machine is in a cycle that will finish without user action.
    #[must_use]
    pub fn is_in_cycle(&self) -> bool {
        self.step().is_some_and(|step| step != Step::Held)
    }

    /// Checks whether the machine's job has begun, and the machine is not yet known to be healthy again.
    #[must_use]
    pub fn is_at_work(&self) -> bool {
        matches!(self.step(), Some(Step::Working | Step::Returning))
    }

    /// Checks whether the machine is in a cycle of the rollout.
    #[must_use]
    pub fn is_updating(&self) -> bool {
        self.cycle.is_some_and(|cycle| cycle.purpose == Purpose::Update)
    }

    pub(super) fn has(&self, progress: Progress) -> bool {
        self.cycle.is_some_and(|cycle| cycle.progress == progress)
    }
}
