//! Tests strict CSR approval against a real API server, which caches token authentication for 10
//! seconds.

use muster_state::record::{BootstrapTokenState, LinkCondition};
use serde_json::Value;

use super::{
    fixture::{World, pkcs10, until},
    real::{Lab, lab_at, pki, secrets},
    strict::become_strict,
};

const PORT: u16 = 17_483;

/// Checks whether the API server accepts the token.
fn authenticates(lab: &Lab, token: &str) -> bool {
    lab.kubectl(Some(token), &["auth", "whoami"], &Value::Null).is_ok()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: needs an API server"]
async fn strict_mode_on_a_real_cluster_approves_a_csr_only_if_no_other_csr_used_its_token() {
    let lab = lab_at(PORT);
    let world = World::start(&pki(&lab), &format!("127.0.0.1:{PORT}")).await;
    world.until_condition(LinkCondition::Connected).await;
    become_strict(&world).await;
    let mut joining = Vec::new();
    for name in ["w1", "w2", "w3"] {
        let (id, token) = world.worker(&format!("machine-{name}"), name).await;
        world.joins(&id, &token).await;
        world.report_phase(&id, "kubelet-start").await;
        joining.push((id, token.clone(), world.full_token(&token)));
    }
    let post = |at: usize, name: &str, of: &str| lab.post(&joining[at].2, name, &pkcs10(of, "system:nodes"));
    // The attacker's CSR comes first. The machine's own CSR is still accepted by the API server
    // after the token is deleted.
    post(1, "w2-stolen", "system:node:w2").unwrap();
    world.until_token(&joining[1].1, BootstrapTokenState::Deleted).await;
    assert!(!secrets(&lab).contains(&format!("bootstrap-token-{}", joining[1].1)));
    post(1, "w2-own", "system:node:w2").unwrap();
    // The reverse order, before the token is deleted.
    post(2, "w3-own", "system:node:w3").unwrap();
    post(2, "w3-stolen", "system:node:w3").unwrap();
    post(0, "w1", "system:node:w1").unwrap();
    for name in ["w2-stolen", "w2-own", "w3-own", "w3-stolen"] {
        lab.until_verdict(name, "Denied").await;
        assert!(lab.csr(name)["status"]["certificate"].is_null());
    }
    assert!(joining[1..].iter().all(|(id, ..)| world.node(id).requests.iter().all(|seen| !seen.approved)));
    lab.until_verdict("w1", "Approved").await;
    assert!(!authenticates(&lab, &joining[0].2) && post(0, "w1-late", "system:node:w1").is_err());
    until("a certificate", async || {
        let status = lab.csr("w1")["status"].clone();
        if status["certificate"].is_string() { Ok(()) } else { Err(status) }
    })
    .await;
    assert!(world.node(&joining[0].0).locked.is_none());
    world.stop().await;
}
