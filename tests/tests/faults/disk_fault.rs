//! Disks that fail, fill up or stall.
//!
//! After a failed fsync the kernel takes the pages for clean, so that a second one that succeeds
//! proves nothing: the process must end at once, acknowledge nothing more, and never try again; and
//! whatever it had acknowledged must be there afterwards. The shim fails the synchronisation of a
//! given number, counts, and lets the process come to rest first, so that whatever it says
//! afterwards was said in spite of the failure.
//!
//! `DISK_FAULTS` sets the number of fsyncs. The feature `planted-bug-fsync-retried` makes it fail.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use muster_tests::disk::{Chance, Cut, Fault, Load, Mains, Setup, Variable, serial_in};

/// Part of the path of a snapshot while it is written.
const SNAPSHOT: &str = "/snapshots/.snapshot-";

/// How long a process may live after the failure. It takes milliseconds; the rest is for a busy
/// machine.
const END_WITHIN: Duration = Duration::from_secs(5);

/// Runs at a time: most of each is waiting.
const AT_A_TIME: usize = 4;

#[test]
#[ignore = "e2e: slow"]
fn each_failing_fsync_ends_the_process_at_once_for_good_and_loses_nothing() {
    fail_at_each().unwrap();
}

#[test]
#[ignore = "e2e: slow"]
fn a_disk_that_is_full_ends_the_process_and_with_space_again_nothing_is_lost() {
    fill_up().unwrap();
}

#[test]
#[ignore = "e2e: needs root"]
fn a_real_file_system_that_is_full_ends_the_process_and_with_space_again_nothing_is_lost() {
    fill_up_for_real().unwrap();
}

#[test]
#[ignore = "e2e: slow"]
fn a_disk_that_stalls_delays_acknowledgements_and_nothing_else() {
    stall().unwrap();
}

fn start(disk: &Path, variables: &[Variable]) -> Result<Load> {
    let program = Path::new(env!("CARGO_BIN_EXE_storage_load"));
    Load::start(Setup { program, disk, variables: variables.to_vec() })
}

/// How a process that met a fault ended.
#[derive(Default)]
struct End {
    acknowledged: BTreeSet<u64>,
    /// "failed NUMBER PATH".
    failures: Vec<String>,
    /// What was said after the failure and should not have been.
    after: Vec<String>,
    took: Duration,
}

/// Reads until the process has ended by itself, which must be a bad end.
fn read_to_the_end(mut load: Load) -> Result<End> {
    let (mut end, mut failed) = (End::default(), None);
    while let Some(line) = load.next_line()? {
        match serial_in(&line, "ack")? {
            Some(serial) if failed.is_none() => end.acknowledged.extend([serial]),
            Some(_) => end.after.push(line),
            None if line.starts_with("failed ") && line.contains('/') => {
                failed.get_or_insert_with(Instant::now);
                end.failures.push(line);
            }
            None if line.starts_with("again ") => end.after.push(line),
            None => {}
        }
    }
    end.took = failed.map_or(Duration::ZERO, |at| at.elapsed());
    ensure!(!load.wait()?.success(), "it went on to a good end after {:?}", end.failures);
    Ok(end)
}

fn fail_at_each() -> Result<()> {
    let last = std::env::var("DISK_FAULTS").ok().and_then(|last| last.parse().ok()).unwrap_or(100);
    let next = AtomicU64::new(1);
    let work = || -> Result<Vec<String>> {
        let (mut mains, mut failed) = (Mains::new()?, Vec::new());
        loop {
            let at = next.fetch_add(1, Ordering::Relaxed);
            if at > last {
                return Ok(failed);
            }
            failed.push(fail(&Fault::FailAt(at), &mut mains).with_context(|| format!("fsync {at} failed"))?);
        }
    };
    let mut failed: Vec<String> = std::thread::scope(|scope| {
        let workers: Vec<_> = (0..AT_A_TIME).map(|_| scope.spawn(work)).collect();
        let failed: Result<Vec<_>> = workers.into_iter().map(|worker| worker.join().unwrap()).collect();
        failed.map(|failed| failed.concat())
    })?;
    // All that is ever synchronised must be among them. Snapshots are written beside the log, so
    // the number of their fsync differs from run to run: it is chosen by its path.
    failed.push(fail(&Fault::FailIn(SNAPSHOT), &mut Mains::new()?).context("the fsync of a snapshot failed")?);
    for part in ["CURRENT.new", "WITNESS.new", "/log.new", "/log/", SNAPSHOT] {
        ensure!(failed.iter().any(|path| path.contains(part)), "{part} never failed: {failed:?}");
    }
    println!("each of the first {last} fsyncs failed once; none was tried again, no acknowledgement followed");
    Ok(())
}

/// Gives the path of what failed.
fn fail(fault: &Fault, mains: &mut Mains) -> Result<String> {
    let home = tempfile::tempdir()?;
    mains.unplug_all()?;
    let variables = mains.plug_in(home.path())?;
    let failing = [variables.clone(), fault.variables()].concat();
    let end = read_to_the_end(start(home.path(), &failing)?)?;
    let [failure] = end.failures.as_slice() else { anyhow::bail!("{} failed: {:?}", end.failures.len(), end.failures) };
    let (number, path) = failure.trim_start_matches("failed ").split_once(' ').context("a failure without a path")?;
    if let Fault::FailAt(at) = fault {
        ensure!(number == at.to_string(), "another failed: {failure}");
    }
    ensure!(end.after.is_empty(), "{path}: {} lines followed: {:?}", end.after.len(), end.after);
    ensure!(end.took < END_WITHIN, "{path}: the process lived on for {:?}", end.took);
    mains.restore(Cut::Strict, &mut Chance::new())?;
    let there = start(home.path(), &variables)?.read_until_ready().with_context(|| path.to_owned())?;
    ensure!(end.acknowledged.is_subset(&there), "{path}: something acknowledged is lost");
    Ok(path.to_owned())
}

fn fill_up() -> Result<()> {
    let mut chance = Chance::new();
    let mut mains = Mains::new()?;
    for round in 0..8 {
        let home = tempfile::tempdir()?;
        mains.unplug_all()?;
        let variables = mains.plug_in(home.path())?;
        let bytes = chance.below(6 << round << 15);
        let full = [variables.clone(), Fault::FullAt(bytes).variables()].concat();
        let end = read_to_the_end(start(home.path(), &full)?)?;
        ensure!(end.failures.len() == 1, "full after {bytes} bytes: {:?}", end.failures);
        ensure!(end.after.is_empty(), "full after {bytes} bytes: {:?}", end.after);
        // With space again, and the power was not cut: what was written is there, synchronised or
        // not.
        let there = start(home.path(), &variables)?.read_until_ready();
        let there = there.with_context(|| format!("full after {bytes} bytes"))?;
        ensure!(end.acknowledged.is_subset(&there), "full after {bytes} bytes: something is lost");
    }
    Ok(())
}

/// A file system of its own, unmounted when dropped.
struct Small(tempfile::TempDir);

impl Small {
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

impl Drop for Small {
    fn drop(&mut self) {
        let _ = Command::new("umount").arg("--lazy").arg(self.0.path()).status();
    }
}

fn fill_up_for_real() -> Result<()> {
    let small = Small::mount(8)?;
    let disk = small.0.path().join("data");
    let end = read_to_the_end(start(&disk, &[])?)?;
    ensure!(!end.acknowledged.is_empty(), "it was full from the start");
    small.grow(64)?;
    let there = start(&disk, &[])?.read_until_ready().context("with space again")?;
    ensure!(end.acknowledged.is_subset(&there), "something acknowledged is lost");
    println!("full after {} acknowledgements, all there with space again", end.acknowledged.len());
    Ok(())
}

fn stall() -> Result<()> {
    const BY: Duration = Duration::from_millis(500);
    let home = tempfile::tempdir()?;
    let mut mains = Mains::new()?;
    let variables = mains.plug_in(home.path())?;
    let switch = tempfile::tempdir()?;
    let only_while = switch.path().join("stalls");
    let stalling = Fault::Stall { by: BY, every: 1, only_while: Some(only_while.clone()) };
    let mut load = start(home.path(), &[variables, stalling.variables()].concat())?;
    let mut acknowledged = load.read_acks(200)?;
    std::fs::write(only_while, [])?;
    // Those under way may still come without a stall, so the first few do not count.
    acknowledged.extend(load.read_acks(60)?);
    let started = Instant::now();
    acknowledged.extend(load.read_acks(60)?);
    ensure!(started.elapsed() >= BY, "60 acknowledgements within {:?} of a disk that stalls", started.elapsed());
    acknowledged.extend(load.kill()?);
    let there = start(home.path(), &[])?.read_until_ready()?;
    ensure!(acknowledged.is_subset(&there), "something acknowledged is lost");
    Ok(())
}
