//! Decides whether a pending machine is a known node that lost its keys, or another machine with
//! the same hardware identifiers.
//!
//! Hardware identifiers (UUID, serial number, MAC addresses) are unverified, and vendors sometimes
//! give many boards the same one. The rules are:
//!
//! - If both the UUID and the serial number differ, the machines are different.
//! - An identifier that two nodes share identifies neither.
//! - A connected node is sent a liveness probe. If it answers, there are two machines.
//! - A node that does not answer counts as gone, unless its Node object is still Ready.
//! - A machine with all of a node's identifiers matches it, whatever other pending machines report.

use std::collections::{BTreeMap, BTreeSet};

use muster_model::facts::uuid_key;

use crate::{
    State,
    facts::Facts,
    index::HardwareId,
    message::{Message, ToMessage, msg},
    record::{ApprovalStatus, LinkCondition, Node},
};

/// An existing node that has a hardware identifier or a name in common with a pending machine.
#[derive(Clone, Copy, Debug)]
pub struct HardwareMatch<'a> {
    /// The existing node.
    pub node: &'a Node,
    /// The attribute that matches: `UUID`, `serial number`, `MAC address`, or `name` for a record
    /// from a backup.
    pub what: IdentifierKind,
    /// Whether the pending machine is considered to be this node's machine.
    pub likeness: Likeness,
}

/// The kind of identifier that two machines have in common.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum IdentifierKind {
    /// The SMBIOS UUID.
    Uuid,
    /// The serial number.
    Serial,
    /// A MAC address.
    Mac,
    /// The node name.
    Name,
}

impl ToMessage for IdentifierKind {
    fn to_message(&self) -> Message {
        match self {
            Self::Uuid => msg::uuid(),
            Self::Serial => msg::serial_number(),
            Self::Mac => msg::mac_address(),
            Self::Name => msg::name(),
        }
    }
}

impl std::fmt::Display for IdentifierKind {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.to_message().fmt(f)
    }
}

/// Whether a pending machine is the same machine as the existing node that has matching hardware
/// identifiers (see [`HardwareMatch`]).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Likeness {
    /// The node was sent a liveness probe and has not answered yet.
    Probed,
    /// The node has answered a liveness probe, so the pending machine is a different machine.
    Another,
    /// The node is unreachable, but its Node object is still Ready.
    ReadyInCluster,
    /// The existing node is unreachable, and the hardware identifiers show that the pending machine
    /// is the same machine.
    Same,
    /// The existing node is unreachable, and the hardware identifiers do not show whether the
    /// pending machine is the same machine.
    Unclear,
}

fn differs(one: &str, other: &str) -> bool {
    !one.is_empty() && !other.is_empty() && !one.eq_ignore_ascii_case(other)
}

fn hardware_ids(facts: &Facts) -> BTreeSet<HardwareId> {
    HardwareId::of(facts).collect()
}

/// Checks whether two machines have exactly the same hardware identifiers.
pub(crate) fn same_hardware_ids(one: &Facts, other: &Facts) -> bool {
    hardware_ids(one) == hardware_ids(other)
}

/// Checks whether both the UUID and the serial number differ, which proves that these are two
/// machines.
pub(crate) fn are_two_machines(one: &Facts, other: &Facts) -> bool {
    differs(&uuid_key(&one.uuid), &uuid_key(&other.uuid)) && differs(&one.serial, &other.serial)
}

/// Checks whether two sets of facts share a hardware identifier and may describe the same machine.
pub(crate) fn are_alike(one: &Facts, other: &Facts) -> bool {
    !are_two_machines(one, other) && !hardware_ids(one).is_disjoint(&hardware_ids(other))
}

impl State {
    /// Returns the nodes that share a hardware identifier with `facts`, ordered by ID, each with
    /// the kind of identifier.
    ///
    /// Identifiers that several nodes have are ignored. As an exception, they still match a node
    /// restored from a backup if `facts.was_node` names that node.
    pub(crate) fn hardware_matches(&self, facts: &Facts) -> Vec<(IdentifierKind, &Node)> {
        let remembered = self.nodes.get(&facts.was_node.as_str().into()).filter(|node| !node.has_verified_key());
        let mut found = BTreeMap::new();
        for mark in HardwareId::of(facts) {
            let mut showing = self.index.approved_with(&mark);
            let only = showing.next().filter(|_| showing.next().is_none()).and_then(|id| self.nodes.get(id));
            let node = only.or(remembered.filter(|node| hardware_ids(&node.facts).contains(&mark)));
            if let Some(node) = node.filter(|node| !are_two_machines(&node.facts, facts)) {
                found.entry(&node.id).or_insert((mark.kind(), node));
            }
        }
        found.into_values().collect()
    }

    /// Returns the existing node that shares a hardware identifier with the pending `machine`. If
    /// there is none, falls back to a node that was restored from a backup and has the machine's
    /// suggested name. Returns `None` if the machine is not pending.
    pub fn hardware_match_of(&self, machine: &Node) -> Option<HardwareMatch<'_>> {
        let ApprovalStatus::Pending { suggested, .. } = &machine.approval_status else { return None };
        let duplicates = self.hardware_matches(&machine.facts);
        // A locked node is not probed.
        let has_answered =
            |node: &Node| (node.attached.is_some() && node.locked.is_none()) || machine.other_than.contains(&node.id);
        let Some(&(what, node)) = duplicates.iter().find(|(_, node)| has_answered(node)).or(duplicates.first()) else {
            let to = suggested.as_ref()?;
            let node = self.node_named(&to.cluster, to.name.as_ref()?).filter(|node| !node.has_verified_key())?;
            return Some(HardwareMatch { node, what: IdentifierKind::Name, likeness: Likeness::Same });
        };
        let likeness = if node.probed_ms.is_some() && !machine.other_than.contains(&node.id) {
            Likeness::Probed
        } else if has_answered(node) {
            Likeness::Another
        } else if self.is_ready_in_cluster(node) {
            Likeness::ReadyInCluster
        } else if duplicates.len() == 1 && self.identifies(machine, node) {
            Likeness::Same
        } else {
            Likeness::Unclear
        };
        Some(HardwareMatch { node, what, likeness })
    }

    /// Checks whether the node is a joined worker whose Node object is Ready. Returns `false` for
    /// control-plane nodes, and while the cluster's API is unreachable.
    pub(crate) fn is_ready_in_cluster(&self, node: &Node) -> bool {
        let link = node.placement().and_then(|place| self.clusters.get(&place.cluster)?.link.as_ref());
        let seen = node.api.as_ref().and_then(|witnessed| witnessed.node.as_ref());
        let is_ready = seen.is_some_and(|seen| seen.ready) && node.has_joined() && node.has_verified_key();
        is_ready && !node.is_control_plane() && link.is_some_and(|link| link.condition == LinkCondition::Connected)
    }

    /// Checks whether `machine` and `node` are the same hardware, by comparing their UUIDs, serial
    /// numbers and MAC addresses. All must be equal, or more of them must match than differ. A
    /// value that a third machine also reports does not count as a match.
    fn identifies(&self, machine: &Node, node: &Node) -> bool {
        let (own, known) = (hardware_ids(&machine.facts), hardware_ids(&node.facts));
        let is_theirs =
            |mark: &&HardwareId| self.index.approved_with(mark).chain(self.index.pending_with(mark)).nth(2).is_none();
        let kinds = |marks: &mut dyn Iterator<Item = &HardwareId>| marks.map(HardwareId::kind).collect::<BTreeSet<_>>();
        let comparable = kinds(&mut own.iter()).intersection(&kinds(&mut known.iter())).count();
        let different = comparable - kinds(&mut own.intersection(&known)).len();
        own == known || kinds(&mut own.intersection(&known).filter(is_theirs)).len() > different
    }

    /// Returns the existing worker that a pending machine appears to be, for example after a
    /// diskless machine has rebooted and lost its keys.
    ///
    /// Never returns a control-plane node, or a node whose device key the machine lacks.
    pub fn previous_name(&self, machine: &Node) -> Option<&Node> {
        let HardwareMatch { node, likeness, .. } = self.hardware_match_of(machine)?;
        // After a restore from a backup, a worker is recognised by the key that the backup lists.
        let has_old_key = !node.has_verified_key() && node.identity.previous.contains(&machine.identity.key);
        if has_old_key && !node.is_control_plane() && node.locked.is_none() {
            return Some(node);
        }
        (likeness == Likeness::Same && node.may_return() && !self.lacks_device_key(machine, node)).then_some(node)
    }

    /// Returns a warning if another node has the same `/etc/machine-id`. A duplicate machine-id
    /// does not block the join.
    pub fn shared_machine_id(&self, node: &Node) -> Option<Message> {
        let all = self.index.with_machine_id(&node.facts.machine_id).filter_map(|id| self.nodes.get(id));
        let other = all.filter(|other| other.has_verified_key()).find(|other| other.id != node.id)?;
        Some(msg::machine_id_shared(&other.label()))
    }
}

impl Node {
    /// Checks whether the node is a disconnected, unlocked worker whose machine may re-enrol with
    /// new keys.
    pub(crate) fn may_return(&self) -> bool {
        !self.is_control_plane() && self.has_verified_key() && self.locked.is_none() && self.attached.is_none()
    }
}
