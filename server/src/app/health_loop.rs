//! The health loop, which runs the health checks and records this server's metrics once a second.

use std::{sync::Arc, time::Duration};

use muster_consensus::{Role, Status};
use muster_state::{ClusterId, record::Role as NodeRole};
use muster_trust::{IdentityCell, Peer};
use tokio::{sync::watch, time::interval};

use crate::{
    clock::{date, now_ms},
    clusters::wire::condition,
    sessions::Sessions,
    store::StateStore,
    telemetry::{
        facts::{FactCounts, FactSampler},
        fleet::{FleetSampler, record_maintenance},
        metrics,
    },
    web::{self, Check, HealthReporter},
};

/// The interval of the health loop.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The number of nodes that the metrics scan covers per second. A larger fleet is scanned less
/// often.
const NODES_PER_SCAN_SECOND: usize = 1_000;
/// The maximum interval between node scans, in seconds. Prometheus usually scrapes every 15
/// seconds.
const SCAN_INTERVAL_MAX_S: usize = 5;
/// The maximum number of Raft log entries that may be waiting to be applied. Above this, the
/// readiness check fails.
const LAG_MAX: u64 = 1_000;

/// The clock skew from the other voters at which the clock health check fails, in milliseconds. It
/// is less than the 5 minutes by which certificates are backdated.
const CLOCK_OFF_MAX_MS: u64 = 4 * 60 * 1000;

/// A shared record of how far server startup has progressed. Health checks and metrics read it.
#[derive(Clone)]
pub(super) struct Stage(watch::Sender<HealthInputs>);

#[derive(Clone)]
struct HealthInputs {
    /// The reason why the server cannot decrypt its keys yet, or `None` once it can.
    sealed: Option<String>,
    /// The state store, once it is open.
    store: Option<StateStore>,
    /// This server's certificate, once it is known.
    own_identity: Option<Arc<IdentityCell>>,
    /// Whether the server has finished starting and is serving clients.
    serves: bool,
}

impl Stage {
    /// Creates the initial startup state, in which the server has not loaded its seal key yet.
    pub(super) fn starting() -> Self {
        let sealed = Some("looking for the seal key".to_owned());
        Self(watch::Sender::new(HealthInputs { sealed, store: None, own_identity: None, serves: false }))
    }

    /// Records that the seal key is missing or wrong.
    pub(super) fn sealed(&self, why: &str) {
        self.0.send_modify(|seen| seen.sealed = Some(why.to_owned()));
    }

    /// Records that the seal key was found.
    pub(super) fn unsealed(&self) {
        self.0.send_modify(|seen| seen.sealed = None);
    }

    /// Records that the Raft log is open.
    pub(super) fn opened(&self, store: &StateStore) {
        self.0.send_modify(|seen| seen.store = Some(store.clone()));
    }

    /// Records this server's certificate.
    pub(super) fn set_identity(&self, identity: Arc<IdentityCell>) {
        self.0.send_modify(|seen| seen.own_identity = Some(identity));
    }

    /// Records that the server has started serving machines and users.
    pub(super) fn serves(&self) {
        self.0.send_modify(|seen| seen.serves = true);
    }
}

/// Reports health and Raft's metrics, and resets systemd's watchdog, until the future is dropped.
pub(super) async fn run(stage: Stage, reporter: HealthReporter) {
    let (mut before, mut tick) = (metrics::Raft::default(), interval(CHECK_INTERVAL));
    loop {
        tick.tick().await;
        let HealthInputs { sealed, store, own_identity, serves } = stage.0.borrow().clone();
        metrics::sealed(sealed.is_some());
        if let Some(store) = &store {
            // Raft's heartbeats can outlast a hung state machine, but the liveness check must not.
            store.read(|_| ());
        }
        let status = store.as_ref().map(|store| store.status());
        let silence = store.as_ref().and_then(StateStore::unconfirmed_for).filter(|_| serves);
        metrics::has_quorum(serves && silence.is_none());
        let mut checks = checks(status.as_ref(), sealed, serves, silence);
        if let (Some(store), Some(status), Some(own_identity)) = (&store, &status, own_identity) {
            checks.extend([certificate(&own_identity.peer(), store.clock_ms()), clock(status, now_ms())]);
        }
        reporter.report(checks);
        let _ = sd_notify::notify(&[sd_notify::NotifyState::Watchdog]);
        if let Some(status) = status {
            let now = raft_metrics(&status);
            metrics::raft(&before, &now);
            before = now;
        }
    }
}

/// Records the fleet's metrics until the future is dropped. This scans all nodes, so it must not run on
/// Raft's thread.
pub(super) async fn sample_fleet(stage: Stage, sessions: Sessions) {
    let (mut sampler, mut tick) = (FleetSampler::default(), interval(CHECK_INTERVAL));
    let mut facts = FactSampler::default();
    for look in 0..=usize::MAX {
        tick.tick().await;
        let store = stage.0.borrow().store.clone();
        if let Some(store) = store {
            let apart = store.read(|state| 1 + state.nodes.len() / NODES_PER_SCAN_SECOND).min(SCAN_INTERVAL_MAX_S);
            if look.is_multiple_of(apart) {
                let fleet_ms = store.now_ms();
                store.read(|state| sampler.sample(state, fleet_ms));
                sample_clusters(&store, &mut sampler, &mut facts, fleet_ms);
                connected(&store, &sessions);
            } else {
                store.read(|state| sampler.count_events(state));
            }
        }
    }
}

/// Records the clusters' conditions, maintenance and facts. Reads one cluster at a time, because Raft's
/// thread waits for each read before it applies an entry.
fn sample_clusters(store: &StateStore, sampler: &mut FleetSampler, facts: &mut FactSampler, now_ms: u64) {
    let clusters: Vec<(ClusterId, String)> =
        store.read(|state| state.clusters.values().map(|it| (it.id.clone(), it.spec.name.clone())).collect());
    let (mut conditions, mut stopped, mut moved_ms) = (Vec::new(), 0, Vec::new());
    for (id, name) in &clusters {
        store.read(|state| {
            let Some(cluster) = state.clusters.get(id) else { return };
            conditions.push((name.as_str(), condition::of_cluster(state, cluster, now_ms)));
            match muster_planner::maintenance::plan(state, cluster, now_ms.max(state.now_ms)) {
                Some(plan) if plan.blocking_wait(cluster).is_some() => stopped += 1,
                Some(plan) if plan.expects_progress() => moved_ms.push(cluster.maintenance.moved_ms),
                Some(_) | None => {}
            }
        });
    }
    sampler.record_conditions(conditions);
    facts.record(clusters.iter().map(|(id, name)| (name.as_str(), store.read(|it| FactCounts::of(it.nodes_of(id))))));
    record_maintenance(stopped, moved_ms.into_iter().min());
}

/// Runs the readiness checks. `silence` is the time since a quorum was last confirmed.
fn checks(status: Option<&Status>, sealed: Option<String>, serves: bool, silence: Option<Duration>) -> Vec<Check> {
    let Some(status) = status else {
        return vec![Check::new("seal", sealed), Check::new("log", Some("the Raft log is not open yet".to_owned()))];
    };
    let leader = status.leader.is_none().then(|| {
        let silent = status.members.iter().find_map(|(id, member)| Some((id, member.health_problem.as_ref()?)));
        silent.map_or("no leader is known".to_owned(), |(id, why)| format!("no leader is known; server {id}: {why}"))
    });
    let lag = status.last_log_index.unwrap_or_default().saturating_sub(status.applied_index.unwrap_or_default());
    let behind = (lag > LAG_MAX).then(|| format!("{lag} Raft log entries have not been applied yet"));
    let start = (!serves).then(|| "waiting for the other servers; not serving yet".to_owned());
    let silence = silence.map(|silence| {
        let since =
            if silence == Duration::MAX { "since startup".to_owned() } else { format!("for {} s", silence.as_secs()) };
        format!("no quorum {since}: nothing can be changed, and reads may be stale")
    });
    vec![
        Check::new("seal", sealed),
        Check::new("start", start),
        Check::new("leader", leader),
        Check::new(web::QUORUM, silence),
        Check::new("applied", behind),
    ]
}

/// Returns a check that fails if this server's certificate has expired, in which case its peers
/// reject it.
fn certificate(own_identity: &Peer, now_ms: u64) -> Check {
    let expired = (now_ms > own_identity.not_after_ms).then(|| {
        format!(
            "this server's certificate expired on {}; requesting a new one from the other servers",
            date(own_identity.not_after_ms)
        )
    });
    Check::new("certificate", expired)
}

/// Returns a check that fails if this server's clock is so far off that it would reject valid
/// certificates.
fn clock(status: &Status, now_ms: u64) -> Check {
    let offset_ms = status.members.get(&status.id).and_then(|own| own.clock_offset_ms).unwrap_or(0);
    let wrong = (offset_ms.unsigned_abs() > CLOCK_OFF_MAX_MS).then(|| {
        let right_ms = now_ms.saturating_add_signed(-offset_ms);
        format!(
            "this machine's clock says {}, but most voters' clocks say {}: correct it",
            date(now_ms),
            date(right_ms)
        )
    });
    Check::new("clock", wrong)
}

fn raft_metrics(status: &Status) -> metrics::Raft {
    let lag = |(id, member): (&u64, &muster_consensus::status::Member)| Some((*id, member.lag_entries?));
    metrics::Raft {
        leader: status.leader,
        id: status.id,
        learner: status.role == Role::Learner,
        term: status.term,
        last_log_index: status.last_log_index.unwrap_or_default(),
        applied_index: status.applied_index.unwrap_or_default(),
        snapshot_index: status.snapshot_index.unwrap_or_default(),
        quorum_ack_age: status.quorum_ack_age_ms.map(Duration::from_millis),
        peer_lag_entries: status.members.iter().filter_map(lag).collect(),
        log_syncs: status.log_syncs,
        log_bytes: status.log_bytes,
    }
}

fn connected(store: &StateStore, sessions: &Sessions) {
    let attached = sessions.attached();
    let roles = store.read(|state| {
        let role = |id| state.nodes.get(id).and_then(|node| node.placement()).map(|placement| placement.role);
        attached.iter().map(role).collect::<Vec<_>>()
    });
    for role in [Some(NodeRole::ControlPlane), Some(NodeRole::Worker), None] {
        metrics::agents_connected(role, roles.iter().filter(|has| **has == role).count());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::testing::{mk_member, mk_status};

    fn failed(serves: bool, silence: Option<u64>) -> Vec<&'static str> {
        let status = mk_status(1, [mk_member(1, true, None, Some(0))]);
        let checks = checks(Some(&status), None, serves, silence.map(Duration::from_secs));
        checks.iter().filter(|check| check.result.is_err()).map(|check| check.name).collect()
    }

    #[test]
    fn server_is_ready_only_if_it_has_finished_starting_and_has_a_quorum() {
        assert_eq!(failed(true, None), [""; 0]);
        assert_eq!(failed(true, Some(70)), ["quorum"], "a leader without a quorum is not ready");
        assert_eq!(failed(false, None), ["start"], "it waits for others");
    }

    #[test]
    fn failed_clock_check_reports_both_the_local_and_the_expected_time() {
        let check_at = |offset_ms| {
            let mut status = mk_status(1, [mk_member(1, true, None, Some(0))]);
            status.members.get_mut(&1).unwrap().clock_offset_ms = Some(offset_ms);
            clock(&status, 1_800_000_000_000).result
        };
        assert_eq!(check_at(60_000), Ok(()));
        let wrong = check_at(-3_600_000).unwrap_err();
        assert!(wrong.contains("clock says 2027-01-15T08:00:00Z") && wrong.contains("2027-01-15T09:00:00Z"), "{wrong}");
    }
}
