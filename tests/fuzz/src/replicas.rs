//! Takes untrusted input through the state machine of two replicas, a Raft snapshot, and the encoding
//! of API responses.

use muster_model::ClusterSpec;
use muster_proto::admin::v1::{ApplyClusterResponse, NodeList};
use muster_proto::join::v1::{AgentMessage, agent_message::Message as FromAgent};
use muster_server::{clusters, join::wire::report, nodes};
use muster_state::command::{RecordHello, UpdateCluster};
use muster_state::record::{Job, JobKind, JobState};
use muster_state::testing::{self, CLUSTER, NOW_MS};
use muster_state::{CommandEnvelope, NodeId, Stamp, State};
use prost::Message;

/// Returns a message as its receiver decodes it.
fn received<M: Message + Default>(message: &M) -> Result<M, prost::DecodeError> {
    M::decode(message.encode_to_vec().as_slice())
}

/// Applies a command to `state`, and its JSON to a replica that was loaded from a snapshot. Checks that
/// both agree, and that clients can decode the records. Returns whether the command was accepted.
fn replicate(state: &mut State, command: CommandEnvelope) -> bool {
    let mut replica = State::from_snapshot(&state.to_snapshot().unwrap()).unwrap();
    let decoded = serde_json::from_str(&serde_json::to_string(&command).unwrap()).unwrap();
    let stamp = Stamp { now_ms: NOW_MS };
    let reply = state.apply(stamp, command).reply;
    assert_eq!(reply, replica.apply(stamp, decoded).reply);
    let snapshot = state.to_snapshot().unwrap();
    assert!(snapshot == replica.to_snapshot().unwrap(), "the replicas differ");
    assert!(State::from_snapshot(&snapshot).unwrap() == *state, "the snapshot changes the state");
    render(state);
    super::accepted(reply).is_some()
}

fn render(state: &State) {
    for node in state.nodes.values() {
        let listed = NodeList { items: vec![nodes::wire::render(state, node)], ..NodeList::default() };
        let [item] = listed.items.as_slice() else { unreachable!() };
        assert!(item.facts.is_some() && item.preflight.is_some() == node.preflight.is_some(), "{}", item.message);
        assert_eq!(received(&listed).unwrap(), listed);
        serde_json::to_string(&listed).unwrap();
        drop((node.facts.rows(), node.preflight.as_ref().map(|report| report.rows())));
    }
    for cluster in state.clusters.values() {
        let cluster = Some(clusters::wire::render(state, cluster, NOW_MS));
        let listed = received(&ApplyClusterResponse { cluster, ..ApplyClusterResponse::default() }).unwrap();
        serde_json::to_string(&listed).unwrap();
    }
    let texts = state.events.iter().map(|it| &it.message).chain(state.audit.latest.iter().map(|it| &it.what));
    texts.for_each(|text| drop(text.to_string()));
}

/// Applies a valid spec as an update of the test fleet's cluster.
pub(crate) fn apply_spec(spec: &ClusterSpec) {
    let ClusterSpec { name, key_algorithm, .. } = testing::mk_spec();
    // The first 2 are immutable, and the CLI sends the manifests separately.
    let spec = ClusterSpec { name, key_algorithm, addons: None, ..spec.clone() };
    replicate(&mut testing::mk_state(), UpdateCluster::new(CLUSTER.into(), 1, spec).into());
}

/// Fuzzes what a control plane reports about itself and its first join step. Each line of the input is
/// an `AgentMessage` in its JSON form. Only messages that reach the state machine are accepted.
pub(crate) fn agent_messages(bytes: &[u8]) -> bool {
    let mut state = testing::mk_state();
    testing::worker(&mut state, "other");
    let node = testing::control_plane(&mut state, "own", "cp1");
    let record = state.nodes.get_mut(&node).unwrap();
    (record.attempt, record.steps) = (1, Job::steps(&node, &[JobKind::Init], NOW_MS));
    record.steps[0].state = JobState::Running;
    String::from_utf8_lossy(bytes).lines().all(|line| {
        let message = serde_json::from_str::<AgentMessage>(line).ok().and_then(|sent| received(&sent).ok());
        let command = message.and_then(|it| command(&state, &node, it.message?));
        command.is_some_and(|command| replicate(&mut state, command))
    })
}

fn command(state: &State, node: &NodeId, message: FromAgent) -> Option<CommandEnvelope> {
    let hello = |facts| testing::mk_hello(node, facts, None);
    Some(match message {
        FromAgent::Hello(sent) => RecordHello {
            boot_id: sent.boot_id,
            agent_version: sent.agent_version,
            preflight: sent.preflight.unwrap_or_default().0.accepted(NOW_MS),
            simulated: sent.simulated,
            ..hello(sent.facts.unwrap_or_default().0.accepted().ok()?)
        }
        .into(),
        FromAgent::Preflight(sent) => {
            RecordHello { preflight: sent.0.accepted(NOW_MS), ..hello(state.nodes[node].facts.clone()) }.into()
        }
        FromAgent::Report(sent) => report::parse(node.clone(), sent).ok()?.into(),
        _ => return None,
    })
}
