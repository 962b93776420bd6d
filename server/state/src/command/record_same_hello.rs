use serde::{Deserialize, Serialize};

use super::{
    RecordHello,
    record_hello::{comparable, confirm::confirm, note_present, note_seen, rivals},
};
use crate::{
    Digest, NodeId, Refusal, State,
    record::{Attachment, Node},
    state::Context,
    upkeep::lacks_authority,
};

/// A node's agent has attached, and its hello says what the state knows already. It has the effect
/// of that [`RecordHello`], without its facts and report: after a fail-over thousands come at once.
///
/// Refused with [`Refusal::SeenDiffers`] if the node has changed meanwhile. Send the whole hello
/// then.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordSameHello {
    /// The node.
    pub node: NodeId,
    /// What the hello was compared with: the revisions of the node's facts and of its report, and
    /// the run of the agent that had attached last.
    pub seen: [u64; 3],
    /// The kernel's id of the machine's current boot. A late hello of an earlier run can change it
    /// in the node's record, and no revision shows that.
    pub boot_id: String,
    /// Version of the agent, for the same reason. The kinds of jobs that it knows follow from it.
    pub agent_version: String,
    /// The stream by which it came.
    pub stream: Attachment,
    /// SHA-256 of the SPKI of the agent's key.
    pub key: Digest,
    /// The id of this run of the agent.
    pub instance: u64,
}

impl RecordSameHello {
    /// Returns the short form of the first hello of a stream, or `None` if it reports anything new.
    pub fn of(hello: &RecordHello, state: &State) -> Option<Self> {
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
            // Such a report calls for work each time.
            && !lacks_authority(preflight);
        let key = key.filter(|key| is_same && *key == node.identity.key)?;
        let (boot_id, agent_version) = (boot_id.clone(), agent_version.clone());
        Some(Self { node: id.clone(), seen: revisions(node), boot_id, agent_version, stream: stream?, key, instance })
    }

    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let node = state.node(&self.node)?;
        if (revisions(node), &node.boot_id, &node.agent_version) != (self.seen, &self.boot_id, &self.agent_version) {
            return Err(Refusal::SeenDiffers { what: "the node's last hello".into() });
        }
        confirm(state, &self.node, &self.key)?;
        rivals::notice_instance(state, &self.node, None, self.instance);
        let Some(node) = state.nodes.get_mut(&self.node).filter(|node| node.locked.is_none()) else { return Ok(()) };
        note_seen(node, Some(self.stream), context);
        note_present(state, &self.node);
        Ok(())
    }
}

const fn revisions(node: &Node) -> [u64; 3] {
    [node.facts_revision, node.preflight_revision, node.instances.last]
}
