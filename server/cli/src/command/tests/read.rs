//! Tests of the read-only commands: get, describe, status, events, logs and version.

use muster_proto::admin::v1::{
    ClusterLock, Event, LogLine, Token,
    event::{Reason, Type},
};

use super::*;

#[tokio::test]
async fn nodes_are_sorted_by_name_with_unnamed_last() {
    let mut world = mk_world();
    world.nodes.reverse();
    let result = run("get nodes", world).await;
    assert_eq!(result.outcome, Ok(Exit::Done));
    assert_eq!(
        result.out,
        "NAME   ROLE     STATUS            VERSION   AGE\n\
         n1     worker   Ready             <none>    60s\n\
         n2     worker   Joining           <none>    60s\n\
         aa01   worker   PendingApproval   <none>    60s\n"
    );
    assert_eq!(result.err, "");
}

#[tokio::test]
async fn node_table_is_followed_by_suggested_commands() {
    let mut world = mk_world();
    world.nodes[2].next = "muster node approve aa01 --fingerprint sha256:ab".into();
    let result = run("get nodes", world).await;
    assert_eq!(result.err, "Next:\n  muster node approve aa01 --fingerprint sha256:ab\n");
    let mut world = mk_world();
    world.nodes = (0..200)
        .map(|_| Node { next: "muster node approve x".into(), ..mk_node("x", "", "PendingApproval") })
        .collect();
    let result = run("get nodes", world).await;
    assert_eq!(result.err.lines().count(), 10);
    assert!(result.err.contains("and 192 more"), "{}", result.err);
}

#[tokio::test]
async fn pool_role_and_phase_filters_apply_only_to_nodes() {
    let result = run("get nodes --pool gpu --role worker --phase Failed", mk_world()).await;
    let request = result.fake.world().node_requests.remove(0);
    assert_eq!(
        (request.pool.as_str(), request.role.as_str(), request.phase().as_str_name()),
        ("gpu", "worker", "Failed")
    );
    assert_eq!(run("get clusters --pool gpu", mk_world()).await.failure().exit, Exit::Usage);
}

#[tokio::test]
async fn node_can_be_viewed_but_not_modified_by_its_self_reported_hostname() {
    let mut world = mk_world();
    world.nodes[2].facts.as_mut().unwrap().hostname = "h17".into();
    let result = run("get nodes h17 -o name", World { nodes: world.nodes.clone(), ..mk_world() }).await;
    assert_eq!(result.out, "node/aa01\n");
    let result = run("node remove h17 --yes", world).await;
    assert_eq!(result.failure().exit, Exit::Conflict);
    assert!(result.failure().message.contains("aa01 only claims it"), "{}", result.failure());
    assert!(result.fake.world().changes.is_empty());
}

#[tokio::test]
async fn empty_list_prints_message_or_empty_json_list() {
    let result = run("get nodes", World::default()).await;
    assert_eq!(
        (result.out.as_str(), result.err.as_str()),
        ("", "nothing found\nNext: muster cluster create NAME --endpoint HOST:6443 --kubernetes VERSION\n")
    );
    let result = run("get nodes -o json", World::default()).await;
    let value: serde_json::Value = serde_json::from_str(&result.out).unwrap();
    assert_eq!(value, serde_json::json!({"apiVersion": "muster/v1", "kind": "NodeList", "items": []}));
}

#[tokio::test]
async fn getting_a_single_node_prints_it_without_a_list_wrapper() {
    let result = run("get nodes 7f3 -o json", mk_world()).await;
    let value: serde_json::Value = serde_json::from_str(&result.out).unwrap();
    assert_eq!((&value["kind"], &value["id"]), (&"Node".into(), &"7f3c".into()));
    let result = run("get node n1 -o name", mk_world()).await;
    assert_eq!(result.out, "node/7f3c\n");
    let result = run("get node n1 -o yaml", mk_world()).await;
    let value: serde_json::Value = serde_saphyr::from_str(&result.out).unwrap();
    assert_eq!(value["name"], "n1");
}

#[tokio::test]
async fn ambiguous_or_unknown_node_id_exits_with_the_conflict_code() {
    let result = run("get node 7f", mk_world()).await;
    assert_eq!(result.failure().exit, Exit::Conflict);
    assert!(result.failure().message.contains("7f3c (n1), 7f99 (n2)"), "{}", result.failure());
    let result = run("get node zz", mk_world()).await;
    assert_eq!((result.failure().exit, result.failure().message.as_str()), (Exit::Conflict, "no node \"zz\""));
}

#[tokio::test]
async fn label_selector_filters_nodes_but_is_rejected_when_listing_locks() {
    let mut world = mk_world();
    world.nodes[1].facts.as_mut().unwrap().labels.insert("rack".into(), "r1".into());
    let result = run("get nodes -l rack=r1 -o name", world).await;
    assert_eq!(result.out, "node/7f99\n");
    assert_eq!(run("get locks -l rack=r1", mk_world()).await.failure().exit, Exit::Usage);
}

#[tokio::test]
async fn getting_a_single_token_as_json_prints_a_token_list() {
    let token = Token { id: "abcd1234".into(), kind: "enrolment".into(), ..Token::default() };
    let world = || World { tokens: vec![token.clone()], ..mk_world() };
    let value: serde_json::Value = serde_json::from_str(&run("get tokens abcd -o json", world()).await.out).unwrap();
    assert_eq!((&value["kind"], &value["items"][0]["kind"]), (&"TokenList".into(), &"enrolment".into()));
    assert_eq!(run("get tokens -o name", world()).await.out, "token/abcd1234\n");
}

#[tokio::test]
async fn clusters_pools_and_locks_are_listed() {
    assert_eq!(run("get clusters -o name", mk_world()).await.out, "cluster/prod\n");
    assert_eq!(run("get pools -o name", mk_world()).await.out, "pool/prod/cp\npool/prod/w\n");
    let value: serde_json::Value = serde_json::from_str(&run("get pool w -o json", mk_world()).await.out).unwrap();
    assert_eq!((&value["kind"], &value["cluster"], &value["role"]), (&"Pool".into(), &"prod".into(), &"worker".into()));
    assert_eq!(run("get pool zz", mk_world()).await.failure().exit, Exit::Conflict);
    let lock = ClusterLock { cluster: "prod".into(), kind: "init".into(), ..ClusterLock::default() };
    let world = World { locks: vec![lock], ..mk_world() };
    assert_eq!(run("get locks -o name", world).await.out, "lock/prod/init\n");
}

#[tokio::test]
async fn node_watch_prints_the_header_once_and_then_only_changed_rows() {
    let mut world = mk_world();
    world.node_updates = vec![mk_node("7f3c", "n1", "Ready"), mk_node("7f99", "n2", "Ready")];
    let (out, _) = run_until("get nodes -w", world, |written| written.out().lines().count() == 5).await;
    let lines: Vec<Vec<&str>> = out.lines().map(|line| line.split_whitespace().take(3).collect()).collect();
    assert_eq!(
        lines,
        [
            ["NAME", "ROLE", "STATUS"],
            ["n1", "worker", "Ready"],
            ["n2", "worker", "Joining"],
            ["aa01", "worker", "PendingApproval"],
            ["n2", "worker", "Ready"],
        ]
    );
    let column = |line: &str, word: &str| line.find(word).unwrap();
    let lines: Vec<&str> = out.lines().collect();
    assert_eq!(column(lines[0], "STATUS"), column(lines[4], "Ready"));
}

#[tokio::test]
async fn json_watch_prints_one_document_per_line() {
    let (out, _) = run_until("get nodes -w -o json", mk_world(), |written| written.out().lines().count() == 3).await;
    for line in out.lines() {
        let value: serde_json::Value = serde_json::from_str(line).unwrap();
        assert_eq!(value["kind"], "Node");
    }
}

#[tokio::test]
async fn watch_reports_additions_and_removals_across_reconnect() {
    let (session, fake) = mk_session(mk_world()).await;
    let cli = parse("get clusters -w -o name");
    let (mut console, written) = mk_console(cli.globals.output);
    let running = Box::pin(call(cli.command, &session, &cli.globals, &mut console));
    let changing = async {
        while written.out().is_empty() {
            tokio::task::yield_now().await;
        }
        fake.world().clusters.push(mk_cluster("lab"));
        while written.out() != "cluster/prod\ncluster/lab\n" {
            tokio::task::yield_now().await;
        }
        let before = fake.world().calls;
        fake.world().refuse = Some(tonic::Status::unavailable("it stops"));
        fake.world().clusters.remove(0);
        while fake.world().calls == before {
            tokio::task::yield_now().await;
        }
        fake.world().refuse = None;
        while written.err().is_empty() {
            tokio::task::yield_now().await;
        }
        assert_eq!(written.err(), "cluster/prod is no longer in this list\n");
        assert_eq!(written.out(), "cluster/prod\ncluster/lab\n", "what has not changed is not printed again");
        let revisions: Vec<_> = fake.world().watch_requests.iter().map(|request| request.revision.clone()).collect();
        assert_eq!(revisions, ["", "7"]);
    };
    tokio::select! {
        outcome = running => panic!("it ended: {:?}", outcome.err()),
        () = changing => {}
    }
}

#[tokio::test]
#[ignore = "e2e: slow"]
async fn watch_reports_a_node_that_was_removed_while_the_server_was_unreachable() {
    let (session, fake) = mk_session(mk_world()).await;
    let cli = parse("get nodes -w");
    let (mut console, written) = mk_console(cli.globals.output);
    let running = Box::pin(call(cli.command, &session, &cli.globals, &mut console));
    let until = async |is_so: &dyn Fn() -> bool| {
        let mut poll = tokio::time::interval(std::time::Duration::from_millis(20));
        while !is_so() {
            poll.tick().await;
        }
    };
    let changing = async {
        until(&|| !written.out().is_empty()).await;
        fake.world().refuse = Some(tonic::Status::unavailable("it stops"));
        until(&|| written.err().contains("the output may be out of date")).await;
        fake.world().nodes.remove(0);
        fake.world().refuse = None;
        until(&|| written.err().contains("no longer")).await;
        assert!(written.err().ends_with("reconnected to a server\nnode/n1 is no longer in this list\n"));
    };
    tokio::select! {
        outcome = running => panic!("it ended: {:?}", outcome.err()),
        () = changing => {}
    }
}

#[tokio::test]
async fn node_list_shows_the_message_of_a_pending_machine_only_if_it_resembles_a_removed_node() {
    for matches_removed_node in [false, true] {
        let mut world = mk_world();
        let node = &mut world.nodes[2];
        (node.next, node.from, node.message) = ("approve it".into(), "192.0.2.9".into(), "any words".into());
        node.matches_removed_node = matches_removed_node;
        assert_eq!(run("get nodes -o wide", world).await.err.contains("any words"), matches_removed_node);
    }
}

#[tokio::test]
async fn node_description_ends_with_its_events_and_a_suggested_next_step() {
    let mut world = mk_world();
    world.nodes[2].next = "muster node approve aa01".into();
    world.events = vec![Event { reason: Reason::NodeApproved.into(), at: ago(5), ..Event::default() }];
    let result = run("describe node aa01", world).await;
    assert!(result.out.contains("Key fingerprint:  sha256:abab"), "{}", result.out);
    let end: Vec<&str> = result.out.lines().rev().take(3).collect();
    assert_eq!(end[0], "Next: muster node approve aa01");
    assert!(end[1].contains("NodeApproved"), "{}", result.out);
    assert_eq!(result.fake.world().event_requests[0].node, "aa01");
}

#[tokio::test]
async fn describe_command_accepts_kind_and_name_separated_by_a_slash_or_a_space() {
    for line in ["describe cluster prod", "describe cluster/prod"] {
        assert!(run(line, mk_world()).await.out.starts_with("Name:             prod\n"), "{line}");
    }
    for line in ["describe node", "describe pod w", "describe node/a b"] {
        assert_eq!(run(line, mk_world()).await.failure().exit, Exit::Usage, "{line}");
    }
}

#[tokio::test]
async fn status_prints_summary_and_sets_exit_code() {
    let result = run("status", mk_world()).await;
    assert!(result.outcome == Ok(Exit::NeedsAttention) && result.out.starts_with("1 problem: "), "{}", result.out);
    assert_eq!(result.fake.world().calls, 1, "no list is fetched");
    let result = run("status", World { nodes: Vec::new(), ..mk_world() }).await;
    assert_eq!(result.outcome, Ok(Exit::Done));
    assert!(result.out.contains("server 1 (this one)"), "{}", result.out);
    let sealed = World { status: Status { sealed: true, ..mk_status() }, ..World::default() };
    let result = run("status -o json", sealed).await;
    assert_eq!(result.outcome, Ok(Exit::Sealed));
    let value: serde_json::Value = serde_json::from_str(&result.out).unwrap();
    assert_eq!((&value["kind"], &value["sealed"]), (&"Status".into(), &true.into()));
}

#[tokio::test]
async fn events_are_filtered_by_node_and_time() {
    let world = World { events: vec![Event { sequence: 4, ..Event::default() }], ..mk_world() };
    let result = run("events --node n1 --since 1h -o name", world).await;
    assert_eq!(result.out, "event/4\n");
    let request = result.fake.world().event_requests[0].clone();
    assert_eq!((request.node.as_str(), request.since), ("7f3c", ago(3600)));
}

#[tokio::test]
async fn event_is_still_printed_if_the_client_does_not_know_its_reason_code() {
    let events = vec![Event { reason: 9_999, message: "news".into(), ..Event::default() }];
    let result = run("events -o json", World { events, ..mk_world() }).await;
    assert!(result.out.contains("news") && result.out.contains("Unspecified"), "{:?} {}", result.outcome, result.out);
}

#[tokio::test]
async fn event_watch_streams_events() {
    let event = |sequence| Event { sequence, at: ago(1), r#type: Type::Normal.into(), ..Event::default() };
    let world = World { events: vec![event(1), event(2)], ..mk_world() };
    let (out, _) = run_until("events -w", world, |written| written.out().lines().count() == 3).await;
    assert!(out.starts_with("AGE "), "{out}");
}

#[tokio::test]
async fn logs_escape_terminal_control_sequences() {
    let line = LogLine { at: ago(0), step: "join".into(), text: "[preflight] \u{1b}]0;x\u{7} ok".into() };
    let world = || World { logs: vec![line.clone()], ..mk_world() };
    let result = run("logs node/n1", world()).await;
    assert_eq!((result.outcome, result.out.as_str()), (Ok(Exit::Done), "[preflight] \\u{1b}]0;x\\u{7} ok\n"));
    let result = run("logs n1 -o wide", world()).await;
    assert!(result.out.starts_with("2026-11-22T12:00:00Z join [preflight]"), "{}", result.out);
}

#[tokio::test]
async fn version_prints_client_version_when_server_is_unreachable() {
    let result = run("version", mk_world()).await;
    assert_eq!(result.out, "client: 0.1.0\nserver: 0.1.0\n");
    let result =
        run("version -o json", World { refuse: Some(tonic::Status::unavailable("x")), ..World::default() }).await;
    assert_eq!(result.failure().exit, Exit::Unreachable);
    let value: serde_json::Value = serde_json::from_str(&result.out).unwrap();
    assert_eq!(value, serde_json::json!({"apiVersion": "muster/v1", "kind": "Version", "client": "0.1.0"}));
}

#[tokio::test]
async fn grpc_errors_map_to_exit_codes_and_keep_message() {
    let refusals = [
        (tonic::Status::permission_denied("users only"), Exit::NotAllowed),
        (tonic::Status::unavailable("no leader"), Exit::Unreachable),
        (tonic::Status::invalid_argument("bad"), Exit::Invalid),
    ];
    for (refusal, exit) in refusals {
        let message = refusal.message().to_owned();
        let result = run("get nodes", World { refuse: Some(refusal), ..World::default() }).await;
        assert_eq!(result.failure().exit, exit);
        assert!(result.failure().message.contains(&message), "{}", result.failure());
    }
}

#[tokio::test]
async fn status_command_prints_stale_data_and_exits_with_an_error_if_there_is_no_quorum() {
    let status = Status { stale: true, ..mk_status() };
    let result = run("status", World { status, ..mk_world() }).await;
    assert_eq!(result.outcome, Ok(Exit::Unreachable));
    assert!(result.out.contains("none with quorum"), "{}", result.out);
    assert_eq!(result.fake.world().calls, 2, "one call that requires quorum, then one that does not");
}

#[tokio::test]
async fn audit_list_prints_a_table_and_audit_export_prints_the_log_unchanged() {
    let record = r#"{"sequence":1,"at_ms":1795305600000,"by":"spiffe://f/user/ann","action":"ApproveNode","what":"node n7","previous":"00"}"#;
    let record = record.replace("\"00\"", &format!("\"{}\"", "0".repeat(64)));
    let world = || World { audit: vec![record.clone(), "{\"signed\":1}".to_owned()], ..mk_world() };
    let listed = run("fleet audit list", world()).await;
    assert_eq!(
        listed.out,
        "AT                     BY         ACTION        WHAT\n\
         2026-11-22T00:00:00Z   user ann   ApproveNode   node n7\n"
    );
    let exported = run("fleet audit export", world()).await;
    assert_eq!(exported.out, format!("{record}\n{{\"signed\":1}}\n"));
}

#[tokio::test]
async fn audit_export_that_ends_with_a_full_block_has_no_empty_line() {
    let line = "x".repeat(100_000);
    let exported = run("fleet audit export", World { audit: vec![line.clone(); 2], ..mk_world() }).await;
    assert!(exported.out == format!("{line}\n{line}\n"));
}

#[tokio::test]
async fn dashboard_link_goes_to_stdout_and_instructions_to_stderr() {
    let result = run("dashboard --link", World::default()).await;
    assert_eq!(result.out, "https://m/sign-in?code=1\n");
    assert!(
        result.err.starts_with("Open this link on the other device and press the button: it works once"),
        "{}",
        result.err
    );
}
