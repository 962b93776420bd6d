//! Tests of the cluster page.

use muster_proto::admin::v1::{
    CertificateExpiry, ClusterMaintenance, Condition, Etcd, EtcdMember, EtcdSnapshot, EtcdSnapshots, NodeMaintenance,
    Operation, SafetyPause, condition::Status, maintain_nodes_request::Action as Maintain, node_maintenance::Step,
};
use muster_proto::admin::v1::{Problem, problem::Kind};

use super::*;
use crate::actions::Action;
use muster_health::testing::{mk_condition, mk_conditions};

fn mk_joined(number: usize, step: Step) -> Node {
    Node {
        conditions: vec![mk_condition("NodeReady", Status::True, "Ready", &[])],
        maintenance: Some(NodeMaintenance { step: step.into(), ..NodeMaintenance::default() }),
        ..mk_node(number, "Ready")
    }
}

pub(super) fn change_cluster(pages: &Pages, change: impl Fn(&mut Cluster)) {
    pages.fleet_cache.change(|records| records.clusters.values_mut().for_each(change));
    send_verdict(&pages.fleet_cache);
}

/// Lists the operations that the forms of a page send.
async fn operations(pages: &Pages, path: &str) -> String {
    let text = pages.get(path).await.2;
    let all = text.split(r#"name="operation" value=""#).skip(1).filter_map(|rest| rest.split('"').next());
    all.collect::<Vec<_>>().join(" ")
}

#[tokio::test]
async fn cluster_page_shows_the_observed_cluster_state_with_html_escaped() {
    let (pages, _) = mk_seen_by(Role::Viewer);
    add(&pages.fleet_cache, [mk_joined(1, Step::Idle)]);
    change_cluster(&pages, |cluster| {
        let dns =
            Condition { message: "<b>none</b>".into(), ..mk_condition("DNSReady", Status::False, "NoEndpoints", &[]) };
        cluster.conditions = mk_conditions(&[dns]);
        cluster.api_server_versions = [("cp1".into(), "v1.36.7".into()), ("cp2".into(), String::new())].into();
        let member =
            EtcdMember { id: "8e9e".into(), started: true, version: "<b>3.6.5".into(), ..EtcdMember::default() };
        cluster.etcd = Some(Etcd { members: vec![member], ..Etcd::default() });
        cluster.certificates = vec![CertificateExpiry { name: "etcd/ca.crt".into(), not_after: None }];
        let items = vec![EtcdSnapshot { bytes: 2048, ..EtcdSnapshot::default() }];
        cluster.snapshots = Some(EtcdSnapshots { items, ..EtcdSnapshots::default() });
    });
    let fleet = pages.get("/").await.2;
    assert!(fleet.contains(r#"<a href="/cluster/prod">prod</a>"#) && fleet.contains("DNS is not ready"), "{fleet}");
    let (status, _, text) = pages.get("/cluster/prod").await;
    assert!(status == 200 && !text.contains("<b>") && text.matches(r#"id="condition-"#).count() == 19, "{text}");
    for part in ["&lt;b&gt;none", "kube-dns", "v1.36.7", "no answer", "unhealthy", "3.6.5", "etcd/ca.crt", "2.00 KiB"] {
        assert!(text.contains(part), "{part}: {text}");
    }
    let (open, _) = text.split_once("18 of 19 conditions are healthy").unwrap();
    assert_eq!(open.matches(r#"id="condition-"#).count(), 1, "{open}");
    assert_eq!(open.split("<details").next().unwrap().matches(">Copy<").count(), 1, "{open}");
    assert_eq!(pages.get("/cluster/other").await.0, 404);
}

#[tokio::test]
async fn maintenance_buttons_are_shown_only_to_administrators() {
    for (role, offered) in
        [(Role::Viewer, ""), (Role::Approver, ""), (Role::Admin, "Pause Drain Reboot Reboot Uncordon")]
    {
        let (pages, _) = mk_seen_by(role);
        add(&pages.fleet_cache, [mk_joined(1, Step::Idle), mk_joined(2, Step::Drained), mk_node(3, "Joining")]);
        assert_eq!(operations(&pages, "/cluster/prod").await, offered);
    }
}

#[tokio::test]
async fn resume_button_is_hidden_if_muster_itself_paused_maintenance_for_safety() {
    let (pages, _) = mk_seen_by(Role::Admin);
    add(&pages.fleet_cache, []);
    for (safety_pauses, offered) in [(vec![], "Resume"), (vec![SafetyPause::default()], "")] {
        let maintenance = ClusterMaintenance { paused: true, safety_pauses, ..ClusterMaintenance::default() };
        change_cluster(&pages, |cluster| cluster.maintenance = Some(maintenance.clone()));
        assert_eq!(operations(&pages, "/cluster/prod").await, offered);
    }
}

#[tokio::test]
async fn page_of_a_large_cluster_lists_machines_under_maintenance_first() {
    let (pages, _) = mk_seen_by(Role::Viewer);
    add(
        &pages.fleet_cache,
        (0..500).map(|number| mk_joined(number, if number == 499 { Step::Draining } else { Step::Idle })),
    );
    let text = pages.get("/cluster/prod").await.2;
    assert!(text.contains("w-000499") && !text.contains("w-000050") && text.contains("All 500 machines"), "{text}");
}

#[tokio::test]
async fn maintenance_forms_reject_unsupported_operations_and_cross_origin_requests() {
    let Some(Action::Maintain(drain)) = Action::maintenance("Drain", "7f".into()) else { panic!() };
    assert_eq!(
        (
            drain.action(),
            drain.drain.as_ref().and_then(|options| options.force).unwrap_or_default(),
            drain.now,
            drain.nodes
        ),
        (Maintain::Drain, false, false, vec!["7f".into()])
    );
    assert!(matches!(Action::maintenance("Pause", "c".into()), Some(Action::Pause(it)) if it.cluster == "c"));
    let pages = mk_open().await;
    for operation in ["Skip", "CancelRollout", "Unspecified"] {
        assert_eq!(pages.post("/action", &format!("operation={operation}&node=c"), &pages.origin()).await.0, 400);
    }
    assert_eq!(pages.post("/action", "operation=Reboot&node=7f", "https://evil.example").await.0, 403);
}

#[tokio::test]
async fn stopped_operation_shows_what_it_waits_for_and_the_buttons_of_the_role() {
    for (role, offered) in [(Role::Viewer, ""), (Role::Approver, "Retry"), (Role::Admin, "Retry Cancel")] {
        let (pages, _) = mk_seen_by(role);
        let (stopped, waits) =
            (Some(Problem::of(Kind::MaintenanceStopped, "<b>no space")), vec!["<b>budget db".into()]);
        let open = Operation { id: "op-2".into(), r#type: "reboot".into(), stopped, waits, ..Operation::default() };
        pages.fleet_cache.change(|records| {
            records.operations = vec![Operation { id: "op-1".into(), done: true, ..Operation::default() }, open];
            records.operations_listed = Some((std::time::Instant::now() + Duration::from_secs(3600), Ok(())));
        });
        for path in ["/operations", "/operation/op-2"] {
            assert_eq!(operations(&pages, path).await, offered);
            let text = pages.get(path).await.2;
            assert!(text.contains("&lt;b&gt;no space") && text.contains("&lt;b&gt;budget db"), "{text}");
        }
        assert_eq!(operations(&pages, "/operation/op-1").await, "");
        assert_eq!(pages.get("/operation/op-3").await.0, 404);
    }
}

#[tokio::test]
async fn patch_starts_only_with_the_machines_and_options_that_were_reviewed() {
    const PATH: &str = "/patch?cluster=prod&security=true";
    let (mut pages, _) = mk_seen_by(Role::Admin);
    pages.actions.close();
    add(&pages.fleet_cache, [mk_node(1, "Ready"), mk_node(2, "Joining")]);
    let plan = pages.get(PATH).await.2;
    assert!(plan.contains("Install security updates on 1 machine<"), "{plan}");
    let form = format!("reviewed={}", rendering::attribute(&plan, r#"name="reviewed" value"#));
    let start = async |path| {
        let (_, headers, _) = pages.post(path, &form, &format!("https://{HOST}")).await;
        pages.get(headers[header::LOCATION].to_str().unwrap()).await.2
    };
    assert!(start(PATH).await.contains("shutting down"), "the request reaches the closed queue");
    assert!(start("/patch?cluster=prod").await.contains("The plan has changed"));
    add(&pages.fleet_cache, [mk_node(2, "Ready")]);
    assert!(start(PATH).await.contains("The plan has changed"));
}

#[tokio::test]
async fn downloaded_kubeconfig_has_only_an_exec_credential() {
    let (pages, _) = mk_seen_by(Role::Viewer);
    add(&pages.fleet_cache, []);
    assert_eq!(pages.get("/cluster/prod/kubeconfig").await.0, 404, "Muster cannot issue certificates");
    change_cluster(&pages, |cluster| {
        (cluster.id, cluster.issues_certificates) = ("c1".into(), true);
        cluster.configuration.get_or_insert_default().endpoint = "api.example:6443".into();
    });
    let config: serde_json::Value = serde_saphyr::from_str(&pages.get("/cluster/prod/kubeconfig").await.2).unwrap();
    let user = config["users"][0]["user"].as_object().unwrap();
    assert_eq!(user.keys().collect::<Vec<_>>(), ["exec"]);
    assert_eq!(user["exec"]["args"], serde_json::json!(["kubeconfig", "c1", "--credential", "--timeout=10s"]));
    assert_eq!(config["clusters"][0]["cluster"]["server"], "https://api.example:6443");
}
