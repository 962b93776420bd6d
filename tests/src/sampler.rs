//! Records the command lines of all processes during a test, since any local user can read them.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{JoinHandle, sleep, spawn};
use std::time::Duration;

use anyhow::{Result, anyhow};

/// Sampling interval. The shortest command runs for tens of milliseconds, and a sample takes 1 to 2
/// ms.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(10);

/// Samples every process's argument list until it is stopped.
#[derive(Debug)]
pub struct Sampler {
    ending: Arc<AtomicBool>,
    thread: JoinHandle<BTreeSet<Vec<u8>>>,
}

impl Sampler {
    /// Starts sampling on a background thread.
    pub fn start() -> Self {
        let ending = Arc::new(AtomicBool::new(false));
        let stop_flag = Arc::clone(&ending);
        let thread = spawn(move || {
            let mut seen = BTreeSet::new();
            loop {
                // Read the flag first, so that one full sample is taken after the stop request.
                let last = stop_flag.load(Ordering::Acquire);
                sample(&mut seen);
                if last {
                    return seen;
                }
                sleep(SAMPLE_INTERVAL);
            }
        });
        Self { ending, thread }
    }

    /// Stops sampling, writes each distinct argument list to `file` on its own line, and returns
    /// their count.
    ///
    /// # Errors
    /// Fails if the file cannot be written or the sampling thread panicked.
    pub fn write_to(self, file: &Path) -> Result<usize> {
        self.ending.store(true, Ordering::Release);
        let seen = self.thread.join().map_err(|_| anyhow!("the sampler panicked"))?;
        let lines: Vec<Vec<u8>> =
            seen.iter().map(|args| args.split(|byte| *byte == 0).collect::<Vec<_>>().join(&b' ')).collect();
        fs::write(file, lines.join(&b'\n'))?;
        Ok(seen.len())
    }
}

fn sample(seen: &mut BTreeSet<Vec<u8>>) {
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    let processes =
        entries.filter(|entry| entry.file_name().to_string_lossy().bytes().all(|byte| byte.is_ascii_digit()));
    for process in processes {
        // The process may have exited in the meantime.
        if let Ok(arguments) = fs::read(process.path().join("cmdline")) {
            seen.insert(arguments);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{SHORT_TIMEOUT, eventually};

    #[test]
    fn sampler_records_process_arguments() {
        let home = tempfile::tempdir().unwrap();
        let sampler = Sampler::start();
        let mut child = std::process::Command::new("sleep").arg("4242.5").spawn().unwrap();
        // Wait for `cmdline`, because the process name is visible slightly before the arguments.
        let arguments = || fs::read_to_string(format!("/proc/{}/cmdline", child.id())).unwrap_or_default();
        let has_started = || if arguments().starts_with("sleep") { Ok(()) } else { Err(arguments()) };
        eventually("sleep", SHORT_TIMEOUT, has_started).unwrap();
        let file = home.path().join("seen");
        assert!(sampler.write_to(&file).unwrap() > 1);
        child.kill().unwrap();
        child.wait().unwrap();
        assert!(fs::read_to_string(&file).unwrap().lines().any(|line| line.trim_end() == "sleep 4242.5"));
    }
}
