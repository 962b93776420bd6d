//! Runs the planner on the leader: for a cluster after it has changed, and for all clusters once per
//! second, for timers.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};

use muster_state::{
    ClusterId,
    command::RecordClock,
    record::{Node, Purpose},
};
use tokio::task::JoinSet;

use super::plan::{PlanInput, PlannedAction, end_streams_of_lost_servers, plan_cluster, plan_sweep};
use crate::etcd_backup;
use crate::{
    context::{OperationError, Server},
    join::mint_token,
    store::{ClusterQueue, DueClusters, FullScans, ProposeError, StateStore},
};

/// The interval at which the planner checks for time-based work, such as retries and expired
/// tokens.
const TICK: Duration = Duration::from_secs(1);
/// How long a server may go without responding before the agents connected to it no longer count as
/// connected.
const SILENCE_MAX_MS: u64 = 5_000;
/// How long a server must stay marked as unresponsive before its agents are recorded as
/// disconnected. This gives the agents time to reconnect to another server.
const LOST_AFTER: Duration = Duration::from_secs(25);
/// The minimum pause between planning passes, so that one pass covers a burst of changes, such as
/// 1,000 agents connecting.
const PAUSE_MIN: Duration = Duration::from_millis(5);
/// The minimum pause after a planning pass, as a multiple of the pass's duration. A pass scans
/// its clusters and blocks the state machine, which takes milliseconds with 10,000 nodes.
const PAUSE_FACTOR: u32 = 10;
/// The maximum pause between planning passes while there is nothing to do. [`PAUSE_PER_NODE`] is
/// added for each node.
const IDLE_PAUSE_MAX: Duration = Duration::from_millis(40);
/// The time that each node of the planned clusters adds to the maximum pause between planning passes.
const PAUSE_PER_NODE: Duration = Duration::from_micros(20);

/// Runs the controller loop during each Raft term in which this server is the leader.
pub async fn run(server: Server) {
    server.store.while_leading(|store| run_term(Server { store, ..server.clone() })).await;
}

async fn run_term(server: Server) {
    let mut queue = ClusterQueue::new(&server.store, TICK);
    let (mut silent, mut scans, mut pause) = (BTreeMap::new(), BTreeMap::new(), PAUSE_MIN);
    loop {
        pause = next_pause(pause, reconcile(&server, queue.take(), &mut silent, &mut scans).await);
        let next = Instant::now() + pause;
        let Ok(()) = queue.wait().await else { return };
        tokio::time::sleep(next.saturating_duration_since(Instant::now()).max(PAUSE_MIN)).await;
    }
}

/// The cost and result of one planning pass.
#[derive(Clone, Copy)]
struct Planning {
    took: Duration,
    nodes: usize,
    found_work: bool,
}

/// Returns the minimum pause before the next planning pass.
fn next_pause(before: Duration, Planning { took, nodes, found_work }: Planning) -> Duration {
    let for_nodes = PAUSE_PER_NODE.saturating_mul(u32::try_from(nodes).unwrap_or(u32::MAX));
    let pause = if found_work { for_nodes / 2 } else { (2 * before).min(IDLE_PAUSE_MAX + for_nodes) };
    // A pass also takes long if the process was stalled, and that must not multiply the stall.
    pause.max(PAUSE_MIN).max((took * PAUSE_FACTOR).min(TICK))
}

/// Plans the `due` clusters and executes the resulting actions. If all are due, the periodic checks,
/// such as expiry, also run. `silent` tracks when this leader first found each server unresponsive.
async fn reconcile(
    server: &Server,
    due: DueClusters,
    silent: &mut BTreeMap<u64, Instant>,
    scans: &mut BTreeMap<ClusterId, FullScans>,
) -> Planning {
    let live = live_servers(&server.store);
    let (started, now_ms, clock_ms) = (Instant::now(), server.store.now_ms(), server.store.clock_ms());
    let mut planned: Vec<PlannedAction> = Vec::new();
    let clusters: BTreeSet<ClusterId> = server.store.read(|state| {
        // Propose only this command, so that nothing is planned with a wrong wall-clock time.
        if let Some(command) = RecordClock::due(state, now_ms, clock_ms) {
            planned.push(PlannedAction::propose(command));
            return BTreeSet::new();
        }
        let missed = state.servers.keys().filter(|id| !live.contains(id));
        *silent = missed.map(|id| (*id, silent.get(id).copied().unwrap_or(started))).collect();
        if let DueClusters::Only(ids) = due {
            return ids;
        }
        scans.retain(|id, _| state.clusters.contains_key(id));
        planned.extend(plan_sweep(state, now_ms));
        if !silent.is_empty() {
            let lost = silent.iter().filter(|(_, since)| since.elapsed() >= LOST_AFTER);
            planned.extend(end_streams_of_lost_servers(state, &lost.map(|(id, _)| *id).collect()));
        }
        state.clusters.keys().cloned().collect()
    });
    let mut nodes = 0;
    // One read per cluster, because no entry is applied during a read.
    for id in &clusters {
        server.store.read(|state| {
            let Some(cluster) = state.clusters.get(id) else { return };
            let is_attached = &|node: &Node| node.attached.is_some_and(|at| live.contains(&at.server));
            let coverage = scans.entry(id.clone()).or_default().next(state.node_count(id));
            planned.extend(plan_cluster(PlanInput { state, now_ms, is_attached }, cluster, coverage));
            nodes += state.node_count(id);
        });
    }
    let planning = Planning { took: started.elapsed(), nodes, found_work: !planned.is_empty() };
    // Propose concurrently, so that the batcher puts the commands into one log entry. Each command
    // checks its own preconditions. The tasks end with the term.
    let mut tasks = JoinSet::new();
    for planned in planned {
        let server = server.clone();
        tasks.spawn(async move { execute(&server, planned).await });
    }
    while tasks.join_next().await.is_some() {}
    planning
}

/// Returns this server and the servers that respond to it. Only agents connected to these servers
/// count as connected.
fn live_servers(store: &StateStore) -> BTreeSet<u64> {
    let status = store.status();
    let is_responsive =
        |last_contact_age_ms: Option<u64>| last_contact_age_ms.is_some_and(|silence| silence <= SILENCE_MAX_MS);
    let others =
        status.members.iter().filter(|(_, member)| is_responsive(member.last_contact_age_ms)).map(|(id, _)| *id);
    others.chain([status.id]).collect()
}

async fn execute(server: &Server, planned: PlannedAction) {
    let result = match planned {
        PlannedAction::Propose(command) => server.store.propose(*command).await.map(drop),
        PlannedAction::Mint { cluster, node } => {
            let minted = mint_token::run(server, &cluster, Purpose::Node(node), mint_token::NODE_TOKEN_TTL_MS).await;
            keep_propose_error(minted.map(drop), "failed to create a bootstrap token")
        }
        PlannedAction::Snapshot { cluster, node } => keep_propose_error(
            etcd_backup::begin(server, &cluster, node).await.map(drop),
            "failed to start an etcd snapshot",
        ),
    };
    match result {
        Ok(()) => {}
        // The state has changed, and the next plan starts from the new state.
        Err(ProposeError::Refused(refusal)) => tracing::debug!(why = %refusal, "a planned step was refused"),
        // Another server is now the leader and does the planning.
        Err(err) if err.is_fenced() => {}
        Err(err) => tracing::warn!(err = %err, "a planned step could not be proposed"),
    }
}

/// Returns the error in `outcome` if it is a Raft proposal error. Logs any other error with the
/// message `failure` and returns `Ok`.
fn keep_propose_error(outcome: Result<(), OperationError>, failure: &'static str) -> Result<(), ProposeError> {
    match outcome {
        Ok(()) => Ok(()),
        Err(OperationError::Propose(err)) => Err(err),
        Err(other) => {
            tracing::error!(err = %format!("{other:#}"), "{failure}");
            Ok(())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn planner_runs_less_often_while_it_finds_no_work() {
        let idle = Planning { took: Duration::ZERO, nodes: 0, found_work: false };
        let pauses = std::iter::successors(Some(PAUSE_MIN), |pause| Some(next_pause(*pause, idle)));
        assert_eq!(pauses.take(5).map(|pause| pause.as_millis()).collect::<Vec<_>>(), [5, 10, 20, 40, 40]);
        assert_eq!(next_pause(IDLE_PAUSE_MAX, Planning { found_work: true, ..idle }), PAUSE_MIN);
        assert_eq!(next_pause(TICK, Planning { nodes: 10_000, ..idle }), Duration::from_millis(240));
        assert_eq!(next_pause(PAUSE_MIN, Planning { took: PAUSE_MIN, ..idle }), PAUSE_MIN * PAUSE_FACTOR);
        assert_eq!(next_pause(PAUSE_MIN, Planning { took: TICK * 30, ..idle }), TICK);
    }
}
