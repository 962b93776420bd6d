use std::collections::BTreeSet;

use super::{JobOutcome, tell_end};
use crate::{
    ClusterId, NodeName, Reason, State, TokenId,
    command::observe_etcd::judge_members,
    etcd_snapshots::NOT_COME,
    record::{BootstrapToken, BootstrapTokenState, EtcdMember, Job, JobState, Task},
    state::{Change, Context},
};

/// A custodian's task has ended: does what follows from it.
pub(super) fn apply(state: &mut State, job: &Job, task: &Task, outcome: JobOutcome, context: Context) {
    let Some(node) = state.nodes.get_mut(&job.node) else { return };
    let Some(cluster) = node.placement().map(|place| place.cluster.clone()) else { return };
    if let Task::TakeSnapshot(id) = task {
        return end_snapshot(state, &cluster, job, id);
    }
    let is_done = job.state == JobState::Done;
    node.missed_tasks = if is_done { 0 } else { node.missed_tasks.saturating_add(1) };
    // These tasks are frequent, so they are not kept. Their results are recorded on nodes and
    // tokens.
    if is_done && task.is_of_requests() {
        node.jobs.retain(|other| other.id != job.id);
    }
    state.note_applied(&cluster, task, (!is_done).then_some(job.evidence.message.as_str()));
    if let (Task::ApplyTokens(tokens), true) = (task, is_done) {
        note_taken_names(state, tokens, &outcome);
    }
    if let JobOutcome::Requests(seen) = outcome {
        state.decide_seen(&cluster, seen, job.created_ms, context);
    } else if let JobOutcome::LostMembers(lost) = &outcome {
        state.note_kept(&cluster, job, "", lost);
    } else if let JobOutcome::Succeeded { summary, .. } = &outcome
        && task.is_upkeep()
    {
        state.note_kept(&cluster, job, summary, &[]);
    } else if is_done {
        carry_out(state, &cluster, task, &job.evidence.members, context);
    } else {
        // A decision that the cluster refuses must not hold up the others. The next listing decides
        // again.
        if let Task::ConcludeRequests(verdicts) = task {
            state.conclude_seen(&cluster, verdicts);
        }
        tell_end(state, job);
    }
    state.changes.push(Change::Other);
    state.refresh_cluster(&cluster);
}

/// Marks the tokens for whose nodes' names the custodian found a Ready Node. A list that cannot be
/// read marks all of them.
fn note_taken_names(state: &mut State, tokens: &[TokenId], outcome: &JobOutcome) {
    let ready =
        if let JobOutcome::Found(json) = outcome { serde_json::from_str(json).ok() } else { Some(BTreeSet::new()) };
    for id in tokens {
        let Some(token) = state.bootstrap_tokens.get_mut(id) else { continue };
        let place = token.purpose.node().and_then(|node| state.nodes.get(node)?.placement());
        token.name_is_taken =
            place.is_some_and(|place| ready.as_ref().is_none_or(|it: &BTreeSet<NodeName>| it.contains(&place.name)));
    }
}

/// The job of a snapshot has ended. It counts as a failure unless a server has stored the snapshot.
/// It is hourly work, so only the first failure in a row is an event.
fn end_snapshot(state: &mut State, cluster: &ClusterId, job: &Job, id: &str) {
    let Some(snapshots) = state.clusters.get_mut(cluster).map(|cluster| &mut cluster.snapshots) else { return };
    if snapshots.pending.take_if(|key| key.id == id).is_none() {
        return state.drop_tasks(cluster, |other, _| other.id == job.id);
    }
    let has_failed = job.state == JobState::Failed;
    snapshots.problem = if has_failed { job.evidence.message.clone() } else { NOT_COME.to_owned() };
    snapshots.failures = snapshots.failures.saturating_add(1);
    if has_failed && snapshots.failures == 1 {
        tell_end(state, job);
    }
    state.changes.push(Change::Cluster(cluster.clone()));
}

/// What follows from a task that is done.
fn carry_out(state: &mut State, cluster: &ClusterId, task: &Task, members: &[EtcdMember], context: Context) {
    match task {
        Task::ApplyTokens(tokens) => {
            // A token that was revoked meanwhile stays revoked; its deletion follows.
            move_tokens(state, tokens, BootstrapTokenState::Minted, BootstrapTokenState::Present);
            for id in tokens {
                state.bootstrap_tokens.get_mut(id).into_iter().for_each(BootstrapToken::end_renewal);
            }
        }
        Task::DeleteTokens(tokens) => {
            delete_tokens(state, tokens, context.now_ms);
            let ids: Vec<&str> = tokens.iter().map(TokenId::as_str).collect();
            let text = format!("bootstrap tokens {} are deleted", ids.join(", "));
            state.event(false, Reason::TokensDeleted, text, Some(cluster.clone()), None);
        }
        Task::UploadCertificates => {
            if let Some(record) = state.clusters.get_mut(cluster) {
                record.certificates_uploaded_ms = context.now_ms;
            }
        }
        Task::ListEtcdMembers(about) => judge_members(state, cluster, about, members),
        Task::ConcludeRequests(said) => state.conclude_seen(cluster, said),
        Task::LabelNodes(relabel) => state.note_relabelled(cluster, relabel),
        // The caller has noted how these ended.
        Task::ObserveRequests { .. } | Task::ApplyManifests(_) | Task::BindOperators | Task::TakeSnapshot(_) => {}
        Task::KeepCluster(_) | Task::KeepLabels(_) | Task::KeepMachine(_) | Task::CheckMembers => {}
        // Whoever asked for these reads the task.
        Task::ConfirmEndpoint(_) | Task::RestoreRenewals => {}
        // `State::note_found` takes these.
        Task::CheckUpgrade | Task::DrainNodes(_) => {}
    }
}

pub(in crate::command) fn move_tokens(
    state: &mut State,
    tokens: &[TokenId],
    from: BootstrapTokenState,
    to: BootstrapTokenState,
) {
    for id in tokens {
        if let Some(token) = state.bootstrap_tokens.get_mut(id).filter(|token| token.state == from) {
            token.state = to;
            token.differs = None;
        }
    }
}

/// Their Secrets are gone.
pub(in crate::command) fn delete_tokens(state: &mut State, tokens: &[TokenId], now_ms: u64) {
    for id in tokens {
        let token = state.bootstrap_tokens.get_mut(id);
        if let Some(token) = token.filter(|token| token.state == BootstrapTokenState::Ending) {
            (token.state, token.differs, token.deleted_ms) = (BootstrapTokenState::Deleted, None, now_ms);
        }
    }
}
