//! Decides when a device key is trusted, and when it re-admits a machine as its former worker. See
//! docs/decisions/0019-readmit-workers-by-device-key.md.

use crate::{
    Digest, NodeId, Refusal, State,
    facts::Facts,
    index::other_hardware,
    limits,
    message::msg,
    record::{LinkCondition, Node, Pool, Role, StreamEnd, VerifiedDeviceKey},
};

/// What happens to a pending machine that has proved possession of an existing node's device key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DeviceKeyOutcome {
    /// The pending machine is approved automatically once the existing node with the same device
    /// key is known to be offline.
    Rejoins,
    /// The pending machine is not approved automatically, because the device key appears to have
    /// been copied to a second machine.
    Copied,
    /// The pending machine is not approved automatically, because its device key is stored in
    /// firmware and the pool no longer allows such keys.
    NotAllowed,
    /// The pending machine is not approved automatically, because Muster cannot tell whether the
    /// existing node is still running. That node's agent exited after its join, and the cluster's
    /// API is unreachable.
    NobodyToAsk,
}

impl State {
    /// Returns the node's pool if the node is a worker.
    fn pool_of_worker(&self, node: &Node) -> Option<&Pool> {
        let place = node.placement().filter(|place| place.role == Role::Worker)?;
        self.clusters.get(&place.cluster)?.spec.pool(&place.pool)
    }

    pub(crate) fn allows(&self, node: &Node, key: VerifiedDeviceKey) -> bool {
        self.pool_of_worker(node).is_some_and(|pool| pool.firmware_keys || !key.in_firmware)
    }

    /// Returns the node's device key (a key in a TPM or firmware). Returns `None` if the key was
    /// seen on another machine, or if the node's pool does not allow that kind of key.
    pub fn device_key_of(&self, node: &Node) -> Option<Digest> {
        let device = node.identity.device_key.filter(|it| !it.copied && self.allows(node, it.proved))?;
        Some(device.proved.key)
    }

    /// Checks whether a node without a TPM should create a device key in its firmware instead.
    pub fn wants_firmware_key(&self, node: &Node) -> bool {
        node.identity.device_key.is_none()
            && node.facts.ephemeral_state
            && self.pool_of_worker(node).is_some_and(|pool| pool.firmware_keys)
    }

    pub(crate) fn with_device_key<'a>(&'a self, key: &Digest) -> impl Iterator<Item = &'a Node> + use<'a> {
        self.index.with_device_key(key).filter_map(|id| self.nodes.get(id))
    }

    /// Returns the node that this device key is bound to.
    pub fn holder_of(&self, key: &Digest) -> Option<&Node> {
        self.with_device_key(key).find(|node| node.placement().is_some())
    }

    /// Returns the pending machines that have proved possession of the device key `key`.
    pub(crate) fn waiting_with<'a>(&'a self, key: &Digest) -> impl Iterator<Item = &'a Node> + use<'a> {
        self.with_device_key(key).filter(|node| node.pending_from().is_some())
    }

    /// Returns the worker whose device key (a key in a TPM or firmware) is `key`. Returns `None` if
    /// the key is no longer trusted, or if `facts` describes different hardware.
    pub fn worker_of(&self, key: &Digest, facts: &Facts) -> Option<&Node> {
        let node = self.holder_of(key).filter(|node| self.device_key_of(node).is_some())?;
        other_hardware(&node.facts, facts).is_none().then_some(node)
    }

    /// Returns the existing node that has the same device key as the pending `machine`, and whether
    /// the machine can be re-admitted as that node.
    pub fn device_key_outcome(&self, machine: &Node) -> Option<(&Node, DeviceKeyOutcome)> {
        let key = machine.pending_from().and(machine.identity.device_key)?.proved.key;
        let node = self.holder_of(&key)?;
        let claim = if node.identity.device_key.is_some_and(|it| !self.allows(node, it.proved)) {
            DeviceKeyOutcome::NotAllowed
        } else if self.worker_of(&key, &machine.facts).is_none() {
            DeviceKeyOutcome::Copied
        } else if self.is_liveness_unknown(node) {
            DeviceKeyOutcome::NobodyToAsk
        } else {
            DeviceKeyOutcome::Rejoins
        };
        Some((node, claim))
    }

    /// Returns the worker that a machine can now be re-admitted as, if any. `machine` is the ID
    /// that the machine has, or would get, in the approval queue.
    pub(crate) fn readmittable_worker(
        &self,
        key: &Digest,
        facts: &Facts,
        machine: &NodeId,
        now_ms: u64,
    ) -> Option<NodeId> {
        let node = self.worker_of(key, facts)?;
        let was_seen = node.departure.is_some_and(|departure| departure.how != StreamEnd::Unseen);
        let after_ms = if was_seen { limits::RETURN_AFTER_MS } else { limits::RETURN_UNSEEN_AFTER_MS };
        let is_gone = node.may_return()
            && now_ms.saturating_sub(node.last_seen_ms) >= after_ms
            && !self.is_ready_in_cluster(node)
            && !self.is_liveness_unknown(node);
        (is_gone && self.waiting_with(key).all(|other| other.id == *machine)).then(|| node.id.clone())
    }

    fn is_liveness_unknown(&self, node: &Node) -> bool {
        let link = node.placement().and_then(|place| self.clusters.get(&place.cluster)?.link.as_ref());
        node.departure.is_some_and(|departure| departure.how == StreamEnd::Finished)
            && (node.api.is_none() || link.is_none_or(|link| link.condition != LinkCondition::Connected))
    }

    /// Checks whether `node` has a trusted device key (a key in a TPM or firmware) that the pending
    /// `machine` has not shown that it holds.
    pub fn lacks_device_key(&self, machine: &Node, node: &Node) -> bool {
        let proved = machine.identity.device_key.map(|device| device.proved.key);
        self.device_key_of(node).is_some_and(|key| proved != Some(key))
    }

    /// Checks that a CSR was signed with the node's device key (a key in a TPM or firmware), if the
    /// node has one. `proved` is the device key that signed the CSR. The signature is required even
    /// if the node's device key is marked as copied.
    pub(crate) fn check_device_key(&self, node: &Node, proved: Option<VerifiedDeviceKey>) -> Result<(), Refusal> {
        let bound = node.identity.device_key.map(|it| it.proved).filter(|bound| self.allows(node, *bound));
        if bound.is_none_or(|bound| proved.is_some_and(|proved| proved.key == bound.key)) {
            return Ok(());
        }
        let problem = msg::device_key_signature_missing();
        Err(Refusal::invalid("device_key", problem))
    }
}

impl Node {
    /// Checks whether a re-enrolled node cannot rejoin yet because its Node object from before the
    /// reboot is still Ready.
    pub(crate) fn waits_for_old_node(&self) -> bool {
        self.is_returning() && self.failure.as_ref().is_some_and(|failure| failure.count == 0)
    }
}
