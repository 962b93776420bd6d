use muster_model::claim;

use muster_model::Cause;

use super::{ReportedJob, succeeded::settle_etcd_lock};
use crate::{
    ClusterId, NodeId, Reason, State,
    join::failure::{Rule, backoff_ms, rule_for},
    limits,
    message::{Message, msg},
    record::{CsrRecord, Hold, JobKind, LastFailure, LockKind, Node, Placement, Role},
};

/// A failure as reported by the agent.
pub(super) struct Failure<'a> {
    pub(super) cause: &'a str,
    pub(super) message: &'a str,
    pub(super) clean: bool,
}

/// Records a failed join step and its retry policy. Also ends the node's join attempt, unless the
/// step can be resumed or the node has already joined.
pub(super) fn apply(state: &mut State, at: &ReportedJob<'_>, failure: Failure<'_>) {
    let Some(node) = state.nodes.get_mut(at.node) else { return };
    let is_expected = is_caused_by_stale_node(node, at, &failure);
    node.failures = node.failures.saturating_add(u32::from(!is_expected));
    node.last_seen_ms = at.now_ms;
    let noted = if is_expected {
        LastFailure {
            retry_at_ms: at.now_ms.saturating_add(limits::OLD_NODE_RETRY_DELAY_MS),
            ..failure_record(at, &failure, 0)
        }
    } else {
        failure_record(at, &failure, node.failures)
    };
    let text = msg::quote(&msg::step_failed(&claim::word(&noted.cause), &noted.step), &noted.message);
    node.failure = Some(noted);
    let place = node.placement().cloned();
    if at.kind.follows_join() {
        return state.node_event(true, Reason::StepFailed, text, at.node);
    }
    let needs_etcd = node.steps.iter().any(|step| step.kind.lock() == Some(LockKind::EtcdJoin));
    let doubtful = suspicious_csr_warning(node);
    let token = node.bootstrap_token.clone();
    if !is_resumed(at, &failure) {
        forget_attempt(node);
    }
    token.iter().for_each(|token| state.revoke_bootstrap_token(token));
    if !is_expected && !is_already_reported_for_pool(state, at.node) {
        state.node_event(true, Reason::StepFailed, text, at.node);
    }
    doubtful.into_iter().for_each(|text| state.node_event(true, Reason::CertificateSuspicious, text, at.node));
    // A worker's failure affects no other node.
    let Some(Placement { cluster, .. }) = place.filter(|place| place.role == Role::ControlPlane) else { return };
    if needs_etcd {
        settle_etcd_lock(state, &cluster, at.node, false, failure.clean);
    }
    if failure.cause == Cause::ClusterExists.to_string() {
        state.pause_init(&cluster);
    }
    if failure.clean {
        release_init_lock(state, &cluster, at);
    }
    state.refresh_cluster(&cluster);
}

/// Checks whether a retry must resume the failed step instead of restarting the join. Restarting
/// needs `kubeadm reset`, which is unsafe once the node's etcd member may be a voter.
fn is_resumed(at: &ReportedJob<'_>, failure: &Failure<'_>) -> bool {
    at.kind.is_resumable() && !failure.clean
}

/// Checks whether kubeadm rejected the join of a worker that enrolled again after a reboot, only
/// because the worker's old Node object is still Ready. Such a conflict is temporary and does not
/// count as a failure.
fn is_caused_by_stale_node(node: &Node, at: &ReportedJob<'_>, failure: &Failure<'_>) -> bool {
    let is_early = |since_ms: u64| at.now_ms.saturating_sub(since_ms) < limits::OLD_NODE_TIMEOUT_MS;
    node.returning_since_ms().is_some_and(is_early)
        && at.kind == JobKind::JoinWorker
        && failure.clean
        && failure.cause == Cause::NameTaken.to_string()
}

/// Checks whether another node in the same pool has already failed with the same configuration
/// error. Used to avoid duplicate events.
fn is_already_reported_for_pool(state: &State, id: &NodeId) -> bool {
    let told = |node: &Node| {
        let failure =
            node.failure.as_ref().filter(|failure| failure.cause == Cause::InvalidConfiguration.to_string())?;
        let place = node.placement()?;
        Some((place.cluster.clone(), place.pool.clone(), failure.step.clone(), failure.message.clone()))
    };
    let Some(own) = state.nodes.get(id).and_then(told) else { return false };
    state.nodes_of(&own.0).any(|node| node.id != *id && told(node).as_ref() == Some(&own))
}

/// Returns a warning if a node's join failed after Muster approved the only CSR submitted with its
/// bootstrap token. An attacker may have submitted that CSR.
fn suspicious_csr_warning(node: &Node) -> Option<Message> {
    let token = node.bootstrap_token.as_ref()?;
    let is_it = |seen: &&CsrRecord| seen.token.as_ref() == Some(token) && seen.approved && seen.hold == Hold::Approved;
    let seen = node.requests.iter().find(is_it)?;
    Some(msg::csr_approved_but_join_failed(&seen.name, &seen.uid, &seen.digest))
}

fn failure_record(at: &ReportedJob<'_>, failure: &Failure<'_>, count: u32) -> LastFailure {
    // A step after the join is retried without a reset, which must never happen to a cluster
    // member. Waiting for a Ready Node has no limit on attempts.
    let is_exhausted = count >= limits::ATTEMPTS_MAX && at.kind != JobKind::WaitReady;
    // An automatic retry would start a join instead of another adoption.
    let rule = if is_exhausted || at.kind == JobKind::Adopt {
        Rule::StopAndAsk
    } else if at.kind.follows_join() {
        Rule::RetryAsIs
    } else if is_resumed(at, failure) {
        if rule_for(failure.cause, true) == Rule::StopAndAsk { Rule::StopAndAsk } else { Rule::RetryAsIs }
    } else {
        rule_for(failure.cause, failure.clean)
    };
    let retry_at_ms = if rule == Rule::StopAndAsk { 0 } else { at.now_ms.saturating_add(backoff_ms(count)) };
    LastFailure {
        step: at.kind.step_id().to_owned(),
        cause: limits::clip_to(failure.cause, limits::CLAIM_MAX),
        message: limits::clip(failure.message),
        rule,
        count,
        at_ms: at.now_ms,
        retry_at_ms,
    }
}

fn forget_attempt(node: &mut Node) {
    node.steps.clear();
    node.bootstrap_token = None;
    node.observation = None;
    // Evaluate the preflight report again before the next attempt.
    node.preflight_passed = false;
    node.preflight_judged = 0;
}

/// Releases the init lock after the agent has reported that it reset the machine. Without such a
/// report, only a user can release the lock.
fn release_init_lock(state: &mut State, cluster: &ClusterId, at: &ReportedJob<'_>) {
    let record = state.clusters.get_mut(cluster).filter(|record| !record.initialised);
    let lock = record.and_then(|record| record.locks.get_mut(&LockKind::Init));
    if let Some(lock) = lock.filter(|lock| lock.holder.as_ref() == Some(at.node)) {
        lock.holder = None;
        state.node_event(false, Reason::LockReleased, msg::reset_before_init(), at.node);
    }
}
