//! Real Kubernetes: the scripts of `tests/lab`, which make machines of namespaces and let Muster
//! bring them into a cluster.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result, ensure};

use crate::binaries;
use crate::process::run;

/// Until a script is told to end what it started. It bounds a test that hangs, and says nothing
/// about how fast Muster is.
const PATIENCE: &str = "15m";

/// One version of Kubernetes, as `tests/lab/kubernetes.sh` has laid it down.
#[derive(Debug)]
pub struct Kubernetes {
    folder: PathBuf,
}

impl Kubernetes {
    /// That version, if it is there and machines can be made here; else none, with a word on
    /// standard error. Where `MUSTER_TESTS_REQUIRE` names `kubernetes`, as in CI, that is an error.
    ///
    /// # Errors
    /// See above.
    pub fn version(version: &str) -> Result<Option<Self>> {
        let folder = root().join("target/lab").join(version);
        let why = if !rustix::process::geteuid().is_root() {
            "machines of namespaces take root".to_owned()
        } else if !folder.join("done").exists() {
            format!("run `tests/lab/kubernetes.sh {version}` first")
        } else {
            return Ok(Some(Self { folder }));
        };
        crate::skip_part("kubernetes", &why)?;
        Ok(None)
    }

    /// Runs a script of `tests/lab` with this version and the programs under test, and gives what
    /// it printed.
    ///
    /// # Errors
    /// If it fails, with all that it said.
    pub fn run(&self, script: &str, args: &[&str]) -> Result<String> {
        let programs = binaries()?.muster.parent().context("a program without a folder")?;
        let mut command = Command::new("timeout");
        command.args(["--kill-after=1m", PATIENCE]).arg(root().join("tests/lab").join(script)).args(args);
        command.env("K8S_LAB", &self.folder).env("BIN", programs);
        let said = run(command, "")?;
        ensure!(said.code == 0, "{script} ended with {}:\n{}\n{}", said.code, said.stdout, said.stderr);
        Ok(said.stdout)
    }
}

fn root() -> &'static Path {
    Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/.."))
}
