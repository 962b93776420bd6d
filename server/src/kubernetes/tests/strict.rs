//! Tests strict CSR approval against the fake API server. A CSR is held until its token can no
//! longer be used to create another.

use muster_state::{
    NodeId, Reason, TokenId,
    command::UpdateCluster,
    limits::TOKEN_CACHE_TTL_MS,
    record::{BootstrapTokenState, CsrApproval, CsrRecord, Hold, LinkCondition},
};
use serde_json::Value;
use tokio_util::sync::CancellationToken;

use super::{
    fake_api_server::{FakeApiServer, Fault, REQUESTS, SECRETS},
    fixture::{World, csr, pkcs10, until},
    join_commands::print,
    start,
};
use crate::kubernetes;

pub(super) async fn become_strict(world: &World) {
    let cluster = world.cluster();
    let mut spec = cluster.spec;
    spec.kubernetes.csr_approval = Some(CsrApproval::Strict);
    let update = UpdateCluster::new(cluster.id, cluster.revision, spec);
    world.server.store.propose(update).await.unwrap();
}

/// Starts a cluster with strict CSR approval, in which worker `w1` has reached the kubeadm phase
/// `phase`.
async fn start_strict(phase: &str) -> (FakeApiServer, World, NodeId, TokenId) {
    let (fake_api, world) = start().await;
    become_strict(&world).await;
    let (id, token) = world.worker("machine-w1", "w1").await;
    world.joins(&id, &token).await;
    world.report_phase(&id, phase).await;
    (fake_api, world, id, token)
}

fn own(name: &str, token: &TokenId) -> Value {
    csr(name, token, &pkcs10("system:node:w1", "system:nodes"))
}

fn verdicts(fake_api: &FakeApiServer, name: &str) -> Vec<Value> {
    let conditions = fake_api.get(REQUESTS, name).unwrap()["status"]["conditions"].clone();
    conditions.as_array().into_iter().flatten().map(|condition| condition["type"].clone()).collect()
}

async fn until_verdict(fake_api: &FakeApiServer, name: &str, expected: &str) {
    until(name, async || match verdicts(fake_api, name) {
        seen if seen == [expected] => Ok(()),
        seen => Err(seen),
    })
    .await;
}

async fn until_held(world: &World, id: &NodeId, expected: Hold) -> CsrRecord {
    let seen = || world.node(id).requests.first().cloned();
    until("the hold", async || match seen() {
        Some(seen) if seen.hold == expected => Ok(()),
        other => Err(other),
    })
    .await;
    seen().unwrap()
}

async fn until_stolen(fake_api: &FakeApiServer, world: &World, id: &NodeId, token: &TokenId, names: &[&str]) {
    for name in names {
        until_verdict(fake_api, name, "Denied").await;
    }
    world.until_token(token, BootstrapTokenState::Deleted).await;
    assert!(fake_api.names(SECRETS).is_empty());
    assert_eq!(world.node(id).locked, None);
    assert!(world.node(id).requests.iter().all(|seen| !seen.approved && !seen.hold.is_waiting()));
}

/// The leader changes and the CSR is modified while the CSR is held.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn csr_is_approved_only_after_the_api_server_has_stopped_accepting_its_token() {
    let (fake_api, mut world, id, token) = start_strict("kubelet-start").await;
    fake_api.put(REQUESTS, own("csr-1", &token));
    until_held(&world, &id, Hold::GracePeriod).await;
    assert_eq!(world.state(|state| state.bootstrap_tokens[&token].state), BootstrapTokenState::Present);
    until_held(&world, &id, Hold::TokenRevoked).await;
    world.until_token(&token, BootstrapTokenState::Deleted).await;
    assert!(fake_api.names(SECRETS).is_empty() && verdicts(&fake_api, "csr-1").is_empty());
    world.reconnect().await;
    let mut changed = fake_api.get(REQUESTS, "csr-1").unwrap();
    changed["metadata"]["annotations"]["looked"] = "at".into();
    fake_api.put(REQUESTS, changed);
    until_verdict(&fake_api, "csr-1", "Approved").await;
    let judged = until_held(&world, &id, Hold::Approved).await;
    let deleted_ms = world.state(|state| state.bootstrap_tokens[&token].deleted_ms);
    assert!(judged.approved && judged.at_ms >= deleted_ms + TOKEN_CACHE_TTL_MS, "{} {deleted_ms}", judged.at_ms);
    assert_eq!(fake_api.calls().iter().filter(|call| call.ends_with("csr-1/approval")).count(), 1);
    assert!(world.node(&id).locked.is_none());
    world.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn both_csrs_are_denied_if_a_thief_uses_the_token_before_the_machine_does() {
    let (fake_api, world, id, token) = start_strict("kubelet-start").await;
    fake_api.put(REQUESTS, own("stolen", &token));
    until_held(&world, &id, Hold::GracePeriod).await;
    fake_api.put(REQUESTS, own("own", &token));
    until_stolen(&fake_api, &world, &id, &token, &["stolen", "own"]).await;
    world.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn csr_is_not_approved_before_the_machine_has_started_its_kubelet() {
    let (fake_api, world, id, token) = start_strict("preflight").await;
    fake_api.put(REQUESTS, own("stolen", &token));
    until_held(&world, &id, Hold::AwaitingKubelet).await;
    world.report_phase(&id, "kubelet-start").await;
    until_held(&world, &id, Hold::GracePeriod).await;
    fake_api.put(REQUESTS, own("own", &token));
    until_stolen(&fake_api, &world, &id, &token, &["stolen", "own"]).await;
    world.stop().await;
}

/// A deleted token authenticates for another 10 seconds, and the watch may lag.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn two_csrs_that_use_the_same_token_are_both_denied_even_if_the_watch_misses_one() {
    for reported in [true, false] {
        let (fake_api, world, id, token) = start_strict("kubelet-start").await;
        fake_api.put(REQUESTS, own("own", &token));
        world.until_token(&token, BootstrapTokenState::Deleted).await;
        if reported {
            fake_api.put(REQUESTS, own("stolen", &token))
        } else {
            fake_api.put_without_event(REQUESTS, own("stolen", &token))
        }
        until_stolen(&fake_api, &world, &id, &token, &["own", "stolen"]).await;
        world.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn csr_awaiting_strict_mode_approval_stays_pending_while_the_api_connection_is_down() {
    let (fake_api, world, id, token) = start_strict("kubelet-start").await;
    fake_api.put(REQUESTS, own("csr-1", &token));
    until_held(&world, &id, Hold::GracePeriod).await;
    fake_api.fault(Fault::Status(500));
    world.until_condition(LinkCondition::Failing).await;
    fake_api.fault(Fault::None);
    until_held(&world, &id, Hold::TokenRevoked).await;
    fake_api.fault(Fault::Status(500));
    world.until_condition(LinkCondition::Failing).await;
    assert!(verdicts(&fake_api, "csr-1").is_empty());
    fake_api.fault(Fault::None);
    until_verdict(&fake_api, "csr-1", "Approved").await;
    let record = world.state(|state| state.bootstrap_tokens[&token].clone());
    assert!(world.node(&id).requests[0].at_ms >= record.deleted_ms + TOKEN_CACHE_TTL_MS);
    world.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn csr_is_approved_exactly_once_when_two_controllers_run_concurrently() {
    let (fake_api, world, id, token) = start_strict("kubelet-start").await;
    let stop = CancellationToken::new();
    let second = tokio::spawn(stop.clone().run_until_cancelled_owned(kubernetes::run(world.server.clone())));
    fake_api.put(REQUESTS, own("csr-1", &token));
    until_verdict(&fake_api, "csr-1", "Approved").await;
    let approvals =
        world.state(|state| state.events.iter().filter(|event| event.reason == Reason::CsrApproved).count());
    assert!(approvals == 1 && world.node(&id).requests.len() == 1 && world.node(&id).locked.is_none());
    stop.cancel();
    second.await.unwrap();
    world.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn csr_from_a_join_command_is_approved_only_if_no_other_csr_uses_the_same_token() {
    let (fake_api, world) = start().await;
    become_strict(&world).await;
    let lines = [print(&world, Some("l1")).await.unwrap(), print(&world, Some("l2")).await.unwrap()];
    let request = |name: &str, line: usize, of: &str| {
        fake_api.put(REQUESTS, csr(name, &lines[line].token, &pkcs10(&format!("system:node:{of}"), "system:nodes")));
    };
    request("only", 0, "l1");
    request("first", 1, "l2");
    world.until_token(&lines[1].token, BootstrapTokenState::Deleted).await;
    request("second", 1, "l2");
    for name in ["first", "second"] {
        until_verdict(&fake_api, name, "Denied").await;
    }
    until_verdict(&fake_api, "only", "Approved").await;
    let reported =
        |reason: &str| world.state(|state| state.events.iter().filter(|event| event.reason.name() == reason).count());
    assert_eq!((reported("JoinCommandMisused"), reported("CsrHeld")), (1, 2));
    world.stop().await;
}
