//! Tests a cluster that the leader can reach only through the agent on its control plane.

use std::sync::Arc;

use futures_util::StreamExt as _;
use muster_model::etcd::{EtcdReport, MemberReport, MemberStatus};
use muster_proto::{
    join::v1::TunnelTarget,
    tunnel::{self, Tunnel},
};
use muster_secrets::pki::ClusterPki;
use muster_state::{
    NodeId,
    record::{BootstrapTokenState, LinkCondition},
};
use tokio::{net::TcpStream, sync::Notify};

use super::{
    fake_api_server::{FakeApiServer, NODES},
    fixture::{World, mk_pki, node, until},
};

/// Starts a cluster whose addresses refuse connections, and an agent on `cp1` that connects tunnels
/// to `fake_api`. Calling `notify_waiters` on the returned `Notify` closes the open tunnels.
pub(super) async fn start_behind_agent(pki: &ClusterPki, fake_api: &FakeApiServer) -> (World, Arc<Notify>) {
    let (world, id) = (World::start_at(pki, "127.0.0.1:1", "127.0.0.9").await, NodeId::from("machine-cp1"));
    world.attaches(&id).await;
    let cut = Arc::new(Notify::new());
    let (sessions, port, cuts) = (world.server.sessions.clone(), fake_api.port, Arc::clone(&cut));
    tokio::spawn(async move {
        loop {
            let ((to_agent, from_server), (to_server, from_agent)) = (tunnel::channel(), tunnel::channel());
            sessions.offer_tunnel(&id, Tunnel::new(to_agent, from_agent.map(Ok)));
            let (mut tunnel, cut) = (Tunnel::new(to_server, from_server.map(Ok)), Arc::clone(&cuts));
            let Some(target) = tunnel.requested().await else { continue };
            tokio::spawn(async move {
                tokio::select! {
                    () = cut.notified() => {}
                    () = answer(tunnel, target, port) => {}
                }
            });
        }
    });
    (world, cut)
}

async fn answer(tunnel: Tunnel, target: TunnelTarget, port: u16) {
    if target == TunnelTarget::EtcdReport {
        let status = Some(MemberStatus { version: "3.6.5".into(), has_leader: true, ..MemberStatus::default() });
        let members = vec![MemberReport { id: "a".into(), name: "cp1".into(), status, ..MemberReport::default() }];
        let json = serde_json::to_vec(&EtcdReport { has_quorum: true, members }).unwrap();
        return tunnel.answer(Ok(tokio::io::join(json.as_slice(), tokio::io::sink()))).await;
    }
    let connection = if target == TunnelTarget::Etcd {
        Err("the etcd tunnel is disabled".to_owned())
    } else {
        Ok(TcpStream::connect(("127.0.0.1", port)).await.unwrap())
    };
    tunnel.answer(connection).await;
}

#[tokio::test]
async fn api_connection_works_through_a_tunnel_and_resumes_its_watch_after_a_disconnect() {
    let pki = mk_pki();
    let fake_api = FakeApiServer::start(&pki).await;
    let (world, cut) = start_behind_agent(&pki, &fake_api).await;
    world.until_condition(LinkCondition::Connected).await;
    assert_eq!(world.cluster().link.unwrap().message, "connected through the agent of cp1");
    for (name, ready) in [("w1", "True"), ("w2", "False")] {
        let (_, token) = world.worker(&format!("machine-{name}"), name).await;
        world.until_token(&token, BootstrapTokenState::Present).await;
        cut.notify_waiters();
        fake_api.put(NODES, node("cp1", ready));
        until("the Node's status", async || {
            let seen = world.node(&"machine-cp1".into()).api.and_then(|seen| seen.node).map(|node| node.ready);
            if seen == Some(ready == "True") { Ok(()) } else { Err(world.cluster().link) }
        })
        .await;
    }
    assert_eq!(fake_api.node_lists(), 1);
    world.stop().await;
}

#[tokio::test]
async fn untrusted_certificate_behind_tunnel_is_rejected() {
    let untrusted = FakeApiServer::start(&mk_pki()).await;
    let (world, _) = start_behind_agent(&mk_pki(), &untrusted).await;
    world.until_condition(LinkCondition::Untrusted).await;
    assert!(world.cluster().link.unwrap().message.contains("through the agent of cp1"));
    assert!(untrusted.calls().is_empty());
    world.stop().await;
}
