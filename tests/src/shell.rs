//! A shell on a host, as a person has it who types what a page says.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result, ensure};

use crate::process::{Output, Process, command, run};
use crate::server::INSTALLED;
use crate::{Background, binaries};

/// What a packaged server's host has and a test does not: root's use of the service's context,
/// other users, and `muster-on-disk`. Everything that is printed comes in its order.
const HOST: &str = r#"exec 2>&1
[ ! -e "$HOME/server.toml" ] || export MUSTER_CONFIG=$HOME/operator/config.toml
sudo() { [ "$1 $2" = "-u muster" ] && shift 2 && "$@"; }
journalctl() { cat "$HOME/server.log"; }
muster-on-disk() { muster "$@" --config "$HOME/server.toml"; }
"#;

/// Where a packaged server has its files, and where a [`crate::Server`] has them below its home.
/// The longer of two comes first.
const PLACES: [(&str, &str); 4] = [
    ("/var/lib/muster-seal", "data-seal"),
    ("/var/lib/muster", "data"),
    ("/usr/bin/muster", INSTALLED),
    ("/var/tmp", ""),
];

/// The shell of a host.
#[derive(Clone, Debug)]
pub struct Shell {
    home: PathBuf,
}

impl Shell {
    /// On the host of a server, or any other, whose files lie below `home`.
    pub fn at(home: &Path) -> Self {
        Self { home: home.to_owned() }
    }

    /// Types a line and waits for its end. Standard error is in the standard output.
    ///
    /// # Errors
    /// If there is no bash, or the line names a file that is none of a test's.
    pub fn types(&self, line: &str) -> Result<Output> {
        run(self.bash(line)?, "")
    }

    /// Types a line and leaves it running; what it prints goes to `log`.
    ///
    /// # Errors
    /// As [`Shell::types`].
    pub fn begins(&self, line: &str, log: &Path) -> Result<Background> {
        Ok(Background { process: Process::start(self.bash(line)?, "", log)? })
    }

    /// The same words, with each path of a packaged server led to where this host has it.
    ///
    /// # Errors
    /// If a path is left that leads out of the test.
    pub fn led(&self, words: &str) -> Result<String> {
        let mut led = words.to_owned();
        for (packaged, here) in PLACES {
            led = led.replace(packaged, &self.home.join(here).display().to_string());
        }
        let home = self.home.display().to_string();
        let is_foreign = |word: &&str| word.starts_with('/') && !word.starts_with(&home) && !word.starts_with("/dev/");
        let foreign = led.split([' ', '"', '\'', '=', '>', '<', '(', ';']).find(is_foreign);
        ensure!(foreign.is_none(), "{foreign:?} in {words:?} is on the machine that runs the test");
        Ok(led)
    }

    fn bash(&self, line: &str) -> Result<Command> {
        let programs = binaries()?.muster.parent().context("no folder of programs")?;
        let mut bash = command(Path::new("bash"), &self.home);
        let path = std::env::var_os("PATH").unwrap_or_default();
        let path = std::env::join_paths([programs.to_owned()].into_iter().chain(std::env::split_paths(&path)))?;
        bash.env("PATH", path).current_dir(&self.home).arg("-c").arg(format!("{HOST}{}", self.led(line)?));
        Ok(bash)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_packaged_servers_paths_lead_into_the_test_and_no_other_path_is_taken() {
        let host = Shell::at(Path::new("/tmp/x"));
        let led = host.led("rm -r /var/lib/muster /var/lib/muster-seal/key 2>/dev/null").unwrap();
        assert_eq!(led, "rm -r /tmp/x/data /tmp/x/data-seal/key 2>/dev/null");
        for foreign in ["rm -r /var/lib/other", "echo 1 >/etc/hosts", "path = \"/etc/x\""] {
            assert!(host.led(foreign).is_err(), "{foreign}");
        }
    }
}
