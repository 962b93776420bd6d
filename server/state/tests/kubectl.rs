//! Tests of users' client certificates for a cluster's API.

use muster_state::{
    Reason,
    command::{AddUser, Applied, RecordApplied, ReleaseClusterCertificate, RevokeUser},
    record::UserRole,
};

use crate::world::{self, World, cluster, digest};

pub(crate) fn ann() -> AddUser {
    AddUser::new("ann".into(), digest(71), UserRole::Viewer)
}

pub(crate) fn certificate(not_after_ms: u64) -> ReleaseClusterCertificate {
    ReleaseClusterCertificate {
        cluster: "c1".into(),
        caller: "spiffe://fleet/user/ann".into(),
        user: "ann".into(),
        user_key: digest(71),
        role: UserRole::Viewer,
        key: digest(72),
        not_after_ms,
    }
}

pub(crate) fn applied(applied: Applied) -> RecordApplied {
    RecordApplied { cluster: "c1".into(), applied }
}

fn formed() -> World {
    let mut world = World::busy();
    world.settle();
    world
}

#[test]
fn client_certificate_is_issued_only_for_the_current_key_and_role_of_the_user() {
    let mut world = formed();
    let end_ms = world.now_ms + 60_000;
    world.done(ann());
    world.done(world::create("c2"));
    for wrong in [
        ReleaseClusterCertificate { role: UserRole::Admin, ..certificate(end_ms) },
        ReleaseClusterCertificate { user_key: digest(73), ..certificate(end_ms) },
        ReleaseClusterCertificate { cluster: "c2".into(), ..certificate(end_ms) },
    ] {
        assert!(world.apply(wrong.clone()).is_err(), "{wrong:?}");
    }
    world.done(certificate(end_ms));
    let record = world.state.audit.latest.back().unwrap();
    assert!(
        record.by.to_string().ends_with("/ann") && record.what.to_string().contains("(Viewer, 60 s)"),
        "{record:?}"
    );
    world.done(certificate(end_ms - 30_000));
    world.done(RevokeUser { name: "ann".into(), with_all_but: None });
    assert!(world.apply(certificate(end_ms)).is_err());
    assert_eq!(world.state.live_certificates("ann", world.now_ms), [("ann", &"c1".into(), end_ms)]);
    assert!(world.state.live_certificates("ann", end_ms).is_empty());
}

#[test]
fn bindings_name_a_key_from_its_first_certificate_until_its_revocation() {
    let (mut world, id) = (formed(), world::c1());
    let bound = |world: &World| world.state.bound_users(&id).unwrap();
    world.done(ann());
    assert_eq!(world.state.bound_users(&id), None);
    world.done(certificate(world.now_ms + 60_000));
    assert_eq!(bound(&world).0, [("ann".to_owned(), digest(71), UserRole::Viewer)]);
    assert!(!world.state.are_bindings_current(&id));
    world.done(applied(Applied::UserBindings(bound(&world).digest())));
    assert!(world.state.are_bindings_current(&id));
    world.done(RevokeUser { name: "ann".into(), with_all_but: None });
    world.done(AddUser { key: digest(74), ..ann() });
    assert!(bound(&world).0.is_empty() && !world.state.are_bindings_current(&id));
}

#[test]
fn only_an_administrator_enables_bindings_in_an_imported_cluster() {
    let (mut world, id) = (formed(), world::c1());
    world.state.clusters.get_mut(&id).unwrap().origin = muster_state::record::Origin::Imported;
    world.done(ann());
    world.done(certificate(world.now_ms));
    assert_eq!(world.state.bound_users(&id), None);
    let (user, user_key, role) = ("bob".to_owned(), digest(74), UserRole::Admin);
    world.done(AddUser::new(user.clone(), user_key, role));
    world.done(ReleaseClusterCertificate { user, user_key, role, ..certificate(world.now_ms) });
    assert_eq!(world.state.bound_users(&id).unwrap().0.len(), 2);
}

#[test]
fn installing_the_rbac_rules_for_muster_does_not_mark_user_role_bindings_as_installed() {
    let mut world = formed();
    let flags = |world: &World| (cluster(world).rbac_installed, cluster(world).users_bound);
    assert_eq!(flags(&world), (false, false));
    world.done(applied(Applied::Rbac));
    assert_eq!(flags(&world), (true, false));

    world.done(applied(Applied::Rbac));
    let events = world.state.events.iter().filter(|event| event.reason == Reason::RbacInstalled);
    assert_eq!(events.map(|event| event.message.to_string().contains("again")).collect::<Vec<_>>(), [false, true]);
}
