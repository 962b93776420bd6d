//! Certificate requests of a detached cluster: a custodian lists them, a command decides, and a
//! custodian submits the decisions. The rules are the same as for linked clusters.

use super::{CsrDecision, NextAction};
use crate::{
    ClusterId, Refusal, State, TypedCommand,
    command::DecideCsr,
    limits,
    record::{DetachedRequests, JudgedRequest, RequestsSeen, SeenRequest, Task, Verdict},
    state::Context,
};

/// Whether a held request may be approved by what a custodian saw.
enum MayApprove {
    /// It is not held, or not for long enough.
    No,
    /// Yes: its hold had ended before the custodian was asked for the list.
    Yes,
    /// Only after the next list: its hold ended after the custodian was asked.
    NextTime,
}

impl RequestsSeen {
    pub(crate) fn check(&self) -> Result<(), Refusal> {
        let is_bounded = self.requests.len() <= limits::REQUESTS_SEEN_MAX
            && self.passed_over.len() <= limits::REQUESTS_PASSED_MAX
            && self.nodes.len() <= limits::REQUESTS_NODES_MAX
            && self.requests.iter().all(|seen| seen.version.len() <= limits::CLAIM_MAX)
            && self.passed_over.iter().all(|uid| uid.len() <= limits::CLAIM_MAX);
        if is_bounded {
            Ok(())
        } else {
            Err(Refusal::invalid("requests", "tells of more than any custodian is asked for"))
        }
    }
}

impl State {
    /// Decides on all requests that a custodian listed. Earlier decisions that were not yet
    /// submitted are made again, because a node may be locked by now. The list was requested at
    /// `asked_ms`, so it is not older than that.
    pub(crate) fn decide_seen(&mut self, id: &ClusterId, seen: RequestsSeen, asked_ms: u64, context: Context) {
        let before = self.clusters.get(id).and_then(|cluster| cluster.detached_requests.as_ref());
        let known = before.map(|detached_requests| detached_requests.passed_over.clone()).unwrap_or_default();
        let mut detached_requests = DetachedRequests {
            passed_over: seen.passed_over,
            looked_ms: context.now_ms,
            ..DetachedRequests::default()
        };
        let (mut judged, mut held) = (Vec::new(), Vec::new());
        for mut request in seen.requests {
            if let Some(name) = self.line_name_of(id, &request.claim) {
                match seen.nodes.get(name) {
                    Some(is_ready) => request.claim.node_is_ready = *is_ready,
                    // It is denied whatever the state of that Node.
                    None if matches!(self.judge_csr(id, &request.uid, &request.claim), CsrDecision::Deny(_)) => {}
                    None => {
                        // Ask about that Node with the next list.
                        if detached_requests.nodes.len() < limits::REQUESTS_NODES_MAX {
                            detached_requests.nodes.insert(name.clone());
                        }
                        continue;
                    }
                }
            }
            // A waiting request that does not fit into `passed_over` is in every list. It must not
            // cause an event each time.
            let is_full = detached_requests.passed_over.len() + judged.len() >= limits::REQUESTS_PASSED_MAX;
            if is_full && matches!(self.judge_csr(id, &request.uid, &request.claim), CsrDecision::Wait(_)) {
                continue;
            }
            match self.may_approve(id, &request, asked_ms, context.now_ms) {
                MayApprove::No => {
                    let decision = self.decide(id, &request, context);
                    judged.push((request, decision));
                }
                // A request whose hold is over is decided after all others in the list.
                MayApprove::Yes => held.push(request),
                // A second request may have come after the list was made, while the token still
                // worked.
                MayApprove::NextTime => {}
            }
        }
        for request in held {
            let decision = self.decide(id, &request, context);
            judged.push((request, decision));
        }
        for (request, decision) in judged {
            // Decide approvals again: if the list had two requests with one token, the second has
            // revoked it, so the first must not be approved either.
            let decision = match decision {
                Some(CsrDecision::Approve) => self.decide(id, &request, context),
                other => other,
            };
            detached_requests.take(request, decision);
        }
        // A list that brought nothing new is not repeated at once.
        detached_requests.more =
            seen.more && (!detached_requests.verdicts.is_empty() || !detached_requests.passed_over.is_subset(&known));
        if let Some(cluster) = self.clusters.get_mut(id) {
            cluster.detached_requests = Some(detached_requests);
        }
    }

    fn may_approve(&self, id: &ClusterId, seen: &SeenRequest, asked_ms: u64, now_ms: u64) -> MayApprove {
        let is_over =
            |at_ms: u64| self.next_action_at(id, &seen.uid, &seen.claim, at_ms) == NextAction::CheckOtherRequests;
        match (is_over(now_ms), is_over(asked_ms)) {
            (false, _) => MayApprove::No,
            (true, true) => MayApprove::Yes,
            (true, false) => MayApprove::NextTime,
        }
    }

    /// Decides on one request. `None` if the command is refused, for example for an invalid name.
    fn decide(&mut self, id: &ClusterId, seen: &SeenRequest, context: Context) -> Option<CsrDecision> {
        // A request that does not concern Muster leaves no trace.
        if self.judge_csr(id, &seen.uid, &seen.claim) == CsrDecision::Ignore {
            return Some(CsrDecision::Ignore);
        }
        let SeenRequest { uid, name, digest, claim, .. } = seen.clone();
        TypedCommand::apply(DecideCsr { cluster: id.clone(), uid, name, digest, claim }, self, context).ok()
    }

    /// The decisions that a custodian must submit to the cluster now.
    pub fn verdicts_due(&self, id: &ClusterId) -> &[Verdict] {
        let detached_requests = self.clusters.get(id).and_then(|cluster| cluster.detached_requests.as_ref());
        detached_requests.map(|detached_requests| detached_requests.verdicts.as_slice()).unwrap_or_default()
    }

    /// Whether all of these were decided and are waiting to be submitted.
    pub(crate) fn are_due(&self, id: &ClusterId, verdicts: &[Verdict]) -> bool {
        let due = self.verdicts_due(id);
        !verdicts.is_empty() && verdicts.iter().all(|verdict| due.contains(verdict))
    }

    /// Drops decisions that were submitted, or that the cluster refused because the requests had
    /// changed.
    pub(crate) fn conclude_seen(&mut self, id: &ClusterId, said: &[Verdict]) {
        self.keep_verdicts(id, |verdict| !said.contains(verdict));
    }

    /// Cancels the approvals of these requests, also in running tasks: their node was locked,
    /// removed or has failed, or their token was revoked. The next list decides again.
    pub(crate) fn recall_approvals(&mut self, id: &ClusterId, requests: &[JudgedRequest]) {
        let is_recalled =
            |verdict: &Verdict| verdict.approve && requests.iter().any(|request| request.uid == verdict.uid);
        self.keep_verdicts(id, |verdict| !is_recalled(verdict));
        self.drop_tasks(id, |job, task| {
            job.is_open() && matches!(task, Task::ConcludeRequests(verdicts) if verdicts.iter().any(is_recalled))
        });
    }

    fn keep_verdicts(&mut self, id: &ClusterId, is_kept: impl Fn(&Verdict) -> bool) {
        let detached_requests = self.clusters.get_mut(id).and_then(|cluster| cluster.detached_requests.as_mut());
        detached_requests
            .into_iter()
            .for_each(|detached_requests| detached_requests.verdicts.retain(|verdict| is_kept(verdict)));
    }
}

impl DetachedRequests {
    fn take(&mut self, seen: SeenRequest, decision: Option<CsrDecision>) {
        let SeenRequest { uid, name, version, .. } = seen;
        let (approve, why) = match decision {
            Some(CsrDecision::Approve) => (true, "it is what the holder of this token was to ask for".to_owned()),
            Some(CsrDecision::Deny(why)) => (false, why),
            Some(CsrDecision::Wait(_) | CsrDecision::Ignore) | None => {
                if self.passed_over.len() < limits::REQUESTS_PASSED_MAX && uid.len() <= limits::CLAIM_MAX {
                    self.passed_over.insert(uid);
                }
                return;
            }
            Some(CsrDecision::Hold(_)) => return,
        };
        self.verdicts.push(Verdict { uid, name, version, approve, why });
    }
}
