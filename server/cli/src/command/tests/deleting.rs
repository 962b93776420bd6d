//! Tests of cluster deletion and node removal.

use muster_proto::admin::v1::Token;
use tonic::Status;

use super::{Exit, World, mk_cluster, mk_node, mk_world, run, run_with};

fn world() -> World {
    let mut world = mk_world();
    world.nodes.iter_mut().for_each(|node| node.cluster = "prod".into());
    let token = |state: &str| Token {
        state: muster_proto::admin::v1::token::State::from_str_name(state).unwrap().into(),
        ..Token::default()
    };
    world.tokens = vec![token("Live"), token("Present"), token("Spent")];
    world
}

#[tokio::test]
async fn cluster_delete_shows_summary_and_requires_confirmation() {
    let refused = run("cluster delete prod", world()).await;
    assert_eq!(refused.failure().exit, Exit::Usage);
    let refused = run_with("cluster delete prod", world(), Some("n\n")).await;
    assert_eq!(refused.failure().exit, Exit::Failed);
    assert!(
        refused.err.contains("the records of 2 nodes (1 of them Ready), 2 live tokens, and its CA keys"),
        "{}",
        refused.err
    );
    assert!(
        refused.err.contains("muster fleet backup") && refused.err.contains("Delete cluster prod?"),
        "{}",
        refused.err
    );
    assert!(refused.fake.world().changes.is_empty());

    let result = run("cluster delete prod --yes --reason rebuilt", world()).await;
    assert_eq!((result.outcome.is_ok(), result.out.as_str()), (true, "cluster/prod deleted\n"));
    assert!(
        result.err.contains("its CA keys")
            && result.err.contains("docs/admin/uninstall.md")
            && !result.err.contains("reset"),
        "{}",
        result.err
    );
    assert_eq!(result.fake.world().changes, ["delete-cluster c-prod force=false rebuilt"]);
}

#[tokio::test]
async fn cluster_delete_says_that_it_deletes_the_etcd_snapshots() {
    use muster_proto::admin::v1::{EtcdSnapshot, EtcdSnapshots};
    let (mut world, pinned) = (world(), EtcdSnapshot { pins: vec!["user".into()], ..EtcdSnapshot::default() });
    world.clusters[0].snapshots =
        Some(EtcdSnapshots { items: vec![pinned, EtcdSnapshot::default()], ..EtcdSnapshots::default() });
    let refused = run_with("cluster delete prod", world, Some("n\n")).await;
    assert!(
        refused.err.contains("All 2 etcd snapshots of cluster prod (1 of them pinned) will be deleted"),
        "{}",
        refused.err
    );
}

#[tokio::test]
async fn cluster_delete_summary_does_not_count_nodes_of_other_clusters() {
    let mut world = world();
    world.clusters.push(mk_cluster("lab"));
    world.nodes.push(mk_node("bb02", "n9", "Ready"));
    let result = run("cluster delete lab --yes --force", world).await;
    assert!(result.err.contains("the records of 0 nodes"), "{}", result.err);
    assert_eq!(result.fake.world().changes, ["delete-cluster c-lab force=true"]);
}

#[tokio::test]
async fn error_for_a_taken_cluster_name_suggests_apply_or_delete() {
    let taken = World { refuse: Some(Status::already_exists("cluster \"prod\" exists already")), ..world() };
    let result = run("cluster create prod --endpoint k8s.prod:6443 --kubernetes v1.36.2", taken).await;
    assert_eq!(result.failure().exit, Exit::Conflict);
    let next = result.failure().next.clone().unwrap_or_default();
    assert!(next.contains("muster cluster delete prod"), "{next:?}");
    assert!(next.contains("muster cluster apply -f FILE changes it"), "{next:?}");
}

#[tokio::test]
async fn forgetting_a_node_prints_what_remains_and_how_to_add_it_back() {
    let mut world = world();
    world.nodes[0].pool = "worker".into();
    let result = run("node remove n1 --forget --yes", world).await;
    assert!(result.err.contains("Its Node remains"), "{}", result.err);
    assert!(result.err.contains("--cluster prod --pool worker --name n1"), "{}", result.err);
    // A machine pending approval has no pool and nothing to clean up.
    let result = run("node remove aa01 --forget --yes", mk_world()).await;
    assert!(!result.err.contains("remains") && !result.err.contains("--pool"), "{}", result.err);
}
