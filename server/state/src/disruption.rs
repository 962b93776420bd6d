//! The disruption policy, which decides whether a disruption may start now
//! (docs/concepts/disruption-policy.md).
//!
//! [`rules`] is the policy's table. The maintenance planner evaluates it to choose its moves, and the
//! state machine evaluates it again when it applies them. A job can only be created with a `Permit`.
//!
//! The policy stores nothing. What is occupied follows from open jobs, maintenance cycles and the
//! [places](crate::power::record::Place) of absent nodes.

mod batches;
mod budget;
pub mod control_planes;
pub(crate) mod messages;
mod objects;

use std::fmt;

use muster_model::condition::RESTART_GRACE_MS;
use strum::{Display, VariantArray};

pub use budget::{Availability, PoolUsage, Readiness};

use crate::{
    ClusterId, NodeId, PauseReason, Refusal, State,
    message::{Message, ToMessage, msg},
    record::{Cluster, JobKind, JobState, Node, RemovalStage},
};

/// An action that can affect a cluster's workloads, API or data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Display, VariantArray)]
#[strum(serialize_all = "kebab-case")]
pub enum Disruption {
    /// Cordons a node and evicts its Pods.
    Evict,
    /// Changes a node's agent, or its host settings, which may restart its container runtime. Containers keep running.
    ConfigureHost,
    /// Restarts a node's kubelet.
    RestartKubelet,
    /// Restarts or stops a control plane's static Pods.
    RestartControlPlane,
    /// Adds or removes a voting etcd member.
    ChangeEtcdMembership,
    /// Powers a machine off, or reboots it.
    PowerOff,
    /// Resets a machine, or overwrites its disk.
    Wipe,
}

/// A condition for starting a disruption. Rules are checked in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Display, VariantArray)]
#[strum(serialize_all = "kebab-case")]
pub enum Rule {
    /// No restore is replacing the cluster's etcd.
    Restore,
    /// etcd holds the data that Muster knows.
    DataChanged,
    /// Neither a user nor Muster has paused the cluster.
    Pause,
    /// A maintenance window is open.
    Window,
    /// The clusters in `after` have soaked the version. Applies only to upgrades: see [`State::order_blocker`].
    Order,
    /// Fewer than `maxUnavailable` other workers of the pool are in maintenance.
    Concurrency,
    /// The node is already unavailable, or fewer than `maxUnavailable` workers of its pool are known
    /// to be. For a control plane: no other one is in a maintenance cycle, is restarting or has yet to return.
    Budget,
    /// The node is not the last schedulable one of its pool, or maintenance has left no other pool without one.
    LastNode,
    /// No node of another maintenance domain is in maintenance.
    Domain,
    /// The gates of the node's pool on the cluster's objects have held for their settling time, and no node of a pool
    /// with such gates has been in maintenance meanwhile.
    Objects,
    /// No control plane is restarting, rebooting or joining etcd. Applies only to control planes.
    Exclusion,
    /// All other control planes and etcd members are healthy. Applies only to control planes.
    Quorum,
    /// The machine is known not to be an etcd member.
    EtcdMember,
    /// No drain is making progress. Applies only to control planes.
    Drains,
}

/// A reason to bypass some rules. The state machine derives it from the records, never from a plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Display, VariantArray)]
#[strum(serialize_all = "kebab-case")]
pub enum Override {
    /// A user has requested the work for the node, or has started a rollout with `--now`.
    Requested,
    /// A user has requested the work with `--now`, or with a command that always starts immediately.
    Now,
    /// A user has started the rollout with `--now`, which skips the gates on the cluster's objects.
    Ungated,
    /// The node was already taken out of service for this work.
    Started,
    /// The node's certificates are due for renewal.
    Expiring,
    /// The node's certificates have expired. Control planes must not wait for each other then.
    Expired,
    /// A user has forced a renewal, or has allowed a power cut to cost etcd its quorum.
    Forced,
    /// The work may bring back a control plane that is down.
    Repair,
    /// A user repairs or reboots a control plane through its agent alone, which may bring back etcd's data.
    Recovery,
    /// The node is not Ready, so its restart or reboot takes nothing more from its pool.
    NotReady,
    /// The machine shows no sign of life, so cutting its power disrupts nothing more.
    Down,
    /// The machine is joining the cluster.
    Join,
    /// The machine is being installed, and serves no cluster yet.
    Install,
    /// The work is a part of the cluster's restore.
    Restore,
}

impl Disruption {
    /// Returns the disruption that a job of this kind causes, if any. Join steps have their own guards.
    pub const fn of(kind: JobKind) -> Option<Self> {
        use JobKind as K;
        match kind {
            K::UpdateKubelet | K::UpdateKubeconfigs | K::RestartKubelet | K::Patch => Some(Self::RestartKubelet),
            K::RenewCertificates | K::ReconcileControlPlane | K::RepairControlPlane => Some(Self::RestartControlPlane),
            K::UpgradeEtcd | K::UpdateControlPlane => Some(Self::RestartControlPlane),
            K::LeaveControlPlane | K::StopControlPlane => Some(Self::RestartControlPlane),
            K::UpdateControlPlanePki | K::ConvertEtcd => Some(Self::RestartControlPlane),
            // The member serves no request meanwhile.
            K::DefragmentEtcd => Some(Self::RestartControlPlane),
            K::UpdateKubeletPki | K::ConvertKubelet => Some(Self::RestartKubelet),
            K::UpdateHost | K::UpgradeAgent => Some(Self::ConfigureHost),
            K::Reboot => Some(Self::PowerOff),
            K::Decommission | K::InstallOs => Some(Self::Wipe),
            K::Inspect | K::TakeSnapshot | K::CheckUpdate | K::CheckVirtualIp | K::PrepareImages | K::PrepareUpdate => {
                None
            }
            // The kubelet that it restarts does not work.
            K::ReissueKubeletCertificate => None,
            K::PrepareRestore | K::DiscardRestore | K::InstallSoftware | K::ImportImages | K::PrepareHost => None,
            K::PreparePatch | K::RunSnapshotCopy => None,
            K::Init | K::JoinPrepare | K::JoinEtcd | K::JoinFinish | K::JoinWhole | K::JoinWorker => None,
            K::WaitReady | K::Reset | K::Adopt | K::Restore => None,
        }
    }
}

impl Node {
    /// Checks whether Muster is restarting the machine or one of its components.
    pub fn is_restarted_by_muster(&self) -> bool {
        self.maintenance.cycle.iter().any(|cycle| cycle.is_at_work())
            || self.open_jobs().any(|job| Disruption::of(job.kind).is_some())
    }

    /// Returns when the last disruptive job ended, in Unix milliseconds, or `None` if it did not succeed.
    pub fn restarted_ms(&self) -> Option<u64> {
        let ended = self.jobs.iter().filter(|job| !job.is_open() && Disruption::of(job.kind).is_some());
        let last = ended.max_by_key(|job| job.finished_ms)?;
        (last.state == JobState::Done).then_some(last.finished_ms)
    }
}

impl Rule {
    /// Returns the disruptions to which the rule applies.
    pub const fn disruptions(self) -> &'static [Disruption] {
        use Disruption::{
            ChangeEtcdMembership, ConfigureHost, Evict, PowerOff, RestartControlPlane, RestartKubelet, Wipe,
        };
        match self {
            Self::Restore | Self::DataChanged | Self::Pause | Self::Window => Disruption::VARIANTS,
            Self::Order => &[Evict, RestartKubelet, RestartControlPlane, PowerOff],
            Self::Concurrency | Self::Domain => &[Evict, ConfigureHost, RestartKubelet, PowerOff],
            Self::Budget | Self::LastNode | Self::Objects => &[Evict, PowerOff],
            Self::Exclusion => &[ConfigureHost, RestartKubelet, RestartControlPlane, ChangeEtcdMembership, PowerOff],
            Self::Quorum | Self::Drains => &[RestartKubelet, RestartControlPlane, PowerOff],
            Self::EtcdMember => &[Wipe],
        }
    }

    /// Returns the overrides that bypass the rule.
    pub const fn overrides(self) -> &'static [Override] {
        use Override::{
            Down, Expired, Expiring, Forced, Install, Join, NotReady, Now, Recovery, Repair, Requested, Restore,
            Started, Ungated,
        };
        match self {
            Self::Restore => &[Down, Install, Restore],
            Self::DataChanged => &[Expired, Recovery, Down, Install, Restore],
            Self::Pause => &[Now, Started, Expired, Join, Install, Restore],
            Self::Window => &[Requested, Now, Started, Expiring, Expired, Repair, Join, Install, Restore],
            Self::Order => &[Requested, Started],
            Self::Concurrency => &[Now, Started, NotReady, Down, Restore],
            Self::Budget | Self::LastNode | Self::Domain => &[Now, Started, Repair, NotReady, Down, Restore],
            Self::Objects => &[Now, Ungated, Started, Repair, NotReady, Down, Restore],
            Self::Exclusion => &[Down, Restore],
            Self::EtcdMember => &[Restore],
            Self::Quorum => &[Expired, Forced, Repair, Down, Restore],
            Self::Drains => &[Expired, Repair, Down, Restore],
        }
    }
}

/// Returns the rules that must hold for `disruption` to start with these overrides, in order. An upgrade also needs
/// [`Rule::Order`].
pub fn rules(disruption: Disruption, overrides: &[Override]) -> impl Iterator<Item = Rule> {
    rules_of_upgrade(disruption, overrides).filter(|rule| *rule != Rule::Order)
}

fn rules_of_upgrade(disruption: Disruption, overrides: &[Override]) -> impl Iterator<Item = Rule> {
    let all = Rule::VARIANTS.iter().copied();
    #[cfg(feature = "testing")]
    let all = all.filter(|rule| !crate::testing::Safeguard::Rule(*rule).is_removed());
    all.filter(move |rule| {
        rule.disruptions().contains(&disruption) && !rule.overrides().iter().any(|it| overrides.contains(it))
    })
}

/// Checks whether a rule spares work from waiting for what waits for it. Only tests turn that off.
fn avoids_mutual_waits() -> bool {
    #[cfg(feature = "testing")]
    return !crate::testing::Safeguard::MutualWaits.is_removed();
    #[cfg(not(feature = "testing"))]
    true
}

/// The reason why a disruption cannot start now. Each `String` is the name of the node concerned.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Blocker {
    /// The cluster is paused or being restored.
    Paused(Message),
    /// A control-plane node is running a disruptive job. This resolves without intervention.
    Busy(String, JobKind),
    /// Another control-plane node is joining.
    Joining(String),
    /// Another control-plane node is down, for the given reason.
    Down(String, Message),
    /// This node cannot run the job, for the given reason.
    Unable(String, Message),
    /// Another rule does not hold.
    Waiting(Message),
}

impl fmt::Display for Blocker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.to_message().fmt(f)
    }
}

impl ToMessage for Blocker {
    fn to_message(&self) -> Message {
        match self {
            Self::Paused(why) | Self::Waiting(why) => why.clone(),
            Self::Busy(name, kind) => msg::blocked_by_job(&name, &kind),
            Self::Joining(name) => msg::blocked_by_join(&name),
            Self::Down(name, why) => msg::blocked_by_outage(&name, &why),
            Self::Unable(name, why) => msg::cannot_run_job(&name, &why),
        }
    }
}

impl Blocker {
    pub(crate) fn refusal(&self, node: &Node) -> Refusal {
        Refusal::WrongPhase { phase: node.phase, problem: self.to_message() }
    }
}

/// The proof that the policy allows one job on one node. Only [`State::permit`] creates it.
pub(crate) struct Permit {
    node: NodeId,
    kind: JobKind,
}

impl Permit {
    pub(crate) fn into_parts(self) -> (NodeId, JobKind) {
        (self.node, self.kind)
    }
}

impl State {
    /// Checks whether Muster's own work explains an outage on the `named` control planes of a cluster, or of its API
    /// if none is named. The event of such an outage is no warning.
    pub(crate) fn is_outage_planned(&self, cluster: &ClusterId, named: &[String]) -> bool {
        let is_recent = |ended_ms| self.now_ms.saturating_sub(ended_ms) < u64::from(RESTART_GRACE_MS);
        let planes = || self.control_planes(cluster);
        let mut restarted = Vec::from_iter(planes().filter(|node| node.is_restarted_by_muster()).map(Node::label));
        if restarted.is_empty() {
            restarted.extend(planes().filter(|node| node.restarted_ms().is_some_and(is_recent)).map(Node::label));
        }
        !restarted.is_empty() && named.iter().all(|name| restarted.contains(name))
    }

    /// Returns the permit for a job of this kind, or the refusal that names its blocker.
    pub(crate) fn permit(&self, id: &NodeId, kind: JobKind, overrides: &[Override]) -> Result<Permit, Refusal> {
        let node = self.node(id)?;
        match self.job_blocker(node, kind, overrides, self.now_ms) {
            Some(blocker) => Err(blocker.refusal(node)),
            None => Ok(Permit { node: id.clone(), kind }),
        }
    }

    /// Returns why the policy does not allow a job of this kind on `node` now, if it does not.
    pub fn job_blocker(&self, node: &Node, kind: JobKind, overrides: &[Override], now_ms: u64) -> Option<Blocker> {
        self.blocker(node, Disruption::of(kind)?, overrides, now_ms)
    }

    /// Returns why the policy does not allow `disruption` on `node` now, if it does not.
    pub fn blocker(&self, node: &Node, disruption: Disruption, overrides: &[Override], now_ms: u64) -> Option<Blocker> {
        let Some(cluster) = node.placement().and_then(|place| self.clusters.get(&place.cluster)) else {
            return Some(Blocker::Unable(node.label(), msg::node_has_no_cluster()));
        };
        let overrides = self.readiness(cluster, node).overrides(disruption, overrides);
        // A power cut needs no API, so without one it is judged by what the agents show.
        let needs_node_list = !node.is_control_plane() && (disruption == Disruption::Evict || cluster.is_connected());
        let is_usage_unknown = needs_node_list && !cluster.maintenance.has_fresh_sync(now_ms);
        // A power cut is checked again until the BMC has acted, and has closed the gate itself by then.
        let repeats_cut = disruption == Disruption::PowerOff && cluster.is_cutting_power_of(node);
        rules(disruption, &overrides).filter(|rule| !(repeats_cut && *rule == Rule::Objects)).find_map(|rule| {
            let unknown = || (rule == Rule::Budget && is_usage_unknown).then(msg::unavailable_nodes_unknown);
            // A drain begins only after the node's last maintenance has ended, but a power cut does not wait for that.
            let is_power_cut = rule == Rule::Budget && disruption == Disruption::PowerOff;
            self.violation(rule, cluster, Some(node), now_ms)
                .or_else(|| is_power_cut.then(|| self.budget_violation_of_returned(cluster, node))?)
                .or_else(|| unknown().map(Blocker::Waiting))
        })
    }

    /// Returns why the order of clusters does not let the cluster's upgrade disrupt another node, if it does not.
    pub fn order_blocker(&self, cluster: &Cluster, now_ms: u64) -> Option<Blocker> {
        let overrides = cluster.maintenance.running()?.overrides();
        let rule = rules_of_upgrade(Disruption::Evict, overrides).find(|rule| *rule == Rule::Order)?;
        self.violation(rule, cluster, None, now_ms)
    }

    /// Returns why `rule` does not hold, if it does not. Without a `node`, checks only what applies to the
    /// whole cluster, as for an etcd member that is on none of Muster's nodes.
    pub fn violation(&self, rule: Rule, cluster: &Cluster, node: Option<&Node>, now_ms: u64) -> Option<Blocker> {
        let paused = |reason: PauseReason| Blocker::Paused(reason.cause());
        match rule {
            Rule::Restore => cluster.is_restoring().then(|| paused(PauseReason::Restoring)),
            Rule::DataChanged => cluster.has_changed_data().then(|| paused(PauseReason::DataChanged)),
            Rule::Pause => {
                let by_user = cluster.maintenance.paused.then(|| Blocker::Paused(msg::cluster_paused()));
                // That pause has its own rule.
                cluster.safety_pause().filter(|it| *it != PauseReason::DataChanged).map(paused).or(by_user)
            }
            Rule::Window => (!cluster.spec.is_in_maintenance_window(self.wall_ms(now_ms)))
                .then(|| Blocker::Waiting(msg::window_closed())),
            Rule::Order => self.why_upgrade_is_unsoaked(cluster, now_ms).map(Blocker::Waiting),
            Rule::Concurrency | Rule::Budget => self.budget_violation(rule, cluster, node?),
            Rule::LastNode => self.other_empty_pool(cluster, node?),
            Rule::Domain => self.other_busy_domain(cluster, node?),
            Rule::Objects => self.closed_object_gate(cluster, node?, now_ms),
            Rule::Exclusion | Rule::Quorum | Rule::Drains if node.is_some_and(|it| !it.is_control_plane()) => None,
            Rule::Exclusion => self.busy_control_plane(cluster, node, now_ms),
            Rule::Quorum => self.unhealthy_peer(cluster, node?, now_ms),
            Rule::EtcdMember => self.why_machine_may_be_member(cluster, node?).map(Blocker::Waiting),
            Rule::Drains => self.is_evicting(cluster, now_ms).then(|| Blocker::Waiting(msg::drain_in_progress())),
        }
    }

    fn why_machine_may_be_member(&self, cluster: &Cluster, node: &Node) -> Option<Message> {
        match node.maintenance.removal.as_ref().map(|removal| removal.stage) {
            None => self.etcd_guard(node),
            // The member was seen to be gone before the first attempt.
            Some(RemovalStage::Reset) => None,
            Some(_) => self.own_member(cluster, node).map_or_else(Some, |member| {
                member.map(|it| msg::machine_is_etcd_member(&node.label(), &cluster.spec.name, &it.member.id))
            }),
        }
    }
}
