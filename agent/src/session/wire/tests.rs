use muster_model::Cause;
use muster_proto::join::v1;
use muster_trust::sealing::seal_to;

use super::*;
use crate::instruction;
use crate::report::{EtcdMember, Observations};

fn mk_key(step: &str) -> Key {
    Key { attempt: 3, step: step.to_owned() }
}

fn seal(key: &SealingPrivateKey, payload: &v1::StepPayload, of: &Key) -> SealedToNode {
    let context =
        v1::SealContext { fleet: "f".to_owned(), node_id: "n".to_owned(), attempt: of.attempt, step: of.step.clone() };
    let sealed = seal_to(&key.public(), &context.encode_to_vec(), &payload.encode_to_vec()).unwrap();
    SealedToNode { enc: sealed.enc, ciphertext: sealed.ciphertext }
}

fn mk_file(path: &str, mode: u32) -> v1::File {
    v1::File { path: path.to_owned(), mode, content: b"secret".to_vec(), transient: true }
}

#[test]
fn job_payload_cannot_be_decrypted_for_another_fleet_node_step_or_join_attempt() {
    let key = SealingPrivateKey::generate().unwrap();
    let message = v1::StepPayload {
        files: vec![mk_file("/run/muster/join.yaml", 0o600)],
        config_path: "/run/muster/join.yaml".to_owned(),
        scrub: vec!["hunter2-hunter2".to_owned()],
        ..v1::StepPayload::default()
    };
    let sealed = seal(&key, &message, &mk_key("join"));
    let opened = payload(&sealed, &key, "f", "n", &mk_key("join")).unwrap();
    assert_eq!(opened.config_path.as_deref(), Some("/run/muster/join.yaml"));
    assert_eq!(opened.transient_paths(), ["/run/muster/join.yaml"]);
    assert!(!format!("{opened:?}").contains("hunter2"));
    for (fleet, node, of) in [("g", "n", mk_key("join")), ("f", "m", mk_key("join")), ("f", "n", mk_key("init"))] {
        assert_eq!(payload(&sealed, &key, fleet, node, &of), Err(WireError::Sealed));
    }
    let later = Key { attempt: 4, ..mk_key("join") };
    assert_eq!(payload(&sealed, &key, "f", "n", &later), Err(WireError::Sealed));
    let other = SealingPrivateKey::generate().unwrap();
    assert_eq!(payload(&sealed, &other, "f", "n", &mk_key("join")), Err(WireError::Sealed));
}

#[test]
fn unsafe_payload_paths_and_modes_are_rejected() {
    for path in ["", "relative", "/etc/../root/.ssh/authorized_keys", "/etc/", "/a\0b"] {
        let message = v1::StepPayload { files: vec![mk_file(path, 0o600)], ..v1::StepPayload::default() };
        assert!(matches!(convert_payload(message), Err(WireError::Payload(_))), "{path:?}");
    }
    let setuid =
        v1::StepPayload { files: vec![mk_file("/run/muster/join.yaml", 0o4644)], ..v1::StepPayload::default() };
    assert!(matches!(convert_payload(setuid), Err(WireError::Payload(_))));
}

#[test]
fn whole_job_list_is_rejected_if_one_job_has_an_unknown_kind() {
    let step =
        |kind: &str| v1::Step { id: "x".to_owned(), kind: kind.to_owned(), limit_ms: 1500, ..v1::Step::default() };
    let message = |kind: &str| v1::Instruction {
        attempt: 1,
        steps: vec![step("init"), step(kind)],
        ..v1::Instruction::default()
    };
    for kind in ["of-later", ""] {
        assert_eq!(
            instruction(message(kind)),
            Err(WireError::UnknownKind { step: "x".to_owned(), kind: kind.to_owned() })
        );
    }
    for kind in instruction::JobKind::ALL {
        let read = instruction(message(&kind.to_string())).unwrap();
        assert_eq!((read.steps[1].kind, read.steps[1].limit), (*kind, Some(Duration::from_millis(1500))));
    }
}

#[test]
fn job_report_keeps_its_outcome_when_converted_to_protobuf() {
    let mk = |outcome| report(Report { sequence: 5, key: mk_key("etcd-join"), outcome, elapsed_ms: 9 });
    let failed = mk(Outcome::Failed(Failure::unclean(Cause::TooManyLearners, "full")));
    assert_eq!(failed.outcome(), v1::Outcome::Failed);
    let failure = failed.failure.unwrap();
    assert_eq!((failure.cause.as_str(), failure.clean), ("TooManyLearners", false));
    let member = EtcdMember { id: "a1".to_owned(), name: String::new(), peer_urls: Vec::new(), learner: true };
    let members = EtcdMembers { members: vec![member], self_id: "a1".to_owned() };
    let done = mk(Outcome::Succeeded(Observations { members: Some(Box::new(members)), ..Observations::default() }));
    assert_eq!((done.sequence, done.attempt, done.elapsed_ms), (5, 3, 9));
    let member = done.etcd_members.unwrap().members.remove(0);
    assert!(member.learner && !member.started);
    assert_eq!(mk(Outcome::Progress(Progress::Phase("etcd".to_owned()))).phase, "etcd");
    assert_eq!(mk(Outcome::Started).outcome(), v1::Outcome::Started);
}
