//! Fake wall clocks that tests can adjust while processes are running.

use std::fs::{self, File};
use std::os::unix::fs::FileExt as _;
use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;

use anyhow::Result;
use tempfile::TempDir;

use crate::process::{build_shim, preload};

/// Number of seconds in a day.
pub const DAY: i64 = 24 * 3600;

/// An adjustable wall clock for one or more machines. Changes apply immediately to every process
/// started with it. Timeouts and sleeps are unaffected, because the monotonic clock stays real.
#[derive(Clone, Debug)]
pub struct Clock(Arc<Parts>);

#[derive(Debug)]
struct Parts {
    shim: PathBuf,
    offset: File,
    home: TempDir,
}

impl Clock {
    /// Creates a clock with no offset from the real time.
    ///
    /// # Errors
    /// Fails if the preload shim cannot be built, for example without a C compiler.
    pub fn new() -> Result<Self> {
        let home = tempfile::Builder::new().prefix("muster-clock-").tempdir()?;
        let shim = build_shim(home.path(), "clock")?;
        fs::write(home.path().join("offset"), 0_i64.to_ne_bytes())?;
        let offset = File::options().write(true).open(home.path().join("offset"))?;
        Ok(Self(Arc::new(Parts { shim, offset, home })))
    }

    /// Sets the clock's offset from the real time, in seconds. Negative values are in the past.
    ///
    /// # Errors
    /// Returns any I/O error from writing the offset file.
    pub fn set(&self, seconds: i64) -> Result<()> {
        Ok(self.0.offset.write_all_at(&seconds.to_ne_bytes(), 0)?)
    }

    /// Configures `command` to use this clock.
    pub(crate) fn apply_to_command(&self, command: &mut Command) {
        preload(command, &self.0.shim);
        command.env("SHIM_CLOCK", self.0.home.path().join("offset"));
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::process::{command, run};

    #[test]
    fn clock_change_affects_running_process() {
        let clock = Clock::new().unwrap();
        let year = |clock: &Clock| {
            let mut date = command(Path::new("date"), Path::new("/"));
            clock.apply_to_command(&mut date);
            date.args(["-u", "+%Y"]);
            run(date, "").unwrap().stdout.trim().parse::<i64>().unwrap()
        };
        let now = year(&clock);
        clock.set(-400 * DAY).unwrap();
        assert!((1..=2).contains(&(now - year(&clock))));

        let offset = clock.0.home.path().join("offset");
        let mut shell = command(Path::new("bash"), Path::new("/"));
        clock.apply_to_command(&mut shell);
        // Set the offset to 1,000 days while the shell is running.
        let script = format!(
            "printf -v before '%(%Y)T' -1; printf '\\x00\\x5c\\x26\\x05\\x00\\x00\\x00\\x00' 1<>{}; printf -v after '%(%Y)T' -1; echo $((after - before))",
            offset.display()
        );
        let passed: i64 = run(shell, &script).unwrap().stdout.trim().parse().unwrap();
        assert!((3..=4).contains(&passed), "{passed}");
    }
}
