//! Tests of the life cycle of the consent to wipe a disk.

use muster_model::install::disk::DiskSelector;
use muster_state::{
    command::{AdvanceInstall, RecordDisconnection, RecordRollback, Sweep},
    install::InstallAction,
    limits,
    record::{Attachment, NamedNode, StreamEnd, VerifiedDeviceKey},
};

use super::*;

fn with_consent() -> (World, NodeId) {
    let (mut world, node) = with_worker(&os());
    world.done(add(os_image("debian")));
    world.end_install(&node, failed("the disk holds data"));
    world.done(world.wipe(&node, DISK));
    (world, node)
}

/// Returns the disks that the node's next job may wipe.
fn wiped(world: &mut World, node: &NodeId) -> String {
    world.os_install(node).wipe.join(" ")
}

#[test]
fn consent_is_audited_covers_retries_and_ends_with_the_install() {
    let (mut world, node) = with_consent();
    let record = world.state.audit.latest.back().unwrap();
    assert_eq!(record.action, "WipeDisk");
    assert!([DISK, node.as_str()].iter().all(|part| record.what.to_string().contains(part)), "{}", record.what);
    assert_eq!(wiped(&mut world, &node), DISK, "the consent skips the backoff");
    world.end_install(&node, failed("I/O error"));
    world.now_ms += 5_000;
    assert_eq!(wiped(&mut world, &node), DISK);
    world.end_install(&node, done(None));
    assert!(world.node(&node).install.wipe.is_empty());

    world.boot(&node, in_memory(9), "network-again");
    world.assert_install_fails(&node, "muster node retry w9");
    assert!(world.apply(world.wipe(&node, DISK)).is_err());
    world.done(retry(&node));
    assert_eq!(wiped(&mut world, &node), "");
}

#[test]
fn consent_survives_a_loss_of_keys_during_the_install_but_not_after_it() {
    let (mut world, _) = with_consent();
    let returned = world.boot_with_new_keys(9, 20, true);
    assert_eq!(wiped(&mut world, &returned), DISK);
    world.end_install(&returned, done(None));
    let later = world.boot_with_new_keys(9, 21, true);
    assert_eq!(wiped(&mut world, &later), "");
}

#[test]
fn worker_that_returns_with_its_device_key_keeps_the_consent_and_drops_the_key_once_on_disk() {
    const STREAM: Attachment = Attachment { server: 1, start: 1, stream: 1 };
    let (mut world, _) = with_worker(&os());
    world.done(add(os_image("debian")));
    let facts = Facts { ephemeral_state: true, ..in_memory(8) };
    let device_key = Some(VerifiedDeviceKey { key: world::digest(200), in_firmware: false });
    let token = Some(world.token("t-pool", "workers", None, 1));
    let node = world.done(Enrol { facts: facts.clone(), device_key, ..world::enrol(8, token) }).node;
    world.done(RecordHello { stream: Some(STREAM), simulated: false, ..world::hello(&node, facts.clone()) });
    world.done(world.wipe(&node, DISK));
    world.done(RecordDisconnection { node: node.clone(), stream: STREAM, how: StreamEnd::Silent });
    world.now_ms += limits::RETURN_AFTER_MS;
    world.done(Sweep {});
    assert_eq!(world.done(Enrol { facts: facts.clone(), device_key, ..world::enrol(20, None) }).node, node);
    world.boot(&node, facts, "after-the-power-cut");
    assert_eq!(wiped(&mut world, &node), DISK);
    world.end_install(&node, done(None));
    world.boot(&node, on_disk(8), "from-disk");
    assert_eq!(world.node(&node).identity.device_key, None);
}

#[test]
fn boot_from_disk_ends_the_job_and_the_consent_if_the_report_was_lost() {
    let (mut world, node) = with_consent();
    assert_eq!(wiped(&mut world, &node), DISK);
    let mut facts = on_disk(9);
    (facts.disks[0].has_root, facts.disks[1].in_use) = (true, true);
    world.boot(&node, facts, "from-disk");
    assert_eq!(world.node(&node).install.disks, [DISK.into()].into());
    assert_eq!((world.node(&node).open_jobs().count(), world.node(&node).install.wipe.len()), (0, 0));
    assert!(world.state.boots_from_disk(&in_memory(9).macs[0], ""));
}

#[test]
fn cancellation_or_a_changed_disk_selector_withdraws_the_consent_and_its_job_at_once() {
    let cancel = |world: &mut World, node: &NodeId| world.done(WipeDisk { disks: [].into(), ..world.wipe(node, DISK) });
    let select = |world: &mut World, _: &NodeId| {
        world.set_install(&Install { disk: DiskSelector { model: "*".into(), ..DiskSelector::default() }, ..os() });
    };
    let mirror = |world: &mut World, _: &NodeId| world.set_install(&Install { mirror: true, ..os() });
    let select_for_node = |world: &mut World, node: &NodeId| {
        let (cluster, place) = (&world.state.clusters[&"c1".into()], world.node(node).placement().unwrap());
        let disk = DiskSelector { serial: "S1".into(), ..DiskSelector::default() };
        let named = NamedNode { disk: Box::new(disk.clone()), ..NamedNode::new(place.name.clone()) };
        let mut spec = cluster.spec.clone();
        spec.pools.iter_mut().find(|pool| pool.name == place.pool).unwrap().nodes.push(named);
        world.done(UpdateCluster::new("c1".into(), cluster.revision, spec));
        assert!(world.node(node).install.wipe.is_empty());
        let planned = muster_planner::install::plan(&world.state, world.node(node), world.now_ms).unwrap().action;
        assert!(matches!(planned, InstallAction::Open(_, JobArgument::OsInstall(it)) if it.disk == disk));
    };
    for end in [cancel as fn(&mut World, &NodeId), select, mirror, select_for_node] {
        let (mut world, node) = with_consent();
        world.set_install(&Install { software: Some(SoftwareSource::Packages), ..os() });
        assert_eq!(wiped(&mut world, &node), DISK, "other settings do not affect the consent");
        end(&mut world, &node);
        assert_eq!(world.node(&node).open_jobs().count(), 0);
        assert_eq!(wiped(&mut world, &node), "");
    }
}

#[test]
fn consent_for_two_disks_needs_both_to_exist_and_replaces_the_earlier_one() {
    let (mut world, node) = with_consent();
    let both =
        |world: &World, ids: [&str; 2]| WipeDisk { disks: ids.map(Into::into).into(), ..world.wipe(&node, DISK) };
    assert!(world.apply(both(&world, ["naa.2", "naa.3"])).is_err());
    world.done(both(&world, [DISK, "naa.2"]));
    assert_eq!(wiped(&mut world, &node), "naa.1 naa.2");
    world.done(world.wipe(&node, "naa.2"));
    assert_eq!(wiped(&mut world, &node), "naa.2");
}

#[test]
fn rollback_of_the_servers_ends_the_consent_and_prevents_a_new_one() {
    let (mut world, node) = with_consent();
    assert_eq!(wiped(&mut world, &node), DISK);
    world.done(RecordRollback { node: "unknown".into(), key: world::digest(201), not_after_ms: u64::MAX });
    assert_eq!(wiped(&mut world, &node), "");
    let refusal = world.apply(world.wipe(&node, DISK)).unwrap_err().to_string();
    assert!(refusal.contains("muster cluster resume c1"), "{refusal}");
}

#[test]
fn consent_ends_with_a_removal_and_does_not_pass_to_another_pool_or_record() {
    let (mut world, node) = with_consent();
    let alongside = world.boot_with_new_keys(9, 20, false);
    assert_eq!(wiped(&mut world, &alongside), "");
    [&alongside, &node].into_iter().for_each(|node| world.done(forget(node)));
    let again = world.boot_with_new_keys(9, 21, false);
    assert_eq!(wiped(&mut world, &again), "");

    world.done(world.wipe(&again, DISK));
    let moved = world.done(Enrol { facts: in_memory(9), ..world::enrol(22, None) }).node;
    let (cluster, pool, name) = (Some("c1".into()), Some("queue".into()), Some(world::name("q1")));
    world.done(ApproveNode { cluster, pool, name, replace: true, ..world.approval(&moved) });
    assert!(world.node(&moved).install.wipe.is_empty());
}

#[test]
fn consent_needs_a_known_disk_of_a_network_booted_machine_whose_pool_has_an_os_image() {
    let (mut world, node) = with_worker(&os());
    let refusal = |world: &mut World, command: WipeDisk| world.apply(command).unwrap_err().to_string();
    for disk in ["sda", ""] {
        let command = world.wipe(&node, disk);
        assert!(refusal(&mut world, command).contains("no disk with the ID"));
    }
    let reviewed = world.wipe(&node, DISK);
    world.boot(&node, Facts { hostname: "other".into(), ..in_memory(9) }, "b");
    assert!(refusal(&mut world, reviewed.clone()).contains("changed"));
    world.boot(&node, on_disk(9), "b");
    assert!(refusal(&mut world, reviewed.clone()).contains("runs from a disk"));
    world.set_install(&Install::default());
    assert!(refusal(&mut world, reviewed).contains("has no install.osImage"));
}

#[test]
fn proposed_install_needs_the_current_consent_and_disk_selector() {
    let (mut world, node) = with_consent();
    let plan = |world: &World| muster_planner::install::plan(&world.state, world.node(&node), world.now_ms).unwrap();
    let wiping = plan(&world);
    world.done(WipeDisk { disks: [].into(), ..world.wipe(&node, DISK) });
    assert!(world.apply(wiping).is_err(), "the consent was cancelled");

    world.now_ms += 600_000;
    let any_disk = plan(&world);
    world.set_install(&Install { disk: DiskSelector { model: "Samsung*".into(), ..DiskSelector::default() }, ..os() });
    assert!(world.apply(any_disk).is_err(), "the selector has changed");

    let current = plan(&world);
    world.done(current.clone());
    let withdraw = AdvanceInstall { node: node.clone(), action: InstallAction::Withdraw };
    assert!(world.apply(withdraw).is_err(), "the job is still needed");
    world.end_install(&node, done(None));
    assert!(world.apply(current).is_err(), "the OS is installed");
}
