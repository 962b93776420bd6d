use muster_cluster::claim;
use serde::{Deserialize, Serialize};

use super::observe_etcd::judge_members;
use crate::{
    ClusterId, NodeId, Reason, Refusal, State, TokenId,
    failure::backoff_ms,
    limits,
    record::{BootstrapToken, BootstrapTokenState, EtcdMember, RequestsSeen, TaskKind, TaskState},
    state::{Change, Context},
};

/// A custodian's report on a task.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CompleteTask {
    /// Number of the task.
    pub number: u64,
    /// The custodian that reports.
    pub node: NodeId,
    /// The result that it reports.
    pub outcome: TaskOutcome,
}

/// What became of a task.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TaskOutcome {
    /// It is done; with etcd's members where those were asked for.
    Done(Option<Vec<EtcdMember>>),
    /// Certificate requests were looked for, and these are pending.
    Requests(RequestsSeen),
    /// It did not work; it is planned anew under another number after a pause.
    Failed(String),
}

impl CompleteTask {
    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        if let Some(reason) = state.nodes.get(&self.node).and_then(|node| node.locked.as_ref()) {
            return Err(Refusal::Locked(reason.clone()));
        }
        let task = state.tasks.get(&self.number);
        let Some(task) = task.filter(|task| task.state == TaskState::Open && task.custodian == self.node) else {
            // Swept or reassigned: a late report has nothing to say.
            return Ok(());
        };
        let (kind, cluster, asked_ms) = (task.kind.clone(), task.cluster.clone(), task.created_ms);
        match self.outcome {
            TaskOutcome::Done(None) if matches!(kind, TaskKind::ListEtcdMembers(_)) => {
                let problem = "this task is done only with a list of members";
                return Err(Refusal::invalid("etcd_members", problem));
            }
            TaskOutcome::Done(_) if matches!(kind, TaskKind::ObserveRequests { .. }) => {
                return Err(Refusal::invalid("requests", "this task is done only with a list of requests"));
            }
            TaskOutcome::Requests(_) if !matches!(kind, TaskKind::ObserveRequests { .. }) => {
                return Err(Refusal::invalid("requests", "were not asked for"));
            }
            TaskOutcome::Requests(seen) => {
                seen.check()?;
                close(state, self.number, &self.node);
                state.decide_seen(&cluster, seen, asked_ms, context);
            }
            TaskOutcome::Done(members) => {
                close(state, self.number, &self.node);
                carry_out(state, &cluster, kind, &members.unwrap_or_default(), context);
            }
            TaskOutcome::Failed(message) => {
                // What the cluster does not take must not hold up all others: the next look decides
                // anew.
                if let TaskKind::ConcludeRequests(verdicts) = &kind {
                    state.conclude_seen(&cluster, verdicts);
                }
                failed(state, self.number, &self.node, &message, context);
            }
        }
        forget_old(state, &cluster);
        state.changes.push(Change::Other);
        state.touch(&self.node);
        state.refresh_cluster(&cluster);
        Ok(())
    }
}

fn close(state: &mut State, number: u64, custodian: &NodeId) {
    // Looks are many, and their traces are on nodes and tokens.
    if state.tasks.get(&number).is_some_and(|task| task.kind.is_of_requests()) {
        state.tasks.remove(&number);
    }
    if let Some(task) = state.tasks.get_mut(&number) {
        task.state = TaskState::Done;
    }
    if let Some(node) = state.nodes.get_mut(custodian) {
        node.missed_tasks = 0;
    }
}

fn failed(state: &mut State, number: u64, custodian: &NodeId, message: &str, context: Context) {
    if let Some(task) = state.tasks.get_mut(&number) {
        task.failures = task.failures.saturating_add(1);
        task.state = TaskState::Failed;
        message.clone_into(&mut task.problem);
        // Who asks what the cluster says of itself may ask again at once: nothing else does.
        let pause_ms = if matches!(task.kind, TaskKind::ConfirmEndpoint(_)) { 0 } else { backoff_ms(task.failures) };
        task.retry_at_ms = context.now_ms.saturating_add(pause_ms);
    }
    if let Some(node) = state.nodes.get_mut(custodian) {
        node.missed_tasks = node.missed_tasks.saturating_add(1);
    }
    state.node_event(true, Reason::TaskFailed, claim::quote(&format!("task {number} failed"), message), custodian);
}

/// What follows from a task that is done.
fn carry_out(state: &mut State, cluster: &ClusterId, kind: TaskKind, members: &[EtcdMember], context: Context) {
    match kind {
        TaskKind::ApplyTokens(tokens) => {
            // One that was ended meanwhile stays ended: a deletion follows.
            move_tokens(state, &tokens, BootstrapTokenState::Minted, BootstrapTokenState::Present);
            for id in &tokens {
                state.bootstrap_tokens.get_mut(id).into_iter().for_each(BootstrapToken::end_renewal);
            }
        }
        TaskKind::DeleteTokens(tokens) => {
            delete_tokens(state, &tokens, context.now_ms);
            let ids: Vec<&str> = tokens.iter().map(TokenId::as_str).collect();
            let text = format!("bootstrap tokens {} are deleted", ids.join(", "));
            state.event(false, Reason::TokensDeleted, text, Some(cluster.clone()), None);
        }
        TaskKind::UploadCertificates => {
            if let Some(record) = state.clusters.get_mut(cluster) {
                record.certificates_uploaded_ms = context.now_ms;
            }
        }
        TaskKind::ListEtcdMembers(about) => judge_members(state, cluster, &about, members),
        TaskKind::ConcludeRequests(said) => state.conclude_seen(cluster, &said),
        // Done with a list, which has been taken; or whoever asked looks at the task.
        TaskKind::ObserveRequests { .. } | TaskKind::ConfirmEndpoint(_) | TaskKind::RestoreRenewals => {}
    }
}

pub(super) fn move_tokens(state: &mut State, tokens: &[TokenId], from: BootstrapTokenState, to: BootstrapTokenState) {
    for id in tokens {
        if let Some(token) = state.bootstrap_tokens.get_mut(id).filter(|token| token.state == from) {
            token.state = to;
            token.differs = None;
        }
    }
}

/// Their Secrets are gone.
pub(super) fn delete_tokens(state: &mut State, tokens: &[TokenId], now_ms: u64) {
    for id in tokens {
        let token = state.bootstrap_tokens.get_mut(id);
        if let Some(token) = token.filter(|token| token.state == BootstrapTokenState::Ending) {
            (token.state, token.differs, token.deleted_ms) = (BootstrapTokenState::Deleted, None, now_ms);
        }
    }
}

fn forget_old(state: &mut State, cluster: &ClusterId) {
    let closed = state.tasks.values().filter(|task| task.cluster == *cluster && task.state != TaskState::Open);
    let closed: Vec<u64> = closed.map(|task| task.number).collect();
    for number in closed.iter().rev().skip(limits::DONE_TASKS_KEPT) {
        state.tasks.remove(number);
    }
}
