//! Checks that 1,000 concurrent agent downloads run on the client worker threads, not on the
//! threads that serve other servers.
//!
//! Heartbeat latency during downloads is measured by a benchmark, not asserted here: `cargo bench
//! -p muster-tests --bench failover -- --downloads 10`.

use std::fs;

use anyhow::{Context as _, Result, ensure};
use muster_tests::{Archive, Server, ServerSettings};

const MACHINES: u16 = 1_000;
/// Archive size, about 1/6 of the real agent's. The size does not affect which threads do the work.
const BYTES: usize = 512 * 1024;

/// Returns the bytes that a process has read from files so far: by its client worker threads, and
/// by all other threads.
fn bytes_read_by_threads(process: u32) -> Result<(u64, u64)> {
    let (mut work, mut others) = (0, 0);
    for task in fs::read_dir(format!("/proc/{process}/task"))? {
        let task = task?.path();
        // An idle thread may have exited.
        let (Ok(name), Ok(io)) = (fs::read_to_string(task.join("comm")), fs::read_to_string(task.join("io"))) else {
            continue;
        };
        let read = io.lines().find_map(|line| line.strip_prefix("rchar: ")).context("no I/O byte counter")?;
        *(if name.trim() == "work" { &mut work } else { &mut others }) += read.parse::<u64>()?;
    }
    Ok((work, others))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "e2e: scale"]
async fn concurrent_boot_file_downloads_are_served_by_a_dedicated_thread_pool() -> Result<()> {
    let archive = Archive::new(BYTES)?;
    let settings = ServerSettings { boot_files: Some(archive.directory().to_owned()), ..ServerSettings::default() };
    let mut server = Server::prepared_with(&settings)?;
    server.start()?;
    server.wait_ready()?;
    archive.fetched_by(MACHINES, server.address()).await?;
    let (work, others) = bytes_read_by_threads(server.process_id().context("no process")?)?;
    ensure!(work > BYTES as u64 && others < work / 10, "threads for clients read {work} bytes, others {others}");
    Ok(())
}
