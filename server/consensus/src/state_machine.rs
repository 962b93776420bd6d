//! openraft's state machine: applies committed entries to the in-memory state, and replies to the
//! waiting callers. Also implements [`ReplicatedState`] for the fleet's [`State`].
//!
//! The state is not durable by itself. At startup it is rebuilt from the newest intact snapshot and
//! the log after it.

mod snapshot;

use std::cell::Cell;
use std::collections::BTreeSet;
use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

use futures_util::{Stream, TryStreamExt as _};
use muster_state::planted::{Bug, is_planted};
use muster_state::version::{self, Version};
use muster_state::{Change, Command, CommandEnvelope, Refusal, Reply, Stamp, State};
use muster_storage::process::{self, EndOnPanic, blocking, end};
use muster_storage::snapshots::Snapshots;
use openraft::EntryPayload;
use openraft::storage::{EntryResponder, RaftStateMachine};
use sha2::Sha256;
use tokio::runtime::{self, Handle, RuntimeFlavor};
use tokio::sync::watch;
use tokio::task::block_in_place;

use super::changes::{Changes, Update, Watchers};
use super::client_sessions::ClientSessions;
use super::clock::{Clock as _, SystemClock};
use super::codec;
use super::error::OpenError;
use super::log_progress::LogProgress;
use super::machine::{Applied, ReplicatedState};
use super::pending::PendingProposals;
use super::proposal::Outcome;
use super::state_hash::{Checkpoint, StateHashes};
use super::types::{Entry, LogId, Membership, Part, ServerId, Snapshot, SnapshotMeta, StoredMembership, TypeConfig};
pub(super) use snapshot::restore;
use snapshot::{SnapshotBuilder, publish_saved_index, save};

/// The number of machines from which a state is large. One state hash can cover all of them.
const LARGE_STATE_NODES: usize = 256;

/// The estimated size from which a state is large, in bytes. Some commands measure the whole state. The
/// estimate includes up to 16 MiB of recent commands, so a small state never reaches this.
const LARGE_STATE_BYTES: u64 = 24 * 1024 * 1024;

thread_local! {
    /// The memory address of the state that this thread has locked in [`Shared::read_machine`], or
    /// zero. Used to detect nested locking.
    static LOCKED: Cell<usize> = const { Cell::new(0) };
}

/// The state and its position in the log, shared between the applying task and readers.
pub struct Shared<M: ReplicatedState> {
    current: RwLock<Current<M>>,
    /// A copy of [`ReplicatedState::latest`], written while `current` is locked.
    latest_ms: AtomicU64,
    /// The runtime that runs Raft, if it can move its tasks to another thread.
    runtime: Option<runtime::Id>,
    watchers: Watchers<M>,
    /// The last applied entry whose effects are readable.
    applied: watch::Sender<Option<LogId>>,
    /// The state hashes for the most recent fixed-size ranges of log entries, which servers compare
    /// to detect divergence.
    checkpoints: watch::Sender<Arc<[Checkpoint]>>,
    pending: OnceLock<Arc<PendingProposals<M>>>,
}

/// The replicated state at one position of the log.
#[derive(Clone)]
pub struct Current<M: ReplicatedState> {
    /// The state machine.
    pub machine: M,
    /// The last applied entry.
    pub last_applied: Option<LogId>,
    /// The membership as of the last applied entry.
    pub membership: StoredMembership,
    /// Former members as of the last applied entry. Their ids are never reused.
    left: BTreeSet<ServerId>,
    sessions: ClientSessions<M>,
    hashes: StateHashes<M>,
}

impl<M: ReplicatedState> Current<M> {
    fn fresh() -> Self {
        let (last_applied, membership) = Default::default();
        let (sessions, hashes) = (ClientSessions::default(), StateHashes::after(None));
        Self { machine: M::default(), last_applied, membership, left: BTreeSet::new(), sessions, hashes }
    }

    fn is_member(&self, server: ServerId) -> bool {
        self.membership.membership().get_node(&server).is_some()
    }

    /// Returns whether `server` is a current or former member, as of the last applied entry.
    pub fn is_or_was_member(&self, server: ServerId) -> bool {
        self.is_member(server) || self.left.contains(&server)
    }

    fn change_members(&mut self, id: LogId, membership: Membership) {
        self.left.extend(self.membership.nodes().map(|(id, _)| *id));
        self.membership = StoredMembership::new(Some(id), membership);
        let members = self.membership.membership();
        self.left.retain(|server| members.get_node(server).is_none());
        self.sessions.keep_members(|server| members.get_node(&server).is_some());
    }
}

impl<M: ReplicatedState> Shared<M> {
    /// Locks the state for reading. Hold the guard briefly and never across an await: it blocks
    /// applying.
    pub fn read(&self) -> RwLockReadGuard<'_, Current<M>> {
        debug_assert!(LOCKED.get() != std::ptr::from_ref(self).addr(), "a nested read of the state can deadlock");
        // A panic while applying ends the process, so a poisoned lock is never seen half-written.
        let wait = || self.current.read().unwrap_or_else(PoisonError::into_inner);
        match self.current.try_read() {
            Ok(current) => current,
            // Heartbeats must continue while a task on Raft's thread waits for an entry to be applied.
            Err(_) if self.runtime.is_some() && self.runtime == multi_thread_runtime() => block_in_place(wait),
            Err(_) => wait(),
        }
    }

    /// Calls `read` with the state locked. Debug builds panic if `read` locks the same state again.
    pub(super) fn read_machine<T>(&self, read: impl FnOnce(&M) -> T) -> T {
        let current = self.read();
        let outer = LOCKED.replace(std::ptr::from_ref(self).addr());
        let result = read(&current.machine);
        LOCKED.set(outer);
        result
    }

    /// Returns the state's latest timestamp in Unix milliseconds, without waiting for an entry that is
    /// being applied.
    pub(super) fn latest_ms(&self) -> u64 {
        self.latest_ms.load(Ordering::Acquire)
    }

    /// Subscribes to future changes for which `concerns` returns true.
    pub(super) fn watch(&self, concerns: impl Fn(&M::Change) -> bool + Send + 'static) -> Changes<M> {
        self.watchers.add(concerns)
    }

    /// Watches the last applied entry. A value is published only once that entry's effects are
    /// readable.
    pub(super) fn applied(&self) -> watch::Receiver<Option<LogId>> {
        self.applied.subscribe()
    }

    /// Watches the state hashes for the most recent fixed-size ranges of log entries, oldest first.
    pub(super) fn checkpoints(&self) -> watch::Receiver<Arc<[Checkpoint]>> {
        self.checkpoints.subscribe()
    }

    /// Returns the highest generation (start count) of `server` recorded in the state.
    pub(super) fn known_generation(&self, server: ServerId) -> u64 {
        self.read().sessions.servers.get(&server).map_or(0, |session| session.generation)
    }

    /// Registers `pending` to receive the outcomes of this server's own proposals. Only the first
    /// call has an effect.
    pub(super) fn deliver_to(&self, pending: Arc<PendingProposals<M>>) {
        let _ = self.pending.set(pending);
    }

    fn write(&self) -> RwLockWriteGuard<'_, Current<M>> {
        self.current.write().unwrap_or_else(PoisonError::into_inner)
    }

    /// Applies one entry. Readers can take the lock between entries. Watchers and callers are
    /// notified only after the entry's effects are readable.
    fn apply(&self, entry: Entry<M>) {
        let index = entry.log_id.index;
        let mut done = EntryResults { changes: Vec::new(), own: Vec::new() };
        let mut current = self.write();
        match entry.payload {
            EntryPayload::Blank => {}
            EntryPayload::Membership(membership) => current.change_members(entry.log_id, membership),
            EntryPayload::Normal(batch) => {
                for part in batch.parts() {
                    self.apply_part(&mut current, entry.log_id, batch.stamp(), part, &mut done);
                }
            }
        }
        if let Err(why) = current.machine.check_version() {
            // Exit before notifying anyone: this binary may be unable to apply later entries.
            end(&why);
        }
        current.last_applied = Some(entry.log_id);
        let stamp = current.machine.latest();
        self.latest_ms.store(stamp.now_ms, Ordering::Release);
        let Current { machine, hashes, .. } = &mut *current;
        let closed =
            hashes.applied(index, entry.log_id.leader_id.term, machine, &done.changes).then(|| hashes.closed());
        drop(current);
        if let Some(closed) = closed {
            self.checkpoints.send_replace(closed.into());
        }
        // Reply to the callers first, then notify watchers.
        if let Some(pending) = self.pending.get() {
            for (sequence, outcome) in &done.own {
                pending.complete(*sequence, outcome);
            }
        }
        if !done.changes.is_empty() {
            self.watchers.notify(&Update::Changed { index, stamp, changes: done.changes.into() });
        }
    }

    fn apply_part(
        &self,
        current: &mut Current<M>,
        id: LogId,
        stamp: Stamp,
        part: &Part<M>,
        done: &mut EntryResults<M>,
    ) {
        let sender = part.header.map(|header| header.id.server);
        let is_member = sender.is_some_and(|server| current.is_member(server));
        let Current { machine, sessions, hashes, .. } = current;
        let mut carry_out = || {
            let apply = |command: &M::Command| {
                let applied = machine.apply(id.index, stamp, command.clone());
                done.changes.extend(applied.changes);
                hashes.record_reply(&applied.reply);
                applied.reply
            };
            part.commands.iter().map(apply).collect()
        };
        match &part.header {
            None => drop::<Vec<_>>(carry_out()),
            Some(header) => {
                let outcome = sessions.apply_once(header, id.leader_id.term, is_member, carry_out);
                if self.pending.get().is_some_and(|pending| pending.is_own(&header.id)) {
                    done.own.push((header.id.sequence, outcome));
                }
            }
        }
    }

    fn replace(&self, current: Current<M>) {
        let sessions = current.sessions.clone();
        let mut locked = self.write();
        self.latest_ms.store(current.machine.latest().now_ms, Ordering::Release);
        *locked = current;
        drop(locked);
        self.checkpoints.send_replace(Arc::default());
        self.watchers.notify(&Update::Resync);
        if let Some(pending) = self.pending.get() {
            pending.complete_from(&sessions);
        }
        self.note_applied();
    }

    /// Changes the state without going through the log, to simulate memory corruption.
    #[cfg(any(test, feature = "testing"))]
    pub fn tamper(&self, change: impl FnOnce(&mut M)) {
        change(&mut self.write().machine);
    }

    fn note_applied(&self) {
        self.applied.send_replace(self.read().last_applied);
    }
}

/// Returns the caller's runtime, unless it has none that supports [`block_in_place`].
fn multi_thread_runtime() -> Option<runtime::Id> {
    let runtime = Handle::try_current().ok()?;
    (runtime.runtime_flavor() == RuntimeFlavor::MultiThread).then(|| runtime.id())
}

/// The results of an entry, collected to notify callers and watchers afterwards.
struct EntryResults<M: ReplicatedState> {
    changes: Vec<M::Change>,
    own: Vec<(u64, Outcome<M>)>,
}

/// The openraft state machine, which applies log entries to the replicated state and takes
/// snapshots of it.
pub struct StateMachine<M: ReplicatedState> {
    shared: Arc<Shared<M>>,
    snapshots: Snapshots,
    saved: watch::Sender<Option<u64>>,
    log_progress: LogProgress,
}

impl<M: ReplicatedState> StateMachine<M> {
    /// Opens the state machine from the newest intact snapshot. Without a snapshot, the state
    /// starts empty.
    ///
    /// `saved` receives the log index of each durable snapshot. `log_progress` reports which
    /// entries are on disk; only those are applied.
    ///
    /// # Errors
    /// Returns an [`OpenError`] if entries after the newest intact snapshot have been purged from
    /// the log, or if this binary cannot read that snapshot.
    pub(super) fn open(
        snapshots: Snapshots,
        purged: Option<LogId>,
        saved: watch::Sender<Option<u64>>,
        log_progress: LogProgress,
    ) -> Result<Self, OpenError> {
        let current: Current<M> = match snapshots.newest(purged.map(|id| id.index))? {
            Some(snapshot) => restore(&codec::parse_meta(&snapshot.meta)?, &snapshot.state)?,
            None => Current::fresh(),
        };
        publish_saved_index(&saved, current.last_applied);
        let applied = watch::Sender::new(current.last_applied);
        let (watchers, checkpoints, pending) = Default::default();
        let (latest_ms, current) = (AtomicU64::new(current.machine.latest().now_ms), RwLock::new(current));
        let runtime = multi_thread_runtime();
        let shared = Arc::new(Shared { current, latest_ms, runtime, watchers, applied, checkpoints, pending });
        Ok(Self { shared, snapshots, saved, log_progress })
    }

    /// Returns the state that is shared with readers.
    #[must_use]
    pub fn shared(&self) -> Arc<Shared<M>> {
        self.shared.clone()
    }

    /// Applies entries in order, once they are on this server's disk.
    pub(super) async fn apply_entries(&mut self, entries: impl IntoIterator<Item = Entry<M>>) {
        let entries: Vec<_> = entries.into_iter().collect();
        if let Some(last) = entries.last() {
            self.log_progress.wait_durable(last.log_id.index).await;
        }
        let shared = self.shared();
        let is_large = shared.read().machine.is_large();
        let apply = move || {
            let _guard = EndOnPanic("applying an entry");
            entries.into_iter().for_each(|entry| shared.apply(entry));
            shared.note_applied();
        };
        if is_large {
            blocking(apply).await;
        } else {
            apply();
        }
    }
}

impl<M: ReplicatedState> RaftStateMachine<TypeConfig<M>> for StateMachine<M> {
    type SnapshotData = Vec<u8>;
    type SnapshotBuilder = SnapshotBuilder<M>;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembership), io::Error> {
        let current = self.shared.read();
        Ok((current.last_applied, current.membership.clone()))
    }

    async fn apply<S>(&mut self, entries: S) -> Result<(), io::Error>
    where
        S: Stream<Item = Result<EntryResponder<TypeConfig<M>>, io::Error>> + Unpin + Send,
    {
        let (entries, responders): (Vec<_>, Vec<_>) = entries.try_collect().await?;
        self.apply_entries(entries).await;
        responders.into_iter().flatten().for_each(|responder| responder.send(()));
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotBuilder<M> {
        // Copy the state, so that entries can be applied while the snapshot is encoded and written.
        // On Raft's thread, copying a large state would delay the heartbeats.
        let shared = self.shared();
        let current = Some(blocking(move || Box::new(shared.read().clone())).await);
        SnapshotBuilder { current, snapshots: self.snapshots.clone(), saved: self.saved.clone() }
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, state: Vec<u8>) -> Result<(), io::Error> {
        // Decode before saving: a snapshot that this binary cannot read must not become the newest.
        let current = restore(meta, &state).map_err(io::Error::other)?;
        if !is_planted(Bug::InstalledNotSaved) {
            save(self.snapshots.clone(), meta, state).await;
        }
        publish_saved_index(&self.saved, meta.last_log_id);
        self.shared.replace(current);
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot>, io::Error> {
        let snapshots = self.snapshots.clone();
        let found = blocking(move || snapshots.newest(None)).await;
        let Some(found) = found.map_err(io::Error::other)? else {
            return Ok(None);
        };
        let meta = codec::parse_meta(&found.meta).map_err(io::Error::other)?;
        Ok(Some(Snapshot { meta, snapshot: found.state }))
    }
}

impl ReplicatedState for State {
    type Command = CommandEnvelope;
    type Reply = Result<Reply, Refusal>;
    type Change = Change;

    fn apply(&mut self, _index: u64, stamp: Stamp, envelope: CommandEnvelope) -> Applied<Self::Reply, Change> {
        let muster_state::Applied { reply, changes } = Self::apply(self, planted_time(stamp), envelope);
        Applied { reply, changes }
    }

    fn needed(envelope: &CommandEnvelope) -> Version {
        version::needed(&envelope.command)
    }

    // Thousands of agents connect and disconnect at once when a server or a switch fails.
    fn can_wait(envelope: &CommandEnvelope) -> bool {
        matches!(
            envelope.command,
            Command::RecordHello(_) | Command::EvaluatePreflight(_) | Command::RecordDisconnection(_)
        )
    }

    fn check_version(&self) -> Result<(), String> {
        self.version.check().map_err(|unknown| unknown.to_string())
    }

    fn latest(&self) -> Stamp {
        Stamp { now_ms: self.now_ms }
    }

    fn is_large(&self) -> bool {
        self.nodes.len() >= LARGE_STATE_NODES || self.estimated_bytes() >= LARGE_STATE_BYTES
    }

    fn hash_changed(&self, changes: &BTreeSet<Change>, hash: &mut Sha256) {
        Self::hash_changed(self, changes, hash);
    }

    fn hash_part(&self, part: u64, hash: &mut Sha256) {
        Self::hash_part(self, part, hash);
    }

    fn to_snapshot(&self) -> Result<Vec<u8>, String> {
        Self::to_snapshot(self).map_err(|error| error.to_string())
    }

    fn from_snapshot(bytes: &[u8]) -> Result<Self, String> {
        Self::from_snapshot(bytes).map_err(|error| error.to_string())
    }
}

/// Returns `stamp` unchanged, unless a simulation has injected a determinism bug. In that case,
/// returns the local time or a randomly altered timestamp.
fn planted_time(stamp: Stamp) -> Stamp {
    if is_planted(Bug::ClockInApply) {
        return Stamp { now_ms: SystemClock.now_ms() };
    }
    let chance = process::simulated().filter(|_| is_planted(Bug::ChanceInApply));
    chance.map_or(stamp, |process| Stamp { now_ms: stamp.now_ms + process.random() % 2 })
}

#[cfg(test)]
mod tests;
