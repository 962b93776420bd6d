//! Tests of the check that precedes each change of a control plane's encryption keys.

use muster_model::configuration::encryption::{Key, KeyFingerprint};
use muster_model::maintenance::upgrade::CLEARED_KEYS_VALID_MS;
use muster_state::command::{AcceptEtcdData, KeyCheck, RecordKeyCheck};

use super::configuration::{configured, with_verbosity};
use super::*;
use JobKind::UpdateControlPlane;

pub(crate) fn key(name: &str) -> Key {
    Key { resource: "secrets".into(), provider: "aescbc".into(), name: name.into(), except: Vec::new() }
}

pub(crate) fn fingerprint(name: &str) -> KeyFingerprint {
    KeyFingerprint {
        resources: "secrets".into(),
        provider: "aescbc".into(),
        name: name.into(),
        fingerprint: name.into(),
    }
}

/// Returns a cluster whose rollout waits for the check of the first control plane.
fn changing_keys() -> Fleet {
    let mut fleet = configured();
    let mut update = fleet.update(&[with_verbosity(2)]);
    update.generations[0].encryption_keys = Some(vec![fingerprint("two")]);
    fleet.world.done(update);
    fleet.run();
    assert_eq!((fleet.waits(), fleet.jobs(UpdateControlPlane)), (vec![Wait::KeyCheck(0)], vec![]));
    fleet
}

fn check(fleet: &Fleet, machine: u8, result: KeyCheck) -> RecordKeyCheck {
    RecordKeyCheck { cluster: "c1".into(), node: id(machine), started_ms: fleet.world.now_ms, result }
}

#[test]
fn each_control_plane_needs_its_own_recent_check_and_its_job_lists_the_cleared_keys() {
    let mut fleet = changing_keys();
    let cleared = || KeyCheck::Cleared(vec![key("one")]);
    fleet.world.done(check(&fleet, 1, cleared()));
    fleet.world.now_ms += 60_000;
    assert_eq!(fleet.waits(), [Wait::KeyCheck(0)], "the check has expired");
    fleet.world.done(check(&fleet, 1, cleared()));
    let before_restart = check(&fleet, 2, cleared());
    let job = fleet.run_to(&id(1), UpdateControlPlane);
    assert_eq!(job.argument().update_target().unwrap().cleared_keys, [key("one")]);
    fleet.execute(&job);
    fleet.world.done(before_restart);
    fleet.run();
    assert_eq!((fleet.waits(), fleet.jobs(UpdateControlPlane)), (vec![Wait::KeyCheck(1)], vec![id(1)]));
}

#[test]
fn key_in_use_stops_the_rollout_but_a_failed_scan_is_retried() {
    let mut fleet = changing_keys();
    fleet.world.done(check(&fleet, 1, KeyCheck::Unknown("no quorum".into())));
    fleet.run();
    assert_eq!(fleet.waits(), [Wait::KeyCheck(0)]);
    fleet.world.done(check(&fleet, 1, KeyCheck::Refused("in use".into())));
    fleet.run();
    assert_eq!((fleet.reason().as_str(), fleet.jobs(UpdateControlPlane)), ("RolloutStopped", vec![]));
    fleet.world.done(ask(NodeAction::Retry, &id(1)));
    assert_eq!(fleet.waits(), [Wait::KeyCheck(0)]);
}

#[test]
fn job_that_ran_without_a_valid_check_is_repeated_after_a_new_one() {
    let wait: fn(&mut Fleet) = |fleet| fleet.world.now_ms += CLEARED_KEYS_VALID_MS;
    let accept_other_data: fn(&mut Fleet) = |fleet| {
        fleet.world.now_ms += 1_000;
        fleet.world.done(AcceptEtcdData { cluster: "c1".into() });
    };
    let cases = [
        (wait, 0, Wait::KeyCheck(0)),
        (accept_other_data, 0, Wait::KeyCheck(0)),
        // This run began in time, so its failure has another cause.
        (wait, CLEARED_KEYS_VALID_MS, Wait::Failed(0)),
    ];
    for (delay, elapsed_ms, expected) in cases {
        let mut fleet = changing_keys();
        fleet.world.done(check(&fleet, 1, KeyCheck::Cleared(vec![key("one")])));
        fleet.advance();
        let job = fleet.world.node(&id(1)).maintenance_job().unwrap().id.clone();
        delay(&mut fleet);
        fleet.world.done(Report { elapsed_ms, ..Report::new(id(1), job, failed("refused")) });
        fleet.run();
        assert_eq!((fleet.waits(), fleet.jobs(UpdateControlPlane)), (vec![expected], vec![]));
    }
}
