//! Copies files from other servers, and paces the loops that keep a [`FileStore`] in sync with the
//! replicated state.

use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use tokio::time::sleep;

use super::{Content, FileStore, LastUse};
use crate::{context::Server, peers::backend::FileRequest, store::Watch};

/// Timeout for reading one chunk from another server.
const CHUNK_TIMEOUT: Duration = Duration::from_secs(15);
/// Interval between reconciliations while the state is unchanged.
const RESYNC_INTERVAL: Duration = Duration::from_secs(15);
/// Minimum delay between reads of the state. Each server's report is a change of the state, and
/// clusters change often while machines join.
const DEBOUNCE: Duration = Duration::from_millis(200);

/// Reads one chunk of a file from the server `holder`.
///
/// # Errors
/// Fails if that server is not a member of the fleet, is unreachable, or cannot read the file.
pub(crate) async fn read_from_peer(server: &Server, holder: u64, request: FileRequest) -> anyhow::Result<Vec<u8>> {
    let peer = server.store.status().members.get(&holder).map(|member| member.peer.clone());
    let peer = peer.with_context(|| format!("server {holder} is not a member of the fleet"))?;
    Ok(server.peers.read_file(holder, &peer, request, CHUNK_TIMEOUT).await??.0)
}

/// A file that this server lacks.
pub(crate) struct MissingFile<'a> {
    pub(crate) store: &'a FileStore,
    pub(crate) name: &'a str,
    pub(crate) content: Content,
    /// Builds the request for a chunk from the file's name and an offset.
    pub(crate) request: fn(String, u64) -> FileRequest,
    /// The number of bytes that must stay available on the disk.
    pub(crate) reserved: u64,
}

impl MissingFile<'_> {
    /// Copies the file from the first of `holders` that has an intact copy.
    ///
    /// # Errors
    /// Returns the error of the first holder, or `no_holder` if there is none.
    pub(crate) async fn fetch(&self, server: &Server, holders: &[u64], no_holder: String) -> anyhow::Result<()> {
        let mut first_error = None;
        for holder in holders {
            match self.copy(server, *holder).await {
                Ok(()) => return Ok(()),
                Err(error) => first_error = first_error.or(Some(error)),
            }
        }
        Err(first_error.unwrap_or_else(|| anyhow::Error::msg(no_holder)))
    }

    /// Copies the part of the file that this server lacks from the server `holder`.
    async fn copy(&self, server: &Server, holder: u64) -> anyhow::Result<()> {
        let (reserved, mut offset, mut chunk) = (self.reserved, 0, Vec::new());
        loop {
            let content = self.content.clone();
            let append = self.store.work(self.name, move |file| {
                file.last_use = LastUse::Record;
                file.append(&content, offset, &chunk, reserved)
            });
            offset = append.await.with_context(|| format!("storing the copy from server {holder}"))?;
            if offset == self.content.size {
                return Ok(());
            }
            chunk = read_from_peer(server, holder, (self.request)(self.name.to_owned(), offset)).await?;
            ensure!(!chunk.is_empty(), "the copy on server {holder} is truncated");
        }
    }
}

/// The pace and the error log of one store's reconciliation loop.
pub(crate) struct Pacer {
    /// What the store holds, such as "etcd snapshots".
    subject: &'static str,
    store: FileStore,
    watch: Watch,
    next_resync: Instant,
    problem: String,
}

impl Pacer {
    /// Creates a pacer that wakes up on the changes that `watch` reports.
    pub(crate) fn new(subject: &'static str, store: &FileStore, watch: Watch) -> Self {
        Self { subject, store: store.clone(), watch, next_resync: Instant::now(), problem: String::new() }
    }

    /// Checks whether a reconciliation is due even if the state is unchanged.
    pub(crate) fn is_due(&self) -> bool {
        self.next_resync <= Instant::now()
    }

    /// Records the outcome of a reconciliation. Logs an error unless it repeats the previous one.
    pub(crate) fn record(&mut self, outcome: anyhow::Result<()>) {
        let found = outcome.err().map(|err| format!("{err:#}")).unwrap_or_default();
        if !found.is_empty() && found != self.problem {
            tracing::warn!(err = found, "failed to sync {} to this server; retrying", self.subject);
        }
        (self.problem, self.next_resync) = (found, Instant::now() + RESYNC_INTERVAL);
    }

    /// Waits for a change of the state, a damaged file or the resync interval. Returns `false` if the
    /// server is stopping.
    pub(crate) async fn wait(&mut self) -> bool {
        let is_damaged = tokio::select! {
            changed = self.watch.changed() => match changed {
                Ok(()) => false,
                Err(_) => return false,
            },
            () = self.store.damage_found() => true,
            () = sleep(RESYNC_INTERVAL) => false,
        };
        if is_damaged {
            self.next_resync = Instant::now();
        }
        sleep(DEBOUNCE).await;
        true
    }
}
