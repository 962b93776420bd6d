//! A bash shell that runs runbook commands against a test host.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result, ensure};

use crate::process::{Output, Process, command, run};
use crate::server::INSTALLED;
use crate::{Background, binaries};

/// Shell prelude that emulates a host with the packaged server: the service's CLI context, `sudo -u
/// muster`, `journalctl` and `muster-on-disk`. Standard error is merged into standard output to
/// preserve ordering.
const HOST: &str = r#"exec 2>&1
[ ! -e "$HOME/server.toml" ] || export MUSTER_CONFIG=$HOME/user/config.toml
sudo() { [ "$1 $2" = "-u muster" ] && shift 2 && "$@"; }
journalctl() { cat "$HOME/server.log"; }
muster-on-disk() { muster "$@" --config "$HOME/server.toml"; }
"#;

/// Maps the paths of a packaged server to paths under a [`crate::Server`]'s home directory. A path
/// must precede any entry that is its prefix.
const PATH_MAP: [(&str, &str); 4] = [
    ("/var/lib/muster-seal", "data-seal"),
    ("/var/lib/muster", "data"),
    ("/usr/bin/muster", INSTALLED),
    ("/var/tmp", ""),
];

/// A shell on a test host.
#[derive(Clone, Debug)]
pub struct Shell {
    home: PathBuf,
}

impl Shell {
    /// Creates a shell for the host whose files are under `home`.
    pub fn at(home: &Path) -> Self {
        Self { home: home.to_owned() }
    }

    /// Runs a command line to completion. Standard error is merged into standard output.
    ///
    /// # Errors
    /// Fails if bash cannot be started or the line names a path outside the test's directory.
    pub fn run_line(&self, line: &str) -> Result<Output> {
        run(self.bash(line)?, "")
    }

    /// Starts a command line in the background, with its output written to `log`.
    ///
    /// # Errors
    /// See [`Shell::run_line`].
    pub fn spawn_line(&self, line: &str, log: &Path) -> Result<Background> {
        Ok(Background { process: Process::start(self.bash(line)?, "", log)? })
    }

    /// Rewrites the packaged server's paths in `words` to their locations on this test host.
    ///
    /// # Errors
    /// Fails if an absolute path outside the test's directory remains.
    pub fn map_paths(&self, words: &str) -> Result<String> {
        let mut map_paths = words.to_owned();
        for (packaged, here) in PATH_MAP {
            map_paths = map_paths.replace(packaged, &self.home.join(here).display().to_string());
        }
        let home = self.home.display().to_string();
        let is_foreign = |word: &&str| word.starts_with('/') && !word.starts_with(&home) && !word.starts_with("/dev/");
        let foreign = map_paths.split([' ', '"', '\'', '=', '>', '<', '(', ';']).find(is_foreign);
        ensure!(foreign.is_none(), "{foreign:?} in {words:?} is a path outside the test's directory");
        Ok(map_paths)
    }

    fn bash(&self, line: &str) -> Result<Command> {
        let programs = binaries()?.muster.parent().context("the binaries have no parent directory")?;
        let mut bash = command(Path::new("bash"), &self.home);
        let path = std::env::var_os("PATH").unwrap_or_default();
        let path = std::env::join_paths([programs.to_owned()].into_iter().chain(std::env::split_paths(&path)))?;
        bash.env("PATH", path).current_dir(&self.home).arg("-c").arg(format!("{HOST}{}", self.map_paths(line)?));
        Ok(bash)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn absolute_paths_in_shell_commands_are_redirected_to_the_test_directory_or_rejected() {
        let host = Shell::at(Path::new("/tmp/x"));
        let map_paths = host.map_paths("rm -r /var/lib/muster /var/lib/muster-seal/key 2>/dev/null").unwrap();
        assert_eq!(map_paths, "rm -r /tmp/x/data /tmp/x/data-seal/key 2>/dev/null");
        for foreign in ["rm -r /var/lib/other", "echo 1 >/etc/hosts", "path = \"/etc/x\""] {
            assert!(host.map_paths(foreign).is_err(), "{foreign}");
        }
    }
}
