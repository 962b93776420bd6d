//! Upgrades of Kubernetes, drains and reboots.

use muster_cluster::{
    drain::{Drain, DrainedNode},
    upgrade::NamedFile,
};
use muster_state::{
    CommandEnvelope, JobId, Reply,
    command::{AdvanceMaintenance, JobOutcome, NodeAction, Report, Steering},
    record::{
        Task,
        maintenance::{Asked, Purpose, Step, Turn},
    },
};

use super::plain;
use crate::{
    maintenance::{ask, steer, upgrade},
    upkeep::open,
    world::World,
};

/// A sample of each command for maintenance.
pub(super) fn commands() -> Vec<(&'static str, CommandEnvelope)> {
    let mut with_files = upgrade(&["v1.37.0"]);
    let (name, url) = ("kubeadm".into(), "https://files.example/kubeadm".into());
    with_files.releases[0].files.push(NamedFile { name, url, sha256: "a".repeat(64), ..NamedFile::default() });
    let node = DrainedNode { name: "cp1".into(), why: "reboot".into(), force: true };
    let round = Task::DrainNodes(Drain { drain: vec![node], uncordon: vec!["cp2".into()] });
    vec![
        ("UpgradeCluster", plain(with_files)),
        ("SteerMaintenance", plain(steer(Steering::Pause))),
        ("MaintainNodes", plain(ask(NodeAction::Reboot, &"01node".into()))),
        ("AdvanceMaintenance", plain(AdvanceMaintenance { cluster: "c1".into() })),
        ("OpenTask-drain-nodes", plain(open(round))),
        ("Report-found", plain(Report::new("01node".into(), JobId::numbered(9), JobOutcome::Found("{}".into())))),
    ]
}

/// Their replies.
pub(super) fn replies() -> Vec<(&'static str, Reply)> {
    vec![
        ("UpgradeCluster", Reply::UpgradeCluster(())),
        ("SteerMaintenance", Reply::SteerMaintenance(())),
        ("MaintainNodes", Reply::MaintainNodes(())),
        ("AdvanceMaintenance", Reply::AdvanceMaintenance(())),
        ("RecordClock", Reply::RecordClock(())),
        ("RecordLostEntries", Reply::RecordLostEntries(())),
    ]
}

/// Gives a cluster an upgrade that is paused, and a node a wish and an earlier turn.
pub(super) fn add_to(world: &mut World) {
    world.done(upgrade(&["v1.37.0"]));
    world.done(steer(Steering::Pause));
    let last = Turn::new(Purpose::Reboot, Step::Uncordoning, world.now_ms);
    let own = &mut world.state.nodes.values_mut().next().expect("a node").maintenance;
    (own.asked, own.last) = (Some(Asked { purpose: Purpose::Drain, force: false, now: false }), Some(last));
}
