//! Tests of on-demand jobs (orders): agent restarts, cancellation and concurrency.

use super::*;

fn mk_orders(ids: &[&str]) -> Instruction {
    mk_instruction(1, ids.iter().map(|id| mk_step(id, JobKind::Inspect)).collect())
}

fn begun(ids: &[&str]) -> Driver {
    let mut driver =
        Driver::instructed(Journal { joined: true, changed_by: Some(1), ..Journal::default() }, mk_orders(ids));
    driver.opened();
    driver
}

#[test]
fn interrupted_job_runs_again_after_an_agent_restart_without_resetting_the_machine() {
    let mut driver = Driver::instructed(begun(&["job-1"]).phase.journal().clone(), mk_orders(&["job-1"]));
    driver.opened();
    assert_eq!(driver.ran(), [("job-1".to_owned(), Mode::Remainder)]);
    driver.fail(&key(1, "job-1"), true);
    assert!(driver.phase.journal().joined && driver.phase.journal().changed_by.is_some());
}

#[test]
fn job_cancelled_while_agent_was_down_is_discarded() {
    let driver = Driver::instructed(begun(&["job-1"]).phase.journal().clone(), mk_orders(&[]));
    assert!(driver.phase.is_idle() && driver.phase.journal().entries.is_empty());
}

#[test]
fn result_of_a_cancelled_running_job_is_reported_before_the_next_job_starts() {
    let mut driver = begun(&["job-1"]);
    assert_eq!(driver.on(Input::Instruction(mk_orders(&["job-2"]))), []);
    driver.succeed(&key(1, "job-1"));
    assert!(matches!(driver.outcomes()[..], [Outcome::Succeeded(_)]));
    assert_eq!(driver.actions.last(), Some(&Action::Open(key(1, "job-2"))));
}

#[test]
fn etcd_snapshot_runs_alongside_other_jobs_and_is_cancelled_when_no_longer_requested() {
    let with = |snapshot: &str| {
        mk_instruction(
            1,
            vec![mk_step(snapshot, JobKind::TakeSnapshot), mk_step("job-2", JobKind::ReconcileControlPlane)],
        )
    };
    let mut driver = Driver::instructed(Journal { joined: true, ..Journal::default() }, with("job-1"));
    assert_eq!(driver.ran(), [("job-1".to_owned(), Mode::Fresh)]);
    assert_eq!(driver.actions.last(), Some(&Action::Open(key(1, "job-2"))));
    assert_eq!(driver.on(Input::Instruction(with("job-1"))), []);
    assert!(driver.on(Input::Instruction(with("job-3"))).contains(&Action::Cancel(key(1, "job-1"))));
    assert_eq!(driver.ran(), [("job-3".to_owned(), Mode::Fresh)]);
    driver.succeed(&key(1, "job-3"));
    assert!(matches!(driver.outcomes()[..], [Outcome::Succeeded(_)]) && driver.ran().is_empty());
}

#[test]
fn agent_upgrade_is_cancelled_when_it_is_withdrawn() {
    let upgrade = || mk_instruction(1, vec![mk_step("job-1", JobKind::UpgradeAgent)]);
    let mut driver = Driver::instructed(Journal { joined: true, ..Journal::default() }, upgrade());
    driver.opened();
    assert_eq!(driver.ran(), [("job-1".to_owned(), Mode::Fresh)]);
    assert_eq!(driver.on(Input::Instruction(upgrade())), []);
    assert!(driver.on(Input::Instruction(mk_orders(&["job-2"]))).contains(&Action::Cancel(key(1, "job-1"))));
    driver.on(Input::Ended(key(1, "job-1"), JobResult::Stopped, 1));
    assert_eq!(driver.actions.last(), Some(&Action::Open(key(1, "job-2"))));
}

#[test]
fn install_runs_on_a_machine_that_has_not_joined_and_is_cancelled_when_it_is_withdrawn() {
    for kind in [JobKind::InstallOs, JobKind::InstallSoftware] {
        let mut driver = Driver::instructed(Journal::default(), mk_instruction(0, vec![mk_step("job-1", kind)]));
        driver.opened();
        assert_eq!(driver.ran(), [("job-1".to_owned(), Mode::Fresh)]);
        let actions = driver.on(Input::Instruction(mk_instruction(0, Vec::new())));
        assert!(actions.contains(&Action::Cancel(key(0, "job-1"))));
    }
}

#[test]
fn running_job_must_yield_once_it_is_withdrawn_or_another_job_waits_for_its_optional_work() {
    let (mut driver, running) = (begun(&["job-1"]), key(1, "job-1"));
    assert!(!driver.phase.must_yield(&running));
    for (own, other, must_yield) in [
        (JobKind::PrepareUpdate, JobKind::TakeSnapshot, false),
        (JobKind::PrepareUpdate, JobKind::Inspect, true),
        (JobKind::Patch, JobKind::Inspect, false),
    ] {
        driver.on(Input::Instruction(mk_instruction(1, vec![mk_step("job-1", own), mk_step("job-2", other)])));
        assert_eq!(driver.phase.must_yield(&running), must_yield, "{own} before {other}");
    }
    driver.on(Input::Instruction(mk_orders(&[])));
    assert!(driver.phase.must_yield(&running));
}
