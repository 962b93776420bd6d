//! Tests of rolling server upgrades: a new state version is activated only after all servers
//! support it.

use muster_state::{
    Refusal, State,
    command::{FinishServerUpgrade, RecordServer, RemoveServer},
    version::{Upgrade, Version, newest},
};

use crate::world::{World, record_server, request_server, server_token};

/// Returns the state version that the next release would support.
fn next() -> Version {
    Version(newest().0 + 1)
}

/// Returns a fleet of 3 voters that run the same release.
fn fleet() -> World {
    let mut world = World::new();
    world.done(record_server(1));
    world.voter(2);
    world.voter(3);
    world
}

/// Records a restart of `server` with a binary that supports state version `knows`.
fn starts(world: &mut World, server: u8, knows: Version) {
    let generation = world.state.servers[&server.into()].generation + 1;
    world.done(RecordServer { knows, generation, ..record_server(server) });
}

#[test]
fn state_version_is_activated_only_while_all_servers_run_a_binary_that_supports_it() {
    let mut world = fleet();
    assert_eq!((world.state.version, world.state.upgrade()), (newest(), Upgrade::None));
    assert_eq!(world.done(FinishServerUpgrade {}), newest(), "there is nothing to finish");
    starts(&mut world, 1, next());
    starts(&mut world, 2, next());
    assert_eq!(world.state.upgrade(), Upgrade::Waits([3].into()));
    assert_eq!(world.apply(FinishServerUpgrade {}), Err(Refusal::UpgradeBlocked([3].into())));
    starts(&mut world, 3, next());
    assert_eq!(world.state.upgrade(), Upgrade::Ready(next()));
    // Roll back one server, as if the new release were faulty.
    starts(&mut world, 1, newest());
    assert_eq!(world.apply(FinishServerUpgrade {}), Err(Refusal::UpgradeBlocked([1].into())));
    assert_eq!(world.state.version, newest());
    starts(&mut world, 1, next());
    assert_eq!(world.done(FinishServerUpgrade {}), next());
    assert_eq!((world.state.version, world.state.upgrade()), (next(), Upgrade::None));
    assert_eq!(world.done(FinishServerUpgrade {}), next(), "the command is idempotent");
}

#[test]
fn removed_server_does_not_block_activating_a_new_state_version() {
    let mut world = fleet();
    starts(&mut world, 1, next());
    starts(&mut world, 2, next());
    world.done(RemoveServer { server: 3, force: false, reason: String::new() });
    assert_eq!(world.done(FinishServerUpgrade {}), next());
}

#[test]
fn old_server_binary_is_rejected_once_a_new_state_version_is_active() {
    let mut world = fleet();
    (1..=3).for_each(|server| starts(&mut world, server, next()));
    world.done(FinishServerUpgrade {});
    let too_old = Refusal::VersionTooOld { knows: newest(), in_force: next() };
    let back = RecordServer { generation: 9, ..record_server(2) };
    assert_eq!(world.apply(back), Err(too_old.clone()));
    world.done(server_token("s4"));
    assert_eq!(world.apply(request_server(4, Some("s4"))), Err(too_old));
    let read = State::from_snapshot(&world.state.to_snapshot().unwrap()).unwrap_err().to_string();
    assert!(read.contains(&format!("version {}", next())) && read.contains("muster get servers"), "{read}");
    assert!(world.state.version.check().is_err(), "an old server that applied the entry must stop");
}
