//! Names, descriptions and recording functions of all server metrics.
//!
//! Label values come only from small closed sets (enums, not free text) and cluster names; a
//! machine, token or address never becomes a label. The `facts` module bounds the values that machines
//! report. Histogram buckets are fixed here, so that all
//! servers of a fleet can be aggregated.
//!
//! Do not declare metrics that are never recorded: a constant series looks healthy.

use std::sync::OnceLock;
use std::time::Duration;

use metrics::{Unit, counter, describe_counter, describe_gauge, describe_histogram, gauge, histogram};
use metrics_exporter_prometheus::{BuildError, Matcher, PrometheusBuilder, PrometheusHandle};
use muster_state::record::Role;
use rustix::time::{ClockId, clock_gettime};
use strum::{IntoStaticStr, VariantArray};

mod peers;

pub use peers::{PeerCall, PeerFailure, PeerMetrics};

/// Gauge labelled with the version and revision of this binary; always 1.
pub const BUILD_INFO: &str = "muster_build_info";
/// Gauge that is 1 while the server is sealed (its data keys are unavailable).
pub const SEALED: &str = "muster_sealed";
/// Gauge that is 1 while a Raft leader is known.
pub const RAFT_HAS_LEADER: &str = "muster_raft_has_leader";
/// Gauge that is 1 while a quorum of voters has responded in the last few seconds.
pub const RAFT_HAS_QUORUM: &str = "muster_raft_has_quorum";
/// Gauge that is 1 while this server is the Raft leader.
pub const RAFT_IS_LEADER: &str = "muster_raft_is_leader";
/// Gauge that is 1 while this server is a non-voting learner.
pub const RAFT_IS_LEARNER: &str = "muster_raft_is_learner";
/// The current Raft term.
pub const RAFT_TERM: &str = "muster_raft_term";
/// Index of the last entry in the Raft log.
pub const RAFT_LAST_LOG_INDEX: &str = "muster_raft_last_log_index";
/// Index of the last entry applied to the state machine.
pub const RAFT_APPLIED_INDEX: &str = "muster_raft_applied_index";
/// Index of the last entry in the latest Raft snapshot.
pub const RAFT_SNAPSHOT_INDEX: &str = "muster_raft_snapshot_index";
/// Number of leader changes seen by this server.
pub const RAFT_LEADER_CHANGES: &str = "muster_raft_leader_changes_total";
/// Time since a quorum last acknowledged the leader. Only set on the leader.
pub const RAFT_QUORUM_ACK_AGE: &str = "muster_raft_quorum_ack_age_seconds";
/// Number of log entries by which a peer lags. Only set on the leader.
pub const RAFT_PEER_LAG: &str = "muster_raft_peer_lag_entries";
/// Number of Raft proposals, by result.
pub const RAFT_PROPOSALS: &str = "muster_raft_proposals_total";
/// Latency from proposing a command to receiving its reply.
pub const RAFT_PROPOSAL_DURATION: &str = "muster_raft_proposal_duration_seconds";
/// Number of fsyncs of the Raft log.
pub const STORAGE_SYNCS: &str = "muster_storage_syncs_total";
/// Duration of one durable write of the log, until the end of its fsync. Recorded by the storage
/// crate itself, which cannot depend on this module.
pub const STORAGE_FLUSH_DURATION: &str = "muster_storage_flush_duration_seconds";
/// Total size of the Raft log entries in bytes.
pub const STORAGE_SIZE: &str = "muster_storage_size_bytes";
/// Number of agents connected to this server.
pub const AGENTS_CONNECTED: &str = "muster_agents_connected";
/// Number of machines by role and phase.
pub const NODES: &str = "muster_nodes";
/// Longest time that any machine has spent in its current phase, by phase.
pub const NODE_PHASE_AGE: &str = "muster_node_phase_age_seconds";
/// Number of machines whose agent is disconnected.
pub const NODES_DISCONNECTED: &str = "muster_nodes_disconnected";
/// Unix time at which the longest-disconnected machine lost its connection; 0 if all are connected.
pub const NODE_DISCONNECTED_SINCE: &str = "muster_node_disconnected_since_timestamp_seconds";
/// Highest fraction of disconnected machines in any pool, from 0 to 1.
pub const POOL_DISCONNECTED_RATIO: &str = "muster_pool_disconnected_ratio";
/// Number of connected but unhealthy machines, by problem.
pub const NODES_UNHEALTHY: &str = "muster_nodes_unhealthy";
/// Number of a cluster's machines by component (`os`, `kernel`, `kubelet` or `runtime`) and version.
pub const NODE_VERSIONS: &str = "muster_node_versions";
/// Number of a cluster's GPUs by model.
pub const NODE_GPUS: &str = "muster_node_gpus";
/// Number of a cluster's network links by speed in Mbit/s.
pub const NODE_LINKS: &str = "muster_node_links";
/// Number of pending package updates on a cluster's machines, `all` and `security`.
pub const NODE_PENDING_UPDATES: &str = "muster_node_pending_updates";
/// Number of clusters with a Kubernetes upgrade in progress.
pub const CLUSTER_UPGRADES: &str = "muster_cluster_upgrades";
/// Number of machines cordoned by Muster.
pub const NODES_CORDONED: &str = "muster_nodes_cordoned";
/// Number of clusters whose upgrade or reboots have stopped and need manual intervention.
pub const MAINTENANCE_STOPPED: &str = "muster_maintenance_stopped";
/// Unix time of the last progress in node maintenance. If several clusters are under maintenance,
/// the oldest such time.
pub const MAINTENANCE_MOVED: &str = "muster_maintenance_progress_timestamp_seconds";
/// 1 for the current status of each condition of each cluster, and 0 for the other statuses.
pub const CLUSTER_CONDITION: &str = "muster_cluster_condition";
/// Number of clusters whose latest etcd snapshot is stored on too few servers.
pub const SNAPSHOTS_UNDER_REPLICATED: &str = "muster_etcd_snapshots_under_replicated";
/// Number of clusters whose last restore drill has passed, but could not check every resource.
pub const DRILLS_PARTLY_CHECKED: &str = "muster_restore_drills_partly_checked";
/// Start time of the last scheduled backup that was verified.
pub const BACKUP_LAST: &str = "muster_backup_last_success_timestamp_seconds";
/// 1 if no complete scheduled backup has succeeded for 3 intervals.
pub const BACKUP_OVERDUE: &str = "muster_backup_overdue";
/// Number of finished node joins, by role and result.
pub const JOINS: &str = "muster_joins_total";
/// Time from a node's approval until it is Ready.
pub const JOIN_DURATION: &str = "muster_join_duration_seconds";
/// Time spent in each phase by nodes that became Ready.
pub const JOIN_PHASE_DURATION: &str = "muster_join_phase_duration_seconds";
/// Number of locks currently held by joining nodes, by kind. The locks serialise `kubeadm init` and
/// etcd joins.
pub const LOCKS_IN_USE: &str = "muster_join_locks_in_use";
/// Number of nodes waiting for a lock before they can join.
pub const LOCKS_WAITING: &str = "muster_join_locks_waiting";
/// Number of bootstrap tokens by state.
pub const BOOTSTRAP_TOKENS: &str = "muster_bootstrap_tokens";
/// Earliest expiry time of any valid bootstrap or enrolment token; absent if there is none.
pub const TOKEN_NEXT_EXPIRY: &str = "muster_token_next_expiry_timestamp_seconds";
/// Earliest expiry time of each named certificate across all clusters.
pub const CERTIFICATE_EXPIRY: &str = "muster_certificate_expiry_timestamp_seconds";
/// Earliest expiry time of any control plane certificate, excluding CAs; 0 if none is known.
pub const CONTROL_PLANE_CERTIFICATE_EXPIRY: &str = "muster_control_plane_certificate_expiry_timestamp_seconds";
/// Number of control-plane nodes whose certificates are due for renewal.
pub const CONTROL_PLANES_DUE: &str = "muster_control_planes_due_for_renewal";
/// Number of authentication failures, by reason.
pub const AUTHENTICATION_FAILURES: &str = "muster_authentication_failures_total";
/// Number of connections and calls that were refused at a client's limit, by limit.
pub const LIMIT_REFUSALS: &str = "muster_limit_refusals_total";
/// Number of events by type and reason.
pub const EVENTS: &str = "muster_events_total";
/// Round-trip time of requests to other servers.
pub const PEER_ROUND_TRIP: &str = "muster_peer_round_trip_seconds";
/// Number of failed requests to other servers, by reason.
pub const PEER_FAILURES: &str = "muster_peer_failures_total";
/// Bytes sent in requests to other servers and received in their responses.
pub const PEER_BYTES: &str = "muster_peer_bytes_total";
/// CPU time spent simulating the API servers and etcd of simulated clusters. It is a gauge,
/// because the recorder's counters are integers.
pub const SIMULATOR_CPU: &str = "muster_simulator_cpu_seconds";
/// Number of gRPC calls started.
pub const GRPC_STARTED: &str = "grpc_server_started_total";
/// Number of gRPC calls completed, by status code.
pub const GRPC_HANDLED: &str = "grpc_server_handled_total";
/// Duration of gRPC calls, from the request to the last byte of the response.
pub const GRPC_HANDLING: &str = "grpc_server_handling_seconds";

/// Histogram buckets in seconds for durable writes, which take from 0.1 ms (a fast disk) to seconds
/// (a failing one).
const WRITE_BUCKETS: [f64; 12] = [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 5.0];
/// Histogram buckets in seconds for joins, which take from seconds (simulated) to an hour (a slow
/// image registry).
const JOIN_BUCKETS: [f64; 12] = [1.0, 5.0, 15.0, 30.0, 60.0, 120.0, 180.0, 300.0, 600.0, 1200.0, 1800.0, 3600.0];
/// The conventional histogram buckets for gRPC dashboards, in seconds.
const CALL_BUCKETS: [f64; 11] = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0];

/// Returns the process-wide Prometheus recorder, installing it on the first call. Servers in the
/// same process share their metrics.
///
/// # Errors
/// Fails if a different recorder is already installed.
pub fn recorder() -> Result<PrometheusHandle, BuildError> {
    static INSTALLED: OnceLock<PrometheusHandle> = OnceLock::new();
    static INSTALLING: parking_lot::Mutex<()> = parking_lot::Mutex::new(());
    let _one_at_a_time = INSTALLING.lock();
    if let Some(handle) = INSTALLED.get() {
        return Ok(handle.clone());
    }
    let handle = builder()?.install_recorder()?;
    describe();
    metrics_process::Collector::default().describe();
    build_info();
    start_counters();
    Ok(INSTALLED.get_or_init(|| handle).clone())
}

pub(super) fn builder() -> Result<PrometheusBuilder, BuildError> {
    let of = |name: &str| Matcher::Full(name.to_owned());
    PrometheusBuilder::new()
        .set_buckets_for_metric(of(RAFT_PROPOSAL_DURATION), &WRITE_BUCKETS)?
        .set_buckets_for_metric(of(STORAGE_FLUSH_DURATION), &WRITE_BUCKETS)?
        .set_buckets_for_metric(of(PEER_ROUND_TRIP), &WRITE_BUCKETS)?
        .set_buckets_for_metric(of(JOIN_DURATION), &JOIN_BUCKETS)?
        .set_buckets_for_metric(of(JOIN_PHASE_DURATION), &JOIN_BUCKETS)?
        .set_buckets_for_metric(of(GRPC_HANDLING), &CALL_BUCKETS)
}

/// Registers the type and help text of every metric with the current recorder. The manual's metrics
/// reference is generated from these descriptions.
pub fn describe() {
    for (name, unit, help) in [
        (BUILD_INFO, Unit::Count, "Version and revision of this binary; always 1."),
        (SEALED, Unit::Count, "1 while the server is sealed (its data keys are unavailable)."),
        (RAFT_HAS_LEADER, Unit::Count, "1 while a leader is known."),
        (RAFT_HAS_QUORUM, Unit::Count, "1 while a quorum of voters has responded in the last few seconds."),
        (RAFT_IS_LEADER, Unit::Count, "1 while this server is the Raft leader."),
        (RAFT_IS_LEARNER, Unit::Count, "1 while this server is a non-voting learner."),
        (RAFT_TERM, Unit::Count, "The Raft term."),
        (RAFT_LAST_LOG_INDEX, Unit::Count, "Index of the last entry in the Raft log."),
        (RAFT_APPLIED_INDEX, Unit::Count, "Index of the last entry applied to the state machine."),
        (RAFT_SNAPSHOT_INDEX, Unit::Count, "Index of the last entry in the latest Raft snapshot."),
        (RAFT_QUORUM_ACK_AGE, Unit::Seconds, "Time since a quorum last acknowledged the leader; leader only."),
        (RAFT_PEER_LAG, Unit::Count, "Log entries by which a peer lags; leader only."),
        (STORAGE_SIZE, Unit::Bytes, "Total size of the Raft log entries."),
        (SIMULATOR_CPU, Unit::Seconds, "CPU time spent simulating the API servers and etcd of simulated clusters."),
        (AGENTS_CONNECTED, Unit::Count, "Agents connected to this server."),
        (NODES, Unit::Count, "Machines by role and phase."),
        (NODE_PHASE_AGE, Unit::Seconds, "Longest time any machine has spent in its current phase."),
        (NODES_DISCONNECTED, Unit::Count, "Machines whose agent is disconnected."),
        (NODE_DISCONNECTED_SINCE, Unit::Seconds, "Disconnect time of the longest-disconnected machine; 0 if none."),
        (POOL_DISCONNECTED_RATIO, Unit::Count, "Highest fraction of disconnected machines in any pool."),
        (NODES_UNHEALTHY, Unit::Count, "Connected but unhealthy machines, by problem."),
        (NODE_VERSIONS, Unit::Count, "Machines of a cluster by version of the OS, kernel, kubelet and runtime."),
        (NODE_GPUS, Unit::Count, "GPUs of a cluster by model."),
        (NODE_LINKS, Unit::Count, "Network links of a cluster by speed in Mbit/s."),
        (NODE_PENDING_UPDATES, Unit::Count, "Pending package updates on the machines of a cluster: all, and security."),
        (CLUSTER_CONDITION, Unit::Count, "1 for the current status of a condition of a cluster, otherwise 0."),
        (SNAPSHOTS_UNDER_REPLICATED, Unit::Count, "Clusters whose latest etcd snapshot is on too few servers."),
        (DRILLS_PARTLY_CHECKED, Unit::Count, "Clusters whose last restore drill could not check every resource."),
        (BACKUP_LAST, Unit::Seconds, "Start of the last verified scheduled backup, or 0."),
        (BACKUP_OVERDUE, Unit::Count, "1 if no complete scheduled backup has succeeded for 3 intervals, otherwise 0."),
        (CLUSTER_UPGRADES, Unit::Count, "Clusters with a Kubernetes upgrade in progress."),
        (NODES_CORDONED, Unit::Count, "Machines that Muster has cordoned."),
        (MAINTENANCE_STOPPED, Unit::Count, "Clusters whose upgrade or reboots need manual intervention."),
        (MAINTENANCE_MOVED, Unit::Seconds, "Last progress of the longest-waiting maintenance; 0 if none."),
        (LOCKS_IN_USE, Unit::Count, "Locks held."),
        (LOCKS_WAITING, Unit::Count, "Nodes waiting for a lock."),
        (BOOTSTRAP_TOKENS, Unit::Count, "Bootstrap tokens by state."),
        (TOKEN_NEXT_EXPIRY, Unit::Seconds, "Earliest expiry of any valid token, in Unix seconds."),
        (CERTIFICATE_EXPIRY, Unit::Seconds, "Earliest expiry of any certificate with this name."),
        (CONTROL_PLANE_CERTIFICATE_EXPIRY, Unit::Seconds, "Earliest expiry of any control plane certificate."),
        (CONTROL_PLANES_DUE, Unit::Count, "Control planes whose certificates are due for renewal."),
    ] {
        describe_gauge!(name, unit, help);
    }
    for (name, help) in [
        (RAFT_LEADER_CHANGES, "Leader changes seen by this server."),
        (RAFT_PROPOSALS, "Raft proposals by result."),
        (STORAGE_SYNCS, "Fsyncs of the Raft log."),
        (JOINS, "Finished node joins by role and result."),
        (AUTHENTICATION_FAILURES, "Authentication failures by reason."),
        (LIMIT_REFUSALS, "Connections and calls refused because a user or node has reached a limit, by limit."),
        (EVENTS, "Events by type and reason."),
        (PEER_FAILURES, "Failed requests to other servers by reason."),
        (PEER_BYTES, "Bytes of requests to other servers and their responses."),
        (GRPC_STARTED, "gRPC calls started."),
        (GRPC_HANDLED, "gRPC calls completed, by status code."),
    ] {
        describe_counter!(name, Unit::Count, help);
    }
    for (name, help) in [
        (RAFT_PROPOSAL_DURATION, "Latency from proposing a command to its reply."),
        (STORAGE_FLUSH_DURATION, "Duration of a Raft log write, including fsync."),
        (JOIN_DURATION, "Time from a node's approval until it is Ready."),
        (JOIN_PHASE_DURATION, "Time spent in each phase by nodes that became Ready."),
        (PEER_ROUND_TRIP, "Round-trip time of requests to other servers."),
        (GRPC_HANDLING, "Duration of gRPC calls until the last response byte."),
    ] {
        describe_histogram!(name, Unit::Seconds, help);
    }
}

fn build_info() {
    // Set by release builds; development builds have no revision.
    let revision = option_env!("MUSTER_REVISION").unwrap_or("unknown");
    gauge!(BUILD_INFO, "version" => env!("CARGO_PKG_VERSION"), "revision" => revision).set(1.0);
}

/// Initialises the failure counters to 0. Prometheus does not count the first value of a series as
/// an increase, so it would otherwise miss the first failures.
fn start_counters() {
    for reason in AuthenticationFailure::VARIANTS {
        counter!(AUTHENTICATION_FAILURES, "reason" => <&str>::from(reason)).increment(0);
    }
    for limit in Limit::VARIANTS {
        counter!(LIMIT_REFUSALS, "limit" => <&str>::from(limit)).increment(0);
    }
    for result in Proposal::VARIANTS {
        counter!(RAFT_PROPOSALS, "result" => <&str>::from(result)).increment(0);
    }
    for (role, result) in [Role::ControlPlane, Role::Worker].into_iter().flat_map(|it| [(it, "ready"), (it, "failed")])
    {
        counter!(JOINS, "role" => role_label(Some(role)), "result" => result).increment(0);
    }
}

/// Records whether a quorum of voters has responded recently.
pub fn has_quorum(has: bool) {
    gauge!(RAFT_HAS_QUORUM).set(f64::from(has));
}

/// Records whether the server is sealed (its data keys are unavailable).
pub fn sealed(sealed: bool) {
    gauge!(SEALED).set(f64::from(sealed));
}

/// This server's Raft status, for metrics. An index is 0 if there is no such entry yet.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Raft {
    /// The leader's id, if one is known.
    pub leader: Option<u64>,
    /// This server's id.
    pub id: u64,
    /// Whether this server is a non-voting learner.
    pub learner: bool,
    /// The current Raft term.
    pub term: u64,
    /// Index of the last entry in the Raft log.
    pub last_log_index: u64,
    /// Index of the last entry applied to the state machine.
    pub applied_index: u64,
    /// Index of the last entry in the latest Raft snapshot.
    pub snapshot_index: u64,
    /// Time since a quorum last acknowledged this server; `None` unless it is the leader.
    pub quorum_ack_age: Option<Duration>,
    /// Each peer's ID and lag in log entries; empty unless this server is the leader. A fleet has
    /// few servers, so IDs are safe as labels.
    pub peer_lag_entries: Vec<(u64, u64)>,
    /// Total number of fsyncs of the Raft log.
    pub log_syncs: u64,
    /// Total size of the Raft log entries in bytes.
    pub log_bytes: u64,
}

/// Records the Raft status. `before` is the previous status, used to detect a leader change.
pub fn raft(before: &Raft, now: &Raft) {
    gauge!(RAFT_HAS_LEADER).set(f64::from(now.leader.is_some()));
    gauge!(RAFT_IS_LEADER).set(f64::from(now.leader == Some(now.id)));
    gauge!(RAFT_IS_LEARNER).set(f64::from(now.learner));
    gauge!(RAFT_TERM).set(gauge_value(now.term));
    gauge!(RAFT_LAST_LOG_INDEX).set(gauge_value(now.last_log_index));
    gauge!(RAFT_APPLIED_INDEX).set(gauge_value(now.applied_index));
    gauge!(RAFT_SNAPSHOT_INDEX).set(gauge_value(now.snapshot_index));
    gauge!(RAFT_QUORUM_ACK_AGE).set(now.quorum_ack_age.unwrap_or_default().as_secs_f64());
    for (peer, _) in &before.peer_lag_entries {
        gauge!(RAFT_PEER_LAG, "peer" => peer.to_string()).set(0.0);
    }
    for (peer, entries) in &now.peer_lag_entries {
        gauge!(RAFT_PEER_LAG, "peer" => peer.to_string()).set(gauge_value(*entries));
    }
    let changed = now.leader.is_some() && before.leader != now.leader;
    counter!(RAFT_LEADER_CHANGES).increment(u64::from(changed));
    counter!(STORAGE_SYNCS).absolute(now.log_syncs);
    gauge!(STORAGE_SIZE).set(gauge_value(now.log_bytes));
}

/// The result of a Raft proposal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, IntoStaticStr, VariantArray)]
#[strum(serialize_all = "lowercase")]
pub enum Proposal {
    /// Committed and applied successfully.
    Done,
    /// Committed, but rejected by the state machine.
    Refused,
    /// Not committed, or the outcome is unknown.
    Failed,
}

/// Records a proposal's result and latency.
pub fn proposal(result: Proposal, took: Duration) {
    counter!(RAFT_PROPOSALS, "result" => <&str>::from(result)).increment(1);
    histogram!(RAFT_PROPOSAL_DURATION).record(took.as_secs_f64());
}

/// Records the number of agents with `role` that are connected to this server. `None` stands for
/// agents not admitted to any cluster.
pub fn agents_connected(role: Option<Role>, count: usize) {
    gauge!(AGENTS_CONNECTED, "role" => role_label(role)).set(count_value(count));
}

/// The reason why a client failed to authenticate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, IntoStaticStr, VariantArray)]
#[strum(serialize_all = "lowercase")]
pub enum AuthenticationFailure {
    /// The TLS handshake failed, for example because the certificate's role does not match the
    /// listener.
    Handshake,
    /// The client's certificate does not belong to any known, approved identity.
    Unknown,
    /// The node is quarantined (locked), so its certificate is refused.
    Locked,
    /// An enrolment or discovery token is invalid, spent, expired or revoked.
    Token,
    /// The client failed to prove that it holds its private key: its signed enrolment request or
    /// its CSR is invalid.
    Proof,
    /// An OpenID Connect sign-in was refused.
    Oidc,
}

/// Records the expiry time (Unix milliseconds) of the web certificate configured in `section`.
pub fn web_certificate_expiry(section: &'static str, not_after_ms: u64) {
    gauge!(CERTIFICATE_EXPIRY, "name" => section).set(gauge_value(not_after_ms / 1000));
}

/// Runs `work`, and adds its CPU time to [`SIMULATOR_CPU`].
pub fn simulator_cpu<T>(work: impl FnOnce() -> T) -> T {
    let now = || Duration::try_from(clock_gettime(ClockId::ThreadCPUTime)).unwrap_or_default();
    let start = now();
    let result = work();
    gauge!(SIMULATOR_CPU).increment(now().saturating_sub(start).as_secs_f64());
    result
}

/// Records an authentication failure.
pub fn authentication_failed(reason: AuthenticationFailure) {
    counter!(AUTHENTICATION_FAILURES, "reason" => <&str>::from(reason)).increment(1);
}

/// A limit on what one user or node may use of a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, IntoStaticStr, VariantArray)]
#[strum(serialize_all = "lowercase")]
pub enum Limit {
    /// Open connections.
    Connections,
    /// Open calls, including those that wait.
    Calls,
    /// Open watches and other streams.
    Streams,
    /// Bytes of requests and unsent responses.
    Bytes,
    /// The rate of changes and dry runs.
    Changes,
    /// The rate of certificate requests.
    Certificates,
}

/// Records that a connection or call was refused at `limit`.
pub fn limit_reached(limit: Limit) {
    counter!(LIMIT_REFUSALS, "limit" => <&str>::from(limit)).increment(1);
}

pub(super) fn role_label(role: Option<Role>) -> &'static str {
    role.map_or("unassigned", Role::word)
}

/// Converts an integer to a gauge value. Exact up to 2^53, far above any index or size here.
#[expect(clippy::cast_precision_loss, reason = "gauges are floats; see above")]
pub(super) fn gauge_value(value: u64) -> f64 {
    value as f64
}

pub(super) fn count_value(count: usize) -> f64 {
    u32::try_from(count).map_or(f64::from(u32::MAX), f64::from)
}
