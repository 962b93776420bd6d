//! Detects two machines or two agents that share one key, because of a cloned disk, an image of a
//! joined machine, or a stolen key.

use muster_model::claim;

use super::RecordHello;
use crate::{
    NodeId, Reason, Refusal, State,
    facts::Facts,
    index::{HardwareId, other_hardware},
    message::msg,
    nodes::commands::lock_as_copied,
    record::{Instances, Node},
};

/// A node is locked (quarantined) as a clone after this many connections in which a
/// replaced agent process displaces its replacement. A single one could be a delayed message.
const RETURNS_MAX: u32 = 2;

/// Returns the facts to store for `node`: those that it reports, without the hardware identifiers that
/// it would take from another node. An identifier that two nodes share matches neither, so taking one
/// would disable the detection of that node's duplicates.
pub(super) fn own_facts(state: &State, node: &Node, reported: Facts) -> Facts {
    let mut facts = reported.bounded();
    let is_taken = |mark: &HardwareId| {
        state.index.approved_with(mark).next().is_some() && HardwareId::of(&node.facts).all(|own| own != *mark)
    };
    for mark in HardwareId::of(&facts).filter(is_taken).collect::<Vec<_>>() {
        match mark {
            HardwareId::Uuid(_) => facts.uuid.clear(),
            HardwareId::Serial(..) => facts.serial.clear(),
            HardwareId::Mac(taken) => facts.macs.retain(|mac| !mac.eq_ignore_ascii_case(&taken)),
        }
    }
    facts
}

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

/// Locks (quarantines) the node as a suspected clone if `hello` describes different hardware, or if
/// two agents keep taking over each other's connection.
pub(super) fn detect_clone(state: &mut State, hello: &RecordHello) -> Result<(), Refusal> {
    let RecordHello { node: id, facts, .. } = hello;
    let node = state.node(id)?;
    if let Some(differs) = other_hardware(&node.facts, facts) {
        // After an unlock the key belongs to this hardware.
        let facts = own_facts(state, node, facts.clone());
        state.change_node(id, |node| {
            node.facts = facts;
            node.facts_revision += 1;
        })?;
        let reason = msg::key_on_other_hardware(&differs);
        lock_as_copied(state, id, reason);
        return Ok(());
    }
    record_agent_instance(state, hello);
    Ok(())
}

/// Records which agent process has connected, and locks (quarantines) the node if two processes
/// keep taking over each other's connection.
fn record_agent_instance(state: &mut State, hello: &RecordHello) {
    let (id, hostname) = (&hello.node, &hello.facts.hostname);
    let Some(node) = state.nodes.get_mut(id) else { return };
    if !node.instances.record(hello.instance, hello.was_taken_over) {
        return;
    }
    let (known, returns) = (node.facts.hostname.as_str(), node.instances.returns);
    let hosts = msg::on_hosts(&claim::word(known), &claim::word(hostname));
    if returns >= RETURNS_MAX {
        // Reset, so that the first agent after an unlock does not count as returning.
        node.instances = Instances { returns, ..Instances::default() };
        let reason = msg::agents_share_key(&hosts);
        lock_as_copied(state, id, reason);
    } else {
        state.node_event(true, Reason::DuplicateAgent, msg::agents_may_share_key(&hosts), id);
    }
}
