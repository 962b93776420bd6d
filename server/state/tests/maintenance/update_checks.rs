//! Tests of the `check-update` jobs that are started when an upgrade is planned.

use muster_model::{artifact::FROM_SERVERS, enums::SoftwareSource, maintenance::upgrade::NamedFile};
use muster_state::command::CheckUpdate;

use super::*;

fn check(versions: &[&str]) -> CheckUpdate {
    let releases = versions.iter().map(|version| Release { version: (*version).into(), files: Vec::new() }).collect();
    CheckUpdate { cluster: "c1".into(), releases, package_repository: None }
}

fn checks(fleet: &Fleet, machine: u8) -> Vec<Job> {
    fleet.world.node(&id(machine)).jobs.iter().filter(|job| job.kind == JobKind::CheckUpdate).cloned().collect()
}

#[test]
fn update_check_runs_on_connected_nodes_that_need_the_release_and_takes_no_cluster_lock() {
    let mut fleet = Fleet::new();
    fleet.send_hello(&id(4), NEW, |_| {});
    fleet.disconnect(&id(5));
    let last_event = fleet.world.state.last_event;
    fleet.world.done(check(&["v1.38.1"]));
    fleet.world.done(check(&[OLD]));
    assert_eq!([1, 2, 3, 4, 5].map(|machine| checks(&fleet, machine).len()), [1, 1, 1, 1, 0]);
    assert!(fleet.world.state.exclusive_job(&"c1".into()).is_none());
    let job = checks(&fleet, 1).remove(0);
    fleet.end(&job, JobOutcome::Failed { cause: "PreflightFailed".into(), message: "missing".into(), clean: true });
    let ended = checks(&fleet, 1).remove(0);
    assert_eq!(ended.evidence.message.quoted_text(), Some("missing"));
    assert_eq!(ended.task(), Some(&JobArgument::None));
    assert_eq!(fleet.world.state.last_event, last_event);
}

#[test]
fn number_of_check_update_jobs_per_node_is_capped() {
    let mut fleet = Fleet::new();
    for _ in 0..10 {
        fleet.world.done(check(&[NEW]));
    }
    assert_eq!(checks(&fleet, 1).len(), 6);
    assert!(fleet.world.apply(check(&["latest"])).is_err());
}

#[test]
fn upgrade_of_a_bundle_pool_takes_its_files_from_the_bundle_unless_the_release_has_them() {
    let mut fleet = Fleet::new();
    fleet.world.done(world::record_server(1));
    (1..=5).for_each(|it| fleet.send_hello(&id(it), OLD, |hello| hello.facts.architecture = "x86_64".into()));
    fleet.configure(|spec| spec.pools[1].install.software = Some(SoftwareSource::Bundle));
    fleet.world.done(check(&[NEW]));
    assert_eq!([1, 4].map(|machine| checks(&fleet, machine).len()), [1, 0], "the plan reports a missing bundle");
    fleet.world.done(crate::artifacts::add(crate::artifacts::bundle(NEW)));
    let mut rollout = upgrade(&[NEW]);
    let runc = NamedFile { name: "runc".into(), url: "/runc".into(), sha256: "a".repeat(64), ..NamedFile::default() };
    let crictl = NamedFile { name: "crictl.tar.gz".into(), ..runc.clone() };
    rollout.releases[0].files.extend([runc.clone(), crictl.clone()]);
    fleet.world.done(rollout);
    fleet.run();
    let target = |machine| -> Target {
        let done = fleet.done.iter().find(|(node, kind, _)| *node == id(machine) && *kind == JobKind::UpdateKubelet);
        done.unwrap().2.update_target().unwrap().clone()
    };
    assert_eq!((target(1).software, target(1).files), (None, vec![runc, crictl]));
    let worker = target(4);
    let urls = |name: &str| Vec::from_iter(worker.files.iter().filter(|it| it.name == name).map(|it| it.url.as_str()));
    assert_eq!((urls("runc"), urls("kubelet")), (vec!["/runc"], vec![FROM_SERVERS]));
    assert_eq!((urls("crictl.tar").len(), urls("containerd.tar").len()), (0, 1));
    let kubelet = worker.files.iter().find(|it| it.name == "kubelet").unwrap();
    assert_eq!((kubelet.sha256.clone(), kubelet.size), ("e".repeat(64), 28));
    assert_eq!((kubelet.compressed_sha256.clone(), kubelet.compressed_size), (format!("{:064x}", 1), 7));
    assert_eq!(worker.software, Some(SoftwareSource::Bundle));
}

fn with_five_workers() -> Fleet {
    let mut world = World::busy();
    for machine in 7..=9 {
        world.worker(machine);
    }
    Fleet::from_world(world)
}

/// Upgrades a cluster with 5 workers until its first disruption. `change` edits the last worker's report.
fn started_upgrade(change: fn(&mut RecordHello)) -> Fleet {
    let mut fleet = with_five_workers();
    fleet.send_hello(&id(9), OLD, change);
    fleet.world.done(upgrade(&[NEW]));
    fleet.run_to(&id(1), JobKind::UpdateControlPlane);
    fleet
}

#[test]
fn workers_get_their_images_first_and_their_binaries_two_batches_ahead_of_the_rollout() {
    let mut fleet = started_upgrade(|_| {});
    assert_eq!(fleet.jobs(JobKind::PrepareUpdate), [1, 2, 3, 4, 5].map(id));
    assert_eq!(fleet.jobs(JobKind::PrepareImages), [7, 8, 9].map(id));
    fleet.run_to(&id(5), JobKind::UpdateKubelet);
    let prepared = fleet.jobs(JobKind::PrepareUpdate);
    assert!(prepared.contains(&id(7)) && !prepared.contains(&id(9)), "{prepared:?}");
    fleet.run();
    assert_eq!((fleet.jobs(JobKind::UpdateKubelet).len(), fleet.waits()), (8, vec![]));
}

#[test]
fn worker_that_differs_is_prepared_before_the_first_disruption() {
    for fleet in [
        started_upgrade(|hello| hello.facts.architecture = "aarch64".into()),
        started_upgrade(|hello| hello.preflight.kubelet_flags_digest = "other".into()),
    ] {
        assert_eq!(fleet.jobs(JobKind::PrepareUpdate), [1, 2, 3, 4, 5, 9].map(id));
    }
}

#[test]
fn worker_that_is_down_and_uses_up_the_budget_does_not_wait_for_its_turn_to_download() {
    let mut fleet = started_upgrade(|_| {});
    fleet.not_ready = vec![fleet.world.node(&id(9)).label()];
    fleet.run_to(&id(9), JobKind::UpdateKubelet);
    assert!(!fleet.jobs(JobKind::PrepareUpdate).contains(&id(8)));
}

#[test]
fn worker_without_its_images_stops_the_upgrade_before_the_first_disruption() {
    let mut fleet = with_five_workers();
    fleet.configure(|spec| spec.pools[1].max_failed = 1);
    fleet.world.done(upgrade(&[NEW]));
    let job = fleet.run_to(&id(9), JobKind::PrepareImages);
    fleet.end(&job, failed("no registry"));
    fleet.run();
    assert_eq!(fleet.cluster().maintenance.stage(), Some(Stage::Prepare));
}

#[test]
fn failed_download_after_the_canary_counts_against_max_failed() {
    for (max_failed, failing, is_tolerated) in [(1, 9, true), (0, 9, false), (1, 7, false)] {
        let mut fleet = with_five_workers();
        fleet.configure(|spec| spec.pools[1].max_failed = max_failed);
        fleet.world.done(upgrade(&[NEW]));
        let job = fleet.run_to(&id(failing), JobKind::PrepareUpdate);
        // The third worker downloads while the canary is in its cycle, which this Pod keeps open.
        fleet.unready_pod = (failing == 7).then(|| "storage/disk".to_owned());
        fleet.end(&job, failed("no space"));
        fleet.run();
        let own = &fleet.world.node(&job.node).maintenance;
        assert_eq!((own.tolerated_failure.is_some(), fleet.step(&job.node)), (is_tolerated, None));
        assert_eq!(fleet.cluster().maintenance.running().is_none(), is_tolerated, "{:?}", fleet.waits());
    }
}
