//! Tests of key and certificate rotation: no secret is lost and no concurrent change is
//! overwritten.

use std::collections::BTreeMap;

use muster_state::{
    Bytes, Digest, NodeId, Sealed, SecretName, State,
    command::{
        EndEpoch, FinishCaRotation, IssueCertificate, MintBootstrapToken, ReplaceCertificateKey, ReplaceDataKeyCopies,
        ResealSecrets, Resealed, StartEpoch,
    },
    limits,
    record::{Certificate, Purpose, Role, SealedSecret},
};
use sha2::{Digest as _, Sha256};

use crate::golden::samples::rotating::rotate;
use crate::world::{self, DAY_MS, World};

/// Returns a fleet with clusters and machines that has just started its second data key epoch.
fn mk_world() -> World {
    let mut world = World::busy();
    world.done(world::import_cluster("c7"));
    world.done(world::record_server(1));
    world.done(StartEpoch { epoch: 2, keys: BTreeMap::from([(1, Bytes(vec![2, 1]))]) });
    world
}

fn resealed(name: &SecretName, secret: &SealedSecret, epoch: u32) -> Resealed {
    let sealed = Sealed { epoch, format: 1, bytes: Bytes([secret.sealed.bytes.0.as_slice(), b"+"].concat()) };
    let seen = Digest(Sha256::digest(&secret.sealed.bytes.0).into());
    Resealed { name: name.clone(), seen, secret: SealedSecret { revision: secret.revision, sealed } }
}

fn all_resealed(state: &State, epoch: u32) -> Vec<Resealed> {
    let old = state.secrets().filter(|(_, secret)| secret.sealed.epoch != epoch);
    old.map(|(name, secret)| resealed(&name, secret, epoch)).collect()
}

#[test]
fn old_data_key_is_deleted_only_after_all_secrets_are_reencrypted() {
    let mut world = mk_world();
    let refused = world.apply(EndEpoch { epoch: 1 }).unwrap_err();
    assert!(refused.to_string().contains("secrets are still encrypted with data key 1"), "{refused}");
    let secrets = all_resealed(&world.state, 2);
    let count = secrets.len();
    assert!(count > 3);
    assert_eq!(world.done(ResealSecrets { secrets }) as usize, count);
    world.done(EndEpoch { epoch: 1 });
    assert_eq!(world.state.fleet.as_ref().unwrap().epochs.keys().copied().collect::<Vec<_>>(), [2]);
    world.done(EndEpoch { epoch: 1 });
    assert_eq!(world.apply(EndEpoch { epoch: 2 }).unwrap_err().reason_code(), "Epoch", "the one in use");
}

#[test]
fn reencryption_skips_a_secret_that_changed_concurrently() {
    let mut world = mk_world();
    let secrets = all_resealed(&world.state, 2);
    let newer = SealedSecret { revision: 2, ..world::secret(77) };
    world.done(ReplaceCertificateKey { cluster: "c1".into(), certificate_key: newer.clone() });
    let count = secrets.len();
    assert_eq!(world.done(ResealSecrets { secrets: secrets.clone() }) as usize, count - 1);
    assert_eq!(world.state.clusters[&"c1".into()].certificate_key, newer);
    // Repeating the command, as after a lost reply, matches no secret.
    assert_eq!(world.done(ResealSecrets { secrets }), 0);
    // A changed ciphertext is detected even if the revision is the same.
    let same_revision = SealedSecret { revision: 2, ..world::secret(78) };
    let late = all_resealed(&world.state, 2);
    world.done(ReplaceCertificateKey { cluster: "c1".into(), certificate_key: same_revision.clone() });
    assert_eq!(world.done(ResealSecrets { secrets: late }), 0);
    assert_eq!(world.state.clusters[&"c1".into()].certificate_key, same_revision);
}

#[test]
fn reencryption_does_not_recreate_a_deleted_secret() {
    let mut world = mk_world();
    let gone = SecretName::BootstrapToken("c1".into(), "nobody".into());
    let secrets = vec![resealed(&gone, &world::secret(1), 2)];
    assert_eq!(world.done(ResealSecrets { secrets }), 0);
}

#[test]
fn reencryption_must_use_the_current_data_key_and_a_limited_batch_size() {
    let mut world = mk_world();
    let secrets = all_resealed(&world.state, 3);
    assert_eq!(world.apply(ResealSecrets { secrets }).unwrap_err().reason_code(), "Epoch");
    let one = all_resealed(&world.state, 2).remove(0);
    let many = vec![one; limits::RESEALED_MAX + 1];
    assert_eq!(world.apply(ResealSecrets { secrets: many }).unwrap_err().reason_code(), "QueueFull");
    let refused = State::default().apply_command(1, ResealSecrets { secrets: Vec::new() });
    assert_eq!(refused.unwrap_err().reason_code(), "Fleet");
}

#[test]
fn secret_encrypted_with_a_deleted_data_key_is_rejected() {
    let mut world = mk_world();
    let secrets = all_resealed(&world.state, 2);
    world.done(ResealSecrets { secrets });
    world.done(EndEpoch { epoch: 1 });
    let mint = |secret| MintBootstrapToken {
        id: "late01".into(),
        cluster: "c1".into(),
        purpose: Purpose::JoinCommand(Role::Worker),
        secret,
        ttl_ms: DAY_MS,
    };
    assert_eq!(world.apply(mint(world::secret(1))).unwrap_err().reason_code(), "Epoch");
    assert_eq!(world.apply(world::create("c2")).unwrap_err().reason_code(), "Epoch");
    let late = ReplaceCertificateKey { cluster: "c1".into(), certificate_key: world::secret(1) };
    assert_eq!(world.apply(late).unwrap_err().reason_code(), "Epoch");
    let sealed = Sealed { epoch: 2, ..world::secret(1).sealed };
    world.done(mint(SealedSecret { revision: 1, sealed }));
}

#[test]
fn replacing_the_data_keys_of_a_server_fails_unless_every_key_version_is_supplied() {
    let mut world = mk_world();
    let copies = |epochs: &[u32]| epochs.iter().map(|epoch| (*epoch, Bytes(vec![2, 5]))).collect::<BTreeMap<_, _>>();
    let replace = |server, epochs: &[u32]| ReplaceDataKeyCopies { server, keys: copies(epochs) };
    assert_eq!(world.apply(replace(1, &[1])).unwrap_err().reason_code(), "Epoch", "one is missing");
    assert_eq!(world.apply(replace(1, &[1, 2, 3])).unwrap_err().reason_code(), "Epoch", "one too many");
    assert_eq!(world.apply(replace(2, &[1, 2])).unwrap_err().reason_code(), "Epoch", "a server that has none");
    world.done(replace(1, &[1, 2]));
    let fleet = world.state.fleet.as_ref().unwrap();
    assert!(fleet.epochs.values().all(|epoch| epoch[&1] == Bytes(vec![2, 5])));
}

#[test]
fn finishing_ca_rotation_drops_certificates_of_old_ca() {
    let mut world = World::new();
    let (ahead, behind) = (world.worker(1), world.worker(2));
    let issue = |world: &mut World, node: &NodeId, issuer: u8| {
        let chain = vec![Bytes(vec![1]), Bytes(vec![issuer]), Bytes(vec![9])];
        let certificate = Certificate { chain, not_after_ms: world.now_ms + DAY_MS };
        let key = world.node(node).identity.key;
        world.done(IssueCertificate { node: node.clone(), key, certificate });
    };
    issue(&mut world, &behind, 2);
    assert_eq!(world.state.nodes_on_previous_ca().count(), 0);
    let stale = world.apply(rotate(1)).unwrap_err();
    assert!(stale.to_string().contains("changed concurrently"), "{stale}");
    world.done(rotate(2));
    issue(&mut world, &ahead, 12);
    assert!(world.apply(rotate(3)).unwrap_err().to_string().contains("muster fleet ca finish"));
    assert_eq!(world.state.nodes_on_previous_ca().map(|node| &node.id).collect::<Vec<_>>(), [&behind]);
    for _ in 0..2 {
        world.done(FinishCaRotation {});
    }
    let has = |node: &NodeId| world.node(node).identity.certificate.is_some();
    assert_eq!((has(&ahead), has(&behind)), (true, false));
    assert!(world.state.fleet.as_ref().unwrap().former.is_none());
    world.done(rotate(3));
}
