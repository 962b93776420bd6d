//! Approval in strict mode: a request that is right is approved only when nobody else can have made
//! one with the same bootstrap token.
//!
//! ```text
//! NotHeld ──> AwaitingKubelet ──> GracePeriod ──> TokenRevoked ──> Approved
//!     └──────────────────────────────^
//! ```
//!
//! - `AwaitingKubelet`: the request came before its machine said that its kubelet starts. It may be
//!   somebody else's.
//! - `GracePeriod`: the kubelet has [`limits::CSR_GRACE_PERIOD_MS`] to send its own request, if
//!   this one is not it.
//! - `TokenRevoked`: the token is deleted. API servers accept it from their caches for up to
//!   [`limits::TOKEN_FORGOTTEN_MS`] more.
//! - `Approved`: no second request came.
//!
//! A second request with the same token, at any time before, may come from a thief: both are
//! denied and the token is revoked. [`Request::next_state`] holds all transitions.

use super::{CsrClaim, CsrDecision, Judgement};
use crate::{
    ClusterId, State, TokenId, limits,
    record::{
        BootstrapToken, BootstrapTokenState, Cluster, CsrApproval, Hold, Job, JobKind, JobState, JudgedRequest, Node,
    },
};

/// kubeadm's phases from the start of the kubelet on, in a join that is made in one call.
const FROM_THE_KUBELET_ON: [&str; 3] = ["kubelet-start", "kubelet-wait-bootstrap", "etcd"];

/// A valid request, and what is known about it.
pub(super) struct Request<'a> {
    /// The token it was made with.
    pub(super) token: &'a BootstrapToken,
    /// How it was judged before.
    pub(super) seen: Option<&'a JudgedRequest>,
    pub(super) now_ms: u64,
    /// Its machine says that its kubelet has started: its own request is here, or comes soon.
    pub(super) kubelet_has_started: bool,
}

impl Request<'_> {
    fn hold(&self) -> Hold {
        self.seen.map(|seen| seen.hold).unwrap_or_default()
    }

    /// Whether its token is valid for it: it works, or was revoked because of this request.
    pub(super) fn token_is_valid(&self) -> bool {
        match self.hold() {
            // The Secret exists before the state records it, but the node gets the token only after
            // that.
            Hold::NotHeld | Hold::AwaitingKubelet | Hold::GracePeriod => self.token.is_live(self.now_ms),
            // It must have been deleted before it expired. Otherwise nobody saw the Secret go, and
            // the cluster's clock may differ from ours.
            Hold::TokenRevoked | Hold::Approved => self.token.deleted_ms < self.token.expires_ms,
        }
    }

    /// Approves the request, or holds it as long as strict mode asks for that.
    pub(super) fn approve_or_hold(&self, cluster: &Cluster, approved: Judgement) -> Judgement {
        let hold = self.next_state(cluster.spec.csr_approval() == CsrApproval::Strict);
        let why = match hold {
            Hold::NotHeld | Hold::Approved => return Judgement { hold, ..approved },
            Hold::AwaitingKubelet => "its machine has not said yet that its kubelet starts",
            Hold::GracePeriod => "its token is about to be ended",
            Hold::TokenRevoked => "its token must be gone, and forgotten by all API servers",
        };
        Judgement { decision: CsrDecision::Hold(why.to_owned()), hold, ..approved }
    }

    /// Returns the state that follows on the present one, or the present one while it has to wait.
    fn next_state(&self, is_strict: bool) -> Hold {
        match self.hold() {
            Hold::NotHeld if !is_strict || self.seen.is_some_and(|seen| seen.approved) => Hold::NotHeld,
            // The cluster was strict when the request came, and is not any more.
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

    /// No API server accepts the token any more.
    fn token_is_forgotten(&self) -> bool {
        self.token.forgotten_at_ms().is_some_and(|at_ms| self.now_ms >= at_ms)
    }
}

/// What the leader has to do about a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NextAction {
    /// Nothing: its state has not changed.
    KeepWaiting,
    /// Nothing: its token is deleted, and API servers still have it in their caches.
    AwaitCaches,
    /// Decide all other pending requests, then this one: it was held, and would be approved now.
    CheckOtherRequests,
    /// Decide it.
    Decide,
}

impl State {
    /// Returns what has to be done about a request at `now_ms`. It decides nothing: only the
    /// command that follows does, by its own stamp.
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

    /// The request's hold when it was last judged.
    fn hold_of(&self, judgement: &Judgement, uid: &str) -> Hold {
        let of_node = judgement.node.as_ref().and_then(|id| self.nodes.get(id)).map(|node| &node.requests);
        let of_join_command = || Some(&self.bootstrap_tokens.get(judgement.token.as_ref()?)?.requests);
        let seen = of_node
            .or_else(of_join_command)
            .and_then(|all| all.iter().find(|seen| seen.uid == uid && seen.token == judgement.token));
        seen.map(|seen| seen.hold).unwrap_or_default()
    }

    /// Whether a request that came with that token is held.
    #[must_use]
    pub fn holds_for(&self, token: &BootstrapToken) -> bool {
        let node = token.purpose.node().and_then(|node| self.nodes.get(node)).map(|node| &node.requests);
        let mut seen = node.unwrap_or(&token.requests).iter();
        seen.any(|seen| seen.token.as_ref() == Some(&token.id) && seen.hold.is_waiting())
    }

    /// Ends the hold of all requests that came with a token, because an operator revoked it.
    /// Returns whether there were any.
    pub(crate) fn end_holds(&mut self, token: &TokenId) -> bool {
        let of_nodes = self.nodes.values_mut().flat_map(|node| &mut node.requests);
        let of_lines = self.bootstrap_tokens.get_mut(token).into_iter().flat_map(|token| &mut token.requests);
        let held = of_nodes.chain(of_lines).filter(|seen| seen.token.as_ref() == Some(token) && seen.hold.is_waiting());
        let mut any = false;
        for seen in held {
            (seen.hold, any) = (Hold::NotHeld, true);
        }
        any
    }
}

impl BootstrapToken {
    /// The time from which no API server accepts it; `None` while it is, or may be, in the cluster.
    #[must_use]
    pub fn forgotten_at_ms(&self) -> Option<u64> {
        let is_gone = self.state == BootstrapTokenState::Deleted && self.deleted_ms != 0;
        is_gone.then(|| self.deleted_ms.saturating_add(limits::TOKEN_FORGOTTEN_MS))
    }
}

impl Node {
    /// Whether its agent has reported that kubeadm has reached, or passed, the point where the
    /// kubelet requests its certificate.
    pub(crate) fn has_come_to_its_kubelet(&self) -> bool {
        self.steps.iter().any(|step| {
            // The kubelet of a control plane that joins in steps asks its own API server, which
            // needs its own etcd.
            if matches!(step.kind, JobKind::JoinEtcd | JobKind::JoinFinish) {
                return matches!(step.state, JobState::Running | JobState::Done);
            }
            matches!(step.kind, JobKind::JoinWorker | JobKind::JoinWhole) && has_started_kubelet(step)
        })
    }
}

fn has_started_kubelet(step: &Job) -> bool {
    step.state == JobState::Running && FROM_THE_KUBELET_ON.contains(&step.phase.as_str())
}
