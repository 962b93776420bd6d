//! Indexes of the nodes and tokens, so that work on one machine or cluster does not scan the fleet.
//! The indexes are not stored, and are rebuilt when a snapshot is loaded.

mod removed;

use std::collections::{BTreeMap, BTreeSet};

use crate::{
    Change, ClusterId, Digest, IdentifierKind, NodeId, NodeName, Refusal, State, TokenId,
    facts::Facts,
    limits,
    message::{Message, ToMessage, msg},
    power::record::SystemIdentity,
    record::{ApprovalStatus, BootstrapToken, EnrolmentToken, Node, Role},
};

/// A cluster's records are found by a scan if they are at least one in this many, and at least [`SCANNED_MIN`].
const SCANNED_SHARE: usize = 4;
const SCANNED_MIN: usize = 4;

/// Nodes by key, name, cluster and hardware, and tokens by cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Index {
    /// Nodes by their current, next and previous keys.
    keys: BTreeMap<Digest, NodeId>,
    /// Nodes and pending machines by their device key.
    device_keys: BTreeMap<Digest, BTreeSet<NodeId>>,
    names: BTreeMap<(ClusterId, NodeName), NodeId>,
    /// The nodes of each cluster.
    members: BTreeMap<ClusterId, BTreeSet<NodeId>>,
    /// The control-plane nodes of each cluster.
    control_planes: BTreeMap<ClusterId, BTreeSet<NodeId>>,
    /// Approved nodes by hardware identifier.
    marks: BTreeMap<HardwareId, BTreeSet<NodeId>>,
    /// Pending machines by hardware identifier. Kept apart from approved nodes, because an
    /// unapproved client can report any identifier.
    claimed_marks: BTreeMap<HardwareId, BTreeSet<NodeId>>,
    /// Approved nodes by machine-id.
    machine_ids: BTreeMap<String, BTreeSet<NodeId>>,
    /// The number of pending machines per source network.
    queue: BTreeMap<String, usize>,
    pending: BTreeSet<NodeId>,
    removed: removed::Removed,
    pub(crate) bootstrap_tokens: TokenIndex,
    pub(crate) enrolment_tokens: TokenIndex,
}

/// The IDs of each cluster's tokens of one kind.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct TokenIndex(BTreeMap<ClusterId, BTreeSet<TokenId>>);

impl TokenIndex {
    pub(crate) fn add(&mut self, cluster: &ClusterId, id: &TokenId) {
        self.0.entry(cluster.clone()).or_default().insert(id.clone());
    }

    /// Drops the IDs that are no longer in `tokens`.
    pub(crate) fn prune<T>(&mut self, tokens: &BTreeMap<TokenId, T>) {
        self.0.values_mut().for_each(|ids| ids.retain(|id| tokens.contains_key(id)));
        self.0.retain(|_, ids| !ids.is_empty());
    }
}

/// Returns the records with these `ids`, which are those among `all` that `is_selected`. A lookup compares a dozen IDs, so
/// a large share of the records is found faster by reading them all.
fn select<'a, Id: 'a, T: 'a>(
    ids: Option<&'a BTreeSet<Id>>,
    all: impl ExactSizeIterator<Item = &'a T>,
    is_selected: impl Fn(&T) -> bool,
    get: impl Fn(&Id) -> Option<&'a T>,
) -> impl Iterator<Item = &'a T> {
    let count = ids.map_or(0, BTreeSet::len);
    let (is_all, is_large) = (count == all.len(), count >= all.len() / SCANNED_SHARE && count >= SCANNED_MIN);
    let scanned = all.take(if is_large { usize::MAX } else { 0 }).filter(move |record| is_all || is_selected(record));
    scanned.chain(ids.filter(|_| !is_large).into_iter().flatten().filter_map(get))
}

/// Lookups that use the index. Each returns its records ordered by ID.
impl State {
    /// Returns the nodes that belong to a cluster.
    pub fn nodes_of<'a>(&'a self, cluster: &'a ClusterId) -> impl Iterator<Item = &'a Node> {
        let (members, all) = (self.index.members.get(cluster), self.nodes.values());
        let is_member = move |node: &Node| node.placement().is_some_and(|place| place.cluster == *cluster);
        select(members, all, is_member, |id| self.nodes.get(id))
    }

    /// Returns the number of nodes that belong to a cluster, without reading them.
    pub fn node_count(&self, cluster: &ClusterId) -> usize {
        self.index.members.get(cluster).map_or(0, BTreeSet::len)
    }

    /// Returns the machines that await approval.
    pub fn pending_machines(&self) -> impl Iterator<Item = &Node> {
        self.index.pending.iter().filter_map(|id| self.nodes.get(id))
    }

    /// Returns the bootstrap tokens of a cluster, including those whose Secrets were deleted.
    pub fn bootstrap_tokens_of<'a>(&'a self, cluster: &'a ClusterId) -> impl Iterator<Item = &'a BootstrapToken> {
        let (ids, all) = (self.index.bootstrap_tokens.0.get(cluster), self.bootstrap_tokens.values());
        select(ids, all, move |token| token.cluster == *cluster, |id| self.bootstrap_tokens.get(id))
    }

    /// Returns the enrolment tokens of a cluster, including those that are no longer valid.
    pub fn enrolment_tokens_of<'a>(&'a self, cluster: &'a ClusterId) -> impl Iterator<Item = &'a EnrolmentToken> {
        self.index.enrolment_tokens.0.get(cluster).into_iter().flatten().filter_map(|id| self.enrolment_tokens.get(id))
    }
}

/// Node mutations that keep the index up to date.
impl State {
    /// Adds a node and indexes it.
    pub(crate) fn put_node(&mut self, node: Node) {
        self.index.add(&node);
        self.nodes.insert(node);
    }

    /// Removes a node from the state and the index, and returns it.
    pub(crate) fn take_node(&mut self, id: &NodeId) -> Option<Node> {
        let node = self.nodes.remove(id)?;
        self.index.remove(&node);
        self.changes.extend(node.placement().map(|place| Change::InCluster(place.cluster.clone())));
        self.left_certified_until_ms = self.left_certified_until_ms.max(node.identity.certified_until_ms());
        Some(node)
    }

    /// Changes a node and updates the indexes. Use this to change keys, approval status or facts.
    pub(crate) fn change_node<T>(&mut self, id: &NodeId, change: impl FnOnce(&mut Node) -> T) -> Result<T, Refusal> {
        let node = self.nodes.get_mut(id).ok_or_else(|| Refusal::not_found("node", id))?;
        self.index.remove(node);
        let done = change(node);
        self.index.add(node);
        Ok(done)
    }

    /// Calls `update` on each node of a cluster. It must not change keys, approval status or facts.
    pub(crate) fn update_nodes_of(&mut self, cluster: &ClusterId, mut update: impl FnMut(&mut Node)) {
        for id in self.index.members.get(cluster).into_iter().flatten() {
            self.nodes.get_mut(id).into_iter().for_each(&mut update);
        }
    }
}

/// A hardware identifier that no two machines should share, in lower case. The variants are ordered
/// from the strongest to the weakest.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum HardwareId {
    Uuid(String),
    Serial(String, String),
    Mac(String),
}

impl HardwareId {
    pub(crate) fn of(facts: &Facts) -> impl Iterator<Item = Self> {
        let lower = str::to_ascii_lowercase;
        let has_serial = !facts.serial.is_empty() && !facts.product.is_empty();
        let uuid = (!facts.uuid.is_empty()).then(|| Self::Uuid(muster_model::facts::uuid_key(&facts.uuid)));
        let serial = has_serial.then(|| Self::Serial(lower(&facts.serial), lower(&facts.product)));
        let macs = facts.macs.iter().filter(|mac| !mac.is_empty());
        uuid.into_iter().chain(serial).chain(macs.map(move |mac| Self::Mac(lower(mac))))
    }

    fn value(&self) -> &str {
        let (Self::Uuid(value) | Self::Serial(value, _) | Self::Mac(value)) = self;
        value
    }

    pub(crate) fn kind(&self) -> IdentifierKind {
        match self {
            Self::Uuid(_) => IdentifierKind::Uuid,
            Self::Serial(..) => IdentifierKind::Serial,
            Self::Mac(_) => IdentifierKind::Mac,
        }
    }
}

impl ToMessage for HardwareId {
    fn to_message(&self) -> Message {
        msg::hardware_id(&self.kind(), &muster_model::claim::word(self.value()))
    }
}

/// Describes how the hardware in `now` differs from that in `before`. Returns `None` unless they
/// are certainly different machines.
///
/// Two machines are different if each has a UUID or serial number and they share no identifier.
/// They are also different if both the UUID and the serial number differ. A shared MAC address is
/// then ignored, because network cards can be moved.
pub(crate) fn other_hardware(before: &Facts, now: &Facts) -> Option<Message> {
    if before == now {
        return None;
    }
    let is_other_board = crate::enrolment::duplicate_hardware::are_two_machines(before, now);
    let marks = |facts: &Facts| HardwareId::of(facts).collect::<BTreeSet<_>>();
    let strongest = |facts: &Facts| match HardwareId::of(facts).next()? {
        // The key may have the other byte order.
        HardwareId::Uuid(_) => Some(HardwareId::Uuid(facts.uuid.to_ascii_lowercase())),
        serial @ HardwareId::Serial(..) => Some(serial),
        // A MAC address alone is not enough: it may be generated at each boot.
        HardwareId::Mac(_) => None,
    };
    let (was, is) = (strongest(before)?, strongest(now)?);
    (is_other_board || marks(before).is_disjoint(&marks(now))).then(|| msg::hardware_changed(&is, &was))
}

/// Returns the network under which an address is counted for the approval queue's limit.
fn network(from: &str) -> String {
    from.parse().map_or_else(|_| from.to_owned(), |address| limits::network(address).to_string())
}

/// Returns the identity keys under which a node is indexed. A node restored from a backup has none,
/// so that its old keys are treated as unknown.
fn keys(node: &Node) -> impl Iterator<Item = Digest> {
    let identity = &node.identity;
    let is_proven = node.has_verified_key();
    let next = identity.next.as_ref().map(|next| next.key);
    identity.previous.iter().copied().chain(next).chain([identity.key]).filter(move |_| is_proven)
}

impl Index {
    pub(crate) fn of(state: &State) -> Self {
        let mut index = Self::default();
        state.nodes.values().for_each(|node| index.add(node));
        state.removed_nodes.iter().for_each(|(id, removed)| index.add_removed(id, removed));
        state.bootstrap_tokens.values().for_each(|token| index.bootstrap_tokens.add(&token.cluster, &token.id));
        state.enrolment_tokens.values().for_each(|token| index.enrolment_tokens.add(&token.cluster, &token.id));
        index
    }

    pub(crate) fn add(&mut self, node: &Node) {
        self.keys.extend(keys(node).map(|key| (key, node.id.clone())));
        match &node.approval_status {
            ApprovalStatus::Denied(_) => return,
            ApprovalStatus::Pending { from, .. } => {
                *self.queue.entry(network(from)).or_default() += 1;
                self.pending.insert(node.id.clone());
            }
            ApprovalStatus::Admitted(place) => {
                self.names.insert((place.cluster.clone(), place.name.clone()), node.id.clone());
                self.members.entry(place.cluster.clone()).or_default().insert(node.id.clone());
                if !node.facts.machine_id.is_empty() {
                    self.machine_ids.entry(node.facts.machine_id.clone()).or_default().insert(node.id.clone());
                }
                if place.role == Role::ControlPlane {
                    self.control_planes.entry(place.cluster.clone()).or_default().insert(node.id.clone());
                }
            }
        }
        if let Some(device) = node.identity.device_key {
            self.device_keys.entry(device.proved.key).or_default().insert(node.id.clone());
        }
        for mark in HardwareId::of(&node.facts) {
            self.marks_like(node).entry(mark).or_default().insert(node.id.clone());
        }
    }

    pub(crate) fn remove(&mut self, node: &Node) {
        keys(node).for_each(|key| drop(self.keys.remove(&key)));
        match &node.approval_status {
            ApprovalStatus::Denied(_) => return,
            ApprovalStatus::Pending { from, .. } => {
                self.pending.remove(&node.id);
                let from = network(from);
                let count = self.queue.get(&from).copied().unwrap_or_default();
                if count > 1 {
                    self.queue.insert(from, count - 1);
                } else {
                    self.queue.remove(&from);
                }
            }
            ApprovalStatus::Admitted(place) => {
                self.names.remove(&(place.cluster.clone(), place.name.clone()));
                removed::remove_entry(&mut self.machine_ids, &node.facts.machine_id, &node.id);
                removed::remove_entry(&mut self.members, &place.cluster, &node.id);
                removed::remove_entry(&mut self.control_planes, &place.cluster, &node.id);
            }
        }
        if let Some(device) = node.identity.device_key {
            removed::remove_entry(&mut self.device_keys, &device.proved.key, &node.id);
        }
        HardwareId::of(&node.facts).for_each(|mark| removed::remove_entry(self.marks_like(node), &mark, &node.id));
    }

    fn marks_like(&mut self, node: &Node) -> &mut BTreeMap<HardwareId, BTreeSet<NodeId>> {
        if node.placement().is_some() { &mut self.marks } else { &mut self.claimed_marks }
    }

    /// Returns the node whose current, next or previous key is `key`.
    pub(crate) fn by_key(&self, key: &Digest) -> Option<&NodeId> {
        self.keys.get(key)
    }

    /// Returns the node and the pending machines that have this device key.
    pub(crate) fn with_device_key(&self, key: &Digest) -> impl Iterator<Item = &NodeId> + use<'_> {
        self.device_keys.get(key).into_iter().flatten()
    }

    /// Returns the node with this name in the cluster.
    pub(crate) fn by_name(&self, cluster: &ClusterId, name: &NodeName) -> Option<&NodeId> {
        self.names.get(&(cluster.clone(), name.clone()))
    }

    /// Returns the cluster's control-plane nodes, ordered by ID.
    pub(crate) fn control_planes(&self, cluster: &ClusterId) -> impl Iterator<Item = &NodeId> {
        self.control_planes.get(cluster).into_iter().flatten()
    }

    /// Returns the approved nodes that have this hardware identifier.
    pub(crate) fn approved_with(&self, mark: &HardwareId) -> impl Iterator<Item = &NodeId> + use<'_> {
        self.marks.get(mark).into_iter().flatten()
    }

    /// Returns the approved nodes that have the UUID or a serial number of a BMC's system.
    pub(crate) fn approved_as(&self, system: &SystemIdentity) -> impl Iterator<Item = &NodeId> + use<'_> {
        let serials = [&system.serial, &system.sku].map(|it| it.to_ascii_lowercase());
        let of_any_product = serials.into_iter().flat_map(|serial| {
            let later = self.marks.range(HardwareId::Serial(serial.clone(), String::new())..);
            later.take_while(move |(mark, _)| mark.value() == serial).flat_map(|(_, nodes)| nodes)
        });
        self.approved_with(&HardwareId::Uuid(muster_model::facts::uuid_key(&system.uuid))).chain(of_any_product)
    }

    /// Returns the approved nodes that have this machine-id.
    pub(crate) fn with_machine_id(&self, id: &str) -> impl Iterator<Item = &NodeId> + use<'_> {
        self.machine_ids.get(id).into_iter().flatten()
    }

    /// Returns the pending machines that report this hardware identifier.
    pub(crate) fn pending_with(&self, mark: &HardwareId) -> impl Iterator<Item = &NodeId> + use<'_> {
        self.claimed_marks.get(mark).into_iter().flatten()
    }

    /// Checks whether any pending machine has reported a hardware identifier.
    pub(crate) fn has_claims(&self) -> bool {
        !self.claimed_marks.is_empty()
    }

    /// Returns the networks that have reached the limit of pending machines.
    pub(crate) fn full_networks(&self) -> impl Iterator<Item = &str> {
        let is_full =
            |count: usize| count >= limits::PENDING_PER_ADDRESS_MAX || self.pending.len() >= limits::PENDING_MAX;
        self.queue.iter().filter(move |(_, count)| is_full(**count)).map(|(network, _)| network.as_str())
    }

    /// Returns the number of pending machines in total, and from the network of the given address.
    pub(crate) fn queued(&self, from: &str) -> (usize, usize) {
        (self.pending.len(), self.queue.get(&network(from)).copied().unwrap_or_default())
    }
}
