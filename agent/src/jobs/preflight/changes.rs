//! Detects when the preflight checks must run again, without spawning processes.

use crate::host::change_hash;
use crate::jobs::kubeadm::Kubeadm;
use crate::jobs::kubeadm::change_detection::{FLAG_FILES, KUBELET_CONFIG};
use crate::jobs::reboot;

/// The binaries whose versions appear in the preflight report.
const PROGRAMS: [&str; 6] = ["kubeadm", "kubelet", "kubectl", "containerd", "crio", "cri-dockerd"];

/// The directories of kubeconfigs, static Pods and certificates. Every file in them is monitored.
const MONITORED_DIRS: [&str; 4] =
    ["/etc/kubernetes", "/etc/kubernetes/manifests", "/etc/kubernetes/pki", "/etc/kubernetes/pki/etcd"];

/// A socket that the kubelet creates at each start, after which it may have other flags.
const KUBELET_SOCKET: &str = "/var/lib/kubelet/device-plugins/kubelet.sock";

impl Kubeadm {
    /// Returns a fingerprint that changes when a monitored binary, kubeadm file or managed file is
    /// modified, or when the installed or available packages change.
    pub fn stamp(&self) -> u64 {
        let host = self.host.as_ref();
        let in_directory =
            |dir| host.files(dir).unwrap_or_default().into_iter().map(move |name| format!("{dir}/{name}"));
        let mut paths: Vec<String> = MONITORED_DIRS.into_iter().flat_map(in_directory).collect();
        paths.extend(FLAG_FILES.map(str::to_owned));
        paths.push(KUBELET_SOCKET.to_owned());
        paths.sort_unstable();
        let files: Vec<u64> = paths.iter().map(|path| host.stamp(path)).collect();
        let programs = PROGRAMS.map(|program| host.program_stamp(program));
        let packages = (reboot::stamp(host), self.pending_updates_stamp());
        change_hash(&(programs, host.stamp(KUBELET_CONFIG), files, packages, self.configuration_stamp()))
    }
}
