//! An API server before Kubernetes 1.30: nothing would hold the link to its own Secrets, so a
//! custodian makes them.

use muster_state::fixture::CLUSTER;
use muster_state::{
    ClusterId, JobId,
    command::OpenTask,
    command::Report,
    fixture::done,
    record::{BootstrapTokenState, LinkCondition, Task},
};

use super::{
    double::{Double, NODES, REQUESTS},
    world::{World, csr, mk_pki, node, pkcs10, until},
};

/// A custodian does that task.
async fn task(world: &World, kind: Task) {
    let (cluster, ledger) = (ClusterId::from(CLUSTER), &world.server.ledger);
    let custodian = ledger.read(|state| state.custodian(&cluster).unwrap().id.clone());
    let number = ledger.propose(OpenTask { cluster, task: kind, custodian: custodian.clone() }).await.unwrap();
    let done = Report::new(custodian, JobId::numbered(number), done(None));
    ledger.propose(done).await.unwrap();
}

#[tokio::test]
async fn the_link_approves_and_watches_and_touches_no_secret() {
    let pki = mk_pki();
    let double = Double::start(&pki).await;
    let world = World::start_as(&pki, &format!("127.0.0.1:{}", double.port), "", true).await;
    world.until_condition(LinkCondition::Connected).await;
    let (id, token) = world.worker("machine-w1", "w1").await;
    task(&world, Task::ApplyTokens(vec![token.clone()])).await;
    world.joins(&id, &token).await;
    double.put(REQUESTS, csr("csr-1", &token, &pkcs10("system:node:w1", "system:nodes")));
    until("the approval", async || {
        let request = double.get(REQUESTS, "csr-1").unwrap();
        if request["status"]["conditions"][0]["type"] == "Approved" { Ok(()) } else { Err(request) }
    })
    .await;
    double.put(NODES, node("w1", "True"));
    world.has_joined(&id).await;
    until("the Node's word", async || if world.node(&id).api.is_some() { Ok(()) } else { Err(world.node(&id).phase) })
        .await;
    world.until_token(&token, BootstrapTokenState::Ending).await;
    task(&world, Task::DeleteTokens(vec![token.clone()])).await;
    world.until_token(&token, BootstrapTokenState::Deleted).await;
    let calls = double.calls();
    assert!(!calls.iter().any(|call| call.contains("/secrets")), "{calls:?}");
    world.stop().await;
}
