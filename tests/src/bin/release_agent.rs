//! The real agent, with the version and the release keys from the end of its own file. Tests make releases from it
//! without a build, by appending a line: `VERSION KEY…`.

use std::fs::File;
use std::io::{Read as _, Seek as _, SeekFrom};
use std::process::ExitCode;

use anyhow::{Context as _, Result};
use muster_agent::settings::Build;

fn main() -> Result<ExitCode> {
    let (mut file, mut end) = (File::open("/proc/self/exe")?, Vec::new());
    file.seek(SeekFrom::End(-512))?;
    file.read_to_end(&mut end)?;
    let end = String::from_utf8_lossy(&end);
    let (version, keys) = end.lines().last().and_then(|line| line.split_once(' ')).context("no line was appended")?;
    Ok(muster_agent::cli::main(Build { version: version.into(), release_keys: keys.into(), ..Build::default() }))
}
