//! Tests of the defragmentation of etcd.

use muster_model::condition::{ClusterCondition::EtcdWritable, ConditionStatus::False};
use muster_state::{
    command::{EtcdObserved, ObserveEtcd},
    etcd::{NO_SPACE, record::EtcdDatabases},
    operation::Kind,
    record::{EtcdMember, WatchedMember},
};

use super::*;
use crate::operations::{cancel, outcome, retry};

fn defragment() -> MaintainNodes {
    MaintainNodes { nodes: (1..=3).map(id).collect(), ..ask(NodeAction::Defragment, &id(1)) }
}

impl Fleet {
    fn observe_members(&mut self, count: u8) {
        let member = |machine: u8| {
            let name = self.world.node(&id(machine)).label();
            let peer_urls = vec![format!("https://{name}:2380")];
            let member = EtcdMember { id: machine.to_string(), name, peer_urls, learner: false };
            WatchedMember { member, healthy: true, version: String::new() }
        };
        let seen = EtcdObserved::Members((1..=count).map(member).collect());
        self.world.done(ObserveEtcd { cluster: "c1".into(), after: 0, seen });
    }

    fn observe_databases(&mut self, leader: u8, fragmented: &[u8]) {
        let (leader, fragmented) = (Some(leader.to_string()), fragmented.iter().map(u8::to_string).collect());
        let seen = EtcdObserved::Databases(EtcdDatabases { leader, fragmented });
        self.world.done(ObserveEtcd { cluster: "c1".into(), after: 0, seen });
    }

    /// Plans, and returns the only open defragmentation job, if there is one.
    fn defragmenting(&mut self) -> Option<Job> {
        // An automatic operation starts in one plan, and its job in the next.
        self.planned_jobs(JobKind::DefragmentEtcd);
        let mut jobs = self.planned_jobs(JobKind::DefragmentEtcd);
        assert!(jobs.len() <= 1, "{jobs:?}");
        jobs.pop()
    }

    /// Configures a maintenance window that opens this many hours after the current hour began.
    fn set_window_in(&mut self, hours: u64) {
        let hour = (self.world.now_ms / 3_600_000 + hours) % 24;
        self.configure(|spec| spec.maintenance = vec![format!("{hour:02}:00-{:02}:00", (hour + 2) % 24)]);
    }
}

#[test]
fn members_are_defragmented_one_at_a_time_and_the_current_leader_last() {
    let mut fleet = Fleet::new();
    fleet.observe_members(3);
    fleet.observe_databases(1, &[]);
    fleet.world.done(defragment());
    for (expected, next_leader) in [(2, 3), (1, 3), (3, 3)] {
        let job = fleet.defragmenting().unwrap();
        assert_eq!(job.node, id(expected));
        fleet.observe_databases(next_leader, &[]);
        fleet.execute(&job);
    }
    assert_eq!(outcome(&fleet.world, Kind::Defragmentation), "Succeeded");
}

#[test]
fn failed_first_member_is_retried_although_it_has_become_the_leader() {
    let mut fleet = Fleet::new();
    fleet.observe_members(3);
    fleet.world.done(defragment());
    let job = fleet.defragmenting().unwrap();
    fleet.end(&job, failed("the disk is full"));
    fleet.observe_databases(1, &[]);
    assert_eq!(fleet.defragmenting(), None);
    fleet.world.done(retry(&fleet.world, Kind::Defragmentation));
    assert_eq!(fleet.defragmenting().unwrap().node, id(1));
}

#[test]
fn components_that_crash_hold_back_a_defragmentation_unless_etcd_is_full() {
    let mut fleet = Fleet::new();
    fleet.observe_members(3);
    for (machine, pod) in [(2, "kube-scheduler"), (3, "kube-apiserver")] {
        fleet.send_hello(&id(machine), OLD, |hello| hello.preflight.stopped_pods = vec![pod.to_owned()]);
    }
    fleet.world.done(defragment());
    assert_eq!(fleet.defragmenting(), None);
    fleet.world.done(crate::conditions::observed(EtcdWritable, False, NO_SPACE, &[]));
    fleet.world.done(defragment());
    assert!(fleet.defragmenting().is_some());
}

#[test]
fn defragmentation_starts_by_itself_only_with_three_members_in_a_configured_window() {
    for (members, window, fragmented, starts) in [
        (3, Some(0), &[2_u8][..], true),
        (3, Some(0), &[], false),
        (3, Some(6), &[2], false),
        (3, None, &[2], false),
        (2, Some(0), &[2], false),
    ] {
        let mut fleet = Fleet::new();
        window.into_iter().for_each(|hours| fleet.set_window_in(hours));
        fleet.observe_members(members);
        fleet.observe_databases(1, fragmented);
        let job = fleet.defragmenting();
        assert_eq!(job.as_ref().map(|job| job.node.clone()), starts.then(|| id(2)), "{members} {window:?}");
        if let Some(job) = job {
            fleet.world.done(cancel(&fleet.world, Kind::Defragmentation));
            fleet.execute(&job);
            assert_eq!(fleet.defragmenting(), None, "it does not start again in this window");
        }
    }
}
