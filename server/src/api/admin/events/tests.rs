use muster_state::limits::EVENTS_MAX;
use muster_state::testing::{NOW_MS, control_plane, mk_state, pending};

use super::*;

const A: &str = "6e0f3a51-0000-4000-8000-000000000001";

/// Reads all pages and returns the sequence numbers of their events.
fn read(state: &State, filter: &Filter, mut after: u64) -> Vec<u64> {
    let mut got = Vec::new();
    loop {
        let page = Page::of(state, filter, after);
        got.extend(page.events.iter().map(|event| event.sequence));
        if page.is_last {
            return got;
        }
        after = page.reached;
    }
}

fn mk_busy(nodes: usize) -> State {
    let mut state = mk_state();
    for n in 0..nodes {
        // Advance 1 hour per node, because events for pending machines are rate-limited.
        state.now_ms += 3_600_000;
        pending(&mut state, &format!("6e0f3a51-0000-4000-8000-{n:012}"));
    }
    state
}

fn everything() -> Filter {
    Filter { scope: UserScope::Fleet, ..Filter::default() }
}

#[test]
fn paging_returns_each_event_once_in_order() {
    let state = mk_busy(400);
    assert!(state.events.len() > PAGE_SIZE, "{}", state.events.len());
    let all: Vec<u64> = (1..=state.last_event).collect();
    assert_eq!(read(&state, &everything(), 0), all);
    assert_eq!(read(&state, &everything(), 10), all[10..]);
    assert!(read(&state, &everything(), state.last_event).is_empty());
    assert!(read(&state, &everything(), u64::MAX).is_empty());
}

#[test]
fn event_page_reports_a_gap_if_some_requested_events_have_been_pruned() {
    let mut state = mk_busy(3);
    let retained = state.events.clone();
    assert!(!Page::of(&state, &everything(), 0).is_gap);
    state.events.drain(..2);
    assert!(Page::of(&state, &everything(), 0).is_gap);
    assert!(Page::of(&state, &everything(), 1).is_gap);
    assert!(!Page::of(&state, &everything(), 2).is_gap);
    assert!(!Page::of(&state, &everything(), retained.len() as u64).is_gap);
    assert!(retained.len() < EVENTS_MAX);
}

#[test]
fn events_are_filtered_by_cluster_node_and_time() {
    let mut state = mk_state();
    control_plane(&mut state, A, "cp-1");
    let filter = |cluster: &str, node: &str, since_ms: u64| {
        let since = wire::time::timestamp(since_ms);
        let list_request = ListEventsRequest {
            cluster: cluster.into(),
            node: node.into(),
            after: 0,
            since,
            server: 0,
            ..Default::default()
        };
        Filter::of(&state, UserScope::Fleet, list_request).unwrap()
    };
    let events = |filter: &Filter| Page::of(&state, filter, 0).events;
    for name in ["cp-1", A, "6e0f3a51"] {
        let found = events(&filter("", name, 0));
        assert!(
            !found.is_empty() && found.iter().all(|event| event.node_id == A && event.node_name == "cp-1"),
            "{name}"
        );
    }
    let of_cluster = events(&filter("prod", "", 0));
    assert!(of_cluster.iter().all(|event| event.cluster == "prod"));
    assert!(of_cluster.iter().any(|event| event.reason().as_str_name() == "ClusterCreated"));
    assert!(events(&filter("", "", NOW_MS + 1)).is_empty());
    assert_eq!(events(&filter("", "", NOW_MS)).len(), state.events.len());
}

#[test]
fn events_of_removed_node_are_found_by_id() {
    let mut state = mk_state();
    control_plane(&mut state, A, "cp-1");
    state.nodes.retain(|_| false);
    let list_request = ListEventsRequest { node: A.into(), ..ListEventsRequest::default() };
    let page = Page::of(&state, &Filter::of(&state, UserScope::Fleet, list_request).unwrap(), 0);
    assert!(
        !page.events.is_empty() && page.events.iter().all(|event| event.node_id == A && event.node_name.is_empty())
    );
}
