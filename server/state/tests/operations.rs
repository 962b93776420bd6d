//! Tests of what all operations share: requesters, retention, aborts and deletion. Each feature's tests
//! cover its outcomes.

use muster_state::{
    Command, CommandEnvelope, Request, State,
    command::{CancelOperation, DeleteCluster, MaintainNodes, NodeAction, RecordLostEntries, RetryOperation},
    limits,
    operation::Kind,
    record::{Operation, Outcome, UserScope},
};

use crate::{
    maintenance::{ask, upgrade},
    world::{self, World, c1},
};

/// Returns the newest operation of this kind in `c1`.
#[track_caller]
pub(crate) fn newest(world: &World, kind: Kind) -> &Operation {
    world.state.operations[&c1()].iter().rfind(|operation| operation.kind == kind).expect("an operation")
}

/// Formats the outcome of the newest operation of this kind, as in `Failed: why`.
#[track_caller]
pub(crate) fn outcome(world: &World, kind: Kind) -> String {
    match &newest(world, kind).outcome {
        None => "open".to_owned(),
        Some(Outcome::Succeeded(_)) => "Succeeded".to_owned(),
        Some(Outcome::Cancelled(_)) => "Cancelled".to_owned(),
        Some(Outcome::Aborted(_)) => "Aborted".to_owned(),
        Some(Outcome::Failed(why)) => format!("Failed: {why}"),
    }
}

#[track_caller]
pub(crate) fn assert_failed(world: &World, kind: Kind, part: &str) {
    let outcome = outcome(world, kind);
    assert!(outcome.starts_with("Failed") && outcome.contains(part), "{outcome}");
}

pub(crate) fn cancel(world: &World, kind: Kind) -> CancelOperation {
    CancelOperation { operation: newest(world, kind).number }
}

pub(crate) fn retry(world: &World, kind: Kind) -> RetryOperation {
    RetryOperation { operation: newest(world, kind).number, by_administrator: true }
}

fn formed() -> World {
    let mut world = World::busy();
    world.settle();
    world
}

fn drain(nodes: &[&str]) -> MaintainNodes {
    MaintainNodes { nodes: nodes.iter().map(|id| (*id).into()).collect(), ..ask(NodeAction::Drain, &"04node".into()) }
}

/// Applies the request `id` of the user `ann`, and returns the numbers of its operations.
fn submit(world: &mut World, id: &str, command: impl Into<Command>) -> Vec<u64> {
    let caller = "spiffe://fleet/user/ann".to_owned();
    let request = Request { caller, id: id.to_owned(), digest: world::digest(0), scope: UserScope::Fleet };
    world.command(CommandEnvelope { request: Some(request.clone()), command: command.into() }).reply.unwrap();
    world.state.requested_operations(&request).map(|operation| operation.number).collect()
}

#[test]
fn request_returns_the_operations_that_already_do_its_work_and_one_for_the_rest() {
    let mut world = formed();
    assert_eq!(submit(&mut world, "a", drain(&["04node"])), [1]);
    assert_eq!(submit(&mut world, "b", drain(&["04node"])), [1]);
    assert_eq!(submit(&mut world, "c", drain(&["04node", "05node"])), [1, 2]);
    assert_eq!(submit(&mut world, "d", upgrade(&["v1.37.0"])), [3]);
    assert_eq!(submit(&mut world, "e", upgrade(&["v1.37.0"])), [3]);
    assert_eq!(newest(&world, Kind::Drain).requester.as_deref(), Some("ann"));
    let pending = world.state.pending_operations(world.node(&"05node".into()));
    assert_eq!(pending.map(Operation::id).collect::<Vec<_>>(), ["op-2"]);

    world.done(CancelOperation { operation: 1 });
    world.state = State::from_snapshot(&world.state.to_snapshot().unwrap()).unwrap();
    assert_eq!(submit(&mut world, "a", drain(&["04node"])), [1], "a retry returns the operation that has ended");
}

#[test]
fn oldest_ended_operations_are_evicted_and_open_ones_never() {
    let mut world = formed();
    submit(&mut world, "open", drain(&["05node"]));
    submit(&mut world, "ended", drain(&["04node"]));
    world.done(CancelOperation { operation: 2 });
    for _ in 0..limits::OPERATIONS_KEPT + 2 {
        world.state.apply_command(world.now_ms, drain(&["04node"])).unwrap();
        let cancel = cancel(&world, Kind::Drain);
        world.state.apply_command(world.now_ms, cancel).unwrap();
    }
    let numbers: Vec<u64> = world.state.operations[&c1()].iter().map(|operation| operation.number).collect();
    assert_eq!((&numbers[..3], numbers.len()), (&[1, 2, 5][..], limits::OPERATIONS_KEPT + 2));
    world.done(DeleteCluster { id: c1(), force: true, reason: String::new() });
    assert!(world.state.operations.is_empty());
}

#[test]
fn open_operations_are_aborted_when_the_records_may_be_outdated() {
    for is_restored in [true, false] {
        let mut world = formed();
        world.done(drain(&["04node"]));
        submit(&mut world, "a", upgrade(&["v1.37.0"]));
        if is_restored {
            crate::restoring::restore(&mut world);
        } else {
            world.done(RecordLostEntries { node: "04node".into(), issued_ms: world.now_ms });
        }
        assert_eq!(outcome(&world, Kind::Drain), "Aborted");
        assert!(matches!(world.state.operation(2).unwrap().outcome, Some(Outcome::Aborted(_))));
        assert_eq!(newest(&world, Kind::Upgrade).requester, None, "the paused rollout has a new operation");
        world.done(cancel(&world, Kind::Upgrade));
        assert!(world::cluster(&world).maintenance.running().is_none());
    }
}
