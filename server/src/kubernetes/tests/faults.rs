//! Tests that the link reports API server failures, backs off, and resumes afterwards.

use std::time::Duration;

use muster_secrets::pki::{ClientTerms, PkiFile, file, issue_for_link};
use muster_state::record::{BootstrapTokenState, LinkCondition};

use super::{
    fake_api_server::{FakeApiServer, Fault, NODES},
    fixture::{World, mk_pki, node, until, within},
};
use crate::{
    clock::now_ms,
    clusters::client_identity::LinkCredential,
    kubernetes::{
        access::Access,
        route::{Destination, Target},
        transport::Transport,
    },
};

#[tokio::test]
#[ignore = "e2e: slow"]
async fn node_changes_made_during_an_api_server_failure_are_seen_after_it_recovers() {
    let pki = mk_pki();
    let fake_api = FakeApiServer::start(&pki).await;
    let world = World::start(&pki, &format!("127.0.0.1:{}", fake_api.port)).await;
    let id = world.state(|state| state.nodes.keys().next().cloned()).unwrap();
    use LinkCondition::{Connected, Failing, Forbidden, Throttled, Unauthorized};
    for (code, condition) in [(401, Unauthorized), (403, Forbidden), (429, Throttled), (500, Failing)] {
        world.until_condition(Connected).await;
        fake_api.fault(Fault::Status(code));
        world.until_condition(condition).await;
        let ready = if code % 2 == 0 { "True" } else { "False" };
        fake_api.put(NODES, node("cp1", ready));
        fake_api.fault(Fault::None);
        until("what happened meanwhile", async || {
            let seen = world.node(&id).api.and_then(|seen| seen.node).map(|node| node.ready);
            if seen == Some(ready == "True") { Ok(()) } else { Err(seen) }
        })
        .await;
    }
    world.stop().await;
}

#[tokio::test]
#[ignore = "e2e: slow"]
async fn api_connection_backs_off_after_errors_and_broken_watches() {
    let pki = mk_pki();
    let fake_api = FakeApiServer::start(&pki).await;
    let world = World::start(&pki, &format!("127.0.0.1:{}", fake_api.port)).await;
    world.until_condition(LinkCondition::Connected).await;
    for fault in [Fault::Status(500), Fault::WatchesEnd, Fault::WatchesExpire] {
        fake_api.fault(fault);
        let before = fake_api.calls().len();
        // Measure the request rate over 3 seconds.
        tokio::time::sleep(Duration::from_secs(3)).await;
        let calls = fake_api.calls().len() - before;
        assert!(calls < 40, "{fault:?}: {calls} calls in three seconds");
        until("another try", async || if fake_api.calls().len() > before { Ok(()) } else { Err(fault) }).await;
        fake_api.fault(Fault::None);
        world.until_condition(LinkCondition::Connected).await;
    }
    world.stop().await;
}

#[tokio::test]
async fn token_is_created_after_api_server_recovers() {
    let pki = mk_pki();
    let fake_api = FakeApiServer::start(&pki).await;
    let world = World::start(&pki, &format!("127.0.0.1:{}", fake_api.port)).await;
    fake_api.fault(Fault::Status(503));
    world.until_condition(LinkCondition::Failing).await;
    let (id, token) = world.worker("machine-w1", "w1").await;
    assert!(world.node(&id).message.to_string().contains("Failing"), "{}", world.node(&id).message);
    fake_api.fault(Fault::None);
    world.until_token(&token, BootstrapTokenState::Present).await;
    world.stop().await;
}

#[tokio::test]
async fn untrusted_api_server_receives_no_requests() {
    let (pki, other) = (mk_pki(), mk_pki());
    let fake_api = FakeApiServer::start(&other).await;
    let world = World::start(&pki, &format!("127.0.0.1:{}", fake_api.port)).await;
    world.until_condition(LinkCondition::Untrusted).await;
    assert!(fake_api.calls().is_empty());
    world.stop().await;
}

#[tokio::test]
async fn stopped_api_server_is_reported_unreachable() {
    let world = World::start(&mk_pki(), "127.0.0.1:1").await;
    world.until_condition(LinkCondition::Unreachable).await;
    world.stop().await;
}

#[tokio::test]
async fn client_skips_api_server_addresses_that_are_unreachable_or_untrusted() {
    let (pki, other) = (mk_pki(), mk_pki());
    let (fake_api, untrusted) = (FakeApiServer::start(&pki).await, FakeApiServer::start(&other).await);
    let text = |name| pki.files.get(name).map(PkiFile::expose).unwrap();
    let terms = ClientTerms { user: "muster:server:1", group: muster_kubeadm::controller_rbac::GROUP };
    let identity = issue_for_link(text(file::CA_CRT), text(file::CA_KEY).as_bytes(), terms, now_ms()).unwrap();
    let target = |port| Destination::at(Target { host: "127.0.0.1".into(), port });
    let targets = vec![target(1), target(untrusted.port), target(fake_api.port)];
    let transport = Transport::new(None, text(file::CA_CRT), Some(LinkCredential::Certificate(identity))).unwrap();
    let client = Access::Real(Box::new(transport)).connect(targets).await.unwrap().api.client;
    let version = within("the version", client.apiserver_version()).await.unwrap();
    assert_eq!(version.minor, "36");
    assert!(untrusted.calls().is_empty());
}

#[tokio::test]
#[ignore = "e2e: slow"]
async fn hanging_api_server_is_reported_unreachable() {
    let pki = mk_pki();
    let fake_api = FakeApiServer::start(&pki).await;
    let world = World::start(&pki, &format!("127.0.0.1:{}", fake_api.port)).await;
    world.until_condition(LinkCondition::Connected).await;
    fake_api.fault(Fault::Silent);
    world.until_condition(LinkCondition::Unreachable).await;
    fake_api.fault(Fault::None);
    world.until_condition(LinkCondition::Connected).await;
    world.stop().await;
}

mod regression_tests {
    use muster_dial::testing::{BlackHole, name};

    use super::*;

    #[tokio::test]
    async fn api_connection_falls_back_to_the_next_endpoint_address() {
        let pki = mk_pki();
        let (fake_api, dead) = (FakeApiServer::start(&pki).await, BlackHole::at(([127, 0, 0, 1], 0).into()).unwrap());
        let endpoint = format!("k8s.site.example:{}", fake_api.port);
        name(&endpoint, &[dead.address, ([127, 0, 0, 1], fake_api.port).into()]);
        // The control plane has a different address, so the fake API server is reachable only
        // through the endpoint.
        let world = World::start_at(&pki, &endpoint, "127.0.0.9").await;
        world.until_condition(LinkCondition::Connected).await;
        world.stop().await;
    }
}
