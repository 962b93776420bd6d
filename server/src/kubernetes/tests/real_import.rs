//! Tests importing a real cluster with the kubeconfig that kubeadm generated.

use muster_kubeadm::{
    cluster_configuration::ClusterConfiguration,
    rbac::{self, CsrApproval},
};
use muster_secrets::pki::kubeconfig::{ClusterLogin, KubeconfigCredentials};
use muster_state::testing::CLUSTER;
use muster_state::{
    ClusterId, Request,
    record::{BootstrapTokenState, LinkCondition},
};
use serde_json::{Value, json};

use super::{
    fixture::{World, pkcs10, pki_of, until},
    real::{Lab, lab_at},
};
use crate::{clusters::set_credentials, kubernetes::survey};
use muster_kubeadm::controller_rbac;

const PORT: u16 = 17_463;

fn own_bindings(lab: &Lab) -> Vec<String> {
    let list = |kind: &str| {
        let args = ["get", kind, "-A", "-o", "json"];
        let list = lab.kubectl(None, &args, &Value::Null).unwrap();
        let names = list["items"].as_array().unwrap().iter().filter_map(|item| item["metadata"]["name"].as_str());
        names.filter(|name| name.starts_with("muster:")).map(str::to_owned).collect::<Vec<_>>()
    };
    [list("clusterrolebindings"), list("rolebindings")].concat()
}

/// Returns the token of a ServiceAccount with the RBAC from `muster cluster rbac --link`. It has
/// the link's permissions, restricted by the admission policy, and can read bindings but not grant
/// permissions.
fn limited(lab: &Lab) -> String {
    lab.apply(&json!({
        "apiVersion": "v1", "kind": "ServiceAccount", "metadata": { "name": "muster", "namespace": "kube-system" },
    }));
    let account = "serviceaccount:kube-system:muster".parse().unwrap();
    for object in controller_rbac::objects_for("prod", true, &account, &Default::default()).unwrap() {
        lab.apply(&object);
    }
    let args = ["-n", "kube-system", "create", "token", "muster", "-o", "json"];
    lab.kubectl(None, &args, &Value::Null).unwrap()["status"]["token"].as_str().unwrap().to_owned()
}

/// Checks that the survey matches the real cluster and its PKI, and returns the cluster's kubeadm
/// configuration.
async fn check_survey(kubeconfig: &ClusterLogin, lab: &Lab) -> ClusterConfiguration {
    let found = survey(kubeconfig).await.unwrap();
    assert!(found.kubelet.as_found().is_some() && found.api_service.is_some() && !found.front_proxy_ca.is_empty());
    let files = muster_secrets::pki::read_dir(&lab.home().join("pki")).unwrap();
    assert_eq!((found.signing_keys.len(), found.pki_mismatch(&files)), (1, None));
    let why = found.verdict(true).workers_only;
    assert!(why.len() == 1 && why[0].contains("certificatesDir"), "{why:?}");
    found.configuration.as_found().cloned().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: needs an API server"]
async fn real_cluster_is_imported_with_kubeadm_kubeconfig() {
    let lab = lab_at(PORT);
    let text = std::fs::read_to_string(lab.home().join("kube/super-admin.conf")).unwrap();
    let kubeconfig = ClusterLogin::parse(&text).unwrap();
    let found = check_survey(&kubeconfig, &lab).await;
    let versions = lab.kubectl(None, &["version", "-o", "json"], &Value::Null).unwrap();
    assert_eq!(found.kubernetes_version, versions["serverVersion"]["gitVersion"]);
    assert_eq!(found.endpoint(), Some(format!("127.0.0.1:{PORT}")));
    let world = World::imported(&pki_of(&lab.home().join("pki")), &kubeconfig, "").await;
    world.until_condition(LinkCondition::Connected).await;
    assert_eq!(own_bindings(&lab).len(), 9, "{:?}", own_bindings(&lab));

    let (id, token) = world.worker("machine-w1", "w1").await;
    world.joins(&id, &token).await;
    lab.post(&world.full_token(&token), "own", &pkcs10("system:node:w1", "system:nodes")).unwrap();
    lab.until_verdict("own", "Approved").await;
    world.has_joined(&id).await;
    world.until_token(&token, BootstrapTokenState::Deleted).await;
    // Delete one binding, and switch to an account that cannot grant permissions.
    lab.kubectl(None, &["delete", "clusterrolebinding", "muster:worker:get-nodes"], &Value::Null).unwrap();
    let account = limited(&lab);
    let foreign = json!({
        "apiVersion": "v1", "kind": "Secret", "metadata": { "name": "foreign", "namespace": "kube-system" }, "type": "Opaque",
    });
    until("the policy", async || match lab.kubectl(Some(&account), &["create", "-f", "-"], &foreign) {
        Err(refused) if refused.contains("may create only expiring bootstrap tokens") => Ok(()),
        other => Err(other),
    })
    .await;
    // A service account token Secret named `kubeadm-certs` would let control plane tokens read that
    // account's credentials.
    let climbs = json!({
        "apiVersion": "v1", "kind": "Secret", "type": "kubernetes.io/service-account-token",
        "metadata": { "name": "kubeadm-certs", "namespace": "kube-system",
                      "annotations": { "kubernetes.io/service-account.name": "clusterrole-aggregation-controller" } },
    });
    let refused = lab.kubectl(Some(&account), &["create", "-f", "-"], &climbs).unwrap_err();
    assert!(refused.contains("may create only expiring bootstrap tokens"), "{refused}");
    let other = ClusterLogin { login: KubeconfigCredentials::Token(account.into()), ..kubeconfig };
    let request = Request {
        caller: "ann".into(),
        id: "r1".into(),
        digest: muster_state::Digest([1; 32]),
        scope: muster_state::record::UserScope::Fleet,
    };
    set_credentials::run(&world.server, request, &ClusterId::from(CLUSTER), &other).await.unwrap();
    world.until_condition(LinkCondition::Forbidden).await;
    let link = world.state(|state| state.clusters[&ClusterId::from(CLUSTER)].link.clone().unwrap());
    assert!(link.message.contains("muster:worker:get-nodes") && link.message.contains("muster cluster rbac"));
    for object in rbac::rights("prod", true, CsrApproval::Muster).unwrap() {
        lab.apply(&object);
    }
    world.until_condition(LinkCondition::Connected).await;
    let (id, token) = world.worker("machine-w2", "w2").await;
    world.joins(&id, &token).await;
    world.stop().await;
}
