//! Tests which control planes run the members of an external etcd.

use serde_json::json;

use muster_state::{
    State,
    disruption::Rule,
    record::{EtcdMember, EtcdView, Job, JobKind, JobState, Node, WatchedMember},
    testing,
};

/// Returns a fleet whose control plane cp1 has the address 192.0.2.11, and whose etcd is at `endpoint`.
fn mk_state(endpoint: &str) -> State {
    let mut state = testing::mk_state();
    let id = testing::control_plane(&mut state, "n1", "cp1");
    let node = state.nodes.get_mut(&id).unwrap();
    node.steps = vec![Job { state: JobState::Done, ..Job::steps(&id, &[JobKind::Init], 0).remove(0) }];
    node.facts.addresses = vec!["192.0.2.11".to_owned()];
    let cluster = state.clusters.values_mut().next().unwrap();
    cluster.spec.kubeadm.cluster = json!({ "etcd": { "external": { "endpoints": [endpoint] } } });
    state
}

fn is_on_control_planes(state: &State) -> bool {
    state.is_etcd_on_control_planes(state.clusters.values().next().unwrap())
}

#[test]
fn endpoints_show_whether_an_external_etcd_runs_on_the_control_planes() {
    for (host, expected) in [("192.0.2.11", true), ("127.0.0.1", true), ("cp1", true), ("192.0.2.31", false)] {
        assert_eq!(is_on_control_planes(&mk_state(&format!("https://{host}:2379"))), expected, "{host}");
    }
}

#[test]
fn member_with_another_name_belongs_to_the_control_plane_at_its_peer_address() {
    let mut state = mk_state("https://etcd.example:2379");
    assert!(!is_on_control_planes(&state));
    let peer_urls = vec!["https://192.0.2.11:2380".to_owned()];
    let member = EtcdMember { id: "a".into(), name: "etcd1".into(), peer_urls: peer_urls.clone(), learner: false };
    let members = vec![WatchedMember { member, healthy: true, version: String::new() }];
    state.clusters.values_mut().next().unwrap().etcd = Some(EtcdView { members, ..EtcdView::default() });
    assert!(is_on_control_planes(&state));
    let cluster = state.clusters.values().next().unwrap();
    assert_eq!(state.host_of_member(cluster, "etcd1", &peer_urls).map(Node::label).as_deref(), Some("cp1"));
    assert!(state.host_of_member(cluster, "etcd2", &["https://192.0.2.12:2380".to_owned()]).is_none());
    let unreachable = state.unreachable_control_planes(cluster);
    assert!(unreachable.iter().all(|name| name.as_str() != "etcd1"), "{unreachable:?}");
}

#[test]
fn failed_member_of_an_external_etcd_blocks_only_control_planes_that_run_the_others() {
    let is_blocked = |first_host: u8, failed: u8| {
        let mut state = mk_state("https://etcd.example:2379");
        let members = (first_host..first_host + 3).map(|host| {
            let (id, name) = (host.to_string(), format!("etcd{host}"));
            let peer_urls = vec![format!("https://192.0.2.{host}:2380")];
            let member = EtcdMember { id, name, peer_urls, learner: false };
            WatchedMember { member, healthy: host != failed, version: String::new() }
        });
        let view = EtcdView { members: members.collect(), ..EtcdView::default() };
        state.clusters.values_mut().next().unwrap().etcd = Some(view);
        let cluster = state.clusters.values().next().unwrap();
        state.violation(Rule::Quorum, cluster, state.control_planes(&cluster.id).next(), testing::NOW_MS).is_some()
    };
    assert_eq!([is_blocked(11, 12), is_blocked(11, 11), is_blocked(31, 32)], [true, false, false]);
}
