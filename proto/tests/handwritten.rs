//! Tests of the handwritten decoder and methods of messages.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use muster_proto::admin::v1::{ApplyClusterRequest, Problem, problem::Kind};
use muster_proto::decode_bounded;
use prost::Message as _;
use serde_json::json;

#[test]
fn request_is_decoded_unchanged_or_refused_wherever_its_reads_run_out() {
    let pools = json!([{ "name": "n".repeat(300), "count": 300, "kubelet": { "a": [1.5, { "b": "c" }] } }, {}]);
    let spec = Some(serde_json::from_value(json!({ "pools": pools })).unwrap());
    let request = ApplyClusterRequest { spec, token_ttl_seconds: u64::MAX, ..Default::default() };
    let decode = |max| decode_bounded::<ApplyClusterRequest>(request.encode_to_vec().as_slice(), max);
    let needed = (0..).find(|max| decode(*max).is_ok()).unwrap();
    assert_eq!(decode(needed).unwrap(), request);
    (0..needed).for_each(|max| assert!(decode(max).unwrap_err().message().contains("exceeds the limit")));
    let message = decode(needed / 2).unwrap_err().message().to_owned();
    assert!(message.starts_with("ApplyClusterRequest.spec: "), "{message}");
}

#[test]
fn commands_are_kept_apart_from_prose() {
    let fix = muster_proto::fix!["" => "uptime"; "on the machine" => "df -h", "df -i"; "otherwise wait"];
    let problem = Problem::of(Kind::Failed, "it is full").with_fix(fix);
    assert_eq!(problem.fix_line(), "uptime; on the machine: df -h; df -i; otherwise wait");
    let sentence = "it is full: of logs; `uptime`; on the machine: `df -h`, `df -i`; otherwise wait";
    assert_eq!(problem.because("of logs").to_string(), sentence);
}
