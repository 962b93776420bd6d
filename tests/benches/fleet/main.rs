//! Benchmarks Muster against etcd with the same clients, on the same machine, in the same run.
//!
//! Run with `cargo bench -p muster-tests --bench fleet [-- --servers 3 --watchers 9000 --directory
//! DIR]`. Three etcd members (with mutual TLS) and the Muster servers listen on loopback and write
//! to the same disk with fsync enabled. This process generates the load for both, so both bear the
//! same client overhead. It measures:
//!
//! - Durable 512-byte writes: a put for etcd, `CreateToken` for Muster. `CreateToken` also records
//!   an event and the request ID that makes retries idempotent. With `--in-place --seconds 60`,
//!   each client overwrites one key, or locks and unlocks one node, so that both systems take
//!   snapshots and compact their logs during the run.
//! - Connecting watchers: each opens a mutual TLS connection with one stream, and counts as
//!   attached on its first message. For etcd that is the "created" response. Muster first confirms
//!   the agent's identity and commits its hello to the log, then sends the first instruction.
//! - Delivering one 1 KiB change to each watcher: a put of the watched key for etcd. For Muster it
//!   is `LockNode`, whose reason becomes part of the agent's instruction.
//!
//! Finally, agents connect to the Muster leader, the leader is killed, and they reconnect to the
//! other servers.
//!
//! With `--pages 10 --watchers 10000 --seconds 20`, it measures `muster dashboard` instead.
//!
//! The two systems are measured alternately, and the median round is printed. "CPU" is the CPU time
//! of the server processes. Unlike the rates, it barely depends on other load on the machine. The
//! goal is less CPU time than etcd in every row, in a plain release build.

mod agents;
mod etcd;
mod measurements;
mod muster;
mod pages;
mod system;
mod table;

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result};
use clap::Parser;
use muster_tests::ServerSettings;

use crate::etcd::Etcd;
use crate::measurements::{Agents, CLIENTS, Commands, WriteMode, agents, commands};
use crate::muster::Muster;
use crate::table::Table;

/// Maximum number of commands across all rounds of one measurement. A fleet stores at most 50,000
/// enrolment tokens.
const COMMANDS_MAX: usize = 48_000;
/// Timeout for the whole benchmark. On expiry, all child processes are terminated.
const RUN_TIMEOUT: Duration = Duration::from_secs(30 * 60);

/// Benchmark Muster against etcd
#[derive(Debug, Parser)]
struct Args {
    /// Number of Muster servers
    #[arg(long, default_value_t = 3)]
    servers: usize,
    /// Number of watchers, each with its own connection
    #[arg(long, default_value_t = 9000)]
    watchers: usize,
    /// Number of rounds per measurement; the median is reported
    #[arg(long, default_value_t = 3)]
    rounds: usize,
    /// Client counts to measure; each client has one command in flight
    #[arg(long, value_delimiter = ',', default_values_t = CLIENTS)]
    clients: Vec<usize>,
    /// Duration of each command measurement, in seconds
    #[arg(long, default_value_t = 3)]
    seconds: u64,
    /// Overwrite the same objects, so that a run can be long enough for snapshots
    #[arg(long)]
    in_place: bool,
    /// Directory on the disk to measure
    #[arg(long)]
    directory: Option<PathBuf>,
    /// Skip the etcd measurements
    #[arg(long)]
    without_etcd: bool,
    /// Skip the command measurements
    #[arg(long)]
    without_commands: bool,
    /// Skip the watcher measurements
    #[arg(long)]
    without_watchers: bool,
    /// Skip the failover measurement
    #[arg(long)]
    without_fail_over: bool,
    /// Measure `muster dashboard` instead, with this many open pages
    ///
    /// `--watchers` sets the number of machines in the fleet.
    #[arg(long)]
    pages: Option<usize>,
    /// Ignored flag that Cargo passes
    #[arg(long, hide = true)]
    bench: bool,
}

fn main() -> Result<()> {
    let args = Args::parse();
    let home = match &args.directory {
        Some(directory) => tempfile::tempdir_in(directory),
        None => tempfile::tempdir(),
    }?;
    let run = async {
        tokio::time::timeout(RUN_TIMEOUT, measure(&args, home.path())).await.context("the run took too long")?
    };
    tokio::runtime::Runtime::new()?.block_on(run)
}

async fn measure(args: &Args, home: &Path) -> Result<()> {
    if let Some(pages) = args.pages {
        let muster = Muster::bootstrap(args.servers, &ServerSettings::default(), args.watchers).await?;
        pages::measure(&muster, args.watchers, pages, args.seconds).await?;
        return muster.stop();
    }
    let etcd = if args.without_etcd { None } else { Etcd::installed()? };
    match &etcd {
        Some(version) => println!("beside {version}, three members with TLS, client certificates and fsync"),
        None => println!("skipped etcd: not {}", if args.without_etcd { "asked for" } else { "installed" }),
    }
    Table.head();
    for clients in args.clients.iter().filter(|_| !args.without_commands) {
        measure_commands(args, &home.join(format!("commands-{clients}")), etcd.is_some(), *clients).await?;
    }
    if !args.without_watchers {
        measure_agents(args, home, etcd.is_some()).await?;
    }
    Ok(())
}

/// Runs the watcher benchmark on etcd and Muster alternately. Each round uses new servers, because
/// an agent's first attach cannot be repeated.
async fn measure_agents(args: &Args, home: &Path, beside: bool) -> Result<()> {
    let (mut theirs, mut ours) = (Vec::new(), Vec::new());
    for round in 1..=args.rounds {
        if beside {
            let mut etcd = Etcd::start(&home.join(format!("watchers-{round}")))?;
            etcd.ready().await?;
            theirs.push(agents(&etcd, args.watchers).await.context("etcd")?);
        }
        let mut muster = Muster::bootstrap(args.servers, &ServerSettings::default(), args.watchers).await?;
        ours.push(agents(&muster, args.watchers).await.context("Muster")?);
        if round == args.rounds {
            Table.agents(args.watchers, Agents::median(&theirs), Agents::median(&ours));
            if args.servers >= 3 && !args.without_fail_over {
                Table.fail_over(args.watchers, muster.fail_over(args.watchers).await.context("a fail-over")?);
            }
        }
        muster.stop()?;
    }
    Ok(())
}

/// Runs the command benchmark. etcd and Muster stay running and are measured alternately, so that
/// background load affects both equally.
async fn measure_commands(args: &Args, home: &Path, beside: bool, clients: usize) -> Result<()> {
    let mut other = beside.then(|| Etcd::start(home)).transpose()?;
    if let Some(etcd) = &mut other {
        etcd.ready().await?;
    }
    let machines = if args.in_place { clients } else { 0 };
    let muster = Muster::bootstrap(args.servers, &ServerSettings::default(), machines).await?;
    let leave = if args.in_place { WriteMode::Overwrite } else { WriteMode::More(COMMANDS_MAX / args.rounds.max(1)) };
    let (mut theirs, mut ours) = (Vec::new(), Vec::new());
    for _ in 0..args.rounds {
        if let Some(etcd) = &other {
            theirs.push(commands(etcd, clients, args.seconds, leave).await.context("etcd")?);
        }
        ours.push(commands(&muster, clients, args.seconds, leave).await.context("Muster")?);
    }
    Table.commands(clients, Commands::median(theirs), Commands::median(ours));
    muster.stop()
}
