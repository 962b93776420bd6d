//! Tests of reading agent logs that are stored on another server.

use std::time::Duration;

use super::*;
use crate::peers::agent_logs::{Cursor, LogRequest};
use group::*;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn only_voters_can_read_and_follow_remote_agent_logs() {
    let mut fleet = Fleet::new();
    let members = fleet.three().await;
    let [leader, second, third] = &members;
    let learner = fleet.start(4).await;
    leader.consensus.add_learner(4, learner.peer.clone()).await.unwrap();
    until("the learner to know the group", || learner.consensus.status().leader).await;
    let print = |text: &str| third.sessions.log(&"n".into(), "join", vec![text.to_owned()], 7);
    let log_request = |after, wait| LogRequest { node: "n".into(), after, wait };
    print("one");
    print("two");
    let part = second.client.read_log(3, &third.peer, &log_request(Cursor::default(), Duration::ZERO)).await.unwrap();
    assert_eq!(part.lines.iter().map(|line| line.text.as_str()).collect::<Vec<_>>(), ["one", "two"]);
    let empty = second.client.read_log(3, &third.peer, &log_request(part.upto, Duration::ZERO)).await.unwrap();
    assert_eq!((empty.upto, empty.lines.len()), (part.upto, 0));

    let (waiting, printing) = tokio::join!(
        async { second.client.read_log(3, &third.peer, &log_request(part.upto, LONG)).await.unwrap() },
        async { print("three") }
    );
    let () = printing;
    assert_eq!(waiting.lines.len(), 1);
    // A cursor from another generation reads from the beginning.
    let earlier = Cursor { start: part.upto.start + 1, sequence: 99 };
    assert_eq!(second.client.read_log(3, &third.peer, &log_request(earlier, LONG)).await.unwrap().lines.len(), 3);

    let refused = learner.client.read_log(3, &third.peer, &log_request(Cursor::default(), Duration::ZERO)).await;
    assert!(refused.unwrap_err().to_string().contains("not a voter"));
    for member in members.into_iter().chain([learner]) {
        member.stop().await;
    }
}
