//! Tests token drift detection, which reads no Secrets: missing tokens are reported or replaced,
//! and leftover Secrets are deleted.

use muster_state::testing::CLUSTER;
use muster_state::{
    TokenId,
    record::{BootstrapTokenState, LinkCondition, Purpose, Role, TokenDifference},
};
use serde_json::{Value, json};

use super::{
    fake_api_server::{FakeApiServer, Fault, SECRETS},
    fixture::{World, until},
    start,
};
use crate::join::mint_token;

/// Forces a reconnect, which triggers a token comparison.
async fn reconnect(fake_api: &FakeApiServer, world: &World) {
    fake_api.fault(Fault::Status(500));
    world.until_condition(LinkCondition::Failing).await;
    fake_api.fault(Fault::None);
    world.until_condition(LinkCondition::Connected).await;
}

fn count_drift_events(world: &World, part: &str) -> usize {
    let is_drift_event = |reason: &str, text: &str| reason == "TokenDrifted" && text.contains(part);
    world.state(|state| {
        state.events.iter().filter(|event| is_drift_event(event.reason.name(), &event.message.to_string())).count()
    })
}

fn name(id: &TokenId) -> String {
    format!("bootstrap-token-{id}")
}

#[tokio::test]
#[ignore = "e2e: slow"]
async fn token_secret_deleted_by_someone_else_is_reported_as_missing() {
    let (fake_api, world) = start().await;
    let (waits, first) = world.worker("machine-w1", "w1").await;
    let (joins, second) = world.worker("machine-w2", "w2").await;
    let line = world.line(Purpose::JoinCommand(Role::Worker)).await;
    world.joins(&joins, &second).await;
    for id in [&first, &second, &line] {
        world.until_token(id, BootstrapTokenState::Present).await;
    }
    let secret_names = |fake_api: &FakeApiServer| fake_api.names(SECRETS);
    reconnect(&fake_api, &world).await;
    until("a check of each token", async || {
        let dry_runs = fake_api.calls().iter().filter(|call| call.starts_with("DRY DELETE")).count();
        if dry_runs >= 3 { Ok(()) } else { Err(dry_runs) }
    })
    .await;
    assert_eq!(
        (secret_names(&fake_api).len(), count_drift_events(&world, "")),
        (3, 0),
        "the check must not modify anything"
    );
    for id in [&first, &second, &line] {
        fake_api.remove(SECRETS, &name(id)).unwrap();
    }
    reconnect(&fake_api, &world).await;
    world.until_token(&first, BootstrapTokenState::Deleted).await;
    let differs = |id: &TokenId| world.state(|state| state.bootstrap_tokens[id].differs);
    for id in [&second, &line] {
        until(
            "the Missing status",
            async || if differs(id) == Some(TokenDifference::Missing) { Ok(()) } else { Err(()) },
        )
        .await;
    }
    assert_eq!(count_drift_events(&world, "missing from the cluster"), 3);
    // Issue the replacement token by hand, because the controller that would do so is not running.
    let token = world.line(Purpose::Node(waits)).await;
    world.until_token(&token, BootstrapTokenState::Present).await;
    assert!(!fake_api.calls().iter().any(|call| call.starts_with("GET") && call.contains("secrets")));
    world.stop().await;
}

#[tokio::test]
#[ignore = "e2e: slow"]
async fn leftover_secret_of_a_revoked_token_is_deleted_but_other_token_secrets_are_kept() {
    let (fake_api, world) = start().await;
    let line = world.line(Purpose::JoinCommand(Role::Worker)).await;
    world.until_token(&line, BootstrapTokenState::Present).await;
    let left = fake_api.get(SECRETS, &name(&line)).unwrap();
    let revoke = muster_state::command::RevokeToken { id: line.clone() };
    world.server.store.propose(revoke).await.unwrap();
    world.until_token(&line, BootstrapTokenState::Deleted).await;
    // Simulate a late write by a former leader.
    fake_api.put(SECRETS, left);
    let foreign = json!({ "metadata": { "name": "bootstrap-token-zzzzzz" }, "type": "bootstrap.kubernetes.io/token", "data": {} });
    fake_api.put(SECRETS, foreign);
    until("the sweep", async || {
        reconnect(&fake_api, &world).await;
        if count_drift_events(&world, "has now been deleted") > 0 { Ok(()) } else { Err(fake_api.names(SECRETS)) }
    })
    .await;
    assert_eq!(fake_api.names(SECRETS), ["bootstrap-token-zzzzzz"]);
    let record = world.state(|state| state.bootstrap_tokens[&line].clone());
    assert_eq!((record.state, record.differs), (BootstrapTokenState::Deleted, None));
    world.stop().await;
}

#[tokio::test]
async fn token_secret_left_behind_by_a_crashed_leader_is_replaced() {
    let (fake_api, world) = start().await;
    fake_api.fault(Fault::Status(503));
    world.until_condition(LinkCondition::Failing).await;
    let (node, id) = world.worker("machine-w1", "w1").await;
    // The previous leader created the Secret and crashed before recording it.
    let group = "c3lzdGVtOmJvb3RzdHJhcHBlcnM6bXVzdGVyOnByb2Q6d29ya2Vy";
    let created = json!({
        "metadata": { "name": name(&id) }, "type": "bootstrap.kubernetes.io/token", "data": { "auth-extra-groups": group },
    });
    fake_api.put(SECRETS, created);
    fake_api.fault(Fault::None);
    world.until_token(&id, BootstrapTokenState::Present).await;
    assert_ne!(fake_api.get(SECRETS, &name(&id)).unwrap()["data"]["expiration"], Value::Null);
    world.joins(&node, &id).await;
    world.has_joined(&node).await;
    world.until_token(&id, BootstrapTokenState::Deleted).await;
    assert!(fake_api.names(SECRETS).is_empty());
    world.stop().await;
}

#[tokio::test]
#[ignore = "e2e: slow"]
async fn bootstrap_token_is_renewed_before_expiry_while_its_node_waits_to_join() {
    let (fake_api, world) = start().await;
    let node = world.machine("machine-w1", "w1").await;
    world.attaches(&node).await;
    let (purpose, ttl_ms) = (Purpose::Node(node.clone()), 6_000);
    let id = mint_token::run(&world.server, &CLUSTER.into(), purpose, ttl_ms).await.unwrap();
    world.until_token(&id, BootstrapTokenState::Present).await;
    let end = || world.state(|state| state.bootstrap_tokens[&id].expires_ms);
    let written = || fake_api.get(SECRETS, &name(&id)).unwrap()["data"]["expiration"].clone();
    let (first_end, first_written) = (end(), written());
    until("its renewal", async || if end() > first_end { Ok(()) } else { Err(end()) }).await;
    assert!(written() != first_written);
    assert_eq!(world.state(|state| state.bootstrap_tokens[&id].state), BootstrapTokenState::Present);
    world.joins(&node, &id).await;
    world.has_joined(&node).await;
    world.until_token(&id, BootstrapTokenState::Deleted).await;
    world.stop().await;
}
