//! Tests node syncs and settings reconciliation against the fake API server.

use muster_kubeadm::rbac::KUBEADM_APPROVAL_BINDINGS;
use muster_model::maintenance::{
    drain::{CORDONED_BY, Drain, DrainOptions, Drained, DrainedNode},
    gates::{Lease, NodeCheck},
};
use muster_state::{
    command::{RecordHello, UpdateCluster},
    facts::{Facts, Preflight},
    testing::mk_hello,
};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

use super::{
    fake_api_server::{CLUSTER_BINDINGS, Fault, NODES},
    fixture::{node, until},
    kubeconfig_handlers::{CONFIG_MAPS, kubeadm_config},
    resources::{PODS, now},
    start,
};
use crate::{
    kubernetes::{
        access::{Identity, connect},
        error::LinkError,
        nodes::{NodeCache, NodeWatch},
    },
    maintenance::kubernetes::drain::{self, NodeReader},
};

/// Runs one sync without a Node watch.
async fn sync(client: &kube::Client, work: &Drain, leaving: &[String]) -> Result<Drained, LinkError> {
    let cache = Mutex::new(NodeCache::default());
    Box::pin(drain::sync(client, work, leaving, &mut NodeReader::new(&cache))).await
}

fn mk_pod(name: &str, node: &str, owner: &str) -> Value {
    let owners = [json!({ "apiVersion": "apps/v1", "kind": owner, "name": name, "controller": true })];
    json!({ "metadata": { "namespace": "shop", "name": name, "ownerReferences": owners }, "spec": { "nodeName": node } })
}

#[tokio::test]
async fn drain_evicts_a_pod_only_when_its_disruption_budget_allows_it() {
    let (fake_api, world) = start().await;
    let client = connect(&world.server, &world.cluster(), Identity::Routine).await.unwrap();
    let (mut foreign, mut guarded) = (node("w2", "False"), mk_pod("db", "w1", "StatefulSet"));
    (foreign["spec"]["unschedulable"], guarded["metadata"]["annotations"]["budget"]) = (true.into(), "db".into());
    fake_api.put(NODES, node("w1", "True"));
    fake_api.put(NODES, foreign);
    for pod in
        [guarded, mk_pod("web", "w1", "ReplicaSet"), mk_pod("cni", "w1", "DaemonSet"), mk_pod("other", "w2", "Job")]
    {
        fake_api.put(PODS, pod);
    }
    let drain = Drain {
        drain: vec![DrainedNode { name: "w1".into(), why: "reboot".into(), ..DrainedNode::default() }],
        ..Drain::default()
    };
    let cordon = |name| {
        let node = fake_api.get(NODES, name).unwrap();
        json!([node["spec"]["unschedulable"], node["metadata"]["annotations"][CORDONED_BY]])
    };

    let first = sync(&client, &drain, &[]).await.unwrap();
    assert_eq!(cordon("w1"), json!([true, "reboot"]));
    assert_eq!(fake_api.names(PODS), ["cni", "db", "other"]);
    assert!(first.nodes[0].waits_for.contains("shop/db may not be evicted now: the disruption budget db"), "{first:?}");
    assert!(first.not_ready == ["w2"] && first.cordoned_by_others == ["w2"], "{first:?}");

    fake_api.put(PODS, mk_pod("db", "w1", "StatefulSet"));
    assert_eq!(sync(&client, &drain, &[]).await.unwrap().nodes[0].pods, 1, "an evicted Pod may still be terminating");
    assert_eq!(sync(&client, &drain, &[]).await.unwrap().nodes[0].pods, 0);

    let lifted =
        sync(&client, &Drain { uncordon: vec!["w1".into(), "w2".into()], ..Drain::default() }, &[]).await.unwrap();
    assert!(lifted.uncordoned == ["w1", "w2"] && lifted.still_cordoned == ["w2"], "{lifted:?}");
    assert_eq!([cordon("w1"), cordon("w2")], [json!([null, null]), json!([true, null])]);

    fake_api.fault(Fault::Status(500));
    sync(&client, &drain, &[]).await.expect_err("no answer must not count as an empty Node");
    world.stop().await;
}

#[tokio::test]
async fn waiting_drain_uses_the_node_watch_only_while_it_is_open_and_a_recent_list_confirms_it() {
    let (fake_api, world) = start().await;
    let client = connect(&world.server, &world.cluster(), Identity::Routine).await.unwrap();
    let (mut cordoned, mut guarded) = (node("w1", "True"), mk_pod("db", "w1", "StatefulSet"));
    (cordoned["spec"]["unschedulable"], guarded["metadata"]["annotations"]["budget"]) = (true.into(), "db".into());
    fake_api.put(NODES, cordoned);
    fake_api.put(PODS, guarded);
    // The watch stalls after its first list, so only another list finds that w2 is not Ready.
    let (cache, listed, id) = (Mutex::new(NodeCache::default()), CancellationToken::new(), world.cluster().id);
    let mut watch = NodeWatch::new(client.clone(), &cache);
    listed.run_until_cancelled(Box::pin(watch.run(client.clone(), &world.server.store, &id, &listed))).await;
    let (mut reader, waiting) = (NodeReader::new(&cache), drain_of("w1", DrainOptions::default()));
    let mut is_seen = async |ready: &str, work: &Drain| {
        fake_api.put(NODES, node("w2", ready));
        let found = Box::pin(drain::sync(&client, work, &[], &mut reader)).await.unwrap();
        assert_eq!(found.cordoned_by_others, ["w1"]);
        found.not_ready.is_empty() == (ready == "True")
    };

    assert!(is_seen("True", &waiting).await);
    assert!(!is_seen("False", &waiting).await, "a confirmed watch replaces the list");
    assert!(is_seen("False", &Drain::default()).await, "a sync that waits for no Pod lists the Nodes");
    assert!(is_seen("False", &waiting).await, "the list has contradicted the watch");
    assert!(is_seen("True", &waiting).await);
    tokio::time::sleep(std::time::Duration::from_secs(5)).await;
    assert!(is_seen("False", &waiting).await, "the confirmation has expired");
    assert!(is_seen("True", &waiting).await);
    *cache.lock() = NodeCache::default();
    assert!(is_seen("False", &waiting).await, "the watch is down");
    world.stop().await;
}

#[tokio::test]
async fn pod_that_cannot_be_parsed_fails_the_drain_with_its_name_but_not_its_content() {
    let (fake_api, world) = start().await;
    let client = connect(&world.server, &world.cluster(), Identity::Routine).await.unwrap();
    let mut pod = mk_pod("web", "w1", "ReplicaSet");
    pod["spec"]["volumes"] = "canary".into();
    fake_api.put(NODES, node("w1", "True"));
    fake_api.put(PODS, pod);
    let error = Box::pin(sync(&client, &drain_of("w1", DrainOptions::default()), &[])).await.unwrap_err().to_string();
    assert!(error.contains("\"shop/web\" cannot be parsed") && !error.contains("canary"), "{error}");
    assert_eq!(fake_api.names(PODS), ["web"]);
    world.stop().await;
}

#[test]
fn pod_with_an_unrepresentable_time_in_its_managed_fields_is_parsed() {
    use k8s_openapi::api::core::v1::Pod;
    let entries = ["9999-12-31T23:59:59Z", "2026-01-01T00:00:00Z"].map(|time| json!({ "time": time }));
    let pod: Pod = crate::kubernetes::http_calls::parse(json!({ "metadata": { "managedFields": entries } })).unwrap();
    let has_time = Vec::from_iter(pod.metadata.managed_fields.unwrap().iter().map(|it| it.time.is_some()));
    assert_eq!(has_time, [false, true]);
}

fn mk_ready_pod(name: &str, node: &str, owner: &str) -> Value {
    let mut pod = mk_pod(name, node, owner);
    pod["status"]["conditions"] = json!([{ "type": "Ready", "status": "True" }]);
    pod
}

fn drain_of(name: &str, options: DrainOptions) -> Drain {
    let node = DrainedNode { name: name.into(), why: "reboot".into(), options, is_first_sync: true };
    Drain { drain: vec![node], ..Drain::default() }
}

#[tokio::test]
async fn drain_with_eviction_disabled_bypasses_budgets_but_keeps_the_last_ready_dns_replica() {
    let (fake_api, world) = start().await;
    let client = connect(&world.server, &world.cluster(), Identity::Routine).await.unwrap();
    let dns = |mut pod: Value| {
        pod["metadata"]["namespace"] = "kube-system".into();
        pod["metadata"]["labels"]["k8s-app"] = "kube-dns".into();
        fake_api.put(PODS, pod);
    };
    let mut guarded = mk_pod("db", "w1", "StatefulSet");
    guarded["metadata"]["annotations"]["budget"] = "db".into();
    fake_api.put(NODES, node("w1", "True"));
    fake_api.put(PODS, guarded);
    ["dns-1", "dns-2"].into_iter().for_each(|name| dns(mk_ready_pod(name, "w1", "ReplicaSet")));
    let drain = drain_of("w1", DrainOptions { disable_eviction: Some(true), ..DrainOptions::default() });

    Box::pin(sync(&client, &drain, &[])).await.unwrap();
    assert_eq!(fake_api.names(PODS), ["dns-2"]);
    dns(mk_pod("dns-3", "w2", "ReplicaSet"));
    let left = Box::pin(sync(&client, &drain, &[])).await.unwrap().nodes.remove(0);
    assert!(left.waits_for.contains("kept until Pod kube-system/dns-3 is Ready"), "{left:?}");
    dns(mk_ready_pod("dns-3", "w2", "ReplicaSet"));
    Box::pin(sync(&client, &drain, &[])).await.unwrap();
    assert_eq!(fake_api.names(PODS), ["dns-3"]);
    world.stop().await;
}

#[tokio::test]
async fn health_check_after_a_drain_reports_the_pod_that_it_is_waiting_for() {
    const DAEMON_SETS: &str = "/apis/apps/v1/namespaces/shop/daemonsets";
    let (fake_api, world) = start().await;
    let client = connect(&world.server, &world.cluster(), Identity::Routine).await.unwrap();
    fake_api.put(NODES, node("w1", "True"));
    fake_api.put(DAEMON_SETS, json!({ "metadata": { "name": "disk" } }));
    fake_api.put(PODS, mk_ready_pod("disk", "w1", "DaemonSet"));
    let mut drained = Box::pin(sync(&client, &drain_of("w1", DrainOptions::default()), &[])).await.unwrap();
    let pods = serde_json::from_value(json!([{ "namespace": "shop", "selector": "app=db" }])).unwrap();
    let daemons = drained.nodes.remove(0).daemons.unwrap();
    let check = NodeCheck { name: "w1".into(), daemons: Some(daemons), has_rebooted: false, pods };
    let verify = Drain { verify: vec![check], reads_leases: true, ..Drain::default() };
    let waits_for = async || Box::pin(sync(&client, &verify, &[])).await.unwrap().verified["w1"].clone();

    fake_api.put(PODS, mk_pod("disk", "w1", "DaemonSet"));
    assert_eq!(waits_for().await.unwrap(), "Pod shop/disk on w1 is not Ready");
    fake_api.remove(DAEMON_SETS, "disk");
    assert_eq!(waits_for().await.unwrap(), "no Pod in namespace shop matches app=db");
    let mut db = mk_ready_pod("db", "w2", "StatefulSet");
    db["metadata"]["labels"]["app"] = "db".into();
    fake_api.put(PODS, db);
    let passed = Box::pin(sync(&client, &verify, &[])).await.unwrap();
    assert!(passed.verified["w1"].is_none() && passed.addons.is_none(), "{passed:?}");
    assert_eq!(passed.leases.unwrap().unwrap().values().filter(|it| matches!(it, Lease::Held(_))).count(), 2);
    world.stop().await;
}

#[tokio::test]
async fn addon_skipped_in_the_spec_is_deleted_if_kubeadm_upgrade_installs_it() {
    const APPS: &str = "/apis/apps/v1/namespaces/kube-system";
    let (fake_api, world) = start().await;
    let (daemon_sets, deployments) = (format!("{APPS}/daemonsets"), format!("{APPS}/deployments"));
    let mut config = kubeadm_config("192.0.2.11:6443");
    config["metadata"]["managedFields"] = json!([{ "manager": "kubeadm", "time": "2020-01-01T00:00:00Z" }]);
    fake_api.put(CONFIG_MAPS, config);
    let mk_object = |name: &str, manager: &str| json!({ "metadata": { "name": name, "creationTimestamp": now(), "managedFields": [{ "manager": manager }] } });
    fake_api.put(&daemon_sets, mk_object("kube-proxy", "kubeadm"));
    fake_api.put(&deployments, mk_object("coredns", "helm"));
    fake_api.put(CLUSTER_BINDINGS, mk_object(KUBEADM_APPROVAL_BINDINGS[1], "kubeadm"));
    let (mut cluster, store) = (world.cluster(), &world.server.store);
    cluster.spec.kubeadm.init = json!({ "skipPhases": ["addon"] });
    store.propose(UpdateCluster::new(cluster.id, cluster.revision, cluster.spec)).await.unwrap();
    for version in ["v1.36.1", "v1.36.2"] {
        let preflight = Preflight { api_server_version: version.into(), ..Preflight::default() };
        let facts = Facts { uuid: "machine-cp1".into(), ..Facts::default() };
        store
            .propose(RecordHello { preflight, simulated: false, ..mk_hello(&"machine-cp1".into(), facts, None) })
            .await
            .unwrap();
    }
    until("the event", async || {
        let events: Vec<_> = world.state(|state| state.events.iter().map(|event| event.message.to_string()).collect());
        if events.iter().any(|event| event.contains("deleted DaemonSet kube-proxy")) { Ok(()) } else { Err(events) }
    })
    .await;
    assert!(fake_api.names(&daemon_sets).is_empty() && fake_api.names(&deployments) == ["coredns"]);
    assert_eq!(fake_api.get(CLUSTER_BINDINGS, KUBEADM_APPROVAL_BINDINGS[1]), None);
    let config = fake_api.get(CONFIG_MAPS, "kubeadm-config").unwrap();
    let config: Value = serde_saphyr::from_str(config["data"]["ClusterConfiguration"].as_str().unwrap()).unwrap();
    assert_eq!(json!([config["proxy"], config["dns"]]), json!([{ "disabled": true }, null]));
    world.stop().await;
}
