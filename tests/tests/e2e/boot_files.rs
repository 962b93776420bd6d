//! A thousand machines fetch their agent at the same moment, and the threads that other servers
//! hear from have no part in it.
//!
//! How late heartbeats are meanwhile is measured, not asserted: `cargo bench -p muster-tests
//! --bench failover -- --downloads 10`.

use std::fs;

use anyhow::{Context as _, Result, ensure};
use muster_tests::{Archive, Server, ServerSettings};

const MACHINES: u16 = 1_000;
/// A sixth of what an agent has: which threads work does not depend on it.
const BYTES: usize = 512 * 1024;

/// Bytes that threads of a process have read from files so far: those for clients, and all others.
fn read_by_threads(process: u32) -> Result<(u64, u64)> {
    let (mut work, mut others) = (0, 0);
    for task in fs::read_dir(format!("/proc/{process}/task"))? {
        let task = task?.path();
        // One that had nothing to do may have ended.
        let (Ok(name), Ok(io)) = (fs::read_to_string(task.join("comm")), fs::read_to_string(task.join("io"))) else {
            continue;
        };
        let read = io.lines().find_map(|line| line.strip_prefix("rchar: ")).context("no count of bytes")?;
        *(if name.trim() == "work" { &mut work } else { &mut others }) += read.parse::<u64>()?;
    }
    Ok((work, others))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long: scale"]
async fn a_thousand_downloads_at_once_are_whole_and_keep_to_the_threads_for_clients() -> Result<()> {
    let archive = Archive::new(BYTES)?;
    let settings = ServerSettings { boot_files: Some(archive.folder().to_owned()), ..ServerSettings::default() };
    let mut server = Server::prepared_with(&settings)?;
    server.start()?;
    server.wait_ready()?;
    archive.fetched_by(MACHINES, server.address()).await?;
    let (work, others) = read_by_threads(server.process_id().context("no process")?)?;
    ensure!(work > BYTES as u64 && others < work / 10, "threads for clients read {work} bytes, others {others}");
    Ok(())
}
