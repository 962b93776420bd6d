//! Tests of the event and log streams: ordering, resumption and termination.

use muster_proto::admin::services::*;
use muster_proto::admin::v1::{Event, FollowLogsRequest, ListEventsRequest, WatchRequest};
use muster_state::command::{LockNode, UnlockNode};
use tokio::task::JoinSet;
use tonic::Code;

use super::harness::{AdminHarness, next};
use crate::api::admin::stream::ResponseStream;

const A: &str = "6e0f3a51-0000-4000-8000-000000000001";

async fn watch_events(served: &AdminHarness, after: u64) -> ResponseStream<Event> {
    let body = ListEventsRequest { after, ..ListEventsRequest::default() };
    served.admin.watch_events(served.request(body)).await.unwrap().into_inner()
}

#[tokio::test(flavor = "multi_thread")]
async fn resumed_event_watch_continues_in_order_without_missing_events() {
    let served = AdminHarness::start().await;
    let mut stream = watch_events(&served, 0).await;
    let writer = async {
        for n in 0..150 {
            let node = served.enrol(&format!("6e0f3a51-0000-4000-8000-{n:012}")).await;
            served
                .server()
                .store
                .propose(muster_state::command::DenyNode { node, reason: String::new() })
                .await
                .unwrap();
        }
        served.server().store.read(|state| state.last_event)
    };
    let reader = async {
        for sequence in 1..=150 {
            assert_eq!(next(&mut stream).await.unwrap().unwrap().sequence, sequence);
        }
        // Disconnect midway, then resume.
        drop(stream);
        let mut stream = watch_events(&served, 150).await;
        for sequence in 151..=300 {
            assert_eq!(next(&mut stream).await.unwrap().unwrap().sequence, sequence);
        }
        stream
    };
    let (last, mut stream) = tokio::join!(writer, reader);
    for sequence in 301..=last {
        assert_eq!(next(&mut stream).await.unwrap().unwrap().sequence, sequence);
    }
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_event_watcher_gets_data_loss_error() {
    let served = AdminHarness::start().await;
    let mut stream = watch_events(&served, 0).await;
    let first = next(&mut stream).await.unwrap().unwrap().sequence;
    served.enrol(A).await;
    let retained = muster_state::limits::EVENTS_MAX as u64;
    // While nobody reads, create more events than the state and the stream's queue can hold.
    while served.server().store.read(|state| state.last_event) < retained + 1000 {
        let mut locks = JoinSet::new();
        for n in 0..1000 {
            let (store, node) = (served.server().store.clone(), A.into());
            locks.spawn(async move {
                if n % 2 == 0 {
                    store.propose(LockNode { node, reason: "a test".into() }).await.unwrap();
                } else {
                    store.propose(UnlockNode { node }).await.unwrap();
                }
            });
        }
        locks.join_all().await;
    }
    let mut reached = first;
    let lost = loop {
        match next(&mut stream).await {
            Some(Ok(event)) => {
                assert_eq!(event.sequence, reached + 1, "a gap was not reported");
                reached = event.sequence;
            }
            Some(Err(status)) => break status,
            None => panic!("the stream ended without an error"),
        }
        assert!(reached < retained, "nothing was lost");
    };
    assert_eq!(lost.code(), Code::DataLoss);
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn all_streams_end_when_server_stops() {
    let served = AdminHarness::start().await;
    served.enrol(A).await;
    let admin = &served.admin;
    let mut nodes = admin.watch(served.request(WatchRequest::default())).await.unwrap().into_inner();
    let mut events = watch_events(&served, 0).await;
    let follow = FollowLogsRequest { node: A.into(), no_follow: false };
    let mut logs = admin.follow_logs(served.request(follow)).await.unwrap().into_inner();
    served.server().stopping.cancel();
    while next(&mut nodes).await.is_some() {}
    while next(&mut events).await.is_some() {}
    while next(&mut logs).await.is_some() {}
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn logs_of_unknown_node_return_not_found() {
    let served = AdminHarness::start().await;
    let follow = FollowLogsRequest { node: A.into(), no_follow: true };
    let refused = served.admin.follow_logs(served.request(follow)).await.err().unwrap();
    assert_eq!(refused.code(), Code::NotFound);
    served.stop().await;
}

#[tokio::test]
async fn listing_events_since_a_timestamp_includes_older_events_stored_on_disk() {
    let (mut served, temp_dir) = (AdminHarness::start().await, tempfile::tempdir().unwrap());
    for number in 0..3 {
        served.enrol(&format!("6e0f3a51-0000-4000-8000-00000000000{number}")).await;
    }
    let list = async |served: &AdminHarness, since| {
        let request = ListEventsRequest { since, ..ListEventsRequest::default() };
        served.admin.list_events(served.request(request)).await.unwrap().into_inner().items
    };
    let all = list(&served, None).await;
    assert!(all.len() > 3, "{all:?}");
    served.forget_events(temp_dir.path(), 2);
    assert_eq!(list(&served, None).await, all[2..]);
    assert_eq!(list(&served, all[0].at).await, all);
    served.stop().await;
}
