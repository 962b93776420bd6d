//! Limits the process of a container in the ways that no two container runtimes offer alike, and connects to it.

use std::fs::{self, File};
use std::io;
use std::net::Ipv4Addr;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::Arc;

use super::pod_network::in_network;

/// The network namespace of a container. It stays the same if the process ID is reused.
#[derive(Clone)]
pub(crate) struct Network(Arc<File>);

impl Network {
    /// Opens the network namespace of the process `pid`. Fails if that is the agent's own.
    pub(crate) fn of(pid: i32) -> io::Result<Self> {
        let namespace = File::open(format!("/proc/{pid}/ns/net"))?;
        if namespace.metadata()?.ino() == fs::metadata("/proc/self/ns/net")?.ino() {
            return Err(io::Error::other("the process is on the machine's network"));
        }
        Ok(Self(Arc::new(namespace)))
    }

    /// Connects to `port` on the namespace's loopback interface.
    pub(crate) async fn connect(&self, port: u16) -> io::Result<tokio::net::TcpStream> {
        let namespace = self.0.clone();
        let connect = move || in_network(&namespace, || std::net::TcpStream::connect((Ipv4Addr::LOCALHOST, port)));
        let stream = tokio::task::spawn_blocking(connect).await??;
        stream.set_nonblocking(true)?;
        stream.set_nodelay(true)?;
        tokio::net::TcpStream::from_std(stream)
    }
}

/// Makes the kernel kill the process `pid` first when the machine runs out of memory. A container would otherwise
/// inherit the protection of its runtime.
pub(crate) fn prefer_to_kill(pid: i32) -> io::Result<()> {
    fs::write(format!("/proc/{pid}/oom_score_adj"), "1000")
}

/// Returns the largest resident set that the process `pid` has had, in bytes.
pub(crate) fn peak_memory(pid: i32) -> Option<u64> {
    memory_field(&fs::read_to_string(format!("/proc/{pid}/status")).ok()?, "VmHWM:")
}

/// Returns a field of `/proc/meminfo` or `/proc/PID/status` in bytes. `name` includes the colon.
pub(crate) fn memory_field(text: &str, name: &str) -> Option<u64> {
    let value = text.lines().find_map(|line| line.strip_prefix(name))?;
    value.split_whitespace().next()?.parse::<u64>().ok()?.checked_mul(1024)
}

/// Limits what the cgroup of the process `pid` reads from, and writes to, the disk that holds `directory`.
pub(crate) fn throttle_disk(pid: i32, directory: &Path, bytes_per_second: u64) -> io::Result<()> {
    let groups = fs::read_to_string(format!("/proc/{pid}/cgroup"))?;
    if groups == fs::read_to_string("/proc/self/cgroup")? {
        return Err(io::Error::other("the process has no cgroup of its own"));
    }
    let settings = throttle_settings(&groups, &disk_of(directory)?, bytes_per_second);
    let settings = settings.ok_or_else(|| io::Error::other("the kernel has no cgroup controller for disk I/O"))?;
    settings.into_iter().try_for_each(|(path, value)| fs::write(path, value))
}

/// Returns `MAJOR:MINOR` of the disk that holds `directory`. The kernel does not throttle partitions.
fn disk_of(directory: &Path) -> io::Result<String> {
    let device = fs::metadata(directory)?.dev();
    let number = format!("{}:{}", rustix::fs::major(device), rustix::fs::minor(device));
    if Path::new(&format!("/sys/dev/block/{number}/partition")).exists() {
        return Ok(fs::read_to_string(format!("/sys/dev/block/{number}/../dev"))?.trim().to_owned());
    }
    Ok(number)
}

/// Returns the cgroup files that throttle `disk`, with their values. `groups` is the content of `/proc/PID/cgroup`.
fn throttle_settings(groups: &str, disk: &str, rate: u64) -> Option<Vec<(String, String)>> {
    let path_in = |controller: &str| {
        let mut entries = groups.lines().filter_map(|line| line.split_once(':')?.1.split_once(':'));
        entries.find(|(names, _)| *names == controller).map(|(_, path)| path).filter(|path| *path != "/")
    };
    if let Some(path) = path_in("blkio") {
        let file = |direction| format!("/sys/fs/cgroup/blkio{path}/blkio.throttle.{direction}_bps_device");
        return Some(["read", "write"].map(|direction| (file(direction), format!("{disk} {rate}"))).to_vec());
    }
    Some(vec![(format!("/sys/fs/cgroup{}/io.max", path_in("")?), format!("{disk} rbps={rate} wbps={rate}"))])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn disk_is_throttled_in_either_cgroup_version_but_never_for_the_whole_machine() {
        let v2 = throttle_settings("0::/k8s.io/a\n", "8:0", 5).unwrap();
        assert_eq!(v2, [("/sys/fs/cgroup/k8s.io/a/io.max".to_owned(), "8:0 rbps=5 wbps=5".to_owned())]);
        let hybrid = throttle_settings("7:blkio:/k8s.io/a\n0::/b\n", "8:0", 5).unwrap();
        assert_eq!(hybrid[1].0, "/sys/fs/cgroup/blkio/k8s.io/a/blkio.throttle.write_bps_device");
        assert_eq!(throttle_settings("7:blkio:/\n0::/\n", "8:0", 5), None);
    }

    #[test]
    fn own_network_is_never_taken_for_that_of_a_container() {
        assert!(Network::of(i32::try_from(std::process::id()).unwrap()).is_err());
    }
}
