//! The map that holds the machines' records.

use std::collections::{BTreeMap, btree_map};
use std::{iter::Map, ops::Index, sync::Arc};

use serde::{Deserialize, Serialize};

use crate::{NodeId, record::Node};

/// Converts a stored record to a plain reference.
type Read = fn(&Arc<Node>) -> &Node;
/// Converts a stored record to a mutable reference.
type Write = fn(&mut Arc<Node>) -> &mut Node;

/// The machines, ordered by ID. They are most of a large state, so a clone, as for a Raft snapshot,
/// shares each record until one side changes it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct NodeTable(BTreeMap<NodeId, Arc<Node>>);

impl NodeTable {
    /// Returns the number of machines.
    #[must_use]
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Checks whether there is no machine.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Checks whether a machine has this ID.
    #[must_use]
    pub fn contains_key(&self, id: &NodeId) -> bool {
        self.0.contains_key(id)
    }

    /// Returns a machine.
    #[must_use]
    pub fn get(&self, id: &NodeId) -> Option<&Node> {
        self.0.get(id).map(Arc::as_ref)
    }

    /// Returns a machine to change, and copies it if it is shared.
    pub fn get_mut(&mut self, id: &NodeId) -> Option<&mut Node> {
        self.0.get_mut(id).map(Arc::make_mut)
    }

    /// Returns all IDs.
    pub fn keys(&self) -> btree_map::Keys<'_, NodeId, Arc<Node>> {
        self.0.keys()
    }

    /// Returns all machines.
    pub fn values(&self) -> Map<btree_map::Values<'_, NodeId, Arc<Node>>, Read> {
        let read: Read = |node| node;
        self.0.values().map(read)
    }

    /// Returns all machines to change, and copies those that are shared.
    pub fn values_mut(&mut self) -> Map<btree_map::ValuesMut<'_, NodeId, Arc<Node>>, Write> {
        let write: Write = Arc::make_mut;
        self.0.values_mut().map(write)
    }

    /// Returns the machines whose ID is `first` or higher.
    pub fn values_from(&self, first: NodeId) -> impl Iterator<Item = &Node> {
        self.0.range(first..).map(|(_, node)| &**node)
    }

    /// Adds or replaces a machine.
    pub fn insert(&mut self, node: Node) {
        self.0.insert(node.id.clone(), Arc::new(node));
    }

    /// Removes a machine and returns it.
    pub fn remove(&mut self, id: &NodeId) -> Option<Node> {
        self.0.remove(id).map(Arc::unwrap_or_clone)
    }

    /// Removes the machines that `keep` rejects.
    pub fn retain(&mut self, keep: impl Fn(&Node) -> bool) {
        self.0.retain(|_, node| keep(node));
    }
}

impl Index<&NodeId> for NodeTable {
    type Output = Node;

    fn index(&self, id: &NodeId) -> &Node {
        &self.0[id]
    }
}
