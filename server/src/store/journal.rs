//! An in-memory journal of the changes made by recent log entries, so that a watch can resume after
//! a disconnect. Each server keeps its own. All servers apply the same entries, so a revision from
//! one server is valid on the others.
//!
//! The journal does not render changes or notify watchers.

use std::{collections::VecDeque, fmt, sync::Arc};

use muster_state::Change;
use parking_lot::Mutex;

/// Maximum number of changes retained (about 4 MiB). Enough for 10,000 agents to disconnect and
/// reconnect.
const CHANGES_MAX: usize = 30_000;

/// A position in the Raft log from which a watch can resume.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Revision {
    /// Index of the log entry, or 0 for the position before this journal's first entry.
    pub(super) index: u64,
    /// The log entry's timestamp. A restore from backup reuses log indexes, and the timestamp tells
    /// such entries apart. For index 0, this is a random number instead.
    pub(super) mark: u64,
}

impl Revision {
    /// Parses a revision from its `Display` form, `INDEX-MARK`.
    pub fn parse(text: &str) -> Option<Self> {
        let (index, mark) = text.split_once('-')?;
        Some(Self { index: index.parse().ok()?, mark: mark.parse().ok()? })
    }
}

impl fmt::Display for Revision {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.index, self.mark)
    }
}

/// The most recent state changes, all of which have already been applied. Cheap to clone.
#[derive(Clone, Default)]
pub struct Journal(Arc<Mutex<Entries>>);

struct Entries {
    /// The revision just before the journal's oldest entry: the earliest from which a watch can
    /// resume.
    base: Revision,
    /// The entries, oldest first, without gaps.
    entries: VecDeque<(Revision, Arc<[Change]>)>,
    /// Total number of changes in `entries`.
    changes: usize,
}

impl Default for Entries {
    fn default() -> Self {
        let base = Revision { index: 0, mark: uuid::Uuid::new_v4().as_u64_pair().1 };
        Self { base, entries: VecDeque::new(), changes: 0 }
    }
}

impl Journal {
    /// Appends an entry and evicts the oldest entries beyond `CHANGES_MAX`.
    pub(super) fn add(&self, revision: Revision, changes: Arc<[Change]>) {
        let mut inner = self.0.lock();
        inner.changes += changes.len();
        inner.entries.push_back((revision, changes));
        while inner.changes > CHANGES_MAX
            && let Some((revision, changes)) = inner.entries.pop_front()
        {
            (inner.base, inner.changes) = (revision, inner.changes - changes.len());
        }
    }

    /// Clears the journal, so that no watch can resume from an earlier revision. Called when the
    /// journal has missed some Raft log entries.
    pub(super) fn forget(&self) {
        *self.0.lock() = Entries::default();
    }

    /// Returns the latest revision and the changes of each entry after `revision`. The changes are
    /// `None` if this journal does not contain `revision`.
    pub fn since(&self, revision: Option<Revision>) -> (Revision, Option<Vec<Arc<[Change]>>>) {
        let Entries { base, entries, .. } = &*self.0.lock();
        let changes = revision.and_then(|revision| {
            let next = entries.partition_point(|(at, _)| at.index <= revision.index);
            let found = entries.range(..next).next_back().map_or(base, |(at, _)| at);
            (*found == revision).then(|| entries.range(next..).map(|(_, changes)| changes.clone()).collect())
        });
        (entries.back().map_or(*base, |(at, _)| *at), changes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn add(journal: &Journal, index: u64, changes: usize) -> Revision {
        let revision = Revision { index, mark: 1_000 + index };
        journal.add(revision, vec![Change::Server(index); changes].into());
        revision
    }

    fn entries_since(journal: &Journal, revision: Revision) -> Option<usize> {
        journal.since(Revision::parse(&revision.to_string())).1.map(|entries| entries.len())
    }

    #[test]
    fn watch_can_resume_on_another_server_that_has_reached_the_same_revision() {
        let (one, other) = (Journal::default(), Journal::default());
        let (start, first) = (one.since(None).0, add(&one, 3, 1));
        assert_eq!(entries_since(&other, first), None, "the other server has not applied the entry yet");
        add(&other, 3, 1);
        let last = add(&other, 7, 1);
        assert_eq!(other.since(Some(first)), (last, Some(vec![[Change::Server(7)].into()])));
        assert_eq!((entries_since(&one, start), entries_since(&other, start)), (Some(1), None));
        assert_eq!(entries_since(&other, Revision { mark: 5, ..first }), None, "an entry of another history");
    }

    #[test]
    fn watch_cannot_resume_if_the_changes_since_its_revision_are_no_longer_stored() {
        let journal = Journal::default();
        let (first, second) = (add(&journal, 1, 1), add(&journal, 2, 1));
        let third = add(&journal, 3, CHANGES_MAX);
        assert_eq!((entries_since(&journal, first), entries_since(&journal, second)), (None, Some(1)));
        journal.forget();
        assert_eq!(entries_since(&journal, third), None);
    }
}
