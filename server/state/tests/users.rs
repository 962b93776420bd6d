//! Tests of adding, renewing and revoking users.

use muster_state::{
    Command, CommandEnvelope, Reason, Refusal, Request,
    command::{AddUser, RemoveServer, RenewUser, RevokeUser, Sweep},
    record::UserRole::{self, Admin, Approver, Viewer},
    users::grants::Grant,
};

use crate::world::{World, digest, record_server, server_token};

pub(crate) fn add(name: &str, key: u8, role: UserRole) -> AddUser {
    AddUser::new(name.into(), digest(key), role)
}

fn of_host(server: u64, key: u8) -> AddUser {
    AddUser { server: Some(server), ..add(&format!("server-{server}"), key, Admin) }
}

fn revoke(name: &str) -> RevokeUser {
    RevokeUser { name: name.into(), with_all_but: None }
}

fn role(world: &World, name: &str, key: u8) -> Option<UserRole> {
    world.state.role_of_user(name, &digest(key))
}

#[test]
fn user_key_is_valid_until_revoked() {
    let mut world = World::new();
    world.done(of_host(1, 1));
    world.done(add("ann", 2, Approver));
    assert_eq!((role(&world, "ann", 2), role(&world, "ann", 1), role(&world, "bob", 2)), (Some(Approver), None, None));
    world.done(add("ann", 2, Approver));
    world.done(RenewUser { name: "ann".into(), key: digest(2) });
    assert!(
        world.apply(RenewUser { name: "ann".into(), key: digest(3) }).is_err(),
        "a different key is a different user"
    );
    world.done(revoke("ann"));
    let told = world.state.events.back().unwrap();
    assert!(told.warning && told.reason == Reason::UserRevoked && told.message.to_string().contains("user ann"));
    assert_eq!(role(&world, "ann", 2), None);
    assert!(world.apply(RenewUser { name: "ann".into(), key: digest(2) }).is_err());
    // A revoked name can be reused, but a revoked key cannot, under any name.
    for name in ["ann", "bob"] {
        assert_eq!(world.apply(add(name, 2, Viewer)).unwrap_err().reason_code(), "Invalid", "{name}");
    }
    world.done(add("ann", 4, Viewer));
    assert_eq!((role(&world, "ann", 4), role(&world, "ann", 2)), (Some(Viewer), None));
}

#[test]
fn last_administrator_cannot_be_revoked() {
    let mut world = World::new();
    world.done(of_host(1, 1));
    world.done(add("ann", 2, Approver));
    let refused = world.apply(revoke("server-1")).unwrap_err();
    assert!(refused.to_string().contains("last administrator"), "{refused}");
    world.done(add("bob", 3, Admin));
    world.done(revoke("server-1"));
    assert_eq!(role(&world, "server-1", 1), None);
    assert!(world.apply(of_host(1, 1)).is_err(), "the key that was revoked does not come back by a restart");
    world.done(of_host(1, 5));
    assert_eq!(role(&world, "server-1", 5), Some(Admin));
    assert_eq!(world.state.events.back().unwrap().reason, Reason::UserAdded);
}

#[test]
fn invalid_reserved_or_duplicate_user_names_are_rejected() {
    let mut world = World::new();
    for bad in ["", "Ann", "a b", "a/b", "ann.", "server-1", &"a".repeat(64)] {
        assert_eq!(world.apply(add(bad, 4, Viewer)).unwrap_err().reason_code(), "Invalid", "{bad:?}");
    }
    let other = AddUser { name: "server-2".into(), ..of_host(1, 1) };
    assert_eq!(world.apply(other).unwrap_err().reason_code(), "Invalid");
    world.done(add("ann", 1, Viewer));
    let taken = Refusal::Exists { kind: "user".into(), name: "ann".into() };
    assert_eq!(world.apply(add("ann", 2, Viewer)).unwrap_err(), taken);
}

#[test]
fn removing_a_server_revokes_its_local_admin_user_unless_no_other_admin_exists() {
    let mut world = World::new();
    let remove = |server| RemoveServer { server, force: false, reason: String::new() };
    world.done(record_server(1));
    world.voter(2);
    for server in [1, 2] {
        world.done(of_host(server.into(), server));
    }
    world.done(remove(2));
    assert_eq!((role(&world, "server-1", 1), role(&world, "server-2", 2)), (Some(Admin), None));

    // To prevent a lockout, the last administrator is kept and an event is emitted.
    world.voter(3);
    world.done(remove(1));
    assert_eq!(role(&world, "server-1", 1), Some(Admin));
    assert!(world.state.events.iter().any(|event| event.reason == Reason::LastAdminRetained));
}

pub(crate) fn by(world: &mut World, user: &str, command: impl Into<Command>) {
    let (caller, id) = (format!("spiffe://f/user/{user}"), world.state.last_event.to_string());
    world
        .command(CommandEnvelope {
            request: Some(Request { caller, id, digest: digest(0), scope: muster_state::record::UserScope::Fleet }),
            command: command.into(),
        })
        .reply
        .unwrap();
}

fn grants(world: &World, name: &str) -> Vec<Grant> {
    world.state.grants_of(name, "bob", world.now_ms).into_iter().map(|(grant, _)| grant).collect()
}

fn with_grants(name: &str, asker: &str) -> RevokeUser {
    RevokeUser { with_all_but: Some(asker.into()), ..revoke(name) }
}

#[test]
fn revoking_a_user_and_all_users_they_created_does_not_revoke_the_caller() {
    let mut world = World::new();
    world.done(add("ann", 1, Admin));
    by(&mut world, "ann", add("bob", 2, Admin));
    by(&mut world, "bob", add("bobs", 3, Viewer));
    by(&mut world, "ann", add("x", 4, Admin));
    by(&mut world, "x", add("y", 5, Admin));
    by(&mut world, "y", revoke("x"));
    by(&mut world, "y", add("x", 6, Admin));
    by(&mut world, "x", server_token("s1"));
    by(&mut world, "y", revoke("x"));
    assert_eq!(grants(&world, "ann"), [Grant::User("y".into()), Grant::ServerToken("s1".into())]);
    assert!(world.apply(with_grants("ann", "ann")).is_err(), "no administrator would be left");

    world.done(with_grants("ann", "bob"));
    assert_eq!(grants(&world, "ann"), []);
    assert_eq!(world.state.audit.latest.back().unwrap().what.to_string(), "user ann, user y, token s1");
    assert_eq!((role(&world, "bob", 2), role(&world, "bobs", 3)), (Some(Admin), Some(Viewer)));
}

#[test]
fn expired_token_is_dropped_from_the_list_of_tokens_that_its_user_created() {
    let mut world = World::new();
    world.done(add("ann", 1, Admin));
    by(&mut world, "ann", server_token("s1"));
    world.now_ms += 400 * 24 * 3600 * 1000;
    assert_eq!((grants(&world, "ann").len(), world.state.users["ann"].made.tokens.len()), (0, 1));
    world.done(Sweep {});
    assert!(world.state.users["ann"].made.tokens.is_empty());
}
