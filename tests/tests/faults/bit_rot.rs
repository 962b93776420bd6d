//! Checks that corruption at rest never causes silent data loss.
//!
//! Each round copies a data directory with acknowledged writes, corrupts it in one place and opens
//! it. Either the server refuses to start, or every acknowledged write is present.
//!
//! `BIT_ROT` sets the number of rounds. The planted bug `NoWitness` makes these tests fail.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use muster_tests::disk::{Load, SeededRng, Setup, copy_tree};

#[test]
fn flipped_bit_is_detected_or_harmless() {
    run_corruption_rounds(flip_a_bit).unwrap();
}

#[test]
#[ignore = "e2e: slow"]
fn zeroed_sector_is_detected_or_harmless() {
    run_corruption_rounds(zero_a_sector).unwrap();
}

#[test]
#[ignore = "e2e: slow"]
fn truncated_file_is_detected_or_harmless() {
    run_corruption_rounds(truncate_randomly).unwrap();
}

#[test]
fn file_rolled_back_to_older_version_is_detected_or_harmless() {
    roll_back_each_file().unwrap();
}

/// A function that corrupts the contents of one file.
type Damage = fn(Vec<u8>, &mut SeededRng) -> Vec<u8>;

fn flip_a_bit(mut bytes: Vec<u8>, rng: &mut SeededRng) -> Vec<u8> {
    let at = random_offset(&bytes, rng);
    bytes[at] ^= 1 << rng.below(8);
    bytes
}

fn zero_a_sector(mut bytes: Vec<u8>, rng: &mut SeededRng) -> Vec<u8> {
    let at = random_offset(&bytes, rng) / 512 * 512;
    let end = bytes.len().min(at + 512);
    bytes[at..end].fill(0);
    bytes
}

fn truncate_randomly(mut bytes: Vec<u8>, rng: &mut SeededRng) -> Vec<u8> {
    bytes.truncate(random_offset(&bytes, rng));
    bytes
}

fn random_offset(bytes: &[u8], rng: &mut SeededRng) -> usize {
    usize::try_from(rng.below(bytes.len() as u64)).unwrap_or(0)
}

fn run_corruption_rounds(damage: Damage) -> Result<()> {
    let rounds = std::env::var("BIT_ROT").ok().and_then(|rounds| rounds.parse().ok()).unwrap_or(40);
    let mut rng = SeededRng::new();
    let home = tempfile::tempdir()?;
    let (whole, damaged) = (home.path().join("whole"), home.path().join("damaged"));
    fs::create_dir(&whole)?;
    let mut load = start(&whole)?;
    load.read_until_ready()?;
    let mut acknowledged = load.read_acks(600)?;
    acknowledged.extend(load.kill()?);
    let (mut refused, mut silent) = (0, Vec::new());
    for _ in 0..rounds {
        copy_tree(&whole, &damaged)?;
        let files = files_in(&damaged)?;
        let path = &files[random_offset(&vec![0; files.len()], &mut rng)];
        let bytes = fs::read(path)?;
        if !bytes.is_empty() {
            fs::write(path, damage(bytes, &mut rng))?;
            match start(&damaged)?.read_until_ready() {
                Ok(stored) => silent.extend(describe_lost_writes(&acknowledged, &stored, path)),
                Err(_) => refused += 1,
            }
        }
        fs::remove_dir_all(&damaged)?;
    }
    println!("{rounds} damaged, {refused} refused, {} silently wrong", silent.len());
    ensure!(silent.is_empty(), "{} of {rounds}: {}", silent.len(), silent.join("; "));
    Ok(())
}

/// Replaces each file in turn with an older version, as a partial restore from backup would.
fn roll_back_each_file() -> Result<()> {
    let home = tempfile::tempdir()?;
    let [whole, earlier, damaged] = ["whole", "earlier", "damaged"].map(|name| home.path().join(name));
    fs::create_dir(&whole)?;
    let mut acknowledged = BTreeSet::new();
    for _ in 0..2 {
        fs::remove_dir_all(&earlier).or_else(|error| if earlier.exists() { Err(error) } else { Ok(()) })?;
        copy_tree(&whole, &earlier)?;
        let mut load = start(&whole)?;
        load.read_until_ready()?;
        acknowledged.extend(load.read_acks(300)?);
        acknowledged.extend(load.kill()?);
    }
    let (mut tried, mut refused, mut silent) = (0, 0, Vec::new());
    for old in files_in(&earlier)? {
        copy_tree(&whole, &damaged)?;
        let path = damaged.join(old.strip_prefix(&earlier)?);
        if path.exists() && fs::read(&old)? != fs::read(&path)? {
            tried += 1;
            fs::copy(&old, &path)?;
            match start(&damaged)?.read_until_ready() {
                Ok(stored) => silent.extend(describe_lost_writes(&acknowledged, &stored, &path)),
                Err(_) => refused += 1,
            }
        }
        fs::remove_dir_all(&damaged)?;
    }
    println!("{tried} files put back, {refused} refused, {} silently wrong", silent.len());
    ensure!(refused > 0, "a rolled-back log was not detected");
    ensure!(silent.is_empty(), "{}", silent.join("; "));
    Ok(())
}

fn describe_lost_writes(acknowledged: &BTreeSet<u64>, stored: &BTreeSet<u64>, path: &Path) -> Option<String> {
    let lost = acknowledged.difference(stored).count();
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    (lost > 0).then(|| format!("{lost} writes lost after damage to {name}"))
}

fn files_in(directory: &Path) -> Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        if path.is_dir() { files.extend(files_in(&path)?) } else { files.push(path) }
    }
    files.sort();
    Ok(files)
}

fn start(disk: &Path) -> Result<Load> {
    let program = Path::new(env!("CARGO_BIN_EXE_storage_load"));
    Load::start(Setup { program, disk, variables: Vec::new() })
}
