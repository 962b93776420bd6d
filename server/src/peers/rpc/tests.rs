use std::collections::{BTreeMap, BTreeSet};

use muster_consensus::machine::test_machine::{TestMachine, mk_batch, mk_proposal};
use muster_consensus::transport::{AppendResponse, VoteResponse};
use muster_consensus::types::{Membership, Payload, StoredMembership};
use muster_consensus::{ForwardError, Forwarded, MembershipError, ProposalId, ReadError};
use muster_state::{Refusal, version::Version};
use serde::de::DeserializeOwned;

use super::*;
use crate::peers::agent_logs::Cursor;
use crate::peers::backend::SignError;
use crate::peers::start_check::{StartAnswer, StartRejection};

fn vote(term: u64) -> Vote {
    Vote::new_committed(term, 1)
}

fn log_id(term: u64, index: u64) -> LogId {
    LogId::new_term_index(term, index)
}

fn entries() -> Vec<Entry<TestMachine>> {
    let peer = |id: u64| (id, Peer { address: format!("s{id}:9446") });
    let membership =
        Membership::new(vec![BTreeSet::from([1]), BTreeSet::from([1, 2])], BTreeMap::from([peer(1), peer(2)])).unwrap();
    let write = mk_batch(7, &["a secret"]);
    let payloads = [Payload::Blank, Payload::Normal(write), Payload::Membership(membership)];
    let entry = |(index, payload)| Entry::<TestMachine> { log_id: log_id(3, index), payload };
    (5..).zip(payloads).map(entry).collect()
}

fn append() -> AppendRequest<TestMachine> {
    let (prev_log_id, leader_commit) = (Some(log_id(2, 4)), Some(log_id(2, 3)));
    AppendRequest { vote: vote(3), prev_log_id, entries: entries(), leader_commit }
}

/// Asserts that `value` round-trips through exactly `text`, which must stay stable across releases.
fn assert_stable_json<T: Serialize + DeserializeOwned + PartialEq + std::fmt::Debug>(value: &T, text: &str) {
    assert_eq!(serde_json::to_string(value).unwrap(), text);
    assert_eq!(&serde_json::from_str::<T>(text).unwrap(), value);
}

#[test]
fn request_encoding_is_stable() {
    let start = StartId { generation: 3, number: 7 };
    let (append, _) = render_append(&append());
    let ballot = r#"{"leader_id":{"term":3,"voted_for":1},"committed":true}"#;
    let log_id_json = |term: u64, index: u64| format!(r#"{{"leader_id":{term},"index":{index}}}"#);
    assert_stable_json(
        &append,
        &format!(
            r#"{{"Raft":{{"Append":{{"vote":{ballot},"previous":{},"committed":{}}}}}}}"#,
            log_id_json(2, 4),
            log_id_json(2, 3)
        ),
    );
    assert_stable_json(&PeerRequest::Raft(RaftRequest::Forward), r#"{"Raft":"Forward"}"#);
    assert_stable_json(
        &RaftRequest::PreVote(VoteRequest::new(vote(3), Some(log_id(2, 4)))),
        &format!(r#"{{"PreVote":{{"vote":{ballot},"last_log_id":{},"transfer_from":null}}}}"#, log_id_json(2, 4)),
    );
    assert_stable_json(
        &RaftRequest::TransferLeader(TransferLeaderRequest { vote: vote(3), to: 2, last_log_id: None }),
        &format!(r#"{{"TransferLeader":{{"vote":{ballot},"to":2,"last_log_id":null}}}}"#),
    );
    let announcement = Announcement { start, fresh: true, last_index: Some(2), vote: None, knows: Version(5) };
    assert_stable_json(
        &PeerRequest::AnnounceStart(announcement),
        r#"{"AnnounceStart":{"start":{"generation":3,"number":7},"fresh":true,"last_index":2,"vote":null,"knows":5}}"#,
    );
    assert_stable_json(&PeerRequest::Member(MemberRequest::HandOver(2)), r#"{"Member":{"HandOver":2}}"#);
}

#[test]
fn response_encoding_is_stable() {
    assert_stable_json(
        &[AppendResponse::Success, AppendResponse::Conflict, AppendResponse::HigherVote(vote(3))],
        r#"["Success","Conflict",{"HigherVote":{"leader_id":{"term":3,"voted_for":1},"committed":true}}]"#,
    );
    assert_stable_json(
        &VoteResponse { vote: vote(5), granted: true, last_log_id: None },
        r#"{"vote":{"leader_id":{"term":5,"voted_for":1},"committed":true},"granted":true,"last_log_id":null}"#,
    );
    assert_stable_json(&Ok::<_, ForwardError>(Forwarded { index: 12 }), r#"{"Ok":{"index":12}}"#);
    assert_stable_json(
        &Err::<u64, _>(ReadError::NotLeader { leader: Some(2) }),
        r#"{"Err":{"NotLeader":{"leader":2}}}"#,
    );
    assert_stable_json(&Err::<(), _>(MembershipError::CannotLead(4)), r#"{"Err":{"CannotLead":4}}"#);
    assert_stable_json(
        &Err::<(), _>(SignError::Refused(Refusal::Locked("why".into()))),
        r#"{"Err":{"Refused":{"Locked":"why"}}}"#,
    );
    assert_stable_json(
        &StartAnswer::Refused(StartRejection::LostVote { term: 1, given: 2 }),
        r#"{"Refused":{"LostVote":{"term":1,"given":2}}}"#,
    );
    assert_stable_json(&Cursor { start: 1, sequence: 2 }, r#"{"start":1,"sequence":2}"#);
}

#[test]
fn entries_round_trip_and_are_hidden_from_debug_output() {
    let (request, attachments) = render_append(&append());
    let question = request.to_wire(Envelope::default(), attachments);
    assert!(!format!("{question:?}").contains("secret"));
    let arrived = parse_entries::<TestMachine>(Some(log_id(2, 4)), &question.attachments).unwrap();
    let stored = |entries: &[Entry<TestMachine>]| -> Vec<_> {
        entries.iter().map(|entry| (entry.log_id, codec::render_entry(entry))).collect()
    };
    assert_eq!(stored(&arrived), stored(&entries()));
}

#[test]
fn invalid_entries_are_rejected_and_the_error_does_not_leak_their_content() {
    let (_, mut stored) = render_append(&append());
    let refused = |previous, stored: &[Vec<u8>]| {
        parse_entries::<TestMachine>(previous, stored).map(drop).unwrap_err().to_string()
    };
    assert_eq!(
        refused(Some(log_id(9, 4)), &stored),
        "an entry of a peer's message has a lower term than the previous \
        entry"
    );
    stored[1] = b"\x02\x01\0\0\0\0\0\0\0\x03{\"secret\":1}".to_vec();
    let unknown = refused(Some(log_id(2, 4)), &stored);
    assert!(unknown.starts_with("an entry of a peer's message") && !unknown.contains("secret"), "{unknown}");
}

#[test]
fn corrupt_snapshot_chunk_is_rejected() {
    let membership =
        StoredMembership::new(Some(log_id(1, 2)), Membership::new_with_defaults(vec![BTreeSet::from([1])], []));
    let meta = SnapshotMeta { last_log_id: Some(log_id(3, 40)), last_membership: membership };
    let data = b"a state".to_vec();
    let chunk = || SnapshotChunk { vote: vote(3), meta: meta.clone(), offset: 512, data: data.clone(), done: true };
    let (request, attachments) = render_chunk(chunk());
    let PeerRequest::Raft(RaftRequest::InstallSnapshot { offset, done, sha256, .. }) = request else {
        panic!("{request:?}")
    };
    assert_eq!(parse_chunk((offset, done, sha256), attachments.clone()), Ok((meta.clone(), data.clone())));
    let mut changed = attachments.clone();
    changed[1][3] ^= 1;
    for (peer_request, attachments) in [
        ((offset + 1, done, sha256), attachments.clone()),
        ((offset, false, sha256), attachments.clone()),
        ((offset, done, sha256), changed),
        ((offset, done, sha256), vec![data.clone()]),
    ] {
        let refused = parse_chunk(peer_request, attachments).unwrap_err().to_string();
        assert_eq!(refused, "the snapshot chunk of a peer's message is corrupt: checksum mismatch");
    }
}

#[test]
fn error_for_a_malformed_proposal_does_not_leak_its_content() {
    let id = ProposalId { server: 3, generation: 2, sequence: 9, first_pending: 7 };
    let mut sent = codec::render_proposal(&mk_proposal(id, &["a secret", "another"]));
    let arrived = parse_proposal::<TestMachine>(&[sent.clone()]).unwrap();
    let texts: Vec<_> = arrived.commands().iter().map(|command| command.text.as_str()).collect();
    assert_eq!((arrived.id, texts), (id, vec!["a secret", "another"]));
    sent.pop();
    for attachments in [vec![sent], Vec::new()] {
        let refused = parse_proposal::<TestMachine>(&attachments).map(drop).unwrap_err().to_string();
        assert!(refused.starts_with("the proposal of a peer's message") && !refused.contains("secret"), "{refused}");
    }
}
