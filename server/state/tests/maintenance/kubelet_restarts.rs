//! Tests of an operation that runs one job on each node.

use muster_model::facts::{Finding, KUBELET_DOWN};
use muster_state::operation::Kind;

use super::*;
use crate::operations::{cancel, outcome, retry};

fn restart(machines: &[u8]) -> MaintainNodes {
    MaintainNodes { nodes: machines.iter().map(|it| id(*it)).collect(), ..ask(NodeAction::RestartKubelet, &id(1)) }
}

impl Fleet {
    /// Lets the leader observe DNS, and returns the open restarts.
    pub(super) fn restarts(&mut self) -> Vec<Job> {
        self.world.done(self.sync());
        self.planned_jobs(JobKind::RestartKubelet)
    }

    /// Plans, and returns the open jobs of this kind.
    pub(super) fn planned_jobs(&mut self, kind: JobKind) -> Vec<Job> {
        self.world.now_ms += 1_000;
        self.advance();
        let open = self.world.state.nodes.values().flat_map(|node| node.open_jobs());
        open.filter(|job| job.kind == kind).cloned().collect()
    }
}

#[test]
fn kubelets_restart_one_control_plane_and_one_budget_at_a_time_without_a_drain() {
    let (mut fleet, mut batches) = (Fleet::new(), Vec::new());
    fleet.world.done(restart(&[1, 2, 3, 4, 5]));
    while outcome(&fleet.world, Kind::KubeletRestart) == "open" && batches.len() < 5 {
        let jobs = fleet.restarts();
        assert_eq!(fleet.restarts(), jobs, "no other job starts until these have ended");
        batches.push((jobs.iter().filter(|job| job.node <= id(3)).count(), jobs.len()));
        jobs.iter().for_each(|job| fleet.execute(job));
    }
    assert_eq!(batches, [(1, 2), (1, 2), (1, 1)]);
    assert_eq!(outcome(&fleet.world, Kind::KubeletRestart), "Succeeded");
    assert!((1..=5).all(|machine| fleet.step(&id(machine)).is_none()));
}

#[test]
fn failed_kubelet_restart_stops_the_operation_until_it_is_retried() {
    let mut fleet = Fleet::new();
    fleet.world.done(restart(&[4, 5]));
    let job = fleet.restarts().remove(0);
    fleet.end(&job, failed("no cgroups"));
    assert_eq!(fleet.restarts(), []);
    fleet.world.done(retry(&fleet.world, Kind::KubeletRestart));
    assert_eq!(fleet.restarts()[0].node, job.node);
    fleet.run();
    assert_eq!(outcome(&fleet.world, Kind::KubeletRestart), "Succeeded");
}

#[test]
fn kubelet_restart_waits_during_a_pause_unless_it_is_urgent_and_ends_when_cancelled() {
    let mut fleet = Fleet::new();
    fleet.world.done(steer(MaintenanceAction::Pause));
    fleet.world.done(restart(&[1, 2]));
    assert_eq!(fleet.restarts(), []);
    fleet.world.done(MaintainNodes { now: true, ..restart(&[1, 2]) });
    let job = fleet.restarts().remove(0);
    fleet.world.done(cancel(&fleet.world, Kind::KubeletRestart));
    fleet.execute(&job);
    assert_eq!((fleet.restarts(), outcome(&fleet.world, Kind::KubeletRestart).as_str()), (vec![], "Cancelled"));
}

#[test]
fn urgent_or_failed_kubelet_restart_does_not_affect_other_requests() {
    let mut fleet = Fleet::new();
    fleet.world.done(steer(MaintenanceAction::Pause));
    fleet.world.done(restart(&[4, 5]));
    fleet.world.done(MaintainNodes { now: true, ..restart(&[5]) });
    let jobs = fleet.restarts();
    assert_eq!(jobs.iter().map(|job| &job.node).collect::<Vec<_>>(), [&id(5)]);
    fleet.end(&jobs[0], failed("no cgroups"));
    fleet.world.done(MaintainNodes { now: true, ..restart(&[1]) });
    assert_eq!(fleet.restarts()[0].node, id(1));
}

#[test]
fn kubelet_of_a_worker_that_is_down_after_a_failed_reboot_restarts_although_another_one_uses_the_budget() {
    let mut fleet = Fleet::new();
    fleet.world.done(MaintainNodes { action: NodeAction::Reboot, now: true, ..restart(&[4, 5]) });
    fleet.run_to(&id(4), JobKind::Reboot);
    let reboots = fleet.planned_jobs(JobKind::Reboot);
    assert_eq!(reboots.len(), 2);
    reboots.iter().for_each(|job| fleet.end(job, failed("the kubelet did not start")));
    fleet.world.done(restart(&[4]));
    assert_eq!(fleet.restarts(), [], "a Ready node may still serve workloads");
    let finding = Finding::warning(KUBELET_DOWN, "the kubelet is not running", "start it");
    fleet.send_hello(&id(4), OLD, |hello| hello.preflight.findings.push(finding));
    assert_eq!(fleet.restarts()[0].node, id(4));
}

#[test]
fn kubelets_restart_only_after_dns_is_spread_and_never_on_two_of_its_nodes_at_once() {
    let mut fleet = Fleet::new();
    fleet.configure(|spec| spec.pools[1].max_unavailable = 2.into());
    fleet.connect();
    fleet.dns_nodes = vec![id(4), id(5)];
    fleet.dns_wait = Some("a DNS replica is moving".into());
    fleet.world.done(restart(&[4, 5]));
    assert_eq!(fleet.planned_jobs(JobKind::RestartKubelet), [], "no sync has shown the replicas");
    assert_eq!((fleet.restarts(), fleet.waits()), (vec![], vec![Wait::Dns]));
    fleet.dns_wait = None;
    for machine in [4, 5] {
        let jobs = fleet.restarts();
        assert_eq!(Vec::from_iter(jobs.iter().map(|job| job.node.clone())), [id(machine)]);
        fleet.execute(&jobs[0]);
    }
}

#[test]
fn urgent_kubelet_restart_does_not_wait_for_dns_to_be_spread() {
    let mut fleet = Fleet::new();
    fleet.connect();
    fleet.dns_nodes = vec![id(4)];
    fleet.dns_wait = Some("a DNS replica is moving".into());
    fleet.world.done(restart(&[4]));
    assert_eq!(fleet.restarts(), []);
    fleet.world.done(MaintainNodes { now: true, ..restart(&[4]) });
    assert_eq!(fleet.restarts().len(), 1);
}
