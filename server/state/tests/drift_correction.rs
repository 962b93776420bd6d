//! Tests of drift correction: when checks are due, and the effects of their results.

use muster_state::{
    JobId, NodeId, Reason,
    command::{JobOutcome, ReconcileMachine, RecordDriftCheck, RecordHello, RecordSettings, Report},
    facts::Preflight,
    record::{Attachment, Configuration},
};
use serde_json::json;

use crate::world::{self, DAY_MS, World, cluster};

const PLANES: [&str; 3] = ["01node", "02node", "03node"];
const WORKER: &str = "04node";

pub(crate) fn reconciled(started_ms: u64, corrected: &str) -> RecordSettings {
    RecordSettings { cluster: "c1".into(), started_ms, corrected: corrected.into() }
}

/// Makes the node's agent report that it runs `version`.
fn runs(world: &mut World, id: &str, version: &str) {
    world.now_ms += 1;
    let id = NodeId::from(id);
    let hello = world::hello(&id, world.node(&id).facts.clone());
    let preflight = Preflight { api_server_version: version.into(), ..hello.preflight.clone() };
    world.done(RecordHello { stream: Some(Attachment { server: 1, start: 1, stream: 1 }), preflight, ..hello });
}

/// Gives the cluster a kubeadm patches directory, as if it had been created with one.
pub(crate) fn add_patches(world: &mut World) {
    let cluster = world.state.clusters.get_mut(&"c1".into()).unwrap();
    let patches = json!({ "patches": { "directory": "/etc/patches" } });
    (cluster.spec.kubeadm.init, cluster.spec.kubeadm.join) = (patches.clone(), patches);
    cluster.configuration = Configuration::new(&cluster.spec);
}

/// Returns a formed cluster with kubeadm patches, whose machines have reported their versions.
fn formed() -> World {
    let mut world = World::busy();
    world.settle();
    add_patches(&mut world);
    for id in PLANES.into_iter().chain([WORKER]) {
        runs(&mut world, id, "v1.36.2");
    }
    world
}

fn end(world: &mut World, number: u64, summary: &str) {
    let outcome = JobOutcome::Succeeded { members: None, observation: None, summary: summary.into() };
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
fn control_plane_settings_are_reapplied_one_node_at_a_time_after_an_upgrade() {
    let mut world = formed();
    let keep = |world: &mut World, id: &str| world.apply(ReconcileMachine { node: id.into() }).ok();
    assert_eq!(keep(&mut world, WORKER), None, "nothing has changed");
    runs(&mut world, PLANES[0], "v1.37.0");
    world.now_ms += 60_000;
    assert_eq!(keep(&mut world, PLANES[0]), None, "the others are still to be upgraded");
    for id in [PLANES[1], PLANES[2], WORKER] {
        runs(&mut world, id, "v1.37.0");
    }
    assert_eq!(keep(&mut world, PLANES[0]), None, "the next machine may need the API");
    assert!(keep(&mut world, WORKER).is_some() && keep(&mut world, WORKER).is_none());
    world.now_ms += 20_000;
    let first = keep(&mut world, PLANES[0]).unwrap();
    assert_eq!(keep(&mut world, PLANES[1]), None);
    end(&mut world, first, "");
    assert!(keep(&mut world, PLANES[0]).is_none() && keep(&mut world, PLANES[1]).is_some());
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
    let keep = || ReconcileMachine { node: WORKER.into() };
    runs(&mut world, WORKER, "v1.37.0");
    world.now_ms += 1;
    let first = world.done(keep());
    world.done(Report::new(WORKER.into(), JobId::numbered(first), world::driver::failed("read-only file system")));
    assert!(world.apply(keep()).is_err());
    world.now_ms = world.job(first).retry_at_ms();
    let second = world.done(keep());
    assert_eq!(world.job(second).failures, 1);
    end(&mut world, second, "a patch");
    let event = world.state.events.iter().rfind(|event| event.reason == Reason::DriftCorrected).unwrap();
    assert!(
        event.message.to_string().ends_with("Agent reported: a patch") && event.node == Some(WORKER.into()),
        "{event:?}"
    );
}
