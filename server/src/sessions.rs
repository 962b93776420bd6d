//! Tracks the agents connected to this server, and their recent output. This data is local to the
//! server and is not replicated.

use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
    time::Duration,
};

use muster_proto::tunnel::Tunnel;
use muster_state::NodeId;
use parking_lot::Mutex;
use tokio::{sync::watch, time::timeout};
use tokio_util::sync::CancellationToken;

/// Maximum number of output lines kept per node. A whole `kubeadm init -v` prints about 400.
const LINES_MAX: usize = 1_000;
/// Maximum number of nodes whose output is kept. With lines of up to 1 KiB, that is at most 256
/// MiB. The node with the least recent output is evicted first.
const NODES_WITH_LINES_MAX: usize = 256;
/// How long a request for a node's tunnel waits for the node's agent to open one.
const TUNNEL_WAIT: Duration = Duration::from_secs(4);

/// A line of a node's output, with secrets redacted by its agent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutputLine {
    /// The line's sequence number, counted per node.
    pub sequence: u64,
    /// Time at which the line arrived, in Unix milliseconds.
    pub at_ms: u64,
    /// ID of the join step or agent task that printed the line.
    pub step: String,
    /// The text of the line.
    pub text: String,
}

impl Session {
    /// Makes this session the node's current one, and cancels any older session, since a node has
    /// only one agent. Call only after the agent has been authenticated as that node.
    pub fn make_current(&self) {
        let mut streams = self.sessions.inner.streams.lock();
        let newer = streams.by_node.get(&self.node).filter(|(number, _)| *number > self.number);
        if newer.is_some() {
            return self.replaced.cancel();
        }
        if let Some((_, old)) = streams.by_node.insert(self.node.clone(), (self.number, self.replaced.clone())) {
            old.cancel();
        }
    }
}

/// A handle to the registry of agents connected to this server.
#[derive(Clone, Default)]
pub struct Sessions {
    inner: Arc<Inner>,
}

#[derive(Default)]
struct Inner {
    // Locked only for map operations, never across an await.
    streams: Mutex<Streams>,
    lines: Mutex<BTreeMap<NodeId, VecDeque<OutputLine>>>,
    logged: watch::Sender<u64>,
    /// The idle tunnels by node. A tunnel is a stream over which the agent of a control-plane node
    /// can relay a connection to its API server or etcd.
    tunnels: Mutex<BTreeMap<NodeId, Tunnel>>,
    offered: watch::Sender<()>,
}

#[derive(Default)]
struct Streams {
    last: u64,
    by_node: BTreeMap<NodeId, (u64, CancellationToken)>,
}

/// One agent's stream. It is unregistered on drop.
pub struct Session {
    sessions: Sessions,
    node: NodeId,
    /// The session's sequence number since this server started.
    pub number: u64,
    /// Cancelled when a newer stream of the same node replaces this one.
    pub replaced: CancellationToken,
}

impl Sessions {
    /// Creates a session for a node's agent. The node does not count as connected until
    /// [`Session::make_current`] is called.
    pub fn open(&self, node: &NodeId) -> Session {
        let mut streams = self.inner.streams.lock();
        streams.last += 1;
        Session { sessions: self.clone(), node: node.clone(), number: streams.last, replaced: CancellationToken::new() }
    }

    /// Returns the nodes whose agents are currently connected to this server.
    pub fn attached(&self) -> BTreeSet<NodeId> {
        self.inner.streams.lock().by_node.keys().cloned().collect()
    }

    /// Stores an idle tunnel opened by a node's agent for later use, closing any earlier one.
    pub fn offer_tunnel(&self, node: &NodeId, tunnel: Tunnel) {
        let mut tunnels = self.inner.tunnels.lock();
        tunnels.retain(|_, idle| !idle.is_closed());
        tunnels.insert(node.clone(), tunnel);
        self.inner.offered.send_replace(());
    }

    /// Takes a node's idle tunnel. Returns `None` if the node's agent does not open one within 4
    /// seconds.
    pub async fn claim_tunnel(&self, node: &NodeId) -> Option<Tunnel> {
        let mut offered = self.inner.offered.subscribe();
        let claim = async {
            loop {
                if let Some(tunnel) = self.inner.tunnels.lock().remove(node).filter(|idle| !idle.is_closed()) {
                    return Some(tunnel);
                }
                offered.changed().await.ok()?;
            }
        };
        timeout(TUNNEL_WAIT, claim).await.ok()?
    }

    /// Appends output lines for a node, evicting the oldest lines beyond the limit.
    pub fn log(&self, node: &NodeId, step: &str, lines: Vec<String>, at_ms: u64) {
        let mut all = self.inner.lines.lock();
        let buffered = all.entry(node.clone()).or_default();
        for text in lines {
            let sequence = buffered.back().map_or(1, |line| line.sequence + 1);
            buffered.push_back(OutputLine { sequence, at_ms, step: step.to_owned(), text });
            if buffered.len() > LINES_MAX {
                buffered.pop_front();
            }
        }
        if all.len() > NODES_WITH_LINES_MAX
            && let Some(oldest) = oldest(&all, node)
        {
            all.remove(&oldest);
        }
        drop(all);
        self.inner.logged.send_modify(|count| *count += 1);
    }

    /// Returns a node's output lines after `sequence`.
    pub fn lines_after(&self, node: &NodeId, sequence: u64) -> Vec<OutputLine> {
        let all = self.inner.lines.lock();
        let buffered = all.get(node).into_iter().flatten();
        buffered.filter(|line| line.sequence > sequence).cloned().collect()
    }

    /// Returns a node's output lines after `sequence`, waiting up to `wait` for the first one.
    pub async fn next_lines(&self, node: &NodeId, sequence: u64, wait: Duration) -> Vec<OutputLine> {
        let mut logged = self.inner.logged.subscribe();
        let first = async {
            loop {
                // Mark before reading, so that a line that arrives afterwards wakes this loop.
                logged.mark_unchanged();
                let lines = self.lines_after(node, sequence);
                if !lines.is_empty() || logged.changed().await.is_err() {
                    return lines;
                }
            }
        };
        timeout(wait, first).await.unwrap_or_default()
    }
}

/// Returns the node whose last output line is the oldest, for eviction. Never returns `speaks`, the
/// node whose output is being added.
fn oldest(all: &BTreeMap<NodeId, VecDeque<OutputLine>>, speaks: &NodeId) -> Option<NodeId> {
    let silent = all.iter().filter(|(node, _)| *node != speaks);
    silent.min_by_key(|(_, lines)| lines.back().map_or(0, |line| line.at_ms)).map(|(node, _)| node.clone())
}

impl Drop for Session {
    fn drop(&mut self) {
        let mut streams = self.sessions.inner.streams.lock();
        if streams.by_node.get(&self.node).is_some_and(|(number, _)| *number == self.number) {
            streams.by_node.remove(&self.node);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn newer_stream_from_an_agent_replaces_its_older_stream() {
        let (sessions, node) = (Sessions::default(), NodeId::from("n"));
        let (old, new) = (sessions.open(&node), sessions.open(&node));
        assert!(sessions.attached().is_empty());
        old.make_current();
        assert!(sessions.attached().contains(&node) && !old.replaced.is_cancelled());
        new.make_current();
        old.make_current();
        assert!(
            old.replaced.is_cancelled() && !new.replaced.is_cancelled(),
            "the newest session wins, regardless of call order"
        );
        drop(old);
        assert!(sessions.attached().contains(&node));
        drop(new);
        assert!(sessions.attached().is_empty());
    }

    #[test]
    fn output_lines_are_numbered_and_the_oldest_are_dropped_at_the_per_node_limit() {
        let (sessions, node) = (Sessions::default(), NodeId::from("n"));
        sessions.log(&node, "init", (0..LINES_MAX + 5).map(|n| n.to_string()).collect(), 1);
        let lines = sessions.lines_after(&node, 0);
        assert_eq!((lines.len(), lines[0].sequence), (LINES_MAX, 6));
        assert_eq!(sessions.lines_after(&node, LINES_MAX as u64 + 4).len(), 1);
    }
}
