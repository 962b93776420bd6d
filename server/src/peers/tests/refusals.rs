//! Tests of the callers and messages that the peer service rejects.

use std::sync::Arc;

use group::*;
use hyper_util::rt::TokioIo;
use muster_consensus::machine::test_machine::{NEWER, TestMachine, Write, mk_proposal};
use muster_consensus::transport::{Transport, TransportError, VoteRequest};
use muster_consensus::types::Vote;
use muster_consensus::{Peer, ProposalId, ProposeError};
use muster_proto::internal::raft::v1::{
    Envelope, InvokeRequest, InvokeResponse, peer_service_client::PeerServiceClient,
};
use muster_secrets::pki::{FleetPki, LeafParams};
use muster_trust::{Anchor, IdentityCell, ServerVerifier, client_config_with};
use rustls_pki_types::ServerName;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Status};

use super::*;
use crate::clock::now_ms;
use crate::peers::MESSAGE_BYTES_MAX;
use crate::peers::backend::{FileRequest, SignError};
use crate::peers::rpc::{PeerRequest, RaftRequest};

/// Returns a raw gRPC client with a certificate for `terms`. It skips the checks of the production
/// client.
pub(super) async fn raw(pki: &FleetPki, terms: &LeafParams, fleet: &Fleet, peer: &Peer) -> PeerServiceClient<Channel> {
    let identity = Arc::new(IdentityCell::new(pki.issue(terms, now_ms()).unwrap().to_tls()).unwrap());
    let verifier = ServerVerifier::new(Anchor::Root(fleet.pki.root().clone()));
    let tls = Arc::new(client_config_with(verifier, Some(identity)).unwrap());
    let stream = TcpStream::connect(&peer.address).await.unwrap();
    let stream = TlsConnector::from(tls).connect(ServerName::try_from("x").unwrap(), stream).await.unwrap();
    let mut stream = Some(TokioIo::new(stream));
    let once = tower::service_fn(move |_| {
        let stream = stream.take().ok_or_else(|| std::io::Error::other("the connection has ended"));
        async move { stream }
    });
    let endpoint = Endpoint::from_static("https://x").connect_timeout(LONG);
    PeerServiceClient::new(endpoint.connect_with_connector(once).await.unwrap())
}

/// Sends an `AppendEntries` request on a stream and returns the response.
pub(super) async fn append(
    client: &mut PeerServiceClient<Channel>,
    question: InvokeRequest,
) -> Result<InvokeResponse, Status> {
    let mut answers = client.invoke_stream(tokio_stream::once(question)).await?.into_inner();
    answers.message().await.map(|answer| answer.expect("the stream ended without an answer"))
}

/// Builds a Raft request with an arbitrary envelope.
pub(super) fn question(envelope: Option<Envelope>, ask: RaftRequest, attachments: Vec<Vec<u8>>) -> InvokeRequest {
    InvokeRequest { envelope, ..PeerRequest::Raft(ask).to_wire(Envelope::default(), attachments) }
}

/// Builds an `AppendEntries` request, or a heartbeat, from the leader with this vote.
pub(super) fn entries(envelope: Option<Envelope>, vote: Vote, stored: Vec<Vec<u8>>) -> InvokeRequest {
    question(envelope, RaftRequest::Append { vote, previous: None, committed: None }, stored)
}

pub(super) fn server(id: u64) -> LeafParams {
    LeafParams::server(&id.to_string(), vec![])
}

pub(super) fn envelope(from: u64, to: u64) -> Option<Envelope> {
    let start = Some(crate::peers::rpc::render_start(mk_start(from, 1)));
    Some(Envelope { fleet: FLEET.to_owned(), from, to, start, ..Envelope::default() })
}

fn candidacy(envelope: Option<Envelope>) -> InvokeRequest {
    question(envelope, RaftRequest::Vote(VoteRequest::new(Vote::new(1, 2), None)), Vec::new())
}

/// Sends `question` to server 1 with server 2's certificate, and returns the error status.
async fn answered(fleet: &Fleet, question: InvokeRequest) -> Status {
    let mut client = raw(&fleet.pki, &server(2), fleet, fleet.peer(1)).await;
    client.invoke(question).await.map(drop).unwrap_err()
}

/// Starts a single-server group.
pub(super) async fn alone(fleet: &mut Fleet) -> Member {
    let first_server = fleet.start(1).await;
    first_server.consensus.initialize(first_server.peer.clone()).await.unwrap();
    first_server.consensus.wait_ready(LONG).await.unwrap();
    first_server
}

#[tokio::test(flavor = "multi_thread")]
async fn tls_handshake_fails_unless_the_certificate_belongs_to_a_server_of_the_same_fleet() {
    let mut fleet = Fleet::new();
    let first_server = alone(&mut fleet).await;
    let foreign = mk_pki("another-fleet");
    // An attacker's fleet, with the same names but a different CA.
    let duplicate = mk_pki(FLEET);
    for (pki, terms) in [
        (&fleet.pki, LeafParams::node("2")),
        (&fleet.pki, LeafParams::user("2")),
        (&foreign, server(2)),
        (&duplicate, server(2)),
    ] {
        let mut client = raw(pki, &terms, &fleet, fleet.peer(1)).await;
        let refused = client.invoke(candidacy(envelope(2, 1))).await.map(drop).unwrap_err();
        assert!(std::error::Error::source(&refused).is_some(), "no server answered this: {refused}");
    }
    first_server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn voter_certificate_for_unknown_id_cannot_depose_leader() {
    let mut fleet = Fleet::new();
    let first_server = alone(&mut fleet).await;
    let term = first_server.consensus.status().term;
    let mut client = raw(&fleet.pki, &LeafParams::voter("99", vec![]), &fleet, fleet.peer(1)).await;
    let heartbeat = entries(envelope(99, 1), Vote::new_committed(term + 9, 99), Vec::new());
    let refused = client.invoke(heartbeat).await.map(drop).unwrap_err();
    assert!(refused.message().contains("is not a member of this Raft group"), "{refused}");
    assert!(first_server.leads() && first_server.consensus.status().term == term);
    first_server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn message_with_wrong_sender_recipient_or_fleet_is_rejected() {
    let mut fleet = Fleet::new();
    let first_server = alone(&mut fleet).await;
    let other_fleet = envelope(2, 1).map(|envelope| Envelope { fleet: "restored".to_owned(), ..envelope });
    for (envelope, code, text) in [
        (
            envelope(3, 1),
            Code::PermissionDenied,
            "the certificate is for server 2, but the message claims to be from server 3",
        ),
        (envelope(2, 7), Code::FailedPrecondition, "the message is for server 7, but this is server 1"),
        (other_fleet, Code::PermissionDenied, "the peer's message is for another fleet"),
        (None, Code::InvalidArgument, "the peer's message has no `envelope` field"),
    ] {
        let refused = answered(&fleet, candidacy(envelope)).await;
        assert_eq!((refused.code(), refused.message()), (code, text));
    }
    first_server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn non_member_is_rejected() {
    let mut fleet = Fleet::new();
    let first_server = alone(&mut fleet).await;
    let mut client = raw(&fleet.pki, &server(2), &fleet, fleet.peer(1)).await;
    let refused =
        client.invoke(question(envelope(2, 1), RaftRequest::ReadIndex, Vec::new())).await.map(drop).unwrap_err();
    assert_eq!(
        (refused.code(), refused.message()),
        (Code::PermissionDenied, "server 2 is not a member of this Raft group")
    );
    first_server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn removed_server_is_rejected() {
    let mut fleet = Fleet::new();
    let [leader, second, third] = fleet.three().await;
    let vote_request = VoteRequest::new(Vote::new(1, 3), None);
    let ask = || Transport::<TestMachine>::vote(&third.client, 1, &leader.peer, vote_request, LONG);
    assert!(ask().await.is_ok(), "a member is heard");
    leader.consensus.remove(3).await.unwrap();
    let refused = TransportError::Refused("server 3 is not a member of this Raft group".to_owned());
    assert_eq!(ask().await.map(drop), Err(refused));
    for member in [leader, second, third] {
        member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn client_rejects_unexpected_server_at_address() {
    let mut fleet = Fleet::new();
    let first_server = alone(&mut fleet).await;
    let client = fleet.client(2);
    let vote_request = VoteRequest::new(Vote::new(1, 2), None);
    let refused = Transport::<TestMachine>::vote(&client, 3, &first_server.peer, vote_request, LONG).await.map(drop);
    let Err(TransportError::Unreachable(why)) = refused else { panic!("{refused:?}") };
    assert!(why.contains("server") && why.contains('3') && why.contains('1'), "{why}");
    first_server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn oversized_message_is_rejected() {
    let mut fleet = Fleet::new();
    let first_server = alone(&mut fleet).await;
    let mut client = raw(&fleet.pki, &server(2), &fleet, fleet.peer(1)).await;
    let large = entries(envelope(2, 1), Vote::new(1, 2), vec![vec![0; MESSAGE_BYTES_MAX]]);
    let refused = append(&mut client, large).await.unwrap_err();
    assert_eq!(refused.code(), Code::OutOfRange, "{refused}");
    assert!(refused.message().contains("too large"), "{refused}");
    first_server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn corrupt_snapshot_chunk_is_rejected() {
    let mut fleet = Fleet::new();
    let first_server = alone(&mut fleet).await;
    let mut client = raw(&fleet.pki, &server(2), &fleet, fleet.peer(1)).await;
    let (vote, sha256) = (Vote::new_committed(9, 2), muster_state::Digest([0; 32]));
    let chunk = RaftRequest::InstallSnapshot { vote, offset: 0, done: false, sha256 };
    let attachments = vec![Vec::new(), b"not what was sent".to_vec()];
    let refused = client.invoke(question(envelope(2, 1), chunk, attachments)).await.map(drop).unwrap_err();
    assert_eq!(refused.code(), Code::DataLoss);
    assert!(refused.message().contains("is corrupt: checksum mismatch"), "{refused}");
    first_server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn leader_accepts_a_command_from_a_learner_only_if_it_concerns_that_learner() {
    let mut fleet = Fleet::new();
    let first_server = alone(&mut fleet).await;
    let learner = fleet.start(2).await;
    first_server.consensus.add_learner(2, learner.peer.clone()).await.unwrap();
    learner.consensus.wait_ready(LONG).await.unwrap();
    assert_eq!(learner.write("learner 2 has started").await, 1);
    let refused = learner.consensus.propose(Write::new("user's word"), LONG).await;
    assert_eq!(refused, Err(ProposeError::Malformed), "rejected immediately, without a timeout");
    assert_eq!(first_server.texts(), ["learner 2 has started"]);
    learner.stop().await;
    first_server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn leader_rejects_a_forwarded_command_that_requires_a_newer_state_version() {
    let mut fleet = Fleet::new();
    let [leader, second, third] = fleet.three().await;
    let id = ProposalId { server: 2, generation: second.consensus.generation(), sequence: 1, first_pending: 1 };
    let forwarded = |text| {
        let proposal = mk_proposal(id, &["known", text]);
        second.client.forward(1, &leader.peer, proposal, LONG)
    };
    let Err(TransportError::Unreachable(why)) = forwarded(NEWER).await else { panic!("it was taken") };
    assert!(why.starts_with("this requires state version 2") && why.contains("until the upgrade"), "{why}");
    assert!(forwarded("known, too").await.unwrap().is_ok());
    assert_eq!(leader.texts(), ["known", "known, too"]);
    for member in [leader, second, third] {
        member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn peer_client_sends_no_requests_until_startup_checks_pass_and_it_has_a_certificate() {
    let mut fleet = Fleet::new();
    let first_server = alone(&mut fleet).await;
    let access = crate::peers::RaftAccess::default();
    let client = crate::peers::Client::new(access.clone(), crate::peers::start_check::PeerHistories::default());
    let ask = || Transport::<TestMachine>::read_index(&client, 1, &first_server.peer, LONG);
    let text = |why: &str| Err(TransportError::Unreachable(why.to_owned()));
    assert_eq!(ask().await, text("the peer has not yet answered this server's start announcement"));
    assert!(access.allow(&std::collections::BTreeSet::new()));
    assert_eq!(ask().await, text("this server has no certificate yet"));
    client.set_credentials(fleet.credentials(1));
    assert_eq!(ask().await, Err(TransportError::Refused("a server cannot send requests to itself".to_owned())));
    first_server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn only_members_may_read_etcd_snapshots() {
    let mut fleet = Fleet::new();
    let [leader, second, third] = fleet.three().await;
    let ask = FileRequest::EtcdSnapshot { id: "a".into(), offset: 0 };
    assert_eq!(third.client.read_file(1, &leader.peer, ask.clone(), LONG).await, Ok(Err(SignError::Moved)));
    let refused = TransportError::Refused("server 9 is not a member of this fleet's Raft group".to_owned());
    assert_eq!(fleet.client(9).read_file(1, &leader.peer, ask, LONG).await, Err(refused));
    for member in [leader, second, third] {
        member.stop().await;
    }
}
