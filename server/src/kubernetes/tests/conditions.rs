//! Tests the health probes against the fake API server.

use muster_model::condition::ClusterCondition::{self, ApiServersReady, EndpointReady, SchedulerReady};
use muster_state::{Reason, command::RecordApiAccess, record::LinkCondition, testing::CLUSTER};
use serde_json::json;
use strum::VariantArray as _;

use super::{
    fake_api_server::{FakeApiServer, Fault, NODES},
    fixture::{World, mk_pki, node, until},
    start,
    tunnels::start_behind_agent,
};

/// Triggers `rounds` probes. Each trigger adds one Raft log entry.
async fn probe(fake_api: &FakeApiServer, world: &World, rounds: u64) {
    let probes = || fake_api.calls().iter().filter(|call| call.ends_with("/endpointslices")).count();
    for _ in 0..rounds {
        let (before, condition) = (probes(), LinkCondition::Connected);
        let unchanged =
            RecordApiAccess { cluster: CLUSTER.into(), condition, message: String::new(), cluster_info_public: None };
        world.server.store.propose(unchanged).await.unwrap();
        until("a probe", async || if probes() > before { Ok(()) } else { Err(before) }).await;
    }
}

#[tokio::test]
async fn healthy_cluster_produces_no_raft_log_entries() {
    let pki = mk_pki();
    let fake_api = FakeApiServer::start(&pki).await;
    fake_api.put(NODES, node("cp1", "True"));
    let (world, _) = start_behind_agent(&pki, &fake_api).await;
    for kind in ClusterCondition::VARIANTS.iter().filter(|kind| kind.is_probed()) {
        until("a healthy condition", async || {
            let condition = world.cluster().condition(*kind);
            if condition.status.is_healthy() { Ok(()) } else { Err((kind, condition)) }
        })
        .await;
    }
    assert_eq!(world.cluster().health.api_server_versions["cp1"], "v1.36.2");
    // The controllers record their first round meanwhile.
    probe(&fake_api, &world, 2).await;
    let last_index = || world.server.store.status().last_log_index.unwrap();
    let before = last_index();
    probe(&fake_api, &world, 4).await;
    assert_eq!(last_index() - before, 4);
    world.stop().await;
}

#[tokio::test]
async fn api_server_is_reported_not_ready_during_an_etcd_outage() {
    let pki = mk_pki();
    let fake_api = FakeApiServer::start(&pki).await;
    let (world, _) = start_behind_agent(&pki, &fake_api).await;
    world.until_condition(LinkCondition::Connected).await;
    fake_api.fault(Fault::EtcdDown);
    world.worker("machine-w1", "w1").await;
    world.until_condition(LinkCondition::Failing).await;
    let connects =
        || world.state(|state| state.events.iter().filter(|event| event.reason == Reason::ApiAvailable).count());
    let before = connects();
    world.until_reason(ApiServersReady, "NotReady").await;
    world.until_reason(EndpointReady, "EndpointNotReady").await;
    let condition = world.cluster().condition(ApiServersReady);
    assert!(condition.message.ends_with("checks: etcd") && condition.nodes.contains("cp1"), "{condition:?}");
    assert_eq!(connects(), before);
    fake_api.fault(Fault::None);
    world.until_reason(ApiServersReady, "Ready").await;
    world.stop().await;
}

#[tokio::test]
async fn cluster_conditions_become_stale_after_a_period_without_a_raft_leader() {
    let (fake_api, mut world) = start().await;
    world.until_reason(SchedulerReady, "LeaseRenewed").await;
    fake_api.fault(Fault::Silent);
    world.reconnect().await;
    world.until_reason(SchedulerReady, "Stale").await;
    assert!(!world.cluster().condition(SchedulerReady).status.is_healthy());
    world.stop().await;
}

#[tokio::test]
async fn kubelet_that_an_api_server_does_not_reach_is_named_until_it_answers() {
    let pki = mk_pki();
    let fake_api = FakeApiServer::start(&pki).await;
    let put_pod = |error: Option<&str>| {
        let container = json!({ "name": "proxy", "state": { "running": {} } });
        let metadata = json!({ "namespace": "kube-system", "name": "proxy", "annotations": { "log-error": error.unwrap_or_default() } });
        let spec = json!({ "nodeName": "other", "containers": [] });
        fake_api.put(
            super::resources::PODS,
            json!({ "metadata": metadata, "spec": spec, "status": { "containerStatuses": [container] } }),
        );
    };
    fake_api.put(NODES, node("other", "True"));
    let (world, _) = start_behind_agent(&pki, &fake_api).await;
    for (error, expected) in [(Some("tls: internal error"), "Failing"), (None, "Reachable")] {
        put_pod(error);
        until(expected, async || {
            let condition = world.cluster().condition(ClusterCondition::KubeletsReachable);
            let is_quoted = error.is_none_or(|it| condition.message.ends_with(it) && condition.nodes.contains("other"));
            if condition.reason == expected && is_quoted { Ok(()) } else { Err(condition) }
        })
        .await;
    }
    world.stop().await;
}
