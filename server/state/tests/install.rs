//! Tests of the jobs that precede a join, the consent to wipe a disk, and the etcd guard.

mod etcd_guard;
mod network;
mod wipe_consent;

use muster_model::{
    JobArgument,
    artifact::{CONTROL_PLANE_IMAGES, DISK_IMAGE},
    enums::SoftwareSource,
    install::{Install, OsInstall, disk::Disk},
    maintenance::upgrade::Target,
};
use muster_state::{
    NodeId, NodeProblem, Phase,
    command::{
        AdoptNode, ApproveNode, Enrol, EvaluatePreflight, GrantLock, JobOutcome, RecordHealth, RecordHello, RemoveNode,
        Report, RetryNode, UpdateCluster, WipeDisk,
    },
    facts::{Facts, Finding, Preflight},
    record::{Job, JobKind, LockKind},
};

use crate::artifacts::{add, bundle, os_image};
use crate::world::{
    self, World,
    driver::{self, done, failed},
};

const VERSION: &str = "v1.36.2";
const DISK: &str = "naa.1";

/// Returns the facts of a network-booted machine with 2 disks.
fn in_memory(machine: u8) -> Facts {
    let disks = [DISK, "naa.2", ""].map(|id| Disk { id: id.into(), ..Disk::default() }).into();
    Facts { architecture: "x86_64".into(), runs_from_memory: true, disks, ..world::facts(machine) }
}

fn on_disk(machine: u8) -> Facts {
    Facts { runs_from_memory: false, ..in_memory(machine) }
}

fn os() -> Install {
    Install { os_image: "debian".into(), ..Install::default() }
}

fn software(source: SoftwareSource) -> Install {
    Install { software: Some(source), ..Install::default() }
}

impl World {
    /// Sets `install` in all pools.
    pub(crate) fn set_install(&mut self, install: &Install) {
        let cluster = &self.state.clusters[&"c1".into()];
        let mut spec = cluster.spec.clone();
        spec.pools.iter_mut().for_each(|pool| pool.install = install.clone());
        self.done(UpdateCluster::new("c1".into(), cluster.revision, spec));
    }

    fn boot(&mut self, node: &NodeId, facts: Facts, boot_id: &str) {
        let hello = world::hello(node, facts);
        self.done(RecordHello { simulated: false, boot_id: boot_id.into(), preflight: Preflight::default(), ..hello });
    }

    /// Enrols a network-booted `machine` with new `keys`, and approves it as a worker.
    fn boot_with_new_keys(&mut self, machine: u8, keys: u8, replace: bool) -> NodeId {
        let node = self.done(Enrol { facts: in_memory(machine), ..world::enrol(keys, None) }).node;
        let (cluster, pool, name) = (Some("c1".into()), Some("workers".into()), Some(world::name(&format!("w{keys}"))));
        self.done(ApproveNode { cluster, pool, name, replace, alongside: !replace, ..self.approval(&node) });
        self.boot(&node, in_memory(machine), &format!("boot-{keys}"));
        node
    }

    /// Runs the planner for `node`, and returns its open install job.
    fn install_job(&mut self, node: &NodeId) -> Option<Job> {
        if let Some(command) = muster_planner::install::plan(&self.state, self.node(node), self.now_ms) {
            self.done(command.clone());
            assert!(self.apply(command).is_err(), "a repeated proposal is refused");
        }
        assert_eq!(
            muster_planner::install::plan(&self.state, self.node(node), self.now_ms),
            None,
            "the planner would not stop"
        );
        self.node(node).open_jobs().find(|job| job.kind.is_install()).cloned()
    }

    #[track_caller]
    fn install_argument(&mut self, node: &NodeId) -> JobArgument {
        let job = self.install_job(node).expect("an install job");
        assert!(self.state.is_due(self.node(node), &job));
        job.task().cloned().expect("a task")
    }

    #[track_caller]
    fn install_target(&mut self, node: &NodeId) -> Target {
        self.install_argument(node).update_target().cloned().expect("a job that installs software")
    }

    #[track_caller]
    fn os_install(&mut self, node: &NodeId) -> OsInstall {
        let JobArgument::OsInstall(install) = self.install_argument(node) else { panic!("no OS is installed") };
        *install
    }

    #[track_caller]
    fn end_install(&mut self, node: &NodeId, outcome: JobOutcome) {
        let job = self.install_job(node).expect("an install job");
        self.done(Report::new(node.clone(), job.id, outcome));
    }

    #[track_caller]
    fn assert_install_fails(&mut self, node: &NodeId, part: &str) {
        assert_eq!(self.install_job(node), None);
        let node = self.node(node);
        assert_eq!((node.phase, self.state.node_problem(node)), (Phase::Installing, Some(NodeProblem::InstallFailing)));
        assert!(node.message.to_string().contains(part), "{}", node.message);
    }

    fn wipe(&self, node: &NodeId, disk: &str) -> WipeDisk {
        WipeDisk { node: node.clone(), disks: [disk.into()].into(), facts_revision: self.node(node).facts_revision }
    }
}

/// Returns a fleet whose pools have these settings, and one network-booted worker.
fn with_worker(install: &Install) -> (World, NodeId) {
    let mut world = World::new();
    world.done(world::record_server(1));
    world.set_install(install);
    let node = world.boot_with_new_keys(9, 9, false);
    (world, node)
}

fn retry(node: &NodeId) -> RetryNode {
    RetryNode { node: node.clone(), automatic: false }
}

fn forget(node: &NodeId) -> RemoveNode {
    RemoveNode { node: node.clone(), reason: String::new(), force: true }
}

#[test]
fn machine_gets_its_os_then_reboots_then_gets_its_software() {
    let (mut world, node) = with_worker(&Install { software: Some(SoftwareSource::Bundle), ..os() });
    world.assert_install_fails(&node, "muster fleet os-image upload debian");
    world.done(add(os_image("debian")));
    let OsInstall { image, wipe, .. } = world.os_install(&node);
    assert_eq!((image.name.as_str(), wipe.len()), (DISK_IMAGE, 0));
    world.end_install(&node, done(None));
    assert_eq!(world.install_job(&node), None, "the machine still runs from memory");
    assert!(world.node(&node).message.to_string().contains("reboot"));

    world.boot(&node, on_disk(9), "from-disk");
    world.assert_install_fails(&node, "muster fleet bundle create v1.36.2 --arch x86_64");
    world.done(add(bundle(VERSION)));
    let target = world.install_target(&node);
    assert_eq!((target.version.as_str(), target.software), (VERSION, Some(SoftwareSource::Bundle)));
    assert!(target.files.len() > 1 && target.files.iter().all(|file| file.name != CONTROL_PLANE_IMAGES));
    let job = world.install_job(&node).unwrap().id;
    world.done(Report::new(node.clone(), job, JobOutcome::Running { phase: "images: 40%".into(), observation: None }));
    assert!(world.node(&node).message.to_string().ends_with("images: 40%"));
    world.end_install(&node, done(None));
    assert_eq!((world.install_job(&node), world.node(&node).phase), (None, Phase::Preflight));
}

#[test]
fn control_plane_gets_no_init_lock_before_its_software() {
    let mut world = World::new();
    let node = world.control_plane(1, "cp1");
    world.boot(&node, on_disk(1), "b");
    let pass = |world: &mut World| {
        let revision = world.node(&node).preflight_revision;
        world.done(EvaluatePreflight { node: node.clone(), revision, problem: String::new() });
    };
    let grant = GrantLock { cluster: "c1".into(), kind: LockKind::Init, node: node.clone() };
    pass(&mut world);
    world.set_install(&software(SoftwareSource::Packages));
    assert!(world.apply(grant.clone()).is_err() && world.state.join_blocker(world.node(&node)).is_some());
    assert!(world.install_target(&node).control_plane);
    world.end_install(&node, done(None));
    assert!(world.apply(grant.clone()).is_err(), "the preflight report must be evaluated again");
    pass(&mut world);
    world.done(grant);
}

#[test]
fn failed_install_is_retried_after_its_backoff_or_after_a_change() {
    let (mut world, node) = with_worker(&software(SoftwareSource::Packages));
    for backoff_ms in [5_000, 10_000] {
        world.end_install(&node, failed("no space left"));
        world.now_ms += backoff_ms - 1;
        world.assert_install_fails(&node, "no space left");
        world.now_ms += 1;
    }
    world.end_install(&node, failed("no space left"));
    assert_eq!(world.state.events.iter().filter(|event| event.reason.name() == "JobFailed").count(), 1);
    assert_eq!(world.node(&node).jobs.len(), 1);
    world.done(retry(&node));
    world.end_install(&node, failed("foreign configuration"));
    world.set_install(&Install { replace_runtime_config: true, ..software(SoftwareSource::Packages) });
    assert!(world.install_target(&node).replace_runtime_config);
    world.set_install(&Install::default());
    assert_eq!((world.install_job(&node), world.node(&node).phase), (None, Phase::Preflight));
}

#[test]
fn software_is_installed_again_after_a_reboot_and_is_never_newer_than_an_api_server() {
    let (mut world, node) = with_worker(&software(SoftwareSource::Packages));
    world.end_install(&node, done(None));
    assert_eq!(world.install_job(&node), None);
    world.boot(&node, in_memory(9), "another");
    world.end_install(&node, done(None));
    let run = |world: &mut World, versions: [&str; 2]| {
        let mut health = crate::conditions::healthy().health;
        health.api_server_versions =
            ["cp1", "cp2"].map(String::from).into_iter().zip(versions.map(Into::into)).collect();
        world.done(RecordHealth { cluster: "c1".into(), health });
    };
    run(&mut world, [VERSION, "v1.37.0"]);
    assert_eq!(world.install_job(&node), None);
    run(&mut world, ["", "v1.36.1"]);
    assert_eq!(world.install_target(&node).version, "v1.36.1");
}

#[test]
fn nothing_is_installed_on_a_member_or_on_a_machine_with_leftovers() {
    let mut world = World::busy();
    world.settle();
    world.set_install(&software(SoftwareSource::Packages));
    let joined = NodeId::from("04node");
    world.boot(&joined, world::facts(4), "another");
    assert_eq!(world.install_job(&joined), None);

    let node = world.boot_with_new_keys(9, 9, false);
    let report = |world: &mut World, check: &str| {
        let findings =
            vec![Finding { check: check.into(), message: "found".into(), fatal: true, ..Finding::default() }];
        let preflight = Preflight { findings, leftovers: vec!["/var/lib/etcd".into()], ..Preflight::default() };
        world.done(RecordHello { preflight, ..world::hello(&node, in_memory(9)) });
    };
    assert!(world.install_job(&node).is_some());
    report(&mut world, "Leftovers");
    world.assert_install_fails(&node, "earlier cluster");
    world.set_install(&Install::default());
    assert_eq!(world.node(&node).phase, Phase::Preflight, "nothing is installed in this pool");
    world.set_install(&software(SoftwareSource::Packages));
    report(&mut world, "ClusterMember");
    assert_eq!((world.install_job(&node), world.node(&node).phase), (None, Phase::Preflight));

    world.boot(&node, in_memory(9), "clean");
    assert!(world.install_job(&node).is_some());
    world.done(AdoptNode { node: node.clone() });
    assert_eq!(world.node(&node).open_jobs().count(), 0);
}

#[test]
fn installed_machine_boots_from_disk_until_its_node_is_removed() {
    let (mut world, node) = with_worker(&os());
    world.done(add(os_image("debian")));
    let facts = Facts { uuid: "00112233-4455-6677-8899-aabbccddeeff".into(), ..in_memory(9) };
    world.boot(&node, facts.clone(), "b");
    let mac = &facts.macs[0];
    assert!(world.install_job(&node).is_some() && !world.state.boots_from_disk(mac, ""));
    world.end_install(&node, done(None));
    for uuid in ["", &facts.uuid, "33221100-5544-7766-8899-AABBCCDDEEFF"] {
        assert!(world.state.boots_from_disk(mac, uuid), "{uuid}");
    }
    assert!(!world.state.boots_from_disk(mac, "00112233-4455-6677-0000-000000000001"), "the NIC was moved");
    assert!(!world.state.boots_from_disk("02:00:00:00:00:01", &facts.uuid), "vendors reuse UUIDs");
    world.done(forget(&node));
    assert!(!world.state.boots_from_disk(mac, ""));
    let again = world.boot_with_new_keys(9, 20, false);
    assert!(!world.state.boots_from_disk(mac, ""));
    world.boot(&again, on_disk(9), "from-disk");
    assert!(world.state.boots_from_disk(mac, ""), "it was approved again while it ran from its disk");
}

#[test]
fn open_job_is_replaced_when_its_settings_are_withdrawn() {
    let (mut world, node) =
        with_worker(&Install { replace_runtime_config: true, ..software(SoftwareSource::Packages) });
    assert!(world.install_target(&node).replace_runtime_config);
    world.set_install(&software(SoftwareSource::Packages));
    assert!(!world.install_target(&node).replace_runtime_config);
}

#[test]
fn install_operation_succeeds_after_the_last_job_and_fails_if_its_node_is_forgotten() {
    use crate::operations::{self, assert_failed, newest, outcome};
    let (mut world, node) = with_worker(&os());
    let kind = muster_state::operation::Kind::Install;
    world.done(add(os_image("debian")));
    world.end_install(&node, failed("no disk"));
    assert!(world.state.target_status(newest(&world, kind), world.node(&node)).unwrap().1);
    world.done(operations::retry(&world, kind));
    world.end_install(&node, done(None));
    assert_eq!(outcome(&world, kind), "open", "the machine still runs from memory");
    world.boot(&node, on_disk(9), "from-disk");
    assert_eq!(outcome(&world, kind), "Succeeded");

    let other = world.boot_with_new_keys(10, 10, false);
    world.done(forget(&other));
    assert_failed(&world, kind, "its record was dropped");
}
