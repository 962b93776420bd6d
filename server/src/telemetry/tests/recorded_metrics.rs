//! Tests that record metrics and check the rendered Prometheus text.

use std::time::Duration;

use muster_state::command::Enrol;
use muster_state::facts::{Facts, Preflight};
use muster_state::record::{ApprovalStatus, Assurance, Event, Node, PhaseEntry, Placement, Role};
use muster_state::{Bytes, ClusterId, Digest, NodeId, NodeName, Phase, State};

use crate::telemetry::facts::{FactCounts, FactSampler, SERIES_MAX};
use crate::telemetry::fleet::FleetSampler;
use crate::telemetry::metrics::{self, Proposal, Raft};

fn recorded(record: impl FnOnce()) -> String {
    let recorder = metrics::builder().unwrap().build_recorder();
    ::metrics::with_local_recorder(&recorder, record);
    recorder.handle().render()
}

fn assert_has(text: &str, lines: &[&str]) {
    for line in lines {
        assert!(text.lines().any(|actual| actual == *line), "{line} in:\n{text}");
    }
}

/// Enrols a machine, then overrides its placement and phase timeline.
fn mk_node(id: &str, role: Option<Role>, timeline: &[(Phase, u64)]) -> Node {
    let enrol = Enrol {
        candidate: NodeId::from(id),
        token: None,
        key: Digest([1; 32]),
        csr: Bytes::default(),
        sealing_key: Bytes::default(),
        facts: Facts::default(),
        from: "10.0.0.9".to_owned(),
        device_key: None,
    };
    let mut state = State::default();
    state.apply_command(1, enrol).unwrap();
    let mut node = state.nodes.remove(&NodeId::from(id)).unwrap();
    if let Some(role) = role {
        node.approval_status = ApprovalStatus::Admitted(Placement {
            cluster: ClusterId::from("c"),
            pool: "p".to_owned(),
            role,
            name: NodeName::try_from(format!("node-{id}")).unwrap(),
            assurance: Assurance::Approved,
            addresses: [].into(),
        });
    }
    node.timeline = timeline.iter().map(|(phase, at_ms)| PhaseEntry { phase: *phase, at_ms: *at_ms }).collect();
    node.phase = node.timeline.last().unwrap().phase;
    node
}

fn mk_state(nodes: Vec<Node>) -> State {
    let mut state = State::default();
    for node in nodes {
        state.nodes.insert(node);
    }
    state
}

#[test]
fn simulator_cpu_time_excludes_waiting() {
    let text = recorded(|| metrics::simulator_cpu(|| std::thread::sleep(Duration::from_millis(200))));
    let value = text.lines().find_map(|line| line.strip_prefix("muster_simulator_cpu_seconds "));
    let seconds: f64 = value.unwrap().parse().unwrap();
    assert!(seconds > 0.0 && seconds < 0.1, "{text}");
}

#[test]
fn node_gauge_reports_the_number_of_nodes_in_each_role_and_phase() {
    let text = recorded(|| {
        let mut sampler = FleetSampler::default();
        sampler.sample(
            &mk_state(vec![
                mk_node("a", Some(Role::Worker), &[(Phase::Joining, 1)]),
                mk_node("b", Some(Role::Worker), &[(Phase::Joining, 1)]),
                mk_node("c", None, &[(Phase::PendingApproval, 1)]),
            ]),
            0,
        );
        sampler.sample(
            &mk_state(vec![
                mk_node("a", Some(Role::Worker), &[(Phase::Joining, 1), (Phase::Ready, 2)]),
                mk_node("b", Some(Role::Worker), &[(Phase::Joining, 1), (Phase::Failed, 2)]),
                mk_node("c", None, &[(Phase::PendingApproval, 1)]),
            ]),
            0,
        );
    });
    assert_has(
        &text,
        &[
            "muster_nodes{role=\"worker\",phase=\"Joining\"} 0",
            "muster_nodes{role=\"worker\",phase=\"Ready\"} 1",
            "muster_nodes{role=\"worker\",phase=\"Failed\"} 1",
            "muster_nodes{role=\"unassigned\",phase=\"PendingApproval\"} 1",
            "muster_nodes{role=\"control-plane\",phase=\"Ready\"} 0",
            "muster_joins_total{role=\"worker\",result=\"ready\"} 1",
            "muster_joins_total{role=\"worker\",result=\"failed\"} 1",
        ],
    );
}

#[test]
fn phase_age_gauge_reports_the_longest_time_any_node_has_been_in_its_current_phase() {
    let text = recorded(|| {
        let mut state = mk_state(vec![
            mk_node("a", Some(Role::Worker), &[(Phase::Joining, 5_000)]),
            mk_node("b", Some(Role::Worker), &[(Phase::Approved, 1_000), (Phase::Joining, 9_000)]),
        ]);
        state.now_ms = 65_000;
        FleetSampler::default().sample(&state, 0);
    });
    assert_has(
        &text,
        &["muster_node_phase_age_seconds{phase=\"Joining\"} 60", "muster_node_phase_age_seconds{phase=\"Approved\"} 0"],
    );
}

#[test]
fn join_counter_ignores_nodes_that_joined_before_metrics_collection_started() {
    let text = recorded(|| {
        let state = mk_state(vec![mk_node("a", Some(Role::Worker), &[(Phase::Ready, 2)])]);
        let mut sampler = FleetSampler::default();
        sampler.sample(&state, 0);
        sampler.sample(&state, 0);
    });
    assert!(!text.contains("muster_joins_total"), "{text}");
}

#[test]
fn join_duration_is_measured_from_the_most_recent_approval_of_the_node() {
    let text = recorded(|| {
        let mut sampler = FleetSampler::default();
        sampler.sample(&mk_state(Vec::new()), 0);
        let timeline = [
            (Phase::Approved, 0),
            (Phase::Ready, 1_000_000),
            (Phase::Approved, 2_000_000),
            (Phase::Joining, 2_004_000),
            (Phase::Ready, 2_010_500),
        ];
        sampler.sample(&mk_state(vec![mk_node("a", Some(Role::ControlPlane), &timeline)]), 0);
    });
    assert_has(
        &text,
        &[
            "muster_join_duration_seconds_sum{role=\"control-plane\"} 10.5",
            "muster_join_duration_seconds_count{role=\"control-plane\"} 1",
            "muster_join_phase_duration_seconds_sum{role=\"control-plane\",phase=\"Approved\"} 4",
            "muster_join_phase_duration_seconds_sum{role=\"control-plane\",phase=\"Joining\"} 6.5",
        ],
    );
}

#[test]
fn each_event_is_counted_once() {
    let event = |sequence: u64, warning: bool| Event {
        sequence,
        at_ms: 0,
        warning,
        reason: muster_state::Reason::LockGranted,
        message: muster_state::Message::default(),
        cluster: None,
        node: None,
        server: None,
    };
    let text = recorded(|| {
        let mut sampler = FleetSampler::default();
        let mut state = State::default();
        state.events.push_back(event(1, false));
        state.last_event = 1;
        sampler.sample(&state, 0);
        state.events.extend([event(2, false), event(3, true), event(4, false)]);
        state.last_event = 4;
        sampler.sample(&state, 0);
        sampler.sample(&state, 0);
    });
    assert_has(
        &text,
        &[
            "muster_events_total{type=\"Normal\",reason=\"LockGranted\"} 2",
            "muster_events_total{type=\"Warning\",reason=\"LockGranted\"} 1",
        ],
    );
}

#[test]
fn raft_metrics_track_status_and_leader_changes() {
    let text = recorded(|| {
        let start = Raft { id: 1, ..Raft::default() };
        let lead = Raft {
            leader: Some(1),
            term: 3,
            last_log_index: 40,
            applied_index: 39,
            quorum_ack_age: Some(Duration::from_millis(250)),
            peer_lag_entries: vec![(2, 5)],
            log_syncs: 17,
            log_bytes: 4096,
            ..start.clone()
        };
        let follow = Raft { leader: Some(2), quorum_ack_age: None, peer_lag_entries: Vec::new(), ..lead.clone() };
        metrics::raft(&start, &start);
        metrics::raft(&start, &lead);
        metrics::raft(&lead, &lead);
        metrics::raft(&lead, &follow);
    });
    assert_has(
        &text,
        &[
            "muster_raft_has_leader 1",
            "muster_raft_is_leader 0",
            "muster_raft_term 3",
            "muster_raft_last_log_index 40",
            "muster_raft_applied_index 39",
            "muster_raft_leader_changes_total 2",
            "muster_raft_quorum_ack_age_seconds 0",
            "muster_raft_peer_lag_entries{peer=\"2\"} 0",
            "muster_storage_syncs_total 17",
            "muster_storage_size_bytes 4096",
        ],
    );
}

#[test]
fn proposals_are_counted_by_result_and_timed() {
    let text = recorded(|| {
        metrics::proposal(Proposal::Done, Duration::from_millis(2));
        metrics::proposal(Proposal::Refused, Duration::from_millis(2));
        metrics::proposal(Proposal::Done, Duration::from_millis(700));
    });
    assert_has(
        &text,
        &[
            "muster_raft_proposals_total{result=\"done\"} 2",
            "muster_raft_proposals_total{result=\"refused\"} 1",
            "muster_raft_proposal_duration_seconds_bucket{le=\"0.0025\"} 2",
            "muster_raft_proposal_duration_seconds_bucket{le=\"1\"} 3",
        ],
    );
}

#[test]
fn storage_crate_and_server_use_the_same_name_for_the_flush_duration_metric() {
    let storage = include_str!("../../../storage/src/durable/writer.rs");
    assert!(storage.contains(&format!("\"{}\"", metrics::STORAGE_FLUSH_DURATION)));
}

#[test]
fn peer_requests_are_counted_by_peer_and_call() {
    use crate::telemetry::metrics::{PeerCall, PeerFailure, PeerMetrics};
    let text = recorded(|| {
        let second = PeerMetrics::new(2);
        second.record(PeerCall::Append, 100, Ok((Duration::from_millis(2), 20)));
        second.record(PeerCall::Append, 50, Err(PeerFailure::TimedOut));
        PeerMetrics::new(3).record(PeerCall::Vote, 7, Err(PeerFailure::Unreachable));
    });
    assert_has(
        &text,
        &[
            r#"muster_peer_bytes_total{peer="2",direction="sent"} 150"#,
            r#"muster_peer_bytes_total{peer="2",direction="received"} 20"#,
            r#"muster_peer_failures_total{peer="2",call="append",reason="timed-out"} 1"#,
            r#"muster_peer_failures_total{peer="3",call="vote",reason="unreachable"} 1"#,
            r#"muster_peer_round_trip_seconds_bucket{peer="2",call="append",le="0.0025"} 1"#,
            r#"muster_peer_round_trip_seconds_count{peer="2",call="append"} 1"#,
        ],
    );
}

#[test]
fn condition_gauge_is_1_only_for_the_current_status_of_an_existing_cluster() {
    use muster_proto::admin::v1::{Condition, condition::Status};
    let dns =
        |status: Status| vec![Condition { r#type: "DNSReady".into(), status: status.into(), ..Default::default() }];
    let text = recorded(|| {
        let mut sampler = FleetSampler::default();
        sampler.record_conditions([("prod", dns(Status::True)), ("gone", dns(Status::False))]);
        sampler.record_conditions([("prod", dns(Status::Unknown))]);
    });
    let series = || text.lines().filter(|line| line.starts_with("muster_cluster_condition{"));
    let current: Vec<&str> = series().filter(|line| !line.ends_with(" 0")).collect();
    assert_eq!(current, [r#"muster_cluster_condition{cluster="prod",type="DNSReady",status="unknown"} 1"#]);
    assert_eq!(series().count(), 8);
}

fn with_kernel(kernel: &str) -> Node {
    let mut node = mk_node("a", Some(Role::Worker), &[(Phase::Ready, 1)]);
    node.facts.gpus = [("nvidia:2330".to_owned(), 8)].into();
    let link_speeds = [("eno1".to_owned(), 25_000)].into();
    let pending_updates = [("security".to_owned(), 3)].into();
    node.preflight =
        Some(Preflight { kernel: kernel.to_owned(), link_speeds, pending_updates, ..Preflight::default() });
    node
}

#[test]
fn facts_are_counted_by_cluster_and_a_replaced_version_drops_to_zero() {
    let text = recorded(|| {
        let mut sampler = FactSampler::default();
        sampler.record([("prod", FactCounts::of([with_kernel("6.1")].iter()))]);
        sampler.record([("prod", FactCounts::of([with_kernel("6.2"), with_kernel("6.2\"\n")].iter()))]);
    });
    assert_has(
        &text,
        &[
            r#"muster_node_versions{cluster="prod",component="kernel",version="6.1"} 0"#,
            r#"muster_node_versions{cluster="prod",component="kernel",version="6.2"} 2"#,
            r#"muster_node_versions{cluster="prod",component="os",version="unknown"} 2"#,
            r#"muster_node_gpus{cluster="prod",model="nvidia:2330"} 16"#,
            r#"muster_node_links{cluster="prod",speed="25000"} 2"#,
            r#"muster_node_pending_updates{cluster="prod",updates="security"} 6"#,
        ],
    );
}

#[test]
fn machine_that_keeps_changing_its_facts_exhausts_only_the_series_of_its_own_cluster() {
    let text = recorded(|| {
        let mut sampler = FactSampler::default();
        let counts = |kernel: &str| FactCounts::of([with_kernel(kernel)].iter());
        (0..SERIES_MAX + 50).for_each(|kernel| sampler.record([("bad", counts(&kernel.to_string()))]));
        sampler.record([("bad", counts("new")), ("prod", counts("new"))]);
    });
    assert_eq!(text.lines().filter(|line| line.contains(r#"cluster="bad""#)).count(), SERIES_MAX + 1);
    assert_has(
        &text,
        &[
            r#"muster_node_versions{cluster="bad",component="kernel",version="other"} 1"#,
            r#"muster_node_versions{cluster="prod",component="kernel",version="new"} 1"#,
        ],
    );
}
