use serde::{Deserialize, Serialize};

use super::lock_node::control_plane_cluster;
use crate::{NodeId, Reason, Refusal, State, message::msg, state::Context};

/// Unlocks a node. A pending identity renewal without a certificate is discarded, so that either of
/// two competing keys can request one again. A user who does not trust the machine should remove it
/// instead.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct UnlockNode {
    /// The node.
    pub node: NodeId,
}

impl UnlockNode {
    pub(super) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        if state.node(&self.node)?.locked.is_none() {
            return Ok(());
        }
        let cluster = state.change_node(&self.node, |node| {
            node.locked = None;
            node.identity.next.take_if(|next| next.certificate.is_none());
            control_plane_cluster(node)
        })?;
        state.node_event(false, Reason::NodeUnlocked, msg::unlocked_by_user(), &self.node);
        state.refresh_node(&self.node);
        cluster.iter().for_each(|cluster| state.refresh_cluster(cluster));
        Ok(())
    }
}
