//! Tests that discovery tokens are recorded as present only after they are signed.

use muster_state::testing::CLUSTER;
use muster_state::{
    ClusterId, TokenId,
    command::UpdateCluster,
    record::{BootstrapTokenState, LinkCondition, Purpose, Role, TokenDifference},
};
use serde_json::json;

use super::{
    fake_api_server::{FakeApiServer, Fault, SECRETS},
    fixture::{World, until},
    secrets::{CLUSTER_INFO, Signer},
    start,
};

async fn until_differs(world: &World, id: &TokenId, expected: Option<TokenDifference>) {
    until("the token's drift status", async || {
        let seen = world.state(|state| state.bootstrap_tokens[id].differs);
        if seen == expected { Ok(()) } else { Err(seen) }
    })
    .await;
}

fn count_events(world: &World, reason: &str) -> usize {
    world.state(|state| state.events.iter().filter(|event| event.reason.name() == reason).count())
}

#[tokio::test]
async fn cluster_info_signature_is_required_only_for_tokens_that_are_used_for_discovery() {
    let (fake_api, world) = start().await;
    let (_, own) = world.worker("machine-w1", "w1").await;
    world.until_token(&own, BootstrapTokenState::Present).await;
    let count_reads =
        |fake_api: &FakeApiServer| fake_api.calls().iter().filter(|call| call.ends_with(CLUSTER_INFO)).count();
    assert_eq!(count_reads(&fake_api), 0, "a node that discovers by file needs no signature");
    let id = world.line(Purpose::JoinCommand(Role::Worker)).await;
    world.until_token(&id, BootstrapTokenState::Present).await;
    let secret = fake_api.get(SECRETS, &format!("bootstrap-token-{id}")).unwrap();
    assert!(secret["data"]["usage-bootstrap-signing"].is_string());
    assert!((1..5).contains(&count_reads(&fake_api)), "{}", count_reads(&fake_api));
    world.stop().await;
}

#[tokio::test]
#[ignore = "e2e: slow"]
async fn token_without_a_cluster_info_signature_does_not_delay_other_tokens() {
    let (fake_api, world) = start().await;
    for (signer, difference) in [
        (Signer::Off, TokenDifference::Unsigned),
        (Signer::Wrong, TokenDifference::Unsigned),
        (Signer::Hidden, TokenDifference::Unreadable),
    ] {
        fake_api.signer(signer);
        let id = world.line(Purpose::JoinCommand(Role::Worker)).await;
        let (_, own) = world.worker(&format!("machine-{signer:?}"), &format!("{signer:?}").to_lowercase()).await;
        world.until_token(&own, BootstrapTokenState::Present).await;
        until_differs(&world, &id, Some(difference)).await;
        let (state, events_before) =
            (world.state(|state| state.bootstrap_tokens[&id].state), count_events(&world, "TokenDrifted"));
        assert_eq!(state, BootstrapTokenState::Minted, "{signer:?}");
        fake_api.signer(Signer::On);
        world.until_token(&id, BootstrapTokenState::Present).await;
        until_differs(&world, &id, None).await;
        assert_eq!(count_events(&world, "TokenDrifted"), events_before, "the event is recorded only once");
        assert_eq!(world.condition(), Some(LinkCondition::Connected));
    }
    world.stop().await;
}

#[tokio::test]
#[ignore = "e2e: slow"]
async fn node_using_token_discovery_reports_that_it_waits_for_the_cluster_info_signature() {
    let (fake_api, world) = start().await;
    let cluster = ClusterId::from(CLUSTER);
    let (revision, mut spec) =
        world.state(|state| (state.clusters[&cluster].revision, state.clusters[&cluster].spec.clone()));
    spec.pools.iter_mut().for_each(|pool| pool.discovery = muster_state::record::Discovery::Token);
    world.server.store.propose(UpdateCluster::new(cluster, revision, spec)).await.unwrap();
    fake_api.signer(Signer::Off);
    let (node, id) = world.worker("machine-w1", "w1").await;
    until_differs(&world, &id, Some(TokenDifference::Unsigned)).await;
    assert!(world.node(&node).message.to_string().contains("bootstrapsigner"), "{}", world.node(&node).message);
    fake_api.signer(Signer::On);
    world.joins(&node, &id).await;
    world.stop().await;
}

#[tokio::test]
async fn token_is_discarded_if_someone_else_created_a_secret_with_the_same_name() {
    let (fake_api, world) = start().await;
    fake_api.fault(Fault::Status(503));
    world.until_condition(LinkCondition::Failing).await;
    let (_, id) = world.worker("machine-w1", "w1").await;
    let name = format!("bootstrap-token-{id}");
    let data = json!({ "usage-bootstrap-authentication": "dHJ1ZQ==" });
    let foreign = json!({ "metadata": { "name": name }, "type": "bootstrap.kubernetes.io/token", "data": data });
    fake_api.put(SECRETS, foreign);
    let stored = fake_api.get(SECRETS, &name);
    fake_api.fault(Fault::None);
    world.until_token(&id, BootstrapTokenState::Deleted).await;
    assert_eq!(fake_api.get(SECRETS, &name), stored);
    assert_eq!(count_events(&world, "TokenDrifted"), 1);
    world.until_condition(LinkCondition::Connected).await;
    world.stop().await;
}
