//! Takes untrusted input through the state machine of two replicas, a Raft snapshot, and the encoding
//! of API responses.

use muster_cluster::ClusterSpec;
use muster_proto::admin::v1::{ApplyClusterResponse, Cluster, Node};
use muster_proto::join::v1::{AgentMessage, agent_message::Message as FromAgent};
use muster_state::command::{RecordHello, UpdateCluster};
use muster_state::testing::{self, CLUSTER, NOW_MS};
use muster_state::{CommandEnvelope, Stamp, State};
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
        let (facts, preflight) = (Some(node.facts.clone().into()), node.preflight.clone().map(Into::into));
        let listed = Node { facts, preflight, message: node.message.to_string(), ..Node::default() };
        assert_eq!(received(&listed).unwrap(), listed);
        drop((node.facts.rows(), node.preflight.as_ref().map(|report| report.rows())));
    }
    for cluster in state.clusters.values() {
        let listed = Cluster { spec: Some((&cluster.spec).into()), ..Cluster::default() };
        received(&ApplyClusterResponse { cluster: Some(listed), ..ApplyClusterResponse::default() }).unwrap();
        drop(state.virtual_ip_condition(cluster));
    }
    let texts = state.events.iter().map(|it| &it.message).chain(state.audit.latest.iter().map(|it| &it.what));
    texts.for_each(|text| drop(text.to_string()));
}

/// Applies a valid spec as an update of the test fleet's cluster.
pub(crate) fn apply_spec(spec: &ClusterSpec) {
    let ClusterSpec { name, key_algorithm, .. } = testing::mk_spec();
    // The first 2 are immutable, and the CLI sends the manifests separately.
    let spec = ClusterSpec { name, key_algorithm, manifests: None, ..spec.clone() };
    replicate(&mut testing::mk_state(), UpdateCluster::new(CLUSTER.into(), 1, spec).into());
}

/// Fuzzes what a control plane reports about itself. Each line of the input is an `AgentMessage` in
/// its JSON form. Only hellos are accepted.
pub(crate) fn agent_messages(bytes: &[u8]) -> bool {
    let mut state = testing::mk_state();
    testing::worker(&mut state, "other");
    let node = testing::control_plane(&mut state, "own", "cp1");
    String::from_utf8_lossy(bytes).lines().all(|line| {
        let message = serde_json::from_str::<AgentMessage>(line).ok().and_then(|sent| received(&sent).ok());
        let Some(FromAgent::Hello(hello)) = message.and_then(|it| it.message) else { return false };
        let Ok(facts) = hello.facts.unwrap_or_default().0.accepted() else { return false };
        let command = RecordHello {
            boot_id: hello.boot_id,
            agent_version: hello.agent_version,
            preflight: hello.preflight.unwrap_or_default().0.accepted(NOW_MS),
            simulated: hello.simulated,
            ..testing::mk_hello(&node, facts, None)
        };
        replicate(&mut state, command.into())
    })
}
