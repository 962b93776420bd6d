use muster_state::fixture::{CLUSTER, control_plane, mk_state, pending, worker};
use muster_state::record::{Standing, Suggestion};

use super::*;

const A: &str = "6e0f3a51-0000-4000-8000-000000000001";
const B: &str = "6e0f3a51-7777-4000-8000-000000000002";
const C: &str = "7e0f7777-0000-4000-8000-000000000003";

fn taken(state: &State, node: &str, cluster: &str, phase: &str) -> Vec<String> {
    let phase = Phase::from_str_name(phase).unwrap_or_default();
    let asked =
        ListNodesRequest { node: node.into(), cluster: cluster.into(), phase: phase.into(), ..Default::default() };
    all_taken(state, asked)
}

fn all_taken(state: &State, asked: ListNodesRequest) -> Vec<String> {
    let filter = Filter::of(state, asked, false).unwrap();
    state.nodes.values().filter(|node| filter.takes(state, node)).map(|node| node.id.to_string()).collect()
}

fn mk_three() -> State {
    let mut state = mk_state();
    control_plane(&mut state, A, "cp-1");
    worker(&mut state, B);
    pending(&mut state, C);
    state
}

#[test]
fn nodes_are_filtered_by_what_they_are_called_where_they_belong_and_how_far_they_are() {
    let state = mk_three();
    assert_eq!(taken(&state, "", "", ""), [A, B, C]);
    assert_eq!(taken(&state, "cp-1", "", ""), [A]);
    assert_eq!(taken(&state, "7e0f7777", "", ""), [C]);
    assert_eq!(taken(&state, "", "prod", ""), [A, B]);
    assert_eq!(taken(&state, "", "", "PendingApproval"), [C]);
    assert_eq!(taken(&state, "cp-1", "prod", "Approved"), [A]);
    assert!(taken(&state, "nobody", "", "").is_empty());
}

#[test]
fn nodes_are_filtered_by_pool_and_role_also_before_they_are_let_in() {
    let mut state = mk_three();
    let of = |pool: &str, role: &str| ListNodesRequest { pool: pool.into(), role: role.into(), ..Default::default() };
    assert_eq!(all_taken(&state, of("cp", "")), [A]);
    assert_eq!(all_taken(&state, of("", "worker")), [B]);
    assert!(all_taken(&state, of("cp", "worker")).is_empty());
    assert!(Filter::of(&state, of("", "master"), false).is_err());
    let to = Suggestion { cluster: CLUSTER.into(), pool: "cp".into(), name: None };
    let waits = Standing::Pending { suggested: Some(to), from: String::new(), conflict: None };
    state.nodes.get_mut(&C.into()).unwrap().standing = waits;
    assert_eq!(all_taken(&state, of("cp", "control-plane")), [A, C]);
}

#[test]
fn a_host_name_finds_machines_to_look_at_unless_it_is_the_name_of_a_node() {
    let mut state = mk_three();
    for (id, host) in [(A, "h1"), (B, "cp-1"), (C, "h17")] {
        state.nodes.get_mut(&id.into()).unwrap().facts.hostname = host.into();
    }
    assert_eq!((taken(&state, "h17", "", ""), taken(&state, "cp-1", "", "")), (vec![C.to_owned()], vec![A.to_owned()]));
    assert!(resolve::node(&state, "node", "h17").is_err(), "a claim chooses nobody who is to be changed");
}

#[test]
fn a_filter_for_a_node_that_is_not_there_yet_takes_it_when_it_comes() {
    let mut state = mk_state();
    let asked = ListNodesRequest { node: "cp-1".into(), ..ListNodesRequest::default() };
    let filter = Filter::of(&state, asked, false).unwrap();
    let node = control_plane(&mut state, A, "cp-1");
    assert!(filter.takes(&state, &state.nodes[&node]));
}

#[test]
fn a_filter_that_cannot_be_is_refused_with_its_field() {
    let state = mk_three();
    let refusal = |node: &str, cluster: &str, phase: i32| {
        let asked = ListNodesRequest { node: node.into(), cluster: cluster.into(), phase, ..Default::default() };
        Filter::of(&state, asked, false).unwrap_err().to_string()
    };
    assert!(refusal("6e0f3a51", "", 0).starts_with("node: "));
    assert!(refusal("", "other", 0).contains("no cluster"));
    assert!(refusal("", "", 99).starts_with("phase: "));
}
