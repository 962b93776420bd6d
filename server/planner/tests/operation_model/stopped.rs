//! Shows that work which cannot continue without a user says so, with a command.

use muster_server::operations::wire::Renderer;

use super::*;

/// Returns what the newest open operation shows as the reason why it has stopped, and as its next command.
fn newest_operation(model: &Model) -> (String, String) {
    let state = &model.world.state;
    let operation = state.open_operations(&model.world.cluster).last().unwrap();
    let shown = Renderer::new(state, model.world.now_ms).render(operation).unwrap();
    shown.stopped.map(|it| (it.summary(), it.fix_line())).unwrap_or_default()
}

fn failed_reboot(at: usize) -> Vec<Op> {
    vec![Op::Inject(at, Fault::FailingJob), Op::Reboot(at, Urgency::Normal), Op::Settle]
}

#[test]
fn job_that_waits_for_the_slot_of_a_failed_node_is_stopped() {
    for (failed, waiting) in [(WORKER, WORKER + 1), (0, 1)] {
        let restart = [Op::RestartKubelet(waiting, Urgency::Normal), Op::Settle];
        let model = run(&[&failed_reboot(failed)[..], &restart].concat());
        let (reason, next) = newest_operation(&model);
        assert!(reason.contains("the kubelet restart has stopped"), "{}", model.printed());
        assert!(reason.contains(&model.machines[failed].name.to_string()), "{reason}");
        assert!(next.contains("muster node retry"), "{next}");
    }
}

#[test]
fn job_that_a_failure_elsewhere_does_not_hold_back_is_not_stopped() {
    let model = run(&[&failed_reboot(WORKER)[..], &[Op::Pause, Op::RestartKubelet(0, Urgency::Normal)]].concat());
    assert_eq!(newest_operation(&model).0, "", "{}", model.printed());
}

#[test]
fn download_that_waits_for_a_failed_rollout_is_stopped() {
    let upgrade = [Op::Inject(WORKER, Fault::FailingJob), Op::Upgrade(Urgency::Normal), Op::Settle];
    let model = run(&[&upgrade[..], &[Op::Patch(WORKER + 1, Urgency::Normal), Op::Settle]].concat());
    let (reason, next) = newest_operation(&model);
    assert!(reason.contains("the patch has stopped") && !next.is_empty(), "{}", model.printed());
}

#[test]
fn cancelled_rotation_is_a_problem_until_it_is_finished() {
    let problem = "the CA rotation is unfinished, so upgrades and configuration changes are refused";
    let model = run(&[Op::RotateCa(Mode::Unspecified), Op::Settle, Op::CancelOperation, Op::Settle]);
    assert!(model.printed().contains(problem), "{}", model.printed());
    let finished = model.recover();
    assert!(!finished.printed().contains(problem), "{}", finished.printed());
}
