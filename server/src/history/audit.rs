//! The audit log on this server's disk: all of it. As with events, a value holds some records that
//! follow each other, under the sequence of the last one.

use std::io;

use muster_state::record::AuditRecord;
use muster_storage::process::blocking;

use super::{Files, History, TOGETHER, key, records, value};

impl History {
    /// The last record here.
    ///
    /// # Errors
    /// If the disk cannot be read.
    pub async fn last_audit_record(&self) -> io::Result<Option<AuditRecord>> {
        let history = self.clone();
        blocking(move || history.read_last()).await
    }

    /// The records after that one, oldest first, at most `limit`.
    ///
    /// # Errors
    /// If the disk refuses.
    pub async fn audit_records_after(&self, after: u64, limit: usize) -> io::Result<Vec<AuditRecord>> {
        let history = self.clone();
        blocking(move || history.audit_records(after, limit)).await
    }

    /// Writes records down. They are on the disk on return.
    ///
    /// # Errors
    /// If the disk refuses.
    pub async fn add_audit_records(&self, records: Vec<AuditRecord>) -> io::Result<()> {
        let history = self.clone();
        blocking(move || history.keep_audit_records(&records)).await
    }

    fn read_last(&self) -> io::Result<Option<AuditRecord>> {
        let last = self.with(|files| files.audit.last())?;
        Ok(last.and_then(|(_, last)| value::parse(&last).pop()))
    }

    /// As [`History::audit_records_after`], but blocking.
    ///
    /// # Errors
    /// If the disk refuses.
    pub fn audit_records(&self, after: u64, limit: usize) -> io::Result<Vec<AuditRecord>> {
        let read = |files: &Files| records(&files.audit, |record: &AuditRecord| record.sequence, after, limit);
        Ok(self.with(read)?)
    }

    /// As [`History::add_audit_records`], but blocking.
    ///
    /// # Errors
    /// If the disk refuses.
    pub fn keep_audit_records(&self, records: &[AuditRecord]) -> io::Result<()> {
        let written = self.with(|files @ Files { audit, .. }| {
            for together in records.chunks(TOGETHER) {
                let last = together.last().map_or(0, |record| record.sequence);
                audit.insert(key(last), value::render(together))?;
            }
            files.sync()
        });
        written.map_err(io::Error::from)
    }

    /// Forgets all records: they are of another log.
    ///
    /// # Errors
    /// If the disk refuses.
    pub fn forget_audit_records(&self) -> io::Result<()> {
        self.with(|files| files.audit.clear()).map_err(io::Error::from)
    }
}
