use serde::{Deserialize, Serialize};

use crate::{
    NodeId, Refusal, State,
    record::{Attachment, Disconnection, StreamEnd},
    state::{Change, Context},
};

/// Records that a server has lost the stream of a node's agent. Has no effect if the node has since
/// opened another stream.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordDisconnection {
    /// The node.
    pub node: NodeId,
    /// The stream that ended.
    pub stream: Attachment,
    /// How the stream ended, as observed by the server.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub how: StreamEnd,
}

impl RecordDisconnection {
    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        if state.node(&self.node)?.attached == Some(self.stream) {
            detach(state, self.node, self.how, context.now_ms);
        }
        Ok(())
    }
}

/// Disconnects the nodes whose streams belong to a run of the server that is earlier than `start`.
pub(super) fn forget_streams(state: &mut State, server: u64, start: u64, context: Context) {
    let is_gone = |at: &Attachment| at.server == server && at.start < start;
    let gone = state.nodes.values().filter(|node| node.attached.as_ref().is_some_and(is_gone));
    let gone: Vec<NodeId> = gone.map(|node| node.id.clone()).collect();
    gone.into_iter().for_each(|id| detach(state, id, StreamEnd::Unseen, context.now_ms));
}

pub(super) fn detach(state: &mut State, id: NodeId, how: StreamEnd, now_ms: u64) {
    if let Some(node) = state.nodes.get_mut(&id) {
        if node.attached.is_some() {
            node.departure = Some(Disconnection { how, at_ms: now_ms });
        }
        (node.attached, node.probed_ms) = (None, None);
        node.last_seen_ms = now_ms;
    }
    state.wake_waiting_like(&id);
    state.changes.push(Change::Node(id));
}
