//! Recovery from permanent quorum loss: reads the whole log of a stopped server, and makes that
//! server the only member of its group.
//!
//! All entries are applied, even those that this server does not know to be committed, because they
//! may have been acknowledged to clients. Acknowledged entries that never reached this server are
//! lost.

use std::sync::Arc;

use muster_state::Stamp;
use muster_storage::directory::DataDirectory;
use muster_storage::durable::StoreThread;
use muster_storage::process;
use muster_storage::snapshots::Snapshots;
use muster_storage::{Record, Store};
use openraft::storage::RaftLogStorage as _;
use openraft::{EntryPayload, RaftLogReader as _};
use tokio::sync::{oneshot, watch};

use super::clock::Clock;
use super::codec;
use super::error::OpenError;
use super::log_store::{LogStore, unreadable};
use super::machine::ReplicatedState;
use super::options::Options;
use super::proposal::ProposalId;
use super::state_machine::{Shared, StateMachine};
use super::types::{Entry, LogId, Peers, ServerId, Vote, single_voter};

/// The log and state of a stopped server. Owns the data directory until it is closed.
pub struct StoppedServer<M: ReplicatedState> {
    id: ServerId,
    directory: DataDirectory,
    thread: StoreThread,
    store: Store,
    vote: Option<Vote>,
    last: LogId,
    shared: Arc<Shared<M>>,
    clock: Arc<dyn Clock>,
}

impl<M: ReplicatedState> StoppedServer<M> {
    /// Loads a stopped server's snapshot and log without modifying them.
    ///
    /// # Errors
    /// Returns [`OpenError::Settings`] if there is no log, or a storage error if the server is
    /// still running or its log is damaged.
    pub async fn open(options: Options) -> Result<Self, OpenError> {
        let Options { data_dir, id, clock, .. } = options;
        let no_log = || {
            OpenError::Settings(format!("{} has no log: no Raft member has used this directory", data_dir.display()))
        };
        if !DataDirectory::was_used(&data_dir) {
            return Err(no_log());
        }
        let directory = DataDirectory::open(&data_dir)?;
        let (store, thread, opened) = Store::open(&directory, id)?;
        let vote = opened.vote.as_deref().map(codec::parse_vote).transpose()?;
        let (saved, reach) = watch::channel(None);
        let mut log = LogStore::<M>::open(store.clone(), &opened, reach).await?;
        let last = log.last().ok_or_else(no_log)?;
        let snapshots = Snapshots::open(directory.snapshots()?)?;
        let mut machine = StateMachine::open(snapshots, log.purged(), saved, log.progress())?;
        let shared = machine.shared();
        let next = shared.read().last_applied.map_or(0, |id| id.index + 1);
        // Apply the entries after the snapshot, as at every start.
        let entries = log.get_log_reader().await.try_get_log_entries(next..).await.map_err(unreadable)?;
        machine.apply_entries(entries).await;
        Ok(Self { id, directory, thread, store, vote, last, shared, clock })
    }

    /// Calls `look` with the state as of the last log entry.
    pub fn read<T>(&self, look: impl FnOnce(&M) -> T) -> T {
        look(&self.shared.read().machine)
    }

    /// Returns the index of the last log entry.
    #[must_use]
    pub fn last_index(&self) -> u64 {
        self.last.index
    }

    /// Returns the members of the group, including this server, as of the last log entry.
    #[must_use]
    pub fn members(&self) -> Peers {
        self.shared.read().membership.nodes().map(|(id, peer)| (*id, peer.clone())).collect()
    }

    /// Makes this server the only member of its Raft group. Appends two log entries atomically and
    /// durably: the new membership, then `commands`. The server becomes the leader when it next
    /// starts.
    ///
    /// # Errors
    /// Returns an error if a command cannot be serialized or a write to disk fails.
    pub async fn force_single_member(&self, commands: Vec<M::Command>) -> Result<(), OpenError> {
        let peer = self.members().remove(&self.id).unwrap_or_default();
        let term = self.last.leader_id.term.max(self.vote.map_or(0, |vote| vote.leader_id.term)) + 1;
        // Vote for this server in a new term. If the append below fails, this looks like one more
        // lost election.
        self.store.save_vote(codec::render_vote(&Vote::new(term, self.id))).await?;
        let alone = single_voter(self.id, peer);
        let generation = self.directory.next_generation(self.shared.known_generation(self.id) + 1)?;
        let id = ProposalId { server: self.id, generation, sequence: 1, first_pending: 1 };
        let commands: Vec<_> = commands.into_iter().map(codec::Rendered::new).collect::<Result<_, _>>()?;
        let batch = codec::batch(self.next_stamp(), &[(None, codec::pack::<M>(id, commands))]);
        let payloads = [EntryPayload::Membership(alone), EntryPayload::Normal(batch)];
        let record = |(index, payload)| {
            let log_id = LogId::new_term_index(term, index);
            Record { index, payload: codec::render_entry(&Entry::<M> { log_id, payload }) }
        };
        let records = (self.last.index + 1..).zip(payloads).map(record).collect();
        let (written, done) = oneshot::channel();
        let tell = Box::new(move || {
            // The caller may have been cancelled; the entries are durable regardless.
            let _ = written.send(());
        });
        self.store.append(records, tell).await?;
        done.await.map_err(|_| muster_storage::Error::Closed.into())
    }

    /// Returns a timestamp for a new log entry: the local time, or the last applied timestamp if
    /// that is later.
    fn next_stamp(&self) -> Stamp {
        Stamp { now_ms: self.read(M::latest).now_ms.max(self.clock.now_ms()) }
    }

    /// Closes the storage and unlocks the data directory.
    pub async fn close(self) {
        let Self { directory, thread, store, .. } = self;
        drop(store);
        process::blocking(move || {
            thread.join();
            drop(directory);
        })
        .await;
    }
}

#[cfg(test)]
mod tests;
