//! Tests of waiting for operations of any kind.

use muster_proto::admin::v1::{
    Operation,
    operation::{Outcome, Target},
};
use muster_proto::admin::v1::{Problem, problem::Kind};

use super::*;

/// Returns a world in which `op-1` waits for `w1`, and then ends with `outcome`.
fn mk_ending(outcome: Outcome) -> World {
    let target = Target { node: "n1".into(), node_name: "w1".into(), ..Target::default() };
    let (id, r#type, waits) = ("op-1".into(), "polish".into(), vec!["w1: it is dusty".to_owned()]);
    let running = Operation { id, r#type, waits, targets: vec![target.clone()], ..Operation::default() };
    let (outcome, message) = (outcome.into(), "the end".to_owned());
    let targets = vec![Target { outcome, message: "polished".into(), ..target }];
    let ended = Operation { done: true, outcome, message, targets, waits: Vec::new(), ..running.clone() };
    World { operations: vec![running.clone(), running, ended], ..mk_world() }
}

#[tokio::test]
async fn only_a_succeeded_operation_exits_with_zero_and_progress_is_printed_once() {
    let done = run("operation wait op-1 --verbose", mk_ending(Outcome::Succeeded)).await;
    assert_eq!((done.outcome, done.out.as_str()), (Ok(Exit::Done), "node/w1 polished\nthe end\n"));
    assert_eq!(done.err.matches("it is dusty").count(), 1, "{}", done.err);
    for outcome in [Outcome::Pending, Outcome::Failed, Outcome::Cancelled, Outcome::Aborted] {
        let ended = run("operation wait op-1", mk_ending(outcome)).await;
        assert_eq!((ended.failure().exit, ended.out.as_str()), (Exit::Failed, ""), "{outcome:?}");
    }
    let json = run("operation wait op-1 -o json", mk_ending(Outcome::Succeeded)).await.out;
    assert_eq!(serde_json::from_str::<serde_json::Value>(&json).unwrap()["outcome"], "Succeeded");
}

#[tokio::test]
async fn success_of_another_operation_with_the_same_id_fails_the_wait() {
    let mut world = mk_ending(Outcome::Succeeded);
    world.operations[2].created.get_or_insert_default().seconds += 1;
    let ended = run("operation wait op-1", world).await;
    assert_eq!((ended.failure().exit, ended.out.as_str()), (Exit::Failed, ""));
    assert!(ended.failure().message.contains("op-1 is now another operation"), "{:?}", ended.failure());
}

#[tokio::test]
async fn stopped_operation_fails_the_wait_unless_the_reason_is_transient() {
    for transient in [false, true] {
        let mut world = mk_ending(Outcome::Succeeded);
        let stopped = &mut world.operations[1];
        let problem = Problem::of(Kind::MaintenanceStopped, "no cloth").with_fix(muster_proto::fix!["fetch one"]);
        (stopped.stopped, stopped.transient) = (Some(problem), transient);
        let failure = Failure::new(Exit::Failed, "no cloth").with_next("fetch one");
        assert_eq!(
            run("operation wait op-1", world).await.outcome,
            if transient { Ok(Exit::Done) } else { Err(failure) }
        );
    }
}
