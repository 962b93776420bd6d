//! Runs many seeds in parallel, and saves failed runs for replay and debugging.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};

use super::history::History;
use super::plan::Plan;
use super::run::{Outcome, run};

/// Aggregate results of many simulation runs.
#[derive(Debug, Default)]
pub struct Summary {
    /// Number of runs.
    pub runs: u64,
    /// Total number of operations that received a response.
    pub answered: usize,
    /// Total number of operations with an unknown outcome.
    pub unknown: usize,
    /// Total virtual time.
    pub simulated: Duration,
    /// Elapsed real time.
    pub took: Duration,
    /// Longest virtual time from the last fault until the group had recovered.
    pub slowest_to_heal: Duration,
    /// The failed runs, sorted by seed.
    pub failed: Vec<Outcome>,
}

/// The saved form of a failed run.
#[derive(Debug, Serialize, Deserialize)]
pub struct Record {
    /// The plan of the run.
    pub plan: Plan,
    /// The operations that the clients observed.
    pub history: History,
    /// A description of each violated invariant.
    pub violations: Vec<String>,
}

/// Runs `count` consecutive seeds starting at `first`, on all cores. Stops after the first failure
/// if `until_failure` is set.
#[must_use]
pub fn run_seeds(first: u64, count: u64, until_failure: bool) -> Summary {
    let started_at = Instant::now();
    let next = AtomicU64::new(0);
    let enough = AtomicBool::new(false);
    let summary = Mutex::new(Summary::default());
    let threads = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
    std::thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(|| {
                loop {
                    let number = next.fetch_add(1, Ordering::Relaxed);
                    if number >= count || enough.load(Ordering::Relaxed) {
                        return;
                    }
                    let outcome = run(&Plan::of(first + number));
                    enough.fetch_or(until_failure && !outcome.violations.is_empty(), Ordering::Relaxed);
                    summary.lock().unwrap_or_else(PoisonError::into_inner).add(outcome);
                }
            });
        }
    });
    let mut summary = summary.into_inner().unwrap_or_else(PoisonError::into_inner);
    summary.took = started_at.elapsed();
    summary.failed.sort_by_key(|outcome| outcome.plan.seed);
    summary
}

impl Summary {
    fn add(&mut self, outcome: Outcome) {
        self.runs += 1;
        self.answered += outcome.history.answered().count();
        self.unknown += outcome.history.unknown();
        self.simulated += outcome.lasted;
        self.slowest_to_heal = self.slowest_to_heal.max(outcome.healed_after);
        if !outcome.violations.is_empty() {
            self.failed.push(outcome);
        }
    }
}

impl std::fmt::Display for Summary {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { runs, answered, unknown, simulated, took, slowest_to_heal, failed } = self;
        write!(
            f,
            "{runs} seeds, {} failed; {answered} operations answered, {unknown} with unknown outcome; {} s simulated in {} s; \
             slowest recovery took {} ms",
            failed.len(),
            simulated.as_secs(),
            took.as_secs(),
            slowest_to_heal.as_millis(),
        )
    }
}

/// Saves a failed run in `directory` as `seed-<n>.json` for replay and `seed-<n>.log` for reading.
/// Returns the path of the JSON file.
///
/// # Errors
/// Returns any I/O error from writing the files.
pub fn keep(outcome: &Outcome, directory: &Path) -> std::io::Result<PathBuf> {
    fs::create_dir_all(directory)?;
    let (plan, history, violations) = (outcome.plan.clone(), outcome.history.clone(), outcome.violations.clone());
    let seed = plan.seed;
    let path = directory.join(format!("seed-{seed}.json"));
    fs::write(&path, serde_json::to_vec(&Record { plan, history, violations })?)?;
    let text = [outcome.lines.join("\n"), outcome.violations.join("\n")].join("\n\n");
    fs::write(directory.join(format!("seed-{seed}.log")), text)?;
    Ok(path)
}
