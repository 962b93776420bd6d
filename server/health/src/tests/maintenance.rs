//! Tests of problems reported for upgrades and requested reboots.

use muster_proto::admin::v1::{
    ClusterMaintenance, EtcdMajority, NodeMaintenance, Rollout, node_maintenance::Step, rollout::Stage,
};

use super::*;

fn stop(reason: &str) -> Option<Problem> {
    (!reason.is_empty()).then(|| Problem::of(Kind::MaintenanceStopped, "").because(reason))
}

#[test]
fn upgrade_needs_attention_when_it_has_stopped_or_has_stalled_for_30_minutes() {
    let summarize = |stopped: &str, moved_s| {
        let (rollout, moved) = (Some(Rollout::default()), ago(moved_s));
        let maintenance = Some(ClusterMaintenance { rollout, moved, stopped: stop(stopped), ..Default::default() });
        let cluster = Cluster { id: "prod".into(), maintenance, ..Cluster::default() };
        crate::evaluate(&FleetView {
            clusters: vec![&cluster],
            status: Some(&mk_status()),
            now: noon(),
            ..FleetView::default()
        })
        .sentence
    };
    assert_eq!(summarize("", 1799), "No problems: 0 machines Ready, 3 servers, 1 cluster being upgraded.");
    assert_eq!(summarize("", 1800), "1 problem: the upgrade of prod has made no progress for 30m.");
    assert_eq!(summarize("w1 failed", 1), "1 problem: the upgrade of prod has stopped.");
}

#[test]
fn upgrade_that_was_cancelled_after_being_partly_applied_needs_attention() {
    let needs = |stage: &str, runs: &str, second: &str| {
        let stages = vec![Stage { version: "v1.37.0".into(), name: stage.into(), ..Stage::default() }];
        let rollout = Some(Rollout { stages, cancelled: true, ended: ago(1), ..Default::default() });
        let maintenance = Some(ClusterMaintenance { rollout, ..Default::default() });
        let mut spec = muster_model::ClusterSpec::default();
        spec.kubernetes.version = runs.into();
        let mut cluster = Cluster { id: "prod".into(), maintenance, spec: Some((&spec).into()), ..Cluster::default() };
        cluster.api_server_versions = [("cp1".into(), runs.into()), ("cp2".into(), second.into())].into();
        crate::evaluate(&FleetView {
            clusters: vec![&cluster],
            status: Some(&mk_status()),
            now: noon(),
            ..FleetView::default()
        })
        .sentence
        .contains("was cancelled before all control planes had v1.37.0")
    };
    assert!(needs("control-planes", "v1.36.2", "v1.37.0") && needs("control-planes", "v1.36.2", ""));
    assert!(!needs("control-planes", "v1.37.0", "v1.37.0") && !needs("prepare", "v1.36.2", ""));
    assert!(!needs("control-planes", "v1.36.2", "v1.36.2"), "a restore has undone it");
}

#[test]
fn rebooting_machine_is_reported_as_disconnected_only_after_its_deadline_to_reconnect() {
    let summarize = |left_s: i64| {
        let mut pool = mk_pool(10, &[(DisconnectCause::Stopped, 400); 2]);
        let maintenance = NodeMaintenance { reconnect_deadline: ago(-left_s), ..NodeMaintenance::default() };
        pool[..2].iter_mut().for_each(|node| node.maintenance = Some(maintenance.clone()));
        evaluate(&pool, &mk_status()).sentence
    };
    assert_eq!(summarize(1), "No action needed yet, but 2 machines have not returned from their reboots yet.");
    assert!(summarize(0).starts_with("1 problem: 2 machines"));
}

#[test]
fn rebooted_machine_without_a_running_kubelet_is_reported_as_a_problem_after_one_minute() {
    let summarize = |seconds| {
        let mut pool = mk_pool(3, &[]);
        let node = &mut pool[0];
        (node.phase, node.health_problem) = (Phase::WaitingForNodeReady.into(), HealthProblem::KubeletDown.into());
        node.phase_since = ago(seconds);
        node.maintenance = Some(NodeMaintenance { reconnect_deadline: ago(-600), ..NodeMaintenance::default() });
        let verdict = evaluate(&pool, &mk_status());
        assert_eq!((verdict.state(&pool[0]), verdict.problems.len()), (MachineState::NeedsAttention, 1));
        verdict.sentence
    };
    assert_eq!(summarize(59), "No action needed yet, but w0 has not returned from its reboot yet.");
    assert_eq!(summarize(60), "1 problem: w0 has no running kubelet.");
}

#[test]
fn stopped_rollout_names_all_failed_nodes() {
    let mut pool = mk_pool(6, &[]);
    let failed = NodeMaintenance { step: Step::Failed.into(), ..NodeMaintenance::default() };
    pool[..5].iter_mut().for_each(|node| node.maintenance = Some(failed.clone()));
    let rollout = Some(Rollout { generation: 2, ..Rollout::default() });
    let maintenance = Some(ClusterMaintenance { rollout, stopped: stop("w0 failed"), ..Default::default() });
    let cluster = Cluster { id: "prod".into(), maintenance, ..Cluster::default() };
    let verdict = crate::evaluate(&FleetView {
        nodes: pool.iter().collect(),
        clusters: vec![&cluster],
        status: Some(&mk_status()),
        now: noon(),
        ..FleetView::default()
    });
    assert_eq!(verdict.sentence, "1 problem: the rollout of prod has stopped.");
    let (reason, next) = (&verdict.problems[0].reason, verdict.problems[0].fix_line());
    assert!(reason.ends_with("w0, w1, w2, w3, w4") && next.contains("muster node retry --all"), "{reason}; {next}");
}

#[test]
fn etcd_majority_in_one_domain_is_a_notice() {
    let majority = EtcdMajority { domain: "rack=a".into(), nodes: vec!["cp1".into(), "cp2".into()], voters: 3 };
    let cluster = Cluster { id: "prod".into(), etcd_majority: Some(majority), ..Cluster::default() };
    assert_eq!(
        crate::evaluate(&FleetView { clusters: vec![&cluster], ..FleetView::default() }).sentence,
        "No action needed yet, but 2 of the 3 etcd members of prod share the domain rack=a."
    );
}
