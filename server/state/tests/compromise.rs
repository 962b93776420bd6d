//! Tests of who gets secrets after a cluster's keys were replaced as compromised, or a node's key was copied.

use muster_model::ca_rotation::SigningKey;
use muster_state::{
    Digest, JobId, NodeId, Refusal,
    ca_rotation::record::{KeyPair, RotationOptions, RotationPass},
    command::{
        Enrol, IssueKubeletCertificate, RebindNode, RecordHello, Release, RenewIdentity, RotateClusterCa,
        RotationAction, UnlockNode,
    },
    facts::Facts,
    record::{Attachment, Cluster, JobKind},
};

use crate::{
    approval::renewal,
    world::{self, World, digest, enrol, facts},
};

fn cp1() -> NodeId {
    "01node".into()
}

/// Returns a cluster whose only control plane has the key `digest(1)`, and its agent the instance ID 1.
fn mk_world() -> World {
    let mut world = World::new();
    world.control_plane(1, "cp1");
    world.settle();
    world.done(hello(&world, 1, 1));
    world
}

fn cluster(world: &World) -> &Cluster {
    &world.state.clusters[&"c1".into()]
}

/// Returns the first message of a stream, with the node's last report.
fn hello(world: &World, key: u8, instance: u64) -> RecordHello {
    let (stream, node) = (Some(Attachment { server: 1, start: 1, stream: 1 }), world.node(&cp1()));
    let preflight = node.preflight.clone().unwrap_or_default();
    RecordHello { key: Some(digest(key)), instance, stream, preflight, ..world::hello(&cp1(), facts(1)) }
}

fn report_revision(world: &mut World, key: u8, revision: u64) {
    let mut hello = hello(world, key, 1);
    hello.preflight.control_plane_pki = revision;
    world.done(hello);
}

fn replace_keys(world: &mut World) {
    let cluster = cluster(world);
    let rotatable = SigningKey::ALL.iter().filter(|key| cluster.why_not_rotatable(**key).is_none());
    let keys =
        rotatable.map(|key| (*key, KeyPair { public: cluster.trusted(*key).unwrap(), private: world::secret(9) }));
    let action =
        RotationAction::Begin { keys: keys.collect(), cross_signed: String::new(), certificate_key: world::secret(8) };
    let options = RotationOptions { until: RotationPass::Replace, restarts_pods: false, stranded: [].into() };
    let revision = cluster.pki.revisions.control_plane;
    world.done(RotateClusterCa { cluster: "c1".into(), revision, action, options, ignores_window: false });
    (0..3).for_each(|_| world.advance_maintenance());
}

fn next_renewal(world: &World, key: u8, new_key: u8) -> RenewIdentity {
    renewal(&cp1(), key, world.node(&cp1()).identity.generation, new_key)
}

/// Renews the node's key from each of `keys` to the next.
fn renew(world: &mut World, keys: &[u8]) {
    for pair in keys.windows(2) {
        world.done(next_renewal(world, pair[0], pair[1]));
        world.done(hello(world, pair[1], 1));
    }
}

fn key_job(world: &World) -> JobId {
    world.node(&cp1()).open_jobs().find(|job| job.kind == JobKind::UpdateControlPlanePki).unwrap().id.clone()
}

fn release(world: &mut World, key: u8) -> Result<(), Refusal> {
    let job = key_job(world);
    world.apply(Release { node: cp1(), attempt: 0, job, key: digest(key), caller: "server".into() })
}

#[track_caller]
fn assert_withheld(world: &mut World, key: u8, reason: &str) {
    let (identity_key, kubelet_key, caller) = (digest(key), Digest([7; 32]), "server".to_owned());
    let certificate =
        IssueKubeletCertificate { node: cp1(), attempt: 1, identity_key, kubelet_key, not_after_ms: 1, caller };
    let refusals = [
        release(world, key).unwrap_err(),
        world.apply(certificate).unwrap_err(),
        world.state.recipient(&cp1(), &identity_key).unwrap_err(),
    ];
    assert!(refusals.iter().all(|it| it.to_string().contains(reason)), "{refusals:?}");
}

#[test]
fn new_keys_are_released_only_to_keys_that_no_earlier_copy_has() {
    let mut world = mk_world();
    // The copy includes the keys of this unfinished renewal.
    world.done(next_renewal(&world, 1, 101));
    replace_keys(&mut world);
    assert_withheld(&mut world, 1, "replaced its own keys");
    renew(&mut world, &[1, 101]);
    assert_withheld(&mut world, 101, "replaced its own keys");
    renew(&mut world, &[101, 102]);
    release(&mut world, 102).unwrap();
    assert_eq!(world.state.recipient(&cp1(), &digest(102)).unwrap().sealing_key(), [102, 102]);

    replace_keys(&mut world);
    assert_withheld(&mut world, 102, "replaced its own keys");
}

#[test]
fn machine_that_enrols_after_a_compromise_also_replaces_its_keys() {
    let mut world = mk_world();
    replace_keys(&mut world);
    let worker = world.worker(2);
    assert!(world.state.recipient(&worker, &digest(2)).unwrap_err().to_string().contains("replaced its own keys"));
}

#[test]
fn repeated_renewal_locks_nothing_but_a_competing_one_does() {
    let mut world = mk_world();
    replace_keys(&mut world);
    for instance in [2, 3] {
        world.done(hello(&world, 1, instance));
        assert_eq!(world.done(next_renewal(&world, 1, 101)), 2);
    }
    assert!(world.node(&cp1()).locked.is_none());
    assert_eq!(world.done(next_renewal(&world, 1, 201)), 0);
    assert!(world.node(&cp1()).is_contested());
    assert_eq!(cluster(&world).pki.exposed_by, None, "neither machine has received anything");
}

#[test]
fn copy_that_renews_first_cannot_hide_from_the_real_machine() {
    let mut world = mk_world();
    replace_keys(&mut world);
    // It tries to evict the real machine's key from the record, and to make that machine look like a clone.
    renew(&mut world, &[&[1], &Vec::from_iter(101..=120)[..]].concat());
    world.done(RecordHello { key: None, facts: facts(9), ..hello(&world, 120, 0) });
    world.done(hello(&world, 1, 2));
    assert!(world.node(&cp1()).is_contested() && cluster(&world).pki.exposed_by.is_some());
    for key in [1, 120] {
        assert_eq!(world.apply(hello(&world, key, 3)).unwrap_err().reason_code(), "KeyCopied");
    }
    assert!(world.apply(UnlockNode { node: cp1() }).unwrap_err().to_string().contains("--fingerprint"));

    let claiming = |machine, was_node: &str| Enrol {
        facts: Facts { was_node: was_node.into(), ..facts(1) },
        ..enrol(machine, None)
    };
    world.done(claiming(30, "01node"));
    world.done(claiming(31, "another"));
    for key in [1, 120, 31, 32] {
        let refusal = world.apply(RebindNode { node: cp1(), key: digest(key) }).unwrap_err();
        assert!(refusal.to_string().contains("no waiting machine"), "{key}: {refusal}");
    }
    world.done(RebindNode { node: cp1(), key: digest(30) });
    world.done(hello(&world, 30, 4));
    for key in [1, 120] {
        assert_eq!(world.apply(hello(&world, key, 5)).unwrap_err().reason_code(), "FactsChanged");
    }
    assert!(world.node(&cp1()).locked.is_none() && world.node(&cp1()).has_joined());
    assert!(cluster(&world).pki.exposed_by.is_some());
    replace_keys(&mut world);
    assert_eq!(cluster(&world).pki.exposed_by, None);
}

#[test]
fn control_plane_that_reports_an_older_revision_gets_keys_only_with_consent() {
    let mut world = mk_world();
    replace_keys(&mut world);
    renew(&mut world, &[1, 101, 102]);
    let revision = cluster(&world).pki.revisions.control_plane;
    report_revision(&mut world, 102, revision);
    report_revision(&mut world, 102, 0);
    assert_withheld(&mut world, 102, "older cluster keys");
    world.done(UnlockNode { node: cp1() });
    release(&mut world, 102).unwrap();
}

#[test]
fn duplicate_agent_stops_releases_whatever_instance_ids_it_chooses() {
    let mut world = mk_world();
    replace_keys(&mut world);
    renew(&mut world, &[1, 101, 102]);
    let visit = |world: &mut World, instances: [u64; 3]| {
        instances.into_iter().for_each(|instance| world.done(hello(world, 102, instance)));
        world.done(RecordHello { was_taken_over: true, ..hello(world, 102, 1) });
    };
    visit(&mut world, [11, 12, 13]);
    assert_withheld(&mut world, 102, "a second agent");

    let mut again = World { state: world.state.clone(), now_ms: world.now_ms };
    visit(&mut again, [21, 22, 23]);
    assert!(again.node(&cp1()).locked.is_some());

    world.done(UnlockNode { node: cp1() });
    assert_withheld(&mut world, 102, "replaced its own keys");
    renew(&mut world, &[102, 103, 104]);
    release(&mut world, 104).unwrap();
}
