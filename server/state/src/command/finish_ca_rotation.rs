use serde::{Deserialize, Serialize};

use crate::{
    NodeId, Reason, Refusal, State,
    message::msg,
    record::Certificate,
    state::{Change, Context},
};

/// Completes a CA rotation. Certificates issued by the previous CAs are no longer accepted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FinishCaRotation {}

impl FinishCaRotation {
    #[expect(clippy::unnecessary_wraps, reason = "all commands share one signature")]
    pub(super) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let behind: Vec<NodeId> = state.nodes_on_previous_ca().map(|node| node.id.clone()).collect();
        let Some(former) = state.fleet.as_mut().and_then(|fleet| fleet.former.take()) else { return Ok(()) };
        let is_former = |certificate: &mut Certificate| certificate.chain.get(1) == former.intermediates.get("node");
        // Drop stored certificates of the previous CA, so that a machine that enrols again gets a
        // valid one.
        for id in &behind {
            let Some(node) = state.nodes.get_mut(id) else { continue };
            node.identity.certificate.take_if(is_former);
            node.identity.next.iter_mut().for_each(|next| drop(next.certificate.take_if(is_former)));
        }
        let text = msg::ca_ca_rotation_finished(&behind.len());
        state.event(true, Reason::CaRotationFinished, text, None, None);
        state.changes.push(Change::Fleet);
        Ok(())
    }
}
