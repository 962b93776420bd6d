//! The map that holds the machines' records.

use std::collections::{BTreeMap, btree_map};
use std::{fmt, iter::Map, ops::Index, sync::Arc};

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::activity::ActivityIndex;
use crate::{NodeId, record::Node};

/// Converts a stored record to a plain reference.
type Read = fn(&Arc<Node>) -> &Node;
/// Converts a stored record to a mutable reference.
type Write = fn(&mut Arc<Node>) -> &mut Node;

/// The machines, ordered by ID. They are most of a large state, so a clone, as for a Raft snapshot,
/// shares each record until one side changes it.
#[derive(Clone, Default)]
pub struct NodeTable {
    records: BTreeMap<NodeId, Arc<Node>>,
    /// Derived from the records. Every write passes through this table, so the index misses none.
    pub(super) activity: ActivityIndex,
}

impl PartialEq for NodeTable {
    fn eq(&self, other: &Self) -> bool {
        self.records == other.records
    }
}

impl Eq for NodeTable {}

impl fmt::Debug for NodeTable {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.records.fmt(formatter)
    }
}

impl Serialize for NodeTable {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.records.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for NodeTable {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut table = Self { records: BTreeMap::deserialize(deserializer)?, activity: ActivityIndex::default() };
        table.records.iter().for_each(|(id, node)| table.activity.add(id, node));
        Ok(table)
    }
}

impl NodeTable {
    /// Returns the number of machines.
    #[must_use]
    pub fn len(&self) -> usize {
        self.records.len()
    }

    /// Checks whether there is no machine.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.records.is_empty()
    }

    /// Checks whether a machine has this ID.
    #[must_use]
    pub fn contains_key(&self, id: &NodeId) -> bool {
        self.records.contains_key(id)
    }

    /// Returns a machine.
    #[must_use]
    pub fn get(&self, id: &NodeId) -> Option<&Node> {
        self.records.get(id).map(Arc::as_ref)
    }

    /// Returns a machine to change, and copies it if it is shared.
    pub fn get_mut(&mut self, id: &NodeId) -> Option<&mut Node> {
        let node = self.records.get_mut(id)?;
        self.activity.invalidate(id, Some(node));
        Some(Arc::make_mut(node))
    }

    /// Returns all IDs.
    pub fn keys(&self) -> btree_map::Keys<'_, NodeId, Arc<Node>> {
        self.records.keys()
    }

    /// Returns all machines.
    pub fn values(&self) -> Map<btree_map::Values<'_, NodeId, Arc<Node>>, Read> {
        let read: Read = |node| node;
        self.records.values().map(read)
    }

    /// Returns all machines to change, and copies those that are shared.
    pub fn values_mut(&mut self) -> Map<btree_map::ValuesMut<'_, NodeId, Arc<Node>>, Write> {
        self.records.iter().for_each(|(id, node)| self.activity.invalidate(id, Some(node)));
        let write: Write = Arc::make_mut;
        self.records.values_mut().map(write)
    }

    /// Returns the machines whose ID is `first` or higher.
    pub fn values_from(&self, first: NodeId) -> impl Iterator<Item = &Node> {
        self.records.range(first..).map(|(_, node)| &**node)
    }

    /// Adds or replaces a machine.
    pub fn insert(&mut self, node: Node) {
        self.activity.invalidate(&node.id, self.records.get(&node.id).map(Arc::as_ref));
        self.records.insert(node.id.clone(), Arc::new(node));
    }

    /// Removes a machine and returns it.
    pub fn remove(&mut self, id: &NodeId) -> Option<Node> {
        let node = self.records.remove(id)?;
        self.activity.invalidate(id, Some(&node));
        Some(Arc::unwrap_or_clone(node))
    }

    /// Removes the machines that `keep` rejects.
    pub fn retain(&mut self, keep: impl Fn(&Node) -> bool) {
        let rejected = self.records.iter().filter(|(_, node)| !keep(node)).map(|(id, _)| id.clone());
        for id in rejected.collect::<Vec<NodeId>>() {
            self.remove(&id);
        }
    }

    /// Indexes the machines that have changed since the last call. Until then, queries read each of them.
    pub(crate) fn index_changes(&mut self) {
        for id in self.activity.take_changed() {
            self.records.get(&id).into_iter().for_each(|node| self.activity.add(&id, node));
        }
    }
}

impl Index<&NodeId> for NodeTable {
    type Output = Node;

    fn index(&self, id: &NodeId) -> &Node {
        &self.records[id]
    }
}
