//! Every metric of the server: its name, what it means, and the one function that records it.
//!
//! Labels come from small closed sets only (types, not text), and from the names of clusters: no
//! machine, token or address ever becomes a label. Histogram buckets are fixed here, so that every
//! server of a fleet can be summed with the others.
//!
//! Absent on purpose: names for what is not measured. A series that never moves looks like good
//! news.

use std::sync::OnceLock;
use std::time::Duration;

use metrics::{Unit, counter, describe_counter, describe_gauge, describe_histogram, gauge, histogram};
use metrics_exporter_prometheus::{BuildError, Matcher, PrometheusBuilder, PrometheusHandle};
use muster_state::record::Role;
use strum::{IntoStaticStr, VariantArray};

mod peers;

pub use peers::{PeerCall, PeerFailure, PeerFigures};

/// Version and revision of this program, always 1.
pub const BUILD_INFO: &str = "muster_build_info";
/// 1 while the data keys are not at hand.
pub const SEALED: &str = "muster_sealed";
/// 1 while a leader is known.
pub const RAFT_HAS_LEADER: &str = "muster_raft_has_leader";
/// 1 while a majority of the voters has answered within the last seconds.
pub const RAFT_HAS_MAJORITY: &str = "muster_raft_has_majority";
/// 1 while this server leads.
pub const RAFT_IS_LEADER: &str = "muster_raft_is_leader";
/// 1 while this server does not vote.
pub const RAFT_IS_LEARNER: &str = "muster_raft_is_learner";
/// The Raft term.
pub const RAFT_TERM: &str = "muster_raft_term";
/// Index of the last entry in the log.
pub const RAFT_LAST_LOG_INDEX: &str = "muster_raft_last_log_index";
/// Index of the last entry in the state.
pub const RAFT_APPLIED_INDEX: &str = "muster_raft_applied_index";
/// Index of the last entry in the newest snapshot.
pub const RAFT_SNAPSHOT_INDEX: &str = "muster_raft_snapshot_index";
/// How often another leader was seen.
pub const RAFT_LEADER_CHANGES: &str = "muster_raft_leader_changes_total";
/// Age of the last answer of a majority; leaders only.
pub const RAFT_QUORUM_ACK_AGE: &str = "muster_raft_quorum_ack_age_seconds";
/// Entries that a peer is behind; leaders only.
pub const RAFT_PEER_LAG: &str = "muster_raft_peer_lag_entries";
/// Commands by what became of them.
pub const RAFT_PROPOSALS: &str = "muster_raft_proposals_total";
/// From proposing a command to its reply.
pub const RAFT_PROPOSAL_DURATION: &str = "muster_raft_proposal_duration_seconds";
/// Fsyncs of the log.
pub const STORAGE_SYNCS: &str = "muster_storage_syncs_total";
/// Duration of one durable write of the log, until the end of its fsync. Recorded by the storage
/// crate itself, which cannot depend on this module.
pub const STORAGE_FLUSH_DURATION: &str = "muster_storage_flush_duration_seconds";
/// Bytes of entries in the log.
pub const STORAGE_SIZE: &str = "muster_storage_size_bytes";
/// Agents whose stream this server holds.
pub const AGENTS_CONNECTED: &str = "muster_agents_connected";
/// Machines by role and phase.
pub const NODES: &str = "muster_nodes";
/// The longest time that a machine has been in that phase by now.
pub const NODE_PHASE_AGE: &str = "muster_node_phase_age_seconds";
/// Machines whose agent is away.
pub const NODES_AWAY: &str = "muster_nodes_away";
/// Since when the machine that left first is away; 0 while none is.
pub const NODE_AWAY_SINCE: &str = "muster_node_away_since_timestamp_seconds";
/// The largest share of any pool that is away, from 0 to 1.
pub const POOL_AWAY_RATIO: &str = "muster_pool_away_ratio";
/// Machines whose agent is there, by what is wrong with them.
pub const NODES_IN_TROUBLE: &str = "muster_nodes_in_trouble";
/// Clusters whose Kubernetes is being upgraded.
pub const CLUSTER_UPGRADES: &str = "muster_cluster_upgrades";
/// Machines that Muster has cordoned.
pub const NODES_CORDONED: &str = "muster_nodes_cordoned";
/// Clusters whose maintenance does not go on without a person.
pub const MAINTENANCE_STOPPED: &str = "muster_maintenance_stopped";
/// The last progress of the cluster whose maintenance has waited longest.
pub const MAINTENANCE_MOVED: &str = "muster_maintenance_progress_timestamp_seconds";
/// 1 for the current status of each condition of each cluster, and 0 for the other statuses.
pub const CLUSTER_CONDITION: &str = "muster_cluster_condition";
/// Clusters whose newest snapshot of etcd is on too few servers.
pub const SNAPSHOTS_LACKING_COPIES: &str = "muster_etcd_snapshots_lacking_copies";
/// Joins that ended, by how.
pub const JOINS: &str = "muster_joins_total";
/// From admission to Ready.
pub const JOIN_DURATION: &str = "muster_join_duration_seconds";
/// Time spent in each phase by nodes that became Ready.
pub const JOIN_PHASE_DURATION: &str = "muster_join_phase_duration_seconds";
/// Permits held.
pub const PERMITS_IN_USE: &str = "muster_join_permits_in_use";
/// Nodes that wait for a permit.
pub const PERMITS_WAITING: &str = "muster_join_permits_waiting";
/// Bootstrap tokens by state.
pub const BOOTSTRAP_TOKENS: &str = "muster_bootstrap_tokens";
/// When the next live token of any kind runs out; absent without one.
pub const TOKEN_NEXT_EXPIRY: &str = "muster_token_next_expiry_timestamp_seconds";
/// When the first certificate of that name in any cluster runs out.
pub const CERTIFICATE_EXPIRY: &str = "muster_certificate_expiry_timestamp_seconds";
/// When the first certificate on any control plane runs out, authorities aside; 0 if none is known.
pub const CONTROL_PLANE_CERTIFICATE_EXPIRY: &str = "muster_control_plane_certificate_expiry_timestamp_seconds";
/// Control planes whose certificates should be renewed now.
pub const CONTROL_PLANES_DUE: &str = "muster_control_planes_due_for_renewal";
/// Refused identities, by why.
pub const AUTHENTICATION_FAILURES: &str = "muster_authentication_failures_total";
/// Events by type and reason.
pub const EVENTS: &str = "muster_events_total";
/// From a message to another server to its answer.
pub const PEER_ROUND_TRIP: &str = "muster_peer_round_trip_seconds";
/// Messages to other servers that got no answer, by why.
pub const PEER_FAILURES: &str = "muster_peer_failures_total";
/// Bytes of messages to other servers, and of their answers.
pub const PEER_BYTES: &str = "muster_peer_bytes_total";
/// Calls begun.
pub const GRPC_STARTED: &str = "grpc_server_started_total";
/// Calls ended, by code.
pub const GRPC_HANDLED: &str = "grpc_server_handled_total";
/// From the request to the last byte of the answer.
pub const GRPC_HANDLING: &str = "grpc_server_handling_seconds";

/// One round of a durable write takes from 0.1 ms (a fast disk) to seconds (a dying one).
const WRITE_BUCKETS: [f64; 12] = [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 5.0];
/// Joins take from seconds (rehearsed) to the hour of a slow image registry.
const JOIN_BUCKETS: [f64; 12] = [1.0, 5.0, 15.0, 30.0, 60.0, 120.0, 180.0, 300.0, 600.0, 1200.0, 1800.0, 3600.0];
/// The buckets that everybody's gRPC dashboards expect.
const CALL_BUCKETS: [f64; 11] = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0];

/// The recorder of this process, installed at the first call; later calls give the same. Servers
/// that share a process, as in the demo, share their figures.
///
/// # Errors
/// If a recorder of another kind was installed before.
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

fn describe() {
    for (name, unit, help) in [
        (BUILD_INFO, Unit::Count, "Version and revision of this program, always 1."),
        (SEALED, Unit::Count, "1 while the data keys are not at hand."),
        (RAFT_HAS_LEADER, Unit::Count, "1 while a leader is known."),
        (RAFT_HAS_MAJORITY, Unit::Count, "1 while a majority of the voters has answered within the last seconds."),
        (RAFT_IS_LEADER, Unit::Count, "1 while this server leads."),
        (RAFT_IS_LEARNER, Unit::Count, "1 while this server does not vote."),
        (RAFT_TERM, Unit::Count, "The Raft term."),
        (RAFT_LAST_LOG_INDEX, Unit::Count, "Index of the last entry in the log."),
        (RAFT_APPLIED_INDEX, Unit::Count, "Index of the last entry in the state."),
        (RAFT_SNAPSHOT_INDEX, Unit::Count, "Index of the last entry in the newest snapshot."),
        (RAFT_QUORUM_ACK_AGE, Unit::Seconds, "Age of the last answer of a majority; leaders only."),
        (RAFT_PEER_LAG, Unit::Count, "Entries that a peer is behind; leaders only."),
        (STORAGE_SIZE, Unit::Bytes, "Bytes of entries in the log."),
        (AGENTS_CONNECTED, Unit::Count, "Agents whose stream this server holds."),
        (NODES, Unit::Count, "Machines by role and phase."),
        (NODE_PHASE_AGE, Unit::Seconds, "The longest time that a machine has been in that phase by now."),
        (NODES_AWAY, Unit::Count, "Machines whose agent is away."),
        (NODE_AWAY_SINCE, Unit::Seconds, "Since when the machine that left first is away; 0 while none is."),
        (POOL_AWAY_RATIO, Unit::Count, "The largest share of any pool that is away, from 0 to 1."),
        (NODES_IN_TROUBLE, Unit::Count, "Machines whose agent is there, by what is wrong with them."),
        (CLUSTER_CONDITION, Unit::Count, "1 for the current status of a condition of a cluster, otherwise 0."),
        (SNAPSHOTS_LACKING_COPIES, Unit::Count, "Clusters whose newest snapshot of etcd is on too few servers."),
        (CLUSTER_UPGRADES, Unit::Count, "Clusters whose Kubernetes is being upgraded."),
        (NODES_CORDONED, Unit::Count, "Machines that Muster has cordoned."),
        (MAINTENANCE_STOPPED, Unit::Count, "Clusters whose upgrade or reboots do not go on without a person."),
        (MAINTENANCE_MOVED, Unit::Seconds, "The oldest last progress of a cluster's maintenance; 0 if none waits."),
        (PERMITS_IN_USE, Unit::Count, "Permits held."),
        (PERMITS_WAITING, Unit::Count, "Nodes that wait for a permit."),
        (BOOTSTRAP_TOKENS, Unit::Count, "Bootstrap tokens by state."),
        (TOKEN_NEXT_EXPIRY, Unit::Seconds, "When the next live token runs out, seconds since the Unix epoch."),
        (CERTIFICATE_EXPIRY, Unit::Seconds, "When the first certificate of that name runs out."),
        (CONTROL_PLANE_CERTIFICATE_EXPIRY, Unit::Seconds, "When the first certificate on a control plane runs out."),
        (CONTROL_PLANES_DUE, Unit::Count, "Control planes whose certificates should be renewed now."),
    ] {
        describe_gauge!(name, unit, help);
    }
    for (name, help) in [
        (RAFT_LEADER_CHANGES, "How often another leader was seen."),
        (RAFT_PROPOSALS, "Commands by what became of them."),
        (STORAGE_SYNCS, "Fsyncs of the log."),
        (JOINS, "Joins that ended, by how."),
        (AUTHENTICATION_FAILURES, "Refused identities, by why."),
        (EVENTS, "Events by type and reason."),
        (PEER_FAILURES, "Messages to other servers that got no answer, by why."),
        (PEER_BYTES, "Bytes of messages to other servers, and of their answers."),
        (GRPC_STARTED, "Calls begun."),
        (GRPC_HANDLED, "Calls ended, by code."),
    ] {
        describe_counter!(name, Unit::Count, help);
    }
    for (name, help) in [
        (RAFT_PROPOSAL_DURATION, "From proposing a command to its reply."),
        (STORAGE_FLUSH_DURATION, "One durable write of the log, fsync included."),
        (JOIN_DURATION, "From admission to Ready."),
        (JOIN_PHASE_DURATION, "Time spent in each phase by nodes that became Ready."),
        (PEER_ROUND_TRIP, "From a message to another server to its answer."),
        (GRPC_HANDLING, "From the request to the last byte of the answer."),
    ] {
        describe_histogram!(name, Unit::Seconds, help);
    }
}

fn build_info() {
    // Set by whoever builds a release; a build from a work tree does not know what it was made of.
    let revision = option_env!("MUSTER_REVISION").unwrap_or("unknown");
    gauge!(BUILD_INFO, "version" => env!("CARGO_PKG_VERSION"), "revision" => revision).set(1.0);
}

/// Starts counters of failures at 0. Prometheus sees no increase in the first value of a series, so
/// it would miss the first burst.
fn start_counters() {
    for reason in AuthenticationFailure::VARIANTS {
        counter!(AUTHENTICATION_FAILURES, "reason" => <&str>::from(reason)).increment(0);
    }
    for result in Proposal::VARIANTS {
        counter!(RAFT_PROPOSALS, "result" => <&str>::from(result)).increment(0);
    }
    for (role, result) in [Role::ControlPlane, Role::Worker].into_iter().flat_map(|it| [(it, "ready"), (it, "failed")])
    {
        counter!(JOINS, "role" => role_word(Some(role)), "result" => result).increment(0);
    }
}

/// Whether a majority of the voters has answered lately.
pub fn has_majority(has: bool) {
    gauge!(RAFT_HAS_MAJORITY).set(truth(has));
}

/// Whether the data keys are missing.
pub fn sealed(sealed: bool) {
    gauge!(SEALED).set(truth(sealed));
}

/// The status of this server's consensus, for metrics. Indices are 0 where there is no entry yet.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Raft {
    /// The leader's id, if one is known.
    pub leader: Option<u64>,
    /// This server's id.
    pub id: u64,
    /// It does not vote.
    pub learner: bool,
    /// Its term.
    pub term: u64,
    /// Last entry in its log.
    pub last_log_index: u64,
    /// Last entry in its state.
    pub applied_index: u64,
    /// Last entry in its newest snapshot.
    pub snapshot_index: u64,
    /// Age of the last answer of a majority; `None` unless it leads.
    pub quorum_ack_age: Option<Duration>,
    /// Entries that each peer is behind; empty unless it leads. A fleet has a handful of servers.
    pub peer_lag_entries: Vec<(u64, u64)>,
    /// Fsyncs of its log so far.
    pub log_syncs: u64,
    /// Bytes of entries in its log.
    pub log_bytes: u64,
}

/// Records the status of consensus. `before` is the previous one, used to detect a change of
/// leader.
pub fn raft(before: &Raft, now: &Raft) {
    gauge!(RAFT_HAS_LEADER).set(truth(now.leader.is_some()));
    gauge!(RAFT_IS_LEADER).set(truth(now.leader == Some(now.id)));
    gauge!(RAFT_IS_LEARNER).set(truth(now.learner));
    gauge!(RAFT_TERM).set(figure(now.term));
    gauge!(RAFT_LAST_LOG_INDEX).set(figure(now.last_log_index));
    gauge!(RAFT_APPLIED_INDEX).set(figure(now.applied_index));
    gauge!(RAFT_SNAPSHOT_INDEX).set(figure(now.snapshot_index));
    gauge!(RAFT_QUORUM_ACK_AGE).set(now.quorum_ack_age.unwrap_or_default().as_secs_f64());
    for (peer, _) in &before.peer_lag_entries {
        gauge!(RAFT_PEER_LAG, "peer" => peer.to_string()).set(0.0);
    }
    for (peer, entries) in &now.peer_lag_entries {
        gauge!(RAFT_PEER_LAG, "peer" => peer.to_string()).set(figure(*entries));
    }
    let changed = now.leader.is_some() && before.leader != now.leader;
    counter!(RAFT_LEADER_CHANGES).increment(u64::from(changed));
    counter!(STORAGE_SYNCS).absolute(now.log_syncs);
    gauge!(STORAGE_SIZE).set(figure(now.log_bytes));
}

/// What became of a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq, IntoStaticStr, VariantArray)]
#[strum(serialize_all = "lowercase")]
pub enum Proposal {
    /// Committed and done.
    Done,
    /// Committed and refused by the state.
    Refused,
    /// Not committed, or not known to be.
    Failed,
}

/// Records a command and how long its reply took.
pub fn proposal(result: Proposal, took: Duration) {
    counter!(RAFT_PROPOSALS, "result" => <&str>::from(result)).increment(1);
    histogram!(RAFT_PROPOSAL_DURATION).record(took.as_secs_f64());
}

/// How many agents of a role (`None`: not admitted anywhere) this server holds the stream of.
pub fn agents_connected(role: Option<Role>, count: usize) {
    gauge!(AGENTS_CONNECTED, "role" => role_word(role)).set(count_figure(count));
}

/// Why an identity was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, IntoStaticStr, VariantArray)]
#[strum(serialize_all = "lowercase")]
pub enum AuthenticationFailure {
    /// The TLS handshake failed; a certificate of another role than the listener serves is one
    /// reason.
    Handshake,
    /// A certificate that the state does not know any more, or of a node that was not let in.
    Unknown,
    /// The node is locked.
    Locked,
    /// An enrolment token, or one for a discovery file, that is wrong, spent, expired or revoked.
    Token,
    /// A proof of possession that does not verify.
    Proof,
}

/// Records when the web certificate of that section of the settings runs out, milliseconds
/// since 1970.
pub fn web_certificate_ends(section: &'static str, not_after_ms: u64) {
    gauge!(CERTIFICATE_EXPIRY, "name" => section).set(figure(not_after_ms / 1000));
}

/// Records a refused identity.
pub fn authentication_failed(reason: AuthenticationFailure) {
    counter!(AUTHENTICATION_FAILURES, "reason" => <&str>::from(reason)).increment(1);
}

pub(super) fn role_word(role: Option<Role>) -> &'static str {
    role.map_or("unassigned", Role::word)
}

fn truth(is: bool) -> f64 {
    f64::from(u8::from(is))
}

/// Exact up to 2^53, which no index or size of ours will see.
#[expect(clippy::cast_precision_loss, reason = "gauges are floats; see above")]
pub(super) fn figure(value: u64) -> f64 {
    value as f64
}

pub(super) fn count_figure(count: usize) -> f64 {
    u32::try_from(count).map_or(f64::from(u32::MAX), f64::from)
}
