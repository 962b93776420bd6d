//! Tests of problems reported for upgrades and requested reboots.

use muster_proto::admin::v1::{ClusterMaintenance, ClusterUpgrade, NodeMaintenance, cluster_upgrade::Stage};

use super::*;

#[test]
fn upgrade_needs_attention_when_it_has_stopped_or_has_stalled_for_30_minutes() {
    let summarize = |stopped: &str, moved_s| {
        let (upgrade, moved) = (Some(ClusterUpgrade::default()), ago(moved_s));
        let maintenance = Some(ClusterMaintenance { upgrade, moved, stopped: stopped.into(), ..Default::default() });
        let cluster = Cluster { id: "prod".into(), maintenance, ..Cluster::default() };
        Verdict::evaluate(&FleetView {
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
    let needs = |stage: &str, runs: &str| {
        let stages = vec![Stage { version: "v1.37.0".into(), name: stage.into(), began: None }];
        let upgrade = Some(ClusterUpgrade { stages, cancelled: true, ended: ago(1), ..Default::default() });
        let maintenance = Some(ClusterMaintenance { upgrade, ..Default::default() });
        let mut spec = muster_cluster::ClusterSpec::default();
        spec.kubernetes.version = runs.into();
        let cluster = Cluster { id: "prod".into(), maintenance, spec: Some((&spec).into()), ..Cluster::default() };
        Verdict::evaluate(&FleetView {
            clusters: vec![&cluster],
            status: Some(&mk_status()),
            now: noon(),
            ..FleetView::default()
        })
        .sentence
        .contains("was cancelled before all control planes had v1.37.0")
    };
    assert!(needs("control-planes", "v1.36.2"));
    assert!(!needs("control-planes", "v1.37.0") && !needs("fetch", "v1.36.2"));
}

#[test]
fn rebooting_machine_is_reported_as_disconnected_only_after_its_deadline_to_reconnect() {
    let summarize = |left_s: i64| {
        let mut pool = mk_pool(10, &[(DisconnectCause::Stopped, 400); 2]);
        let maintenance = NodeMaintenance { reconnect_deadline: ago(-left_s), ..NodeMaintenance::default() };
        pool[..2].iter_mut().for_each(|node| node.maintenance = Some(maintenance.clone()));
        evaluate(&pool, &mk_status()).sentence
    };
    assert!(summarize(1).starts_with("No problems") && summarize(0).starts_with("1 problem: 2 machines"));
}
