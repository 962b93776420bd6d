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
mod place;
mod policy;
mod provision;
pub mod record;
mod reinstall;

use serde::{Deserialize, Serialize};

use crate::{
    ClusterId, NodeId, NodeName, State,
    message::{Message, msg},
    record::{Cluster, Node, Operation},
};
pub use cut::POWER_CUT_TTL_MS;
use record::{Bmc, MachineWork, PowerState, PowerStep, SystemIdentity};

/// How long a BMC may still receive a request after the leader has committed it, in milliseconds. The
/// leader sends it within seconds, and the rest allows for the network and the BMC's own queue.
pub const ACTION_TTL_MS: u64 = 30_000;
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

/// Returns the key of a machine among an operation's targets.
fn target_id(name: &NodeName) -> NodeId {
    name.as_str().into()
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
            operation.machines().map(move |(name, work)| Task { cluster, operation, name, work })
        })
    }

    /// Returns the unfinished work on one machine.
    pub fn power_task<'a>(&'a self, cluster: &ClusterId, name: &NodeName) -> Option<Task<'a>> {
        let cluster = self.clusters.get(cluster)?;
        self.open_operations(&cluster.id).find_map(|operation| {
            let (name, work) = operation.targets.get(&target_id(name))?.machine.as_ref()?;
            Some(Task { cluster, operation, name, work })
        })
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
