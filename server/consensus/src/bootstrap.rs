//! Bootstraps a Raft group from an existing state. Used to restore a backup.

use std::collections::BTreeSet;

use muster_storage::directory::DataDirectory;
use muster_storage::process;
use muster_storage::snapshots::{Snapshot, Snapshots};
use muster_storage::{Opened, PurgePoint, Store};

use super::client_sessions::ClientSessions;
use super::codec;
use super::error::OpenError;
use super::handle::Consensus;
use super::machine::ReplicatedState;
use super::options::Options;
use super::types::{LogId, Peer, ServerId, SnapshotMeta, StoredMembership, Vote, single_voter};

/// The term and index of the snapshot from which a restored Raft group starts. The log begins after
/// this position.
const TERM: u64 = 1;
const INDEX: u64 = 1;

impl<M: ReplicatedState> Consensus<M> {
    /// Initializes an empty data directory with a snapshot of `machine`, so that
    /// [`Consensus::open`] starts a single-server Raft group with that state. The data is durable
    /// on return. After an error, the directory is unusable.
    ///
    /// # Errors
    /// Returns [`OpenError::Settings`] if the directory already contains a log, or any storage
    /// error.
    pub async fn bootstrap_from(options: Options, peer: Peer, machine: &M) -> Result<(), OpenError> {
        let Options { data_dir, id, .. } = options;
        let directory = DataDirectory::open(&data_dir)?;
        let (store, thread, opened) = Store::open(&directory, id)?;
        let filled = if opened == Opened::default() {
            fill(&directory, store, id, peer, machine).await
        } else {
            drop(store);
            Err(OpenError::Settings(format!("{} already contains a Raft log", data_dir.display())))
        };
        // Also after an error: nothing may write to the directory once this function has returned.
        process::blocking(move || {
            thread.join();
            drop(directory);
        })
        .await;
        filled
    }
}

async fn fill<M: ReplicatedState>(
    directory: &DataDirectory,
    store: Store,
    id: ServerId,
    peer: Peer,
    machine: &M,
) -> Result<(), OpenError> {
    let last = LogId::new_term_index(TERM, INDEX);
    let last_membership = StoredMembership::new(Some(last), single_voter(id, peer));
    let meta = SnapshotMeta { last_log_id: Some(last), last_membership };
    let state = machine.to_snapshot().map_err(OpenError::Settings)?;
    let state = codec::render_state::<M>(&ClientSessions::default(), &BTreeSet::new(), state)?;
    let snapshot = Snapshot { index: INDEX, meta: codec::render_meta(&meta), state };
    let snapshots = Snapshots::open(directory.snapshots()?)?;
    // Save the snapshot first: a purged log must never exist without its snapshot.
    process::blocking(move || snapshots.save(&snapshot)).await?;
    store.save_vote(codec::render_vote(&Vote::new(TERM, id))).await?;
    store.purge(PurgePoint { index: INDEX, detail: codec::render_log_id(&last) }).await?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Duration;

    use super::*;
    use crate::NoPeers;
    use crate::machine::test_machine::{TestMachine, Write};

    const SOON: Duration = Duration::from_secs(20);

    fn mk_options(home: &tempfile::TempDir) -> Options {
        Options::new(home.path().join("data"), 7)
    }

    fn mk_peer() -> Peer {
        Peer { address: "192.0.2.7:9446".into() }
    }

    #[tokio::test]
    async fn bootstrapped_group_keeps_initial_state_and_later_writes() {
        let home = tempfile::tempdir().unwrap();
        let mut machine = TestMachine::default();
        machine.apply(9, muster_state::Stamp { now_ms: 5 }, Write::new("before"));
        Consensus::bootstrap_from(mk_options(&home), mk_peer(), &machine).await.unwrap();
        for round in 0..3 {
            let consensus = Consensus::<TestMachine>::open(mk_options(&home), Arc::new(NoPeers)).await.unwrap();
            assert!(!consensus.initialize(Peer::default()).await.unwrap(), "it has a group already");
            consensus.wait_ready(SOON).await.unwrap();
            assert_eq!(consensus.status().members.keys().copied().collect::<Vec<_>>(), [7]);
            let texts = consensus.read(|now| now.notes.iter().map(|note| note.text.clone()).collect::<Vec<_>>());
            assert_eq!((texts.len(), texts[0].as_str()), (1 + round, "before"));
            consensus.propose(Write::new(format!("after {round}")), SOON).await.unwrap();
            consensus.shutdown().await;
        }
    }

    #[tokio::test]
    async fn bootstrap_rejects_directory_with_existing_log() {
        let home = tempfile::tempdir().unwrap();
        Consensus::bootstrap_from(mk_options(&home), mk_peer(), &TestMachine::default()).await.unwrap();
        let again = Consensus::bootstrap_from(mk_options(&home), mk_peer(), &TestMachine::default()).await;
        assert!(matches!(again, Err(OpenError::Settings(why)) if why.contains("already contains a Raft log")));
    }
}
