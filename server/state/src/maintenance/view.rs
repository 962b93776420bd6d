//! The planner's input and output types. Machines are identified by their index in
//! [`View::machines`], and pools by their index in [`View::budgets`].

use super::record::{Purpose, Stage, Step};
use crate::record::JobKind;

/// The maintenance planner's input: a summary of one cluster.
#[derive(Clone, Debug, Default)]
pub struct View {
    /// The stage of the running upgrade, if any.
    pub stage: Option<Stage>,
    /// Whether a configuration change, rather than a Kubernetes version, is being rolled out.
    pub configures: bool,
    /// Whether the new configuration was written to kubeadm's ConfigMaps successfully. `None` until
    /// the write has succeeded or failed.
    pub publication: Option<bool>,
    /// Whether the rollout is about to switch nodes to a virtual IP that is not configured on all
    /// control planes yet.
    pub awaits_virtual_ip: bool,
    /// Whether a node runs a later configuration than the records know, which stops the rollout.
    pub has_node_ahead: bool,
    /// Whether a user or Muster has paused the cluster's maintenance.
    pub paused: bool,
    /// Whether the current time is within one of the cluster's maintenance windows.
    pub is_window_open: bool,
    /// Whether etcd is compatible with the Kubernetes version being rolled out.
    pub etcd: Etcd,
    /// Whether the upgrade's `old_members` list already includes every etcd member that needs an
    /// intermediate etcd version.
    pub has_etcd_step: bool,
    /// Whether an etcd member has joined or was upgraded since etcd was last inspected.
    pub etcd_has_changed: bool,
    /// Whether the etcd snapshot that precedes the rollout of the current Kubernetes version has
    /// been taken, or none is required.
    pub has_snapshot: bool,
    /// Whether all API servers report the new version, and the cluster's settings have been
    /// reconciled since the last API server was upgraded.
    pub settings_kept: bool,
    /// Whether the leader has recently listed which Nodes are unavailable.
    pub knows_who_is_down: bool,
    /// Whether the controller manager and the scheduler have renewed their Leases since the last
    /// control plane restart. `false` while a restart is in progress.
    pub leases_renewed: bool,
    /// Whether the leader has recently seen that kube-proxy and CoreDNS have rolled out.
    pub addons_ready: bool,
    /// The number of machines that may be unavailable in each pool.
    pub budgets: Vec<u32>,
    /// The cluster's machines.
    pub machines: Vec<Machine>,
}

/// Whether etcd is compatible with the Kubernetes version being rolled out.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Etcd {
    /// The members have not been queried yet, or one of them is unhealthy.
    #[default]
    Unknown,
    /// An etcd member is older than 3.5, which is too old for Muster to upgrade.
    TooOld,
    /// A member needs the job `upgrade-etcd` first.
    Old,
    /// All members are reachable voters with a recent enough version.
    Fit,
}

/// The planner's summary of one machine.
#[derive(Clone, Copy, Debug, Default)]
pub struct Machine {
    /// The index of the machine's pool in [`View::budgets`].
    pub pool: usize,
    /// Whether the machine is a control-plane node.
    pub control_plane: bool,
    /// Whether the machine is upgraded by rebooting into a new image.
    pub diskless: bool,
    /// Whether the machine is joining the cluster.
    pub joining: bool,
    /// Whether the machine's agent can be given a job.
    pub able: bool,
    /// Whether the machine is unavailable for a reason other than its own maintenance.
    pub down: bool,
    /// Whether this control-plane node must wait because another one is down, is joining or holds a
    /// cluster lock.
    pub hindered: bool,
    /// Whether an unhealthy cluster condition blocks upgrading this node's control plane
    /// components.
    pub degraded: bool,
    /// Whether an unhealthy cluster condition blocks draining the machine.
    pub unsafe_to_drain: bool,
    /// Whether the machine's maintenance might fix an unhealthy control plane. If so, it starts
    /// without waiting for the controller manager, the scheduler or the add-ons to become healthy.
    pub may_repair: bool,
    /// Whether the machine's maintenance may start while kube-proxy or CoreDNS is not ready,
    /// because the machine is already drained or runs that add-on's failing Pod.
    pub ignores_addons: bool,
    /// Whether the machine is being drained, and its Pods may be evicted now.
    pub evicts: bool,
    /// Whether a user has excluded the machine from the upgrade. If so, it does not count towards
    /// its pool's limit of unavailable nodes.
    pub skipped: bool,
    /// The jobs that the machine still needs to reach the Kubernetes version being rolled out.
    pub needs: Needs,
    /// Whether the machine's kubelet was upgraded to the Kubernetes version being rolled out.
    pub upgraded: bool,
    /// Whether the leader must check the change of this control plane's encryption keys before its
    /// update.
    pub needs_key_check: bool,
    /// The drain or reboot that a user has requested, if any.
    pub request: Option<Request>,
    /// Whether the machine needs a reboot and its pool allows automatic reboots.
    pub wants_reboot: bool,
    /// The purpose and step of the machine's maintenance operation, if one is in progress.
    pub cycle: Option<(Purpose, Step)>,
    /// Whether the machine's maintenance continues even if another machine has failed.
    pub urgent: bool,
    /// Whether the machine's update waits for the result of a probe Pod.
    pub awaits_probe: bool,
    /// Whether the machine's drain is taking unusually long.
    pub slow: bool,
    /// Whether the machine was drained so long ago that it may have Pods again.
    pub drained_long_ago: bool,
    /// Whether all other etcd members have responded since this control-plane node was drained.
    pub others_answer: bool,
    /// Whether the machine must be included in the leader's next pass of draining and uncordoning
    /// Nodes.
    pub sync_due: bool,
    /// Whether the machine is healthy again after its reboot.
    pub is_back: bool,
    /// The machine's open upgrade or reboot job, if any.
    pub job: Option<JobKind>,
    /// Whether the machine's last maintenance job failed.
    pub failed: bool,
    /// The work that may bring this control plane back, and whether it must wait.
    pub recovery: Option<(Recovery, bool)>,
    /// The state of the machine's removal, if a user has requested one.
    pub leaving: Option<Leaving>,
}

/// Work on a control plane that is down.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Recovery {
    /// The job `repair-control-plane`.
    Repair,
    /// A reboot without a drain, which a user has requested while the API is down.
    Reboot,
}

/// The planner's summary of a machine's removal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Leaving {
    /// The machine may be drained, and then be given the first job of its removal.
    Allowed,
    /// The removal cannot continue now.
    Waiting,
    /// A later step of the removal is due. No budget or health gate applies to it, because the
    /// machine is already down.
    Due,
}

/// The planner's summary of a user's request to drain or reboot a machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Request {
    /// Whether a drain or a reboot is requested.
    pub purpose: Purpose,
    /// Whether to start regardless of pauses, failures, budgets and the cluster's health.
    pub now: bool,
}

/// The jobs that a machine still needs to be upgraded to one Kubernetes version.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Needs {
    /// Whether the job `prepare-update` is needed.
    pub fetch: bool,
    /// Whether the job `upgrade-etcd` is needed.
    pub etcd: bool,
    /// Whether the job `update-control-plane` is needed.
    pub control_plane: bool,
    /// Whether the job `update-kubeconfigs` is needed.
    pub kubeconfigs: bool,
    /// Whether the job `update-kubelet` is needed, or a reboot for a diskless machine.
    pub kubelet: bool,
}

/// An action that the planner has decided to take now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Move {
    /// The upgrade enters this stage.
    Enter(Stage),
    /// All machines run the Kubernetes version being rolled out, so the upgrade moves to its next
    /// version or ends.
    EndVersion,
    /// The machine is given a job.
    Open(usize, JobKind),
    /// The machine's maintenance starts with a drain.
    Begin(usize, Purpose),
    /// The machine is drained again before its upgrade or reboot, because it may have new Pods.
    DrainAgain(usize),
    /// The control plane reboots without a drain.
    RebootUndrained(usize),
    /// The machine is back from its reboot.
    Return(usize),
    /// The machine's removal takes its next step.
    Remove(usize),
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
    /// A user or Muster has paused the cluster's maintenance.
    Paused,
    /// The current time is outside the cluster's maintenance windows.
    Window,
    /// The machine's removal is waiting for a safety check, for etcd or for the API server.
    Removal(usize),
    /// The machine's agent cannot run an upgrade or reboot job now.
    Unable(usize),
    /// The control-plane node cannot be stopped while another one is down or busy.
    Hindered(usize),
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
    /// Muster has not yet confirmed that kube-proxy and CoreDNS are ready.
    Addons,
    /// The cluster's only control-plane node must wait until the kubelets of all workers are
    /// updated.
    Workers(usize),
    /// The pool's budget of unavailable machines is used up.
    Budget(usize),
    /// The rest of the pool is waiting until its first machine has been upgraded successfully.
    Canary(usize),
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

/// The planner's output.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    /// The maintenance actions to apply, in order.
    pub moves: Vec<Move>,
    /// The reasons for waiting, without duplicates, most important first.
    pub waits: Vec<Wait>,
    /// Whether the leader must run a node sync: one pass of draining and uncordoning Nodes.
    pub sync: bool,
    /// Whether the leader must inspect the cluster and its etcd.
    pub inspection: bool,
    /// The control plane whose change of encryption keys the leader must check.
    pub key_check: Option<usize>,
}

impl Machine {
    /// Checks whether the machine is in maintenance that will finish without user action.
    pub fn is_in_cycle(&self) -> bool {
        self.cycle.is_some_and(|(_, step)| step != Step::Held)
    }

    /// Checks whether the machine counts against its pool's budget of unavailable machines.
    pub fn counts_as_down(&self) -> bool {
        self.is_in_cycle() || ((self.down || self.cycle.is_some()) && !self.skipped)
    }

    pub(super) fn is_at_work(&self) -> bool {
        matches!(self.cycle, Some((_, Step::Working | Step::Returning)))
    }

    pub(super) fn is_in_upgrade(&self) -> bool {
        matches!(self.cycle, Some((Purpose::Update, _)))
    }
}
