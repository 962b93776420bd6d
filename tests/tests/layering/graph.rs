//! Queries the dependency graph as Cargo resolves it for Linux. Works offline if the registry cache
//! is complete.

use std::collections::BTreeSet;
use std::process::Command;

use muster_tests::repository::root;

const TARGET: &str = "x86_64-unknown-linux-gnu";

/// Returns the names of `package` and its transitive dependencies. `edges` is passed to `cargo tree
/// --edges`.
pub(crate) fn dependencies_of(package: &str, edges: &str) -> BTreeSet<String> {
    let arguments = ["--package", package, "--edges", edges];
    let mut failure = String::new();
    // Try offline first: building the tests has normally filled the cache.
    for network in [&["--offline"][..], &[]] {
        let output = Command::new(env!("CARGO"))
            .args(["tree", "--locked", "--target", TARGET, "--prefix", "none", "--format", "{p}"])
            .args(network)
            .args(arguments)
            .current_dir(root())
            .output()
            .expect("cargo runs");
        if output.status.success() {
            let lines = String::from_utf8(output.stdout).expect("cargo prints UTF-8");
            return lines.lines().filter_map(|line| line.split(' ').next()).map(str::to_owned).collect();
        }
        failure = String::from_utf8_lossy(&output.stderr).into_owned();
    }
    panic!("cargo tree {arguments:?}: {failure}");
}
