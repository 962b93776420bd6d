//! Tests of node naming, and of commands that act on several nodes.

use muster_proto::admin::v1::NameSuggestion;

use super::*;

fn waits(id: &str, hostname: &str) -> Node {
    let labels = [("rack".to_owned(), id[..2].to_owned())].into();
    Node {
        facts: Some(Facts { hostname: hostname.into(), labels, ..Facts::default() }.into()),
        offer: Some(NameSuggestion { name: hostname.into(), ..NameSuggestion::default() }),
        ..mk_node(id, "", "PendingApproval")
    }
}

fn rack() -> World {
    let nodes = vec![waits("aa01", "h1"), waits("aa02", "h2"), waits("bb03", "ubuntu"), waits("bb04", "ubuntu")];
    World { nodes, ..mk_world() }
}

fn names(result: &CommandResult) -> Vec<String> {
    result.fake.world().approvals.iter().map(|approval| approval.name.clone()).collect()
}

#[tokio::test]
async fn hostname_becomes_the_node_name_only_if_the_user_accepts_it_at_the_prompt() {
    for (answers, name) in [("y\n\n", "h1"), ("y\nNo Name\nw7\n", "w7")] {
        let result = run_with("node approve h1 --role worker", rack(), Some(answers)).await;
        assert!(result.err.contains("Name [h1]: "), "{}", result.err);
        assert_eq!(names(&result), [name]);
    }
    assert!(names(&run_with("node approve h1 --role worker", rack(), Some("y\n")).await).is_empty());
    assert_eq!(names(&run("node approve aa01 --role worker --yes", rack()).await), [""]);
}

#[tokio::test]
async fn bulk_approval_generates_unique_names_for_machines_with_the_same_hostname() {
    let result = run_with("node approve --all --role worker", rack(), Some("y\n")).await;
    assert_eq!(result.err.matches("[y/N]").count(), 1);
    assert!(
        result.err.contains("2 machines claim the name ubuntu") && result.err.contains("sha256:abab"),
        "{}",
        result.err
    );
    assert_eq!(names(&result), ["h1", "h2", "w-nbb03", "w-nbb04"]);
    assert!(names(&run_with("node approve --all --role worker", rack(), Some("n\n")).await).is_empty());
    assert_eq!(names(&run("node approve -l rack=aa --role worker --yes", rack()).await), ["w-naa01", "w-naa02"]);
}

#[tokio::test]
async fn bulk_approval_skips_machines_whose_expected_fingerprint_is_missing_or_different() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("keys");
    std::fs::write(&file, format!("h1 sha256:{}\n", "cd".repeat(32))).unwrap();
    let line = format!("node approve -l rack=aa --role worker --yes --fingerprints {}", file.display());
    let result = run(&line, rack()).await;
    assert!(names(&result).is_empty() && result.err.contains("does not list it"), "{}", result.err);
    std::fs::write(&file, format!("h1 sha256:{}\nh2 sha256:{}\n", "cd".repeat(32), "ab".repeat(32))).unwrap();
    assert_eq!(names(&run(&line, rack()).await), ["w-naa02"]);
}

#[tokio::test]
async fn control_planes_can_be_approved_in_bulk_only_by_naming_each_one() {
    let result = run_with("node approve --all --role control-plane", rack(), Some("y\n")).await;
    assert_eq!((result.failure().exit, names(&result).len()), (Exit::Conflict, 0));
    assert_eq!(names(&run_with("node approve h1 h2 --role control-plane", rack(), Some("y\n")).await), ["h1", "h2"]);
    assert!(names(&run("node approve h1 h2 --role control-plane --yes", rack()).await).is_empty());
    assert_eq!(run("node approve h1 h2 --name x", rack()).await.failure().exit, Exit::Usage);
}

#[tokio::test]
async fn command_on_several_nodes_changes_none_of_them_if_one_is_not_found() {
    let changes = |result: CommandResult| result.fake.world().changes.len();
    assert_eq!(changes(run("node lock n1 n2 n1", mk_world()).await), 2);
    assert_eq!(changes(run("node lock n1 n9", mk_world()).await), 0);
    assert_eq!(changes(run("node deny -l rack=bb --yes", rack()).await), 2);
    assert_eq!(
        run("node lock -l rack=bb --yes", rack()).await.failure().exit,
        Exit::Conflict,
        "pending machines cannot be locked"
    );
    let token = |id: &str| muster_proto::admin::v1::Token { id: id.into(), ..Default::default() };
    let world = World { tokens: vec![token("abcd1234"), token("efgh1234")], ..mk_world() };
    assert_eq!(changes(run("token revoke ab ef --yes", world).await), 2);
}

#[tokio::test]
async fn since_option_accepts_dates_times_and_durations() {
    for since in ["2026-11-22T11:00", "2026-11-22T12:00:00+01:00", "1h"] {
        let result = run(&format!("events --since {since}"), mk_world()).await;
        assert_eq!(result.fake.world().event_requests[0].since, ago(3600), "{since}");
    }
    let result = run("events --since 2026-11-22", mk_world()).await;
    assert_eq!(result.fake.world().event_requests[0].since, ago(12 * 3600));
}

#[tokio::test]
async fn failed_backup_leaves_no_key_file_behind() {
    let directory = tempfile::tempdir().unwrap();
    let result = run(&format!("fleet backup {0}/b --key-file {0}/k", directory.path().display()), mk_world()).await;
    assert!(result.outcome.is_err());
    assert_eq!(std::fs::read_dir(directory.path()).unwrap().count(), 0);
}
