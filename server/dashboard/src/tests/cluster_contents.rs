//! Tests of the sections of the cluster page, and of the links that replace commands.

use muster_health::testing::{mk_condition, mk_conditions};
use muster_proto::admin::v1::{
    AddonStatus, CertificateExpiry, ClusterConfiguration, ClusterMaintenance, EtcdSnapshot, EtcdSnapshots, FixStep,
    NodeMaintenance, Operation, Problem, RestoreDrill, addon_status, condition::Status, node_maintenance::Step,
    problem,
};
use serde_json::json;

use super::cluster::change_cluster;
use super::*;
use crate::cache::now;

const DAY: i64 = 24 * 3600;

fn in_seconds(seconds: i64) -> Option<muster_proto::Timestamp> {
    Some(muster_proto::Timestamp { seconds: now().as_second() + seconds, nanos: 0 })
}

/// Creates a dashboard with the cluster `prod`, whose pool `w` has the Ready machine `w-000001`.
fn mk_prod(role: Role) -> Pages {
    let (pages, _) = mk_seen_by(role);
    add(&pages.fleet_cache, [mk_node(1, "Ready")]);
    pages
}

/// Returns the section `id` of the page of `prod`.
async fn section(pages: &Pages, id: &str) -> String {
    let text = pages.get("/cluster/prod").await.2;
    let rest = text.split_once(&format!(r#"<section id="{id}">"#)).expect(id).1;
    rest.split("</section>").next().unwrap().to_owned()
}

#[track_caller]
fn assert_has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "{part}: {text}");
    }
}

/// Stops the maintenance of `prod` for `reason`, with a fix that consists of `commands`.
fn stop(pages: &Pages, reason: &str, commands: &[&str]) -> Problem {
    let step = FixStep { text: String::new(), commands: commands.iter().map(|it| (*it).to_owned()).collect() };
    let stopped = Problem::of(problem::Kind::MaintenanceStopped, "").because(reason).with_fix(vec![step]);
    let waits = vec![reason.to_owned(), "w-2: it is being uncordoned".to_owned()];
    let maintenance = ClusterMaintenance { stopped: Some(stopped.clone()), waits, ..ClusterMaintenance::default() };
    change_cluster(pages, |cluster| cluster.maintenance = Some(maintenance.clone()));
    stopped
}

#[tokio::test]
async fn pools_windows_and_gates_come_from_the_cluster_file() {
    let pages = mk_prod(Role::Viewer);
    assert_has(&section(&pages, "windows").await, &["At any time"]);
    let gate = json!({"objects": [{"resource": "volumes.longhorn.io", "all": "a<b"}]});
    let pools = json!([
        {"name": "w", "role": "worker", "count": 3, "maxUnavailable": 2, "osUpdates": "security", "healthGate": gate},
        {"name": "w2", "role": "worker", "labels": {"disk": "ssd"}, "healthGate": {"delay": "1m"}},
    ]);
    let spec = json!({"name": "prod", "pools": pools, "maintenance": ["00:00-24:00"]});
    let spec: ClusterSpec = serde_json::from_value(spec).unwrap();
    let closed_gates = vec!["pool w waits for its health gate: <b>degraded".to_owned()];
    let maintenance = ClusterMaintenance { closed_gates, ..ClusterMaintenance::default() };
    change_cluster(&pages, |cluster| {
        cluster.spec = Some((&spec).into());
        cluster.maintenance = Some(maintenance.clone());
    });
    let link = r#"href="/machines?cluster=prod&amp;pool=w">w<"#;
    assert_has(&section(&pages, "pools").await, &[link, "1 of 3", "2 at a time", "Security updates", "disk=ssd"]);
    assert_has(&section(&pages, "windows").await, &["00:00-24:00", "Open<"]);
    let gates = section(&pages, "gates").await;
    let (closed, other) = gates.split_once(r#"id="gate-w2""#).unwrap();
    assert_has(closed, &["volumes.longhorn.io", "a&lt;b", "&lt;b&gt;degraded", "Closed<"]);
    assert!(other.contains("The next node waits for") && !other.contains("Closed"), "{other}");
}

#[tokio::test]
async fn addons_backups_and_certificates_have_relative_times() {
    let pages = mk_prod(Role::Viewer);
    assert_has(&section(&pages, "backups").await, &["none of the stored snapshots"]);
    change_cluster(&pages, |cluster| {
        let (phase, since) = (addon_status::Phase::Degraded.into(), in_seconds(-10 * DAY));
        cluster.addons =
            vec![AddonStatus { name: "cni".into(), phase, since, message: "<b>x".into(), ..AddonStatus::default() }];
        let snapshot = |number: u64, days: i64| EtcdSnapshot {
            number,
            taken: in_seconds(-days * DAY),
            node_name: "w-000001".into(),
            servers: vec![1],
            ..EtcdSnapshot::default()
        };
        let drill =
            Some(RestoreDrill { ended: in_seconds(-9 * DAY), message: "no key".into(), ..RestoreDrill::default() });
        let items = vec![EtcdSnapshot { drill, ..snapshot(7, 12) }, EtcdSnapshot { suspect: true, ..snapshot(8, 11) }];
        cluster.snapshots = Some(EtcdSnapshots { items, ..EtcdSnapshots::default() });
        cluster.certificates = vec![CertificateExpiry { name: "ca.crt".into(), not_after: in_seconds(3400 * DAY) }];
        cluster.configuration =
            Some(ClusterConfiguration { drift: vec!["<b>flag".into()], ..ClusterConfiguration::default() });
    });
    assert_has(&section(&pages, "addons").await, &["cni", "Degraded", "&lt;b&gt;x", ">10d ago<"]);
    let backups = section(&pages, "backups").await;
    assert_has(&backups, &["number 7, ", ">12d ago<", "snapshot 7, ", "no key", "Failed", r#"href="/machine/000001""#]);
    assert_has(&section(&pages, "certificates").await, &[">in 9 years<"]);
    assert_has(&section(&pages, "configuration").await, &["&lt;b&gt;flag"]);
}

#[tokio::test]
async fn available_versions_are_the_newer_minors_and_the_newer_releases_of_the_fleet() {
    for (role, may_plan) in [(Role::Viewer, false), (Role::Admin, true)] {
        let pages = mk_prod(role);
        change_cluster(&pages, |cluster| cluster.running_version = "v1.31.9".into());
        pages.fleet_cache.change(|records| {
            for (name, version) in [("staging", "v1.31.10"), ("old", "v1.31.8")] {
                let cluster = Cluster { id: name.into(), running_version: version.into(), ..Cluster::default() };
                records.clusters.insert(name.into(), cluster);
            }
        });
        let text = section(&pages, "available").await;
        assert_has(&text, &["End of life", "v1.31.10", ">staging<", ">1.32</strong><small>The next", "After 1.32."]);
        assert!(!text.contains("v1.31.8") && !text.contains(">1.31<"), "{text}");
        assert_eq!(text.contains(r#"href="/upgrade?cluster=prod&amp;to=v1.31.10""#), may_plan);
        assert_has(&pages.get("/cluster/prod").await.2, &["v1.31.10 is available"]);
        assert_has(&pages.get("/upgrade?cluster=prod").await.2, &[r#"<option value="v1.31.10">"#]);
    }
}

#[tokio::test]
async fn conditions_are_sentences_with_links_to_their_nodes() {
    let pages = mk_prod(Role::Viewer);
    let given = [
        mk_condition("KubeletsReachable", Status::False, "Failing", &["w-000001", "gone"]),
        mk_condition("DNSReady", Status::Unknown, "Stale", &[]),
        mk_condition("EtcdQuorum", Status::NotApplicable, "ExternalEtcd", &[]),
        mk_condition("Drifted", Status::True, "LocalChanges", &[]),
    ];
    change_cluster(&pages, |cluster| cluster.conditions = mk_conditions(&given));
    let text = section(&pages, "conditions").await;
    assert_has(&text, &[r#">A kubelet is unreachable.</strong> <a href="/machine/000001">w-000001</a> gone"#]);
    assert_has(&text, &["The state of DNS is unknown.", "Muster does not check etcd's quorum."]);
    assert_has(&text, &["There are local changes.", "The scheduler is ready."]);
    let overview = pages.get("/").await.2;
    assert!(overview.contains("A kubelet is unreachable<") && !overview.contains("False"), "{overview}");

    change_cluster(&pages, |cluster| {
        (cluster.conditions, cluster.control_planes_disconnected) = (mk_conditions(&[]), 1)
    });
    let overview = pages.get("/").await.2;
    assert!(overview.contains("A control plane is disconnected") && !overview.contains("Healthy"), "{overview}");
}

#[tokio::test]
async fn commands_that_only_show_something_are_links() {
    let pages = mk_prod(Role::Admin);
    add(&pages.fleet_cache, [Node { name: "w-000001".into(), cluster: "other".into(), ..mk_node(2, "Ready") }]);
    for (command, link) in [
        ("muster logs w-000001", Some("/logs/000001")),
        ("muster logs node/w-000001 --cluster other", Some("/logs/000002")),
        ("muster logs w-000001 --unit kube-apiserver", Some("/logs/000001?unit=kube-apiserver")),
        ("muster describe node w-000001", Some("/machine/000001#facts")),
        ("muster describe cluster prod", Some("/cluster/prod#configuration")),
        ("muster describe operation op-1", Some("/operation/op-1")),
        ("muster get nodes --cluster prod", Some("/machines?cluster=prod")),
        ("muster logs NODE --unit etcd", None),
        ("muster node retry w-000001", None),
    ] {
        stop(&pages, "it failed", &[command]);
        let text = section(&pages, "problems").await;
        let found = text.split_once(r#"class="button open" href=""#).and_then(|(_, rest)| rest.split('"').next());
        assert_eq!((found, text.contains(">Copy<")), (link, link.is_none()), "{command}: {text}");
    }
    let pages = mk_prod(Role::Viewer);
    stop(&pages, "it failed", &["muster logs w-000001 --unit kubelet"]);
    assert_has(&section(&pages, "problems").await, &[">Copy<"]);
}

#[tokio::test]
async fn stopped_work_states_its_error_once_on_each_page() {
    let pages = mk_prod(Role::Admin);
    let message = "`dpkg` failed: no space left".to_owned();
    let reason = format!("w-000001: {message}");
    let failed = NodeMaintenance { step: Step::Failed.into(), message, ..NodeMaintenance::default() };
    add(&pages.fleet_cache, [Node { maintenance: Some(failed), ..mk_node(1, "Ready") }]);
    let stopped = Some(stop(&pages, &reason, &["muster logs w-000001"]));
    let waits = vec![reason, "w-2: it is being uncordoned".to_owned()];
    let open = Operation { id: "op-1".into(), cluster: "prod".into(), stopped, waits, ..Operation::default() };
    pages.fleet_cache.change(|records| {
        records.operations = vec![open];
        records.operations_listed = Some((std::time::Instant::now() + Duration::from_secs(3600), Ok(())));
    });
    for path in ["/", "/cluster/prod", "/operations", "/operation/op-1", "/machine/000001"] {
        let text = pages.get(path).await.2;
        assert_eq!(text.matches("no space left").count(), 1, "{path}: {text}");
        assert_has(&text, &[r#"href="/logs/000001">Logs of w-000001<"#]);
        assert!(path.starts_with("/machine") || text.contains("it is being uncordoned"), "{path}: {text}");
    }
}

#[tokio::test]
async fn administrator_adds_a_machine_from_the_lists_of_machines() {
    for (role, may_add) in [(Role::Approver, false), (Role::Admin, true)] {
        let pages = mk_prod(role);
        assert_eq!(pages.get("/machines").await.2.contains(r#"href="/add-machine""#), may_add);
        assert_eq!(section(&pages, "nodes").await.contains(r#"href="/add-machine?cluster=prod""#), may_add);
        let other = ClusterSpec { name: "other".into(), pools: Pool::one_per_role(), ..ClusterSpec::default() };
        let other = Cluster { spec: Some((&other).into()), ..Cluster::default() };
        pages.fleet_cache.change(|records| drop(records.clusters.insert("o".into(), other)));
        assert_eq!(pages.get("/add-machine").await.2.contains("other/worker"), may_add);
        let text = pages.get("/add-machine?cluster=prod").await.2;
        assert_eq!((text.contains(r#"value="prod/w""#), text.contains("other/worker")), (may_add, false));
    }
}
