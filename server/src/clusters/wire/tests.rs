use muster_state::record::{ClusterLock, Discovery, LockKind, NamedNode};
use muster_state::testing::{CLUSTER, NOW_MS, control_plane, mk_spec, mk_state, worker};

use super::*;

#[test]
fn cluster_status_warns_before_imported_credentials_expire() {
    let (mut state, day_ms) = (mk_state(), 86_400_000);
    let mut render_with = |left_ms: Option<u64>| {
        let cluster = state.clusters.get_mut(&CLUSTER.into()).unwrap();
        let not_after_ms = left_ms.map(|left_ms| NOW_MS + left_ms);
        let (secret, server) = (cluster.certificate_key.clone(), "192.0.2.11:6443".to_owned());
        cluster.credentials =
            Some(Credentials { secret, server, user: "ann".into(), not_after_ms, is_superseded: false });
        render(&state, &state.clusters[&CLUSTER.into()], NOW_MS)
    };
    let warned = |wire: Wire| wire.warnings.into_iter().find(|line| line.contains("muster cluster credentials prod"));
    let wire = render_with(Some(31 * day_ms));
    let wire_credentials = wire.credentials.clone().unwrap();
    assert_eq!((wire_credentials.user.as_str(), wire_credentials.server.as_str()), ("ann", "192.0.2.11:6443"));
    assert!(wire_credentials.not_after.is_some());
    assert_eq!(warned(wire), None);
    assert!(warned(render_with(Some(day_ms + 3_600_000))).unwrap().contains("expires in 1 d 1 h"));
    assert!(warned(render_with(Some(0))).unwrap().contains("has expired"));
    let wire = render_with(None);
    assert_eq!(wire.credentials.clone().unwrap().not_after, None);
    assert_eq!(warned(wire), None, "a token's expiry is unknown");
}

#[test]
fn spec_round_trips_and_missing_spec_is_rejected() {
    let stored = mk_spec();
    assert_eq!(parse_spec(Some((&stored).into())).unwrap(), stored);
    for none in [None, Some(WireSpec::default())] {
        assert!(parse_spec(none).unwrap_err().to_string().starts_with("spec: is required"));
    }
    let message =
        parse_spec(Some(serde_json::from_str(r#"{"pools":[{"name":"w"}]}"#).unwrap())).unwrap_err().to_string();
    assert!(message.starts_with("spec.pools[0]: missing field `role`"), "{message}");
}

#[test]
fn cluster_status_shows_the_ca_public_key_hashes_and_the_node_counts() {
    let mut state = mk_state();
    let first = control_plane(&mut state, "6e0f3a51-0000-4000-8000-000000000001", "cp-1");
    worker(&mut state, "6e0f3a51-0000-4000-8000-000000000002");
    let node = state.nodes.get_mut(&first).unwrap();
    node.phase = muster_state::Phase::Ready;
    node.steps = vec![done(muster_state::record::JobKind::Init)];
    let disconnected = render(&state, &state.clusters[&CLUSTER.into()], NOW_MS);
    assert_eq!(
        (disconnected.control_planes_ready, disconnected.control_planes_disconnected),
        (0, 1),
        "its agent is not attached"
    );
    let attached = muster_state::record::Attachment { server: 1, start: 1, stream: 1 };
    state.nodes.get_mut(&first).unwrap().attached = Some(attached);
    let view = render(&state, &state.clusters[&CLUSTER.into()], NOW_MS);
    assert_eq!(view.ca_pins, [muster_state::Digest([6; 32]).to_string()], "the pins are of ca.crt alone");
    assert!(view.ca_certificate_pem.contains("ca.crt") && !view.ca_certificate_pem.contains("proxy"));
    let expiring: Vec<&str> = view.certificates.iter().map(|certificate| certificate.name.as_str()).collect();
    assert_eq!(expiring, ["ca.crt", "front-proxy-ca.crt", "etcd/ca.crt"]);
    assert_eq!(view.origin, "created");
    assert_eq!((view.control_planes_ready, view.control_planes_desired), (1, 3));
    assert_eq!((view.workers_ready, view.workers_desired), (0, 2));
}

#[test]
fn desired_node_count_includes_every_node_that_the_spec_lists_by_name() {
    let mut spec = mk_spec();
    let named = |n: u32| NamedNode::new(muster_state::NodeName::parse(&format!("w{n}")).unwrap());
    spec.pools[1].nodes = (0..5).map(named).collect();
    let state = mk_state();
    let cluster = Cluster { spec, ..state.clusters[&CLUSTER.into()].clone() };
    assert_eq!([Role::ControlPlane, Role::Worker].map(|role| desired_count(&state, &cluster, role)), [3, 5]);
}

#[test]
fn joined_node_of_a_pool_without_a_count_is_desired_even_if_it_is_not_ready() {
    let mut state = mk_state();
    let id = worker(&mut state, "6e0f3a51-0000-4000-8000-000000000002");
    state.nodes.get_mut(&id).unwrap().steps = vec![done(muster_state::record::JobKind::JoinWorker)];
    state.clusters.get_mut(&CLUSTER.into()).unwrap().spec.pools[1].count = 0;
    let view = render(&state, &state.clusters[&CLUSTER.into()], NOW_MS);
    assert_eq!((view.workers_ready, view.workers_desired), (0, 1));
}

#[test]
fn cluster_status_warns_about_an_expiring_ca_and_about_joining_without_ca_verification() {
    let mut state = mk_state();
    let cluster = state.clusters.get_mut(&CLUSTER.into()).unwrap();
    cluster.certificates[0].not_after_ms = NOW_MS + 3 * 86_400_000;
    cluster.spec.pools[1].discovery = Discovery::TokenUnsafe;
    cluster.locks.insert(LockKind::Init, ClusterLock::default());
    let warnings = render(&state, &state.clusters[&CLUSTER.into()], NOW_MS).warnings;
    assert!(warnings.iter().any(|line| line.contains("ca.crt expires in 3 days")), "{warnings:?}");
    assert!(warnings.iter().any(|line| line.contains("without verifying the CA")), "{warnings:?}");
}

fn done(kind: muster_state::record::JobKind) -> muster_state::record::Job {
    let waiting = muster_state::record::Job::steps(&"node".into(), &[kind], 0).remove(0);
    muster_state::record::Job { state: muster_state::record::JobState::Done, ..waiting }
}

#[test]
fn feature_gates_are_rejected_unless_they_are_a_map() {
    let mut spec = muster_state::testing::mk_spec();
    spec.kubeadm.cluster = serde_json::json!({ "featureGates": [] });
    assert!(parse_spec(Some((&spec).into())).unwrap_err().to_string().starts_with("spec.kubeadm.cluster"));
}
