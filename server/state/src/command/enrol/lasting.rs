//! A machine that has lost its keys, and has proved the lasting key of a worker, goes on as that
//! worker: under its id, with its place and its jobs. Only its join is done anew.

use super::Enrol;
use crate::{
    NodeId, Reason, Refusal, State,
    audit::Action,
    command::record_hello::confirm::PREVIOUS_KEPT,
    facts::Facts,
    limits,
    record::{Identity, Instances, LastingKey, Node},
    state::{Change, Context},
};

impl Enrol {
    /// The worker whose lasting key this machine has proved, unless its identity key has a place or
    /// was denied.
    pub(crate) fn worker<'a>(&self, state: &'a State) -> Option<&'a Node> {
        let worker = state.worker_of(&self.lasting_key?.key, &self.facts)?;
        state.node_of_key(&self.key).is_none_or(|known| known.waits_from().is_some()).then_some(worker)
    }

    /// Lets the machine in as its worker, if that is due. `machine` is its id in the queue, or the
    /// one that it would get there.
    pub(super) fn come_back(
        &self,
        state: &mut State,
        context: Context,
        machine: &NodeId,
    ) -> Result<Option<NodeId>, Refusal> {
        let (Some(worker), Some(proved)) = (self.worker(state), self.lasting_key) else { return Ok(None) };
        worker.check_unlocked()?;
        let entry = state.node_of_key(&self.key);
        entry.map_or(Ok(()), Node::check_unlocked)?;
        let has_entry = entry.is_some();
        let Some(id) = state.due_back(&proved.key, &self.facts, machine, context.now_ms) else { return Ok(None) };
        if has_entry {
            leave_queue(state, machine);
        }
        go_on(state, &id, self.clone().identity(), self.facts.clone(), &self.from)?;
        Ok(Some(id))
    }
}

/// After a machine with a lasting key has enrolled: finds out who else has that key. `is_new`: it
/// was not in the queue before.
pub(super) fn look_for_others(state: &mut State, id: &NodeId, is_new: bool) {
    let Some(machine) = state.nodes.get(id).filter(|machine| machine.waits_from().is_some()) else {
        return state.bind_lasting_key(id);
    };
    let Some(key) = machine.identity.lasting_key.map(|lasting| lasting.proved.key) else { return };
    let Some(node) = state.holder_of(&key).filter(|node| state.lasting_key_of(node).is_some()) else { return };
    if state.worker_of(&key, &machine.facts).is_none() {
        let holder = node.id.clone();
        return state.note_copy(&holder, &format!("machine {id} has proved it on other hardware"));
    }
    // An entry that asks again has outlived the boot of a later one, or the other has answered.
    let rival = state.waiting_with(&key).find(|other| !is_new && other.id != *id && other.probed_ms.is_none());
    if let Some(evidence) = rival.map(|rival| format!("machines {id} and {} have both proved it", rival.id)) {
        let holder = node.id.clone();
        return state.note_copy(&holder, &evidence);
    }
    let earlier = state.waiting_with(&key).filter(|other| is_new && other.id != *id && other.locked.is_none());
    let probed = earlier.take(limits::PROBED_TWINS_MAX).chain(node.attached.map(|_| node));
    let probed: Vec<NodeId> = probed.map(|other| other.id.clone()).collect();
    probed.into_iter().for_each(|other| state.probe(other));
}

/// The worker that a waiting machine is to be again now.
pub(super) fn due(state: &State, machine: &Node, now_ms: u64) -> Option<NodeId> {
    state.due_back(&machine.identity.lasting_key?.proved.key, &machine.facts, &machine.id, now_ms)
}

/// Lets a waiting machine in as that worker.
pub(super) fn let_back(state: &mut State, machine: &NodeId, worker: &NodeId) {
    if let Some(entry) = leave_queue(state, machine) {
        let from = entry.waits_from().unwrap_or_default().to_owned();
        // Cannot fail: the worker was just found.
        let _done = go_on(state, worker, entry.identity, entry.facts, &from);
    }
}

fn leave_queue(state: &mut State, machine: &NodeId) -> Option<Node> {
    state.changes.push(Change::Node(machine.clone()));
    state.take_node(machine)
}

fn go_on(state: &mut State, id: &NodeId, new: Identity, facts: Facts, from: &str) -> Result<(), Refusal> {
    let (now_ms, key) = (state.now_ms, new.key);
    let (label, token) = state.change_node(id, |node| {
        node.identity = succeeding(&node.identity, new, now_ms);
        node.facts = facts;
        node.facts_revision += 1;
        (node.instances, node.departure, node.last_seen_ms) = (Instances::default(), None, now_ms);
        forget_join(node);
        (node.label(), node.bootstrap_token.take())
    })?;
    token.iter().for_each(|token| state.end_bootstrap_token(token));
    let by = format!("a machine at {from} with key {key}");
    state.add_audit_record(Action::new(by, "Enrol", format!("the lasting key of node {label} ({id})")));
    let text = format!("its machine has proved its lasting key, and joins again with key {key}");
    state.node_event(false, Reason::NodeCameBack, text, id);
    state.touch(id);
    Ok(())
}

/// The new keys as the next generation. Whoever shows the old ones later is a second machine.
fn succeeding(old: &Identity, new: Identity, now_ms: u64) -> Identity {
    let next = old.next.as_ref().map(|next| next.key);
    let mut previous: Vec<_> = old.previous.iter().copied().chain([old.key]).chain(next).collect();
    previous.drain(..previous.len().saturating_sub(PREVIOUS_KEPT));
    let lasting_key = old.lasting_key.map(|bound| LastingKey { returning_since_ms: Some(now_ms), ..bound });
    Identity { generation: old.generation + 1, previous, lasting_key, ..new }
}

/// Nothing of its join is left on the machine.
fn forget_join(node: &mut Node) {
    node.steps.clear();
    (node.observation, node.failure, node.failures) = (None, None, 0);
    (node.preflight, node.preflight_passed, node.preflight_judged) = (None, false, 0);
}
