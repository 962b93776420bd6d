//! The records of BMCs, of fences, and of an operation's work on a machine. Times are in Unix milliseconds.

use std::collections::BTreeSet;

use muster_model::{
    claim,
    facts::is_same_uuid,
    maintenance::{drain::DrainOptions, gates::DaemonPod},
};
use serde::{Deserialize, Serialize};
use strum::Display;

use crate::{
    Digest, NodeId, NodeName, is_default,
    message::{Message, msg},
    record::{Attachment, SealedSecret},
};

/// What a cluster records about the power of the machine with one node name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Machine {
    /// The BMC that a fleet administrator has bound to the name.
    #[serde(skip_serializing_if = "is_default")]
    pub bmc: Option<Bmc>,
    /// Why the BMC is not used until a fleet administrator binds it again.
    #[serde(skip_serializing_if = "is_default")]
    pub suspension: Option<Message>,
    /// The evidence that the machine is off.
    #[serde(skip_serializing_if = "is_default")]
    pub fence: Option<Fence>,
    /// The requests that the BMC may still receive, or whose effect may not be observed yet.
    #[serde(skip_serializing_if = "is_default")]
    pub in_flight: Option<InFlight>,
    /// The node that was approved without a user, while another machine may still claim its row.
    #[serde(skip_serializing_if = "is_default")]
    pub claim: Option<Claim>,
    /// The place in a pool's budget that the name holds until it has returned.
    #[serde(skip_serializing_if = "is_default")]
    pub place: Option<Place>,
}

/// One unit of a pool's `maxUnavailable`, which belongs to a node name until a node with that name is Ready
/// and has passed its health gates. Unlike a maintenance cycle, it outlasts the node's record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Place {
    /// The pool.
    pub pool: String,
    /// Why the node is absent.
    pub cause: Absence,
    /// When its absence began.
    pub since_ms: u64,
    /// The node that was taken out of service.
    pub former: NodeId,
    /// Its boot ID at that time.
    pub boot_id: String,
    /// Its value of the cluster's `maintenanceDomain` label, if it had one.
    pub domain: Option<String>,
    /// Its DaemonSet Pods that were Ready before its drain. `None` if it was not drained.
    pub daemons: Option<Vec<DaemonPod>>,
    /// Whether the name is Ready again, and its health gates have begun.
    pub has_returned: bool,
}

/// The reason why a node name is absent from its pool.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, Display)]
pub enum Absence {
    /// Its machine's power was cut.
    #[strum(to_string = "power cut")]
    PowerCut,
    /// Its machine is installed again.
    #[strum(to_string = "reinstall")]
    Reinstall,
    /// Its machine succeeds a node that was removed.
    #[strum(to_string = "replacement")]
    Replacement,
}

/// A Redfish service, and one of its systems.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Bmc {
    /// The service's `HOST:PORT`.
    pub address: String,
    /// The path of the `ComputerSystem`, such as `/redfish/v1/Systems/1`.
    pub system: String,
    /// The SHA-256 of the only certificate that the service may present, in DER.
    pub certificate: Digest,
    /// The system's identifiers when it was bound.
    pub identity: SystemIdentity,
    /// `USER:PASSWORD`.
    pub credentials: SealedSecret,
}

/// The identifiers of a Redfish `ComputerSystem` (DMTF DSP0268). Placeholders are empty.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SystemIdentity {
    /// `UUID`, in lower case.
    pub uuid: String,
    /// `SerialNumber`.
    pub serial: String,
    /// `SKU`, in which Dell reports the serial number that the operating system sees.
    pub sku: String,
}

impl SystemIdentity {
    /// Checks whether a machine with these identifiers is this system. Returns `None` if they have no kind of
    /// identifier in common. One match is enough, because vendors report some identifiers differently.
    pub fn is_machine(&self, uuid: &str, serials: [&String; 2]) -> Option<bool> {
        let own = [&self.serial, &self.sku].into_iter().filter(|it| !it.is_empty());
        let pairs = own.flat_map(|own| serials.into_iter().filter(|it| !it.is_empty()).map(move |it| (own, it)));
        let by_uuid = (!uuid.is_empty() && !self.uuid.is_empty()).then(|| is_same_uuid(uuid, &self.uuid));
        pairs.map(|(own, other)| own.eq_ignore_ascii_case(other)).chain(by_uuid).max()
    }

    /// Returns the error for a system that is not the machine `name`.
    pub fn mismatch(&self, name: &NodeName) -> Message {
        msg::bmc_of_other_machine(name, &claim::word(&self.uuid), &claim::word(&self.serial))
    }
}

/// A power state that Muster can select.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, Display)]
#[strum(serialize_all = "lowercase")]
pub enum PowerState {
    /// The machine has power.
    On,
    /// The machine has no power.
    Off,
}

/// The last requests to a BMC that were committed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct InFlight {
    /// The state in which they leave the machine.
    pub state: PowerState,
    /// The number of those whose answer no leader has reported.
    pub count: u32,
    /// When the last of them can no longer arrive.
    pub expires_ms: u64,
}

/// The evidence that a node's machine is off.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Fence {
    /// The node. A restore keeps the fence after it has dropped the node's record.
    pub node: NodeId,
    /// When the machine was fenced.
    pub since_ms: u64,
    /// The agent's stream at that time, whose end the servers had not noticed yet.
    pub stream: Option<Attachment>,
    /// When the BMC last reported Off. `None` if the evidence is a user's confirmation.
    pub off_ms: Option<u64>,
    /// Why the machine no longer counts as off. The record stays while a removal or a restore relies on it.
    pub ended: Option<Message>,
}

/// A node that was approved because it booted after its power-on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Claim {
    /// The node.
    pub node: NodeId,
    /// When the real machine has certainly booted, if the node is an impostor.
    pub until_ms: u64,
}

/// One step of an operation's work on a machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PowerStep {
    /// The machine waits for a place in the batch.
    AwaitSlot,
    /// The node waits for the reinstalls before it. Its removal starts when this step ends.
    AwaitTurn,
    /// The node is removed from its cluster.
    AwaitRemoval,
    /// The BMC is asked for this state, and reports it.
    Switch(PowerState),
    /// The BMC of a machine that is off selects the network for its next boot.
    NetworkBoot,
    /// Nothing shows any longer that the machine runs.
    AwaitSilence,
    /// The Node gets the `out-of-service` taint.
    Taint,
    /// Kubernetes detaches the Node's volumes.
    AwaitDetach,
    /// The Node loses the `out-of-service` taint.
    Untaint,
    /// The machine boots and enrols.
    AwaitMachine,
    /// The machine is approved, installed and joined.
    AwaitReady,
    /// The node is Ready again, and passes its health gates.
    AwaitReturn,
}

impl PowerStep {
    /// Checks whether the step consists of requests to the BMC.
    pub const fn uses_bmc(self) -> bool {
        matches!(self, Self::Switch(_) | Self::NetworkBoot)
    }

    /// Checks whether the step ends when the cluster's API shows its result.
    pub const fn uses_api(self) -> bool {
        matches!(self, Self::Taint | Self::Untaint | Self::AwaitDetach)
    }

    /// Returns the power state of a machine after this step's request to its BMC.
    pub fn leaves_machine(self) -> PowerState {
        if self == Self::Switch(PowerState::On) { PowerState::On } else { PowerState::Off }
    }
}

/// An operation's remaining work on one machine.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct MachineWork {
    /// The steps that are left, starting with the current one.
    pub steps: Vec<PowerStep>,
    /// When the current step began, or when the last machine whose turn it awaited returned.
    pub since_ms: u64,
    /// Whether the user has requested the work with `--now`.
    #[serde(skip_serializing_if = "is_default")]
    pub is_urgent: bool,
    /// Whether the user has allowed the power cut to cost etcd its quorum.
    #[serde(skip_serializing_if = "is_default")]
    pub allows_quorum_loss: bool,
    /// The state of the node if the work is a fence, or the power cut of a node that has failed.
    #[serde(skip_serializing_if = "is_default")]
    pub outage: Option<Outage>,
    /// Whether a leader has committed the current step's request to the BMC.
    #[serde(skip_serializing_if = "is_default")]
    pub is_sent: bool,
    /// Whether the BMC has reported Off for this work.
    #[serde(skip_serializing_if = "is_default")]
    pub was_read_off: bool,
    /// The last error of the current step, which is being retried.
    #[serde(skip_serializing_if = "is_default")]
    pub error: Message,
    /// The settings of a provisioning or a reinstall.
    #[serde(skip_serializing_if = "is_default")]
    pub provision: Option<Provision>,
}

/// The state of a node when its power cut was requested, which later shows whether it has recovered.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Outage {
    /// When the power cut was requested.
    pub since_ms: u64,
    /// The agent's stream, whose end the servers may not have noticed yet.
    pub stream: Option<Attachment>,
    /// Whether the node was known to be Ready, as it is for up to a minute after a failure.
    pub was_ready: bool,
}

/// The settings with which a machine is taken from powered off to Ready.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Provision {
    /// The node's pool.
    pub pool: String,
    /// Whether the first machine that claims the row after its power-on is approved.
    pub trusts_boot_network: bool,
    /// The maximum number of the operation's machines that boot at once, or have failed.
    pub batch_size: u32,
    /// When the machine was last known to be off before its power-on, or 0.
    pub off_ms: u64,
    /// The node that is reinstalled.
    pub former: Option<NodeId>,
    /// The stable IDs of the disks that hold its system, until the new node may overwrite them.
    pub disks: BTreeSet<String>,
    /// The options of the drain of the node that is reinstalled.
    #[serde(default, skip_serializing_if = "is_default")]
    pub drain: DrainOptions,
}
