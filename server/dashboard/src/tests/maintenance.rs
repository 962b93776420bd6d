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
