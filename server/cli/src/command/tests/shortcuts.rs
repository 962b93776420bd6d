//! Tests of command aliases, lookup by bare name, and shell completion.

use super::*;
use crate::command::completion::NameCompletion;

#[tokio::test]
async fn command_aliases_print_the_same_output_as_the_commands_they_stand_for() {
    let shortcuts = [
        ("node list", "get nodes"),
        ("nodes", "get nodes"),
        ("node list n2 -o name", "get nodes n2 -o name"),
        ("node describe n1", "describe node n1"),
        ("lock list", "get locks"),
    ];
    for (shortcut, same) in shortcuts {
        let (shortcut, same) = (run(shortcut, mk_world()).await, run(same, mk_world()).await);
        assert_eq!((shortcut.outcome, shortcut.out, shortcut.err), (Ok(Exit::Done), same.out, same.err));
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
        ("node list n", "n1 n2"),
        ("get clusters ", "prod"),
        ("get nodes --cluster ", "prod"),
        ("cluster delete p", "prod"),
        ("etcd list ", "prod"),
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
