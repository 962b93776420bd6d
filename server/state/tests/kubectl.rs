//! Manifests, and the certificates with which operators use a cluster's API.

use muster_state::{
    ClusterId, JobId, Refusal,
    command::{AddOperator, JobOutcome, OpenTask, ReleaseClusterCertificate, Report, RevokeOperator, SetManifests},
    record::{Cluster, ManifestsOutcome, OperatorRole, SealedSecret, Task},
};

use crate::world::{self, World, digest, friendly};

pub(crate) fn manifests(revision: u64) -> SetManifests {
    let secret = SealedSecret { revision, ..world::secret(9) };
    SetManifests { cluster: "c1".into(), files: vec!["cni.yaml".into()], objects: 3, secret }
}

pub(crate) fn ann() -> AddOperator {
    AddOperator { name: "ann".into(), key: digest(71), role: OperatorRole::Look, server: None }
}

pub(crate) fn certificate(not_after_ms: u64) -> ReleaseClusterCertificate {
    ReleaseClusterCertificate {
        cluster: "c1".into(),
        caller: "spiffe://fleet/operator/ann".into(),
        operator: "ann".into(),
        operator_key: digest(71),
        role: OperatorRole::Look,
        key: digest(72),
        not_after_ms,
        binds: false,
    }
}

pub(crate) fn open(task: Task) -> OpenTask {
    OpenTask { cluster: "c1".into(), task, custodian: "01node".into() }
}

fn formed() -> World {
    let mut world = World::busy();
    world.settle();
    world
}

fn cluster(world: &World) -> &Cluster {
    &world.state.clusters[&ClusterId::from("c1")]
}

fn ends(world: &mut World, job: u64, outcome: JobOutcome) -> ManifestsOutcome {
    world.done(Report::new("01node".into(), JobId::numbered(job), outcome));
    cluster(world).manifests().unwrap().outcome.clone()
}

#[test]
fn manifests_are_due_until_their_present_revision_is_applied() {
    let mut world = formed();
    world.done(manifests(1));
    assert!(matches!(world.apply(manifests(1)), Err(Refusal::Changed { now: 1, .. })));
    let first = world.done(open(Task::ApplyManifests(1)));
    world.done(manifests(2));
    assert!(world.apply(open(Task::ApplyManifests(2))).is_err(), "the older ones could be applied last");
    assert_eq!(ends(&mut world, first, friendly::done(None)), ManifestsOutcome::Waiting);
    let second = world.done(open(Task::ApplyManifests(2)));
    let failed = ends(&mut world, second, friendly::failed("no such kind"));
    assert!(matches!(failed, ManifestsOutcome::Failed(why) if why.ends_with("The machine says: no such kind")));
    assert!(world.apply(open(Task::ApplyManifests(2))).is_err(), "there is a pause after a failure");
    world.done(manifests(3));
    let third = world.done(open(Task::ApplyManifests(3)));
    assert_eq!(ends(&mut world, third, friendly::done(None)), ManifestsOutcome::Applied);
    assert_eq!(cluster(&world).manifests_due(), None);
    world.done(SetManifests { files: Vec::new(), objects: 0, ..manifests(4) });
    assert_eq!((cluster(&world).manifests(), cluster(&world).manifests_due()), (None, None));
}

#[test]
fn manifests_that_fail_again_for_another_reason_have_failed_since_the_first_try() {
    let mut world = formed();
    world.done(manifests(1));
    let mut fail = |why: &str| {
        world.now_ms += 10 * 60 * 1000;
        let job = world.done(open(Task::ApplyManifests(1)));
        (ends(&mut world, job, friendly::failed(why)), cluster(&world).manifests().unwrap().since_ms)
    };
    let (first, second) = (fail("no webhook at 10.244.1.7"), fail("no webhook at 10.244.2.9"));
    assert_ne!(first.0, second.0);
    assert_eq!(first.1, second.1);
}

#[test]
fn a_certificate_is_released_only_for_the_key_and_role_that_an_operator_has_at_that_moment() {
    let mut world = formed();
    let end_ms = world.now_ms + 60_000;
    world.done(ann());
    world.done(world::create("c2"));
    for wrong in [
        ReleaseClusterCertificate { role: OperatorRole::Administer, ..certificate(end_ms) },
        ReleaseClusterCertificate { operator_key: digest(73), ..certificate(end_ms) },
        ReleaseClusterCertificate { cluster: "c2".into(), ..certificate(end_ms) },
    ] {
        assert!(world.apply(wrong.clone()).is_err(), "{wrong:?}");
    }
    world.done(certificate(end_ms));
    let record = world.state.audit.latest.back().unwrap();
    assert!(record.by.ends_with("/ann") && record.what.contains("(Look, 60 s)"), "{record:?}");
    world.done(certificate(end_ms - 30_000));
    world.done(RevokeOperator { name: "ann".into(), with_all_but: None });
    assert!(world.apply(certificate(end_ms)).is_err());
    assert_eq!(world.state.live_certificates("ann", world.now_ms), [("ann", &"c1".into(), end_ms)]);
    assert!(world.state.live_certificates("ann", end_ms).is_empty());
}

#[test]
fn a_cluster_without_operator_bindings_gets_them_from_a_task() {
    let mut world = formed();
    assert!(cluster(&world).operators_bound);
    world.state.clusters.get_mut(&"c1".into()).unwrap().operators_bound = false;
    for (outcome, is_bound) in [(friendly::failed("no answer"), false), (friendly::done(None), true)] {
        let job = world.done(open(Task::BindOperators));
        world.done(Report::new("01node".into(), JobId::numbered(job), outcome));
        assert_eq!(cluster(&world).operators_bound, is_bound);
    }
}
