//! Benchmarks the throughput and latency of durable commands on a single server. Commands take the
//! state store's full write path: batcher, Raft, storage with fsync, state machine and reply. The
//! command is an enrolment, because a booting rack sends nothing else and a machine awaiting
//! approval resends it on every reconnect.
//!
//! Run with `cargo bench -p muster-tests --bench commands [-- DIRECTORY]`. The directory selects
//! the disk to measure.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use muster_consensus::{NoPeers, Options, Peer};
use muster_server::store::StateStore;
use muster_state::command::Enrol;
use muster_state::facts::Facts;
use muster_state::{Bytes, Digest, NodeId};
use muster_tests::percentile;
use tokio::task::JoinSet;

/// Numbers of in-flight commands. Each produces one row of results.
const CONCURRENCY: [usize; 4] = [1, 16, 128, 1000];
/// Measurement time per row of results.
const ROW_DURATION: Duration = Duration::from_secs(10);
/// Number of machines that enrol repeatedly. Each machine's index must fit in a `u8`.
const MACHINES: usize = 200;

fn main() -> Result<()> {
    // Skip flags, because Cargo passes `--bench`.
    let directory = std::env::args().skip(1).find(|argument| !argument.starts_with("--"));
    let home = match directory {
        Some(directory) => tempfile::tempdir_in(directory),
        None => tempfile::tempdir(),
    }?;
    tokio::runtime::Runtime::new()?.block_on(measure(home.path()))
}

async fn measure(home: &Path) -> Result<()> {
    let consensus = muster_consensus::open(Options::new(home.join("data"), 1), Arc::new(NoPeers)).await?;
    consensus.initialize(Peer { address: "127.0.0.1".to_owned() }).await?;
    consensus.wait_ready(Duration::from_secs(60)).await?;
    let store = StateStore::new(consensus.clone());
    for machine in 0..MACHINES {
        store.propose(mk_enrol(machine)?).await?;
    }
    println!(
        "{:>11}  {:>10}  {:>9}  {:>9}  {:>9}  {:>16}",
        "under way", "commands/s", "p50 ms", "p99 ms", "max ms", "commands/fsync"
    );
    for concurrency in CONCURRENCY {
        row(&store, concurrency).await?;
    }
    consensus.shutdown().await;
    Ok(())
}

async fn row(store: &StateStore, concurrency: usize) -> Result<()> {
    let syncs = store.status().log_syncs;
    let started_at = Instant::now();
    let mut workers = JoinSet::new();
    for worker in 0..concurrency {
        workers.spawn(work(store.clone(), worker, started_at + ROW_DURATION));
    }
    let mut waits = Vec::new();
    while let Some(worker) = workers.join_next().await {
        waits.extend(worker??);
    }
    let took = started_at.elapsed();
    let syncs = (store.status().log_syncs - syncs).max(1);
    waits.sort_unstable();
    let milliseconds = |share| percentile(&waits, share).as_secs_f64() * 1000.0;
    println!(
        "{concurrency:>11}  {:>10.0}  {:>9.2}  {:>9.2}  {:>9.2}  {:>16.1}",
        waits.len() as f64 / took.as_secs_f64(),
        milliseconds(0.5),
        milliseconds(0.99),
        milliseconds(1.0),
        waits.len() as f64 / syncs as f64,
    );
    Ok(())
}

/// Enrols one machine in a loop until the deadline and returns the latency of each command.
async fn work(store: StateStore, worker: usize, until: Instant) -> Result<Vec<Duration>> {
    let enrol = mk_enrol(worker % MACHINES)?;
    let mut waits = Vec::new();
    while Instant::now() < until {
        let sent_at = Instant::now();
        store.propose(enrol.clone()).await.context("an enrolment was not taken")?;
        waits.push(sent_at.elapsed());
    }
    Ok(waits)
}

fn mk_id(machine: usize) -> NodeId {
    NodeId::from(format!("00000000-0000-4000-8000-{machine:012}"))
}

fn mk_enrol(machine: usize) -> Result<Enrol> {
    let number = u8::try_from(machine)?;
    Ok(Enrol {
        candidate: mk_id(machine),
        token: None,
        key: Digest([number; 32]),
        csr: Bytes(vec![number; 220]),
        sealing_key: Bytes(vec![number; 32]),
        facts: mk_facts(machine),
        from: format!("10.0.0.{machine}"),
        device_key: None,
    })
}

fn mk_facts(machine: usize) -> Facts {
    Facts {
        uuid: format!("4c4c4544-0000-4000-8000-{machine:012}"),
        serial: format!("SERIAL{machine:06}"),
        macs: vec![format!("52:54:00:00:00:{machine:02x}")],
        hostname: format!("machine-{machine}"),
        architecture: "x86_64".to_owned(),
        ..Facts::default()
    }
}
