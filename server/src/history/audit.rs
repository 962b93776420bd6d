//! Stores the complete audit log on this server's disk. Each database entry holds a batch of
//! consecutive records, keyed by the sequence number of the last one.

use std::io;

use muster_state::record::AuditRecord;
use muster_storage::process::blocking;

use super::{BATCH_SIZE, Files, History, key, records, value};

impl History {
    /// Returns the last audit record on this server's disk.
    ///
    /// # Errors
    /// Returns an error if the database cannot be opened or read.
    pub async fn last_audit_record(&self) -> io::Result<Option<AuditRecord>> {
        let history = self.clone();
        blocking(move || history.read_last()).await
    }

    /// Returns up to `limit` audit records after sequence number `after`, oldest first.
    ///
    /// # Errors
    /// Returns an error if the database cannot be opened or read.
    pub async fn audit_records_after(&self, after: u64, limit: usize) -> io::Result<Vec<AuditRecord>> {
        let history = self.clone();
        blocking(move || history.audit_records(after, limit)).await
    }

    /// Appends `records` to the audit log and syncs them to disk before returning.
    ///
    /// # Errors
    /// Returns an error if the database cannot be opened or written, for example because the disk
    /// is full.
    pub async fn add_audit_records(&self, records: Vec<AuditRecord>) -> io::Result<()> {
        let history = self.clone();
        blocking(move || history.add_audit_records_blocking(&records)).await
    }

    /// Reads the last audit record like [`History::last_audit_record`], but blocks the calling thread.
    ///
    /// # Errors
    /// Returns an error if the database cannot be opened or read.
    pub fn read_last(&self) -> io::Result<Option<AuditRecord>> {
        let last = self.with(|files| files.audit.last())?;
        Ok(last.and_then(|(_, last)| value::parse(&last).pop()))
    }

    /// Reads audit records like [`History::audit_records_after`], but blocks the calling thread.
    ///
    /// # Errors
    /// Returns an error if the database cannot be opened or read.
    pub fn audit_records(&self, after: u64, limit: usize) -> io::Result<Vec<AuditRecord>> {
        let read = |files: &Files| records(&files.audit, |record: &AuditRecord| record.sequence, after, limit);
        Ok(self.with(read)?)
    }

    /// Appends audit records like [`History::add_audit_records`], but blocks the calling thread.
    ///
    /// # Errors
    /// Returns an error if the database cannot be opened or written, for example because the disk
    /// is full.
    pub fn add_audit_records_blocking(&self, records: &[AuditRecord]) -> io::Result<()> {
        let written = self.with(|files @ Files { audit, .. }| {
            for together in records.chunks(BATCH_SIZE) {
                let last = together.last().map_or(0, |record| record.sequence);
                audit.insert(key(last), value::render(together))?;
            }
            files.sync()
        });
        written.map_err(io::Error::from)
    }

    /// Deletes the local audit log after it has diverged from the replicated state.
    ///
    /// # Errors
    /// Returns any I/O error from the database.
    pub fn clear_audit_records(&self) -> io::Result<()> {
        self.with(|files| files.audit.clear()).map_err(io::Error::from)
    }
}
