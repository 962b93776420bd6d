//! CSR approval in strict mode: a valid CSR is approved only once no one else can have submitted
//! one with the same bootstrap token.
//!
//! ```text
//! NotHeld ──> AwaitingKubelet ──> GracePeriod ──> TokenRevoked ──> Approved
//!     └──────────────────────────────^
//! ```
//!
//! - `AwaitingKubelet`: the CSR arrived before the machine reported that its kubelet is starting,
//!   so it may be from someone else.
//! - `GracePeriod`: the kubelet has [`limits::CSR_GRACE_PERIOD_MS`] to submit its own CSR, in case
//!   this one is not from the kubelet.
//! - `TokenRevoked`: the token is deleted. API servers may accept it from their caches for another
//!   [`limits::TOKEN_CACHE_TTL_MS`].
//! - `Approved`: no second CSR arrived.
//!
//! A second CSR with the same token at any earlier stage may come from an attacker, so both are
//! denied and the token is revoked. [`Request::next_state`] defines all transitions.

use super::{CsrClaim, CsrDecision, Judgement};
use crate::{
    ClusterId, State, TokenId, limits,
    message::msg,
    record::{
        BootstrapToken, BootstrapTokenState, Cluster, CsrApproval, CsrRecord, Hold, Job, JobKind, JobState, Node,
    },
};

/// The `kubeadm join` phases which show that kubeadm has begun to start the kubelet. Used when the
/// whole join runs as one kubeadm invocation.
const PHASES_AFTER_KUBELET_START: [&str; 3] = ["kubelet-start", "kubelet-wait-bootstrap", "etcd"];

/// The inputs that determine whether a valid CSR is approved now or after a delay.
pub(super) struct Request<'a> {
    /// The bootstrap token that authenticated the CSR.
    pub(super) token: &'a BootstrapToken,
    /// The previous decision on the CSR, if any.
    pub(super) seen: Option<&'a CsrRecord>,
    pub(super) now_ms: u64,
    /// Whether the machine has reported that its kubelet has started, so that the kubelet's own CSR
    /// has arrived or will soon.
    pub(super) kubelet_has_started: bool,
}

impl Request<'_> {
    fn hold(&self) -> Hold {
        self.seen.map(|seen| seen.hold).unwrap_or_default()
    }

    /// Checks whether the bootstrap token is valid for this CSR. It is valid if it is live, or if
    /// Muster itself revoked it while delaying this CSR's approval.
    pub(super) fn token_is_valid(&self) -> bool {
        match self.hold() {
            // The Secret exists before the state records it, but the node gets the token only after
            // that.
            Hold::NotHeld | Hold::AwaitingKubelet | Hold::GracePeriod => self.token.is_live(self.now_ms),
            // The token must have been deleted before it expired. Otherwise the Secret's deletion
            // was not observed, and the cluster's clock may differ from ours.
            Hold::TokenRevoked | Hold::Approved => self.token.deleted_ms < self.token.expires_ms,
        }
    }

    /// Returns `approved` unchanged if the CSR can be approved now. Returns a decision to wait if
    /// strict CSR approval still delays it.
    pub(super) fn approve_or_hold(&self, cluster: &Cluster, approved: Judgement) -> Judgement {
        let hold = self.next_state(cluster.spec.csr_approval() == CsrApproval::Strict);
        let why = match hold {
            Hold::NotHeld | Hold::Approved => return Judgement { hold, ..approved },
            Hold::AwaitingKubelet => msg::hold_until_kubelet_starts(),
            Hold::GracePeriod => msg::hold_until_token_revoked(),
            Hold::TokenRevoked => msg::hold_until_caches_expire(),
        };
        Judgement { decision: CsrDecision::Hold(why), hold, ..approved }
    }

    /// Returns the next stage of the CSR's approval delay, or the current stage if the CSR must
    /// keep waiting.
    fn next_state(&self, is_strict: bool) -> Hold {
        match self.hold() {
            Hold::NotHeld if !is_strict || self.seen.is_some_and(|seen| seen.approved) => Hold::NotHeld,
            // The cluster was in strict mode when the CSR arrived, but no longer is.
            Hold::AwaitingKubelet | Hold::GracePeriod | Hold::TokenRevoked if !is_strict => Hold::Approved,
            Hold::NotHeld | Hold::AwaitingKubelet if self.kubelet_has_started => Hold::GracePeriod,
            Hold::NotHeld | Hold::AwaitingKubelet => Hold::AwaitingKubelet,
            Hold::GracePeriod if self.grace_period_is_over() => Hold::TokenRevoked,
            Hold::GracePeriod => Hold::GracePeriod,
            Hold::TokenRevoked if self.token_is_forgotten() => Hold::Approved,
            Hold::TokenRevoked => Hold::TokenRevoked,
            Hold::Approved => Hold::Approved,
        }
    }

    fn grace_period_is_over(&self) -> bool {
        self.seen.is_some_and(|seen| self.now_ms >= seen.at_ms.saturating_add(limits::CSR_GRACE_PERIOD_MS))
    }

    /// Checks whether the CSR's deleted bootstrap token has expired from the authentication caches
    /// of all API servers.
    fn token_is_forgotten(&self) -> bool {
        self.token.forgotten_at_ms().is_some_and(|at_ms| self.now_ms >= at_ms)
    }
}

/// The action that the leader must take on a CSR.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NextAction {
    /// No action: the CSR's state has not changed.
    KeepWaiting,
    /// No action: the CSR's token is deleted, but API servers may still have it cached.
    AwaitCaches,
    /// Decide all other pending CSRs, then this one. Its approval delay is over, but another CSR
    /// may have used the same bootstrap token.
    CheckOtherRequests,
    /// Decide the CSR now.
    Decide,
}

impl State {
    /// Returns the action to take on a CSR at `now_ms`. The result is only a hint:
    /// [`crate::command::DecideCsr`] makes the final decision.
    #[must_use]
    pub fn next_csr_action(&self, cluster: &ClusterId, uid: &str, claim: &CsrClaim, now_ms: u64) -> NextAction {
        self.next_action_at(cluster, uid, claim, now_ms.max(self.now_ms))
    }

    pub(super) fn next_action_at(&self, cluster: &ClusterId, uid: &str, claim: &CsrClaim, at_ms: u64) -> NextAction {
        let judgement = self.judgement(cluster, uid, claim, at_ms);
        let hold = self.hold_of(&judgement, uid);
        match judgement.decision {
            CsrDecision::Hold(_) if hold == judgement.hold => match self.is_deleted(judgement.token.as_ref()) {
                true => NextAction::AwaitCaches,
                false => NextAction::KeepWaiting,
            },
            CsrDecision::Approve if hold.is_waiting() => NextAction::CheckOtherRequests,
            CsrDecision::Hold(_)
            | CsrDecision::Approve
            | CsrDecision::Deny(_)
            | CsrDecision::Wait(_)
            | CsrDecision::Ignore => NextAction::Decide,
        }
    }

    fn is_deleted(&self, token: Option<&TokenId>) -> bool {
        let token = token.and_then(|token| self.bootstrap_tokens.get(token));
        token.is_some_and(|token| token.forgotten_at_ms().is_some())
    }

    /// Returns the recorded stage of the approval delay for the CSR `uid`, or [`Hold::NotHeld`] if
    /// the CSR has no record.
    fn hold_of(&self, judgement: &Judgement, uid: &str) -> Hold {
        let of_node = judgement.node.as_ref().and_then(|id| self.nodes.get(id)).map(|node| &node.requests);
        let of_join_command = || Some(&self.bootstrap_tokens.get(judgement.token.as_ref()?)?.requests);
        let seen = of_node
            .or_else(of_join_command)
            .and_then(|all| all.iter().find(|seen| seen.uid == uid && seen.token == judgement.token));
        seen.map(|seen| seen.hold).unwrap_or_default()
    }
}

impl BootstrapToken {
    /// Returns the time from which no API server accepts this bootstrap token, in Unix
    /// milliseconds. Returns `None` while the token's Secret may still exist.
    #[must_use]
    pub fn forgotten_at_ms(&self) -> Option<u64> {
        let is_gone = self.state == BootstrapTokenState::Deleted && self.deleted_ms != 0;
        is_gone.then(|| self.deleted_ms.saturating_add(limits::TOKEN_CACHE_TTL_MS))
    }
}

impl Node {
    /// Checks whether the agent has reported that kubeadm has reached the point where the kubelet
    /// requests its certificate.
    pub(crate) fn has_reached_kubelet_start(&self) -> bool {
        self.steps.iter().any(|step| {
            // In a multi-step control plane join, the kubelet submits its CSR to the local API
            // server, which needs the local etcd.
            if matches!(step.kind, JobKind::JoinEtcd | JobKind::JoinFinish) {
                return matches!(step.state, JobState::Running | JobState::Done);
            }
            matches!(step.kind, JobKind::JoinWorker | JobKind::JoinWhole) && has_started_kubelet(step)
        })
    }
}

fn has_started_kubelet(step: &Job) -> bool {
    step.state == JobState::Running && PHASES_AFTER_KUBELET_START.contains(&step.phase.as_str())
}
