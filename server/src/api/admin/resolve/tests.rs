use muster_state::record::ApprovalStatus;
use muster_state::testing::{CLUSTER, control_plane, mk_state, pending};

use super::*;

const A: &str = "6e0f3a51-0000-4000-8000-000000000001";
const B: &str = "6e0f3a51-7777-4000-8000-000000000002";

fn mk_two() -> State {
    let mut state = mk_state();
    control_plane(&mut state, A, "cp-1");
    pending(&mut state, B);
    state
}

#[test]
fn cluster_resolves_by_name_id_or_id_prefix() {
    let state = mk_two();
    for text in ["prod", CLUSTER, &CLUSTER[..8], ""] {
        assert_eq!(cluster(&state, "cluster", text).unwrap().id, CLUSTER.into(), "{text:?}");
    }
    let error = cluster(&state, "cluster", "other").unwrap_err();
    assert!(matches!(error, OperationError::NotFound(_)), "{error}");
    assert!(matches!(cluster(&State::default(), "cluster", ""), Err(OperationError::NotFound(_))));
}

#[test]
fn ambiguous_cluster_prefix_error_lists_candidates() {
    let mut state = mk_two();
    let mut other = state.clusters[&CLUSTER.into()].clone();
    other.id = "11111111-2222-4000-8000-000000000001".into();
    other.spec.name = "test".into();
    state.clusters.insert(other.id.clone(), other);
    let error = find_cluster(&state, "cluster", "11111111").unwrap_err().to_string();
    assert!(
        error.starts_with("cluster: \"11111111\" has 2 matches")
            && error.contains("(prod)")
            && error.contains("(test)"),
        "{error}"
    );
    assert!(cluster(&state, "cluster", "").unwrap_err().to_string().contains("several"));
    assert_eq!(find_cluster(&state, "cluster", "11111111-2").unwrap().unwrap().spec.name, "test");
}

#[test]
fn node_resolves_by_name_id_or_id_prefix() {
    let state = mk_two();
    for text in ["cp-1", A, "6e0f3a51-0"] {
        assert_eq!(node(&state, "node", text).unwrap().id, A.into(), "{text:?}");
    }
    let error = node(&state, "node", "6e0f3a51").unwrap_err().to_string();
    assert!(error.starts_with("node: ") && error.contains(&format!("{A} (cp-1), {B}")), "{error}");
    assert!(matches!(node(&state, "node", "x"), Err(OperationError::NotFound(_))));
    assert!(node(&state, "node", "").unwrap_err().to_string().contains("is required"));
}

#[test]
fn id_prefix_shorter_than_eight_characters_does_not_match_a_node() {
    let mut state = mk_two();
    pending(&mut state, "db01cafe-0000-4000-8000-000000000003");
    for text in ["d", "db01", "db01caf"] {
        assert!(matches!(node(&state, "node", text), Err(OperationError::NotFound(_))), "{text}");
        let selected = |state: &State| -> Vec<NodeId> {
            let selector = NodeSelector::parse(state, &UserScope::Fleet, "node", text).unwrap().unwrap();
            state.nodes.values().filter(|node| selector.matches_node(node)).map(|node| node.id.clone()).collect()
        };
        assert!(selected(&state).is_empty(), "{text}");
        state.nodes.get_mut(&B.into()).unwrap().facts.hostname = text.into();
        assert_eq!(selected(&state), [NodeId::from(B)]);
    }
    assert!(find_cluster(&state, "cluster", &CLUSTER[..7]).unwrap().is_none());
}

#[test]
fn lookup_is_ambiguous_if_text_matches_the_id_prefix_of_one_node_and_the_hostname_of_another() {
    let mut state = mk_two();
    pending(&mut state, "db01cafe-0000-4000-8000-000000000003");
    assert!(node(&state, "node", "db01cafe").is_ok());
    state.nodes.get_mut(&B.into()).unwrap().facts.hostname = "db01cafe".into();
    let error = node(&state, "node", "db01cafe").unwrap_err().to_string();
    assert!(error.contains("has 2 matches") && error.contains(B), "{error}");
}

#[test]
fn name_in_another_cluster_hides_no_id_prefix() {
    let (mut state, own) = (mk_state(), UserScope::Clusters([CLUSTER.into()].into()));
    control_plane(&mut state, A, "cp-1");
    let other = control_plane(&mut state, "db01cafe-0000-4000-8000-000000000003", &A[..8]);
    if let ApprovalStatus::Admitted(place) = &mut state.nodes.get_mut(&other).unwrap().approval_status {
        place.cluster = "other".into();
    }
    assert_eq!(find_nodes(&state, &own, "node", &A[..8]).unwrap()[0].id, A.into());
}

#[test]
fn node_lookup_ignores_a_name_that_the_node_requested_but_was_not_assigned() {
    let mut state = mk_two();
    state.nodes.get_mut(&B.into()).unwrap().facts.wanted_node_name = "cp-2".into();
    assert!(find_nodes(&state, &UserScope::Fleet, "node", "cp-2").unwrap().is_empty());
}

#[test]
fn full_node_id_is_accepted_even_if_the_node_no_longer_exists() {
    let unknown_id = "6e0f9999-0000-4000-8000-000000000003";
    assert_eq!(node_id(&mk_two(), "node", unknown_id).unwrap(), unknown_id.into());
    assert!(node_id(&mk_two(), "node", "6e0f9999").is_err());
}

#[test]
fn ambiguity_error_lists_a_limited_number_of_candidates() {
    let mut state = mk_state();
    for n in 0..20 {
        pending(&mut state, &format!("6e0f3a51-0000-4000-8000-{n:012}"));
    }
    let error = node(&state, "node", "6e0f3a51").unwrap_err().to_string();
    assert!(error.contains("has 20 matches") && error.contains('…'), "{error}");
    assert_eq!(error.matches("6e0f3a51-").count(), LISTED_CANDIDATES_MAX);
}
