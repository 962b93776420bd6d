use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{
    NodeId, Reason, Refusal, State, TokenId, limits,
    message::msg,
    record::{
        ApprovalStatus, BootstrapToken, BootstrapTokenState, EnrolmentToken, Job, JobState, Node, ServerRecord,
        ServerStatus, ServerToken, StreamEnd,
    },
    state::{Change, Context},
};
use crate::{
    enrolment::commands::enrol::{is_return_due, readmit_returning_machines},
    nodes::commands::detach,
};

/// The periodic cleanup command. It removes expired records, ends joins that cannot continue,
/// and approves re-enrolled machines whose former nodes have been disconnected long enough.
/// Expiry is based on the command's timestamp, so that all replicas agree.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Sweep {}

/// How long expired bootstrap tokens are kept for `muster get tokens`: 1 day.
const DELETED_TOKEN_KEPT_MS: u64 = 24 * 3600 * 1000;

impl Sweep {
    /// Checks whether running the [`Sweep`] cleanup command at `now_ms` would change the state.
    pub fn is_due(state: &State, now_ms: u64) -> bool {
        state
            .bootstrap_tokens
            .values()
            .any(|token| has_token_expired(token, now_ms) || is_past_retention(token, now_ms))
            || state.enrolment_tokens.values().any(|token| is_forgotten(token, now_ms))
            || state.nodes.values().any(|node| is_stale_queue_entry(node, now_ms) || node.is_silent(now_ms))
            || state.nodes.values().any(|node| node.jobs.iter().any(has_expired(node, now_ms)))
            || !state.to_probe_for_room(now_ms).is_empty()
            || state.server_tokens.values().any(|token| is_server_token_forgotten(token, now_ms))
            || state.servers.values().any(|server| is_stale_server_request(server, now_ms))
            || is_return_due(state, now_ms)
            || state.joins_without_space().next().is_some()
            || state.expired_users(now_ms).next().is_some()
    }

    #[expect(clippy::unnecessary_wraps, reason = "all commands share one signature")]
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let now_ms = context.now_ms;
        if !Self::is_due(state, now_ms) {
            return Ok(());
        }
        for token in state.bootstrap_tokens.values_mut() {
            if has_token_expired(token, now_ms) || is_past_retention(token, now_ms) {
                state.changes.push(Change::InCluster(token.cluster.clone()));
            }
            if has_token_expired(token, now_ms) {
                token.state = BootstrapTokenState::Deleted;
                token.differs = None;
                token.deleted_ms = now_ms;
            }
        }
        forget_tokens(&mut state.bootstrap_tokens, &mut state.changes, |token| is_past_retention(token, now_ms));
        forget_tokens(&mut state.enrolment_tokens, &mut state.changes, |token| is_forgotten(token, now_ms));
        state.index.bootstrap_tokens.prune(&state.bootstrap_tokens);
        state.index.enrolment_tokens.prune(&state.enrolment_tokens);
        let stale: Vec<NodeId> = state
            .nodes
            .values()
            .filter(|node| is_stale_queue_entry(node, now_ms))
            .map(|node| node.id.clone())
            .collect();
        for id in stale {
            state.queue_event(false, Reason::QueueEntryExpired, msg::queue_entry_expired(), &id);
            state.take_node(&id);
            state.changes.push(Change::Node(id));
        }
        let silent: Vec<NodeId> =
            state.nodes.values().filter(|node| node.is_silent(now_ms)).map(|node| node.id.clone()).collect();
        silent.into_iter().for_each(|id| detach(state, id, StreamEnd::Silent, now_ms));
        state.to_probe_for_room(now_ms).into_iter().for_each(|id| state.probe(id));
        cancel_expired_orders(state, now_ms);
        state.withdraw_joins_without_space();
        sweep_servers(state, now_ms);
        state.delete_expired_users(context);
        state.prune_grants();
        readmit_returning_machines(state, now_ms);
        state.changes.push(Change::Other);
        Ok(())
    }
}

/// Deletes the tokens that match `goes`, and notifies watchers of each.
pub(crate) fn forget_tokens<T>(
    tokens: &mut BTreeMap<TokenId, T>,
    changes: &mut Vec<Change>,
    goes: impl Fn(&T) -> bool,
) {
    changes.extend(tokens.iter().filter(|(_, token)| goes(token)).map(|(id, _)| Change::TokenGone(id.clone())));
    tokens.retain(|_, token| !goes(token));
}

/// Returns a predicate that matches user-requested jobs that did not start in time because their
/// node is disconnected.
fn has_expired(node: &Node, now_ms: u64) -> impl Fn(&Job) -> bool + use<> {
    let disconnected_since_ms = node.attached.is_none().then_some(node.last_seen_ms);
    move |job| {
        let waited_ms = disconnected_since_ms.map_or(0, |since_ms| now_ms.saturating_sub(since_ms.max(job.created_ms)));
        job.is_order() && job.state == JobState::Waiting && waited_ms >= limits::JOB_START_TIMEOUT_MS
    }
}

fn cancel_expired_orders(state: &mut State, now_ms: u64) {
    let why = msg::disconnected_too_long();
    let disconnected = state.nodes.values().filter(|node| node.jobs.iter().any(has_expired(node, now_ms)));
    for id in disconnected.map(|node| node.id.clone()).collect::<Vec<_>>() {
        if let Some(node) = state.nodes.get_mut(&id) {
            node.withdraw_jobs(has_expired(node, now_ms), why.clone(), now_ms);
        }
        state.node_event(true, Reason::JobCancelled, msg::waiting_jobs_cancelled(&why), &id);
        state.refresh_node(&id);
    }
}

fn sweep_servers(state: &mut State, now_ms: u64) {
    forget_tokens(&mut state.server_tokens, &mut state.changes, |token| is_server_token_forgotten(token, now_ms));
    let stale: Vec<u64> = state
        .servers
        .values()
        .filter(|server| is_stale_server_request(server, now_ms))
        .map(|server| server.id)
        .collect();
    for id in stale {
        state.server_event(false, Reason::ServerRequestExpired, msg::server_request_expired(&id), id);
        state.servers.remove(&id);
        state.changes.push(Change::Server(id));
    }
}

fn is_server_token_forgotten(token: &ServerToken, now_ms: u64) -> bool {
    now_ms >= token.expires_ms.saturating_add(limits::ENROLMENT_TOKEN_KEPT_MS)
}

fn is_stale_server_request(server: &ServerRecord, now_ms: u64) -> bool {
    server.approval_status == ServerStatus::Pending && now_ms.saturating_sub(server.seen_ms) >= limits::PENDING_TTL_MS
}

/// Checks whether a bootstrap token has expired. A token does not expire before its Secret has been
/// created.
fn has_token_expired(token: &BootstrapToken, now_ms: u64) -> bool {
    match token.state {
        BootstrapTokenState::Present | BootstrapTokenState::Ending => {
            token.expires_ms != 0 && now_ms >= token.expires_ms
        }
        BootstrapTokenState::Minted | BootstrapTokenState::Deleted => false,
    }
}

fn is_past_retention(token: &BootstrapToken, now_ms: u64) -> bool {
    token.state == BootstrapTokenState::Deleted && now_ms >= token.expires_ms.saturating_add(DELETED_TOKEN_KEPT_MS)
}

fn is_forgotten(token: &EnrolmentToken, now_ms: u64) -> bool {
    now_ms >= token.expires_ms.saturating_add(limits::ENROLMENT_TOKEN_KEPT_MS)
}

/// Checks whether a pending or denied machine is stale and should be removed from the approval
/// queue. A locked (quarantined) machine is kept for a user to review.
fn is_stale_queue_entry(node: &Node, now_ms: u64) -> bool {
    let since_ms = |then_ms: u64| now_ms.saturating_sub(then_ms);
    node.locked.is_none()
        && match node.approval_status {
            ApprovalStatus::Pending { .. } => {
                node.is_silent(now_ms) || since_ms(node.last_seen_ms) >= limits::PENDING_TTL_MS
            }
            ApprovalStatus::Denied(_) => {
                let denied_ms = node.timeline.last().map_or(node.created_ms, |entry| entry.at_ms);
                since_ms(denied_ms) >= limits::DENIED_KEPT_MS
            }
            ApprovalStatus::Admitted(_) => false,
        }
}
