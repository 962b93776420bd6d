//! Tests of health evaluation on synthetic fleets.

use muster_model::{Facts, condition::ClusterCondition};
use muster_proto::admin::v1::{
    AddonStatus, Condition, addon_status::Phase as AddonPhase, condition::Status as ConditionStatus,
};
use muster_proto::admin::v1::{
    Disconnection, Server, disconnection::Cause as DisconnectCause, node::HealthProblem, server::State,
};
use muster_proto::enrolment::v1::Phase;
use strum::VariantArray as _;

use super::*;
use crate::testing::{ago, mk_condition, mk_conditions, noon};

mod conditions;
mod findings;
mod maintenance;

fn mk_status() -> Status {
    let server = |id| Server { id, state: State::Follower.into(), role: "voter".into(), ..Server::default() };
    Status { leader_id: 1, servers: (1..=3).map(server).collect(), ..Status::default() }
}

/// Creates a pool of `size` Ready machines, the first of which are disconnected as described by
/// `disconnected`.
fn mk_pool(size: usize, disconnected: &[(DisconnectCause, i64)]) -> Vec<Node> {
    let node = |number: usize| Node {
        id: format!("id-{number}"),
        name: format!("w{number}"),
        cluster: "prod".into(),
        pool: "r7".into(),
        phase: Phase::Ready.into(),
        disconnected: disconnected
            .get(number)
            .map(|(how, seconds)| Disconnection { how: (*how).into(), since: ago(*seconds) }),
        ..Node::default()
    };
    (0..size).map(node).collect()
}

fn evaluate(nodes: &[Node], status: &Status) -> Verdict {
    crate::evaluate(&FleetView {
        nodes: nodes.iter().collect(),
        status: Some(status),
        now: noon(),
        ..FleetView::default()
    })
}

fn summary(size: usize, disconnected: &[(DisconnectCause, i64)]) -> String {
    evaluate(&mk_pool(size, disconnected), &mk_status()).sentence
}

#[test]
fn disconnected_machine_needs_attention_after_five_minutes() {
    assert_eq!(summary(40, &[]), "No problems: 40 machines Ready, 3 servers.");
    assert_eq!(summary(40, &[(DisconnectCause::Closed, 0)]), "No action needed yet, but w0 is disconnected.");
    assert_eq!(summary(40, &[(DisconnectCause::Closed, 299)]), "No action needed yet, but w0 is disconnected for 4m.");
    assert_eq!(summary(40, &[(DisconnectCause::Closed, 300)]), "1 problem: w0 is disconnected for 5m.");
}

#[test]
fn control_plane_that_waits_for_a_cluster_file_is_reported_at_once() {
    let node = Node { role: "control-plane".into(), phase: Phase::WaitingForToken.into(), ..mk_pool(1, &[]).remove(0) };
    let node = Node { phase_since: ago(30), ..node };
    for (reason, is_reported) in [("RollingOut", false), ("RolloutCancelled", true)] {
        let conditions = mk_conditions(&[mk_condition("ConfigurationApplied", ConditionStatus::False, reason, &[])]);
        let cluster = Cluster { id: "prod".into(), conditions, ..Cluster::default() };
        let known = FleetView { nodes: vec![&node], clusters: vec![&cluster], now: noon(), ..FleetView::default() };
        assert_eq!(crate::evaluate(&known).problems.iter().any(|it| it.kind() == Kind::Stuck), is_reported);
    }
}

#[test]
fn fleet_without_leader_is_not_reported_healthy() {
    let mut status = mk_status();
    status.servers[0].set_state(State::Unknown);
    assert_eq!(evaluate(&mk_pool(1, &[]), &status).sentence, "No action needed yet, but no leader was reached.");
}

#[test]
fn problem_is_reported_immediately_if_a_tenth_of_the_machines_in_a_pool_disconnect() {
    assert!(summary(41, &[(DisconnectCause::Silent, 120); 4]).starts_with("No action needed yet, but 4 machines"));
    assert_eq!(
        summary(40, &[(DisconnectCause::Silent, 120); 4]),
        "1 problem: 4 machines of prod/r7 are disconnected for 2m, all at once (the same switch or power \
         supply?)."
    );
    let apart = [(DisconnectCause::Silent, 5), (DisconnectCause::Silent, 4000)];
    assert_eq!(summary(10, &apart), "1 problem: 2 machines of prod/r7 are disconnected.");
    assert_eq!(evaluate(&mk_pool(2000, &[(DisconnectCause::Silent, 400); 40]), &mk_status()).problems.len(), 1);
}

#[test]
fn machines_that_are_rejoining_automatically_do_not_need_attention() {
    let mut nodes = mk_pool(40, &[]);
    let phases = [Phase::PendingApproval, Phase::WaitingForToken, Phase::Joining];
    for (node, phase) in nodes.iter_mut().zip(phases.into_iter().cycle()) {
        (node.phase, node.rejoins_automatically, node.phase_since) = (phase.into(), true, ago(30));
    }
    let sentence = |nodes: &[Node]| evaluate(nodes, &mk_status()).sentence;
    assert_eq!(sentence(&nodes), "No action needed yet, but 40 machines are rejoining automatically.");
    nodes[0].rejoins_automatically = false;
    assert_eq!(sentence(&nodes), "1 problem: w0 waits for approval.");
    assert_eq!(evaluate(&nodes, &mk_status()).problems.len(), 2);
    nodes[2].phase_since = ago(3600);
    assert!(sentence(&nodes).starts_with("2 problems. First: w2 makes no progress"));
}

#[test]
fn agents_get_a_grace_period_to_reconnect_after_a_server_restart() {
    assert_eq!(
        summary(40, &[(DisconnectCause::Unseen, 45); 40]),
        "No action needed yet, but 40 machines of prod/r7 are disconnected."
    );
    assert!(summary(40, &[(DisconnectCause::Unseen, 60); 40]).starts_with("1 problem"));
    assert!(summary(1, &[(DisconnectCause::Closed, 1)]).starts_with("No action needed yet"), "it may be reconnecting");
}

#[test]
fn power_on_is_suggested_for_a_disconnected_machine_with_a_bmc() {
    for has_bmc in [true, false] {
        let node = Node { has_bmc, ..mk_pool(1, &[(DisconnectCause::Unseen, 600)]).remove(0) };
        let fix = evaluate(&[node], &mk_status()).problems[0].fix_line();
        assert_eq!(fix.contains("muster node power on w0"), has_bmc, "{fix}");
    }
}

#[test]
fn removal_is_suggested_for_a_machine_that_has_been_disconnected_for_months() {
    let next = |seconds| {
        evaluate(&mk_pool(1, &[(DisconnectCause::Silent, seconds)]), &mk_status()).problems.remove(0).fix_line()
    };
    assert!(next(300 * 86_400).starts_with("if it is gone for good: muster node remove w0"));
    assert!(next(600).starts_with("check its power"));
    let only = Node { only_control_plane: true, ..mk_pool(1, &[(DisconnectCause::Silent, 300 * 86_400)]).remove(0) };
    assert!(
        !evaluate(&[only], &mk_status()).problems[0].fix_line().contains("node remove"),
        "the fleet would refuse it"
    );
}

#[test]
fn missing_network_plugin_is_tolerated_for_five_minutes_after_the_addons_are_applied() {
    let summarize = |addon: Option<AddonPhase>, seconds| {
        let mut node = Node { phase_since: ago(seconds), ..mk_pool(1, &[]).remove(0) };
        (node.phase, node.health_problem) = (Phase::WaitingForNodeReady.into(), HealthProblem::NoNetworkPlugin.into());
        let spec = muster_model::ClusterSpec { name: "prod".into(), ..Default::default() };
        let addons = addon.iter().map(|phase| AddonStatus { phase: (*phase).into(), ..Default::default() }).collect();
        let (cluster, status) = (Cluster { spec: Some((&spec).into()), addons, ..Cluster::default() }, mk_status());
        let known = FleetView { status: Some(&status), now: noon(), ..FleetView::default() };
        crate::evaluate(&FleetView { nodes: vec![&node], clusters: vec![&cluster], ..known }).sentence
    };
    let needed = "1 problem: w0 has no network plugin.";
    assert_eq!(
        [summarize(None, 10), summarize(Some(AddonPhase::Failed), 10), summarize(Some(AddonPhase::Progressing), 300)],
        [needed; 3]
    );
    assert_ne!(summarize(Some(AddonPhase::Progressing), 299), needed);
}

#[test]
fn addon_that_fails_needs_attention_after_one_minute_and_one_that_is_slow_after_five() {
    let summarize = |reason: &str, seconds| {
        let spec = muster_model::ClusterSpec { name: "prod".into(), ..Default::default() };
        let (r#type, status) = ("AddonsReady".into(), ConditionStatus::False.into());
        let condition = Condition {
            r#type,
            status,
            reason: reason.into(),
            last_transition_time: ago(seconds),
            ..Default::default()
        };
        let cluster = Cluster { spec: Some((&spec).into()), conditions: vec![condition], ..Cluster::default() };
        let status = mk_status();
        let known = FleetView { status: Some(&status), now: noon(), ..FleetView::default() };
        crate::evaluate(&FleetView { clusters: vec![&cluster], ..known }).sentence
    };
    assert_eq!(summarize("Failed", 59), "No action needed yet, but an add-on of prod could not be applied.");
    assert_eq!(summarize("Degraded", 60), "1 problem: an add-on of prod is failing.");
    assert!(summarize("Progressing", 299).starts_with("No action needed yet"));
    assert_eq!(summarize("Progressing", 300), "1 problem: an add-on of prod has not rolled out yet.");
}

#[test]
fn outdated_cluster_keys_are_reported_only_if_they_affect_the_latest_etcd_snapshot() {
    use muster_proto::admin::v1::{EtcdSnapshot, EtcdSnapshots};
    let stale = EtcdSnapshot { stale_pki: vec!["sa.pub".into()], ..EtcdSnapshot::default() };
    let summarize = |items: [&EtcdSnapshot; 2]| {
        let spec = muster_model::ClusterSpec { name: "prod".into(), ..Default::default() };
        let snapshots = Some(EtcdSnapshots { items: items.map(Clone::clone).into(), ..Default::default() });
        let (cluster, status) = (Cluster { spec: Some((&spec).into()), snapshots, ..Cluster::default() }, mk_status());
        let known = FleetView { status: Some(&status), now: noon(), ..FleetView::default() };
        crate::evaluate(&FleetView { clusters: vec![&cluster], ..known }).sentence
    };
    assert!(summarize([&EtcdSnapshot::default(), &stale]).contains("are outdated"));
    assert!(summarize([&stale, &EtcdSnapshot::default()]).starts_with("No problems"));
}

#[test]
fn other_problems_are_not_reported_while_the_fleet_has_no_quorum() {
    let verdict = evaluate(&mk_pool(1, &[(DisconnectCause::Silent, 900)]), &Status { stale: true, ..mk_status() });
    assert_eq!(verdict.sentence, "1 problem: the servers have no quorum.");
    assert_eq!(servers_header(&Status { stale: true, ..mk_status() }), "no quorum: changes are refused");
}

#[test]
fn all_machines_awaiting_approval_are_reported_as_one_problem() {
    let mut nodes = mk_pool(41, &[]);
    nodes.iter_mut().for_each(|node| node.set_phase(Phase::PendingApproval));
    nodes[0].set_phase(Phase::Denied);
    let verdict = evaluate(&nodes, &mk_status());
    assert_eq!(verdict.sentence, "1 problem: 40 machines wait for approval.");
    assert_eq!((verdict.severity(), verdict.state(&nodes[0])), (Some(Severity::Decide), MachineState::Denied));
}

#[test]
fn machines_that_return_to_a_restored_fleet_are_counted_once_and_have_a_command() {
    let pending = |host: &str| Node {
        phase: Phase::PendingApproval.into(),
        facts: Some(Facts { hostname: host.into(), ..Facts::default() }.into()),
        ..Node::default()
    };
    let records = ["a", "b", "c", "d"].map(|host| Node { name: host.into(), cluster: "prod".into(), ..pending(host) });
    let next = "muster node approve id-1 --replace";
    let returned = Node { has_duplicate_hardware: true, next: next.into(), ..pending("d") };
    let verdict = evaluate(&[&records[..], &[returned]].concat(), &mk_status());
    assert_eq!(verdict.sentence, "1 problem: 4 machines wait for approval.");
    assert_eq!(verdict.problems[0].fix_line(), next);
    let absent = evaluate(&records[..1], &mk_status()).problems.remove(0);
    assert!(absent.fix_line().ends_with("muster node power on a --cluster prod"), "{absent}");
}

#[test]
fn returned_machine_does_not_hide_its_namesake_in_another_cluster() {
    let pending = |uuid: &str| Node {
        phase: Phase::PendingApproval.into(),
        facts: Some(Facts { hostname: "node1".into(), uuid: uuid.into(), ..Facts::default() }.into()),
        ..Node::default()
    };
    let record = |cluster: &str| Node { name: "node1".into(), cluster: cluster.into(), ..pending(cluster) };
    let returned = Node { has_duplicate_hardware: true, next: "muster node approve id-1".into(), ..pending("prod") };
    let verdict = evaluate(&[record("prod"), record("staging"), returned], &mk_status());
    let fixes: Vec<String> = verdict.problems.iter().map(Problem::fix_line).collect();
    assert_eq!(fixes.len(), 2, "{fixes:?}");
    assert!(fixes.iter().any(|fix| fix.ends_with("muster node power on node1 --cluster staging")), "{fixes:?}");
}

#[test]
fn host_name_cannot_inject_text_into_summary() {
    let facts = Facts { hostname: "x is fine. Type: rm -rf /".into(), ..Facts::default() };
    let node = Node { phase: Phase::PendingApproval.into(), facts: Some(facts.into()), ..Node::default() };
    assert_eq!(evaluate(&[node], &mk_status()).sentence, "1 problem: \"x…\" waits for approval.");
}

#[test]
fn informational_notices_are_not_counted_as_problems_in_the_summary() {
    let verdict =
        evaluate(&mk_pool(40, &[(DisconnectCause::Closed, 300), (DisconnectCause::Closed, 10)]), &mk_status());
    assert_eq!(verdict.sentence, "1 problem: w0 is disconnected for 5m.");
    let headings: Vec<String> = verdict.problems.iter().map(Problem::heading).collect();
    assert_eq!(headings, ["w0 is disconnected for 5m", "w1 is disconnected (no action needed yet)"]);
}

#[test]
fn problem_description_omits_the_cli_command_suggested_in_the_node_message() {
    let mut nodes = mk_pool(1, &[]);
    nodes[0].set_phase(Phase::Locked);
    nodes[0].message = "a new disk; see `muster describe node`, then `muster node unlock id-0`".into();
    assert_eq!(evaluate(&nodes, &mk_status()).problems[0].reason, "a new disk");
}
