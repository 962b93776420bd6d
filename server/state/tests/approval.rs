//! Tests of approvals, node names and identities: an approval applies only to what the approver
//! saw, and copied keys are detected.

use muster_state::{
    Bytes, NodeId, Phase, Reason, Refusal,
    command::{
        ApproveNode, DenyNode, Enrol, EvaluatePreflight, Instruct, IssueCertificate, LockNode, RecordHello, Release,
        RenewIdentity, Sweep, UnlockNode, UpdateCluster,
    },
    facts::Selector,
    limits,
    record::{Assurance, BootstrapTokenState, Certificate, JobKind, NamedNode, Placement},
};

use crate::world::{self, DAY_MS, World, coded, digest, driver, enrol, facts, hello, name};

fn approval(world: &World, node: &NodeId) -> ApproveNode {
    ApproveNode { pool: Some("queue".into()), ..world.approval(node) }
}

#[test]
fn name_suggested_for_a_pending_machine_is_cleared_when_the_spec_no_longer_lists_it() {
    let mut world = World::new();
    let mut machine = enrol(1, None);
    machine.facts.serial = "rack-7".into();
    let node = world.done(machine).node;
    assert_eq!(world.state.named_for(world.node(&node)), Some(&name("w-listed")));
    let corrected = Selector { serial: "rack-8".into(), ..Selector::default() };
    for nodes in [vec![NamedNode { selector: corrected, ..NamedNode::new(name("w-listed")) }], Vec::new()] {
        let cluster = &world.state.clusters[&"c1".into()];
        let mut spec = cluster.spec.clone();
        spec.pools[1].nodes = nodes.into();
        let update = UpdateCluster::new(cluster.id.clone(), cluster.revision, spec);
        world.done(update);
        assert_eq!(world.state.named_for(world.node(&node)), None);
    }
}

#[test]
fn machine_that_two_clusters_select_is_suggested_for_neither() {
    let mut world = World::new();
    world.done(world::create("c2"));
    let mut machine = enrol(1, None);
    machine.facts.serial = "rack-7".into();
    let node = world.done(machine).node;
    assert_eq!(world.state.named_for(world.node(&node)), None);
}

#[test]
fn approval_without_a_name_takes_the_name_from_the_current_cluster_spec() {
    let mut world = World::new();
    let mut machine = enrol(1, None);
    machine.facts.serial = "rack-7".into();
    let node = world.done(machine).node;
    let cluster = &world.state.clusters[&"c1".into()];
    let (id, revision, mut spec) = (cluster.id.clone(), cluster.revision, cluster.spec.clone());
    let of = |serial: &str| Selector { serial: serial.into(), ..Selector::default() };
    spec.pools[1].nodes = [
        NamedNode { selector: of("rack-8"), ..NamedNode::new(name("w-listed")) },
        NamedNode { selector: of("rack-7"), ..NamedNode::new(name("w-corrected")) },
    ]
    .into();
    world.done(UpdateCluster::new(id, revision, spec));
    world.done(world.approval(&node));
    assert_eq!(world.node(&node).placement().map(|place| &place.name), Some(&name("w-corrected")));
}

#[test]
fn name_is_suggested_for_a_pending_machine_when_a_new_cluster_lists_its_serial_number() {
    let mut world = World::new();
    let mut machine = enrol(1, None);
    machine.facts.serial = "rack-9".into();
    let node = world.done(machine).node;
    let mut later = world::create("c2");
    let selector = Selector { serial: "rack-9".into(), ..Selector::default() };
    later.spec.pools[1].nodes = [NamedNode { selector, ..NamedNode::new(name("w-nine")) }].into();
    world.done(later);
    assert_eq!(world.state.named_for(world.node(&node)), Some(&name("w-nine")));
}

#[test]
fn approval_is_rejected_if_the_machine_changed_its_key_or_details_after_the_user_saw_them() {
    let mut world = World::new();
    let node = world.pending(1);
    let seen = approval(&world, &node);
    let refused = world.apply(ApproveNode { key: digest(9), ..seen.clone() });
    assert_eq!(refused, Err(Refusal::FactsChanged { what: coded("key_fingerprint", &[]) }));
    let mut changed = enrol(1, None);
    changed.facts.hostname = "another".into();
    world.done(changed);
    assert_eq!(world.apply(seen), Err(Refusal::FactsChanged { what: coded("machine_facts", &[]) }));
    let seen = approval(&world, &node);
    let mut reseals = enrol(1, None);
    reseals.facts.hostname = "another".into();
    reseals.sealing_key = Bytes(vec![66]);
    world.done(reseals);
    assert_eq!(world.apply(seen).unwrap_err().reason_code(), "FactsChanged", "the sealing key was seen too");
    let seen = approval(&world, &node);
    world.done(seen.clone());
    assert_eq!(world.apply(seen).unwrap_err().reason_code(), "WrongPhase", "once is enough");
}

#[test]
fn quarantined_or_denied_machine_cannot_be_approved() {
    let mut world = World::new();
    let node = world.pending(1);
    let seen = approval(&world, &node);
    world.done(LockNode { node: node.clone(), reason: String::new() });
    assert_eq!(world.apply(seen.clone()).unwrap_err().reason_code(), "Locked");
    world.done(UnlockNode { node: node.clone() });
    world.done(DenyNode { node, reason: String::new() });
    assert_eq!(world.apply(seen).unwrap_err().reason_code(), "WrongPhase");
}

#[test]
fn approval_is_rejected_if_the_node_name_is_taken_or_belongs_to_another_pool() {
    let mut world = World::new();
    world.control_plane(1, "cp1");
    let node = world.pending(2);
    let seen = approval(&world, &node);
    let taken = world.apply(ApproveNode { name: Some(name("cp1")), ..seen.clone() }).unwrap_err();
    assert_eq!(taken.reason_code(), "NameTaken");
    let listed_elsewhere = world.apply(ApproveNode { name: Some(name("w-listed")), ..seen.clone() }).unwrap_err();
    assert!(listed_elsewhere.to_string().contains("workers"), "{listed_elsewhere}");
    world.done(ApproveNode { name: Some(name("w-listed")), pool: None, ..seen });
    assert_eq!(world.node(&node).placement().unwrap().pool, "workers");
}

#[test]
fn invalid_kubernetes_names_are_rejected() {
    for bad in ["W1", "w_1", "-w", "w-", "", "a..b", &"a".repeat(254)] {
        let json = serde_json::to_string(bad).unwrap();
        assert!(serde_json::from_str::<muster_state::NodeName>(&json).is_err(), "{bad}");
    }
    let mut world = World::new();
    for (field, bad) in [("metadata.name", 0), ("spec.pools[0].name", 1)] {
        let mut create = world::create("c2");
        if bad == 0 {
            create.spec.name = "C_2".into()
        } else {
            create.spec.pools[0].name = "Pool".into()
        }
        let Err(Refusal::Invalid { field: named, .. }) = world.apply(create) else { panic!("{field} was taken") };
        assert_eq!(named, field);
    }
}

#[test]
fn approving_a_machine_with_the_hardware_of_an_existing_node_requires_the_replace_option() {
    let mut world = World::new();
    let old = world.worker(1);
    let mut again = enrol(2, None);
    again.facts = facts(1);
    let node = world.done(again).node;
    let seen = ApproveNode { pool: Some("workers".into()), ..approval(&world, &node) };
    assert_eq!(world.apply(seen.clone()).unwrap_err().reason_code(), "DuplicateHardware");
    world.done(ApproveNode { replace: true, ..seen });
    assert!(!world.state.nodes.contains_key(&old));
    assert!(world.node(&node).placement().is_some());
}

#[test]
fn replacement_machine_inherits_pool_and_name_unless_the_spec_changed() {
    let mut world = World::new();
    let old = world.worker(1);
    let place = world.node(&old).placement().cloned().expect("a place");
    let node = world.done(Enrol { facts: facts(1), ..enrol(2, None) }).node;
    world.done(ApproveNode { replace: true, ..world.approval(&node) });
    assert_eq!(world.node(&node).placement(), Some(&Placement { assurance: Assurance::Approved, ..place }));

    // The spec now assigns another name to this hardware, which takes precedence.
    let mut spec = world::spec("c1");
    spec.pools[2].nodes = [NamedNode { selector: by_serial(1), ..NamedNode::new(name("w9")) }].into();
    world.done(UpdateCluster::new("c1".into(), 1, spec));
    let node = world.done(Enrol { facts: facts(1), ..enrol(3, None) }).node;
    world.done(ApproveNode { replace: true, ..world.approval(&node) });
    let place = world.node(&node).placement().expect("a place");
    assert_eq!((place.pool.as_str(), place.name.as_str()), ("queue", "w9"));
}

#[test]
fn two_machines_with_the_same_serial_number_can_both_be_approved() {
    let mut world = World::new();
    let one = world.worker(1);
    let other = world.done(Enrol { facts: facts(1), ..enrol(2, None) }).node;
    let alongside = ApproveNode { alongside: true, ..world.approval(&other) };
    assert_eq!(world.apply(ApproveNode { replace: true, ..alongside.clone() }).unwrap_err().reason_code(), "Invalid");
    world.done(alongside);
    let places = [&one, &other].map(|node| world.node(node).placement().cloned().expect("a place"));
    assert_eq!((&places[0].cluster, &places[0].pool), (&places[1].cluster, &places[1].pool));
    assert_ne!(places[0].name, places[1].name);
}

fn by_serial(machine: u8) -> Selector {
    Selector { serial: facts(machine).serial, ..Selector::default() }
}

#[test]
fn control_plane_cannot_be_replaced_while_it_may_have_an_etcd_member() {
    let mut world = World::new();
    let old = world.control_plane(1, "cp1");
    world.settle();
    let mut again = enrol(2, None);
    again.facts = facts(1);
    let node = world.done(again).node;
    let seen = ApproveNode { pool: Some("control".into()), replace: true, ..approval(&world, &node) };
    let refused = world.apply(seen.clone()).unwrap_err();
    assert!(refused.to_string().contains("the only control plane"), "{refused}");
    world.control_plane(3, "cp3");
    world.settle();
    let refused = world.apply(seen).unwrap_err();
    assert!(refused.to_string().contains("etcd member"), "{refused}");
    assert!(world.state.nodes.contains_key(&old));
}

pub(crate) fn renewal(node: &NodeId, key: u8, generation: u64, new_key: u8) -> RenewIdentity {
    RenewIdentity {
        node: node.clone(),
        key: digest(key),
        generation,
        new_key: digest(new_key),
        csr: Bytes(vec![new_key]),
        sealing_key: Bytes(vec![new_key, new_key]),
        device_key: None,
    }
}

#[test]
fn renewed_identity_key_becomes_current_when_it_is_first_used() {
    let mut world = World::new();
    let node = world.worker(1);
    world.done(world.confirmation(&node, digest(1)));
    assert_eq!(world.done(renewal(&node, 1, 1, 101)), 2);
    assert_eq!(world.done(renewal(&node, 1, 1, 101)), 2, "the answer was lost and asked for again");
    world.done(world.confirmation(&node, digest(1)));
    world.done(world.confirmation(&node, digest(101)));
    assert_eq!(world.node(&node).identity.generation, 2);
    assert_eq!(world.apply(renewal(&node, 1, 1, 102)).unwrap_err().reason_code(), "FactsChanged");
    assert_eq!(world.apply(renewal(&node, 101, 1, 102)).unwrap_err().reason_code(), "WrongGeneration");
}

#[test]
fn node_is_quarantined_when_two_renewals_request_different_keys() {
    let mut world = World::new();
    let node = world.control_plane(1, "cp1");
    world.settle();
    assert_eq!(world.done(renewal(&node, 1, 1, 101)), 2);
    assert_eq!(world.done(renewal(&node, 1, 1, 102)), 0);
    assert_eq!(world.node(&node).phase, Phase::Locked);
    for refused in [
        world.apply(renewal(&node, 1, 1, 101)).err(),
        world.apply(world.confirmation(&node, digest(101))).err(),
        world.apply(hello(&node, facts(1))).err(),
    ] {
        assert_eq!(refused.unwrap().reason_code(), "Locked");
    }
    assert!(world.state.joined_control_planes(&"c1".into()).next().is_none(), "a locked node does not count as joined");
    world.done(UnlockNode { node: node.clone() });
    assert_eq!(world.done(renewal(&node, 1, 1, 102)), 2, "either may ask again after a user looked");
}

#[test]
fn reusing_an_old_key_quarantines_the_node_and_revokes_its_token() {
    let mut world = World::new();
    world.control_plane(1, "cp1");
    world.settle();
    let node = world.worker(2);
    world.advance_to(&node, JobKind::JoinWorker);
    world.done(renewal(&node, 2, 1, 101));
    world.done(world.confirmation(&node, digest(101)));
    world.done(world.confirmation(&node, digest(2)));
    assert!(world.node(&node).locked.as_ref().unwrap().to_string().contains("earlier generation"));
    let token = world.node(&node).bootstrap_token.clone().unwrap();
    assert_eq!(world.state.bootstrap_tokens[&token].state, BootstrapTokenState::Ending);
}

#[test]
fn renewed_key_replaces_the_old_key_when_the_agent_connects_with_it() {
    let mut world = World::new();
    let node = world.worker(2);
    world.done(renewal(&node, 2, 1, 101));
    let shown = |key| RecordHello { key: Some(digest(key)), ..hello(&node, facts(2)) };
    world.done(shown(101));
    assert_eq!((world.node(&node).identity.generation, world.node(&node).identity.key), (2, digest(101)));
    let seen = world.node(&node).clone();
    assert_eq!(world.apply(shown(102)).unwrap_err().reason_code(), "FactsChanged");
    assert_eq!(world.node(&node), &seen, "a hello with an unknown key records nothing");
    world.done(RecordHello { boot_id: "boot-of-the-copy".into(), ..shown(2) });
    assert!(world.node(&node).locked.as_ref().unwrap().to_string().contains("earlier generation"));
    assert_eq!(world.node(&node).boot_id, seen.boot_id);
    assert_eq!(world.apply(shown(101)).unwrap_err().reason_code(), "Locked");
}

#[test]
fn identity_key_cannot_belong_to_two_nodes() {
    let mut world = World::new();
    let (one, two) = (world.worker(1), world.worker(2));
    assert_eq!(world.apply(renewal(&one, 1, 1, 2)).unwrap_err().reason_code(), "Invalid");
    assert_eq!(world.apply(renewal(&one, 1, 1, 1)).unwrap_err().reason_code(), "Invalid");
    world.done(renewal(&one, 1, 1, 101));
    assert_eq!(world.apply(renewal(&two, 2, 1, 101)).unwrap_err().reason_code(), "Invalid");
}

#[test]
fn quarantining_a_node_a_second_time_keeps_the_original_reason() {
    let mut world = World::new();
    let node = world.worker(1);
    world.done(LockNode { node: node.clone(), reason: "the key was copied".into() });
    world.done(LockNode { node: node.clone(), reason: "tidying".into() });
    assert_eq!(world.node(&node).locked, Some("the key was copied".into()));
}

#[test]
fn secrets_are_sent_only_to_a_node_that_is_joining_and_presents_its_current_key() {
    let mut world = World::new();
    let node = world.control_plane(1, "cp1");
    world.advance_to(&node, JobKind::Init);
    let release = Release { node: node.clone(), attempt: 1, job: "init".into(), key: digest(1), caller: "s".into() };
    for (word, wrong) in [
        ("FactsChanged", Release { key: digest(2), ..release.clone() }),
        ("WrongPhase", Release { attempt: 2, ..release.clone() }),
        ("WrongPhase", Release { job: "join".into(), ..release.clone() }),
        ("WrongPhase", Release { job: "job-1".into(), ..release.clone() }),
        ("NotFound", Release { node: "nobody".into(), ..release.clone() }),
    ] {
        assert_eq!(world.apply(wrong).unwrap_err().reason_code(), word);
    }
    world.done(release.clone());
    world.done(release.clone());
    let audited = world.state.events.iter().filter(|event| event.reason == Reason::SecretsReleased).count();
    assert_eq!(audited, 1, "a repeat to the same key is the same release");
    world.done(LockNode { node, reason: String::new() });
    assert_eq!(world.apply(release).unwrap_err().reason_code(), "Locked");
}

#[test]
fn unapproved_machine_gets_no_certificate_no_jobs_and_no_secrets() {
    let mut world = World::new();
    let node = world.pending(1);
    let key = digest(1);
    let certificate = Certificate { chain: Vec::new(), not_after_ms: u64::MAX };
    let refused = [
        world.apply(IssueCertificate { node: node.clone(), key, certificate }).err(),
        world.apply(world.confirmation(&node, key)).err(),
        world.apply(renewal(&node, 1, 1, 101)).err(),
        world.apply(hello(&node, facts(1))).err(),
        world
            .apply(Instruct {
                node: node.clone(),
                steps: vec![JobKind::JoinWorker],
                token: None,
                certify_kubelet: false,
            })
            .err(),
        world.apply(Release { node, attempt: 0, job: "join".into(), key, caller: "s".into() }).err(),
    ];
    for refusal in refused {
        assert_eq!(refusal.unwrap().reason_code(), "WrongPhase");
    }
}

#[test]
fn machine_awaiting_approval_is_eventually_deleted_unless_it_is_quarantined() {
    let mut world = World::new();
    let (gone, kept) = (world.pending(1), world.pending(2));
    world.done(LockNode { node: kept.clone(), reason: "looked at".into() });
    world.now_ms += limits::PENDING_TTL_MS + DAY_MS;
    world.done(Sweep {});
    assert!(!world.state.nodes.contains_key(&gone) && world.state.nodes.contains_key(&kept));
    assert!(!Sweep::is_due(&world.state, world.now_ms));
}

#[test]
fn preflight_failure_during_a_join_takes_effect_only_after_the_join_attempt_ends() {
    let mut world = World::new();
    let node = world.control_plane(1, "cp1");
    world.advance_to(&node, JobKind::Init);
    let mut rebooted: RecordHello = hello(&node, facts(1));
    rebooted.boot_id = "boot-2".into();
    rebooted.preflight.swap_on = true;
    world.done(rebooted);
    assert!(world.state.events.iter().any(|event| event.reason == Reason::NodeRebooted));
    assert!(world.node(&node).preflight_passed, "an attempt under way is not disturbed");
    world.report(&node, driver::failure("SwapOn", true));
    assert!(!world.node(&node).preflight_passed);
}

#[test]
fn failed_preflight_is_reevaluated_after_the_cluster_spec_changes() {
    let mut world = World::new();
    let node = world.worker(1);
    world.done(world.confirmation(&node, digest(1)));
    world.done(hello(&node, facts(1)));
    let revision = world.node(&node).preflight_revision;
    world.done(EvaluatePreflight { node: node.clone(), revision, problem: "its kubelet is newer".into() });
    // An identical report does not trigger a new evaluation.
    world.done(hello(&node, facts(1)));
    assert_eq!(world.node(&node).preflight_judged, revision);
    let mut spec = world::spec("c1");
    spec.kubernetes.version = "v1.37.0".into();
    world.done(UpdateCluster::new("c1".into(), 1, spec));
    assert_ne!(world.node(&node).preflight_judged, revision, "the preflight report would never be evaluated again");
    world.done(EvaluatePreflight { node: node.clone(), revision, problem: String::new() });
    assert!(world.node(&node).preflight_passed);
}
