//! Tests drain rounds and settings reconciliation against the fake API server.

use muster_cluster::maintenance::drain::{CORDONED_BY, Drain, DrainedNode};
use muster_kubeadm::rbac::KUBEADM_APPROVAL_BINDINGS;
use muster_state::{
    command::{RecordHello, UpdateCluster},
    facts::{Facts, Preflight},
    testing::mk_hello,
};
use serde_json::{Value, json};

use super::{
    fake_api_server::{CLUSTER_BINDINGS, Fault, NODES},
    fixture::{node, until},
    kubeconfig_handlers::{CONFIG_MAPS, kubeadm_config},
    resources::{PODS, now},
    start,
};
use crate::{
    kubernetes::access::{Identity, connect},
    maintenance::kubernetes::drain::round,
};

fn mk_pod(name: &str, node: &str, owner: &str) -> Value {
    let owners = [json!({ "kind": owner, "controller": true })];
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
        drain: vec![DrainedNode { name: "w1".into(), why: "reboot".into(), force: false }],
        ..Drain::default()
    };
    let cordon = |name| {
        let node = fake_api.get(NODES, name).unwrap();
        json!([node["spec"]["unschedulable"], node["metadata"]["annotations"][CORDONED_BY]])
    };

    let first = round(&client, &drain).await.unwrap();
    assert_eq!(cordon("w1"), json!([true, "reboot"]));
    assert_eq!(fake_api.names(PODS), ["cni", "db", "other"]);
    assert!(first.nodes[0].waits_for.contains("shop/db may not be evicted now: the disruption budget db"), "{first:?}");
    assert!(first.not_ready == ["w2"] && first.cordoned_by_others == ["w2"], "{first:?}");

    fake_api.put(PODS, mk_pod("db", "w1", "StatefulSet"));
    assert_eq!(round(&client, &drain).await.unwrap().nodes[0].pods, 1, "an evicted Pod may still be terminating");
    assert_eq!(round(&client, &drain).await.unwrap().nodes[0].pods, 0);

    let lifted = round(&client, &Drain { uncordon: vec!["w1".into(), "w2".into()], ..Drain::default() }).await.unwrap();
    assert!(lifted.uncordoned == ["w1", "w2"] && lifted.still_cordoned == ["w2"], "{lifted:?}");
    assert_eq!([cordon("w1"), cordon("w2")], [json!([null, null]), json!([true, null])]);

    fake_api.fault(Fault::Status(500));
    round(&client, &drain).await.expect_err("no answer must not count as an empty Node");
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
