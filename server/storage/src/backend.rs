//! The interface of the byte store under the log: ordered keys, atomic batches, and a reliable
//! sync.

use std::collections::BTreeMap;
use std::ops::Range;

use super::Error;

/// Writes that become visible and durable together; the last write to a key wins.
#[derive(Default)]
pub struct Batch {
    writes: BTreeMap<Vec<u8>, Option<Vec<u8>>>,
}

impl Batch {
    /// Sets `key` to `value`.
    pub fn put(&mut self, key: Vec<u8>, value: Vec<u8>) {
        self.writes.insert(key, Some(value));
    }

    /// Removes `key`, whether it exists or not.
    pub fn delete(&mut self, key: Vec<u8>) {
        self.writes.insert(key, None);
    }

    /// True if the batch would change nothing.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.writes.is_empty()
    }

    /// The writes in key order; `None` is a removal.
    pub fn iter(&self) -> impl Iterator<Item = (&[u8], Option<&[u8]>)> {
        self.writes.iter().map(|(key, value)| (key.as_slice(), value.as_deref()))
    }
}

/// A byte store under the durability layer. It is owned and called by one thread.
///
/// Any error is final: the layer above ends the process, it never calls again.
pub trait Backend: Send + 'static {
    /// Applies the batch as one: after a crash all of it is there or none. Visible to
    /// [`Backend::scan`] on return, not yet durable.
    ///
    /// # Errors
    /// What the operating system says.
    fn write(&mut self, batch: &Batch) -> Result<(), Error>;

    /// Returns only when everything written so far would survive a power cut.
    ///
    /// # Errors
    /// What the operating system says; what was written since the last success may be lost.
    fn sync(&mut self) -> Result<(), Error>;

    /// Visits the pairs with keys in `range`, in key order, and stops at the visitor's first error.
    ///
    /// # Errors
    /// Those of the disk and those of `visit`.
    fn scan(&self, range: Range<&[u8]>, visit: &mut Visit<'_>) -> Result<(), Error>;

    /// Syncs what was written and closes all files. No method may be called afterwards. Dropping
    /// also closes the files, but cannot report errors.
    ///
    /// # Errors
    /// What the operating system says; what was written since the last sync may be lost.
    fn close(&mut self) -> Result<(), Error>;
}

/// A visitor of key and value.
pub type Visit<'a> = dyn FnMut(&[u8], &[u8]) -> Result<(), Error> + 'a;

impl Backend for Box<dyn Backend> {
    fn write(&mut self, batch: &Batch) -> Result<(), Error> {
        (**self).write(batch)
    }

    fn sync(&mut self) -> Result<(), Error> {
        (**self).sync()
    }

    fn scan(&self, range: Range<&[u8]>, visit: &mut Visit<'_>) -> Result<(), Error> {
        (**self).scan(range, visit)
    }

    fn close(&mut self) -> Result<(), Error> {
        (**self).close()
    }
}

#[cfg(any(test, feature = "testing"))]
#[allow(missing_docs, reason = "its readers are tests")]
pub mod memory;

#[cfg(test)]
mod tests;
