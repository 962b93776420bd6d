//! Decides how much memory a copy gets, and whether the machine can spare its memory and disk space.

use super::ROOT;
use crate::host::Host;
use crate::host::confinement::memory_field;
use crate::host::content::read_text;

const MIB: u64 = 1 << 20;
/// The available memory that a copy leaves to the machine.
const MEMORY_RESERVE: u64 = 512 * MIB;
/// The memory without which no copy starts. An empty cluster's etcd and API server take about 350 MiB.
const MEMORY_MIN: u64 = 768 * MIB;
/// The memory that a copy gets at most, apart from the share that grows with its database.
const MEMORY_BASE: u64 = 1536 * MIB;
/// The disk space for etcd's write-ahead log, which it preallocates, and for the API server's files.
const DISK_SPARE: u64 = 256 * MIB;
/// The share of the disk that stays free. By default, the kubelet evicts Pods below it (`imagefs.available`).
const DISK_RESERVE_PERCENT: u64 = 15;

/// The memory limits of a copy's containers, in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Limits {
    pub(super) etcd: u64,
    pub(super) api_server: u64,
}

impl Limits {
    /// Returns the limits for a snapshot of `bytes`, or the reason why this machine has no room for it now.
    pub(super) fn of_machine(host: &dyn Host, bytes: u64) -> Result<Self, String> {
        if let Some((free, total)) = host.volume(ROOT).free_and_total_bytes {
            check_disk(free, total, bytes)?;
        }
        let available = memory_field(&read_text(host, "/proc/meminfo"), "MemAvailable:");
        Self::within(available.ok_or("/proc/meminfo does not show the available memory")?, bytes)
    }

    fn within(available: u64, bytes: u64) -> Result<Self, String> {
        let needed = (MEMORY_RESERVE + MEMORY_MIN).saturating_add(bytes);
        if available < needed {
            let (available, needed) = (available / MIB, needed.div_ceil(MIB));
            return Err(format!("memory is short: {available} MiB are available, and the copy needs {needed} MiB"));
        }
        // The API server keeps all Secrets and Pods in memory, decoded.
        let budget = (available - MEMORY_RESERVE).min(MEMORY_BASE.saturating_add(bytes.saturating_mul(4))) / MIB;
        Ok(Self { etcd: budget / 3 * MIB, api_server: budget / 3 * 2 * MIB })
    }
}

/// Fails unless the disk has room for the database and for etcdutl's copy of it.
fn check_disk(free: u64, total: u64, bytes: u64) -> Result<(), String> {
    let needed = bytes.saturating_mul(2).saturating_add(DISK_SPARE + total / 100 * DISK_RESERVE_PERCENT);
    if free < needed {
        let (free, needed) = (free / MIB, needed.div_ceil(MIB));
        return Err(format!("disk space is short: {ROOT} has {free} MiB free, and the copy needs {needed} MiB"));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copy_never_takes_the_memory_that_the_machine_needs() {
        assert!(Limits::within(1279 * MIB, 0).unwrap_err().contains("1279 MiB are available, and the copy needs 1280"));
        assert!(Limits::within(2048 * MIB, 1024 * MIB).is_err());
        assert_eq!(Limits::within(1280 * MIB, 0), Ok(Limits { etcd: 256 * MIB, api_server: 512 * MIB }));
        assert_eq!(Limits::within(1 << 40, 0), Ok(Limits { etcd: 512 * MIB, api_server: 1024 * MIB }));
    }

    #[test]
    fn copy_never_makes_the_kubelet_evict_pods() {
        let total = 100_000 * MIB;
        assert!(check_disk(17_255 * MIB, total, 1000 * MIB).unwrap_err().contains("the copy needs 17256 MiB"));
        assert_eq!(check_disk(17_256 * MIB, total, 1000 * MIB), Ok(()));
    }
}
