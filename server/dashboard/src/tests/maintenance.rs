//! Tests of how the pages show an upgrade.

use muster_proto::Timestamp;
use muster_proto::admin::v1::{ClusterMaintenance, NodeMaintenance, Rollout, node_maintenance::Step, rollout::Stage};

use super::*;
use crate::cache::now;

fn ago(seconds: i64) -> Option<Timestamp> {
    Some(Timestamp { seconds: now().as_second() - seconds, nanos: 0 })
}

#[tokio::test]
#[ignore = "e2e: slow"]
async fn upgrade_is_shown_with_its_progress_blockers_timeline_and_a_retry_button() {
    let pages = mk_open().await;
    let stage = |name: &str, seconds| Stage {
        version: "v1.37.0".into(),
        name: name.into(),
        began: ago(seconds),
        generation: 0,
    };
    let stages = vec![stage("control-planes", 600), stage("kubelets", 300)];
    let upgrade = Rollout { to: "v1.37.0".into(), stages, machines: 9, machines_done: 4, ..Default::default() };
    let waits = vec!["w1: <b>budget db</b>".into()];
    let maintenance = Some(ClusterMaintenance { rollout: Some(upgrade), waits, ..ClusterMaintenance::default() });
    let (step, message) = (Step::Failed.into(), "no space left".into());
    let node_maintenance =
        NodeMaintenance { step, message, began: ago(200), drained: ago(100), ..NodeMaintenance::default() };
    let node = Node { maintenance: Some(node_maintenance), ..mk_node(1, "Ready") };
    let page = format!("/machine/{}", node.id);
    add(&pages.fleet_cache, [node]);
    pages
        .fleet_cache
        .change(|records| records.clusters.values_mut().for_each(|it| it.maintenance = maintenance.clone()));
    send_verdict(&pages.fleet_cache);
    for (path, texts) in [
        ("/", ["<span>4 of 9</span>", "upgrade to v1.37.0: kubelets", "&lt;b&gt;budget db"]),
        ("/time", ["prod to v1.37.0", "control-planes: 5m", "drain: 100s"]),
        (&page, ["no space left", "Try again now", "drain: 100s"]),
    ] {
        let body = pages.get(path).await.2;
        assert!(texts.iter().all(|text| body.contains(text)), "{path}: {body}");
    }
}

#[tokio::test]
#[ignore = "e2e: slow"]
async fn overview_shows_which_version_has_reached_which_cluster() {
    let pages = mk_open().await;
    let rollout = Some(Rollout { to: "v1.36.10".into(), ..Rollout::default() });
    let waiting = ClusterMaintenance { rollout, waits: vec!["<b>window</b>".into()], ..ClusterMaintenance::default() };
    let clusters = [("prod", "v1.36.9", Some(waiting)), ("staging", "v1.36.10", None)];
    pages.fleet_cache.change(|records| {
        records.clusters.clear();
        for (name, version, maintenance) in clusters.clone() {
            let cluster =
                Cluster { id: name.into(), running_version: version.into(), maintenance, ..Cluster::default() };
            records.clusters.insert(name.into(), cluster);
        }
    });
    send_verdict(&pages.fleet_cache);
    for path in ["/", "/clusters"] {
        let body = pages.get(path).await.2;
        let section = body.split("id=\"fleet-versions\"").nth(1).unwrap().split("</section>").next().unwrap();
        let cells: Vec<Vec<&str>> = section.split("<tr>").skip(2).map(|row| row.split("<td").collect()).collect();
        assert_eq!(cells.len(), 2, "{section}");
        let (newest, oldest) = (&cells[0], &cells[1]);
        assert!(newest[0].contains("v1.36.10") && newest[1].contains(">staging<"), "{section}");
        assert!(newest[2].contains(">prod<") && newest[2].contains("&lt;b&gt;window"), "{section}");
        assert!(
            oldest[0].contains("v1.36.9") && oldest[1].contains(">prod<") && !oldest[2].contains("<a"),
            "{section}"
        );
    }
}
