//! Tests of inventory import and batch approval.

use muster_model::{ClusterSpec, Pool, Role};
use muster_proto::admin::v1::ApplyClusterResponse;

use super::*;

fn mk_rack() -> World {
    let mut pool = Pool::new("w", Role::Worker);
    pool.nodes.push(muster_model::NamedNode {
        address: "192.0.2.12".into(),
        ..muster_model::NamedNode::new("w1".to_owned().try_into().unwrap())
    });
    let spec = ClusterSpec { name: "prod".into(), pools: vec![pool], ..ClusterSpec::default() };
    let cluster = Cluster { spec: Some((&spec).into()), ..mk_cluster("prod") };
    let waiting = |id: &str, name: &str| Node {
        suggested_name: name.into(),
        cluster: "prod".into(),
        pool: "w".into(),
        ..mk_node(id, "", "PendingApproval")
    };
    let applied = ApplyClusterResponse { outcome: "configured".into(), ..ApplyClusterResponse::default() };
    let nodes = vec![waiting("aa01", "w1"), waiting("aa02", "w2"), waiting("aa03", "")];
    World { clusters: vec![cluster], nodes, applied, ..mk_world() }
}

#[tokio::test]
async fn inventory_import_adds_nodes_to_the_cluster_spec_without_approving_them() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("rack.csv");
    std::fs::write(&path, "name,mac\nw2,52:54:00:00:00:02\n").unwrap();
    let result = run(&format!("node import {} --dry-run", path.display()), mk_rack()).await;
    assert_eq!(result.out, "cluster/prod configured (dry run)\n");
    let world = result.fake.world();
    let spec = crate::show::spec(&Cluster { spec: world.apply_requests[0].spec.clone(), ..Cluster::default() });
    assert_eq!(spec.pools[0].nodes.iter().map(|node| node.name.as_str()).collect::<Vec<_>>(), ["w1", "w2"]);
    assert!(world.apply_requests[0].dry_run && world.apply_requests[0].tokens.is_empty() && world.approvals.is_empty());
}

#[tokio::test]
async fn approving_by_inventory_skips_machines_that_are_not_listed_in_the_cluster_file() {
    let result = run("node approve --matching --yes", mk_rack()).await;
    assert!(result.err.contains("it does not have 192.0.2.12"), "{}", result.err);
    let world = result.fake.world();
    let approved: Vec<&str> = world.approvals.iter().map(|approval| approval.node.as_str()).collect();
    assert_eq!(approved, ["aa01", "aa02"], "the third is named nowhere");
    let targets = world.approvals.iter().map(|it| [&it.cluster, &it.pool, &it.name].map(String::as_str));
    assert_eq!(targets.collect::<Vec<_>>(), [["prod", "w", "w1"], ["prod", "w", "w2"]], "what was on the screen");
    assert!(world.approvals.iter().all(|approval| approval.facts_revision == 3));
}

#[tokio::test]
async fn workers_that_enrol_again_can_be_approved_under_their_previous_names() {
    let facts = |serial: &str| muster_model::Facts { serial: serial.into(), ..Default::default() };
    let of = |id: &str, name: &str, phase: &str, serial: &str| Node {
        cluster: "prod".into(),
        pool: "w".into(),
        facts: Some(facts(serial).into()),
        ..mk_node(id, name, phase)
    };
    let waits = |id: &str, was: &str, serial: &str| Node {
        previous_name: was.into(),
        previous_cluster: "prod".into(),
        ..of(id, "", "PendingApproval", serial)
    };
    let nodes = vec![
        of("aa01", "w1", "Ready", "S1"),
        of("aa02", "w2", "Ready", "S2"),
        waits("bb01", "w1", "S1"),
        waits("bb02", "w2", "S9"),
        waits("bb03", "", "S3"),
    ];
    let result = run("node approve --returned --yes", World { nodes, ..mk_world() }).await;
    assert!(result.err.contains("serial was \"S2\", is \"S9\"") && !result.err.contains("\"S1\""), "{}", result.err);
    let approvals = &result.fake.world().approvals;
    let names: Vec<(&str, &str)> = approvals.iter().map(|it| (it.node.as_str(), it.name.as_str())).collect();
    assert_eq!(names, [("bb01", "w1"), ("bb02", "w2")]);
    assert!(approvals.iter().all(|approval| approval.replace));
}

#[tokio::test]
async fn bulk_approval_by_inventory_skips_a_worker_whose_fingerprint_was_not_provided() {
    let (directory, mut world, key) = (tempfile::tempdir().unwrap(), mk_rack(), format!("sha256:{}", "ab".repeat(32)));
    world.nodes[0].key_fingerprint.clone_from(&key);
    let path = directory.path().join("keys");
    std::fs::write(&path, format!("w1 {key}\n")).unwrap();
    let result = run(&format!("node approve --matching --yes --fingerprints {}", path.display()), world).await;
    assert!(result.failure().exit == Exit::Conflict && result.err.contains("does not list it"), "{}", result.err);
    assert_eq!(result.fake.world().approvals.iter().map(|it| it.name.as_str()).collect::<Vec<_>>(), ["w1"]);
}
