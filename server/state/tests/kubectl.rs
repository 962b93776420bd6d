//! Tests of manifests and of users' client certificates for a cluster's API.

use muster_state::{
    Reason, Refusal,
    command::{AddUser, Applied, RecordApplied, ReleaseClusterCertificate, RevokeUser, SetManifests},
    record::{ManifestsOutcome, SealedSecret, UserRole},
};

use crate::world::{self, World, cluster, digest};

pub(crate) fn manifests(revision: u64) -> SetManifests {
    let secret = SealedSecret { revision, ..world::secret(9) };
    SetManifests { cluster: "c1".into(), files: vec!["cni.yaml".into()], objects: 3, images: Vec::new(), secret }
}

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
        binds: false,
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

fn apply(world: &mut World, revision: u64, problem: Option<&str>) -> ManifestsOutcome {
    world.done(applied(Applied::Manifests { revision, problem: problem.map(Into::into) }));
    cluster(world).manifests().unwrap().outcome.clone()
}

#[test]
fn manifests_stay_pending_until_their_current_revision_is_applied() {
    let mut world = formed();
    world.done(manifests(1));
    assert!(matches!(world.apply(manifests(1)), Err(Refusal::Changed { now: 1, .. })));
    world.done(manifests(2));
    assert_eq!(apply(&mut world, 1, None), ManifestsOutcome::Waiting);
    assert_eq!(apply(&mut world, 2, Some("no such kind")), ManifestsOutcome::Failed("no such kind".into()));
    assert_eq!(cluster(&world).manifests_due(), Some(2));
    world.done(manifests(3));
    assert_eq!(apply(&mut world, 3, None), ManifestsOutcome::Applied);
    assert_eq!(apply(&mut world, 3, Some("a late failure")), ManifestsOutcome::Applied);
    assert_eq!(cluster(&world).manifests_due(), None);
    world.done(SetManifests { files: Vec::new(), objects: 0, ..manifests(4) });
    assert_eq!((cluster(&world).manifests(), cluster(&world).manifests_due()), (None, None));
}

#[test]
fn repeated_failure_to_apply_manifests_keeps_the_time_of_the_first_failure() {
    let mut world = formed();
    world.done(manifests(1));
    let mut fail = |why: &str| {
        world.now_ms += 10 * 60 * 1000;
        (apply(&mut world, 1, Some(why)), cluster(&world).manifests().unwrap().since_ms)
    };
    let (first, second) = (fail("no webhook at 10.244.1.7"), fail("no webhook at 10.244.2.9"));
    assert_ne!(first.0, second.0);
    assert_eq!(first.1, second.1);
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
fn installing_the_rbac_rules_for_muster_does_not_mark_user_role_bindings_as_installed() {
    let mut world = formed();
    let flags = |world: &World| (cluster(world).rbac_installed, cluster(world).users_bound);
    assert_eq!(flags(&world), (false, false));
    world.done(applied(Applied::Rbac));
    assert_eq!(flags(&world), (true, false));
    world.done(applied(Applied::UserBindings));
    assert_eq!(flags(&world), (true, true));
    world.done(applied(Applied::Rbac));
    let events = world.state.events.iter().filter(|event| event.reason == Reason::RbacInstalled);
    assert_eq!(events.map(|event| event.message.to_string().contains("again")).collect::<Vec<_>>(), [false, true]);
}
