//! Tests of machine identity with shared hardware identifiers and replaced components.

mod regression_tests {
    use muster_state::{
        Likeness, NodeId, Reason,
        command::{ApproveNode, Enrol, RecordHello, RemoveNode, UnlockNode},
        facts::Facts,
        record::Attachment,
    };

    use crate::world::{World, digest, enrol, facts, hello};

    const SHARED: &str = "06:1a:2b:3c:4d:5e";

    fn with_shared_mac(machine: u8) -> Facts {
        Facts { macs: [facts(machine).macs, vec![SHARED.into()]].concat(), ..facts(machine) }
    }

    /// Enrols a machine with a pool token. Returns its node ID and whether it was admitted.
    fn enrol_with_token(world: &mut World, keys: u8, facts: Facts) -> (NodeId, bool) {
        let token = world.token(&format!("t-{keys}"), "workers", None, 1);
        let enrolled = world.done(Enrol { facts, ..enrol(keys, Some(token)) });
        (enrolled.node, enrolled.admitted)
    }

    fn attach(world: &mut World, node: &NodeId) {
        let stream = Some(Attachment { server: 1, start: 1, stream: 1 });
        world.done(RecordHello { stream, ..hello(node, world.node(node).facts.clone()) });
    }

    #[test]
    fn duplicate_machine_id_causes_a_warning_but_does_not_block_the_node() {
        let mut world = World::new();
        let cloned = |machine| Facts { machine_id: "1c4ad3775740aaaabbbbcccc0000ffff".into(), ..facts(machine) };
        for machine in [1, 2] {
            let (node, is_in) = enrol_with_token(&mut world, machine, cloned(machine));
            assert!(is_in);
            attach(&mut world, &node);
            attach(&mut world, &node);
        }
        let warnings = world.state.events.iter().filter(|event| event.reason == Reason::DuplicateHardware);
        let warnings: Vec<_> = warnings.collect();
        assert!(warnings.len() == 1 && warnings[0].warning, "{warnings:?}");
        assert!(warnings[0].message.to_string().contains("Empty that file in the image"), "{warnings:?}");

        let second = NodeId::from("02node");
        assert!(world.state.shared_machine_id(world.node(&second)).is_some());
        world.done(hello(&"01node".into(), Facts { machine_id: "2".repeat(32), ..facts(1) }));
        assert_eq!(world.state.shared_machine_id(world.node(&second)), None);
    }

    #[test]
    fn node_with_a_replaced_mainboard_is_quarantined_until_a_user_unlocks_it() {
        for (before, after) in [(facts(1), facts(2)), (facts(1), Facts { macs: facts(1).macs, ..facts(2) })] {
            let mut world = World::new();
            let (node, _) = enrol_with_token(&mut world, 1, before);
            let speaks = |instance| RecordHello { key: Some(digest(1)), instance, ..hello(&node, after.clone()) };
            world.done(speaks(1));
            let reason = world.node(&node).locked.clone().expect("locked");
            assert!(reason.to_string().contains("UUID uuid-2, previously UUID uuid-1"), "{reason}");
            world.done(UnlockNode { node: node.clone() });
            world.done(speaks(2));
            assert!(world.node(&node).locked.is_none() && world.node(&node).facts == after);
        }
    }

    #[test]
    fn cloned_disk_is_detected_even_if_both_machines_share_a_mac_address() {
        let mut world = World::new();
        let (node, _) = enrol_with_token(&mut world, 1, with_shared_mac(1));
        attach(&mut world, &node);
        let copy = RecordHello { key: Some(digest(1)), instance: 2, ..hello(&node, with_shared_mac(2)) };
        assert_eq!(world.apply(copy).unwrap_err().reason_code(), "KeyInUse");
    }

    #[test]
    fn machine_is_recognized_by_its_serial_number_after_its_nic_is_replaced() {
        let mut world = World::new();
        let board = |adapter| Facts { uuid: String::new(), macs: facts(adapter).macs, ..facts(1) };
        let (node, _) = enrol_with_token(&mut world, 1, board(1));
        let (again, is_in) = enrol_with_token(&mut world, 2, board(2));
        assert!(
            !is_in
                && world.state.hardware_match_of(world.node(&again)).is_some_and(|duplicate| duplicate.node.id == node)
        );
    }

    #[test]
    fn machines_with_the_same_mac_address_are_distinct_if_their_uuids_and_serials_differ() {
        let mut world = World::new();
        let (first, _) = enrol_with_token(&mut world, 1, with_shared_mac(1));
        assert!(enrol_with_token(&mut world, 2, with_shared_mac(2)).1);
        assert!(
            enrol_with_token(&mut world, 3, Facts { macs: facts(1).macs, ..facts(3) }).1,
            "a guest that is seen on its host"
        );
        world.done(RemoveNode { node: first, reason: String::new(), force: false });
        assert!(enrol_with_token(&mut world, 4, with_shared_mac(4)).1);
        assert!(!enrol_with_token(&mut world, 5, with_shared_mac(1)).1, "the machine that was removed stays out");
    }

    /// Tries all combinations of UUID, serial number and MAC address being equal to the node's,
    /// different, or missing.
    #[test]
    fn machine_that_shares_hardware_ids_with_a_connected_node_never_replaces_that_node() {
        for choice in 0..27 {
            let [uuid, serial, mac] =
                [1, 3, 9].map(|digit| [facts(1), facts(2), Facts::default()][choice / digit % 3].clone());
            let other = Facts { uuid: uuid.uuid, serial: serial.serial, macs: mac.macs, ..facts(2) };
            let mut world = World::new();
            let (node, _) = enrol_with_token(&mut world, 1, facts(1));
            attach(&mut world, &node);
            let (machine, is_in) = enrol_with_token(&mut world, 2, other.clone());
            if !is_in {
                let likeness = |world: &World| {
                    world.state.hardware_match_of(world.node(&machine)).map(|duplicate| duplicate.likeness)
                };
                assert_eq!(likeness(&world), Some(Likeness::Probed), "{other:?}");
                attach(&mut world, &node);
                assert_eq!(likeness(&world), Some(Likeness::Another), "{other:?}");
                assert!(world.apply(ApproveNode { replace: true, ..world.approval(&machine) }).is_err(), "{other:?}");
            }
            assert!(world.node(&node).attached.is_some(), "{other:?}");
        }
    }
}
