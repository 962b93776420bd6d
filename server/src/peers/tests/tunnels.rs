//! Tests of claiming a tunnel that another server holds.

use futures_util::StreamExt as _;
use muster_proto::join::v1::TunnelTarget;
use muster_proto::tunnel::{self, Tunnel};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::group::{Fleet, LONG};

#[tokio::test(flavor = "multi_thread")]
async fn only_voters_can_tunnel_through_an_agent_that_is_connected_to_another_server() {
    let mut fleet = Fleet::new();
    let members = fleet.three().await;
    let [holder, voter, _] = &members;
    let ((to_agent, from_server), (to_server, from_agent)) = (tunnel::channel(), tunnel::channel());
    let node = "cp1".into();
    holder.sessions.offer_tunnel(&node, Tunnel::new(to_agent, from_agent.map(Ok)));

    // Learner 4 has a voter's certificate, as after a demotion.
    fleet.learners.insert(5);
    for id in [4, 5] {
        let learner = fleet.start(id).await;
        holder.consensus.add_learner(id, learner.peer.clone()).await.unwrap();
        let refused = learner.client.claim_tunnel(1, &holder.peer, &node).await.map(drop).unwrap_err();
        assert!(refused.to_string().contains("only a voter"), "{id}: {refused}");
        learner.stop().await;
    }

    // Send more than the flow control windows hold. The agent closes right after the last byte.
    let sent: Vec<u8> = (0..=250).cycle().take(3 << 20).collect();
    let ((mut service, connection), (mut near, far)) = (tokio::io::duplex(1 << 16), tokio::io::duplex(1 << 16));
    let mut agent = Tunnel::new(to_server, from_server.map(Ok));
    tokio::spawn(async move {
        assert_eq!(agent.requested().await, Some(TunnelTarget::Etcd));
        agent.answer(Ok(connection)).await;
    });
    let mut claimed = voter.client.claim_tunnel(1, &holder.peer, &node).await.unwrap();
    claimed.open(TunnelTarget::Etcd).await.unwrap();
    tokio::spawn(async move { claimed.copy(far).await });
    let response = sent.clone();
    tokio::spawn(async move {
        assert_eq!(service.read_u8().await.unwrap(), 7);
        service.write_all(&response).await.unwrap();
    });
    near.write_u8(7).await.unwrap();
    let mut received = Vec::new();
    tokio::time::timeout(LONG, near.read_to_end(&mut received)).await.unwrap().unwrap();
    assert!(received == sent, "{} of {} bytes", received.len(), sent.len());
    for member in members {
        member.stop().await;
    }
}
