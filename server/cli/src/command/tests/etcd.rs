//! Tests of listing, describing and removing etcd members.

use muster_proto::admin::v1::{Etcd, EtcdMember};

use super::*;

fn mk_member(id: &str, name: &str, role: &str, healthy: bool) -> EtcdMember {
    EtcdMember {
        id: id.into(),
        name: name.into(),
        peer_urls: vec!["https://192.0.2.1:2380".into()],
        role: role.into(),
        started: !name.is_empty(),
        healthy,
        removing: name.is_empty(),
        version: if healthy { "3.6.5" } else { "" }.into(),
    }
}

fn mk_observed(problem: &str) -> World {
    let members = vec![
        mk_member("8e9e05c52164694d", "cp1", "voter", true),
        mk_member("8e9e22", "cp2", "voter", false),
        mk_member("f1", "", "learner", false),
    ];
    let problem_since = if problem.is_empty() { None } else { ago(30) };
    let etcd = Some(Etcd { members, since: ago(60), problem: problem.into(), problem_since });
    let cluster = Cluster { etcd, ..mk_cluster("prod") };
    World { clusters: vec![cluster], ..World::default() }
}

const TABLE: &str = "ID                 NAME     ROLE      HEALTHY   VERSION   PEER-URLS                NOTE\n\
     8e9e05c52164694d   cp1      voter     yes       3.6.5     https://192.0.2.1:2380   <none>\n\
     8e9e22             cp2      voter     no        <none>    https://192.0.2.1:2380   <none>\n\
     f1                 <none>   learner   no        <none>    https://192.0.2.1:2380   being removed\n";

#[tokio::test]
async fn etcd_list_shows_members_and_warns_if_the_member_list_is_stale() {
    for line in ["get etcd-members", "get etcd-members --cluster prod"] {
        let result = run(line, mk_observed("")).await;
        assert_eq!((result.out.as_str(), result.err.as_str()), (TABLE, ""), "{line}: {:?}", result.outcome);
    }
    let result = run("get etcd-members --cluster prod", mk_observed("192.0.2.1 port 2379: no answer in time")).await;
    assert_eq!(result.out, TABLE);
    assert!(result.err.contains("no answer in time; showing the last known list"), "{}", result.err);
    let result = run("get etcd-members --cluster prod -o json", mk_observed("")).await;
    let value: serde_json::Value = serde_json::from_str(&result.out).unwrap();
    assert_eq!((&value["kind"], &value["members"][2]["removing"]), (&"Etcd".into(), &true.into()));
    assert_eq!(
        run("get etcd-members --cluster prod -o name", mk_observed("")).await.out,
        "etcd/8e9e05c52164694d\netcd/8e9e22\netcd/f1\n"
    );
    let described = run("describe cluster prod", mk_observed("refused")).await.out;
    assert!(described.contains("Etcd:\n") && described.contains("8e9e05c52164694d   cp1"), "{described}");
    assert!(described.contains("refused; showing the last known list"), "{described}");
}

#[tokio::test]
async fn etcd_list_fails_with_an_explanation_if_no_members_have_been_observed() {
    let unobserved = World { clusters: vec![mk_cluster("prod")], ..World::default() };
    let result = run("get etcd-members --cluster prod", unobserved).await;
    assert_eq!(result.failure().exit, Exit::Conflict);
    let message = result.failure().message.clone();
    assert_eq!(message, "no etcd status for cluster prod: its members have not been observed yet");
}

#[tokio::test]
async fn etcd_remove_accepts_prefix_and_requires_confirmation() {
    let result = run("cluster etcd remove prod 8e9e0 --yes --reason gone", mk_observed("")).await;
    assert_eq!(result.outcome, Ok(Exit::Done));
    assert_eq!(result.fake.world().changes, ["remove-etcd c-prod 8e9e05c52164694d gone"]);
    assert_eq!(result.out, "etcd/8e9e05c52164694d is being removed\n");
    assert_eq!(result.err, "Next: muster get etcd-members --cluster prod shows when it is gone\n");

    let result = run_with("cluster etcd remove prod f1", mk_observed(""), Some("n\n")).await;
    assert!(
        result
            .err
            .contains("Permanently remove learner f1 (never started, https://192.0.2.1:2380) from the etcd of prod"),
        "{}",
        result.err
    );
    assert!(result.fake.world().changes.is_empty());
    assert_eq!(
        run("cluster etcd remove prod f1", mk_observed("")).await.failure().exit,
        Exit::Usage,
        "cannot prompt without a terminal"
    );
}

#[tokio::test]
async fn etcd_remove_rejects_unknown_or_ambiguous_member() {
    for (line, word) in [
        ("cluster etcd remove prod 77 --yes", "no member"),
        ("cluster etcd remove prod 8e9e --yes", "8e9e05c52164694d, 8e9e22"),
    ] {
        let result = run(line, mk_observed("")).await;
        assert_eq!(result.failure().exit, Exit::Conflict, "{line}");
        assert!(result.failure().message.contains(word), "{}", result.failure().message);
        assert_eq!(result.failure().next.as_deref(), Some("muster get etcd-members --cluster prod"));
        assert!(result.fake.world().changes.is_empty());
    }
}

#[tokio::test]
async fn releasing_the_etcd_join_lock_shows_the_etcd_members_and_requires_confirmation() {
    let lock =
        muster_proto::admin::v1::ClusterLock { kind: "etcd-join".into(), holder: "n2".into(), ..Default::default() };
    let world = || World { locks: vec![lock.clone()], ..mk_observed("") };
    let unasked = run("node release-lock etcd-join", world()).await;
    assert!(unasked.err.contains("learner f1 (never started)"), "{}", unasked.err);
    assert!(unasked.outcome.is_err() && unasked.fake.world().changes.is_empty());
    assert_eq!(
        run("node release-lock etcd-join --yes", world()).await.fake.world().changes,
        ["release-lock etcd-join n2"]
    );
}
