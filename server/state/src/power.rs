//! Power control, fencing and provisioning through BMCs (docs/provisioning/power.md).
//!
//! An operation gives each machine a list of [`PowerStep`]s. The leader's planner completes the steps that only
//! wait for the records, once [`State::step_evidence`] allows it. Its BMC and Kubernetes controllers do the others, and report them. Machines are
//! identified by their node name, because an inventory row has no node record before it boots.

mod binding;
pub(crate) mod commands;
mod cut;
mod fence;
pub(crate) mod messages;
pub(crate) mod operation;
mod place;
mod provision;
pub mod record;
mod reinstall;
pub(crate) mod request;

use serde::{Deserialize, Serialize};

use crate::{
    ClusterId, NodeId, NodeName, State,
    disruption::{Disruption, Override},
    message::{Message, ToMessage, msg},
    operation::Kind,
    record::{Cluster, Node, Operation},
};
pub use cut::POWER_CUT_TTL_MS;
use record::{Bmc, MachineWork, PowerState, PowerStep, SystemIdentity};

/// How long a BMC may still receive a request after the leader has committed it, in milliseconds. The
/// leader sends it within seconds, and the rest allows for the network and the BMC's own queue.
pub const ACTION_TTL_MS: u64 = 30_000;
/// How long the servers take to notice that an agent has lost its power, in milliseconds.
const DISCONNECT_MS: u64 = 30_000;
/// How long a machine that is said to be off may appear to run, in milliseconds. Kubernetes notices a silent
/// kubelet after 50 s by default.
pub const SILENCE_TIMEOUT_MS: u64 = 180_000;

/// A change that the planner derives from the records.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PowerMove {
    /// The machine's current step is complete.
    Complete,
    /// The machine's work ends, for this reason.
    Fail(Message),
    /// This pending machine is approved, because a user trusts the boot network.
    Approve(NodeId),
    /// The new node may overwrite the disks of the node that is reinstalled.
    ConsentToWipe,
    /// The machine has shown this sign of life, so it is no longer fenced.
    EndFence(Message),
    /// The record of a fence that nothing needs any more is dropped.
    DropFence,
    /// The node that was approved without a user is locked, because this machine claims its row too.
    LockClaimant(NodeId),
    /// The time in which a second claimant is expected has passed.
    DropClaim,
    /// The last request to the BMC can have no further effect, so the node counts as it is observed again.
    DropRequests,
    /// The name that holds a place is Ready again, so its health gates begin.
    VerifyReturn,
    /// The name has passed its health gates, or its pool is gone, so its place is free.
    FreePlace,
}

/// The position of an operation's work on one machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Position {
    /// The operation's number.
    pub operation: u64,
    /// The number of steps that are left. It identifies the current one.
    pub steps_left: usize,
}

/// What the records show about the current step of a machine. It contains no order and no timeout.
pub enum Evidence {
    /// This move is safe.
    Allows(PowerMove),
    /// The step needs a request to the BMC.
    Bmc,
    /// The step waits for this.
    Waiting(Message),
}

/// An operation's work on one machine.
#[derive(Clone, Copy)]
pub struct Task<'a> {
    /// The machine's cluster.
    pub cluster: &'a Cluster,
    /// The operation.
    pub operation: &'a Operation,
    /// The machine's node name.
    pub name: &'a NodeName,
    /// The remaining work.
    pub work: &'a MachineWork,
}

impl Task<'_> {
    /// Returns the current step.
    pub fn step(&self) -> Option<PowerStep> {
        self.work.steps.first().copied()
    }

    /// Returns the position that a report on the current step must name.
    pub fn position(&self) -> Position {
        Position { operation: self.operation.number, steps_left: self.work.steps.len() }
    }
}

impl Cluster {
    /// Returns the BMC that is bound to the node name.
    pub fn bmc(&self, name: &NodeName) -> Option<&Bmc> {
        self.machines.get(name)?.bmc.as_ref()
    }

    /// Checks whether the last request to the machine's BMC was to power on, and is too recent to show.
    pub(crate) fn is_powering_on(&self, name: &NodeName) -> bool {
        self.machines.get(name).and_then(|it| it.in_flight).is_some_and(|sent| sent.state == PowerState::On)
    }

    /// Describes an unanswered request to the machine's BMC that may still take it out of the state `wanted`.
    fn opposing_request(&self, name: &NodeName, wanted: PowerState, now_ms: u64) -> Option<Message> {
        let sent = self.machines.get(name)?.in_flight?;
        let may_arrive = sent.state != wanted && sent.count > 0 && now_ms < sent.expires_ms;
        may_arrive.then(|| msg::earlier_action_may_arrive(&sent.state))
    }
}

impl Node {
    /// Checks whether the node's agent only appears to be connected, because its BMC was sent a power-off request.
    pub(crate) fn is_switched_off(&self) -> bool {
        self.attached.is_some() && self.attached == self.maintenance.switched_off
    }
}

impl State {
    /// Returns the unfinished work of the cluster's operations on machines. A machine has at most one task.
    pub fn power_tasks<'a>(&'a self, cluster: &'a Cluster) -> impl Iterator<Item = Task<'a>> {
        self.open_operations(&cluster.id).flat_map(move |operation| {
            operation.machines.iter().map(move |(name, work)| Task { cluster, operation, name, work })
        })
    }

    /// Returns the unfinished work on one machine.
    pub fn power_task<'a>(&'a self, cluster: &ClusterId, name: &NodeName) -> Option<Task<'a>> {
        let cluster = self.clusters.get(cluster)?;
        self.open_operations(&cluster.id).find_map(|operation| {
            let (name, work) = operation.machines.get_key_value(name)?;
            Some(Task { cluster, operation, name, work })
        })
    }

    /// Returns the move that a machine's record needs, apart from any operation.
    pub fn record_move(&self, cluster: &Cluster, name: &NodeName, now_ms: u64) -> Option<PowerMove> {
        let is_over = cluster.machines.get(name)?.in_flight.is_some_and(|it| now_ms >= it.expires_ms + DISCONNECT_MS);
        self.fence_move(cluster, name, now_ms)
            .or_else(|| self.claim_move(cluster, name, now_ms))
            .or(is_over.then_some(PowerMove::DropRequests))
            .or_else(|| self.place_move(cluster, name))
    }

    /// Checks whether the task's current step needs the machine's BMC now.
    pub fn needs_bmc(&self, task: Task<'_>, now_ms: u64) -> bool {
        task.step().is_some_and(PowerStep::uses_bmc) && matches!(self.step_evidence(task, now_ms), Evidence::Bmc)
    }

    /// Returns what the records show about the task's current step.
    pub fn step_evidence(&self, task: Task<'_>, now_ms: u64) -> Evidence {
        let complete = Evidence::Allows(PowerMove::Complete);
        let Some(step) = task.step() else { return complete };
        let Task { cluster, name, work, .. } = task;
        if let Some(why) = step.uses_bmc().then(|| self.wrong_hardware(task)).flatten() {
            return Evidence::Allows(PowerMove::Fail(why));
        }
        let obsolete = if task.is_pending_cut() && !work.is_sent {
            self.why_cut_is_obsolete(task, now_ms)
        } else if step == PowerStep::AwaitSilence && !work.was_read_off {
            self.recovery_since_request(task)
        } else {
            None
        };
        if let Some(why) = obsolete {
            return Evidence::Allows(PowerMove::Fail(why));
        }
        match step {
            // A request that was sent is read back, whatever the policy says by then.
            PowerStep::Switch(_) if work.is_sent => Evidence::Bmc,
            PowerStep::Switch(_) | PowerStep::NetworkBoot => {
                self.bmc_blocker(task, now_ms).map_or(Evidence::Bmc, Evidence::Waiting)
            }
            // A restore has dropped the fenced node's record, and may have given its name to another machine.
            PowerStep::AwaitSilence if cluster.fence(name).is_some_and(|it| !self.nodes.contains_key(&it.node)) => {
                complete
            }
            PowerStep::AwaitSilence => match self.sign_of_life(cluster, name) {
                Some(sign) => Evidence::Waiting(msg::machine_is_not_off(&sign)),
                None if work.was_read_off => complete,
                None => self.policy_blocker(task, now_ms).map_or(complete, Evidence::Waiting),
            },
            PowerStep::Taint if cluster.fence(name).is_none_or(|it| it.ended.is_some()) => {
                Evidence::Allows(PowerMove::Fail(msg::fence_has_ended()))
            }
            // A restore may be needed to bring the API back, and it needs the fence first.
            PowerStep::Taint if !cluster.is_connected() || !self.is_fenced(cluster, name) => complete,
            PowerStep::Taint | PowerStep::Untaint => Evidence::Waiting(msg::changing_taint()),
            PowerStep::AwaitDetach => Evidence::Waiting(msg::detaching_volumes()),
            PowerStep::AwaitSlot => complete,
            PowerStep::AwaitTurn => self.turn_evidence(task),
            PowerStep::AwaitRemoval => self.removal_evidence(task),
            PowerStep::AwaitMachine => self.enrolment_evidence(task, now_ms),
            PowerStep::AwaitReady => self.join_evidence(task),
            PowerStep::AwaitReturn => self.return_evidence(task),
        }
    }

    fn return_evidence(&self, Task { cluster, name, .. }: Task<'_>) -> Evidence {
        let Some(node) = self.node_named(&cluster.id, name) else {
            return Evidence::Allows(PowerMove::Fail(msg::target_gone()));
        };
        match cluster.place(name) {
            // A restore frees the places of control planes that have not returned.
            None if node.counts_as_ready() => Evidence::Allows(PowerMove::Complete),
            None => Evidence::Allows(PowerMove::Fail(msg::target_withdrawn())),
            Some(_) => {
                let gate = node.maintenance.cycle.as_ref().map(|cycle| &cycle.waits_for).filter(|it| !it.is_empty());
                Evidence::Waiting(gate.cloned().unwrap_or_else(msg::awaiting_return))
            }
        }
    }

    /// Returns why the BMC must not be sent the request of the task's current step now.
    fn bmc_blocker(&self, task: Task<'_>, now_ms: u64) -> Option<Message> {
        if let Some(why) = task.cluster.opposing_request(task.name, task.step()?.leaves_machine(), now_ms) {
            Some(why)
        } else if task.step() == Some(PowerStep::Switch(PowerState::Off)) {
            // A repeated request must have its reason too.
            self.why_cut_is_obsolete(task, now_ms).or_else(|| self.cut_blocker(task, now_ms))
        } else {
            self.must_stay_off(task.cluster, task.name).then(msg::power_on_during_removal)
        }
    }

    /// Returns why the disruption policy does not let the machine go down, if it serves its cluster.
    fn policy_blocker(&self, task: Task<'_>, now_ms: u64) -> Option<Message> {
        let Task { cluster, name, work, .. } = task;
        let node = self.node_named(&cluster.id, name).filter(|node| !node.steps.is_empty())?;
        let mut overrides = vec![if work.is_urgent { Override::Now } else { Override::Requested }];
        overrides.extend(self.is_known_dead(task).then_some(Override::Down));
        overrides.extend(work.allows_quorum_loss.then_some(Override::Forced));
        self.blocker(node, Disruption::PowerOff, &overrides, now_ms).map(|it| it.to_message())
    }

    fn wrong_hardware(&self, Task { cluster, operation, name, .. }: Task<'_>) -> Option<Message> {
        let Some(bmc) = cluster.bmc(name) else { return Some(msg::machine_has_no_bmc(name)) };
        if let Some(why) = cluster.why_bmc_is_suspended(name) {
            return Some(why);
        }
        // A machine that is locked must not be able to stay on by reporting other hardware.
        let is_distrusted = self.node_named(&cluster.id, name).is_some_and(|node| node.locked.is_some());
        let is_other = self.is_hardware_of(cluster, name, &bmc.identity) == Some(false);
        (is_other && !(is_distrusted && operation.kind == Kind::Power)).then(|| bmc.identity.mismatch(name))
    }

    /// Checks whether a BMC's system is the node `name`, or else the machine that the cluster file lists
    /// under that name. Returns `None` if they have no kind of identifier in common.
    pub fn is_hardware_of(&self, cluster: &Cluster, name: &NodeName, system: &SystemIdentity) -> Option<bool> {
        match self.node_named(&cluster.id, name) {
            Some(Node { facts, .. }) => system.is_machine(&facts.uuid, [&facts.serial, &facts.board_serial]),
            None => {
                let row = &cluster.spec.named_node(name)?.1.selector;
                system.is_machine(&row.uuid, [&row.serial, &row.board_serial])
            }
        }
    }
}
