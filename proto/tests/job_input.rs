//! Job inputs survive the conversion to protobuf and back.

use muster_model::{
    JobArgument, JobKind, KeyAlgorithm, Role,
    certificates::RenewalSettings,
    configuration::encryption::Key,
    drift::Addon,
    enums::SoftwareSource,
    install::{OsInstall, disk::DiskSelector},
    job::{RemovalMode, UndrainedReboot},
    maintenance::upgrade::{NamedFile, Target},
    release::repository::{PackageRepository, SigningKey},
    requirements::{Requirements, Stage},
    restore::{RestoreTarget, SnapshotJob},
    virtual_ip::{Instance, Requirement},
};
use muster_model::{enums::OsUpdates, maintenance::patch::Patch};
use muster_proto::{
    convert, decode_argument, encode_argument,
    job::v1,
    join::v1::{Step, step::Argument},
};
use prost::Message as _;

/// Returns arguments of every variant, in which all 64-bit fields are `number`.
fn arguments(number: u64) -> Vec<(JobKind, JobArgument)> {
    let file = NamedFile { name: "1".into(), size: number, control_planes_only: true, ..NamedFile::default() };
    let disk = DiskSelector {
        min_size: "1".into(),
        max_size: "2".into(),
        pick: "first".parse().ok(),
        ..DiskSelector::default()
    };
    let install = OsInstall { image: file.clone(), disk, mirror: true, wipe: vec!["7".into()] };
    let signing_key = Some(SigningKey { url: "/key".into(), sha256: String::new() });
    let target = Target {
        software: Some(SoftwareSource::Bundle),
        generation: number,
        files: vec![file, NamedFile::default()],
        package_repository: Some(PackageRepository { url: "/{minor}".into(), signing_key }),
        excluded: vec![Addon::Dns, Addon::Proxy],
        cleared_keys: vec![Key { name: "one".into(), except: vec!["events".into()], ..Key::default() }],
        probe: true,
        trial_start: true,
        patch: Some(Patch { updates: OsUpdates::Security, packages: vec!["a:all=1".into()], ..Patch::default() }),
        ..Target::default()
    };
    let restore = RestoreTarget { id: number, snapshot: number, token: "7".into(), revision: number };
    let renewal = RenewalSettings { key_algorithm: Some(KeyAlgorithm::EcdsaP256), life_ms: Some(number) };
    let (address, macs) = ("fd00::1".parse().unwrap(), vec!["02:00:00:00:00:01".into()]);
    let requirement = Requirement { address, macs, endpoint: "api:6443".into() };
    let reboot = |undrained| JobArgument::Reboot { boot_id: "boot-1".into(), undrained };
    vec![
        (JobKind::Inspect, JobArgument::None),
        (JobKind::Inspect, JobArgument::Text("a/force".into())),
        (JobKind::UpdateKubelet, JobArgument::Update(Box::new(target))),
        (JobKind::UpdateKubelet, JobArgument::Update(Box::default())),
        (JobKind::Restore, JobArgument::Restore(restore)),
        (JobKind::TakeSnapshot, JobArgument::Snapshot(SnapshotJob { id: "12".into(), without_quorum: true })),
        (JobKind::RenewCertificates, JobArgument::Renewal(renewal)),
        (JobKind::RenewCertificates, JobArgument::Renewal(RenewalSettings::default())),
        (JobKind::CheckVirtualIp, JobArgument::VirtualIp(Box::new(requirement))),
        (JobKind::InstallOs, JobArgument::OsInstall(Box::new(install))),
        (JobKind::InstallOs, JobArgument::OsInstall(Box::default())),
        (JobKind::RunSnapshotCopy, JobArgument::SnapshotCopy(Box::default())),
        (JobKind::Reboot, reboot(None)),
        (JobKind::Reboot, reboot(Some(UndrainedReboot::KeepQuorum))),
        (JobKind::Reboot, reboot(Some(UndrainedReboot::Force))),
        (JobKind::LeaveControlPlane, JobArgument::Removal(RemovalMode::RemoveMember)),
        (JobKind::Decommission, JobArgument::Removal(RemovalMode::ExternalEtcd)),
    ]
}

#[test]
fn every_argument_survives_the_wire_and_the_stored_form_with_extreme_numbers() {
    for (kind, argument) in [0, (1 << 53) + 1, 1 << 63, u64::MAX].into_iter().flat_map(arguments) {
        let sent = Step { argument: encode_argument(argument.clone()), ..Step::default() }.encode_to_vec();
        let received = Step::decode(sent.as_slice()).unwrap().argument;
        assert_eq!(decode_argument(kind, received).unwrap(), argument);
        let stored = serde_json::to_string(&argument).unwrap();
        assert_eq!(serde_json::from_str::<JobArgument>(&stored).unwrap(), argument);
    }
}

#[test]
fn error_for_an_invalid_argument_names_the_field_and_the_value() {
    let target = v1::UpdateTarget { excluded: vec!["Dns".into(), "Mesh".into()], ..Default::default() };
    let renewal = v1::RenewalSettings { key_algorithm: Some("DSA".into()), life_ms: None };
    for (kind, argument, error) in [
        (JobKind::UpdateKubelet, Argument::Update(target), r#"excluded: invalid value "Mesh""#),
        (JobKind::RenewCertificates, Argument::Renewal(renewal), r#"key_algorithm: invalid value "DSA""#),
        (JobKind::CheckVirtualIp, Argument::VirtualIp(Default::default()), r#"address: invalid value """#),
        (JobKind::InstallOs, Argument::OsInstall(Default::default()), "image: missing"),
        (JobKind::Reboot, Argument::Text("boot-1/gently".into()), r#"invalid value "gently""#),
        (JobKind::Decommission, Argument::Text("keep-member".into()), r#"invalid value "keep-member""#),
    ] {
        assert_eq!(decode_argument(kind, Some(argument)).unwrap_err(), error);
    }
}

#[test]
fn requirements_and_virtual_ips_round_trip() {
    let first =
        Requirements { role: Some(Role::ControlPlane), stage: Stage::First, api_port: 443, ..Default::default() };
    for requirements in [first, Requirements::default()] {
        assert_eq!(convert(&convert::<v1::Requirements>(&requirements).unwrap()), Some(requirements));
    }
    let address = "10.0.0.9".parse().unwrap();
    let instance = Instance { address, peers: vec![address], stopped_peers: vec![], priority: 254, may_start: false };
    assert_eq!(convert(&convert::<v1::VirtualIp>(&instance).unwrap()), Some(instance));
}
