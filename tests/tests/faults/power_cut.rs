//! Checks that acknowledged writes survive power cuts.
//!
//! A process proposes commands through real Raft on a real disk, under a shim that tracks which
//! data was synced. It loses power at a random moment, or at each fsync in turn, and restarts from
//! the surviving data. See [`Cut`] for the 2 kinds of cut.
//!
//! `POWER_CUTS` sets the number of cuts, and `TEST_SEED` reproduces a run. The planted bugs
//! `NoFsync`, `NoDirectoryFsync` and `EarlyAck` make these tests fail.

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use muster_server::history::{self, History};
use muster_state::{Digest, Message, record::AuditRecord};
use muster_tests::disk::{Cut, Fault, Load, PowerSupply, SeededRng, Setup, Variable, serial_in};

/// Maximum number of acknowledgements before a power cut. The actual number is random.
const ACKS_BEFORE_CUT_MAX: u64 = 400;

/// Number of processes that lose power at the same instant.
const PROCESS_COUNT: usize = 3;

#[test]
#[ignore = "e2e: slow"]
fn acknowledged_writes_survive_a_power_cut_that_discards_all_unsynced_data() {
    run_power_cuts(Cut::Strict).unwrap();
}

#[test]
#[ignore = "e2e: slow"]
fn acknowledged_writes_survive_a_power_cut_that_discards_random_unsynced_pages() {
    run_power_cuts(Cut::Torn).unwrap();
}

#[test]
#[ignore = "e2e: slow"]
fn server_can_restart_after_losing_power_during_any_of_its_first_40_fsyncs() {
    cut_at_each_fsync(40).unwrap();
}

#[test]
fn simultaneous_power_cuts_keep_acknowledged_writes() {
    cut_all_together().unwrap();
}

fn rounds(usual: u64) -> u64 {
    std::env::var("POWER_CUTS").ok().and_then(|cuts| cuts.parse().ok()).unwrap_or(usual)
}

fn start(disk: &Path, variables: &[Variable]) -> Result<Load> {
    let program = Path::new(env!("CARGO_BIN_EXE_storage_load"));
    Load::start(Setup { program, disk, variables: variables.to_vec() })
}

fn check_no_lost_writes(acknowledged: &BTreeSet<u64>, stored: &BTreeSet<u64>, when: &str) -> Result<()> {
    let lost: Vec<_> = acknowledged.difference(stored).collect();
    ensure!(lost.is_empty(), "{} of {} acknowledged writes are lost {when}: {lost:?}", lost.len(), acknowledged.len());
    Ok(())
}

fn run_power_cuts(cut: Cut) -> Result<()> {
    let cuts = rounds(20);
    let mut rng = SeededRng::new();
    let home = tempfile::tempdir()?;
    let mut power_supply = PowerSupply::new()?;
    let variables = power_supply.plug_in(home.path())?;
    let mut acknowledged = BTreeSet::new();
    for round in 0..=cuts {
        let when = format!("after cut {round}");
        let mut load = start(home.path(), &variables)?;
        let stored = load.read_until_ready().with_context(|| when.clone())?;
        check_no_lost_writes(&acknowledged, &stored, &when)?;
        acknowledged.extend(load.read_acks(1 + rng.below(ACKS_BEFORE_CUT_MAX))?);
        power_supply.cut()?;
        acknowledged.extend(load.kill()?);
        power_supply.restore(cut, &mut rng)?;
    }
    let stored = start(home.path(), &variables)?.read_until_ready().context("after the last cut")?;
    check_no_lost_writes(&acknowledged, &stored, "after the last cut")?;
    ensure!(
        acknowledged.len() as u64 > cuts,
        "only {} acknowledgements: too few for a meaningful test",
        acknowledged.len()
    );
    println!("{} power cuts, {} acknowledged writes, none lost", cuts + 1, acknowledged.len());
    Ok(())
}

/// Cuts the power at each of the first `first` fsyncs after startup, and checks recovery.
fn cut_at_each_fsync(first: u64) -> Result<()> {
    let mut rng = SeededRng::new();
    let mut power_supply = PowerSupply::new()?;
    let mut counted = 0;
    for (at, cut) in (1..=first).flat_map(|at| Cut::ALL.map(|cut| (at, cut))) {
        let when = format!("after {cut:?} at synchronisation {at}");
        let home = tempfile::tempdir()?;
        power_supply.unplug_all()?;
        let variables = power_supply.plug_in(home.path())?;
        let mut acknowledged = BTreeSet::new();
        let mut cutting = variables.clone();
        cutting.extend(Fault::CutAt(at).variables());
        let mut load = start(home.path(), &cutting)?;
        let mut stored = BTreeSet::new();
        while let Some(line) = load.next_line()? {
            stored.extend(serial_in(&line, "have")?);
            acknowledged.extend(serial_in(&line, "ack")?);
        }
        counted += u64::from(load.wait()?.code() == Some(77));
        power_supply.restore(cut, &mut rng)?;
        let stored = start(home.path(), &variables)?.read_until_ready().with_context(|| when.clone())?;
        check_no_lost_writes(&acknowledged, &stored, &when)?;
    }
    ensure!(counted == 2 * first, "only {counted} of {} power cuts happened", 2 * first);
    Ok(())
}

fn cut_all_together() -> Result<()> {
    let cuts = rounds(6);
    let mut rng = SeededRng::new();
    let homes = [(); PROCESS_COUNT].map(|()| tempfile::tempdir());
    let mut power_supply = PowerSupply::new()?;
    let mut disks = Vec::new();
    for home in homes {
        let home = home?;
        let variables = power_supply.plug_in(home.path())?;
        disks.push((home, variables, BTreeSet::new()));
    }
    for round in 0..=cuts {
        let mut loads = Vec::new();
        for (home, variables, _) in &disks {
            loads.push(start(home.path(), variables)?);
        }
        for (load, (.., acknowledged)) in loads.iter_mut().zip(&disks) {
            let stored = load.read_until_ready().with_context(|| format!("after cut {round}"))?;
            check_no_lost_writes(acknowledged, &stored, &format!("after cut {round}"))?;
        }
        for (load, (.., acknowledged)) in loads.iter_mut().zip(&mut disks) {
            acknowledged.extend(load.read_acks(1 + rng.below(ACKS_BEFORE_CUT_MAX / 4))?);
        }
        power_supply.cut()?;
        for (load, (.., acknowledged)) in loads.into_iter().zip(&mut disks) {
            acknowledged.extend(load.kill()?);
        }
        power_supply.restore(if rng.coin() { Cut::Strict } else { Cut::Torn }, &mut rng)?;
    }
    let acknowledged: usize = disks.iter().map(|(.., acknowledged)| acknowledged.len()).sum();
    println!("{cuts} cuts of {PROCESS_COUNT} disks at once, {acknowledged} acknowledged writes, none lost");
    Ok(())
}

/// The test re-executes itself as the writer, because the shim must be preloaded into a process.
#[test]
fn audit_records_survive_a_power_cut() -> Result<()> {
    const WRITER: &str = "AUDIT_WRITER_DATA_DIR";
    let open = |data_dir: &Path| History::open(&history::directory(data_dir, "fleet"));
    // The last record does not compress, and is so large that sled stores it in a separate file.
    let large: String = (0..100_000_u64).map(|n| (n.wrapping_pow(5) % 1_000_003).to_string()).collect();
    let records = [(1, "small".to_owned()), (2, large)].map(|(sequence, what)| AuditRecord {
        sequence,
        at_ms: 1,
        by: "ann".into(),
        action: "CreateCluster".into(),
        what: Message::Text(what),
        previous: Digest([0; 32]),
    });
    if let Some(data_dir) = std::env::var_os(WRITER) {
        let history = open(Path::new(&data_dir));
        records.chunks(1).try_for_each(|record| history.add_audit_records_blocking(record))?;
        // Skip the destructor, because sled syncs on drop.
        std::mem::forget(history);
        return Ok(());
    }
    let (mut power_supply, data_dir) = (PowerSupply::new()?, tempfile::tempdir()?);
    let mut writer = std::process::Command::new(std::env::current_exe()?);
    writer
        .args(["--exact", "power_cut::audit_records_survive_a_power_cut", "--include-ignored"])
        .env(WRITER, data_dir.path());
    let written = writer.envs(power_supply.plug_in(data_dir.path())?).output()?;
    ensure!(written.status.success(), "{written:?}");
    power_supply.cut()?;
    power_supply.restore(Cut::Strict, &mut SeededRng::new())?;
    let kept = open(data_dir.path()).audit_records(0, usize::MAX)?;
    ensure!(kept == records, "{} of {} records are left", kept.len(), records.len());
    Ok(())
}
