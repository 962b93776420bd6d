//! A fleet's servers come to know a newer version of the state, one after the other; it is put in
//! force once all of them do.

use muster_state::{
    Refusal, State,
    command::{FinishUpgrade, RecordServer, RemoveServer},
    version::{Upgrade, Version, newest},
};

use crate::world::{World, record_server, request_server, server_token};

/// What the next program knows.
fn next() -> Version {
    Version(newest().0 + 1)
}

/// Three voters of one program.
fn fleet() -> World {
    let mut world = World::new();
    world.done(record_server(1));
    world.voter(2);
    world.voter(3);
    world
}

/// A server starts with the next program, or again with this one.
fn starts(world: &mut World, server: u8, knows: Version) {
    let generation = world.state.servers[&server.into()].generation + 1;
    world.done(RecordServer { knows, generation, ..record_server(server) });
}

#[test]
fn a_new_version_is_put_in_force_once_all_servers_know_it_and_until_then_each_can_go_back() {
    let mut world = fleet();
    assert_eq!((world.state.version, world.state.upgrade()), (newest(), Upgrade::None));
    assert_eq!(world.done(FinishUpgrade {}), newest(), "there is nothing to finish");
    starts(&mut world, 1, next());
    starts(&mut world, 2, next());
    assert_eq!(world.state.upgrade(), Upgrade::Waits([3].into()));
    assert_eq!(world.apply(FinishUpgrade {}), Err(Refusal::UpgradeWaits([3].into())));
    starts(&mut world, 3, next());
    assert_eq!(world.state.upgrade(), Upgrade::Ready(next()));
    // The new one is bad.
    starts(&mut world, 1, newest());
    assert_eq!(world.apply(FinishUpgrade {}), Err(Refusal::UpgradeWaits([1].into())));
    assert_eq!(world.state.version, newest());
    starts(&mut world, 1, next());
    assert_eq!(world.done(FinishUpgrade {}), next());
    assert_eq!((world.state.version, world.state.upgrade()), (next(), Upgrade::None));
    assert_eq!(world.done(FinishUpgrade {}), next(), "said twice");
}

#[test]
fn a_server_that_was_removed_holds_nothing_up() {
    let mut world = fleet();
    starts(&mut world, 1, next());
    starts(&mut world, 2, next());
    world.done(RemoveServer { server: 3, force: false, reason: String::new() });
    assert_eq!(world.done(FinishUpgrade {}), next());
}

#[test]
fn once_it_is_in_force_an_earlier_program_neither_starts_nor_joins_nor_reads_the_state() {
    let mut world = fleet();
    (1..=3).for_each(|server| starts(&mut world, server, next()));
    world.done(FinishUpgrade {});
    let too_old = Refusal::ProgramTooOld { knows: newest(), in_force: next() };
    let back = RecordServer { generation: 9, ..record_server(2) };
    assert_eq!(world.apply(back), Err(too_old.clone()));
    world.done(server_token("s4"));
    assert_eq!(world.apply(request_server(4, Some("s4"))), Err(too_old));
    let read = State::from_snapshot(&world.state.to_snapshot().unwrap()).unwrap_err().to_string();
    assert!(read.contains(&format!("version {}", next())) && read.contains("muster server list"), "{read}");
    assert!(world.state.version.check().is_err(), "who applied the entry stops");
}
