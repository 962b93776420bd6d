//! Tests of the keepalived configuration of each control plane, and of the virtual IP's condition.

use std::collections::BTreeSet;

use muster_model::virtual_ip::{Instance, Status};
use muster_state::{
    Change, NodeId, State,
    facts::Preflight,
    record::{Attachment, Cluster, Job, JobKind, JobState},
    testing::{self, CLUSTER, check_virtual_ip_is_free},
};

const VIP: &str = "192.0.2.100";

fn mk_state() -> State {
    let mut state = testing::mk_state();
    let spec = &mut state.clusters.get_mut(&CLUSTER.into()).unwrap().spec;
    spec.kubernetes.virtual_ip = VIP.to_owned();
    state
}

fn cluster(state: &State) -> &Cluster {
    &state.clusters[&CLUSTER.into()]
}

/// Adds a connected control plane whose only join step is `kind`, in the state `progress`.
fn add(state: &mut State, number: u8, kind: JobKind, progress: JobState) -> NodeId {
    let id = testing::control_plane(state, &format!("n{number}"), &format!("cp{number}"));
    let node = state.nodes.get_mut(&id).unwrap();
    node.steps = vec![Job { state: progress, ..Job::steps(&id, &[kind], 0).remove(0) }];
    node.attached = Some(Attachment { server: 1, start: 1, stream: 1 });
    id
}

fn desired(state: &State, id: &NodeId) -> Option<Instance> {
    state.virtual_ip_instances(cluster(state), &state.nodes[id]).pop()
}

/// Stores the report of an agent that has applied its configuration.
fn report(state: &mut State, id: &NodeId, number: u8, held: bool) {
    let instance = desired(state, id).unwrap();
    let mut reported = state.nodes[id].preflight.iter().flat_map(|preflight| &preflight.virtual_ips);
    let was_running = reported.any(|own| own.address == instance.address && own.running);
    let own = Status {
        source: Some([192, 0, 2, number].into()),
        peers: instance.peers,
        running: was_running || instance.may_start,
        held,
        is_endpoint: true,
        ..Status::new(instance.address)
    };
    state.nodes.get_mut(id).unwrap().preflight = Some(Preflight { virtual_ips: vec![own], ..Preflight::default() });
}

fn reason(state: &State) -> String {
    state.virtual_ip_condition(cluster(state)).map(|it| format!("{} {}", it.status, it.reason)).unwrap_or_default()
}

/// Returns 2 control planes that run keepalived. The first holds the address.
fn mk_pair() -> (State, NodeId, NodeId) {
    let mut state = mk_state();
    let first = add(&mut state, 1, JobKind::Init, JobState::Done);
    let second = add(&mut state, 2, JobKind::JoinWhole, JobState::Done);
    for _ in 0..3 {
        report(&mut state, &first, 1, true);
        report(&mut state, &second, 2, false);
    }
    (state, first, second)
}

#[test]
fn node_gets_the_virtual_ip_during_init_but_not_during_a_join_or_after_a_failed_init() {
    for (kind, progress, expected) in [
        (JobKind::Init, JobState::Waiting, Some(true)),
        (JobKind::Restore, JobState::Running, Some(true)),
        (JobKind::Init, JobState::Failed, None),
        (JobKind::JoinWhole, JobState::Running, None),
    ] {
        let mut state = mk_state();
        let id = add(&mut state, 1, kind, progress);
        assert_eq!(desired(&state, &id).map(|it| it.may_start), expected, "{kind} {progress:?}");
    }
}

#[test]
fn new_control_plane_starts_keepalived_only_after_the_others_list_it_as_a_peer() {
    let (mut state, first, second) = mk_pair();
    let third = add(&mut state, 3, JobKind::JoinWhole, JobState::Done);
    for (id, number) in [(&third, 3), (&first, 1), (&second, 2)] {
        assert!(!desired(&state, &third).unwrap().may_start && !state.is_virtual_ip_applied(cluster(&state)));
        report(&mut state, id, number, number == 1);
    }
    let instance = desired(&state, &third).unwrap();
    assert!(instance.may_start && instance.peers.len() == 2);
    assert_eq!(reason(&state), "False Pending");
    report(&mut state, &third, 3, false);
    assert!(state.is_virtual_ip_applied(cluster(&state)));
    let priorities = [first, second, third].map(|id| desired(&state, &id).unwrap().priority);
    assert_eq!(BTreeSet::from(priorities).len(), 3);
}

#[test]
fn condition_reports_no_holder_and_2_holders_and_ignores_disconnected_agents() {
    let (mut state, first, second) = mk_pair();
    assert_eq!(reason(&state), "True Held");
    report(&mut state, &second, 2, true);
    assert_eq!(reason(&state), "False MultipleHolders");
    report(&mut state, &first, 1, false);
    report(&mut state, &second, 2, false);
    assert_eq!(reason(&state), "False NoHolder");
    report(&mut state, &first, 1, true);
    state.nodes.get_mut(&first).unwrap().attached = None;
    assert_eq!(reason(&state), "Unknown AgentDisconnected");
}

#[test]
fn removed_virtual_ip_stays_until_the_endpoint_no_longer_resolves_to_it() {
    let (mut state, first, second) = mk_pair();
    state.clusters.get_mut(&CLUSTER.into()).unwrap().spec.kubernetes.virtual_ip.clear();
    for id in [&first, &second] {
        assert!(desired(&state, &first).is_some());
        state.nodes.get_mut(id).unwrap().preflight.as_mut().unwrap().virtual_ips[0].is_endpoint = false;
    }
    assert_eq!((desired(&state, &first), reason(&state)), (None, String::new()));
}

#[test]
fn one_control_plane_cannot_make_the_others_hold_an_address_by_reporting_it() {
    let (mut state, first, second) = mk_pair();
    let foreign = Status { is_endpoint: true, ..Status::new([192, 0, 2, 1].into()) };
    state.nodes.get_mut(&second).unwrap().preflight.as_mut().unwrap().virtual_ips.push(foreign);
    let instances = state.virtual_ip_instances(cluster(&state), &state.nodes[&first]);
    assert_eq!(instances.iter().map(|it| it.address.to_string()).collect::<Vec<_>>(), [VIP]);
}

#[test]
fn reported_address_is_not_given_to_a_node_without_one_and_does_not_block_another_cluster() {
    let mut state = testing::mk_state();
    let [liar, honest] = [1, 2].map(|number| add(&mut state, number, JobKind::JoinWhole, JobState::Done));
    let virtual_ips = vec![Status { is_endpoint: true, ..Status::new(VIP.parse().unwrap()) }];
    state.nodes.get_mut(&liar).unwrap().preflight = Some(Preflight { virtual_ips, ..Preflight::default() });
    let mut other = Cluster { id: "other".into(), ..cluster(&mk_state()).clone() };
    other.spec.name = "other".to_owned();
    assert_eq!((desired(&state, &honest), check_virtual_ip_is_free(&state, &other.spec)), (None, Ok(())));
    // Not even a former address of the cluster comes back once another cluster has it.
    state.clusters.get_mut(&CLUSTER.into()).unwrap().former_virtual_ips.insert(VIP.parse().unwrap());
    state.clusters.insert(other.id.clone(), other.clone());
    assert_eq!([&liar, &honest].map(|id| desired(&state, id)), [None, None]);
    assert_eq!(check_virtual_ip_is_free(&state, &other.spec), Ok(()));
}

#[test]
fn new_control_plane_gets_a_former_virtual_ip_that_is_still_the_endpoint() {
    let (mut state, ..) = mk_pair();
    let update =
        muster_state::command::UpdateCluster::new(CLUSTER.into(), cluster(&state).revision, testing::mk_spec());
    state.apply_command(testing::NOW_MS, update).unwrap();
    let third = add(&mut state, 3, JobKind::JoinWhole, JobState::Done);
    assert_eq!(desired(&state, &third).unwrap().address.to_string(), VIP);
}

#[test]
fn two_clusters_cannot_have_the_same_virtual_ip() {
    let state = mk_state();
    let mut spec = cluster(&state).spec.clone();
    assert_eq!(check_virtual_ip_is_free(&state, &spec), Ok(()));
    spec.name = "other".to_owned();
    assert!(muster_state::command::CreateCluster::check(&spec, &state).is_err());
    spec.kubernetes.virtual_ip = "192.0.2.101".to_owned();
    assert_eq!(muster_state::command::CreateCluster::check(&spec, &state), Ok(()));
}

#[test]
fn change_to_one_control_plane_notifies_the_others() {
    let (mut state, first, second) = mk_pair();
    assert!(testing::with_virtual_ip_peers(&mut state, Change::Node(first)).contains(&Change::Node(second)));
}
