//! Tests of lookup by name, and shell completion.

use muster_proto::admin::v1::{AddonStatus, EtcdSnapshot};

use super::*;
use crate::command::completion::NameCompletion;

#[tokio::test]
async fn get_and_describe_serve_the_parts_of_a_cluster() {
    let world = || {
        let mut cluster = mk_cluster("prod");
        cluster.addons = vec![AddonStatus { name: "cni".into(), mode: "managed".into(), ..AddonStatus::default() }];
        let snapshot = |number| EtcdSnapshot { number, node_name: "cp1".into(), ..EtcdSnapshot::default() };
        cluster.snapshots.get_or_insert_default().items = vec![snapshot(4), snapshot(41)];
        World { clusters: vec![cluster], ..mk_world() }
    };
    for (line, names) in [
        ("get addons", "addon/prod/cni\n"),
        ("get snapshots", "snapshot/prod/4\nsnapshot/prod/41\n"),
        ("get snapshot 4 --cluster prod", "snapshot/prod/4\n"),
        ("describe snapshot/prod/41", "snapshot/prod/41\n"),
    ] {
        assert_eq!(run(&format!("{line} -o name"), world()).await.out, names, "{line}");
    }
    for (line, field) in [
        ("describe addon cni", "Mode: managed"),
        ("describe snapshot 41", "Node name: cp1"),
        ("describe pool w", "Cluster: prod"),
    ] {
        let out = run(line, world()).await.out;
        assert!(out.split_whitespace().collect::<Vec<_>>().join(" ").contains(field), "{line}: {out}");
    }
    assert_eq!(run("describe addon dns", world()).await.failure().message, "no addon \"dns\"");
    for line in ["get addons --stale", "get addons --node n1", "get addons -l a=b"] {
        assert_eq!(run(line, world()).await.failure().exit, Exit::Usage, "{line}");
    }
}

#[tokio::test]
async fn describe_command_finds_a_resource_by_name_without_being_given_its_kind() {
    for (name, found) in [("n1", "node/"), ("aa0", "node/"), ("prod", "cluster/prod")] {
        let result = run(&format!("describe {name} -o name"), mk_world()).await;
        assert!(result.out.starts_with(found), "{name}: {:?} {}", result.outcome, result.out);
    }
    let result = run("describe 7f", mk_world()).await;
    assert_eq!(result.failure().message, "\"7f\" matches 2 resources:\n  node/7f3c (n1)\n  node/7f99 (n2)");
    // A machine that reports a cluster's name as its hostname does not shadow the cluster.
    let mut world = mk_world();
    world.nodes[2].facts = Some(Facts { hostname: "prod".into(), ..Facts::default() }.into());
    let result = run("describe prod", world).await;
    assert_eq!(result.failure().message, "\"prod\" matches 2 resources:\n  cluster/prod\n  node/aa01");
    assert_eq!(run("describe nobody", mk_world()).await.failure().exit, Exit::Conflict);
}

#[tokio::test]
async fn shell_completion_offers_resource_names_only_for_arguments_that_take_one() {
    let mut world = mk_world();
    world.nodes.push(mk_node("bb02", "n$(reboot)", "Ready"));
    let (session, _fake) = mk_session(world).await;
    let lines = [
        ("node lock ", "aa01 n1 n2"),
        ("node approve --role worker a", "aa01"),
        ("node inspect n", "n1 n2"),
        ("events --node n", "n1 n2"),
        ("logs n", "n1 n2"),
        ("get nodes n", "n1 n2"),
        ("get clusters ", "prod"),
        ("get nodes --cluster ", "prod"),
        ("cluster delete p", "prod"),
        ("cluster etcd defragment ", "prod"),
        ("describe ", "aa01 n1 n2 prod"),
        ("describe node/n", "node/n1 node/n2"),
        ("describe cluster ", "prod"),
        ("wait c", "cluster/prod"),
    ];
    for (line, names) in lines {
        let wanted = NameCompletion::at_end_of(&format!("muster {line}")).unwrap_or_else(|| panic!("{line:?}"));
        assert_eq!(Vec::from_iter(wanted.names(&session).await.unwrap()).join(" "), names, "{line:?}");
    }
    for line in ["", "node ", "get ", "get tokens ", "cluster create ", "node lock --re", "node lock n1 --reason "] {
        assert!(NameCompletion::at_end_of(&format!("muster {line}")).is_none(), "{line:?} asks a server");
    }
}
