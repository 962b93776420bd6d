//! Samples for Kubernetes upgrades, drains and reboots.

use muster_model::maintenance::{
    drain::{Drain, DrainOptions, Drained, DrainedNode, PodsLeft},
    gates::NodeCheck,
    seconds::Seconds,
    upgrade::{EtcdStatus, Inspection, NamedFile},
};
use muster_model::release::{
    Release,
    repository::{PackageRepository, SigningKey},
};
use muster_state::{
    CommandEnvelope, Reply,
    command::{
        AdvanceMaintenance, CheckUpdate, MaintenanceAction, MaintenanceMove, NodeAction, RecordDrain, RecordInspection,
        RecordObjects,
    },
    maintenance::record::{Cycle, MaintenanceRequest, Position, Purpose, Stage, Step},
    operation::Kind,
    record::{Group, JobKind, Operation, OperationStep, Outcome, StepProgress, Target},
};

use super::plain;
use crate::{
    maintenance::{ask, steer, upgrade},
    world::{START_MS, World},
};

/// Returns samples of the maintenance commands.
pub(super) fn commands() -> Vec<(&'static str, CommandEnvelope)> {
    let mut with_files = upgrade(&["v1.37.0"]);
    let (name, url) = ("kubeadm".into(), "https://files.example/kubeadm".into());
    with_files.releases[0].files.push(NamedFile { name, url, sha256: "a".repeat(64), ..NamedFile::default() });
    let options = DrainOptions { force: Some(true), timeout: Some(Seconds(600)), ..DrainOptions::default() };
    let node = DrainedNode { name: "cp1".into(), why: "reboot".into(), options, is_first_sync: true };
    let check = NodeCheck { name: "cp3".into(), daemons: Some(vec![Default::default()]), ..NodeCheck::default() };
    let sync = Drain {
        drain: vec![node],
        uncordon: vec!["cp2".into()],
        verify: vec![check],
        reads_leases: true,
        workloads: Default::default(),
    };
    let drain = |result| plain(RecordDrain { cluster: "c1".into(), sync: sync.clone(), started_ms: START_MS, result });
    let drained = Drained { nodes: vec![PodsLeft { node: "cp1".into(), ..PodsLeft::default() }], ..Drained::default() };
    let inspection = Inspection {
        etcd: vec![EtcdStatus::default()],
        deprecated: vec![Default::default()],
        webhooks: vec![Default::default()],
        kubelets: vec![Default::default()],
        ..Inspection::default()
    };
    let signing_key = Some(SigningKey { url: "https://packages.example/key".into(), sha256: "a".repeat(64) });
    let check = CheckUpdate {
        cluster: "c1".into(),
        releases: vec![Release { version: "v1.37.0".into(), files: Vec::new() }],
        package_repository: Some(PackageRepository { url: "https://packages.example/v{minor}/".into(), signing_key }),
    };
    let (address, endpoint) = ([192, 0, 2, 100].into(), "k8s.prod:6443".into());
    let check_address = muster_state::command::CheckVirtualIp { cluster: "c1".into(), address, endpoint };
    let wipe =
        muster_state::command::WipeDisk { node: "n1".into(), disks: ["naa.5002".into()].into(), facts_revision: 2 };
    let os = muster_model::JobArgument::OsInstall(Box::default());
    let install = muster_state::install::InstallAction::Open(muster_state::record::JobKind::InstallOs, os);
    vec![
        ("CheckUpdate", plain(check)),
        ("CheckVirtualIp", plain(check_address)),
        ("AdvanceInstall", plain(muster_state::command::AdvanceInstall { node: "n1".into(), action: install })),
        ("WipeDisk", plain(wipe)),
        (
            "ReadUnitLog",
            plain(muster_state::command::ReadUnitLog {
                node: "n1".into(),
                unit: muster_model::unit_log::Unit::Kubelet,
            }),
        ),
        ("CancelOperation", plain(muster_state::command::CancelOperation { operation: 7 })),
        ("RetryOperation", plain(muster_state::command::RetryOperation { operation: 7, by_administrator: false })),
        ("StartRollout", plain(with_files)),
        ("ControlMaintenance", plain(steer(MaintenanceAction::Pause))),
        ("MaintainNodes", plain(ask(NodeAction::Reboot, &"01node".into()))),
        ("AdvanceMaintenance", plain(advance())),
        ("RecordObjects", plain(objects())),
        ("RecordDrain", drain(Ok(drained))),
        ("RecordDrain-failed", drain(Err("403".into()))),
        (
            "RecordInspection",
            plain(RecordInspection { cluster: "c1".into(), started_ms: START_MS, result: Ok(inspection) }),
        ),
    ]
}

fn objects() -> RecordObjects {
    let problems = [("cp".into(), None), ("w".into(), Some("degraded".into()))].into();
    RecordObjects { cluster: "c1".into(), revision: 1, started_ms: START_MS, problems }
}

fn advance() -> AdvanceMaintenance {
    let position = Some(Position { run: 7, stage: Stage::Kubelets, since_ms: START_MS });
    let next = MaintenanceMove::StartCycle { node: "01node".into(), purpose: Purpose::Update };
    AdvanceMaintenance { cluster: "c1".into(), position, next }
}

pub(super) fn replies() -> Vec<(&'static str, Reply)> {
    vec![
        ("StartRollout", Reply::StartRollout(())),
        ("ControlMaintenance", Reply::ControlMaintenance(())),
        ("MaintainNodes", Reply::MaintainNodes(())),
        ("AdvanceMaintenance", Reply::AdvanceMaintenance(())),
        ("CheckUpdate", Reply::CheckUpdate((1, 5))),
        ("CheckVirtualIp", Reply::CheckVirtualIp((1, 3))),
        ("AdvanceInstall", Reply::AdvanceInstall(())),
        ("WipeDisk", Reply::WipeDisk(())),
        ("ReadUnitLog", Reply::ReadUnitLog(())),
        ("CancelOperation", Reply::CancelOperation(())),
        ("RetryOperation", Reply::RetryOperation(())),
        ("RecordDrain", Reply::RecordDrain(())),
        ("RecordInspection", Reply::RecordInspection(())),
        ("RecordObjects", Reply::RecordObjects(())),
        ("RecordClock", Reply::RecordClock(())),
        ("RecordLostEntries", Reply::RecordLostEntries(())),
    ]
}

/// Adds a paused upgrade to a cluster, and a drain request and a past reboot to a node.
pub(super) fn add_to(world: &mut World) {
    world.done(upgrade(&["v1.37.0"]));
    world.done(steer(MaintenanceAction::Pause));
    let target = Target {
        machine: None,
        name: "w1".into(),
        since_ms: 1,
        is_urgent: true,
        is_repair: true,
        outcome: Some(Outcome::Failed("gone".into())),
        group: 1,
        steps: vec![OperationStep::Job(JobKind::Inspect), OperationStep::Cycle(JobKind::Reboot)],
        progress: StepProgress::Failed("gone".into()),
    };
    world.state.last_operation += 1;
    let all = world.state.operations.get_mut(&"c1".into()).expect("the upgrade");
    let (number, outcome, targets) =
        (world.state.last_operation, target.outcome.clone(), [("n1".into(), target)].into());
    let groups = vec![Group::default(), Group { resolved_by: Some("n1".into()), ..Group::default() }];
    all.push(Operation { number, kind: Kind::Reboot, targets, outcome, groups, ..all[0].clone() });
    let last = Cycle::new(Purpose::Drain, Step::Held, world.now_ms);
    let own = &mut world.state.nodes.values_mut().next().expect("a node").maintenance;
    (own.request, own.last) = (
        Some(MaintenanceRequest {
            purpose: Purpose::Drain,
            drain: DrainOptions::default(),
            now: false,
            skips_drain: true,
            allows_quorum_loss: true,
        }),
        Some(last),
    );
}
