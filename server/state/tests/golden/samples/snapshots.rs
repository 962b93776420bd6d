//! Samples for etcd snapshots and for restoring a control plane from one.

use muster_state::{
    CommandEnvelope, Reply, SecretName,
    command::{
        AcceptEtcdData, AdoptNode, AdvancePower, ObserveEtcdData, PowerAction, PowerEvent, RecordProbe,
        RecordSnapshotCopies, ReleaseSnapshot, RequestPower, ResealSecrets, SetBmc, UpdateCluster,
    },
    power::record::{Bmc, SystemIdentity},
    record::{ClusterSpec, JobKind, RestoreStage},
    restore::RestoreAction,
};

use super::{plain, rotating};
use crate::snapshots::{begin, id, pin, record};
use crate::world::{self, World};

/// Returns samples of the etcd snapshot commands.
pub(super) fn commands() -> Vec<(&'static str, CommandEnvelope)> {
    let release =
        ReleaseSnapshot { cluster: "c1".into(), number: 1, caller: "spiffe://fleet/user/ann".into(), node: None };
    let resealed = rotating::resealed(SecretName::SnapshotKey("c1".into(), id(1)));
    let off = ClusterSpec { etcd_snapshots: Some(false), ..world::spec("c1") };
    let identity = muster_model::etcd::DataIdentity { kube_system_uid: "uid".into(), etcd_cluster_id: "e1".into() };
    let observed = ObserveEtcdData { cluster: "c1".into(), resets: 0, identity, revision: 76, floor: 77 };
    let advance = muster_state::command::AdvanceRestore {
        cluster: "c1".into(),
        target: muster_model::restore::RestoreTarget { id: 7, snapshot: 1, token: "c1-7".into(), revision: 700 },
        stage: RestoreStage::Stop,
        action: RestoreAction::Open("01node".into(), JobKind::StopControlPlane),
    };
    vec![
        ("RestoreCluster", plain(crate::etcd_restore::restore(&["cp2"]))),
        ("RestoreCluster-with-new-keys", plain(crate::etcd_restore::restore_with_new_keys(&[]))),
        ("AdvanceRestore", plain(advance)),
        ("BeginSnapshot", plain(begin(2))),
        ("RecordSnapshot", plain(record(2, 1_000))),
        ("RecordSnapshotCopies", plain(RecordSnapshotCopies { server: 2, copies: [(id(1), true)].into() })),
        ("ReleaseSnapshot", plain(release)),
        ("AdoptNode", plain(AdoptNode { node: "01node".into() })),
        ("ResealSecrets-snapshot", plain(ResealSecrets { secrets: vec![resealed] })),
        ("UpdateCluster-without-snapshots", plain(UpdateCluster::new("c1".into(), 3, off))),
        ("PinSnapshot", plain(pin(1))),
        ("StartDrill", plain(muster_state::command::StartDrill { cluster: "c1".into(), snapshot: 1 })),
        ("OpenSnapshot", plain(muster_state::command::OpenSnapshot { cluster: "c1".into(), number: 1 })),
        ("ObserveEtcdData", plain(observed)),
        ("AcceptEtcdData", plain(AcceptEtcdData { cluster: "c1".into() })),
        ("RecordProbe", plain(RecordProbe { node: "01node".into(), id: 1, result: Err("forbidden".into()) })),
        ("SetBmc", plain(SetBmc { cluster: world::c1(), name: world::name("w1"), bmc: Some(bmc()) })),
        ("RequestPower", plain(RequestPower::new(world::c1(), [world::name("w1")].into(), PowerAction::Fence))),
        (
            "AdvancePower",
            plain(AdvancePower {
                cluster: world::c1(),
                name: world::name("w1"),
                position: None,
                event: PowerEvent::Send,
            }),
        ),
    ]
}

pub(super) fn replies() -> Vec<(&'static str, Reply)> {
    vec![
        ("RestoreCluster", Reply::RestoreCluster(())),
        ("AdvanceRestore", Reply::AdvanceRestore(())),
        ("BeginSnapshot", Reply::BeginSnapshot(())),
        ("RecordSnapshot", Reply::RecordSnapshot(())),
        ("RecordSnapshotCopies", Reply::RecordSnapshotCopies(())),
        ("ReleaseSnapshot", Reply::ReleaseSnapshot(())),
        ("AdoptNode", Reply::AdoptNode(())),
        ("PinSnapshot", Reply::PinSnapshot(())),
        ("StartDrill", Reply::StartDrill(())),
        ("OpenSnapshot", Reply::OpenSnapshot(())),
        ("ObserveEtcdData", Reply::ObserveEtcdData(())),
        ("AcceptEtcdData", Reply::AcceptEtcdData(())),
        ("RecordProbe", Reply::RecordProbe(())),
        ("SetBmc", Reply::SetBmc(())),
        ("RequestPower", Reply::RequestPower(())),
        ("AdvancePower", Reply::AdvancePower(())),
    ]
}

/// Adds one completed and one requested etcd snapshot to a cluster.
pub(super) fn add_to(world: &mut World) {
    world.done(begin(1));
    world.done(record(1, 1_000));
    world.done(pin(1));
    world.done(begin(2));
}

fn bmc() -> Bmc {
    let identity = SystemIdentity { serial: "S1".into(), ..SystemIdentity::default() };
    let (address, system) = ("192.0.2.7:443".into(), "/redfish/v1/Systems/1".into());
    Bmc { address, system, certificate: world::digest(1), identity, credentials: world::secret(1) }
}
