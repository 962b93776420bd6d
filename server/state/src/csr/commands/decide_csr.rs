use serde::{Deserialize, Serialize};

use crate::{
    ClusterId, Digest, NodeId, Reason, Refusal, State, TokenId,
    csr::{CsrClaim, CsrDecision, Judgement},
    limits,
    message::{Message, msg},
    record::{BootstrapToken, CsrEventCounter, CsrRecord, Hold},
    state::{Change, Context},
};

const MINUTE_MS: u64 = 60_000;

/// Records the decision on a cluster's certificate signing request (CSR), before the decision is
/// submitted to the cluster. A repeated CSR is evaluated again, because its node may have been
/// locked in the meantime.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DecideCsr {
    /// The cluster.
    pub cluster: ClusterId,
    /// The UID of the CSR object.
    pub uid: String,
    /// The name of the CSR object.
    pub name: String,
    /// The SHA-256 of the PKCS#10 request.
    pub digest: Digest,
    /// The content of the CSR.
    pub claim: CsrClaim,
}

impl DecideCsr {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<CsrDecision, Refusal> {
        let cluster = state.cluster(&self.cluster)?.id.clone();
        // Validate the name, because it appears in shell commands that users paste.
        muster_model::names::check_subdomain(&self.name)
            .map_err(|_| Refusal::invalid("name", msg::invalid_subdomain(&self.name)))?;
        if self.uid.is_empty() || self.uid.len() > limits::CLAIM_MAX {
            return Err(Refusal::invalid("uid", msg::invalid_csr_uid()));
        }
        let judgement = state.judgement(&cluster, &self.uid, &self.claim, context.now_ms);
        match &judgement.decision {
            CsrDecision::Approve | CsrDecision::Deny(_) | CsrDecision::Hold(_) => {}
            CsrDecision::Wait(why) => {
                let text = msg::csr_needs_manual_approval(&self.name, &why);
                emit_rate_limited_event(state, &cluster, context, (true, Reason::CsrWaiting, text), judgement.node);
                return Ok(judgement.decision);
            }
            CsrDecision::Ignore => return Ok(judgement.decision),
        }
        let judged = CsrRecord {
            uid: self.uid.clone(),
            name: self.name.clone(),
            digest: self.digest,
            token: judgement.token.clone(),
            approved: judgement.decision == CsrDecision::Approve,
            at_ms: context.now_ms,
            hold: judgement.hold,
        };
        let is_line = |token: &&TokenId| {
            state.bootstrap_tokens.get(*token).is_some_and(|token| token.purpose.join_command_name().is_some())
        };
        match (&judgement.node, judgement.token.as_ref().filter(is_line)) {
            (Some(node), _) => self.record_for_node(state, &node.clone(), judged, &judgement, context),
            (None, Some(token)) => self.record_for_join_command(state, &token.clone(), judged, &judgement),
            (None, None) => {
                let (warning, reason) = event_kind(&judgement.decision);
                emit_rate_limited_event(
                    state,
                    &cluster,
                    context,
                    (warning, reason, self.event_message(&judgement.decision)),
                    None,
                );
            }
        }
        Ok(judgement.decision)
    }

    fn record_for_node(
        &self,
        state: &mut State,
        id: &NodeId,
        judged: CsrRecord,
        judgement: &Judgement,
        context: Context,
    ) {
        // An attacker can send requests as long as the token authenticates, so only the first few
        // cause events.
        let noted =
            state.nodes.get_mut(id).map_or(RecordOutcome::Nothing, |node| record_request(&mut node.requests, judged));
        if noted == RecordOutcome::News {
            let (warning, reason) = event_kind(&judgement.decision);
            let said = self.event_message(&judgement.decision);
            match judgement.token {
                Some(_) => state.node_event(warning, reason, said, id),
                None => {
                    emit_rate_limited_event(state, &self.cluster, context, (warning, reason, said), Some(id.clone()))
                }
            }
        }
        revoke_held_token(state, judgement);
        // Do not lock the node: a kubelet that restarts without a certificate also submits a second
        // request, with a new key.
        if judgement.stolen {
            judgement.token.iter().for_each(|token| state.revoke_bootstrap_token(token));
        }
        if noted != RecordOutcome::Nothing || !judgement.hold.is_waiting() {
            state.refresh_node(id);
        }
    }

    /// Records the decision on a CSR whose token belongs to a join command for a specific node
    /// name. If the token appears to be stolen, revokes it and emits a warning.
    fn record_for_join_command(&self, state: &mut State, id: &TokenId, judged: CsrRecord, judgement: &Judgement) {
        let Some(token) = state.bootstrap_tokens.get_mut(id) else { return };
        let cluster = Some(token.cluster.clone());
        let name = token.purpose.join_command_name().map(ToString::to_string).unwrap_or_default();
        let is_news = token.state.is_wanted() || is_held_by_another(token, &self.uid);
        let outcome = if token.requests.iter().any(|seen| seen.approved) {
            msg::check_earlier_csr(&name)
        } else {
            msg::no_certificate_issued()
        };
        let noted = record_request(&mut token.requests, judged);
        if noted == RecordOutcome::News {
            let (warning, reason) = event_kind(&judgement.decision);
            state.event(warning, reason, self.event_message(&judgement.decision), cluster.clone(), None);
        }
        revoke_held_token(state, judgement);
        if judgement.stolen && is_news {
            state.revoke_bootstrap_token(id);
            let text = msg::join_command_used_twice(&id, &name, &self.name, &outcome);
            state.event(true, Reason::JoinCommandMisused, text, cluster.clone(), None);
        }
        if noted != RecordOutcome::Nothing || !judgement.hold.is_waiting() {
            state.changes.extend(cluster.map(Change::InCluster));
        }
    }

    fn event_message(&self, decision: &CsrDecision) -> Message {
        let what = msg::csr(&self.name, &self.uid, &self.digest);
        match decision {
            CsrDecision::Deny(why) => msg::csr_denied(&what, &why),
            CsrDecision::Hold(why) => msg::csr_held(&what, &why),
            CsrDecision::Approve | CsrDecision::Wait(_) | CsrDecision::Ignore => msg::csr_approved(&what),
        }
    }
}

/// Emits an event about a CSR, unless the cluster has reached its per-minute limit of such events.
/// Not used for CSRs that were authenticated with a known node's bootstrap token.
fn emit_rate_limited_event(
    state: &mut State,
    id: &ClusterId,
    context: Context,
    (warning, reason, text): (bool, Reason, Message),
    node: Option<NodeId>,
) {
    let Some(cluster) = state.clusters.get_mut(id) else { return };
    let counter = cluster.csr_events.get_or_insert_default();
    if context.now_ms.saturating_sub(counter.since_ms) >= MINUTE_MS {
        *counter = CsrEventCounter { since_ms: context.now_ms, count: 0 };
    }
    if counter.count > limits::CSR_EVENTS_MAX {
        return;
    }
    counter.count += 1;
    if counter.count <= limits::CSR_EVENTS_MAX {
        state.event(warning, reason, text, Some(id.clone()), node);
    } else {
        let text = msg::csr_events_suppressed(&limits::CSR_EVENTS_MAX);
        state.event(true, Reason::CsrFlood, text, Some(id.clone()), None);
    }
}

/// Checks whether other CSRs besides `uid` were submitted with the bootstrap token, and the
/// approval of each of them is still being delayed.
fn is_held_by_another(token: &BootstrapToken, uid: &str) -> bool {
    let mut others = token.requests.iter().filter(|seen| seen.uid != uid);
    others.clone().any(|seen| seen.hold.is_waiting()) && others.all(|seen| seen.hold.is_waiting())
}

/// Returns whether the event for a decision is a warning, and the event's reason.
fn event_kind(decision: &CsrDecision) -> (bool, Reason) {
    match decision {
        CsrDecision::Deny(_) => (true, Reason::CsrDenied),
        CsrDecision::Hold(_) => (false, Reason::CsrHeld),
        CsrDecision::Approve | CsrDecision::Wait(_) | CsrDecision::Ignore => (false, Reason::CsrApproved),
    }
}

/// Revokes a CSR's bootstrap token if the CSR has reached the stage [`Hold::TokenRevoked`]. This
/// prevents a second CSR with the same token.
fn revoke_held_token(state: &mut State, judgement: &Judgement) {
    if judgement.hold == Hold::TokenRevoked {
        judgement.token.iter().for_each(|token| state.revoke_bootstrap_token(token));
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RecordOutcome {
    /// Nothing was recorded, because the CSR is already recorded or the limit of recorded CSRs is
    /// reached.
    Nothing,
    /// A recorded CSR has moved to the next stage of its approval delay.
    Step,
    /// The CSR or the decision is new, and causes an event.
    News,
}

fn record_request(requests: &mut Vec<CsrRecord>, judged: CsrRecord) -> RecordOutcome {
    let is_same = |seen: &&mut CsrRecord| seen.uid == judged.uid && seen.token == judged.token;
    if let Some(held) = requests.iter_mut().find(is_same).filter(|seen| seen.hold.is_waiting()) {
        let goes_on = judged.hold.is_waiting();
        if held.hold == judged.hold {
            return RecordOutcome::Nothing;
        }
        *held = judged;
        return if goes_on { RecordOutcome::Step } else { RecordOutcome::News };
    }
    let same =
        |seen: &CsrRecord| seen.uid == judged.uid && (seen.approved, seen.hold) == (judged.approved, judged.hold);
    if requests.iter().any(same) {
        return RecordOutcome::Nothing;
    }
    let own = |seen: &CsrRecord| seen.token == judged.token;
    // CSRs for the kubelet's serving certificate recur indefinitely, so keep the newest. For a
    // token, keep the first ones.
    if requests.iter().filter(|seen| own(seen)).count() >= limits::REQUESTS_KEPT {
        if judged.token.is_some() {
            return RecordOutcome::Nothing;
        }
        if let Some(oldest) = requests.iter().position(own) {
            requests.remove(oldest);
        }
    }
    let tokens = requests.iter().filter(|seen| seen.token.is_some()).count();
    if judged.token.is_some() && tokens >= 4 * limits::REQUESTS_KEPT {
        let oldest = requests.iter().position(|seen| seen.token.is_some());
        oldest.into_iter().for_each(|at| drop(requests.remove(at)));
    }
    requests.push(judged);
    RecordOutcome::News
}
