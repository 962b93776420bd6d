//! Tests of the journal during a restore from an etcd snapshot.

use super::*;
use crate::preflight::JoinProgress;

fn one_job(attempt: u32, kind: JobKind) -> Instruction {
    mk_instruction(attempt, vec![mk_step("job", kind)])
}

#[test]
fn stopped_control_plane_joins_again_without_a_reset() {
    let joined = Journal { joined: true, changed_by: Some(1), ..Journal::default() };
    for journal in [joined, interrupted(1, "etcd-join", JobKind::JoinEtcd)] {
        let mut driver = Driver::instructed(journal, one_job(1, JobKind::StopControlPlane));
        driver.opened();
        driver.succeed(&key(1, "job"));
        assert_eq!(driver.phase.journal().join_progress(), JoinProgress::default());
        driver.on(Input::Instruction(one_job(2, JobKind::JoinPrepare)));
        driver.opened();
        assert_eq!(driver.ran(), [("job".to_owned(), Mode::Fresh)]);
    }
}

#[test]
fn interrupted_or_failed_restore_runs_again_and_counts_as_the_join() {
    let mut driver = Driver::instructed(interrupted(1, "job", JobKind::Restore), one_job(1, JobKind::Restore));
    driver.opened();
    assert_eq!(driver.ran(), [("job".to_owned(), Mode::Fresh)]);
    driver.fail(&key(1, "job"), false);
    assert_eq!(driver.phase.journal().join_progress(), JoinProgress { joined: false, begun: true });
    driver.on(Input::Instruction(one_job(2, JobKind::Restore)));
    driver.opened();
    assert_eq!(driver.ran(), [("job".to_owned(), Mode::Fresh)]);
    driver.succeed(&key(2, "job"));
    assert!(driver.phase.journal().joined);
}

#[test]
fn partial_restore_is_not_reset_by_a_later_join() {
    let mut driver = Driver::instructed(interrupted(1, "job", JobKind::Restore), one_job(2, JobKind::JoinPrepare));
    driver.opened();
    assert_eq!(driver.ran(), [("job".to_owned(), Mode::Fresh)]);
}

#[test]
fn restore_that_the_server_withdraws_is_cancelled_so_that_the_next_job_starts() {
    let mut driver = Driver::instructed(Journal::default(), one_job(1, JobKind::Restore));
    driver.opened();
    let cancel = Action::Cancel(key(1, "job"));
    assert!(!driver.on(Input::Instruction(one_job(1, JobKind::Restore))).contains(&cancel));
    let replaced = mk_instruction(1, vec![mk_step("stop", JobKind::StopControlPlane)]);
    assert!(driver.on(Input::Instruction(replaced)).contains(&cancel));
    driver.on(Input::Ended(key(1, "job"), JobResult::Stopped, 5));
    driver.opened();
    assert_eq!(driver.ran(), [("stop".to_owned(), Mode::Fresh)]);
}
