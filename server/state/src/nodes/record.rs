//! The record of a machine: its facts, identity, jobs and join progress.

pub(crate) mod connection;
pub mod observation;

use std::{collections::BTreeSet, net::IpAddr};

use muster_model::snapshot_copy::CopyPurpose;
use serde::{Deserialize, Serialize};

use crate::{
    Bytes, ClusterId, Digest, NodeId, NodeName, Phase, TokenId,
    facts::{Facts, Preflight},
    join::failure::Rule,
    maintenance,
    message::Message,
    record::{
        ApiObservation, Attachment, CsrRecord, Disconnection, Job, JobKind, JobKinds, JobState, Labelling, Observation,
        Role,
    },
};

/// The name of the preflight check under which a Muster server reports the problems that it finds
/// itself.
pub(crate) const SERVER_CHECK: &str = "Server";

/// The basis on which a machine was admitted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Assurance {
    /// A user verified the machine's fingerprint.
    Approved,
    /// The machine presented a token for the pool.
    Token,
    /// The machine presented a token that is bound to this node.
    Bound,
}

/// A node's cluster, pool, role and name. Only the pool can change after admission.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Placement {
    /// The cluster.
    pub cluster: ClusterId,
    /// The pool.
    pub pool: String,
    /// The node's role, taken from the pool.
    pub role: Role,
    /// The Kubernetes node name.
    pub name: NodeName,
    /// The basis on which the machine was admitted.
    pub assurance: Assurance,
    /// The addresses that the machine reported when it was admitted. It cannot add to them later.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub addresses: BTreeSet<IpAddr>,
}

/// A machine's approval status.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum ApprovalStatus {
    /// The machine is waiting for a user's approval.
    Pending {
        /// The placement suggested by the machine's token or a selector, if any.
        suggested: Option<Suggestion>,
        /// The source address of the enrolment, used for the approval queue's per-network limit.
        from: String,
        /// A note for the approver if a node with the same hardware identifiers already exists.
        conflict: Option<Message>,
    },
    /// The machine is approved and has a placement.
    Admitted(Placement),
    /// A user denied the machine, for the given reason.
    Denied(Message),
}

/// The placement that a pending machine gets if it is approved without options.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Suggestion {
    /// The cluster.
    pub cluster: ClusterId,
    /// The pool.
    pub pool: String,
    /// The node name, if known.
    pub name: Option<NodeName>,
}

/// A stored node or server certificate, which is returned again if the request is repeated.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Certificate {
    /// The certificate chain as DER, leaf first.
    pub chain: Vec<Bytes>,
    /// The certificate's expiry, in Unix milliseconds.
    pub not_after_ms: u64,
}

/// The keys that a node is bound to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Identity {
    /// The key generation: 1 after enrolment, incremented by each renewal. 0 while a node restored
    /// from a backup has no key.
    pub generation: u64,
    /// The SHA-256 of the identity key's SPKI.
    pub key: Digest,
    /// The PKCS#10 certificate request for the node's current identity key, as DER.
    pub csr: Bytes,
    /// The HPKE public key to which the node's secrets are sealed. Servers read it through
    /// [`State::recipient`](crate::State::recipient).
    pub(crate) sealing_key: Bytes,
    /// The node's certificate, once issued.
    pub certificate: Option<Certificate>,
    /// The renewed key, if the node has not used it yet.
    pub next: Option<NextIdentity>,
    /// The keys of earlier generations. A machine that presents one is treated as a clone.
    pub previous: Vec<Digest>,
    /// The node's device key: a key in its TPM or firmware that survives a power loss and signs the
    /// node's other keys.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub device_key: Option<crate::record::DeviceKey>,
    /// The node's progress in replacing keys that may have been copied.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub forced_renewal: crate::record::ForcedRenewal,
}

impl Identity {
    /// Returns the expiry of the node's newest certificate in Unix milliseconds, or 0 if it has
    /// none.
    pub fn certified_until_ms(&self) -> u64 {
        let next = self.next.iter().flat_map(|next| &next.certificate);
        next.chain(&self.certificate).map(|issued| issued.not_after_ms).max().unwrap_or_default()
    }

    /// Returns the PKCS#10 request (DER) for `key`, if that is the node's current or next key.
    pub fn request_of(&self, key: &Digest) -> Option<&Bytes> {
        let next = self.next.as_ref().filter(|next| next.key == *key).map(|next| &next.csr);
        if self.key == *key { Some(&self.csr) } else { next }
    }

    /// Checks whether `key` and `sealing_key` are the node's current keys, or its next ones.
    pub(crate) fn has_keys(&self, key: &Digest, sealing_key: &Bytes) -> bool {
        let is_next = |next: &NextIdentity| next.key == *key && next.sealing_key == *sealing_key;
        (self.key == *key && self.sealing_key == *sealing_key) || self.next.as_ref().is_some_and(is_next)
    }
}

/// A node's renewed keys, which replace the current ones when the node first uses the identity key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NextIdentity {
    /// The SHA-256 of the new key's SPKI.
    pub key: Digest,
    /// The PKCS#10 certificate request for the node's renewed identity key, as DER.
    pub csr: Bytes,
    /// The new HPKE public key.
    pub(crate) sealing_key: Bytes,
    /// The certificate for the new key, once issued.
    pub certificate: Option<Certificate>,
    /// A device key in firmware, which is bound to the node when the new key is first used.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub device_key: Option<crate::record::VerifiedDeviceKey>,
}

/// The last two agent processes that connected for a node, kept to detect clones. If the older
/// process reconnects, two agents share one key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Instances {
    /// The ID of the process that connected last.
    pub last: u64,
    /// The ID of the previous process.
    pub before: u64,
    /// The number of times that an agent process has reconnected after another process replaced it, since
    /// the node was last unlocked.
    pub returns: u32,
}

impl Instances {
    /// Checks whether no agent process has connected yet.
    pub fn is_empty(&self) -> bool {
        self.last == 0
    }

    /// Records that an agent process has connected, and returns whether another one had replaced it.
    /// `was_taken_over` is the process's own report of that, which no choice of IDs by the other can hide.
    pub fn record(&mut self, instance: u64, was_taken_over: bool) -> bool {
        if instance == 0 || instance == self.last {
            return false;
        }
        let has_returned = instance == self.before || (was_taken_over && !self.is_empty());
        self.returns += u32::from(has_returned);
        self.before = std::mem::replace(&mut self.last, instance);
        has_returned
    }
}

/// The most recent failure of a node's join.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LastFailure {
    /// The ID of the join step that failed.
    pub step: String,
    /// The cause, from a fixed set of identifiers.
    pub cause: String,
    /// kubeadm's last error, with secrets redacted.
    pub message: String,
    /// The retry policy for the failure.
    pub rule: Rule,
    /// The number of consecutive failures.
    pub count: u32,
    /// When the failure occurred, in Unix milliseconds.
    pub at_ms: u64,
    /// When the step is retried, in Unix milliseconds. 0 if it is not retried automatically.
    pub retry_at_ms: u64,
}

/// A phase and the time at which a node entered it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PhaseEntry {
    /// The phase.
    pub phase: Phase,
    /// When the node entered the phase, in Unix milliseconds.
    pub at_ms: u64,
}

/// An entry of etcd's member list.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EtcdMember {
    /// The member ID, in hex.
    pub id: String,
    /// The member's name. Empty if the member has never started.
    pub name: String,
    /// The member's peer URLs.
    pub peer_urls: Vec<String>,
    /// Whether the member is a non-voting learner.
    pub learner: bool,
}

/// A machine that has enrolled in the fleet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Node {
    /// The node ID, which is part of its SPIFFE ID.
    pub id: NodeId,
    /// When the machine first enrolled, in Unix milliseconds.
    pub created_ms: u64,
    /// The hardware facts that the machine reports. They are unverified.
    pub facts: Facts,
    /// The revision of `facts`, which increases when they change.
    pub facts_revision: u64,
    /// The keys that the node is bound to.
    pub identity: Identity,
    /// The machine's approval status.
    pub approval_status: ApprovalStatus,
    /// The enrolment token that the machine used, if any.
    pub enrolment_token: Option<TokenId>,
    /// The current phase, which is the last entry of the timeline.
    pub phase: Phase,
    /// A status message that explains the current phase.
    pub message: Message,
    /// The node's phase history, oldest first.
    pub timeline: Vec<PhaseEntry>,
    /// The reason why the node is locked (quarantined), if it is.
    pub locked: Option<Message>,
    /// The last preflight report.
    pub preflight: Option<Preflight>,
    /// The revision of the preflight report, which increases when the report changes.
    pub preflight_revision: u64,
    /// The revision of the last preflight report that was evaluated, or 0 if there is none.
    pub preflight_judged: u64,
    /// Whether the preflight report passed.
    pub preflight_passed: bool,
    /// The highest revision of its cluster's keys that this control plane has reported since it joined, or was
    /// last unlocked.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub pki_reached: u64,
    /// The kernel boot ID that the agent last reported.
    pub boot_id: String,
    /// The last two agent processes that connected.
    pub instances: Instances,
    /// The agent's version.
    pub agent_version: String,
    /// Whether the machine is simulated.
    pub simulated: bool,
    /// When the agent last connected, reported on a job, or was found to be disconnected, in Unix
    /// milliseconds.
    pub last_seen_ms: u64,
    /// The number of the current join attempt, or 0 if none has started.
    pub attempt: u32,
    /// The steps of the current join attempt, in order.
    pub steps: Vec<Job>,
    /// The node's jobs other than join steps, oldest first: all open ones and the most recently
    /// finished.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub jobs: Vec<Job>,
    /// The kinds of jobs that the agent supports.
    pub job_kinds: JobKinds,
    /// The labels and taints that Muster has set on the Node object.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub labelling: Labelling,
    /// The earlier values of `labelling` that an etcd snapshot holds, oldest first. Each comes with the time
    /// at which it was replaced, in Unix milliseconds.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub former_labellings: Vec<(u64, Labelling)>,
    /// When the node's settings and labels were last checked for configuration drift.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub drift: crate::record::NodeDrift,
    /// The state of the node's drain, reboot or upgrade.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub maintenance: maintenance::record::NodeMaintenance,
    /// The state of the jobs that install an operating system and the node software.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub install: crate::record::NodeInstall,
    /// The most recent join failure, if any.
    pub failure: Option<LastFailure>,
    /// The number of consecutive join failures.
    pub failures: u32,
    /// The bootstrap token of the current join attempt.
    pub bootstrap_token: Option<TokenId>,
    /// The agent's last observation of its own Node object.
    pub observation: Option<Observation>,
    /// The agent's current stream, as last reported by a server. `None` if the agent is
    /// disconnected.
    pub attached: Option<Attachment>,
    /// How the agent's last stream ended, while the agent is disconnected.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub departure: Option<Disconnection>,
    /// When the current liveness probe started, in Unix milliseconds. `None` once the machine has
    /// answered or counts as gone.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub probed_ms: Option<u64>,
    /// The nodes that share this pending machine's hardware identifiers but are known to be
    /// different machines. Empty unless the machine is pending.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub other_than: BTreeSet<NodeId>,
    /// Whether a user has requested one of the machine's logs since its agent connected.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub serves_logs: bool,
    /// The Node object, as last observed in the cluster's API.
    pub api: Option<ApiObservation>,
    /// The decisions on the node's CSRs, oldest first.
    pub requests: Vec<CsrRecord>,
    /// The record's revision, which increases whenever the node's assigned work or status may have
    /// changed.
    pub revision: u64,
}

impl Node {
    /// Returns the node's placement, if the machine is approved.
    pub fn placement(&self) -> Option<&Placement> {
        match &self.approval_status {
            ApprovalStatus::Admitted(placement) => Some(placement),
            ApprovalStatus::Pending { .. } | ApprovalStatus::Denied(_) => None,
        }
    }

    /// Returns the machine's source address, if it is pending approval.
    pub fn pending_from(&self) -> Option<&str> {
        match &self.approval_status {
            ApprovalStatus::Pending { from, .. } => Some(from),
            ApprovalStatus::Admitted(_) | ApprovalStatus::Denied(_) => None,
        }
    }

    /// Checks whether the machine was approved as a control-plane node.
    pub fn is_control_plane(&self) -> bool {
        self.placement().is_some_and(|place| place.role == Role::ControlPlane)
    }

    /// Checks that the node is not locked.
    ///
    /// # Errors
    /// Returns the reason of the lock.
    pub fn check_unlocked(&self) -> Result<(), crate::Refusal> {
        match &self.locked {
            Some(_) if self.is_contested() => Err(crate::Refusal::KeyCopied { node: self.label() }),
            Some(reason) => Err(crate::Refusal::Locked(reason.clone())),
            None => Ok(()),
        }
    }

    /// Fails if the machine is not approved.
    pub(crate) fn check_approved(&self) -> Result<(), crate::Refusal> {
        let refusal =
            || crate::Refusal::WrongPhase { phase: self.phase, problem: crate::message::msg::node_not_approved() };
        self.placement().map(|_| ()).ok_or_else(refusal)
    }

    /// Returns the node's name, or its ID if it has no name yet.
    pub fn label(&self) -> String {
        self.placement().map_or_else(|| self.id.to_string(), |placement| placement.name.to_string())
    }

    /// Returns the first join step that has not succeeded.
    pub fn current_step(&self) -> Option<&Job> {
        self.steps.iter().find(|step| step.state != JobState::Done)
    }

    /// Checks whether `key` is the node's current or next identity key.
    pub fn owns_key(&self, key: &Digest) -> bool {
        self.identity.key == *key || self.identity.next.as_ref().is_some_and(|next| next.key == *key)
    }

    /// Checks whether all steps of the join have succeeded, apart from waiting for the Node to be
    /// Ready.
    pub fn has_joined(&self) -> bool {
        self.steps.iter().any(|step| step.kind.ends_join())
            && self.steps.iter().all(|step| step.state == JobState::Done || step.kind == JobKind::WaitReady)
    }

    /// Checks whether this node's agent may proxy connections from the Muster servers to its
    /// cluster. The node must be a joined control-plane node with a verified key, and must not be
    /// locked or simulated.
    pub fn may_tunnel(&self) -> bool {
        self.is_control_plane()
            && self.has_joined()
            && self.has_verified_key()
            && self.locked.is_none()
            && !self.simulated
    }

    /// Checks whether the node's agent should keep a tunnel ready, for its cluster, its logs or an open snapshot.
    pub fn wants_tunnel(&self) -> bool {
        let serves_copy = self.copy_job().is_some_and(|(_, copy)| copy.purpose == CopyPurpose::Open);
        self.may_tunnel() || ((self.serves_logs || serves_copy) && self.has_verified_key() && self.locked.is_none())
    }

    /// Checks whether the node's agent is connected and may proxy connections from the Muster
    /// servers to its cluster.
    pub fn offers_tunnel(&self) -> bool {
        self.may_tunnel() && self.attached.is_some()
    }

    /// Checks whether no join attempt is in progress: there is none, or its current step has
    /// failed.
    pub fn has_stopped(&self) -> bool {
        self.steps.is_empty() || self.current_step().is_some_and(|step| step.state == JobState::Failed)
    }

    /// Checks whether the node may start a join: it is approved, has a verified key, has passed
    /// preflight, and is not locked, failed or already joining.
    pub fn may_begin(&self) -> bool {
        self.placement().is_some()
            && self.has_verified_key()
            && self.locked.is_none()
            && self.preflight_passed
            && self.steps.is_empty()
            && self.failure.is_none()
    }

    /// Checks whether a Ready Node in the cluster already has the name that this node is about to
    /// join with. kubeadm would reject such a join.
    pub fn has_name_conflict(&self) -> bool {
        let seen = self.api.as_ref().and_then(|witnessed| witnessed.node.as_ref());
        self.steps.is_empty() && seen.is_some_and(|node| node.ready)
    }
}
