//! Indexes removed machines by key and by hardware identifier, to recognise them if they enrol
//! again.

use std::collections::{BTreeMap, BTreeSet};

use super::{HardwareId, Index};
use crate::{Digest, NodeId, facts::Facts, record::RemovedNode};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Removed {
    keys: BTreeMap<Digest, BTreeSet<NodeId>>,
    marks: BTreeMap<HardwareId, BTreeSet<NodeId>>,
}

impl Index {
    pub(crate) fn add_removed(&mut self, id: &NodeId, removed: &RemovedNode) {
        for key in &removed.keys {
            self.removed.keys.entry(*key).or_default().insert(id.clone());
        }
        for mark in HardwareId::of(&removed.hardware) {
            self.removed.marks.entry(mark).or_default().insert(id.clone());
        }
    }

    pub(crate) fn drop_removed(&mut self, id: &NodeId, removed: &RemovedNode) {
        removed.keys.iter().for_each(|key| remove_entry(&mut self.removed.keys, key, id));
        HardwareId::of(&removed.hardware).for_each(|mark| remove_entry(&mut self.removed.marks, &mark, id));
    }

    /// Returns the removed machines with this key, followed by those that share a hardware
    /// identifier with `facts`.
    pub(crate) fn removed_like<'a>(&'a self, key: &Digest, facts: &Facts) -> impl Iterator<Item = &'a NodeId> {
        let of_marks = HardwareId::of(facts).filter_map(|mark| self.removed.marks.get(&mark));
        self.removed.keys.get(key).into_iter().chain(of_marks).flatten()
    }
}

pub(super) fn remove_entry<K: Ord>(all: &mut BTreeMap<K, BTreeSet<NodeId>>, key: &K, id: &NodeId) {
    let Some(ids) = all.get_mut(key) else { return };
    ids.remove(id);
    if ids.is_empty() {
        all.remove(key);
    }
}
