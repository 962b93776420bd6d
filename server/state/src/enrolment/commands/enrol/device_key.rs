//! Re-enrolment by device key (a key in a TPM or in firmware). A worker that has lost its other
//! keys can prove its identity with its device key. It keeps its node record and joins its cluster
//! again.

use super::Enrol;
use crate::{
    NodeId, Reason, Refusal, State,
    audit::commands::Action,
    facts::Facts,
    limits,
    message::msg,
    nodes::commands::record_hello::key_use::PREVIOUS_KEYS_KEPT,
    record::{DeviceKey, Identity, Instances, Node},
    state::{Change, Context},
};

impl Enrol {
    /// Returns the existing worker that has the same device key (a key in a TPM or firmware) as the
    /// enrolling machine. Returns `None` if the machine's identity key is already approved or
    /// denied.
    pub(crate) fn device_key_worker<'a>(&self, state: &'a State) -> Option<&'a Node> {
        let worker = state.worker_of(&self.device_key?.key, &self.facts)?;
        state.node_of_key(&self.key).is_none_or(|known| known.pending_from().is_some()).then_some(worker)
    }

    /// Re-admits the enrolling machine as the existing worker that has the same device key (a key
    /// in a TPM or firmware). Returns that worker's ID, or `None` if the machine cannot be
    /// re-admitted now. `machine` is the ID that the machine has, or would get, in the approval
    /// queue.
    pub(super) fn readmit_by_device_key(
        &self,
        state: &mut State,
        context: Context,
        machine: &NodeId,
    ) -> Result<Option<NodeId>, Refusal> {
        let (Some(worker), Some(proved)) = (self.device_key_worker(state), self.device_key) else { return Ok(None) };
        worker.check_unlocked()?;
        let entry = state.node_of_key(&self.key);
        entry.map_or(Ok(()), Node::check_unlocked)?;
        let has_entry = entry.is_some();
        let Some(id) = state.readmittable_worker(&proved.key, &self.facts, machine, context.now_ms) else {
            return Ok(None);
        };
        if has_entry {
            leave_queue(state, machine);
        }
        resume_worker(state, &id, self.clone().identity(), self.facts.clone(), &self.from)?;
        Ok(Some(id))
    }
}

/// Looks for other machines with the device key of a machine that has just enrolled, to detect
/// clones. `is_new` is true if the machine was not already pending.
pub(super) fn detect_device_key_clones(state: &mut State, id: &NodeId, is_new: bool) {
    let Some(machine) = state.nodes.get(id).filter(|machine| machine.pending_from().is_some()) else {
        return state.bind_device_key(id);
    };
    let Some(key) = machine.identity.device_key.map(|device| device.proved.key) else { return };
    let Some(node) = state.holder_of(&key).filter(|node| state.device_key_of(node).is_some()) else { return };
    if state.worker_of(&key, &machine.facts).is_none() {
        let holder = node.id.clone();
        return state.mark_device_key_copied(&holder, msg::device_key_on_other_hardware(&id));
    }
    // If an existing entry enrols again while another entry is not being probed, two running
    // machines have the key.
    let rival = state.waiting_with(&key).find(|other| !is_new && other.id != *id && other.probed_ms.is_none());
    if let Some(evidence) = rival.map(|rival| msg::device_key_used_twice(&id, &rival.id)) {
        let holder = node.id.clone();
        return state.mark_device_key_copied(&holder, evidence);
    }
    let earlier = state.waiting_with(&key).filter(|other| is_new && other.id != *id && other.locked.is_none());
    let probed = earlier.take(limits::PROBED_DUPLICATES_MAX).chain(node.attached.map(|_| node));
    let probed: Vec<NodeId> = probed.map(|other| other.id.clone()).collect();
    probed.into_iter().for_each(|other| state.probe(other));
}

/// Returns the worker that a pending machine can now be re-admitted as, if any.
pub(super) fn worker_to_readmit(state: &State, machine: &Node, now_ms: u64) -> Option<NodeId> {
    state.readmittable_worker(&machine.identity.device_key?.proved.key, &machine.facts, &machine.id, now_ms)
}

/// Re-admits a pending machine as the given worker.
pub(super) fn readmit_as_worker(state: &mut State, machine: &NodeId, worker: &NodeId) {
    if let Some(entry) = leave_queue(state, machine) {
        let from = entry.pending_from().unwrap_or_default().to_owned();
        // Cannot fail: the worker was just found.
        let _done = resume_worker(state, worker, entry.identity, entry.facts, &from);
    }
}

fn leave_queue(state: &mut State, machine: &NodeId) -> Option<Node> {
    state.changes.push(Change::Node(machine.clone()));
    state.take_node(machine)
}

fn resume_worker(state: &mut State, id: &NodeId, new: Identity, facts: Facts, from: &str) -> Result<(), Refusal> {
    let (now_ms, key) = (state.now_ms, new.key);
    let (label, token) = state.change_node(id, |node| {
        node.identity = next_generation(&node.identity, new, now_ms);
        node.facts = facts;
        node.facts_revision += 1;
        (node.instances, node.departure, node.last_seen_ms) = (Instances::default(), None, now_ms);
        forget_join(node);
        (node.label(), node.bootstrap_token.take())
    })?;
    token.iter().for_each(|token| state.revoke_bootstrap_token(token));
    let by = msg::machine_with_key(&from, &key);
    state.add_audit_record(Action::new(by, "Enrol", msg::device_key_of_node(&label, &id)));
    let text = msg::rejoined_with_device_key(&key);
    state.node_event(false, Reason::NodeResumed, text, id);
    state.refresh_node(id);
    Ok(())
}

/// Builds the identity of a re-admitted node from the keys in `new`, and increments its generation
/// number. The keys in `old` are remembered, because any later use of them indicates a cloned
/// machine.
fn next_generation(old: &Identity, new: Identity, now_ms: u64) -> Identity {
    let next = old.next.as_ref().map(|next| next.key);
    let mut previous: Vec<_> = old.previous.iter().copied().chain([old.key]).chain(next).collect();
    previous.drain(..previous.len().saturating_sub(PREVIOUS_KEYS_KEPT));
    let device_key = old.device_key.map(|bound| DeviceKey { returning_since_ms: Some(now_ms), ..bound });
    Identity { generation: old.generation + 1, previous, device_key, ..new }
}

/// Clears the node's join progress, which the machine has lost.
fn forget_join(node: &mut Node) {
    node.steps.clear();
    (node.observation, node.failure, node.failures) = (None, None, 0);
    (node.preflight, node.preflight_passed, node.preflight_judged) = (None, false, 0);
}
