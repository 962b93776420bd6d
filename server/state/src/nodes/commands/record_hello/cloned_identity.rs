//! Detects two machines or two agents that share one key, because of a cloned disk, an image of a
//! joined machine, or a stolen key.

use muster_cluster::claim;

use crate::{
    NodeId, Reason, Refusal, State, facts::Facts, index::other_hardware, message::msg, nodes::commands::lock_as_copied,
    record::Instances,
};

/// A node is locked (quarantined) as a clone after this many consecutive connections in which a
/// replaced agent process displaces its replacement. A single one could be a delayed message.
const RETURNS_MAX: u32 = 2;

/// Rejects a connection that uses the node's key from different hardware while the original machine
/// is connected. The original is unaffected, and the clone enrols as a new machine.
pub(super) fn check_hardware(state: &State, id: &NodeId, facts: &Facts, instance: u64) -> Result<(), Refusal> {
    let node = state.node(id)?;
    let is_attached = node.attached.is_some() && node.instances.last != instance;
    match is_attached.then(|| other_hardware(&node.facts, facts)).flatten() {
        Some(differs) => Err(Refusal::KeyInUse { node: node.label(), differs }),
        None => Ok(()),
    }
}

/// Locks (quarantines) the node as a suspected clone if `facts` describes different hardware, or if
/// two agents keep taking over each other's connection.
pub(super) fn detect_clone(state: &mut State, id: &NodeId, facts: &Facts, instance: u64) -> Result<(), Refusal> {
    let node = state.node(id)?;
    if let Some(differs) = other_hardware(&node.facts, facts) {
        // After an unlock the key belongs to this hardware.
        let facts = facts.clone().bounded();
        state.change_node(id, |node| {
            node.facts = facts;
            node.facts_revision += 1;
        })?;
        let reason = msg::key_on_other_hardware(&differs);
        lock_as_copied(state, id, reason);
        return Ok(());
    }
    record_agent_instance(state, id, &facts.hostname, instance);
    Ok(())
}

/// Records which agent process has connected, and locks (quarantines) the node if two processes
/// keep taking over each other's connection. `hostname` is the host name that the process reports.
fn record_agent_instance(state: &mut State, id: &NodeId, hostname: &str, instance: u64) {
    let Some(node) = state.nodes.get_mut(id) else { return };
    let returns = node.instances.record(instance);
    if returns == 0 {
        return;
    }
    let known = node.facts.hostname.as_str();
    let hosts = msg::on_hosts(&claim::word(known), &claim::word(hostname));
    if returns >= RETURNS_MAX {
        // Reset, so that the first agent after an unlock does not count as returning.
        node.instances = Instances::default();
        let reason = msg::agents_share_key(&hosts);
        lock_as_copied(state, id, reason);
    } else {
        state.node_event(true, Reason::DuplicateAgent, msg::agents_may_share_key(&hosts), id);
    }
}
