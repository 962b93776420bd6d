//! Tests of how job results are reported and resent.

use super::*;

#[test]
fn result_is_resent_until_acknowledged() {
    let instruction = mk_instruction(1, vec![mk_step("join", JobKind::JoinWorker)]);
    let mut driver = Driver::instructed(Journal::default(), instruction.clone());
    driver.opened();
    driver.on(Input::Detached);
    driver.succeed(&key(1, "join"));
    assert!(driver.outcomes().is_empty());
    for _ in 0..2 {
        driver.on(Input::Attached);
        assert!(matches!(driver.outcomes()[..], [Outcome::Succeeded(_)]));
        driver.on(Input::Detached);
    }
    driver.on(Input::Attached);
    assert_eq!(driver.on(Input::Acknowledged(1)), [Action::Save]);
    assert_eq!(driver.on(Input::Acknowledged(1)), []);
    driver.on(Input::Detached);
    assert_eq!(driver.on(Input::Attached), []);
    assert!(driver.phase.is_fully_reported());
}

#[test]
fn unreported_results_are_sent_in_batches_that_fit_in_the_send_queue() {
    let state = State::Succeeded { seen: Observations::default(), elapsed_ms: 1, reported: false };
    let done = Entry { kind: JobKind::ReconcileControlPlane, state };
    let entries = (0..400).map(|number| (key(1, &format!("job-{number}")), done.clone())).collect();
    let mut driver = Driver::new(Journal { attempt: 1, entries, ..Journal::default() });
    let mut sent = driver.on(Input::Attached).len();
    assert!(sent < 100, "{sent} at once do not fit into the queue to the server");
    let mut acknowledged = 0;
    while acknowledged < sent {
        acknowledged += 1;
        let actions = driver.on(Input::Acknowledged(acknowledged as u64));
        sent += actions.iter().filter(|action| matches!(action, Action::Send(_))).count();
    }
    assert_eq!(sent, 400);
    assert!(driver.phase.is_fully_reported());
}

#[test]
fn agent_resends_a_result_only_once_per_connection_if_the_server_has_lost_it() {
    let instruction = mk_instruction(1, vec![mk_step("join", JobKind::JoinWorker)]);
    let mut driver = Driver::instructed(Journal::default(), instruction.clone());
    driver.opened();
    driver.succeed(&key(1, "join"));
    driver.on(Input::Acknowledged(2));
    driver.on(Input::Instruction(instruction.clone()));
    assert!(matches!(driver.actions[..], [Action::Send(_)]), "{:?}", driver.actions);
    assert_eq!(driver.on(Input::Instruction(instruction)), []);
}
