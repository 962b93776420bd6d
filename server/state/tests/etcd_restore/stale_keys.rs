//! Tests of restores in spite of machines that claim later keys than the records have.

use muster_state::{
    SecretName,
    command::{LockNode, RecordHello},
    facts::Preflight,
    record::{JobKind, RestoreStage},
};

use super::{STREAM, disconnect, end_job, id, record, refusal, restore, restore_with_new_keys, with_snapshot};
use crate::world::{self, World, cluster, driver};

const OLD_PIN: &str = "sha256:00";
const NEW_PIN: &str = "sha256:01";
const LOST_PIN: &str = "sha256:lost";

fn claim_later_keys(world: &mut World, machine: u8) {
    let (hello, kubelet_pki) = (world::hello(&id(machine), world.node(&id(machine)).facts.clone()), world.now_ms);
    let preflight = Preflight { kubelet_pki, ca_pins: vec![LOST_PIN.into()], ..hello.preflight.clone() };
    world.done(RecordHello { stream: Some(STREAM), preflight, ..hello });
    world.now_ms += 1_000;
}

fn pins(world: &World) -> &[String] {
    &cluster(world).certificates[0].pins
}

fn has_pending_secret(world: &World) -> bool {
    world.state.secrets().any(|(name, _)| matches!(name, SecretName::RestoreKey(..)))
}

fn stop_all(world: &mut World) {
    end_job(world, 1, JobKind::PrepareRestore, driver::done(None));
    (1..=3).for_each(|machine| end_job(world, machine, JobKind::StopControlPlane, driver::done(None)));
    assert_eq!(record(world).stage, RestoreStage::Start);
}

#[test]
fn claim_of_a_worker_changes_the_plan_until_it_is_locked_and_refuses_nothing() {
    let mut world = with_snapshot();
    [2, 3].into_iter().for_each(|machine| disconnect(&mut world, &id(machine)));
    claim_later_keys(&mut world, 4);
    let request = restore(&["cp2", "cp3"]);
    assert!(request.should_replace_keys(&world.state, cluster(&world)));
    assert_eq!(world.state.lost_ca_pins(cluster(&world)), [""; 0]);
    world.done(request.clone());
    world.done(LockNode { node: id(4), reason: String::new() });
    assert!(!request.should_replace_keys(&world.state, cluster(&world)));
}

#[test]
fn keys_are_replaced_only_when_every_old_control_plane_has_stopped() {
    let mut world = with_snapshot();
    [1, 4].into_iter().for_each(|machine| claim_later_keys(&mut world, machine));
    assert!(refusal(&mut world, restore(&[])).contains("the restore must replace all keys"));
    world.done(restore_with_new_keys(&[]));
    let staged = cluster(&world).with_restore_keys();
    assert!(pins(&world) == [OLD_PIN] && has_pending_secret(&world));

    stop_all(&mut world);
    let restored = cluster(&world);
    assert!(pins(&world) == [NEW_PIN] && !has_pending_secret(&world));
    assert_eq!((&restored.keys, restored.pki.revisions), (&staged.keys, staged.pki.revisions));
    assert_eq!(restored.pki.retired, [LOST_PIN, OLD_PIN]);
    assert!(restored.pki.rotation.is_none() && !world.state.may_keys_be_stale(restored));
    assert!(restored.lacks_keys(world.node(&id(4)), JobKind::UpdateKubeletPki));
}

#[test]
fn aborted_restore_keeps_the_keys() {
    let mut world = with_snapshot();
    claim_later_keys(&mut world, 4);
    world.done(restore_with_new_keys(&[]));
    let failed =
        muster_state::command::JobOutcome::Failed { cause: "DiskFull".into(), message: "x".into(), clean: true };
    end_job(&mut world, 1, JobKind::PrepareRestore, failed);
    assert_eq!(record(&world).stage, RestoreStage::Aborted);
    assert!(pins(&world) == [OLD_PIN] && !has_pending_secret(&world));
}

#[test]
fn late_confirmation_restarts_the_restore_only_before_its_control_plane_starts() {
    let mut world = with_snapshot();
    world.done(restore(&[]));
    let first = record(&world).target.id;
    claim_later_keys(&mut world, 4);
    world.done(restore_with_new_keys(&[]));
    let second = record(&world).target.id;
    assert!(second > first, "the target has staged the old keys");

    world.done(restore_with_new_keys(&[]));
    stop_all(&mut world);
    world.done(restore_with_new_keys(&[]));
    assert_eq!(record(&world).target.id, second);
    assert!(pins(&world) == [NEW_PIN] && !has_pending_secret(&world));
}
