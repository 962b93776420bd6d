//! What custodians have to do: make tokens known, delete them, keep `kubeadm-certs` alive.

use std::collections::BTreeSet;

use muster_state::{
    NodeId, TokenId,
    command::{CompleteTask, OpenTask, TaskOutcome},
    limits,
    record::{Cluster, CustodianTask, Node, TaskKind, TaskState},
};

use super::{Planned, View, requests};

/// After so long without its agent, what a custodian had to do goes to another. An agent that is
/// started again is back within seconds.
const AWAY_MS: u64 = 15_000;

/// At most one task of each kind is open for a custodian. It does them one after the other, and
/// each change of its instruction brings it all of them again: with ten thousand machines, one task
/// for each token would be too many. What comes up meanwhile goes into the next.
pub(super) fn plan(view: View<'_>, cluster: &Cluster) -> Vec<Planned> {
    let Some(custodian) = custodian(view, cluster) else { return Vec::new() };
    let free = |kind: &TaskKind| view.state.task_in_the_way(&cluster.id, kind, &custodian, view.now_ms).is_none();
    // Collected once: with ten thousand tokens, a search through all tasks for each of them takes
    // seconds.
    let in_the_way = view.state.tasks_in_the_way(&cluster.id, &custodian, view.now_ms);
    let taken: BTreeSet<&TokenId> = in_the_way.flat_map(|task| task.kind.tokens()).collect();
    let open: Vec<&TaskKind> = view.state.open_tasks(&custodian).map(|task| &task.kind).collect();
    let is_making = open.iter().any(|kind| matches!(kind, TaskKind::ApplyTokens(_)));
    let is_deleting = open.iter().any(|kind| matches!(kind, TaskKind::DeleteTokens(_)));
    let some = |tokens: &mut dyn Iterator<Item = &TokenId>| {
        let free = tokens.filter(|id| !taken.contains(id));
        let tokens: Vec<TokenId> = free.take(limits::TASK_TOKENS_MAX).cloned().collect();
        // Where the leader makes tokens through its link, no custodian sees them.
        Some(tokens).filter(|tokens| !tokens.is_empty() && cluster.secrets_by_custodian())
    };
    let to_make = &mut view.state.tokens_to_make(cluster, view.now_ms).chain(to_renew(view, cluster));
    let kinds = [
        if is_making { None } else { some(to_make).map(TaskKind::ApplyTokens) },
        if is_deleting { None } else { some(&mut view.state.tokens_to_delete(cluster)).map(TaskKind::DeleteTokens) },
        upload_is_due(view, cluster).then_some(TaskKind::UploadCertificates).filter(free),
        requests::plan(view, cluster).filter(free),
    ];
    let task =
        |kind| Planned::CustodianTask(OpenTask { cluster: cluster.id.clone(), kind, custodian: custodian.clone() });
    let opened = kinds.into_iter().flatten().map(task);
    opened.chain(left_alone(view, cluster, &custodian).map(give_up)).collect()
}

/// What others had to do whose agents are away, while `custodian` is there.
fn left_alone<'a>(
    view: View<'a>,
    cluster: &'a Cluster,
    custodian: &'a NodeId,
) -> impl Iterator<Item = &'a CustodianTask> {
    let is_away = move |id: &NodeId| {
        let node = view.state.nodes.get(id).filter(|node| node.attached.is_none() && !view.attached.contains(id));
        node.is_some_and(|node| view.now_ms.saturating_sub(node.last_seen_ms) >= AWAY_MS)
    };
    let open = view.state.tasks.values().filter(|task| task.cluster == cluster.id && task.state == TaskState::Open);
    open.filter(move |task| task.custodian != *custodian && is_away(&task.custodian))
}

/// A task that has failed is planned anew.
fn give_up(task: &CustodianTask) -> Planned {
    let outcome = TaskOutcome::Failed("its custodian's agent is away".into());
    Planned::EndTask(CompleteTask { number: task.number, node: task.custodian.clone(), outcome })
}

/// The joined control plane that acts: of those attached, the one that left the fewest tasks
/// undone.
pub(super) fn custodian(view: View<'_>, cluster: &Cluster) -> Option<NodeId> {
    let found = view.state.custodian_among(&cluster.id, |node| view.attached.contains(&node.id));
    found.map(|node| node.id.clone())
}

/// Those that are there and would run out before their node is through: applied again, with a later
/// end.
fn to_renew<'a>(view: View<'a>, cluster: &'a Cluster) -> impl Iterator<Item = &'a TokenId> + use<'a> {
    let is_there = move |node: &Node| view.attached.contains(&node.id);
    view.state.tokens_to_renew(&cluster.id, view.now_ms, is_there)
}

/// Through a link the leader uploads it itself.
fn upload_is_due(view: View<'_>, cluster: &Cluster) -> bool {
    !cluster.has_certificates(view.now_ms)
        && cluster.secrets_by_custodian()
        && view.state.is_join_window_open(&cluster.id, view.now_ms)
}
