//! Renders events for the admin API.

use muster_proto::admin::v1::{
    Event as Wire,
    event::{Reason, Type},
};
use muster_state::{State, record::Event};

use super::time::timestamp;

/// Renders an event. If its node no longer exists, only the node id is set.
pub fn render(state: &State, event: &Event) -> Wire {
    let cluster = event.cluster.as_ref();
    let node = event.node.as_ref();
    let cluster_name = cluster.and_then(|id| state.clusters.get(id)).map(|cluster| cluster.spec.name.clone());
    let placed = node.and_then(|id| state.nodes.get(id)).and_then(|node| node.placement());
    Wire {
        sequence: event.sequence,
        at: timestamp(event.at_ms),
        r#type: if event.warning { Type::Warning } else { Type::Normal }.into(),
        reason: Reason::from_str_name(event.reason.name()).unwrap_or_default().into(),
        message: event.message.to_string(),
        cluster: cluster_name.or_else(|| cluster.map(ToString::to_string)).unwrap_or_default(),
        node_id: node.map(ToString::to_string).unwrap_or_default(),
        server_id: event.server.unwrap_or_default(),
        node_name: placed.map(|placement| placement.name.to_string()).unwrap_or_default(),
    }
}

#[cfg(test)]
mod tests {
    use strum::VariantArray as _;

    use super::*;

    #[test]
    fn every_event_reason_has_protobuf_value() {
        for reason in muster_state::Reason::VARIANTS {
            assert!(Reason::from_str_name(reason.name()).is_some(), "{reason:?} is missing in fleet.proto");
        }
    }
}
