//! Tests of listing, approving, promoting and removing servers, and of leadership transfer.

use muster_proto::admin::v1::{Server, ServerList};

use super::*;

fn mk_server(id: u64, state: &str, role: &str) -> Server {
    Server {
        id,
        address: format!("10.0.0.{id}:9446"),
        state: muster_proto::admin::v1::server::State::from_str_name(state).unwrap().into(),
        role: role.into(),
        wanted: role.into(),
        version: "0.2.0".into(),
        key_fingerprint: format!("sha256:{}", "ab".repeat(32)),
        seen: ago(60),
        ..Server::default()
    }
}

fn mk_servers() -> World {
    let place =
        |server: Server, lag| Server { term: Some(3), index: Some(100 - lag), lag_entries: Some(lag), ..server };
    let items = vec![
        place(mk_server(1, "Leader", "voter"), 0),
        place(mk_server(2, "Follower", "voter"), 4),
        mk_server(3, "Learner", "learner"),
        Server { wanted: "pending".into(), requested_from: "192.0.2.7".into(), ..mk_server(4, "Pending", "") },
    ];
    let servers =
        ServerList { items, answered_by: 1, leader_id: 1, raft_term: 3, applied_index: 100, ..ServerList::default() };
    let status = Status { servers: servers.items.clone(), ..mk_status() };
    World { servers, status, ..World::default() }
}

#[tokio::test]
async fn server_list_shows_raft_term_index_and_lag_or_marks_them_as_unknown() {
    let table = "ID   ADDRESS         STATE      ROLE      TERM      INDEX     LAG       VERSION\n\
                 1    10.0.0.1:9446   Leader     voter     3         100       0         0.2.0\n\
                 2    10.0.0.2:9446   Follower   voter     3         96        4         0.2.0\n\
                 3    10.0.0.3:9446   Learner    learner   unknown   unknown   unknown   0.2.0\n\
                 4    10.0.0.4:9446   Pending    <none>    <none>    <none>    <none>    0.2.0\n";
    let result = run("get servers", mk_servers()).await;
    assert_eq!(result.out, table, "{:?}", result.outcome);
    assert!(!result.fake.world().server_requests[0].stale);
    let result = run("get servers -o name", mk_servers()).await;
    assert_eq!(result.out, "server/1\nserver/2\nserver/3\nserver/4\n");
    assert_eq!(run("get servers -l a=b", mk_servers()).await.failure().exit, Exit::Usage);
}

#[tokio::test]
async fn stale_server_list_is_marked_in_text_and_json() {
    let result = run("get servers --stale --all", mk_servers()).await;
    assert!(
        result.err.ends_with("stale: local state of server 1 at index 100, not confirmed by a quorum\n"),
        "{}",
        result.err
    );
    let request = result.fake.world().server_requests[0];
    assert!(request.stale && request.removed);
    let result = run("get servers --stale -o json", mk_servers()).await;
    let value: serde_json::Value = serde_json::from_str(&result.out).unwrap();
    assert_eq!((&value["kind"], &value["stale"]), (&"ServerList".into(), &true.into()));
    assert_eq!((&value["appliedIndex"], &value["items"][1]["lagEntries"]), (&"100".into(), &"4".into()));
    assert_eq!(value["items"][2].get("lagEntries"), None, "unknown values are omitted");
}

#[tokio::test]
async fn server_list_prints_status_messages_except_those_of_servers_pending_approval() {
    let mut world = mk_servers();
    world.servers.items[1].message = "its clock is 1 h ahead of the clocks of most voters: correct it".into();
    world.servers.items[3].message = "compare its key".into();
    let result = run("get servers", world).await;
    assert!(
        result.err.contains("server 2: its clock is 1 h ahead") && !result.err.contains("server 4:"),
        "{}",
        result.err
    );
}

#[tokio::test]
async fn server_list_suggests_the_stale_flag_if_there_is_no_leader() {
    let world = || World { refuse: Some(tonic::Status::unavailable("no leader")), ..mk_servers() };
    let result = run("get servers", world()).await;
    assert_eq!(result.failure().exit, Exit::Unreachable);
    assert!(result.failure().next.as_ref().unwrap().contains("muster get servers --stale"));
    assert!(!run("get servers --stale", world()).await.failure().next.as_ref().unwrap().contains("--stale"));
}

#[tokio::test]
async fn removing_a_server_without_quorum_fails_and_suggests_the_disaster_recovery_command() {
    let world = World { refuse: Some(tonic::Status::unavailable("no leader")), ..mk_servers() };
    let result = run("server remove 2 --yes --force", world).await;
    assert!(result.failure().next.as_ref().unwrap().contains("muster fleet storage force-new-cluster"));
}

#[tokio::test]
async fn server_token_create_sends_only_a_hash_of_the_token() {
    let result = run("server token create", mk_servers()).await;
    let lines: Vec<&str> = result.out.lines().collect();
    let sent = result.fake.world().new_server_tokens[0].clone();
    assert_eq!(sent.key_sha256, muster_trust::token_key_sha256(lines[0]).to_vec());
    assert_eq!((sent.id.as_str(), sent.ttl_seconds), (&lines[0][4..12], 3600));
    assert_eq!(
        lines[1],
        format!("echo {} | muster server join https://192.0.2.1:9443 --ca {PIN} --token-file -", lines[0])
    );
    assert!(result.err.contains("works once") && result.err.contains("Next: "), "{}", result.err);
    assert_eq!(run("server token create -o name", mk_servers()).await.failure().exit, Exit::Usage);
    let result = run("server token create --ttl 2d -o json", mk_servers()).await;
    let value: serde_json::Value = serde_json::from_str(&result.out).unwrap();
    assert_eq!((&value["kind"], &value["stored"]["kind"]), (&"ServerToken".into(), &"server".into()));
}

#[tokio::test]
async fn server_approval_requires_matching_fingerprint() {
    let fingerprint = format!("sha256:{}", "ab".repeat(32));
    let result = run(&format!("server approve 4 --fingerprint {fingerprint}"), mk_servers()).await;
    assert_eq!((result.out.as_str(), &result.outcome), ("server/4 approved\n", &Ok(Exit::Done)));
    assert!(result.err.contains("muster server promote 4"), "{}", result.err);
    assert_eq!(result.fake.world().changes, [format!("approve-server 4 {fingerprint}")]);

    let result = run(&format!("server approve 4 --fingerprint sha256:{}", "ac".repeat(32)), mk_servers()).await;
    assert_eq!(result.failure().exit, Exit::Conflict);
    assert!(result.failure().next.as_ref().unwrap().contains("muster server remove 4"));
    assert!(result.fake.world().changes.is_empty());

    let result = run_with("server approve server/4", mk_servers(), Some("n\n")).await;
    assert!(result.fake.world().changes.is_empty() && result.outcome.is_err());
    assert!(result.err.contains(&fingerprint) && result.err.contains("192.0.2.7"), "{}", result.err);
    let result = run_with("server approve 4", mk_servers(), Some("y\n")).await;
    assert_eq!(result.fake.world().changes.len(), 1, "{:?}", result.outcome);
}

#[tokio::test]
async fn server_remove_requires_confirmation_and_prints_cleanup_hint() {
    assert_eq!(
        run("server remove 2", mk_servers()).await.failure().exit,
        Exit::Usage,
        "cannot prompt without a terminal"
    );
    let result = run("server remove 2 --yes --force --reason burned", mk_servers()).await;
    assert_eq!(result.out, "server/2 removed\n");
    assert!(result.err.contains("wipe its data directory"), "{}", result.err);
    assert_eq!(result.fake.world().changes, ["remove-server 2 force=true burned"]);
    assert_eq!(run("server remove 9 --yes", mk_servers()).await.failure().exit, Exit::Conflict);
}

#[tokio::test]
async fn raft_administration_commands_print_their_outcome() {
    let result = run("server promote 3", mk_servers()).await;
    assert_eq!(
        (result.out.as_str(), result.fake.world().changes.clone()),
        ("server/3 is being promoted to voter\n", vec!["promote-server 3".into()])
    );
    let result = run("server transfer-leader", mk_servers()).await;
    assert_eq!(result.out, "server/2 is the leader in term 4\n");
    assert_eq!(result.fake.world().changes, ["transfer-leader 1 0"], "the leader that is to step down is named");
    let result = run("server transfer-leader 3 -o name", mk_servers()).await;
    assert_eq!((result.out.as_str(), result.fake.world().changes[0].as_str()), ("server/3\n", "transfer-leader 1 3"));
    let result = run("server snapshot", mk_servers()).await;
    assert_eq!(result.out, "server/1 has a Raft snapshot up to index 77\n");
    for line in ["server promote 3", "server transfer-leader", "server snapshot"] {
        assert!(run(line, mk_servers()).await.err.starts_with("Next: muster "), "{line}");
    }
}

#[tokio::test]
async fn cli_warns_if_there_are_exactly_two_raft_voters() {
    let warning = "2 voters are worse than one: if either is lost, the fleet stops; to make another server a voter";
    assert!(run("get servers", mk_servers()).await.err.starts_with(warning));
    let founded = || {
        let mut world = mk_servers();
        world.servers.items.remove(1);
        world
    };
    assert_eq!(run("get servers", founded()).await.err, "");
    assert!(run("server promote 3", founded()).await.err.starts_with(warning));
    let status = run("status", mk_servers()).await.out;
    assert!(status.contains("Voters:           2: if one more is lost, the fleet stops"), "{status}");
}

#[tokio::test]
async fn describing_a_server_shows_its_state_fingerprint_and_events() {
    let result = run("describe server 4", mk_servers()).await;
    for part in
        ["Id:", "State:            Pending", "Key fingerprint:  sha256:abab", "Requested from:   192.0.2.7", "Events:"]
    {
        assert!(result.out.contains(part), "{part}: {}", result.out);
    }
    assert_eq!(result.fake.world().event_requests[0].server, 4);
    assert_eq!(run("describe server/9", mk_servers()).await.failure().exit, Exit::Conflict);
    assert_eq!(run("describe server one", mk_servers()).await.failure().exit, Exit::Usage);
    let result = run("get server 2 -o json", mk_servers()).await;
    let value: serde_json::Value = serde_json::from_str(&result.out).unwrap();
    assert_eq!((&value["kind"], &value["id"]), (&"Server".into(), &"2".into()));
    let result = run("status", mk_servers()).await;
    assert!(result.out.contains("Servers:\n  ID   ADDRESS"), "{}", result.out);
}

#[tokio::test]
async fn finishing_a_server_upgrade_requires_confirmation() {
    let world = || {
        let mut world = mk_servers();
        world.servers.upgrade = "the upgrade waits for server 2".into();
        world.status.upgrade.clone_from(&world.servers.upgrade);
        world
    };
    assert!(run("get servers", world()).await.err.contains("the upgrade waits for server 2"));
    assert!(run("status", world()).await.out.contains("the upgrade waits for server 2"));
    assert_eq!(run("server finish-upgrade --yes", world()).await.out, "the fleet's state has version 6 now\n");
    assert_eq!(run("server finish-upgrade", world()).await.failure().exit, Exit::Usage, "confirmation is required");
}
