//! Tests the link during normal joins and under attack.

use muster_state::{
    NodeId, Phase,
    command::UpdateCluster,
    record::{BootstrapTokenState, LinkCondition},
};
use rcgen::DnType;
use serde_json::Value;

use super::{
    fake_api_server::{FakeApiServer, Fault, NODES, REQUESTS, SECRETS},
    fixture::{World, csr, node, pkcs10, request, until},
    join_commands::until_verdict,
    start,
};
use crate::join::instruction;

/// Returns a kubelet's PKCS#10 request with 500 subject alternative names.
fn endless_pkcs10(common_name: &str) -> String {
    let names: Vec<String> = (0..500).map(|number| format!("name-{number}.example")).collect();
    let mut params = rcgen::CertificateParams::new(names).unwrap();
    params.distinguished_name = rcgen::DistinguishedName::new();
    params.distinguished_name.push(DnType::OrganizationName, "system:nodes");
    params.distinguished_name.push(DnType::CommonName, common_name);
    request(&params)
}

fn verdict(fake_api: &FakeApiServer, name: &str) -> Option<Value> {
    Some(fake_api.get(REQUESTS, name)?["status"]["conditions"][0]["type"].clone())
}

#[tokio::test]
async fn node_joins_with_its_own_bootstrap_token_and_its_csr_is_approved() {
    let (fake_api, world) = start().await;
    let (id, token) = world.worker("machine-w1", "w1").await;
    world.joins(&id, &token).await;
    let secret = fake_api.get(SECRETS, &format!("bootstrap-token-{token}")).unwrap();
    assert!(secret["data"]["expiration"].is_string() && secret["data"]["usage-bootstrap-signing"].is_null());
    fake_api.put(REQUESTS, csr("csr-1", &token, &pkcs10("system:node:w1", "system:nodes")));
    until_verdict(&fake_api, "csr-1", "Approved").await;
    fake_api.put(NODES, node("w1", "True"));
    world.has_joined(&id).await;
    world.until_token(&token, BootstrapTokenState::Deleted).await;
    assert!(fake_api.names(SECRETS).is_empty());
    until("the Node's status", async || {
        let node = world.node(&id);
        if node.api.is_some() && node.phase == Phase::Ready { Ok(()) } else { Err(node.phase) }
    })
    .await;
    let node = world.node(&id);
    assert_eq!(node.requests[0].token.as_ref(), Some(&token));
    assert_eq!(node.api.unwrap().node.unwrap().uid, "uid-of-w1");
    let calls = fake_api.calls();
    assert!(!calls.iter().any(|call| call.starts_with("GET") && call.contains("secrets")), "{calls:?}");
    world.stop().await;
}

#[tokio::test]
async fn second_csr_from_the_same_bootstrap_token_is_denied_and_the_token_is_deleted() {
    let (fake_api, world) = start().await;
    let (id, token) = world.worker("machine-w1", "w1").await;
    world.joins(&id, &token).await;
    fake_api.put(REQUESTS, csr("own", &token, &pkcs10("system:node:w1", "system:nodes")));
    until_verdict(&fake_api, "own", "Approved").await;
    fake_api.put(REQUESTS, csr("stolen", &token, &pkcs10("system:node:w1", "system:nodes")));
    until_verdict(&fake_api, "stolen", "Denied").await;
    world.until_token(&token, BootstrapTokenState::Deleted).await;
    assert!(fake_api.names(SECRETS).is_empty());
    assert_eq!(world.node(&id).locked, None);
    world.stop().await;
}

#[tokio::test]
async fn csrs_with_a_wrong_subject_are_denied_and_csrs_from_unknown_tokens_are_ignored() {
    let (fake_api, world) = start().await;
    let (a, token_a) = world.worker("machine-a", "wa").await;
    let (b, token_b) = world.worker("machine-b", "wb").await;
    world.joins(&a, &token_a).await;
    world.joins(&b, &token_b).await;
    fake_api.put(REQUESTS, csr("plane", &token_a, &pkcs10("system:node:cp1", "system:nodes")));
    fake_api.put(REQUESTS, csr("masters", &token_b, &pkcs10("system:node:wb", "system:masters")));
    fake_api.put(REQUESTS, csr("foreign", &"zzzzzz".into(), &pkcs10("system:node:x", "system:nodes")));
    fake_api.put(REQUESTS, csr("garbled", &token_b, "no request"));
    fake_api.put(REQUESTS, csr("endless", &token_b, &endless_pkcs10("system:node:wb")));
    for name in ["plane", "masters", "garbled", "endless"] {
        until_verdict(&fake_api, name, "Denied").await;
    }
    assert_eq!(verdict(&fake_api, "foreign"), Some(Value::Null));
    world.stop().await;
}

#[tokio::test]
async fn csr_approval_is_retried_after_conflict() {
    let (fake_api, world) = start().await;
    let (id, token) = world.worker("machine-w1", "w1").await;
    world.joins(&id, &token).await;
    fake_api.fault(Fault::ConflictOnce);
    fake_api.put(REQUESTS, csr("csr-1", &token, &pkcs10("system:node:w1", "system:nodes")));
    until_verdict(&fake_api, "csr-1", "Approved").await;
    assert!(fake_api.calls().iter().filter(|call| call.starts_with("PUT")).count() >= 2);
    assert!(world.node(&id).locked.is_none());
    world.stop().await;
}

async fn until_message(world: &World, id: &NodeId, phase: Phase, part: &str) {
    until(part, async || {
        let node = world.node(id);
        if node.phase == phase && node.message.to_string().contains(part) {
            Ok(())
        } else {
            Err((node.phase, node.message))
        }
    })
    .await;
}

#[tokio::test]
async fn node_status_stays_up_to_date_after_the_watch_expires() {
    let (fake_api, world) = start().await;
    let id = world.state(|state| state.nodes.keys().next().cloned()).unwrap();
    assert_eq!(world.node(&id).phase, Phase::Ready, "as its agent has reported");
    fake_api.put(NODES, node("cp1", "True"));
    fake_api.put(NODES, node("stranger", "True"));
    until("the Node's status", async || if world.node(&id).api.is_some() { Ok(()) } else { Err(()) }).await;
    fake_api.put(NODES, node("cp1", "Unknown"));
    until_message(&world, &id, Phase::WaitingForNodeReady, "no network plugin").await;
    fake_api.put(NODES, node("cp1", "True"));
    until_message(&world, &id, Phase::Ready, "").await;
    // The watch ends, the Node is deleted, and the history is compacted.
    fake_api.fault(Fault::WatchesEnd);
    fake_api.remove(NODES, "cp1").unwrap();
    fake_api.compact();
    fake_api.fault(Fault::None);
    until_message(&world, &id, Phase::WaitingForNodeReady, "gone").await;
    assert_eq!(world.condition(), Some(LinkCondition::Connected), "an expired watch is not a link failure");
    world.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn changes_to_the_labels_and_taints_of_a_pool_are_applied_to_its_existing_nodes() {
    const ROLE: &str = "node-role.kubernetes.io/infra";
    let (fake_api, world) = start().await;
    fake_api.put(NODES, node("stranger", "True"));
    fake_api.put(NODES, node("cp1", "True"));
    let taint = serde_json::json!([{ "key": "batch", "effect": "NoSchedule" }]);
    for (labels, taints, expected) in [
        (vec![(ROLE, ""), ("rack", "7")], vec!["batch:NoSchedule".to_owned()], serde_json::json!(["", "7", taint])),
        (vec![("rack", "8")], Vec::new(), serde_json::json!([null, "8", []])),
    ] {
        let cluster = world.cluster();
        let mut spec = cluster.spec.clone();
        let pool = spec.pools.iter_mut().find(|pool| pool.name == "cp").unwrap();
        (pool.labels, pool.taints) = (labels.iter().map(|&(key, value)| (key.into(), value.into())).collect(), taints);
        world.server.store.propose(UpdateCluster::new(cluster.id, cluster.revision, spec)).await.unwrap();
        until("labels and taints", async || {
            let node = fake_api.get(NODES, "cp1").unwrap();
            let labels = &node["metadata"]["labels"];
            let seen = serde_json::json!([labels[ROLE], labels["rack"], node["spec"]["taints"]]);
            if seen == expected { Ok(()) } else { Err(seen) }
        })
        .await;
    }
    // An interrupted change that is then superseded leaves no labels behind.
    for (fault, key) in [(Fault::PatchAnswerLost, "between"), (Fault::None, "last")] {
        let cluster = world.cluster();
        let mut spec = cluster.spec.clone();
        spec.pools.iter_mut().find(|pool| pool.name == "cp").unwrap().labels = [(key.into(), "1".into())].into();
        fake_api.fault(fault);
        world.server.store.propose(UpdateCluster::new(cluster.id, cluster.revision, spec)).await.unwrap();
        until("only that label", async || {
            let labels = fake_api.get(NODES, "cp1").unwrap()["metadata"]["labels"].clone();
            if labels == serde_json::json!({ key: "1" }) { Ok(()) } else { Err(labels) }
        })
        .await;
    }
    assert!(fake_api.get(NODES, "stranger").unwrap()["metadata"]["labels"].is_null());
    world.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn bootstrap_token_is_not_created_while_a_ready_node_already_has_the_joining_nodes_name() {
    let (fake_api, world) = start().await;
    fake_api.put(NODES, node("w1", "True"));
    until_watched(&fake_api).await;
    let (id, token) = world.worker("machine-w1", "w1").await;
    until_message(&world, &id, Phase::Preflight, "name is taken").await;
    assert!(fake_api.names(SECRETS).is_empty());
    fake_api.remove(NODES, "w1").unwrap();
    world.until_token(&token, BootstrapTokenState::Present).await;
    world.stop().await;
}

/// Waits until the link has listed the Nodes and started watching them.
async fn until_watched(fake_api: &FakeApiServer) {
    let watches = || fake_api.calls().iter().filter(|call| call.ends_with(NODES)).count();
    until("a watch of Nodes", async || if watches() >= 2 { Ok(()) } else { Err(watches()) }).await;
}

/// A GET response may arrive after the watch has reported that the Node was deleted.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn join_blocked_by_a_taken_node_name_resumes_once_the_name_is_free() {
    let (fake_api, world) = start().await;
    fake_api.put(NODES, node("w1", "True"));
    until_watched(&fake_api).await;
    let (id, token) = world.worker("machine-w1", "w1").await;
    until_message(&world, &id, Phase::Preflight, "name is taken").await;
    fake_api.remove_without_event(NODES, "w1");
    world.until_token(&token, BootstrapTokenState::Present).await;
    world.stop().await;
}

#[tokio::test]
async fn node_is_marked_failed_if_its_kubeadm_join_configuration_is_invalid() {
    let (_fake_api, world) = start().await;
    let (node, token) = world.worker("machine-1", "w1").await;
    world.joins(&node, &token).await;
    let cluster = world.cluster();
    let mut spec = cluster.spec;
    // An earlier release may have accepted a spec that `apply` now rejects.
    spec.kubeadm.join = serde_json::json!({ "nonsense": 1 });
    world.server.store.propose(UpdateCluster::new(cluster.id, cluster.revision, spec)).await.unwrap();
    let now = world.state(|state| instruction::for_node(state, &node)).unwrap();
    let step = now.jobs.iter().find(|step| step.needs_payload()).unwrap();
    let key = world.state(|state| state.recipient(&node, &state.nodes[&node].identity.key)).unwrap();
    let payload = crate::enrolment::signing::payload(&world.server, &node, (now.attempt, step), &key).await;
    assert!(payload.is_ok_and(|payload| payload.is_none()));
    let failure = world.node(&node).failure.unwrap();
    assert!(failure.cause == "InvalidConfiguration" && failure.message.contains("nonsense"), "{failure:?}");
    world.stop().await;
}
