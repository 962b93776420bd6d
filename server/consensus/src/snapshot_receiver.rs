//! Receives a snapshot: chunks must be in order, from one leader, and within a size limit.

use muster_storage::snapshots::FILE_BYTES_MAX;

use super::transport::SnapshotChunk;
use super::types::{LogId, Vote};

/// Reassembles a Raft snapshot from its chunks.
#[derive(Default)]
pub(super) struct SnapshotReceiver {
    current: Option<PartialSnapshot>,
}

struct PartialSnapshot {
    vote: Vote,
    /// The id of the last log entry that the snapshot covers. It identifies the snapshot, because
    /// the same log always produces the same snapshot bytes.
    id: Option<LogId>,
    bytes: Vec<u8>,
}

/// A chunk is out of order or exceeds the size limit. The sender must start again.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct UnexpectedChunk;

impl SnapshotReceiver {
    /// Adds a chunk, and returns the whole snapshot after the last one.
    pub(super) fn add_chunk(&mut self, chunk: SnapshotChunk) -> Result<Option<Vec<u8>>, UnexpectedChunk> {
        let id = chunk.meta.last_log_id;
        let follows = |begun: &PartialSnapshot| begun.vote == chunk.vote && begun.id == id;
        let mut begun = match self.current.take() {
            Some(begun) if chunk.offset != 0 && follows(&begun) => begun,
            _ => PartialSnapshot { vote: chunk.vote, id, bytes: Vec::new() },
        };
        let expected = begun.bytes.len() as u64;
        if chunk.offset != expected || expected + chunk.data.len() as u64 > FILE_BYTES_MAX {
            return Err(UnexpectedChunk);
        }
        begun.bytes.extend_from_slice(&chunk.data);
        if chunk.done {
            return Ok(Some(begun.bytes));
        }
        self.current = Some(begun);
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::SnapshotMeta;

    fn chunk(term: u64, index: u64, offset: u64, data: &[u8], done: bool) -> SnapshotChunk {
        let meta = SnapshotMeta { last_log_id: Some(LogId::new_term_index(1, index)), ..SnapshotMeta::default() };
        SnapshotChunk { vote: Vote::new_committed(term, 1), meta, offset, data: data.to_vec(), done }
    }

    #[test]
    fn ordered_chunks_are_reassembled() {
        let mut snapshot_receiver = SnapshotReceiver::default();
        assert_eq!(snapshot_receiver.add_chunk(chunk(1, 10, 0, b"one", false)), Ok(None));
        assert_eq!(snapshot_receiver.add_chunk(chunk(1, 10, 3, b"two", false)), Ok(None));
        assert_eq!(snapshot_receiver.add_chunk(chunk(1, 10, 6, b"", true)), Ok(Some(b"onetwo".to_vec())));
        assert!(snapshot_receiver.current.is_none());
    }

    #[test]
    fn restarted_transfer_discards_earlier_chunks() {
        let mut snapshot_receiver = SnapshotReceiver::default();
        assert_eq!(snapshot_receiver.add_chunk(chunk(1, 10, 0, b"a long first chunk", false)), Ok(None));
        assert_eq!(snapshot_receiver.add_chunk(chunk(1, 10, 0, b"short", true)), Ok(Some(b"short".to_vec())));
    }

    #[test]
    fn unexpected_chunk_restarts_transfer() {
        for wrong in [
            chunk(1, 10, 4, b"x", true),
            chunk(1, 10, 2, b"x", true),
            chunk(2, 10, 3, b"x", true),
            chunk(1, 20, 3, b"x", true),
            chunk(1, 10, u64::MAX, b"x", true),
        ] {
            let mut snapshot_receiver = SnapshotReceiver::default();
            assert_eq!(snapshot_receiver.add_chunk(chunk(1, 10, 0, b"one", false)), Ok(None));
            assert!(snapshot_receiver.add_chunk(wrong).is_err());
            assert!(
                snapshot_receiver.add_chunk(chunk(1, 10, 3, b"two", true)).is_err(),
                "what was received is forgotten"
            );
        }
    }
}
