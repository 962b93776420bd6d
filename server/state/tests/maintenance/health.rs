//! Tests of the health conditions and API server versions that block maintenance.

use muster_model::condition::{
    ClusterCondition::{self, *},
    ConditionStatus::{self, False, NotApplicable, True, Unknown},
};
use muster_state::{command::AdoptNode, record::ClusterHealth};

use super::*;
use crate::conditions::observed;

const CONTROL_PLANE_CONDITIONS: [ClusterCondition; 7] = [
    EtcdQuorum,
    EtcdWritable,
    EtcdMembersReady,
    ApiServersReady,
    EndpointReady,
    ControllerManagerReady,
    SchedulerReady,
];

impl Fleet {
    fn observe(&mut self, kind: ClusterCondition, status: ConditionStatus, nodes: &[&str]) {
        let mut record = observed(kind, status, "Test", nodes);
        record.health.api_server_versions = self.cluster().health.api_server_versions.clone();
        self.world.done(record);
    }

    fn is_held_back(&self) -> bool {
        self.waits().iter().any(|wait| matches!(wait, Wait::Unhealthy(_)))
    }

    fn single() -> Self {
        let mut world = World::new();
        world.control_plane(1, "cp1");
        Self::from_world(world)
    }
}

#[test]
fn unhealthy_control_plane_blocks_upgrades_and_drains() {
    let mut fleet = Fleet::new();
    fleet.observe(EtcdQuorum, False, &[]);
    fleet.world.done(upgrade(&[NEW]));
    fleet.world.done(ask(NodeAction::Drain, &id(4)));
    fleet.run();
    assert_eq!((fleet.done.len(), fleet.jobs(JobKind::PrepareUpdate).len()), (5, 5), "fetching stops nothing");
    for kind in CONTROL_PLANE_CONDITIONS {
        for status in [False, Unknown] {
            fleet.observe(kind, status, &[]);
            fleet.advance();
            assert!(matches!(fleet.waits()[..], [Wait::Unhealthy(0), Wait::Unhealthy(_)]), "{kind} is {status}");
        }
        fleet.observe(kind, NotApplicable, &[]);
        assert!(!fleet.is_held_back(), "{kind}");
    }
    fleet.observe(NodesReady, False, &[]);
    fleet.observe(EtcdSpaceAvailable, False, &[]);
    fleet.run();
    assert_eq!((fleet.jobs(JobKind::UpdateControlPlane).len(), fleet.step(&id(4))), (3, Some(Step::Held)));
}

#[test]
fn nodes_are_not_drained_until_cluster_health_has_been_observed() {
    let mut fleet = Fleet::new();
    fleet.world.state.clusters.get_mut(&"c1".into()).unwrap().health = ClusterHealth::default();
    fleet.world.done(ask(NodeAction::Drain, &id(4)));
    fleet.run();
    assert!(fleet.is_held_back() && fleet.step(&id(4)).is_none());
}

#[test]
fn dns_failure_blocks_drains_but_not_control_plane_upgrade() {
    let mut fleet = Fleet::new();
    fleet.observe(DnsReady, False, &[]);
    fleet.world.done(upgrade(&[NEW]));
    fleet.run();
    assert_eq!((fleet.jobs(JobKind::UpdateControlPlane).len(), fleet.jobs(JobKind::UpdateKubelet).len()), (3, 0));
    assert!(fleet.is_held_back());
    fleet.observe(DnsReady, True, &[]);
    fleet.run();
    assert_eq!(fleet.cluster().maintenance.running(), None);
}

#[test]
fn unhealthy_cluster_still_allows_urgent_reboots_and_rebooting_the_faulty_node() {
    let mut fleet = Fleet::new();
    fleet.observe(ApiServersReady, False, &["cp2"]);
    fleet.observe(SchedulerReady, Unknown, &[]);
    fleet.world.done(MaintainNodes { nodes: [1, 2, 4].map(id).into(), ..ask(NodeAction::Reboot, &id(1)) });
    fleet.run();
    assert_eq!(fleet.jobs(JobKind::Reboot), [id(2)]);
    fleet.world.done(MaintainNodes { now: true, ..ask(NodeAction::Reboot, &id(5)) });
    fleet.run();
    assert_eq!(fleet.jobs(JobKind::Reboot), [id(2), id(5)]);
    assert_eq!(fleet.cluster().blocking_condition("cp1", true), Some(ApiServersReady), "False comes before Unknown");
}

#[test]
fn dns_failure_does_not_block_draining_the_node_that_causes_it() {
    let mut fleet = Fleet::new();
    fleet.observe(DnsReady, False, &["w1"]);
    assert_eq!(fleet.cluster().blocking_condition("w1", true), None);
    assert_eq!(fleet.cluster().blocking_condition("w2", true), Some(DnsReady));
    fleet.observe(SchedulerReady, False, &[]);
    assert_eq!(fleet.cluster().blocking_condition("w1", true), Some(SchedulerReady));
}

#[test]
fn failed_control_plane_upgrade_can_be_retried_while_cluster_health_is_unknown() {
    for mut fleet in [Fleet::single(), Fleet::new()] {
        fleet.world.done(upgrade(&[NEW]));
        let job = fleet.run_to(&id(1), JobKind::UpdateControlPlane);
        fleet.end(&job, failed("the API server does not start"));
        CONTROL_PLANE_CONDITIONS.into_iter().for_each(|kind| fleet.observe(kind, Unknown, &[]));
        fleet.world.done(RetryNode { node: id(1), automatic: false });
        fleet.run();
        assert_eq!(fleet.jobs(JobKind::UpdateControlPlane), [id(1)], "the others wait for a healthy cluster");
        CONTROL_PLANE_CONDITIONS.into_iter().for_each(|kind| fleet.observe(kind, True, &[]));
        fleet.run();
        assert_eq!(fleet.cluster().maintenance.running(), None, "{:?}", fleet.waits());
    }
}

#[test]
fn kubelet_of_a_sole_control_plane_is_updated_after_those_of_the_workers() {
    let mut world = World::new();
    world.control_plane(1, "cp1");
    world.worker(4);
    world.worker(5);
    let mut fleet = Fleet::from_world(world);
    fleet.world.done(upgrade(&[NEW]));
    fleet.run();
    assert_eq!(fleet.jobs(JobKind::UpdateKubelet)[2..], [id(1)]);
}

#[test]
fn sole_control_plane_finishes_its_maintenance_even_though_draining_it_stops_dns() {
    let mut fleet = Fleet::single();
    fleet.world.done(upgrade(&[NEW]));
    fleet.run_to(&id(1), JobKind::UpdateKubelet);
    fleet.observe(DnsReady, False, &[]);
    fleet.run();
    assert_eq!((fleet.cluster().maintenance.running(), fleet.step(&id(1))), (None, None));

    fleet.observe(DnsReady, True, &[]);
    fleet.world.done(ask(NodeAction::Drain, &id(1)));
    fleet.run();
    fleet.observe(DnsReady, False, &[]);
    fleet.world.done(ask(NodeAction::Reboot, &id(1)));
    fleet.run();
    assert_eq!((fleet.jobs(JobKind::Reboot), fleet.step(&id(1))), (vec![id(1)], Some(Step::Held)));
}

/// Returns a fleet whose control planes are upgraded but whose API servers have not yet reported
/// the new version.
fn at_settings() -> Fleet {
    let mut fleet = Fleet { reports_versions: false, ..Fleet::new() };
    fleet.world.done(upgrade(&[NEW]));
    fleet.run();
    assert_eq!((fleet.cluster().maintenance.stage(), fleet.waits()), (Some(Stage::Settings), vec![Wait::Settings]));
    fleet
}

#[test]
fn kubelet_upgrade_is_blocked_until_all_api_servers_report_the_new_version() {
    let mut fleet = at_settings();
    [1, 2].into_iter().for_each(|machine| fleet.api_server_reports(&id(machine), NEW));
    for version in ["", OLD] {
        fleet.api_server_reports(&id(3), version);
        fleet.run();
        assert_eq!(fleet.waits(), [Wait::Settings], "{version:?}");
    }
    fleet.api_server_reports(&id(3), NEW);
    fleet.run_to(&id(1), JobKind::UpdateKubelet);
}

#[test]
fn late_joining_control_plane_is_upgraded_before_kubelets() {
    let mut fleet = at_settings();
    let late = fleet.world.control_plane(7, "cp4");
    fleet.send_hello(&late, OLD, |_| {});
    fleet.world.done(AdoptNode { node: late.clone() });
    fleet.world.settle();
    fleet.api_server_reports(&late, OLD);
    (1..=3).for_each(|machine| fleet.api_server_reports(&id(machine), NEW));
    fleet.run_to(&late, JobKind::UpdateControlPlane);
    assert_eq!(fleet.jobs(JobKind::UpdateKubelet), []);
}
