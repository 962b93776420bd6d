//! What a machine is asked to do, and how far it is.

use serde::{Deserialize, Serialize};

use super::PermitKind;
use crate::{Digest, Phase};

/// The closed list of what an agent can be asked to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StepKind {
    /// `kubeadm init`.
    Init,
    /// RBAC of Muster's own groups, by the first control plane.
    Custodian,
    /// Control-plane join up to etcd.
    JoinPrepare,
    /// The etcd step.
    JoinEtcd,
    /// The rest of a control-plane join.
    JoinFinish,
    /// A control-plane join in one call.
    JoinWhole,
    /// A worker join.
    JoinWorker,
    /// Watch the own Node until Ready.
    WaitReady,
    /// `kubeadm reset`.
    Reset,
}

impl StepKind {
    /// The step's id within its attempt.
    pub fn step_id(self) -> &'static str {
        match self {
            Self::Init => "init",
            Self::Custodian => "custodian",
            Self::JoinPrepare => "prepare",
            Self::JoinEtcd => "etcd-join",
            Self::JoinFinish => "finish",
            Self::JoinWhole | Self::JoinWorker => "join",
            Self::WaitReady => "ready",
            Self::Reset => "reset",
        }
    }

    /// The permit it needs.
    pub fn permit(self) -> Option<PermitKind> {
        match self {
            Self::Init => Some(PermitKind::Init),
            Self::JoinEtcd | Self::JoinWhole => Some(PermitKind::EtcdJoin),
            Self::Custodian
            | Self::JoinPrepare
            | Self::JoinFinish
            | Self::JoinWorker
            | Self::WaitReady
            | Self::Reset => None,
        }
    }

    /// Once done, the machine is a member of its cluster.
    pub fn makes_member(self) -> bool {
        match self {
            Self::Init | Self::JoinFinish | Self::JoinWhole | Self::JoinWorker => true,
            Self::Custodian | Self::JoinPrepare | Self::JoinEtcd | Self::WaitReady | Self::Reset => false,
        }
    }

    /// It comes after the machine has become a member: its failure undoes nothing, and it alone is
    /// tried again.
    pub fn follows_join(self) -> bool {
        match self {
            Self::Custodian | Self::WaitReady => true,
            Self::Init
            | Self::JoinPrepare
            | Self::JoinEtcd
            | Self::JoinFinish
            | Self::JoinWhole
            | Self::JoinWorker
            | Self::Reset => false,
        }
    }

    /// The phase a node is in while it runs.
    pub fn phase(self) -> Phase {
        match self {
            Self::Init | Self::Custodian => Phase::Initialising,
            Self::JoinPrepare => Phase::Preparing,
            Self::JoinEtcd => Phase::JoiningEtcd,
            Self::JoinFinish | Self::JoinWhole | Self::JoinWorker => Phase::Joining,
            Self::WaitReady => Phase::WaitingForNodeReady,
            Self::Reset => Phase::Failed,
        }
    }
}

/// How far a step is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StepState {
    /// Not begun.
    Waiting,
    /// Reported as begun.
    Running,
    /// Reported as done.
    Done,
    /// Reported as failed.
    Failed,
}

/// One step of the current attempt.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Step {
    /// What is done in it.
    pub kind: StepKind,
    /// How far the step has got.
    pub state: StepState,
    /// kubeadm's phase, as last reported.
    pub phase: String,
    /// When it was reported as begun.
    pub started_ms: u64,
    /// When it was reported as done or failed.
    pub finished_ms: u64,
    /// As the agent measured it.
    pub elapsed_ms: u64,
    /// Key fingerprint to which its payload was released.
    pub released_to: Option<Digest>,
}

impl Step {
    /// A step that has not begun.
    pub fn waiting(kind: StepKind) -> Self {
        Self {
            kind,
            state: StepState::Waiting,
            phase: String::new(),
            started_ms: 0,
            finished_ms: 0,
            elapsed_ms: 0,
            released_to: None,
        }
    }
}
