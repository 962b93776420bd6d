//! Tests of form submission and redirects.

use super::*;

/// Submits a form that is rejected before any server is called. Returns the body and path of the
/// page that it redirects to.
pub(super) async fn refused(pages: &Pages, path: &str, form: &str) -> (String, String) {
    let (status, headers, _) = pages.post(path, form, &pages.origin()).await;
    assert_eq!(status, 303);
    let next = headers[header::LOCATION].to_str().unwrap().to_owned();
    (pages.get(&next).await.2, next)
}

#[tokio::test]
#[ignore = "e2e: slow"]
async fn form_redirects_to_the_originating_page_and_never_to_another_site() {
    let pages = mk_open().await;
    let (text, next) = refused(&pages, "/approve", "back=%2F%3Fq%3Dr7").await;
    assert!(next.starts_with("/?q=r7&done=") && text.contains("at least one machine"), "{next}: {text}");
    assert!(pages.get(&next).await.2.contains("at least one machine"), "also after a reload");
    assert!(!mk_open().await.get(&next).await.2.contains("No machine"), "and for nobody else");
    for elsewhere in ["//evil.example", "/%5Cevil.example", "https://evil.example", "/%09/evil.example"] {
        assert!(refused(&pages, "/approve", &format!("back={elsewhere}")).await.1.starts_with("/?done="));
    }
}

#[tokio::test]
#[ignore = "e2e: slow"]
async fn bulk_approval_form_omits_control_plane_nodes_and_machines_with_duplicate_hardware_ids() {
    let pages = mk_open().await;
    let waits = |number| mk_node(number, "PendingApproval");
    add(
        &pages.fleet_cache,
        [
            waits(1),
            Node { role: "control-plane".into(), ..waits(2) },
            Node { has_duplicate_hardware: true, ..waits(3) },
        ],
    );
    let offer = muster_proto::admin::v1::NameSuggestion { note: "the name is taken".into(), ..Default::default() };
    add(&pages.fleet_cache, [Node { offer: Some(offer), ..waits(1) }, Node { has_caveat: true, ..waits(4) }]);
    let (_, _, text) = pages.get("/approve").await;
    let form = text.split_once(r#"<form id="unrecognized""#).unwrap().1;
    assert!(form.contains("About its name: the name is taken."), "{form}");
    assert!(form.matches(r#"name="stranger""#).count() == 1 && form.contains("w-000001") && !form.contains("checked"));
    let others = text.split_once("Other pending machines").unwrap().1;
    assert_eq!(others.matches(r#"href="/machine/"#).count(), 3, "{others}");
}

#[tokio::test]
async fn approval_request_waits_until_the_dashboard_cache_shows_the_node_as_approved() {
    let (fleet_cache, node) = (FleetCache::default(), mk_node(1, "PendingApproval"));
    let ids = [node.id.clone()];
    add(&fleet_cache, [node]);
    let mut wait = std::pin::pin!(fleet_cache.wait_for_approvals(&ids, 0));
    let mut context = std::task::Context::from_waker(std::task::Waker::noop());
    assert!(wait.as_mut().poll(&mut context).is_pending());
    add(&fleet_cache, [mk_node(1, "Ready")]);
    assert!(wait.as_mut().poll(&mut context).is_ready());
}
