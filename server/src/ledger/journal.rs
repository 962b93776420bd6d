//! What the latest entries of the log have changed, so that a watch can go on after a break. Each
//! server keeps its own in memory. They apply the same entries, so a revision of one is known to
//! the others.
//!
//! Nothing is rendered here, and nobody is woken.

use std::{collections::VecDeque, fmt, sync::Arc};

use muster_state::Change;
use parking_lot::Mutex;

/// Changes that are kept, about 4 MiB at most: enough for ten thousand agents that all detach and
/// attach anew.
const CHANGES_MAX: usize = 30_000;

/// A place in the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Revision {
    /// Index of an entry; 0 before the first that this journal has heard of.
    pub(super) index: u64,
    /// The entry's time, since a fleet that was restored uses indexes again. With index 0 it is a
    /// random number, which no other journal knows.
    pub(super) mark: u64,
}

impl Revision {
    /// Reads what `to_string` wrote.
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

/// The latest changes; cheap to clone. The state holds all that is in here.
#[derive(Clone, Default)]
pub struct Journal(Arc<Mutex<Entries>>);

struct Entries {
    /// The revision just before the first entry.
    base: Revision,
    /// Oldest first, and none is missing.
    entries: VecDeque<(Revision, Arc<[Change]>)>,
    /// How many changes they hold together.
    changes: usize,
}

impl Default for Entries {
    fn default() -> Self {
        let base = Revision { index: 0, mark: uuid::Uuid::new_v4().as_u64_pair().1 };
        Self { base, entries: VecDeque::new(), changes: 0 }
    }
}

impl Journal {
    /// Adds the next entry, and drops the oldest of too many.
    pub(super) fn add(&self, revision: Revision, changes: Arc<[Change]>) {
        let mut kept = self.0.lock();
        kept.changes += changes.len();
        kept.entries.push_back((revision, changes));
        while kept.changes > CHANGES_MAX
            && let Some((revision, changes)) = kept.entries.pop_front()
        {
            (kept.base, kept.changes) = (revision, kept.changes - changes.len());
        }
    }

    /// Entries were missed: no earlier revision counts any more.
    pub(super) fn forget(&self) {
        *self.0.lock() = Entries::default();
    }

    /// The latest revision, and what each entry after `revision` has changed; `None` in place of
    /// those if that revision is not known here.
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
    fn a_revision_is_known_to_each_server_that_has_applied_that_very_entry() {
        let (one, other) = (Journal::default(), Journal::default());
        let (start, first) = (one.since(None).0, add(&one, 3, 1));
        assert_eq!(entries_since(&other, first), None, "it is not that far");
        add(&other, 3, 1);
        let last = add(&other, 7, 1);
        assert_eq!(other.since(Some(first)), (last, Some(vec![[Change::Server(7)].into()])));
        assert_eq!((entries_since(&one, start), entries_since(&other, start)), (Some(1), None));
        assert_eq!(entries_since(&other, Revision { mark: 5, ..first }), None, "an entry of another history");
    }

    #[test]
    fn a_revision_is_too_old_once_a_change_after_it_was_dropped_or_missed() {
        let journal = Journal::default();
        let (first, second) = (add(&journal, 1, 1), add(&journal, 2, 1));
        let third = add(&journal, 3, CHANGES_MAX);
        assert_eq!((entries_since(&journal, first), entries_since(&journal, second)), (None, Some(1)));
        journal.forget();
        assert_eq!(entries_since(&journal, third), None);
    }
}
