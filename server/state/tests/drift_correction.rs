//! Tests of drift correction: when checks are due, and the effects of their results.

use muster_model::drift::CA_LOST;
use muster_state::{
    JobId, NodeId, Reason,
    command::{JobOutcome, MaintenanceAction, RecordDriftCheck, RecordHello, RecordSettings, Report},
    facts::{Finding, Preflight},
    record::Attachment,
};

use crate::maintenance::steer;
use crate::world::{self, DAY_MS, World, cluster};

const PLANES: [&str; 3] = ["01node", "02node", "03node"];
const WORKER: &str = "04node";

pub(crate) fn reconciled(started_ms: u64, corrected: &str) -> RecordSettings {
    RecordSettings { cluster: "c1".into(), started_ms, corrected: corrected.into() }
}

/// Returns the finding of a node from whose kubeconfigs kubeadm has dropped a CA.
pub(crate) fn ca_lost() -> Finding {
    Finding { check: CA_LOST.into(), message: "admin.conf".into(), fatal: false, ..Finding::default() }
}

/// Makes the node's agent report that it runs `version`.
fn runs(world: &mut World, id: &str, version: &str) {
    report(world, id, version, Vec::new());
}

/// Makes the node's agent report an upgrade to v1.37.0 that has dropped a CA.
fn loses_ca(world: &mut World, id: &str) {
    report(world, id, "v1.37.0", vec![ca_lost()]);
}

fn report(world: &mut World, id: &str, version: &str, findings: Vec<Finding>) {
    world.now_ms += 1;
    let id = NodeId::from(id);
    let hello = world::hello(&id, world.node(&id).facts.clone());
    let preflight = Preflight { api_server_version: version.into(), findings, ..hello.preflight.clone() };
    world.done(RecordHello { stream: Some(Attachment { server: 1, start: 1, stream: 1 }), preflight, ..hello });
}

/// Starts the repair of the node's kubeconfigs. Returns the job's number, or `None` if none is planned.
fn repair(world: &mut World, id: &str) -> Option<u64> {
    let mut moves = world::driver::planned_moves(&world.state, &"c1".into(), world.now_ms).into_iter();
    world.done(moves.find(|it| it.next.node() == Some(&id.into()))?);
    Some(world.state.last_job)
}

/// Returns a formed cluster whose machines have reported their versions.
fn formed() -> World {
    let mut world = World::busy();
    world.settle();
    for id in PLANES.into_iter().chain([WORKER]) {
        runs(&mut world, id, "v1.36.2");
    }
    world
}

fn end(world: &mut World, number: u64, summary: &str) {
    let outcome = JobOutcome::Succeeded {
        members: None,
        observation: None,
        summary: summary.into(),
        patch: None,
        kept_static_pods: false,
    };
    world.done(Report::new(world.job(number).node.clone(), JobId::numbered(number), outcome));
}

#[test]
fn cluster_settings_are_checked_daily_and_after_a_control_plane_upgrade() {
    let mut world = formed();
    let due = |world: &World| world.state.settings_due(cluster(world), world.now_ms);
    runs(&mut world, WORKER, "v1.37.0");
    assert_eq!(due(&world), None, "a worker causes no work for its cluster");
    let check = |world: &mut World, summary| {
        world.now_ms += 1;
        let settings = due(world).unwrap();
        world.done(reconciled(world.now_ms, summary));
        let told = world.state.events.iter().rfind(|event| event.reason == Reason::DriftCorrected);
        (settings.upgraded, due(world), told.map(|event| event.message.to_string()))
    };
    world.now_ms += DAY_MS;
    assert_eq!(check(&mut world, ""), (false, None, None));
    world.now_ms += 3 * 3_600_000 - 2;
    runs(&mut world, PLANES[1], "v1.37.0");
    let told = "configuration drift was corrected (last correct 3 h ago): a binding";
    assert_eq!(check(&mut world, "a binding"), (true, None, Some(told.into())));
}

#[test]
fn upgrade_during_a_drift_check_triggers_another_check() {
    let mut world = formed();
    let started_ms = world.now_ms;
    runs(&mut world, PLANES[0], "v1.37.0");
    world.now_ms += 1;
    world.done(reconciled(started_ms, ""));
    assert!(world.state.settings_due(cluster(&world), world.now_ms).is_some());
}

#[test]
fn lost_cas_are_restored_one_node_at_a_time_after_an_upgrade() {
    let mut world = formed();
    assert_eq!(repair(&mut world, PLANES[0]), None, "nothing has changed");
    loses_ca(&mut world, PLANES[0]);
    world.now_ms += 60_000;
    assert_eq!(repair(&mut world, PLANES[0]), None, "the others are still to be upgraded");
    loses_ca(&mut world, PLANES[1]);
    runs(&mut world, PLANES[2], "v1.37.0");
    loses_ca(&mut world, WORKER);
    assert_eq!(repair(&mut world, PLANES[0]), None, "the next machine may need the API");
    world.now_ms += 20_000;
    assert_eq!(repair(&mut world, PLANES[2]), None, "an upgrade alone starts no job");
    assert_eq!(repair(&mut world, WORKER), None, "kubeadm renews no kubeconfig of a worker");
    let first = repair(&mut world, PLANES[0]).unwrap();
    assert_eq!(repair(&mut world, PLANES[1]), None);
    end(&mut world, first, "");
    assert!(repair(&mut world, PLANES[0]).is_none() && repair(&mut world, PLANES[1]).is_some());
}

#[test]
fn ca_repair_waits_for_the_end_of_a_pause_and_for_the_maintenance_window() {
    let mut world = formed();
    PLANES.into_iter().for_each(|id| loses_ca(&mut world, id));
    world.now_ms += 20_000;
    world.done(steer(MaintenanceAction::Pause));
    assert_eq!(repair(&mut world, PLANES[0]), None, "the cluster is paused");
    world.done(steer(MaintenanceAction::Resume));
    let hour = (world.now_ms / 3_600_000 + 2) % 24;
    world.state.clusters.get_mut(&"c1".into()).unwrap().spec.maintenance = vec![format!("{hour}:00-{}:00", hour + 1)];
    assert_eq!(repair(&mut world, PLANES[0]), None, "the window is closed");
    world.now_ms += 2 * 3_600_000;
    assert!(repair(&mut world, PLANES[0]).is_some());
}

#[test]
fn node_labels_are_checked_for_drift_once_a_day() {
    let mut world = formed();
    world.state.nodes.get_mut(&WORKER.into()).unwrap().labelling.labels.insert("rack".into(), "7".into());
    let due = |world: &World| world.state.labels_due(cluster(world), world.now_ms);
    assert_eq!(due(&world), None);
    world.now_ms += DAY_MS;
    let relabel = due(&world).unwrap();
    assert_eq!(relabel.nodes, [world::name(&world.node(&WORKER.into()).label())]);
    world.done(RecordDriftCheck { cluster: "c1".into(), nodes: relabel.nodes, set_again: String::new() });
    assert_eq!(due(&world), None);
}

#[test]
fn failed_attempt_to_correct_drift_on_a_machine_is_retried_after_a_delay() {
    let mut world = formed();
    PLANES.into_iter().for_each(|id| loses_ca(&mut world, id));
    world.now_ms += 20_000;
    let first = repair(&mut world, PLANES[0]).unwrap();
    world.done(Report::new(PLANES[0].into(), JobId::numbered(first), world::driver::failed("read-only file system")));
    assert_eq!(repair(&mut world, PLANES[0]), None);
    // The files were restored before the job failed.
    runs(&mut world, PLANES[0], "v1.37.0");
    world.now_ms = muster_planner::backoff::retry_at_ms(world.job(first));
    let second = repair(&mut world, PLANES[0]).unwrap();
    assert_eq!(world.job(second).failures, 1);
    end(&mut world, second, "a CA");
    let event = world.state.events.iter().rfind(|event| event.reason == Reason::DriftCorrected).unwrap();
    assert!(
        event.message.to_string().ends_with("Agent reported: a CA") && event.node == Some(PLANES[0].into()),
        "{event:?}"
    );
}
