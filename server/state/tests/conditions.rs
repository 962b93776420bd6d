//! Tests of recorded and derived conditions of clusters and nodes.

use muster_model::condition::{
    ClusterCondition::{self, *},
    ConditionStatus::{self, False, NotApplicable, True, Unknown},
    NodeCondition,
};
use muster_state::{
    Change, CommandEnvelope, NodeId, Reason,
    command::{ObserveNodes, RecordApiAccess, RecordDisconnection, RecordHealth, RecordHello},
    limits,
    record::{ApiNode, Attachment, ClusterHealth, Condition, LinkCondition, StreamEnd},
};
use strum::VariantArray as _;

use crate::world::{self, World, cluster, driver};

const STREAM: Attachment = Attachment { server: 1, start: 1, stream: 1 };

fn record(conditions: impl IntoIterator<Item = (ClusterCondition, Condition)>) -> RecordHealth {
    let health = ClusterHealth { conditions: conditions.into_iter().collect(), ..ClusterHealth::default() };
    RecordHealth { cluster: "c1".into(), health }
}

/// Returns an observation in which every probed condition is True.
pub(crate) fn healthy() -> RecordHealth {
    let probed = ClusterCondition::VARIANTS.iter().filter(|kind| kind.is_probed());
    record(probed.map(|kind| (*kind, Condition::new(True, "Ready", ""))))
}

/// Returns an observation of one condition.
pub(crate) fn observed(kind: ClusterCondition, status: ConditionStatus, reason: &str, nodes: &[&str]) -> RecordHealth {
    record([(kind, Condition::new(status, reason, "a message").on_nodes(nodes))])
}

/// Returns an observation for a random history.
pub(crate) fn random(kind: u8, status: u8) -> RecordHealth {
    let kind = ClusterCondition::VARIANTS[usize::from(kind) % ClusterCondition::VARIANTS.len()];
    observed(kind, ConditionStatus::VARIANTS[usize::from(status % 4)], "Random", &["cp1"][..usize::from(status / 128)])
}

pub(crate) fn link(condition: LinkCondition, message: &str) -> RecordApiAccess {
    RecordApiAccess { cluster: "c1".into(), condition, message: message.into(), cluster_info_public: None }
}

#[test]
fn wait_for_a_first_observation_is_timed_from_the_end_of_the_outage() {
    let mut world = World::new();
    let mut since_ms = |reason| {
        world.now_ms += 60_000;
        world.done(observed(SchedulerReady, Unknown, reason, &[]));
        cluster(&world).condition(SchedulerReady).since_ms
    };
    let all = ["APIUnavailable", "Forbidden", "NotObserved", "NotObserved"].map(&mut since_ms);
    assert!(all[0] == all[1] && all[2] >= all[0] + 120_000 && all[3] == all[2], "{all:?}");
}

#[test]
fn health_report_is_not_stored_if_only_its_message_or_timestamp_changed() {
    let mut world = World::new();
    assert_eq!(cluster(&world).condition(ApiServersReady).status, Unknown);
    let first = observed(ApiServersReady, False, "NotReady", &["cp1"]);
    assert!(first.changes_state(&world.state));
    world.done(healthy());
    world.done(first.clone());
    assert_eq!(cluster(&world).condition(DnsReady).status, True, "a condition that is left out stays");

    let mut reworded = first.clone();
    reworded.health.conditions.values_mut().for_each(|it| (it.message, it.since_ms) = ("other words".into(), 7));
    assert!(!first.changes_state(&world.state) && !reworded.changes_state(&world.state));
    let before = cluster(&world).clone();
    world.now_ms += 10_000;
    world.done(reworded);
    assert_eq!(*cluster(&world), before);

    let mut upgraded = first;
    upgraded.health.api_server_versions.insert("cp1".into(), "v1.37.0".into());
    for news in [
        observed(ApiServersReady, Unknown, "NotReady", &["cp1"]),
        observed(ApiServersReady, False, "CrashLoop", &["cp1"]),
        observed(ApiServersReady, False, "NotReady", &["cp1", "cp2"]),
        upgraded,
    ] {
        assert!(news.changes_state(&world.state), "{news:?}");
        assert!(!RecordHealth { cluster: "gone".into(), ..news }.changes_state(&world.state));
    }
}

#[test]
fn condition_timestamp_is_the_time_of_the_last_status_change() {
    let mut world = World::new();
    let times =
        [(True, "Ready"), (False, "NoSpace"), (False, "Corrupt"), (Unknown, "Stale")].map(|(status, reason)| {
            world.now_ms += 1;
            world.done(observed(EtcdWritable, status, reason, &[]));
            let condition = cluster(&world).condition(EtcdWritable);
            assert_eq!((condition.status, condition.reason.as_str()), (status, reason));
            condition.since_ms - world::START_MS
        });
    assert_eq!(times, [1, 2, 2, 4]);
}

#[test]
fn condition_emits_an_event_when_it_fails_or_recovers_but_not_when_it_becomes_unknown() {
    let mut world = World::new();
    for (status, reason, expected) in [
        (True, "Ready", None),
        (Unknown, "APIUnavailable", None),
        (False, "Starting", Some((true, "DNSReady is False: a message"))),
        (False, "NoEndpoints", None),
        (True, "Ready", Some((false, "DNSReady is True: a message"))),
        (NotApplicable, "Disabled", None),
    ] {
        let before = world.state.last_event;
        world.done(observed(DnsReady, status, reason, &[]));
        let new = world.state.events.iter().filter(|event| event.sequence > before);
        let new: Vec<_> = new.map(|event| (event.reason, event.warning, event.message.to_string())).collect();
        assert_eq!(
            new,
            Vec::from_iter(expected.map(|(warning, text)| (Reason::ConditionChanged, warning, text.to_owned())))
        );
    }
}

#[test]
fn oversized_health_report_is_truncated_before_it_is_stored() {
    let mut world = World::new();
    let names = || (0..100).map(|number| format!("{number:03}{}", "x".repeat(1_000)));
    let long = "y".repeat(100_000);
    let nodes = names().collect();
    let condition = Condition { status: False, reason: long.clone(), message: long.clone(), nodes, since_ms: u64::MAX };
    let mut huge = record([(ApiServersReady, condition)]);
    huge.health.api_server_versions = names().map(|name| (name, long.clone())).collect();
    world.done(huge.clone());
    let (kept, versions) = (cluster(&world).condition(ApiServersReady), &cluster(&world).health.api_server_versions);
    assert_eq!(
        (kept.status, kept.nodes.len(), versions.len()),
        (False, limits::CONDITION_NODES_MAX, limits::ETCD_MEMBERS_MAX)
    );
    let mut words = kept.nodes.iter().chain(versions.keys()).chain(versions.values()).chain([&kept.reason]);
    assert!(words.all(|word| word.len() <= limits::CLAIM_MAX) && kept.message.len() <= limits::TEXT_MAX);
    assert!(!huge.changes_state(&world.state));
}

#[test]
fn switch_from_a_direct_api_server_connection_to_a_tunnel_is_recorded() {
    let mut world = World::new();
    let (direct, tunnel) = ("connected directly to c1.example:6443", "connected through the agent of cp1");
    let connected = |route| link(LinkCondition::Connected, route);
    assert!(cluster(&world).condition(ApiAccess).status == Unknown && connected(direct).changes_state(&world.state));
    world.done(connected(direct));
    assert_eq!([direct, "", tunnel].map(|route| connected(route).changes_state(&world.state)), [false, false, true]);
    let events = world.state.last_event;
    world.now_ms += 1_000;
    world.done(connected(tunnel));
    let public = RecordApiAccess { cluster_info_public: Some(true), ..connected("") };
    assert!(public.changes_state(&world.state));
    world.done(public.clone());
    assert!(!public.changes_state(&world.state) && !connected(tunnel).changes_state(&world.state));
    let access = cluster(&world).condition(ApiAccess);
    assert_eq!((access.status, access.message.as_str(), access.since_ms), (True, tunnel, world::START_MS));
    assert_eq!(world.state.last_event, events);

    world.done(link(LinkCondition::Unreachable, "refused"));
    assert!(!link(LinkCondition::Unreachable, "timed out").changes_state(&world.state));
    assert!(link(LinkCondition::Forbidden, "refused").changes_state(&world.state));
    let access = cluster(&world).condition(ApiAccess);
    assert_eq!((access.status, access.reason.as_str(), access.since_ms), (False, "Unreachable", world.now_ms));
}

/// Returns a formed cluster whose API is connected.
fn formed() -> World {
    let mut world = World::busy();
    world.settle();
    world.done(link(LinkCondition::Connected, ""));
    world
}

fn attach(world: &mut World, id: &str, change: impl FnOnce(&mut RecordHello)) {
    let id = NodeId::from(id);
    let mut hello = RecordHello { stream: Some(STREAM), ..world::hello(&id, world.node(&id).facts.clone()) };
    change(&mut hello);
    world.done(hello);
}

/// Returns `STATUS/REASON` of one condition of a node.
fn node_condition(world: &World, id: &str, kind: NodeCondition) -> String {
    let all = world.state.node_conditions(world.node(&id.into()), 0);
    let (_, condition) = all.into_iter().find(|(other, _)| *other == kind).unwrap();
    format!("{}/{}", condition.status, condition.reason)
}

#[test]
fn node_ready_condition_mirrors_the_kubernetes_node_while_the_api_server_is_reachable() {
    let mut world = formed();
    let count = |id: &str| world.state.node_conditions(world.node(&id.into()), 0).len();
    assert_eq!(["01node", "04node", "06node"].map(count), [6, 3, 0]);
    let ready = |world: &World| node_condition(world, "04node", NodeCondition::NodeReady);
    assert_eq!(ready(&world), "NotApplicable/Simulated");
    world.state.nodes.get_mut(&"04node".into()).unwrap().simulated = false;
    assert_eq!(ready(&world), "Unknown/NotObserved");
    let name = world::name(&world.node(&"04node".into()).label());
    for (seen, expected) in [(Some(false), "False/NotReady"), (None, "False/NodeMissing"), (Some(true), "True/Ready")] {
        let seen = seen.map(|ready| ApiNode {
            uid: "u".into(),
            ready,
            message: String::new(),
            kubelet_version: String::new(),
        });
        world.done(ObserveNodes { cluster: "c1".into(), nodes: [(name.clone(), seen)].into() });
        assert_eq!(ready(&world), expected);
    }
    let command = link(LinkCondition::Unreachable, "refused").into();
    let changes = world.command(CommandEnvelope { request: None, command }).changes;
    assert_eq!(ready(&world), "Unknown/APIUnavailable");
    assert!(changes.contains(&Change::Node("04node".into())), "watches must see the new condition");
}

#[test]
fn disk_degraded_condition_follows_the_agents_finding() {
    let mut world = formed();
    let finding = muster_model::facts::Finding::warning("DiskDegraded", "md127 lacks a disk", "replace it");
    attach(&mut world, "04node", |hello| hello.preflight.findings = vec![finding]);
    assert_eq!(node_condition(&world, "04node", NodeCondition::DiskDegraded), "True/DiskMissing");
    attach(&mut world, "04node", |_| {});
    let all = world.state.node_conditions(world.node(&"04node".into()), 0);
    assert!(all.iter().all(|(kind, _)| *kind != NodeCondition::DiskDegraded));
}

#[test]
fn static_pod_status_is_unknown_while_the_agent_is_disconnected() {
    let mut world = formed();
    let both = |world: &World| {
        [NodeCondition::AgentConnected, NodeCondition::StaticPodsReady]
            .map(|kind| node_condition(world, "01node", kind))
    };
    attach(&mut world, "01node", |hello| hello.preflight.stopped_pods = vec!["kube-scheduler".into()]);
    assert_eq!(both(&world), ["True/Connected", "False/Stopped"]);
    attach(&mut world, "01node", |hello| hello.preflight.unready_pods = vec!["etcd".into()]);
    assert_eq!(both(&world), ["True/Connected", "False/NotReady"]);
    attach(&mut world, "01node", |_| {});
    assert_eq!(both(&world), ["True/Connected", "True/Running"]);
    world.done(RecordDisconnection { node: "01node".into(), stream: STREAM, how: StreamEnd::Silent });
    assert_eq!(both(&world), ["False/Disconnected", "Unknown/AgentDisconnected"]);
}

#[test]
fn api_server_and_etcd_member_of_a_node_are_reported_ready_only_if_seen_to_be_healthy() {
    let mut world = formed();
    let members = ["cp1", "cp2"].map(|name| driver::member(name, false)).into();
    world.done(driver::observe_etcd(&world.state, &"c1".into(), members));
    for (whole, part) in
        [(ApiServersReady, NodeCondition::ApiServerReady), (EtcdMembersReady, NodeCondition::EtcdMemberReady)]
    {
        let mut parts = |status, reason, nodes: &[&str]| {
            let mut record = observed(whole, status, reason, nodes);
            record.health.api_server_versions = ["cp1", "cp2"].map(|name| (name.into(), "v1.36.2".into())).into();
            world.done(record);
            ["01node", "02node", "03node"].map(|id| node_condition(&world, id, part))
        };
        assert_eq!(parts(False, "Down", &["cp2"]), ["True/Ready", "False/Down", "Unknown/NotObserved"]);
        assert_eq!(parts(Unknown, "Stale", &[]), ["Unknown/Stale"; 3]);
        assert_eq!(parts(NotApplicable, "NoAccess", &[]), ["NotApplicable/NoAccess"; 3]);
    }
}

#[test]
fn no_control_plane_joins_while_its_etcd_quota_would_be_too_small() {
    let (mut world, c1) = (World::busy(), "c1".into());
    world.settle();
    let new = world.control_plane(7, "cp4");
    for (reason, is_blocked) in [(muster_state::etcd::JOIN_QUOTA_TOO_SMALL, true), ("NearQuota", false)] {
        world.done(observed(EtcdSpaceAvailable, False, reason, &[]));
        let reasons = [
            world.state.why_control_planes_wait(&world.state.clusters[&c1]),
            world.state.etcd_join_blocker(&c1, world.node(&new)),
        ];
        assert_eq!(reasons.map(|why| why.is_some_and(|why| why.to_string().contains("cluster file"))), [is_blocked; 2]);
    }
}
