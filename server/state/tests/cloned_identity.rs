//! Tests of cloned identities and changed hardware: when a node continues, when it is locked, and
//! what is reported.

use muster_state::{
    Phase, Reason,
    command::{Enrol, RecordDisconnection, RecordHello, RemoveNode, UnlockNode},
    facts::{Facts, Finding},
    record::{Attachment, StreamEnd},
};

use crate::{
    approval::renewal,
    world::{DAY_MS, World, digest, enrol, facts, hello},
};

#[test]
fn node_is_quarantined_when_a_machine_enrols_with_its_old_key() {
    let mut world = World::new();
    let node = world.worker(1);
    world.done(renewal(&node, 1, 1, 101));
    world.done(world.confirmation(&node, digest(101)));
    world.now_ms += 2 * DAY_MS;
    let answer = world.enrol(1, None).unwrap();
    assert_eq!((answer.node, answer.certificate), (node.clone(), None));
    assert!(world.node(&node).locked.as_ref().unwrap().to_string().contains("earlier generation"));
    assert_eq!(world.enrol(1, None).unwrap_err().reason_code(), "Locked");
}

#[test]
fn enrolling_with_a_renewed_key_makes_it_the_current_key() {
    let mut world = World::new();
    let node = world.worker(1);
    world.done(renewal(&node, 1, 1, 101));
    world.now_ms += 2 * DAY_MS;
    let with_next = Enrol { key: digest(101), ..enrol(1, None) };
    assert_eq!(world.apply(with_next.clone()).unwrap_err().reason_code(), "Invalid", "the old sealing key");
    let with_next = Enrol { sealing_key: enrol(101, None).sealing_key, ..with_next };
    assert_eq!(world.done(with_next).node, node);
    assert_eq!((world.node(&node).identity.key, world.node(&node).identity.generation), (digest(101), 2));
}

#[test]
fn node_is_quarantined_if_other_hardware_uses_its_key_while_it_is_disconnected() {
    let mut world = World::new();
    let node = world.worker(2);
    let shown = |machine, instance: u64, stream| RecordHello {
        key: Some(digest(2)),
        instance,
        stream: Some(Attachment { server: 1, start: 1, stream }),
        ..hello(&node, facts(machine))
    };
    world.done(shown(2, 1, 1));
    assert_eq!(world.apply(shown(3, 2, 2)).unwrap_err().reason_code(), "KeyInUse");
    // Replacing the NIC does not make it a different machine.
    let mut changed = shown(2, 1, 3);
    changed.facts.macs = vec!["02:00:00:00:00:99".into()];
    world.done(changed);
    assert!(world.node(&node).locked.is_none());

    let detached = RecordDisconnection {
        node: node.clone(),
        stream: Attachment { server: 1, start: 1, stream: 3 },
        how: StreamEnd::Unseen,
    };
    world.done(detached);
    world.done(shown(3, 3, 4));
    let reason = world.node(&node).locked.clone().expect("locked");
    assert!(
        reason.to_string().contains("UUID uuid-3, previously UUID uuid-2")
            && reason.to_string().contains("muster-agent reset"),
        "{reason}"
    );
    world.done(UnlockNode { node: node.clone() });
    world.done(shown(3, 4, 5));
    assert!(world.node(&node).locked.is_none(), "unlocking accepts the new hardware");
}

#[test]
fn node_is_quarantined_when_two_agents_share_its_key_but_not_when_its_agent_restarts() {
    let mut world = World::new();
    let node = world.worker(2);
    let shown = |instance: u64| RecordHello { key: Some(digest(2)), instance, ..hello(&node, facts(2)) };
    for restart in [1, 1, 2, 3, 2] {
        world.done(shown(restart));
    }
    assert!(world.node(&node).locked.is_none(), "a delayed hello does not count as a second agent");
    assert!(world.state.events.iter().any(|event| event.reason == Reason::DuplicateAgent && event.warning));
    world.done(shown(3));
    assert!(world.node(&node).locked.as_ref().expect("locked").to_string().contains("two agents"));
    world.done(UnlockNode { node: node.clone() });
    world.done(shown(2));
    assert!(world.node(&node).locked.is_none());
}

#[test]
fn node_is_no_longer_ready_after_its_machine_is_reset() {
    let mut world = World::new();
    world.control_plane(1, "cp1");
    let node = world.worker(2);
    world.settle();
    assert_eq!(world.node(&node).phase, Phase::Ready);
    let mut after = hello(&node, facts(2));
    let message = "remove its node".to_owned();
    after.preflight.findings.push(Finding { check: "WasReset".into(), message, fatal: true, ..Finding::default() });
    world.done(after);
    assert_eq!(
        (world.node(&node).phase, world.node(&node).message.to_string().as_str()),
        (Phase::WaitingForNodeReady, "WasReset. Agent reported: remove its node")
    );
}

#[test]
fn node_is_quarantined_when_its_machine_has_since_joined_another_fleet() {
    let mut world = World::new();
    world.control_plane(1, "cp1");
    let node = world.worker(2);
    world.settle();
    assert_eq!(world.node(&node).phase, Phase::Ready);
    let comes = |was_node: &str| Enrol { facts: Facts { was_node: was_node.into(), ..facts(2) }, ..enrol(2, None) };
    // The machine was powered off until its certificate expired.
    world.done(comes(node.as_str()));
    assert!(world.node(&node).locked.is_none());
    // The machine has since joined a cluster of another fleet and lost its state from this one.
    assert_eq!(world.done(comes("of-another-fleet")).certificate, None);
    let reason = world.node(&node).locked.clone().expect("locked");
    assert!(
        reason.to_string().contains("of-another-fleet") && reason.to_string().contains("muster node remove"),
        "{reason}"
    );

    world.done(RemoveNode { node: node.clone(), reason: String::new(), force: false });
    let again = Enrol { candidate: "anew".into(), ..comes("of-another-fleet") };
    assert_eq!(world.done(again).node.as_str(), "anew");
}
