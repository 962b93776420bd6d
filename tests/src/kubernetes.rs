//! Real Kubernetes: the scripts of `tests/lab`, which make machines of namespaces and let Muster
//! bring them into a cluster.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Condvar, Mutex, PoisonError};

use anyhow::{Context as _, Result, ensure};

use crate::binaries;
use crate::process::run;

/// Until a script is told to end what it started. It bounds a test that hangs, and says nothing
/// about how fast Muster is.
const PATIENCE: &str = "15m";

/// How many labs are in use, and what wakes those who wait for one.
static LABS: (Mutex<usize>, Condvar) = (Mutex::new(0), Condvar::new());

/// One version of Kubernetes, as `tests/lab/kubernetes.sh` has laid it down, and a turn to use it.
#[derive(Debug)]
pub struct Kubernetes {
    folder: PathBuf,
}

impl Drop for Kubernetes {
    fn drop(&mut self) {
        *LABS.0.lock().unwrap_or_else(PoisonError::into_inner) -= 1;
        LABS.1.notify_one();
    }
}

/// A lab mostly waits, so two share two cores well. With Debian's 128 inotify instances only one
/// fits.
fn labs_at_once() -> usize {
    let instances = std::fs::read_to_string("/proc/sys/fs/inotify/max_user_instances").unwrap_or_default();
    if instances.trim().parse().is_ok_and(|instances: u32| instances >= 256) { 2 } else { 1 }
}

impl Kubernetes {
    /// Waits until a lab is free and returns that version.
    ///
    /// # Errors
    /// If this is not root, or the version is not installed.
    pub fn version(version: &str) -> Result<Option<Self>> {
        let folder = root().join("target/lab").join(version);
        let why = if !rustix::process::geteuid().is_root() {
            "machines of namespaces take root".to_owned()
        } else if !folder.join("done").exists() {
            format!("run `tests/lab/kubernetes.sh {version}` first")
        } else {
            let (in_use, most) = (LABS.0.lock().unwrap_or_else(PoisonError::into_inner), labs_at_once());
            *LABS.1.wait_while(in_use, |in_use| *in_use >= most).unwrap_or_else(PoisonError::into_inner) += 1;
            return Ok(Some(Self { folder }));
        };
        anyhow::bail!(why)
    }

    /// Runs a script of `tests/lab` with this version and the programs under test, in a lab of its
    /// own, and gives what it printed.
    ///
    /// # Errors
    /// If it fails, with all that it said.
    pub fn run(&self, script: &str, args: &[&str]) -> Result<String> {
        self.start(&["apart.sh", script], args)
    }

    /// Like [`Self::run`], in the one lab that outlives a script. Only one test may use it.
    ///
    /// # Errors
    /// If it fails, with all that it said.
    pub fn run_in_common_lab(&self, script: &str, args: &[&str]) -> Result<String> {
        self.start(&[script], args)
    }

    fn start(&self, scripts: &[&str], args: &[&str]) -> Result<String> {
        let programs = binaries()?.muster.parent().context("a program without a folder")?;
        let (script, lab) = (scripts.join(" "), root().join("tests/lab"));
        let mut command = Command::new("timeout");
        command.args(["--kill-after=1m", PATIENCE]).args(scripts.iter().map(|script| lab.join(script))).args(args);
        command.env("K8S_LAB", &self.folder).env("BIN", programs);
        let said = run(command, "")?;
        ensure!(said.code == 0, "{script} ended with {}:\n{}\n{}", said.code, said.stdout, said.stderr);
        Ok(said.stdout)
    }
}

fn root() -> &'static Path {
    Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/.."))
}
