//! Activity counters of the storage thread.

use std::sync::atomic::AtomicU64;

/// Counters of the storage thread, for metrics and tests.
#[derive(Debug, Default)]
pub struct Counters {
    /// The number of batches written and synced.
    pub syncs: AtomicU64,
    /// The number of operations acknowledged.
    pub operations: AtomicU64,
    /// The total payload bytes appended since startup.
    pub appended_bytes: AtomicU64,
    /// The total payload bytes currently in the log.
    pub log_bytes: AtomicU64,
}
