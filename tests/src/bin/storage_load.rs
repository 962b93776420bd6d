//! Load generator for crash tests. It proposes serial numbers through the real Raft implementation
//! on a real disk and reports each acknowledgement.
//!
//! `storage_load DIRECTORY` prints `have N` for each serial recovered at startup, then `ready`,
//! then `ack N` for each acknowledged serial. It runs until it is killed or standard input is
//! closed.

use std::collections::BTreeSet;
use std::io::{Read as _, Write as _};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use anyhow::{Context as _, Result};
use muster_consensus::{Applied, Consensus, NoPeers, Options, Peer, ReplicatedState};
use muster_state::Stamp;
use serde::{Deserialize, Serialize};

/// Number of concurrent proposals, high enough for batches to form.
const WORKERS: usize = 24;

/// Log entries between Raft snapshots. Kept low so that crashes also interrupt snapshots and log
/// purges.
const SNAPSHOT_EVERY: u64 = 40;

const WITHIN: Duration = Duration::from_secs(30);

/// A state machine that records the serials written so far.
#[derive(Clone, Default, Serialize, Deserialize)]
struct StateStore {
    serials: BTreeSet<u64>,
    now_ms: u64,
}

#[derive(Clone, Serialize, Deserialize)]
struct Write {
    serial: u64,
    padding: String,
}

impl ReplicatedState for StateStore {
    type Command = Write;
    type Reply = bool;
    type Change = u64;

    fn apply(&mut self, _index: u64, stamp: Stamp, command: Write) -> Applied<bool, u64> {
        self.now_ms = self.now_ms.max(stamp.now_ms);
        Applied { reply: self.serials.insert(command.serial), changes: vec![command.serial] }
    }

    fn latest(&self) -> Stamp {
        Stamp { now_ms: self.now_ms }
    }

    fn is_large(&self) -> bool {
        false
    }

    fn to_snapshot(&self) -> Result<Vec<u8>, String> {
        serde_json::to_vec(self).map_err(|error| error.to_string())
    }

    fn from_snapshot(bytes: &[u8]) -> Result<Self, String> {
        serde_json::from_slice(bytes).map_err(|error| error.to_string())
    }
}

#[tokio::main(flavor = "multi_thread", worker_threads = 2)]
async fn main() -> Result<()> {
    let directory = std::env::args().nth(1).context("usage: storage_load DIRECTORY")?;
    let mut options = Options::new(directory, 1);
    options.snapshot_every = SNAPSHOT_EVERY;
    let store = Consensus::<StateStore>::open(options, Arc::new(NoPeers)).await?;
    store.initialize(Peer { address: "127.0.0.1:9446".to_owned() }).await?;
    store.wait_ready(WITHIN).await?;
    let stored = store.read(|store| store.serials.clone());
    print_recovered(&stored)?;
    let next = Arc::new(AtomicU64::new(stored.last().map_or(1, |last| last + 1)));
    for _ in 0..WORKERS {
        tokio::spawn(work(store.clone(), next.clone()));
    }
    tokio::task::spawn_blocking(|| std::io::stdin().read_to_end(&mut Vec::new())).await??;
    Ok(())
}

async fn work(store: Consensus<StateStore>, next: Arc<AtomicU64>) {
    loop {
        let serial = next.fetch_add(1, Ordering::Relaxed);
        // Vary the size: most proposals fit in one storage value, some span several, and a few fill
        // a whole log entry.
        let padding = match serial % 97 {
            0 => 300_000,
            1..10 => 9_000,
            small => small * 10,
        };
        let padding = "x".repeat(usize::try_from(padding).unwrap_or_default());
        match store.propose(Write { serial, padding }, WITHIN).await {
            Ok(true) => print_line(&format!("ack {serial}")),
            Ok(false) => print_line(&format!("twice {serial}")),
            Err(error) => print_line(&format!("failed {error}")),
        }
    }
}

/// Prints the recovered serials and `ready`. A long run has too many for one write each.
fn print_recovered(serials: &BTreeSet<u64>) -> std::io::Result<()> {
    let mut text = Vec::new();
    for serial in serials {
        writeln!(text, "have {serial}")?;
    }
    writeln!(text, "ready")?;
    std::io::stdout().lock().write_all(&text)
}

/// Prints a line with a single write, so that a kill never leaves a partial line.
fn print_line(line: &str) {
    let _ = std::io::stdout().lock().write_all(format!("{line}\n").as_bytes());
}
