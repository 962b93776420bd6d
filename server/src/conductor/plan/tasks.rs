//! What custodians have to do: make tokens known, delete them, keep `kubeadm-certs` alive, label
//! Nodes, apply manifests.

use std::collections::BTreeSet;

use muster_cluster::Cause;
use muster_state::{
    NodeId, TokenId,
    command::OpenTask,
    limits,
    record::{Cluster, Job, JobKind, JobState, Node, Relabel, Task},
};

use super::{Planned, View, requests};

/// After its agent has been away this long, a custodian's tasks go to another. A restarted agent is
/// back within seconds.
const AWAY_MS: u64 = 15_000;

/// Plans at most one open task of each kind for a custodian. It runs them one after another, and
/// every change of its instruction resends all of them. So one task per token would be too many
/// with ten thousand machines. New work goes into the next task.
pub(super) fn plan(view: View<'_>, cluster: &Cluster) -> Vec<Planned> {
    let Some(first) = view.state.custodian_among(&cluster.id, view.is_attached) else {
        return Vec::new();
    };
    let to_make = &mut view.state.tokens_to_make(cluster, view.now_ms).chain(to_renew(view, cluster));
    let to_delete = &mut view.state.tokens_to_delete(cluster);
    let tasks = [
        next_tokens(view, cluster, JobKind::ApplyTokens, to_make).map(Task::ApplyTokens),
        next_tokens(view, cluster, JobKind::DeleteTokens, to_delete).map(Task::DeleteTokens),
        upload_is_due(view, cluster).then_some(Task::UploadCertificates),
        requests::plan(view, cluster),
        // Through a link the leader does it itself.
        (view.sweeps && !cluster.spec.is_linked()).then(|| relabel(view, cluster)).flatten().map(Task::LabelNodes),
        cluster.manifests_due().filter(|_| !cluster.may_be_outdated()).map(Task::ApplyManifests),
    ];
    let opened = tasks.into_iter().flatten().filter_map(|task| open(view, cluster, task));
    let give_up = |job| Planned::give_up(job, 0, Cause::TimedOut, "its custodian's agent is away");
    opened.chain(left_alone(view, cluster, &first.id).map(give_up)).collect()
}

/// Gives the task to a custodian, if there is one for its kind and no other task is in the way.
pub(super) fn open(view: View<'_>, cluster: &Cluster, task: Task) -> Option<Planned> {
    let custodian = custodian(view, cluster, task.kind())?.id.clone();
    let is_free = view.state.may_open(&cluster.id, &task, &custodian, view.now_ms);
    is_free.then(|| Planned::propose(OpenTask { cluster: cluster.id.clone(), task, custodian }))
}

/// Those of `tokens` that go into the next task of that kind; `None` if no task is due.
fn next_tokens(
    view: View<'_>,
    cluster: &Cluster,
    kind: JobKind,
    tokens: &mut dyn Iterator<Item = &TokenId>,
) -> Option<Vec<TokenId>> {
    let custodian = custodian(view, cluster, kind)?;
    // Where the leader makes tokens through its link, no custodian sees them.
    if !cluster.secrets_by_custodian() || custodian.open_jobs().any(|job| job.kind == kind) {
        return None;
    }
    // Collected once: with ten thousand tokens, a search through all tasks for each of them takes
    // seconds.
    let in_the_way = view.state.tasks_in_the_way(&cluster.id, &custodian.id, view.now_ms);
    let taken: BTreeSet<&TokenId> = in_the_way.flat_map(Task::tokens).collect();
    let free: Vec<TokenId> = tokens.filter(|id| !taken.contains(id)).take(limits::COMMAND_TOKENS_MAX).cloned().collect();
    (!free.is_empty()).then_some(free)
}

/// The open tasks of other custodians whose agents are away.
fn left_alone<'a>(view: View<'a>, cluster: &'a Cluster, custodian: &'a NodeId) -> impl Iterator<Item = &'a Job> {
    let is_away = move |id: &NodeId| {
        let node = view.state.nodes.get(id).filter(|node| node.attached.is_none() && !(view.is_attached)(node));
        node.is_some_and(|node| view.now_ms.saturating_sub(node.last_seen_ms) >= AWAY_MS)
    };
    let jobs = view.state.tasks(&cluster.id).map(|(job, _)| job);
    jobs.filter(move |job| job.is_open() && job.node != *custodian && is_away(&job.node))
}

/// The change of labels and taints that is next. One that has not ended well comes first.
pub(super) fn relabel(view: View<'_>, cluster: &Cluster) -> Option<Relabel> {
    let unfinished = relabel_jobs(view, cluster).find(|(job, _)| job.state != JobState::Done);
    view.state.relabel_next(cluster, unfinished.map(|(_, relabel)| relabel))
}

fn relabel_jobs<'a>(view: View<'a>, cluster: &'a Cluster) -> impl Iterator<Item = (&'a Job, &'a Relabel)> {
    let tasks = view.state.tasks(&cluster.id);
    tasks.filter_map(|(job, task)| if let Task::LabelNodes(relabel) = task { Some((job, relabel)) } else { None })
}

/// Fails the changes of labels that wait for an agent which is away, if the pool has changed again.
/// They could set a taint that was taken back, and evict Pods.
pub(super) fn out_of_date<'a>(view: View<'a>, cluster: &'a Cluster) -> impl Iterator<Item = Planned> {
    let is_away = move |job: &Job| !view.state.nodes.get(&job.node).is_some_and(view.is_attached);
    let waiting = relabel_jobs(view, cluster).filter(move |(job, _)| job.is_open() && is_away(job));
    waiting
        .filter(move |(_, relabel)| {
            view.state.relabel_next(cluster, Some(relabel)).is_none_or(|next| next.to != relabel.to)
        })
        .map(|(job, _)| {
            Planned::give_up(
                job,
                0,
                Cause::Interrupted,
                "its custodian's agent is away, and the pool has changed again",
            )
        })
}

/// The joined control plane that acts: of those whose agent is attached and knows the kind, the one
/// that left the fewest tasks undone.
fn custodian<'a>(view: View<'a>, cluster: &'a Cluster, kind: JobKind) -> Option<&'a Node> {
    view.state.custodian_for(&cluster.id, kind, view.is_attached)
}

/// The tokens that would expire before their node has joined. They are applied again with a later
/// expiry.
fn to_renew<'a>(view: View<'a>, cluster: &'a Cluster) -> impl Iterator<Item = &'a TokenId> + use<'a> {
    view.state.tokens_to_renew(&cluster.id, view.now_ms, view.is_attached)
}

/// Through a link the leader uploads it itself.
fn upload_is_due(view: View<'_>, cluster: &Cluster) -> bool {
    !cluster.has_certificates(view.now_ms)
        && cluster.secrets_by_custodian()
        && view.state.is_join_window_open(&cluster.id, view.now_ms)
}
