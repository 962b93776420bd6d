use muster_state::record::{ApprovalStatus, Suggestion};
use muster_state::testing::{CLUSTER, control_plane, mk_state, pending, worker};

use super::*;

const A: &str = "6e0f3a51-0000-4000-8000-000000000001";
const B: &str = "6e0f3a51-7777-4000-8000-000000000002";
const C: &str = "7e0f7777-0000-4000-8000-000000000003";

fn matching_ids(state: &State, node: &str, cluster: &str, phase: &str) -> Vec<String> {
    let phase = Phase::from_str_name(phase).unwrap_or_default();
    let list_request =
        ListNodesRequest { node: node.into(), cluster: cluster.into(), phase: phase.into(), ..Default::default() };
    ids_for_request(state, list_request)
}

fn ids_for_request(state: &State, list_request: ListNodesRequest) -> Vec<String> {
    let filter = Filter::of(state, UserScope::Fleet, list_request, false).unwrap();
    state.nodes.values().filter(|node| filter.matches(state, node)).map(|node| node.id.to_string()).collect()
}

fn mk_three() -> State {
    let mut state = mk_state();
    control_plane(&mut state, A, "cp-1");
    worker(&mut state, B);
    pending(&mut state, C);
    state
}

#[test]
fn nodes_are_filtered_by_name_cluster_and_phase() {
    let state = mk_three();
    assert_eq!(matching_ids(&state, "", "", ""), [A, B, C]);
    assert_eq!(matching_ids(&state, "cp-1", "", ""), [A]);
    assert_eq!(matching_ids(&state, "7e0f7777", "", ""), [C]);
    assert_eq!(matching_ids(&state, "", "prod", ""), [A, B]);
    assert_eq!(matching_ids(&state, "", "", "PendingApproval"), [C]);
    assert_eq!(matching_ids(&state, "cp-1", "prod", "Approved"), [A]);
    assert!(matching_ids(&state, "nobody", "", "").is_empty());
}

#[test]
fn pool_and_role_filters_include_pending_nodes() {
    let mut state = mk_three();
    let of = |pool: &str, role: &str| ListNodesRequest { pool: pool.into(), role: role.into(), ..Default::default() };
    assert_eq!(ids_for_request(&state, of("cp", "")), [A]);
    assert_eq!(ids_for_request(&state, of("", "worker")), [B]);
    assert!(ids_for_request(&state, of("cp", "worker")).is_empty());
    assert!(Filter::of(&state, UserScope::Fleet, of("", "master"), false).is_err());
    let to = Suggestion { cluster: CLUSTER.into(), pool: "cp".into(), name: None };
    let waits = ApprovalStatus::Pending { suggested: Some(to), from: String::new(), conflict: None };
    state.nodes.get_mut(&C.into()).unwrap().approval_status = waits;
    assert_eq!(ids_for_request(&state, of("cp", "control-plane")), [A, C]);
}

#[test]
fn name_filter_falls_back_to_hostnames_if_no_node_has_the_given_name() {
    let mut state = mk_three();
    for (id, host) in [(A, "h1"), (B, "cp-1"), (C, "h17")] {
        state.nodes.get_mut(&id.into()).unwrap().facts.hostname = host.into();
    }
    assert_eq!(
        (matching_ids(&state, "h17", "", ""), matching_ids(&state, "cp-1", "", "")),
        (vec![C.to_owned()], vec![A.to_owned()])
    );
    assert!(resolve::node(&state, "node", "h17").is_err(), "a self-reported hostname must not select a node to modify");
}

#[test]
fn node_name_filter_matches_a_node_that_is_added_after_the_filter_was_created() {
    let mut state = mk_state();
    let list_request = ListNodesRequest { node: "cp-1".into(), ..ListNodesRequest::default() };
    let filter = Filter::of(&state, UserScope::Fleet, list_request, false).unwrap();
    let node = control_plane(&mut state, A, "cp-1");
    assert!(filter.matches(&state, &state.nodes[&node]));
}

#[test]
fn error_for_an_invalid_filter_names_the_invalid_field() {
    let state = mk_three();
    let refusal = |node: &str, cluster: &str, phase: i32| {
        let list_request = ListNodesRequest { node: node.into(), cluster: cluster.into(), phase, ..Default::default() };
        Filter::of(&state, UserScope::Fleet, list_request, false).unwrap_err().to_string()
    };
    assert!(refusal("6e0f3a51", "", 0).starts_with("node: "));
    assert!(refusal("", "other", 0).contains("no cluster"));
    assert!(refusal("", "", 99).starts_with("phase: "));
}

#[test]
fn request_about_one_cluster_does_not_visit_the_nodes_of_another() {
    let state = mk_three();
    for (cluster, visited) in [(CLUSTER, vec![A, B, C]), ("other", vec![C])] {
        let filter = Filter { cluster: Some(cluster.into()), ..Filter::everything() };
        assert_eq!(filter.candidates(&state).iter().map(|node| node.id.as_str()).collect::<Vec<_>>(), visited);
    }
}
