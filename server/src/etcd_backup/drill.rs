//! Starts the weekly restore drills, and derives the condition `RestoreVerified` from their results.

use std::time::Duration;

use muster_model::{
    claim,
    condition::ConditionStatus::{False, True, Unknown},
};
use muster_state::{
    ClusterId, State,
    command::StartDrill,
    record::{Cluster, Condition, Drill},
};
use tokio::time::sleep;

use crate::{clock::date, context::Server};

/// The interval between checks for drills that are due.
const POLL_INTERVAL: Duration = Duration::from_secs(60);
/// The maximum number of concurrent drills, however many clusters are due. Each downloads a whole snapshot.
const MAX_CONCURRENT: usize = 2;
/// How long a drill may be due before the cluster's snapshots no longer count as verified, in milliseconds.
const OVERDUE_MS: u64 = 7 * 86_400_000;

/// Starts the restore drills that are due, while this server is the leader.
pub async fn weekly(server: Server) {
    let lead = async |server: Server| {
        loop {
            sleep(POLL_INTERVAL).await;
            let now_ms = server.store.now_ms();
            for cluster in server.store.read(|state| due(state, now_ms)) {
                // The state has changed, or this server is no longer the leader.
                drop(server.store.propose(StartDrill { cluster, snapshot: 0 }).await);
            }
        }
    };
    server.store.while_leading(|store| lead(Server { store, ..server.clone() })).await;
}

/// Returns the clusters whose drills start now. The cluster that has waited longest comes first.
fn due(state: &State, now_ms: u64) -> Vec<ClusterId> {
    // A drill that waits for a rollout must not hold back those of other clusters.
    let is_running = |cluster: &&Cluster| {
        state.open_drill(cluster).is_some_and(|drill| state.pending_nodes(drill).any(|node| node.copy_job().is_some()))
    };
    let running = state.clusters.values().filter(is_running).count();
    let mut due: Vec<&Cluster> = state.clusters.values().filter(|it| state.is_drill_due(it, now_ms)).collect();
    due.sort_by_key(|cluster| cluster.snapshots.drill_started_ms);
    due.into_iter().take(MAX_CONCURRENT.saturating_sub(running)).map(|cluster| cluster.id.clone()).collect()
}

/// Returns the condition `RestoreVerified`, or `None` while no drill has a result and none is overdue.
pub(crate) fn condition(state: &State, cluster: &Cluster, now_ms: u64) -> Option<Condition> {
    let last = cluster.snapshots.last_drill.as_ref();
    let overdue_ms = cluster.drill_due_ms().map(|due_ms| due_ms.saturating_add(OVERDUE_MS)).filter(|it| now_ms >= *it);
    let Some(since_ms) = overdue_ms.filter(|_| last.is_none_or(|drill| drill.has_passed)) else {
        return last.map(|drill| of_result(cluster, drill));
    };
    let since = last.map_or_else(|| "yet".to_owned(), |drill| format!("since {}", date(drill.ended_ms)));
    let why = state.why_drill_was_skipped(cluster).map(|why| format!("; the last one was {why}")).unwrap_or_default();
    let message = format!("no restore drill has had a result {since}{why}");
    Some(Condition { since_ms, ..Condition::new(Unknown, "Overdue", message) })
}

fn of_result(cluster: &Cluster, drill: &Drill) -> Condition {
    let (found, unchecked) = findings(drill);
    let (number, mut day) = (drill.snapshot, date(drill.ended_ms));
    if drill.has_passed && cluster.spec.has_external_etcd() {
        day += " (etcd is external, so restore it with etcdutl)";
    }
    let condition = match (drill.has_passed, unchecked.is_empty()) {
        (false, _) => Condition::new(False, "Failed", format!("snapshot {number} failed its drill on {day}. {found}")),
        (true, true) => Condition::new(True, "Passed", format!("snapshot {number} passed on {day}")),
        (true, false) => {
            let message = format!("snapshot {number} passed on {day}, but not all was checked. {unchecked}");
            Condition::new(True, "PartlyChecked", message)
        }
    };
    Condition { since_ms: drill.ended_ms, ..condition }
}

/// Returns [`Drill::findings`], marked as the words of a machine.
pub(super) fn findings(drill: &Drill) -> (String, String) {
    let quote = |text: &str| if text.is_empty() { String::new() } else { claim::reported(text) };
    let (found, unchecked) = drill.findings();
    (quote(found), quote(unchecked))
}
