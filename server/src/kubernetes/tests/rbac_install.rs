//! Tests that the leader installs and repairs its own RBAC.

use muster_kubeadm::{controller_rbac::GROUP, rbac::KUBEADM_APPROVAL_BINDINGS};
use muster_state::{
    Reason,
    command::UpdateCluster,
    record::{BootstrapTokenState, LinkCondition},
};
use serde_json::json;

use super::{
    fake_api_server::{BINDINGS, CLUSTER_BINDINGS, FakeApiServer, Fault},
    fixture::{World, mk_pki, until},
    start,
};

#[tokio::test]
async fn installing_rbac_deletes_the_kubeadm_binding_that_auto_approves_csrs() {
    for (version, policies) in [("v1.29.4", 0), ("v1.36.2", 1)] {
        let pki = mk_pki();
        let fake_api = FakeApiServer::start(&pki).await;
        fake_api.put(CLUSTER_BINDINGS, json!({ "metadata": { "name": KUBEADM_APPROVAL_BINDINGS[0] } }));
        let world = World::early(&pki, &format!("127.0.0.1:{}", fake_api.port)).await;
        let mut cluster = world.cluster();
        cluster.spec.kubernetes.version = version.into();
        world.server.store.propose(UpdateCluster::new(cluster.id, cluster.revision, cluster.spec)).await.unwrap();
        world.init_first_control_plane("").await;
        world.until_condition(LinkCondition::Connected).await;
        assert_eq!(fake_api.names("/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies").len(), policies);
        let bindings = fake_api.names(CLUSTER_BINDINGS);
        let of_kubeadm = Vec::from_iter(bindings.iter().filter(|name| !name.starts_with("muster:")));
        assert_eq!(of_kubeadm, ["kubeadm:apiserver-kubelet-client"]);
        assert!(world.cluster().rbac_installed);
        let (_, token) = world.worker("machine-w1", "w1").await;
        world.until_token(&token, BootstrapTokenState::Present).await;
        world.stop().await;
    }
}

#[tokio::test]
async fn musters_cluster_role_binding_is_restored_after_deletion() {
    let (fake_api, world) = start().await;
    fake_api.remove(CLUSTER_BINDINGS, GROUP).unwrap();
    let (_, token) = world.worker("machine-w1", "w1").await;
    world.until_token(&token, BootstrapTokenState::Present).await;
    assert!(fake_api.get(CLUSTER_BINDINGS, GROUP).is_some());
    world.stop().await;
}

async fn check_restored_after_deletion(collection: &str, name: &str) {
    let (fake_api, world) = start().await;
    fake_api.remove(collection, name).unwrap();
    until("the binding", async || fake_api.get(collection, name).map(drop).ok_or_else(|| world.cluster().link)).await;
    world.stop().await;
}

#[tokio::test]
async fn musters_role_binding_in_kube_system_is_restored_after_deletion() {
    check_restored_after_deletion(BINDINGS, GROUP).await;
}

#[tokio::test]
async fn binding_that_only_joining_nodes_use_is_restored_after_deletion() {
    check_restored_after_deletion(BINDINGS, "muster:worker:kubelet-config").await;
}

#[tokio::test]
#[ignore = "e2e: slow"]
async fn intact_rbac_is_not_installed_again_after_an_api_server_has_denied_requests() {
    let (fake_api, world) = start().await;
    fake_api.fault(Fault::Status(403));
    world.until_condition(LinkCondition::Forbidden).await;
    fake_api.fault(Fault::None);
    world.until_condition(LinkCondition::Connected).await;
    assert_eq!(world.state(|state| state.events.iter().filter(|it| it.reason == Reason::RbacInstalled).count()), 1);
    world.stop().await;
}

#[tokio::test]
async fn weakened_admission_policy_is_restored() {
    const POLICY_BINDINGS: &str = "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicybindings";
    let (fake_api, world) = start().await;
    let installed = fake_api.get(POLICY_BINDINGS, "muster-controller").unwrap();
    let mut weakened = installed.clone();
    weakened["spec"]["validationActions"] = json!(["Warn"]);
    fake_api.put(POLICY_BINDINGS, weakened);
    until("the policy binding", async || {
        let found = fake_api.get(POLICY_BINDINGS, "muster-controller").unwrap();
        if found["spec"] == installed["spec"] { Ok(()) } else { Err(found) }
    })
    .await;
    world.stop().await;
}
