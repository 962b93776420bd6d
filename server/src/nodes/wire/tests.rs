use muster_state::testing::{CLUSTER, NOW_MS, control_plane, key_of, mk_state, pending, worker};
use muster_state::{
    command::{DenyNode, LockNode},
    join::failure::Rule,
    record::{JobKind, PhaseEntry, Suggestion},
};

use super::*;

const ID: &str = "6e0f3a51-0000-4000-8000-000000000001";

fn view(state: &State, id: &str) -> Wire {
    render(state, &state.nodes[&id.into()])
}

#[test]
fn pending_node_shows_fingerprint_and_approve_command() {
    let mut state = mk_state();
    pending(&mut state, ID);
    let rendered = view(&state, ID);
    assert_eq!(
        (rendered.phase().as_str_name(), rendered.name.as_str(), rendered.cluster.as_str()),
        ("PendingApproval", "", "")
    );
    assert_eq!(rendered.key_fingerprint, key_of(ID).to_string());
    let approve = format!("muster node approve {ID} --fingerprint {}", key_of(ID));
    assert_eq!(rendered.next, format!("{approve} --pool POOL"), "the only cluster has two pools");
}

#[test]
fn pending_node_shows_its_suggested_cluster_and_pool_but_has_no_name_yet() {
    let mut state = mk_state();
    pending(&mut state, ID);
    let node = state.nodes.get_mut(&ID.into()).unwrap();
    let name = Some(muster_state::NodeName::parse("cp-1").unwrap());
    let suggested = Some(Suggestion { cluster: CLUSTER.into(), pool: "cp".into(), name });
    node.approval_status = ApprovalStatus::Pending { suggested, from: String::new(), conflict: None };
    let rendered = view(&state, ID);
    assert_eq!(
        (rendered.name.as_str(), rendered.cluster.as_str(), rendered.pool.as_str(), rendered.role.as_str()),
        ("", "prod", "cp", "control-plane")
    );
    assert!(rendered.next.ends_with(" --cluster prod --pool cp --name cp-1"), "{}", rendered.next);
    assert_eq!(cluster_of(&state.nodes[&ID.into()]), Some(&CLUSTER.into()));
}

#[test]
fn command_suggested_to_the_user_never_includes_text_supplied_by_the_machine() {
    let mut state = mk_state();
    pending(&mut state, ID);
    let facts = &mut state.nodes.get_mut(&ID.into()).unwrap().facts;
    facts.hostname = "$(reboot)".into();
    facts.wanted_node_name = "$(reboot)".into();
    facts.wanted_role = "$(reboot)".into();
    assert!(!view(&state, ID).next.contains("reboot"));
}

#[test]
fn failed_and_quarantined_nodes_show_a_suggested_command() {
    let mut state = mk_state();
    worker(&mut state, ID);
    assert_eq!(view(&state, ID).next, "");
    let failure = |retry_at_ms| LastFailure {
        step: "join".into(),
        cause: "PinMismatch".into(),
        message: "no".into(),
        rule: Rule::StopAndAsk,
        count: 2,
        at_ms: NOW_MS,
        retry_at_ms,
    };
    let mut failed = |retry_at_ms| {
        let node = state.nodes.get_mut(&ID.into()).unwrap();
        node.failure = Some(failure(retry_at_ms));
        node.phase = Phase::Failed;
        view(&state, ID)
    };
    assert_eq!(failed(NOW_MS + 1).next, "", "it is retried by itself");
    let rendered = failed(0);
    assert_eq!(rendered.next, format!("muster node retry {ID}"));
    let last = rendered.failure.unwrap();
    assert_eq!((last.rule.as_str(), last.failures, last.retry_at), ("StopAndAsk", 2, None));
    state.apply_command(NOW_MS, LockNode { node: ID.into(), reason: String::new() }).unwrap();
    let rendered = view(&state, ID);
    assert_eq!((rendered.locked, rendered.next), (true, format!("muster node unlock {ID}")));
}

#[test]
fn denied_node_has_no_cluster_or_pool() {
    let mut state = mk_state();
    pending(&mut state, ID);
    state.apply_command(NOW_MS, DenyNode { node: ID.into(), reason: "not ours".into() }).unwrap();
    let rendered = view(&state, ID);
    let message = format!("not ours; if that was a mistake, `muster node remove {ID}` lets it enrol again");
    assert_eq!((rendered.phase().as_str_name(), rendered.message, rendered.pool.as_str()), ("Denied", message, ""));
    assert_eq!((rendered.next.as_str(), cluster_of(&state.nodes[&ID.into()])), ("", None));
}

#[test]
fn join_step_is_shown_as_waiting_if_the_node_lacks_the_etcd_join_lock_or_is_quarantined() {
    let mut state = mk_state();
    control_plane(&mut state, ID, "cp-1");
    let node = state.nodes.get_mut(&ID.into()).unwrap();
    node.attempt = 1;
    node.steps = Job::steps(&node.id, &[JobKind::JoinPrepare, JobKind::JoinEtcd, JobKind::JoinFinish], 0);
    let step_states =
        |state: &State| view(state, ID).steps.into_iter().map(|step| step.state().as_str_name()).collect::<Vec<_>>();
    assert_eq!(step_states(&state), ["Open", "Waiting", "Waiting"]);
    state.nodes.get_mut(&ID.into()).unwrap().steps[0].state = JobState::Done;
    assert_eq!(step_states(&state), ["Done", "Waiting", "Waiting"], "the lock is not its own");
    let cluster = state.clusters.get_mut(&CLUSTER.into()).unwrap();
    let lock = muster_state::record::ClusterLock { holder: Some(ID.into()), attempt: 1, ..Default::default() };
    cluster.locks.insert(muster_state::record::LockKind::EtcdJoin, lock);
    assert_eq!(step_states(&state), ["Done", "Open", "Waiting"]);
    state.nodes.get_mut(&ID.into()).unwrap().locked = Some("why".into());
    assert_eq!(step_states(&state), ["Done", "Waiting", "Waiting"]);
}

#[test]
fn timeline_records_phase_entry_and_exit_times() {
    let mut state = mk_state();
    worker(&mut state, ID);
    let entry = |phase, at_ms| PhaseEntry { phase, at_ms };
    state.nodes.get_mut(&ID.into()).unwrap().timeline =
        vec![entry(Phase::Approved, 5), entry(Phase::Preflight, 7), entry(Phase::Joining, 11)];
    let times: Vec<_> =
        view(&state, ID).timeline.iter().map(|entry| (entry.entered_unix_ms, entry.left_unix_ms)).collect();
    assert_eq!(times, [(5, 7), (7, 11), (11, 0)]);
    assert_eq!(view(&state, ID).phase_since, timestamp(11));
}

#[test]
fn status_of_a_ready_node_shows_who_reported_it_ready() {
    let mut state = mk_state();
    worker(&mut state, ID);
    assert_eq!(view(&state, ID).ready_source, "");
    let node = state.nodes.get_mut(&ID.into()).unwrap();
    (node.phase, node.simulated) = (Phase::Ready, true);
    let rendered = view(&state, ID);
    assert_eq!(
        (rendered.ready_source.as_str(), rendered.simulated, rendered.assurance.as_str()),
        ("agent-reported", true, "Token")
    );
}

#[test]
fn every_phase_has_protobuf_value() {
    for one in <Phase as strum::VariantArray>::VARIANTS {
        assert_eq!(phase(*one).as_str_name(), one.to_string());
    }
}

#[test]
fn node_restored_from_backup_has_no_fingerprint() {
    let mut state = mk_state();
    worker(&mut state, ID);
    state.nodes.get_mut(&ID.into()).unwrap().identity.generation = 0;
    state.nodes.get_mut(&ID.into()).unwrap().phase = Phase::PendingApproval;
    let rendered = view(&state, ID);
    assert_eq!((rendered.key_fingerprint.as_str(), rendered.next.as_str()), ("", ""));
}

#[test]
fn report_that_clients_cannot_decode_is_an_error_of_its_node_only() {
    use muster_proto::admin::v1::NodeList;
    use prost::Message as _;

    let mut state = muster_state::testing::mk_state();
    let ids = ["w1", "w2"].map(|name| muster_state::testing::worker(&mut state, name));
    for (id, clock_offset_ms) in ids.iter().zip([i64::MAX, 5]) {
        state.nodes.get_mut(id).unwrap().preflight = Some(Preflight { clock_offset_ms, ..Preflight::default() });
    }
    let items = ids.iter().map(|id| render(&state, &state.nodes[id])).collect();
    let listed = NodeList::decode(NodeList { items, ..NodeList::default() }.encode_to_vec().as_slice()).unwrap().items;
    assert!(listed[0].preflight.is_none() && listed[0].message.starts_with("cannot show the machine's report"));
    assert!(listed[0].facts.is_some() && listed[1].preflight.as_ref().is_some_and(|it| it.clock_offset_ms == 5));
}
