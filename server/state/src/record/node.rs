//! Machines: what they claim, who they are, what they are told, how far they are.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::{
    Attachment, Departure, Job, JobKind, JobKinds, JobState, JudgedRequest, Labelling, Observation, Role, Witnessed,
};
use crate::{
    Bytes, ClusterId, Digest, NodeId, NodeName, Phase, TokenId,
    facts::{Facts, Preflight},
    failure::Rule,
};

/// On what grounds a machine was admitted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Assurance {
    /// An operator saw its fingerprint.
    Approved,
    /// It held a token of the pool.
    Token,
    /// It held the single-use token made for this node.
    Bound,
}

/// Where a node belongs. Frozen at admission.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Placement {
    /// The cluster.
    pub cluster: ClusterId,
    /// The pool.
    pub pool: String,
    /// Its role, from the pool.
    pub role: Role,
    /// Its Kubernetes node name.
    pub name: NodeName,
    /// On what grounds it was admitted.
    pub assurance: Assurance,
}

/// Whether a machine was let in.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum Standing {
    /// An operator must decide. The suggestion comes from its token or a selector.
    Pending {
        /// Where it would go.
        suggested: Option<Suggestion>,
        /// Address it came from, for the bound of the queue.
        from: String,
        /// A note for the approver: a node with the same hardware marks already exists.
        conflict: Option<String>,
    },
    /// It has a place: a cluster, a pool, a role and a name.
    Admitted(Placement),
    /// An operator said no, and why.
    Denied(String),
}

/// Where a pending machine would go if it were approved without options.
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

/// A node certificate as it was issued; the same answer is given until it is used.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Certificate {
    /// DER, leaf first.
    pub chain: Vec<Bytes>,
    /// End of validity, milliseconds since the Unix epoch.
    pub not_after_ms: u64,
}

/// The keys a node is bound to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Identity {
    /// 1 after enrolment, one more with each renewal; 0 while it has no key, because its record
    /// comes from a backup.
    pub generation: u64,
    /// SHA-256 of the identity key's SPKI.
    pub key: Digest,
    /// PKCS#10, DER.
    pub csr: Bytes,
    /// HPKE public key to which its secrets are sealed.
    pub sealing_key: Bytes,
    /// Its certificate, once issued.
    pub certificate: Option<Certificate>,
    /// A renewal that has not been used yet.
    pub next: Option<NextIdentity>,
    /// Keys of earlier generations: whoever shows one is a copy.
    pub previous: Vec<Digest>,
    /// The key that outlives the power, and signs the others.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub lasting_key: Option<super::LastingKey>,
}

impl Identity {
    /// The end of its newest certificate, milliseconds since 1970; 0 if it has none.
    pub fn certified_until_ms(&self) -> u64 {
        let next = self.next.iter().flat_map(|next| &next.certificate);
        next.chain(&self.certificate).map(|issued| issued.not_after_ms).max().unwrap_or_default()
    }

    /// The PKCS#10 (DER) for `key`, if that is the node's current or next key.
    pub fn request_of(&self, key: &Digest) -> Option<&Bytes> {
        let next = self.next.as_ref().filter(|next| next.key == *key).map(|next| &next.csr);
        if self.key == *key { Some(&self.csr) } else { next }
    }
}

/// A renewal that has not been used yet: generation + 1.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NextIdentity {
    /// SHA-256 of the new key's SPKI.
    pub key: Digest,
    /// PKCS#10, DER.
    pub csr: Bytes,
    /// Its certificate, once issued.
    pub certificate: Option<Certificate>,
    /// A lasting key in the firmware, which is bound when this key is first used.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub lasting_key: Option<super::ProvedKey>,
}

/// The last two runs of the agent that attached. A run that was replaced never comes back, unless
/// two agents hold one key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Instances {
    /// The one that attached last.
    pub last: u64,
    /// The one before.
    pub before: u64,
    /// How often in a row the one before has taken its place back.
    pub returns: u32,
}

impl Instances {
    /// None was seen.
    pub fn is_empty(&self) -> bool {
        self.last == 0
    }

    /// Records that a run attached. Returns how often in a row a replaced run has come back.
    pub fn note(&mut self, instance: u64) -> u32 {
        if instance == 0 || instance == self.last {
            return 0;
        }
        self.returns = if instance == self.before { self.returns + 1 } else { 0 };
        self.before = std::mem::replace(&mut self.last, instance);
        self.returns
    }
}

/// What went wrong last.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LastFailure {
    /// Step id.
    pub step: String,
    /// The cause, one of a fixed set of words.
    pub cause: String,
    /// kubeadm's last error, scrubbed.
    pub message: String,
    /// What follows from the failure.
    pub rule: Rule,
    /// Failures in a row.
    pub count: u32,
    /// Time of the failure, milliseconds since 1970.
    pub at_ms: u64,
    /// When it is tried again; 0: not by itself.
    pub retry_at_ms: u64,
}

/// A phase and when it was entered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PhaseEntry {
    /// The phase.
    pub phase: Phase,
    /// When it was entered.
    pub at_ms: u64,
}

/// A member of etcd as a machine saw it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EtcdMember {
    /// Hex.
    pub id: String,
    /// Empty if it never started.
    pub name: String,
    /// Peer URLs.
    pub peer_urls: Vec<String>,
    /// It does not vote yet.
    pub learner: bool,
}

/// A machine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Node {
    /// Its id, in its SPIFFE id.
    pub id: NodeId,
    /// When it was first seen.
    pub created_ms: u64,
    /// The hardware facts that the machine claims.
    pub facts: Facts,
    /// Grows when the claims change.
    pub facts_revision: u64,
    /// The keys it is bound to.
    pub identity: Identity,
    /// Whether it was let in.
    pub standing: Standing,
    /// The enrolment token it came with.
    pub enrolment_token: Option<TokenId>,
    /// Where it is; the last entry of the timeline.
    pub phase: Phase,
    /// Why it is there.
    pub message: String,
    /// Phases and when each was entered.
    pub timeline: Vec<PhaseEntry>,
    /// Why it is locked.
    pub locked: Option<String>,
    /// Its last preflight report.
    pub preflight: Option<Preflight>,
    /// Grows when the report changes.
    pub preflight_revision: u64,
    /// Revision of the report that was judged last; 0: none.
    pub preflight_judged: u64,
    /// The report was judged good enough.
    pub preflight_passed: bool,
    /// Boot id of its last hello.
    pub boot_id: String,
    /// The last two runs of its agent that attached.
    pub instances: Instances,
    /// Version of its agent.
    pub agent_version: String,
    /// Its results come from a rehearsal.
    pub rehearsed: bool,
    /// Its last hello or report, or when its stream was found to have ended.
    pub last_seen_ms: u64,
    /// Grows when the join starts anew; 0: never told anything.
    pub attempt: u32,
    /// Steps of the attempt, in order.
    pub steps: Vec<Job>,
    /// Its tasks and orders, oldest first: all open ones, and the last that have ended.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub jobs: Vec<Job>,
    /// The kinds of jobs that its agent knows.
    pub job_kinds: JobKinds,
    /// The labels and taints that Muster has given its Node.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub labelling: Labelling,
    /// When it was checked that what was set is still so.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub upkeep: super::NodeUpkeep,
    /// Its drain, reboot or upgrade.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub maintenance: super::maintenance::NodeMaintenance,
    /// What went wrong last.
    pub failure: Option<LastFailure>,
    /// Failures in a row.
    pub failures: u32,
    /// The bootstrap token of this attempt.
    pub bootstrap_token: Option<TokenId>,
    /// What its agent saw of its Node.
    pub observation: Option<Observation>,
    /// The stream of its agent, as far as servers have told.
    pub attached: Option<Attachment>,
    /// How its last stream ended, while it has none.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub departure: Option<Departure>,
    /// Since when its machine is being probed; `None` once it has answered or counts as gone.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub probed_ms: Option<u64>,
    /// While it waits: the nodes with its marks whose agents have answered meanwhile. So it is none
    /// of them.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub other_than: BTreeSet<NodeId>,
    /// What the cluster's own API says of its Node.
    pub api: Option<Witnessed>,
    /// Certificate requests that were judged in its name, oldest first.
    pub requests: Vec<JudgedRequest>,
    /// Grows with every change of what it is told.
    pub revision: u64,
}

impl Node {
    /// Where it belongs, if it was let in.
    pub fn placement(&self) -> Option<&Placement> {
        match &self.standing {
            Standing::Admitted(placement) => Some(placement),
            Standing::Pending { .. } | Standing::Denied(_) => None,
        }
    }

    /// The address that it came from, while it waits for an operator.
    pub fn waits_from(&self) -> Option<&str> {
        match &self.standing {
            Standing::Pending { from, .. } => Some(from),
            Standing::Admitted(_) | Standing::Denied(_) => None,
        }
    }

    /// It was let in as a control plane.
    pub fn is_control_plane(&self) -> bool {
        self.placement().is_some_and(|place| place.role == Role::ControlPlane)
    }

    /// Refuses a node that is locked.
    pub(crate) fn check_unlocked(&self) -> Result<(), crate::Refusal> {
        self.locked.clone().map_or(Ok(()), |reason| Err(crate::Refusal::Locked(reason)))
    }

    /// Its name, or its id where it has none yet.
    pub fn label(&self) -> String {
        self.placement().map_or_else(|| self.id.to_string(), |placement| placement.name.to_string())
    }

    /// The first step that is not done.
    pub fn current_step(&self) -> Option<&Job> {
        self.steps.iter().find(|step| step.state != JobState::Done)
    }

    /// That key is, or is about to be, its identity.
    pub fn owns_key(&self, key: &Digest) -> bool {
        self.identity.key == *key || self.identity.next.as_ref().is_some_and(|next| next.key == *key)
    }
}

impl Node {
    /// All steps of its attempt that join it (all but waiting for Ready) are done.
    pub fn has_joined(&self) -> bool {
        self.steps.iter().any(|step| step.kind.ends_join())
            && self.steps.iter().all(|step| step.state == JobState::Done || step.kind == JobKind::WaitReady)
    }

    /// Returns whether its agent may offer tunnels: it is a real control plane that has joined, is
    /// proven and is not locked.
    pub fn may_tunnel(&self) -> bool {
        self.is_control_plane() && self.has_joined() && self.is_proven() && self.locked.is_none() && !self.rehearsed
    }

    /// Returns whether its agent may offer tunnels, and is connected.
    pub fn offers_tunnel(&self) -> bool {
        self.may_tunnel() && self.attached.is_some()
    }

    /// Whether its attempt has stopped: it is over, or stands at a failed step.
    pub fn has_stopped(&self) -> bool {
        self.steps.is_empty() || self.current_step().is_some_and(|step| step.state == JobState::Failed)
    }

    /// Whether it may start a join: admitted, with a proven key, past preflight, not locked, not
    /// failed, and not joining.
    pub fn may_begin(&self) -> bool {
        self.placement().is_some()
            && self.is_proven()
            && self.locked.is_none()
            && self.preflight_passed
            && self.steps.is_empty()
            && self.failure.is_none()
    }

    /// The cluster has a Ready Node of its name although it has not joined: kubeadm would refuse
    /// it.
    pub fn finds_its_name_taken(&self) -> bool {
        let seen = self.api.as_ref().and_then(|witnessed| witnessed.node.as_ref());
        self.steps.is_empty() && seen.is_some_and(|node| node.ready)
    }
}
