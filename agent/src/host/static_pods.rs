//! kubeadm's static Pods, and their processes in /proc. Finding them needs neither the Kubernetes API
//! nor crictl, and works with every container runtime.

use std::fs;
use std::io;

use rustix::io::Errno;
use rustix::process::{Pid, Signal, kill_process};

use super::{Host, PodProcess};

/// The length in bytes to which the kernel truncates process names.
const NAME_BYTES: usize = 15;
/// One tick in /proc, in milliseconds (`USER_HZ` is 100).
const TICK_MS: u64 = 10;

pub(crate) const ETCD: Pod = Pod { name: "etcd", port: 2379 };
pub(crate) const API: Pod = Pod { name: "kube-apiserver", port: 6443 };
pub(crate) const CONTROLLER_MANAGER: Pod = Pod { name: "kube-controller-manager", port: 10257 };
pub(crate) const SCHEDULER: Pod = Pod { name: "kube-scheduler", port: 10259 };
pub(crate) const PODS: [Pod; 4] = [ETCD, API, CONTROLLER_MANAGER, SCHEDULER];

/// One of kubeadm's static Pods.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Pod {
    /// The Pod's name, which is also the name of its binary.
    pub(crate) name: &'static str,
    /// The Pod's default port.
    pub(crate) port: u16,
}

impl Pod {
    /// Returns the Pod that reads the kubeconfig `name` only at startup, if there is one.
    pub(crate) fn reading_once(name: &str) -> Option<Self> {
        match name {
            "controller-manager.conf" => Some(CONTROLLER_MANAGER),
            "scheduler.conf" => Some(SCHEDULER),
            _ => None,
        }
    }

    /// Returns the path of the Pod's manifest.
    pub(crate) fn manifest(self) -> String {
        format!("/etc/kubernetes/manifests/{}.yaml", self.name)
    }

    /// Returns the Pod's process if it is running and visible to the agent.
    pub(crate) fn process(self, host: &dyn Host) -> Option<PodProcess> {
        host.pod_processes(&[self.name]).pop()
    }
}

/// Lists the processes of kubeadm's static Pods that run one of `programs`.
///
/// Other Pods may run binaries with the same names. A process therefore matches only if it uses the
/// host network and has an argument that points into `/etc/kubernetes`.
pub(super) fn find(programs: &[&'static str]) -> Vec<PodProcess> {
    let own_network = fs::read_link("/proc/self/ns/net").ok();
    let one = |pid: i32| {
        let name = fs::read_to_string(format!("/proc/{pid}/comm")).ok()?;
        // etcd images also ship the binary under versioned names, such as `etcd-3.5.26`.
        let name = if name.starts_with("etcd-") { "etcd" } else { name.trim_end() };
        let program = *programs.iter().find(|it| it.get(..NAME_BYTES).unwrap_or(it) == name)?;
        let arguments = String::from_utf8_lossy(&fs::read(format!("/proc/{pid}/cmdline")).ok()?).into_owned();
        let is_kubeadms = arguments.contains("=/etc/kubernetes/")
            && (program != "etcd" || arguments.contains("--listen-peer-urls="))
            && fs::read_link(format!("/proc/{pid}/ns/net")).ok() == own_network;
        is_kubeadms.then_some(PodProcess { program, pid, started_ms: started_ms(pid)? })
    };
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    entries.filter_map(|entry| one(entry.file_name().to_str()?.parse().ok()?)).collect()
}

/// Returns the start time of a process in milliseconds since the Unix epoch. Field 22 of
/// proc_pid_stat(5) is the start time in ticks since boot.
fn started_ms(pid: i32) -> Option<u64> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    let ticks: u64 = stat.rsplit_once(')')?.1.split_whitespace().nth(19)?.parse().ok()?;
    let system = fs::read_to_string("/proc/stat").ok()?;
    let booted_s: u64 = system.lines().find_map(|line| line.strip_prefix("btime "))?.trim().parse().ok()?;
    Some(booted_s.saturating_mul(1000).saturating_add(ticks.saturating_mul(TICK_MS)))
}

pub(super) fn terminate(process: &PodProcess, kill: bool) -> io::Result<()> {
    let Some(pid) = Pid::from_raw(process.pid) else { return Ok(()) };
    match kill_process(pid, if kill { Signal::KILL } else { Signal::TERM }) {
        Ok(()) | Err(Errno::SRCH) => Ok(()),
        Err(error) => Err(error.into()),
    }
}
