//! Checks that no API response contains a secret, even in sealed or hashed form.

use muster_proto::admin::v1 as wire_v1;
use muster_state::testing::{CANARIES, NOW_MS, canaries_in, control_plane, mk_state, pending, worker};

use crate::api::wire;
use crate::{clusters, enrolment::wire::token, fleet, jobs::wire::lock, nodes};

/// Concatenates every encoding in which a message can leave the server: protobuf, JSON and debug
/// output.
fn all_encodings<T: prost::Message + serde::Serialize + std::fmt::Debug>(view: &T) -> Vec<u8> {
    let mut all = view.encode_to_vec();
    all.extend(serde_json::to_vec(view).unwrap());
    all.extend(format!("{view:?}").into_bytes());
    all
}

#[test]
fn leak_detector_finds_every_canary_secret_in_the_test_state() {
    let stored = serde_json::to_vec(&mk_state()).unwrap();
    assert_eq!(canaries_in(&stored).len(), CANARIES.len(), "{:?}", canaries_in(&stored));
    for canary in CANARIES {
        let leak = wire_v1::Token { id: String::from_utf8(canary.to_vec()).unwrap(), ..wire_v1::Token::default() };
        assert_eq!(canaries_in(&all_encodings(&leak)).len(), 1);
        let leak = wire_v1::PkiFile { name: String::new(), content: canary.to_vec() };
        assert_eq!(canaries_in(&serde_json::to_vec(&leak).unwrap()).len(), 1);
    }
}

#[test]
fn objects_rendered_for_api_responses_contain_no_secrets() {
    let mut state = mk_state();
    let first = control_plane(&mut state, "6e0f3a51-0000-4000-8000-000000000001", "cp-1");
    worker(&mut state, "6e0f3a51-0000-4000-8000-000000000002");
    pending(&mut state, "6e0f3a51-0000-4000-8000-000000000003");
    state.nodes.get_mut(&first).unwrap().bootstrap_token = state.bootstrap_tokens.keys().next().cloned();
    let mut output = Vec::new();
    for cluster in state.clusters.values() {
        output.extend(all_encodings(&clusters::wire::render(&state, cluster, NOW_MS)));
        for kind in lock::KINDS {
            output.extend(all_encodings(&lock::render(&state, cluster, kind)));
        }
    }
    for node in state.nodes.values() {
        output.extend(all_encodings(&nodes::wire::render(&state, node)));
    }
    for token in state.enrolment_tokens.values() {
        output.extend(all_encodings(&token::enrolment(&state, token, NOW_MS)));
    }
    for token in state.bootstrap_tokens.values() {
        output.extend(all_encodings(&token::bootstrap(&state, token, NOW_MS)));
    }
    for event in &state.events {
        output.extend(all_encodings(&wire::event::render(&state, event)));
    }
    output.extend(all_encodings(&fleet::api::from_state(&state, NOW_MS, "", &Default::default())));
    assert!(output.len() > 10_000, "too little output to check: {}", output.len());
    assert_eq!(canaries_in(&output), Vec::<&str>::new());
}
