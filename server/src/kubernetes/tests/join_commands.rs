//! Tests printed join commands. A command for a specific node name needs no manual approval.

use muster_state::testing::CLUSTER;
use muster_state::{
    ClusterId, NodeName,
    command::UpdateCluster,
    record::{BootstrapTokenState, ClusterInfo, LinkCondition, Role},
};
use serde_json::Value;

use super::{
    fake_api_server::{FakeApiServer, Fault, NODES, REQUESTS, SECRETS},
    fixture::{World, csr, mk_pki, node, pkcs10, until},
    secrets::Signer,
    start,
};
use crate::{
    clock::now_ms,
    context::OperationError,
    join::join_command::{Approval, Discovery, JoinCommandParams, PrintedJoinCommand, run},
};

pub(super) async fn print(world: &World, name: Option<&str>) -> Result<PrintedJoinCommand, OperationError> {
    let node_name = name.map(|name| NodeName::parse(name).unwrap());
    print_as(world, Role::Worker, node_name).await
}

async fn print_as(
    world: &World,
    role: Role,
    node_name: Option<NodeName>,
) -> Result<PrintedJoinCommand, OperationError> {
    print_by(world, role, node_name, Discovery::Token).await
}

async fn print_by(
    world: &World,
    role: Role,
    node_name: Option<NodeName>,
    discovery: Discovery,
) -> Result<PrintedJoinCommand, OperationError> {
    let params = JoinCommandParams { role: Some(role), node_name, discovery, ttl_ms: 3_600_000, caller: "anna".into() };
    run(&world.server, &ClusterId::from(CLUSTER), params).await
}

pub(super) async fn until_verdict(fake_api: &FakeApiServer, name: &str, expected: &str) {
    until(name, async || {
        match fake_api.get(REQUESTS, name).map(|csr| csr["status"]["conditions"][0]["type"].clone()) {
            Some(seen) if seen == expected => Ok(()),
            seen => Err(seen),
        }
    })
    .await;
}

async fn until_event(world: &World, reason: &str) {
    until(reason, async || {
        let recorded = world.state(|state| state.events.iter().any(|event| event.reason.name() == reason));
        if recorded { Ok(()) } else { Err(()) }
    })
    .await;
}

#[tokio::test]
async fn join_command_for_a_specific_node_works_once_and_is_revoked_on_reuse() {
    let (fake_api, world) = start().await;
    let line = print(&world, Some("w9")).await.unwrap();
    assert!(line.text.expose().ends_with(" --node-name w9") && line.approval == Approval::Muster);
    assert!(line.text.expose().contains(&world.full_token(&line.token)));
    world.until_token(&line.token, BootstrapTokenState::Present).await;
    let again = print(&world, Some("w9")).await.unwrap();
    assert_eq!((&again.token, again.replaced.len()), (&line.token, 0), "the first one may be pasted somewhere already");
    fake_api.put(REQUESTS, csr("own", &again.token, &pkcs10("system:node:w9", "system:nodes")));
    until_verdict(&fake_api, "own", "Approved").await;
    let reused = print(&world, Some("w9")).await.unwrap();
    assert_ne!(reused.token, again.token, "a spent token is handed out to nobody");
    fake_api.put(REQUESTS, csr("late", &again.token, &pkcs10("system:node:w9", "system:nodes")));
    until_verdict(&fake_api, "late", "Denied").await;
    fake_api.put(REQUESTS, csr("other", &reused.token, &pkcs10("system:node:cp1", "system:nodes")));
    until_verdict(&fake_api, "other", "Denied").await;
    fake_api.put(REQUESTS, csr("second", &reused.token, &pkcs10("system:node:w9", "system:nodes")));
    until_verdict(&fake_api, "second", "Denied").await;
    world.until_token(&reused.token, BootstrapTokenState::Deleted).await;
    until_event(&world, "JoinCommandMisused").await;
    assert!(fake_api.names(SECRETS).is_empty());
    world.stop().await;
}

#[tokio::test]
async fn new_join_command_with_a_longer_ttl_revokes_the_previous_one_for_the_same_node() {
    let (_fake_api, world) = start().await;
    let short = print(&world, Some("w9")).await.unwrap();
    let (node_name, discovery) = (Some(NodeName::parse("w9").unwrap()), Discovery::Token);
    let params = JoinCommandParams { role: None, node_name, discovery, ttl_ms: 36_000_000, caller: "anna".into() };
    let long = run(&world.server, &ClusterId::from(CLUSTER), params).await.unwrap();
    assert_eq!(long.replaced, std::slice::from_ref(&short.token));
    world.until_token(&short.token, BootstrapTokenState::Deleted).await;
    world.stop().await;
}

#[tokio::test]
async fn join_command_for_taken_node_name_is_rejected() {
    let (fake_api, world) = start().await;
    let taken = print(&world, Some("cp1")).await.map(|_| ()).unwrap_err();
    assert!(taken.to_string().contains("cp1"), "{taken}");
    fake_api.put(NODES, node("w8", "True"));
    fake_api.put(NODES, node("w9", "Unknown"));
    for (name, verdict) in [("w8", "Denied"), ("w9", "Approved")] {
        let line = print(&world, Some(name)).await.unwrap();
        fake_api.put(REQUESTS, csr(name, &line.token, &pkcs10(&format!("system:node:{name}"), "system:nodes")));
        until_verdict(&fake_api, name, verdict).await;
    }
    world.stop().await;
}

#[tokio::test]
async fn join_command_printed_before_init_works_after_init() {
    let pki = mk_pki();
    let fake_api = FakeApiServer::start(&pki).await;
    let world = World::early(&pki, &format!("127.0.0.1:{}", fake_api.port)).await;
    let named = |name: &str| Some(NodeName::parse(name).unwrap());
    for (name, discovery, why) in
        [(None, Discovery::Token, "--node-name"), (named("w9"), Discovery::Https, "--discovery token")]
    {
        let refused = print_by(&world, Role::Worker, name, discovery).await.map(|_| ()).unwrap_err().to_string();
        assert!(refused.contains("no control plane yet") && refused.contains(why), "{refused}");
    }
    let (worker, plane) =
        (print(&world, Some("w9")).await.unwrap(), print_as(&world, Role::ControlPlane, named("cp9")));
    let plane = plane.await.unwrap();
    assert!(
        worker.text.expose().contains(r#""name":"w9""#) && worker.text.expose().contains(r#""discovery":"24h0m0s""#)
    );
    assert!(plane.text.expose().contains(r#""certificateKey":""#) && plane.approval == Approval::Muster);
    assert_eq!((worker.expires_ms, worker.ttl_ms), (None, 3_600_000));
    assert_eq!(
        print(&world, Some("w9")).await.unwrap().text.expose(),
        worker.text.expose(),
        "the one that was pasted stays good"
    );
    assert!(fake_api.names(SECRETS).is_empty());
    world.init_first_control_plane("").await;
    for (line, name, group) in [(&worker, "w9", "worker"), (&plane, "cp9", "control-plane")] {
        world.until_token(&line.token, BootstrapTokenState::Present).await;
        assert!(
            name != "cp9" || fake_api.get(SECRETS, "kubeadm-certs").is_some(),
            "it is the first thing that it reads"
        );
        let mut request = csr(name, &line.token, &pkcs10(&format!("system:node:{name}"), "system:nodes"));
        request["spec"]["groups"][1] = format!("system:bootstrappers:muster:prod:{group}").into();
        fake_api.put(REQUESTS, request);
        until_verdict(&fake_api, name, "Approved").await;
    }
    world.stop().await;
}

#[tokio::test]
async fn join_command_without_a_node_name_requires_manual_csr_approval() {
    let (fake_api, world) = start().await;
    let line = print(&world, None).await.unwrap();
    assert_eq!(line.approval, Approval::Manual);
    assert!(!line.text.expose().contains("--node-name"));
    fake_api.put(REQUESTS, csr("any", &line.token, &pkcs10("system:node:w9", "system:nodes")));
    until_event(&world, "CsrWaiting").await;
    assert_eq!(fake_api.get(REQUESTS, "any").unwrap()["status"], Value::Null);
    world.stop().await;
}

#[tokio::test]
#[ignore = "e2e: slow"]
async fn generating_a_join_command_fails_with_a_reason_if_its_token_would_not_work() {
    let (fake_api, world) = start().await;
    fake_api.signer(Signer::Off);
    let unsigned = print(&world, None).await.map(|_| ()).unwrap_err().to_string();
    assert!(unsigned.contains("bootstrapsigner"), "{unsigned}");
    let tokens = world.state(|state| state.bootstrap_tokens.keys().cloned().collect::<Vec<_>>());
    assert_eq!(tokens.len(), 1);
    world.until_token(&tokens[0], BootstrapTokenState::Deleted).await;
    assert!(fake_api.names(SECRETS).is_empty(), "nobody waits for it any more");
    fake_api.fault(Fault::Status(500));
    world.until_condition(LinkCondition::Failing).await;
    let down = print(&world, None).await.map(|_| ()).unwrap_err().to_string();
    assert!(down.contains("Failing"), "{down}");
    world.stop().await;
}

#[tokio::test]
async fn control_plane_join_command_uploads_kubeadm_certs() {
    let (fake_api, world) = start().await;
    assert!(fake_api.get(SECRETS, "kubeadm-certs").is_none());
    let line = print_as(&world, Role::ControlPlane, Some(NodeName::parse("cp9").unwrap())).await.unwrap();
    assert!(fake_api.get(SECRETS, "kubeadm-certs").is_some());
    assert!(line.text.expose().contains(" --control-plane --certificate-key "));
    let plane = pkcs10("system:node:cp9", "system:nodes");
    let mut request = csr("cp9", &line.token, &plane);
    request["spec"]["groups"][1] = "system:bootstrappers:muster:prod:control-plane".into();
    fake_api.put(REQUESTS, request);
    until_verdict(&fake_api, "cp9", "Approved").await;
    let window = world.state(|state| state.is_join_window_open(&CLUSTER.into(), now_ms() + 3_500_000));
    assert!(window, "it stays as long as the line works");
    world.stop().await;
}

#[tokio::test]
async fn token_discovery_is_rejected_when_cluster_info_is_not_public() {
    let (fake_api, world) = start().await;
    let cluster = world.cluster();
    let mut spec = cluster.spec;
    spec.kubernetes.cluster_info = Some(ClusterInfo::Closed);
    let update = UpdateCluster::new(cluster.id, cluster.revision, spec);
    world.server.store.propose(update).await.unwrap();
    let public = || world.cluster().link.and_then(|link| link.cluster_info_public);
    until("its end", async || if public() == Some(false) { Ok(()) } else { Err(public()) }).await;
    let closed = print(&world, None).await.map(|_| ()).unwrap_err().to_string();
    assert!(
        closed.contains("cluster-info") && closed.contains("not public") && closed.contains("--discovery https"),
        "{closed}"
    );
    assert!(fake_api.names(SECRETS).is_empty());
    world.stop().await;
}
