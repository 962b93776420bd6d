use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{
    ClusterId, NodeName, Refusal, State, limits,
    message::msg,
    record::{ApiNode, ApiObservation},
    state::Context,
};

/// Records the Node objects that the leader observed in a cluster's API. Names that Muster does not
/// know are ignored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ObserveNodes {
    /// The cluster.
    pub cluster: ClusterId,
    /// The Nodes by name. `None` means that the Node does not exist.
    pub nodes: BTreeMap<NodeName, Option<ApiNode>>,
}

impl ObserveNodes {
    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        state.cluster(&self.cluster)?;
        if self.nodes.len() > limits::OBSERVED_MAX {
            return Err(Refusal::full(msg::nodes_per_command(), limits::OBSERVED_MAX));
        }
        for (name, seen) in self.nodes {
            let Some(id) = state.node_named(&self.cluster, &name).map(|node| node.id.clone()) else { continue };
            let seen = seen.map(bounded);
            let Some(node) = state.nodes.get_mut(&id) else { continue };
            let known = node.api.as_ref().map(|witnessed| &witnessed.node);
            // A Node that was never seen is not recorded as gone.
            if known == Some(&seen) || (known.is_none() && seen.is_none()) {
                continue;
            }
            node.api = Some(ApiObservation { node: seen, at_ms: context.now_ms });
            state.refresh_node(&id);
            state.wake_waiting_like(&id);
        }
        Ok(())
    }
}

fn bounded(node: ApiNode) -> ApiNode {
    let claim = |text: &str| limits::clip_to(text, limits::CLAIM_MAX);
    let (uid, kubelet_version) = (claim(&node.uid), claim(&node.kubelet_version));
    ApiNode { uid, kubelet_version, message: limits::clip(&node.message), ready: node.ready }
}
