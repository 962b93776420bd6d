//! Simulates whole Raft groups under seeded faults. Acknowledged writes must be neither lost nor
//! applied twice, responses must be linearizable, all servers must end with byte-identical state,
//! and the group must recover promptly.
//!
//! Run one seed with `TEST_SEED=4711 SIMULATION_SEEDS=1 cargo test --workspace --test
//! simulation`, or new ones with `tests/run raft`. A failing seed is saved in
//! `target/simulation`. Copy its `.json` file to `tests/vectors/simulation` to make it a regression
//! test.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

mod elections;

use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

use muster_state::planted::{Bug, plant, requested};
use muster_state::testing::seed;
use muster_tests::simulation::campaign::{self, Record};
use muster_tests::simulation::{Outcome, Plan, run};

/// Serializes the tests, because a deliberately injected bug affects the whole process.
static PLANTED: Mutex<()> = Mutex::new(());

fn lock_planted_bug() -> MutexGuard<'static, ()> {
    PLANTED.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Number of seeds that run by default.
const SEEDS: u64 = 5;
/// The ignored test continues up to this seed.
const E2E_SEEDS: u64 = 50;

fn setting(name: &str, otherwise: u64) -> u64 {
    std::env::var(name).ok().and_then(|value| value.parse().ok()).unwrap_or(otherwise)
}

fn failed_seeds_dir() -> PathBuf {
    Path::new(env!("CARGO_TARGET_TMPDIR")).with_file_name("simulation")
}

fn describe(failed: &[Outcome]) -> String {
    let one = |outcome: &Outcome| {
        let saved_path = campaign::keep(outcome, &failed_seeds_dir())
            .map_or_else(|error| error.to_string(), |path| path.display().to_string());
        format!("seed {}: {}\n  kept in {saved_path}", outcome.plan.seed, outcome.violations.join("\n  "))
    };
    failed.iter().map(one).collect::<Vec<_>>().join("\n")
}

#[test]
fn replicated_state_stays_consistent_under_randomly_generated_faults() {
    check_seeds(seed().unwrap_or(0), setting("SIMULATION_SEEDS", SEEDS));
}

#[test]
#[ignore = "e2e: slow"]
fn simulation_violates_no_invariant_with_the_extended_set_of_seeds() {
    check_seeds(SEEDS, E2E_SEEDS - SEEDS);
}

fn check_seeds(first: u64, count: u64) {
    let _lock = lock_planted_bug();
    let summary = campaign::run_seeds(first, count, false);
    println!("{summary}");
    assert!(summary.failed.is_empty(), "{summary}\n{}", describe(&summary.failed));
    // A run without responses would pass vacuously.
    assert!(summary.answered as u64 > 100 * count, "{summary}");
}

#[test]
#[ignore = "e2e: slow"]
fn same_seed_produces_identical_run() {
    let _lock = lock_planted_bug();
    let first = seed().unwrap_or(1_000_000);
    for seed in first..first + setting("SIMULATION_DUPLICATES", 4) {
        let plan = Plan::of(seed);
        let (one, other) = (run(&plan), run(&plan));
        let first = one.lines.iter().zip(&other.lines).find(|(one, other)| one != other);
        assert_eq!(first, None, "seed {seed}");
        assert_eq!((one.trace, &one.history), (other.trace, &other.history), "seed {seed}");
    }
}

#[test]
fn recorded_failing_seeds_now_pass() {
    let _lock = lock_planted_bug();
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("vectors/simulation");
    let files = std::fs::read_dir(directory).unwrap().map(|file| file.unwrap().path());
    let mut records = 0;
    for path in files.filter(|path| path.extension().is_some_and(|extension| extension == "json")) {
        records += 1;
        let record: Record = serde_json::from_slice(&std::fs::read(&path).unwrap()).unwrap();
        // The checker must still reject the recorded history if the original failure was a
        // linearizability violation.
        let was_seen = record.violations.iter().any(|violation| violation.contains("no single copy"));
        assert_eq!(record.history.verify().is_err(), was_seen, "{}", path.display());
        let outcome = run(&record.plan);
        assert_eq!(outcome.violations, [""; 0], "{}", path.display());
    }
    assert!(records > 0, "none was found");
}

/// Bugs that need timing that random seeds rarely hit, or code that the simulation does not run.
/// `tests/run --check` requires an entry in `tests/shards.toml` for each.
const CAUGHT_ELSEWHERE: &[Bug] = &[
    Bug::PurgeBeforeSnapshot,
    Bug::NotOnOwnDisk,
    Bug::NoFsync,
    Bug::NoDirectoryFsync,
    Bug::FsyncRetried,
    Bug::NoWitness,
    Bug::NoSeal,
    Bug::NoScopeCheck,
    Bug::NoResetGuard,
];

/// Checks that the simulation detects each deliberately injected bug. Set `PLANTED_BUG=EarlyAck`,
/// for example, to test only one.
#[test]
#[ignore = "e2e: needs the feature planted-bugs"]
fn every_planted_bug_is_caught_within_five_hundred_seeds() {
    use strum::VariantArray as _;

    if !cfg!(feature = "planted-bugs") {
        panic!("run this test with `--features muster-tests/planted-bugs`");
    }
    let _lock = lock_planted_bug();
    let is_due = |bug: &Bug| match requested() {
        Some(wanted) => wanted == *bug,
        None => !CAUGHT_ELSEWHERE.contains(bug),
    };
    let mut missed = Vec::new();
    // Silence panics: planted bugs are expected to trip openraft's own assertions.
    std::panic::set_hook(Box::new(|_| {}));
    for bug in Bug::VARIANTS.iter().filter(|bug| is_due(bug)) {
        plant(Some(*bug));
        let summary = campaign::run_seeds(0, setting("SIMULATION_SEEDS", 500), true);
        plant(None);
        match summary.failed.first() {
            None => missed.push(*bug),
            Some(outcome) => {
                let violation = outcome.violations.first().map_or("", String::as_str);
                let line: String = violation.lines().next().unwrap_or("").chars().take(160).collect();
                let (seed, tried, took) = (outcome.plan.seed, summary.runs, summary.took.as_secs());
                println!("{bug:?}: caught by seed {seed} of {tried} tried, in {took} s: {line}");
            }
        }
    }
    drop(std::panic::take_hook());
    assert!(missed.is_empty(), "not caught: {missed:?}");
}
