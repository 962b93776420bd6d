//! Tests of OS updates.

use std::collections::BTreeSet;

use muster_model::{
    enums::{OsUpdates, SoftwareSource},
    maintenance::{
        patch::{Patch, PatchResult},
        upgrade::NamedFile,
    },
};
use muster_state::operation::Kind;

use super::*;
use crate::operations::{assert_failed, cancel, newest, outcome, retry};

pub(super) const LIBC: &str = "libc6:amd64=2.41-2";

pub(super) fn patch(machines: &[u8]) -> MaintainNodes {
    MaintainNodes { nodes: machines.iter().map(|it| id(*it)).collect(), ..ask(NodeAction::Patch, &id(1)) }
}

pub(super) fn result(result: PatchResult) -> JobOutcome {
    JobOutcome::Succeeded {
        members: None,
        observation: None,
        summary: String::new(),
        patch: Some(Box::new(result)),
        kept_static_pods: false,
    }
}

pub(super) fn downloaded(package: &str) -> JobOutcome {
    result(PatchResult { packages: vec![package.into()], has_downloads: true, ..PatchResult::default() })
}

impl Fleet {
    /// Plans, and returns the open downloads with what their agents receive.
    pub(super) fn downloads(&mut self) -> Vec<(Job, Patch)> {
        self.world.now_ms += 1_000;
        self.advance();
        let state = &self.world.state;
        let open = state.nodes.values().flat_map(|node| node.open_jobs().map(move |job| (node, job)));
        let argument = |node, job| state.patch_download_argument(node, job).update_target()?.patch.clone();
        open.filter(|(_, job)| job.kind == JobKind::PreparePatch)
            .map(|(node, job)| (job.clone(), argument(node, job).unwrap()))
            .collect()
    }

    /// Returns a fleet whose workers have both downloaded an update, and may both be unavailable.
    fn with_downloads() -> Self {
        let mut fleet = Self::new();
        fleet.configure(|spec| spec.pools[1].max_unavailable = 2.into());
        fleet.world.done(patch(&[4, 5]));
        for _ in 0..2 {
            let (job, _) = fleet.downloads().remove(0);
            fleet.end(&job, downloaded(LIBC));
        }
        fleet
    }
}

#[test]
fn most_outdated_node_resolves_the_versions_and_the_others_download_them_before_it_is_drained() {
    let mut fleet = Fleet::new();
    fleet.send_hello(&id(2), OLD, |hello| hello.preflight.pending_updates = [("all".into(), 3)].into());
    fleet.world.done(patch(&[1, 2, 3]));
    let [(job, request)] = &fleet.downloads()[..] else { panic!("only the canary resolves") };
    assert_eq!((&job.node, request.canary, request.updates), (&id(2), true, OsUpdates::All));
    fleet.end(job, downloaded(LIBC));
    let others: Vec<_> = fleet.downloads().into_iter().map(|(job, it)| (job.node, it.canary, it.packages)).collect();
    assert_eq!(others, [1, 3].map(|machine| (id(machine), false, vec![LIBC.to_owned()])));
}

#[test]
fn node_that_resolves_after_another_downloads_that_ones_versions() {
    let mut fleet = Fleet::new();
    fleet.world.done(patch(&[4, 5]));
    fleet.downloads();
    fleet.disconnect(&id(4));
    let [(late, _), (first, _)] = &fleet.downloads()[..] else { panic!("the next node takes over") };
    fleet.end(first, downloaded(LIBC));
    fleet.send_hello(&id(4), OLD, |_| {});
    fleet.end(late, downloaded("libc6:amd64=2.41-3"));
    let (job, request) = fleet.downloads().remove(0);
    assert_eq!((job.node, request.packages), (id(4), vec![LIBC.to_owned()]));
}

#[test]
fn nodes_with_updates_that_the_canary_lacks_get_a_canary_of_their_own() {
    let mut fleet = Fleet::new();
    fleet.world.done(patch(&[1, 2, 3]));
    let (job, _) = fleet.downloads().remove(0);
    fleet.end(&job, result(PatchResult::default()));
    for (job, _) in fleet.downloads() {
        fleet.end(&job, result(PatchResult { has_other_updates: true, ..PatchResult::default() }));
    }
    let [(job, request)] = &fleet.downloads()[..] else { panic!("only one of them resolves") };
    assert!(request.canary);
    fleet.end(job, downloaded(LIBC));
    let (job, request) = fleet.downloads().remove(0);
    assert_eq!((request.canary, request.packages), (false, vec![LIBC.to_owned()]));
    fleet.end(&job, downloaded(LIBC));
    fleet.run();
    assert_eq!(fleet.jobs(JobKind::Patch).into_iter().collect::<BTreeSet<_>>(), [id(2), id(3)].into());
}

#[test]
fn failure_of_an_automatic_patch_is_reported_until_a_patch_of_that_node_succeeds() {
    let failure = |fleet: &Fleet| {
        let node = &fleet.world.state.nodes[&id(4)];
        let cluster = &fleet.world.state.clusters[&node.placement().unwrap().cluster];
        fleet.world.state.failed_automatic_patch(cluster, node).map(|(_, why)| why.to_string()).unwrap_or_default()
    };
    let mut fleet = Fleet::new();
    fleet.configure(|spec| spec.pools[1].os_updates = OsUpdates::Security);
    fleet.advance();
    for _ in 0..2 {
        let (job, _) = fleet.downloads().remove(0);
        fleet.end(&job, failed("the repository is gone"));
    }
    for outcome in [failed("another error"), result(PatchResult::default())] {
        assert!(failure(&fleet).contains("the repository is gone"), "{}", failure(&fleet));
        fleet.world.done(patch(&[4]));
        let (job, _) = fleet.downloads().remove(0);
        fleet.end(&job, outcome);
    }
    assert_eq!(failure(&fleet), "");
}

#[test]
fn failed_or_malformed_download_ends_only_its_node_without_a_drain() {
    for bad in [failed("no such version"), downloaded("--force:all=1")] {
        let mut fleet = Fleet::new();
        fleet.world.done(patch(&[4, 5]));
        let (job, _) = fleet.downloads().remove(0);
        fleet.end(&job, bad);
        let (job, request) = fleet.downloads().remove(0);
        assert!(request.canary);
        fleet.end(&job, downloaded(LIBC));
        fleet.run();
        assert_eq!(fleet.jobs(JobKind::Patch), [id(5)]);
        assert_failed(&fleet.world, Kind::Patch, "did not complete on workers-n04node: ");
    }
}

#[test]
fn canary_goes_first_and_only_a_node_that_needs_it_reboots() {
    let mut fleet = Fleet::with_downloads();
    let job = fleet.run_to(&id(4), JobKind::Patch);
    fleet.end(&job, result(PatchResult { needs_reboot: true, ..PatchResult::default() }));
    fleet.run_to(&id(4), JobKind::Reboot);
    assert_eq!(fleet.step(&id(5)), None);
    fleet.run();
    assert_eq!((fleet.jobs(JobKind::Reboot), fleet.jobs(JobKind::Patch)), (vec![id(4)], vec![id(5)]));
    assert_eq!(outcome(&fleet.world, Kind::Patch), "Succeeded");
    assert_eq!(newest(&fleet.world, Kind::Patch).groups, []);
}

#[test]
fn kernel_that_falls_back_stops_the_patch_and_its_group_never_continues_without_the_canary() {
    let mut fleet = Fleet::with_downloads();
    let job = fleet.run_to(&id(4), JobKind::Patch);
    fleet.end(&job, result(PatchResult { needs_reboot: true, kernel: "7.0".into(), ..PatchResult::default() }));
    fleet.run();
    let failure = fleet.world.node(&id(4)).maintenance.failure.clone().unwrap().to_string();
    assert!(failure.contains("7.0 did not boot") && fleet.step(&id(5)).is_none(), "{failure}");
    fleet.world.done(retry(&fleet.world, Kind::Patch));
    let job = fleet.run_to(&id(4), JobKind::Patch);
    fleet.end(&job, failed("no tries left"));
    fleet.world.done(ask(NodeAction::Uncordon, &id(4)));
    fleet.run();
    assert_failed(&fleet.world, Kind::Patch, "its canary");
    assert_eq!((fleet.jobs(JobKind::Patch), fleet.step(&id(4))), (vec![], None));
}

#[test]
fn cancelled_patch_completes_the_node_that_has_begun_with_its_reboot() {
    let mut fleet = Fleet::with_downloads();
    let job = fleet.run_to(&id(4), JobKind::Patch);
    fleet.world.done(cancel(&fleet.world, Kind::Patch));
    fleet.end(&job, result(PatchResult { needs_reboot: true, ..PatchResult::default() }));
    fleet.run();
    assert_eq!((fleet.jobs(JobKind::Reboot), fleet.jobs(JobKind::Patch)), (vec![id(4)], vec![]));
    assert_eq!(fleet.step(&id(4)), None);
}

#[test]
fn automatic_patch_starts_in_a_window_at_most_once_a_day_and_drains_no_current_node() {
    let mut fleet = Fleet::new();
    // The clock starts on a Thursday.
    fleet.configure(|spec| {
        (spec.pools[1].os_updates, spec.maintenance) = (OsUpdates::Security, vec!["Tue 00:00-01:00".into()])
    });
    assert_eq!(fleet.downloads(), []);
    fleet.configure(|spec| spec.maintenance.clear());
    for (hours, operations) in [(0, 1), (19, 1), (2, 2)] {
        fleet.world.now_ms += hours * 3_600_000;
        fleet.run();
        let all = fleet.world.state.operations.values().flatten().filter(|it| it.kind == Kind::Patch);
        assert_eq!((all.count(), outcome(&fleet.world, Kind::Patch).as_str()), (operations, "Succeeded"));
    }
    assert!(newest(&fleet.world, Kind::Patch).targets.keys().eq(&[id(4), id(5)]) && fleet.done.is_empty());
}

#[test]
fn rollout_starts_while_a_node_installs_its_updates_and_the_other_nodes_wait_for_it() {
    let mut fleet = Fleet::with_downloads();
    let job = fleet.run_to(&id(4), JobKind::Patch);
    fleet.world.done(upgrade(&[NEW]));
    fleet.end(&job, result(PatchResult::default()));
    fleet.run_to(&id(5), JobKind::Patch);
    assert_eq!((fleet.cluster().maintenance.running(), fleet.jobs(JobKind::UpdateKubelet).len()), (None, 5));
    fleet.run();
    assert_eq!(outcome(&fleet.world, Kind::Patch), "Succeeded");
}

#[test]
fn patch_that_has_waited_for_an_upgrade_does_not_install_the_runtime_of_the_former_bundle() {
    let mut fleet = Fleet::with_downloads();
    let record = fleet.world.state.operations.values_mut().flatten().find(|it| it.kind == Kind::Patch).unwrap();
    record.groups[0].input.files = vec![NamedFile { name: "runc".into(), ..NamedFile::default() }];
    fleet.world.done(upgrade(&[NEW]));
    let job = fleet.run_to(&id(5), JobKind::PreparePatch);
    let argument = fleet.world.state.patch_download_argument(fleet.world.node(&id(5)), &job);
    let target = argument.update_target().unwrap();
    assert!(target.files.is_empty() && target.patch.as_ref().unwrap().packages == [LIBC], "{target:?}");
}

#[test]
fn replaced_bundle_is_installed_only_with_os_updates_or_on_request() {
    let with_replaced_bundle = || {
        let mut fleet = Fleet::new();
        fleet.world.done(crate::artifacts::add(crate::artifacts::bundle(OLD)));
        fleet.configure(|spec| spec.pools[1].install.software = Some(SoftwareSource::Bundle));
        fleet.send_hello(&id(4), OLD, |hello| {
            (hello.facts.architecture, hello.preflight.runtime_files) = ("x86_64".into(), vec!["f".repeat(64)]);
        });
        fleet
    };
    let first_download = |fleet: &mut Fleet| {
        let (job, patch) = fleet.downloads().into_iter().find(|(job, _)| job.node == id(4))?;
        let argument = fleet.world.state.patch_download_argument(fleet.world.node(&id(4)), &job);
        Some((patch.updates, argument.update_target()?.files.len()))
    };
    let mut fleet = with_replaced_bundle();
    fleet.run();
    assert!(fleet.world.state.operations.values().flatten().all(|it| it.kind != Kind::Patch));
    assert!(fleet.world.state.nodes_with_outdated_runtime(fleet.cluster()).map(|node| &node.id).eq([&id(4)]));
    fleet.world.done(ask(NodeAction::PatchRuntime, &id(4)));
    assert_eq!(first_download(&mut fleet), Some((OsUpdates::None, 2)));

    let mut fleet = with_replaced_bundle();
    fleet.configure(|spec| spec.pools[1].os_updates = OsUpdates::Security);
    fleet.advance();
    assert_eq!(first_download(&mut fleet), Some((OsUpdates::Security, 2)));
}

#[test]
fn next_node_is_the_canary_if_the_one_that_resolved_the_versions_has_disconnected() {
    let mut fleet = Fleet::with_downloads();
    fleet.disconnect(&id(4));
    fleet.run();
    assert_eq!(fleet.jobs(JobKind::Patch), [id(5)]);
    fleet.send_hello(&id(4), OLD, |_| {});
    fleet.run();
    assert_eq!(outcome(&fleet.world, Kind::Patch), "Succeeded");
}
