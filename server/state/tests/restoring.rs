//! Tests of restoring a fleet from a backup: all credentials are invalidated, locks and denials are
//! kept, and a re-approved machine resumes as its previous node.

use std::collections::BTreeMap;

use muster_state::{
    Bytes, Digest, NewFleet, NodeId, Phase, Reason, Refusal, RestoreError, Sealed, SecretName, State,
    command::{ApproveNode, DenyNode, IssueCertificate, LockNode, RecordHello, ReleaseBackup},
    facts::{Facts, Preflight},
    record::{ApprovalStatus, Certificate, SealedSecret, TokenStatus},
};

use crate::golden::samples;
use crate::world::{self, DAY_MS, START_MS, World, digest, enrol, invariants, name, token_proof};

/// A data key epoch higher than any in `samples::rich`.
const NEW_EPOCH: u32 = 3;

fn mk_new_fleet() -> NewFleet {
    NewFleet {
        fleet: "fleet-2".into(),
        intermediates: BTreeMap::from([("node".into(), Bytes(vec![7]))]),
        keys: BTreeMap::from([("root".into(), resealed(&world::secret(3)))]),
        epoch: NEW_EPOCH,
        wrapped: BTreeMap::from([(1, Bytes(vec![8]))]),
        now_ms: START_MS + 30 * DAY_MS,
    }
}

fn resealed(secret: &SealedSecret) -> SealedSecret {
    let sealed = Sealed { epoch: NEW_EPOCH, ..secret.sealed.clone() };
    SealedSecret { sealed, ..secret.clone() }
}

fn restore_as_new(state: State) -> State {
    let restored =
        state.restore_as_new(mk_new_fleet(), |_, secret| Ok::<_, ()>(resealed(secret))).expect("it is restored");
    invariants::check(&restored);
    restored
}

/// Replaces the world's state with one restored from a backup of it.
pub(crate) fn restore(world: &mut World) {
    world.state = restore_as_new(world.state.clone());
    world.now_ms = world.state.now_ms;
}

/// Counts the sealed secrets anywhere in a serialized state.
fn count_sealed(value: &serde_json::Value) -> usize {
    match value {
        serde_json::Value::Object(fields) => {
            let own = usize::from(["epoch", "format", "bytes"].iter().all(|field| fields.contains_key(*field)));
            own + fields.values().map(count_sealed).sum::<usize>()
        }
        serde_json::Value::Array(items) => items.iter().map(count_sealed).sum(),
        _ => 0,
    }
}

#[test]
fn restoring_a_backup_reencrypts_every_secret_with_a_new_data_key() {
    let state = samples::rich();
    let mut world = World { now_ms: state.now_ms, state };
    world.done(world::import_cluster("c9"));
    let state = world.state;
    let names: Vec<SecretName> = state.secrets().map(|(name, _)| name).collect();
    assert_eq!(
        names.len(),
        count_sealed(&serde_json::to_value(&state).unwrap()),
        "`State::secrets` misses a sealed secret"
    );
    assert!(names.iter().any(|name| matches!(name, SecretName::BootstrapToken(..))));
    assert!(names.contains(&SecretName::Credentials("c9".into())));
    assert!(names.contains(&SecretName::Addon("c1".into(), "cni".into())));
    let restored = restore_as_new(state);
    assert!(restored.secrets().count() > 5);
    for (name, secret) in restored.secrets() {
        assert_eq!(secret.sealed.epoch, NEW_EPOCH, "{name} is still sealed for the old fleet");
    }
    let fleet = restored.fleet.as_ref().unwrap();
    assert_eq!((fleet.id.as_str(), fleet.epoch, fleet.epochs.len()), ("fleet-2", NEW_EPOCH, 1));
    assert_eq!(State::from_snapshot(&restored.to_snapshot().unwrap()).unwrap(), restored, "indices fit the records");
}

#[test]
fn server_ids_from_a_backup_are_not_reused_after_it_is_restored() {
    let state = samples::rich();
    let last = state.last_server;
    assert!(last > 1 && !state.server_tokens.is_empty());
    let mut world = World { now_ms: START_MS + 31 * DAY_MS, state: restore_as_new(state) };
    assert!(world.state.servers.is_empty() && world.state.server_tokens.is_empty());
    world.done(world::record_server(1));
    world.done(world::server_token("s9"));
    assert_eq!(world.done(world::request_server(9, Some("s9"))).server, last + 1);
}

#[test]
fn restore_keeps_root_ca_and_replaces_intermediates() {
    let state = samples::rich();
    let root = state.fleet.as_ref().unwrap().root.clone();
    let fleet = restore_as_new(state).fleet.unwrap();
    assert_eq!(fleet.root, root);
    assert_eq!(fleet.intermediates, mk_new_fleet().intermediates);
}

#[test]
fn restoring_a_backup_fails_if_it_is_empty_or_its_secrets_cannot_be_reencrypted() {
    let reseal = |_: &SecretName, secret: &SealedSecret| Ok::<_, ()>(secret.clone());
    assert!(matches!(State::default().restore_as_new(mk_new_fleet(), reseal), Err(RestoreError::NotInitialised)));
    let same = NewFleet { epoch: 1, ..mk_new_fleet() };
    assert!(matches!(samples::rich().restore_as_new(same, reseal), Err(RestoreError::EpochTaken(1))));
    let failing = |name: &SecretName, _: &SealedSecret| match name {
        SecretName::CertificateKey(_) => Err("no"),
        _ => Ok(world::secret(1)),
    };
    let refused = samples::rich().restore_as_new(mk_new_fleet(), failing).unwrap_err();
    assert_eq!(refused.to_string(), "certificate key of cluster c1: no");
}

#[test]
fn enrolment_tokens_from_a_backup_cannot_be_used_after_it_is_restored() {
    let mut world = World::new();
    let spent = world.token("t-spent", "workers", None, 1);
    world.enrol(1, Some(spent.clone())).expect("admitted");
    let live = world.token("t-live", "workers", None, 5);
    restore(&mut world);
    assert_eq!(world.enrol(2, Some(spent)).unwrap_err(), Refusal::TokenSpent("t-spent".into()));
    assert_eq!(world.enrol(3, Some(live)).unwrap_err(), Refusal::TokenRevoked("t-live".into()));
    let approval_status = |id: &str| world.state.enrolment_tokens[&id.into()].approval_status(world.now_ms);
    assert_eq!((approval_status("t-spent"), approval_status("t-live")), (TokenStatus::Spent, TokenStatus::Revoked));
}

#[test]
fn restore_invalidates_all_node_keys() {
    let mut world = World::busy();
    world.settle();
    let node = NodeId::from("04node");
    restore(&mut world);
    let certificate = Certificate { chain: Vec::new(), not_after_ms: world.now_ms + DAY_MS };
    for key in [digest(4), Digest([0; 32])] {
        assert!(world.apply(world.confirmation(&node, key)).is_err());
    }
    let issue = IssueCertificate { node: node.clone(), key: digest(4), certificate };
    assert_eq!(world.apply(issue).unwrap_err().reason_code(), "FactsChanged");
    let enrolled = world.enrol_as(4, "04again", 4, None);
    assert!(!enrolled.admitted && enrolled.certificate.is_none(), "an old key alone admits nobody");
    assert_ne!(enrolled.node, node);
    assert!(
        enrolled.message.to_string().contains("the same key") && enrolled.message.to_string().contains("--replace"),
        "{}",
        enrolled.message
    );
}

#[test]
fn machine_enrolling_after_a_restore_is_flagged_if_its_key_has_changed() {
    let mut world = World::busy();
    restore(&mut world);
    let enrolled = world.enrol_as(4, "04again", 44, None);
    assert!(enrolled.message.to_string().contains("another key"), "{}", enrolled.message);
}

impl World {
    /// Enrols the hardware of `machine` under a new ID and the key numbered `key`, claiming its
    /// previous node ID.
    fn enrol_as(&mut self, machine: u8, id: &str, key: u8, token: Option<&str>) -> muster_state::command::Enrolled {
        let command = muster_state::command::Enrol {
            candidate: id.into(),
            key: digest(key),
            csr: Bytes(vec![key]),
            sealing_key: Bytes(vec![key, 1]),
            facts: Facts { was_node: format!("{machine:02x}node"), ..world::facts(machine) },
            ..enrol(machine, token.map(token_proof))
        };
        self.done(command)
    }

    fn approve(&mut self, id: &NodeId, change: impl FnOnce(&mut ApproveNode)) -> Result<(), Refusal> {
        let mut approval = ApproveNode { replace: true, ..self.approval(id) };
        change(&mut approval);
        self.apply(approval)
    }
}

/// Connects the agent of `id`, which claims this join attempt.
fn claim_attempt(world: &mut World, id: &NodeId, join_attempt: u16, report: Preflight) {
    let facts = Facts { join_attempt, ..world.node(id).facts.clone() };
    world.done(RecordHello { preflight: report, ..world::hello(id, facts) });
}

#[test]
fn joined_node_continues_at_the_highest_attempt_that_its_agent_has_claimed() {
    let (mut world, id) = (World::busy(), NodeId::from("01node"));
    world.settle();
    for claimed in [3, 2] {
        claim_attempt(&mut world, &id, claimed, Preflight::default());
        assert_eq!((world.node(&id).attempt, world.node(&id).phase), (3, Phase::Ready));
    }
}

#[test]
fn join_that_a_later_attempt_has_superseded_is_abandoned() {
    // A machine that has joined repeats its results when the next attempt has the claimed number.
    for (joined, expected) in [(false, 3), (true, 2)] {
        let (mut world, id, _) = world::with_joining_worker(World::new());
        assert!(!world.node(&id).steps.is_empty());
        claim_attempt(&mut world, &id, 3, Preflight { joined, ..Preflight::default() });
        assert_eq!((world.node(&id).attempt, world.node(&id).steps.len()), (expected, 0));
    }
}

#[test]
fn pending_machine_claims_keys_and_a_generation_only_for_a_node_that_awaits_approval() {
    let mut world = World::busy();
    world.settle();
    let enrol_ahead = |world: &mut World| {
        let facts = Facts { was_node: "04node".into(), key_revision: world.now_ms, generation: 9, ..world::facts(9) };
        world.done(muster_state::command::Enrol { facts, ..enrol(9, None) }).node
    };
    let warnings = |world: &World| {
        Vec::from_iter(world.state.claim_warnings(world::cluster(world)).iter().map(ToString::to_string)).join("\n")
    };
    world.now_ms += DAY_MS;
    enrol_ahead(&mut world);
    assert_eq!(warnings(&world), "");
    restore(&mut world);
    assert!(warnings(&world).contains("cannot tell whether its keys are stale"), "{}", warnings(&world));

    let machine = enrol_ahead(&mut world);
    let name = format!("{} (pending approval)", world.node(&"04node".into()).label());
    for expected in [format!("are stale: {name}"), format!("than Muster has: {name}"), format!("node lock {machine}`")]
    {
        assert!(warnings(&world).contains(&expected), "{}", warnings(&world));
    }
    let advice = world.state.why_keys_may_be_stale(world::cluster(&world)).unwrap().to_string();
    assert!(advice.contains("muster cluster restore") && !advice.contains("rotate-ca"), "{advice}");
    assert_eq!(world.state.why_keys_are_stale(world::cluster(&world)), None);
    world.done(LockNode { node: machine, reason: String::new() });
    assert!(!world.state.may_keys_be_stale(world::cluster(&world)));
}

#[test]
fn machine_that_is_due_to_move_resumes_if_it_is_approved_into_its_next_pool() {
    let (mut world, id) = (World::busy(), NodeId::from("04node"));
    world.settle();
    let place = world.node(&id).placement().unwrap().clone();
    let cluster = world.state.clusters.get_mut(&place.cluster).unwrap();
    cluster.spec.pools.push(muster_model::Pool::new("next", place.role));
    cluster.configuration.moves.insert(place.name.clone(), "next".into());
    restore(&mut world);
    let queued = world.enrol_as(4, "04again", 4, None).node;
    world.approve(&queued, |it| (it.pool, it.name) = (Some("next".into()), Some(place.name.clone()))).unwrap();
    assert_eq!((world.node(&id).placement(), world.node(&id).phase), (Some(&place), Phase::Ready));
}

#[test]
fn machine_approved_again_after_a_restore_becomes_ready_without_rejoining_the_cluster() {
    let mut world = World::busy();
    world.settle();
    let before = world.node(&"01node".into()).clone();
    assert_eq!(before.phase, Phase::Ready);
    restore(&mut world);
    let waiting = world.node(&"01node".into());
    assert_eq!(waiting.phase, Phase::PendingApproval);
    assert!(
        world.state.joined_control_planes(&"c1".into()).next().is_none(),
        "no control plane counts as joined before re-approval"
    );
    let queued = world.enrol_as(1, "01again", 101, None).node;
    world.approve(&queued, |_| ()).expect("approved");
    assert!(!world.state.nodes.contains_key(&queued), "it goes on as the node that it was");
    let back = NodeId::from("01node");
    assert_eq!(world.enrol_as(1, "01later", 101, None).node, back, "its agent comes again with its key");
    let node = world.node(&back);
    assert_eq!(node.placement(), before.placement());
    assert_eq!((node.attempt, &node.steps, node.phase), (before.attempt, &before.steps, Phase::Ready));
    assert_eq!((node.identity.key, node.identity.generation), (digest(101), 1));
    assert!(node.identity.previous.contains(&digest(1)), "the previous key is retired");
    assert_eq!(world.state.joined_control_planes(&"c1".into()).next().map(|node| &node.id), Some(&back));
    world.settle();
}

#[test]
fn machine_can_be_reapproved_after_a_restore_with_the_key_recorded_in_the_backup() {
    let mut world = World::busy();
    world.settle();
    restore(&mut world);
    let queued = world.enrol_as(4, "04again", 4, None).node;
    world.approve(&queued, |_| ()).expect("approved");
    let back = world.node(&"04node".into());
    assert_eq!(back.phase, Phase::Ready);
    assert!(!back.identity.previous.contains(&digest(4)));
}

#[test]
fn machine_reinstalled_since_backup_rejoins_under_old_name() {
    let mut world = World::busy();
    world.settle();
    let place = world.node(&"04node".into()).placement().cloned().expect("admitted");
    restore(&mut world);
    let command = muster_state::command::Enrol { candidate: "04again".into(), key: digest(104), ..enrol(4, None) };
    let enrolled = world.done(command);
    assert!(enrolled.message.to_string().contains("joins as a replacement"), "{}", enrolled.message);
    world.approve(&enrolled.node, |_| ()).expect("approved");
    let node = world.node(&enrolled.node);
    assert_eq!((node.placement().map(|now| &now.name), node.steps.len()), (Some(&place.name), 0));
    assert_eq!(node.phase, Phase::Approved, "Ready without a join");
    assert!(!world.state.nodes.contains_key(&"04node".into()));
}

#[test]
fn restored_control_plane_cannot_be_approved_under_another_name() {
    let mut world = World::busy();
    world.settle();
    restore(&mut world);
    let back = world.enrol_as(1, "01again", 101, None).node;
    let refused = world.approve(&back, |approval| approval.name = Some(name("cp9"))).unwrap_err();
    assert!(refused.to_string().contains("may have an etcd member"), "{refused}");
    let refused = world.approve(&back, |approval| approval.replace = false).unwrap_err();
    assert_eq!(refused.reason_code(), "DuplicateHardware");
}

#[test]
fn restore_keeps_quarantines_and_denials_but_clears_the_approval_queue() {
    let mut world = World::busy();
    world.settle();
    world.done(LockNode { node: "04node".into(), reason: "copied".into() });
    let denied = world.pending(9);
    world.done(DenyNode { node: denied, reason: "not ours".into() });
    assert!(world.state.nodes.contains_key(&"06node".into()));
    restore(&mut world);
    assert!(!world.state.nodes.contains_key(&"06node".into()), "a machine that waited comes again by itself");
    assert_eq!(world.enrol(9, None).unwrap_err(), Refusal::Denied("not ours".into()));
    let back = world.enrol_as(4, "04again", 104, None).node;
    assert_eq!(world.approve(&back, |_| ()).unwrap_err(), Refusal::Locked("copied".into()));
}

#[test]
fn machine_without_hardware_ids_is_recognised_after_a_restore_by_its_node_name() {
    let mut world = World::new();
    world.token("t-cp1", "control", Some("cp1"), 1);
    let bare = |id: &str, key: u8, token: &str| muster_state::command::Enrol {
        candidate: id.into(),
        facts: Facts::default(),
        key: digest(key),
        ..enrol(1, Some(token_proof(token)))
    };
    assert!(world.done(bare("first", 1, "t-cp1")).admitted);
    restore(&mut world);
    world.token("t-new", "control", Some("cp1"), 1);
    let enrolled = world.done(bare("again", 51, "t-new"));
    assert!(!enrolled.admitted && enrolled.message.to_string().contains("same name"), "{}", enrolled.message);
    world.approve(&"again".into(), |_| ()).expect("approved");
    assert!(world.node(&"again".into()).placement().is_some_and(|place| place.name == name("cp1")));
}

#[test]
fn machine_enrolling_with_a_pool_token_after_restore_is_offered_its_previous_name() {
    let mut world = World::busy();
    let before = world.node(&"04node".into()).placement().cloned().expect("admitted");
    restore(&mut world);
    world.token("t-new", "workers", None, 1);
    let back = world.enrol_as(4, "04again", 104, Some("t-new")).node;
    let ApprovalStatus::Pending { suggested: Some(to), .. } = &world.node(&back).approval_status else {
        panic!("it was let in")
    };
    assert_eq!(to.name.as_ref(), Some(&before.name));
}

#[test]
fn only_workers_with_their_old_keys_can_be_approved_in_bulk_after_restore() {
    let mut world = World::busy();
    restore(&mut world);
    for (machine, key, is_recognised) in [(4, 4, true), (5, 105, false), (1, 1, false)] {
        let back = world.enrol_as(machine, &format!("{machine}again"), key, None).node;
        assert_eq!(world.state.previous_name(world.node(&back)).is_some(), is_recognised, "machine {machine}");
    }
}

#[test]
fn restoring_a_backup_ends_the_agent_jobs_that_were_unfinished_in_it() {
    let state = samples::rich();
    assert!(state.tasks(&"c1".into()).any(|(job, _)| job.is_open()));
    assert!(serde_json::to_value(&state).unwrap()["replies"].as_object().is_some_and(|replies| !replies.is_empty()));
    let restored = restore_as_new(state);
    assert!(restored.tasks(&"c1".into()).all(|(job, _)| !job.is_open()));
    assert_eq!(serde_json::to_value(&restored).unwrap()["replies"], serde_json::json!({}));
    let last = restored.events.iter().find(|event| event.reason == Reason::FleetRestored).expect("it is told");
    assert!(last.warning && last.message.to_string().contains("fleet-2"));
    let mut world = World { now_ms: restored.now_ms, state: restored };
    assert_eq!(world.apply(crate::snapshots::begin(3)).unwrap_err().reason_code(), "WrongPhase");
}

#[test]
fn only_first_server_can_register_after_restore() {
    let state = samples::rich();
    let last = state.last_server;
    assert!(!state.servers.is_empty() && !state.server_tokens.is_empty());
    let mut state = restore_as_new(state);
    assert!(state.servers.is_empty() && state.last_server == last);
    assert!(state.server_tokens.values().all(|token| !token.is_live(state.now_ms)));
    let stranger = world::record_server(2);
    assert!(state.apply_command(state.now_ms, stranger).is_err());
    state.apply_command(state.now_ms, world::record_server(1)).expect("it registers itself");
    assert_eq!(state.servers.keys().copied().collect::<Vec<_>>(), [1]);
}

#[test]
fn state_time_after_restore_is_the_later_of_backup_time_and_current_time() {
    let late = NewFleet { now_ms: START_MS + 3 * 365 * 24 * 3600 * 1000, ..mk_new_fleet() };
    let reseal = |_: &SecretName, secret: &SealedSecret| Ok::<_, ()>(resealed(secret));
    let state = samples::rich().restore_as_new(late, reseal).unwrap();
    let now_ms = state.now_ms;
    let mut world = World { state, now_ms };
    world.done(muster_state::command::Sweep {});
    let early = NewFleet { now_ms: 0, ..mk_new_fleet() };
    assert_eq!(samples::rich().restore_as_new(early, reseal).unwrap().now_ms, samples::rich().now_ms);
}

#[test]
fn exporting_a_backup_emits_a_warning_event() {
    let mut world = World::new();
    let release = || ReleaseBackup { key: digest(4), caller: "spiffe://f/user/a".into(), server: "s".into() };
    world.done(release());
    let event = world.state.events.back().expect("an event");
    assert!(event.reason == Reason::BackupExported && event.warning && event.message.to_string().contains("user/a"));
    assert_eq!(State::default().apply_command(1, release()).unwrap_err().reason_code(), "Fleet");
}
