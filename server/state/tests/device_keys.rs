//! Tests of diskless workers that re-enrol after a reboot with a device key, and of the cases that
//! are rejected.

use std::collections::BTreeMap;

use muster_state::{
    Bytes, DeviceKeyOutcome, JobId, NodeId, Phase, Reason, Refusal,
    command::{
        ApproveNode, Enrol, LockNode, ObserveNodes, RecordApiAccess, RecordDisconnection, RecordHello, RemoveNode,
        RenewIdentity, Sweep, UnlockNode, UpdateCluster,
    },
    facts::Facts,
    limits,
    record::{ApiNode, Attachment, JobKind, JobState, LinkCondition, StreamEnd, VerifiedDeviceKey},
};

use crate::world::{self, World, digest, driver, enrol, hello};

const STREAM: Attachment = Attachment { server: 1, start: 1, stream: 1 };
const TPM: VerifiedDeviceKey = VerifiedDeviceKey { key: muster_state::Digest([200; 32]), in_firmware: false };
const FIRMWARE: VerifiedDeviceKey = VerifiedDeviceKey { in_firmware: true, ..TPM };

fn facts() -> Facts {
    Facts { ephemeral_state: true, ..world::facts(9) }
}

/// Returns the enrolment of machine 9 after a boot, with new keys derived from `keys`.
fn boot(keys: u8, device_key: Option<VerifiedDeviceKey>) -> Enrol {
    Enrol { facts: facts(), device_key, ..enrol(keys, None) }
}

/// Adds machine 9 as a Ready worker with a connected agent.
fn with_worker(mut world: World, device_key: Option<VerifiedDeviceKey>) -> (World, NodeId) {
    world.control_plane(1, "cp1");
    let token = Some(world.token("t-pool", "workers", None, 5));
    let id = world.done(Enrol { token, ..boot(9, device_key) }).node;
    world.settle();
    attach(&mut world, &id);
    (world, id)
}

fn attach(world: &mut World, id: &NodeId) {
    world.done(RecordHello { stream: Some(STREAM), ..hello(id, facts()) });
}

fn disconnect(world: &mut World, id: &NodeId, how: StreamEnd, for_ms: u64) {
    world.done(RecordDisconnection { node: id.clone(), stream: STREAM, how });
    advance_time(world, for_ms);
}

fn lose_power(world: &mut World, id: &NodeId) {
    disconnect(world, id, StreamEnd::Silent, limits::RETURN_AFTER_MS);
}

fn advance_time(world: &mut World, ms: u64) {
    world.now_ms += ms;
    world.done(Sweep {});
}

fn claim(world: &World, machine: &NodeId) -> Option<DeviceKeyOutcome> {
    world.state.device_key_outcome(world.node(machine)).map(|(_, claim)| claim)
}

fn allow_firmware(world: &mut World, is_allowed: bool) {
    let cluster = &world.state.clusters[&"c1".into()];
    let (mut spec, revision) = (cluster.spec.clone(), cluster.revision);
    spec.pools[1].firmware_keys = is_allowed;
    let (id, tokens) = ("c1".into(), Default::default());
    world.done(UpdateCluster { tokens, ..UpdateCluster::new(id, revision, spec) });
}

fn renewal(world: &World, id: &NodeId, device_key: Option<VerifiedDeviceKey>) -> RenewIdentity {
    let identity = &world.node(id).identity;
    let (key, generation) = (identity.key, identity.generation);
    RenewIdentity {
        node: id.clone(),
        key,
        generation,
        new_key: digest(100 + u8::try_from(generation).unwrap()),
        csr: Bytes(vec![9]),
        sealing_key: Bytes(generation.to_be_bytes().to_vec()),
        device_key,
    }
}

#[test]
fn rebooted_worker_rejoins_as_the_same_node_using_its_tpm_key() {
    let (mut world, id) = with_worker(World::new(), Some(TPM));
    let (place, order) = (world.node(&id).placement().cloned(), world.done(crate::jobs::inspect(&id)));
    lose_power(&mut world, &id);
    let again = Enrol { token: Some(world::token_proof("t-pool")), ..boot(20, Some(TPM)) };
    let back = world.done(again.clone());
    assert!(back.admitted && back.node == id && back.certificate.is_none(), "{back:?}");
    assert_eq!(world.state.enrolment_tokens[&"t-pool".into()].used_by.len(), 1, "the token in its image is not used");
    assert!(world.state.audit.latest.back().unwrap().what.to_string().starts_with("the device key of node"));
    assert_eq!(world.done(again).node, id, "a retry after a lost response is idempotent");
    let node = world.node(&id);
    assert!(node.is_returning() && !node.has_joined());
    assert_eq!(world.state.recipient(&node.id, &digest(20)).unwrap().sealing_key(), [20, 20]);
    assert!(!world.state.is_due(node, world.job(order)));
    world.settle();
    let node = world.node(&id);
    assert_eq!((node.phase, node.attempt, node.placement().cloned()), (Phase::Ready, 2, place));
    assert!(!node.is_returning() && node.job(&JobId::numbered(order)).unwrap().state == JobState::Done);
}

#[test]
fn spoofed_hardware_ids_do_not_admit_an_impostor_or_block_the_real_worker() {
    let (mut world, id) = with_worker(World::new(), Some(TPM));
    lose_power(&mut world, &id);
    let strangers = [boot(20, None), boot(21, Some(VerifiedDeviceKey { key: digest(201), ..TPM }))];
    for stranger in strangers {
        let stranger = world.done(stranger);
        assert!(!stranger.admitted && world.state.previous_name(world.node(&stranger.node)).is_none());
    }
    assert_eq!(world.done(boot(22, Some(TPM))).node, id);
}

#[test]
fn rebooted_worker_is_readmitted_even_when_the_approval_queue_is_full() {
    let (mut world, _) = with_worker(World::new(), Some(TPM));
    for number in 0..limits::PENDING_PER_ADDRESS_MAX {
        let mut key = digest(0);
        key.0[..8].copy_from_slice(&number.to_be_bytes());
        let (candidate, facts) = (format!("s{number}").as_str().into(), Facts::default());
        world.state.apply_command(world.now_ms, Enrol { candidate, key, facts, ..enrol(30, None) }).unwrap();
    }
    let mut asks = |keys, key| world.state.apply_command(world.now_ms, boot(keys, key)).is_ok();
    assert_eq!(
        [asks(20, None), asks(21, Some(TPM)), asks(22, Some(TPM)), asks(23, Some(TPM))],
        [false, true, true, false]
    );
}

#[test]
fn rebooted_worker_is_readmitted_only_after_its_old_connection_has_been_down_long_enough() {
    for (how, after_ms) in
        [(StreamEnd::Silent, limits::RETURN_AFTER_MS), (StreamEnd::Unseen, limits::RETURN_UNSEEN_AFTER_MS)]
    {
        let (mut world, id) = with_worker(World::new(), Some(TPM));
        let machine = world.done(boot(20, Some(TPM))).node;
        assert!(world.node(&id).probed_ms.is_some() && claim(&world, &machine) == Some(DeviceKeyOutcome::Rejoins));
        disconnect(&mut world, &id, how, after_ms - 1);
        assert_eq!(world.node(&id).identity.key, digest(9));
        advance_time(&mut world, 1);
        assert_eq!(world.node(&id).identity.key, digest(20));
        assert!(!world.state.nodes.contains_key(&machine));
        assert!(world.state.events.iter().all(|event| event.reason != Reason::DuplicateHardware));
    }
}

#[test]
fn device_key_is_no_longer_trusted_if_a_second_machine_uses_it_while_its_node_is_running() {
    let (mut world, id) = with_worker(World::new(), Some(TPM));
    let copy = world.done(boot(20, Some(TPM))).node;
    attach(&mut world, &id);
    assert_eq!(claim(&world, &copy), Some(DeviceKeyOutcome::Copied));
    assert!(
        world
            .state
            .events
            .iter()
            .any(|event| event.warning && event.message.to_string().contains("device key was copied"))
    );
    assert!(world.apply(renewal(&world, &id, None)).is_err(), "the one that answers may be a thief without the TPM");
    lose_power(&mut world, &id);
    world.done(RemoveNode { node: copy, reason: String::new(), force: false });
    let machine = world.done(boot(21, Some(TPM))).node;
    world.done(ApproveNode { replace: true, ..world.approval(&machine) });
    assert_eq!(world.node(&machine).identity.device_key, None, "nor is it bound to the next record");
}

#[test]
fn node_is_quarantined_when_the_original_machine_returns_after_a_clone_replaced_it() {
    let (mut world, id) = with_worker(World::new(), Some(TPM));
    lose_power(&mut world, &id);
    world.done(boot(20, Some(TPM)));
    assert_eq!(world.done(boot(9, Some(TPM))).certificate, None);
    assert!(
        world
            .node(&id)
            .locked
            .as_ref()
            .is_some_and(|why| why.to_string().contains("a second machine has its device key"))
    );
}

#[test]
fn neither_machine_is_admitted_if_two_running_machines_present_the_same_device_key() {
    for answers in [true, false] {
        let (mut world, id) = with_worker(World::new(), Some(TPM));
        world.done(boot(20, Some(TPM)));
        let second = world.done(boot(21, Some(TPM))).node;
        if answers {
            world.done(boot(20, Some(TPM)));
            assert_eq!(claim(&world, &second), Some(DeviceKeyOutcome::Copied));
        }
        lose_power(&mut world, &id);
        assert_eq!(world.node(&id).identity.key, digest(if answers { 9 } else { 21 }));
    }
}

#[test]
fn device_key_is_no_longer_trusted_after_it_is_used_on_different_hardware() {
    for token in [None, Some(world::token_proof("t-pool"))] {
        let (mut world, id) = with_worker(World::new(), Some(TPM));
        lose_power(&mut world, &id);
        let clone = world.done(Enrol { device_key: Some(TPM), ..enrol(20, token.clone()) });
        assert!(clone.node != id && clone.admitted == token.is_some());
        assert_eq!([&id, &clone.node].map(|id| world.state.device_key_of(world.node(id))), [None, None]);
    }
}

#[test]
fn rebooted_worker_is_not_readmitted_while_its_kubernetes_node_is_ready() {
    let (mut world, id) = with_worker(World::with_approval(), Some(TPM));
    let (cluster, name) = (muster_state::ClusterId::from("c1"), world.node(&id).placement().unwrap().name.clone());
    let (condition, message) = (LinkCondition::Connected, String::new());
    world.done(RecordApiAccess { cluster: cluster.clone(), condition, message, cluster_info_public: None });
    let seen = |ready| {
        let node = ApiNode { uid: "u".into(), ready, message: String::new(), kubelet_version: String::new() };
        ObserveNodes { cluster: cluster.clone(), nodes: BTreeMap::from([(name.clone(), Some(node))]) }
    };
    world.done(seen(true));
    lose_power(&mut world, &id);
    assert!(!world.done(boot(20, Some(TPM))).admitted);
    world.done(seen(false));
    world.done(Sweep {});
    assert_eq!(world.node(&id).identity.key, digest(20));
}

#[test]
fn device_key_does_not_readmit_a_node_that_is_quarantined_or_removed_or_may_still_be_up() {
    let (mut world, id) = with_worker(World::new(), Some(TPM));
    lose_power(&mut world, &id);
    let disconnected = || World { state: world.state.clone(), now_ms: world.now_ms };

    let mut locked = disconnected();
    locked.done(LockNode { node: id.clone(), reason: "looked at".into() });
    assert_eq!(locked.apply(boot(20, Some(TPM))), Err(Refusal::Locked("looked at".into())));
    locked.done(UnlockNode { node: id.clone() });
    assert!(locked.done(boot(20, Some(TPM))).admitted);

    let mut removed = disconnected();
    removed.done(RemoveNode { node: id.clone(), reason: String::new(), force: false });
    assert!(!removed.done(boot(20, Some(TPM))).admitted);

    let mut restored = disconnected();
    crate::restoring::restore(&mut restored);
    let machine = restored.done(boot(20, Some(TPM)));
    assert!(!machine.admitted);
    restored.done(ApproveNode { replace: true, ..restored.approval(&machine.node) });
    assert_eq!(restored.state.device_key_of(restored.node(&machine.node)), Some(TPM.key));

    // The link to its cluster's API is down.
    let (mut world, id) = with_worker(World::with_approval(), Some(TPM));
    disconnect(&mut world, &id, StreamEnd::Finished, world::HOUR_MS);
    let machine = world.done(boot(20, Some(TPM))).node;
    assert_eq!(claim(&world, &machine), Some(DeviceKeyOutcome::NobodyToAsk));
}

#[test]
fn control_plane_cannot_use_a_device_key_to_rejoin_without_approval() {
    let mut world = World::new();
    let token = Some(world.token("t-cp", "control", Some("cp1"), 1));
    let id = world.done(Enrol { token, ..boot(9, Some(TPM)) }).node;
    assert_eq!(world.node(&id).identity.device_key, None);
    advance_time(&mut world, world::HOUR_MS);
    assert!(!world.done(boot(20, Some(TPM))).admitted);
}

#[test]
fn node_with_a_device_key_must_sign_with_it_to_get_a_new_certificate() {
    let (mut world, id) = with_worker(World::new(), Some(TPM));
    for other in [None, Some(VerifiedDeviceKey { key: digest(201), ..TPM })] {
        assert!(world.apply(renewal(&world, &id, other)).unwrap_err().to_string().contains("device key"));
    }
    assert!(world.done(boot(9, None)).certificate.is_some(), "the existing certificate is returned again");
    world.now_ms += 2 * world::DAY_MS;
    assert!(world.apply(boot(9, None)).unwrap_err().to_string().contains("device key"));
    world.done(boot(9, Some(TPM)));
    world.done(renewal(&world, &id, Some(TPM)));
}

#[test]
fn node_can_register_a_device_key_stored_in_uefi_only_if_its_pool_allows_it() {
    let (mut world, id) = with_worker(World::new(), Some(FIRMWARE));
    world.done(renewal(&world, &id, Some(FIRMWARE)));
    world.done(world.confirmation(&id, digest(101)));
    assert!(world.node(&id).identity.device_key.is_none() && !world.state.wants_firmware_key(world.node(&id)));
    allow_firmware(&mut world, true);
    world.done(renewal(&world, &id, Some(TPM)));
    world.done(world.confirmation(&id, digest(102)));
    assert!(world.state.wants_firmware_key(world.node(&id)), "a key in a TPM is bound at admission alone");
    world.done(renewal(&world, &id, Some(FIRMWARE)));
    assert!(
        world.state.wants_firmware_key(world.node(&id)),
        "the key is bound only after the renewed identity is used"
    );
    world.done(world.confirmation(&id, digest(103)));
    assert!(!world.state.wants_firmware_key(world.node(&id)));
    assert!(world.apply(renewal(&world, &id, Some(VerifiedDeviceKey { key: digest(201), ..FIRMWARE }))).is_err());

    allow_firmware(&mut world, false);
    lose_power(&mut world, &id);
    let machine = world.done(boot(20, Some(TPM))).node;
    assert_eq!(claim(&world, &machine), Some(DeviceKeyOutcome::NotAllowed), "even if the machine now claims a TPM key");
    allow_firmware(&mut world, true);
    world.done(Sweep {});
    assert_eq!(world.node(&id).identity.key, digest(20));
}

#[test]
fn rebooted_worker_retries_its_join_for_a_limited_time_while_its_old_node_object_exists() {
    let (mut world, id) = with_worker(World::new(), Some(TPM));
    lose_power(&mut world, &id);
    world.done(boot(20, Some(TPM)));
    for _ in 0..=limits::ATTEMPTS_MAX {
        world.advance_to(&id, JobKind::JoinWorker);
        world.report(&id, driver::failure("NameTaken", true));
        let node = world.node(&id);
        assert_eq!((node.phase, node.failures), (Phase::Joining, 0));
        assert_eq!(node.failure.as_ref().unwrap().retry_at_ms, world.now_ms + limits::OLD_NODE_RETRY_DELAY_MS);
    }
    world.now_ms += limits::OLD_NODE_TIMEOUT_MS;
    world.advance_to(&id, JobKind::JoinWorker);
    world.report(&id, driver::failure("NameTaken", true));
    assert_eq!(world.node(&id).phase, Phase::Failed);
}

#[test]
fn labels_of_a_rejoining_node_are_reconciled_only_after_it_becomes_ready() {
    let mut world = World::new();
    world.state.clusters.get_mut(&"c1".into()).unwrap().spec.pools[1].labels.insert("rack".into(), "7".into());
    let (mut world, id) = with_worker(world, Some(TPM));
    let is_due = |world: &World| world.state.labels_due(&world.state.clusters[&"c1".into()], world.now_ms).is_some();
    lose_power(&mut world, &id);
    world.done(boot(20, Some(TPM)));
    world.advance_to(&id, JobKind::WaitReady);
    assert!(!is_due(&world), "its kubelet may not have made the Node yet");
    world.settle();
    assert!(is_due(&world));
}

#[test]
fn worker_is_relabelled_after_rejoining_if_its_pool_gained_labels_while_it_was_off() {
    let (mut world, id) = with_worker(World::new(), Some(TPM));
    lose_power(&mut world, &id);
    world.state.clusters.get_mut(&"c1".into()).unwrap().spec.pools[1].labels.insert("rack".into(), "7".into());
    world.done(boot(20, Some(TPM)));
    world.settle();
    let due = world.state.relabel_due(&world.state.clusters[&"c1".into()]).expect("its Node lacks the label");
    assert_eq!(due.nodes, [world.node(&id).placement().unwrap().name.clone()]);
}
