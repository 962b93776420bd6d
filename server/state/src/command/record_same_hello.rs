use serde::{Deserialize, Serialize};

use super::{
    RecordHello,
    record_hello::{cloned_identity, comparable, key_use::confirm_key, record_responsive, record_seen},
};
use crate::{
    Digest, NodeId, Refusal, State,
    drift::lacks_ca,
    message::msg,
    record::{Attachment, Node},
    state::Context,
};

/// A compact [`RecordHello`] for an agent that reconnects with unchanged facts and preflight
/// report. It keeps log entries small after a failover, when thousands of agents reconnect at once.
///
/// Rejected with [`Refusal::SeenDiffers`] if the node has changed in the meantime. The caller must
/// then send the full hello.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordSameHello {
    /// The node.
    pub node: NodeId,
    /// The values that the hello was compared against: the node's facts revision, its preflight
    /// revision, and the ID of the agent process that connected last.
    pub seen: [u64; 3],
    /// The kernel's boot ID. It is compared separately, because a late hello from an earlier
    /// process can change it without changing any revision.
    pub boot_id: String,
    /// The agent's version, compared separately for the same reason as `boot_id`. It determines the
    /// supported kinds of jobs.
    pub agent_version: String,
    /// The stream on which the hello arrived.
    pub stream: Attachment,
    /// The SHA-256 of the SPKI of the agent's key.
    pub key: Digest,
    /// The ID of the agent process.
    pub instance: u64,
}

impl RecordSameHello {
    /// Returns the compact form of a stream's first hello, or `None` if the hello reports anything
    /// new.
    pub fn from_hello(hello: &RecordHello, state: &State) -> Option<Self> {
        // Every field is named, so that a new one is not forgotten.
        let &RecordHello {
            node: ref id,
            ref boot_id,
            ref agent_version,
            ref facts,
            ref preflight,
            rehearsed,
            job_kinds,
            stream,
            key,
            instance,
        } = hello;
        let node = state.nodes.get(id)?;
        let is_same = !node.instances.is_empty()
            && !boot_id.is_empty()
            && (&node.boot_id, &node.agent_version) == (boot_id, agent_version)
            && (node.rehearsed, node.job_kinds) == (rehearsed, job_kinds)
            && node.facts == *facts
            && node.preflight.as_ref().map(comparable) == Some(comparable(preflight))
            // A report of a missing CA triggers a drift check each time.
            && !lacks_ca(preflight);
        let key = key.filter(|key| is_same && *key == node.identity.key)?;
        let (boot_id, agent_version) = (boot_id.clone(), agent_version.clone());
        Some(Self { node: id.clone(), seen: revisions(node), boot_id, agent_version, stream: stream?, key, instance })
    }

    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let node = state.node(&self.node)?;
        if (revisions(node), &node.boot_id, &node.agent_version) != (self.seen, &self.boot_id, &self.agent_version) {
            return Err(Refusal::SeenDiffers { what: msg::last_hello() });
        }
        confirm_key(state, &self.node, &self.key)?;
        cloned_identity::record_agent_instance(state, &self.node, None, self.instance);
        let Some(node) = state.nodes.get_mut(&self.node).filter(|node| node.locked.is_none()) else { return Ok(()) };
        record_seen(node, Some(self.stream), context);
        record_responsive(state, &self.node);
        Ok(())
    }
}

const fn revisions(node: &Node) -> [u64; 3] {
    [node.facts_revision, node.preflight_revision, node.instances.last]
}
