//! Receives a snapshot: chunks must be in order, from one leader, and within a size limit.
//!
//! openraft's own receiver writes at any offset, and keeps leftover bytes of an earlier, longer
//! transfer with the same id. This one accepts a chunk only at the offset where the last one ended.

use muster_storage::snapshots::FILE_BYTES_MAX;
use openraft::SnapshotSegmentId;
use openraft::error::{InstallSnapshotError, SnapshotMismatch};
use openraft::raft::InstallSnapshotRequest;

use super::machine::Machine;
use super::types::{TypeConfig, Vote};

/// Reassembles a Raft snapshot from its chunks.
#[derive(Default)]
pub(super) struct SnapshotReceiver {
    current: Option<PartialSnapshot>,
}

struct PartialSnapshot {
    vote: Vote,
    id: String,
    bytes: Vec<u8>,
}

impl SnapshotReceiver {
    /// Adds a chunk, and returns the whole snapshot after the last one. A chunk that is out of
    /// order or exceeds the size limit makes the sender start again.
    pub(super) fn add_chunk<M: Machine>(
        &mut self,
        chunk: InstallSnapshotRequest<TypeConfig<M>>,
    ) -> Result<Option<Vec<u8>>, InstallSnapshotError> {
        let id = &chunk.meta.snapshot_id;
        let follows = |begun: &PartialSnapshot| begun.vote == chunk.vote && begun.id == *id;
        let mut begun = match self.current.take() {
            Some(begun) if chunk.offset != 0 && follows(&begun) => begun,
            _ => PartialSnapshot { vote: chunk.vote, id: id.clone(), bytes: Vec::new() },
        };
        let expected = begun.bytes.len() as u64;
        if chunk.offset != expected || expected + chunk.data.len() as u64 > FILE_BYTES_MAX {
            return Err(mismatch(id, chunk.offset));
        }
        begun.bytes.extend_from_slice(&chunk.data);
        if chunk.done {
            return Ok(Some(begun.bytes));
        }
        self.current = Some(begun);
        Ok(None)
    }
}

/// Returns the error that makes openraft's sender restart at offset 0.
fn mismatch(id: &str, offset: u64) -> InstallSnapshotError {
    let segment = |offset| SnapshotSegmentId { id: id.to_owned(), offset };
    InstallSnapshotError::SnapshotMismatch(SnapshotMismatch { expect: segment(0), got: segment(offset) })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::test_machine::TestMachine;
    use crate::types::SnapshotMeta;

    fn chunk(
        term: u64,
        id: &str,
        offset: u64,
        data: &[u8],
        done: bool,
    ) -> InstallSnapshotRequest<TypeConfig<TestMachine>> {
        let meta = SnapshotMeta { snapshot_id: id.to_owned(), ..SnapshotMeta::default() };
        InstallSnapshotRequest { vote: Vote::new_committed(term, 1), meta, offset, data: data.to_vec(), done }
    }

    #[test]
    fn ordered_chunks_are_reassembled() {
        let mut snapshot_receiver = SnapshotReceiver::default();
        assert_eq!(snapshot_receiver.add_chunk(chunk(1, "a", 0, b"one", false)), Ok(None));
        assert_eq!(snapshot_receiver.add_chunk(chunk(1, "a", 3, b"two", false)), Ok(None));
        assert_eq!(snapshot_receiver.add_chunk(chunk(1, "a", 6, b"", true)), Ok(Some(b"onetwo".to_vec())));
        assert!(snapshot_receiver.current.is_none());
    }

    #[test]
    fn restarted_transfer_discards_earlier_chunks() {
        let mut snapshot_receiver = SnapshotReceiver::default();
        assert_eq!(snapshot_receiver.add_chunk(chunk(1, "a", 0, b"a long first chunk", false)), Ok(None));
        assert_eq!(snapshot_receiver.add_chunk(chunk(1, "a", 0, b"short", true)), Ok(Some(b"short".to_vec())));
    }

    #[test]
    fn unexpected_chunk_restarts_transfer() {
        for wrong in [
            chunk(1, "a", 4, b"x", true),
            chunk(1, "a", 2, b"x", true),
            chunk(2, "a", 3, b"x", true),
            chunk(1, "b", 3, b"x", true),
            chunk(1, "a", u64::MAX, b"x", true),
        ] {
            let mut snapshot_receiver = SnapshotReceiver::default();
            assert_eq!(snapshot_receiver.add_chunk(chunk(1, "a", 0, b"one", false)), Ok(None));
            assert!(snapshot_receiver.add_chunk(wrong).is_err());
            assert!(
                snapshot_receiver.add_chunk(chunk(1, "a", 3, b"two", true)).is_err(),
                "what was received is forgotten"
            );
        }
    }
}
