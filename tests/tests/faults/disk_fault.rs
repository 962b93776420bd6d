//! Tests disks that fail, fill up or stall.
//!
//! After a failed fsync the kernel marks the pages clean, so a successful retry proves nothing. The
//! process must exit immediately, without retrying or acknowledging anything more, and all earlier
//! acknowledged writes must survive. The shim fails the nth fsync. It first waits until the process
//! is idle, so any later acknowledgement was sent despite the failure.
//!
//! `DISK_FAULTS` sets the number of fsyncs. The planted bug `FsyncRetried` makes these tests fail.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use muster_tests::disk::{Cut, Fault, Load, PowerSupply, SeededRng, Setup, Variable, serial_in};

/// Path fragment of a Raft snapshot that is being written.
const SNAPSHOT: &str = "/snapshots/.snapshot-";

/// Time limit for the process to exit after the failure. Exiting takes milliseconds; the margin is
/// for a busy host.
const EXIT_TIMEOUT: Duration = Duration::from_secs(5);

/// Number of concurrent runs. Each run mostly waits.
const CONCURRENCY: usize = 4;

#[test]
#[ignore = "e2e: slow"]
fn process_exits_after_a_failed_fsync_without_retrying_or_losing_data() {
    fail_each_fsync().unwrap();
}

#[test]
#[ignore = "e2e: slow"]
fn process_exits_without_data_loss_when_the_simulated_disk_is_full() {
    fill_up().unwrap();
}

#[test]
#[ignore = "e2e: needs root"]
fn process_exits_without_data_loss_when_its_tmpfs_is_full() {
    fill_up_for_real().unwrap();
}

#[test]
#[ignore = "e2e: slow"]
fn stalled_disk_only_delays_acknowledgements() {
    stall().unwrap();
}

fn start(disk: &Path, variables: &[Variable]) -> Result<Load> {
    let program = Path::new(env!("CARGO_BIN_EXE_storage_load"));
    Load::start(Setup { program, disk, variables: variables.to_vec() })
}

/// The outcome of a process that hit a disk fault.
#[derive(Default)]
struct FaultOutcome {
    acknowledged: BTreeSet<u64>,
    /// Output lines of the form "failed NUMBER PATH".
    failures: Vec<String>,
    /// Output lines that report an acknowledgement after the disk failure. Must be empty.
    after: Vec<String>,
    took: Duration,
}

/// Reads the output until the process exits. Fails if it retries an fsync or exits successfully.
fn read_until_exit(mut load: Load) -> Result<FaultOutcome> {
    let (mut end, mut failed) = (FaultOutcome::default(), None);
    while let Some(line) = load.next_line()? {
        match serial_in(&line, "ack")? {
            Some(serial) if failed.is_none() => end.acknowledged.extend([serial]),
            Some(_) => end.after.push(line),
            None if line.starts_with("failed ") && line.contains('/') => {
                failed.get_or_insert_with(Instant::now);
                end.failures.push(line);
            }
            None if line.starts_with("again ") => anyhow::bail!("a failed fsync was retried: {line}"),
            None => {}
        }
    }
    end.took = failed.map_or(Duration::ZERO, |at| at.elapsed());
    ensure!(!load.wait()?.success(), "the process exited successfully after {:?}", end.failures);
    Ok(end)
}

fn fail_each_fsync() -> Result<()> {
    let last = std::env::var("DISK_FAULTS").ok().and_then(|last| last.parse().ok()).unwrap_or(100);
    let next = AtomicU64::new(1);
    let work = || -> Result<Vec<String>> {
        let (mut power_supply, mut failed) = (PowerSupply::new()?, Vec::new());
        loop {
            let at = next.fetch_add(1, Ordering::Relaxed);
            if at > last {
                return Ok(failed);
            }
            failed.push(fail(&Fault::FailAt(at), &mut power_supply).with_context(|| format!("fsync {at} failed"))?);
        }
    };
    let mut failed: Vec<String> = std::thread::scope(|scope| {
        let workers: Vec<_> = (0..CONCURRENCY).map(|_| scope.spawn(work)).collect();
        let failed: Result<Vec<_>> = workers.into_iter().map(|worker| worker.join().unwrap()).collect();
        failed.map(|failed| failed.concat())
    })?;
    // Every kind of synced file must have failed once. Snapshots are written concurrently with the
    // log, so the position of their fsync varies between runs. Select it by path instead.
    failed.push(fail(&Fault::FailIn(SNAPSHOT), &mut PowerSupply::new()?).context("the fsync of a snapshot failed")?);
    for part in ["CURRENT.new", "WITNESS.new", "/log.new", "/log/", SNAPSHOT] {
        ensure!(failed.iter().any(|path| path.contains(part)), "{part} never failed: {failed:?}");
    }
    println!("each of the first {last} fsyncs failed once; none was tried again, no acknowledgement followed");
    Ok(())
}

/// Injects one fault, checks recovery and returns the path whose fsync failed.
fn fail(fault: &Fault, power_supply: &mut PowerSupply) -> Result<String> {
    let home = tempfile::tempdir()?;
    power_supply.unplug_all()?;
    let variables = power_supply.plug_in(home.path())?;
    let failing = [variables.clone(), fault.variables()].concat();
    let end = read_until_exit(start(home.path(), &failing)?)?;
    let [failure] = end.failures.as_slice() else { anyhow::bail!("{} failed: {:?}", end.failures.len(), end.failures) };
    let (number, path) = failure.trim_start_matches("failed ").split_once(' ').context("a failure without a path")?;
    if let Fault::FailAt(at) = fault {
        ensure!(number == at.to_string(), "another failed: {failure}");
    }
    ensure!(end.after.is_empty(), "{path}: {} lines followed: {:?}", end.after.len(), end.after);
    ensure!(end.took < EXIT_TIMEOUT, "{path}: the process kept running for {:?}", end.took);
    power_supply.restore(Cut::Strict, &mut SeededRng::new())?;
    let stored = start(home.path(), &variables)?.read_until_ready().with_context(|| path.to_owned())?;
    ensure!(end.acknowledged.is_subset(&stored), "{path}: an acknowledged write is lost");
    Ok(path.to_owned())
}

fn fill_up() -> Result<()> {
    let mut rng = SeededRng::new();
    let mut power_supply = PowerSupply::new()?;
    for round in 0..8 {
        let home = tempfile::tempdir()?;
        power_supply.unplug_all()?;
        let variables = power_supply.plug_in(home.path())?;
        let bytes = rng.below(6 << round << 15);
        let full = [variables.clone(), Fault::FullAt(bytes).variables()].concat();
        let end = read_until_exit(start(home.path(), &full)?)?;
        ensure!(end.failures.len() == 1, "full after {bytes} bytes: {:?}", end.failures);
        ensure!(end.after.is_empty(), "full after {bytes} bytes: {:?}", end.after);
        // Restart with free space. There was no power cut, so all written data is present, synced
        // or not.
        let stored = start(home.path(), &variables)?.read_until_ready();
        let stored = stored.with_context(|| format!("full after {bytes} bytes"))?;
        ensure!(end.acknowledged.is_subset(&stored), "full after {bytes} bytes: an acknowledged write is lost");
    }
    Ok(())
}

/// A size-limited tmpfs, unmounted on drop.
struct SmallTmpfs(tempfile::TempDir);

impl SmallTmpfs {
    fn mount(megabytes: u32) -> Result<Self> {
        let home = tempfile::tempdir()?;
        let size = format!("size={megabytes}m");
        let mut mount = Command::new("mount");
        mount.args(["-t", "tmpfs", "-o", &size, "tmpfs"]).arg(home.path());
        ensure!(mount.status()?.success(), "cannot mount a tmpfs; this test needs root");
        Ok(Self(home))
    }

    fn grow(&self, megabytes: u32) -> Result<()> {
        let grown =
            Command::new("mount").args(["-o", &format!("remount,size={megabytes}m")]).arg(self.0.path()).status()?;
        ensure!(grown.success(), "the file system can't be grown");
        Ok(())
    }
}

impl Drop for SmallTmpfs {
    fn drop(&mut self) {
        let _ = Command::new("umount").arg("--lazy").arg(self.0.path()).status();
    }
}

fn fill_up_for_real() -> Result<()> {
    let small = SmallTmpfs::mount(8)?;
    let disk = small.0.path().join("data");
    let end = read_until_exit(start(&disk, &[])?)?;
    ensure!(!end.acknowledged.is_empty(), "it was full from the start");
    small.grow(64)?;
    let stored = start(&disk, &[])?.read_until_ready().context("with space again")?;
    ensure!(end.acknowledged.is_subset(&stored), "an acknowledged write is lost");
    println!("full after {} acknowledgements, all there with space again", end.acknowledged.len());
    Ok(())
}

fn stall() -> Result<()> {
    const BY: Duration = Duration::from_millis(500);
    let home = tempfile::tempdir()?;
    let mut power_supply = PowerSupply::new()?;
    let variables = power_supply.plug_in(home.path())?;
    let switch = tempfile::tempdir()?;
    let only_while = switch.path().join("stalls");
    let stalling = Fault::Stall { by: BY, every: 1, only_while: Some(only_while.clone()) };
    let mut load = start(home.path(), &[variables, stalling.variables()].concat())?;
    let mut acknowledged = load.read_acks(200)?;
    std::fs::write(only_while, [])?;
    // Writes already in flight may complete without stalling, so skip the first acknowledgements.
    acknowledged.extend(load.read_acks(60)?);
    let started = Instant::now();
    acknowledged.extend(load.read_acks(60)?);
    ensure!(started.elapsed() >= BY, "60 acknowledgements within {:?} of a disk that stalls", started.elapsed());
    acknowledged.extend(load.kill()?);
    let stored = start(home.path(), &[])?.read_until_ready()?;
    ensure!(acknowledged.is_subset(&stored), "an acknowledged write is lost");
    Ok(())
}
