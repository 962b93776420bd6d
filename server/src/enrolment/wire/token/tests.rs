use muster_state::record::{LinkStatus, TokenStatus};
use muster_state::testing::{JOIN_COMMAND_TOKEN, NOW_MS, TOKEN, mk_state, worker};

use super::*;

fn mk_request() -> CreateTokenRequest {
    CreateTokenRequest { id: "abcd1234".into(), key_sha256: vec![7; 32], ..CreateTokenRequest::default() }
}

fn refusal(request: CreateTokenRequest) -> String {
    parse_create(request, "c".into()).unwrap_err().to_string()
}

#[test]
fn omitted_token_fields_use_defaults() {
    let command = parse_create(mk_request(), "c".into()).unwrap();
    assert_eq!((command.ttl_ms, command.uses, command.node_name), (24 * 3600 * 1000, 1, None));
}

#[test]
fn error_for_an_invalid_token_request_names_the_invalid_field() {
    for id in ["", "abc", "ABCD1234", "abcd-123", "abcd12345"] {
        assert!(refusal(CreateTokenRequest { id: id.into(), ..mk_request() }).starts_with("id: "), "{id}");
    }
    for length in [0, 31, 33] {
        let message = refusal(CreateTokenRequest { key_sha256: vec![7; length], ..mk_request() });
        assert!(message.starts_with("sha256: ") && message.contains("never send the token"), "{message}");
    }
    assert!(refusal(CreateTokenRequest { node_name: "N".into(), ..mk_request() }).starts_with("node_name: "));
    let year_s = 365 * 24 * 3600;
    assert!(parse_create(CreateTokenRequest { ttl_seconds: year_s, ..mk_request() }, "c".into()).is_ok());
    for long in [year_s + 1, u64::MAX] {
        assert!(refusal(CreateTokenRequest { ttl_seconds: long, ..mk_request() }).starts_with("ttl_seconds: "));
    }
}

#[test]
fn rendered_enrolment_token_shows_its_use_count_and_state() {
    let mut state = mk_state();
    worker(&mut state, "6e0f3a51-0000-4000-8000-000000000001");
    let token = state.enrolment_tokens[&TOKEN.into()].clone();
    let rendered = enrolment(&state, &token, NOW_MS);
    assert_eq!((rendered.uses, rendered.uses_left), (10, 9));
    assert_eq!(
        (rendered.cluster.as_str(), rendered.pool.as_str(), rendered.role.as_str()),
        ("prod", "worker", "worker")
    );
    assert_eq!((rendered.state().as_str_name(), rendered.kind.as_str()), ("Live", "enrolment"));
    assert_eq!(enrolment(&state, &token, token.expires_ms).state().as_str_name(), "Expired");
    let spent = EnrolmentToken { uses: 1, ..token.clone() };
    assert_eq!(
        (enrolment(&state, &spent, NOW_MS).state().as_str_name(), spent.approval_status(NOW_MS)),
        ("Spent", TokenStatus::Spent)
    );
    let revoked = EnrolmentToken { revoked_ms: Some(1), ..token };
    assert_eq!(enrolment(&state, &revoked, NOW_MS).state().as_str_name(), "Revoked");
}

#[test]
fn bootstrap_token_shows_lifecycle_state() {
    let state = mk_state();
    let token = state.bootstrap_tokens[&JOIN_COMMAND_TOKEN.into()].clone();
    let rendered = |state_now, now_ms| {
        bootstrap(&state, &BootstrapToken { state: state_now, ..token.clone() }, now_ms).state().as_str_name()
    };
    assert_eq!(rendered(BootstrapTokenState::Minted, NOW_MS), "Minted");
    assert_eq!(rendered(BootstrapTokenState::Present, NOW_MS), "Present");
    assert_eq!(rendered(BootstrapTokenState::Present, token.expires_ms), "Expired");
    assert_eq!(rendered(BootstrapTokenState::Ending, token.expires_ms), "Ending");
    assert_eq!(rendered(BootstrapTokenState::Deleted, token.expires_ms), "Deleted");
    let first = bootstrap(&state, &state.bootstrap_tokens[&"aaaaaa".into()], NOW_MS + 86_400_000 * 400);
    assert_eq!((first.state().as_str_name(), first.expires), ("Minted", None), "its lifetime starts at init");
    assert_eq!((first.role.as_str(), first.kind.as_str()), ("worker", "bootstrap"));
}

#[test]
fn rendered_bootstrap_token_shows_whether_it_was_observed_in_the_cluster() {
    let mut state = mk_state();
    let token = state.bootstrap_tokens[&JOIN_COMMAND_TOKEN.into()].clone();
    let rendered = |state: &State, now, differs| {
        bootstrap(state, &BootstrapToken { state: now, differs, ..token.clone() }, NOW_MS).in_cluster
    };
    use BootstrapTokenState::{Deleted, Ending, Minted, Present};
    assert_eq!(rendered(&state, Present, None), "unknown", "the link is not up yet");
    let link =
        |condition| Some(LinkStatus { condition, message: String::new(), since_ms: 0, cluster_info_public: None });
    state.clusters.get_mut(&token.cluster).unwrap().link = link(LinkCondition::Connected);
    for (now, expected) in [(Minted, "not yet"), (Present, "there"), (Ending, "ending"), (Deleted, "gone")] {
        assert_eq!(rendered(&state, now, None), expected);
    }
    assert_eq!(rendered(&state, Present, Some(TokenDifference::Missing)), "missing");
    assert_eq!(rendered(&state, Minted, Some(TokenDifference::Unsigned)), "unsigned");
    state.clusters.get_mut(&token.cluster).unwrap().link = link(LinkCondition::Unreachable);
    assert_eq!(rendered(&state, Present, None), "unknown");
    assert_eq!(rendered(&state, Present, Some(TokenDifference::Missing)), "missing", "as it was seen last");
}
