//! Measures write unavailability after the leader is lost, and checks whether disk stalls trigger
//! elections.
//!
//! Run with `cargo bench -p muster-tests --bench failover [-- --kills 100 --cuts 20 --downloads 3
//! --soak-minutes 10]`. Three server processes run on loopback with TLS, gRPC and fsync, while
//! clients write continuously to all three.
//!
//! - Failover: kills the leader with SIGKILL. Reports the longest interval without an acknowledged
//!   write, between the kill and the moment the restarted server has caught up.
//! - Partition: the same, but the leader's packets are dropped, so its peers see no connection
//!   reset. Requires root for network namespaces.
//! - Downloads: 1,000 machines download the agent from the leader at once. Reports the leader's
//!   longest time without a quorum acknowledgement, and the number of new terms.
//! - Soak: every few seconds, one server's fsync takes an extra 500 ms, as behind a busy disk
//!   controller. The servers take turns. No server is killed, so every new term is a spurious
//!   election.
//!
//! Every acknowledged write must be present on every server at the end.

use std::path::PathBuf;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use clap::Parser;
use muster_tests::disk::{Fault, PowerSupply};
use muster_tests::network::Network;
use muster_tests::{
    Archive, FailOver, FailOverTest, Fleet, LONG_TIMEOUT, LoadProfile, ServerSettings, eventually, percentile,
};

const SERVERS: usize = 3;
/// About 400 writes per second. Only 1 in 10 creates a token, because a fleet stores at most 50,000
/// tokens.
const LOAD_PROFILE: LoadProfile = LoadProfile { users: 16, each: Duration::from_millis(40), per_token: 10 };
/// Extra latency of a stalled fsync.
const STALL: Duration = Duration::from_millis(500);
/// Window in which every new fsync is stalled. Fsyncs are sequential, so only one is affected.
const STALL_WINDOW: Duration = Duration::from_millis(250);
/// Interval between disk stalls.
const STALL_EVERY: Duration = Duration::from_secs(5);
/// Number of machines that boot simultaneously.
const MACHINES: u16 = 1_000;
/// Maximum number of bytes that a machine downloads in addition to its OS image.
const AGENT_BYTES: usize = 3 * 1024 * 1024;
/// Interval between samples of the leader's quorum acknowledgement age.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Histogram bucket of flushes that took at most 250 ms. Slower flushes count as stalled.
const FAST_FLUSHES: &str = "muster_storage_flush_duration_seconds_bucket{le=\"0.25\"}";
const FLUSHES: &str = "muster_storage_flush_duration_seconds_count";

/// Measure leader failover
#[derive(Debug, Parser)]
struct Args {
    /// Number of leaders to kill
    #[arg(long, default_value_t = 100)]
    kills: usize,
    /// Number of leaders to isolate by dropping their packets
    #[arg(long, default_value_t = 20)]
    cuts: usize,
    /// Number of rounds in which 1,000 machines download the agent from the leader
    #[arg(long, default_value_t = 3)]
    downloads: usize,
    /// Duration of the soak test, in minutes
    #[arg(long, default_value_t = 10)]
    soak_minutes: u64,
    /// Ignored flag that Cargo passes
    #[arg(long, hide = true)]
    bench: bool,
}

fn main() -> Result<()> {
    let args = Args::parse();
    let settings = ServerSettings::default();
    if args.kills > 0 {
        let fleet = Fleet::with(SERVERS, &settings)?;
        measure_failovers(fleet, "killed", args.kills, FailOverTest::kill_leader)?;
    }
    if args.cuts > 0 {
        let network = Network::new(SERVERS)?;
        let fleet = Fleet::on(&network, SERVERS)?;
        let cut_off = |test: &mut FailOverTest| {
            let seen = test.cut_off_leader(&network)?;
            wait_for_tcp_recovery(&test.fleet)?;
            Ok(seen)
        };
        measure_failovers(fleet, "cut off", args.cuts, cut_off)?;
    }
    if args.downloads > 0 {
        download(args.downloads)?;
    }
    if args.soak_minutes > 0 {
        soak(&settings, Duration::from_secs(60 * args.soak_minutes))?;
    }
    Ok(())
}

/// Waits until no server has a TCP connection in retransmission backoff. Such a connection can stay
/// silent after a partition for as long as the partition lasted, and would delay the next election.
fn wait_for_tcp_recovery(fleet: &Fleet) -> Result<()> {
    let pids: Vec<u32> = fleet.servers.iter().filter_map(|server| server.process_id()).collect();
    eventually("TCP connections to recover from the partition", LONG_TIMEOUT, || {
        for pid in &pids {
            // This file lists the sockets of the process's network namespace.
            let sockets = std::fs::read_to_string(format!("/proc/{pid}/net/tcp")).map_err(|error| error.to_string())?;
            if let Some(socket) = sockets.lines().find(|line| is_retransmitting(line)) {
                return Err(format!("process {pid} is still retransmitting: {socket}"));
            }
        }
        Ok(())
    })
}

/// Checks whether a line of `/proc/net/tcp` describes an open or opening connection with
/// unrecovered retransmission timeouts. See proc_net_tcp in the Linux networking documentation.
fn is_retransmitting(line: &str) -> bool {
    const ESTABLISHED: &str = "01";
    const SYN_SENT: &str = "02";
    let fields: Vec<&str> = line.split_whitespace().collect();
    matches!(fields[..], [_, _, _, ESTABLISHED | SYN_SENT, _, _, timeouts, ..] if timeouts != "00000000")
}

/// Removes the leader `times` times by calling `lose`, and prints the failover times.
fn measure_failovers(
    fleet: Fleet,
    how: &str,
    times: usize,
    lose: impl Fn(&mut FailOverTest) -> Result<FailOver>,
) -> Result<()> {
    let mut fail_over_test = FailOverTest::begin(fleet, LOAD_PROFILE)?;
    let (started_at, mut seen) = (Instant::now(), Vec::new());
    for time in 0..times {
        let fail_over = lose(&mut fail_over_test).with_context(|| format!("{how}, {time}"))?;
        println!("{how}, {time}: {} ms, {} term(s)", fail_over.silence.as_millis(), fail_over.terms);
        seen.push(fail_over);
        if time % 10 == 9 {
            fail_over_test.check_no_lost_writes(&[time % SERVERS])?;
        }
    }
    let seconds = started_at.elapsed().as_secs_f64();
    let (changes, tokens) = fail_over_test.end()?;
    report(how, seen);
    println!("{changes} changes acknowledged in {seconds:.0} s; {tokens} tokens looked for on each server, none lost");
    Ok(())
}

fn report(how: &str, seen: Vec<FailOver>) {
    let split = seen.iter().filter(|fail_over| fail_over.terms > 1).count();
    let mut silences: Vec<Duration> = seen.iter().map(|fail_over| fail_over.silence).collect();
    silences.sort_unstable();
    let at = |share| percentile(&silences, share).as_millis();
    println!(
        "{} leaders {how}: silent for p50 {} ms, p90 {} ms, p99 {} ms, longest {} ms; {split} took more than one term",
        silences.len(),
        at(0.5),
        at(0.9),
        at(0.99),
        at(1.0),
    );
}

fn soak(settings: &ServerSettings, length: Duration) -> Result<()> {
    let (mut fleet, power_supply) = (Fleet::with(SERVERS, settings)?, PowerSupply::new()?);
    let slow: Vec<PathBuf> = fleet.servers.iter().map(|server| server.home().join("stalls")).collect();
    for (server, only_while) in fleet.servers.iter_mut().zip(&slow) {
        server.stop()?;
        server.bypass_power_supply(&power_supply)?;
        server.break_disk(&Fault::Stall { by: STALL, every: 1, only_while: Some(only_while.clone()) });
        server.start()?;
        server.wait_ready()?;
    }
    let fail_over_test = FailOverTest::begin(fleet, LOAD_PROFILE)?;
    let (started_at, term, stalled) = (Instant::now(), fail_over_test.term()?, stalled(&fail_over_test.fleet)?);
    let first = tokio::time::Instant::now();
    let mut stalls = 0;
    while started_at.elapsed() < length {
        sleep(STALL_EVERY);
        let file = &slow[stalls % SERVERS];
        std::fs::write(file, [])?;
        sleep(STALL_WINDOW);
        std::fs::remove_file(file)?;
        stalls += 1;
    }
    fail_over_test.wait_for_progress()?;
    let (silence, elections) = (fail_over_test.load_generator.longest_silence(first), fail_over_test.term()? - term);
    let seen = self::stalled(&fail_over_test.fleet)? - stalled;
    ensure!(seen >= stalls as f64 * 0.9, "only {seen} of {stalls} stalls hit a flush of the log");
    let (changes, tokens) = fail_over_test.end()?;
    println!(
        "soak of {:.0} s: {stalls} stalls of {STALL:?} ({seen} flushes of the log were hit), {elections} elections, longest \
         silence {} ms, {changes} changes acknowledged; {tokens} tokens looked for on each server, none lost",
        started_at.elapsed().as_secs_f64(),
        silence.as_millis(),
    );
    ensure!(elections == 0, "{elections} needless elections");
    Ok(())
}

fn download(times: usize) -> Result<()> {
    let archive = Archive::new(AGENT_BYTES)?;
    let boot_files = Some(archive.directory().to_owned());
    let fleet = Fleet::with(SERVERS, &ServerSettings { boot_files, ..ServerSettings::default() })?;
    let runtime = tokio::runtime::Runtime::new()?;
    for time in 0..times {
        let leader = fleet.leader()?;
        let (started_at, term) = (Instant::now(), fleet.term(leader)?);
        let mut silence = 0.0_f64;
        runtime.block_on(async {
            let mut fetching = std::pin::pin!(archive.fetched_by(MACHINES, fleet.servers[leader].address()));
            loop {
                tokio::select! {
                    fetched = &mut fetching => return fetched,
                    () = tokio::time::sleep(POLL_INTERVAL) => {
                        silence = silence.max(fleet.metric(leader, "muster_raft_quorum_ack_age_seconds")?);
                    }
                }
            }
        })?;
        println!(
            "downloads, {time}: {MACHINES} in {:.1} s, no majority heard of for {silence:.3} s at most, {} new term(s)",
            started_at.elapsed().as_secs_f64(),
            fleet.term(fleet.leader()?)? - term,
        );
    }
    Ok(())
}

/// Returns the number of log flushes on all servers that were slow enough to count as stalled.
fn stalled(fleet: &Fleet) -> Result<f64> {
    let of = |number| Ok(fleet.metric(number, FLUSHES)? - fleet.metric(number, FAST_FLUSHES)?);
    (0..SERVERS).map(of).sum()
}
