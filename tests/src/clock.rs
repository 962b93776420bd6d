//! Wall clocks that tests set, also while processes run by them.

use std::fs::{self, File};
use std::os::unix::fs::FileExt as _;
use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;

use anyhow::Result;
use tempfile::TempDir;

use crate::process::{build_shim, preload};

/// Seconds of a day.
pub const DAY: i64 = 24 * 3600;

/// The wall clock of one machine or of several. Each process that was started by it follows when it
/// is set; timeouts and pauses do not, because the monotonic clock is the real one.
#[derive(Clone, Debug)]
pub struct Clock(Arc<Parts>);

#[derive(Debug)]
struct Parts {
    shim: PathBuf,
    offset: File,
    home: TempDir,
}

impl Clock {
    /// A clock that shows the true time.
    ///
    /// # Errors
    /// Without a C compiler.
    pub fn new() -> Result<Self> {
        let home = tempfile::Builder::new().prefix("muster-clock-").tempdir()?;
        let shim = build_shim(home.path(), "clock")?;
        fs::write(home.path().join("offset"), 0_i64.to_ne_bytes())?;
        let offset = File::options().write(true).open(home.path().join("offset"))?;
        Ok(Self(Arc::new(Parts { shim, offset, home })))
    }

    /// Sets it to `seconds` after the true time, or before it if they are negative.
    ///
    /// # Errors
    /// Those of the operating system.
    pub fn set(&self, seconds: i64) -> Result<()> {
        Ok(self.0.offset.write_all_at(&seconds.to_ne_bytes(), 0)?)
    }

    /// Has a process run by this clock.
    pub(crate) fn rule(&self, command: &mut Command) {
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
    fn a_clock_is_set_while_a_process_runs() {
        let clock = Clock::new().unwrap();
        let year = |clock: &Clock| {
            let mut date = command(Path::new("date"), Path::new("/"));
            clock.rule(&mut date);
            date.args(["-u", "+%Y"]);
            run(date, "").unwrap().stdout.trim().parse::<i64>().unwrap()
        };
        let now = year(&clock);
        clock.set(-400 * DAY).unwrap();
        assert!((1..=2).contains(&(now - year(&clock))));

        let offset = clock.0.home.path().join("offset");
        let mut shell = command(Path::new("bash"), Path::new("/"));
        clock.rule(&mut shell);
        // 1,000 days on, in the same process.
        let script = format!(
            "printf -v before '%(%Y)T' -1; printf '\\x00\\x5c\\x26\\x05\\x00\\x00\\x00\\x00' 1<>{}; printf -v after '%(%Y)T' -1; echo $((after - before))",
            offset.display()
        );
        let passed: i64 = run(shell, &script).unwrap().stdout.trim().parse().unwrap();
        assert!((3..=4).contains(&passed), "{passed}");
    }
}
