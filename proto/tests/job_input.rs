//! Job inputs survive the conversion to protobuf and back.

use std::fmt::Debug;

use muster_cluster::{
    KeyAlgorithm, Role,
    certificates::RenewalSettings,
    drift::Addon,
    enums::SoftwareSource,
    install::OsInstall,
    maintenance::upgrade::{NamedFile, Target},
    release::repository::{PackageRepository, SigningKey},
    requirements::{Requirements, Stage},
    restore::{RestoreTarget, SnapshotJob},
    virtual_ip::{Instance, Requirement},
};
use muster_proto::{convert, job::v1, join::v1::step::Argument};
use serde::{Serialize, de::DeserializeOwned};

fn assert_round_trip<T, M>(variant: fn(M) -> Argument, inputs: &[T])
where
    T: Serialize + DeserializeOwned + PartialEq + Debug,
    M: DeserializeOwned,
{
    for input in inputs {
        let text = variant(convert(input).unwrap()).into_text();
        assert_eq!(serde_json::from_str::<T>(&text).unwrap(), *input);
    }
}

#[test]
fn arguments_keep_large_numbers_and_defaults() {
    let signing_key = Some(SigningKey { url: "/key".into(), sha256: String::new() });
    let file = NamedFile { name: "1".into(), size: 1 << 40, control_planes_only: true, ..NamedFile::default() };
    let install = OsInstall { image: file.clone(), wipe: "7".into(), ..OsInstall::default() };
    assert_round_trip(Argument::OsInstall, &[install, OsInstall::default()]);
    let target = Target {
        software: Some(SoftwareSource::Bundle),
        generation: u64::MAX,
        files: vec![file, NamedFile::default()],
        package_repository: Some(PackageRepository { url: "/{minor}".into(), signing_key }),
        excluded: vec![Addon::Dns],
        ..Target::default()
    };
    assert_round_trip(Argument::Update, &[target, Target::default()]);
    let restore = RestoreTarget { id: u64::MAX, snapshot: 1, token: "7".into(), revision: 1 << 60 };
    assert_round_trip(Argument::Restore, &[restore, RestoreTarget::default()]);
    let renewal = RenewalSettings { key_algorithm: Some(KeyAlgorithm::default()), life_ms: Some(1 << 40) };
    assert_round_trip(Argument::Renewal, &[renewal, RenewalSettings::default()]);
    assert_round_trip(Argument::Snapshot, &[SnapshotJob { id: "12".into(), without_quorum: false }]);
    let address = "fd00::1".parse().unwrap();
    assert_round_trip(Argument::VirtualIp, &[Requirement { address, macs: Vec::new(), endpoint: String::new() }]);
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
