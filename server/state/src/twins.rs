//! Is a machine that waits a node that has lost its keys, or another machine with the same marks?
//!
//! Marks (UUID, serial number, MAC addresses) are claims, and makers give one to many boards. So:
//!
//! - Another UUID and another serial number are another machine, whatever else is the same.
//! - A mark that two nodes show identifies neither.
//! - A node that is attached is probed. An answer means two machines, and silence that its machine
//!   has gone, unless a link to its cluster shows that its Node is Ready.
//! - What other machines in the queue claim takes nothing from a machine that shows all the marks
//!   of its node.

use std::collections::{BTreeMap, BTreeSet};

use crate::{
    Change, NodeId, Reason, State,
    facts::Facts,
    index::Mark,
    record::{LinkCondition, Node, Standing},
};

/// A node that a waiting machine looks like.
#[derive(Clone, Copy, Debug)]
pub struct Twin<'a> {
    /// The node.
    pub node: &'a Node,
    /// What is the same: `UUID`, `serial number`, `MAC address`, or `name` of a record from a
    /// backup.
    pub what: &'static str,
    /// Whether the waiting machine is taken for this node's machine.
    pub likeness: Likeness,
}

/// What a machine is to its [`Twin`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Likeness {
    /// The node has been probed and has not answered yet.
    Probed,
    /// The node has answered: they are two machines.
    Another,
    /// The node is silent, but its cluster says that its Node is Ready.
    ReadyInCluster,
    /// The node is silent, and the marks say that this is its machine.
    Same,
    /// The node is silent, and the marks are not enough.
    Unclear,
}

fn differs(one: &str, other: &str) -> bool {
    !one.is_empty() && !other.is_empty() && !one.eq_ignore_ascii_case(other)
}

fn marks(facts: &Facts) -> BTreeSet<Mark> {
    Mark::of(facts).collect()
}

/// Whether both have exactly the same marks.
pub(crate) fn same_marks(one: &Facts, other: &Facts) -> bool {
    marks(one) == marks(other)
}

/// Another UUID and another serial number.
pub(crate) fn are_two_machines(one: &Facts, other: &Facts) -> bool {
    differs(&one.uuid, &other.uuid) && differs(&one.serial, &other.serial)
}

/// They have a mark in common, and may be one machine.
pub(crate) fn are_alike(one: &Facts, other: &Facts) -> bool {
    !are_two_machines(one, other) && !marks(one).is_disjoint(&marks(other))
}

impl State {
    /// The nodes that are the only one with some mark of this hardware, ordered by id, each with
    /// the kind of that mark. After a restore, also the node that the machine remembers being.
    pub(crate) fn twins(&self, facts: &Facts) -> Vec<(&'static str, &Node)> {
        let remembered = self.nodes.get(&facts.was_node.as_str().into()).filter(|node| !node.is_proven());
        let mut found = BTreeMap::new();
        for mark in Mark::of(facts) {
            let mut showing = self.index.showing(&mark);
            let only = showing.next().filter(|_| showing.next().is_none()).and_then(|id| self.nodes.get(id));
            let node = only.or(remembered.filter(|node| marks(&node.facts).contains(&mark)));
            if let Some(node) = node.filter(|node| !are_two_machines(&node.facts, facts)) {
                found.entry(&node.id).or_insert((mark.word(), node));
            }
        }
        found.into_values().collect()
    }

    /// Machines that wait and may be this hardware, by id.
    pub(crate) fn waiting_like(&self, facts: &Facts) -> impl Iterator<Item = &Node> {
        // Mostly nobody waits, and this is asked at each hello.
        let marks = self.index.has_claims().then(|| Mark::of(facts)).into_iter().flatten();
        let ids: BTreeSet<&NodeId> = marks.flat_map(|mark| self.index.claiming(&mark)).collect();
        ids.into_iter().filter_map(|id| self.nodes.get(id)).filter(|node| !are_two_machines(&node.facts, facts))
    }

    /// The node that a machine looks like; `None` if there is none, or the machine does not wait.
    pub fn twin_of(&self, machine: &Node) -> Option<Twin<'_>> {
        let Standing::Pending { suggested, .. } = &machine.standing else { return None };
        let twins = self.twins(&machine.facts);
        // A locked node is not probed.
        let has_answered =
            |node: &Node| (node.attached.is_some() && node.locked.is_none()) || machine.other_than.contains(&node.id);
        let Some(&(what, node)) = twins.iter().find(|(_, node)| has_answered(node)).or(twins.first()) else {
            let to = suggested.as_ref()?;
            let node = self.node_named(&to.cluster, to.name.as_ref()?).filter(|node| !node.is_proven())?;
            return Some(Twin { node, what: "name", likeness: Likeness::Same });
        };
        let likeness = if node.probed_ms.is_some() && !machine.other_than.contains(&node.id) {
            Likeness::Probed
        } else if has_answered(node) {
            Likeness::Another
        } else if self.is_ready_in_cluster(node) {
            Likeness::ReadyInCluster
        } else if twins.len() == 1 && self.identifies(machine, node) {
            Likeness::Same
        } else {
            Likeness::Unclear
        };
        Some(Twin { node, what, likeness })
    }

    /// A worker that has joined, and whose Node is Ready by a link that is up. A control plane is
    /// protected by its member of etcd.
    pub(crate) fn is_ready_in_cluster(&self, node: &Node) -> bool {
        let link = node.placement().and_then(|place| self.clusters.get(&place.cluster)?.link.as_ref());
        let seen = node.api.as_ref().and_then(|witnessed| witnessed.node.as_ref());
        let is_ready = seen.is_some_and(|seen| seen.ready) && node.has_joined() && node.is_proven();
        is_ready && !node.is_control_plane() && link.is_some_and(|link| link.condition == LinkCondition::Connected)
    }

    /// Whether the marks identify the machine as the node: all are equal, or more kinds of marks
    /// match than differ. A mark that a third machine also has does not count as a match.
    fn identifies(&self, machine: &Node, node: &Node) -> bool {
        let (own, known) = (marks(&machine.facts), marks(&node.facts));
        let is_theirs = |mark: &&Mark| self.index.showing(mark).chain(self.index.claiming(mark)).nth(2).is_none();
        let kinds = |marks: &mut dyn Iterator<Item = &Mark>| marks.map(Mark::word).collect::<BTreeSet<_>>();
        let comparable = kinds(&mut own.iter()).intersection(&kinds(&mut known.iter())).count();
        let different = comparable - kinds(&mut own.intersection(&known)).len();
        own == known || kinds(&mut own.intersection(&known).filter(is_theirs)).len() > different
    }

    /// The worker that a waiting machine would become again if it were approved. It has lost its
    /// keys, as a diskless machine does at each reboot. Control planes are excluded: each has an
    /// etcd member and needs an operator's attention. So is a node whose lasting key it lacks.
    pub fn returns_as(&self, machine: &Node) -> Option<&Node> {
        let Twin { node, likeness, .. } = self.twin_of(machine)?;
        (likeness == Likeness::Same && node.may_return() && !self.lacks_lasting_key(machine, node)).then_some(node)
    }

    /// A warning for a node that has the machine-id of another one, with what to do. It holds
    /// nobody back: Kubernetes itself does not need the id to be unique.
    pub fn shared_machine_id(&self, node: &Node) -> Option<String> {
        let all = self.index.with_machine_id(&node.facts.machine_id).filter_map(|id| self.nodes.get(id));
        let other = all.filter(|other| other.is_proven()).find(|other| other.id != node.id)?;
        Some(format!(
            "it has the same /etc/machine-id as {}: DHCP servers and network plugins may take them for one machine. \
             Empty that file in the image. On a machine that runs: truncate -s 0 /etc/machine-id; rm -f \
             /var/lib/dbus/machine-id; reboot",
            other.label()
        ))
    }

    /// Adds that warning as an event.
    pub(crate) fn warn_of_machine_id(&mut self, id: &NodeId) {
        if let Some(warning) = self.nodes.get(id).and_then(|node| self.shared_machine_id(node)) {
            self.node_event(true, Reason::DuplicateHardware, warning, id);
        }
    }

    /// Records that a node's agent has answered, so no waiting machine with its marks is that node.
    pub(crate) fn note_answer(&mut self, id: &NodeId) {
        for waiting in self.wake_waiting_like(id) {
            let machine = self.nodes.get_mut(&waiting).filter(|it| it.other_than.len() < OTHER_THAN_MAX);
            machine.into_iter().for_each(|machine| machine.other_than.extend([id.clone()]));
        }
    }

    /// Wakes the waiting machines with a node's marks, because their display depends on whether it
    /// is attached. Returns their ids.
    pub(crate) fn wake_waiting_like(&mut self, id: &NodeId) -> Vec<NodeId> {
        let like = self.nodes.get(id).into_iter().flat_map(|node| self.waiting_like(&node.facts));
        let like: Vec<NodeId> = like.map(|machine| machine.id.clone()).collect();
        self.changes.extend(like.iter().cloned().map(Change::Node));
        like
    }
}

/// The most entries in `other_than`. A real machine looks like one or two nodes; a stranger may
/// claim the marks of many.
const OTHER_THAN_MAX: usize = 16;

impl Node {
    /// A worker whose machine is not there, and may come back with other keys.
    pub(crate) fn may_return(&self) -> bool {
        !self.is_control_plane() && self.is_proven() && self.locked.is_none() && self.attached.is_none()
    }
}
