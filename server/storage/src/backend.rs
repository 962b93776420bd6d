//! The key-value store interface under the log: ordered keys, atomic batches and an explicit sync.

use std::collections::BTreeMap;
use std::ops::Range;

use super::Error;

/// A set of writes that is applied atomically. The last write to a key wins.
#[derive(Default)]
pub struct Batch {
    writes: BTreeMap<Vec<u8>, Option<Vec<u8>>>,
}

impl Batch {
    /// Sets `key` to `value`.
    pub fn put(&mut self, key: Vec<u8>, value: Vec<u8>) {
        self.writes.insert(key, Some(value));
    }

    /// Removes `key` if it exists.
    pub fn delete(&mut self, key: Vec<u8>) {
        self.writes.insert(key, None);
    }

    /// Returns whether the batch contains no writes.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.writes.is_empty()
    }

    /// Iterates over the writes in key order. A value of `None` is a deletion.
    pub fn iter(&self) -> impl Iterator<Item = (&[u8], Option<&[u8]>)> {
        self.writes.iter().map(|(key, value)| (key.as_slice(), value.as_deref()))
    }
}

/// The key-value store that holds the Raft log. A single thread owns and calls it.
///
/// Every error is fatal: the caller aborts the process and never retries.
pub trait Backend: Send + 'static {
    /// Applies the batch atomically, also across a crash. On return, the writes are visible to
    /// [`Backend::scan`] but not yet durable.
    ///
    /// # Errors
    /// Returns any I/O error.
    fn write(&mut self, batch: &Batch) -> Result<(), Error>;

    /// Blocks until all previous writes would survive a power failure.
    ///
    /// # Errors
    /// Returns any I/O error. Writes since the last successful sync may then be lost.
    fn sync(&mut self) -> Result<(), Error>;

    /// Visits the pairs with keys in `range`, in key order, and stops at the visitor's first error.
    ///
    /// # Errors
    /// Returns any I/O error, or the error from `visit`.
    fn scan(&self, range: Range<&[u8]>, visit: &mut Visit<'_>) -> Result<(), Error>;

    /// Syncs all writes and closes the files. No method may be called afterwards. Dropping also
    /// closes the files, but cannot report errors.
    ///
    /// # Errors
    /// Returns any I/O error. Writes since the last sync may then be lost.
    fn close(&mut self) -> Result<(), Error>;
}

/// A callback that receives a key and its value.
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
#[allow(missing_docs, reason = "used only by tests")]
pub mod memory;

#[cfg(test)]
mod tests;
