//! Wire compatibility tests. Different Muster versions must interoperate, so field numbers, field
//! types and RPC signatures must never change.
//!
//! `wire.txt` lists all of them. `MUSTER_BLESS=1` records additions. Removals and changes always
//! fail.

use std::{collections::BTreeSet, fs, path::PathBuf};

use muster_proto::{FILE_DESCRIPTOR_SET, Struct, Timestamp, admin::v1::ClusterSpec};
use prost::Message as _;
use prost_types::{DescriptorProto, EnumDescriptorProto, FileDescriptorSet};

fn collect_enum(scope: &str, of: &EnumDescriptorProto, all: &mut BTreeSet<String>) {
    all.extend(of.value.iter().map(|value| format!("{scope}.{} {} = {}", of.name(), value.name(), value.number())));
}

fn collect_message(scope: &str, of: &DescriptorProto, all: &mut BTreeSet<String>) {
    let scope = format!("{scope}.{}", of.name());
    for field in &of.field {
        let kind = format!("{:?} {:?} {}", field.label(), field.r#type(), field.type_name());
        all.insert(format!("{scope} {} = {} {}", field.name(), field.number(), kind.trim_end()));
    }
    of.nested_type.iter().for_each(|message| collect_message(&scope, message, all));
    of.enum_type.iter().for_each(|one| collect_enum(&scope, one, all));
}

/// Returns one line for each field, enum value and RPC.
fn contracts() -> BTreeSet<String> {
    let mut all = BTreeSet::new();
    let files = FileDescriptorSet::decode(FILE_DESCRIPTOR_SET).expect("our own descriptors");
    for file in files.file.iter().filter(|file| file.package().starts_with("muster.")) {
        let package = file.package();
        file.message_type.iter().for_each(|message| collect_message(package, message, &mut all));
        file.enum_type.iter().for_each(|one| collect_enum(package, one, &mut all));
        for service in &file.service {
            for call in &service.method {
                let stream = |is_stream: bool| if is_stream { "stream " } else { "" };
                let takes = format!("{}{}", stream(call.client_streaming()), call.input_type());
                let gives = format!("{}{}", stream(call.server_streaming()), call.output_type());
                all.insert(format!("{package}.{} {}({takes}) {gives}", service.name(), call.name()));
            }
        }
    }
    all
}

#[test]
fn wire_format_is_backward_compatible() {
    let path = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/wire.txt");
    let (now, recorded) = (contracts(), fs::read_to_string(&path).unwrap_or_default());
    let recorded: BTreeSet<String> = recorded.lines().map(str::to_owned).collect();
    let lost: Vec<_> = recorded.difference(&now).collect();
    assert!(lost.is_empty(), "removed or changed, but still used by earlier versions: {lost:#?}");
    if is_blessed() {
        let lines: String = now.iter().map(|line| format!("{line}\n")).collect();
        fs::write(&path, lines).expect("it can be written");
        return;
    }
    let new: Vec<_> = now.difference(&recorded).collect();
    assert!(new.is_empty(), "new definitions; MUSTER_BLESS=1 adds them to tests/wire.txt: {new:#?}");
}

#[test]
fn timestamp_matches_protobuf_encoding_and_json() {
    let (seconds, nanos) = (1_795_348_800, 250_000_000);
    let time = Timestamp { seconds, nanos };
    assert_eq!(time.encode_to_vec(), prost_types::Timestamp { seconds, nanos }.encode_to_vec());
    assert_eq!(serde_json::to_string(&time).unwrap(), r#""2026-11-22T12:00:00.250+00:00""#);
    assert_eq!(serde_json::from_str::<Timestamp>(r#""2026-11-22T13:00:00.25+01:00""#).unwrap(), time);
    assert!(serde_json::from_str::<Timestamp>(r#""noon""#).is_err());
    for out_of_range in [Timestamp { seconds, nanos: -1 }, Timestamp { seconds: i64::MAX, nanos }] {
        assert!(serde_json::to_string(&out_of_range).is_err());
    }
}

#[expect(clippy::disallowed_methods, reason = "MUSTER_BLESS enables updating the golden file")]
fn is_blessed() -> bool {
    std::env::var_os("MUSTER_BLESS").is_some_and(|word| word == "1")
}

/// Encodes an enrolment request by hand: field 5 is a message whose field 1 is the `Struct` of `facts`.
fn statement_with(facts: &str) -> Vec<u8> {
    let (mut fields, mut bytes) = (Vec::new(), Vec::new());
    prost::encoding::message::encode(1, &serde_json::from_str::<Struct>(facts).unwrap(), &mut fields);
    prost::encoding::bytes::encode(5, &fields, &mut bytes);
    bytes
}

#[test]
fn facts_encode_as_a_struct_and_ignore_unknown_fields() {
    use muster_proto::enrolment::v1::Statement;
    let newer = statement_with(r#"{"uuid":"7a0f","numberOfMoons":[2]}"#);
    let statement = Statement::decode(newer.as_slice()).unwrap();
    assert_eq!(statement.encode_to_vec(), statement_with(r#"{"uuid":"7a0f"}"#));
    assert_eq!(serde_json::to_value(&statement).unwrap()["facts"].to_string(), r#"{"uuid":"7a0f"}"#);
    let refusal = Statement::decode(statement_with(r#"{"macs":"Let it in"}"#).as_slice()).unwrap_err();
    assert!(!refusal.to_string().contains("Let it in"), "{refusal}");
}

#[test]
fn spec_is_unchanged_by_the_wire_format() {
    let json = serde_json::json!({
        "name": "prod",
        "etcdSnapshots": false,
        "restoreDrills": false,
        "kubernetes": { "virtualIP": "192.0.2.9", "packageRepository": { "url": "http://r", "signingKey": { "url": "/k" } } },
        "pools": [
            { "name": "a", "role": "worker", "maxUnavailable": 3, "drain": { "force": false, "timeout": "0s", "podSelector": "" } },
            { "name": "b", "role": "worker", "maxUnavailable": "10%", "maxFailed": 2, "match": { "board-serial": "7", "mac": ["a"] } },
        ],
        "kubeadm": { "kubelet": { "maxPods": 200, "podPidsLimit": -1, "factor": 0.9, "list": [null, {}, [], "", false] } },
    });
    let spec = muster_model::ClusterSpec::from_json(&json.to_string()).unwrap();
    let decoded = ClusterSpec::decode(ClusterSpec::from(&spec).encode_to_vec().as_slice()).unwrap();
    assert_eq!((decoded.to_json(), decoded.read()), (json, spec));
}

#[test]
fn messages_that_a_cluster_file_repeats_take_at_most_500_bytes() {
    use muster_proto::cluster::v1::{AddonSpec, ManagedFile, NamedNode, Pool};
    let sizes = [size_of::<Pool>(), size_of::<NamedNode>(), size_of::<AddonSpec>(), size_of::<ManagedFile>()];
    assert!(sizes.iter().all(|bytes| *bytes <= 500), "{sizes:?}: box fields in proto/generate/build.rs");
}
