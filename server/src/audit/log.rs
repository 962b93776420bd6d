//! Maintains this server's audit log: copies records from the state to disk, and fetches missed
//! ones from other servers.

use std::{io, time::Duration};

use anyhow::Context as _;
use muster_secrets::{audit::SignedHead, backup::Pages};
use muster_state::{Digest, State, record::AuditRecord};

use crate::context::{OperationError, Server};
use crate::history::History;

/// Interval between polls for new audit records. It is short because the replicated state keeps
/// only the latest 16,000 records.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum number of audit records per read. It is limited because Raft log entries cannot be
/// applied while the state is being read.
const PAGE: usize = 512;

/// Copies new audit records from the state to disk until the future is dropped.
pub async fn run_writer(server: Server) {
    let mut last_error = String::new();
    loop {
        match catch_up(&server).await {
            Ok(()) => last_error.clear(),
            Err(error) if error.to_string() == last_error => {}
            Err(error) => {
                last_error = error.to_string();
                tracing::error!(error = last_error, "failed to update the audit log on this server's disk; retrying");
            }
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Returns up to one page of audit records after `sequence`, oldest first. Reads from disk, or from
/// the state if they are not on disk yet.
///
/// # Errors
/// Returns an error if the on-disk log cannot be read.
pub async fn after(server: &Server, sequence: u64) -> io::Result<Vec<AuditRecord>> {
    let stored = server.history.audit_records_after(sequence, PAGE).await?;
    Ok(if stored.is_empty() { server.store.read(|state| page(state, sequence)) } else { stored })
}

/// The audit log as of one moment, for a backup.
#[derive(Clone)]
pub struct Frozen {
    history: History,
    /// The sequence number of the last record that is read from disk.
    last_stored: u64,
    /// The lines of the later records, which were only in the state.
    tail: Vec<u8>,
}

impl Frozen {
    /// Captures the records on disk up to sequence number `last_stored`, and the later ones in `state`.
    pub fn new(history: History, last_stored: u64, state: &State) -> Self {
        let tail = lines(state.audit.latest.iter().filter(|record| record.sequence > last_stored));
        Self { history, last_stored, tail }
    }

    /// Reads the log from its start, one record per line. The iterator blocks on the disk.
    pub fn pages(self) -> Pages {
        let (Self { history, last_stored, tail }, mut after) = (self, 0);
        let mut next_page = move || {
            let mut records = history.audit_records(after, PAGE)?;
            records.retain(|record| record.sequence <= last_stored);
            let Some(last) = records.last() else { return Ok(None) };
            after = last.sequence;
            Ok(Some(lines(records.iter())))
        };
        Box::new(std::iter::from_fn(move || next_page().transpose()).chain([Ok(tail)]))
    }
}

fn lines<'a>(records: impl Iterator<Item = &'a AuditRecord>) -> Vec<u8> {
    records.map(|record| record.line() + "\n").collect::<String>().into_bytes()
}

/// Signs the sequence number and digest of the last record (the head) of an audit log export.
///
/// # Errors
/// Returns [`OperationError::NotAVoter`] on a learner, whose signature would not be accepted.
pub fn sign_head(server: &Server, end: (u64, Digest)) -> Result<SignedHead, OperationError> {
    server.keys()?;
    let signed = SignedHead::sign(&server.identity, server.fleet.as_str(), end, server.store.clock_ms());
    signed.context("signing the audit log").map_err(OperationError::Internal)
}

async fn catch_up(server: &Server) -> io::Result<()> {
    loop {
        let last = server.history.last_audit_record().await?;
        let (sequence, head) = last.as_ref().map_or((0, Digest([0; 32])), |last| (last.sequence, last.digest()));
        let (new, is_other) = server.store.read(|state| (page(state, sequence), has_diverged(state, last.as_ref())));
        if is_other {
            tracing::error!("the audit log on this server's disk has diverged from the fleet's; rebuilding it");
            server.history.clear_audit_records()?;
            continue;
        }
        if new.is_empty() {
            return Ok(());
        }
        // The state's records always form a chain, so only the first needs checking.
        let is_next = follows((sequence, head), &new[..1]);
        let new = if is_next { new } else { fetch_missing(server, (sequence, head), new).await? };
        server.history.add_audit_records(new).await?;
    }
}

/// Returns the next page of the state's audit records after sequence number `after`.
fn page(state: &State, after: u64) -> Vec<AuditRecord> {
    let first = state.audit.latest.partition_point(|record| record.sequence <= after);
    state.audit.latest.range(first..).take(PAGE).cloned().collect()
}

/// Returns whether the on-disk audit log conflicts with the replicated state. `last` is the newest
/// record on disk. They conflict if the state has a different record with the same sequence number.
fn has_diverged(state: &State, last: Option<&AuditRecord>) -> bool {
    let Some(last) = last else { return false };
    let at = state.audit.latest.binary_search_by_key(&last.sequence, |record| record.sequence);
    at.is_ok_and(|at| state.audit.latest.get(at) != Some(last))
}

/// Checks whether `records` form an unbroken hash chain that continues from `end`, the sequence
/// number and digest of the preceding record.
fn follows(end: (u64, Digest), records: &[AuditRecord]) -> bool {
    let ends = records.iter().map(|record| (record.sequence, record.digest()));
    let before = std::iter::once(end).chain(ends);
    before.zip(records).all(|((sequence, head), next)| (next.sequence, next.previous) == (sequence + 1, head))
}

/// Asks the other servers for the audit records that are missing from this server's log. If no
/// server has them, the log continues with a gap, which `muster fleet audit verify` reports.
async fn fetch_missing(server: &Server, end: (u64, Digest), new: Vec<AuditRecord>) -> io::Result<Vec<AuditRecord>> {
    let status = server.store.status();
    let mut silent = None;
    for (id, member) in status.members.iter().filter(|(id, _)| **id != status.id) {
        match server.peers.read_audit(*id, &member.peer, end.0).await {
            Ok(records) if !records.is_empty() && follows(end, &records) => return Ok(records),
            Ok(_) => {}
            Err(error) => silent = Some(format!("server {id}: {error}")),
        }
    }
    if let Some(why) = silent {
        return Err(io::Error::other(format!(
            "audit records after {} are missing and could not be fetched from {why}",
            end.0
        )));
    }
    tracing::error!(after = end.0, "records of the audit log are lost: no server has them");
    Ok(new)
}

#[cfg(test)]
mod tests;
