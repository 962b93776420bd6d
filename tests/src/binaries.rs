//! Builds the binaries under test once per test process, with the test's own cargo, profile and
//! target directory.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;

use anyhow::{Context as _, Result, anyhow, ensure};

/// Paths of the binaries under test.
#[derive(Clone, Debug)]
pub struct Binaries {
    /// The `muster` binary: server and CLI.
    pub muster: PathBuf,
    /// The `muster-agent` binary.
    pub agent: PathBuf,
}

static BUILT: OnceLock<Result<Binaries, String>> = OnceLock::new();

/// Builds the binaries if necessary and returns their paths. Cargo's lock on the target directory
/// serializes concurrent test processes.
///
/// If `MUSTER_BINARIES` is set, returns the prebuilt binaries in that directory instead, such as
/// those of a packaged release.
///
/// # Errors
/// Fails if the build fails or `MUSTER_BINARIES` lacks a binary.
pub fn binaries() -> Result<&'static Binaries> {
    let built = BUILT.get_or_init(|| build().map_err(|error| format!("{error:#}")));
    built.as_ref().map_err(|error| anyhow!("{error}"))
}

fn build() -> Result<Binaries> {
    if let Some(directory) = std::env::var_os("MUSTER_BINARIES").map(PathBuf::from) {
        let programs = Binaries { muster: directory.join("muster"), agent: directory.join("muster-agent") };
        ensure!(
            programs.muster.is_file() && programs.agent.is_file(),
            "{} must contain both muster and muster-agent",
            directory.display()
        );
        return Ok(programs);
    }
    let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let mut command = Command::new(cargo);
    command.args(["build", "--workspace", "--bins", "--message-format=json-render-diagnostics", "--profile"]);
    command.arg(profile()?).current_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join(".."));
    if cfg!(feature = "planted-bugs") {
        command.args(["--features", "muster-tests/planted-bugs"]);
    }
    let output = command.output().context("cargo can't be run")?;
    let stderr = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "failed to build the binaries:\n{stderr}");
    let messages = String::from_utf8_lossy(&output.stdout);
    let find =
        |name: &str| executable(&messages, name).with_context(|| format!("cargo did not build {name}:\n{stderr}"));
    Ok(Binaries { muster: find("muster")?, agent: find("muster-agent")? })
}

/// Returns the Cargo profile of the running test, derived from its path `target/PROFILE/build/PACKAGE/HASH/out`.
fn profile() -> Result<String> {
    let exe = std::env::current_exe()?;
    let directories = exe.ancestors().filter_map(Path::file_name).map(|name| name.to_string_lossy());
    let directory = directories.skip_while(|name| name != "build").nth(1).context("no target directory")?;
    Ok(if directory == "debug" { "dev".to_owned() } else { directory.into_owned() })
}

fn executable(messages: &str, name: &str) -> Option<PathBuf> {
    messages.lines().find_map(|line| {
        let message: serde_json::Value = serde_json::from_str(line).ok()?;
        let is_it = message["target"]["name"] == name && message["target"]["kind"][0] == "bin";
        message["executable"].as_str().filter(|_| is_it).map(PathBuf::from)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn binary_path_is_read_from_cargo_json_messages() {
        let messages = concat!(
            r#"{"reason":"compiler-artifact","target":{"name":"muster","kind":["lib"]},"executable":null}"#,
            "\nnot json\n",
            r#"{"reason":"compiler-artifact","target":{"name":"muster","kind":["bin"]},"executable":"/t/debug/muster"}"#,
        );
        assert_eq!(executable(messages, "muster"), Some(PathBuf::from("/t/debug/muster")));
        assert_eq!(executable(messages, "muster-agent"), None);
    }
}
