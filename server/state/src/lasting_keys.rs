//! Whose lasting key counts, and when it lets a machine in as the worker that it was. The rules are
//! in docs/decisions/0019-a-lasting-key-brings-a-worker-back.md.

use crate::{
    Digest, NodeId, Reason, Refusal, State,
    facts::Facts,
    index::other_hardware,
    limits,
    record::{LinkCondition, Node, Pool, ProvedKey, Role, StreamEnd},
};

/// What follows from the lasting key of a node, for a waiting machine that has proved it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Claim {
    /// It is let in by itself as soon as the node is known to be gone.
    ComesBack,
    /// A second machine has the key.
    Copied,
    /// The key is in the firmware, and the pool does not allow that any more.
    NotAllowed,
    /// The node's agent was started only for its join, and no link is up: nobody can be asked
    /// whether the node still runs.
    NobodyToAsk,
}

impl State {
    /// The pool of a worker.
    fn pool_of_worker(&self, node: &Node) -> Option<&Pool> {
        let place = node.placement().filter(|place| place.role == Role::Worker)?;
        self.clusters.get(&place.cluster)?.spec.pool(&place.pool)
    }

    fn allows(&self, node: &Node, key: ProvedKey) -> bool {
        self.pool_of_worker(node).is_some_and(|pool| pool.firmware_keys || !key.in_firmware)
    }

    /// The lasting key of a node, if it counts: it was not copied, and the pool allows its kind.
    pub fn lasting_key_of(&self, node: &Node) -> Option<Digest> {
        let lasting = node.identity.lasting_key.filter(|it| !it.copied && self.allows(node, it.proved))?;
        Some(lasting.proved.key)
    }

    /// Whether a node's machine is to make a lasting key in its firmware, unless it has a TPM.
    pub fn wants_firmware_key(&self, node: &Node) -> bool {
        node.identity.lasting_key.is_none()
            && node.facts.ephemeral_state
            && self.pool_of_worker(node).is_some_and(|pool| pool.firmware_keys)
    }

    fn with_lasting_key<'a>(&'a self, key: &Digest) -> impl Iterator<Item = &'a Node> + use<'a> {
        self.index.with_lasting_key(key).filter_map(|id| self.nodes.get(id))
    }

    /// The node to which that lasting key is bound.
    pub fn holder_of(&self, key: &Digest) -> Option<&Node> {
        self.with_lasting_key(key).find(|node| node.placement().is_some())
    }

    /// The waiting machines that have proved that lasting key.
    pub(crate) fn waiting_with<'a>(&'a self, key: &Digest) -> impl Iterator<Item = &'a Node> + use<'a> {
        self.with_lasting_key(key).filter(|node| node.waits_from().is_some())
    }

    /// The worker that a machine with this lasting key and this hardware is.
    pub fn worker_of(&self, key: &Digest, facts: &Facts) -> Option<&Node> {
        let node = self.holder_of(key).filter(|node| self.lasting_key_of(node).is_some())?;
        other_hardware(&node.facts, facts).is_none().then_some(node)
    }

    /// The node whose lasting key a waiting machine has proved, and what follows from that.
    pub fn claim_of(&self, machine: &Node) -> Option<(&Node, Claim)> {
        let key = machine.waits_from().and(machine.identity.lasting_key)?.proved.key;
        let node = self.holder_of(&key)?;
        let claim = if node.identity.lasting_key.is_some_and(|it| !self.allows(node, it.proved)) {
            Claim::NotAllowed
        } else if self.worker_of(&key, &machine.facts).is_none() {
            Claim::Copied
        } else if self.has_nobody_to_ask(node) {
            Claim::NobodyToAsk
        } else {
            Claim::ComesBack
        };
        Some((node, claim))
    }

    /// The worker that a machine is to be again now. `machine` is its id in the queue, or the one
    /// that it would get there.
    pub(crate) fn due_back(&self, key: &Digest, facts: &Facts, machine: &NodeId, now_ms: u64) -> Option<NodeId> {
        let node = self.worker_of(key, facts)?;
        let was_seen = node.departure.is_some_and(|departure| departure.how != StreamEnd::Unseen);
        let after_ms = if was_seen { limits::RETURN_AFTER_MS } else { limits::RETURN_UNSEEN_AFTER_MS };
        let is_gone = node.may_return()
            && now_ms.saturating_sub(node.last_seen_ms) >= after_ms
            && !self.is_ready_in_cluster(node)
            && !self.has_nobody_to_ask(node);
        (is_gone && self.waiting_with(key).all(|other| other.id == *machine)).then(|| node.id.clone())
    }

    fn has_nobody_to_ask(&self, node: &Node) -> bool {
        let link = node.placement().and_then(|place| self.clusters.get(&place.cluster)?.link.as_ref());
        node.departure.is_some_and(|departure| departure.how == StreamEnd::Finished)
            && link.is_none_or(|link| link.condition != LinkCondition::Connected)
    }

    /// Whether a node has a lasting key that counts, and a waiting machine has not proved it.
    pub fn lacks_lasting_key(&self, machine: &Node, node: &Node) -> bool {
        let proved = machine.identity.lasting_key.map(|lasting| lasting.proved.key);
        self.lasting_key_of(node).is_some_and(|key| proved != Some(key))
    }

    /// Refuses to certify a key of a node that its lasting key has not signed. That holds for a
    /// copied one too: who has stolen the identity key alone can make it count as copied.
    pub(crate) fn check_lasting_key(&self, node: &Node, proved: Option<ProvedKey>) -> Result<(), Refusal> {
        let bound = node.identity.lasting_key.map(|it| it.proved).filter(|bound| self.allows(node, *bound));
        if bound.is_none_or(|bound| proved.is_some_and(|proved| proved.key == bound.key)) {
            return Ok(());
        }
        let problem = "of this node has not signed: see the agent's log. If its TPM was cleared or changed, remove the node \
                       and approve the machine anew";
        Err(Refusal::invalid("lasting key", problem))
    }

    /// Decides whether the lasting key of a node that was just admitted stays bound to it.
    pub(crate) fn bind_lasting_key(&mut self, id: &NodeId) {
        let Some((node, lasting)) = self.nodes.get(id).and_then(|node| Some((node, node.identity.lasting_key?))) else {
            return;
        };
        if node.placement().is_none() {
            return;
        }
        let is_other = |other: &&Node| other.id != *id && other.placement().is_some();
        let holder = self.with_lasting_key(&lasting.proved.key).find(is_other).map(|other| other.id.clone());
        let is_free = holder.is_none() && !self.copied_lasting_keys.contains(&lasting.proved.key);
        let (stays, label) = (is_free && self.allows(node, lasting.proved), node.label());
        if !stays {
            // Cannot fail: the node was just found.
            let _changed = self.change_node(id, |node| node.identity.lasting_key = None);
        }
        if let Some(holder) = holder {
            self.note_copy(&holder, &format!("{label} has it too"));
        }
    }

    /// Called when a node's agent has answered: a machine that waits with its lasting key is a
    /// copy.
    pub(crate) fn notice_waiting_copy(&mut self, id: &NodeId) {
        let Some(lasting) = self.nodes.get(id).and_then(|node| node.identity.lasting_key) else { return };
        // One that is being probed may be this machine before its last boot.
        let copy = self.waiting_with(&lasting.proved.key).find(|machine| machine.probed_ms.is_none());
        if let Some(copy) = copy.map(|machine| machine.id.clone()) {
            self.note_copy(id, &format!("machine {copy} has proved it while this one runs"));
        }
    }

    /// Records that a node's lasting key is in a second machine, and warns once.
    pub(crate) fn note_copy(&mut self, id: &NodeId, evidence: &str) {
        let lasting = self.nodes.get_mut(id).and_then(|node| node.identity.lasting_key.as_mut());
        let Some(lasting) = lasting.filter(|lasting| !lasting.copied) else { return };
        lasting.copied = true;
        let key = lasting.proved.key;
        if self.copied_lasting_keys.len() >= limits::COPIED_LASTING_KEYS_KEPT {
            self.copied_lasting_keys.pop_first();
        }
        self.copied_lasting_keys.insert(key);
        let text = format!(
            "its lasting key was copied: {evidence}. It does not come back by itself any more; give each machine a key of its \
             own (docs/diskless.md)"
        );
        self.node_event(true, Reason::DuplicateHardware, text, id);
        let concerned: Vec<NodeId> = self.index.with_lasting_key(&key).cloned().collect();
        concerned.iter().for_each(|id| self.touch(id));
    }
}

impl Node {
    /// It has come back, and kubeadm still finds its Node from before the reboot Ready.
    pub(crate) fn waits_for_old_node(&self) -> bool {
        self.is_returning() && self.failure.as_ref().is_some_and(|failure| failure.count == 0)
    }
}
