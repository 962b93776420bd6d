//! Clusters that go.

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
async fn whoever_deletes_a_cluster_is_told_what_goes_with_it_and_asked() {
    let refused = run("cluster delete prod", world()).await;
    assert_eq!(refused.failure().exit, Exit::Usage);
    let refused = run_with("cluster delete prod", world(), Some("n\n")).await;
    assert_eq!(refused.failure().exit, Exit::Failed);
    assert!(
        refused.err.contains("the records of 2 nodes (1 of them Ready), 2 live tokens, and the keys"),
        "{}",
        refused.err
    );
    assert!(refused.err.contains("muster backup") && refused.err.contains("Delete cluster prod?"), "{}", refused.err);
    assert!(refused.fake.world().changes.is_empty());

    let ran = run("cluster delete prod --yes --reason rebuilt", world()).await;
    assert_eq!((ran.outcome.is_ok(), ran.out.as_str()), (true, "cluster/prod deleted\n"));
    assert!(
        ran.err.contains("the keys of its authorities")
            && ran.err.contains("Leaving Muster")
            && !ran.err.contains("reset"),
        "{}",
        ran.err
    );
    assert_eq!(ran.fake.world().changes, ["delete-cluster c-prod force=false rebuilt"]);
}

#[tokio::test]
async fn only_the_nodes_of_the_cluster_itself_count() {
    let mut world = world();
    world.clusters.push(mk_cluster("lab"));
    world.nodes.push(mk_node("bb02", "n9", "Ready"));
    let ran = run("cluster delete lab --yes --force", world).await;
    assert!(ran.err.contains("the records of 0 nodes"), "{}", ran.err);
    assert_eq!(ran.fake.world().changes, ["delete-cluster c-lab force=true"]);
}

#[tokio::test]
async fn whoever_builds_a_cluster_again_is_told_how_its_name_is_freed() {
    let taken = World { refuse: Some(Status::already_exists("cluster \"prod\" exists already")), ..world() };
    let ran = run("cluster create prod --endpoint k8s.prod:6443 --kubernetes v1.36.2", taken).await;
    assert_eq!(ran.failure().exit, Exit::Conflict);
    let next = ran.failure().next.clone().unwrap_or_default();
    assert!(next.contains("muster cluster delete prod"), "{next:?}");
    assert!(next.contains("muster cluster apply -f FILE changes it"), "{next:?}");
}

#[tokio::test]
async fn whoever_removes_a_node_is_told_what_has_to_be_cleaned_and_where_it_was() {
    let mut world = world();
    world.nodes[0].pool = "worker".into();
    let ran = run("node remove n1 --yes", world).await;
    assert!(ran.err.contains("kubeadm reset -f"), "{}", ran.err);
    assert!(ran.err.contains("--cluster prod --pool worker --name n1"), "{}", ran.err);
    // A machine that waits for an operator has neither a place nor anything to clean.
    let ran = run("node remove aa01 --yes", mk_world()).await;
    assert!(!ran.err.contains("kubeadm reset") && !ran.err.contains("--pool"), "{}", ran.err);
}
