//! Measurements that run identically against etcd and Muster.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail};
use muster_tests::percentile;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

use crate::system::{System, Watcher, Writer, cpu, memory, wait_until_idle};

/// Default client counts to measure. Each client has one command in flight.
pub(crate) const CLIENTS: [usize; 3] = [1, 64, 1000];
/// Maximum number of writer connections, as in etcd's own benchmark. Additional clients share them.
const CONNECTIONS_MAX: usize = 99;
/// Number of concurrent clients that write changes for the watchers.
const DELIVERY_CLIENTS: usize = 999;
/// Maximum number of watchers that connect concurrently.
pub(crate) const MAX_CONCURRENT_ATTACHES: usize = 128;
/// Number of changes delivered to each watcher per round. The median is reported.
const DELIVERIES: usize = 3;
/// Timeout for delivering one change to every watcher.
const ROUND_TIMEOUT: Duration = Duration::from_secs(180);

/// Throughput, latency and CPU cost of durable commands.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Commands {
    pub(crate) per_second: f64,
    pub(crate) p50: Duration,
    pub(crate) p99: Duration,
    /// Server CPU time per command.
    pub(crate) cpu: Duration,
}

/// Results of the watcher benchmark: connection, memory and delivery costs.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Agents {
    /// Results for the watchers' first connection.
    pub(crate) attach: Attach,
    /// Results for reconnecting all watchers, as after the loss of a server.
    pub(crate) again: Attach,
    /// Growth of server memory per watcher, in bytes. It varies between runs, because the first
    /// watchers reuse the allocator's free memory.
    pub(crate) memory: f64,
    /// Growth of server memory per watcher for the second half of the watchers, in bytes.
    pub(crate) marginal_memory: f64,
    pub(crate) delivery: Commands,
}

/// Results of connecting a set of watchers.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Attach {
    pub(crate) per_second: f64,
    /// Server CPU time per watcher, including background work after the last response.
    pub(crate) cpu: Duration,
    /// Time at which the last watcher was connected.
    pub(crate) ended: Instant,
    /// Resident server memory, in bytes, when half of the watchers were connected.
    memory_at_half: u64,
}

/// Results of reconnecting the agents of a killed leader.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FailOver {
    /// Time from the kill until every agent had received an instruction from another server.
    pub(crate) took: Duration,
    /// Total CPU time of the surviving servers.
    pub(crate) servers_cpu: Duration,
    /// Total CPU time of the agents. In a real fleet, each agent runs on its own machine.
    pub(crate) agents_cpu: Duration,
}

impl Agents {
    /// Returns the median of each metric across `rounds`.
    pub(crate) fn median(rounds: &[Self]) -> Option<Self> {
        let attach = |row: fn(&Self) -> Attach| median(rounds.iter().map(row).collect(), |round| round.per_second);
        let memory = |row: fn(&Self) -> f64| median(rounds.iter().map(row).collect(), |bytes| *bytes);
        Some(Self {
            attach: attach(|round| round.attach)?,
            again: attach(|round| round.again)?,
            memory: memory(|round| round.memory)?,
            marginal_memory: memory(|round| round.marginal_memory)?,
            delivery: Commands::median(rounds.iter().map(|round| round.delivery).collect())?,
        })
    }
}

impl Commands {
    fn of(mut waits: Vec<Duration>, took: Duration, cpu: Duration) -> Self {
        waits.sort_unstable();
        let per_second = waits.len() as f64 / took.as_secs_f64();
        let cpu = cpu.div_f64(waits.len().max(1) as f64);
        Self { per_second, p50: percentile(&waits, 0.5), p99: percentile(&waits, 0.99), cpu }
    }

    /// Returns the round with the median throughput.
    pub(crate) fn median(rounds: Vec<Self>) -> Option<Self> {
        median(rounds, |round| round.per_second)
    }
}

fn median<T: Copy>(mut rounds: Vec<T>, by: impl Fn(&T) -> f64) -> Option<T> {
    rounds.sort_by(|one, other| by(one).total_cmp(&by(other)));
    rounds.get(rounds.len() / 2).copied()
}

/// The effect of benchmark commands on the size of the stored state.
#[derive(Clone, Copy, Debug)]
pub(crate) enum WriteMode {
    /// Each command creates a new object, up to this many per round.
    More(usize),
    /// Commands overwrite the same objects, so a round can last indefinitely.
    Overwrite,
}

/// Sends commands from `clients` concurrent clients for `seconds` and returns the results.
pub(crate) async fn commands(system: &impl System, clients: usize, seconds: u64, leave: WriteMode) -> Result<Commands> {
    let writers = writers(system, clients).await?;
    wait_until_idle(&system.processes()).await?;
    let used = cpu(&system.processes())?;
    let started_at = Instant::now();
    let until = started_at + Duration::from_secs(seconds);
    let sent = Arc::new(AtomicUsize::new(0));
    let mut tasks = JoinSet::new();
    for client in 0..clients {
        let (writer, sent) = (writers[client % writers.len()].clone(), sent.clone());
        tasks.spawn(async move {
            let mut waits = Vec::new();
            while Instant::now() < until {
                let asked = Instant::now();
                match leave {
                    WriteMode::Overwrite => writer.replace(client, waits.len()).await?,
                    WriteMode::More(most) if sent.fetch_add(1, Ordering::Relaxed) < most => writer.command().await?,
                    WriteMode::More(_) => break,
                }
                waits.push(asked.elapsed());
            }
            anyhow::Ok(waits)
        });
    }
    let mut waits = Vec::new();
    while let Some(done) = tasks.join_next().await {
        waits.extend(done??);
    }
    let took = started_at.elapsed();
    Ok(Commands::of(waits, took, cpu(&system.processes())?.saturating_sub(used)))
}

async fn writers<S: System>(system: &S, clients: usize) -> Result<Vec<S::Writer>> {
    let mut writers = Vec::new();
    for number in 0..clients.min(CONNECTIONS_MAX) {
        writers.push(system.writer(number).await?);
    }
    Ok(writers)
}

/// Runs one round of the watcher benchmark on new servers: connects `count` watchers, delivers
/// changes to each, then reconnects them.
pub(crate) async fn agents<S: System>(system: &S, count: usize) -> Result<Agents> {
    let servers = system.processes();
    wait_until_idle(&servers).await?;
    let before = memory(&servers)?;
    let (mut watchers, first) = attach(&servers, prepare(system, count)?, MAX_CONCURRENT_ATTACHES).await?;
    let after = memory(&servers)?;
    let memory = after.saturating_sub(before) as f64 / count as f64;
    let marginal_memory = after.saturating_sub(first.memory_at_half) as f64 / count.div_ceil(2) as f64;
    let writers = writers(system, DELIVERY_CLIENTS).await?;
    let mut deliveries = Vec::new();
    for round in 0..DELIVERIES {
        deliveries.push(deliver(system, &writers, &mut watchers, round).await?);
        restore(&writers, count).await?;
    }
    drop(watchers);
    wait_until_idle(&servers).await?;
    let (_, again) = attach(&servers, prepare(system, count)?, MAX_CONCURRENT_ATTACHES).await?;
    let delivery = Commands::median(deliveries).context("no round")?;
    Ok(Agents { attach: first, again, memory, marginal_memory, delivery })
}

/// Returns `count` futures that each connect one watcher.
pub(crate) fn prepare<S: System>(system: &S, count: usize) -> Result<Vec<Attaching<S::Watcher>>> {
    (0..count).map(|number| Ok(Box::pin(system.attach(number)?) as Attaching<_>)).collect()
}

/// A future that connects a watcher.
pub(crate) type Attaching<W> = Pin<Box<dyn Future<Output = Result<W>> + Send>>;

/// Connects the watchers, `at_once` at a time, and waits until the server processes with the PIDs
/// in `servers` are idle.
pub(crate) async fn attach<W: Watcher>(
    servers: &[u32],
    prepared: Vec<Attaching<W>>,
    at_once: usize,
) -> Result<(Vec<W>, Attach)> {
    let count = prepared.len();
    let semaphore = Arc::new(Semaphore::new(at_once));
    let used = cpu(servers)?;
    let started_at = Instant::now();
    let mut tasks = JoinSet::new();
    for (number, watcher) in prepared.into_iter().enumerate() {
        let semaphore = semaphore.clone();
        tasks.spawn(async move {
            let _lock = semaphore.acquire().await?;
            anyhow::Ok((number, watcher.await.with_context(|| format!("watcher {number}"))?))
        });
    }
    let (mut watchers, mut memory_at_half) = (Vec::new(), 0);
    while let Some(done) = tasks.join_next().await {
        if watchers.len() == count / 2 {
            memory_at_half = memory(servers)?;
        }
        watchers.push(done??);
    }
    let ended = Instant::now();
    let took = ended - started_at;
    wait_until_idle(servers).await?;
    let used = cpu(servers)?.saturating_sub(used);
    watchers.sort_by_key(|(number, _)| *number);
    let attach = Attach {
        per_second: count as f64 / took.as_secs_f64(),
        cpu: used.div_f64(count as f64),
        ended,
        memory_at_half,
    };
    Ok((watchers.into_iter().map(|(_, watcher)| watcher).collect(), attach))
}

/// Writes one change per watcher and waits until all are delivered. Latency is measured from just
/// before the write until the watcher receives the change.
async fn deliver<S: System>(
    system: &S,
    writers: &[S::Writer],
    watchers: &mut Vec<S::Watcher>,
    round: usize,
) -> Result<Commands> {
    wait_until_idle(&system.processes()).await?;
    let count = watchers.len();
    let mut waiting = JoinSet::new();
    for (number, mut watcher) in std::mem::take(watchers).into_iter().enumerate() {
        waiting.spawn(async move {
            watcher.changed(round).await.with_context(|| format!("watcher {number}"))?;
            anyhow::Ok((number, Instant::now(), watcher))
        });
    }
    let used = cpu(&system.processes())?;
    let started_at = Instant::now();
    let asked = run_concurrently(writers, count, move |writer: S::Writer, number| async move {
        let asked = Instant::now();
        writer.change(number, round).await?;
        Ok(asked)
    });
    let received = async {
        let mut received = Vec::new();
        while let Some(done) = waiting.join_next().await {
            received.push(done??);
        }
        anyhow::Ok(received)
    };
    let Ok(both) = tokio::time::timeout(ROUND_TIMEOUT, async { tokio::try_join!(asked, received) }).await else {
        bail!("not all changes arrived within {ROUND_TIMEOUT:?}");
    };
    let (asked, mut received) = both?;
    let took = received.iter().map(|(_, at, _)| *at).max().context("no watcher")?.duration_since(started_at);
    let used = cpu(&system.processes())?.saturating_sub(used);
    received.sort_by_key(|(number, ..)| *number);
    let waits = asked.iter().zip(&received).map(|(asked, (_, at, _))| at.duration_since(*asked)).collect();
    watchers.extend(received.into_iter().map(|(.., watcher)| watcher));
    Ok(Commands::of(waits, took, used))
}

async fn restore<W: Writer>(writers: &[W], count: usize) -> Result<()> {
    run_concurrently(writers, count, |writer: W, number| async move { writer.restore(number).await }).await?;
    Ok(())
}

/// Runs `work` for each index in `0..count` on [`DELIVERY_CLIENTS`] concurrent clients, and returns the
/// results in index order.
async fn run_concurrently<W, T, F, Fut>(writers: &[W], count: usize, work: F) -> Result<Vec<T>>
where
    W: Writer,
    T: Send + 'static,
    F: Fn(W, usize) -> Fut + Clone + Send + 'static,
    Fut: Future<Output = Result<T>> + Send,
{
    let next = Arc::new(AtomicUsize::new(0));
    let mut tasks = JoinSet::new();
    for client in 0..DELIVERY_CLIENTS {
        let (writer, next, work) = (writers[client % writers.len()].clone(), next.clone(), work.clone());
        tasks.spawn(async move {
            let mut done = Vec::new();
            loop {
                let number = next.fetch_add(1, Ordering::Relaxed);
                if number >= count {
                    return anyhow::Ok(done);
                }
                done.push((number, work(writer.clone(), number).await?));
            }
        });
    }
    let mut all = Vec::new();
    while let Some(done) = tasks.join_next().await {
        all.extend(done??);
    }
    all.sort_by_key(|(number, _)| *number);
    Ok(all.into_iter().map(|(_, done)| done).collect())
}
